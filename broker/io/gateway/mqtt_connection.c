/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/gateway/mqtt_connection.h"

#include "broker/core/mqtt/messages.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/gateway/credentials.h"
#include "broker/io/server/quota_demand.h"
#include "broker/io/server/recognise.h"
#include "broker/io/sys/log_sink.h"
#include "proto/base/memory.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    CALL_BYTES_MAX = 1024 * 1024, /* no further message is added */
    COPY_BELOW = 1024,            /* small packets do not keep the receive buffer alive */
    CALLS_MAX = 64, /* all but one have responded, and wait for an unreachable broker */
};

/* connection.protocol_state */
struct mqtt_state {
    struct mqtt_peer peer;
    int64_t ping_ms; /* when the last PINGRESP was sent */
    uint16_t keep_alive_s;
    bool is_busy;    /* a call has not responded yet */
    bool is_started; /* that call no longer waits for a quota */
    struct mqtt_will {
        struct mqtt_message message;
        uint8_t packet[]; /* that it points into */
    } * will;             /* or NULL */
};

/* request.work of a call: CONNECT, or messages */
struct mqtt_work {
    struct mqtt_call messages;
    struct call *call;
    size_t bytes;
    struct mqtt_frame frame; /* of CONNECT */
    struct mqtt_will *will;  /* owned, if that is the message */
};

static struct mqtt_work *mqtt_work_new(struct connection *c)
{
    struct mqtt_state *state = c->protocol_state;
    struct call *call = connection_call(c);
    struct mqtt_work *w = arena_zalloc(&call->request.arena, sizeof *w);

    CHECK(w != NULL && !state->is_busy);
    state->is_busy = true;
    state->is_started = false;
    call->request.work = w;
    call->request.peer = -1;
    w->call = call;
    return w;
}

/* The bytes, for as long as the call lives. */
static struct bytes mqtt_keep(struct mqtt_work *w, struct input in, struct bytes bytes)
{
    struct request *r = &w->call->request;

    if (bytes.len >= COPY_BELOW) {
        r->payload = slice_of(in.chunk, bytes.data, bytes.len);
        return bytes;
    }
    bytes.data = (const uint8_t *)arena_text(&r->arena, bytes.data, bytes.len);
    CHECK(bytes.data != NULL);
    return bytes;
}

/* ---- output ---- */

static struct writer *mqtt_output_begin(struct connection *c)
{
    c->set->scratch.len = 0;
    return &c->set->scratch;
}

static void mqtt_output_end(struct connection *c)
{
    struct writer *w = &c->set->scratch;

    if (w->failed) {
        writer_release(w);
        connection_hang_up(c, "no memory for the response");
    } else if (c->state <= CONNECTION_CLOSING && !c->mute) {
        output_bytes(&c->out, w->data, w->len);
        connection_touch(c);
    }
}

/* Tells the client why, as far as its version can, and closes the connection. */
static void mqtt_fail(struct connection *c, struct mqtt_error e)
{
    const struct mqtt_state *state = c->protocol_state;

    if (c->state > CONNECTION_OPEN)
        return;
    if (c->state == CONNECTION_OPEN)
        mqtt_write_disconnect(mqtt_output_begin(c), &state->peer, e);
    else
        mqtt_write_refused(mqtt_output_begin(c), &state->peer, e);
    mqtt_output_end(c);
    connection_finish(c, e.message);
}

/* ---- CONNECT ---- */

static void mqtt_accept(struct connection *c, const struct mqtt_frame *frame)
{
    struct mqtt_state *state = c->protocol_state;
    struct mqtt_frame kept = *frame;
    struct mqtt_connect connect;
    char id[CONNECTION_HOST + 16];

    CHECK(!mqtt_read_connect(frame, &connect).reason);
    if (connect.has_will) {
        state->will = must_alloc(sizeof *state->will + frame->body.len);
        kept.body.data = memcpy(state->will->packet, frame->body.data, frame->body.len);
        CHECK(!mqtt_read_connect(&kept, &connect).reason);
        state->will->message = connect.will;
    }
    snprintf(id, sizeof id, "leat-%s", c->host);
    c->state = CONNECTION_OPEN;
    state->ping_ms = c->set->now.mono_ms;
    mqtt_write_accepted(
        mqtt_output_begin(c), &state->peer,
        (uint32_t)config_number(c->set->o.config, CONFIG_MQTT_PACKET_BYTES),
        connect.asks_for_session, connect.client_id.len == 0 ? id : NULL);
    mqtt_output_end(c);
}

