/* SPDX-License-Identifier: Apache-2.0
 *
 * What a client must be allowed to do so that its request is served: needs.def has a row
 * for each request of Kafka's, proto/rpc/api.def a column for the native ones.
 *
 * A row lists needs, each about one type of things. All needs about a type must be met
 * for each thing of that type that the request names; the cluster stands for a request
 * that names nothing. So a handler asks needs_ask for every topic, group and so on,
 * *before* it looks whether the thing exists: then what is unknown and what is forbidden
 * look the same. What the request did not name, since it wants all there is, is left out
 * of the answer instead.
 *
 *     NEED(WRITE, TOPIC)      to write to this topic
 *     OR(CREATE, CLUSTER)     this, or what the next one says
 *     ANY_OR(WRITE, TOPIC)    to write to some topic, whatever its name, or the next one
 *     NOTHING                 everybody may
 *     BROKERS                 only who has proved to be a broker of this cluster; no rule
 * helps
 */
#pragma once

#include "broker/core/security/acl_table.h"

struct need {
    enum need_kind {
        NEED_END,
        NEED_THIS,
        NEED_OR_NEXT,
        NEED_ANY_OR_NEXT,
        NEED_NOTHING,
        NEED_BROKER,
    } kind;
    enum acl_operation operation;
    enum acl_resource resource;
};

/* Up to NEED_END; NULL for a request that is not served. */
const struct need *needs_of_kafka(int key);
const struct need *needs_of_leat(unsigned api);

struct needs_answer {
    int error;               /* 0, or the code that refuses: acl_refusal */
    const struct need *need; /* that was decisive: for the log; and why */
    struct acl_answer answer;
};

/* May the client do this to the thing? Of the cluster the name is known. `part` is
 * ACL_ANY_OPERATION, or, of a request that can do several things, the one that it does:
 * an ALTER_TOPIC that changes no settings does ALTER alone. That the row says something
 * about things of this type is the caller's promise. */
struct needs_answer needs_ask(const struct need *needs, const struct acl_table *table,
                              const struct acl_client *client, enum acl_operation part,
                              enum acl_resource resource, struct bytes name);

/* The decision about an operation on a thing, with the alternatives that the first native
 * request to need it accepts: CREATE on the cluster allows creating any topic. */
struct acl_answer needs_check(const struct acl_table *table,
                              const struct acl_client *client,
                              enum acl_operation operation, enum acl_resource resource,
                              struct bytes name);
