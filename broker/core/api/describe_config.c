/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/api/api.h"
#include "broker/core/metadata/image_deletion.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/listener_config.h"
#include "broker/core/settings/topic_config.h"

#include <string.h>

enum { VALUE_MAX = 1200 };

static bool wanted(const Leat__DescribeConfigRequest *q, const char *key)
{
    for (size_t i = 0; i < q->n_keys; i++)
        if (strcmp(q->keys[i], key) == 0)
            return true;
    return q->n_keys == 0;
}

static bool describe_quantity(struct request *r, const struct quantity *q,
                              Leat__ConfigInfo *out)
{
    char range[VALUE_MAX];

    quantity_range(q, range, sizeof range);
    out->type = answer_constant(unit_name(q->unit));
    out->range = answer_text(r, range);
    return out->range != NULL;
}

static bool add_broker_key(const struct node *n, struct request *r, enum config_key key,
                           Leat__ConfigInfo *out)
{
    const struct config_row *row = config_row(key);
    char value[VALUE_MAX];

    config_format(n->o.config, key, value, sizeof value);
    out->key = answer_constant(row->name);
    out->value = answer_text(r, value);
    out->default_value = answer_constant(row->fallback);
    out->origin = answer_constant(config_origin_name(n->o.config->values[key].origin));
    out->text = answer_constant(row->text);
    out->dynamic = row->dynamic;
    return out->value != NULL && describe_quantity(r, &row->quantity, out);
}

/* What a single listener has for itself. */
static bool add_listener_key(struct request *r, const struct listener_value *v,
                             Leat__ConfigInfo *out)
{
    const struct config_row *row = config_row(v->key);
    char value[VALUE_MAX];

    listener_config_format(v, value, sizeof value);
    out->key = answer_text(r, v->name);
    out->value = answer_text(r, value);
    out->default_value = answer_constant(row->fallback);
    out->origin = answer_constant(config_origin_name(v->origin));
    out->text = answer_constant(row->text);
    return out->key != NULL && out->value != NULL &&
           describe_quantity(r, &row->quantity, out);
}

static bool add_listener_keys(const struct node *n, struct request *r,
                              Leat__DescribeConfigResponse *a)
{
    const Leat__DescribeConfigRequest *q = REQUEST_AS(Leat__DescribeConfigRequest, r);
    const struct config *c = n->o.config;

    for (size_t i = 0; i < c->own_count; i++)
        if (wanted(q, c->own[i].name) &&
            !add_listener_key(r, &c->own[i], a->entries[a->n_entries++]))
            return false;
    return true;
}

static bool add_topic_key(const struct node *n, struct request *r,
                          const struct topic *topic, enum topic_key key,
                          Leat__ConfigInfo *out)
{
    const struct topic_key_row *row = topic_key_row(key);
    const struct config *c = n->o.config;
    const bool own = topic != NULL && (topic->config.set >> key & 1);
    char value[96], fallback[96];

    out->key = answer_constant(row->name);
    if (key < TOPIC_TEXT_FIRST)
        topic_config_format(key, image_topic_value(n->image, c, n->o.node_id, topic, key),
                            value, sizeof value);
    out->value = answer_text(
        r, key < TOPIC_TEXT_FIRST ? value
                                  : topic_setting(topic, &c->topic_defaults, key, value));
    out->default_value =
        answer_text(r, topic_setting(NULL, &c->topic_defaults, key, fallback));
    out->origin =
        answer_constant(own ? "topic" : config_origin_name(c->topic_origins[key]));
    /* The topic holds a copy of the default, or 1 where it has none (min_in_sync.h). */
    if (topic != NULL && key == TOPIC_KEY_MIN_INSYNC_REPLICAS) {
        if (own && topic->min_in_sync_origin == MIN_IN_SYNC_FROM_CLUSTER)
            out->origin = answer_constant(config_origin_name(CONFIG_FROM_CLUSTER));
        else if (!own && c->topic_defaults.value[key] != 1)
            out->origin = answer_constant(config_origin_name(CONFIG_FROM_DEFAULT));
    }
    out->text = answer_constant(row->text);
    out->dynamic = true;
    return out->value != NULL && out->default_value != NULL &&
           describe_quantity(r, &row->quantity, out);
}

static bool add_keys(struct node *n, struct request *r, const struct topic *topic,
                     Leat__DescribeConfigResponse *a)
{
    const Leat__DescribeConfigRequest *q = REQUEST_AS(Leat__DescribeConfigRequest, r);
    const bool broker = q->resource == LEAT__DESCRIBE_CONFIG_REQUEST__RESOURCE__BROKER;
    const unsigned count = broker ? (unsigned)CONFIG_COUNT : (unsigned)TOPIC_KEY_COUNT;
    const size_t own = broker ? n->o.config->own_count : 0;

    a->entries = ANSWER_ARRAY(Leat__ConfigInfo, leat__config_info, r, count + own);
    if (a->entries == NULL)
        return false;
    for (unsigned i = 0; i < count; i++) {
        const char *name = broker ? config_row((enum config_key)i)->name
                                  : topic_key_row((enum topic_key)i)->name;
        Leat__ConfigInfo *out = a->entries[a->n_entries];

        if (!wanted(q, name))
            continue;
        if (!(broker ? add_broker_key(n, r, (enum config_key)i, out)
                     : add_topic_key(n, r, topic, (enum topic_key)i, out)))
            return false;
        a->n_entries++;
    }
    return !broker || add_listener_keys(n, r, a);
}

static bool is_of_listener(const struct config *c, const char *name)
{
    for (size_t i = 0; i < c->own_count; i++)
        if (strcmp(c->own[i].name, name) == 0)
            return true;
    return false;
}

/* Asking for a key that does not exist is a mistake worth telling. */
static const char *unknown_key(const struct node *n, const Leat__DescribeConfigRequest *q)
{
    const bool broker = q->resource == LEAT__DESCRIBE_CONFIG_REQUEST__RESOURCE__BROKER;
    enum config_key config_key;
    enum topic_key topic_key;

    for (size_t i = 0; i < q->n_keys; i++) {
        struct bytes name = bytes_of(q->keys[i]);

        if (broker && is_of_listener(n->o.config, q->keys[i]))
            continue;
        if (broker ? !config_find(name, &config_key) : !topic_key_find(name, &topic_key))
            return q->keys[i];
    }
    return NULL;
}

void handle_describe_config(struct node *n, struct request *r)
{
    const Leat__DescribeConfigRequest *q = REQUEST_AS(Leat__DescribeConfigRequest, r);
    Leat__DescribeConfigResponse *a =
        ANSWER_NEW(Leat__DescribeConfigResponse, leat__describe_config_response, r);
    struct topic *topic = NULL;

    if (q->resource == LEAT__DESCRIBE_CONFIG_REQUEST__RESOURCE__TOPIC &&
        image_find(n->image, bytes_of(q->name), (struct bytes){0}, &topic))
        request_refuse(r, STATUS_UNKNOWN_TOPIC_OR_PARTITION, "there is no topic '%.64s'",
                       q->name);
    else if (q->resource > LEAT__DESCRIBE_CONFIG_REQUEST__RESOURCE__TOPIC_OPTIONS)
        request_refuse(r, STATUS_INVALID_REQUEST, "unknown resource type");
    else if (unknown_key(n, q) != NULL)
        request_refuse(r, STATUS_INVALID_CONFIG, "unknown setting '%.48s'",
                       unknown_key(n, q));
    else if (a == NULL || !add_keys(n, r, topic, a))
        request_refuse_memory(r);
    else
        request_answer(r, &a->base);
}