static void mqtt_on_checked(struct call *call, enum refusal refusal)
{
    const struct mqtt_work *w = call->request.work;
    struct connection *c = call->connection;

    ((struct mqtt_state *)c->protocol_state)->is_busy = false;
    if (refusal)
        mqtt_fail(c, (struct mqtt_error){credentials_may_retry(refusal)
                                             ? MQTT_UNAVAILABLE
                                             : MQTT_BAD_CREDENTIALS,
                                         refusal_text(refusal)});
    else if (c->state <= CONNECTION_OPEN)
        mqtt_accept(c, &w->frame);
    connection_answer(&call->request);
}

/* MQTT has no place for a token but the password. */
static bool mqtt_password_is_token(const struct connection *c, struct bytes password)
{
    return !credentials_are_accepted(c, true) &&
           (credentials_are_accepted(c, false) == REFUSAL_MECHANISM ||
            (password.len > 3 && memcmp(password.data, "eyJ", 3) == 0 &&
             memchr(password.data, '.', password.len) != NULL));
}

/* NULL if the client may go on to have its password checked, or needs none. */
static const char *mqtt_check_access(const struct connection *c,
                                     const struct credentials *cr)
{
    if (door_number(c->door, CONFIG_CLIENT_AUTH) == TLS_CLIENT_AUTH_REQUIRED &&
        !c->has_certificate)
        return "client.auth requires TLS with a client certificate";
    if (c->session == NULL)
        return NULL;
    if (cr->secret.data == NULL)
        return c->has_certificate ? NULL
                                  : "the broker requires a user name and a password";
    return credentials_are_accepted(c, cr->is_token)
               ? "a password needs TLS, or the setting login.plain.without.tls"
               : NULL;
}

static void mqtt_start_connect(struct connection *c, struct mqtt_work *w)
{
    struct mqtt_connect connect;
    struct credentials cr;
    const char *refusal;

    CHECK(!mqtt_read_connect(&w->frame, &connect).reason);
    cr = (struct credentials){.is_token = mqtt_password_is_token(c, connect.password),
                              .user = connect.user,
                              .secret = connect.password};
    refusal = mqtt_check_access(c, &cr);
    if (refusal != NULL) {
        credentials_audit_refusal(c, refusal);
        mqtt_fail(c, (struct mqtt_error){MQTT_NOT_AUTHORIZED, refusal});
    }
    if (refusal == NULL && c->session != NULL && cr.secret.data != NULL)
        credentials_check(c, w->call, &cr, mqtt_on_checked);
    else
        mqtt_on_checked(w->call, REFUSAL_NONE);
}

static void mqtt_set_client_id(struct connection *c, struct bytes id)
{
    char shown[CONNECTION_CLIENT_ID] = "";

    for (size_t i = 0; i < id.len && i + 1 < sizeof shown; i++)
        shown[i] = id.data[i] >= ' ' && id.data[i] < 0x7F ? (char)id.data[i] : '?';
    connection_set_client_id(c, id, shown);
}

static void mqtt_take_connect(struct connection *c, struct input in,
                              const struct mqtt_frame *frame)
{
    struct mqtt_state *state = c->protocol_state;
    struct mqtt_connect connect;
    const struct mqtt_error e = mqtt_read_connect(frame, &connect);
    const char *refusal;
    struct mqtt_work *w;

    state->peer = (struct mqtt_peer){connect.version, connect.wants_reasons,
                                     connect.packet_bytes_max};
    state->keep_alive_s = connect.keep_alive_s;
    if (e.reason) {
        mqtt_fail(c, e);
        return;
    }
    mqtt_set_client_id(c, connect.client_id);
    if ((refusal = connection_admission_refusal(c)) != NULL) {
        mqtt_fail(c, (struct mqtt_error){MQTT_UNAVAILABLE, refusal});
        return;
    }
    w = mqtt_work_new(c);
    w->frame = *frame;
    w->frame.body = mqtt_keep(w, in, frame->body);
    connection_ask(c, w->call, frame->bytes);
}

/* ---- PUBLISH ---- */

