/* SPDX-License-Identifier: Apache-2.0
 *
 * Messages wait in a queue, and those with a QoS above 0 then get a packet id and stay in
 * an exchange until they are acknowledged. A persistent session saves the id of a QoS 2
 * message before PUBLISH, and its receipt before PUBREL: the next connection never
 * repeats one. */
#include "broker/core/mqtt/client_inner.h"

#include "broker/core/shard/metrics.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(OUTBOX_MESSAGES, 8192, 4);
THRESHOLD(OUTBOX_BYTES, 1024 * 1024, 1024);
THRESHOLD(OPEN_RETAINED_BYTES, 64 * 1024, 64); /* sent and not acknowledged */
THRESHOLD(SAVED_RETAINED_BYTES, 512, 24);      /* of a larger one only the name is kept */

enum {
    EXCHANGES_MAX = 64,
    EXCHANGES_3_1_1 = 20, /* which has no Receive Maximum */
    SHORT_MESSAGES = 32,  /* in a queue, while memory is short */
    IDS_SKIPPED =
        1024, /* so that a late PUBACK does not pass for that of a new message */
};

enum exchange_phase {
    EXCHANGE_MISSING, /* its record has to be read again */
    EXCHANGE_NAMED,   /* a retained message that has to be read again */
    EXCHANGE_READY,   /* PUBLISH follows the save */
    EXCHANGE_SENT,
    EXCHANGE_RECEIVED, /* PUBREL follows the save */
    EXCHANGE_RELEASED,
};

struct mqtt_exchange {
    struct mqtt_queued item;  /* a delivery only while it is ready, or has no record */
    struct mqtt_topic *topic; /* as in the delivery */
    uint32_t generation;
    int32_t partition;
    int64_t offset;
    uint64_t save;
    uint32_t retained_bytes; /* of a retained message that was sent */
    uint16_t packet_id;
    uint8_t phase;
    bool is_duplicate;
};

/* ---- memory ---- */

static void outbox_on_memory(struct memory_wait *w)
{
    struct mqtt_client *c = container_of(w, struct mqtt_client, outbox.wait);

    c->outbox.granted_ms = c->node->now.mono_ms;
    mqtt_outbox_send(c);
}

void mqtt_outbox_end_wait(struct mqtt_client *c, size_t bytes)
{
    if (c->outbox.wait.least == 0 || c->outbox.wait.least > bytes)
        return;
    memory_cancel(&c->outbox.wait);
    memory_hold_set(node_memory(c->node), &c->outbox.grant, 0);
    c->outbox.wait.least = 0;
}

bool mqtt_outbox_reserve(struct mqtt_client *c, struct memory_hold *to, size_t bytes)
{
    struct mqtt_outbox *o = &c->outbox;

    CHECK(to->bytes == 0);
    to->kind = o->grant.kind = MEMORY_OUTPUT;
    if (bytes > MEMORY_MEDIUM_BYTES && !gateway_admit_item(c->node, 2 * bytes)) {
        o->is_too_large = true; /* beside its batch */
        return false;
    }
    /* A smaller message, of another partition, leaves the wait and its grant in place. */
    if (bytes < o->wait.least && memory_try_reserve(node_memory(c->node), to, bytes))
        return true;
    if (memory_is_waiting(&o->wait))
        return false;
    if (o->grant.bytes < bytes) {
        mqtt_outbox_end_wait(c, SIZE_MAX);
        o->wait = (struct memory_wait){&o->grant, bytes, .ready = outbox_on_memory};
        if (!memory_reserve(node_memory(c->node), &o->wait, c->node->now.mono_ms)) {
            MARK("an MQTT delivery waits for memory");
            return false;
        }
    }
    *to = o->grant;
    o->grant.bytes = o->wait.least = 0;
    return true;
}

static void outbox_charge_queue(struct mqtt_shard *s, size_t added, size_t removed)
{
    if (added != removed)
        memory_hold_set(node_memory(s->node), &s->queues,
                        s->queues.bytes + added - removed);
}

