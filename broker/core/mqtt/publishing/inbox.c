/* SPDX-License-Identifier: Apache-2.0
 *
 * Messages and changes of subscriptions wait here, so that acknowledgements and pings can
 * pass them. One call at a time stores all messages that have arrived since the last one:
 * retries cannot reorder them, and a fast client gets large batches. */
#include "broker/core/mqtt/client_inner.h"

#include "broker/core/mqtt/publishing/messages.h"
#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(INBOX_BYTES, 1024 * 1024, 64); /* no further packet is taken */
THRESHOLD(INBOX_FIRST_BYTES, 4096, 16);
THRESHOLD(INBOX_FILTER_PACKETS, 256, 1); /* that share one lookup and one save */

enum inbox_kind { KIND_MESSAGE, KIND_DUPLICATE, KIND_FILTERS, KIND_WILL };

/* Of a QoS 2 message. Its id is in use from PUBLISH until PUBCOMP. */
enum id_state {
    ID_FREE,
    ID_QUEUED,
    ID_STORED,
    ID_RELEASED,
    ID_SAVING, /* as released */
};

struct mqtt_inbox_id {
    uint16_t id;
    uint16_t checksum; /* of the message; 0: unknown */
    uint8_t state;
};

/* In its carrier's arena. */
struct mqtt_work {
    struct gateway_call call;
    struct mqtt_store store;
    struct mqtt_client *client;
    void (*end_call)(struct request *carrier);
    bool has_intents;
    struct gateway_step *wait; /* for the save with this number: */
    uint64_t save;
};

/* ---- packet ids ---- */

static size_t inbox_find_id(const struct mqtt_inbox *in, uint16_t id)
{
    size_t low = 0, high = in->id_count;

    while (low < high)
        if (in->ids[(low + high) / 2].id < id)
            low = (low + high) / 2 + 1;
        else
            high = (low + high) / 2;
    return low;
}

static enum id_state inbox_id_state(const struct mqtt_inbox *in, uint16_t id)
{
    const size_t at = inbox_find_id(in, id);

    return at < in->id_count && in->ids[at].id == id ? in->ids[at].state : ID_FREE;
}

static void inbox_set_id(struct mqtt_inbox *in, uint16_t id, enum id_state state)
{
    const size_t at = inbox_find_id(in, id);

    if (inbox_id_state(in, id) == ID_FREE) {
        CHECK(state != ID_FREE);
        in->ids = must_realloc(in->ids, (in->id_count / 64 + 1) * 64 * sizeof *in->ids);
        memmove(in->ids + at + 1, in->ids + at, (in->id_count++ - at) * sizeof *in->ids);
    }
    in->ids[at].id = id;
    in->ids[at].state = (uint8_t)state;
    if (state == ID_FREE)
        memmove(in->ids + at, in->ids + at + 1, (--in->id_count - at) * sizeof *in->ids);
}

static void inbox_add_id(struct mqtt_inbox *in, uint16_t id, uint16_t checksum,
                         enum id_state state)
{
    inbox_set_id(in, id, state);
    in->ids[inbox_find_id(in, id)].checksum = checksum;
}

/* As MqttProgress.received has it. */
static uint32_t inbox_saved_id(const struct mqtt_inbox *in, uint16_t id)
{
    CHECK(inbox_id_state(in, id) != ID_FREE);
    return (uint32_t)in->ids[inbox_find_id(in, id)].checksum << 16 | id;
}

/* Without the properties, since the expiry changes when a message is sent again. */
static uint16_t inbox_checksum(const struct mqtt_message *m)
{
    const uint32_t of_topic = crc32c((uint32_t)m->topic.len, m->topic.data, m->topic.len);

    return (uint16_t)(crc32c(of_topic, m->payload.data, m->payload.len) % UINT16_MAX + 1);
}

/* A client that has lost its state uses the id of a stored message for a new one. */
static bool inbox_is_duplicate(const struct mqtt_inbox *in, uint16_t id,
                               uint16_t checksum)
{
    const enum id_state state = inbox_id_state(in, id);
    const uint16_t stored =
        state == ID_STORED ? in->ids[inbox_find_id(in, id)].checksum : 0;

    return state != ID_FREE && (stored == 0 || stored == checksum || PLANT(104));
}

