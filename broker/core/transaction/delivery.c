/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends a decided transaction's markers to the leaders of its partitions. */
#include "broker/core/settings/levels.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/transaction/coordinator_inner.h"
#include "broker/core/transaction/transaction_invariant.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

enum { MARKERS_TIMEOUT_MS = 4000, RETRY_MIN_MS = 5, RETRY_MAX_MS = 500 };

/* One attempt. All of it lies in the operation's memory. */
struct delivery_attempt {
    struct operation *op;
    operation_step *then;
    size_t calls; /* in flight */
};

struct delivery_row {
    struct participant at;
    int32_t leader, leader_epoch;
    size_t order; /* makes sorting deterministic */
};

struct delivery_call {
    struct peer_call call;
    struct delivery_attempt *attempt;
    struct participants partitions;
};

const struct image_partition *transaction_locate(const struct operation *op,
                                                 const struct participant *at)
{
    const struct topic *topic =
        image_topic_by_id(op->replica->transactions->node->image, at->topic_id);
    const int32_t number = participant_number(at);

    return topic != NULL && number >= 0 && number < topic->partition_count
               ? &topic->partitions[number]
               : NULL;
}

/* The id's next record follows this one in the log, so nothing waits for it. */
static void delivery_complete(struct transaction_coordinator *tc, struct transaction *t)
{
    CHECK(transaction_is_decided(&t->state) && !t->is_delivered);
    t->is_delivered = true;
    struct transaction_state s = transaction_current(t);

    s.updated_ms = tc->replica->now.wall_ms;
    const struct bytes record = transaction_record(t->id, &s, (struct participants){0});

    operation_append(operation_new(tc->replica), &record, 1, operation_finish);
    free((void *)record.data);
    metric_add(tc->node->o.metrics,
               s.phase == TRANSACTION_COMMITTED ? METRIC_TRANSACTIONS_COMMITTED
                                                : METRIC_TRANSACTIONS_ABORTED,
               1);
}

static void delivery_end_attempt(struct operation *op, operation_step *then)
{
    struct transaction_coordinator *tc = op->replica->transactions;
    struct transaction *t = transaction_of_operation(op);
    const struct transaction_partition *p;
    size_t i = 0;

    do
        p = map_next(&t->partitions, &i);
    while (p != NULL && p->has_marker);
    tc->replica->now = node_stamp_time(tc->node);
    if (p == NULL) {
        delivery_complete(tc, t);
    } else {
        t->retry_pause_ms = 2 * t->retry_pause_ms + RETRY_MIN_MS;
        if (t->retry_pause_ms > RETRY_MAX_MS)
            t->retry_pause_ms = RETRY_MAX_MS;
        CHECK(heap_set(&tc->table->due, &t->due,
                       tc->replica->now.mono_ms + t->retry_pause_ms));
    }
    DEBUG_INVARIANT(transaction_invariant, tc->table, t, NULL);
    then(op);
}

static void delivery_on_answer(struct peer_call *call)
{
    const struct delivery_call *d = container_of(call, struct delivery_call, call);
    struct operation *op = d->attempt->op;

    if (!op->is_over && !call->status) {
        const struct transaction *t = transaction_of_operation(op);
        Leat__TransactionMarkersResponse *a = leat__transaction_markers_response__unpack(
            NULL, call->answer.len, call->answer.data);

        for (size_t i = 0; a != NULL && i < a->n_errors && i < d->partitions.count; i++)
            transaction_find_partition(t, &d->partitions.items[i])->has_marker =
                a->errors[i] == STATUS_OK;
        leat__transaction_markers_response__free_unpacked(a, NULL);
    }
    if (--d->attempt->calls > 0)
        return;
    if (op->is_over)
        operation_finish(op);
    else
        delivery_end_attempt(op, d->attempt->then);
}

/* The rows have one leader. */
static void delivery_send(struct delivery_attempt *attempt,
                          const struct delivery_row *rows, size_t count)
{
    struct operation *op = attempt->op;
    struct node *n = op->replica->transactions->node;
    const struct transaction_state s = transaction_state_of(op);
    Leat__TransactionMarkersRequest q = LEAT__TRANSACTION_MARKERS_REQUEST__INIT;
    struct participant *partitions = operation_alloc(op, count * sizeof *partitions);
    struct delivery_call *d = operation_alloc(op, sizeof *d);

    CHECK(transaction_is_decided(&s));
    q.producer_id = s.writer.id;
    q.producer_epoch = s.writer.epoch;
    q.raises_epoch = !producer_epoch_equal(s.writer, s.producer);
    q.commit = s.phase == TRANSACTION_COMMITTING;
    q.number = s.number;
    q.is_numbered = node_level(n) >= LEVEL_OF_NUMBERED_MARKERS;
    q.coordinator_epoch = op->replica->leader_epoch;
    q.partitions =
        (ProtobufCBinaryData){count * sizeof *partitions, (uint8_t *)partitions};
    q.leader_epochs = operation_alloc(op, count * sizeof *q.leader_epochs);
    q.n_leader_epochs = count;
    for (size_t i = 0; i < count; i++) {
        partitions[i] = rows[i].at;
        q.leader_epochs[i] = rows[i].leader_epoch;
    }
    d->attempt = attempt;
    d->partitions = (struct participants){partitions, count};
    d->call = (struct peer_call){.to = rows->leader,
                                 .at = image_broker(n->image, rows->leader)->at,
                                 .api = RPC_TRANSACTION_MARKERS,
                                 .header = &q.base,
                                 .timeout_ms = MARKERS_TIMEOUT_MS,
                                 .done = delivery_on_answer};
    attempt->calls++;
    node_call_for_client(n, &d->call);
}

static int delivery_compare_rows(const void *left, const void *right)
{
    const struct delivery_row *a = left, *b = right;

    if (a->leader != b->leader)
        return a->leader < b->leader ? -1 : 1;
    return (a->order > b->order) - (a->order < b->order);
}

void transaction_deliver(struct operation *op, operation_step *then)
{
    const struct image *image = op->replica->transactions->node->image;
    const struct transaction *t = transaction_of_operation(op);
    struct delivery_attempt *attempt = operation_alloc(op, sizeof *attempt);
    struct delivery_row *rows =
        operation_alloc(op, (t->partitions.count + 1) * sizeof *rows);
    struct transaction_partition *p;
    size_t count = 0;

    *attempt = (struct delivery_attempt){.op = op, .then = then};
    for (size_t i = 0; (p = map_next(&t->partitions, &i)) != NULL;) {
        const struct image_partition *ip = transaction_locate(op, &p->at);

        if (ip == NULL)
            p->has_marker = true; /* its topic was deleted */
        else if (!p->has_marker && image_broker(image, ip->leader) != NULL)
            rows[count++] = (struct delivery_row){p->at, ip->leader, ip->leader_epoch, i};
    }
    qsort(rows, count, sizeof *rows, delivery_compare_rows);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && rows[end].leader == rows[first].leader)
            end++;
        delivery_send(attempt, rows + first, end - first);
    }
    if (count == 0)
        delivery_end_attempt(op, then);
}
