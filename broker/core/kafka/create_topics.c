/* SPDX-License-Identifier: Apache-2.0
 *
 * CreateTopics: one native request for each topic, so that one that fails does not keep
 * the others from being made. */
#include "broker/core/kafka/settings.h"
#include "broker/core/shard/node_state.h"

#include <string.h>

struct creation {
    struct kafka_rows rows;
    const struct kafka_named *named;
    struct kafka_create_topics_response answer;
};

enum { FOLLOWS_BROKER = -1 }; /* a number that the client leaves to us */

/* ---- the question --------------------------------------------------------------------
 */

/* Partitions may be named in any order, but all from 0 on must be there. Returns
 * why the assignment is refused, or NULL. */
static const char *assign(struct kafka_call *c, const struct kafka_create_topic *q,
                          Leat__CreateTopicRequest *out)
{
    const size_t n = q->n_assignments;

    out->assignments = KAFKA_NATIVES(Leat__Replicas, leat__replicas, c, n);
    out->n_assignments = n;
    for (size_t i = 0; i < n; i++) {
        const struct kafka_create_topic_assignment *a = &q->assignments[i];
        Leat__Replicas *to;

        if (a->partition < 0 || (size_t)a->partition >= n)
            return kafka_format(c,
                                "the assignment names partition %d; its partitions must "
                                "be numbered 0 to %zu",
                                a->partition, n - 1);
        if (a->n_broker_ids == 0)
            return kafka_format(c, "the assignment has no broker for partition %d",
                                a->partition);
        to = out->assignments[a->partition];
        if (to->n_brokers > 0)
            return kafka_format(c, "the assignment names partition %d twice",
                                a->partition);
        to->brokers = a->broker_ids;
        to->n_brokers = a->n_broker_ids;
    }
    return NULL;
}

static enum status set_numbers(struct kafka_call *c, const struct kafka_create_topic *q,
                               Leat__CreateTopicRequest *out, const char **why)
{
    const bool counted =
        q->partition_count != FOLLOWS_BROKER || q->replication_factor != FOLLOWS_BROKER;

    if (q->n_assignments > 0) {
        *why = "give the numbers of partitions and replicas, or an assignment, not both";
        if (counted)
            return STATUS_INVALID_REQUEST;
        *why = assign(c, q, out);
        return *why != NULL ? STATUS_INVALID_REPLICA_ASSIGNMENT : STATUS_OK;
    }
    *why = "a topic has at least one partition";
    if (q->partition_count < 1 && q->partition_count != FOLLOWS_BROKER)
        return STATUS_INVALID_PARTITIONS;
    *why = "a partition has at least one replica";
    if (q->replication_factor < 1 && q->replication_factor != FOLLOWS_BROKER)
        return STATUS_INVALID_REPLICATION_FACTOR;
    out->partitions = kafka_positive(q->partition_count); /* we say 0 for that */
    out->replication = kafka_positive(q->replication_factor);
    return STATUS_OK;
}

/* Of a setting that is named twice the last value counts. */
static enum status set_configs(struct kafka_call *c, const struct kafka_create_topic *q,
                               Leat__CreateTopicRequest *out, const char **why)
{
    const char **names = kafka_alloc(c, q->n_configs * sizeof *names);
    const struct kafka_named *named;
    size_t count = q->n_configs;

    for (size_t i = 0; i < count; i++)
        names[i] = q->configs[count - 1 - i].name;
    named = kafka_rows_named(c, names, &count);
    out->config = KAFKA_NATIVES(Leat__ConfigEntry, leat__config_entry, c, count);
    for (; out->n_config < count; out->n_config++) {
        const struct kafka_create_topic_config *from =
            &q->configs[q->n_configs - 1 - named[out->n_config].at];
        Leat__ConfigEntry *to = out->config[out->n_config];

        if (from->value == NULL) {
            *why = kafka_format(c, "the setting '%.100s' has no value", from->name);
            return STATUS_INVALID_CONFIG;
        }
        to->key = (char *)(uintptr_t)from->name;
        to->value = (char *)(uintptr_t)from->value;
    }
    return STATUS_OK;
}

/* ---- the answer ----------------------------------------------------------------------
 */

/* What the topic's settings are now, or would be. Only the last value of each name was
 * looked at: before it anything may stand. */
static void tell_configs(struct kafka_call *c, const struct kafka_create_topic *q,
                         struct kafka_create_topic_result *out)
{
    struct topic topic = {0};
    char why[160];

