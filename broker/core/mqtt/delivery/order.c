/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/delivery/order.h"

#include "broker/core/mqtt/client_inner.h"
#include "broker/core/mqtt/sessions/position.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/murmur2.h"

int32_t mqtt_order_count_of(struct bytes key, int32_t partition, int32_t least,
                            int32_t most)
{
    const int32_t hash = murmur2(key.data, key.len) & INT32_MAX;

    for (int32_t count = least; count <= most; count++)
        if (hash % count == partition)
            return count;
    return least;
}

static bool order_stops_at_barriers(const struct mqtt_interest *in)
{
    return in->order != ORDER_FREE || in->client->subscriber.due_count > 0;
}

static bool order_is_at_barrier(const struct mqtt_interest *in, int32_t partition)
{
    const struct mqtt_cursor *cursor = &in->cursors[partition];

    return !cursor->may_diverge &&
           (cursor->is_barrier_gone ||
            mqtt_interest_position(in, partition) >= cursor->barrier);
}

bool mqtt_order_holds_record(struct mqtt_interest *in, int32_t partition,
                             const struct record *r)
{
    struct mqtt_cursor *cursor = &in->cursors[partition];
    int32_t count;

    if (order_stops_at_barriers(in) && r->offset >= cursor->barrier)
        return true;
    if (in->ordered_count == in->topic->count || PLANT(101))
        return false;
    count = mqtt_order_count_of(r->key, partition, in->ordered_count, in->topic->count);
    if (count == in->ordered_count)
        return false;
    MARK("an MQTT message waits for its key's former partition");
    cursor->awaited_count = count;
    if (in->order == ORDER_FREE)
        in->order = ORDER_NEEDS_BARRIERS;
    return true;
}

bool mqtt_order_holds_cursor(const struct mqtt_interest *in, int32_t partition)
{
    const struct mqtt_cursor *cursor = &in->cursors[partition];

    return cursor->awaited_count > 0 ||
           (order_stops_at_barriers(in) && cursor->at.offset >= cursor->barrier &&
            !cursor->may_diverge);
}

bool mqtt_order_has_reached_barriers(const struct mqtt_interest *in)
{
    for (int32_t i = 0; in->is_located && i < in->topic->count; i++)
        if (!order_is_at_barrier(in, i))
            return PLANT(102);
    return true;
}

void mqtt_order_set_barriers(struct mqtt_interest *in, const Leat__MqttPosition *at)
{
    for (int32_t i = 0; i < in->topic->count && (size_t)i < at->n_offsets; i++) {
        CHECK(in->cursors[i].group == NULL);
        in->cursors[i].barrier = at->offsets[i];
        in->cursors[i].is_barrier_gone = false;
        in->cursors[i].may_diverge =
            in->cursors[i].at.epoch < mqtt_position_get(at, (size_t)i).epoch;
    }
    in->located_ms = in->client->node->now.mono_ms;
}

void mqtt_order_advance(struct mqtt_interest *in)
{
    int32_t lowest = in->topic->count;

    CHECK(in->order == ORDER_AWAITS_BARRIERS);
    for (int32_t i = 0; i < in->topic->count; i++) {
        const int32_t awaited = in->cursors[i].awaited_count;

        if (awaited == 0 && !order_is_at_barrier(in, i))
            return;
        lowest = awaited > 0 && awaited < lowest ? awaited : lowest;
    }
    if (mqtt_outbox_has_pending(in->client, in->topic))
        return;
    CHECK(lowest > in->ordered_count);
    in->ordered_count = lowest;
    in->order = ORDER_FREE;
    for (int32_t i = 0; i < in->topic->count; i++)
        in->cursors[i].awaited_count = 0;
}
