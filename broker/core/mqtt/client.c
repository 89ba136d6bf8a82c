/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/client_inner.h"

#include "broker/core/settings/config.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    BATCH_OVERHEAD = 256, /* of a batch with one message, beyond its packet */
    SCRATCH_KEPT_BYTES = 128 * 1024,
};

const struct mqtt_error mqtt_taken_over = {
    MQTT_TAKEN_OVER, "another connection has the same MQTT client id"};
const struct mqtt_error mqtt_session_lost = {
    MQTT_ADMINISTRATIVE, "the MQTT session was deleted or ended by its coordinator, or "
                         "another connection has it"};
const char mqtt_id_is_reserved[] =
    "mqtt.acl does not allow this MQTT topic: rules with %c do not apply, because "
    "another user's session has the client id ('leat mqtt list')";
const struct mqtt_error mqtt_cannot_route = {
    MQTT_SHUTTING_DOWN, "this broker's metadata is out of date; use another broker"};

/* ---- output ---- */

struct writer *mqtt_client_output(struct mqtt_client *c)
{
    c->shard->output.len = 0;
    return &c->shard->output;
}

void mqtt_client_send(struct mqtt_client *c)
{
    struct writer *w = &c->shard->output;

    CHECK(!w->failed);
    if (!c->is_closed && w->len > 0)
        c->host->send(c->ctx, (struct bytes){w->data, w->len});
    if (w->capacity > SCRATCH_KEPT_BYTES) {
        writer_release(w);
        *w = writer_growing();
    }
}

void mqtt_client_send_ack(struct mqtt_client *c, struct mqtt_ack ack)
{
    mqtt_write_ack(mqtt_client_output(c), &c->peer, ack);
    mqtt_client_send(c);
}

/* ---- beginning ---- */

static struct mqtt_will *mqtt_will_new(const struct mqtt_connect *connect)
{
    struct mqtt_will *w = must_alloc(sizeof *w + mqtt_message_bytes(&connect->will));

    w->message = connect->will;
    w->delay_s = connect->will_delay_s;
    mqtt_message_move(&w->message, w->bytes);
    return w;
}

static struct bytes mqtt_client_key(const struct mqtt_client *c)
{
    return (struct bytes){(const uint8_t *)&c->session.connection,
                          sizeof c->session.connection};
}

static char *mqtt_client_choose_id(const struct mqtt_client *c, struct bytes sent)
{
    char assigned[32];

    if (sent.len > 0)
        return memcpy(must_zalloc(sent.len + 1), sent.data, sent.len);
    (void)snprintf(assigned, sizeof assigned, "leat-%016" PRIx64, c->session.connection);
    return must_text(assigned);
}

struct mqtt_client *mqtt_client_new(struct node *n, const struct mqtt_client_options *o)
{
    const struct mqtt_connect *connect = o->connect;
    struct mqtt_client *c = must_alloc(sizeof *c);

    *c = (struct mqtt_client){
        .shard = mqtt_shard_of(n),
        .node = n,
        .host = o->host,
        .ctx = o->ctx,
        .peer = {connect->version, connect->wants_reasons, connect->packet_bytes_max},
        .implied_options = connect->is_bridge
                               ? MQTT_OPTION_NO_LOCAL | MQTT_OPTION_RETAIN_AS_PUBLISHED
                               : 0,
        .keep_alive_s = connect->keep_alive_s,
        .address = must_text(o->address),
        .is_id_assigned = connect->client_id.len == 0,
        .who = *o->who,
        .will = connect->has_will ? mqtt_will_new(connect) : NULL,
        .keeps_will = connect->has_will,
        .will_bytes = mqtt_message_bytes(&connect->will),
        .will_id = connect->has_will ? mqtt_will_id_of(&connect->will)
                                     : (struct mqtt_will_id){0},
        .producer.id = -1,
        .session = {.clean_start = connect->clean_start,
                    .asked_expiry_s = connect->session_expiry_s},
        .inbox = {.waiting = writer_growing(),
                  .current = writer_growing(),
                  .intents = writer_growing()},
        .outbox.receive_max = connect->receive_max,
        .subscriber = {.acks = writer_growing(),
                       .reloaded = writer_growing(),
                       .after = writer_growing(),
                       .page_end = writer_growing(),
                       .identifiers = writer_growing()}};
    c->who.principal.data =
        (const uint8_t *)must_text((const char *)o->who->principal.data);
    c->who.alias = o->who->alias != NULL ? must_text(o->who->alias) : NULL;
    do
        c->session.connection = prng_next(&n->random);
    while (map_get(&c->shard->clients, mqtt_client_key(c)) != NULL);
    c->id = mqtt_client_choose_id(c, connect->client_id);
    CHECK(map_put(&c->shard->clients, mqtt_client_key(c), c));
    c->shard->active++;
    mqtt_shard_wake(c->shard);
    mqtt_session_connect(c);
    return c;
}

