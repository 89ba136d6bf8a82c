/* SPDX-License-Identifier: Apache-2.0
 *
 * The requests that change a transactional id. */
#include "broker/core/settings/config.h"
#include "broker/core/shard/permit.h"
#include "broker/core/transaction/coordinator_inner.h"
#include "proto/base/threshold.h"

#include <inttypes.h>
#include <stdlib.h>

THRESHOLD(PARTICIPANTS_MAX, 65536, 2048); /* their markers fit into one request */

static struct producer_epoch transaction_sender(const Leat__TransactionProducer *p)
{
    return (struct producer_epoch){p->producer_id, p->producer_epoch};
}

/* Goes on as a decision (decide.h) says. */
static void transaction_carry_out(struct operation *op, enum status decision,
                                  struct transaction_state next, operation_step *then)
{
    if (decision == STATUS_OK)
        transaction_store(op, next, (struct participants){0}, then);
    else if (decision == STATUS_EXISTS)
        then(op);
    else
        operation_refuse(op, decision, NULL);
}

/* ---- a new producer or epoch ---- */

static void transaction_answer_init(struct operation *op)
{
    const struct transaction_state s = transaction_state_of(op);
    Leat__TransactionInitResponse *a;

    if (transaction_is_decided(&s)) {
        transaction_deliver(op, transaction_start_init);
        return;
    }
    a = ANSWER_NEW(Leat__TransactionInitResponse, leat__transaction_init_response,
                   op->request);
    if (a != NULL) {
        a->producer_id = s.producer.id;
        a->producer_epoch = s.producer.epoch;
    }
    operation_answer(op, (ProtobufCMessage *)a);
}

void transaction_start_init(struct operation *op)
{
    struct transaction_coordinator *tc = op->replica->transactions;
    const Leat__TransactionInitRequest *q =
        REQUEST_AS(Leat__TransactionInitRequest, op->request);
    const int64_t max_ms =
        config_number(tc->node->o.config, CONFIG_TRANSACTION_TIMEOUT_MAX);
    const struct producer_epoch sender = {q->producer_id, q->producer_epoch};
    struct transaction_state s = transaction_state_of(op);
    enum status admission;

    if (q->timeout_ms <= 0 || q->timeout_ms > max_ms) {
        operation_refuse(op, STATUS_INVALID_TRANSACTION_TIMEOUT,
                         "transaction.timeout.ms must be 1 to %" PRId64
                         " (the broker's transaction.max.timeout.ms)",
                         max_ms);
        return;
    }
    admission = s.producer.id == 0 ? transaction_admit_id(op) : STATUS_OK;
    if (admission == STATUS_COORDINATOR_LOADING) {
        operation_refuse(op, admission, "no new transactional id: " MEMORY_REFUSAL);
    } else if (admission != STATUS_OK) {
        operation_refuse(op, admission,
                         "too many transactional ids are in use; reuse them");
    } else {
        const enum status st =
            transaction_decide_init(&s, q->has_producer ? &sender : NULL, q->timeout_ms,
                                    transaction_fresh_id(op));

        transaction_carry_out(op, st, s, transaction_answer_init);
    }
}

/* ---- partitions ---- */

/* Returns how many are left. */
static size_t transaction_drop_repeated(struct participant *items, size_t count)
{
    size_t kept = 0;

    qsort(items, count, sizeof *items, participant_compare);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || participant_compare(&items[kept - 1], &items[i]) != 0)
            items[kept++] = items[i];
    return kept;
}

/* Makes sure that the open transaction has these partitions. */
static void transaction_join(struct operation *op,
                             const Leat__TransactionProducer *producer,
                             struct participants wanted, bool may_add,
                             operation_step *then)
{
    const struct transaction *t = transaction_of_operation(op);
    struct transaction_state s = transaction_state_of(op);
    const enum status st = transaction_decide_write(&s, transaction_sender(producer),
                                                    op->replica->now.wall_ms);
    const bool is_open = st == STATUS_EXISTS;
    struct participant *added = operation_alloc(op, wanted.count * sizeof *added + 1);
    size_t count = 0;

    for (size_t i = 0; i < wanted.count; i++)
        if (!is_open || transaction_find_partition(t, &wanted.items[i]) == NULL)
            added[count++] = wanted.items[i];
    count = transaction_drop_repeated(added, count);
    if (st && !is_open)
        operation_refuse(op, st, NULL);
    else if (is_open && count == 0)
        then(op);
    else if (!may_add)
        operation_refuse(op, STATUS_INVALID_TRANSACTION_STATE, NULL);
    else if (count + (is_open ? t->partitions.count : 0) > PARTICIPANTS_MAX)
        operation_refuse(op, STATUS_TRANSACTION_ABORTABLE,
                         "a transaction has at most %u partitions", PARTICIPANTS_MAX);
    else
        transaction_store(op, s, (struct participants){added, count}, then);
}

