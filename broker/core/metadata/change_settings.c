/* SPDX-License-Identifier: Apache-2.0
 *
 * A request's wishes for a topic's settings become records; what they amount to is judged
 * at the end, when all of them are known. */
#include "broker/core/metadata/change_inner.h"

#include "broker/core/metadata/min_in_sync.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct settings settings_of(const struct image *image, const struct topic *topic,
                            const struct change_rules *rules, struct uuid id)
{
    struct settings s = {.topic = topic, .rules = rules, .level = image->level, .id = id};

    s.cluster_min_in_sync = min_in_sync_of_cluster(image);
    if (topic != NULL)
        s.config = topic->config;
    return s;
}

static bool is_set(const struct topic *topic, enum topic_key k)
{
    return topic != NULL && topic->config.set >> k & 1;
}

/* Kafka's tools write everything back that they have read: what holds anyway need not be
 * written down, so it never waits for a level. */
static enum status await_level(struct change *c, struct settings *s, enum topic_key k,
                               const char **value)
{
    if (*value == NULL || level_of_topic_setting(k, s->config.value[k]) <= s->level)
        return STATUS_OK;
    if (s->config.value[k] != s->rules->topic_defaults->value[k])
        return change_refuse(c, STATUS_INVALID_CONFIG,
                             "%s can be '%.32s' once " LEVEL_WAY, topic_key_row(k)->name,
                             *value);
    *value = NULL;
    s->config.set &= ~(UINT64_C(1) << k);
    return STATUS_OK;
}

static enum status put(struct change *c, struct settings *s, const char *key,
                       const char *value)
{
    char why[160];
    enum topic_key k;
    enum status st;

    if (value != NULL)
        value = setting_trim(c->arena, value);
    st = topic_config_set(&s->config, bytes_of(key), value, why);
    if (st)
        return change_refuse(c, st, "%s", why);
    CHECK(topic_key_find(bytes_of(key), &k));
    if (s->touched >> k & 1)
        return change_refuse(c, STATUS_INVALID_CONFIG, "%s is named twice", key);
    s->touched |= UINT64_C(1) << k;
    st = await_level(c, s, k, &value);
    if (!st && value != NULL) {
        value = quantity_portable(c->arena, &topic_key_row(k)->quantity, value);
        c->failed |= value == NULL;
    }
    if (!st && (value != NULL || is_set(s->topic, k)))
        change_topic_setting(c, s->id, key, value);
    return st;
}

enum status settings_set(struct change *c, struct settings *s, size_t count,
                         Leat__ConfigEntry *const *set)
{
    enum status st = STATUS_OK;

    for (size_t i = 0; i < count && !st; i++)
        st = put(c, s, set[i]->key, set[i]->value);
    return st;
}

enum status settings_unset(struct change *c, struct settings *s, size_t count,
                           char *const *keys)
{
    enum status st = STATUS_OK;

    for (size_t i = 0; i < count && !st; i++)
        st = put(c, s, keys[i], NULL);
    return st;
}

enum status settings_replace(struct change *c, struct settings *s)
{
    enum status st = STATUS_OK;

    for (unsigned key = 0; key < TOPIC_KEY_COUNT && !st; key++)
        if (s->config.set & ~s->touched & UINT64_C(1) << key)
            st = put(c, s, topic_key_row(key)->name, NULL);
    return st;
}

/* ---- lists ---------------------------------------------------------------------------
 */

/* The first item off the front of a comma-separated list; false at its end. */
static bool take_item(const char **at, struct bytes *item)
{
    size_t len;

    *at += strspn(*at, ", ");
    len = strcspn(*at, ",");
    *item = (struct bytes){(const uint8_t *)*at, len};
    *at += len;
    while (item->len > 0 && item->data[item->len - 1] == ' ')
        item->len--;
    return item->len > 0;
}

static bool has_item(const char *list, struct bytes wanted)
{
    struct bytes item;

    while (take_item(&list, &item))
        if (bytes_equal(item, wanted))
            return true;
    return false;
}

/* Append the items of `from` that are not in `but`. */
static void add_items(struct writer *w, const char *from, const char *but)
{
    struct bytes item;

    while (take_item(&from, &item)) {
        if (has_item(but, item))
            continue;
        write_text(w, w->len > 0 ? "," : "");
        write_bytes(w, item.data, item.len);
    }
}

