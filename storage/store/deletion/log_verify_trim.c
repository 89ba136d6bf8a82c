/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * A follower's check of its leader's log start. The two may roll segments at different
 * offsets, so the age of a part of a segment is taken from the index or, where that does
 * not decide, from batch headers. */
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/store/store_inner.h"

/* The largest timestamp in a segment before `offset`. */
struct trim_check {
    struct log_header_read read;
    struct log *log; /* with a reference, during the read */
    int64_t offset;
    int64_t max_timestamp;
    bool is_complete;
};

static void trim_check_on_header(struct log_header_read *read, int64_t from,
                                 const struct batch *header)
{
    struct trim_check *c = container_of(read, struct trim_check, read);

    if (header->base_offset < c->offset && c->max_timestamp < header->max_timestamp)
        c->max_timestamp = header->max_timestamp;
    c->is_complete |= batch_next_offset(header) >= c->offset;
}

static void trim_check_on_done(struct log_header_read *read)
{
    struct trim_check *c = container_of(read, struct trim_check, read);
    struct log *log = c->log;

    c->is_complete &= !read->is_interrupted;
    c->log = NULL;
    log_unref(log);
}

/* NULL until the headers have been read. */
static const struct trim_check *trim_check_get(struct log *log, int64_t offset,
                                               int64_t indexed_timestamp)
{
    struct trim_check *c = log->trim_check;

    if (c == NULL)
        c = log->trim_check = must_zalloc(sizeof *c);
    if (c->log != NULL || (c->offset == offset && c->is_complete))
        return c->log == NULL ? c : NULL;
    *c = (struct trim_check){.read = {.offset = offset - 1,
                                      .visit = trim_check_on_header,
                                      .done = trim_check_on_done},
                             .log = log_ref(log),
                             .offset = offset,
                             .max_timestamp = indexed_timestamp};
    log_read_headers(log, &c->read);
    return NULL;
}

/* Records without a usable timestamp count from the segment's last write, which differs
 * between replicas. They contradict no leader. */
static enum trim_verdict log_judge_age(const struct log *log, const struct segment *s,
                                       int64_t max_timestamp, int64_t retention_ms)
{
    const int64_t time_ms = log_records_time(log, s, max_timestamp);
    const int64_t age_ms = log->store->now.wall_ms - time_ms;

    if (time_ms >= 0 && time_ms < INT64_MAX && age_ms > retention_ms)
        return TRIM_ALLOWED;
    return time_ms >= 0 && time_ms == max_timestamp &&
                   age_ms < retention_ms - CLOCK_TOLERANCE_MS
               ? TRIM_REFUSED
               : TRIM_UNDECIDED;
}

static enum trim_verdict log_judge_segment_head(struct log *log, const struct segment *s,
                                                int64_t offset, int64_t retention_ms)
{
    const struct index_entry before =
        index_find(&s->index, (uint64_t)(offset - 1 - s->base));
    const struct trim_check *c;
    struct index_entry after = {.time_before = s->max_timestamp};

    (void)index_after(&s->index, before.position, &after);
    if (log_judge_age(log, s, after.time_before, retention_ms) == TRIM_ALLOWED)
        return TRIM_ALLOWED;
    c = trim_check_get(log, offset, before.time_before);
    return c != NULL ? log_judge_age(log, s, c->max_timestamp, retention_ms)
                     : TRIM_UNDECIDED;
}

static enum trim_verdict log_judge_ages(struct log *log, int64_t offset,
                                        int64_t retention_ms)
{
    enum trim_verdict verdict = retention_ms < 0 ? TRIM_REFUSED : TRIM_ALLOWED;

    for (uint32_t i = log_find_segment(log, log->start);
         verdict != TRIM_REFUSED && i < log->segment_count &&
         log->segments[i]->base < offset;
         i++) {
        const struct segment *s = log->segments[i];
        const enum trim_verdict own =
            s->next <= offset ? log_judge_age(log, s, s->max_timestamp, retention_ms)
                              : log_judge_segment_head(log, s, offset, retention_ms);

        if (own != TRIM_ALLOWED)
            verdict = own;
    }
    return verdict;
}

/* Compaction makes the sizes of replicas differ. */
static enum trim_verdict log_judge_trim(struct log *log, int64_t offset,
                                        struct retention_limits r)
{
    enum trim_verdict verdict;

    if (r.bytes >= 0 && log_bytes_from(log, offset, (size_t)r.bytes) >= (size_t)r.bytes)
        return TRIM_ALLOWED;
    verdict = log_judge_ages(log, offset, r.ms);
    return verdict == TRIM_REFUSED && r.bytes >= 0 && log->compacted.sparse_end > offset
               ? TRIM_UNDECIDED
               : verdict;
}

enum trim_verdict log_verify_trim(struct log *log, int64_t offset,
                                  struct retention_limits leaders)
{
    const struct retention_limits own = {log->config.retention_ms,
                                         log->config.retention_bytes};
    enum trim_verdict by_own, by_leaders;

    CHECK(offset > log->start && offset <= log->end);
    by_own = log_judge_trim(log, offset, own);
    if (by_own == TRIM_ALLOWED) {
        log_note_expiry(log);
        return TRIM_ALLOWED;
    }
    by_leaders = log_judge_trim(log, offset, leaders);
    if (by_leaders == TRIM_ALLOWED)
        log->expired_by = leaders;
    return by_leaders == TRIM_REFUSED ? by_own : by_leaders;
}

void store_set_settings_state(struct store *s, enum settings_state state)
{
    s->settings_state = state;
}

void log_note_expiry(struct log *log)
{
    const struct log_config *c = &log->config;
    const bool is_current = log->store->settings_state == SETTINGS_CURRENT;

    log->expired_by = (struct retention_limits){
        is_current && c->is_ms_agreed ? c->retention_ms : -1,
        is_current && c->is_bytes_agreed ? c->retention_bytes : -1};
}

struct retention_limits log_expired_by(const struct log *log)
{
    return log->expired_by;
}
