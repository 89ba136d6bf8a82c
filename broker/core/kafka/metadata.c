/* SPDX-License-Identifier: Apache-2.0
 *
 * Metadata: who is there and who leads what. Topics that do not exist are created on the
 * way, if the broker's settings and the client allow it: the client finds them finished,
 * where Kafka's brokers would have it ask again. */
#include "broker/core/kafka/kafka.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/addresses.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/threshold.h"

#include <string.h>

THRESHOLD(CREATED_AT_A_TIME, 16, 1);

struct lookup {
    Leat__MetadataRequest query;
    const Leat__MetadataResponse *told;
    enum status *refused; /* why topics were not created, by their place in the answer */
    size_t next;          /* the one to look at for creation */
    size_t creating;
};

static kafka_then on_metadata, on_metadata_again, on_created;

/* ---- the answer ----------------------------------------------------------------------
 */

bool kafka_is_up(const Leat__MetadataResponse *in, int32_t node_id)
{
    for (size_t i = 0; i < in->n_brokers; i++)
        if (in->brokers[i]->node_id == node_id)
            return true;
    return false;
}

int32_t *kafka_offline(struct kafka_call *c, const Leat__MetadataResponse *in,
                       const Leat__PartitionInfo *p, size_t *count)
{
    int32_t *offline = kafka_alloc(c, p->n_replicas * sizeof *offline);

    for (size_t i = 0; i < p->n_replicas; i++)
        if (!kafka_is_up(in, p->replicas[i]))
            offline[(*count)++] = p->replicas[i];
    return offline;
}

static void tell_partition(struct kafka_call *c, const Leat__MetadataResponse *in,
                           const Leat__PartitionInfo *p,
                           struct kafka_metadata_partition *out)
{
    bool led = kafka_is_up(in, p->leader);

    out->error = led ? STATUS_OK : STATUS_LEADER_NOT_AVAILABLE;
    out->partition = p->partition;
    out->leader_id = led ? p->leader : -1;
    out->leader_epoch = p->leader_epoch;
    out->replicas = p->replicas;
    out->n_replicas = p->n_replicas;
    out->isr = p->in_sync;
    out->n_isr = p->n_in_sync;
    out->offline_replicas = kafka_offline(c, in, p, &out->n_offline_replicas);
}

/* Why it is still missing, if we tried to create it. */
static enum status missing(const struct lookup *l, size_t topic)
{
    enum status st = l->refused != NULL ? l->refused[topic] : STATUS_OK;

    if (!st)
        return STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    return status_is_retriable(st) || st == STATUS_TOPIC_EXISTS
               ? STATUS_LEADER_NOT_AVAILABLE
               : st;
}

static void tell_topic(struct kafka_call *c, const Leat__MetadataResponse *in, size_t at,
                       struct kafka_metadata_topic *out)
{
    const struct kafka_metadata_request *q = KAFKA_BODY(metadata_request, c);
    const Leat__TopicInfo *t = in->topics[at];

    out->error = kafka_error(t->error == STATUS_UNKNOWN_TOPIC_OR_PARTITION
                                 ? (int)missing(c->work, at)
                                 : t->error);
    out->name = t->name[0] != '\0' || t->topic_id.len == 0 ? t->name : NULL;
    if (t->topic_id.len == UUID_BYTES)
        memcpy(out->topic_id.id, t->topic_id.data, UUID_BYTES);
    out->is_internal = t->internal;
    if (q->include_topic_authorized_operations &&
        out->error != STATUS_TOPIC_AUTHORIZATION_FAILED)
        out->authorized_operations = kafka_operations(c, ACL_TOPIC, t->name);
    out->partitions = KAFKA_ANSWER(metadata_partition, c, t->n_partitions);
    for (; out->n_partitions < t->n_partitions; out->n_partitions++)
        tell_partition(c, in, t->partitions[out->n_partitions],
                       &out->partitions[out->n_partitions]);
}

static void tell_brokers(struct kafka_call *c, const Leat__MetadataResponse *in,
                         struct kafka_metadata_response *out)
{
    out->brokers = KAFKA_ANSWER(metadata_broker, c, in->n_brokers);
    for (size_t i = 0; i < in->n_brokers; i++) {
        const Leat__BrokerInfo *b = in->brokers[i];

        out->brokers[i].node_id = b->node_id;
        out->brokers[i].host = b->host;
        out->brokers[i].port = (int32_t)b->port;
        out->brokers[i].rack = b->rack[0] != '\0' ? b->rack : NULL;
    }
    out->n_brokers = in->n_brokers;
    /* Whoever is asked passes on what is the controller's, so any broker will do. */
    if (in->n_brokers > 0)
        out->controller_id = kafka_is_up(in, in->controller_id) ? in->controller_id
                                                                : in->brokers[0]->node_id;
}

