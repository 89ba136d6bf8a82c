/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/retained_cache.h"

#include "broker/core/mqtt/client_inner.h"
#include "proto/base/threshold.h"

THRESHOLD(CACHED_MESSAGES_MAX, 16, 1);

/* A connection's output refers only to the buffer. */
static void retained_cache_keep(struct mqtt_shard *s, size_t most)
{
    struct mqtt_delivery **at = &s->retained_cache, *d;

    while ((d = *at) != NULL) {
        if (most > 0 && (d->refs > 1 || !buf_is_unique(d->bytes.buf))) {
            most--;
            at = &d->next_cached;
        } else {
            *at = d->next_cached;
            mqtt_delivery_unref(d);
        }
    }
}

/* An offset can be used again, for example by a new topic of the same name. */
static bool retained_content_equals(const struct mqtt_content *a,
                                    const struct mqtt_content *b)
{
    return a->expires_ms == b->expires_ms && a->message.qos == b->message.qos &&
           bytes_equal(a->message.topic, b->message.topic) &&
           bytes_equal(a->message.properties, b->message.properties) &&
           bytes_equal(a->message.payload, b->message.payload);
}

struct mqtt_delivery *mqtt_retained_cache_get(struct mqtt_shard *s,
                                              const Leat__MqttMessage *m)
{
    const struct mqtt_content content = mqtt_content_from_wire(m);
    struct mqtt_delivery *d;

    for (d = s->retained_cache; d != NULL; d = d->next_cached)
        if (d->partition == m->partition && d->offset == m->offset &&
            retained_content_equals(&d->content, &content)) {
            d->refs++;
            return d;
        }
    d = mqtt_delivery_new(s->node, &content);
    d->partition = m->partition;
    d->offset = m->offset;
    if (d->bytes.len > mqtt_outbox_short_bytes()) {
        retained_cache_keep(s, CACHED_MESSAGES_MAX - 1);
        d->refs++;
        d->next_cached = s->retained_cache;
        s->retained_cache = d;
    }
    return d;
}

void mqtt_retained_cache_trim(struct mqtt_shard *s)
{
    retained_cache_keep(s, CACHED_MESSAGES_MAX);
}

void mqtt_retained_cache_release(struct mqtt_shard *s)
{
    retained_cache_keep(s, 0);
}
