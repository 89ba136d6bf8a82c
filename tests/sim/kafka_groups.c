/* SPDX-License-Identifier: Apache-2.0
 *
 * FindCoordinator, a group's offsets, and both protocols of its members. */
#include "tests/sim/kafka_exchange.h"

#include "broker/core/group/state/consumer_protocol.h"
#include "broker/core/kafka/groups.h"
#include "proto/base/check.h"

enum { /* first versions */
       FIND_WITH_KEY_TYPE = 1,
       COMMIT_WITH_MEMBER_EPOCH = 9,
       OFFSET_FETCH_STABLE = 7,
       OFFSETS_BY_ID = 10,
       HEARTBEAT_WITH_PATTERN = 1,
       JOIN_WITH_SKIPPING = 9,
       CLASSIC_WITH_INSTANCE = 3,
};

/* ---- coordinators ---- */

void exchange_find(struct exchange *x, const char *key, bool is_transaction,
                   exchange_then *then)
{
    struct kafka_find_coordinator_request *q =
        EXCHANGE_KAFKA(x, find_coordinator_request, 1);

    q->key_type = (int8_t)is_transaction;
    q->key = key;
    q->keys = &q->key;
    q->n_keys = 1;
    exchange_send(x, KAFKA_FIND_COORDINATOR, FIND_WITH_KEY_TYPE, ANY_VERSION, q, then);
}

enum status exchange_coordinator(struct exchange *x, const void *response,
                                 int32_t *node_id)
{
    const struct kafka_find_coordinator_response *in = response;

    if (in->n_coordinators == 0) {
        *node_id = in->node_id;
        return exchange_status(x, in->error);
    }
    *node_id = in->coordinators->node_id;
    return exchange_status(x, in->coordinators->error);
}

static enum status exchange_on_group_coordinator(struct exchange *x, const void *response)
{
    Leat__FindCoordinatorResponse *out = x->result;

    return exchange_coordinator(x, response, &out->node_id);
}

void exchange_find_coordinator(struct exchange *x)
{
    const Leat__FindCoordinatorRequest *in = x->request;

    exchange_find(x, in->group, false, exchange_on_group_coordinator);
}

/* ---- offsets ---- */

/* Kafka's protocol repeats an error of the whole request in each row. */
enum status exchange_committed(struct exchange *x, const void *response,
                               int16_t (*error_of)(const void *response, size_t topic,
                                                   size_t row))
{
    const Leat__OffsetCommitRequest *q = x->request;
    Leat__OffsetCommitResponse *out = x->result;
    enum status common = exchange_status(x, error_of(response, 0, 0));

    out->n_topics = q->n_topics;
    out->topics = EXCHANGE_NATIVE(x, offset_commit_topic_result, q->n_topics);
    for (size_t t = 0; t < q->n_topics; t++) {
        Leat__OffsetCommitTopicResult *to = out->topics[t];

        to->name = q->topics[t]->name;
        to->n_partitions = q->topics[t]->n_partitions;
        to->partitions = EXCHANGE_NATIVE(x, offset_commit_result, to->n_partitions);
        for (size_t i = 0; i < to->n_partitions; i++) {
            to->partitions[i]->partition = q->topics[t]->partitions[i]->partition;
            to->partitions[i]->error = exchange_status(x, error_of(response, t, i));
            if (to->partitions[i]->error != common)
                common = STATUS_OK;
        }
    }
    return common == STATUS_UNKNOWN_TOPIC_OR_PARTITION ? STATUS_OK : common;
}

static int16_t exchange_commit_error(const void *response, size_t topic, size_t row)
{
    const struct kafka_offset_commit_response *in = response;

    CHECK(topic < in->n_topics && row < in->topics[topic].n_partitions);
    return in->topics[topic].partitions[row].error;
}

static enum status exchange_on_committed(struct exchange *x, const void *response)
{
    return exchange_committed(x, response, exchange_commit_error);
}

