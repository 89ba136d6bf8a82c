/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/api/api.h"
#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/metadata/elect.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/permit.h"
#include "broker/core/shard/addresses.h"

#include "proto/base/name.h"

static bool describe(const struct topic *topic, struct request *r, Leat__TopicInfo *info)
{
    size_t count = (size_t)topic->partition_count;

    info->name = answer_text(r, topic->name);
    info->internal = topic_is_internal(topic);
    info->partitions = ANSWER_ARRAY(Leat__PartitionInfo, leat__partition_info, r, count);
    if (info->name == NULL || info->partitions == NULL ||
        !answer_id(r, &topic->id, &info->topic_id))
        return false;
    info->n_partitions = count;
    for (size_t i = 0; i < count; i++) {
        const struct image_partition *p = &topic->partitions[i];
        Leat__PartitionInfo *out = info->partitions[i];

        out->partition = (int32_t)i;
        out->leader = p->leader;
        out->leader_epoch = p->leader_epoch;
        out->partition_epoch = p->partition_epoch;
        out->min_in_sync = partition_min_in_sync(topic, p);
        out->unclean_epoch = p->unclean_epoch;
        out->n_replicas = p->replica_count;
        out->n_in_sync = p->in_sync_count;
        out->n_eligible = p->eligible_count;
        out->n_adding = p->adding_count;
        out->n_removing = p->removing_count;
        if (!answer_numbers(r, p->replicas, p->replica_count, &out->replicas) ||
            !answer_numbers(r, p->in_sync, p->in_sync_count, &out->in_sync) ||
            !answer_numbers(r, p->eligible, p->eligible_count, &out->eligible) ||
            !answer_numbers(r, p->adding, p->adding_count, &out->adding) ||
            !answer_numbers(r, p->removing, p->removing_count, &out->removing))
            return false;
    }
    return true;
}

static bool describe_all(const struct node *n, struct request *r, bool internal,
                         Leat__MetadataResponse *a)
{
    struct topic *topic;

    a->topics =
        ANSWER_ARRAY(Leat__TopicInfo, leat__topic_info, r, n->image->by_name.count);
    if (a->topics == NULL)
        return false;
    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));) {
        if ((topic_is_internal(topic) && !internal) ||
            !permit_shows(r, ACL_TOPIC, bytes_of(topic->name)))
            continue;
        if (!describe(topic, r, a->topics[a->n_topics++]))
            return false;
    }
    return true;
}

static bool describe_by_id(const struct node *n, struct request *r,
                           ProtobufCBinaryData id, Leat__TopicInfo *out)
{
    struct topic *topic = NULL;
    const enum status found = permit_topic(r, n->image, (struct bytes){0},
                                           (struct bytes){id.data, id.len}, &topic);

    if (!found)
        return describe(topic, r, out);
    out->error =
        found == STATUS_UNKNOWN_TOPIC_OR_PARTITION ? STATUS_UNKNOWN_TOPIC_ID : found;
    out->topic_id = id;
    return true;
}

static bool describe_named(const struct node *n, struct request *r,
                           const Leat__MetadataRequest *q, Leat__MetadataResponse *a)
{
    a->topics =
        ANSWER_ARRAY(Leat__TopicInfo, leat__topic_info, r, q->n_topics + q->n_topic_ids);
    if (a->topics == NULL)
        return false;
    a->n_topics = q->n_topics;
    for (size_t i = 0; i < q->n_topics; i++) {
        struct topic *topic = NULL;
        const enum status found =
            permit_topic(r, n->image, bytes_of(q->topics[i]), (struct bytes){0}, &topic);

        a->topics[i]->name = q->topics[i];
        if (found)
            a->topics[i]->error = found != STATUS_UNKNOWN_TOPIC_OR_PARTITION ||
                                          topic_name_is_valid(q->topics[i])
                                      ? found
                                      : STATUS_INVALID_TOPIC;
        else if (!describe(topic, r, a->topics[i]))
            return false;
    }
    for (size_t i = 0; i < q->n_topic_ids; i++)
        if (!describe_by_id(n, r, q->topic_ids[i], a->topics[a->n_topics++]))
            return false;
    return true;
}

static bool tell_broker(struct request *r, Leat__BrokerInfo *out, int32_t node_id,
                        const struct endpoint *at, const char *rack)
{
    out->node_id = node_id;
    out->host = answer_text(r, at->host);
    out->port = at->port;
    out->rack = answer_text(r, rack);
    return out->host != NULL && out->rack != NULL;
}

/* librdkafka can lose the new leaders for a second if the answer that names them also
 * removes the old one. */
static bool metadata_lists_broker(const struct node *n, const struct request *r,
                                  const struct image_broker *b)
{
    return b->state != BROKER_FENCED ||
           (r->is_patient && b->node_id == n->view.failover.node_id &&
            n->now.mono_ms < n->view.failover.until_ms);
}

/* Those that are up; before anybody has registered there is but this one. */
static bool describe_brokers(const struct node *n, struct request *r,
                             Leat__MetadataResponse *a)
{
    a->brokers =
        ANSWER_ARRAY(Leat__BrokerInfo, leat__broker_info, r, n->image->broker_count + 1);
    if (a->brokers == NULL)
        return false;
    for (size_t i = 0; i < n->image->broker_count; i++) {
        const struct image_broker *b = &n->image->brokers[i];

        if (metadata_lists_broker(n, r, b) &&
            !tell_broker(r, a->brokers[a->n_brokers++], b->node_id,
                         address_of(n, b, r->listener), b->rack))
            return false;
    }
    return a->n_brokers > 0 || tell_broker(r, a->brokers[a->n_brokers++], n->o.node_id,
                                           address_here(n, r->listener), n->o.rack);
}

/* Without a coordinator 0, or -1 if broker 0 exists: clients look the id up. */
static int32_t coordinator_of(const struct node *n)
{
    const struct topic *t = image_topic_by_id(n->image, groups_topic_id);

    if (t != NULL && t->partitions[0].leader >= 0)
        return t->partitions[0].leader;
    return image_broker(n->image, 0) != NULL ? -1 : 0;
}

static bool describe_coordinators(const struct node *n, struct request *r,
                                  Leat__MetadataResponse *a)
{
    int32_t ids[INTERNAL_PARTITIONS];

    if (internal_partition_count(&internal_groups, n->image) == 1)
        return true;
    for (int32_t i = 0; i < INTERNAL_PARTITIONS; i++) {
        const struct image_broker *b = internal_leader(&internal_groups, n->image, i);

        ids[i] = b != NULL ? b->node_id : -1;
    }
    a->n_coordinator_ids = INTERNAL_PARTITIONS;
    return answer_numbers(r, ids, INTERNAL_PARTITIONS, &a->coordinator_ids);
}

void handle_metadata(struct node *n, struct request *r)
{
    const Leat__MetadataRequest *q = REQUEST_AS(Leat__MetadataRequest, r);
    Leat__MetadataResponse *a =
        ANSWER_NEW(Leat__MetadataResponse, leat__metadata_response, r);
    struct endpoint at;

    if (a == NULL || !answer_id(r, &n->o.cluster_id, &a->cluster_id) ||
        !describe_brokers(n, r, a) || !describe_coordinators(n, r, a) ||
        !(q->all_topics ? describe_all(n, r, q->include_internal, a)
                        : describe_named(n, r, q, a))) {
        request_refuse_memory(r);
        return;
    }
    a->controller_id = lease_must_redirect(n) ? -1 : node_controller(n, &at);
    a->coordinator_id = coordinator_of(n);
    request_answer(r, &a->base);
}
