/* SPDX-License-Identifier: Apache-2.0
 *
 * ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848). The first is a native join,
 * heartbeat or leave, depending on its member epoch. */
#include "broker/core/kafka/groups.h"

#include "proto/base/name.h"

#include <string.h>

enum { EPOCH_JOIN = 0, EPOCH_LEAVE = -1, EPOCH_LEAVE_STATIC = -2 };
enum { CLIENT_MADE_IDS = 1 }; /* version */

typedef struct kafka_consumer_group_heartbeat_request heartbeat_request;
typedef struct kafka_consumer_group_heartbeat_response heartbeat_response;

/* ---- ConsumerGroupHeartbeat ---- */

static bool consumer_is_blank(const char *text)
{
    return text != NULL && text[strspn(text, " \t\r\n")] == '\0';
}

/* NULL if the request is valid. */
static const char *consumer_heartbeat_fault(const heartbeat_request *q, int16_t version)
{
    if (consumer_is_blank(q->member_id) &&
        (version >= CLIENT_MADE_IDS || q->member_epoch != EPOCH_JOIN))
        return "the member id is empty";
    if (consumer_is_blank(q->group_id))
        return "the group id is empty";
    if (consumer_is_blank(q->instance_id) || consumer_is_blank(q->rack_id))
        return "the instance id and the rack id must be null or not empty";
    if (q->member_epoch < EPOCH_LEAVE_STATIC)
        return "the member epoch is below -2";
    if (q->member_epoch == EPOCH_LEAVE_STATIC && q->instance_id == NULL)
        return "member epoch -2 needs an instance id";
    if (q->member_epoch != EPOCH_JOIN)
        return NULL;
    if (q->rebalance_timeout_ms == -1)
        return "a join needs a rebalance timeout";
    if (q->owned_is_null || q->n_owned > 0)
        return "a join needs an empty list of owned partitions";
    return q->topics_is_null && q->topic_regex == NULL
               ? "a join needs topic names or a regular expression"
               : NULL;
}

static void consumer_refuse(struct kafka_call *c, int16_t error, const char *message)
{
    heartbeat_response *out = KAFKA_ANSWER(consumer_group_heartbeat_response, c, 1);

    out->error = error;
    out->error_message = message;
    kafka_answer(c, out);
}

/* True if the native request was refused; then the call has been answered. */
static bool consumer_pass_refusal(struct kafka_call *c, const struct kafka_ask *a)
{
    if (a->request.status)
        consumer_refuse(c, kafka_group_error(a->request.status),
                        kafka_refusal_message(a));
    return a->request.status != STATUS_OK;
}

static struct kafka_member_assignment *consumer_assignment_of(
    struct kafka_call *c, Leat__TopicPartitions *const *topics, size_t count)
{
    struct kafka_member_assignment *out = KAFKA_ANSWER(member_assignment, c, 1);

    out->n_partitions = count;
    out->partitions = KAFKA_ANSWER(member_partitions, c, count);
    for (size_t i = 0; i < count; i++) {
        memcpy(out->partitions[i].topic_id.id, topics[i]->topic_id.data, UUID_BYTES);
        out->partitions[i].partitions = topics[i]->partitions;
        out->partitions[i].n_partitions = topics[i]->n_partitions;
    }
    return out;
}

/* As in Kafka, a name that no topic can have is no error: nothing is assigned for it. */
static size_t consumer_keep_valid_names(char **names, size_t count)
{
    size_t kept = 0;

    for (size_t i = 0; i < count; i++)
        if (topic_name_is_valid(names[i]))
            names[kept++] = names[i];
    return kept;
}

static void consumer_on_joined(struct kafka_call *c, struct kafka_ask *a)
{
    const Leat__GroupJoinResponse *in = KAFKA_TOLD(Leat__GroupJoinResponse, a);
    heartbeat_response *out;

    if (consumer_pass_refusal(c, a))
        return;
    out = KAFKA_ANSWER(consumer_group_heartbeat_response, c, 1);
    out->member_id = in->member_id;
    out->member_epoch = in->member_epoch;
    out->heartbeat_interval_ms = in->heartbeat_interval_ms;
    out->assignment = consumer_assignment_of(c, in->assigned, in->n_assigned);
    kafka_answer(c, out);
}

static void consumer_join(struct kafka_call *c, const heartbeat_request *q)
{
    Leat__GroupJoinRequest *m =
        KAFKA_NATIVE(Leat__GroupJoinRequest, leat__group_join_request, c);

    m->consumer_protocol = true;
    m->keeps_interval = c->keeps_heartbeat_interval;
    m->group = kafka_text(q->group_id);
    m->member_id = kafka_text(consumer_is_blank(q->member_id) ? "" : q->member_id);
    m->instance_id = kafka_text(q->instance_id);
    m->client_id = kafka_client_name(c);
    m->rack = kafka_text(q->rack_id);
    m->topics = (char **)q->topics;
    m->n_topics = consumer_keep_valid_names(m->topics, q->n_topics);
    m->pattern = kafka_text(q->topic_regex);
    m->assignor = kafka_text(q->assignor);
    m->rebalance_timeout_ms = q->rebalance_timeout_ms;
    kafka_ask(c, RPC_GROUP_JOIN, &m->base, consumer_on_joined);
}

