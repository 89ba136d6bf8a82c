/* SPDX-License-Identifier: Apache-2.0
 *
 * For the handlers of routes. Each ends its call with rest_respond or one of the
 * rest_fail functions, inside the handler or in a later step. Names from the path have
 * been validated: a topic's is a valid one, a partition's a number, the others are text.
 */
#pragma once

#include "proto/json/json_out.h"
#include "broker/core/rest/rest.h"
#include "proto/base/check.h"

#define ROUTE(method, path, handler, ...) void handler(struct rest_call *c);
#include "broker/core/rest/routes.def"
#undef ROUTE

struct rest_parameter {
    const char *name;
    struct bytes value; /* decoded, and followed by a NUL */
};

static inline struct rest_call *rest_of(struct gateway_call *g)
{
    return container_of(g, struct rest_call, gateway);
}

/* ---- the request ---- */

/* Data NULL: the query does not have it. */
struct bytes rest_parameter(const struct rest_call *c, const char *name);
/* Leaves `*out` as it is if the query does not have it. False: the call has failed. */
bool rest_number(struct rest_call *c, const char *name, int64_t min, int64_t max,
                 int64_t *out);
/* The parameter `isolation`. False: the call has failed. */
bool rest_isolation(struct rest_call *c, bool *read_committed);
/* Pure: all of the text is a decimal integer in the range. */
bool rest_parse_number(struct bytes text, int64_t min, int64_t max, int64_t *out);
/* The id in the path. False: the call has failed. */
bool rest_parse_broker(struct rest_call *c, int64_t *id);
/* Whether Content-Type is this one, with any parameters and in any case. */
bool rest_has_type(const struct rest_call *c, const char *type);

/* For work that only those may start who may alter the cluster; `request` names it in the
 * audit log. False: the call has failed. */
bool rest_require_administrator(struct rest_call *c, const char *request);

/* Runs `then` once there are `bytes` of memory for decoding the body, at once (with a
 * NULL step) if that is little. If it is more than one request may take, the call fails.
 */
void rest_reserve(struct rest_call *c, size_t bytes, gateway_then *then);

/* ---- the response ---- */

/* With the JSON in c->out. */
void rest_respond(struct rest_call *c, int status);
void rest_fail(struct rest_call *c, const struct rest_error *e);
/* 400. */
void rest_fail_invalid(struct rest_call *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* `message` NULL or empty: the status' own sentence. */
struct rest_error rest_error_of(enum status status, const char *message);
void rest_fail_status(struct rest_call *c, enum status status, const char *message);
/* `partition` -1: the whole topic. */
void rest_fail_partition(struct rest_call *c, const char *topic, int32_t partition,
                         int32_t error);
/* True if the step's native request was refused: then the call has failed. */
bool rest_step_failed(struct rest_call *c, const struct gateway_step *s);

/* Asks for the metadata of a topic; and its part of the answer, or NULL if the
 * call has failed. */
void rest_request_topic(struct rest_call *c, const char *topic, gateway_then *then);
const Leat__TopicInfo *rest_answered_topic(struct rest_call *c, struct gateway_step *s);
/* Ends the open object with the settings of the path's topic, or with null if the client
 * may not see them, and responds. */
void rest_finish_with_config(struct rest_call *c, const char *member);
/* Fails the call with the first refusal among them, or responds with `status`. */
void rest_respond_by_outcomes(struct rest_call *c, Leat__SecurityOutcome *const *outcomes,
                              size_t count, int status);
/* For a request whose success has nothing to say: 204. */
void rest_on_changed(struct gateway_call *g, struct gateway_step *s);
