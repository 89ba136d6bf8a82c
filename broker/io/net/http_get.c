/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/net/http_get.h"

#include "broker/io/net/resolver.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/tls/context.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/http.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { HTTP_PORT = 80, HTTPS_PORT = 443, HEADERS_BYTES_MAX = 64 * 1024 };

struct http_get {
    struct http_get_options o;
    struct event *deadline;
    struct event *step; /* libevent's callbacks must not free their own connection */
    struct lookup *lookup;
    struct addresses addresses;
    unsigned tried; /* of the addresses */
    struct evhttp_connection *connection;
    struct evbuffer *body;
    int status;
    bool is_over;    /* no further address is tried */
    char error[200]; /* the first of this attempt; "": none */
};

/* ---- URLs ---- */

static const char *http_url_take(const struct evhttp_uri *uri, bool allows_plain,
                                 struct http_url *out)
{
    const char *scheme = evhttp_uri_get_scheme(uri), *host = evhttp_uri_get_host(uri);
    const char *path = evhttp_uri_get_path(uri), *query = evhttp_uri_get_query(uri);
    const int port = evhttp_uri_get_port(uri);
    int brackets;

    out->is_plain = allows_plain && scheme != NULL && strcasecmp(scheme, "http") == 0;
    if (!out->is_plain && (scheme == NULL || strcasecmp(scheme, "https") != 0))
        return allows_plain ? "the URL must begin with http:// or https://"
                            : "the URL must begin with https://";
    if (evhttp_uri_get_userinfo(uri) != NULL)
        return "the URL must not hold a user or a password";
    if (host == NULL || host[0] == '\0' || strlen(host) >= ENDPOINT_HOST || port == 0 ||
        port > UINT16_MAX)
        return "the URL has no valid host and port";
    brackets = host[0] == '[';
    snprintf(out->server.host, sizeof out->server.host, "%.*s",
             (int)strlen(host) - 2 * brackets, host + brackets);
    out->server.port = (uint16_t)(port > 0        ? port
                                  : out->is_plain ? HTTP_PORT
                                                  : HTTPS_PORT);
    if (snprintf(out->target, sizeof out->target, "%s%s%s", path[0] != '\0' ? path : "/",
                 query != NULL ? "?" : "",
                 query != NULL ? query : "") >= HTTP_URL_TARGET_MAX)
        return "the URL's path and query must be shorter than 2048 bytes";
    return NULL;
}

enum status http_url_parse(const char *text, bool allows_plain, struct http_url *out,
                           char why[static 160])
{
    struct evhttp_uri *uri = evhttp_uri_parse(text);
    const char *error = "the URL is malformed";

    if (uri != NULL) {
        error = http_url_take(uri, allows_plain, out);
        evhttp_uri_free(uri);
    }
    snprintf(why, 160, "%s", error != NULL ? error : "");
    return error != NULL ? STATUS_INVALID_CONFIG : STATUS_OK;
}

/* ---- one attempt ---- */

__attribute__((format(printf, 2, 3))) static void http_get_fail(struct http_get *g,
                                                                const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    if (g->error[0] == '\0')
        vsnprintf(g->error, sizeof g->error, format, arguments);
    va_end(arguments);
    event_active(g->step, EV_TIMEOUT, 0);
}

