/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/settings/config.h"

#include "broker/core/settings/listener_config.h"
#include "proto/base/check.h"
#include "proto/base/conf.h"
#include "proto/base/memory.h"
#include "proto/tls/setting_value.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const disk_ios[] = {"auto", "io_uring", "posix", NULL};
static const char *const acl_modes[] = {"off", "log", "enforce", NULL};
static const char *const encryptions[] = {"off", "optional", "required", NULL};
static const char *const http_accesses[] = {"read-only", "records", "all", NULL};
static const char *const client_auths[] = {"none", "requested", "required", NULL};
static const char *const metrics_names[] = {"auto", "on", "off", NULL};
static const char *const log_formats[] = {"auto", "text", "json", NULL};
static const char *const log_levels[] = {"debug", "info", "warn", "error", NULL};

static const char *const mechanisms[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512",
                                         "OAUTHBEARER", NULL}; /* enum mechanism */

static const struct config_row rows[CONFIG_COUNT] = {
#define CONFIG(id, name, type, min, max, fallback, dynamic, text) \
    {name, {UNIT_##type, min, max, choices_of(CONFIG_##id)}, fallback, text, dynamic},
#define choices_of(key)                              \
    ((key) == CONFIG_DISK_IO         ? disk_ios      \
     : (key) == CONFIG_ACL           ? acl_modes     \
     : (key) == CONFIG_LOG_FORMAT    ? log_formats   \
     : (key) == CONFIG_LOG_LEVEL     ? log_levels    \
     : (key) == CONFIG_METRICS_NAMES ? metrics_names \
     : (key) == CONFIG_LOGIN         ? mechanisms    \
     : (key) == CONFIG_TLS           ? encryptions   \
     : (key) == CONFIG_HTTP_TLS      ? encryptions   \
     : (key) == CONFIG_HTTP_ACCESS   ? http_accesses \
     : (key) == CONFIG_CLIENT_AUTH   ? client_auths  \
                                     : NULL)
#include "broker/core/settings/config.def"
#undef CONFIG
#undef choices_of
};

static const char *const origin_names[] = {
    [CONFIG_FROM_DEFAULT] = "default",         [CONFIG_FROM_FILE] = "file",
    [CONFIG_FROM_ENVIRONMENT] = "environment", [CONFIG_FROM_FLAG] = "flag",
    [CONFIG_FROM_CLUSTER] = "cluster",         [CONFIG_FROM_DYNAMIC] = "dynamic",
};

const struct config_row *config_row(enum config_key key)
{
    return &rows[key];
}

const char *config_origin_name(enum config_origin origin)
{
    return origin_names[origin];
}

bool config_find(struct bytes name, enum config_key *out)
{
    for (unsigned i = 0; i < CONFIG_COUNT; i++) {
        if (bytes_equal(name, bytes_of(rows[i].name))) {
            *out = (enum config_key)i;
            return true;
        }
    }
    return false;
}

static bool is_text(enum config_key key)
{
    return unit_is_text(rows[key].quantity.unit);
}

static enum status parse_value(enum config_key key, const char *text,
                               struct config_value *out, char why[static 160])
{
    char reason[160];
    enum status st;

    if (is_text(key)) {
        out->text = text;
        return STATUS_OK;
    }
    st = quantity_parse(&rows[key].quantity, text, &out->number, reason);
    if (st)
        snprintf(why, 160, "%s: %.120s", rows[key].name, reason);
    return st;
}

/* Somebody may be reading any text that ever counted, so none is freed. They are as few
 * as administrators have new ideas; what is set to and fro takes no more memory. */
static const char *keep(struct config *c, const char *text)
{
    for (size_t i = 0; i < c->text_count; i++)
        if (strcmp(c->texts[i], text) == 0)
            return c->texts[i];
    c->texts = must_realloc(c->texts, (c->text_count + 1) * sizeof *c->texts);
    c->texts[c->text_count] = must_text(text);
    return c->texts[c->text_count++];
}

/* Other shards may be reading it. */
static void put(struct config *c, struct config_value *to,
                const struct config_value *from)
{
    const char *text = from->text != NULL ? keep(c, from->text) : NULL;

    __atomic_store_n(&to->text, text, __ATOMIC_RELEASE);
    __atomic_store_n(&to->origin, from->origin, __ATOMIC_RELAXED);
    __atomic_store_n(&to->number, from->number, __ATOMIC_RELAXED);
}

void config_init(struct config *c)
{
    char why[160];

    *c = (struct config){.topic_defaults = topic_config_fallback(),
                         .topics_base = {.config = topic_config_fallback()},
                         .topics_started = {.config = topic_config_fallback()}};
    for (unsigned i = 0; i < CONFIG_COUNT; i++) {
        CHECK(!parse_value((enum config_key)i, rows[i].fallback, &c->base[i], why));
        c->base[i].text = c->base[i].text != NULL ? keep(c, c->base[i].text) : NULL;
        put(c, &c->values[i], &c->base[i]);
        put(c, &c->started[i], &c->base[i]);
    }
}

void config_release(struct config *c)
{
    while (c->text_count > 0)
        free(c->texts[--c->text_count]);
    free(c->texts);
    free(c->own);
    *c = (struct config){0};
}

void config_copy(struct config *to, const struct config *from)
{
    for (unsigned i = 0; i < CONFIG_COUNT; i++) {
        put(to, &to->values[i], &from->values[i]);
        put(to, &to->base[i], &from->base[i]);
        put(to, &to->started[i], &from->started[i]);
    }
    to->topic_defaults = from->topic_defaults;
    to->topics_base = from->topics_base;
    to->topics_started = from->topics_started;
    memcpy(to->topic_origins, from->topic_origins, sizeof to->topic_origins);
    to->own = must_realloc(to->own, from->own_count * sizeof *to->own + 1);
    to->own_count = from->own_count;
    for (size_t i = 0; i < from->own_count; i++)
        to->own[i] = from->own[i];
}

/* What Kafka calls `key` has another name here; NULL: none that we know of. `scale`: how
 * many of ours make one of theirs. */
static const char *name_of_kafka_key(struct bytes key, int64_t *scale)
{
#define name_CONFIG(id)  rows[CONFIG_##id].name
#define name_ADDRESS(id) rows[CONFIG_##id].name
#define name_TOPIC(id)   topic_key_row(TOPIC_KEY_##id)->name
#define KAFKA_KEY(name, kind, id, ours)     \
    if (bytes_equal(key, bytes_of(name))) { \
        *scale = ours;                      \
        return name_##kind(id);             \
    }
#define KAFKA_FACT(name, unit, value, text)
#include "broker/core/settings/kafka_keys.def"
#undef KAFKA_KEY
#undef KAFKA_FACT
#undef name_CONFIG
#undef name_ADDRESS
#undef name_TOPIC
    return NULL;
}

const char *config_nearest(struct bytes key, const char **hint)
{
    int64_t scale = 1;
    const char *nearest = name_of_kafka_key(key, &scale);
    unsigned best = (unsigned)key.len / 3 + 2;

    *hint = scale > 1 ? " with a unit (168h)" : "";
    if (nearest != NULL)
        return nearest;
    for (unsigned i = 0; i < (unsigned)CONFIG_COUNT + TOPIC_KEY_COUNT; i++) {
        const char *name = i < CONFIG_COUNT
                               ? rows[i].name
                               : topic_key_row((enum topic_key)(i - CONFIG_COUNT))->name;
        unsigned distance = edit_distance(key, bytes_of(name));

        if (distance < best) {
            best = distance;
            nearest = name;
        }
    }
    return nearest;
}

static enum status unknown_key(struct bytes key, char why[static 160])
{
    const char *hint, *nearest = config_nearest(key, &hint);

    snprintf(why, 160, "unknown setting '%.*s'%s%s%s%s%s",
             (int)(key.len < 48 ? key.len : 48), (const char *)key.data,
             nearest ? "; did you mean '" : "", nearest ? nearest : "",
             nearest ? "'" : "", hint, nearest ? "?" : "");
    return STATUS_INVALID_CONFIG;
}

static enum status not_dynamic(const char *name, char why[static 160])
{
    snprintf(why, 160,
             "%s cannot change while the broker runs: set it in the file and restart",
             name);
    return STATUS_INVALID_CONFIG;
}

static enum status not_common(const char *name, char why[static 160])
{
    snprintf(why, 160, "%s differs per broker: set it on one broker at a time", name);
    return STATUS_INVALID_CONFIG;
}

/* Other shards may be reading any of them. */
static void store(struct topic_config *to, enum config_origin *origins,
                  enum topic_key key, int64_t value, enum config_origin origin)
{
    __atomic_store_n(&to->value[key], value, __ATOMIC_RELAXED);
    __atomic_store_n(&origins[key], origin, __ATOMIC_RELAXED);
}

static void put_topic_default(struct config *c, enum topic_key key, int64_t value,
                              enum config_origin origin)
{
    store(&c->topic_defaults, c->topic_origins, key, value, origin);
}

static void put_layer(struct topic_layer *to, enum topic_key key, int64_t value,
                      enum config_origin origin)
{
    if (origin >= to->origins[key])
        store(&to->config, to->origins, key, value, origin);
}

/* A topic key among the broker's settings is the default of all topics. */
static enum status set_topic_default(struct config *c, enum topic_key key,
                                     const char *value, enum config_origin origin,
                                     char why[static 160])
{
    struct topic_config changed = c->topic_defaults;
    const char *name = topic_key_row(key)->name;
    enum status st;

    if (topic_key_row(key)->quantity.unit == UNIT_LIST && value[0] != '\0') {
        snprintf(why, 160, "%s names replicas: it can be set on a topic only", name);
        return STATUS_INVALID_CONFIG;
    }
    st = topic_config_set(&changed, bytes_of(name), value, why);
    if (st)
        return st;
    if (origin < CONFIG_FROM_CLUSTER)
        put_layer(&c->topics_started, key, changed.value[key], origin);
    if (origin != CONFIG_FROM_DYNAMIC)
        put_layer(&c->topics_base, key, changed.value[key], origin);
    if (origin >= c->topic_origins[key])
        put_topic_default(c, key, changed.value[key], origin);
    return STATUS_OK;
}

enum status config_set(struct config *c, struct bytes key, const char *value,
                       enum config_origin origin, char why[static 160])
{
    struct config_value parsed = {.origin = origin};
    enum config_key k;
    enum topic_key topic_key;
    enum status st;

    if (topic_key_find(key, &topic_key))
        return set_topic_default(c, topic_key, value, origin, why);
    if (listener_key_is(key))
        return listener_config_set(c, key, value, origin, why);
    if (!config_find(key, &k))
        return unknown_key(key, why);
    if (origin >= CONFIG_FROM_CLUSTER && !rows[k].dynamic)
        return not_dynamic(rows[k].name, why);
    if (origin == CONFIG_FROM_CLUSTER && k == CONFIG_ADVERTISE)
        return not_common(rows[k].name, why);
    st = parse_value(k, value, &parsed, why);
    if (st)
        return st;
    if (origin < CONFIG_FROM_CLUSTER && origin >= c->started[k].origin)
        put(c, &c->started[k], &parsed);
    if (origin != CONFIG_FROM_DYNAMIC && origin >= c->base[k].origin)
        put(c, &c->base[k], &parsed);
    if (origin >= c->values[k].origin)
        put(c, &c->values[k], &parsed);
    return STATUS_OK;
}

enum status config_unset_dynamic(struct config *c, struct bytes key, char why[static 160])
{
    enum config_key k;
    enum topic_key topic_key;

    if (topic_key_find(key, &topic_key)) {
        put_topic_default(c, topic_key, c->topics_base.config.value[topic_key],
                          c->topics_base.origins[topic_key]);
        return STATUS_OK;
    }
    if (!config_find(key, &k))
        return unknown_key(key, why);
    if (!rows[k].dynamic)
        return not_dynamic(rows[k].name, why);
    put(c, &c->values[k], &c->base[k]);
    return STATUS_OK;
}

static bool is_named(const char *key, const struct setting *settings, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(settings[i].key, key) == 0)
            return true;
    return false;
}

/* The others go back first. */
void config_follow_cluster(struct config *c, const struct setting *settings, size_t count)
{
    char why[160];

    for (unsigned i = 0; i < CONFIG_COUNT; i++) {
        if (c->base[i].origin != CONFIG_FROM_CLUSTER ||
            is_named(rows[i].name, settings, count))
            continue;
        if (c->values[i].origin == CONFIG_FROM_CLUSTER)
            put(c, &c->values[i], &c->started[i]);
        put(c, &c->base[i], &c->started[i]);
    }
    for (unsigned i = 0; i < TOPIC_KEY_COUNT; i++) {
        const struct topic_layer *started = &c->topics_started;

        if (c->topics_base.origins[i] != CONFIG_FROM_CLUSTER ||
            is_named(topic_key_row((enum topic_key)i)->name, settings, count))
            continue;
        if (c->topic_origins[i] == CONFIG_FROM_CLUSTER)
            put_topic_default(c, (enum topic_key)i, started->config.value[i],
                              started->origins[i]);
        store(&c->topics_base.config, c->topics_base.origins, (enum topic_key)i,
              started->config.value[i], started->origins[i]);
    }
    for (size_t i = 0; i < count; i++)
        (void)!config_set(c, bytes_of(settings[i].key), settings[i].value,
                          CONFIG_FROM_CLUSTER, why);
}

enum status config_parse(struct config *c, struct bytes text, enum config_origin origin,
                         char why[static 160])
{
    struct conf file = conf_of(text);
    enum status st = STATUS_OK;
    enum conf_kind kind;

    while (!st && (kind = conf_next(&file)) != CONF_END) {
        char reason[160];

        if (kind == CONF_SETTING) {
            char *value = strndup((const char *)file.value.data, file.value.len);

            CHECK(value != NULL);
            st = config_set(c, file.name, value, origin, reason);
            free(value);
        } else {
            snprintf(reason, sizeof reason, "%s",
                     kind == CONF_WRONG ? file.why : "not of the form 'key = value'");
            st = STATUS_INVALID_CONFIG;
        }
        if (st)
            snprintf(why, 160, "line %u: %.140s", file.line, reason);
    }
    return st;
}

int64_t config_number(const struct config *c, enum config_key key)
{
    return __atomic_load_n(&c->values[key].number, __ATOMIC_RELAXED);
}

int64_t config_fallback_number(const struct config *c, enum config_key key,
                               enum config_origin origin)
{
    const struct config_value *layer =
        origin == CONFIG_FROM_DYNAMIC ? c->base : c->started;

    CHECK(origin == CONFIG_FROM_DYNAMIC || origin == CONFIG_FROM_CLUSTER);
    return __atomic_load_n(&layer[key].number, __ATOMIC_RELAXED);
}

bool config_governs_acls(const char *name)
{
    return strcmp(name, rows[CONFIG_ACL].name) == 0 ||
           strcmp(name, rows[CONFIG_ACL_OPEN].name) == 0;
}

const char *config_text(const struct config *c, enum config_key key)
{
    CHECK(is_text(key));
    return __atomic_load_n(&c->values[key].text, __ATOMIC_ACQUIRE);
}

bool config_is_secret(enum config_key key, const char *text)
{
    const bool may_be_pem = key == CONFIG_SSL_CHAIN || key == CONFIG_SSL_TRUST ||
                            key == CONFIG_SSL_CRL || key == CONFIG_TOKEN_KEYS_CA;

    return rows[key].quantity.unit == UNIT_SECRET ||
           (may_be_pem && tls_value_may_hold_key(text));
}

void config_format(const struct config *c, enum config_key key, char *out, size_t size)
{
    const bool is_secret = is_text(key) && config_is_secret(key, config_text(c, key));

    if (is_text(key))
        snprintf(out, size, "%s",
                 is_secret && config_text(c, key)[0] != '\0' ? CONFIG_HIDDEN
                                                             : config_text(c, key));
    else
        quantity_format(&rows[key].quantity, config_number(c, key), out, size);
}
