/* SPDX-License-Identifier: Apache-2.0
 *
 * Where a log keeps its ended transactions: in its table until they are committed and,
 * if aborted, in the indexes of their segments (aborted_index.h). */
#include "proto/base/mark.h"
#include "proto/base/threshold.h"
#include "storage/segment/transactions.h"
#include "storage/store/store_inner.h"

/* In a table each aborted transaction takes 40 bytes of memory and about 20 in every
 * checkpoint. Below format 4 a broker refuses new transactions at the first limit. */
THRESHOLD(ABORTED_MAX, 4 * 1024 * 1024, 16 * 1024);
/* From format 4 on, a log rolls its segment at these counts, per log and per broker. */
THRESHOLD(LOG_ABORTS_MAX, 16 * 1024, 1);
THRESHOLD(BROKER_ABORTS_MAX, 256 * 1024, 64);
/* Of a read that lists them only for log_read_is_committed. */
THRESHOLD(GAP_ABORTS_MAX, 4096, 1);

const struct transactions *log_transactions(const struct log *log)
{
    return producers_transactions(log->producers);
}

int64_t log_stable_end(const struct log *log)
{
    return transactions_stable_end(log_transactions(log), log->held_from);
}

/* The store is at its part of a broker's limit, and this log has more than most. */
static bool log_exceeds_share(const struct log *log, size_t aborts, size_t broker_max)
{
    const struct store *s = log->store;
    const size_t max = broker_max / (s->options.shards > 0 ? s->options.shards : 1);

    return s->aborted_transactions >= max && aborts >= max / s->logs.count;
}

enum status log_admit_transaction(const struct log *log)
{
    const unsigned format = log->store->options.format;

    if (format < 3)
        return STATUS_AGAIN;
    return format < ABORTED_INDEX_FORMAT &&
                   log_exceeds_share(log,
                                     transactions_aborted_count(log_transactions(log), 0),
                                     ABORTED_MAX)
               ? STATUS_TOO_MANY
               : STATUS_OK;
}

bool log_has_many_aborts(const struct log *log)
{
    const size_t aborts =
        transactions_aborted_count(log_transactions(log), log_active(log)->base);

    return aborts > 0 && log->store->options.format >= ABORTED_INDEX_FORMAT &&
           (aborts >= LOG_ABORTS_MAX ||
            log_exceeds_share(log, aborts, BROKER_ABORTS_MAX));
}

/* A checkpoint describes the log up to `flushed`, so later ranges stay. Compaction has
 * removed the aborted records before `clean_end`. */
void log_settle_transactions(struct log *log)
{
    const int64_t settled = log->committed < log->flushed ? log->committed : log->flushed;
    const int64_t start = log->start < log->flushed ? log->start : log->flushed;
    const int64_t clean_end = log->compacted.clean_end;
    const int64_t gone_end = start > clean_end ? start : clean_end;
    struct transactions *table = producers_transactions(log->producers);

    transactions_settle(table, settled, gone_end);
    transactions_drop_unknown(table, gone_end);
}

/* The table that has the aborted transactions of the read, whose `upto` it may lower.
 * NULL if that is an index which is not in memory. */
static const struct transactions *log_find_aborted(struct log *log, struct log_read *r)
{
    const struct transactions *table = log_transactions(log);
    const int64_t dropped_end = transactions_dropped_end(table);
    const int64_t clean_end = log->compacted.clean_end;
    struct segment *s = log->segments[log_find_segment(log, r->from)];
    int64_t end = s->next;

    if (dropped_end <= r->from || dropped_end <= clean_end || dropped_end <= log->start)
        return table;
    if (s->next <= clean_end)
        end = log->segments[log_find_segment(log, clean_end)]->base;
    else if (!PLANT(63))
        table = aborted_index_get(log, s);
    if (r->upto > end)
        r->upto = end;
    return table;
}

/* Where damage has taken a marker, the read ends with that transaction: the client would
 * skip the producer's next one, too. */
bool log_list_aborted(struct log *log, struct log_read *r)
{
    const struct transactions *own = log_transactions(log), *aborted;
    size_t max = r->aborts_max;

    if (log->passes_gaps)
        max = max > 0 ? 1 : GAP_ABORTS_MAX;
    if (own == NULL || max == 0 || r->has_listed_aborted || r->is_rebuild)
        return true;
    aborted = log_find_aborted(log, r);
    if (aborted == NULL)
        return false;
    r->aborted = transactions_list_aborted(aborted, own, r->from, &r->upto, max);
    r->has_listed_aborted = true;
    return true;
}

bool log_read_is_committed(const struct log_read *r, int64_t from, int64_t next)
{
    for (size_t i = 0; i < r->aborted.count; i++)
        if (r->aborted.items[i].first < next && r->aborted.items[i].marker >= from)
            return false;
    return r->has_listed_aborted && log_stable_end(r->log) >= next &&
           !transactions_overlap_unknown(log_transactions(r->log), from, next);
}

void log_forget_lost_outcomes(struct log *log)
{
    log->gap_changes++;
    transactions_drop_provisional(producers_transactions(log->producers));
}

bool log_batch_is_aborted(struct log *log, const struct batch *b)
{
    struct log_read r = {
        .from = b->base_offset, .upto = b->base_offset + 1, .aborts_max = 1};
    bool is_aborted = false;

    (void)log_list_aborted(log, &r);
    for (size_t i = 0; i < r.aborted.count; i++)
        is_aborted |= r.aborted.items[i].producer_id == b->producer_id;
    log_read_release(&r);
    return is_aborted;
}