/* The bytes of messages that a client may hold while it takes none. */
static size_t outbox_share(const struct mqtt_client *c)
{
    return amount_min(memory_share(node_memory(c->node), MEMORY_OUTPUT), OUTBOX_BYTES);
}

/* ---- the queue ---- */

static struct mqtt_queued *outbox_at(const struct mqtt_outbox *o, size_t i)
{
    return &o->queue[(o->first + i) & (o->capacity - 1)];
}

static void outbox_resize(struct mqtt_client *c, size_t capacity)
{
    struct mqtt_outbox *o = &c->outbox;
    struct mqtt_queued *queue =
        capacity > 0 ? must_alloc(capacity * sizeof *queue) : NULL;

    for (size_t i = 0; queue != NULL && i < o->count; i++)
        queue[i] = *outbox_at(o, i);
    free(o->queue);
    outbox_charge_queue(c->shard, capacity * sizeof *queue, o->capacity * sizeof *queue);
    o->queue = queue;
    o->capacity = capacity;
    o->first = 0;
}

static size_t outbox_window(const struct mqtt_outbox *o)
{
    return o->receive_max == 0              ? EXCHANGES_3_1_1
           : o->receive_max < EXCHANGES_MAX ? o->receive_max
                                            : EXCHANGES_MAX;
}

/* Of unacknowledged retained messages: as they were sent, or as they are kept. */
static size_t outbox_open_retained_bytes(const struct mqtt_outbox *o, bool as_sent)
{
    size_t bytes = 0;

    for (const struct mqtt_exchange *x = o->open;
         x != NULL && x < o->open + o->open_count; x++)
        if (x->topic == NULL && x->item.delivery != NULL)
            bytes += as_sent && x->phase == EXCHANGE_SENT ? x->retained_bytes
                                                          : x->item.delivery->bytes.len;
    return bytes;
}

/* Limits what a resumed session has to read again from the coordinator. */
static bool outbox_has_many_retained(const struct mqtt_outbox *o)
{
    return outbox_open_retained_bytes(o, true) >= OPEN_RETAINED_BYTES;
}

static bool outbox_is_blocked(const struct mqtt_client *c)
{
    const struct mqtt_outbox *o = &c->outbox;

    return c->is_closed || o->open_count >= outbox_window(o) ||
           ((o->retained > 0 || c->subscriber.due_count > 0) &&
            outbox_has_many_retained(o)) ||
           !c->host->has_room(c->ctx);
}

static size_t outbox_short_bytes(void)
{
    return OUTBOX_BYTES / 64;
}

static size_t outbox_unsent_bytes(const struct mqtt_outbox *o)
{
    return o->bytes + o->ready_bytes;
}

bool mqtt_outbox_accepts_missing(const struct mqtt_client *c, size_t bytes)
{
    const struct mqtt_outbox *o = &c->outbox;
    const size_t ready =
        amount_minus(o->ready_bytes, outbox_open_retained_bytes(o, false));

    return !c->is_closed &&
           (ready + bytes < outbox_share(c) ||
            (ready < outbox_short_bytes() &&
             o->open_count - o->missing < outbox_window(o) && c->host->has_room(c->ctx)));
}

bool mqtt_outbox_accepts(const struct mqtt_client *c, size_t bytes)
{
    const struct mqtt_outbox *o = &c->outbox;

    if (outbox_unsent_bytes(o) + bytes < outbox_share(c))
        return o->count < OUTBOX_MESSAGES;
    return o->count < SHORT_MESSAGES && outbox_unsent_bytes(o) < outbox_short_bytes() &&
           !outbox_is_blocked(c);
}

bool mqtt_outbox_has_room(const struct mqtt_client *c)
{
    const struct mqtt_outbox *o = &c->outbox;

    return o->count <= OUTBOX_MESSAGES / 4 &&
           outbox_unsent_bytes(o) <= outbox_share(c) / 4 &&
           mqtt_outbox_accepts(c, o->refused_bytes);
}

