/* SPDX-License-Identifier: Apache-2.0
 *
 * DescribeConfigs: all settings of a topic, a group or this broker, set or not. Kafka's
 * tools read everything, change one and write all back, so nothing may be missing. */
#include "broker/core/kafka/settings.h"
#include "broker/core/metadata/image_groups.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"
#include "proto/base/map.h"
#include "proto/base/name.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* Nobody has reason to name more keys than there are. */
enum { KEYS_MAX = 1000 };

/* Without names all of them. */
static bool wanted(const struct kafka_describe_configs_resource *q, const char *name)
{
    for (size_t i = 0; i < q->n_keys; i++)
        if (strcmp(q->keys[i], name) == 0)
            return true;
    return q->n_keys == 0;
}

/* What the value is, then what it would be without its being set. */
static void add_synonyms(struct kafka_call *c, const struct kafka_setting *s,
                         struct kafka_described_config *out)
{
    const bool own = s->source != s->below_source;

    out->synonyms = KAFKA_ANSWER(config_synonym, c, 2);
    if (own)
        out->synonyms[out->n_synonyms++] =
            (struct kafka_config_synonym){s->name, s->value, (int8_t)s->source};
    out->synonyms[out->n_synonyms++] = (struct kafka_config_synonym){
        s->below_name, s->below_value, (int8_t)s->below_source};
}

static void add(struct kafka_call *c, const struct kafka_setting *s,
                struct kafka_describe_configs_result *to)
{
    const struct kafka_describe_configs_request *q =
        KAFKA_BODY(describe_configs_request, c);
    struct kafka_described_config *out = &to->configs[to->n_configs++];

    out->name = s->name;
    out->value = s->value;
    out->source = (int8_t)s->source;
    out->read_only = s->read_only;
    out->type = kafka_setting_type(s->quantity);
    out->is_sensitive = s->quantity->unit == UNIT_SECRET;
    if (q->include_documentation)
        out->documentation = s->text;
    if (q->include_synonyms)
        add_synonyms(c, s, out);
}

static void describe_topic(struct kafka_call *c,
                           const struct kafka_describe_configs_resource *q,
                           struct kafka_describe_configs_result *out)
{
    const struct topic *topic = image_topic(c->node->image, bytes_of(q->name));

    if (topic == NULL) {
        out->error = topic_name_is_valid(q->name) ? STATUS_UNKNOWN_TOPIC_OR_PARTITION
                                                  : STATUS_INVALID_TOPIC;
        return;
    }
    out->configs = KAFKA_ANSWER(described_config, c, TOPIC_KEY_COUNT);
    for (unsigned key = 0; key < TOPIC_KEY_COUNT; key++) {
        struct kafka_setting s;

        if (!wanted(q, topic_key_row((enum topic_key)key)->name))
            continue;
        s = kafka_topic_setting(c, topic, (enum topic_key)key);
        add(c, &s, out);
    }
}

/* Only what was altered for all brokers; that this one may have altered it for itself
 * does not matter. */
static void describe_cluster(struct kafka_call *c,
                             const struct kafka_describe_configs_resource *q,
                             struct kafka_describe_configs_result *out)
{
    const size_t count = kafka_broker_setting_count();

    out->configs = KAFKA_ANSWER(described_config, c, count);
    for (size_t i = 0; i < count; i++) {
        struct kafka_setting s = kafka_broker_setting(c, i);

        if (s.below_source != KAFKA_SOURCE_CLUSTER || s.converted || !wanted(q, s.name))
            continue;
        s.value = s.below_value;
        s.source = s.below_source;
        s.read_only = false;
        add(c, &s, out);
    }
}

static void describe_broker(struct kafka_call *c,
                            const struct kafka_describe_configs_resource *q,
                            struct kafka_describe_configs_result *out)
{
    const size_t count = kafka_broker_setting_count();

    out->error = kafka_error(kafka_broker_named(c, q->name, &out->error_message));
    if (out->error)
        return;
    out->configs = KAFKA_ANSWER(described_config, c, count);
    for (size_t i = 0; i < count; i++) {
        struct kafka_setting s = kafka_broker_setting(c, i);

        if (wanted(q, s.name))
            add(c, &s, out);
    }
}

static void describe_group(struct kafka_call *c,
                           const struct kafka_describe_configs_resource *q,
                           struct kafka_describe_configs_result *out)
{
    const struct group_config *own = image_group_config(c->node->image, q->name);

    out->configs = KAFKA_ANSWER(described_config, c, GROUP_KEY_COUNT);
    for (unsigned i = 0; i < GROUP_KEY_COUNT; i++) {
        const struct group_key_row *row = group_key_row((enum group_key)i);
        struct kafka_setting s = kafka_broker_setting(c, row->fallback);

        s.name = row->name;
        s.read_only = false;
        if (group_config_has(own, (enum group_key)i)) {
            s.below_value = s.value;
            s.below_source = s.source;
            s.value = kafka_format(c, "%lld", (long long)own->value[i]);
            s.source = KAFKA_SOURCE_GROUP;
        }
        if (wanted(q, s.name))
            add(c, &s, out);
    }
}

/* log.level, in capitals. */
static void describe_logger(struct kafka_call *c,
                            const struct kafka_describe_configs_resource *q,
                            struct kafka_describe_configs_result *out)
{
    struct kafka_setting s;
    char *level;