static int http_get_on_verify(int ok, X509_STORE_CTX *ctx)
{
    const SSL *ssl =
        X509_STORE_CTX_get_ex_data(ctx, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct http_get *g = SSL_get_app_data(ssl);

    if (!ok) {
        g->is_over = true;
        http_get_fail(g, "the server's certificate is not accepted: %s",
                      X509_verify_cert_error_string(X509_STORE_CTX_get_error(ctx)));
    }
    return ok;
}

static void http_get_on_error(enum evhttp_request_error error, void *ctx)
{
    struct http_get *g = ctx;

    if (error == EVREQ_HTTP_DATA_TOO_LONG) {
        g->is_over = true;
        http_get_fail(g, "the response is larger than %zu bytes", g->o.body_bytes_max);
    } else if (error == EVREQ_HTTP_INVALID_HEADER) {
        http_get_fail(g, "the response is not valid HTTP");
    } else if (error == EVREQ_HTTP_TIMEOUT) {
        http_get_fail(g, "the server does not answer");
    }
}

static void http_get_on_response(struct evhttp_request *request, void *ctx)
{
    struct http_get *g = ctx;
    const int status = request != NULL ? evhttp_request_get_response_code(request) : 0;

    if (status == 0) {
        http_get_fail(g, "the connection to the server failed, or ended early");
        return;
    }
    g->is_over = true;
    g->status = status;
    if (status != HTTP_OK)
        http_get_fail(g, "the server answered with HTTP status %d%s", status,
                      status / 100 == 3 ? ", and redirects are not followed" : "");
    else if (evbuffer_add_buffer(g->body, evhttp_request_get_input_buffer(request)) != 0)
        http_get_fail(g, "%s", status_text(STATUS_NO_MEMORY));
    else
        event_active(g->step, EV_TIMEOUT, 0);
}

static struct timeval http_get_timeval(int ms)
{
    return (struct timeval){ms / 1000, (suseconds_t)(ms % 1000) * 1000};
}

/* NULL if there can be none. */
static struct bufferevent *http_get_new_tls_stream(struct http_get *g)
{
    SSL *ssl = tls_context_client_session(g->o.tls, g->o.url->server.host);
    struct bufferevent *stream;

    if (ssl == NULL)
        return NULL;
    SSL_set_app_data(ssl, g);
    SSL_set_verify(ssl, SSL_VERIFY_PEER, http_get_on_verify);
    /* A body without a length ends with the connection, often without close_notify. */
    SSL_set_options(ssl, SSL_OP_IGNORE_UNEXPECTED_EOF);
    stream =
        bufferevent_openssl_socket_new(g->o.base, -1, ssl, BUFFEREVENT_SSL_CONNECTING,
                                       BEV_OPT_CLOSE_ON_FREE | BEV_OPT_DEFER_CALLBACKS);
    CHECK(stream != NULL); /* given NULL, libevent would connect without TLS */
    bufferevent_openssl_set_allow_dirty_shutdown(stream, 1);
    return stream;
}

static bool http_get_connect(struct http_get *g, const char *address)
{
    struct bufferevent *stream = g->o.url->is_plain ? NULL : http_get_new_tls_stream(g);

    if (stream == NULL && !g->o.url->is_plain)
        return false;
    g->connection = evhttp_connection_base_bufferevent_new(
        g->o.base, NULL, stream, address, g->o.url->server.port);
    CHECK(g->connection != NULL);
    evhttp_connection_set_max_headers_size(g->connection, HEADERS_BYTES_MAX);
    evhttp_connection_set_max_body_size(g->connection, (ev_ssize_t)g->o.body_bytes_max);
    /* An address that drops packets must leave time for the next one. */
    if (g->tried < g->addresses.count) {
        const struct timeval idle = http_get_timeval(g->o.timeout_ms / 3);

        evhttp_connection_set_timeout_tv(g->connection, &idle);
    }
    return true;
}

static void http_get_send(struct http_get *g)
{
    struct evhttp_request *request = evhttp_request_new(http_get_on_response, g);
    struct evkeyvalq *headers;
    char host[ENDPOINT_TEXT];

    CHECK(request != NULL);
    evhttp_request_set_error_cb(request, http_get_on_error);
    endpoint_format(&g->o.url->server, host);
    if (g->o.url->server.port == (g->o.url->is_plain ? HTTP_PORT : HTTPS_PORT))
        *strrchr(host, ':') = '\0';
    headers = evhttp_request_get_output_headers(request);
    evhttp_add_header(headers, "Host", host);
    evhttp_add_header(headers, "Accept", "*/*");
    evhttp_add_header(headers, "User-Agent", "leatd/" LEAT_VERSION);
    evhttp_add_header(headers, "Connection", "close");
    if (g->o.authorization != NULL)
        evhttp_add_header(headers, "Authorization", g->o.authorization);
    if (evhttp_make_request(g->connection, request, EVHTTP_REQ_GET, g->o.url->target) !=
        0)
        http_get_fail(g, "no connection to the server can be opened");
}

static void http_get_try_next_address(struct http_get *g)
{
    const unsigned i = g->tried++;
    char address[NI_MAXHOST];

    g->error[0] = '\0';
    if (getnameinfo((const struct sockaddr *)&g->addresses.at[i], g->addresses.len[i],
                    address, sizeof address, NULL, 0, NI_NUMERICHOST) == 0 &&
        http_get_connect(g, address))
        http_get_send(g);
    else
        http_get_fail(g, "no connection to the server can be opened");
}

/* ---- the whole request ---- */

static void http_get_disconnect(struct http_get *g)
{
    if (g->connection != NULL)
        evhttp_connection_free(g->connection);
    g->connection = NULL;
    ERR_clear_error();
}

static void http_get_on_step(evutil_socket_t fd, short what, void *ctx)
{
    struct http_get *g = ctx;
    const size_t len = evbuffer_get_length(g->body);

    http_get_disconnect(g);
    if (!g->is_over && g->tried < g->addresses.count) {
        http_get_try_next_address(g);
        return;
    }
    g->o.done(g->o.ctx, g->status, g->error[0] != '\0' ? g->error : NULL,
              (struct bytes){evbuffer_pullup(g->body, -1), len});
    http_get_cancel(g);
}

static void http_get_on_deadline(evutil_socket_t fd, short what, void *ctx)
{
    struct http_get *g = ctx;

    g->is_over = true;
    http_get_fail(g, "no complete response within %d ms", g->o.timeout_ms);
}

static void http_get_on_addresses(void *ctx, const struct addresses *found)
{
    struct http_get *g = ctx;

    g->lookup = NULL;
    g->addresses = *found;
    if (found->count == 0)
        http_get_fail(g, "the host name cannot be resolved");
    else
        event_active(g->step, EV_TIMEOUT, 0);
}

struct http_get *http_get_start(const struct http_get_options *o)
{
    const struct timeval timeout = http_get_timeval(o->timeout_ms);
    struct http_get *g = must_zalloc(sizeof *g);

    g->o = *o;
    g->deadline = evtimer_new(o->base, http_get_on_deadline, g);
    g->step = evtimer_new(o->base, http_get_on_step, g);
    g->body = evbuffer_new();
    CHECK(g->deadline != NULL && g->step != NULL && g->body != NULL);
    evtimer_add(g->deadline, &timeout);
    g->lookup = resolver_ask(o->resolver, o->url->server.host, o->url->server.port,
                             http_get_on_addresses, g);
    return g;
}

void http_get_cancel(struct http_get *g)
{
    if (g == NULL)
        return;
    if (g->lookup != NULL)
        lookup_cancel(g->lookup);
    http_get_disconnect(g);
    evbuffer_free(g->body);
    event_free(g->step);
    event_free(g->deadline);
    free(g);
}