/* After PUBCOMP the client uses the id again, so the session must have forgotten it. */
void mqtt_inbox_release_id(struct mqtt_client *c, uint16_t packet_id)
{
    const enum id_state state = inbox_id_state(&c->inbox, packet_id);

    if (state == ID_STORED && mqtt_session_save(c) > 0 && !PLANT(67)) {
        inbox_set_id(&c->inbox, packet_id, ID_RELEASED);
    } else if (state == ID_STORED) {
        inbox_set_id(&c->inbox, packet_id, ID_FREE);
        mqtt_client_send_ack(
            c, (struct mqtt_ack){.type = MQTT_PUBCOMP, .packet_id = packet_id});
    } else if (state < ID_RELEASED) {
        mqtt_client_send_ack(
            c,
            (struct mqtt_ack){MQTT_PUBCOMP, packet_id, {MQTT_UNKNOWN_PACKET_ID, NULL}});
    }
}

void mqtt_inbox_save(struct mqtt_client *c, struct arena *arena, Leat__MqttProgress *p)
{
    struct mqtt_inbox *in = &c->inbox;

    p->received = arena_alloc(arena, in->id_count * sizeof *p->received + 1);
    CHECK(p->received != NULL);
    for (size_t i = 0; i < in->id_count; i++)
        if (in->ids[i].state == ID_STORED)
            p->received[p->n_received++] = inbox_saved_id(in, in->ids[i].id);
        else if (in->ids[i].state == ID_RELEASED)
            in->ids[i].state = ID_SAVING;
}

void mqtt_inbox_on_saved(struct mqtt_client *c)
{
    struct mqtt_inbox *in = &c->inbox;
    struct writer *out = mqtt_client_output(c);
    size_t kept = 0;

    for (size_t i = 0; i < in->id_count; i++)
        if (in->ids[i].state == ID_SAVING)
            mqtt_write_ack(
                out, &c->peer,
                (struct mqtt_ack){.type = MQTT_PUBCOMP, .packet_id = in->ids[i].id});
        else
            in->ids[kept++] = in->ids[i];
    in->id_count = kept;
    mqtt_client_send(c);
}

void mqtt_inbox_load(struct mqtt_client *c, const Leat__MqttProgress *p)
{
    for (size_t i = 0; i < p->n_received; i++)
        inbox_add_id(&c->inbox, (uint16_t)p->received[i],
                     (uint16_t)(p->received[i] >> 16), ID_STORED);
}

/* ---- the queue ---- */

static void inbox_report_bytes(const struct mqtt_client *c)
{
    if (c->ctx != NULL)
        c->host->hold(c->ctx, c->inbox.waiting.capacity + c->inbox.current.capacity);
}

static void inbox_add(struct mqtt_client *c, enum inbox_kind kind, struct bytes packet)
{
    struct writer *w = &c->inbox.waiting;
    const size_t capacity = w->capacity;
    uint8_t *to;

    if (capacity == 0 && write_reserve(w, INBOX_FIRST_BYTES) != NULL)
        w->len = 0;
    to = write_reserve(w, packet.len + 1);
    CHECK(to != NULL);
    to[0] = (uint8_t)kind;
    memcpy(to + 1, packet.data, packet.len);
    if (w->capacity != capacity)
        inbox_report_bytes(c);
}

void mqtt_inbox_add_publish(struct mqtt_client *c, const struct mqtt_message *m,
                            struct bytes packet)
{
    const uint16_t checksum = m->qos == 2 ? inbox_checksum(m) : 0;
    const bool is_duplicate =
        m->qos == 2 && inbox_is_duplicate(&c->inbox, m->packet_id, checksum);

    if (is_duplicate)
        MARK("a QoS 2 message comes again");
    else if (m->qos == 2)
        inbox_add_id(&c->inbox, m->packet_id, checksum, ID_QUEUED);
    inbox_add(c, is_duplicate ? KIND_DUPLICATE : KIND_MESSAGE, packet);
}

