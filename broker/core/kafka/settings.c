/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/kafka/settings.h"

#include "broker/core/metadata/image_deletion.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum kind { KIND_CONFIG, KIND_ADDRESS, KIND_TOPIC, KIND_FACT };

/* A name of Kafka's and what is behind it. */
struct row {
    const char *name;
    enum kind kind;
    int key; /* enum config_key or enum topic_key */
    int64_t scale;
    struct quantity quantity; /* of a fact */
    const char *value, *text;
};

#define KEY_CONFIG(id)  CONFIG_##id
#define KEY_ADDRESS(id) CONFIG_##id
#define KEY_TOPIC(id)   TOPIC_KEY_##id

static const struct row rows[] = {
#define KAFKA_KEY(name, kind, id, scale) \
    {name, KIND_##kind, KEY_##kind(id), scale, {0}, NULL, NULL},
#define KAFKA_FACT(name, unit, value, text) \
    {name, KIND_FACT, 0, 1, {UNIT_##unit, 0, 1, NULL}, value, text},
#include "broker/core/settings/kafka_keys.def"
#undef KAFKA_KEY
#undef KAFKA_FACT
};

enum { ROWS = sizeof rows / sizeof rows[0], VALUE = 96 };

/* -1 is no limit in every unit; what is less than one of theirs is one. */
static const char *number(struct kafka_call *c, const struct quantity *q, int64_t value,
                          int64_t scale)
{
    char *text = kafka_alloc(c, VALUE);

    if (value > 0)
        value = value < scale ? 1 : value / scale;
    quantity_plain(q, value, text, VALUE);
    return text;
}

static enum kafka_source source_of(const enum config_origin *origin)
{
    switch (__atomic_load_n(origin, __ATOMIC_RELAXED)) {
    case CONFIG_FROM_DEFAULT: return KAFKA_SOURCE_DEFAULT;
    case CONFIG_FROM_FILE:
    case CONFIG_FROM_ENVIRONMENT:
    case CONFIG_FROM_FLAG: return KAFKA_SOURCE_FILE;
    case CONFIG_FROM_CLUSTER: return KAFKA_SOURCE_CLUSTER;
    case CONFIG_FROM_DYNAMIC: return KAFKA_SOURCE_DYNAMIC;
    }
    CHECK(false);
    return KAFKA_SOURCE_DEFAULT;
}

/* ---- topics --------------------------------------------------------------------------
 */

/* "log.retention.ms" for retention.ms. */
static const char *name_in_file(enum topic_key key)
{
    for (size_t i = 0; i < ROWS; i++)
        if (rows[i].kind == KIND_TOPIC && rows[i].key == (int)key && rows[i].scale == 1)
            return rows[i].name;
    return topic_key_row(key)->name;
}

struct kafka_setting kafka_topic_setting(struct kafka_call *c, const struct topic *topic,
                                         enum topic_key key)
{
    const struct topic_key_row *row = topic_key_row(key);
    const struct config *config = c->node->o.config;
    const bool own = topic != NULL && (topic->config.set >> key & 1);
    /* Below a topic is what its broker has, below that what it had before its own
     * changes.
     */
    const struct topic_config *below =
        topic != NULL ? &config->topic_defaults : &config->topics_base.config;
    const enum config_origin *origins =
        topic != NULL ? config->topic_origins : config->topics_base.origins;
    struct kafka_setting s = {.name = row->name,
                              .text = row->text,
                              .quantity = &row->quantity,
                              .below_name = name_in_file(key),
                              .below_source = source_of(&origins[key])};
    char scratch[96];

    s.source = own ? KAFKA_SOURCE_TOPIC : source_of(&config->topic_origins[key]);
    if (key >= TOPIC_TEXT_FIRST) {
        s.below_value = "";
        s.value = kafka_format(
            c, "%s", topic_setting(topic, &config->topic_defaults, key, scratch));
    } else {
        const int64_t value =
            image_topic_value(c->node->image, config, c->node->o.node_id, topic, key);

        s.below_value = number(c, &row->quantity, topic_value(NULL, below, key), 1);
        s.value = number(c, &row->quantity, value, 1);
        /* Another broker's default keeps more. */
        if (value != topic_value(topic, &config->topic_defaults, key)) {
            s.below_value = s.value;
            s.source = s.below_source = KAFKA_SOURCE_CLUSTER;
        }
    }
    return s;
}

/* ---- brokers -------------------------------------------------------------------------
 */

static const char *config_value(struct kafka_call *c, enum config_key key,
                                const struct config_value *value, int64_t scale)
{
    const char *text = __atomic_load_n(&value->text, __ATOMIC_ACQUIRE);

    if (text != NULL && config_is_secret(key, text))
        return NULL;
    return text != NULL
               ? text
               : number(c, &config_row(key)->quantity,
                        __atomic_load_n(&value->number, __ATOMIC_RELAXED), scale);
}

static struct kafka_setting own_setting(struct kafka_call *c, enum config_key key,
                                        int64_t scale)
{
    const struct config_row *row = config_row(key);
    const struct config *config = c->node->o.config;
    const struct config_value *value = &config->values[key], *base = &config->base[key];

    return (struct kafka_setting){.name = row->name,
                                  .text = row->text,
                                  .quantity = &row->quantity,
                                  .value = config_value(c, key, value, scale),
                                  .source = source_of(&value->origin),
                                  .read_only = !row->dynamic,
                                  .below_name = row->name,
                                  .below_value = config_value(c, key, base, scale),
                                  .below_source = source_of(&base->origin)};
}

static const char scheme[] = "PLAINTEXT://";
static const char between[] = ", \t";

/* "PLAINTEXT://127.0.0.1:9092,EXTERNAL://127.0.0.1:9093": there each has a name. What is
 * not set is null. */
static const char *urls(struct kafka_call *c, const char *addresses)
{
    const char *all = NULL;

    for (addresses += strspn(addresses, between); *addresses != '\0';
         addresses += strspn(addresses, between)) {
        const int len = (int)strcspn(addresses, between);
        const char *one = kafka_format(c, "%.*s", len, addresses);

        all = kafka_format(c, "%s%s%s%s", all != NULL ? all : "", all != NULL ? "," : "",
                           strstr(one, "://") != NULL ? "" : scheme, one);
        addresses += len;
    }
    return all;
}

/* And back. */
static const char *without_scheme(struct kafka_call *c, const char *urls)
{
    const char *all = "";

    for (urls += strspn(urls, between); *urls != '\0'; urls += strspn(urls, between)) {
        const int len = (int)strcspn(urls, between);
        const int skip =
            strncmp(urls, scheme, sizeof scheme - 1) == 0 ? (int)sizeof scheme - 1 : 0;

        all = kafka_format(c, "%s%s%.*s", all, all[0] != '\0' ? "," : "", len - skip,
                           urls + skip);
        urls += len;
    }
    return all;
}

static struct kafka_setting kafkas_setting(struct kafka_call *c, const struct row *row)
{
    struct kafka_setting s = {0};

    switch (row->kind) {
    case KIND_FACT:
        return (struct kafka_setting){.name = row->name,
                                      .value = row->value,
                                      .text = row->text,
                                      .quantity = &row->quantity,
                                      .source = KAFKA_SOURCE_DEFAULT,
                                      .read_only = true,
                                      .below_name = row->name,
                                      .below_value = row->value,
                                      .below_source = KAFKA_SOURCE_DEFAULT};
    case KIND_CONFIG: s = own_setting(c, (enum config_key)row->key, row->scale); break;
    case KIND_ADDRESS:
        s = own_setting(c, (enum config_key)row->key, 1);
        s.value = urls(c, s.value);
        s.below_value = urls(c, s.below_value);
        break;
    case KIND_TOPIC:
        s = kafka_topic_setting(c, NULL, (enum topic_key)row->key);
        if (row->scale >
            1) { /* changes are told once, under the name in the smallest unit */
            const struct topic_layer *started = &c->node->o.config->topics_started;

            s.value = s.below_value =
                number(c, s.quantity,
                       topic_value(NULL, &started->config, (enum topic_key)row->key),
                       row->scale);
            s.source = s.below_source = source_of(&started->origins[row->key]);
        }
        break;
    }
    s.name = s.below_name = row->name;
    s.converted = row->scale > 1;
    return s;
}

size_t kafka_broker_setting_count(void)
{
    return (size_t)CONFIG_COUNT + ROWS;
}

struct kafka_setting kafka_broker_setting(struct kafka_call *c, size_t index)
{
    return index < CONFIG_COUNT ? own_setting(c, (enum config_key)index, 1)
                                : kafkas_setting(c, &rows[index - CONFIG_COUNT]);
}

enum status kafka_broker_named(struct kafka_call *c, const char *name, const char **why)
{
    const char *own = kafka_format(c, "%d", c->node->o.node_id);

    if (strcmp(name, own) == 0)
        return STATUS_OK;
    *why = kafka_format(c, "this is broker %s: ask broker '%.32s' itself", own, name);
    return STATUS_INVALID_REQUEST;
}

/* ---- words ---------------------------------------------------------------------------
 */

/* "2" hours are "7200000" ms, also with blanks around them: they would be 2 ms else. */
static const char *scaled(struct kafka_call *c, const char *value, int64_t scale)
{
    static const struct quantity any = {UNIT_INT, INT64_MIN, INT64_MAX, NULL};
    char why[160];
    int64_t n;

    value = setting_trim(&c->carrier->arena, value);
    if (quantity_parse(&any, value, &n, why) ||
        (n > 0 && __builtin_mul_overflow(n, scale, &n)))
        return value;
    return kafka_format(c, "%" PRId64, n);
}

const char *kafka_setting_ours(struct kafka_call *c, const char *name, const char **value)
{
    for (size_t i = 0; i < ROWS; i++) {
        const struct row *row = &rows[i];

        if (row->kind == KIND_FACT || strcmp(row->name, name) != 0)
            continue;
        if (*value != NULL && row->kind == KIND_ADDRESS)
            *value = without_scheme(c, *value);
        if (*value != NULL && row->scale > 1)
            *value = scaled(c, *value, row->scale);
        return row->kind == KIND_TOPIC ? topic_key_row((enum topic_key)row->key)->name
                                       : config_row((enum config_key)row->key)->name;
    }
    return name;
}

int8_t kafka_setting_type(const struct quantity *q)
{
    enum {
        BOOLEAN = 1,
        STRING = 2,
        INT = 3,
        LONG = 5,
        DOUBLE = 6,
        LIST = 7,
        PASSWORD = 9
    };

    switch (q->unit) {
    case UNIT_BOOL: return BOOLEAN;
    case UNIT_TEXT:
    case UNIT_CHOICE: return STRING;
    case UNIT_LIST:
    case UNIT_CHOICES: return LIST;
    case UNIT_SECRET: return PASSWORD;
    case UNIT_RATIO: return DOUBLE;
    case UNIT_BYTES:
    case UNIT_DURATION:
    case UNIT_INT: return q->max <= INT32_MAX ? INT : LONG;
    }
    CHECK(false);
    return STRING;
}