static void mqtt_publish_will(struct connection *c)
{
    struct mqtt_state *state = c->protocol_state;
    struct mqtt_work *w;

    if (c->state != CONNECTION_GONE || state->will == NULL || state->is_busy ||
        c->set->stopping || credentials_have_expired(c) || c->is_revoked)
        return;
    w = mqtt_work_new(c);
    w->will = state->will;
    state->will = NULL;
    w->messages.messages = &w->will->message;
    w->messages.count = 1;
    connection_keep(c, w->call, w->will->message.payload.len);
    connection_dispatch(c, w->call);
}

static struct mqtt_error mqtt_error_of(const struct mqtt_outcome *outcome)
{
    const bool may_retry = status_is_retriable(outcome->status) &&
                           outcome->status != STATUS_UNKNOWN_TOPIC_OR_PARTITION;

    return (struct mqtt_error){outcome->status == STATUS_OK ? MQTT_SUCCESS
                               : outcome->status == STATUS_TOPIC_AUTHORIZATION_FAILED
                                   ? MQTT_NOT_AUTHORIZED
                               : may_retry || outcome->status == STATUS_UNKNOWN_API
                                   ? MQTT_BUSY
                                   : MQTT_IMPLEMENTATION_SPECIFIC,
                               outcome->message};
}

static void mqtt_log_refusal(const struct connection *c, struct mqtt_error e)
{
    SAY(WARN, "mqtt.refused", e.message, TEXT("peer", c->host),
        TEXT("client", c->client_id));
}

/* Only version 5 can refuse a message, and a client does not send that one again. In all
 * other cases the connection is closed, with this message unacknowledged. Those that were
 * stored are acknowledged first, or each new connection would store them again. */
static void mqtt_respond(struct gateway_call *g)
{
    const struct mqtt_work *w = container_of(g, struct mqtt_work, messages.gateway);
    struct connection *c = w->call->connection;
    struct mqtt_state *state = c->protocol_state;
    struct writer *out = mqtt_output_begin(c);
    struct mqtt_error fatal = {0};

    state->is_busy = false;
    for (size_t i = 0; i < w->messages.count; i++) {
        const struct mqtt_message *m = &w->messages.messages[i];
        const struct mqtt_error e = mqtt_error_of(&w->messages.outcomes[i]);

        if (e.reason)
            mqtt_log_refusal(c, e);
        if (e.reason &&
            (e.reason == MQTT_BUSY || m->qos == 0 || state->peer.version != MQTT_5))
            fatal = fatal.reason ? fatal : e;
        else if (m->qos > 0)
            mqtt_write_puback(out, &state->peer, m->packet_id, e);
    }
    mqtt_output_end(c);
    if (fatal.reason)
        mqtt_fail(c, fatal);
    mqtt_publish_will(c);
}

static void mqtt_on_done(struct gateway_call *g)
{
    connection_answer(g->carrier);
}

/* How many whole, valid PUBLISH packets are at the front, and their bytes. `*e` is about
 * the packet after them. */
static size_t mqtt_count_messages(const struct connection *c, struct bytes in,
                                  size_t *bytes, struct mqtt_error *e)
{
    const struct mqtt_state *state = c->protocol_state;
    const size_t bytes_max =
        (size_t)config_number(c->set->o.config, CONFIG_MQTT_PACKET_BYTES);
    struct mqtt_message message;
    struct mqtt_frame frame;
    size_t count = 0;

    for (*bytes = 0;
         count < MQTT_RECEIVE_MAX && *bytes < CALL_BYTES_MAX && *bytes < in.len;
         count++) {
        const struct bytes rest = {in.data + *bytes, in.len - *bytes};

        if (!mqtt_read_frame(rest, &frame) || frame.type != MQTT_PUBLISH ||
            frame.bytes == 0 || frame.bytes > rest.len || frame.bytes > bytes_max)
            break;
        *e = mqtt_read_publish(&frame, state->peer.version, &message);
        if (e->reason)
            break;
        *bytes += frame.bytes;
    }
    return count;
}