bool mqtt_client_may(const struct mqtt_client *c, bool writes, struct bytes filter)
{
    const char *acl = config_text(c->node->o.config, CONFIG_MQTT_ACL), *name;

    if (acl[0] == '\0' || c->who.is_super)
        return true;
    name = strchr((const char *)c->who.principal.data, ':');
    return mqtt_acl_allows(acl,
                           &(struct mqtt_identity){bytes_of(name != NULL ? name + 1 : ""),
                                                   bytes_of(c->id),
                                                   c->session.is_secondary},
                           writes, filter);
}

/* A packet of that size can be stored in a topic with the default settings. */
static uint32_t mqtt_client_announced_bytes(const struct mqtt_client *c)
{
    const struct config *config = c->node->o.config;
    const int64_t by_packet = config_number(config, CONFIG_MQTT_PACKET_BYTES);
    const int64_t by_batch =
        topic_batch_bytes_max(&config->topic_defaults, &config->topic_defaults);

    return (uint32_t)(by_packet <= by_batch && by_packet > by_batch - BATCH_OVERHEAD
                          ? by_batch - BATCH_OVERHEAD
                          : by_packet);
}

void mqtt_client_accept(struct mqtt_client *c, const Leat__MqttProgress *progress)
{
    CHECK(c->state == CLIENT_CONNECTING);
    c->state = CLIENT_OPEN;
    c->heard_ms = c->node->now.mono_ms;
    mqtt_write_accepted(
        mqtt_client_output(c), &c->peer,
        &(struct mqtt_accepted){.is_session_present = progress != NULL,
                                .has_session_expiry =
                                    c->session.expiry_s != c->session.asked_expiry_s,
                                .session_expiry_s = c->session.expiry_s,
                                .packet_bytes_max = mqtt_client_announced_bytes(c),
                                .assigned_id = c->is_id_assigned ? c->id : NULL});
    mqtt_client_send(c);
    c->host->connected(c->ctx, true);
    if (progress != NULL)
        mqtt_progress_load(c, progress);
    if (c->is_closed)
        mqtt_client_fail(c, (struct mqtt_error){0});
}

/* ---- packets ---- */

bool mqtt_client_is_reading(const struct mqtt_client *c)
{
    return c->state > CLIENT_OPEN || (c->state == CLIENT_OPEN && !mqtt_inbox_is_full(c));
}

bool mqtt_client_is_open(const struct mqtt_client *c)
{
    return c->state == CLIENT_OPEN;
}

void mqtt_client_count_refusal(const struct mqtt_client *c, struct mqtt_error e)
{
    metric_add(c->node->o.metrics, METRIC_MQTT_ERRORS, 1);
    if (c->ctx != NULL)
        c->host->log_refusal(c->ctx, e.message);
}

static struct mqtt_error mqtt_client_take_disconnect(struct mqtt_client *c,
                                                     const struct mqtt_frame *frame)
{
    const int64_t most_s =
        config_number(c->node->o.config, CONFIG_MQTT_SESSION_EXPIRY_MAX) / 1000;
    struct mqtt_disconnect d;
    const struct mqtt_error e = mqtt_read_disconnect(frame, c->peer.version, &d);

    if (e.reason)
        return e;
    if (d.session_expiry_s > 0 && c->session.asked_expiry_s == 0)
        return (struct mqtt_error){
            MQTT_PROTOCOL_ERROR, "DISCONNECT cannot keep a session that CONNECT did not"};
    if (d.has_session_expiry && c->session.expiry_s > 0)
        c->session.expiry_s =
            d.session_expiry_s < most_s ? d.session_expiry_s : (uint32_t)most_s;
    c->keeps_will &= d.keeps_will;
    mqtt_client_fail(c, e);
    return e;
}