void mqtt_inbox_add_filters(struct mqtt_client *c, struct bytes packet)
{
    inbox_add(c, KIND_FILTERS, packet);
}

void mqtt_inbox_add_will(struct mqtt_client *c)
{
    inbox_add(c, KIND_WILL, (struct bytes){(const uint8_t[]){MQTT_PUBLISH << 4, 0}, 2});
}

bool mqtt_inbox_is_full(const struct mqtt_client *c)
{
    return c->inbox.waiting.len >= INBOX_BYTES;
}

/* The packet at `at` of `current`; returns its kind. */
static enum inbox_kind inbox_peek(const struct mqtt_inbox *in, size_t at,
                                  struct mqtt_frame *frame)
{
    CHECK(mqtt_read_frame(
        (struct bytes){in->current.data + at + 1, in->current.len - at - 1}, frame));
    return in->current.data[at];
}

void mqtt_inbox_discard(struct mqtt_client *c)
{
    c->inbox.at = c->inbox.current.len;
    c->inbox.waiting.len = 0;
}

void mqtt_inbox_release(struct mqtt_client *c)
{
    CHECK(c->inbox.work == NULL);
    writer_release(&c->inbox.waiting);
    writer_release(&c->inbox.current);
    writer_release(&c->inbox.intents);
    free(c->inbox.ids);
    c->inbox = (struct mqtt_inbox){.is_advancing = c->inbox.is_advancing};
    inbox_report_bytes(c);
}

/* ---- results ---- */

static struct mqtt_error inbox_error_of(const struct mqtt_client *c,
                                        const struct mqtt_submission *item)
{
    const enum status status = item->status;
    const bool may_retry =
        (status_is_retriable(status) && status != STATUS_UNKNOWN_TOPIC_OR_PARTITION) ||
        status == STATUS_UNKNOWN_API ||
        (item->publish != NULL && c->producer.is_unsettled) ||
        status == STATUS_OUT_OF_ORDER_SEQUENCE;

    if (status == STATUS_INVALID_PRODUCER_EPOCH)
        return mqtt_session_lost;
    return (struct mqtt_error){status == STATUS_OK ? MQTT_SUCCESS
                               : may_retry         ? MQTT_BUSY
                               : status == STATUS_TOPIC_AUTHORIZATION_FAILED
                                   ? MQTT_NOT_AUTHORIZED
                               : status == STATUS_TOO_MANY ? MQTT_QUOTA_EXCEEDED
                                                           : MQTT_IMPLEMENTATION_SPECIFIC,
                               item->why};
}

/* Only version 5 can refuse a message, and a client does not send that one again. In all
 * other cases the connection is closed, with this message unacknowledged. Those that were
 * stored are acknowledged first, or each new connection would store them again. */
static void inbox_respond(struct mqtt_work *w)
{
    struct mqtt_client *c = w->client;
    struct writer *out = mqtt_client_output(c);
    struct mqtt_error fatal = {0};

    for (size_t i = 0; i < w->store.count; i++) {
        const struct mqtt_submission *item = &w->store.items[i];
        const struct mqtt_message *m = &item->message;
        const struct mqtt_error e = inbox_error_of(c, item);
        const bool is_answered = e.reason != MQTT_BUSY &&
                                 e.reason != mqtt_session_lost.reason && m->qos > 0 &&
                                 c->peer.version == MQTT_5;

        if (e.reason)
            mqtt_client_count_refusal(c, e);
        if (e.reason && !is_answered)
            fatal = fatal.reason ? fatal : e;
        else if (m->qos > 0 && !m->is_will &&
                 (e.reason || m->qos == 1 ||
                  inbox_id_state(&c->inbox, m->packet_id) >= ID_STORED))
            mqtt_write_ack(out, &c->peer,
                           (struct mqtt_ack){m->qos == 1 ? MQTT_PUBACK : MQTT_PUBREC,
                                             m->packet_id, e});
    }
    mqtt_client_send(c);
    if (!fatal.reason && c->producer.is_unsettled)
        fatal =
            (struct mqtt_error){MQTT_BUSY, "the messages could not be stored in time"};
    if (fatal.reason) {
        mqtt_inbox_discard(c);
        mqtt_client_close(c, fatal);
    }
    c->inbox.work = NULL;
    mqtt_inbox_advance(c);
    gateway_finish(&w->call);
}

