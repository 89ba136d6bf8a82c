/* SPDX-License-Identifier: Apache-2.0
 *
 * Waits for the markers of the commits that were decided when the request arrived. An
 * attempt to write markers holds the line of its transactional id, so the request waits
 * in one line after the other. It holds no line while it waits, and delays no producer.
 */
#include "broker/core/transaction/coordinator_inner.h"

#include <stdlib.h>
#include <string.h>

struct barrier_commit {
    int64_t producer_id, number;
};

/* The request's `work`. */
struct commit_barrier {
    Leat__TransactionBarrierResponse answer;
    struct uuid *topics; /* sorted */
    size_t topic_count;  /* 0: all topics */
    size_t count;        /* commits that may still lack a marker */
    struct barrier_commit commits[];
};

static int barrier_compare_topics(const void *left, const void *right)
{
    return memcmp(left, right, sizeof(struct uuid));
}

static bool barrier_lacks_marker(const struct commit_barrier *b,
                                 const struct transaction *t)
{
    const struct transaction_partition *p;

    for (size_t i = 0; (p = map_next(&t->partitions, &i)) != NULL;)
        if (!p->has_marker &&
            (b->topic_count == 0 ||
             bsearch(&p->at.topic_id, b->topics, b->topic_count, sizeof *b->topics,
                     barrier_compare_topics) != NULL))
            return true;
    return false;
}

/* Drops finished commits from the end of the list. Returns the transaction of the last
 * one that is left, or NULL. */
static const struct transaction *barrier_find_pending(
    const struct transaction_coordinator *tc, struct commit_barrier *b)
{
    for (; b->count > 0; b->count--) {
        const struct barrier_commit *c = &b->commits[b->count - 1];
        const struct transaction *t = transaction_of_producer(tc->table, c->producer_id);

        if (t != NULL && t->state.number == c->number && barrier_lacks_marker(b, t))
            return t;
    }
    return NULL;
}

static void barrier_after_attempt(struct operation *op);

static void barrier_continue(struct transaction_coordinator *tc, struct request *r)
{
    struct commit_barrier *b = r->work;
    const struct transaction *t = barrier_find_pending(tc, b);

    if (t != NULL)
        transaction_enqueue(tc, t->id, r, barrier_after_attempt);
    else
        request_answer(r, &b->answer.base);
}

static void barrier_after_attempt(struct operation *op)
{
    struct transaction_coordinator *tc = op->replica->transactions;
    struct request *r = op->request;
    struct commit_barrier *b = r->work;
    const size_t count = b->count;

    if (barrier_find_pending(tc, b) != NULL && b->count == count) {
        operation_refuse(
            op, STATUS_CONCURRENT_TRANSACTIONS,
            "a committed transaction lacks its marker in a partition that is "
            "not available; see 'leat transaction list'");
        return;
    }
    op->request = NULL;
    operation_finish(op);
    barrier_continue(tc, r);
}

void transaction_barrier(struct transaction_coordinator *tc, struct request *r)
{
    const ProtobufCBinaryData ids =
        REQUEST_AS(Leat__TransactionBarrierRequest, r)->topic_ids;
    const struct map *unfinished = &tc->table->unfinished;
    const struct transaction *t;
    struct commit_barrier *b;

    arena_lift(&r->arena);
    b = request_alloc(r, sizeof *b + unfinished->count * sizeof *b->commits + ids.len);
    if (b == NULL || ids.len % UUID_BYTES != 0) {
        request_refuse(r, b == NULL ? STATUS_THROTTLED : STATUS_INVALID_REQUEST, NULL);
        return;
    }
    *b =
        (struct commit_barrier){.answer = LEAT__TRANSACTION_BARRIER_RESPONSE__INIT,
                                .topics = (struct uuid *)(b->commits + unfinished->count),
                                .topic_count = ids.len / UUID_BYTES};
    if (ids.len > 0)
        memcpy(b->topics, ids.data, ids.len);
    qsort(b->topics, b->topic_count, sizeof *b->topics, barrier_compare_topics);
    for (size_t i = 0; (t = map_next(unfinished, &i)) != NULL;)
        if (t->state.phase == TRANSACTION_COMMITTING)
            b->commits[b->count++] =
                (struct barrier_commit){t->indexed_id, t->state.number};
    r->work = b;
    barrier_continue(tc, r);
}