static void tell(struct kafka_call *c, const Leat__MetadataResponse *in)
{
    struct kafka_metadata_response *a = KAFKA_ANSWER(metadata_response, c, 1);

    tell_brokers(c, in, a);
    a->cluster_id = kafka_cluster_id(c);
    a->topics = KAFKA_ANSWER(metadata_topic, c, in->n_topics);
    for (; a->n_topics < in->n_topics; a->n_topics++)
        tell_topic(c, in, a->n_topics, &a->topics[a->n_topics]);
    if (KAFKA_BODY(metadata_request, c)->include_cluster_authorized_operations)
        a->cluster_authorized_operations =
            kafka_operations(c, ACL_CLUSTER, ACL_CLUSTER_NAME);
    kafka_answer(c, a);
}

/* ---- creation ------------------------------------------------------------------------
 */

static bool may_create(const struct kafka_call *c)
{
    const struct lookup *l = c->work;

    return !l->query.all_topics &&
           KAFKA_BODY(metadata_request, c)->allow_auto_topic_creation &&
           config_number(c->node->o.config, CONFIG_AUTO_CREATE_TOPICS);
}

/* Kafka's brokers keep their own state in these. Tools look whether they are there; here
 * they would be topics like any other, and empty. */
static bool is_kafkas_own(const char *name)
{
    static const char *const names[] = {"__consumer_offsets", "__transaction_state",
                                        "__share_group_state"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return false;
}

/* A few at a time: a request may name very many. */
static void create_more(struct kafka_call *c)
{
    struct lookup *l = c->work;

    for (; l->next < l->told->n_topics && l->creating < CREATED_AT_A_TIME; l->next++) {
        const Leat__TopicInfo *t = l->told->topics[l->next];
        Leat__CreateTopicRequest *q;

        if (t->error != STATUS_UNKNOWN_TOPIC_OR_PARTITION || is_kafkas_own(t->name))
            continue;
        q = KAFKA_NATIVE(Leat__CreateTopicRequest, leat__create_topic_request, c);
        q->name = t->name;
        l->creating++;
        kafka_ask(c, RPC_CREATE_TOPIC, &q->base, on_created)->index = l->next;
    }
}

static void on_created(struct kafka_call *c, struct kafka_ask *a)
{
    struct lookup *l = c->work;

    l->refused[a->index] = a->request.status;
    l->creating--;
    create_more(c);
    if (l->creating == 0)
        kafka_ask(c, RPC_METADATA, &l->query.base, on_metadata_again);
}

/* ---- the question --------------------------------------------------------------------
 */

/* A client that hears of no broker asks again. */
static const Leat__MetadataResponse *told(const struct kafka_ask *a)
{
    static const Leat__MetadataResponse nothing = LEAT__METADATA_RESPONSE__INIT;

    return a->request.status ? &nothing : KAFKA_TOLD(Leat__MetadataResponse, a);
}

static void on_metadata_again(struct kafka_call *c, struct kafka_ask *a)
{
    tell(c, told(a));
}

static void on_metadata(struct kafka_call *c, struct kafka_ask *a)
{
    struct lookup *l = c->work;

    /* librdkafka asks another broker only once this connection is closed. */
    if (a->request.status == STATUS_NOT_READY) {
        kafka_hang_up(c, "this broker is not part of a cluster with a controller, so the "
                         "client must ask another one");
        return;
    }
    l->told = told(a);
    if (may_create(c)) {
        l->refused = kafka_alloc(c, l->told->n_topics * sizeof *l->refused);
        create_more(c);
    }
    if (l->creating == 0)
        tell(c, l->told);
}

/* From this version on topics may be named by their ids; the two before have the field.
 */
enum { IDS_SINCE = 12 };

static bool has_id(const struct kafka_metadata_request_topic *t)
{
    return !uuid_equal(t->topic_id, (struct uuid){0});
}

/* What the client names, each once. Where there is an id it counts, whatever the name. */
static void name_topics(struct kafka_call *c, Leat__MetadataRequest *out)
{
    const struct kafka_metadata_request *q = KAFKA_BODY(metadata_request, c);
    const char **names = kafka_alloc(c, q->n_topics * sizeof *names);
    const struct kafka_named *named;
    size_t count = 0;

    out->topics = kafka_alloc(c, q->n_topics * sizeof *out->topics);
    out->topic_ids = kafka_alloc(c, q->n_topics * sizeof *out->topic_ids);
    for (size_t i = 0; i < q->n_topics; i++) {
        const struct kafka_metadata_request_topic *t = &q->topics[i];

        if (t->name == NULL || has_id(t))
            out->topic_ids[out->n_topic_ids++] =
                (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)(uintptr_t)t->topic_id.id};
        else
            names[count++] = t->name;
    }
    named = kafka_rows_named(c, names, &count);
    for (; out->n_topics < count; out->n_topics++)
        out->topics[out->n_topics] = (char *)(uintptr_t)names[named[out->n_topics].at];
}

