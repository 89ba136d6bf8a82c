/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/http/http.h"

#include "broker/core/rest/rest.h"
#include "broker/io/net/listener.h"
#include "broker/io/net/secure.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum {
    HEAD_MAX = 8192,    /* of a request for a page */
    TLS_HANDSHAKE = 22, /* the first byte of TLS; no method of HTTP begins so */
};

enum { SILENCE_S = 1 };

struct visitor {
    struct http *http;
    struct handover io;
    struct event *ready, *expiry;
    size_t scanned; /* for http_head_length */
    size_t unsent;  /* bytes, when the timer was started */
    bool has_spoken, has_asked_for_page;
    bool has_hello;    /* its input begins a TLS handshake, which a shard is to make */
    bool is_leaving;   /* it has its last response; what it still sends is dropped */
    bool is_shut_down; /* and that has been sent */
    bool has_ended;    /* it sends nothing more */
    TAILQ_ENTRY(visitor) link;
};

struct http {
    struct event_base *base;
    struct listener *listener;
    struct http_options o;
    TAILQ_HEAD(, visitor) visitors; /* the one whose last request is oldest comes first */
    unsigned count;
};

static void visitor_forget(struct visitor *v)
{
    TAILQ_REMOVE(&v->http->visitors, v, link);
    v->http->count--;
    event_free(v->expiry);
    event_free(v->ready);
    free(v);
}

static void visitor_close(struct visitor *v)
{
    event_del(v->ready);
    handover_close(&v->io);
    visitor_forget(v);
}

/* NULL: a shard has it now. Else why not. */
static const char *visitor_hand_over(struct visitor *v)
{
    const char *refusal;

    event_del(v->ready);
    refusal = v->http->o.hand_over(v->http->o.ctx, &v->io);
    if (refusal == NULL)
        visitor_forget(v);
    return refusal;
}

static void visitor_start_timer(struct visitor *v)
{
    const struct timeval patience = {HTTP_VISIT_S, 0};

    v->unsent = v->io.out.bytes;
    evtimer_add(v->expiry, &patience);
}

/* A client that is still reading a long response may go on. */
static void visitor_on_expiry(evutil_socket_t fd, short what, void *arg)
{
    struct visitor *v = arg;

    if (v->io.out.bytes < v->unsent && v->io.out.bytes > 0)
        visitor_start_timer(v);
    else
        visitor_close(v);
}

static void visitor_on_ready(evutil_socket_t fd, short what, void *arg);

static void visitor_await(struct visitor *v, short what)
{
    event_del(v->ready);
    event_assign(v->ready, v->http->base, v->io.fd, what, visitor_on_ready, v);
    event_add(v->ready, NULL);
}

/* ---- input ---- */

static struct bytes visitor_received(const struct visitor *v)
{
    return (struct bytes){v->io.received.data, v->io.received.len};
}

/* False without memory. */
static bool visitor_start_tls(struct visitor *v)
{
    struct tls *tls = v->http->o.encrypt(v->http->o.ctx);

    if (tls == NULL)
        return false;
    output_encrypt(&v->io.out, secure_new(tls, visitor_received(v)));
    v->io.received.len = 0;
    return true;
}

/* In a crowd, handshakes are left to the shards, which make them in order. */
static bool visitor_defers_tls(const struct visitor *v)
{
    return v->http->o.hand_over != NULL && v->http->count > HTTP_VISITORS_MAX / 2;
}

