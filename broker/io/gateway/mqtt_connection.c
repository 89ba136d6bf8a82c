/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/gateway/mqtt_connection.h"

#include "broker/core/gateway/call.h"
#include "broker/core/mqtt/client.h"
#include "broker/core/node/node.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/gateway/credentials.h"
#include "broker/io/gateway/mqtt_upgrade.h"
#include "broker/io/http/http_syntax.h"
#include "broker/io/net/websocket.h"
#include "broker/io/server/connection_memory.h"
#include "broker/io/server/quota_demand.h"
#include "broker/io/server/recognise.h"
#include "broker/io/sys/log_sink.h"
#include "proto/base/memory.h"
#include "proto/tls/begins.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

enum {
    CALLS_MAX = 64, /* all but one have responded, and wait for an unreachable broker */
    OUTPUT_BYTES = 64 * 1024, /* no further message is added */
    PACKETS_AT_ONCE = 4096,
    PACKET_GAP_MS = 1000, /* without input for so long, half a packet is silence */
};

static const struct mqtt_error login_expired = {MQTT_MAXIMUM_CONNECT_TIME,
                                                "the login has expired: connect again"};

/* connection.protocol_state */
struct mqtt_state {
    struct mqtt_client *client; /* NULL until it is authenticated */
    struct mqtt_peer peer;
    struct call *connect; /* until it is answered */
    struct call *queued;  /* with messages, while it waits for a quota */
    size_t queued_bytes;
    size_t held_bytes;      /* a part of calls_cost */
    size_t upgrade_scanned; /* for http_head_length */
    size_t untaken_bytes;   /* of the input, after the last mqtt_take */
    int64_t input_ms;       /* when the input last grew */
    int64_t ping_ms;        /* when an unasked PINGRESP was last sent */
    int64_t resume_ms;      /* of deliveries, by the quota; 0: no debt is known */
    uint16_t keep_alive_s;
    bool wants_room;
};

static struct mqtt_state *mqtt_state_of(const struct connection *c)
{
    return c->protocol_state;
}

/* ---- output ---- */

static bool mqtt_may_send(const struct connection *c)
{
    return c->state <= CONNECTION_CLOSING && !c->mute;
}

static void mqtt_charge_delivery(struct connection *c, size_t bytes)
{
    const int64_t debt_ms = quotas_charge_afterwards(c, QUOTA_FETCH, bytes);

    mqtt_state_of(c)->resume_ms = debt_ms > 0 ? c->set->now.mono_ms + debt_ms : 0;
}

static void mqtt_host_send(void *ctx, struct bytes packet)
{
    struct connection *c = ctx;

    if (!mqtt_may_send(c))
        return;
    if (c->websocket != NULL)
        websocket_write_header(c->websocket, packet.len, &c->out);
    output_bytes(&c->out, packet.data, packet.len);
    connection_touch(c);
}

static void mqtt_host_send_publish(void *ctx, const struct mqtt_publish_parts *p)
{
    struct connection *c = ctx;
    uint8_t *copy;

    if (!mqtt_may_send(c))
        return;
    if (c->websocket != NULL)
        websocket_write_header(c->websocket, p->bytes, &c->out);
    copy = p->bytes < OUTPUT_COPY_BELOW ? output_reserve(&c->out, p->bytes) : NULL;
    for (const struct slice *part = p->parts; part < p->parts + p->count; part++) {
        if (copy != NULL) {
            copy = mempcpy(copy, part->data, part->len);
        } else if (part->buf != NULL && part->len >= OUTPUT_COPY_BELOW) {
            struct slice shared = slice_of(part->buf, part->data, part->len);

            output_slice(&c->out, &shared);
        } else {
            output_bytes(&c->out, part->data, part->len);
        }
    }
    if (c->set->has_quotas)
        mqtt_charge_delivery(c, p->bytes);
    connection_touch(c);
}

/* The account's debt may come from other connections. A message waits for it only once,
 * or a busy connection could keep the others of its account waiting. */
