/* SPDX-License-Identifier: Apache-2.0
 *
 * InitProducerId, and the requests of a transaction. A request's version tells the broker
 * which version of the transaction protocol its producer uses. */
#include "tests/sim/kafka_exchange.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"

enum { /* first versions */
       INIT_WITH_PRODUCER = 3,
       OFFSETS_WITH_MEMBER = 3,
       TRANSACTIONS_2 = 5, /* of EndTxn and TxnOffsetCommit */
       TRANSACTION_OFFSETS_BY_ID = 6,
};

/* Kafka's messages have these fields in common, but no type. */
#define EXCHANGE_SET_PRODUCER(q, from)                         \
    do {                                                       \
        (q)->transactional_id = (from)->transactional_id;      \
        (q)->producer_id = (from)->producer_id;                \
        (q)->producer_epoch = (int16_t)(from)->producer_epoch; \
    } while (0)

static enum status exchange_on_producer_id(struct exchange *x, const void *response)
{
    const struct kafka_init_producer_id_response *in = response;
    Leat__InitProducerResponse *out = x->result;

    out->producer_id = in->producer_id;
    out->producer_epoch = in->producer_epoch;
    return exchange_status(x, in->error);
}

void exchange_init_producer(struct exchange *x)
{
    exchange_send(x, KAFKA_INIT_PRODUCER_ID, 0, ANY_VERSION,
                  EXCHANGE_KAFKA(x, init_producer_id_request, 1),
                  exchange_on_producer_id);
}

static enum status exchange_on_transaction_init(struct exchange *x, const void *response)
{
    const struct kafka_init_producer_id_response *in = response;
    Leat__TransactionInitResponse *out = x->result;

    out->producer_id = in->producer_id;
    out->producer_epoch = in->producer_epoch;
    return exchange_status(x, in->error);
}

static enum status exchange_on_transaction_coordinator(struct exchange *x,
                                                       const void *response)
{
    const Leat__TransactionInitRequest *in = x->request;
    struct kafka_init_producer_id_request *q =
        EXCHANGE_KAFKA(x, init_producer_id_request, 1);
    int32_t node_id;
    const enum status st = exchange_coordinator(x, response, &node_id);

    if (st)
        return st;
    q->transactional_id = in->transactional_id;
    q->transaction_timeout_ms = in->timeout_ms;
    if (in->has_producer)
        EXCHANGE_SET_PRODUCER(q, in);
    x->broker = sim_number(node_id);
    exchange_send(x, KAFKA_INIT_PRODUCER_ID, INIT_WITH_PRODUCER, ANY_VERSION, q,
                  exchange_on_transaction_init);
    return STATUS_AGAIN;
}

void exchange_transaction_init(struct exchange *x)
{
    const Leat__TransactionInitRequest *in = x->request;

    exchange_find(x, in->transactional_id, true, exchange_on_transaction_coordinator);
}

/* All partitions are added or none, so the first row stands for all. */
static enum status exchange_on_partitions_added(struct exchange *x, const void *response)
{
    const struct kafka_add_partitions_to_txn_response *in = response;

    return exchange_status(x, in->topics->partitions->error);
}

static enum status exchange_on_group_added(struct exchange *x, const void *response)
{
    const struct kafka_add_offsets_to_txn_response *in = response;

    return exchange_status(x, in->error);
}

void exchange_transaction_add(struct exchange *x)
{
    const Leat__TransactionAddRequest *in = x->request;

    if (in->n_topics == 0) {
        struct kafka_add_offsets_to_txn_request *q =
            EXCHANGE_KAFKA(x, add_offsets_to_txn_request, 1);

        EXCHANGE_SET_PRODUCER(q, in->producer);
        q->group_id = in->group;
        exchange_send(x, KAFKA_ADD_OFFSETS_TO_TXN, 0, ANY_VERSION, q,
                      exchange_on_group_added);
    } else {
        struct kafka_add_partitions_to_txn_request *q =
            EXCHANGE_KAFKA(x, add_partitions_to_txn_request, 1);

        CHECK(in->n_topics == 1);
        EXCHANGE_SET_PRODUCER(q, in->producer);
        q->n_topics = 1;
        q->topics = EXCHANGE_KAFKA(x, txn_topic, 1);
        *q->topics = (struct kafka_txn_topic){
            in->topics[0]->topic, in->topics[0]->n_partitions, in->topics[0]->partitions};
        exchange_send(x, KAFKA_ADD_PARTITIONS_TO_TXN, 0, ANY_VERSION, q,
                      exchange_on_partitions_added);
    }
}

