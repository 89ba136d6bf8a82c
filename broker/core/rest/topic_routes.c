/* SPDX-License-Identifier: Apache-2.0
 *
 * Topics: list, describe, create, alter, delete. */
#include "broker/core/gateway/offset_lookup.h"
#include "broker/core/rest/document.h"
#include "broker/core/rest/settings_routes.h"
#include "broker/core/shard/permit.h"

#include <string.h>

enum { DESCRIBE_OFFSETS_MS = 1000 }; /* a partition without a leader shows none */

void rest_request_topic(struct rest_call *c, const char *topic, gateway_then *then)
{
    Leat__MetadataRequest header = LEAT__METADATA_REQUEST__INIT;
    char *name = answer_constant(topic);

    header.topics = &name;
    header.n_topics = 1;
    gateway_request(&c->gateway, RPC_METADATA, &header.base, then);
}

const Leat__TopicInfo *rest_answered_topic(struct rest_call *c, struct gateway_step *s)
{
    const Leat__TopicInfo *topic;

    if (rest_step_failed(c, s))
        return NULL;
    topic = GATEWAY_ANSWER(Leat__MetadataResponse, s)->topics[0];
    if (topic->error) {
        rest_fail_status(c, (enum status)topic->error,
                         gateway_format(&c->gateway, "topic %.249s: %s", topic->name,
                                        status_text(topic->error)));
        return NULL;
    }
    gateway_keep_answer(s);
    return topic;
}

/* ---- list ---- */

static void topics_on_listed(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__MetadataResponse *answer = GATEWAY_ANSWER(Leat__MetadataResponse, s);
    struct rest_call *c = rest_of(g);

    if (rest_step_failed(c, s))
        return;
    json_put_open(&c->out, NULL, '{');
    json_put_open(&c->out, "topics", '[');
    for (size_t i = 0; i < answer->n_topics; i++) {
        const Leat__TopicInfo *topic = answer->topics[i];

        json_put_open(&c->out, NULL, '{');
        json_put_text(&c->out, "name", topic->name);
        json_put_number(&c->out, "partitions", (int64_t)topic->n_partitions);
        json_put_number(
            &c->out, "replication_factor",
            topic->n_partitions > 0 ? (int64_t)topic->partitions[0]->n_replicas : 0);
        json_put_close(&c->out, '}');
    }
    write_text(&c->out, "]}");
    rest_respond(c, 200);
}

void rest_list_topics(struct rest_call *c)
{
    Leat__MetadataRequest header = LEAT__METADATA_REQUEST__INIT;

    header.all_topics = true;
    gateway_request(&c->gateway, RPC_METADATA, &header.base, topics_on_listed);
}

/* ---- describe ---- */

static void topic_put_partition(struct writer *out, const Leat__PartitionInfo *p,
                                const struct lookup_row *offsets)
{
    json_put_open(out, NULL, '{');
    json_put_number(out, "partition", p->partition);
    json_put_optional(out, "leader", p->leader);
    json_put_numbers(out, "replicas", p->replicas, p->n_replicas);
    json_put_numbers(out, "in_sync", p->in_sync, p->n_in_sync);
    json_put_optional(out, "start_offset", offsets->status ? -1 : offsets->log_start);
    json_put_optional(out, "end_offset", offsets->status ? -1 : offsets->high_watermark);
    if (offsets->timestamp_ms != LOOKUP_LATEST)
        json_put_optional(out, "offset_at_time", offsets->status ? -1 : offsets->offset);
    json_put_close(out, '}');
}

static void topic_on_config(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__DescribeConfigResponse *answer =
        GATEWAY_ANSWER(Leat__DescribeConfigResponse, s);
    struct rest_call *c = rest_of(g);

    if (rest_step_failed(c, s))
        return;
    json_put_open(&c->out, s->ctx, '{');
    for (size_t i = 0; i < answer->n_entries; i++) {
        json_put_name(&c->out, answer->entries[i]->key);
        json_put_text(&c->out, NULL, answer->entries[i]->value);
    }
    write_text(&c->out, "}}");
    rest_respond(c, 200);
}

static struct gateway_step *topic_request_config(struct rest_call *c, gateway_then *then)
{
    Leat__DescribeConfigRequest header = LEAT__DESCRIBE_CONFIG_REQUEST__INIT;

    header.resource = LEAT__DESCRIBE_CONFIG_REQUEST__RESOURCE__TOPIC;
    header.name = answer_constant(c->names[0]);
    return gateway_request(&c->gateway, RPC_DESCRIBE_CONFIG, &header.base, then);
}

void rest_finish_with_config(struct rest_call *c, const char *member)
{
    if (!(permit_operations(c->gateway.carrier, ACL_TOPIC, bytes_of(c->names[0])) >>
              ACL_DESCRIBE_CONFIGS &
          1)) {
        json_put_text(&c->out, member, NULL);
        json_put_close(&c->out, '}');
        rest_respond(c, 200);
        return;
    }
    topic_request_config(c, topic_on_config)->ctx = answer_constant(member);
}

