/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/delivery/hub.h"

#include "broker/core/mqtt/client_inner.h"
#include "broker/core/mqtt/delivery/order.h"
#include "broker/core/mqtt/sessions/position.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

/* ---- interests ---- */

struct mqtt_interest *mqtt_interest_find(const struct mqtt_client *c,
                                         const struct mqtt_topic *t)
{
    struct mqtt_interest *in;

    SLIST_FOREACH (in, &c->subscriber.interests, of_client)
        if (in->topic == t)
            return in;
    return NULL;
}

struct mqtt_interest *mqtt_interest_new(struct mqtt_client *c, struct mqtt_topic *t)
{
    struct mqtt_interest *in = must_zalloc(sizeof *in);

    in->client = c;
    in->topic = t;
    SLIST_INSERT_HEAD(&c->subscriber.interests, in, of_client);
    LIST_INSERT_HEAD(&t->interests, in, of_topic);
    return in;
}

static void interest_park_cursors(struct mqtt_interest *in)
{
    for (int32_t i = 0; in->is_located && i < in->topic->count; i++)
        mqtt_cursor_park(&in->topic->partitions[i].cursors, in);
}

void mqtt_interest_free(struct mqtt_interest *in)
{
    interest_park_cursors(in);
    SLIST_REMOVE(&in->client->subscriber.interests, in, mqtt_interest, of_client);
    LIST_REMOVE(in, of_topic);
    free(in->cursors);
    free(in);
}

/* The partitions from `first` on are new. */
static void interest_add_cursors(struct mqtt_interest *in, int32_t first)
{
    const int32_t count = in->topic->count;

    in->cursors = must_realloc(in->cursors, (size_t)count * sizeof *in->cursors + 1);
    memset(in->cursors + first, 0, (size_t)(count - first) * sizeof *in->cursors);
    in->idle_count = (first > 0 ? in->idle_count : 0) + count - first;
    if (first == 0) {
        in->ordered_count = count;
        in->order = ORDER_FREE;
    }
}

/* Without offsets the topic is new to the client, and may have begun with one partition.
 */
void mqtt_interest_locate(struct mqtt_interest *in, const Leat__MqttPosition *at)
{
    const size_t count =
        at->ordered_count > 0 ? (size_t)at->ordered_count : at->n_offsets;

    CHECK(!in->is_located);
    in->is_located = true;
    interest_add_cursors(in, 0);
    if (count < (size_t)in->topic->count)
        in->ordered_count = count > 0 ? (int32_t)count : 1;
    for (int32_t i = 0; i < in->topic->count; i++)
        in->cursors[i].at = mqtt_position_get(at, (size_t)i);
    mqtt_order_set_barriers(in, at);
}

int64_t mqtt_interest_position(const struct mqtt_interest *in, int32_t partition)
{
    return mqtt_cursor_place(&in->cursors[partition]).offset;
}

struct read_place mqtt_interest_sent(const struct mqtt_interest *in, int32_t partition)
{
    const struct mqtt_cursor *cursor = &in->cursors[partition];
    struct read_place at = mqtt_cursor_place(cursor);

    if (at.epoch <= cursor->sent_epoch || cursor->sent_epoch == 0)
        read_place_advance(&at, cursor->sent_below, cursor->sent_epoch);
    return at;
}

bool mqtt_interest_is_live(const struct mqtt_interest *in)
{
    for (int32_t i = 0; in->is_located && i < in->topic->count; i++)
        if (!mqtt_group_is_live(in->topic, i, in->cursors[i].group))
            return false;
    return true;
}

void mqtt_interest_rewind(struct mqtt_interest *in, int32_t partition, int64_t offset)
{
    struct mqtt_cursor *cursor = &in->cursors[partition];

    cursor->is_backlog &= !mqtt_group_is_live(in->topic, partition, cursor->group);
    mqtt_cursor_park(&in->topic->partitions[partition].cursors, in);
    if (offset < cursor->at.offset) {
        cursor->at.offset = offset;
        cursor->awaited_count = 0;
    }
}

void mqtt_interest_set_alarm(struct mqtt_interest *in, int32_t partition, int64_t from)
{
    struct mqtt_cursor *cursor = &in->cursors[partition];
    int64_t offset = mqtt_outbox_next_missing(in->client, in->topic, partition, from);

    cursor->may_diverge = false;
    if (from < cursor->sent_below && cursor->sent_below <= offset)
        offset = cursor->sent_below - 1;
    if (from < cursor->barrier && cursor->barrier <= offset && !cursor->is_barrier_gone)
        offset = cursor->barrier - 1;
    mqtt_cursor_set_alarm(&in->topic->partitions[partition].cursors, in, offset);
}