static bool makes_sense(const struct kafka_call *c)
{
    const struct kafka_metadata_request *q = KAFKA_BODY(metadata_request, c);

    for (size_t i = 0; i < q->n_topics && c->version < IDS_SINCE; i++)
        if (q->topics[i].name == NULL || has_id(&q->topics[i]))
            return false;
    return true;
}

static void refuse(struct kafka_call *c)
{
    const struct kafka_metadata_request *q = KAFKA_BODY(metadata_request, c);
    struct kafka_metadata_response *a = KAFKA_ANSWER(metadata_response, c, 1);

    a->topics = KAFKA_ANSWER(metadata_topic, c, q->n_topics);
    for (; a->n_topics < q->n_topics; a->n_topics++) {
        const struct kafka_metadata_request_topic *t = &q->topics[a->n_topics];

        a->topics[a->n_topics].error = STATUS_INVALID_REQUEST;
        a->topics[a->n_topics].name = t->name != NULL ? t->name : "";
        a->topics[a->n_topics].topic_id = t->topic_id;
    }
    kafka_answer(c, a);
}

KAFKA_HANDLER(metadata)
{
    const struct kafka_metadata_request *q = KAFKA_BODY(metadata_request, c);
    struct lookup *l = c->work = kafka_alloc(c, sizeof *l);

    if (!makes_sense(c)) {
        refuse(c);
        return;
    }

    leat__metadata_request__init(&l->query);
    name_topics(c, &l->query);
    l->query.all_topics = q->topics_is_null || (c->version == 0 && q->n_topics == 0);
    kafka_ask(c, RPC_METADATA, &l->query.base, on_metadata);
}

/* ---- DescribeCluster -----------------------------------------------------------------
 */

enum { BROKERS = 1, CONTROLLERS = 2 }; /* the endpoints that it may ask for */

static enum status judge_type(int8_t type)
{
    return type == BROKERS       ? STATUS_OK
           : type == CONTROLLERS ? STATUS_MISMATCHED_ENDPOINT_TYPE
                                 : STATUS_UNSUPPORTED_ENDPOINT_TYPE;
}

/* Metadata leaves out fenced brokers. `out` has room for all of the image's. */
static void cluster_add_fenced(struct kafka_call *c, const Leat__MetadataResponse *in,
                               struct kafka_describe_cluster_response *out)
{
    const struct image *image = c->node->image;

    for (size_t i = 0; i < image->broker_count; i++) {
        const struct image_broker *b = &image->brokers[i];
        const struct endpoint *at = address_of(c->node, b, c->carrier->listener);

        if (b->state == BROKER_FENCED && !kafka_is_up(in, b->node_id))
            out->brokers[out->n_brokers++] = (struct kafka_cluster_broker){
                .node_id = b->node_id,
                .host = kafka_format(c, "%s", at->host),
                .port = at->port,
                .rack = b->rack[0] != '\0' ? kafka_format(c, "%s", b->rack) : NULL,
                .is_fenced = true};
    }
}

static void on_cluster(struct kafka_call *c, struct kafka_ask *a)
{
    const Leat__MetadataResponse *in = told(a);
    struct kafka_describe_cluster_response *out =
        KAFKA_ANSWER(describe_cluster_response, c, 1);
    struct kafka_metadata_response brokers = {.controller_id = -1};

    tell_brokers(c, in, &brokers);
    out->error = kafka_error(a->request.status);
    out->cluster_id = kafka_cluster_id(c);
    out->controller_id = brokers.controller_id;
    out->brokers =
        KAFKA_ANSWER(cluster_broker, c, brokers.n_brokers + c->node->image->broker_count);
    for (; out->n_brokers < brokers.n_brokers; out->n_brokers++) {
        const struct kafka_metadata_broker *b = &brokers.brokers[out->n_brokers];

        out->brokers[out->n_brokers] =
            (struct kafka_cluster_broker){b->node_id, b->host, b->port, b->rack, false};
    }
    if (!out->error && KAFKA_BODY(describe_cluster_request, c)->include_fenced_brokers)
        cluster_add_fenced(c, in, out);
    if (KAFKA_BODY(describe_cluster_request, c)->include_authorized_operations)
        out->authorized_operations = kafka_operations(c, ACL_CLUSTER, ACL_CLUSTER_NAME);
    kafka_answer(c, out);
}

KAFKA_HANDLER(describe_cluster)
{
    const int8_t type = KAFKA_BODY(describe_cluster_request, c)->endpoint_type;
    const enum status bad = judge_type(type);
    struct kafka_describe_cluster_response *refusal;
    Leat__MetadataRequest *q;

    if (bad) {
        refusal = KAFKA_ANSWER(describe_cluster_response, c, 1);
        refusal->error = (int16_t)bad;
        refusal->error_message = status_text(bad);
        kafka_answer(c, refusal);
        return;
    }
    q = KAFKA_NATIVE(Leat__MetadataRequest, leat__metadata_request, c);
    kafka_ask(c, RPC_METADATA, &q->base, on_cluster);
}
