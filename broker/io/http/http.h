/* SPDX-License-Identifier: Apache-2.0
 *
 * The port for operators: /metrics, /healthz, /readyz, for GET and HEAD. It runs on the
 * main thread, so it answers while shards recover and while they stop.
 *
 * Few visitors are served at a time, each within a time, so that whoever knocks here
 * costs the broker next to nothing. No number of them shuts the others out: when one too
 * many comes, the one who has said nothing useful for longest has to go.
 *
 * With a certificate it speaks HTTPS as well, on the same port. */
#pragma once

#include "proto/base/bytes.h"

#include <event2/event.h>

enum { HTTP_VISITORS_MAX = 32, HTTP_VISIT_S = 10 };

struct http;

struct http_pages {
    void (*metrics)(void *ctx, struct writer *out);
    /* True if all is well; else what is not, in `why`. */
    bool (*healthy)(void *ctx, char why[static 160]);
    bool (*ready)(void *ctx, char why[static 160]);
    /* For a visitor that encrypts: a server's session of OpenSSL, or NULL without memory.
     * NULL instead of the function: the broker has no certificate. */
    struct ssl_st *(*encrypt)(void *ctx);
    bool encrypted_only; /* but for visitors of this machine */
    void *ctx;
};

/* Serve on a bound descriptor, which is taken over. NULL if it cannot be listened on. */
struct http *http_new(struct event_base *base, int fd, const struct http_pages *pages);
void http_free(struct http *h); /* NULL is fine */
