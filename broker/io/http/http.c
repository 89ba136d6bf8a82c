/* SPDX-License-Identifier: Apache-2.0
 *
 * As much of HTTP/1.1 as three pages need: requests without a body, answers of known
 * length, one after the other on a connection. */
#include "broker/io/http/http.h"

#include "broker/io/http/http_socket.h"
#include "broker/io/net/listener.h"
#include "proto/base/memory.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/queue.h>
#include <unistd.h>

enum { HEAD_MAX = 8192 };

struct visitor {
    struct http *http;
    int fd;
    struct event *first;    /* it has begun to speak; until then `io` is NULL */
    struct bufferevent *io; /* owns `fd` */
    struct event *over;     /* its time is */
    size_t unsent;          /* bytes, when the clock was started */
    bool is_turned_away;    /* it has to encrypt, and does not */
    bool leaving;           /* heard the last answer; what it still says is not read */
    bool ended;             /* says nothing more */
    TAILQ_ENTRY(visitor) link;
};

struct http {
    struct event_base *base;
    struct listener *listener;
    struct http_pages pages;
    TAILQ_HEAD(, visitor) visitors; /* whose last request is longest ago comes first */
    unsigned count;
};

/* What was asked. */
struct question {
    char method[16], path[64];
    bool last; /* of its connection */
};

static const char plain[] = "text/plain; charset=utf-8";

static void visitor_free(struct visitor *v)
{
    TAILQ_REMOVE(&v->http->visitors, v, link);
    v->http->count--;
    event_free(v->over);
    if (v->first != NULL)
        event_free(v->first);
    if (v->io != NULL)
        bufferevent_free(v->io);
    else if (v->fd >= 0)
        close(v->fd);
    free(v);
}

static size_t unsent(const struct visitor *v)
{
    return v->io == NULL ? 0 : evbuffer_get_length(bufferevent_get_output(v->io));
}

static void start_clock(struct visitor *v)
{
    const struct timeval patience = {HTTP_VISIT_S, 0};

    v->unsent = unsent(v);
    evtimer_add(v->over, &patience);
}

/* Whoever still takes a long answer may go on. */
static void on_over(evutil_socket_t fd, short what, void *arg)
{
    struct visitor *v = arg;

    if (unsent(v) < v->unsent && unsent(v) > 0)
        start_clock(v);
    else
        visitor_free(v);
}

/* ---- answers -------------------------------------------------------------------------
 */

static void reply(struct visitor *v, const struct question *q, const char *status,
                  const char *type, struct bytes body)
{
    struct evbuffer *out = bufferevent_get_output(v->io);

    evbuffer_add_printf(out,
                        "HTTP/1.1 %s\r\nContent-Type: %s\r\nCache-Control: no-store\r\n"
                        "%s%sContent-Length: %zu\r\n\r\n",
                        status, type,
                        strncmp(status, "405", 3) == 0 ? "Allow: GET, HEAD\r\n" : "",
                        q->last ? "Connection: close\r\n" : "", body.len);
    if (strcmp(q->method, "HEAD") != 0)
        evbuffer_add(out, body.data, body.len);
}

static void reply_text(struct visitor *v, const struct question *q, const char *status,
                       const char *text)
{
    reply(v, q, status, plain, bytes_of(text));
}

static void show_metrics(struct visitor *v, const struct question *q)
{
    struct writer page = writer_growing();

    v->http->pages.metrics(v->http->pages.ctx, &page);
    if (page.failed)
        reply_text(v, q, "503 Service Unavailable", "no memory\n");
    else
        reply(v, q, "200 OK", "text/plain; version=0.0.4; charset=utf-8",
              (struct bytes){page.data, page.len});
    writer_release(&page);
}

static void tell(struct visitor *v, const struct question *q,
                 bool (*is_good)(void *ctx, char why[static 160]))
{
    char why[160] = "", text[192];
    bool good = is_good(v->http->pages.ctx, why);

    snprintf(text, sizeof text, "%s\n", good ? "ok" : why);
    reply_text(v, q, good ? "200 OK" : "503 Service Unavailable", text);
}

static void answer(struct visitor *v, const struct question *q)
{
    const struct http_pages *pages = &v->http->pages;

    if (v->is_turned_away)
        reply_text(v, q, "403 Forbidden", "this port requires TLS: use https://\n");
    else if (strcmp(q->method, "GET") != 0 && strcmp(q->method, "HEAD") != 0)
        reply_text(v, q, "405 Method Not Allowed", "only GET and HEAD are supported\n");
    else if (strcmp(q->path, "/metrics") == 0)
        show_metrics(v, q);
    else if (strcmp(q->path, "/healthz") == 0)
        tell(v, q, pages->healthy);
    else if (strcmp(q->path, "/readyz") == 0)
        tell(v, q, pages->ready);
    else
        reply_text(
            v, q, "404 Not Found",
            "the paths are /metrics, /healthz and /readyz; clients use another port\n");
}

/* ---- questions -----------------------------------------------------------------------
 */

/* The value of a header, up to the end of its line; NULL: it is not there. */
static const char *header(const char *head, const char *name)
{
    const size_t len = strlen(name);
    const char *line = strstr(head, "\r\n");

    for (; line != NULL; line = strstr(line + 2, "\r\n"))
        if (strncasecmp(line + 2, name, len) == 0 && line[2 + len] == ':')
            return line + 2 + len + 1 + strspn(line + 2 + len + 1, " \t");
    return NULL;
}

/* What is too long is none of ours. */
static void copy(char *to, size_t size, const char *from, size_t len)
{
    snprintf(to, size, "%.*s", len < size ? (int)len : 0, from);
}

