/* SPDX-License-Identifier: Apache-2.0
 *
 * ListOffsets and OffsetForLeaderEpoch: one native request, asked for a time or for an
 * epoch. Some clients call themselves replicas by mistake; here nobody is one. */
#include "broker/core/kafka/kafka.h"
#include "broker/core/records/offsets.h"

/* Times that are none but ask for a certain place, each from some version on. Three are
 * about what Kafka's brokers have moved to other storage; nothing of ours is anywhere
 * else, so of that there is only the question whether the partition exists. */
static const struct special {
    int64_t time;
    int16_t since;
    bool is_elsewhere;
    int64_t native;
} specials[] = {
    {-1, 1, false, OFFSET_QUERY_LATEST},
    {-2, 1, false, OFFSET_QUERY_EARLIEST},
    {-3, 7, false, OFFSET_QUERY_NEWEST},
    {-4, 8, false, OFFSET_QUERY_EARLIEST}, /* the first that is still here */
    {-5, 9, true, OFFSET_QUERY_LATEST},    /* the last that is elsewhere */
    {-6, 11, true, OFFSET_QUERY_LATEST},   /* the first that is to go there */
};

/* NULL: a time like any other, or one that the version does not know. */
static const struct special *special_of(int64_t time, int16_t version)
{
    for (size_t i = 0; i < sizeof specials / sizeof specials[0]; i++)
        if (specials[i].time == time && specials[i].since <= version)
            return &specials[i];
    return NULL;
}

static Leat__ListOffsetsTopic *begin(struct kafka_call *c, const char *name,
                                     size_t partitions, Leat__ListOffsetsRequest *q)
{
    Leat__ListOffsetsTopic *topic = q->topics[q->n_topics++];

    topic->name = (char *)(uintptr_t)name;
    topic->partitions = KAFKA_NATIVES(Leat__ListOffsetsPartition,
                                      leat__list_offsets_partition, c, partitions);
    topic->n_partitions = partitions;
    return topic;
}

/* One partition's native answer; what was refused as a whole was refused for each. */
static Leat__ListOffsetsResult told(const struct kafka_ask *a, size_t topic, size_t at)
{
    Leat__ListOffsetsResult refused = LEAT__LIST_OFFSETS_RESULT__INIT;

    if (!a->request.status)
        return *KAFKA_TOLD(Leat__ListOffsetsResponse, a)->topics[topic]->partitions[at];
    refused.error = a->request.status;
    refused.offset = refused.timestamp_ms = refused.leader_epoch = -1;
    return refused;
}

/* ---- by time -------------------------------------------------------------------------
 */

static void tell_offset(const Leat__ListOffsetsResult in, int16_t version,
                        const struct kafka_list_offsets_partition *q,
                        struct kafka_list_offsets_partition_result *out)
{
    const struct special *special = special_of(q->timestamp, version);
    /* Where a native client is sent to the end, Kafka's hears that there is nothing. */
    const bool is_looked_up = special == NULL || special->native == OFFSET_QUERY_NEWEST;

    out->partition = q->partition;
    out->error = kafka_error(in.error);
    if (special == NULL && q->timestamp < 0 && in.error != STATUS_INVALID_REQUEST)
        out->error = STATUS_UNSUPPORTED_VERSION;
    if (out->error || (special != NULL && special->is_elsewhere) ||
        (is_looked_up && in.timestamp_ms < 0))
        return;
    out->offset = in.offset;
    out->timestamp = in.timestamp_ms;
    out->leader_epoch = in.leader_epoch;
}

static void on_listed(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_list_offsets_request *q = KAFKA_BODY(list_offsets_request, c);
    struct kafka_list_offsets_response *out = KAFKA_ANSWER(list_offsets_response, c, 1);

    out->topics = KAFKA_ANSWER(list_offsets_topic_result, c, q->n_topics);
    for (size_t t = 0; t < q->n_topics; t++) {
        const struct kafka_list_offsets_topic *topic = &q->topics[t];
        struct kafka_list_offsets_topic_result *result = &out->topics[out->n_topics++];

        result->name = topic->name;
        result->partitions =
            KAFKA_ANSWER(list_offsets_partition_result, c, topic->n_partitions);
        for (size_t i = 0; i < topic->n_partitions; i++) {
            tell_offset(told(a, t, i), c->version, &topic->partitions[i],
                        &result->partitions[i]);
        }
        result->n_partitions = topic->n_partitions;
    }
    kafka_answer(c, out);
}

