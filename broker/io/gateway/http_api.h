/* SPDX-License-Identifier: Apache-2.0
 *
 * The HTTP API on the shards. A connection has one request at a time; its head is checked
 * and its client authenticated before its body is read. */
#pragma once

#include "broker/io/http/pages.h"
#include "broker/io/net/door.h"

enum { HTTP_API_HEAD_MAX = 64 * 1024 }; /* a token of 32 KiB, and a cursor */

/* What all shards know of the listener. */
struct http_api {
    struct door door; /* of its connections */
    const struct http_pages *pages;
    /* The pages need neither, so the handshake does not insist; requests to the API do.
     */
    bool needs_tls, needs_certificate;
    struct decoder *decoder; /* set after http_api_init; NULL: jobs run on the shards */
};

/* The arguments outlive the shards. */
void http_api_init(struct http_api *api, const struct config *config,
                   const struct http_pages *pages, bool can_encrypt, const char *machine,
                   const struct listeners *advertised);