static enum status edit(struct change *c, struct settings *s, const char *key,
                        const char *items, bool into)
{
    char scratch[96], *text;
    struct writer w;
    const char *now;
    enum topic_key k;
    size_t room;

    if (!topic_key_find(bytes_of(key), &k))
        return put(c, s, key, items); /* which says so */
    if (topic_key_row(k)->quantity.unit != UNIT_LIST &&
        topic_key_row(k)->quantity.unit != UNIT_CHOICES)
        return change_refuse(
            c, STATUS_INVALID_CONFIG,
            "%s is not a list: it can be set, but not appended to or subtracted from",
            key);
    now = topic_setting(s->topic, s->rules->topic_defaults, k, scratch);
    room = strlen(now) + strlen(items) + 2;
    text = arena_alloc(c->arena, room);
    if (text == NULL) {
        c->failed = true;
        return STATUS_OK; /* it is said at the end */
    }
    w = writer_fixed(text, room - 1);
    add_items(&w, now, into ? "" : items);
    if (into)
        add_items(&w, items, now);
    text[w.len] = '\0';
    return put(c, s, key, text);
}

enum status settings_edit(struct change *c, struct settings *s, size_t count,
                          Leat__ConfigEntry *const *items, bool into)
{
    enum status st = STATUS_OK;

    for (size_t i = 0; i < count && !st; i++)
        st = edit(c, s, items[i]->key, items[i]->value, into);
    return st;
}

/* ---- all together --------------------------------------------------------------------
 */

static int64_t get(const struct settings *s, enum topic_key key)
{
    return topic_config_get(&s->config, s->rules->topic_defaults, key);
}

/* What was so before may stay so, whatever else is changed. */
static bool is_asked(const struct settings *s, enum topic_key key)
{
    return s->topic == NULL || s->touched >> key & 1;
}

static enum status check_lags(struct change *c, const struct settings *s)
{
    if ((!is_asked(s, TOPIC_KEY_MIN_COMPACTION_LAG_MS) &&
         !is_asked(s, TOPIC_KEY_MAX_COMPACTION_LAG_MS)) ||
        get(s, TOPIC_KEY_MIN_COMPACTION_LAG_MS) <=
            get(s, TOPIC_KEY_MAX_COMPACTION_LAG_MS))
        return STATUS_OK;
    return change_refuse(c, STATUS_INVALID_CONFIG,
                         "min.compaction.lag.ms is above max.compaction.lag.ms");
}

/* It would be above the number of replicas: then acks=all could never be. One that the
 * topic has already, or has from all topics' default, is no wish for this topic, and no
 * more than its replicas count (partition_min_in_sync). */
static bool is_impossible(const struct settings *s, int64_t wanted, int32_t replication)
{
    const enum topic_key key = TOPIC_KEY_MIN_INSYNC_REPLICAS;

    return wanted > replication && s->config.set >> key & 1 &&
           !(is_set(s->topic, key) && s->topic->config.value[key] == wanted);
}

/* Leader and controller must mean the same and read it from the topic alone, where unset
 * is 1 (partition_min_in_sync): so a default is written down (min_in_sync.h). */
static enum status follow_in_sync(struct change *c, const struct settings *s,
                                  int32_t replication)
{
    const enum topic_key key = TOPIC_KEY_MIN_INSYNC_REPLICAS;
    int64_t wanted = get(s, key), before = 1;

    if (is_impossible(s, wanted, replication))
        return change_refuse(c, STATUS_INVALID_CONFIG,
                             "min.insync.replicas is %" PRId64
                             " but the topic has %d replicas; set at most that",
                             wanted, replication);
    if (!(s->config.set >> key & 1)) {
        const struct min_in_sync copy =
            min_in_sync_default(s->cluster_min_in_sync, (int32_t)wanted);

        if (copy.value > 0) {
            change_min_in_sync(c, s->id, copy.value, copy.origin);
            wanted = copy.value;
        }
    }
    if (s->topic == NULL)
        return STATUS_OK;
    if (is_set(s->topic, key))
        before = s->topic->config.value[key];
    if (wanted != before)
        min_in_sync_renew_partitions(c, s->topic, (size_t)wanted);
    return STATUS_OK;
}

enum status settings_finish(struct change *c, const struct settings *s,
                            int32_t replication)
{
    enum status st = check_lags(c, s);

    if (!st && is_asked(s, TOPIC_KEY_MIN_INSYNC_REPLICAS))
        st = follow_in_sync(c, s, replication);
    return st;
}