static struct bytes *outbox_copy_identifiers(struct bytes from)
{
    struct bytes *copy = from.len > 0 ? must_alloc(sizeof *copy + from.len) : NULL;

    if (copy != NULL)
        *copy = (struct bytes){memcpy(copy + 1, from.data, from.len), from.len};
    return copy;
}

static void outbox_release_item(struct mqtt_queued item)
{
    mqtt_delivery_unref(item.delivery);
    free(item.identifiers);
}

static size_t outbox_own_bytes(struct mqtt_queued item)
{
    return item.identifiers != NULL ? sizeof *item.identifiers + item.identifiers->len
                                    : 0;
}

void mqtt_outbox_add(struct mqtt_client *c, struct mqtt_queued item)
{
    struct mqtt_outbox *o = &c->outbox;

    if (o->count == o->capacity)
        outbox_resize(c, o->capacity > 0 ? 2 * o->capacity : 8);
    buf_ref(item.delivery->bytes.buf);
    item.identifiers = outbox_copy_identifiers(*item.identifiers);
    *outbox_at(o, o->count++) = item;
    o->bytes += item.delivery->bytes.len + outbox_own_bytes(item);
    outbox_charge_queue(c->shard, outbox_own_bytes(item), 0);
    o->refused_bytes = 0;
    o->retained += item.delivery->topic == NULL;
}

static struct mqtt_queued outbox_pop(struct mqtt_client *c)
{
    struct mqtt_outbox *o = &c->outbox;
    const struct mqtt_queued item = *outbox_at(o, 0);

    o->first++;
    o->count--;
    o->bytes -= item.delivery->bytes.len + outbox_own_bytes(item);
    outbox_charge_queue(c->shard, 0, outbox_own_bytes(item));
    o->retained -= item.delivery->topic == NULL;
    return item;
}

/* NULL if the message has no place in one of the client's partitions any more. */
static struct mqtt_interest *outbox_source(const struct mqtt_client *c,
                                           const struct mqtt_topic *t,
                                           uint32_t generation)
{
    struct mqtt_interest *in =
        t != NULL && t->generation == generation ? mqtt_interest_find(c, t) : NULL;

    return in != NULL && in->is_located ? in : NULL;
}

/* ---- exchanges ---- */

static struct mqtt_exchange *outbox_find(const struct mqtt_outbox *o, uint16_t packet_id)
{
    for (size_t i = 0; i < o->open_count; i++)
        if (o->open[i].packet_id == packet_id)
            return &o->open[i];
    return NULL;
}

static struct mqtt_exchange *outbox_open(struct mqtt_outbox *o, struct mqtt_exchange x)
{
    if (o->open_count == o->open_capacity) {
        o->open_capacity = o->open_capacity > 0 ? 2 * o->open_capacity : 2;
        o->open = must_realloc(o->open, o->open_capacity * sizeof *o->open);
    }
    o->missing += x.phase == EXCHANGE_MISSING;
    if (x.phase == EXCHANGE_READY)
        o->ready_bytes += x.item.delivery->bytes.len;
    o->open[o->open_count] = x;
    return &o->open[o->open_count++];
}

/* What an exchange keeps of a retained message that it has sent. */
static struct mqtt_delivery *outbox_keep_retained(struct mqtt_client *c,
                                                  struct mqtt_delivery *d)
{
    struct mqtt_content content = d->content;

    if (d->bytes.len - content.message.topic.len <= SAVED_RETAINED_BYTES) {
        buf_ref(d->bytes.buf);
        return d;
    }
    content.message.payload.len = content.message.properties.len = 0;
    return mqtt_delivery_new(c->node, &content);
}

static void outbox_set_phase(struct mqtt_client *c, struct mqtt_exchange *x,
                             enum exchange_phase phase)
{
    struct mqtt_delivery *d = x->item.delivery;

