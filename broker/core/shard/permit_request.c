/* SPDX-License-Identifier: Apache-2.0
 *
 * What each request names. A new one does not compile before it stands here. */
#include "broker/core/shard/permit.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"

static enum status cluster(struct request *r)
{
    return permit(r, ACL_CLUSTER, bytes_of(ACL_CLUSTER_NAME));
}

static enum status group(struct request *r, const char *name)
{
    return permit(r, ACL_GROUP, bytes_of(name));
}

/* A topic that is not known here yet may be known where the request is carried out. Only
 * a controller that confirms the permission may be left to resolve its id. */
static enum status permit_unknown_id(const struct request *r)
{
    const bool is_confirmed_later =
        !r->is_confirming && node_level(r->node) >= LEVEL_OF_REQUESTERS;

    return permit_is_enforced(r) && !r->who->is_super && !is_confirmed_later
               ? STATUS_UNKNOWN_TOPIC_OR_PARTITION
               : STATUS_OK;
}

/* Whether there is a topic of that name is the handler's to say. */
static enum status topic_of(struct request *r, enum acl_operation part, const char *name,
                            ProtobufCBinaryData id)
{
    struct permit_question q = {.needs = needs_of_leat(r->row->api),
                                .request = r->row->name,
                                .part = part,
                                .type = ACL_TOPIC,
                                .name = bytes_of(name)};
    struct topic *topic;

    if (name[0] == '\0' && id.len > 0) {
        if (image_find(r->node->image, q.name, (struct bytes){id.data, id.len}, &topic))
            return permit_unknown_id(r);
        q.name = bytes_of(topic->name);
    }
    return permit_ask(r, &q);
}

/* More partitions are one thing, settings another. */
static enum status alteration(struct request *r, const Leat__AlterTopicRequest *q)
{
    const bool has_settings =
        q->n_set + q->n_unset + q->n_append + q->n_subtract > 0 || q->replace;
    enum status st = STATUS_OK;

    if (q->partitions != 0 || !has_settings)
        st = topic_of(r, ACL_ALTER, q->name, q->topic_id);
    if (!st && has_settings)
        st = topic_of(r, ACL_ALTER_CONFIGS, q->name, q->topic_id);
    return st;
}

static enum status membership(struct request *r, const Leat__GroupJoinRequest *q)
{
    enum status st = group(r, q->group);

    for (size_t i = 0; i < q->n_topics && !st; i++)
        st = permit(r, ACL_TOPIC, bytes_of(q->topics[i]));
    return st;
}

static enum status permit_heartbeat(struct request *r,
                                    const Leat__GroupHeartbeatRequest *q)
{
    enum status st = group(r, q->group);

    for (size_t i = 0; q->update != NULL && i < q->update->n_topics && !st; i++)
        st = permit(r, ACL_TOPIC, bytes_of(q->update->topics[i]));
    return st;
}

static enum status settings(struct request *r, const Leat__DescribeConfigRequest *q)
{
    return q->resource == LEAT__DESCRIBE_CONFIG_REQUEST__RESOURCE__TOPIC
               ? permit(r, ACL_TOPIC, bytes_of(q->name))
               : cluster(r);
}

#define NAMED(Type, field) (REQUEST_AS(Leat__##Type##Request, r)->field)
#define SETTINGS_CHANGE(Type, origin)                                                   \
    ((struct settings_change){NAMED(Type, set), NAMED(Type, n_set), NAMED(Type, unset), \
                              NAMED(Type, n_unset), origin})

static enum status of_topic(struct request *r)
{
    const ProtobufCBinaryData none = {0};

    switch ((int)r->row->api) {
    case RPC_CREATE_TOPIC: return topic_of(r, 0, NAMED(CreateTopic, name), none);
    case RPC_DELETE_TOPIC:
        return topic_of(r, 0, NAMED(DeleteTopic, name), NAMED(DeleteTopic, topic_id));
    case RPC_TRIM: return topic_of(r, 0, NAMED(Trim, topic), NAMED(Trim, topic_id));
    default: return alteration(r, REQUEST_AS(Leat__AlterTopicRequest, r));
    }
}

/* Either may be NULL. */
static enum status permit_producer(struct request *r,
                                   const Leat__TransactionProducer *producer,
                                   const char *group_name)
{
    const enum status st = producer != NULL ? permit(r, ACL_TRANSACTIONAL_ID,
                                                     bytes_of(producer->transactional_id))
                                            : STATUS_OK;

    return st || group_name == NULL ? st : group(r, group_name);
}

/* Requests that may name a transactional id. */
static enum status permit_transactional(struct request *r)
{
    const char *name;

    switch ((int)r->row->api) {
    case RPC_OFFSET_COMMIT:
        return permit_producer(r, NAMED(OffsetCommit, transaction),
                               NAMED(OffsetCommit, group));
    case RPC_TRANSACTION_ADD:
        name = NAMED(TransactionAdd, group);
        return permit_producer(r, NAMED(TransactionAdd, producer),
                               name[0] != '\0' ? name : NULL);
    case RPC_TRANSACTION_END:
        return permit_producer(r, NAMED(TransactionEnd, producer), NULL);
    case RPC_TRANSACTION_INIT: name = NAMED(TransactionInit, transactional_id); break;
    default: name = NAMED(Produce, transactional_id); break;
    }
    return name[0] != '\0' ? permit(r, ACL_TRANSACTIONAL_ID, bytes_of(name)) : STATUS_OK;
}

