/* SPDX-License-Identifier: Apache-2.0
 *
 * /metrics, /healthz, /readyz and the console's files, for GET and HEAD. The main thread
 * serves them, and so does a shard on a connection that has used the API. */
#pragma once

#include "broker/io/http/http_syntax.h"
#include "broker/io/net/output.h"

struct http_client {
    bool is_loopback, is_encrypted, has_certificate;
};

/* The functions may be called from any thread. */
struct http_pages {
    void (*metrics)(void *ctx, const struct http_client *client,
                    const struct http_head *head, struct writer *out);
    /* True if all is well; else what is not, in `why`. */
    bool (*healthy)(void *ctx, char why[static 160]);
    bool (*ready)(void *ctx, char why[static 160]);
    bool encrypted_only; /* but for clients on this machine */
    bool has_console;
    void *ctx;
};

/* Answers a request of the client at `host` whose path is not in the API. Its body is not
 * read; returns whether the connection ends with the response. */
bool http_pages_respond(const struct http_pages *pages, const struct http_head *head,
                        const char *host, struct output *out);

/* A response after which the connection ends. */
void http_respond_last(struct output *out, int status, const char *content_type,
                       struct bytes body);