    out->error = kafka_error(kafka_broker_named(c, q->name, &out->error_message));
    if (out->error || !wanted(q, KAFKA_LOGGER))
        return;
    s = kafka_broker_setting(c, CONFIG_LOG_LEVEL);
    level = kafka_format(c, "%s", s.value);
    for (char *p = level; *p != '\0'; p++)
        *p = (char)toupper(*p);
    s.name = s.below_name = KAFKA_LOGGER;
    s.value = s.below_value = level;
    s.source = s.below_source = KAFKA_SOURCE_LOGGER;
    out->configs = KAFKA_ANSWER(described_config, c, 1);
    add(c, &s, out);
}

/* Groups are described whether they exist or not, so a request could name any number. */
static const char *objection(const struct kafka_call *c,
                             const struct kafka_describe_configs_resource *q, size_t at)
{
    if (q->type == KAFKA_RESOURCE_GROUP &&
        (int64_t)at >= config_number(c->node->o.config, CONFIG_GROUPS_MAX))
        return "the request names more than groups.max groups";
    if (q->n_keys > KEYS_MAX)
        return "the request names too many settings";
    if (q->name[0] == '\0' && q->type != KAFKA_RESOURCE_BROKER &&
        q->type != KAFKA_RESOURCE_TOPIC)
        return "the resource has no name";
    return NULL;
}

static int16_t refusal(struct kafka_call *c,
                       const struct kafka_describe_configs_resource *q)
{
    if (q->type == KAFKA_RESOURCE_TOPIC)
        return kafka_may(c, ACL_TOPIC, q->name);
    if (q->type == KAFKA_RESOURCE_GROUP)
        return kafka_may(c, ACL_GROUP, q->name);
    return kafka_may_cluster(c);
}

static void describe(struct kafka_call *c,
                     const struct kafka_describe_configs_resource *q, size_t at,
                     struct kafka_describe_configs_result *out)
{
    out->type = q->type;
    out->name = q->name;
    out->error_message = objection(c, q, at);
    if (out->error_message != NULL) {
        out->error = STATUS_INVALID_REQUEST;
        return;
    }
    out->error = refusal(c, q);
    if (out->error) {
        out->error_message = status_text((enum status)out->error);
        return;
    }
    switch (q->type) {
    case KAFKA_RESOURCE_TOPIC: describe_topic(c, q, out); return;
    case KAFKA_RESOURCE_LOGGER: describe_logger(c, q, out); return;
    case KAFKA_RESOURCE_METRICS: return; /* nobody has subscribed to any */
    case KAFKA_RESOURCE_GROUP: describe_group(c, q, out); return;
    case KAFKA_RESOURCE_BROKER:
        if (q->name[0] == '\0')
            describe_cluster(c, q, out);
        else
            describe_broker(c, q, out);
        return;
    }
    out->error = STATUS_INVALID_REQUEST;
    out->error_message = "unknown resource type";
}

/* Adds the keys of `more` to those of `to`; no keys mean all. `to` has room for
 * `capacity` keys of its own, or 0 while it borrows those of the request. */
static void configs_merge_keys(struct kafka_call *c,
                               struct kafka_describe_configs_resource *to,
                               size_t *capacity,
                               const struct kafka_describe_configs_resource *more)
{
    const size_t count = to->n_keys + more->n_keys;

    if (to->n_keys == 0 || more->n_keys == 0) {
        to->n_keys = 0;
        return;
    }
    if (count > *capacity) {
        *capacity = 2 * count;
        to->keys = memcpy(kafka_alloc(c, *capacity * sizeof *to->keys), to->keys,
                          to->n_keys * sizeof *to->keys);
    }
    memcpy(to->keys + to->n_keys, more->keys, more->n_keys * sizeof *to->keys);
    to->n_keys = count;
}

/* A resource that is named several times has one row, with the keys of all: a row for
 * each would be far larger than the request. */
KAFKA_HANDLER(describe_configs)
{
    const struct kafka_describe_configs_request *q =
        KAFKA_BODY(describe_configs_request, c);
    struct kafka_describe_configs_response *a =
        KAFKA_ANSWER(describe_configs_response, c, 1);
    struct merged {
        struct kafka_describe_configs_resource resource;
        size_t capacity;
    } *rows = kafka_alloc(c, q->n_resources * sizeof *rows);
    struct map by_name;

    map_init(&by_name);
    for (size_t i = 0; i < q->n_resources; i++) {
        const struct kafka_describe_configs_resource *r = &q->resources[i];
        const struct bytes name = bytes_of(kafka_format(c, "%d %s", r->type, r->name));
        struct merged *first = map_get(&by_name, name);

        if (first != NULL) {
            configs_merge_keys(c, &first->resource, &first->capacity, r);
            continue;
        }
        rows[a->n_resources].resource = *r;
        CHECK(map_put(&by_name, name, &rows[a->n_resources++])); /* as must_alloc */
    }
    map_release(&by_name);
    a->resources = KAFKA_ANSWER(describe_configs_result, c, a->n_resources);
    for (size_t i = 0; i < a->n_resources; i++)
        describe(c, &rows[i].resource, i, &a->resources[i]);
    kafka_answer(c, a);
}