static void inbox_await_save(struct mqtt_work *w, gateway_then *then)
{
    w->save = mqtt_session_save(w->client);
    w->wait = gateway_wait(&w->call, then);
    mqtt_inbox_continue(w->client);
}

void mqtt_inbox_continue(struct mqtt_client *c)
{
    struct mqtt_work *w = c->inbox.work;
    struct gateway_step *wait = w != NULL ? w->wait : NULL;

    if (c->inbox.id_count == 0) {
        free(c->inbox.ids);
        c->inbox.ids = NULL;
    }
    if (wait == NULL ||
        (c->session.saved < w->save && !c->session.is_lost &&
         c->node->now.mono_ms - w->call.carrier->arrived.mono_ms < MQTT_PATIENCE_MS))
        return;
    w->wait = NULL;
    gateway_wake(wait);
}

/* Without the save, the messages that needed it count as not stored. */
static bool inbox_check_save(struct mqtt_work *w, bool has_results)
{
    if (w->client->session.saved >= w->save)
        return true;
    w->client->producer.is_unsettled = true;
    for (struct mqtt_submission *item = w->store.items;
         item < w->store.items + w->store.count; item++)
        if (item->publish != NULL && (item->status || !has_results)) {
            item->status = STATUS_COORDINATOR_NOT_AVAILABLE;
            item->why = "the coordinator of the MQTT session is not available";
        }
    return false;
}

static void inbox_on_withdrawn(struct gateway_call *g, struct gateway_step *s)
{
    struct mqtt_work *w = container_of(g, struct mqtt_work, call);

    inbox_check_save(w, true);
    inbox_respond(w);
}

/* The intent of a refused batch must go before its ids or its sequence numbers are used
 * again. That of a batch with an unknown outcome stays for the coordinator to settle. */
static void inbox_on_stored(struct mqtt_store *s)
{
    struct mqtt_work *w = container_of(s, struct mqtt_work, store);
    struct mqtt_client *c = w->client;
    bool has_refusal = false;

    for (const struct mqtt_submission *item = s->items; item < s->items + s->count;
         item++) {
        has_refusal |= item->status && item->publish != NULL;
        if (item->message.qos == 2 && !item->message.is_will &&
            (item->topic.len > 0 || item->status))
            inbox_set_id(&c->inbox, item->message.packet_id,
                         item->status ? ID_FREE : ID_STORED);
    }
    if (w->has_intents && !c->producer.is_unsettled) {
        c->inbox.intents.len = 0;
        c->session.is_changed = true;
    }
    if (w->has_intents && has_refusal && !c->producer.is_unsettled)
        inbox_await_save(w, inbox_on_withdrawn);
    else
        inbox_respond(w);
}

/* ---- intents: a session knows each batch with QoS 2 messages before it is sent ---- */

static void inbox_on_intended(struct gateway_call *g, struct gateway_step *s)
{
    struct mqtt_work *w = container_of(g, struct mqtt_work, call);

    if (inbox_check_save(w, false))
        mqtt_store_resume(&w->store);
    else
        inbox_respond(w);
}

static bool inbox_needs_intent(const struct mqtt_submission *item)
{
    return item->batch != NULL && item->message.qos == 2;
}

/* For the batch of the item at `first`. `is_listed` is by item. */
static void inbox_write_intent(struct mqtt_work *w, size_t first, bool *is_listed,
                               uint32_t *ids)
{
    const struct mqtt_submission *items = w->store.items;
    Leat__MqttProgress progress = LEAT__MQTT_PROGRESS__INIT;
    Leat__MqttIntent intent = LEAT__MQTT_INTENT__INIT, *intents = &intent;

    intent.topic_id =
        mqtt_binary((struct bytes){items[first].publish->topic_id.id, UUID_BYTES});
    intent.partition = items[first].batch->partition;
    intent.sequence = items[first].batch->sequence;
    intent.count = items[first].batch->count;
    intent.packet_ids = ids;
    for (size_t i = first; i < w->store.count; i++) {
        if (!inbox_needs_intent(&items[i]) || items[i].batch != items[first].batch)
            continue;
        is_listed[i] = true;
        ids[intent.n_packet_ids++] =
            inbox_saved_id(&w->client->inbox, items[i].message.packet_id);
    }
    progress.intents = &intents;
    progress.n_intents = 1;
    rpc_pack(&progress.base, &w->client->inbox.intents);
}