static void exchange_plain_offsets(struct exchange *x)
{
    const Leat__OffsetCommitRequest *in = x->request;
    struct kafka_offset_commit_request *q = EXCHANGE_KAFKA(x, offset_commit_request, 1);

    q->group_id = in->group;
    q->member_id = in->member_id;
    q->generation = in->member_epoch;
    q->topics = EXCHANGE_KAFKA(x, offset_commit_topic, in->n_topics);
    for (; q->n_topics < in->n_topics; q->n_topics++) {
        const Leat__OffsetTopic *from = in->topics[q->n_topics];
        struct kafka_offset_commit_partition *rows =
            EXCHANGE_KAFKA(x, offset_commit_partition, from->n_partitions);

        for (size_t i = 0; i < from->n_partitions; i++) {
            rows[i].partition = from->partitions[i]->partition;
            rows[i].offset = from->partitions[i]->offset;
            rows[i].leader_epoch = from->partitions[i]->leader_epoch;
        }
        q->topics[q->n_topics] = (struct kafka_offset_commit_topic){
            from->name, exchange_topic_id(from->topic_id), from->n_partitions, rows};
    }
    exchange_send(x, KAFKA_OFFSET_COMMIT,
                  in->member_epoch >= 0 ? COMMIT_WITH_MEMBER_EPOCH : 0,
                  in->topics[0]->topic_id.len > 0 ? ANY_VERSION : OFFSETS_BY_ID - 1, q,
                  exchange_on_committed);
}

void exchange_offset_commit(struct exchange *x)
{
    if (((const Leat__OffsetCommitRequest *)x->request)->transaction != NULL)
        exchange_transaction_offsets(x);
    else
        exchange_plain_offsets(x);
}

static enum status exchange_on_offsets(struct exchange *x, const void *response)
{
    const struct kafka_offset_fetch_response *in = response;
    const struct kafka_offset_fetch_group_result only = {
        .n_topics = in->n_topics, .topics = in->topics, .error = in->error};
    const struct kafka_offset_fetch_group_result *g =
        in->n_groups > 0 ? in->groups : &only;
    Leat__OffsetFetchResponse *out = x->result;

    out->n_topics = g->n_topics;
    out->topics = EXCHANGE_NATIVE(x, offset_fetch_topic, g->n_topics);
    for (size_t t = 0; t < g->n_topics; t++) {
        const struct kafka_offset_fetch_partition_result *rows = g->topics[t].partitions;
        Leat__OffsetFetchTopic *to = out->topics[t];

        to->name = kafka_text(g->topics[t].name);
        to->n_partitions = g->topics[t].n_partitions;
        to->partitions = EXCHANGE_NATIVE(x, offset_fetch_result, to->n_partitions);
        for (size_t i = 0; i < to->n_partitions; i++) {
            to->partitions[i]->partition = rows[i].partition;
            to->partitions[i]->error = exchange_status(x, rows[i].error);
            to->partitions[i]->offset = rows[i].offset;
            to->partitions[i]->leader_epoch = rows[i].leader_epoch;
            if (rows[i].metadata.len > 0)
                to->partitions[i]->metadata =
                    arena_text(&x->arena, rows[i].metadata.data, rows[i].metadata.len);
        }
    }
    return exchange_status(x, g->error);
}

void exchange_offset_fetch(struct exchange *x)
{
    const Leat__OffsetFetchRequest *in = x->request;
    struct kafka_offset_fetch_request *q = EXCHANGE_KAFKA(x, offset_fetch_request, 1);

    q->require_stable = in->require_stable;
    q->n_groups = 1;
    q->groups = EXCHANGE_KAFKA(x, offset_fetch_group, 1);
    q->groups->group_id = q->group_id = in->group;
    q->groups->topics_is_null = q->topics_is_null = false;
    q->groups->n_topics = q->n_topics = in->n_topics;
    q->groups->topics = q->topics = EXCHANGE_KAFKA(x, offset_fetch_topic, in->n_topics);
    for (size_t t = 0; t < in->n_topics; t++) {
        q->topics[t].name = in->topics[t]->topic;
        q->topics[t].partitions = in->topics[t]->partitions;
        q->topics[t].n_partitions = in->topics[t]->n_partitions;
    }
    exchange_send(x, KAFKA_OFFSET_FETCH, OFFSET_FETCH_STABLE, OFFSETS_BY_ID - 1, q,
                  exchange_on_offsets);
}

/* ---- the consumer protocol ---- */

typedef struct kafka_consumer_group_heartbeat_request consumer_request;
typedef struct kafka_consumer_group_heartbeat_response consumer_response;

static consumer_request *exchange_consumer_request(struct exchange *x, const char *group,
                                                   const char *member,
                                                   const char *instance)
{
    consumer_request *q = EXCHANGE_KAFKA(x, consumer_group_heartbeat_request, 1);

    q->group_id = group;
    q->member_id = member;
    q->instance_id = kafka_or_null(instance);
    q->topics_is_null = q->owned_is_null = true;
    return q;
}