static void consumer_on_heartbeat(struct kafka_call *c, struct kafka_ask *a)
{
    const Leat__GroupHeartbeatResponse *in = KAFKA_TOLD(Leat__GroupHeartbeatResponse, a);
    heartbeat_response *out;

    if (consumer_pass_refusal(c, a))
        return;
    out = KAFKA_ANSWER(consumer_group_heartbeat_response, c, 1);
    out->member_id = KAFKA_BODY(consumer_group_heartbeat_request, c)->member_id;
    out->member_epoch = in->member_epoch;
    out->heartbeat_interval_ms = in->heartbeat_interval_ms;
    if (!in->is_unchanged)
        out->assignment = consumer_assignment_of(c, in->assigned, in->n_assigned);
    kafka_answer(c, out);
}

static void consumer_heartbeat(struct kafka_call *c, const heartbeat_request *q)
{
    Leat__GroupHeartbeatRequest *m =
        KAFKA_NATIVE(Leat__GroupHeartbeatRequest, leat__group_heartbeat_request, c);
    Leat__MemberUpdate *u = KAFKA_NATIVE(Leat__MemberUpdate, leat__member_update, c);

    m->group = kafka_text(q->group_id);
    m->member_id = kafka_text(q->member_id);
    m->member_epoch = q->member_epoch;
    m->n_owned = q->n_owned;
    m->owned =
        KAFKA_NATIVES(Leat__TopicPartitions, leat__topic_partitions, c, q->n_owned);
    for (size_t i = 0; i < q->n_owned; i++) {
        m->owned[i]->topic_id = kafka_topic_id(&q->owned[i].topic_id);
        m->owned[i]->partitions = q->owned[i].partitions;
        m->owned[i]->n_partitions = q->owned[i].n_partitions;
    }
    m->update = u;
    u->keeps_interval = c->keeps_heartbeat_interval;
    u->has_owned = !q->owned_is_null;
    u->has_topics = !q->topics_is_null;
    u->topics = (char **)q->topics;
    u->n_topics = consumer_keep_valid_names(u->topics, q->n_topics);
    u->has_pattern = q->topic_regex != NULL;
    u->pattern = kafka_text(q->topic_regex);
    u->assignor = kafka_text(q->assignor);
    u->rack = kafka_text(q->rack_id);
    u->rebalance_timeout_ms = kafka_positive(q->rebalance_timeout_ms);
    u->instance_id = kafka_text(q->instance_id);
    kafka_ask(c, RPC_GROUP_HEARTBEAT, &m->base, consumer_on_heartbeat);
}

static void consumer_on_left(struct kafka_call *c, struct kafka_ask *a)
{
    const heartbeat_request *q = KAFKA_BODY(consumer_group_heartbeat_request, c);
    heartbeat_response *out;

    if (consumer_pass_refusal(c, a))
        return;
    out = KAFKA_ANSWER(consumer_group_heartbeat_response, c, 1);
    out->member_id = q->member_id;
    out->member_epoch = q->member_epoch;
    kafka_answer(c, out);
}

static void consumer_leave(struct kafka_call *c, const heartbeat_request *q)
{
    Leat__GroupLeaveRequest *m =
        KAFKA_NATIVE(Leat__GroupLeaveRequest, leat__group_leave_request, c);

    m->group = kafka_text(q->group_id);
    m->member_id = kafka_text(q->member_id);
    m->instance_id = kafka_text(q->instance_id);
    m->stay = q->member_epoch == EPOCH_LEAVE_STATIC;
    kafka_ask(c, RPC_GROUP_LEAVE, &m->base, consumer_on_left);
}

/* It is offered at every feature level: else librdkafka would look for a coordinator that
 * knows it, for ever. */
KAFKA_HANDLER(consumer_group_heartbeat)
{
    const heartbeat_request *q = KAFKA_BODY(consumer_group_heartbeat_request, c);
    const char *fault = consumer_heartbeat_fault(q, c->version);
    const bool has_empty_assignor = q->assignor != NULL && q->assignor[0] == '\0';
    const int16_t denial =
        fault != NULL || has_empty_assignor ? kafka_may(c, ACL_GROUP, q->group_id) : 0;

    if (denial)
        consumer_refuse(c, denial, NULL);
    else if (fault != NULL)
        consumer_refuse(c, STATUS_INVALID_REQUEST, fault);
    else if (has_empty_assignor)
        consumer_refuse(c, STATUS_UNSUPPORTED_ASSIGNOR, "the assignor's name is empty");
    else if (q->member_epoch == EPOCH_JOIN)
        consumer_join(c, q);
    else if (q->member_epoch > EPOCH_JOIN)
        consumer_heartbeat(c, q);
    else
        consumer_leave(c, q);
}

/* ---- ConsumerGroupDescribe ---- */

enum { MEMBER_TYPE_CLASSIC, MEMBER_TYPE_CONSUMER };

