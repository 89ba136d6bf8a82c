/* SPDX-License-Identifier: Apache-2.0
 *
 * The state behind quorums.h. */
#pragma once

#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/simdisk.h"
#include "tests/unit/broker/core/quorum/quorums.h"

enum { DELAY_MS = 4, COMMITTED_MAX = 100000 };

struct member {
    struct quorums *owner;
    struct wire wire;
    struct node node; /* only what requests look at */
    struct metrics metrics;
    struct simdisk *sim;
    struct store *store;
    struct quorum *quorum;
    struct image image;
    struct uuid directory;
    unsigned configured; /* how many first controllers it was told of */
    bool up, silent, cut;
    int64_t applied;
    unsigned replaced, warnings;
    char failure[256];
};

struct letter {
    struct letter *next;
    TAILQ_ENTRY(letter) link; /* of all there are */
    struct quorums *owner;
    int64_t at_ms;
    unsigned from, to;
    struct peer_call *call;
    enum rpc_api api;
    int64_t timeout_ms;
    bool answer;
    bool ended; /* the asker has stopped */
    enum status status;
    char message[256];
    struct writer packed;
    struct slice payload;
};

struct asked {
    struct request request;
    struct letter *letter; /* NULL: a client's */
    struct quorums *owner;
};

struct wish {
    struct proposal proposal;
    struct arena arena;
    struct quorums *owner;
    uint64_t number;
    unsigned bulk;
    unsigned broker; /* registers this node instead */
};

struct quorums {
    struct prng random;
    struct instant now;
    unsigned count, lost;
    struct member members[QUORUMS_MAX];
    struct letter *mail;
    TAILQ_HEAD(, letter) letters;
    uint64_t wishes;
    unsigned accepted, refused, waiting;
    uint64_t *kept; /* numbers of accepted wishes */
    uint64_t hashes[COMMITTED_MAX];
    enum status altered;
    char description[256];
};