static struct mqtt_error mqtt_client_take_packet(struct mqtt_client *c,
                                                 const struct mqtt_frame *frame,
                                                 struct bytes packet)
{
    struct mqtt_error e = {MQTT_PROTOCOL_ERROR, "unexpected MQTT packet"};
    struct mqtt_message message;
    struct mqtt_filters filters;
    struct mqtt_ack ack;

    if (frame->type == MQTT_PUBLISH) {
        if (!(e = mqtt_read_publish(frame, c->peer.version, &message)).reason)
            mqtt_inbox_add_publish(c, &message, packet);
        else
            mqtt_client_count_refusal(c, e);
    } else if (frame->type >= MQTT_PUBACK && frame->type <= MQTT_PUBCOMP) {
        if (!(e = mqtt_read_ack(frame, c->peer.version, &ack)).reason &&
            ack.type == MQTT_PUBREL)
            mqtt_inbox_release_id(c, ack.packet_id);
        else if (!e.reason)
            mqtt_outbox_take_ack(c, &ack);
    } else if (frame->type == MQTT_SUBSCRIBE || frame->type == MQTT_UNSUBSCRIBE) {
        if (!(e = mqtt_read_filters(frame, c->peer.version, &filters)).reason)
            mqtt_inbox_add_filters(c, packet);
    } else if (frame->type == MQTT_PINGREQ && frame->flags == 0 && frame->body.len == 0) {
        write_u16(mqtt_client_output(c), MQTT_PINGRESP << 12);
        mqtt_client_send(c);
        e.reason = MQTT_SUCCESS;
    } else if (frame->type == MQTT_DISCONNECT) {
        e = mqtt_client_take_disconnect(c, frame);
    }
    return e;
}

void mqtt_client_on_input(struct mqtt_client *c)
{
    if (c->state == CLIENT_OPEN)
        c->heard_ms = c->node->now.mono_ms;
}

void mqtt_client_take(struct mqtt_client *c, const struct mqtt_frame *frame,
                      const uint8_t *packet)
{
    struct mqtt_error e;

    CHECK(c->state != CLIENT_CONNECTING);
    if (c->state != CLIENT_OPEN)
        return;
    mqtt_client_on_input(c);
    e = mqtt_client_take_packet(c, frame, (struct bytes){packet, frame->bytes});
    if (e.reason)
        mqtt_client_fail(c, e);
}

void mqtt_client_flush(struct mqtt_client *c)
{
    mqtt_inbox_advance(c);
    mqtt_outbox_send(c);
}

void mqtt_client_on_room(struct mqtt_client *c)
{
    mqtt_outbox_send(c);
}

/* ---- ending ---- */

static const char *mqtt_error_log_message(struct mqtt_error e)
{
    return e.reason && e.reason != MQTT_SHUTTING_DOWN ? e.message : NULL;
}

const char *mqtt_client_pending_refusal(const struct mqtt_client *c)
{
    return c->state == CLIENT_ENDING && !c->is_closed ? mqtt_error_log_message(c->error)
                                                      : NULL;
}

static void mqtt_client_close_socket(struct mqtt_client *c, struct mqtt_error e)
{
    if (c->is_closed)
        return;
    if (c->state == CLIENT_CONNECTING &&
        (e.reason == MQTT_TAKEN_OVER || e.reason == MQTT_ADMINISTRATIVE ||
         e.reason == MQTT_SHUTTING_DOWN))
        e.reason = MQTT_UNAVAILABLE; /* CONNACK has no such codes */
    if (c->state == CLIENT_CONNECTING)
        mqtt_write_refused(mqtt_client_output(c), &c->peer, e);
    else if (e.reason)
        mqtt_write_disconnect(mqtt_client_output(c), &c->peer, e);
    else
        mqtt_client_output(c);
    mqtt_client_send(c);
    c->is_closed = true;
    c->host->close(c->ctx, mqtt_error_log_message(e));
}

