/* SPDX-License-Identifier: Apache-2.0
 *
 * The metadata routes of the Kafka REST proxy, version 2. */
#include "broker/core/rest/handler.h"

#include "broker/core/gateway/offset_lookup.h"
#include "broker/core/metadata/image.h"

static void proxy_on_brokers(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__MetadataResponse *answer = GATEWAY_ANSWER(Leat__MetadataResponse, s);
    struct rest_call *c = rest_of(g);

    if (rest_step_failed(c, s))
        return;
    json_put_open(&c->out, NULL, '{');
    json_put_open(&c->out, "brokers", '[');
    for (size_t i = 0; i < answer->n_brokers; i++)
        json_put_number(&c->out, NULL, answer->brokers[i]->node_id);
    write_text(&c->out, "]}");
    rest_respond(c, 200);
}

void proxy_list_brokers(struct rest_call *c)
{
    const Leat__MetadataRequest header = LEAT__METADATA_REQUEST__INIT;

    gateway_request(&c->gateway, RPC_METADATA, &header.base, proxy_on_brokers);
}

static void proxy_on_topics(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__MetadataResponse *answer = GATEWAY_ANSWER(Leat__MetadataResponse, s);
    struct rest_call *c = rest_of(g);

    if (rest_step_failed(c, s))
        return;
    json_put_open(&c->out, NULL, '[');
    for (size_t i = 0; i < answer->n_topics; i++)
        json_put_text(&c->out, NULL, answer->topics[i]->name);
    json_put_close(&c->out, ']');
    rest_respond(c, 200);
}

void proxy_list_topics(struct rest_call *c)
{
    Leat__MetadataRequest header = LEAT__METADATA_REQUEST__INIT;

    header.all_topics = true;
    gateway_request(&c->gateway, RPC_METADATA, &header.base, proxy_on_topics);
}

static void proxy_put_partition(struct writer *out, const Leat__PartitionInfo *p)
{
    json_put_open(out, NULL, '{');
    json_put_number(out, "partition", p->partition);
    json_put_number(out, "leader", p->leader);
    json_put_open(out, "replicas", '[');
    for (size_t i = 0; i < p->n_replicas; i++) {
        json_put_open(out, NULL, '{');
        json_put_number(out, "broker", p->replicas[i]);
        json_put_bool(out, "leader", p->replicas[i] == p->leader);
        json_put_bool(out, "in_sync",
                      image_has(p->in_sync, p->n_in_sync, p->replicas[i]));
        json_put_close(out, '}');
    }
    write_text(out, "]}");
}

static void proxy_put_partitions(struct writer *out, const char *name,
                                 const Leat__TopicInfo *topic)
{
    json_put_open(out, name, '[');
    for (size_t i = 0; i < topic->n_partitions; i++)
        proxy_put_partition(out, topic->partitions[i]);
    json_put_close(out, ']');
}

static void proxy_on_topic(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    const Leat__TopicInfo *topic = rest_answered_topic(c, s);

    if (topic == NULL)
        return;
    json_put_open(&c->out, NULL, '{');
    json_put_text(&c->out, "name", topic->name);
    proxy_put_partitions(&c->out, "partitions", topic);
    rest_finish_with_config(c, "configs");
}

void proxy_describe_topic(struct rest_call *c)
{
    rest_request_topic(c, c->names[0], proxy_on_topic);
}

/* The one that the path names; NULL if the call has failed. */
static const Leat__PartitionInfo *proxy_answered_partition(struct rest_call *c,
                                                           struct gateway_step *s)
{
    const Leat__TopicInfo *topic = rest_answered_topic(c, s);
    int64_t partition;

    if (topic == NULL)
        return NULL;
    if (rest_parse_number(bytes_of(c->names[1]), 0, (int64_t)topic->n_partitions - 1,
                          &partition))
        return topic->partitions[partition];
    rest_fail(c, &(struct rest_error){404, "UNKNOWN_PARTITION",
                                      "the topic has no such partition",
                                      "GET /topics/TOPIC/partitions lists them"});
    return NULL;
}

static void proxy_on_partitions(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    const Leat__TopicInfo *topic = rest_answered_topic(c, s);

    if (topic == NULL)
        return;
    proxy_put_partitions(&c->out, NULL, topic);
    rest_respond(c, 200);
}

static void proxy_on_partition(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    const Leat__PartitionInfo *partition = proxy_answered_partition(c, s);

    if (partition == NULL)
        return;
    proxy_put_partition(&c->out, partition);
    rest_respond(c, 200);
}

void proxy_list_partitions(struct rest_call *c)
{
    rest_request_topic(c, c->names[0],
                       c->names[1] != NULL ? proxy_on_partition : proxy_on_partitions);
}

static void proxy_on_offsets(struct offset_lookup *l)
{
    struct rest_call *c = rest_of(l->call);

    if (l->rows->status) {
        rest_fail_status(c, l->rows->status, NULL);
        return;
    }
    json_put_open(&c->out, NULL, '{');
    json_put_number(&c->out, "beginning_offset", l->rows->log_start);
    json_put_number(&c->out, "end_offset", l->rows->offset);
    json_put_close(&c->out, '}');
    rest_respond(c, 200);
}

static void proxy_look_up_offsets(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__PartitionInfo *partition = proxy_answered_partition(rest_of(g), s);
    struct offset_lookup *l;

    if (partition == NULL)
        return;
    l = gateway_alloc(g, sizeof *l);
    *l = (struct offset_lookup){.call = g,
                                .rows = gateway_alloc(g, sizeof *l->rows),
                                .count = 1,
                                .deadline_ms = g->node->now.mono_ms + GATEWAY_TIMEOUT_MS,
                                .then = proxy_on_offsets};
    *l->rows = (struct lookup_row){.topic = rest_of(g)->names[0],
                                   .partition = partition->partition,
                                   .timestamp_ms = LOOKUP_LATEST};
    offset_lookup_start(l);
}

void proxy_get_offsets(struct rest_call *c)
{
    rest_request_topic(c, c->names[0], proxy_look_up_offsets);
}
