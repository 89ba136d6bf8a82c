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
    ADMISSION_MS = 10000,           /* others wait so long for a message to be stored */
    REMEMBERED_MS = 10 * 60 * 1000, /* for removals and births, unless there are many */
    LOGGED_ID_BYTES = 48,
};

/* Messages of one producer that are about to be stored. */
struct admission {
    struct mqtt_origin origin;
    uint32_t unread; /* of their records */
    bool is_will;
    int64_t awaited_until_ms;
    char client_id[LOGGED_ID_BYTES];
};

struct name_state {
    struct siphash name;

    struct retained_version version;
    uint64_t number;          /* of its change; 0: there is no version */
    struct mqtt_origin birth; /* the latest one, retained or not */
    int64_t kept_until_ms;

    struct admission admissions[2]; /* of a device's old and new connection */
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

/* `q` is for a will. A time in the future is from another clock, and counts if that is no
 * further ahead than the will is old. */
static bool origin_outdates_will(const struct mqtt_origin *origin, bool is_retained,
                                 const Leat__MqttRetainedRequest *q, int64_t wall_ms)
{
    const bool competes =
        origin->will_hash == q->will_hash || (is_retained && q->n_names > 0);

    return competes && origin->producer_hash != versions_producer_hash(q->producer_id) &&
           llabs(wall_ms - origin->admitted_ms) <
               q->age_ms + (origin->will_hash != 0 ? q->silent_ms : 0) &&
           !PLANT(100);
}

/* NULL if no record of that producer is expected. */
static struct admission *admission_of(struct name_state *s, uint32_t producer_hash)
{
    for (size_t i = 0; s != NULL && i < 2; i++)
        if (s->admissions[i].unread > 0 &&
            s->admissions[i].origin.producer_hash == producer_hash)
            return &s->admissions[i];
    return NULL;
}

/* A message waits for another producer's will, and a will for what would outdate it. */
static bool admission_must_wait(const struct name_state *s,
                                const Leat__MqttRetainedRequest *q, struct instant now)
{
    for (size_t i = 0; s != NULL && i < 2; i++) {
        const struct admission *other = &s->admissions[i];

        if (other->unread > 0 && now.mono_ms < other->awaited_until_ms &&
            (q->will_name.len > 0
                 ? origin_outdates_will(&other->origin, true, q, now.wall_ms)
                 : other->is_will && other->origin.producer_hash !=
                                         versions_producer_hash(q->producer_id)))
            return true;
    }
    return false;
}

/* It takes the place of its producer's earlier one, of a finished one, or of the older
 * one. */
static void admission_add(struct name_state *s, struct admission next)
{
    struct admission *all = s->admissions,
                     *place = admission_of(s, next.origin.producer_hash);
    const bool is_second_older = all[1].origin.admitted_ms < all[0].origin.admitted_ms;

    if (place != NULL) {
        next.unread += place->unread;
        next.origin = next.origin.admitted_ms > 0 ? next.origin : place->origin;
    } else {
        place = &all[all[0].unread > 0 && (all[1].unread == 0 || is_second_older)];
    }
    *place = next;
}

static bool versions_outdate_will(const struct mqtt_versions *all,
                                  const struct mqtt_retained_topic *t,
                                  const Leat__MqttRetainedRequest *q, int64_t wall_ms)
{
    const struct retained_version *latest =
        versions_latest(all, t, mqtt_bytes(q->will_name));
    const struct name_state *s = versions_find(all, mqtt_bytes(q->will_name));

    return (latest != NULL && origin_outdates_will(&latest->origin, true, q, wall_ms)) ||
           (s != NULL && origin_outdates_will(&s->birth, false, q, wall_ms));
}

static struct mqtt_origin versions_origin_of(const Leat__MqttRetainedRequest *q,
                                             ProtobufCBinaryData name, int64_t wall_ms)
{
    const bool is_birth = bytes_equal(mqtt_bytes(name), mqtt_bytes(q->birth_name));
    const bool has_time = q->will_name.len == 0 && (is_birth || !q->is_bridge);

    return (struct mqtt_origin){has_time ? wall_ms - q->age_ms : 0,
                                versions_producer_hash(q->producer_id),
                                is_birth ? q->will_hash : 0, q->client_hash};
}

void mqtt_versions_admit(struct mqtt_versions *all, const struct mqtt_retained_topic *t,
                         const Leat__MqttRetainedRequest *q, struct instant now,
                         Leat__MqttRetainedResponse *a)
{
    struct admission next = {.unread = 1,
                             .is_will = q->will_name.len > 0,
                             .awaited_until_ms = now.mono_ms + ADMISSION_MS};
    struct name_state *s;

    a->is_will_outdated = next.is_will && versions_outdate_will(all, t, q, now.wall_ms);
    if (a->is_will_outdated)
        return;
    a->must_wait = admission_must_wait(
        versions_find(all, mqtt_bytes(next.is_will ? q->will_name : q->birth_name)), q,
        now);
    for (size_t i = 0; i < q->n_names; i++)
        a->must_wait |=
            admission_must_wait(versions_find(all, mqtt_bytes(q->names[i])), q, now);
    if (a->must_wait)
        return;
    (void)snprintf(next.client_id, sizeof next.client_id, "%s", q->client_id);
    for (size_t i = 0; i < q->n_names; i++) {
        next.origin = versions_origin_of(q, q->names[i], now.wall_ms);
        if ((s = versions_add(all, mqtt_bytes(q->names[i]))) != NULL)
            admission_add(s, next);
    }
    if (q->birth_name.len > 0 &&
        (s = versions_add(all, mqtt_bytes(q->birth_name))) != NULL) {
        s->birth = versions_origin_of(q, q->birth_name, now.wall_ms);
        s->kept_until_ms = now.mono_ms + REMEMBERED_MS;
    }
}

struct retained_version mqtt_versions_identify(struct mqtt_versions *all,
                                               const struct mqtt_retained_topic *t,
                                               int32_t partition, const struct batch *b,
                                               const struct record *r, struct instant now,
                                               const char **client_id)
{
    struct admission *admission =
        admission_of(versions_find(all, r->key), versions_producer_hash(b->producer_id));
    const struct retained_version *replaced;
    struct retained_version v = {
        .partition = partition,
        .offset = r->offset,
        .timestamp_ms = r->timestamp < now.wall_ms ? r->timestamp : now.wall_ms,
        .origin.producer_hash = versions_producer_hash(b->producer_id)};

    *client_id = NULL;
    if (admission != NULL) {
        admission->unread--;
        v.origin = admission->origin;
        *client_id = admission->client_id;
    } else if (!mqtt_record_is_will(r)) {
        v.origin.admitted_ms = v.timestamp_ms;
    }
    replaced = versions_latest(all, t, r->key);
    if (replaced != NULL && replaced->origin.admitted_ms > v.origin.admitted_ms &&
        (v.origin.admitted_ms == 0 || replaced->origin.admitted_ms <= now.wall_ms)) {
        v.origin.admitted_ms = replaced->origin.admitted_ms;
        v.origin.producer_hash = replaced->origin.producer_hash;
        v.origin.will_hash = replaced->origin.will_hash;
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
    const bool wins_tie = latest->partition == home || latest->offset < 0;

    return v->timestamp_ms < latest->timestamp_ms + (wins_tie && v->offset >= 0);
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
    if (change->content.message.payload.len == 0)
        s->kept_until_ms = now_ms + REMEMBERED_MS;
}

bool mqtt_versions_are_many(const struct mqtt_versions *all)
{
    return all->by_name.count > VERSIONS_MAX / 2;
}

static bool admission_is_over(const struct admission *a, int64_t now_ms)
{
    return a->unread == 0 || a->awaited_until_ms + PUBLISH_TIMEOUT_MS <= now_ms;
}

void mqtt_versions_expire(struct mqtt_versions *all, uint64_t applied, int64_t now_ms)
{
    struct name_state *s;

    for (size_t i = 0; (s = map_next(&all->by_name, &i)) != NULL;)
        if (s->number <= applied &&
            (s->kept_until_ms <= now_ms || mqtt_versions_are_many(all)) &&
            admission_is_over(&s->admissions[0], now_ms) &&
            admission_is_over(&s->admissions[1], now_ms))
            free(map_remove(&all->by_name, versions_key(&s->name)));
    if (all->by_name.count == 0)
        map_release(&all->by_name);
}

void mqtt_versions_release(struct mqtt_versions *all)
{
    mqtt_versions_expire(all, UINT64_MAX, INT64_MAX);
}