    c->outbox.missing -= x->phase == EXCHANGE_MISSING;
    if (x->phase == EXCHANGE_READY)
        c->outbox.ready_bytes -= d->bytes.len;
    x->item.delivery = NULL;
    if (x->topic == NULL && phase == EXCHANGE_SENT) {
        x->retained_bytes = (uint32_t)d->bytes.len;
        x->item.delivery = outbox_keep_retained(c, d);
    }
    mqtt_delivery_unref(d);
    x->phase = (uint8_t)phase;
    x->save = phase == EXCHANGE_RECEIVED ? mqtt_session_save(c) : 0;
}

/* Takes the reference over. */
static void outbox_set_ready(struct mqtt_client *c, struct mqtt_exchange *x,
                             struct mqtt_delivery *d)
{
    outbox_set_phase(c, x, EXCHANGE_READY);
    x->item.delivery = d;
    c->outbox.ready_bytes += d->bytes.len;
}

static void outbox_close(struct mqtt_client *c, struct mqtt_exchange *x)
{
    struct mqtt_outbox *o = &c->outbox;

    outbox_set_phase(c, x, EXCHANGE_RELEASED);
    outbox_release_item(x->item);
    memmove(x, x + 1, (size_t)(o->open + --o->open_count - x) * sizeof *x);
    c->session.is_changed = true;
}

/* The client may have the id of a QoS 2 message that cannot be sent again. */
static bool outbox_give_up(struct mqtt_client *c, struct mqtt_exchange *x)
{
    if (x->item.qos == 2 && x->is_duplicate) {
        outbox_set_phase(c, x, EXCHANGE_RECEIVED);
        return false;
    }
    outbox_close(c, x);
    return true;
}

static bool outbox_misses(const struct mqtt_exchange *x, const struct mqtt_topic *t,
                          int32_t partition)
{
    return x->phase == EXCHANGE_MISSING && x->topic == t &&
           x->generation == t->generation && x->partition == partition;
}

int64_t mqtt_outbox_next_missing(const struct mqtt_client *c, const struct mqtt_topic *t,
                                 int32_t partition, int64_t from)
{
    const struct mqtt_outbox *o = &c->outbox;
    int64_t lowest = INT64_MAX;

    for (size_t i = 0; o->missing > 0 && i < o->open_count; i++)
        if (outbox_misses(&o->open[i], t, partition) && o->open[i].offset >= from &&
            o->open[i].offset < lowest)
            lowest = o->open[i].offset;
    return lowest;
}

void mqtt_outbox_reload(struct mqtt_client *c, struct mqtt_delivery *d)
{
    for (size_t i = 0; i < c->outbox.open_count; i++) {
        struct mqtt_exchange *x = &c->outbox.open[i];

        if (!outbox_misses(x, d->topic, d->partition) || x->offset != d->offset)
            continue;
        MARK("an MQTT message is sent again");
        buf_ref(d->bytes.buf);
        outbox_set_ready(c, x, d);
    }
    for (size_t i = 0; i < c->outbox.count; i++) {
        struct mqtt_queued *item = outbox_at(&c->outbox, i);

        item->is_superseded |=
            item->is_repeated &&
            bytes_equal(item->delivery->content.message.topic, d->content.message.topic);
    }
}

static struct mqtt_exchange *outbox_first_named(const struct mqtt_outbox *o)
{
    for (size_t i = 0; i < o->open_count; i++)
        if (o->open[i].phase == EXCHANGE_NAMED)
            return &o->open[i];
    return NULL;
}

struct bytes mqtt_outbox_missing_retained(const struct mqtt_client *c)
{
    const struct mqtt_exchange *x = outbox_first_named(&c->outbox);

    return x != NULL ? x->item.delivery->content.message.topic : (struct bytes){0};
}

