/* SPDX-License-Identifier: Apache-2.0
 *
 * AddPartitionsToTxn, AddOffsetsToTxn, EndTxn. */
#include "broker/core/kafka/transactions.h"

#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"

enum { NO_VERSION = INT16_MAX };

/* The first version of each request that knows PRODUCER_FENCED, that knows
 * TRANSACTION_ABORTABLE, and that belongs to version 2 of the transaction protocol. */
static const struct transaction_versions {
    int16_t fenced, abortable, version_2;
} first_versions[] = {
    [KAFKA_PRODUCE] = {NO_VERSION, 11, 12},
    [KAFKA_INIT_PRODUCER_ID] = {4, 5, NO_VERSION},
    [KAFKA_ADD_PARTITIONS_TO_TXN] = {2, NO_VERSION, NO_VERSION},
    [KAFKA_ADD_OFFSETS_TO_TXN] = {2, 4, NO_VERSION},
    [KAFKA_END_TXN] = {2, 4, 5},
    [KAFKA_TXN_OFFSET_COMMIT] = {NO_VERSION, 4, 5},
};

static struct transaction_versions kafka_transaction_versions(const struct kafka_call *c)
{
    CHECK((size_t)c->api->key < sizeof first_versions / sizeof *first_versions &&
          first_versions[c->api->key].version_2 > 0);
    return first_versions[c->api->key];
}

bool kafka_has_transactions(const struct kafka_call *c)
{
    return node_level(c->node) >= LEVEL_OF_TRANSACTIONS;
}

bool kafka_is_transaction_version_1(const struct kafka_call *c)
{
    return c->version < kafka_transaction_versions(c).version_2;
}

int16_t kafka_unregistered_error(const struct kafka_call *c, int16_t error)
{
    if (error != STATUS_INVALID_TRANSACTION_STATE &&
        error != STATUS_TRANSACTION_ABORTABLE)
        return error;
    if (c->version < kafka_transaction_versions(c).abortable)
        return STATUS_INVALID_TRANSACTION_STATE;
    return STATUS_TRANSACTION_ABORTABLE;
}

int16_t kafka_transaction_error(const struct kafka_call *c, int status)
{
    if (status == STATUS_PRODUCER_FENCED &&
        c->version < kafka_transaction_versions(c).fenced)
        return STATUS_INVALID_PRODUCER_EPOCH;
    if (status == STATUS_TRANSACTION_ABORTABLE)
        return kafka_unregistered_error(c, STATUS_TRANSACTION_ABORTABLE);
    return kafka_group_error(status);
}

Leat__TransactionProducer *kafka_transaction_producer(struct kafka_call *c,
                                                      const char *transactional_id,
                                                      int64_t producer_id, int16_t epoch)
{
    Leat__TransactionProducer *p =
        KAFKA_NATIVE(Leat__TransactionProducer, leat__transaction_producer, c);

    p->transactional_id = kafka_text(transactional_id);
    p->producer_id = producer_id;
    p->producer_epoch = epoch;
    p->is_version_1 = kafka_is_transaction_version_1(c);
    return p;
}

struct kafka_txn_topic_result *kafka_transaction_results(
    struct kafka_call *c, const struct kafka_txn_topic *topics, size_t count,
    int16_t error)
{
    struct kafka_txn_topic_result *out = KAFKA_ANSWER(txn_topic_result, c, count);

    for (size_t t = 0; t < count; t++) {
        out[t].name = topics[t].name;
        out[t].n_partitions = topics[t].n_partitions;
        out[t].partitions = KAFKA_ANSWER(txn_partition_result, c, topics[t].n_partitions);
        for (size_t i = 0; i < topics[t].n_partitions; i++)
            out[t].partitions[i] =
                (struct kafka_txn_partition_result){topics[t].partitions[i], error};
    }
    return out;
}

static void add_partitions_on_answer(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_add_partitions_to_txn_request *q =
        KAFKA_BODY(add_partitions_to_txn_request, c);
    const Leat__TransactionAddResponse *in = KAFKA_TOLD(Leat__TransactionAddResponse, a);
    struct kafka_add_partitions_to_txn_response *out =
        KAFKA_ANSWER(add_partitions_to_txn_response, c, 1);

    out->n_topics = q->n_topics;
    out->topics = kafka_transaction_results(
        c, q->topics, q->n_topics, kafka_transaction_error(c, a->request.status));
    for (size_t t = 0; !a->request.status && t < q->n_topics; t++)
        for (size_t i = 0; i < q->topics[t].n_partitions; i++)
            out->topics[t].partitions[i].error =
                kafka_error(in->topics[t]->partitions[i]->error);
    kafka_answer(c, out);
}

KAFKA_HANDLER(add_partitions_to_txn)
{
    const struct kafka_add_partitions_to_txn_request *q =
        KAFKA_BODY(add_partitions_to_txn_request, c);
    Leat__TransactionAddRequest *m =
        KAFKA_NATIVE(Leat__TransactionAddRequest, leat__transaction_add_request, c);

    m->producer = kafka_transaction_producer(c, q->transactional_id, q->producer_id,
                                             q->producer_epoch);
    m->n_topics = q->n_topics;
    m->topics =
        KAFKA_NATIVES(Leat__TopicPartitions, leat__topic_partitions, c, q->n_topics);
    for (size_t t = 0; t < q->n_topics; t++) {
        m->topics[t]->topic = kafka_text(q->topics[t].name);
        m->topics[t]->partitions = q->topics[t].partitions;
        m->topics[t]->n_partitions = q->topics[t].n_partitions;
    }
    kafka_ask(c, RPC_TRANSACTION_ADD, &m->base, add_partitions_on_answer);
}

static void add_offsets_on_answer(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_add_offsets_to_txn_response *out =
        KAFKA_ANSWER(add_offsets_to_txn_response, c, 1);

    out->error = kafka_transaction_error(c, a->request.status);
    kafka_answer(c, out);
}

KAFKA_HANDLER(add_offsets_to_txn)
{
    const struct kafka_add_offsets_to_txn_request *q =
        KAFKA_BODY(add_offsets_to_txn_request, c);
    Leat__TransactionAddRequest *m =
        KAFKA_NATIVE(Leat__TransactionAddRequest, leat__transaction_add_request, c);

    m->producer = kafka_transaction_producer(c, q->transactional_id, q->producer_id,
                                             q->producer_epoch);
    m->group = kafka_text(q->group_id);
    kafka_ask(c, RPC_TRANSACTION_ADD, &m->base, add_offsets_on_answer);
}

static void end_txn_on_answer(struct kafka_call *c, struct kafka_ask *a)
{
    const Leat__TransactionEndResponse *in = KAFKA_TOLD(Leat__TransactionEndResponse, a);
    struct kafka_end_txn_response *out = KAFKA_ANSWER(end_txn_response, c, 1);

    out->error = kafka_transaction_error(c, a->request.status);
    if (!a->request.status) {
        out->producer_id = in->producer_id;
        out->producer_epoch = (int16_t)in->producer_epoch;
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(end_txn)
{
    const struct kafka_end_txn_request *q = KAFKA_BODY(end_txn_request, c);
    Leat__TransactionEndRequest *m =
        KAFKA_NATIVE(Leat__TransactionEndRequest, leat__transaction_end_request, c);

    m->producer = kafka_transaction_producer(c, q->transactional_id, q->producer_id,
                                             q->producer_epoch);
    m->commit = q->commit;
    m->fences_late_commit = true;
    kafka_ask(c, RPC_TRANSACTION_END, &m->base, end_txn_on_answer);
}
