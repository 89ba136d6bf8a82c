/* SPDX-License-Identifier: Apache-2.0
 *
 * Which batches a log takes for damaged, and what it tells its owner of damage. */
#include "storage/store/repair/scrub.h"
#include "storage/store/store_inner.h"

/* A replica that was sent this for lost records lacks them as its leader did. In a
 * segment without timestamps an unmarked one is what 0.8.0's compaction left of a batch.
 */
bool log_batch_is_fill(const struct log *log, const struct batch *b)
{
    return damage_is_fill(b) &&
           (damage_is_marked_fill(b) ||
            log->segments[log_find_segment(log, b->base_offset)]->max_timestamp >= 0);
}

bool log_batch_follows(const struct log *log, int64_t next, const struct batch *b)
{
    int64_t until;
    int32_t epoch = epochs_at(&log->epochs, b->base_offset, &until);

    if (b->last_offset_delta < 0 || (epoch >= 0 && b->leader_epoch != epoch) ||
        log_batch_is_fill(log, b))
        return false;
    return b->base_offset == next ||
           (b->base_offset > next && b->base_offset <= log->compacted.sparse_end);
}

void log_pass_gaps(struct log *log, bool pass)
{
    log->passes_gaps = pass;
}

void log_suspect(struct log *log, int64_t offset)
{
    struct segment *s;

    if (log->closed || offset < log->start || offset >= log->flushed)
        return;
    s = log->segments[log_find_segment(log, offset)];
    damage_forget_checked(&s->damage);
    scrub_suspect(log, s, offset);
}

static bool log_find_gap(const struct log *log, bool only_unreadable, int64_t *from,
                         int64_t *next)
{
    for (uint32_t i = 0; i < log->segment_count; i++) {
        const struct damage *d = &log->segments[i]->damage;

        for (const struct gap *g = d->gaps; g != NULL && g < d->gaps + d->gap_count;
             g++) {
            if (g->from == g->next || g->next <= log->start ||
                (only_unreadable && !g->is_unreadable))
                continue;
            *from = g->from;
            *next = g->next;
            return true;
        }
    }
    return false;
}

bool log_first_gap(const struct log *log, int64_t *from, int64_t *next)
{
    return log_find_gap(log, false, from, next);
}

bool log_first_unreadable(const struct log *log, int64_t *from, int64_t *next)
{
    return log_find_gap(log, true, from, next);
}