void mqtt_outbox_reload_retained(struct mqtt_client *c, const Leat__MqttMessage *m)
{
    struct mqtt_exchange *x = outbox_first_named(&c->outbox);

    CHECK(x != NULL);
    /* A newer one follows as a record. */
    if (m == NULL || m->partition != x->partition || m->offset != x->offset) {
        outbox_give_up(c, x);
        return;
    }
    outbox_set_ready(c, x, mqtt_delivery_of_retained(c->shard, m));
}

bool mqtt_outbox_needs(const struct mqtt_client *c, const struct mqtt_topic *t)
{
    for (size_t i = 0; i < c->outbox.open_count; i++)
        if (c->outbox.open[i].topic == t && c->outbox.open[i].phase < EXCHANGE_RECEIVED)
            return true;
    return false;
}

bool mqtt_outbox_has_pending(const struct mqtt_client *c, const struct mqtt_topic *t)
{
    for (size_t i = 0; i < c->outbox.count; i++)
        if (outbox_at(&c->outbox, i)->delivery->topic == t)
            return true;
    return mqtt_outbox_needs(c, t);
}

void mqtt_outbox_drop_missing(struct mqtt_client *c)
{
    struct mqtt_outbox *o = &c->outbox;

    for (size_t i = 0; o->missing > 0 && i < o->open_count; i++) {
        struct mqtt_exchange *x = &o->open[i];
        const struct mqtt_interest *in = outbox_source(c, x->topic, x->generation);

        if (x->phase == EXCHANGE_MISSING &&
            (in == NULL || in->is_denied ||
             mqtt_interest_position(in, x->partition) > x->offset ||
             in->cursors[x->partition].sent_below <= x->offset))
            i -= outbox_give_up(c, x);
    }
}

void mqtt_outbox_take_ack(struct mqtt_client *c, const struct mqtt_ack *ack)
{
    struct mqtt_exchange *x = outbox_find(&c->outbox, ack->packet_id);
    const bool was_sent = x != NULL && (x->phase >= EXCHANGE_SENT || x->is_duplicate);

    if (!was_sent || x->item.qos != (ack->type == MQTT_PUBACK ? 1 : 2)) {
        if (ack->type == MQTT_PUBREC && ack->error.reason < MQTT_FAILURE)
            mqtt_client_send_ack(c, (struct mqtt_ack){MQTT_PUBREL,
                                                      ack->packet_id,
                                                      {MQTT_UNKNOWN_PACKET_ID, NULL}});
    } else if (ack->type == MQTT_PUBREC && ack->error.reason < MQTT_FAILURE) {
        outbox_set_phase(c, x, EXCHANGE_RECEIVED);
    } else if (ack->type != MQTT_PUBCOMP || x->phase >= EXCHANGE_RECEIVED) {
        outbox_close(c, x);
    }
}

/* ---- sending ---- */

static void outbox_write_properties(struct mqtt_queued item, int64_t left_ms,
                                    struct writer *w)
{
    if (item.delivery->content.expires_ms > 0) {
        write_u8(w, MQTT_PROPERTY_MESSAGE_EXPIRY);
        write_u32(w, left_ms < 0                   ? 0
                     : left_ms / 1000 < UINT32_MAX ? (uint32_t)((left_ms + 999) / 1000)
                                                   : UINT32_MAX);
    }
    if (item.identifiers != NULL)
        write_bytes(w, item.identifiers->data, item.identifiers->len);
    CHECK(!w->failed);
}