static size_t mqtt_take_messages(struct connection *c, struct input in)
{
    const struct mqtt_state *state = c->protocol_state;
    struct mqtt_message *messages;
    struct mqtt_error e = {0};
    struct mqtt_work *w;
    struct bytes rest;
    size_t bytes;
    const size_t count =
        mqtt_count_messages(c, (struct bytes){in.data, in.len}, &bytes, &e);

    if (count == 0) {
        CHECK(e.reason);
        mqtt_fail(c, e);
        return 0;
    }
    w = mqtt_work_new(c);
    rest = mqtt_keep(w, in, (struct bytes){in.data, bytes});
    messages = arena_alloc(&w->call->request.arena, count * sizeof *messages);
    CHECK(messages != NULL);
    for (size_t i = 0; i < count; i++) {
        struct mqtt_frame frame;

        CHECK(mqtt_read_frame(rest, &frame));
        CHECK(!mqtt_read_publish(&frame, state->peer.version, &messages[i]).reason);
        rest = (struct bytes){rest.data + frame.bytes, rest.len - frame.bytes};
    }
    w->messages.messages = messages;
    w->messages.count = count;
    w->bytes = bytes;
    connection_ask(c, w->call, 2 * bytes); /* the packets, and the batches made of them */
    return bytes;
}

/* ---- other packets ---- */

static struct mqtt_error mqtt_take_control(struct connection *c,
                                           const struct mqtt_frame *frame)
{
    struct mqtt_state *state = c->protocol_state;
    struct mqtt_error e = {MQTT_PROTOCOL_ERROR, "unexpected MQTT packet"};
    struct writer *out = mqtt_output_begin(c);
    uint16_t packet_id;
    bool keeps_will;
    size_t count;

    if (frame->type == MQTT_PINGREQ && frame->flags == 0 && frame->body.len == 0) {
        write_u16(out, MQTT_PINGRESP << 12);
        state->ping_ms = c->set->now.mono_ms;
        e.reason = MQTT_SUCCESS;
    } else if (frame->type == MQTT_SUBSCRIBE || frame->type == MQTT_UNSUBSCRIBE) {
        e = mqtt_read_filters(frame, state->peer.version, &packet_id, &count);
        if (!e.reason)
            mqtt_write_filters_ack(out, &state->peer, frame->type, packet_id, count);
    } else if (frame->type == MQTT_DISCONNECT) {
        e = mqtt_read_disconnect(frame, state->peer.version, &keeps_will);
        if (!e.reason && !keeps_will) {
            free(state->will);
            state->will = NULL;
        }
        if (!e.reason)
            connection_finish(c, NULL);
    }
    mqtt_output_end(c);
    return e;
}

static struct mqtt_error mqtt_check_frame(const struct connection *c,
                                          const struct mqtt_frame *frame)
{
    if (c->state < CONNECTION_OPEN && frame->type != MQTT_CONNECT)
        return (struct mqtt_error){
            MQTT_PROTOCOL_ERROR,
            "the client does not speak MQTT: its first packet is not CONNECT"};
    if (c->state < CONNECTION_OPEN && frame->flags != 0) /* as in a TLS record */
        return (struct mqtt_error){
            MQTT_MALFORMED,
            "the client speaks TLS, which this port does not, or no MQTT"};
    if (c->state < CONNECTION_OPEN && frame->bytes > connection_greeting_bytes_max(c))
        return (struct mqtt_error){
            MQTT_PACKET_TOO_LARGE,
            "CONNECT may have 16 KiB, or 60 KiB where tokens are accepted"};
    if (c->state == CONNECTION_OPEN &&
        frame->bytes > (size_t)config_number(c->set->o.config, CONFIG_MQTT_PACKET_BYTES))
        return (struct mqtt_error){MQTT_PACKET_TOO_LARGE,
                                   "an MQTT packet is larger than mqtt.packet.bytes.max"};
    if (credentials_have_expired(c))
        return (struct mqtt_error){MQTT_MAXIMUM_CONNECT_TIME,
                                   "the login has expired: connect again"};
    return (struct mqtt_error){0};
}

