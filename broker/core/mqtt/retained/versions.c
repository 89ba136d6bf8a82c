/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/retained/versions.h"

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdio.h>
#include <stdlib.h>

THRESHOLD(VERSIONS_MAX, 32 * 1024, 256); /* names */

enum {
    ADMISSION_MS = 10000,        /* others wait so long for a message to be stored */
    REMOVAL_MS = 10 * 60 * 1000, /* a removal is remembered, unless there are many */
    LOGGED_ID_BYTES = 48,
};

struct name_state {
    struct siphash name;

    struct retained_version version;
    uint64_t number; /* of its change; 0: there is no version */
    int64_t kept_until_ms;

    /* The latest admission. */
    struct mqtt_origin origin;
    bool is_will;
    uint32_t unread; /* of its records */
    int64_t awaited_until_ms;
    char client_id[LOGGED_ID_BYTES];
};

static struct bytes versions_key(const struct siphash *name)
{
    return (struct bytes){(const uint8_t *)name, sizeof *name};
}

static struct name_state *versions_find(const struct mqtt_versions *all,
                                        struct bytes name)
{
    const struct siphash hash = siphash(0, 0, name);

    return map_get(&all->by_name, versions_key(&hash));
}

/* NULL if there are too many. */
static struct name_state *versions_add(struct mqtt_versions *all, struct bytes name)
{
    struct name_state *s = versions_find(all, name);

    if (s != NULL || all->by_name.count >= VERSIONS_MAX)
        return s;
    s = must_zalloc(sizeof *s);
    s->name = siphash(0, 0, name);
    CHECK(map_put(&all->by_name, versions_key(&s->name), s));
    return s;
}

/* NULL if there is none. */
static const struct retained_version *versions_latest(const struct mqtt_versions *all,
                                                      const struct mqtt_retained_topic *t,
                                                      struct bytes name)
{
    const struct name_state *s = versions_find(all, name);
    const struct mqtt_retained *m;

    if (s != NULL && s->number > 0)
        return &s->version;
    m = mqtt_retained_find(t, name);
    return m != NULL ? &m->version : NULL;
}

/* A session keeps its producer id until its will is stored. */
static uint32_t versions_producer_hash(int64_t producer_id)
{
    uint8_t id[8];

    store_u64(id, (uint64_t)producer_id);
    return crc32c(0, id, sizeof id);
}

/* A time in the future is from a wrong clock, and proves nothing. */
static bool origin_outdates_will(const struct mqtt_origin *origin,
                                 const struct mqtt_origin *will, int64_t will_age_ms,
                                 int64_t wall_ms)
{
    return origin->producer_hash != will->producer_hash && origin->admitted_ms > 0 &&
           origin->admitted_ms <= wall_ms &&
           wall_ms - origin->admitted_ms < will_age_ms && !PLANT(100);
}

static bool admission_is_awaited(const struct name_state *s, int64_t now_ms)
{
    return s != NULL && s->unread > 0 && now_ms < s->awaited_until_ms;
}

static void versions_check_will(const struct mqtt_versions *all,
                                const struct mqtt_retained_topic *t,
                                const Leat__MqttRetainedRequest *q,
                                const struct mqtt_origin *will, struct instant now,
                                Leat__MqttRetainedResponse *a)
{
    const struct bytes name = mqtt_bytes(q->will_name);
    const struct retained_version *latest = versions_latest(all, t, name);
    const struct name_state *s = versions_find(all, name);

    a->is_will_outdated = latest != NULL && origin_outdates_will(&latest->origin, will,
                                                                 q->age_ms, now.wall_ms);
    a->must_wait = !a->is_will_outdated && admission_is_awaited(s, now.mono_ms) &&
                   origin_outdates_will(&s->origin, will, q->age_ms, now.wall_ms);
}

