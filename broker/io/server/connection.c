/* SPDX-License-Identifier: Apache-2.0
 *
 * One connection: its states, its requests, its books. */
#include "broker/io/server/connection_inner.h"

#include "broker/core/node/node.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/net/websocket.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/server/connection_memory.h"
#include "broker/io/server/session.h"
#include "broker/io/server/socket_budget.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <poll.h>
#include <stdlib.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { SPARE_CALLS = 256 };

static const char anonymous[] = ACL_ANONYMOUS;

bool connection_reads(const struct connection *c)
{
    return c->state <= CONNECTION_OPEN;
}

/* At least this part of what its language allows at a time. */
static bool has_many_calls(const struct connection *c, size_t part)
{
    size_t most = c->protocol != NULL ? c->protocol->calls_max : 0;

    return most > 0 && c->calls >= most / part;
}

/* What comes behind a request that may be waiting for memory must not use that up: only
 * a little of it is read. */
static bool has_enough_in_line(const struct connection *c)
{
    return turns_are_held(&c->turns) && c->calls_cost + c->in_whole > MEMORY_SMALL_BYTES;
}

/* Until it is known who it is, one request at a time is enough. */
static bool waits_for_login(const struct connection *c)
{
    return c->session != NULL && c->state < CONNECTION_OPEN && c->calls > 0;
}

static bool is_greeted_elsewhere(const struct connection *c)
{
    return c->out.secure != NULL && c->out.secure->is_away;
}

/* It stays readable until a message waits, which saves two system calls per request. */
static bool waits_for_call(const struct connection *c)
{
    return c->in_end > c->in_begin && c->protocol_state != NULL &&
           c->protocol->is_busy(c);
}

/* The disk is behind: further requests would only wait in memory. */
static bool waits_for_backlog(const struct connection *c)
{
    return c->set->has_backlog && c->peer < 0 && c->calls > 1 &&
           c->calls_cost > CONNECTION_BACKLOG_BYTES;
}

/* Even below connection.buffer.bytes. */
static bool is_held(const struct connection *c)
{
    return c->move.held || c->has_queued_hello || waits_for_login(c) ||
           is_greeted_elsewhere(c) || quotas_hold(c) || waits_for_call(c) ||
           waits_for_backlog(c) || connection_exceeds_share(c);
}

bool connection_is_full(const struct connection *c)
{
    return c->calls_cost + c->out.bytes > c->set->connection_max ||
           has_many_calls(c, 1) || has_enough_in_line(c) || is_held(c);
}

void connection_make_runnable(struct connection *c)
{
    if (c->queue != NULL || c->state == CONNECTION_GONE)
        return;
    c->queue = c->in_whole > MEMORY_SMALL_BYTES ? &c->set->bulky : &c->set->runnable;
    TAILQ_INSERT_TAIL(c->queue, c, runnable_link);
}

void connection_touch(struct connection *c)
{
    if (c->is_dirty || c->state == CONNECTION_GONE)
        return;
    c->is_dirty = true;
    if (c->peer >= 0)
        TAILQ_INSERT_HEAD(&c->set->dirty, c, dirty_link);
    else
        TAILQ_INSERT_TAIL(&c->set->dirty, c, dirty_link);
}

void connection_pause(struct connection *c)
{
    if (!c->is_backlogged && waits_for_backlog(c)) {
        c->is_backlogged = true;
        TAILQ_INSERT_TAIL(&c->set->backlogged, c, backlog_link);
    }
    if (c->is_paused)
        return;
    c->is_paused = true;
    c->paused_ms = c->set->now.mono_ms;
    event_del(&c->read);
}

void connection_resume(struct connection *c)
{
    CHECK(c->is_paused);
    c->is_paused = false;
    c->input_ms += c->set->now.mono_ms - c->paused_ms;
    if (c->frame_ms > 0)
        c->frame_ms += c->set->now.mono_ms - c->paused_ms;
    if (!c->eof)
        event_add(&c->read, NULL);
    /* Whole messages may lie in the buffer already. */
    connection_make_runnable(c);
}

static void on_event(evutil_socket_t fd, short what, void *arg)
{
    struct connection *c = arg;

    if (what & EV_READ) {
        c->readable = true;
        connection_make_runnable(c);
    }
    if (what & EV_WRITE) {
        c->writing = false;
        connection_touch(c);
    }
}

