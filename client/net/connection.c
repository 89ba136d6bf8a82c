/* SPDX-License-Identifier: Apache-2.0
 *
 * The life of a connection: pause, connect, handshake, loss. Bytes are moved by
 * stream.c. */
#include "client/net/connection.h"

#include "client/runtime/events.h"
#include "client/net/route.h"
#include "client/net/security.h"
#include "client/net/sign_in.h"
#include "client/net/stream.h"
#include "proto/base/check.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { LOOKUP_WAIT_MS = 1000 }; /* until the last resolved address is used */

/* ---- requests ---- */

static void request_free(struct request *r)
{
    for (size_t i = 0; i < r->payload_count; i++)
        slice_release(&r->payload[i]);
    free(r->payload);
    free(r->head);
    free(r);
}

void request_finish(struct connection *c, struct request *r, const struct answer *answer)
{
    struct requests *list = r->inflight ? &c->inflight : &c->waiting;

    CHECK(!r->busy);
    TAILQ_REMOVE(list, r, link);
    if (r->done != NULL)
        r->done(r->owner, answer);
    request_free(r);
}

bool request_is_begun(const struct request *r)
{
    return r->written > 0 || r->busy || r->inflight;
}

bool request_abandon(struct request *r)
{
    struct connection *c = r->connection;
    bool seen = request_is_begun(r);

    r->done = NULL;
    if (!seen) {
        TAILQ_REMOVE(&c->waiting, r, link);
        request_free(r);
    }
    return seen;
}

/* The frame's head and protobuf header in one piece. */
static bool encode(struct request *r, struct bytes header, size_t length)
{
    struct frame f = {
        .length = (uint32_t)length,
        .api = (uint16_t)r->api,
        .flags = r->flags,
        .correlation = r->correlation,
        .header_bytes = (uint32_t)header.len,
    };

    r->head = malloc(FRAME_HEAD + header.len);
    if (r->head == NULL)
        return false;
    frame_write(r->head, &f);
    if (header.len > 0)
        memcpy(r->head + FRAME_HEAD, header.data, header.len);
    r->head_len = FRAME_HEAD + header.len;
    return true;
}

/* Whatever is small need not wait behind megabytes. */
static void line_up(struct connection *c, struct request *r)
{
    struct request *other = NULL;

    if (r->payload_count == 0)
        TAILQ_FOREACH (other, &c->waiting, link)
            if (other->payload_count > 0 && !request_is_begun(other))
                break;
    if (other != NULL)
        TAILQ_INSERT_BEFORE(other, r, link);
    else
        TAILQ_INSERT_TAIL(&c->waiting, r, link);
}

static enum status request_new(struct connection *c, enum rpc_api api, uint16_t flags,
                               struct bytes header, const struct slice *payload,
                               size_t payload_count, struct request **out)
{
    size_t length = FRAME_HEAD - 4 + header.len;
    struct request *r;

    for (size_t i = 0; i < payload_count; i++)
        length += payload[i].len;
    if (header.len > FRAME_HEADER_MAX || length > UINT32_MAX)
        return STATUS_FRAME_TOO_LARGE;
    r = calloc(1, sizeof *r);
    if (r == NULL)
        return STATUS_NO_MEMORY;
    r->connection = c;
    r->api = api;
    r->flags = flags;
    r->correlation = ++c->correlation;
    if (payload_count > 0) {
        r->payload = calloc(payload_count, sizeof r->payload[0]);
        if (r->payload == NULL)
            goto fail;
        for (size_t i = 0; i < payload_count; i++)
            r->payload[i] = slice_of(payload[i].buf, payload[i].data, payload[i].len);
        r->payload_count = payload_count;
    }
    if (!encode(r, header, length))
        goto fail;
    *out = r;
    return STATUS_OK;

fail:
    request_free(r);
    return STATUS_NO_MEMORY;
}

static void expire_at(struct connection *c, int64_t at_ms)
{
    if (!timer_is_set(&c->expiry) || at_ms < c->expiry.node.at_ms)
        timer_set_at(c->engine, &c->expiry, at_ms);
}

