/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/record_time.h"

#include "broker/core/records/partition.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

enum { RECORD_TIMES_MAX = 8, EXACT_MS = 1000 };

struct record_times {
    unsigned next;
    struct known_time {
        int64_t offset, timestamp_ms;
        int32_t leader_epoch;
        bool is_used;
    } known[RECORD_TIMES_MAX];
};

static const struct known_time *record_time_known(const struct partition *p,
                                                  int64_t offset)
{
    for (size_t i = 0; p->record_times != NULL && i < RECORD_TIMES_MAX; i++) {
        const struct known_time *k = &p->record_times->known[i];

        if (k->is_used && k->offset == offset && k->leader_epoch == p->leader_epoch)
            return k;
    }
    return NULL;
}

/* The header has the time of the first record, and the largest one. */
static struct record_time record_time_in_batch(const struct batch *b, int64_t offset)
{
    if (b->attributes & BATCH_LOG_APPEND_TIME)
        return (struct record_time){b->max_timestamp, false};
    if (offset <= b->base_offset)
        return (struct record_time){b->base_timestamp, false};
    return (struct record_time){b->max_timestamp,
                                b->max_timestamp > EXACT_MS &&
                                    b->max_timestamp - EXACT_MS > b->base_timestamp};
}

struct record_time record_time_find(const struct partition *p, int64_t offset)
{
    const struct known_time *known = record_time_known(p, offset);
    struct log_read read = {
        .from = offset, .upto = p->high_watermark, .max_bytes = 1, .first_whole = true};
    struct record_time found;
    struct batch b;

    if (known != NULL)
        return (struct record_time){known->timestamp_ms, false};
    if (log_read_hot(p->log, &read) && read.slice_count > 0) {
        CHECK(!batch_parse((struct bytes){read.slices[0].data, read.slices[0].len}, &b));
        found = record_time_in_batch(&b, offset);
    } else {
        found = (struct record_time){log_time_through(p->log, offset), true};
    }
    log_read_release(&read);
    return found;
}

void record_time_remember(struct partition *p, int64_t offset, int64_t timestamp_ms)
{
    if (p == NULL || record_time_known(p, offset) != NULL)
        return;
    if (p->record_times == NULL)
        p->record_times = must_zalloc(sizeof *p->record_times);
    p->record_times->known[p->record_times->next++ % RECORD_TIMES_MAX] =
        (struct known_time){offset, timestamp_ms, p->leader_epoch, true};
}