static struct kafka_described_assignment *consumer_described_assignment(
    struct kafka_call *c, Leat__TopicPartitions *const *topics, size_t count)
{
    struct kafka_described_assignment *out = KAFKA_ANSWER(described_assignment, c, 1);

    out->n_topics = count;
    out->topics = KAFKA_ANSWER(described_partitions, c, count);
    for (size_t i = 0; i < count; i++) {
        memcpy(out->topics[i].topic_id.id, topics[i]->topic_id.data, UUID_BYTES);
        out->topics[i].name = topics[i]->topic;
        out->topics[i].partitions = topics[i]->partitions;
        out->topics[i].n_partitions = topics[i]->n_partitions;
    }
    return out;
}

static void consumer_describe_member(struct kafka_call *c, const Leat__MemberInfo *m,
                                     struct kafka_consumer_group_member *out)
{
    const bool has_pattern = m->pattern[0] != '\0';

    out->member_id = m->member_id;
    out->instance_id = kafka_or_null(m->instance_id);
    out->rack_id = kafka_or_null(m->rack);
    out->member_epoch = m->is_away ? EPOCH_LEAVE_STATIC : m->epoch;
    out->client_id = m->client_id;
    out->client_host = kafka_client_host(c, m->host);
    out->topics = (const char **)(has_pattern ? m->named_topics : m->topics);
    out->n_topics = has_pattern ? m->n_named_topics : m->n_topics;
    out->topic_regex = m->pattern;
    out->assignment = consumer_described_assignment(c, m->assigned, m->n_assigned);
    out->target = consumer_described_assignment(c, m->target, m->n_target);
    out->member_type =
        strcmp(m->protocol, "classic") == 0 ? MEMBER_TYPE_CLASSIC : MEMBER_TYPE_CONSUMER;
}

static int16_t consumer_may_describe(struct kafka_call *c,
                                     Leat__TopicPartitions *const *topics, size_t count)
{
    int16_t error = 0;

    for (size_t i = 0; i < count && !error; i++)
        error = kafka_may(c, ACL_TOPIC, topics[i]->topic);
    return error;
}

static void consumer_describe_group(struct kafka_call *c, const Leat__GroupInfo *g,
                                    struct kafka_consumer_group *out)
{
    if (!g->consumer_protocol) {
        out->error = STATUS_GROUP_NOT_FOUND;
        out->error_message = "the group does not follow the consumer protocol";
        return;
    }
    for (size_t i = 0; i < g->n_members && !out->error; i++) {
        const Leat__MemberInfo *m = g->members[i];

        out->error = consumer_may_describe(c, m->assigned, m->n_assigned);
        if (!out->error)
            out->error = consumer_may_describe(c, m->target, m->n_target);
    }
    if (out->error) {
        out->error_message = "the group reads topics that this client may not describe";
        return;
    }
    out->state = kafka_consumer_state(g->state, g->is_assigning);
    out->group_epoch = g->epoch;
    out->assignment_epoch = g->assignment_epoch;
    out->assignor = strcmp(g->assignor, "sticky") == 0 ? "uniform" : g->assignor;
    out->n_members = g->n_members;
    out->members = KAFKA_ANSWER(consumer_group_member, c, g->n_members);
    for (size_t i = 0; i < g->n_members; i++)
        consumer_describe_member(c, g->members[i], &out->members[i]);
}

static void consumer_on_described(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_consumer_group_describe_request *q =
        KAFKA_BODY(consumer_group_describe_request, c);
    struct kafka_consumer_group_describe_response *out =
        KAFKA_ANSWER(consumer_group_describe_response, c, 1);
    const Leat__GroupDescribeResponse *in =
        a->request.status ? NULL : KAFKA_TOLD(Leat__GroupDescribeResponse, a);

    out->n_groups = q->n_groups;
    out->groups = KAFKA_ANSWER(consumer_group, c, q->n_groups);
    for (size_t i = 0; i < q->n_groups; i++) {
        struct kafka_consumer_group *g = &out->groups[i];
        const int status = in != NULL ? in->groups[i]->error : (int)a->request.status;

        g->group_id = q->groups[i];
        if (in != NULL && !status) {
            consumer_describe_group(c, in->groups[i], g);
        } else {
            g->error = q->groups[i][0] == '\0' ? kafka_group_error(status)
                                               : kafka_named_group_error(status);
            g->error_message =
                in != NULL ? status_text((enum status)status) : kafka_refusal_message(a);
        }
        if (q->include_authorized_operations && !g->error)
            g->authorized_operations = kafka_operations(c, ACL_GROUP, q->groups[i]);
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(consumer_group_describe)
{
    const struct kafka_consumer_group_describe_request *q =
        KAFKA_BODY(consumer_group_describe_request, c);
    Leat__GroupDescribeRequest *m =
        KAFKA_NATIVE(Leat__GroupDescribeRequest, leat__group_describe_request, c);

    m->groups = (char **)q->groups;
    m->n_groups = q->n_groups;
    kafka_ask(c, RPC_GROUP_DESCRIBE, &m->base, consumer_on_described);
}
