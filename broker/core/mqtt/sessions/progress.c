/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/client_inner.h"

#include "broker/core/metadata/image.h"
#include "broker/core/mqtt/delivery/served.h"
#include "broker/core/mqtt/sessions/position.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

#include <string.h>

int32_t mqtt_progress_position(const Leat__MqttProgress *p, const struct mqtt_topic *t)
{
    for (size_t i = 0; i < p->n_positions; i++)
        if (strcmp(p->positions[i]->topic, t->name) == 0)
            return (int32_t)i;
    return -1;
}

static bool progress_has_same_topic(const Leat__MqttPosition *at,
                                    const struct mqtt_topic *t)
{
    return bytes_equal(mqtt_bytes(at->topic_id), (struct bytes){t->id.id, UUID_BYTES});
}

struct mqtt_interest *mqtt_progress_interest(const struct mqtt_client *c,
                                             const Leat__MqttProgress *p,
                                             int64_t position)
{
    const Leat__MqttPosition *at =
        (uint64_t)position < p->n_positions ? p->positions[position] : NULL;
    const struct mqtt_topic *t =
        at != NULL ? map_get(&c->shard->topics, bytes_of(at->topic)) : NULL;

    return t != NULL && progress_has_same_topic(at, t) ? mqtt_interest_find(c, t) : NULL;
}

/* ---- saving ---- */

static bool progress_is_caught_up(const struct mqtt_client *c)
{
    const struct mqtt_interest *in;

    SLIST_FOREACH (in, &c->subscriber.interests, of_client)
        if (!mqtt_interest_is_live(in))
            return false;
    return c->outbox.count == 0 && !SLIST_EMPTY(&c->subscriber.interests);
}

static bool progress_is_in_backlog(const struct mqtt_client *c)
{
    const struct mqtt_subscriber *s = &c->subscriber;

    return (s->backlog_name_count > 0 || s->continues_backlog) &&
           (c->outbox.count > 0 || mqtt_served_has_backlog(c));
}

uint64_t mqtt_progress_summary(const struct mqtt_client *c)
{
    const struct mqtt_interest *in;
    uint64_t sum = 0;

    SLIST_FOREACH (in, &c->subscriber.interests, of_client)
        for (int32_t i = 0; in->is_located && i < in->topic->count; i++)
            sum += (uint64_t)mqtt_interest_position(in, i);
    return sum << 1 | progress_is_caught_up(c);
}

static void progress_save_positions(const struct mqtt_client *c, struct arena *arena,
                                    Leat__MqttProgress *p)
{
    const struct mqtt_interest *in;
    size_t count = 0;

    SLIST_FOREACH (in, &c->subscriber.interests, of_client)
        count++;
    p->positions = gateway_messages(arena, &leat__mqtt_position__descriptor, count);
    p->pending = gateway_messages(arena, &leat__mqtt_pending_topic__descriptor, count);
    SLIST_FOREACH (in, &c->subscriber.interests, of_client) {
        Leat__MqttPosition *at = in->is_located ? p->positions[p->n_positions++] : NULL;

        if (at == NULL && in->since_ms > 0) {
            p->pending[p->n_pending]->topic = in->topic->name;
            p->pending[p->n_pending++]->since_ms = in->since_ms;
        }
        if (at == NULL)
            continue;
        at->topic = in->topic->name;
        at->topic_id = (ProtobufCBinaryData){UUID_BYTES, in->topic->id.id};
        at->ordered_count = in->ordered_count < in->topic->count ? in->ordered_count : 0;
        mqtt_position_alloc(at, arena, (size_t)in->topic->count);
        for (int32_t i = 0; i < in->topic->count; i++)
            mqtt_position_set(at, (size_t)i, mqtt_interest_sent(in, i));
    }
}

static void progress_save_filter(const struct mqtt_subscription *sub, struct arena *arena,
                                 Leat__MqttProgress *p)
{
    const struct mqtt_subscriber *s = &sub->client->subscriber;
    Leat__MqttFilter *f = p->filters[p->n_filters++];

    f->filter = mqtt_binary(sub->filter);
    f->options = sub->options;
    f->identifier = sub->identifier;
    f->owes_retained = sub->owes_retained;
    if (s->paged == sub) {
        f->retained_topic = s->paged_topic->name;
        f->retained_after = (ProtobufCBinaryData){s->after.len, s->after.data};
    }
    f->starts = gateway_messages(arena, &leat__mqtt_start__descriptor, sub->start_count);
    for (uint32_t i = 0; i < sub->start_count; i++) {
        const struct mqtt_start *start = &sub->starts[i];
        const int32_t position = mqtt_progress_position(p, start->topic);

        if (position < 0 || start->generation != start->topic->generation)
            continue;
        f->starts[f->n_starts]->position = (uint32_t)position;
        f->starts[f->n_starts]->partition = start->partition;
        f->starts[f->n_starts++]->offset = start->offset;
    }
}

void mqtt_progress_save(struct mqtt_client *c, struct writer *out)
{
    Leat__MqttProgress p = LEAT__MQTT_PROGRESS__INIT;
    struct mqtt_subscription *sub;
    struct arena arena = {0};

    p.saved_ms = c->subscriber.subscriptions.count > 0 ? c->node->now.wall_ms : 0;
    progress_save_positions(c, &arena, &p);
    p.filters = gateway_messages(&arena, &leat__mqtt_filter__descriptor,
                                 c->subscriber.subscriptions.count);
    for (size_t i = 0; (sub = map_next(&c->subscriber.subscriptions, &i)) != NULL;)
        if (!sub->is_new)
            progress_save_filter(sub, &arena, &p);
    mqtt_outbox_save(c, &arena, &p);
    mqtt_inbox_save(c, &arena, &p);
    p.metadata_offset = p.n_positions > 0 ? c->node->image->applied : 0;
    p.is_caught_up = progress_is_caught_up(c);
    p.is_in_backlog = progress_is_in_backlog(c);
    rpc_pack(&p.base, out);
    write_bytes(out, c->inbox.intents.data, c->inbox.intents.len);
    CHECK(!out->failed);
    arena_release(&arena);
}