void connection_join(struct connections *s, struct connection *c)
{
    c->set = s;
    event_assign(&c->read, s->o.base, c->fd, EV_READ | EV_PERSIST, on_event, c);
    event_assign(&c->write, s->o.base, c->fd, EV_WRITE, on_event, c);
    event_add(&c->read, NULL);
    TAILQ_INSERT_TAIL(&s->all, c, all_link);
    metric_add(s->o.metrics, METRIC_CONNECTIONS, 1);
    quotas_join(c);
}

static struct acl_client client_of(const struct connections *s, const char *principal,
                                   const char *alias, struct origin from)
{
    return acl_client_with_alias(principal, alias, from,
                                 config_text(s->o.config, CONFIG_SUPER_USERS));
}

static void forget_name(struct connection *c)
{
    if (c->who.principal.data != (const uint8_t *)anonymous)
        free((void *)(uintptr_t)c->who.principal.data);
    free((void *)(uintptr_t)c->who.alias);
}

void connection_name_with_alias(struct connection *c, const char *principal,
                                const char *alias)
{
    const char *text = must_text(principal);
    const char *other = alias[0] != '\0' ? must_text(alias) : NULL;
    const struct origin from = c->who.from;

    forget_name(c);
    c->who = client_of(c->set, text, other, from);
    quotas_renamed(c);
}

void connection_name(struct connection *c, const char *principal)
{
    connection_name_with_alias(c, principal, "");
}

struct connection *connection_new(struct connections *s, int fd, const char *host,
                                  const struct door *door)
{
    struct connection *c = must_zalloc(sizeof *c);

    c->fd = fd;
    c->door = door;
    c->chunk_bytes = CHUNK_SMALL;
    c->peer = -1;
    c->output.kind = MEMORY_OUTPUT;
    c->unqueued.lane = MEMORY_UNQUEUED;
    c->client_id = "";
    c->opened_ms = c->traffic_ms = s->now.mono_ms;
    snprintf(c->host, sizeof c->host, "%s", host);
    c->who = client_of(s, anonymous, NULL, origin_of_host(host));
    if (s->o.logins != NULL && door_number(door, CONFIG_LOGIN) != 0)
        c->session = session_new();
    output_init(&c->out);
    turns_init(&c->turns);
    connection_join(s, c);
    return c;
}

static void leave_lists(struct connection *c)
{
    struct connections *s = c->set;

    if (c->queue != NULL)
        TAILQ_REMOVE(c->queue, c, runnable_link);
    if (c->is_dirty)
        TAILQ_REMOVE(&s->dirty, c, dirty_link);
    if (c->is_backlogged)
        TAILQ_REMOVE(&s->backlogged, c, backlog_link);
    moves_forget(c);
    greetings_leave_queue(c);
    c->is_dirty = c->is_paused = c->is_backlogged = false;
    c->queue = NULL;
}

static void count_less(const struct connections *s)
{
    metric_set(s->o.metrics, METRIC_CONNECTIONS,
               metric_get(s->o.metrics, METRIC_CONNECTIONS) - 1);
}

void connection_leave(struct connection *c)
{
    struct connections *s = c->set;

    CHECK(c->calls == 0 && c->out.bytes == 0 && !c->turns.is_due);
    quotas_leave(c);
    if (c->is_paused)
        connection_resume(c);
    event_del(&c->read);
    event_del(&c->write);
    leave_lists(c);
    connection_return_input(c);
    if (c->in_end > c->in_begin)
        connection_shrink(c);
    else
        connection_release_input(c);
    connection_memory_leave(c);
    TAILQ_REMOVE(&s->all, c, all_link);
    count_less(s);
}

void connection_set_client_id(struct connection *c, struct bytes sent, const char *shown)
{
    const size_t len =
        sent.len < CONNECTION_QUOTA_ID_MAX ? sent.len : CONNECTION_QUOTA_ID_MAX;
    const size_t shown_len = strnlen(shown, CONNECTION_CLIENT_ID - 1);

    if (c->quota_id != NULL || len == 0)
        return;
    c->quota_id = must_zalloc(len + shown_len + 2);
    memcpy(c->quota_id, sent.data, len);
    c->client_id = memcpy(c->quota_id + len + 1, shown, shown_len);
}