static int16_t exchange_transaction_offset_error(const void *response, size_t topic,
                                                 size_t row)
{
    const struct kafka_txn_offset_commit_response *in = response;

    CHECK(topic < in->n_topics && row < in->topics[topic].n_partitions);
    return in->topics[topic].partitions[row].error;
}

static enum status exchange_on_transaction_offsets(struct exchange *x,
                                                   const void *response)
{
    return exchange_committed(x, response, exchange_transaction_offset_error);
}

void exchange_transaction_offsets(struct exchange *x)
{
    const Leat__OffsetCommitRequest *in = x->request;
    struct kafka_txn_offset_commit_request *q =
        EXCHANGE_KAFKA(x, txn_offset_commit_request, 1);
    const bool is_version_1 = in->transaction->is_version_1;
    const int newest =
        in->topics[0]->topic_id.len > 0 ? ANY_VERSION : TRANSACTION_OFFSETS_BY_ID - 1;

    EXCHANGE_SET_PRODUCER(q, in->transaction);
    q->group_id = in->group;
    q->member_id = in->member_id;
    q->generation = in->member_epoch;
    q->topics = EXCHANGE_KAFKA(x, txn_offset_topic, in->n_topics);
    for (; q->n_topics < in->n_topics; q->n_topics++) {
        const Leat__OffsetTopic *from = in->topics[q->n_topics];
        struct kafka_txn_offset_partition *rows =
            EXCHANGE_KAFKA(x, txn_offset_partition, from->n_partitions);

        for (size_t i = 0; i < from->n_partitions; i++) {
            const Leat__OffsetPartition *row = from->partitions[i];

            rows[i] = (struct kafka_txn_offset_partition){
                row->partition, row->offset, row->leader_epoch, bytes_of(row->metadata)};
        }
        q->topics[q->n_topics] = (struct kafka_txn_offset_topic){
            from->name, exchange_topic_id(from->topic_id), from->n_partitions, rows};
    }
    exchange_send(
        x, KAFKA_TXN_OFFSET_COMMIT, is_version_1 ? OFFSETS_WITH_MEMBER : TRANSACTIONS_2,
        is_version_1 ? TRANSACTIONS_2 - 1 : newest, q, exchange_on_transaction_offsets);
}

static enum status exchange_on_transaction_ended(struct exchange *x, const void *response)
{
    const Leat__TransactionProducer *p =
        ((const Leat__TransactionEndRequest *)x->request)->producer;
    const struct kafka_end_txn_response *in = response;
    Leat__TransactionEndResponse *out = x->result;

    if (!in->error)
        MARK("a Kafka producer ends a transaction");
    out->producer_id = p->is_version_1 ? p->producer_id : in->producer_id;
    out->producer_epoch = p->is_version_1 ? p->producer_epoch : in->producer_epoch;
    return exchange_status(x, in->error);
}

void exchange_transaction_end(struct exchange *x)
{
    const Leat__TransactionEndRequest *in = x->request;
    struct kafka_end_txn_request *q = EXCHANGE_KAFKA(x, end_txn_request, 1);
    const bool is_version_1 = in->producer->is_version_1;

    EXCHANGE_SET_PRODUCER(q, in->producer);
    q->commit = in->commit;
    exchange_send(x, KAFKA_END_TXN, is_version_1 ? 0 : TRANSACTIONS_2,
                  is_version_1 ? TRANSACTIONS_2 - 1 : ANY_VERSION, q,
                  exchange_on_transaction_ended);
}
