/* SPDX-License-Identifier: Apache-2.0
 *
 * One quorum member, broker 1, on real storage over a simulated disk. The test plays its
 * peers: it sends their requests and writes their answers, also wrong ones. Calls that
 * the test does not answer stay open until the member stops. */
#pragma once

#include "broker/core/quorum/quorum_inner.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/simdisk.h"

enum { SCRIPTED_LEVEL = 3, SCRIPTED_FETCH_TIMEOUT_MS = 2000 };

struct scripted_call {
    struct peer_call *call;
    struct writer packed;
    TAILQ_ENTRY(scripted_call) link;
};

/* A request to the member. It lives until scripted_free. */
struct scripted_request {
    struct request request;
    bool done;
    TAILQ_ENTRY(scripted_request) link;
};

struct scripted {
    struct quorum_options options; /* a test may change them before a start */
    struct voter voters[RAFT_VOTERS_MAX];
    struct quorum *quorum; /* NULL while it is stopped */
    struct simdisk *sim;
    struct image image;
    struct instant now;
    size_t arena_limit; /* for what later requests allocate; SIZE_MAX: none */
    bool reads_fail;    /* once the store is open, during a start */
    bool keeps_probes;  /* else an empty member finds no other voter (founding.c) */
    unsigned conflicts, failures, snapshots_installed;
    char log[4096]; /* the lines since the last scripted_logged */

    struct wire wire;
    struct node node;
    struct metrics metrics;
    struct arena arena;
    TAILQ_HEAD(scripted_calls, scripted_call) calls;
    TAILQ_HEAD(, scripted_request) requests;
};

/* Brokers 1 to `voters` are the configured controllers. The member is started. */
struct scripted *scripted_new(unsigned voters);
void scripted_free(struct scripted *s);
enum status scripted_start(struct scripted *s, char why[static 256]);
void scripted_stop(struct scripted *s);
void scripted_run_ms(struct scripted *s, int64_t ms);
/* Whether a log line contains `text`. Forgets the lines. */
bool scripted_logged(struct scripted *s, const char *text);

/* Every broker has a fixed directory and address. */
struct raft_key scripted_key(int32_t node_id);
struct voter scripted_voter(int32_t node_id);

/* The newest open call of that API, unpacked; NULL if there is none. */
const void *scripted_asked(struct scripted *s, enum rpc_api api);
/* Runs until there is such a call; aborts if none comes. */
const void *scripted_await(struct scripted *s, enum rpc_api api);
/* Awaits such a call, answers it and runs one turn. */
void scripted_reply(struct scripted *s, enum rpc_api api, const ProtobufCMessage *answer,
                    struct bytes payload);
void scripted_reply_packed(struct scripted *s, enum rpc_api api, struct bytes answer,
                           struct bytes payload);

/* Sends a request without running a turn. `header` is copied. */
struct scripted_request *scripted_send(struct scripted *s, int32_t from, enum rpc_api api,
                                       const ProtobufCMessage *header);
/* Runs until it is answered; aborts if it is not. */
struct request *scripted_finish(struct scripted *s, struct scripted_request *r);
struct request *scripted_ask(struct scripted *s, int32_t from, enum rpc_api api,
                             const ProtobufCMessage *header);

/* The fetch of a broker that has the member's whole log and knows all that is committed.
 * It lives until scripted_free. */
Leat__QuorumFetchRequest *scripted_fetch_request(struct scripted *s, int32_t from);
/* `leader` announces its epoch. */
void scripted_follow(struct scripted *s, int32_t leader, int32_t epoch);
/* The peers elect the member. Nothing is committed in its epoch yet. */
void scripted_elect(struct scripted *s);
/* Brokers 2 to `last` fetch until all of the log is committed and nothing is added. */
void scripted_replicate(struct scripted *s, int32_t last);
/* The member commits the registration of a broker, while 2 to `last` replicate. */
void scripted_register(struct scripted *s, int32_t node_id, int32_t last);

/* A batch of one record, and records for it. They live until scripted_free. */
struct bytes scripted_batch(struct scripted *s, int64_t offset, int32_t epoch,
                            struct bytes record);
struct bytes scripted_leader_record(struct scripted *s, int32_t epoch);
struct bytes scripted_level_record(struct scripted *s, int level);
/* Takes over the writer's content. */
struct bytes scripted_keep(struct scripted *s, struct writer *w);
