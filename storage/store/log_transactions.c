/* SPDX-License-Identifier: Apache-2.0
 *
 * How long a log keeps its ended transactions, and how many. */
#include "proto/base/threshold.h"
#include "storage/segment/transactions.h"
#include "storage/store/store_inner.h"

/* Of a broker. Each takes 40 bytes of memory and about 20 in every checkpoint. */
THRESHOLD(ABORTED_MAX, 4 * 1024 * 1024, 16 * 1024);

const struct transactions *log_transactions(const struct log *log)
{
    return producers_transactions(log->producers);
}

int64_t log_stable_end(const struct log *log)
{
    return transactions_stable_end(log_transactions(log), log->held_from);
}

enum status log_admit_transaction(const struct log *log)
{
    const struct store *s = log->store;
    const size_t max = ABORTED_MAX / (s->options.shards > 0 ? s->options.shards : 1);

    if (s->options.format < 3)
        return STATUS_AGAIN;
    return s->aborted_transactions >= max &&
                   transactions_aborted_count(log_transactions(log)) >=
                       max / s->logs.count
               ? STATUS_TOO_MANY
               : STATUS_OK;
}

/* A checkpoint describes the log up to `flushed`, so later ranges stay. Compaction has
 * removed the aborted records before `clean_end`. */
void log_settle_transactions(struct log *log)
{
    const int64_t settled = log->committed < log->flushed ? log->committed : log->flushed;
    const int64_t first = log->segments[0]->base, clean_end = log->compacted.clean_end;

    transactions_settle(producers_transactions(log->producers), settled,
                        first > clean_end ? first : clean_end);
}
