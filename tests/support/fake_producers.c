/* SPDX-License-Identifier: Apache-2.0
 *
 * The producers and transactions of the fake store's logs (fake_store.h). */
#include "tests/support/fake_store_inner.h"
#include "storage/segment/producers.h"

enum status log_check_producer(const struct log *log, const struct batch *b,
                               int64_t *base, int64_t *next)
{
    return producers_check(log->producers, b, base, next);
}

bool log_has_passed_batch(const struct log *log, const struct batch *b)
{
    return producers_have_passed(log->producers, b);
}

size_t log_producer_count(const struct log *log)
{
    return producers_count(log->producers);
}

size_t log_producers(const struct log *log, struct producer_seen *out, size_t max)
{
    return producers_list(log->producers, out, max);
}

struct producers *log_take_producers(struct log *log)
{
    struct producers *producers = log->producers;

    log->producers = NULL;
    return producers;
}

const struct transactions *log_transactions(const struct log *log)
{
    return producers_transactions(log->producers);
}

enum status log_admit_transaction(const struct log *log)
{
    return log->store->disk->media->mood.transactions;
}

void fake_list_aborted(const struct log *log, struct log_read *read)
{
    const struct transactions *table = log_transactions(log);

    if (read->aborts_max > 0)
        read->aborted =
            transactions_list_aborted(table, table, read->from, &read->upto,
                                      log->passes_gaps ? 1 : read->aborts_max);
}

bool log_batch_is_aborted(struct log *log, const struct batch *b)
{
    struct log_read read = {
        .from = b->base_offset, .upto = b->base_offset + 1, .aborts_max = 1};
    bool is_aborted = false;

    fake_list_aborted(log, &read);
    for (size_t i = 0; i < read.aborted.count; i++)
        is_aborted |= read.aborted.items[i].producer_id == b->producer_id;
    log_read_release(&read);
    return is_aborted;
}
