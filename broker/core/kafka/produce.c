/* SPDX-License-Identifier: Apache-2.0
 *
 * Produce: the batches stay where they were received, between the names of their
 * partitions; the native request is told where each of them is. */
#include "broker/core/kafka/leaders.h"
#include "proto/record/batch.h"
#include "broker/core/kafka/transactions.h"

/* ---- at the door ---------------------------------------------------------------------
 */

enum { OLDEST_MESSAGE = 14 }; /* bytes behind the length */
enum { PRODUCE_BY_ID = 13 };  /* from this version on topics are named by id */

struct refusal {
    int16_t error;
    const char *message;
};

/* What is no batch, or one that does not belong here, is told as Kafka tells it: after
 * CORRUPT_MESSAGE clients try again, after the others they do not. OK for the rest, of
 * which the leader judges. */
static struct refusal refusal(const struct kafka_produce_partition *p)
{
    static const struct refusal short_header = {
        STATUS_INVALID_RECORD, "the records end inside the batch header"};
    const struct bytes data = p->records.in;
    int32_t length;

    if (data.len == 0)
        return (struct refusal){STATUS_INVALID_RECORD,
                                "the request has no records for the partition"};
    if (data.len < BATCH_LENGTH_OVERHEAD)
        return short_header;
    length = (int32_t)load_u32(data.data + BATCH_AT_LENGTH);
    if (length < OLDEST_MESSAGE)
        return (struct refusal){STATUS_CORRUPT_MESSAGE,
                                "the batch's length field is too small for a header"};
    if (data.len <= BATCH_AT_MAGIC)
        return short_header;
    if (data.data[BATCH_AT_MAGIC] > BATCH_MAGIC)
        return (struct refusal){STATUS_CORRUPT_MESSAGE,
                                "the batch has an unknown format version"};
    if (data.data[BATCH_AT_MAGIC] < BATCH_MAGIC)
        return (struct refusal){
            STATUS_INVALID_RECORD,
            "message formats 0 and 1 are not supported: use format version 2"};
    if ((size_t)length + BATCH_LENGTH_OVERHEAD > data.len)
        return (struct refusal){STATUS_INVALID_RECORD,
                                "the batch is shorter than its length field says"};
    return (struct refusal){STATUS_OK, NULL};
}

static bool produce_is_transactional(const struct kafka_produce_partition *p)
{
    return p->records.in.len >= BATCH_HEADER &&
           (load_u16(p->records.in.data + BATCH_AT_ATTRIBUTES) & BATCH_TRANSACTIONAL) !=
               0;
}

static void tell_refusal(struct refusal why, struct kafka_produce_partition_result *out)
{
    out->error = why.error;
    out->base_offset = -1;
    out->error_message = why.message;
}

/* ---- the answer ----------------------------------------------------------------------
 */

/* Clients show it to whoever sent this record, and say of the others that they were in
 * bad company. */
static const char *blame_text(int32_t error)
{
    if (error == STATUS_INVALID_RECORD)
        return "the record has no key, and the topic is compacted";
    if (error == STATUS_MESSAGE_TOO_LARGE)
        return "the record is larger after decompression than the topic's "
               "max.decompressed.message.bytes";
    return "the record's timestamp is further from the broker's clock than the topic "
           "allows";
}

/* Of these batches Kafka does not say where the log begins. */
static bool is_unplaced(int16_t error)
{
    return error == STATUS_CORRUPT_MESSAGE || error == STATUS_MESSAGE_TOO_LARGE ||
           error == STATUS_RECORD_LIST_TOO_LARGE ||
           error == STATUS_TRANSACTIONS_NOT_ALLOWED;
}

static void tell(struct kafka_call *c, const Leat__ProduceResult *in,
                 struct kafka_produce_partition_result *out)
{
    out->error = kafka_record_error(in->error, c->version >= 4);
    out->base_offset = in->base_offset;
    if (!is_unplaced(out->error))
        out->log_start_offset = in->log_start;
    if (in->append_ms > 0)
        out->log_append_ms = in->append_ms;
    if (in->error)
        out->error_message =
            in->error_message[0] != '\0' ? in->error_message : status_text(in->error);
    if (in->n_all_blamed > 0)
        out->record_errors = KAFKA_ANSWER(produce_record_error, c, in->n_all_blamed);
    for (; out->n_record_errors < in->n_all_blamed; out->n_record_errors++) {
        const Leat__BlamedRecord *r = in->all_blamed[out->n_record_errors];

        out->record_errors[out->n_record_errors].index = r->record;
        out->record_errors[out->n_record_errors].message = blame_text(r->error);
    }
}

/* The native answer keeps the request's order; without one, all were refused alike. */
static void tell_topic(struct kafka_call *c, const struct kafka_ask *a, size_t topic,
                       struct kafka_leaders *leaders,
                       struct kafka_produce_topic_result *out)
{
    const struct kafka_produce_topic *q = &KAFKA_BODY(produce_request, c)->topics[topic];
    Leat__ProduceResult refused = LEAT__PRODUCE_RESULT__INIT;

