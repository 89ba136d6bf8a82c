/* SPDX-License-Identifier: Apache-2.0
 *
 * InitProducerId: a producer without a transactional id gets a new producer id, even if
 * it names an earlier one.
 * DescribeProducers: whom partitions remember of them. */
#include "broker/core/kafka/transactions.h"

/* ---- InitProducerId ------------------------------------------------------------------
 */

static void refuse(struct kafka_call *c, enum status status)
{
    struct kafka_init_producer_id_response *out =
        KAFKA_ANSWER(init_producer_id_response, c, 1);

    /* What passes is what clients ask again after. */
    out->error =
        status_is_retriable(status) ? STATUS_COORDINATOR_LOADING : kafka_error(status);
    out->producer_epoch = -1;
    kafka_answer(c, out);
}

static void on_initialised(struct kafka_call *c, struct kafka_ask *a)
{
    const Leat__InitProducerResponse *in;
    struct kafka_init_producer_id_response *out;

    if (a->request.status) {
        refuse(c, a->request.status);
        return;
    }
    in = KAFKA_TOLD(Leat__InitProducerResponse, a);
    out = KAFKA_ANSWER(init_producer_id_response, c, 1);
    out->producer_id = in->producer_id;
    out->producer_epoch = (int16_t)in->producer_epoch;
    kafka_answer(c, out);
}

static void init_transactional_on_answer(struct kafka_call *c, struct kafka_ask *a)
{
    const Leat__TransactionInitResponse *in =
        KAFKA_TOLD(Leat__TransactionInitResponse, a);
    struct kafka_init_producer_id_response *out =
        KAFKA_ANSWER(init_producer_id_response, c, 1);

    out->error = kafka_transaction_error(c, a->request.status);
    out->producer_id = out->error ? -1 : in->producer_id;
    out->producer_epoch = (int16_t)(out->error ? -1 : in->producer_epoch);
    kafka_answer(c, out);
}

static void init_transactional(struct kafka_call *c,
                               const struct kafka_init_producer_id_request *in)
{
    Leat__TransactionInitRequest *q =
        KAFKA_NATIVE(Leat__TransactionInitRequest, leat__transaction_init_request, c);

    q->transactional_id = kafka_text(in->transactional_id);
    q->timeout_ms = in->transaction_timeout_ms;
    q->has_producer = in->producer_id != -1;
    q->producer_id = in->producer_id;
    q->producer_epoch = in->producer_epoch;
    kafka_ask(c, RPC_TRANSACTION_INIT, &q->base, init_transactional_on_answer);
}

KAFKA_HANDLER(init_producer_id)
{
    const struct kafka_init_producer_id_request *in =
        KAFKA_BODY(init_producer_id_request, c);
    Leat__InitProducerRequest *q;

    if ((in->producer_id == -1) != (in->producer_epoch == -1)) {
        refuse(c, STATUS_INVALID_REQUEST);
        return;
    }
    if (in->transactional_id != NULL) {
        init_transactional(c, in);
        return;
    }
    q = KAFKA_NATIVE(Leat__InitProducerRequest, leat__init_producer_request, c);
    kafka_ask(c, RPC_INIT_PRODUCER, &q->base, on_initialised);
}

/* ---- DescribeProducers ---------------------------------------------------------------
 */

/* One partition's native answer; what was refused as a whole was refused for each. */
static Leat__ProducersResult told(const struct kafka_ask *a, size_t topic, size_t at)
{
    Leat__ProducersResult refused = LEAT__PRODUCERS_RESULT__INIT;

    if (!a->request.status)
        return *KAFKA_TOLD(Leat__DescribeProducersResponse, a)
                    ->topics[topic]
                    ->partitions[at];
    refused.error = a->request.status;
    return refused;
}

/* Partitions do not store the coordinator's epoch. */
static void tell_partition(struct kafka_call *c, const Leat__ProducersResult in,
                           struct kafka_describe_producers_partition *out)
{
    out->error = kafka_error(in.error);
    out->error_message = in.error ? status_text(in.error) : NULL;
    out->producers = KAFKA_ANSWER(producer_state, c, in.n_producers);
    for (; out->n_producers < in.n_producers; out->n_producers++) {
        const Leat__ProducerInfo *from = in.producers[out->n_producers];
        struct kafka_producer_state *to = &out->producers[out->n_producers];

        to->producer_id = from->producer_id;
        to->producer_epoch = from->producer_epoch;
        to->last_sequence = from->last_sequence;
        to->last_timestamp = from->last_append_ms;
        to->coordinator_epoch = -1;
        if (from->is_in_transaction)
            to->transaction_start_offset = from->transaction_start;
    }
}

static void on_described(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_describe_producers_request *q =
        KAFKA_BODY(describe_producers_request, c);
    struct kafka_describe_producers_response *out =
        KAFKA_ANSWER(describe_producers_response, c, 1);

    out->topics = KAFKA_ANSWER(describe_producers_topic_result, c, q->n_topics);
    for (size_t t = 0; t < q->n_topics; t++) {
        const struct kafka_describe_producers_topic *topic = &q->topics[t];
        struct kafka_describe_producers_topic_result *result =
            &out->topics[out->n_topics++];

        result->name = topic->name;
        result->partitions =
            KAFKA_ANSWER(describe_producers_partition, c, topic->n_partitions);
        for (size_t i = 0; i < topic->n_partitions; i++) {
            result->partitions[i].partition = topic->partitions[i];
            tell_partition(c, told(a, t, i), &result->partitions[i]);
        }
        result->n_partitions = topic->n_partitions;
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(describe_producers)
{
    const struct kafka_describe_producers_request *in =
        KAFKA_BODY(describe_producers_request, c);
    Leat__DescribeProducersRequest *q =
        KAFKA_NATIVE(Leat__DescribeProducersRequest, leat__describe_producers_request, c);

    q->any_replica = true; /* kafka-transactions asks a broker about all its replicas */
    q->topics =
        KAFKA_NATIVES(Leat__ProducersTopic, leat__producers_topic, c, in->n_topics);
    for (; q->n_topics < in->n_topics; q->n_topics++) {
        const struct kafka_describe_producers_topic *topic = &in->topics[q->n_topics];
        Leat__ProducersTopic *out = q->topics[q->n_topics];

        out->name = (char *)(uintptr_t)topic->name;
        out->partitions = (int32_t *)(uintptr_t)topic->partitions;
        out->n_partitions = topic->n_partitions;
    }
    kafka_ask(c, RPC_DESCRIBE_PRODUCERS, &q->base, on_described);
}
