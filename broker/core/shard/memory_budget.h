/* SPDX-License-Identifier: Apache-2.0
 *
 * One budget for the memory of a broker (docs/deploy/sizing.md). The shards report what
 * each part takes; what the process has besides is the part `other`. From that follows
 * what requests may take, and whether the broker admits more clients and more state.
 *
 *     5/8 of the limit  the pool: all parts. Requests get half of what is unused
 *     2/8               one very large request at a time, and its copy in the store
 *     1/8               the program, the kernel, and what is not reported yet
 *
 * Ownership: the shell has one budget, which outlives its shards. Any thread may call any
 * function. A NULL budget has no limits, so that a node can run without one. */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum memory_part {
    MEMORY_REQUESTS,    /* and answers */
    MEMORY_RECORDS,     /* the store's buffers */
    MEMORY_COMPACTION,  /* key maps */
    MEMORY_CONNECTIONS, /* with the kernel's structures for their sockets */
    MEMORY_TLS,
    MEMORY_SOCKETS,   /* what the kernel buffers for clients */
    MEMORY_PRODUCERS, /* and idempotency keys */
    MEMORY_GROUPS,    /* with offsets, transactions, and MQTT's sessions and retained
                         messages */
    MEMORY_OTHER,
    MEMORY_PARTS
};

const char *memory_part_name(enum memory_part part);

/* How a limit is divided. All in bytes. */
struct memory_plan {
    uint64_t limit, pool;
    uint64_t request_max; /* one request of a client, or what it is decoded into */
    uint64_t body_max;    /* an HTTP body, or a batch that is decompressed for HTTP */
    uint64_t batch_max;   /* a produced batch that has to be decompressed whole */
    uint64_t restored_batch_max; /* the same in a restore; every shard may have one */
    uint64_t socket; /* what the kernel may buffer for a connection, in each direction */
    uint64_t state_max; /* connections, TLS, producers, groups and other, together */
    /* For each shard: */
    uint64_t hot, compaction; /* the most for the defaults of these settings */
    uint64_t batches;         /* store_options.batch_bytes */
    uint64_t requests_min;
    uint64_t large_request; /* a larger one needs the overdraft (intake.h) */
    uint64_t producers;
    uint64_t cache; /* each of: free buffers, fetch sessions, unfinished handshakes */
    uint64_t surplus_connections; /* a count, at least 1: see overload_admit */
};

/* Pure. `hot`: memory.hot if it is configured, else 0. */
struct memory_plan memory_plan_make(uint64_t limit, unsigned shards, uint64_t hot);

enum { MEMORY_ROW = 16 }; /* a shard's parts, padded to cache lines of its own */

enum { MEMORY_SMALL_READER = 8 * 1024 };

struct memory_budget {
    struct memory_plan plan;
    unsigned shards;
    _Atomic uint64_t (*reported)[MEMORY_ROW]; /* by shard */
    _Atomic uint64_t parts[MEMORY_PARTS];     /* as of the last update, */
    _Atomic uint64_t used;                    /* and what of them is really in memory */
    _Atomic uint64_t readers;                 /* memory_budget_grow_reader */
    _Atomic int64_t
        overdraft_wanted_ms; /* when a shard last found a request waiting for it */
    atomic_bool overdraft;   /* a shard has it */
};

void memory_budget_init(struct memory_budget *b, struct memory_plan plan,
                        unsigned shards);
void memory_budget_release(struct memory_budget *b);
const struct memory_plan *memory_budget_plan(const struct memory_budget *b);

void memory_budget_report(struct memory_budget *b, unsigned shard, enum memory_part part,
                          uint64_t bytes);

/* What only the whole process can tell. */
struct memory_sample {
    uint64_t process; /* anonymous memory that is resident; 0: not known */
    uint64_t kernel;  /* estimated: the part of MEMORY_CONNECTIONS that is the kernel's */
    uint64_t records, tls;
};

/* The functions below answer by the last update. */
void memory_budget_update(struct memory_budget *b, struct memory_sample sample);
uint64_t memory_budget_part(const struct memory_budget *b, enum memory_part part);

/* What each shard may take for requests: half of its share of what is left, since HTTP
 * and MQTT copy their records into batches. */
uint64_t memory_budget_for_requests(const struct memory_budget *b);
/* Whether `bytes` more of partitions may be stored. That leaves a quarter of state_max
 * for clients. */
bool memory_budget_admits_state(const struct memory_budget *b, uint64_t bytes);
/* Settings, users, ACLs and quotas are admitted for longer: they can stop the growth. */
bool memory_budget_admits_settings(const struct memory_budget *b);
/* As admits_state, for offsets and transactional ids (`is_stored`), or for members and
 * pending offsets, which may use that quarter. */
bool memory_budget_admits_groups(const struct memory_budget *b, uint64_t bytes,
                                 bool is_stored);
/* MQTT sessions and retained messages are refused before groups and topics are. What
 * `is_stored` in its topic already has half of that margin. */
bool memory_budget_admits_mqtt(const struct memory_budget *b, uint64_t bytes,
                               bool is_stored);
bool memory_budget_admits_client(const struct memory_budget *b);
/* Whether one shard's `bytes` of output are above its part of a 16th of the limit, and
 * are why new clients are refused. */
bool memory_budget_output_blocks_clients(const struct memory_budget *b, uint64_t bytes);
/* What an HTTP reader keeps for its partitions, or an MQTT client for its filters, is
 * counted before it is allocated, since many may come between two updates. `*counted`
 * begins at 0 and must end there. These set it to `bytes`; the first does not if it rises
 * and all readers together would have more than a fifth of the limit. A small reader is
 * never refused: it counts as a client. */
bool memory_budget_grow_reader(struct memory_budget *b, size_t *counted, size_t bytes);
void memory_budget_set_reader(struct memory_budget *b, size_t *counted, size_t bytes);
/* Sockets that wait for their handshakes cannot keep all handshakes out. */
bool memory_budget_admits_handshake(const struct memory_budget *b);
/* The process is about to reach the limit; `with_sockets`, together with their buffers.
 */
bool memory_budget_is_exhausted(const struct memory_budget *b, bool with_sockets);
/* Socket buffers take so much that clients that do not read have to be closed. */
bool memory_budget_has_full_sockets(const struct memory_budget *b);
/* Whether `bytes` are above one shard's part of a quarter of the limit. That is the bound
 * for its sockets' output, and separately for its messages for MQTT subscribers. */
bool memory_budget_has_full_output(const struct memory_budget *b, uint64_t bytes);
/* Whether a shard that has `held` bytes of such messages has room for `bytes` more. */
bool memory_budget_admits_delivery(const struct memory_budget *b, uint64_t held,
                                   uint64_t bytes);
/* The part `other` is small, so optional work may hold memory that is not reported. */
bool memory_budget_has_spare(const struct memory_budget *b);
/* A quarter of the limit is left for new clients and large requests. */
bool memory_budget_has_free_quarter(const struct memory_budget *b);
/* The largest request for which there is room now, with its copy. */
uint64_t memory_budget_for_large_request(const struct memory_budget *b);

#define MEMORY_REFUSAL "the broker's memory budget (memory.limit) is used up"