    refused.error = a->request.status;
    if (c->carrier->status)
        refused.error_message = kafka_text("the request is too large for memory.limit");
    refused.base_offset = refused.log_start = -1;
    out->name = q->name;
    out->topic_id = q->topic_id;
    out->partitions = KAFKA_ANSWER(produce_partition_result, c, q->n_partitions);
    for (size_t i = 0; i < q->n_partitions; i++) {
        struct kafka_produce_partition_result *result = &out->partitions[i];
        const Leat__ProduceResult *told =
            a->request.status
                ? &refused
                : KAFKA_TOLD(Leat__ProduceResponse, a)->topics[topic]->partitions[i];

        result->partition = q->partitions[i].partition;
        /* A partition that is not there comes first, and so does a wrong request. */
        if (a->request.status || told->error != STATUS_INVALID_RECORD ||
            !refusal(&q->partitions[i]).error)
            tell(c, told, result);
        else
            tell_refusal(refusal(&q->partitions[i]), result);
        if (result->error && produce_is_transactional(&q->partitions[i]))
            result->error = kafka_unregistered_error(c, result->error);
        if (c->version >= PRODUCE_BY_ID)
            result->error = kafka_topic_id_error(c, result->error, q->topic_id);
        if (result->error == STATUS_UNKNOWN_TOPIC_ID)
            result->error_message = status_text(STATUS_UNKNOWN_TOPIC_ID);
        result->current_leader = kafka_leaders_tell(
            c, leaders, result->error, q->name, &q->topic_id, q->partitions[i].partition);
    }
    out->n_partitions = q->n_partitions;
}

static bool has_error(const struct kafka_produce_response *out)
{
    for (size_t t = 0; t < out->n_topics; t++)
        for (size_t i = 0; i < out->topics[t].n_partitions; i++)
            if (out->topics[t].partitions[i].error)
                return true;
    return false;
}

static void on_produced(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_produce_request *q = KAFKA_BODY(produce_request, c);
    struct kafka_produce_response *out = KAFKA_ANSWER(produce_response, c, 1);
    struct kafka_leaders leaders = {0};

    out->topics = KAFKA_ANSWER(produce_topic_result, c, q->n_topics);
    for (; out->n_topics < q->n_topics; out->n_topics++)
        tell_topic(c, a, out->n_topics, &leaders, &out->topics[out->n_topics]);
    out->endpoints = leaders.endpoints;
    out->n_endpoints = leaders.count;
    /* Who wants no answer learns of an error by the end of the connection. */
    c->silent = q->acks == 0;
    if (c->silent && has_error(out))
        kafka_hang_up(c, "records were refused, and the producer uses acks=0");
    else
        kafka_answer(c, out);
}

/* ---- the question --------------------------------------------------------------------
 */

static size_t count_partitions(const struct kafka_produce_request *q)
{
    size_t count = 0;

    for (size_t i = 0; i < q->n_topics; i++)
        count += q->topics[i].n_partitions;
    return count;
}

/* As in Kafka, the id counts only if a batch is transactional. */
static const char *produce_transactional_id(const struct kafka_produce_request *q)
{
    for (size_t t = 0; q->transactional_id != NULL && t < q->n_topics; t++)
        for (size_t i = 0; i < q->topics[t].n_partitions; i++)
            if (produce_is_transactional(&q->topics[t].partitions[i]))
                return q->transactional_id;
    return NULL;
}

/* Returns where the next batch is to be noted down. */
static struct bytes *ask_topic(struct kafka_call *c, const struct kafka_produce_topic *in,
                               struct bytes *batches, Leat__ProduceTopic *out)
{
    out->name = (char *)(uintptr_t)in->name;
    if (c->version >= PRODUCE_BY_ID)
        out->topic_id = kafka_topic_id(&in->topic_id);
    out->partitions = KAFKA_NATIVES(Leat__ProducePartition, leat__produce_partition, c,
                                    in->n_partitions);
    for (size_t i = 0; i < in->n_partitions; i++) {
        struct bytes records = in->partitions[i].records.in;

        /* Only native clients may leave the choice to the broker. */
        out->partitions[i]->partition =
            in->partitions[i].partition >= 0 ? in->partitions[i].partition : INT32_MAX;
        if (refusal(&in->partitions[i]).error)
            continue;
        out->partitions[i]->batch_bytes = (uint32_t)records.len;
        *batches++ = records;
    }
    out->n_partitions = in->n_partitions;
    return batches;
}

KAFKA_HANDLER(produce)
{
    const struct kafka_produce_request *in = KAFKA_BODY(produce_request, c);
    Leat__ProduceRequest *q =
        KAFKA_NATIVE(Leat__ProduceRequest, leat__produce_request, c);
    struct bytes *batches = kafka_alloc(c, count_partitions(in) * sizeof *batches);

    if (c->carrier->status) { /* too large: the front end has dropped its records */
        on_produced(c, &(struct kafka_ask){.request.status = c->carrier->status});
        return;
    }
    c->carrier->batches = batches;
    q->transactional_id = kafka_text(produce_transactional_id(in));
    q->is_version_1 = kafka_is_transaction_version_1(c);
    q->acks = in->acks;
    q->timeout_ms = in->timeout_ms;
    q->topics = KAFKA_NATIVES(Leat__ProduceTopic, leat__produce_topic, c, in->n_topics);
    for (; q->n_topics < in->n_topics; q->n_topics++)
        batches = ask_topic(c, &in->topics[q->n_topics], batches, q->topics[q->n_topics]);
    kafka_ask(c, RPC_PRODUCE, &q->base, on_produced);
}