/* False if it has expired, or is larger than the client accepts. */
static bool outbox_publish(struct mqtt_client *c, struct mqtt_queued item,
                           uint16_t packet_id, bool is_duplicate)
{
    const struct mqtt_delivery *d = item.delivery;
    const int64_t left_ms = d->content.expires_ms > 0
                                ? d->content.expires_ms - node_stamp_time(c->node).wall_ms
                                : 1;
    struct writer *more = &c->shard->properties;
    struct mqtt_publish_parts packet;
    struct mqtt_message m = d->content.message;

    if (left_ms <= 0 && !is_duplicate)
        return false;
    m.qos = item.qos;
    m.is_retained = item.is_retained;
    m.packet_id = packet_id;
    more->len = 0;
    if (c->peer.version == MQTT_5)
        outbox_write_properties(item, left_ms, more);
    mqtt_write_publish(&packet, &c->peer, &m, d->bytes.buf, is_duplicate,
                       (struct bytes){more->data, more->len});
    if (packet.bytes > c->peer.packet_bytes_max) {
        metric_add(c->node->o.metrics, METRIC_MQTT_SKIPPED, 1);
        node_log(
            c->node, LOG_LEVEL_WARN, "mqtt.undelivered",
            "a packet of %zu bytes exceeds the Maximum Packet Size of the client %.256s",
            packet.bytes, c->id);
        return false;
    }
    if (!c->is_closed)
        c->host->send_publish(c->ctx, &packet);
    metric_add(c->node->o.metrics, METRIC_MQTT_DELIVERED, 1);
    return true;
}

/* True if the exchange is over. */
static bool outbox_publish_exchange(struct mqtt_client *c, struct mqtt_exchange *x)
{
    if (!outbox_publish(c, x->item, x->packet_id, x->is_duplicate))
        return outbox_give_up(c, x);
    outbox_set_phase(c, x, EXCHANGE_SENT);
    return false;
}

/* A retained message is not sent again before the older records of its partition. */
static bool outbox_follows_missing(const struct mqtt_client *c,
                                   const struct mqtt_exchange *x)
{
    for (const struct mqtt_exchange *before = c->outbox.open;
         c->outbox.missing > 0 && x->topic == NULL && before < x; before++)
        if (before->phase == EXCHANGE_MISSING && before->topic != NULL &&
            before->partition == x->partition &&
            bytes_equal(
                bytes_of(before->topic->name),
                mqtt_subscriber_topic_of(c, x->item.delivery->content.message.topic)))
            return true;
    return false;
}

/* Returns whether a PUBLISH still waits, which no later one may pass. */
static bool outbox_send_exchanges(struct mqtt_client *c)
{
    struct mqtt_outbox *o = &c->outbox;
    size_t in_flight = 0;
    bool waits = false;

    for (size_t i = 0; i < o->open_count; i++)
        in_flight += o->open[i].phase >= EXCHANGE_SENT;
    for (size_t i = 0; i < o->open_count; i++) {
        struct mqtt_exchange *x = &o->open[i];

        if (x->phase == EXCHANGE_RECEIVED && x->save <= c->session.saved) {
            x->phase = EXCHANGE_RELEASED;
            mqtt_client_send_ack(
                c, (struct mqtt_ack){.type = MQTT_PUBREL, .packet_id = x->packet_id});
        } else if (x->phase == EXCHANGE_NAMED) {
            waits = true;
        } else if (x->phase == EXCHANGE_READY && !outbox_follows_missing(c, x)) {
            waits = waits || x->save > c->session.saved ||
                    in_flight >= outbox_window(o) || !c->host->has_room(c->ctx);
            if (!waits && outbox_publish_exchange(c, x))
                i--;
            else
                in_flight += !waits;
        }
    }
    return waits;
}

static struct mqtt_exchange *outbox_begin_exchange(struct mqtt_client *c,
                                                   struct mqtt_queued item)
{
    struct mqtt_outbox *o = &c->outbox;
    const struct mqtt_delivery *d = item.delivery;

    do
        o->last_id = (uint16_t)(o->last_id % UINT16_MAX + 1);
    while (outbox_find(o, o->last_id) != NULL);
    c->session.is_changed = true;
    return outbox_open(o, (struct mqtt_exchange){.item = item,
                                                 .topic = d->topic,
                                                 .generation = d->generation,
                                                 .partition = d->partition,
                                                 .offset = d->offset,
                                                 .save = item.qos == 2 && !PLANT(69)
                                                             ? mqtt_session_save(c)
                                                             : 0,
                                                 .packet_id = o->last_id,
                                                 .phase = EXCHANGE_READY});
}