static void topic_on_offsets(struct offset_lookup *l)
{
    struct rest_call *c = rest_of(l->call);
    const Leat__TopicInfo *topic = l->ctx;
    char id_text[UUID_TEXT];
    struct uuid id;

    json_put_open(&c->out, NULL, '{');
    json_put_text(&c->out, "name", topic->name);
    if (uuid_from((struct bytes){topic->topic_id.data, topic->topic_id.len}, &id)) {
        uuid_format(id, id_text);
        json_put_text(&c->out, "topic_id", id_text);
    }
    json_put_open(&c->out, "partitions", '[');
    for (size_t i = 0; i < topic->n_partitions; i++)
        topic_put_partition(&c->out, topic->partitions[i], &l->rows[i]);
    json_put_close(&c->out, ']');
    rest_finish_with_config(c, "config");
}

static void topic_on_metadata(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__TopicInfo *topic = rest_answered_topic(rest_of(g), s);
    struct offset_lookup *l;
    int64_t timestamp_ms = LOOKUP_LATEST;
    bool read_committed;

    if (topic == NULL || !rest_isolation(rest_of(g), &read_committed) ||
        !rest_number(rest_of(g), "timestamp_ms", 0, INT64_MAX, &timestamp_ms))
        return;
    l = gateway_alloc(g, sizeof *l);
    *l = (struct offset_lookup){
        .call = g,
        .rows = gateway_alloc(g, topic->n_partitions * sizeof *l->rows),
        .deadline_ms = g->node->now.mono_ms + DESCRIBE_OFFSETS_MS,
        .read_committed = read_committed,
        .then = topic_on_offsets,
        .ctx = (void *)(uintptr_t)topic};
    for (; l->count < topic->n_partitions; l->count++)
        l->rows[l->count] = (struct lookup_row){.topic = topic->name,
                                                .partition = (int32_t)l->count,
                                                .timestamp_ms = timestamp_ms};
    offset_lookup_start(l);
}

void rest_describe_topic(struct rest_call *c)
{
    rest_request_topic(c, c->names[0], topic_on_metadata);
}

void rest_describe_settings(struct rest_call *c)
{
    topic_request_config(c, settings_on_described);
}

/* ---- changes ---- */

static void topic_on_created(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__CreateTopicResponse *answer =
        GATEWAY_ANSWER(Leat__CreateTopicResponse, s);
    struct rest_call *c = rest_of(g);

    if (rest_step_failed(c, s))
        return;
    json_put_open(&c->out, NULL, '{');
    json_put_text(&c->out, "name", c->names[0]);
    json_put_number(&c->out, "partitions", answer->partitions);
    json_put_number(&c->out, "replication_factor", answer->replication);
    json_put_close(&c->out, '}');
    rest_respond(c, 201);
}

/* Leaves 0 for a member that is not there. */
static bool topic_read_count(struct rest_call *c, const char *name, const json_t *value,
                             int32_t *out)
{
    if (value == NULL)
        return true;
    if (!document_check_range(c, name, json_integer_value(value), 1, INT32_MAX))
        return false;
    *out = (int32_t)json_integer_value(value);
    return true;
}

void rest_create_topic(struct rest_call *c)
{
    Leat__CreateTopicRequest header = LEAT__CREATE_TOPIC_REQUEST__INIT;
    json_t *document = document_load(c), *config = NULL, *partitions = NULL,
           *factor = NULL;
    struct config_changes changes;
    const char *name;

    if (document != NULL &&
        document_unpack(c, document, "{s:s, s?o, s?o, s?o}", "name", &name, "partitions",
                        &partitions, "replication_factor", &factor, "config", &config) &&
        topic_read_count(c, "partitions", partitions, &header.partitions) &&
        topic_read_count(c, "replication_factor", factor, &header.replication) &&
        settings_read_changes(c, config, &changes)) {
        c->names[0] = header.name = gateway_text(&c->gateway, bytes_of(name));
        header.config = changes.set;
        header.n_config = changes.set_count;
        gateway_request(&c->gateway, RPC_CREATE_TOPIC, &header.base, topic_on_created);
    }
    json_decref(document);
}

void rest_on_changed(struct gateway_call *g, struct gateway_step *s)
{
    if (!rest_step_failed(rest_of(g), s))
        rest_respond(rest_of(g), 204);
}

void rest_alter_topic(struct rest_call *c)
{
    Leat__AlterTopicRequest header = LEAT__ALTER_TOPIC_REQUEST__INIT;
    json_t *document = document_load(c), *config = NULL, *partitions = NULL;
    struct config_changes changes;

    if (document != NULL &&
        document_unpack(c, document, "{s?o, s?o}", "partitions", &partitions, "config",
                        &config) &&
        topic_read_count(c, "partitions", partitions, &header.partitions) &&
        settings_read_changes(c, config, &changes)) {
        header.name = answer_constant(c->names[0]);
        header.set = changes.set;
        header.n_set = changes.set_count;
        header.unset = changes.unset;
        header.n_unset = changes.unset_count;
        gateway_request(&c->gateway, RPC_ALTER_TOPIC, &header.base, rest_on_changed);
    }
    json_decref(document);
}

void rest_delete_topic(struct rest_call *c)
{
    Leat__DeleteTopicRequest header = LEAT__DELETE_TOPIC_REQUEST__INIT;

    header.name = answer_constant(c->names[0]);
    gateway_request(&c->gateway, RPC_DELETE_TOPIC, &header.base, rest_on_changed);
}