static void exchange_send_consumer(struct exchange *x, const consumer_request *q,
                                   exchange_then *then)
{
    exchange_send(x, KAFKA_CONSUMER_GROUP_HEARTBEAT,
                  q->topic_regex != NULL ? HEARTBEAT_WITH_PATTERN : 0, ANY_VERSION, q,
                  then);
}

/* The oracle resolves topic ids, where a real client would wait for metadata. */
static Leat__TopicPartitions **exchange_assignment(struct exchange *x,
                                                   const consumer_response *in,
                                                   size_t *count)
{
    Leat__TopicPartitions **out;

    *count = in->assignment != NULL ? in->assignment->n_partitions : 0;
    out = EXCHANGE_NATIVE(x, topic_partitions, *count);
    for (size_t i = 0; i < *count; i++) {
        const struct kafka_member_partitions *from = &in->assignment->partitions[i];
        const int topic = oracle_topic_number(x->client->town->oracle, from->topic_id);

        CHECK(topic >= 0);
        x->assigned_ids[topic] = from->topic_id;
        out[i]->topic = arena_alloc(&x->arena, 8);
        topic_name(topic, out[i]->topic);
        out[i]->partitions = from->partitions;
        out[i]->n_partitions = from->n_partitions;
    }
    return out;
}

static enum status exchange_on_consumer_joined(struct exchange *x, const void *response)
{
    const consumer_response *in = response;
    Leat__GroupJoinResponse *out = x->result;

    out->member_epoch = in->member_epoch;
    out->heartbeat_interval_ms = in->heartbeat_interval_ms;
    out->assigned = exchange_assignment(x, in, &out->n_assigned);
    return exchange_status(x, in->error);
}

void exchange_consumer_join(struct exchange *x)
{
    const Leat__GroupJoinRequest *in = x->request;
    consumer_request *q =
        exchange_consumer_request(x, in->group, in->member_id, in->instance_id);

    CHECK(in->consumer_protocol);
    q->rebalance_timeout_ms = in->rebalance_timeout_ms;
    q->topics_is_null = q->owned_is_null = false;
    q->topics = (const char **)(uintptr_t)in->topics;
    q->n_topics = in->n_topics;
    q->topic_regex = kafka_or_null(in->pattern);
    exchange_send_consumer(x, q, exchange_on_consumer_joined);
}

static enum status exchange_on_consumer_heartbeat(struct exchange *x,
                                                  const void *response)
{
    const consumer_response *in = response;
    Leat__GroupHeartbeatResponse *out = x->result;

    out->member_epoch = in->member_epoch;
    out->is_unchanged = in->assignment == NULL;
    out->heartbeat_interval_ms = in->heartbeat_interval_ms;
    out->assigned = exchange_assignment(x, in, &out->n_assigned);
    return exchange_status(x, in->error);
}

void exchange_consumer_heartbeat(struct exchange *x)
{
    const Leat__GroupHeartbeatRequest *in = x->request;
    consumer_request *q =
        exchange_consumer_request(x, in->group, in->member_id, in->update->instance_id);

    CHECK(in->update->n_topics == 0);
    q->member_epoch = in->member_epoch;
    q->topics_is_null = !in->update->has_topics;
    q->topic_regex = in->update->has_pattern ? in->update->pattern : NULL;
    q->owned_is_null = !in->update->has_owned;
    q->owned = EXCHANGE_KAFKA(x, member_partitions, in->n_owned);
    for (; q->n_owned < in->n_owned; q->n_owned++) {
        const Leat__TopicPartitions *from = in->owned[q->n_owned];

        q->owned[q->n_owned] = (struct kafka_member_partitions){
            x->assigned_ids[from->topic[1] - '0'], from->n_partitions, from->partitions};
    }
    exchange_send_consumer(x, q, exchange_on_consumer_heartbeat);
}

static enum status exchange_on_consumer_left(struct exchange *x, const void *response)
{
    return exchange_status(x, ((const consumer_response *)response)->error);
}

void exchange_consumer_leave(struct exchange *x)
{
    const Leat__GroupLeaveRequest *in = x->request;
    consumer_request *q =
        exchange_consumer_request(x, in->group, in->member_id, in->instance_id);

    q->member_epoch = in->stay ? -2 : -1;
    exchange_send_consumer(x, q, exchange_on_consumer_left);
}

/* ---- the classic protocol ---- */

static enum status exchange_on_classic_joined(struct exchange *x, const void *response)
{
    const struct kafka_join_group_response *in = response;
    Leat__ClassicJoinResponse *out = x->result;