void mqtt_versions_admit(struct mqtt_versions *all, const struct mqtt_retained_topic *t,
                         const Leat__MqttRetainedRequest *q, struct instant now,
                         Leat__MqttRetainedResponse *a)
{
    const bool is_will = q->will_name.len > 0;
    const struct mqtt_origin origin = {
        .admitted_ms = is_will || q->is_bridge ? 0 : now.wall_ms - q->age_ms,
        .producer_hash = versions_producer_hash(q->producer_id),
        .client_hash = q->client_hash};
    struct name_state *s;

    if (is_will)
        versions_check_will(all, t, q, &origin, now, a);
    for (size_t i = 0; !is_will && i < q->n_names; i++) {
        s = versions_find(all, mqtt_bytes(q->names[i]));
        a->must_wait |= admission_is_awaited(s, now.mono_ms) && s->is_will &&
                        s->origin.producer_hash != origin.producer_hash;
    }
    for (size_t i = 0; !a->must_wait && !a->is_will_outdated && i < q->n_names; i++) {
        if ((s = versions_add(all, mqtt_bytes(q->names[i]))) == NULL)
            continue;
        s->unread = s->origin.producer_hash == origin.producer_hash ? s->unread + 1 : 1;
        s->origin = origin;
        s->is_will = is_will;
        s->awaited_until_ms = now.mono_ms + ADMISSION_MS;
        (void)snprintf(s->client_id, sizeof s->client_id, "%s", q->client_id);
    }
}

struct retained_version mqtt_versions_identify(struct mqtt_versions *all,
                                               const struct mqtt_retained_topic *t,
                                               int32_t partition, const struct batch *b,
                                               const struct record *r, struct instant now,
                                               const char **client_id)
{
    struct name_state *s = versions_find(all, r->key);
    const struct retained_version *replaced;
    struct retained_version v = {
        .partition = partition,
        .offset = r->offset,
        .timestamp_ms = r->timestamp < now.wall_ms ? r->timestamp : now.wall_ms,
        .origin.producer_hash = versions_producer_hash(b->producer_id)};

    *client_id = NULL;
    if (s != NULL && s->unread > 0 && s->origin.producer_hash == v.origin.producer_hash) {
        s->unread--;
        v.origin = s->origin;
        *client_id = s->client_id;
    } else if (!mqtt_record_is_will(r)) {
        v.origin.admitted_ms = v.timestamp_ms;
    }
    replaced = versions_latest(all, t, r->key);
    if (replaced != NULL && replaced->origin.admitted_ms > v.origin.admitted_ms &&
        replaced->origin.admitted_ms <= now.wall_ms) {
        v.origin.admitted_ms = replaced->origin.admitted_ms;
        v.origin.producer_hash = replaced->origin.producer_hash;
    }
    return v;
}

bool mqtt_versions_have_newer(const struct mqtt_versions *all,
                              const struct mqtt_retained_topic *t, struct bytes name,
                              const struct retained_version *v, int32_t home,
                              bool is_restored)
{
    const struct retained_version *latest =
        is_restored || v->partition != home ? versions_latest(all, t, name) : NULL;

    if (latest == NULL ||
        (latest->partition == v->partition && latest->offset >= 0 && v->offset >= 0))
        return false;
    return v->timestamp_ms < latest->timestamp_ms ||
           (v->timestamp_ms == latest->timestamp_ms && v->offset >= 0 &&
            (latest->partition == home || latest->offset < 0));
}

void mqtt_versions_put(struct mqtt_versions *all, const struct mqtt_retained *change,
                       uint64_t number, int64_t now_ms)
{
    struct name_state *s = versions_add(all, change->content.message.topic);

    CHECK(number > 0);
    if (s == NULL)
        return;
    s->version = change->version;
    s->number = number;
    s->kept_until_ms = change->content.message.payload.len == 0 ? now_ms + REMOVAL_MS : 0;
}

bool mqtt_versions_are_many(const struct mqtt_versions *all)
{
    return all->by_name.count > VERSIONS_MAX / 2;
}

void mqtt_versions_expire(struct mqtt_versions *all, uint64_t applied, int64_t now_ms)
{
    struct name_state *s;

    for (size_t i = 0; (s = map_next(&all->by_name, &i)) != NULL;)
        if (s->number <= applied &&
            (s->kept_until_ms <= now_ms || mqtt_versions_are_many(all)) &&
            (s->unread == 0 || s->awaited_until_ms + PUBLISH_TIMEOUT_MS <= now_ms))
            free(map_remove(&all->by_name, versions_key(&s->name)));
    if (all->by_name.count == 0)
        map_release(&all->by_name);
}

void mqtt_versions_release(struct mqtt_versions *all)
{
    mqtt_versions_expire(all, UINT64_MAX, INT64_MAX);
}
