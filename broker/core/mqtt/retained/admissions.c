/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/retained/admissions.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdlib.h>

THRESHOLD(ADMISSIONS_MAX, 128 * 1024, 16); /* further connections have no origin */

struct admission {
    int64_t producer[2]; /* id and epoch */
    struct mqtt_origin origin;
    int64_t expires_ms; /* mono */
};

static struct bytes admission_key(const int64_t producer[static 2])
{
    return (struct bytes){(const uint8_t *)producer, 2 * sizeof *producer};
}

void mqtt_admissions_add(struct mqtt_admissions *all, struct mqtt_retained_topic *t,
                         const Leat__MqttRetainedRequest *q, struct instant now)
{
    const struct admission latest = {{q->producer_id, q->producer_epoch},
                                     {now.wall_ms, {q->client_hash, q->will_hash}},
                                     now.mono_ms + PUBLISH_TIMEOUT_MS};
    struct admission *known = map_get(&all->by_producer, admission_key(latest.producer));

    if (q->will_hash == 0)
        return;
    if (known != NULL) {
        *known = latest;
    } else if (all->by_producer.count < ADMISSIONS_MAX) {
        known = must_alloc(sizeof *known);
        *known = latest;
        CHECK(map_put(&all->by_producer, admission_key(known->producer), known));
    }
    for (size_t i = 0; i < q->n_names; i++) {
        struct mqtt_retained *m = mqtt_retained_find(t, mqtt_bytes(q->names[i]));

        if (m != NULL)
            m->pending = latest.origin.publisher;
    }
}

void mqtt_admissions_expire(struct mqtt_admissions *all, int64_t now_ms)
{
    const struct admission *a;

    for (size_t i = 0; (a = map_next(&all->by_producer, &i)) != NULL;)
        if (a->expires_ms <= now_ms)
            free(map_remove(&all->by_producer, admission_key(a->producer)));
    if (all->by_producer.count == 0)
        map_release(&all->by_producer);
}

void mqtt_admissions_release(struct mqtt_admissions *all)
{
    mqtt_admissions_expire(all, INT64_MAX);
}

struct mqtt_origin mqtt_admissions_origin(const struct mqtt_admissions *all,
                                          const struct batch *b)
{
    const int64_t producer[] = {b->producer_id, b->producer_epoch};
    const struct admission *a = map_get(&all->by_producer, admission_key(producer));

    return a != NULL ? a->origin : (struct mqtt_origin){0};
}

static bool admission_is_same_will_of_other_id(struct mqtt_publisher p,
                                               const Leat__MqttRetainedRequest *q)
{
    return p.will_hash != 0 && p.will_hash == q->will_hash &&
           p.client_hash != q->client_hash;
}

/* A time in the future is from a wrong clock, and proves nothing. */
void mqtt_admissions_check_will(const struct mqtt_retained_topic *t,
                                const Leat__MqttRetainedRequest *q, struct instant now,
                                Leat__MqttRetainedResponse *a)
{
    const struct mqtt_retained *m = mqtt_retained_find(t, mqtt_bytes(q->will_name));

    if (m == NULL)
        return;
    a->is_will_outdated = admission_is_same_will_of_other_id(m->origin.publisher, q) &&
                          m->origin.admitted_ms <= now.wall_ms &&
                          now.wall_ms - m->origin.admitted_ms < q->will_age_ms;
    a->has_pending_update =
        !a->is_will_outdated && admission_is_same_will_of_other_id(m->pending, q);
}