static int64_t native_time(int64_t time, int16_t version)
{
    const struct special *special = special_of(time, version);

    return special != NULL ? special->native : time;
}

KAFKA_HANDLER(list_offsets)
{
    const struct kafka_list_offsets_request *in = KAFKA_BODY(list_offsets_request, c);
    Leat__ListOffsetsRequest *q =
        KAFKA_NATIVE(Leat__ListOffsetsRequest, leat__list_offsets_request, c);

    q->topics =
        KAFKA_NATIVES(Leat__ListOffsetsTopic, leat__list_offsets_topic, c, in->n_topics);
    for (size_t t = 0; t < in->n_topics; t++) {
        const struct kafka_list_offsets_topic *topic = &in->topics[t];
        Leat__ListOffsetsTopic *out = begin(c, topic->name, topic->n_partitions, q);

        for (size_t i = 0; i < topic->n_partitions; i++) {
            const struct kafka_list_offsets_partition *p = &topic->partitions[i];

            out->partitions[i]->partition = p->partition;
            out->partitions[i]->leader_epoch = kafka_positive(p->current_leader_epoch);
            out->partitions[i]->timestamp_ms = native_time(p->timestamp, c->version);
        }
    }
    q->read_committed = in->isolation_level != 0;
    kafka_ask(c, RPC_LIST_OFFSETS, &q->base, on_listed);
}

/* ---- by epoch ------------------------------------------------------------------------
 */

static void tell_epoch(const Leat__ListOffsetsResult in, int32_t partition,
                       struct kafka_leader_epoch_partition_result *out)
{
    out->partition = partition;
    out->error = kafka_error(in.error);
    out->leader_epoch = in.leader_epoch;
    out->end_offset = in.offset;
}

static void on_epochs(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_offset_for_leader_epoch_request *q =
        KAFKA_BODY(offset_for_leader_epoch_request, c);
    struct kafka_offset_for_leader_epoch_response *out =
        KAFKA_ANSWER(offset_for_leader_epoch_response, c, 1);

    out->topics = KAFKA_ANSWER(leader_epoch_topic_result, c, q->n_topics);
    for (size_t t = 0; t < q->n_topics; t++) {
        const struct kafka_leader_epoch_topic *topic = &q->topics[t];
        struct kafka_leader_epoch_topic_result *result = &out->topics[out->n_topics++];

        result->name = topic->name;
        result->partitions =
            KAFKA_ANSWER(leader_epoch_partition_result, c, topic->n_partitions);
        for (size_t i = 0; i < topic->n_partitions; i++)
            tell_epoch(told(a, t, i), topic->partitions[i].partition,
                       &result->partitions[i]);
        result->n_partitions = topic->n_partitions;
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(offset_for_leader_epoch)
{
    const struct kafka_offset_for_leader_epoch_request *in =
        KAFKA_BODY(offset_for_leader_epoch_request, c);
    Leat__ListOffsetsRequest *q =
        KAFKA_NATIVE(Leat__ListOffsetsRequest, leat__list_offsets_request, c);

    q->topics =
        KAFKA_NATIVES(Leat__ListOffsetsTopic, leat__list_offsets_topic, c, in->n_topics);
    for (size_t t = 0; t < in->n_topics; t++) {
        const struct kafka_leader_epoch_topic *topic = &in->topics[t];
        Leat__ListOffsetsTopic *out = begin(c, topic->name, topic->n_partitions, q);

        for (size_t i = 0; i < topic->n_partitions; i++) {
            const struct kafka_leader_epoch_partition *p = &topic->partitions[i];

            out->partitions[i]->partition = p->partition;
            out->partitions[i]->leader_epoch = kafka_positive(p->current_leader_epoch);
            /* None of ours is below 1, and nothing is known of those. */
            out->partitions[i]->of_epoch = p->leader_epoch != 0 ? p->leader_epoch : -1;
        }
    }
    kafka_ask(c, RPC_LIST_OFFSETS, &q->base, on_epochs);
}
