/* SPDX-License-Identifier: Apache-2.0
 *
 * May they do that? Whoever handles a request asks here about each thing that the request
 * names, *before* looking whether the thing exists: then what is forbidden and what is
 * not there look the same. What a request needs stands in proto/rpc/api.def, who may do
 * what in the metadata, and whether that counts in the setting `acl`.
 *
 *     off      everybody may do everything
 *     log      the same, but what would be refused is written down
 *     enforce  it is refused
 *
 * Other brokers, and what this one asks itself, may do everything (request.who is NULL).
 *
 * Requests that name one thing are checked by permit_request where they arrive, and by
 * permit_confirm on the shard or broker that carries them out, whose metadata may be
 * newer. Those with rows are checked row by row, by their handlers. */
#pragma once

#include "broker/core/security/needs.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/request.h"

struct image;
struct topic;

/* OK, or Kafka's refusal: 29 for a topic, 30 for a group, 31 for the cluster. `*why` is a
 * sentence where the status' own would not help, else NULL. */
enum status permit_request(struct request *r, const char **why);
/* The same again, if ACLs are enforced here. Only a refusal goes to the audit log. An
 * unknown topic id is refused with UNKNOWN_TOPIC_OR_PARTITION. */
enum status permit_confirm(struct request *r, const char **why);
/* The request is a client's, and `acl` is `enforce`. */
bool permit_is_enforced(const struct request *r);

enum status permit(struct request *r, enum acl_resource type, struct bytes name);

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

struct settings_change {
    Leat__ConfigEntry *const *set;
    size_t set_count;
    char *const *unset;
    size_t unset_count;
    enum config_origin origin; /* CLUSTER or DYNAMIC */
};

/* As permit_request. POLICY_VIOLATION: the client could not undo the change. */
enum status permit_settings(struct request *r, const struct settings_change *c,
                            const char **why);

/* The rules that this shard knows, with the setting about what none is about. */
struct acl_table *permit_rules(struct node *n);

/* All that the client may do to it, a bit for each operation; with `acl = off` all that
 * can be done to such a thing. */
uint32_t permit_operations(const struct request *r, enum acl_resource type,
                           struct bytes name);
