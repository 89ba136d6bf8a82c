/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/log/log_invariant.h"

#include "storage/segment/transactions.h"
#include "storage/store/log/log_inner.h"

static const char *log_invariant_segments(const struct log *log)
{
    const size_t first = invariant_walk_start(log->segment_count);

    INVARIANT(log->segments[0]->base <= log->start);
    INVARIANT(log->segments[log_find_segment(log, log->flushing->base)] == log->flushing);
    for (size_t i = first; i < log->segment_count; i++) {
        const struct segment *s = log->segments[i];

        INVARIANT(!s->dropped);
        INVARIANT(s->base <= s->next);
        INVARIANT(i == 0 || log->segments[i - 1]->next == s->base);
        INVARIANT(s->flushed <= s->size);
        INVARIANT(s->base <= log->flushing->base || s->flushed == 0);
    }
    return NULL;
}

static const char *log_invariant_epochs(const struct log *log)
{
    const struct epochs *e = &log->epochs;

    INVARIANT(log->tail_epoch <= epochs_last(e));
    INVARIANT(e->count == 0 || e->list[e->count - 1].offset <= log->end);
    for (size_t i = invariant_walk_start(e->count) + 1; i < e->count; i++) {
        INVARIANT(e->list[i - 1].epoch < e->list[i].epoch);
        INVARIANT(e->list[i - 1].offset < e->list[i].offset);
    }
    return NULL;
}

/* Every record is in a segment file or in memory. */
static const char *log_invariant_hot_tail(const struct log *log)
{
    const uint64_t first =
        log->hot_first + invariant_walk_start(log->hot_end - log->hot_first);

    INVARIANT(log_hot_offset(log) <= log->flushed);
    INVARIANT(log->bytes_flushed <= log->bytes_durable);
    INVARIANT(log->bytes_durable <= log->bytes_appended);
    INVARIANT(first == log->hot_end ||
              hot_next(log_hot(log, log->hot_end - 1)) <= log->end);
    for (uint64_t n = first + 1; n < log->hot_end; n++)
        INVARIANT(log_hot(log, n - 1)->base < log_hot(log, n)->base);
    return NULL;
}

static const char *log_invariant_transactions(const struct log *log)
{
    const struct transactions *all = log_transactions(log);
    const struct transaction_range *open = transactions_next_open(all, NULL);

    for (size_t n = 0; open != NULL && n < INVARIANT_WALK_MAX; n++) {
        INVARIANT(open->first < log->end);
        open = transactions_next_open(all, open);
    }
    return NULL;
}

const char *log_invariant(const struct log *log, enum invariant_depth depth)
{
    const char *violated;

    INVARIANT(!log->closed);
    INVARIANT(log->segment_count > 0 && log->flushing != NULL);
    INVARIANT(log->start <= log->durable);
    INVARIANT(log->flushed <= log->durable);
    INVARIANT(log->durable <= log->end);
    INVARIANT(log->committed <= log->end);
    INVARIANT(log_active(log)->next == log->end);
    INVARIANT(log->hot_first <= log->hot_flush);
    INVARIANT(log_to_write(log) <= log->hot_end);
    if (depth == INVARIANT_CHEAP)
        return NULL;
    violated = log_invariant_segments(log);
    if (violated == NULL)
        violated = log_invariant_epochs(log);
    if (violated == NULL)
        violated = log_invariant_hot_tail(log);
    return violated != NULL ? violated : log_invariant_transactions(log);
}