void connection_free_when_done(struct connection *c)
{
    if (c->state != CONNECTION_GONE || c->calls > 0 || c->running)
        return;
    TAILQ_REMOVE(&c->set->all, c, all_link);
    quotas_forget(c);
    if (c->protocol_state != NULL)
        c->protocol->free_state(c);
    c->calls_cost = 0;
    connection_account(c);
    secure_free(c->out.secure);
    free(c->acquaintance);
    free(c->quota_id);
    forget_name(c);
    session_free(c->session);
    free(c);
}

/* A frame error is logged here, once the packets before it have given the client id. */
static void connection_release_websocket(struct connection *c)
{
    if (websocket_error(c->websocket) != NULL)
        connection_log_close(c, websocket_error(c->websocket));
    websocket_free(c->websocket);
    c->websocket = NULL;
}

void connection_drop(struct connection *c)
{
    if (c->state == CONNECTION_GONE)
        return;
    if (c->websocket != NULL)
        connection_release_websocket(c);
    event_del(&c->read);
    event_del(&c->write);
    greetings_end(c->set, c->out.secure);
    if (is_greeted_elsewhere(c))
        c->out.secure = NULL; /* greetings_run frees it */
    output_end(&c->out, c->fd);
    close(c->fd);
    c->fd = -1;
    leave_lists(c);
    c->state = CONNECTION_GONE;
    atomic_store(&c->has_gone, c->protocol == NULL || !c->protocol->is_one_way);
    quotas_closed(c);
    c->closing_ms = c->set->now.mono_ms + CONNECTION_CLOSING_MS;
    connection_release_input(c);
    output_release(&c->out);
    connection_memory_leave(c);
    atomic_fetch_sub(c->set->o.total, 1);
    count_less(c->set);
    if (c->protocol_state != NULL)
        c->protocol->closed(c);
    connection_free_when_done(c);
}

static const char idle_reason[] =
    "no traffic for connections.max.idle.ms, or an MQTT keep-alive";

void connection_log_close(const struct connection *c, const char *why)
{
    if (why == NULL) {
        SAY(DEBUG, "connection.closed", NULL, TEXT("peer", c->host),
            TEXT("client", c->client_id));
        return;
    }
    metric_add(c->set->o.metrics, METRIC_CONNECTIONS_REFUSED, 1);
    if (c->out.secure != NULL && c->protocol == NULL &&
        why == tls_why(c->out.secure->tls))
        AUDIT(WARN, "login.refused", why, TEXT("mechanism", "certificate"),
              TEXT("peer", c->host));
    if (why == idle_reason)
        SAY(INFO, "connection.idle", why, TEXT("peer", c->host),
            TEXT("client", c->client_id));
    else
        SAY(WARN, "connection.refused", why, TEXT("peer", c->host),
            TEXT("client", c->client_id));
}

void connection_abort(struct connection *c, const char *why)
{
    if (c->state == CONNECTION_GONE)
        return;
    connection_log_close(c, why);
    connection_drop(c);
}

void connection_finish(struct connection *c, const char *why)
{
    if (!connection_reads(c))
        return;
    if (why != NULL)
        connection_log_close(c, why);
    c->state = CONNECTION_CLOSING;
    c->closing_ms = c->set->now.mono_ms + CONNECTION_CLOSING_MS;
    event_del(&c->read);
    greetings_leave_queue(c);
    connection_release_input(c);
    connection_return_input(c);
    quotas_closed(c);
    connection_touch(c);
}

void connection_hang_up(struct connection *c, const char *why)
{
    connection_finish(c, why);
    c->mute = true;
    turns_forget(c);
}

/* Closing at once could take the last answer with it: unread input makes the kernel send
 * a reset. So: no more from us, and a moment for the peer to close. */
static void start_to_linger(struct connection *c)
{
    c->state = CONNECTION_LINGERING;
    c->closing_ms = c->set->now.mono_ms +
                    (c->set->stopping ? CONNECTION_STOP_LINGER_MS : CONNECTION_LINGER_MS);
    output_end(&c->out, c->fd);
    shutdown(c->fd, SHUT_WR);
    if (c->eof)
        connection_drop(c);
    else
        event_add(&c->read, NULL);
}