enum status connection_send(struct connection *c, enum rpc_api api, uint16_t flags,
                            struct bytes header, const struct slice *payload,
                            size_t payload_count, int64_t expires_ms, void *owner,
                            request_done_fn *done, struct request **out)
{
    struct request *r;
    enum status st = request_new(c, api, flags, header, payload, payload_count, &r);

    if (st)
        return st;
    r->expires_ms = expires_ms;
    r->coming_bought = c->coming.bought_ms;
    r->going_bought = c->going.bought_ms;
    r->owner = owner;
    r->done = done;
    line_up(c, r);
    expire_at(c, expires_ms);
    if (c->state == CONNECTION_IDLE || c->state == CONNECTION_READY)
        task_queue(c->engine, &c->task);
    *out = r;
    return STATUS_OK;
}

/* ---- loss ---- */

void connection_lose(struct connection *c, enum status status, const char *format, ...)
{
    va_list args;

    if (c->lost_pending)
        return;
    va_start(args, format);
    vsnprintf(c->last_text, sizeof c->last_text, format, args);
    va_end(args);
    c->last = status;
    c->lost_pending = true;
    task_queue(c->engine, &c->task);
}

static struct request *first_until(const struct requests *list, uint32_t last)
{
    struct request *r;

    TAILQ_FOREACH (r, list, link)
        if ((int32_t)(r->correlation - last) <= 0)
            return r;
    return NULL;
}

/* Those up to the correlation `last`: an owner told of the loss may send anew at once. */
static void fail_list(struct connection *c, struct requests *list, uint32_t last,
                      enum status status)
{
    struct request *r;

    while ((r = first_until(list, last)) != NULL) {
        struct answer answer = {
            .status = status,
            .text = c->last_text,
            .sent = r->inflight || r->written > 0,
            .node_id = c->node_id,
        };

        request_finish(c, r, &answer);
    }
}

static void fail_requests(struct connection *c, enum status status)
{
    uint32_t last = c->correlation;

    fail_list(c, &c->inflight, last, status);
    fail_list(c, &c->waiting, last, status);
}

static int64_t pause_ms(struct connection *c)
{
    int64_t most = conf_number(c->conf, CONF_RECONNECT_BACKOFF_MAX);
    int64_t pause = conf_number(c->conf, CONF_RECONNECT_BACKOFF);

    for (unsigned i = 1; i < c->failures && pause < most; i++)
        pause *= 2;
    if (pause > most)
        pause = most;
    /* Clients that lost the same broker shall not come back in step. */
    return pause - (int64_t)prng_below(&c->random, (uint64_t)pause / 5 + 1);
}

/* Without the lock: the program's callback may call us. */
static void log_loss(struct connection *c, bool was_ready)
{
    char text[sizeof c->last_text];

    memcpy(text, c->last_text, sizeof text);
    engine_unlock(c->engine);
    conf_log(c->conf, was_ready ? LOG_INFO : LOG_WARNING, "%s", text);
    engine_lock(c->engine);
}

static void lose_now(struct connection *c)
{
    const bool was_ready = c->state == CONNECTION_READY;

    c->traffic.losses++;
    if (c->events != NULL)
        events_add(c->events, was_ready ? LEAT_DISCONNECTED : LEAT_UNCONNECTED, c->host,
                   c->port, c->node_id, c->last, c->last_text);

    c->lost_pending = false;
    engine_unwatch(c->engine, &c->socket);
    stream_end(c);
    sign_in_forget(c);
    buf_unref(c->in);
    c->in = NULL;
    c->in_begin = c->in_end = 0;
    c->failures++;
    c->state = CONNECTION_PAUSE;
    timer_set_at(c->engine, &c->timer, engine_now_ms() + pause_ms(c));
    fail_requests(c, c->last);
    if (c->failures == 1 || c->failures % 32 == 0)
        log_loss(c, was_ready);
}

/* ---- connecting ---- */

/* HELLO and what follows it: before all that waits already, but behind what is half
 * written. */
static void go_first(struct connection *c, struct request *r)
{
    struct request *other;

    TAILQ_FOREACH (other, &c->waiting, link)
        if (!request_is_begun(other))
            break;
    if (other != NULL)
        TAILQ_INSERT_BEFORE(other, r, link);
    else
        TAILQ_INSERT_TAIL(&c->waiting, r, link);
}