static bool mqtt_host_has_room(void *ctx)
{
    struct connection *c = ctx;
    struct mqtt_state *state = mqtt_state_of(c);
    bool has_room = c->state == CONNECTION_OPEN && !c->mute &&
                    (c->websocket == NULL || !websocket_has_ended(c->websocket)) &&
                    c->out.bytes < OUTPUT_BYTES && connection_admits_output(c);

    if (has_room && c->set->has_quotas && state->resume_ms == 0)
        mqtt_charge_delivery(c, 0);
    has_room = has_room && c->set->now.mono_ms >= state->resume_ms;
    state->wants_room |= !has_room;
    return has_room;
}

static void mqtt_on_sent(struct connection *c)
{
    struct mqtt_state *state = mqtt_state_of(c);

    if (!state->wants_room || state->client == NULL)
        return;
    state->wants_room = false;
    mqtt_client_on_room(state->client);
}

/* Tells the client why, as far as its version can, and closes the connection. */
static void mqtt_fail(struct connection *c, struct mqtt_error e)
{
    const struct mqtt_state *state = mqtt_state_of(c);
    struct writer *out = &c->set->scratch;

    if (state->client != NULL) {
        mqtt_client_fail(state->client, e);
    } else if (c->state <= CONNECTION_OPEN) {
        out->len = 0;
        mqtt_write_refused(out, &state->peer, e);
        if (!out->failed && out->len > 0)
            mqtt_host_send(c, (struct bytes){out->data, out->len});
        connection_finish(c, e.message);
    }
}

/* ---- what the client's protocol asks of its connection ---- */

static void mqtt_end_connect(struct connection *c)
{
    struct call *call = mqtt_state_of(c)->connect;

    mqtt_state_of(c)->connect = NULL;
    connection_answer(&call->request);
}

static void mqtt_host_connected(void *ctx, bool is_accepted)
{
    struct connection *c = ctx;

    if (is_accepted && c->state < CONNECTION_OPEN)
        c->state = CONNECTION_OPEN;
    mqtt_end_connect(c);
}

static void mqtt_host_close(void *ctx, const char *why)
{
    connection_finish(ctx, why);
}

static bool mqtt_host_is_silent(void *ctx)
{
    const struct connection *c = ctx;
    const bool has_stopped_in_packet =
        c->frame_ms > 0 && c->queue == NULL &&
        c->set->now.mono_ms - mqtt_state_of(c)->input_ms >= PACKET_GAP_MS;
    struct pollfd input = {.fd = c->fd, .events = POLLIN};

    return !c->is_paused && (c->in_end == c->in_begin || has_stopped_in_packet) &&
           (c->out.secure == NULL || !c->out.secure->more) && poll(&input, 1, 0) == 0;
}

static void mqtt_host_log_refusal(void *ctx, const char *why)
{
    const struct connection *c = ctx;

    SAY(WARN, "mqtt.refused", why, TEXT("peer", c->host), TEXT("client", c->client_id));
}

static void mqtt_host_hold(void *ctx, size_t bytes)
{
    struct connection *c = ctx;

    c->calls_cost += bytes - mqtt_state_of(c)->held_bytes;
    mqtt_state_of(c)->held_bytes = bytes;
    connection_touch(c);
}

static int64_t mqtt_host_charge_will(void *ctx, size_t bytes)
{
    return quotas_charge_afterwards(ctx, QUOTA_PRODUCE, bytes);
}

static struct request *mqtt_host_new_call(void *ctx)
{
    struct call *call = connection_call(ctx);

    call->request.peer = -1;
    return &call->request;
}

static void mqtt_host_submit_call(struct request *carrier, size_t bytes)
{
    struct call *call = container_of(carrier, struct call, request);

    mqtt_state_of(call->connection)->queued = call;
    mqtt_state_of(call->connection)->queued_bytes = bytes;
    connection_ask(call->connection, call, bytes); /* the batches made of them */
}

