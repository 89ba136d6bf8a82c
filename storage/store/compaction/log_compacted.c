/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * What a log knows and tells about its own compaction and that of other replicas. */
#include "proto/base/threshold.h"
#include "proto/record/compacted_copy.h"
#include "storage/store/store_inner.h"

enum { RETRY_MS = 10 * 60 * 1000, RETRY_WITH_SPACE_MS = 10 * 1000 };
/* A full disk closes no smaller segment. */
THRESHOLD(EARLY_ROLL_BYTES, 1024 * 1024, 1024);

int64_t log_sparse_end(const struct log *log)
{
    return log->compacted.sparse_end;
}

int64_t log_buried_end(const struct log *log)
{
    return log->compacted.buried_end;
}

int64_t log_clean_end(const struct log *log)
{
    const struct compacted *c = &log->compacted;

    return c->clean_end > c->copied_clean_end ? c->clean_end : c->copied_clean_end;
}

uint64_t log_clean_bytes(const struct log *log)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; log->segments[i] != log->flushing &&
                         log->segments[i + 1]->base <= log->compacted.clean_end;
         i++)
        bytes += log->segments[i]->size;
    return bytes;
}

bool log_was_restored(const struct log *log)
{
    return log->was_restored;
}

journal_seq log_announce_gaps(struct log *log, int64_t sparse_end, int64_t buried_end)
{
    struct compacted *c = &log->compacted;

    if (c->sparse_end < sparse_end)
        c->sparse_end = sparse_end;
    if (c->buried_end < buried_end)
        c->buried_end = buried_end;
    store_mark_dirty(log->store, log);
    return store_journal(
        log->store,
        &(struct journal_frame){.kind = JOURNAL_COMPACT,
                                .log = log->id,
                                .offset = c->sparse_end,
                                .segment = c->buried_end,
                                .position = (uint64_t)c->copied_clean_end},
        NULL);
}

void log_accept_gaps(struct log *log, int64_t sparse_end, int64_t buried_end,
                     int64_t clean_end)
{
    struct compacted *c = &log->compacted;
    const int64_t before = c->copied_clean_end;
    journal_seq seq;

    if (log->start == log->end && clean_end > log->end)
        c->copied_clean_end = clean_end;
    else
        c->copied_clean_end = compacted_copy_clean_end(before, log->end, clean_end);
    if (sparse_end <= c->sparse_end && buried_end <= c->buried_end &&
        c->copied_clean_end == before)
        return;
    seq = log_announce_gaps(log, sparse_end, buried_end);
    if (c->copied_clean_end < before) /* no record may be durable before this frame */
        log->barred = seq;
}

void log_end_copy(struct log *log)
{
    struct compacted *c = &log->compacted;

    if (c->buried_end <= log->end && c->copied_clean_end <= log->end)
        return;
    if (c->buried_end > log->end)
        c->buried_end = log->end;
    if (c->copied_clean_end > log->end)
        c->copied_clean_end = log->end;
    log->barred = log_announce_gaps(log, 0, 0);
}

struct horizon log_own_horizon(const struct log *log)
{
    const struct compacted *c = &log->compacted;
    struct horizon own = {c->aged_end > log->start ? c->aged_end : log->start,
                          c->graves_end != 0 ? log->wanted_end : 0};

    if (own.wanted_end < c->buried_end)
        own.wanted_end = c->buried_end;
    return log->config.compacts ? own : (struct horizon){0};
}

void log_set_horizon(struct log *log, struct horizon all)
{
    log->horizon = all;
}

struct horizon log_horizon(const struct log *log)
{
    return log->horizon;
}

bool log_lags_horizon(const struct log *log)
{
    const int64_t wanted = log->horizon.wanted_end;

    return log->config.compacts && wanted > log_active(log)->base &&
           wanted > log->start && wanted <= log->end;
}

void log_defer_compaction(struct log *log, uint64_t needs_bytes)
{
    log->compact_after_ms = log->store->now.mono_ms + RETRY_MS;
    log->compact_needs_bytes = needs_bytes;
}

bool log_may_retry_compaction(const struct log *log)
{
    const int64_t wait_ms = log->compact_after_ms - log->store->now.mono_ms;

    return wait_ms <= 0 ||
           (log->compact_needs_bytes > 0 && wait_ms <= RETRY_MS - RETRY_WITH_SPACE_MS &&
            store_space_above(log->store, FLOOR_COMPACT) >= log->compact_needs_bytes);
}

void log_roll_if_disk_full(struct log *log)
{
    if (store_admit(log->store) != STATUS_DISK_FULL ||
        log_active(log)->size < EARLY_ROLL_BYTES)
        return;
    log_add_segment(log, log->end);
    store_mark_dirty(log->store, log);
}

bool log_may_free_disk(const struct log *log, const struct compact_bytes *b)
{
    return b->dirty >= EARLY_ROLL_BYTES && log->config.dirty_ppm_min < 1000000 &&
           store_admit(log->store) == STATUS_DISK_FULL;
}