/* For the first message of the queue. */
static bool outbox_may_begin(const struct mqtt_outbox *o)
{
    return o->open_count < outbox_window(o) &&
           (o->retained == 0 || !outbox_has_many_retained(o));
}

void mqtt_outbox_send(struct mqtt_client *c)
{
    struct mqtt_outbox *o = &c->outbox;
    bool waits;

    if (c->is_closed || c->state != CLIENT_OPEN) {
        mqtt_subscriber_continue(c);
        return;
    }
    waits = outbox_send_exchanges(c);
    while (o->count > 0 && c->host->has_room(c->ctx) &&
           (outbox_at(o, 0)->qos == 0 ? !waits : outbox_may_begin(o))) {
        const struct mqtt_queued item = outbox_pop(c);
        struct mqtt_exchange *x = item.qos > 0 ? outbox_begin_exchange(c, item) : NULL;

        if (item.delivery->topic == NULL)
            mqtt_subscriber_on_retained(c, item.delivery->content.message.topic);
        if (x == NULL) {
            if (!item.is_superseded)
                outbox_publish(c, item, 0, false);
            outbox_release_item(item);
        } else if (!(waits = waits || x->save > 0)) {
            outbox_publish_exchange(c, x);
        }
    }
    mqtt_subscriber_continue(c);
}

/* A client that takes nothing gives back a queue above its share. The names of
 * unacknowledged retained messages are freed only with the connection. */
void mqtt_outbox_tick(struct mqtt_client *c)
{
    struct mqtt_outbox *o = &c->outbox;
    const bool gives_back = o->bytes > outbox_share(c) && outbox_is_blocked(c);
    const int64_t now_ms = c->node->now.mono_ms;

    if (now_ms - o->granted_ms >= MQTT_ASK_MS && o->grant.bytes > 0)
        mqtt_outbox_end_wait(c, SIZE_MAX);
    if (now_ms - c->heard_ms >= MQTT_ASK_MS && c->node->o.memory != NULL &&
        outbox_open_retained_bytes(o, false) > outbox_short_bytes() &&
        memory_wanted(c->node->o.memory, MEMORY_OUTPUT) > 0)
        mqtt_client_close(c, (struct mqtt_error){
                                 MQTT_QUOTA_EXCEEDED,
                                 "the client does not acknowledge, and memory is short"});
    if (o->is_too_large)
        mqtt_client_close(
            c, (struct mqtt_error){MQTT_QUOTA_EXCEEDED,
                                   "a stored batch is too large for memory.limit"});
    if (gives_back)
        o->refused_bytes = o->bytes;
    while (gives_back && o->count > 0) {
        const struct mqtt_queued item = outbox_pop(c);
        const struct mqtt_delivery *d = item.delivery;
        struct mqtt_interest *in = outbox_source(c, d->topic, d->generation);

        if (in != NULL)
            mqtt_interest_rewind(in, d->partition, d->offset);
        if (d->topic == NULL) /* the rest of the page is read again */
            c->subscriber.has_page = false;
        outbox_release_item(item);
    }
    if (o->count == 0 && o->capacity > 0)
        outbox_resize(c, 0);
    if (o->open_count == 0) {
        free(o->open);
        o->open = NULL;
        o->open_capacity = 0;
    }
    mqtt_outbox_drop_missing(c);
    mqtt_outbox_send(c);
}

/* ---- the session ---- */