static bool question_parse(const char *head, struct question *q)
{
    const char *path = head + strcspn(head, " \r\n");
    const char *version = path + (*path == ' ') + strcspn(path + (*path == ' '), " \r\n");
    const char *connection = header(head, "Connection");
    const char *length = header(head, "Content-Length");

    if (strncmp(version, " HTTP/1.", 8) != 0)
        return false;
    copy(q->method, sizeof q->method, head, (size_t)(path - head));
    copy(q->path, sizeof q->path, path + 1, strcspn(path + 1, " ?"));
    q->last = version[8] == '0' ||
              (connection != NULL && strncasecmp(connection, "close", 5) == 0) ||
              (length != NULL && strtoul(length, NULL, 10) > 0) ||
              header(head, "Transfer-Encoding") != NULL;
    return true;
}

/* One request out of the input; false: none is whole. */
static bool take(struct visitor *v)
{
    struct evbuffer *in = bufferevent_get_input(v->io);
    const struct evbuffer_ptr end = evbuffer_search(in, "\r\n\r\n", 4, NULL);
    struct question q = {.method = "GET", .last = true};
    char head[HEAD_MAX + 1];
    size_t len = end.pos < 0 ? 0 : (size_t)end.pos;

    if (end.pos < 0 && evbuffer_get_length(in) <= HEAD_MAX)
        return false;
    if (end.pos < 0 || len > HEAD_MAX) {
        reply_text(v, &q, "431 Request Header Fields Too Large", "too many headers\n");
    } else {
        evbuffer_remove(in, head, len);
        evbuffer_drain(in, 4);
        head[len] = '\0';
        if (question_parse(head, &q))
            answer(v, &q);
        else
            reply_text(v, &q, "400 Bad Request", "this port speaks HTTP/1.1\n");
    }
    v->leaving = q.last;
    return true;
}

/* One answer after the other: whoever asks on and on, and takes nothing, costs one page.
 */
static void go_on(struct visitor *v)
{
    if (!v->leaving && unsent(v) == 0 && take(v)) {
        start_clock(v);
        TAILQ_REMOVE(&v->http->visitors, v, link);
        TAILQ_INSERT_TAIL(&v->http->visitors, v, link);
    }
    if (v->leaving)
        evbuffer_drain(bufferevent_get_input(v->io), SIZE_MAX);
}

static void on_read(struct bufferevent *io, void *arg)
{
    go_on(arg);
}

/* All is sent. Closing at once could take the answer with it, if there is more to read:
 * the visitor closes, or its time ends. */
static void on_sent(struct bufferevent *io, void *arg)
{
    struct visitor *v = arg;

    if (v->leaving)
        http_socket_finish(io);
    else
        go_on(v);
    if (v->ended && unsent(v) == 0)
        visitor_free(v);
}

/* Some close their side once they have asked, and still want to hear. */
static void on_end(struct bufferevent *io, short what, void *arg)
{
    struct visitor *v = arg;

    if ((what & BEV_EVENT_CONNECTED) != 0)
        return; /* encrypted from now on */
    v->ended = true;
    if ((what & BEV_EVENT_EOF) == 0 || unsent(v) == 0)
        visitor_free(v);
}

/* ---- visitors ------------------------------------------------------------------------
 */

static void talk(struct visitor *v, struct ssl_st *ssl)
{
    v->io = http_socket_new(v->http->base, v->fd, ssl);
    if (v->io == NULL) {
        v->fd = -1;
        visitor_free(v);
        return;
    }
    bufferevent_setcb(v->io, on_read, on_sent, on_end, v);
    bufferevent_setwatermark(v->io, EV_READ, 0, 2 * HEAD_MAX);
    bufferevent_enable(v->io, EV_READ | EV_WRITE);
}

static void on_first(evutil_socket_t fd, short what, void *arg)
{
    struct visitor *v = arg;
    const struct http_pages *pages = &v->http->pages;
    const enum http_speech speech = http_listen_in(v->fd);
    struct ssl_st *ssl = speech == HTTP_ENCRYPTED ? pages->encrypt(pages->ctx) : NULL;

    if (speech == HTTP_SAYS_NOTHING) {
        event_add(v->first, NULL);
    } else if (speech == HTTP_HAS_GONE || (speech == HTTP_ENCRYPTED && ssl == NULL)) {
        visitor_free(v);
    } else {
        v->is_turned_away = v->is_turned_away && ssl == NULL;
        talk(v, ssl);
    }
}

static void on_accepted(void *ctx, int fd, const char *host)
{
    struct http *h = ctx;
    struct visitor *v = must_zalloc(sizeof *v);

    if (h->count == HTTP_VISITORS_MAX)
        visitor_free(TAILQ_FIRST(&h->visitors));
    v->http = h;
    v->fd = fd;
    v->is_turned_away = h->pages.encrypted_only && !http_is_near(host);
    v->over = evtimer_new(h->base, on_over, v);
    TAILQ_INSERT_TAIL(&h->visitors, v, link);
    h->count++;
    start_clock(v);
    if (h->pages.encrypt == NULL) {
        talk(v, NULL);
        return;
    }
    v->first = event_new(h->base, fd, EV_READ, on_first, v);
    event_add(v->first, NULL);
}

struct http *http_new(struct event_base *base, int fd, const struct http_pages *pages)
{
    struct http *h = must_zalloc(sizeof *h);
    const struct listener_options options = {
        .base = base, .fd = fd, .accepted = on_accepted, .ctx = h};

    h->base = base;
    h->pages = *pages;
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
        visitor_free(TAILQ_FIRST(&h->visitors));
    free(h);
}