    out->error = exchange_status(x, in->error);
    out->member_id = kafka_text(in->member_id);
    out->generation = in->generation;
    out->protocol = kafka_text(in->protocol_name);
    out->n_members = in->n_members;
    out->members = EXCHANGE_NATIVE(x, classic_member, in->n_members);
    for (size_t i = 0; i < in->n_members; i++) {
        out->members[i]->member_id = kafka_text(in->members[i].member_id);
        out->members[i]->metadata = kafka_data(in->members[i].metadata);
    }
    return out->error == STATUS_MEMBER_ID_REQUIRED ? STATUS_OK : (enum status)out->error;
}

void exchange_classic_join(struct exchange *x)
{
    const Leat__ClassicJoinRequest *in = x->request;
    struct kafka_join_group_request *q = EXCHANGE_KAFKA(x, join_group_request, 1);

    CHECK(in->n_protocols == 1);
    q->group_id = in->group;
    q->member_id = in->member_id;
    q->instance_id = kafka_or_null(in->instance_id);
    q->session_timeout_ms = in->session_timeout_ms;
    q->rebalance_timeout_ms = in->rebalance_timeout_ms;
    q->protocol_type = in->protocol_type;
    q->n_protocols = 1;
    q->protocols = EXCHANGE_KAFKA(x, join_group_protocol, 1);
    q->protocols->name = in->protocols[0]->name;
    q->protocols->metadata = kafka_bytes(in->protocols[0]->metadata);
    exchange_send(x, KAFKA_JOIN_GROUP, JOIN_WITH_SKIPPING, ANY_VERSION, q,
                  exchange_on_classic_joined);
}

static enum status exchange_on_classic_synced(struct exchange *x, const void *response)
{
    const struct kafka_sync_group_response *in = response;

    ((Leat__ClassicSyncResponse *)x->result)->assignment = kafka_data(in->assignment);
    return exchange_status(x, in->error);
}

void exchange_classic_sync(struct exchange *x)
{
    const Leat__ClassicSyncRequest *in = x->request;
    struct kafka_sync_group_request *q = EXCHANGE_KAFKA(x, sync_group_request, 1);

    q->group_id = in->group;
    q->member_id = in->member_id;
    q->instance_id = kafka_or_null(in->instance_id);
    q->generation = in->generation;
    q->protocol_type = CONSUMER_PROTOCOL;
    q->protocol_name = in->protocol;
    q->n_assignments = in->n_shares;
    q->assignments = EXCHANGE_KAFKA(x, sync_group_assignment, in->n_shares);
    for (size_t i = 0; i < in->n_shares; i++)
        q->assignments[i] = (struct kafka_sync_group_assignment){
            in->shares[i]->member_id, kafka_bytes(in->shares[i]->assignment)};
    exchange_send(x, KAFKA_SYNC_GROUP, CLASSIC_WITH_INSTANCE, ANY_VERSION, q,
                  exchange_on_classic_synced);
}

static enum status exchange_on_classic_heartbeat(struct exchange *x, const void *response)
{
    return exchange_status(x, ((const struct kafka_heartbeat_response *)response)->error);
}

void exchange_classic_heartbeat(struct exchange *x)
{
    const Leat__ClassicHeartbeatRequest *in = x->request;
    struct kafka_heartbeat_request *q = EXCHANGE_KAFKA(x, heartbeat_request, 1);

    *q = (struct kafka_heartbeat_request){in->group, in->generation, in->member_id,
                                          kafka_or_null(in->instance_id)};
    exchange_send(x, KAFKA_HEARTBEAT, CLASSIC_WITH_INSTANCE, ANY_VERSION, q,
                  exchange_on_classic_heartbeat);
}

static enum status exchange_on_classic_left(struct exchange *x, const void *response)
{
    return exchange_status(x,
                           ((const struct kafka_leave_group_response *)response)->error);
}

void exchange_classic_leave(struct exchange *x)
{
    const Leat__ClassicLeaveRequest *in = x->request;
    struct kafka_leave_group_request *q = EXCHANGE_KAFKA(x, leave_group_request, 1);

    CHECK(in->n_members == 1);
    q->group_id = in->group;
    q->n_members = 1;
    q->members = EXCHANGE_KAFKA(x, leave_group_member, 1);
    q->members->member_id = in->members[0]->member_id;
    q->members->instance_id = kafka_or_null(in->members[0]->instance_id);
    exchange_send(x, KAFKA_LEAVE_GROUP, CLASSIC_WITH_INSTANCE, ANY_VERSION, q,
                  exchange_on_classic_left);
}