static const struct mqtt_host mqtt_host = {
    .connected = mqtt_host_connected,
    .send = mqtt_host_send,
    .send_publish = mqtt_host_send_publish,
    .has_room = mqtt_host_has_room,
    .close = mqtt_host_close,
    .is_silent = mqtt_host_is_silent,
    .log_refusal = mqtt_host_log_refusal,
    .hold = mqtt_host_hold,
    .charge_will = mqtt_host_charge_will,
    .new_call = mqtt_host_new_call,
    .submit_call = mqtt_host_submit_call,
    .end_call = connection_answer,
};

/* ---- CONNECT ---- */

static void mqtt_on_checked(struct call *call, enum refusal refusal)
{
    struct connection *c = call->connection;
    struct mqtt_connect connect;

    if (refusal)
        mqtt_fail(c, (struct mqtt_error){credentials_may_retry(refusal)
                                             ? MQTT_UNAVAILABLE
                                             : MQTT_BAD_CREDENTIALS,
                                         refusal_text(refusal)});
    if (c->state > CONNECTION_OPEN) {
        mqtt_end_connect(c);
        return;
    }
    CHECK(!mqtt_read_connect(call->request.work, &connect).reason);
    node_clock(c->set->o.node, c->set->now);
    mqtt_state_of(c)->client = mqtt_client_new(
        c->set->o.node,
        &(struct mqtt_client_options){&mqtt_host, c, &connect, &c->who, c->host});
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

static void mqtt_start_connect(struct connection *c, struct call *call)
{
    struct mqtt_connect connect;
    struct credentials cr;
    const char *refusal;

    CHECK(!mqtt_read_connect(call->request.work, &connect).reason);
    cr = (struct credentials){.is_token = mqtt_password_is_token(c, connect.password),
                              .user = connect.user,
                              .secret = connect.password};
    refusal = mqtt_check_access(c, &cr);
    if (refusal != NULL) {
        credentials_audit_refusal(c, refusal);
        mqtt_fail(c, (struct mqtt_error){MQTT_NOT_AUTHORIZED, refusal});
    }
    if (refusal == NULL && c->session != NULL && cr.secret.data != NULL)
        credentials_check(c, call, &cr, mqtt_on_checked);
    else
        mqtt_on_checked(call, REFUSAL_NONE);
}

static void mqtt_set_client_id(struct connection *c, struct bytes id)
{
    char shown[CONNECTION_CLIENT_ID] = "";

    for (size_t i = 0; i < id.len && i + 1 < sizeof shown; i++)
        shown[i] = id.data[i] >= ' ' && id.data[i] < 0x7F ? (char)id.data[i] : '?';
    connection_set_client_id(c, id, shown);
}

static void mqtt_take_connect(struct connection *c, const struct mqtt_frame *frame)
{
    struct mqtt_state *state = mqtt_state_of(c);
    struct mqtt_connect connect;
    const struct mqtt_error e = mqtt_read_connect(frame, &connect);
    struct mqtt_frame *kept;
    const char *refusal;

    state->peer = (struct mqtt_peer){connect.version, connect.wants_reasons,
                                     connect.packet_bytes_max};
    state->keep_alive_s = connect.keep_alive_s;
    mqtt_set_client_id(c, connect.client_id);
    if (e.reason) {
        mqtt_fail(c, e);
        return;
    }
    if ((refusal = connection_admission_refusal(c)) != NULL) {
        mqtt_fail(c, (struct mqtt_error){MQTT_UNAVAILABLE, refusal});
        return;
    }
    state->connect = container_of(mqtt_host_new_call(c), struct call, request);
    kept = state->connect->request.work =
        arena_alloc(&state->connect->request.arena, sizeof *kept + frame->body.len);
    CHECK(kept != NULL);
    *kept = *frame;
    kept->body.data = memcpy(kept + 1, frame->body.data, frame->body.len);
    connection_ask(c, state->connect, frame->bytes);
}

/* ---- packets ---- */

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
    if (!gateway_admit_item(c->set->o.node, 2 * frame->bytes)) /* with its batch */
        return (struct mqtt_error){MQTT_PACKET_TOO_LARGE,
                                   "an MQTT packet is too large for memory.limit"};
    if (credentials_have_expired(c))
        return login_expired;
    return (struct mqtt_error){0};
}