static void transaction_answer_check(struct operation *op)
{
    struct transaction *t = transaction_of_operation(op);
    Leat__TransactionCheckResponse *a = ANSWER_NEW(
        Leat__TransactionCheckResponse, leat__transaction_check_response, op->request);

    transaction_watch_timeout(op->replica->transactions, t);
    if (a != NULL)
        a->number = t->state.number;
    operation_answer(op, (ProtobufCMessage *)a);
}

void transaction_start_check(struct operation *op)
{
    const Leat__TransactionCheckRequest *q =
        REQUEST_AS(Leat__TransactionCheckRequest, op->request);
    const struct participants wanted =
        participants_from(q->partitions.data, q->partitions.len);

    /* A partition that the metadata lacks would count as deleted, and get no marker. */
    for (size_t i = 0; i < wanted.count; i++)
        if (transaction_locate(op, &wanted.items[i]) == NULL) {
            operation_refuse(op, STATUS_UNKNOWN_TOPIC_OR_PARTITION, NULL);
            return;
        }
    transaction_join(op, q->producer, wanted, !q->producer->is_version_1,
                     transaction_answer_check);
}

/* An add request while its names are resolved. */
struct transaction_addition {
    Leat__TransactionAddResponse *answer;
    struct participant *found;
    size_t count;
};

/* False without memory. */
static bool transaction_resolve_topic(struct request *r, const Leat__TopicPartitions *q,
                                      struct transaction_addition *add)
{
    Leat__OffsetCommitTopicResult *out = add->answer->topics[add->answer->n_topics++];
    struct topic *topic = NULL;
    enum status found =
        permit_topic(r, r->node->image, bytes_of(q->topic),
                     (struct bytes){q->topic_id.data, q->topic_id.len}, &topic);

    if (!found && topic_is_internal(topic))
        found = STATUS_TOPIC_AUTHORIZATION_FAILED;
    out->name = q->topic;
    out->n_partitions = q->n_partitions;
    out->partitions = ANSWER_ARRAY(Leat__OffsetCommitResult, leat__offset_commit_result,
                                   r, q->n_partitions);
    for (size_t i = 0; out->partitions != NULL && i < q->n_partitions; i++) {
        Leat__OffsetCommitResult *row = out->partitions[i];

        row->partition = q->partitions[i];
        row->error = found ? found : STATUS_UNKNOWN_TOPIC_OR_PARTITION;
        if (found || row->partition < 0 || row->partition >= topic->partition_count)
            continue;
        row->error = STATUS_OPERATION_NOT_ATTEMPTED;
        add->found[add->count++] = participant_of(topic->id, row->partition);
    }
    return out->partitions != NULL;
}

static void transaction_answer_add(struct operation *op)
{
    Leat__TransactionAddResponse *a = op->work;

    transaction_watch_timeout(op->replica->transactions, transaction_of_operation(op));
    for (size_t i = 0; i < a->n_topics; i++)
        for (size_t k = 0; k < a->topics[i]->n_partitions; k++)
            a->topics[i]->partitions[k]->error = STATUS_OK;
    operation_answer(op, &a->base);
}

/* An unclean election may have lost a transaction that has records and no markers. In
 * version 1 the next one would have its epoch, so the producer must get a new id first.
 */
static bool transaction_may_have_lost_state(const struct operation *op,
                                            const Leat__TransactionProducer *producer)
{
    const struct transaction_state s = transaction_state_of(op);
    const struct participant own =
        participant_of(groups_topic_id, op->replica->partition);

    return producer->is_version_1 &&
           producer_epoch_equal(s.producer, transaction_sender(producer)) &&
           s.unclean_epoch != transaction_locate(op, &own)->unclean_epoch;
}

