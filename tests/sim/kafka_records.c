/* SPDX-License-Identifier: Apache-2.0
 *
 * Metadata, Produce, Fetch and ListOffsets. Where an operator may create a topic again,
 * only versions that name it by id are used: the oracle must know which one was meant. */
#include "tests/sim/kafka_exchange.h"

#include "broker/core/kafka/groups.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

enum { /* first versions */
       METADATA_WITH_IDS = 10,
       PRODUCE_WITH_BATCHES = 3,
       PRODUCE_TRANSACTIONS_2 = 12,
       FETCH_WITH_DIVERGENCE = 12,
       RECORDS_BY_ID = 13,
       LIST_OFFSETS_WITH_EPOCH = 4,
};

static enum status exchange_on_metadata(struct exchange *x, const void *response)
{
    const struct kafka_metadata_response *in = response;
    Leat__MetadataResponse *out = x->result;

    out->n_topics = in->n_topics;
    out->topics = EXCHANGE_NATIVE(x, topic_info, in->n_topics);
    for (size_t t = 0; t < in->n_topics; t++) {
        const struct kafka_metadata_topic *from = &in->topics[t];
        Leat__TopicInfo *to = out->topics[t];

        to->error = exchange_status(x, from->error);
        to->name = kafka_text(from->name);
        to->topic_id = kafka_topic_id(&from->topic_id);
        to->n_partitions = from->n_partitions;
        to->partitions = EXCHANGE_NATIVE(x, partition_info, from->n_partitions);
        for (size_t i = 0; i < from->n_partitions; i++) {
            to->partitions[i]->partition = from->partitions[i].partition;
            to->partitions[i]->leader = from->partitions[i].leader_id;
            to->partitions[i]->leader_epoch = from->partitions[i].leader_epoch;
        }
    }
    return exchange_status(x, in->error);
}

void exchange_metadata(struct exchange *x)
{
    const Leat__MetadataRequest *in = x->request;
    struct kafka_metadata_request *q = EXCHANGE_KAFKA(x, metadata_request, 1);

    CHECK(in->all_topics);
    q->topics_is_null = true;
    exchange_send(x, KAFKA_METADATA, METADATA_WITH_IDS, ANY_VERSION, q,
                  exchange_on_metadata);
}

static enum status exchange_on_produced(struct exchange *x, const void *response)
{
    const struct kafka_produce_response *in = response;
    Leat__ProduceResponse *out = x->result;
    Leat__ProduceResult **rows;

    CHECK(in->n_topics == 1);
    out->n_topics = 1;
    out->topics = EXCHANGE_NATIVE(x, produce_topic_result, 1);
    rows = EXCHANGE_NATIVE(x, produce_result, in->topics->n_partitions);
    out->topics[0]->partitions = rows;
    out->topics[0]->n_partitions = in->topics->n_partitions;
    for (size_t i = 0; i < in->topics->n_partitions; i++) {
        rows[i]->partition = in->topics->partitions[i].partition;
        rows[i]->error = exchange_status(x, in->topics->partitions[i].error);
        rows[i]->base_offset = in->topics->partitions[i].base_offset;
    }
    return STATUS_OK;
}

void exchange_produce(struct exchange *x)
{
    const Leat__ProduceRequest *in = x->request;
    const Leat__ProduceTopic *topic = in->topics[0];
    struct kafka_produce_request *q = EXCHANGE_KAFKA(x, produce_request, 1);
    struct slice *batches = arena_alloc(&x->arena, topic->n_partitions * sizeof *batches);
    const uint8_t *data = x->request_payload.data;
    int oldest = PRODUCE_WITH_BATCHES;

    CHECK(in->n_topics == 1);
    q->transactional_id = kafka_or_null(in->transactional_id);
    q->acks = (int16_t)in->acks;
    q->timeout_ms = in->timeout_ms;
    q->n_topics = 1;
    q->topics = EXCHANGE_KAFKA(x, produce_topic, 1);
    q->topics->name = topic->name;
    q->topics->topic_id = exchange_topic_id(topic->topic_id);
    q->topics->n_partitions = topic->n_partitions;
    q->topics->partitions = EXCHANGE_KAFKA(x, produce_partition, topic->n_partitions);
    for (size_t i = 0; i < topic->n_partitions; data += batches[i++].len) {
        batches[i] =
            (struct slice){.data = data, .len = topic->partitions[i]->batch_bytes};
        q->topics->partitions[i] = (struct kafka_produce_partition){
            topic->partitions[i]->partition, {.slices = &batches[i], .slice_count = 1}};
    }
    if (x->client->town->swarm->admins)
        oldest = RECORDS_BY_ID;
    else if (q->transactional_id != NULL && !in->is_version_1)
        oldest = PRODUCE_TRANSACTIONS_2;
    exchange_send(x, KAFKA_PRODUCE, oldest,
                  in->is_version_1 ? PRODUCE_TRANSACTIONS_2 - 1 : ANY_VERSION, q,
                  exchange_on_produced);
}

static int32_t exchange_epoch(int32_t native)
{
    return native > 0 ? native : -1;
}

