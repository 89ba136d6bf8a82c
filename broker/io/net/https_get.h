/* SPDX-License-Identifier: Apache-2.0
 *
 * One HTTPS GET on an event loop, bounded in size and time. The server's certificate is
 * verified; redirects and proxies are not followed. */
#pragma once

#include "broker/core/settings/endpoint.h"
#include "proto/base/bytes.h"

struct event_base;
struct https_get;
struct resolver;
struct tls_context;

enum { HTTPS_TARGET_MAX = 2048 };

struct https_url {
    struct endpoint server;
    char target[HTTPS_TARGET_MAX]; /* path and query */
};

/* INVALID_CONFIG with a sentence, which does not repeat the URL. */
STATUS_MUST_CHECK enum status https_url_parse(const char *text, struct https_url *out,
                                              char why[static 160]);

/* `error` is NULL if the status was 200. It and `body` are borrowed for the call. */
typedef void https_get_cb(void *ctx, const char *error, struct bytes body);

/* What it points at is borrowed until `done` runs or the request is cancelled. */
struct https_get_options {
    struct event_base *base;
    struct resolver *resolver;
    const struct tls_context *tls; /* a client's */
    const struct https_url *url;
    size_t body_bytes_max;
    int timeout_ms; /* of the whole request, with the name lookup */
    https_get_cb *done;
    void *ctx;
};

/* `done` runs exactly once, in a later loop iteration, unless the request is cancelled
 * before. The request is freed when `done` returns. */
struct https_get *https_get_start(const struct https_get_options *o);
void https_get_cancel(struct https_get *g); /* NULL is fine */
