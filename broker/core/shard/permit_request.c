/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes what a request touches, by the column `subject` of api.def. */
#include "broker/core/shard/permit.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"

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

#define NAMED(Type, field) (REQUEST_AS(Leat__##Type##Request, r)->field)

static enum status permit_membership(struct request *r)
{
    enum status st = group(r, rpc_subject_name(r->header));
    char *const *topics = NULL;
    size_t count = 0;

    if (r->row->api == RPC_GROUP_JOIN) {
        topics = NAMED(GroupJoin, topics);
        count = NAMED(GroupJoin, n_topics);
    } else if (NAMED(GroupHeartbeat, update) != NULL) {
        topics = NAMED(GroupHeartbeat, update)->topics;
        count = NAMED(GroupHeartbeat, update)->n_topics;
    }
    for (size_t i = 0; i < count && !st; i++)
        st = permit(r, ACL_TOPIC, bytes_of(topics[i]));
    return st;
}

#define SETTINGS_CHANGE(Type, origin)                                                   \
    ((struct settings_change){NAMED(Type, set), NAMED(Type, n_set), NAMED(Type, unset), \
                              NAMED(Type, n_unset), origin})

static enum status permit_on_settings(struct request *r, const char **why)
{
    if (r->row->api == RPC_ALTER_CONFIG)
        return permit_settings(r, &SETTINGS_CHANGE(AlterConfig, CONFIG_FROM_DYNAMIC),
                               why);
    if (r->row->api == RPC_ALTER_CLUSTER_CONFIG)
        return permit_settings(
            r, &SETTINGS_CHANGE(AlterClusterConfig, CONFIG_FROM_CLUSTER), why);
    CHECK(r->row->api == RPC_DESCRIBE_CONFIG);
    return NAMED(DescribeConfig, resource) ==
                   LEAT__DESCRIBE_CONFIG_REQUEST__RESOURCE__TOPIC
               ? permit(r, ACL_TOPIC, bytes_of(NAMED(DescribeConfig, name)))
               : cluster(r);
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
    switch (r->row->subject) {
    case RPC_ON_NOTHING:
    case RPC_ON_ROWS: return STATUS_OK;
    case RPC_ON_BROKERS: return STATUS_CLUSTER_AUTHORIZATION_FAILED;
    case RPC_ON_CLUSTER: return cluster(r);
    case RPC_ON_SETTINGS: return permit_on_settings(r, why);
    case RPC_ON_NEW_TOPIC:
        return topic_of(r, 0, rpc_subject_name(r->header), (ProtobufCBinaryData){0});
    case RPC_ON_TOPIC:
        return r->row->api == RPC_ALTER_TOPIC
                   ? alteration(r, REQUEST_AS(Leat__AlterTopicRequest, r))
                   : topic_of(r, 0, rpc_subject_name(r->header),
                              *rpc_topic_id(r->header));
    case RPC_ON_GROUP: return group(r, rpc_subject_name(r->header));
    case RPC_ON_MEMBERSHIP: return permit_membership(r);
    case RPC_ON_TRANSACTION: return permit_transactional(r);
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
