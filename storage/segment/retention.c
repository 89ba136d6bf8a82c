/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/retention.h"

#include "proto/base/mark.h"

int64_t retention_time(const struct retention_segment *s)
{
    const bool is_ahead = s->max_timestamp > s->written_ms || s->max_timestamp < 0;

    return s->written_ms >= 0 && is_ahead ? s->written_ms : s->max_timestamp;
}

static bool too_old(const struct retention *r, const struct retention_segment *s,
                    int64_t wall_ms)
{
    const int64_t time = retention_time(s);
    const int64_t least = r->ms < RETENTION_ARRIVAL_MS ? r->ms : RETENTION_ARRIVAL_MS;

    if (PLANT(72) && r->ms >= 0 && r->ms < RETENTION_ARRIVAL_MS)
        return true;
    if (s->written_ms >= 0 && wall_ms - s->written_ms <= least)
        return false;
    return r->ms >= 0 && time >= 0 && time < wall_ms && wall_ms - time > r->ms;
}

size_t retention_choose(const struct retention *r, const struct retention_segment *s,
                        size_t count, int64_t wall_ms)
{
    const size_t most = r->keeps_newest && count > 0 ? count - 1 : count;
    uint64_t total = 0;
    size_t gone = 0;

    for (size_t i = 0; i < count; i++)
        total += s[i].bytes;
    while (gone < most) {
        bool too_much = r->bytes >= 0 && total - s[gone].bytes >= (uint64_t)r->bytes;

        if (!too_much && !too_old(r, &s[gone], wall_ms))
            break;
        total -= PLANT(73) ? 0 : s[gone].bytes;
        gone++;
    }
    return gone;
}