void transaction_start_add(struct operation *op)
{
    struct request *r = op->request;
    const Leat__TransactionAddRequest *q = REQUEST_AS(Leat__TransactionAddRequest, r);
    struct transaction_addition add = {
        .answer =
            ANSWER_NEW(Leat__TransactionAddResponse, leat__transaction_add_response, r)};
    size_t rows = 0;
    bool fits;

    for (size_t i = 0; i < q->n_topics; i++)
        rows += q->topics[i]->n_partitions;
    add.found = request_alloc(r, (rows + 1) * sizeof *add.found);
    if (add.answer != NULL)
        add.answer->topics =
            ANSWER_ARRAY(Leat__OffsetCommitTopicResult, leat__offset_commit_topic_result,
                         r, q->n_topics);
    fits = add.found != NULL && add.answer != NULL && add.answer->topics != NULL;
    for (size_t i = 0; fits && i < q->n_topics; i++)
        fits = transaction_resolve_topic(r, q->topics[i], &add);
    if (!fits || add.count < rows) {
        operation_answer(op, fits ? &add.answer->base : NULL);
        return;
    }
    if (transaction_may_have_lost_state(op, q->producer)) {
        operation_refuse(op, STATUS_INVALID_PRODUCER_ID_MAPPING, NULL);
        return;
    }
    if (q->group[0] != '\0')
        add.found[add.count++] =
            participant_of(groups_topic_id, internal_partition_after_split(q->group));
    op->work = add.answer;
    transaction_join(op, q->producer, (struct participants){add.found, add.count}, true,
                     transaction_answer_add);
}

/* ---- the end ---- */

/* The operation keeps its line for the first attempt to write the markers, so that the
 * producer's next request waits instead of being refused. `op->work` is the answer. */
static void transaction_answer_and_deliver(struct operation *op)
{
    const struct transaction_state s = transaction_state_of(op);
    struct request *r = op->request;

    if (!transaction_is_decided(&s) ||
        heap_contains(&transaction_of_operation(op)->due)) {
        operation_answer(op, op->work);
        return;
    }
    op->request = NULL;
    request_answer(r, op->work);
    transaction_deliver(op, operation_finish);
}

void transaction_start_end(struct operation *op)
{
    const Leat__TransactionEndRequest *q =
        REQUEST_AS(Leat__TransactionEndRequest, op->request);
    const struct transaction_end end = {transaction_sender(q->producer), q->commit,
                                        q->producer->is_version_1};
    Leat__TransactionEndResponse *a = op->work = ANSWER_NEW(
        Leat__TransactionEndResponse, leat__transaction_end_response, op->request);
    struct transaction_state s = transaction_state_of(op);
    enum status st = STATUS_THROTTLED;

    if (a != NULL) {
        st = transaction_decide_end(&s, end, transaction_fresh_id(op));
        a->producer_id = s.producer.id;
        a->producer_epoch = s.producer.epoch;
    }
    if (st == STATUS_INVALID_TRANSACTION_STATE && q->commit && q->fences_late_commit &&
        producer_epoch_equal(s.previous, end.sender))
        st = STATUS_PRODUCER_FENCED;
    transaction_carry_out(op, st, s, transaction_answer_and_deliver);
}

void transaction_start_abort(struct operation *op)
{
    const Leat__TransactionAbortRequest *q =
        REQUEST_AS(Leat__TransactionAbortRequest, op->request);
    const struct transaction_state s = transaction_state_of(op);

    op->work = ANSWER_NEW(Leat__TransactionAbortResponse,
                          leat__transaction_abort_response, op->request);
    if (op->work == NULL || s.producer.id == 0)
        operation_refuse(
            op, op->work == NULL ? STATUS_THROTTLED : STATUS_TRANSACTIONAL_ID_NOT_FOUND,
            NULL);
    else if (s.phase != TRANSACTION_ONGOING)
        operation_refuse(op, STATUS_INVALID_TRANSACTION_STATE, "%s",
                         transaction_is_decided(&s)
                             ? "the transaction's outcome is decided; it ends when all "
                               "its partitions are available"
                             : "the transactional id has no open transaction");
    else if (q->transactional_id[0] == '\0' &&
             !producer_epoch_equal(
                 s.writer, (struct producer_epoch){q->producer_id, q->producer_epoch}))
        operation_refuse(op, STATUS_INVALID_PRODUCER_EPOCH,
                         "the open transaction has another producer epoch");
    else
        transaction_force_abort(op, "an operator asked for it",
                                transaction_answer_and_deliver);
}