static bool mqtt_is_busy(const struct connection *c)
{
    const struct mqtt_state *state = mqtt_state_of(c);

    return state->connect != NULL ||
           (state->client != NULL && !mqtt_client_is_reading(state->client));
}

/* 0 if the packet is not whole, or is refused. */
static size_t mqtt_take_packet(struct connection *c, struct bytes in, size_t *whole)
{
    struct mqtt_client *client = mqtt_state_of(c)->client;
    struct mqtt_error e = {MQTT_MALFORMED, "malformed MQTT packet"};
    struct mqtt_frame frame;

    if (mqtt_read_frame(in, &frame))
        e = mqtt_check_frame(c, &frame);
    if (e.reason == MQTT_PACKET_TOO_LARGE && frame.type == MQTT_PUBLISH && client != NULL)
        mqtt_client_count_refusal(client, e);
    if (e.reason) {
        mqtt_fail(c, e);
        return 0;
    }
    if (frame.bytes == 0 || frame.bytes > in.len) {
        *whole = frame.bytes;
        return 0;
    }
    if (client != NULL)
        mqtt_client_take(client, &frame, in.data);
    else
        mqtt_take_connect(c, &frame);
    return frame.bytes;
}

static size_t mqtt_take_upgrade(struct connection *c, struct bytes in)
{
    const size_t len = http_head_length(in, &mqtt_state_of(c)->upgrade_scanned);
    struct writer *response = &c->set->scratch;
    char refusal[MQTT_UPGRADE_REFUSAL_BYTES];
    bool is_accepted;

    if (len == 0 && in.len <= MQTT_UPGRADE_BYTES_MAX)
        return 0;
    response->len = 0;
    is_accepted = mqtt_upgrade_respond(c->door, c->has_certificate,
                                       (struct bytes){in.data, len > 0 ? len : in.len},
                                       response, refusal);
    if (response->failed) {
        connection_hang_up(c, "no memory for the response");
        return 0;
    }
    output_bytes(&c->out, response->data, response->len);
    if (is_accepted)
        connection_start_websocket(c, len);
    else
        connection_finish(c, refusal);
    return len;
}

/* CONNECT, or the HTTP request before it. No CONNECT begins like one of those. */
static size_t mqtt_take_greeting(struct connection *c, struct bytes in, size_t *whole)
{
    const enum begins begins = c->websocket == NULL ? tls_begins(in) : BEGINS_PLAIN;

    if (begins == BEGINS_TOO_SHORT)
        return 0;
    return begins == BEGINS_HTTP ? mqtt_take_upgrade(c, in)
                                 : mqtt_take_packet(c, in, whole);
}

/* All whole packets at once, so that their messages share a call. */
static size_t mqtt_take(struct connection *c, struct input in, size_t *whole)
{
    struct mqtt_state *state = mqtt_state_of(c);
    struct mqtt_client *client;
    size_t taken = 0, bytes, unused;

    if (state == NULL) {
        state = c->protocol_state = must_zalloc(sizeof *state);
        state->peer.version = MQTT_3_1_1;
        c->state = CONNECTION_GREETING;
    }
    client = state->client;
    if (client == NULL)
        return mqtt_take_greeting(c, (struct bytes){in.data, in.len}, whole);
    node_clock(c->set->o.node, c->set->now);
    if (in.len > state->untaken_bytes) {
        state->input_ms = c->set->now.mono_ms;
        mqtt_client_on_input(client);
    }
    for (size_t i = 0; i < PACKETS_AT_ONCE && taken < in.len &&
                       mqtt_client_is_open(client) && mqtt_client_is_reading(client);
         i++) {
        if ((bytes = mqtt_take_packet(c, (struct bytes){in.data + taken, in.len - taken},
                                      taken == 0 ? whole : &unused)) == 0)
            break;
        taken += bytes;
    }
    taken = mqtt_client_is_open(client) ? taken : in.len;
    state->untaken_bytes = in.len - taken;
    mqtt_client_flush(client);
    return taken;
}