void connection_say(struct connection *c, enum rpc_api api, const ProtobufCMessage *m,
                    request_done_fn *done)
{
    struct writer w = writer_growing();
    struct request *r;
    enum status st;

    rpc_pack(m, &w);
    st = writer_status(&w);
    if (!st)
        st = request_new(c, api, 0, (struct bytes){w.data, w.len}, NULL, 0, &r);
    if (w.data != NULL)
        explicit_bzero(w.data, w.len);
    writer_release(&w);
    if (st) {
        connection_lose(c, st, "no memory to connect to %s:%u", c->host, c->port);
        return;
    }
    r->expires_ms = INT64_MAX; /* the time to connect is its limit */
    r->owner = c;
    r->done = done;
    c->hello = r;
    go_first(c, r);
    c->want_write = true;
    engine_rewatch(c->engine, &c->socket, EPOLLIN | EPOLLOUT);
}

/* Well before the login ends, and not all connections at the same time. */
static void plan_renewal(struct connection *c, int64_t lifetime_ms)
{
    const int64_t most = INT64_MAX / 256;
    const int64_t ms = lifetime_ms < most ? lifetime_ms : most;

    timer_set_at(c->engine, &c->timer,
                 engine_now_ms() + ms * (85 + (int64_t)prng_below(&c->random, 10)) / 100);
}

void connection_welcome(struct connection *c, int64_t lifetime_ms)
{
    const bool is_new = c->state != CONNECTION_READY;

    c->state = CONNECTION_READY;
    c->is_greeting = false;
    c->failures = 0;
    timer_clear(c->engine, &c->timer);
    if (lifetime_ms > 0)
        plan_renewal(c, lifetime_ms);
    c->traffic.connects += is_new;
    if (is_new && c->events != NULL)
        events_add(c->events, LEAT_CONNECTED, c->host, c->port, c->node_id, STATUS_OK,
                   "");
    task_queue(c->engine, &c->task);
}

bool connection_is_misdirected(const struct connection *c)
{
    return c->expected_node_id >= 0 && c->node_id >= 0 &&
           c->node_id != c->expected_node_id;
}

static void on_hello(void *owner, const struct answer *answer)
{
    struct connection *c = owner;
    const Leat__HelloResponse *hello = (const void *)answer->message;

    c->hello = NULL;
    if (hello == NULL) {
        if (c->state == CONNECTION_CONNECTING && !c->lost_pending)
            connection_lose(c, STATUS_PROTOCOL, "%s:%u refused the handshake: %s",
                            c->host, c->port, answer->text);
        return;
    }
    c->node_id = hello->node_id;
    if (connection_is_misdirected(c)) {
        connection_lose(c, STATUS_UNREACHABLE,
                        "%s:%u is broker %d, not broker %d: check DNS and the brokers' "
                        "setting 'advertise'",
                        c->host, c->port, c->node_id, c->expected_node_id);
        return;
    }
    c->frame_bytes_max = hello->frame_bytes_max;
    c->batch_bytes_max = hello->batch_bytes_max;
    snprintf(c->version, sizeof c->version, "%s", hello->software_version);
    if (hello->n_login > 0)
        sign_in_begin(c, hello->login, hello->n_login);
    else if (c->security != NULL && c->security->logs_in)
        connection_lose(
            c, STATUS_ILLEGAL_SASL_STATE,
            "%s:%u offers no SASL authentication, so the client would be anonymous: use "
            "a listener that does, or set security.protocol to %s",
            c->host, c->port, c->tls != NULL ? "ssl" : "plaintext");
    else
        connection_welcome(c, 0);
}

static void greet(struct connection *c)
{
    Leat__HelloRequest hello = LEAT__HELLO_REQUEST__INIT;

    hello.client_id = (char *)conf_text(c->conf, CONF_CLIENT_ID);
    hello.software = (char *)"libleat";
    hello.software_version = (char *)LEAT_VERSION;
    c->preface_in = false;
    c->preface_out = 0;
    c->is_greeting = true;
    connection_say(c, RPC_HELLO, &hello.base, on_hello);
}

void connection_connected(struct connection *c)
{
    int failed = 0;
    socklen_t size = sizeof failed;

    if (getsockopt(c->socket.fd, SOL_SOCKET, SO_ERROR, &failed, &size) != 0)
        failed = errno;
    if (failed) {
        connection_lose(c, STATUS_UNREACHABLE, "connect %s:%u: %s", c->host, c->port,
                        strerror(failed));
        return;
    }
    c->tcp_up = true;
    if (c->security != NULL && c->security->tls != NULL)
        stream_encrypt(c);
    if (!c->lost_pending)
        greet(c);
}