void mqtt_outbox_save(const struct mqtt_client *c, struct arena *arena,
                      Leat__MqttProgress *p)
{
    const struct mqtt_outbox *o = &c->outbox;

    for (size_t i = 0; i < o->count; i++) {
        const struct mqtt_delivery *d = outbox_at(o, i)->delivery;
        int64_t *offsets =
            outbox_source(c, d->topic, d->generation) != NULL
                ? p->positions[mqtt_progress_position(p, d->topic)]->offsets
                : NULL;

        if (offsets != NULL && d->offset < offsets[d->partition] &&
            !outbox_at(o, i)->is_repeated)
            offsets[d->partition] = d->offset;
    }
    p->last_packet_id = o->last_id;
    p->outgoing =
        gateway_messages(arena, &leat__mqtt_outgoing__descriptor, o->open_count);
    for (const struct mqtt_exchange *x = o->open; p->n_outgoing < o->open_count; x++) {
        Leat__MqttOutgoing *out = p->outgoing[p->n_outgoing++];

        out->packet_id = x->packet_id;
        out->qos = x->item.qos;
        out->is_received = x->phase >= EXCHANGE_RECEIVED;
        out->position = outbox_source(c, x->topic, x->generation) != NULL
                            ? mqtt_progress_position(p, x->topic)
                            : -1;
        out->partition = x->partition;
        out->offset = x->offset;
        out->is_retained = x->item.is_retained;
        out->identifiers = mqtt_binary(x->item.identifiers != NULL ? *x->item.identifiers
                                                                   : (struct bytes){0});
        if (x->topic != NULL || x->item.delivery == NULL || c->session.expiry_s == 0)
            continue;
        out->retained = arena_alloc(arena, sizeof *out->retained);
        CHECK(out->retained != NULL);
        mqtt_content_to_wire(&x->item.delivery->content, out->retained);
        if (x->item.delivery->bytes.len > SAVED_RETAINED_BYTES)
            out->retained->payload.len = out->retained->properties.len = 0;
    }
}

void mqtt_outbox_load(struct mqtt_client *c, const Leat__MqttProgress *p)
{
    c->outbox.last_id = (uint16_t)(p->last_packet_id + IDS_SKIPPED);
    for (size_t i = 0; i < p->n_outgoing; i++) {
        const Leat__MqttOutgoing *out = p->outgoing[i];
        struct mqtt_interest *in = mqtt_progress_interest(c, p, out->position);
        const bool is_readable =
            in != NULL && (uint32_t)out->partition < (uint32_t)in->topic->count;
        struct mqtt_queued item = {
            NULL, (uint8_t)out->qos, out->is_retained,
            .identifiers = outbox_copy_identifiers(mqtt_bytes(out->identifiers))};
        enum exchange_phase phase =
            out->is_received ? EXCHANGE_RECEIVED : EXCHANGE_MISSING;

        if (out->retained != NULL &&
            mqtt_subscriber_may_receive(c, mqtt_bytes(out->retained->name))) {
            const struct mqtt_content content = mqtt_content_from_wire(out->retained);

            item.delivery = mqtt_delivery_new(c->node, &content);
            phase = content.message.payload.len > 0 ? EXCHANGE_READY : EXCHANGE_NAMED;
        }
        outbox_open(&c->outbox, (struct mqtt_exchange){
                                    .item = item,
                                    .topic = is_readable ? in->topic : NULL,
                                    .generation = is_readable ? in->topic->generation : 0,
                                    .partition = out->partition,
                                    .offset = out->offset,
                                    .packet_id = (uint16_t)out->packet_id,
                                    .phase = (uint8_t)phase,
                                    .is_duplicate = true});
        if (is_readable && !out->is_received)
            mqtt_interest_rewind(in, out->partition, out->offset);
    }
    mqtt_outbox_drop_missing(c);
}

void mqtt_outbox_release(struct mqtt_client *c)
{
    struct mqtt_outbox *o = &c->outbox;

    mqtt_outbox_end_wait(c, SIZE_MAX);
    while (o->count > 0)
        outbox_release_item(outbox_pop(c));
    outbox_resize(c, 0);
    for (size_t i = 0; i < o->open_count; i++)
        outbox_release_item(o->open[i].item);
    free(o->open);
    *o = (struct mqtt_outbox){0};
}
