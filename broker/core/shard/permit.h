/* SPDX-License-Identifier: Apache-2.0
 *
 * May they do that? Whoever handles a request asks here about each thing that the request
 * names, *before* looking whether the thing exists: then what is forbidden and what is
 * not there look the same. What a request needs stands in security/needs.def, who may do
 * what in the metadata, and whether that counts in the setting `acl`.
 *
 *     off      everybody may do everything
 *     log      the same, but what would be refused is written down
 *     enforce  it is refused
 *
 * Other brokers, and what this one asks itself, may do everything (request.who is NULL).
 *
 * Requests that name one thing are judged by permit_request before they go anywhere: on
 * the controller nobody knows any more who asked. Those with rows are judged row by row,
 * by their handlers. */
#pragma once

#include "broker/core/security/needs.h"
#include "broker/core/shard/request.h"

struct image;
struct topic;

/* OK, or Kafka's refusal: 29 for a topic, 30 for a group, 31 for the cluster. `*why` is a
 * sentence where the status' own would not help, else NULL. */
enum status permit_request(struct request *r, const char **why);
enum status permit(struct request *r, enum acl_resource type, struct bytes name);

/* As if rules were enforced already, and nothing is written down. */
bool permit_would(struct request *r, enum acl_resource type, struct bytes name);

/* For what was not named: a request that wants all there is gets what its client may
 * see. That something is left out is no denial, and not written down. */
bool permit_shows(struct request *r, enum acl_resource type, struct bytes name);

/* The topic that a request names, as image_find has it, if the client may do to it what
 * the request does. TOPIC_AUTHORIZATION_FAILED or UNKNOWN_TOPIC_OR_PARTITION. */
STATUS_MUST_CHECK enum status permit_topic(struct request *r, const struct image *image,
                                           struct bytes name, struct bytes id,
                                           struct topic **out);

/* For requests that need something else than their native row says: Kafka's. `name` is
 * the request's, for the log; `part` as in needs_ask. */
struct permit_question {
    const struct need *needs;
    const char *request;
    enum acl_operation part; /* 0: all that the row says */
    enum acl_resource type;
    struct bytes name;
};

enum status permit_ask(struct request *r, const struct permit_question *q);

/* A line for the log: the client asks to do `what`, as in "remove user alice". */
void permit_tell_wish(struct request *r, const char *what);

/* The rules that this shard knows, with the setting about what none is about. */
struct acl_table *permit_rules(struct node *n);

/* All that the client may do to it, a bit for each operation; with `acl = off` all that
 * can be done to such a thing. */
uint32_t permit_operations(const struct request *r, enum acl_resource type,
                           struct bytes name);
