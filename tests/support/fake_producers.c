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