/* ListOffsets knows no topic ids. The repeated fetch shows that the topic is the same. */
static enum status exchange_on_log_start(struct exchange *x, const void *response)
{
    const struct kafka_list_offsets_response *in = response;
    const struct kafka_list_offsets_partition_result *row = in->topics->partitions;

    if (row->error)
        return exchange_status(x, row->error);
    MARK("a Kafka consumer resets its offset");
    CHECK(row->offset >= 0);
    x->log_start = row->offset;
    exchange_fetch(x);
    return STATUS_AGAIN;
}

static void exchange_look_up_log_start(struct exchange *x)
{
    const Leat__FetchTopic *topic = ((const Leat__FetchRequest *)x->request)->topics[0];
    struct kafka_list_offsets_request *q = EXCHANGE_KAFKA(x, list_offsets_request, 1);
    struct kafka_list_offsets_partition *row =
        EXCHANGE_KAFKA(x, list_offsets_partition, 1);

    row->partition = topic->partitions[0]->partition;
    row->current_leader_epoch = exchange_epoch(topic->partitions[0]->leader_epoch);
    row->timestamp = -2; /* the earliest offset */
    q->n_topics = 1;
    q->topics = EXCHANGE_KAFKA(x, list_offsets_topic, 1);
    *q->topics = (struct kafka_list_offsets_topic){topic->name, 1, row};
    exchange_send(x, KAFKA_LIST_OFFSETS, LIST_OFFSETS_WITH_EPOCH, ANY_VERSION, q,
                  exchange_on_log_start);
}

static void exchange_fill_fetched(struct exchange *x,
                                  const struct kafka_fetch_partition_result *in,
                                  Leat__FetchResult *out)
{
    const size_t aborted = in->n_aborted_transactions;

    out->partition = in->partition;
    out->error = exchange_status(x, in->error);
    out->high_watermark = in->high_watermark;
    out->log_start = in->error ? x->log_start : in->log_start_offset;
    if (in->diverging_epoch != NULL) {
        out->diverging_epoch = in->diverging_epoch->epoch;
        out->diverging_end = in->diverging_epoch->end_offset;
    }
    out->n_aborted_producers = out->n_aborted_offsets = aborted;
    out->aborted_producers = arena_alloc(&x->arena, aborted * sizeof(int64_t) + 1);
    out->aborted_offsets = arena_alloc(&x->arena, aborted * sizeof(int64_t) + 1);
    for (size_t i = 0; i < aborted; i++) {
        out->aborted_producers[i] = in->aborted_transactions[i].producer_id;
        out->aborted_offsets[i] = in->aborted_transactions[i].first_offset;
    }
    out->batch_bytes = (uint32_t)in->records.in.len;
    x->result_payload = in->records.in;
}

static enum status exchange_on_fetched(struct exchange *x, const void *response)
{
    const struct kafka_fetch_response *in = response;
    Leat__FetchResponse *out = x->result;

    CHECK(!in->error && in->n_topics == 1 && in->topics->n_partitions == 1);
    if (in->topics->partitions->error == STATUS_OFFSET_OUT_OF_RANGE && x->log_start < 0) {
        exchange_look_up_log_start(x);
        return STATUS_AGAIN;
    }
    out->n_topics = 1;
    out->topics = EXCHANGE_NATIVE(x, fetch_topic_result, 1);
    out->topics[0]->n_partitions = 1;
    out->topics[0]->partitions = EXCHANGE_NATIVE(x, fetch_result, 1);
    exchange_fill_fetched(x, in->topics->partitions, out->topics[0]->partitions[0]);
    return STATUS_OK;
}

void exchange_fetch(struct exchange *x)
{
    const Leat__FetchRequest *in = x->request;
    const Leat__FetchPartition *from = in->topics[0]->partitions[0];
    struct kafka_fetch_request *q = EXCHANGE_KAFKA(x, fetch_request, 1);
    struct kafka_fetch_partition *row = EXCHANGE_KAFKA(x, fetch_partition, 1);

    CHECK(in->n_topics == 1 && in->topics[0]->n_partitions == 1);
    row->partition = from->partition;
    row->fetch_offset = from->offset;
    row->max_bytes = (int32_t)from->max_bytes;
    row->current_leader_epoch = exchange_epoch(from->leader_epoch);
    row->last_fetched_epoch = exchange_epoch(from->last_epoch);
    q->max_wait_ms = in->max_wait_ms;
    q->min_bytes = (int32_t)in->min_bytes;
    q->max_bytes = (int32_t)in->max_bytes;
    q->isolation_level = (int8_t)in->read_committed;
    q->rack_id = in->rack;
    q->n_topics = 1;
    q->topics = EXCHANGE_KAFKA(x, fetch_topic, 1);
    *q->topics = (struct kafka_fetch_topic){
        in->topics[0]->name, exchange_topic_id(in->topics[0]->topic_id), 1, row};
    exchange_send(x, KAFKA_FETCH,
                  x->client->town->swarm->admins ? RECORDS_BY_ID : FETCH_WITH_DIVERGENCE,
                  ANY_VERSION, q, exchange_on_fetched);
}