/* One read. False: the connection has failed. */
static bool visitor_receive(struct visitor *v)
{
    struct handover *io = &v->io;
    const size_t before = io->received.len;
    uint8_t *to = write_reserve(&io->received, HEAD_MAX);
    enum status status;
    size_t len;

    if (to == NULL)
        return false;
    status = io->out.secure != NULL
                 ? secure_read(io->out.secure, io->fd, to, HEAD_MAX, &len)
                 : socket_read(io->fd, to, HEAD_MAX, &len);
    io->received.len = before + len;
    if (io->out.secure != NULL)
        output_note(&io->out);
    v->has_ended = status != STATUS_OK;
    if (len == 0 || v->has_spoken)
        return status != STATUS_UNREACHABLE;
    v->has_spoken = true;
    if (to[0] != TLS_HANDSHAKE || v->http->o.encrypt == NULL)
        return true;
    v->has_hello = visitor_defers_tls(v);
    return v->has_hello || (visitor_start_tls(v) && visitor_receive(v));
}

/* ---- requests ---- */

static void visitor_refuse(struct visitor *v, int status, const char *why)
{
    char text[160];

    snprintf(text, sizeof text, "%s\n", why);
    http_respond_last(&v->io.out, status, "text/plain; charset=utf-8", bytes_of(text));
    v->is_leaving = true;
}

static void visitor_refuse_api(struct visitor *v, struct bytes path, const char *why)
{
    const struct rest_error e = {503, status_name(STATUS_NOT_READY), why,
                                 "try again, or use another broker"};
    struct writer body = writer_growing();

    rest_error_write(&body, path, &e);
    /* An EventSource reconnects after a connection that ends without a response. */
    if (!http_peek_wants_events(visitor_received(v)))
        http_respond_last(&v->io.out, e.status, REST_JSON_TYPE,
                          (struct bytes){body.data, body.len});
    writer_release(&body);
    v->is_leaving = true;
}

/* Answers the request at the front; false if its head is incomplete. */
static bool visitor_answer_page(struct visitor *v)
{
    struct writer *in = &v->io.received;
    const size_t len =
        in->len > 0 ? http_head_length(visitor_received(v), &v->scanned) : 0;
    struct http_head head;
    const char *problem;

    if (len == 0 && in->len <= HEAD_MAX)
        return false;
    if (len == 0 || len > HEAD_MAX) {
        visitor_refuse(v, 431, "too many headers");
        return true;
    }
    problem = http_head_parse((struct bytes){in->data, len}, &head);
    if (problem != NULL)
        visitor_refuse(v, 400, problem);
    else
        v->is_leaving =
            http_pages_respond(v->http->o.pages, &head, v->io.host, &v->io.out);
    v->has_asked_for_page = true;
    in->len -= len;
    memmove(in->data, in->data + len, in->len);
    v->scanned = 0;
    return true;
}

enum visitor_step { VISITOR_NEEDS_INPUT, VISITOR_ANSWERED, VISITOR_HANDED_OVER };

static enum visitor_step visitor_take_request(struct visitor *v)
{
    const struct bytes path = http_peek_path(visitor_received(v));
    struct http *h = v->http;

    if (h->o.hand_over != NULL && path.len > 0 && rest_owns_path(path)) {
        const char *refusal = visitor_hand_over(v);

        if (refusal == NULL)
            return VISITOR_HANDED_OVER;
        visitor_refuse_api(v, path, refusal);
    } else if (!visitor_answer_page(v)) {
        return VISITOR_NEEDS_INPUT;
    }
    visitor_start_timer(v);
    TAILQ_REMOVE(&h->visitors, v, link);
    TAILQ_INSERT_TAIL(&h->visitors, v, link);
    return VISITOR_ANSWERED;
}

/* Closing at once could discard the response, if there is unread input. So the client
 * closes, or its time ends. */
static void visitor_linger(struct visitor *v)
{
    uint8_t dropped[HEAD_MAX];
    size_t len;

    if (!v->is_shut_down) {
        output_end(&v->io.out, v->io.fd);
        shutdown(v->io.fd, SHUT_WR);
        v->is_shut_down = true;
    }
    if (v->has_ended || socket_read(v->io.fd, dropped, sizeof dropped, &len))
        visitor_close(v);
    else
        visitor_await(v, EV_READ);
}

