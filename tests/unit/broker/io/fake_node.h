/* SPDX-License-Identifier: Apache-2.0
 *
 * A node for tests of the shell. It answers at once, fetches with as many bytes as their
 * max_bytes; it keeps PRODUCE and QUORUM_FETCH until the test lets them go, and refuses
 * DELETE_TOPIC and BROKER_HEARTBEAT. Kafka's requests fare the same; OffsetCommit is kept
 * as well. */
#pragma once

#include "broker/core/metadata/image.h"
#include "broker/core/node/node.h"
#include "broker/core/security/acl_table.h"

struct fake_node {
    TAILQ_HEAD(, request) kept;
    size_t asked, kept_count;
    size_t payload_bytes;  /* of all that were asked */
    bool refuses;          /* Kafka's PRODUCE: hang up instead of an answer */
    int32_t peer;          /* who asked the last one: a broker, */
    struct acl_client who; /* or a client */
    int32_t node_id;       /* what HELLO tells, with a cluster id of {7} */
    struct buf *fetchable; /* what a fetch is answered with */
    uint64_t shards;       /* that serve its requests (request.h) */
    uint64_t problems;     /* that last, a bit for each kind */
    unsigned early;        /* so often it says that it does not know its cluster */
    struct image image;    /* has users and quotas, and nothing else */
};

struct node *fake_node_new(void);
void fake_node_free(struct node *n);
struct fake_node *fake_node(struct node *n);
/* With keys for both hashes. */
void fake_node_add_user(struct node *n, const char *user, const char *password);
/* Answer one request, or all, that were kept. */
void fake_node_let_go(struct node *n, size_t count);