static void inbox_on_planned(struct mqtt_store *s)
{
    struct mqtt_work *w = container_of(s, struct mqtt_work, store);
    bool *is_listed = gateway_alloc(&w->call, s->count * sizeof *is_listed);
    uint32_t *ids = gateway_alloc(&w->call, s->count * sizeof *ids);

    for (size_t i = 0; i < s->count; i++)
        if (inbox_needs_intent(&s->items[i]) && !is_listed[i])
            inbox_write_intent(w, i, is_listed, ids);
    CHECK(!w->client->inbox.intents.failed);
    inbox_await_save(w, inbox_on_intended);
}

/* ---- calls ---- */

static void inbox_on_begin_delay(struct gateway_call *g, struct gateway_step *s)
{
    mqtt_store_start(&container_of(g, struct mqtt_work, call)->store);
}

/* A connection may close anywhere in the shard's turn, also after the commit. */
static void inbox_begin_store(struct gateway_call *g)
{
    struct mqtt_work *w = container_of(g, struct mqtt_work, call);

    if (w->client->is_closed && !g->node->stopping)
        gateway_delay(g, 1, inbox_on_begin_delay);
    else
        mqtt_store_start(&w->store);
}

static void inbox_on_responded(struct gateway_call *g)
{
}

static void inbox_on_call_done(struct gateway_call *g)
{
    container_of(g, struct mqtt_work, call)->end_call(g->carrier);
}

void mqtt_client_start_call(struct mqtt_client *c, bool may_create_topics)
{
    struct mqtt_work *w = c->inbox.work;

    w->call.may_create_topics = may_create_topics;
    gateway_begin(c->node, &w->call, c->node->now, inbox_begin_store);
}

void mqtt_client_drop_call(struct mqtt_client *c)
{
    c->inbox.work = NULL;
    c->keeps_will &= !c->session.is_local; /* there is no call to follow */
    mqtt_inbox_discard(c);
    mqtt_client_close(c, (struct mqtt_error){0});
}

static void inbox_read_item(const struct mqtt_client *c, const struct mqtt_frame *frame,
                            enum inbox_kind kind, struct mqtt_submission *item)
{
    *item = (struct mqtt_submission){0};
    if (kind == KIND_WILL)
        item->message = c->will->message;
    else
        mqtt_read_valid_publish(frame, c->peer.version, &item->message);
    if (kind == KIND_DUPLICATE)
        return;
    if (mqtt_client_may(c, true, item->message.topic)) {
        item->topic = mqtt_rules_topic(config_text(c->node->o.config, CONFIG_MQTT_RULES),
                                       item->message.topic);
    } else {
        item->status = STATUS_TOPIC_AUTHORIZATION_FAILED;
        item->why =
            c->session.is_secondary
                ? mqtt_id_is_reserved
                : "mqtt.acl does not allow the client to write to this MQTT topic";
    }
}

static size_t inbox_count_messages(const struct mqtt_inbox *in)
{
    struct mqtt_frame frame;
    size_t count = 0;

    for (size_t at = in->at; count < MQTT_RECEIVE_MAX && at < in->current.len &&
                             inbox_peek(in, at, &frame) != KIND_FILTERS;
         at += frame.bytes + 1)
        count++;
    return count;
}

/* The messages of a call form one batch in each partition, so that a refused one leaves
 * no gap in the sequence numbers. Returns the bytes of their packets. */