/* ---- the connection ---- */

static void mqtt_start(struct connection *c, struct call *call)
{
    struct mqtt_state *state = mqtt_state_of(c);

    if (call == state->connect) {
        mqtt_start_connect(c, call);
        return;
    }
    state->queued = NULL;
    node_clock(c->set->o.node, c->set->now);
    mqtt_client_start_call(state->client, !call->may_not_create);
}

/* Calls respond by themselves, and no quota refuses one. */
static void mqtt_answer(struct connection *c, struct call *call)
{
    CHECK(call->request.status == STATUS_OK);
}

/* A call that waits for a quota is dropped when its connection is gone. */
static void mqtt_release(struct call *call)
{
    struct mqtt_state *state = mqtt_state_of(call->connection);

    if (call == state->connect)
        state->connect = NULL;
    if (call == state->queued) {
        state->queued = NULL;
        mqtt_client_drop_call(state->client);
    }
}

/* As with acks=0, messages wait for the quota however long it takes. */
static struct quota_demand mqtt_demand(const struct call *call)
{
    return (struct quota_demand){.key = QUOTA_PRODUCE,
                                 .bytes = mqtt_state_of(call->connection)->queued_bytes,
                                 .patience_ms = QUOTA_PATIENCE_MS,
                                 .is_one_way = true};
}

static int64_t mqtt_idle_ms(const struct connection *c, int64_t usual_ms)
{
    const struct mqtt_state *state = mqtt_state_of(c);

    return state->keep_alive_s > 0 ? state->keep_alive_s * INT64_C(1500) : usual_ms;
}

/* A PINGREQ may wait behind more messages than are taken. Without a PINGRESP the client
 * would reconnect, and send them all again. */
static void mqtt_tick(struct connection *c)
{
    struct mqtt_state *state = mqtt_state_of(c);
    struct pollfd end = {.fd = c->fd, .events = POLLRDHUP};

    if (credentials_have_expired(c))
        mqtt_fail(c, login_expired);
    if (!c->is_paused || state->keep_alive_s == 0 || c->out.bytes > 0 ||
        c->set->now.mono_ms - state->ping_ms < state->keep_alive_s * INT64_C(250))
        return;
    state->ping_ms = c->set->now.mono_ms;
    /* A client that has sent all and closed would answer with a reset. */
    if (poll(&end, 1, 0) <= 0 || end.revents != POLLRDHUP)
        mqtt_host_send(c, (struct bytes){(const uint8_t[]){MQTT_PINGRESP << 4, 0}, 2});
}

static void mqtt_closed(struct connection *c)
{
    const struct mqtt_state *state = mqtt_state_of(c);
    const bool was_running = c->running;
    const char *refusal;

    if (state->client == NULL)
        return;
    if ((refusal = mqtt_client_pending_refusal(state->client)) != NULL)
        connection_log_close(c, refusal);
    c->running = true; /* a call may end inside, and must not free the connection */
    node_clock(c->set->o.node, c->set->now);
    mqtt_client_on_closed(state->client, !credentials_have_expired(c) && !c->is_revoked);
    c->running = was_running;
}

static void mqtt_free_state(struct connection *c)
{
    struct mqtt_state *state = mqtt_state_of(c);

    if (state->client != NULL)
        mqtt_client_detach(state->client);
    free(state);
}

const struct protocol mqtt_protocol = {
    .name = "mqtt",
    .take = mqtt_take,
    .answer = mqtt_answer,
    .release = mqtt_release,
    .calls_max = CALLS_MAX,
    .is_bound_to_shard = true,
    .is_one_way = true,
    .allows_slow_input = true,
    .start = mqtt_start,
    .demand = mqtt_demand,
    .is_busy = mqtt_is_busy,
    .idle_ms = mqtt_idle_ms,
    .tick = mqtt_tick,
    .sent = mqtt_on_sent,
    .closed = mqtt_closed,
    .free_state = mqtt_free_state,
};
