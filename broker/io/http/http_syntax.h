/* SPDX-License-Identifier: Apache-2.0
 *
 * HTTP/1.1 requests and responses as bytes. Requests are parsed by llhttp, which no
 * other file includes. */
#pragma once

#include "proto/base/bytes.h"

/* All of it points into the request. Of a header that was not sent, `data` is NULL. An
 * absolute URL gives `host`. */
struct http_head {
    const char *method;
    struct bytes path, query;
    struct bytes host, origin, authorization, expect;
    struct bytes content_type, content_encoding, idempotency_key, last_event_id;
    struct bytes accept_encoding, requested_with, pragma, user_agent;
    struct bytes websocket_key, websocket_version;
    uint64_t content_length;
    bool is_chunked;
    bool lacks_host; /* HTTP/1.1 requires the header, but some health checks omit it */
    bool wants_events;
    bool wants_websocket; /* by Upgrade and Connection */
    bool offers_mqtt;     /* in Sec-WebSocket-Protocol */
    bool is_old;          /* HTTP/1.0 */
    bool is_last;         /* of its connection */
};

/* The length of the head at the front of `in`; 0 if its end is not there yet. `*scanned`
 * is 0 at first, and keeps the next call from looking at the same bytes again. */
size_t http_head_length(struct bytes in, size_t *scanned);
/* Pure: the path in the first line, as far as that has arrived; without the query. Empty
 * while it may still get longer. */
struct bytes http_peek_path(struct bytes in);
/* Pure: the request is one of an EventSource, which never comes back after a status
 * other than 200. */
bool http_peek_wants_events(struct bytes in);
/* NULL, or what is wrong with it. */
const char *http_head_parse(struct bytes head, struct http_head *out);

/* Decodes a chunked body in place, as it arrives. */
struct http_chunks;

struct http_chunks_progress {
    size_t taken;   /* bytes of the encoded body */
    size_t decoded; /* these lie at its beginning now */
    bool is_complete, is_malformed;
};

struct http_chunks *http_chunks_new(void);
void http_chunks_free(struct http_chunks *c); /* NULL is fine */
/* `body`: all that has arrived, as the last call has left it; it may have moved. */
struct http_chunks_progress http_chunks_decode(struct http_chunks *c, uint8_t *body,
                                               size_t len);

/* The status line, and the headers that all responses have. */
void http_write_status(struct writer *w, int status, const char *content_type,
                       bool is_last);
/* Content-Length and the end of the head. */
void http_write_length(struct writer *w, size_t body_bytes);
