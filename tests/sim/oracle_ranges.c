/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares a replica's table of transactions with a scan of its batches (T3, T5, T6). */
#include "tests/sim/oracle_inner.h"

#include "storage/segment/transactions.h"
#include "storage/store/log/log_inner.h"

#include <inttypes.h>
#include <stdlib.h>

/* A log that only grows is scanned once in this many changes per thousand batches. */
enum { SCAN_STRIDE = 32 };

struct range_scan {
    struct oracle *oracle;
    const struct sim_partition *partition;
    int broker;
    const struct history *batches;
    const struct log *log;
    struct transaction_ranges aborted; /* the table's, by marker */
    int64_t stable_end, watermark;
};

void oracle_check_fencing(struct oracle *o, const struct sim_partition *p,
                          const struct history *log)
{
    const struct entry *e = &log->entries[log->count - 1], *before = e;

    while ((before = history_previous_of_producer(log, before)) != NULL &&
           entry_is_marker(before))
        if (before->producer_epoch > e->producer_epoch)
            oracle_violation(o, "T5",
                             "%s: the batch at %" PRId64
                             " has producer epoch %d, and follows a marker of epoch %d",
                             oracle_name(p), e->base, e->producer_epoch,
                             before->producer_epoch);
}

static int range_compare_markers(const void *left, const void *right)
{
    const struct transaction_range *a = left, *b = right;

    return (a->marker > b->marker) - (a->marker < b->marker);
}

/* After a restart the watermark may be below markers whose ranges were dropped. */
static bool range_marker_is_committed(const struct range_scan *s,
                                      const struct entry *marker)
{
    if (marker == NULL || marker->base < s->watermark)
        return marker != NULL;
    return marker->base < transactions_floor(log_transactions(s->log)) &&
           (marker->base < history_end(&s->partition->committed) ||
            may_be_lost(s->partition, marker->base, marker->epoch));
}

/* Records that are open or aborted lie in a range of the table. */
static void range_check_batch(const struct range_scan *s, const struct entry *e)
{
    const struct entry *marker = history_next_marker(s->batches, e->producer, e->base);
    const struct transaction_range *range = NULL;

    if (marker == NULL)
        range = transactions_find_open(log_transactions(s->log), e->producer);
    else if (s->aborted.count > 0)
        range =
            bsearch(&(struct transaction_range){.marker = marker->base}, s->aborted.items,
                    s->aborted.count, sizeof *range, range_compare_markers);
    if ((marker == NULL ||
         (marker->kind == ENTRY_ABORT && marker->base >= s->log->compacted.clean_end &&
          marker->base >= transactions_dropped_end(log_transactions(s->log)))) &&
        (range == NULL || range->first > e->base))
        oracle_violation(s->oracle, "T6",
                         "%s: broker %d's table lacks the %s batch at %" PRId64,
                         oracle_name(s->partition), s->broker + 1,
                         marker == NULL ? "open" : "aborted", e->base);
    if (!range_marker_is_committed(s, marker) && s->stable_end > e->base &&
        s->stable_end > log_start(s->log))
        oracle_violation(s->oracle, "T3",
                         "%s: broker %d's last stable offset is %" PRId64
                         ", but the batch at %" PRId64
                         " has no marker below the watermark %" PRId64,
                         oracle_name(s->partition), s->broker + 1, s->stable_end, e->base,
                         s->watermark);
}

/* A range begins at records of its producer, and ends at that producer's next marker. */
static void range_check_bounds(const struct range_scan *s,
                               const struct transaction_range *range)
{
    const int64_t sparse_end = log_sparse_end(s->log);
    const int64_t whole_from =
        sparse_end > s->batches->start ? sparse_end : s->batches->start;
    const struct entry *first = history_at(s->batches, range->first);
    const struct entry *marker =
        history_next_marker(s->batches, range->producer_id, range->first);
    const bool is_first_right = range->first < whole_from ||
                                (first != NULL && first->kind == ENTRY_TRANSACTIONAL &&
                                 first->producer == range->producer_id);
    const bool is_marker_right =
        range->marker < 0 ? marker == NULL
                          : range->marker < whole_from ||
                                (marker != NULL && marker->base == range->marker &&
                                 marker->kind == ENTRY_ABORT);

    if (!is_first_right || !is_marker_right)
        oracle_violation(s->oracle, "T6",
                         "%s: broker %d's table has a range %" PRId64 "..%" PRId64
                         " that its log has not; the next marker is at %" PRId64,
                         oracle_name(s->partition), s->broker + 1, range->first,
                         range->marker, marker != NULL ? marker->base : -1);
}

void oracle_check_ranges(struct oracle *o, struct sim_partition *p, int broker,
                         const struct partition *local)
{
    struct replica *r = &p->replicas[broker];
    const struct transactions *table = log_transactions(local->log);
    const struct transaction_range *open = NULL;
    int64_t end = log_end(local->log), gap_from, gap_next;

    if ((!r->needs_scan && r->changes <= r->log.count * SCAN_STRIDE / 1000) ||
        history_end(&r->log) != end || transactions_first_unknown(table) != NULL ||
        log_first_gap(local->log, &gap_from, &gap_next))
        return;
    const struct range_scan s = {
        .oracle = o,
        .partition = p,
        .broker = broker,
        .batches = &r->log,
        .log = local->log,
        .aborted = transactions_list_aborted(table, table, 0, &end, SIZE_MAX),
        .stable_end = partition_stable_end(local),
        .watermark = local->high_watermark};

    r->needs_scan = false;
    r->changes = 0;
    if (s.aborted.count > 1)
        qsort(s.aborted.items, s.aborted.count, sizeof *s.aborted.items,
              range_compare_markers);
    for (size_t i = 0; i < r->log.count; i++)
        if (r->log.entries[i].kind == ENTRY_TRANSACTIONAL &&
            r->log.entries[i].next > r->start)
            range_check_batch(&s, &r->log.entries[i]);
    for (size_t i = 0; i < s.aborted.count; i++)
        range_check_bounds(&s, &s.aborted.items[i]);
    while ((open = transactions_next_open(table, open)) != NULL)
        range_check_bounds(&s, open);
    free(s.aborted.items);
}
