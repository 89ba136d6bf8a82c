/* SPDX-License-Identifier: Apache-2.0
 *
 * The HTTP API (docs/develop/http.md) as its front end sees it: a parsed, authenticated
 * request goes in, and a status and a body come out. */
#pragma once

#include "broker/core/gateway/call.h"

enum rest_method { REST_OTHER, REST_GET, REST_POST, REST_PATCH, REST_DELETE };

/* All of it lives as long as the call. A header that was not sent is empty. */
struct rest_request {
    enum rest_method method;
    struct bytes path, query; /* percent-encoded */
    struct bytes content_type, content_encoding, idempotency_key, last_event_id;
    struct bytes body;
    bool is_event_source; /* the Fetch standard makes one send Accept and Pragma */
};

struct rest_route;
struct rest_parameter;
struct record_job;

struct rest_call {
    /* Set by the front end; the rest is zero. */
    struct gateway_call gateway;
    struct rest_request request;
    /* For a response without an end: sends the head if it has not been sent, `shared` and
     * `out`; it may leave them empty. Returns the bytes that the client has not taken
     * yet, or SIZE_MAX if it is gone or no longer authenticated. */
    size_t (*flush)(struct rest_call *c);
    /* Has `job` run on another thread, and calls record_job_return. NULL: it runs here,
     * without schemas. */
    void (*run_job)(struct rest_call *c);
    struct record_job *job; /* of a read that decodes or filters; else NULL */

    /* The response, for gateway.respond and `flush`. */
    int status;
    const char *content_type;
    const char *allow; /* with 405; else NULL */
    struct writer out;
    struct slice
        shared; /* only for `flush`: goes before `out`; other calls send it, too */

    /* private */
    const struct rest_route *route;
    const char *names[2]; /* decoded, from the path */
    struct rest_parameter *parameters;
    size_t parameter_count;
    void *work;
};

/* Whether the path lies in the API, even if there is no such route. */
bool rest_owns_path(struct bytes path);
/* The quota that applies to the request. */
enum rpc_quota rest_quota(const struct rest_request *r);

/* As gateway_begin. */
void rest_begin(struct node *n, struct rest_call *c, struct instant now);
/* After gateway.done, or instead of rest_begin. */
void rest_release(struct rest_call *c);

struct rest_error {
    int status;
    const char *code;           /* for programs */
    const char *message, *hint; /* the cause, and the next step */
};

/* The body of an error response for a request with this path. */
void rest_error_write(struct writer *out, struct bytes path, const struct rest_error *e);

#define REST_JSON_TYPE "application/json"