void connection_linger_on(struct connection *c)
{
    char waste[16384];
    ssize_t n = recv(c->fd, waste, sizeof waste, MSG_DONTWAIT);

    c->readable = false;
    if (n == 0)
        connection_drop(c);
}

/* The peer has closed. What an MQTT client sent before that still counts. */
static void connection_end_output(struct connection *c)
{
    if (c->state != CONNECTION_OPEN || c->protocol->sent == NULL || c->mute) {
        connection_abort(c, NULL);
        return;
    }
    c->mute = c->readable = true;
    output_release(&c->out);
    connection_make_runnable(c);
}

void connection_note_progress(const struct connection *c, int64_t *since_ms, size_t bytes)
{
    const int64_t later_ms = *since_ms + (int64_t)(bytes / CONNECTION_TAKEN_PER_MS);

    if (*since_ms > 0)
        *since_ms = later_ms < c->set->now.mono_ms ? later_ms : c->set->now.mono_ms;
}

bool connection_is_blocked_since(const struct connection *c, int64_t since_ms)
{
    struct pollfd room = {.fd = c->fd, .events = POLLOUT};

    return c->stall_ms > 0 && c->stall_ms <= since_ms && poll(&room, 1, 0) == 0;
}

static void send_output(struct connection *c)
{
    size_t written;

    if (c->out.bytes == 0 || c->writing || is_greeted_elsewhere(c))
        return;
    if (!socket_budget_write(c, &written)) {
        connection_end_output(c);
        return;
    }
    metric_add(c->set->o.metrics, METRIC_BYTES_OUT, written);
    if (written > 0)
        c->traffic_ms = c->set->now.mono_ms;
    if (c->out.bytes == 0) {
        c->stall_ms = 0;
        if (c->protocol_state != NULL && c->protocol->sent != NULL)
            c->protocol->sent(c);
        return;
    }
    if (c->stall_ms == 0)
        c->stall_ms = c->set->now.mono_ms;
    connection_note_progress(c, &c->stall_ms, written);
    c->writing = true;
    event_add(&c->write, NULL);
}

static bool has_room_again(const struct connection *c)
{
    return c->calls_cost + c->out.bytes <= c->set->connection_max / 2 &&
           !has_many_calls(c, 2) && !has_enough_in_line(c) && !is_held(c);
}

/* The close frame is the last output, so later responses are muted. */
static void connection_close_websocket(struct connection *c)
{
    websocket_write_close(c->websocket, &c->out);
    c->mute = true;
    connection_touch(c);
}

/* The input has ended, and all of it is answered. */
static void connection_close_after_input(struct connection *c)
{
    if (c->websocket == NULL || !websocket_has_ended(c->websocket)) {
        connection_abort(c, NULL);
        return;
    }
    c->eof = false; /* the socket is open, and a reset could discard the close frame */
    connection_finish(c, NULL);
}

void connection_settle(struct connection *c)
{
    bool idle;

    send_output(c);
    if (c->state == CONNECTION_GONE)
        return;
    connection_account(c);
    idle = (c->calls == 0 || c->mute) && c->out.bytes == 0;
    if (c->state == CONNECTION_CLOSING && idle && c->websocket != NULL && !c->mute) {
        connection_close_websocket(c);
    } else if (c->state == CONNECTION_CLOSING && idle) {
        start_to_linger(c);
    } else if (connection_reads(c) && (connection_is_full(c) || c->input_wait != NULL)) {
        connection_pause(c);
    } else if (c->is_paused && connection_reads(c) && has_room_again(c)) {
        connection_resume(c);
    } else if (connection_reads(c) && c->eof && idle && c->queue == NULL) {
        connection_close_after_input(c);
    }
}

struct call *connection_call(struct connection *c)
{
    struct connections *s = c->set;
    struct call *call = SLIST_FIRST(&s->spare_calls);

    if (call != NULL) {
        SLIST_REMOVE_HEAD(&s->spare_calls, link);
        s->spare_call_count--;
    } else {
        call = must_alloc(sizeof(struct quota_call));
    }
    *quota_call_of(call) = (struct quota_call){.call = {.connection = c}};
    call->request.client_id = c->client_id;
    call->request.host = c->host;
    call->request.is_encrypted = connection_is_encrypted(c);
    call->request.who = c->peer < 0 ? &c->who : NULL;
    call->request.listener = door_listener(c->door);
    call->request.arrived = s->now;
    call->request.has_gone = &c->has_gone;
    return call;
}