/* A client that waits for memory begins no scan, but takes part in those of others. */
void mqtt_interest_resume(struct mqtt_interest *in)
{
    const struct mqtt_client *c = in->client;
    bool has_room, may_reload, is_passive;

    if (in->idle_count == 0 || in->is_denied || c->outbox.is_too_large || c->is_closed ||
        c->subscriber.is_subscribing)
        return;
    has_room = mqtt_outbox_has_room(c);
    may_reload =
        c->outbox.missing > 0 && mqtt_outbox_accepts_missing(c, c->outbox.refused_bytes);
    is_passive = memory_is_waiting(&c->outbox.wait);
    for (int32_t i = 0; (has_room || may_reload) && i < in->topic->count; i++) {
        struct mqtt_cursors *all = &in->topic->partitions[i].cursors;
        struct mqtt_cursor *cursor = &in->cursors[i];

        if (cursor->group != NULL && (is_passive || !cursor->is_passive))
            continue;
        mqtt_cursor_park(all, in);
        if (cursor->at.offset < cursor->sent_below
                ? cursor->awaited_count > 0
                : !has_room || mqtt_order_holds_cursor(in, i))
            continue;
        if (PLANT(68) && in->topic->tails[TAIL_LIVE].tail.partitions[i].is_followed)
            cursor->at = in->topic->tails[TAIL_LIVE].tail.partitions[i].at;
        mqtt_cursor_join(all, in, is_passive);
        if (cursor->may_diverge)
            mqtt_cursor_set_alarm(all, in, -1); /* at the first response */
        else
            mqtt_interest_set_alarm(in, i, cursor->at.offset);
        if (!is_passive && !mqtt_group_is_live(in->topic, i, cursor->group))
            mqtt_scan_wake(in->topic);
    }
}

/* ---- topics ---- */

static void topic_drop_partitions(struct mqtt_topic *t)
{
    struct mqtt_interest *in;

    LIST_FOREACH (in, &t->interests, of_topic)
        interest_park_cursors(in);
    while (t->count > 0)
        mqtt_cursors_release(&t->partitions[--t->count].cursors);
}

static void topic_refresh(struct mqtt_topic *t)
{
    const struct topic *known = image_topic(t->shard->node->image, bytes_of(t->name));
    const struct uuid id = known != NULL ? known->id : (struct uuid){0};
    const int32_t count = known != NULL ? known->partition_count : 0;
    struct mqtt_interest *in;
    int32_t kept;

    t->is_restored = known != NULL && known->is_restored;
    if (!uuid_equal(id, t->id)) {
        topic_drop_partitions(t);
        t->generation++;
        t->id = id;
    } else if (count <= t->count) {
        return;
    }
    kept = t->count;
    t->partitions =
        must_realloc(t->partitions, ((size_t)count + 1) * sizeof *t->partitions);
    for (; t->count < count; t->count++)
        t->partitions[t->count] =
            (struct mqtt_topic_partition){.cursors.partition = t->count};
    for (int i = 0; i < TAILS; i++)
        mqtt_tail_set_topic(&t->tails[i].tail, id, count);
    LIST_FOREACH (in, &t->interests, of_topic)
        if (in->is_located) {
            interest_add_cursors(in, kept);
            mqtt_interest_resume(in);
        }
}

struct mqtt_topic *mqtt_hub_topic(struct mqtt_shard *s, struct bytes name)
{
    struct mqtt_topic *t = map_get(&s->topics, name);

    if (t == NULL) {
        t = must_zalloc(sizeof *t);
        t->name = memcpy(must_zalloc(name.len + 1), name.data, name.len);
        t->shard = s;
        mqtt_scan_init(t);
        CHECK(map_put(&s->topics, bytes_of(t->name), t));
    }
    topic_refresh(t);
    return t;
}

void mqtt_hub_refresh(struct mqtt_shard *s)
{
    struct mqtt_topic *t;

    for (size_t i = 0; (t = map_next(&s->topics, &i)) != NULL;)
        topic_refresh(t);
}

void mqtt_hub_release(struct mqtt_shard *s)
{
    struct mqtt_topic *t;

    for (size_t i = 0; (t = map_next(&s->topics, &i)) != NULL;) {
        CHECK(LIST_EMPTY(&t->interests));
        topic_drop_partitions(t);
        mqtt_scan_release(t);
        free(t->partitions);
        free(t->name);
        free(t);
    }
    map_release(&s->topics);
}