static size_t inbox_take_messages(struct mqtt_client *c, struct mqtt_work *w,
                                  size_t count)
{
    struct mqtt_inbox *in = &c->inbox;
    const size_t first = in->at;
    size_t bound = BATCH_HEADER, limit = SIZE_MAX;
    struct bytes topic = {0};

    for (; w->store.count < count; w->store.count++) {
        struct mqtt_submission *item = &w->store.items[w->store.count];
        struct mqtt_frame frame;
        const enum inbox_kind kind = inbox_peek(in, in->at, &frame);

        inbox_read_item(c, &frame, kind, item);
        if (item->topic.len > 0 && item->topic.data != topic.data) {
            const size_t most = publish_batch_bytes_max(c->node, item->topic);

            topic = item->topic;
            limit = most < limit ? most : limit;
        }
        bound += mqtt_record_bound(&item->message);
        if (bound > limit && w->store.count > 0)
            break;
        w->has_intents |= item->message.qos == 2 && item->topic.len > 0 &&
                          c->session.expiry_s > 0 && !PLANT(66);
        in->at += frame.bytes + 1;
    }
    return in->at - first - w->store.count;
}

static void inbox_submit(struct mqtt_client *c)
{
    const size_t count = inbox_count_messages(&c->inbox);
    struct request *carrier = c->host->new_call(c->ctx);
    struct mqtt_work *w = arena_zalloc(&carrier->arena, sizeof *w);
    struct mqtt_submission *items = arena_alloc(&carrier->arena, count * sizeof *items);
    size_t bytes;

    CHECK(w != NULL && items != NULL);
    w->client = c;
    w->end_call = c->host->end_call;
    w->call = (struct gateway_call){
        .carrier = carrier, .respond = inbox_on_responded, .done = inbox_on_call_done};
    w->store = (struct mqtt_store){
        .call = &w->call,
        .items = items,
        .client_id = c->id,
        .alive_ms = c->heard_ms,
        .is_bridge = c->subscriber.is_bridge,
        .will = c->will_id,
        .producer = c->session.is_local || PLANT(65) ? NULL : &c->producer,
        .is_delivered = !c->session.is_local &&
                        config_number(c->node->o.config, CONFIG_MQTT_SUBSCRIPTIONS),
        .then = inbox_on_stored};
    bytes = inbox_take_messages(c, w, count);
    if (w->has_intents)
        w->store.planned = inbox_on_planned;
    c->inbox.work = w;
    c->host->submit_call(
        carrier, bytes + (items[0].message.is_will ? items[0].message.payload.len : 0));
}

static void inbox_take_filters(struct mqtt_client *c)
{
    struct mqtt_inbox *in = &c->inbox;
    struct mqtt_frame frame;

    for (size_t count = 0; count < INBOX_FILTER_PACKETS && in->at < in->current.len &&
                           inbox_peek(in, in->at, &frame) == KIND_FILTERS;
         count++) {
        in->at += frame.bytes + 1;
        if (!c->is_closed)
            mqtt_subscriber_take(c, &frame);
    }
    if (!c->is_closed)
        mqtt_subscriber_begin(c);
}

/* False if no packet is left. */
static bool inbox_refill(struct mqtt_client *c)
{
    struct mqtt_inbox *in = &c->inbox;

    if (in->at < in->current.len ||
        (in->current.capacity == 0 && in->waiting.capacity == 0))
        return in->at < in->current.len;
    writer_release(&in->current);
    in->current = in->waiting;
    in->waiting = writer_growing();
    in->at = 0;
    if (in->current.len == 0)
        writer_release(&in->current);
    inbox_report_bytes(c);
    return in->current.len > 0;
}

void mqtt_inbox_advance(struct mqtt_client *c)
{
    struct mqtt_inbox *in = &c->inbox;
    struct mqtt_frame frame;

    if (in->is_advancing)
        return;
    in->is_advancing = true;
    while (c->state <= CLIENT_ENDING && in->work == NULL &&
           !c->subscriber.is_subscribing) {
        if (!inbox_refill(c)) {
            mqtt_client_on_drained(c);
            if (in->waiting.len == 0)
                break;
        } else if (inbox_peek(in, in->at, &frame) != KIND_FILTERS) {
            inbox_submit(c);
        } else {
            inbox_take_filters(c);
        }
    }
    in->is_advancing = false;
}
