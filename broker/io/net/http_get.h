/* SPDX-License-Identifier: Apache-2.0
 *
 * One HTTP or HTTPS GET on an event loop, bounded in size and time. The server's
 * certificate is verified; redirects and proxies are not followed. */
#pragma once

#include "broker/core/settings/endpoint.h"
#include "proto/base/bytes.h"

struct event_base;
struct http_get;
struct resolver;
struct tls_context;

enum { HTTP_URL_TARGET_MAX = 2048 };

struct http_url {
    struct endpoint server;
    bool is_plain;                    /* http:// */
    char target[HTTP_URL_TARGET_MAX]; /* path and query */
};

/* INVALID_CONFIG with a sentence, which does not repeat the URL. */
STATUS_MUST_CHECK enum status http_url_parse(const char *text, bool allows_plain,
                                             struct http_url *out, char why[static 160]);

/* `status` is 0 without a response, and `error` is NULL if it is 200. The error and
 * `body` are borrowed for the call. */
typedef void http_get_cb(void *ctx, int status, const char *error, struct bytes body);

/* What it points at is borrowed until `done` runs or the request is cancelled. */
struct http_get_options {
    struct event_base *base;
    struct resolver *resolver;
    const struct tls_context *tls; /* a client's; unused for a plain URL */
    const char *authorization;     /* the header's value, or NULL */
    const struct http_url *url;
    size_t body_bytes_max;
    int timeout_ms; /* of the whole request, with the name lookup */
    http_get_cb *done;
    void *ctx;
};

/* `done` runs exactly once, in a later loop iteration, unless the request is cancelled
 * before. The request is freed when `done` returns. */
struct http_get *http_get_start(const struct http_get_options *o);
void http_get_cancel(struct http_get *g); /* NULL is fine */
