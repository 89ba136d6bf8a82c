/* SPDX-License-Identifier: Apache-2.0
 *
 * What of a log has outlived its use. */
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "storage/segment/retention.h"
#include "storage/store/store_inner.h"

#include <stdlib.h>

void store_set_clock(struct store *s, bool is_suspect, const struct clock_steps *steps)
{
    s->is_clock_suspect = is_suspect;
    s->clock_steps = *steps;
}

bool log_clock_is_steady(const struct log *log, int64_t wall_ms, int64_t ms)
{
    const struct store *s = log->store;

    return !s->is_clock_suspect && wall_ms - s->clock_set_ms >= ms &&
           wall_ms - clock_steps_end(&s->clock_steps) >= ms;
}

/* What retention and compaction may know of a segment. Before the clock was set nobody
 * knew how late it was. */
static struct retention_segment summary_of(const struct log *log, const struct segment *s,
                                           int64_t max_timestamp, bool is_lenient)
{
    const int64_t set_ms = log->store->clock_set_ms;
    const struct clock_steps *steps = &log->store->clock_steps;
    const int64_t written_ms = clock_steps_apply(steps, s->written_ms, 0);
    struct retention_segment r = {
        s->size, clock_steps_apply(steps, max_timestamp, written_ms), written_ms};

    if (r.written_ms >= 0 && r.written_ms < set_ms)
        r.written_ms = set_ms;
    if (is_lenient)
        r.written_ms = -1;
    return r;
}

int64_t log_records_time(const struct log *log, const struct segment *s,
                         int64_t max_timestamp)
{
    const struct retention_segment r =
        summary_of(log, s, max_timestamp, log->config.is_lenient);

    return log->store->is_clock_suspect ? INT64_MAX : retention_time(&r);
}

int64_t log_segment_time(const struct log *log, const struct segment *s)
{
    return log_records_time(log, s, s->max_timestamp);
}

static int64_t end_of(const struct log *log, uint32_t segments)
{
    return segments < log->segment_count ? log->segments[segments]->base : log->end;
}

/* How many of the oldest segments may go; what is not committed stays. */
static uint32_t expired(const struct log *log, int64_t retention_ms, int64_t wall_ms,
                        bool is_lenient)
{
    const struct retention r = {log->config.retention_bytes, retention_ms, is_lenient};
    const int64_t held_from =
        log->durable < log_stable_end(log) ? log->durable : log_stable_end(log);
    struct retention_segment *list;
    uint32_t n;

    if (r.bytes < 0 && r.ms < 0)
        return 0;
    list = must_alloc(log->segment_count * sizeof *list);
    for (n = 0; n < log->segment_count; n++)
        list[n] = summary_of(log, log->segments[n], log->segments[n]->max_timestamp,
                             is_lenient);
    n = (uint32_t)retention_choose(&r, list, n, wall_ms);
    free(list);
    while (n > 0 && end_of(log, n) > held_from)
        n--;
    return n;
}

static int64_t log_expired_end(const struct log *log, int64_t retention_ms,
                               int64_t wall_ms)
{
    return end_of(log, expired(log, retention_ms, wall_ms, log->config.is_lenient));
}

void log_limit_expiry(struct log *log, int64_t offset)
{
    log->expiry_limit = offset;
}

static void log_expire_before(struct log *log, int64_t end, enum deletion_reason reason)
{
    end = end < log->expiry_limit ? end : log->expiry_limit;
    if (end > log->start && end == log->end)
        MARK("all that a log has is too old");
    log_report_deletion(log, reason, log->start, end);
    if (end > log->start) {
        log_note_expiry(log);
        log_trim(log, end);
    }
}

/* False until the segments that expired during the stop are in the quarantine: a long
 * stop and a wrong clock look alike, also if other brokers have the same. A running
 * broker deletes within seconds, so these are the ones that are overdue. */
static bool log_quarantine_overdue(struct log *log, int64_t wall_ms)
{
    const int64_t end =
        log_expired_end(log, log->config.retention_ms, wall_ms - CLOCK_TOLERANCE_MS);

    if (end > log->start && end <= log->flushed &&
        end > log_expired_end(log, -1, wall_ms))
        log_expire_before(log, quarantine_segments(log, end, DELETION_UNCONFIRMED_CLOCK),
                          DELETION_UNCONFIRMED_CLOCK);
    else if (log_stable_end(log) >= log->opened_end)
        log->opened_end = 0;
    else
        return true;
    return log->opened_end == 0;
}

void log_expire(struct log *log, int64_t wall_ms)
{
    const struct store *s = log->store;

    if (s->settings_state == SETTINGS_STALE)
        return;
    if (!s->is_clock_suspect && log->opened_end > 0 &&
        !log_quarantine_overdue(log, wall_ms))
        return;
    log_expire_before(log,
                      log_expired_end(log,
                                      s->is_clock_suspect ? -1 : log->config.retention_ms,
                                      wall_ms),
                      DELETION_RETENTION);
}

uint64_t log_overdue_bytes(const struct log *log, int64_t wall_ms)
{
    const int64_t ms = log->config.retention_ms;
    const uint32_t end = expired(log, ms, wall_ms, false);
    uint64_t bytes = 0;

    for (uint32_t n = expired(log, ms, wall_ms, true); n < end; n++)
        if (end_of(log, n + 1) > log->start) /* else it is given up already */
            bytes += log->segments[n]->size;
    return bytes;
}
