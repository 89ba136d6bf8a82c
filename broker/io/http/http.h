/* SPDX-License-Identifier: Apache-2.0
 *
 * The listener of http.listen. It runs on the main thread, so it serves the pages
 * (pages.h) while shards recover, hang or stop. At its first request for the API a
 * connection is handed over to a shard.
 *
 * The main thread holds few connections, each for a limited time. When one too many
 * comes, the one that has been idle for longest is closed, or handed over too if it has
 * not asked for a page.
 *
 * With a certificate it speaks HTTPS as well, on the same port. */
#pragma once

#include "broker/io/http/pages.h"
#include "broker/io/net/handover.h"

#include <event2/event.h>

enum { HTTP_VISITORS_MAX = 32, HTTP_VISIT_S = 10 };

struct http;
struct memory_account;
struct tls;

struct http_options {
    struct memory_account *memory;  /* or NULL */
    const struct http_pages *pages; /* outlives the listener */
    /* A server's session, or NULL without memory. NULL instead of the function: the
     * broker has no certificate. */
    struct tls *(*encrypt)(void *ctx);
    /* NULL, or why no shard takes the connection over now. NULL instead of the function:
     * the API is off. */
    const char *(*hand_over)(void *ctx, const struct handover *h);
    void *ctx;
};

/* Serve on a bound descriptor, which is taken over. NULL if it cannot be listened on. */
struct http *http_new(struct event_base *base, int fd, const struct http_options *o);
void http_free(struct http *h); /* NULL is fine */