/* One response at a time, so a client that does not read costs one page. */
static void visitor_on_ready(evutil_socket_t fd, short what, void *arg)
{
    struct visitor *v = arg;
    struct output *out = &v->io.out;
    size_t written;

    if ((!v->is_shut_down && !output_write(out, fd, &written)) ||
        ((what & EV_READ) && !v->is_leaving && !visitor_receive(v))) {
        visitor_close(v);
    } else if (v->has_hello) {
        if (visitor_hand_over(v) != NULL)
            visitor_close(v);
    } else if (out->bytes > 0 && !v->is_shut_down) {
        visitor_await(v, EV_WRITE);
    } else if (v->is_leaving) {
        visitor_linger(v);
    } else {
        const enum visitor_step step = visitor_take_request(v);

        if (step == VISITOR_ANSWERED)
            visitor_await(v, EV_WRITE);
        else if (step == VISITOR_NEEDS_INPUT && v->has_ended)
            visitor_close(v);
        else if (step == VISITOR_NEEDS_INPUT && out->secure != NULL && out->secure->more)
            event_active(v->ready, EV_READ, 0);
        else if (step == VISITOR_NEEDS_INPUT)
            visitor_await(v, EV_READ);
    }
}

/* ---- the listener ---- */

/* Clients of the API may connect in a burst, and send their requests afterwards. */
static bool visitor_may_want_api(struct visitor *v)
{
    struct bytes path;

    if (v->is_leaving || v->has_asked_for_page || !visitor_receive(v))
        return false;
    path = http_peek_path(visitor_received(v));
    return v->has_hello || path.len == 0 || rest_owns_path(path);
}

static void http_evict_oldest(struct http *h)
{
    struct visitor *v;

    /* A crowd must not cut off the page of a probe or a scraper. */
    TAILQ_FOREACH (v, &h->visitors, link)
        if (!v->has_asked_for_page || v->io.out.bytes == 0)
            break;
    if (v == NULL)
        v = TAILQ_FIRST(&h->visitors);
    if (h->o.hand_over == NULL || !visitor_may_want_api(v) ||
        visitor_hand_over(v) != NULL)
        visitor_close(v);
}

static void http_on_accepted(void *ctx, int fd, const char *host)
{
    struct http *h = ctx;
    struct visitor *v = must_zalloc(sizeof *v);

    if (h->count == HTTP_VISITORS_MAX)
        http_evict_oldest(h);
    v->http = h;
    v->io = (struct handover){.fd = fd, .received = writer_growing()};
    snprintf(v->io.host, sizeof v->io.host, "%s", host);
    v->expiry = evtimer_new(h->base, visitor_on_expiry, v);
    v->ready = event_new(h->base, fd, EV_READ, visitor_on_ready, v);
    CHECK(v->expiry != NULL && v->ready != NULL);
    TAILQ_INSERT_TAIL(&h->visitors, v, link);
    h->count++;
    visitor_start_timer(v);
    visitor_on_ready(fd, EV_READ, v);
}

struct http *http_new(struct event_base *base, int fd, const struct http_options *o)
{
    struct http *h = must_zalloc(sizeof *h);
    const struct listener_options options = {.base = base,
                                             .fd = fd,
                                             .memory = o->memory,
                                             .accepted = http_on_accepted,
                                             .ctx = h};

    /* A client takes a place only once it has sent its request, or has been silent. */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){SILENCE_S}, sizeof(int));
    h->base = base;
    h->o = *o;
    TAILQ_INIT(&h->visitors);
    h->listener = listener_new(&options);
    if (h->listener == NULL) {
        free(h);
        return NULL;
    }
    return h;
}

void http_free(struct http *h)
{
    if (h == NULL)
        return;
    listener_free(h->listener);
    while (!TAILQ_EMPTY(&h->visitors))
        visitor_close(TAILQ_FIRST(&h->visitors));
    free(h);
}