static size_t mqtt_take(struct connection *c, struct input in, size_t *whole)
{
    struct mqtt_error e = {MQTT_MALFORMED, "malformed MQTT packet"};
    struct mqtt_frame frame;

    if (c->protocol_state == NULL) {
        struct mqtt_state *state = c->protocol_state = must_zalloc(sizeof *state);

        state->peer.version = MQTT_3_1_1;
        c->state = CONNECTION_GREETING;
    }
    if (mqtt_read_frame((struct bytes){in.data, in.len}, &frame))
        e = mqtt_check_frame(c, &frame);
    if (!e.reason && (frame.bytes == 0 || frame.bytes > in.len)) {
        *whole = frame.bytes;
        return 0;
    }
    if (!e.reason && c->state == CONNECTION_GREETING)
        mqtt_take_connect(c, in, &frame);
    else if (!e.reason && frame.type == MQTT_PUBLISH)
        return mqtt_take_messages(c, in);
    else if (!e.reason)
        e = mqtt_take_control(c, &frame);
    if (e.reason == MQTT_PACKET_TOO_LARGE && frame.type == MQTT_PUBLISH) {
        metric_add(c->set->o.metrics, METRIC_MQTT_ERRORS, 1);
        mqtt_log_refusal(c, e);
    }
    if (e.reason)
        mqtt_fail(c, e);
    return e.reason ? 0 : frame.bytes;
}

/* ---- the connection ---- */

static void mqtt_start(struct connection *c, struct call *call)
{
    struct mqtt_work *w = call->request.work;

    ((struct mqtt_state *)c->protocol_state)->is_started = true;
    if (w->messages.count == 0) {
        mqtt_start_connect(c, w);
        return;
    }
    w->messages.gateway =
        (struct gateway_call){.carrier = &call->request,
                              .may_create_topics = !call->may_not_create,
                              .respond = mqtt_respond,
                              .done = mqtt_on_done};
    mqtt_begin(c->set->o.node, &w->messages, c->set->now);
}

/* Calls respond by themselves, and no quota refuses one. */
static void mqtt_answer(struct connection *c, struct call *call)
{
    CHECK(call->request.status == STATUS_OK);
}

static void mqtt_release(struct call *call)
{
    free(((struct mqtt_work *)call->request.work)->will);
}

/* As with acks=0, messages wait for the quota however long it takes. */
static struct quota_demand mqtt_demand(const struct call *call)
{
    const struct mqtt_work *w = call->request.work;

    return (struct quota_demand){.key = QUOTA_PRODUCE,
                                 .bytes = w->bytes,
                                 .patience_ms = QUOTA_PATIENCE_MS,
                                 .is_one_way = true};
}

static bool mqtt_is_busy(const struct connection *c)
{
    return ((const struct mqtt_state *)c->protocol_state)->is_busy;
}

static int64_t mqtt_idle_ms(const struct connection *c, int64_t usual_ms)
{
    const struct mqtt_state *state = c->protocol_state;

    return state->keep_alive_s > 0 ? state->keep_alive_s * INT64_C(1500) : usual_ms;
}

/* The PINGREQ of a throttled client waits behind its messages. Without a PINGRESP it
 * would reconnect, and send them all again. */
static void mqtt_tick(struct connection *c)
{
    struct mqtt_state *state = c->protocol_state;
    struct pollfd end = {.fd = c->fd, .events = POLLRDHUP};

    if (!state->is_busy || state->is_started || state->keep_alive_s == 0 ||
        c->set->now.mono_ms - state->ping_ms < state->keep_alive_s * INT64_C(250))
        return;
    state->ping_ms = c->set->now.mono_ms;
    /* A client that has sent all and closed would answer with a reset. */
    if (poll(&end, 1, 0) > 0 && end.revents == POLLRDHUP)
        return;
    write_u16(mqtt_output_begin(c), MQTT_PINGRESP << 12);
    mqtt_output_end(c);
}

static void mqtt_closed(struct connection *c)
{
    struct mqtt_state *state = c->protocol_state;

    state->is_busy &= state->is_started; /* a call that waits for a quota is dropped */
    mqtt_publish_will(c);
}

static void mqtt_free_state(struct connection *c)
{
    struct mqtt_state *state = c->protocol_state;

    free(state->will);
    free(state);
}

const struct protocol mqtt_protocol = {
    .name = "mqtt",
    .take = mqtt_take,
    .answer = mqtt_answer,
    .release = mqtt_release,
    .calls_max = CALLS_MAX,
    .is_one_way = true,
    .start = mqtt_start,
    .demand = mqtt_demand,
    .is_busy = mqtt_is_busy,
    .idle_ms = mqtt_idle_ms,
    .tick = mqtt_tick,
    .closed = mqtt_closed,
    .free_state = mqtt_free_state,
};
