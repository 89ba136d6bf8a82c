/* SPDX-License-Identifier: Apache-2.0
 *
 * Access to a log's table of idempotent producers. */
#include "proto/base/check.h"
#include "storage/store/log/log_inner.h"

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

    CHECK(log->start == log->end);
    log->producers = NULL;
    return producers;
}