enum status permit_request(struct request *r, const char **why)
{
    *why = NULL;
    if (r->who == NULL)
        return STATUS_OK;
    switch ((enum rpc_api)r->row->api) {
    case RPC_HELLO:
    case RPC_LOGIN:
    case RPC_PEER_PROOF:
    case RPC_TRANSACTION_BARRIER:
    /* Judged by their handlers, row by row: */
    case RPC_METADATA:
    case RPC_TRANSACTION_LIST:
    case RPC_TRANSACTION_DESCRIBE:
    case RPC_FETCH:
    case RPC_LIST_OFFSETS:
    case RPC_DESCRIBE_LOGS:
    case RPC_DESCRIBE_PRODUCERS:
    case RPC_GROUP_LIST:
    case RPC_GROUP_DESCRIBE: return STATUS_OK;

    case RPC_CREATE_TOPIC:
    case RPC_DELETE_TOPIC:
    case RPC_ALTER_TOPIC:
    case RPC_TRIM: return of_topic(r);
    case RPC_DESCRIBE_CONFIG:
        return settings(r, REQUEST_AS(Leat__DescribeConfigRequest, r));

    /* Their topics, where they have some, are judged by the handlers. */
    case RPC_GROUP_JOIN: return membership(r, REQUEST_AS(Leat__GroupJoinRequest, r));
    case RPC_GROUP_HEARTBEAT:
        return permit_heartbeat(r, REQUEST_AS(Leat__GroupHeartbeatRequest, r));
    case RPC_ALTER_GROUP_CONFIG: return group(r, NAMED(AlterGroupConfig, group));
    case RPC_GROUP_LEAVE: return group(r, NAMED(GroupLeave, group));
    case RPC_PRODUCE:
    case RPC_OFFSET_COMMIT:
    case RPC_TRANSACTION_INIT:
    case RPC_TRANSACTION_ADD:
    case RPC_TRANSACTION_END: return permit_transactional(r);
    case RPC_OFFSET_FETCH: return group(r, NAMED(OffsetFetch, group));
    case RPC_OFFSET_DELETE: return group(r, NAMED(OffsetDelete, group));
    case RPC_GROUP_DELETE: return group(r, NAMED(GroupDelete, group));
    case RPC_GROUP_RESET: return group(r, NAMED(GroupReset, group));
    case RPC_FIND_COORDINATOR: return group(r, NAMED(FindCoordinator, group));
    case RPC_CLASSIC_JOIN: return group(r, NAMED(ClassicJoin, group));
    case RPC_CLASSIC_SYNC: return group(r, NAMED(ClassicSync, group));
    case RPC_CLASSIC_HEARTBEAT: return group(r, NAMED(ClassicHeartbeat, group));
    case RPC_CLASSIC_LEAVE: return group(r, NAMED(ClassicLeave, group));

    case RPC_ALTER_CONFIG:
        return permit_settings(r, &SETTINGS_CHANGE(AlterConfig, CONFIG_FROM_DYNAMIC),
                               why);
    case RPC_ALTER_CLUSTER_CONFIG:
        return permit_settings(
            r, &SETTINGS_CHANGE(AlterClusterConfig, CONFIG_FROM_CLUSTER), why);
    case RPC_INIT_PRODUCER:
    case RPC_TRANSACTION_ABORT:
    case RPC_DESCRIBE_CLUSTER:
    case RPC_DESCRIBE_QUORUM:
    case RPC_ALTER_QUORUM:
    case RPC_ALTER_BROKER:
    case RPC_MOVE_PARTITIONS:
    case RPC_ELECT_LEADERS:
    case RPC_UPGRADE_CLUSTER:
    case RPC_DESCRIBE_USERS:
    case RPC_EXPORT_USERS:
    case RPC_ALTER_USERS:
    case RPC_DESCRIBE_ACLS:
    case RPC_ALTER_ACLS:
    case RPC_CHECK_ACL:
    case RPC_DESCRIBE_DIAGNOSTICS:
    case RPC_DESCRIBE_QUOTAS:
    case RPC_ALTER_QUOTAS: return cluster(r);

    case RPC_VOTE:
    case RPC_BEGIN_EPOCH:
    case RPC_END_EPOCH:
    case RPC_QUORUM_FETCH:
    case RPC_FETCH_SNAPSHOT:
    case RPC_REGISTER_BROKER:
    case RPC_BROKER_HEARTBEAT:
    case RPC_REPLICA_FETCH:
    case RPC_REPLICA_ACK:
    case RPC_ALTER_PARTITIONS:
    case RPC_ALLOCATE_PRODUCER_IDS:
    case RPC_LOG_STATS:
    case RPC_GROUP_STATS:
    case RPC_GROUP_EXPORT:
    case RPC_GROUP_USAGE:
    case RPC_TRANSACTION_CHECK:
    case RPC_TRANSACTION_MARKERS:
    case RPC_RELAY: return STATUS_CLUSTER_AUTHORIZATION_FAILED;
    }
    return STATUS_UNKNOWN_API;
}

enum status permit_confirm(struct request *r, const char **why)
{
    enum status st;

    *why = NULL;
    if (!permit_is_enforced(r))
        return STATUS_OK;
    r->is_confirming = true;
    st = permit_request(r, why);
    r->is_confirming = false;
    return st;
}