/* What waits for the socket can go on. */
static void take_route(struct connection *c, const struct route *route)
{
    enum status st = route->status;

    c->socket.fd = route->fd;
    if (route->address.len > 0)
        c->resolved = route->address;
    if (route->is_unanswered && c->resolved.len > 0 &&
        (c->socket.fd = route_connect(&c->resolved)) >= 0)
        st = STATUS_OK;
    timer_set_at(c->engine, &c->timer, c->connect_deadline_ms);
    if (!st)
        st = engine_watch(c->engine, &c->socket, EPOLLOUT);
    if (st)
        connection_lose(c, st, "%s", route->text);
}

static void on_found(void *owner, const struct route *route)
{
    struct connection *c = owner;

    c->lookup = NULL;
    if (c->state == CONNECTION_CONNECTING && !c->lost_pending && c->socket.fd < 0) {
        take_route(c, route);
    } else if (route->fd >= 0) {
        close(route->fd); /* it took too long */
        c->resolved = route->address;
    }
}

static void connect_now(struct connection *c)
{
    struct route route;
    char host[CONNECTION_HOST_MAX];
    uint16_t port = c->port;
    unsigned attempt = c->failures;
    int64_t wait_ms = conf_number(c->conf, CONF_CONNECT_TIMEOUT);

    memcpy(host, c->host, sizeof host);
    c->state = CONNECTION_CONNECTING;
    c->tcp_up = false;
    c->connect_deadline_ms = engine_now_ms() + wait_ms;
    if (c->resolved.len > 0)
        wait_ms = wait_ms / 2 < LOOKUP_WAIT_MS ? wait_ms / 2 : LOOKUP_WAIT_MS;
    timer_set_at(c->engine, &c->timer, engine_now_ms() + wait_ms);
    if (c->lookup == NULL && c->engine->threaded && !route_is_numeric(host))
        c->lookup = lookup_start(c->engine, host, port, attempt, c, on_found);
    if (c->lookup != NULL)
        return;
    engine_unlock(c->engine);
    route_find(&route, host, port, attempt);
    engine_lock(c->engine);
    take_route(c, &route);
}

static void on_timer(struct engine_timer *t)
{
    struct connection *c = container_of(t, struct connection, timer);

    if (c->state == CONNECTION_CONNECTING && c->socket.fd < 0 && c->resolved.len > 0) {
        take_route(c, &(struct route){.is_unanswered = true,
                                      .status = STATUS_RESOLVE,
                                      .text = "the name servers do not respond"});
    } else if (c->state == CONNECTION_CONNECTING) {
        connection_lose(c, STATUS_UNREACHABLE, "connect %s:%u: no answer in time",
                        c->host, c->port);
    } else if (c->state == CONNECTION_PAUSE) {
        c->state = CONNECTION_IDLE;
        if (!TAILQ_EMPTY(&c->waiting))
            task_queue(c->engine, &c->task);
    } else if (c->is_greeting) {
        connection_lose(c, STATUS_UNREACHABLE,
                        "%s:%u did not complete authentication in time", c->host,
                        c->port);
    } else if (c->state == CONNECTION_READY) {
        timer_set_at(c->engine, &c->timer,
                     engine_now_ms() + conf_number(c->conf, CONF_CONNECT_TIMEOUT));
        c->is_greeting = true;
        sign_in_again(c);
    }
}

/* ---- expiry ---- */

static int64_t due_ms(const struct connection *c, const struct request *r)
{
    return pace_until(&c->going, r->going_bought,
                      pace_until(&c->coming, r->coming_bought, r->expires_ms));
}

static int64_t expire_list(const struct connection *c, struct requests *list, int64_t now,
                           struct request **expired)
{
    int64_t next = INT64_MAX;
    struct request *r;

    TAILQ_FOREACH (r, list, link) {
        int64_t due = due_ms(c, r);

        if (due <= now && *expired == NULL)
            *expired = r;
        else if (due < next)
            next = due;
    }
    return next;
}

/* A broker that owes an answer for too long is taken for lost. What never left just
 * fails. */