/* ---- loading ---- */

/* For a topic without a position. */
static int64_t progress_since_ms(const struct mqtt_interest *in,
                                 const Leat__MqttProgress *p)
{
    for (size_t i = 0; i < p->n_pending; i++)
        if (strcmp(p->pending[i]->topic, in->topic->name) == 0)
            return p->pending[i]->since_ms;
    return in->is_denied && !in->is_suspended ? 0 : p->saved_ms;
}

/* A topic that was created since is read from its start. One that the session did not
 * follow, by other rules, is read from the time of the last save. */
static void progress_load_position(struct mqtt_interest *in, const Leat__MqttProgress *p)
{
    static const Leat__MqttPosition none = LEAT__MQTT_POSITION__INIT;
    const int32_t position = mqtt_progress_position(p, in->topic);
    const Leat__MqttPosition *at = position >= 0 ? p->positions[position] : NULL;

    if (at == NULL) {
        in->since_ms = progress_since_ms(in, p);
        return;
    }
    mqtt_interest_locate(in, progress_has_same_topic(at, in->topic) ? at : &none);
    /* Retained messages that it is still owed must be as new as its position. */
    in->needs_offsets = in->client->subscriber.due_count > 0;
    in->has_retained = true;
    for (int32_t i = 0; i < in->topic->count; i++) {
        in->cursors[i].sent_below = in->cursors[i].at.offset;
        if (PLANT(103))
            in->cursors[i].at.epoch = 0;
        in->cursors[i].sent_epoch = in->cursors[i].at.epoch;
        in->cursors[i].is_backlog = in->cursors[i].may_diverge = true;
    }
}

static void progress_load_starts(struct mqtt_subscription *sub,
                                 const Leat__MqttProgress *p, const Leat__MqttFilter *f)
{
    for (size_t i = 0; i < f->n_starts; i++) {
        const Leat__MqttStart *start = f->starts[i];
        struct mqtt_interest *in =
            mqtt_progress_interest(sub->client, p, start->position);

        if (in == NULL || (uint32_t)start->partition >= (uint32_t)in->topic->count)
            continue;
        mqtt_subscription_add_start(sub,
                                    (struct mqtt_start){in->topic, in->topic->generation,
                                                        start->partition, start->offset});
        if (start->offset > in->cursors[start->partition].barrier)
            in->cursors[start->partition].barrier = start->offset;
    }
}

static void progress_load_page(struct mqtt_subscription *sub, const Leat__MqttFilter *f)
{
    struct mqtt_client *c = sub->client;
    const struct mqtt_topic *t = map_get(&c->shard->topics, bytes_of(f->retained_topic));

    if (!sub->owes_retained || t == NULL || mqtt_interest_find(c, t) == NULL ||
        mqtt_interest_find(c, t)->is_denied)
        return;
    c->subscriber.paged = sub;
    c->subscriber.paged_topic = t;
    mqtt_subscriber_on_retained(c, mqtt_bytes(f->retained_after));
}

/* An unacknowledged message needs its topic also after the last filter has gone. */
static void progress_load_topic(struct mqtt_client *c, const Leat__MqttProgress *p,
                                const Leat__MqttOutgoing *out)
{
    const struct bytes name = bytes_of((uint32_t)out->position < p->n_positions
                                           ? p->positions[out->position]->topic
                                           : "");

    if (name.len > 0 && config_number(c->node->o.config, CONFIG_MQTT_SUBSCRIPTIONS))
        mqtt_subscriber_interest(c, mqtt_hub_topic(c->shard, name));
}

/* A filter that this broker's settings do not allow stays in the session with its
 * positions, and matches nothing. */
void mqtt_progress_load(struct mqtt_client *c, const Leat__MqttProgress *p)
{
    struct mqtt_interest *in;

    for (size_t i = 0; i < p->n_filters; i++) {
        const Leat__MqttFilter *f = p->filters[i];
        struct mqtt_subscription *sub = mqtt_subscription_new(c, mqtt_bytes(f->filter));
        const struct mqtt_error e = mqtt_subscriber_admit(c, sub->filter, true);

        mqtt_subscription_set(sub, (uint8_t)f->options, f->identifier,
                              f->owes_retained && !e.reason);
        metric_add(c->node->o.metrics, METRIC_MQTT_FILTERS_REFUSED, e.reason != 0);
        if (e.reason)
            node_log(c->node, LOG_LEVEL_WARN, "mqtt.filter_suspended",
                     "a filter of the client %.256s at %s matches nothing: %s", c->id,
                     c->address, e.message);
        else
            mqtt_trie_add(&c->shard->subscriptions, sub->filter, &sub->entry);
        progress_load_page(sub, f);
    }
    for (size_t i = 0; i < p->n_outgoing; i++)
        progress_load_topic(c, p, p->outgoing[i]);
    SLIST_FOREACH (in, &c->subscriber.interests, of_client)
        progress_load_position(in, p);
    for (size_t i = 0; i < p->n_filters; i++)
        progress_load_starts(
            map_get(&c->subscriber.subscriptions, mqtt_bytes(p->filters[i]->filter)), p,
            p->filters[i]);
    c->subscriber.continues_backlog = p->is_in_backlog;
    mqtt_subscriber_count_memory(c);
    mqtt_inbox_load(c, p);
    mqtt_outbox_load(c, p);
    mqtt_subscriber_begin(c);
    mqtt_outbox_send(c);
}