void connection_forget(struct connection *c, struct call *call)
{
    struct connections *s = c->set;
    struct request *r = &call->request;

    if (c->protocol->release != NULL)
        c->protocol->release(call);
    slice_release(&r->payload);
    for (size_t i = 0; i < r->slice_count; i++)
        slice_release(&r->slices[i]);
    arena_release(&r->arena);
    if (s->spare_call_count == SPARE_CALLS) {
        free(call);
        return;
    }
    SLIST_INSERT_HEAD(&s->spare_calls, call, link);
    s->spare_call_count++;
}

void connection_keep(struct connection *c, struct call *call, size_t message_bytes)
{
    call->cost = sizeof(struct quota_call) + message_bytes + call->request.arena.used;
    c->calls++;
    c->calls_cost += call->cost;
    c->set->calls++;
}

void connection_keep_stream(struct connection *c, struct call *call)
{
    c->calls_cost -= call->cost;
    call->cost = 0;
}

void connection_dispatch(struct connection *c, struct call *call)
{
    if (c->protocol->ask != NULL)
        turns_add(c, call);
    else {
        const int64_t began_ns = quotas_work_begins(c);

        if (c->protocol->start != NULL)
            c->protocol->start(c, call);
        else
            node_request(c->set->o.node, &call->request, c->set->now);
        quotas_work_ends(c, began_ns);
    }
}

void connection_ask(struct connection *c, struct call *call, size_t message_bytes)
{
    connection_keep(c, call, message_bytes);
    quotas_submit(c, call, message_bytes);
}

void connection_end_call(struct connection *c, struct call *call)
{
    CHECK(c->calls > 0 && c->set->calls > 0);
    connection_return_output(call, false);
    c->calls--;
    c->calls_cost -= call->cost;
    c->set->calls--;
    quotas_call_ended(c, call);
    connection_forget(c, call);
}

void connection_put_answer(struct connection *c, struct call *call)
{
    if (c->state != CONNECTION_GONE && !c->mute) {
        const size_t before = c->out.bytes;

        call->throttle_ms = quotas_throttle_ms(c, call);
        c->protocol->answer(c, call);
        c->sends_one_way |= c->out.bytes == before;
        if (call->is_last)
            connection_finish(c, NULL);
        connection_touch(c);
    }
    connection_end_call(c, call);
}

void connection_answer(struct request *r)
{
    struct call *call = container_of(r, struct call, request);
    struct connection *c = call->connection;

    moves_note(c, r->shards);
    quotas_charge(c, call);
    if (c->protocol->ask != NULL)
        turns_done(c, call);
    else
        connection_put_answer(c, call);
    connection_account(c);
    connection_free_when_done(c);
}

bool connection_request_is_late(const struct connection *c, int64_t now_ms)
{
    return c->frame_ms > 0 && !c->is_paused &&
           now_ms - c->frame_ms >=
               CONNECTION_FRAME_MS +
                   (int64_t)(c->in_whole / CONNECTION_FRAME_BYTES_PER_MS);
}

const char *connection_overdue(const struct connection *c, int64_t now_ms,
                               int64_t idle_ms)
{
    if (c->state >= CONNECTION_CLOSING)
        return now_ms >= c->closing_ms ? "the client did not close the connection in time"
                                       : NULL;
    if (connection_is_blocked_since(c, now_ms - CONNECTION_STALL_MS))
        return "the client does not read its responses";
    if (c->state < CONNECTION_OPEN && c->queued_ms == 0 &&
        now_ms - c->opened_ms >= CONNECTION_GREETING_MS)
        return "the client did not finish the handshake in time";
    if (connection_request_is_late(c, now_ms) &&
        !(c->state == CONNECTION_OPEN && c->protocol->allows_slow_input))
        return "the client did not finish a request in time";
    if (c->protocol_state != NULL)
        idle_ms = c->protocol->idle_ms(c, idle_ms);
    if (c->calls == 0 && c->out.bytes == 0 && now_ms - c->traffic_ms >= idle_ms)
        return idle_reason;
    return NULL;
}
