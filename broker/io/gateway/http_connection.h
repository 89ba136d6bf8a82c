/* SPDX-License-Identifier: Apache-2.0
 *
 * Between the files of the HTTP API's connections: requests (http_connection.c), logins
 * (http_login.c) and responses (http_response.c). */
#pragma once

#include "broker/io/gateway/decoder.h"
#include "broker/io/gateway/http_access.h"
#include "broker/io/server/connection.h"
#include "broker/io/server/quota_demand.h"

enum { HTTP_DIGEST = 32 };

/* connection.protocol_state */
struct http_state {
    bool is_busy;     /* a call has not responded yet */
    bool has_stream;  /* its last response has begun; further input is discarded */
    bool is_admitted; /* its last request to the API was */

    /* The request at the front of the input. */
    size_t scanned;             /* for http_head_length */
    size_t head_bytes;          /* 0: its head is incomplete or not checked */
    size_t body_bytes;          /* by Content-Length */
    size_t item_max;            /* memory_item_max when its head came */
    struct http_chunks *chunks; /* or NULL */

    /* The login that the connection's principal comes from, if has_login. */
    bool has_login;
    uint8_t authorization[HTTP_DIGEST]; /* SHA-256 of the header */
    uint8_t keys[HTTP_DIGEST];          /* and of the user's stored keys, */
    int64_t keys_checked_at;            /* as of this metadata offset */
};

/* What a response depends on; it stays valid after the request's bytes are gone. */
struct http_reply {
    struct bytes path;
    struct bytes origin; /* for CORS, or empty */
    bool allows_credentials;
    bool is_head, is_old, is_last, wants_events;
    bool has_login_form; /* a Basic challenge would open the browser's own prompt */
};

/* request.work of a call */
struct http_call {
    struct rest_call rest;
    struct decoder_ticket ticket;
    struct call *call;
    struct http_reply reply;
    struct quota_demand demand;
    struct credentials *credentials; /* a login; NULL: a request */
    bool is_streaming, has_responded;
};

static inline const struct http_api *http_api_of(const struct connection *c)
{
    return container_of(c->door, struct http_api, door);
}

/* ---- http_connection.c ---- */

/* A call that is not kept yet; the connection is busy until it responds. */
struct http_call *http_call_new(struct connection *c, const struct http_head *head);

/* ---- http_login.c ---- */

/* Whether the connection's principal is that of the head's Authorization. */
bool http_login_is_current(struct connection *c, const struct http_head *head);
/* Refuses the request, or starts a call that does so if the credentials are wrong. */
void http_login_start(struct connection *c, const struct http_head *head);
/* protocol.start of that call. */
void http_login_run(struct connection *c, struct http_call *h);
/* The principal is the certificate's again. */
void http_login_end(struct connection *c);

/* ---- http_response.c; nothing is written to a connection that has ended ---- */

/* It borrows from `head`. Only a client that was admitted may keep its connection. */
struct http_reply http_reply_of(const struct connection *c, const struct http_head *head);
/* With is_last the connection is finished. */
void http_respond_error(struct connection *c, const struct http_reply *reply,
                        const struct rest_error *e);
void http_respond_preflight(struct connection *c, const struct http_reply *reply);
/* gateway.respond and rest_call.flush */
void http_respond(struct gateway_call *g);
size_t http_flush(struct rest_call *r);