void mqtt_client_fail(struct mqtt_client *c, struct mqtt_error e)
{
    if (c->state == CLIENT_CONNECTING) {
        mqtt_client_close_socket(c, e);
        c->keeps_will = false;
        c->state = CLIENT_ENDING;
        mqtt_session_end(c);
        c->host->connected(c->ctx, false);
    } else if (c->state == CLIENT_OPEN) {
        c->state = CLIENT_ENDING;
        c->ended_ms = c->node->now.mono_ms;
        c->error = e;
        mqtt_inbox_advance(c);
    }
}

void mqtt_client_close(struct mqtt_client *c, struct mqtt_error e)
{
    mqtt_client_close_socket(c, e);
    mqtt_subscriber_stop(c);
    mqtt_client_fail(c, e);
    mqtt_inbox_advance(c);
}

void mqtt_client_on_drained(struct mqtt_client *c)
{
    if (c->state != CLIENT_ENDING)
        return;
    if (c->session.is_local && c->keeps_will && c->error.reason != MQTT_SHUTTING_DOWN &&
        !c->node->stopping && c->ctx != NULL) {
        c->keeps_will = false;
        mqtt_inbox_add_will(c);
        return;
    }
    if (c->keeps_will && c->ctx != NULL)
        c->session.will_grace_ms = c->host->charge_will(c->ctx, c->will_bytes);
    mqtt_client_close_socket(c, c->error);
    mqtt_subscriber_stop(c);
    mqtt_session_end(c);
}

/* One that is connecting notices it at its next step. */
void mqtt_client_on_closed(struct mqtt_client *c, bool may_publish_will)
{
    c->is_closed = true;
    c->keeps_will &= may_publish_will;
    if (c->state != CLIENT_CONNECTING)
        mqtt_client_close(c, (struct mqtt_error){0});
}

void mqtt_client_detach(struct mqtt_client *c)
{
    CHECK(c->is_closed && c->state != CLIENT_CONNECTING && c->inbox.work == NULL);
    c->ctx = NULL;
    mqtt_inbox_discard(c);
    mqtt_inbox_advance(c);
}

static enum lease_grace mqtt_client_grace(const struct mqtt_client *c)
{
    return c->session.expiry_s == 0 && c->subscriber.subscriptions.count > 0
               ? GRACE_CLEAN_SUBSCRIBER
               : GRACE_CLIENT;
}

void mqtt_client_tick(struct mqtt_client *c, bool has_new_metadata)
{
    const int64_t now_ms = c->node->now.mono_ms;

    if (c->state == CLIENT_ENDED && c->ctx == NULL) {
        mqtt_client_free(c);
        return;
    }
    if (c->state != CLIENT_OPEN && c->state != CLIENT_ENDING)
        return;
    if (c->state == CLIENT_OPEN && c->keep_alive_s > 0 &&
        now_ms - c->heard_ms > c->keep_alive_s * INT64_C(1500) &&
        c->host->is_silent(c->ctx))
        mqtt_client_close(c, (struct mqtt_error){MQTT_KEEP_ALIVE_TIMEOUT,
                                                 "no packet within the MQTT keep-alive"});
    if (c->state == CLIENT_OPEN &&
        lease_must_redirect_after(c->node, mqtt_client_grace(c)))
        mqtt_client_close(c, mqtt_cannot_route);
    mqtt_subscriber_tick(c, has_new_metadata);
    mqtt_outbox_tick(c);
    mqtt_session_tick(c);
    mqtt_inbox_continue(c);
}

void mqtt_client_free(struct mqtt_client *c)
{
    CHECK(c->state == CLIENT_ENDED && c->ctx == NULL);
    map_remove(&c->shard->clients, mqtt_client_key(c));
    free((void *)(uintptr_t)c->who.principal.data);
    free((void *)(uintptr_t)c->who.alias);
    free(c->will);
    free(c->address);
    free(c->id);
    free(c);
}