    for (size_t i = 0; i < q->n_configs; i++) {
        const char *value = q->configs[i].value;
        enum topic_key key;

        if (value == NULL)
            continue;
        value = setting_trim(&c->carrier->arena, value);
        if (!topic_key_find(bytes_of(q->configs[i].name), &key) ||
            topic_config_set(&topic.config, bytes_of(q->configs[i].name), value, why))
            continue;
        if (key >= TOPIC_TEXT_FIRST)
            topic.texts[key - TOPIC_TEXT_FIRST] = (char *)(uintptr_t)value;
    }
    out->configs = KAFKA_ANSWER(create_topic_config_result, c, TOPIC_KEY_COUNT);
    for (; out->n_configs < TOPIC_KEY_COUNT; out->n_configs++) {
        const struct kafka_setting s =
            kafka_topic_setting(c, &topic, (enum topic_key)out->n_configs);

        out->configs[out->n_configs] = (struct kafka_create_topic_config_result){
            .name = s.name, .value = s.value, .source = (int8_t)s.source};
    }
}

static const struct kafka_create_topic *asked(const struct kafka_call *c, size_t row)
{
    const struct creation *creation = c->work;

    return &KAFKA_BODY(create_topics_request, c)->topics[creation->named[row].at];
}

static void on_created(struct kafka_call *c, struct kafka_ask *a)
{
    struct creation *creation = c->work;
    struct kafka_create_topic_result *out = &creation->answer.topics[a->index];

    out->error = kafka_change_error(a, &out->error_message);
    if (!out->error) {
        const Leat__CreateTopicResponse *in = KAFKA_TOLD(Leat__CreateTopicResponse, a);

        if (in->topic_id.len == UUID_BYTES)
            memcpy(out->topic_id.id, in->topic_id.data, UUID_BYTES);
        if (kafka_operations(c, ACL_TOPIC, out->name) >> ACL_DESCRIBE_CONFIGS & 1) {
            out->partition_count = in->partitions;
            out->replication_factor = (int16_t)in->replication;
            tell_configs(c, asked(c, a->index), out);
        } else {
            out->config_error = STATUS_TOPIC_AUTHORIZATION_FAILED;
        }
    }
    kafka_rows_go_on(c, &creation->rows);
}

static void create(struct kafka_call *c, size_t i)
{
    const struct kafka_create_topic *topic = asked(c, i);
    struct creation *creation = c->work;
    struct kafka_create_topic_result *out = &creation->answer.topics[i];
    Leat__CreateTopicRequest *q =
        KAFKA_NATIVE(Leat__CreateTopicRequest, leat__create_topic_request, c);
    const char *why = "the topic is named twice";
    enum status st = creation->named[i].twice ? STATUS_INVALID_REQUEST : STATUS_OK;

    if (!st && (int64_t)i >= config_number(c->node->o.config, CONFIG_TOPICS_MAX)) {
        why = "the request names more than topics.max topics";
        st = STATUS_POLICY_VIOLATION;
    }
    if (!st)
        st = set_numbers(c, topic, q, &why);
    if (!st)
        st = set_configs(c, topic, q, &why);
    if (st) {
        out->error = (int16_t)st;
        out->error_message = why;
        return;
    }
    q->name = (char *)(uintptr_t)topic->name;
    q->validate_only = KAFKA_BODY(create_topics_request, c)->validate_only;
    kafka_ask(c, RPC_CREATE_TOPIC, &q->base, on_created)->index = i;
}

KAFKA_HANDLER(create_topics)
{
    const struct kafka_create_topics_request *q = KAFKA_BODY(create_topics_request, c);
    struct creation *creation = c->work = kafka_alloc(c, sizeof *creation);
    const char **names = kafka_alloc(c, q->n_topics * sizeof *names);
    size_t count = q->n_topics;

    for (size_t i = 0; i < count; i++)
        names[i] = q->topics[i].name;
    creation->named = kafka_rows_named(c, names, &count);
    creation->answer.topics = KAFKA_ANSWER(create_topic_result, c, count);
    creation->answer.n_topics = count;
    for (size_t i = 0; i < count; i++)
        creation->answer.topics[i].name = names[creation->named[i].at];
    creation->rows =
        (struct kafka_rows){.count = count, .begin = create, .answer = &creation->answer};
    kafka_rows_go_on(c, &creation->rows);
}