static void on_expiry(struct engine_timer *t)
{
    struct connection *c = container_of(t, struct connection, expiry);
    int64_t now = engine_now_ms();
    struct request *late = NULL;
    int64_t next = expire_list(c, &c->inflight, now, &late);
    int64_t waiting;

    if (late != NULL && c->in_end > c->in_begin) {
        connection_lose(c, STATUS_TIMED_OUT,
                        "%s:%u sends less than 16 KiB per second, or has stopped sending",
                        c->host, c->port);
        return;
    }
    if (late != NULL) {
        connection_lose(c, STATUS_TIMED_OUT, "%s:%u did not answer %s in time", c->host,
                        c->port, rpc_api_row((uint16_t)late->api)->name);
        return;
    }
    do {
        late = NULL;
        waiting = expire_list(c, &c->waiting, now, &late);
        if (late != NULL && late->written > 0) {
            connection_lose(c, STATUS_TIMED_OUT, "%s:%u does not accept data", c->host,
                            c->port);
            return;
        }
        if (late != NULL)
            request_finish(c, late,
                           &(struct answer){.status = STATUS_TIMED_OUT,
                                            .text = c->failures > 0 ? c->last_text : "",
                                            .node_id = c->node_id});
    } while (late != NULL);
    if (waiting < next)
        next = waiting;
    if (next < INT64_MAX)
        expire_at(c, next);
}

/* ---- the connection's task ---- */

static void on_task(struct engine_task *t)
{
    struct connection *c = container_of(t, struct connection, task);

    if (c->lost_pending)
        lose_now(c);
    else if (c->state == CONNECTION_IDLE && !TAILQ_EMPTY(&c->waiting))
        connect_now(c);
    else if (c->state == CONNECTION_READY && !c->want_write)
        stream_write(c);
}

static void on_ready(struct engine_socket *s, uint32_t events)
{
    struct connection *c = container_of(s, struct connection, socket);

    if (c->lost_pending)
        return;
    if (!c->tcp_up) {
        connection_connected(c);
        return;
    }
    if (events & (EPOLLIN | EPOLLHUP | EPOLLERR))
        stream_read(c);
    /* What was read may have ended a handshake, or asked for an answer. */
    if (((events & EPOLLOUT) || c->tls != NULL) && !c->lost_pending)
        stream_write(c);
}

/* ---- life ---- */

enum status connection_init(struct connection *c, struct engine *e,
                            const struct leat_conf *conf, const char *host, uint16_t port)
{
    enum status st;

    *c = (struct connection){
        .engine = e,
        .conf = conf,
        .port = port,
        .node_id = -1,
        .expected_node_id = -1,
        .fetch_piece = PACE_PIECE_FIRST,
        .send_piece = PACE_PIECE_FIRST,
        .socket = {.fd = -1, .ready = on_ready},
    };
    snprintf(c->host, sizeof c->host, "%s", host);
    TAILQ_INIT(&c->waiting);
    TAILQ_INIT(&c->inflight);
    task_init(&c->task, on_task);
    prng_init(&c->random, (uint64_t)engine_wall_ms() ^ (uint64_t)(uintptr_t)c);
    st = timer_init(e, &c->timer, on_timer);
    if (st)
        return st;
    st = timer_init(e, &c->expiry, on_expiry);
    if (st)
        timer_release(e, &c->timer);
    return st;
}

void connection_release(struct connection *c)
{
    task_cancel(c->engine, &c->task);
    if (c->lookup != NULL)
        lookup_forget(c->lookup);
    c->lookup = NULL;
    snprintf(c->last_text, sizeof c->last_text, "the client is closed");
    engine_unwatch(c->engine, &c->socket);
    c->state = CONNECTION_IDLE;
    sign_in_forget(c);
    fail_requests(c, STATUS_CLOSED);
    stream_end(c);
    tls_ticket_free(c->ticket);
    c->ticket = NULL;
    timer_release(c->engine, &c->timer);
    timer_release(c->engine, &c->expiry);
    task_cancel(c->engine, &c->task);
    buf_unref(c->in);
    c->in = NULL;
}

void connection_move(struct connection *c, const char *host, uint16_t port)
{
    if (c->port == port && strcmp(c->host, host) == 0)
        return;
    snprintf(c->host, sizeof c->host, "%s", host);
    c->port = port;
    c->resolved.len = 0;
    if (c->lookup != NULL)
        lookup_forget(c->lookup);
    c->lookup = NULL;
    if (c->state == CONNECTION_CONNECTING || c->state == CONNECTION_READY)
        connection_lose(c, STATUS_UNREACHABLE, "the broker moved to %s:%u", host, port);
}
