/* SPDX-License-Identifier: Apache-2.0
 *
 * The one port through which a node reaches the world: answers to connections, errands to
 * the other shards of its process, calls to other brokers. The shell implements it with
 * sockets and mailboxes, the simulator with a queue. */
#pragma once

#include "broker/core/settings/endpoint.h"
#include "broker/core/shard/errand.h"
#include "proto/base/buf.h"
#include "proto/rpc/codec.h"

#include <sys/queue.h>

struct request;
struct errand;
struct node;
struct peer_call;
struct allowance;

struct wire {
    /* Take back a finished request and send its answer, unless its connection is gone. */
    void (*answer)(struct wire *w, struct request *r);

    /* Carry an errand to the node of another shard and call node_errand there. Never
     * lost, never reordered between two shards, never inside this call. */
    void (*post)(struct wire *w, unsigned shard, struct errand *e);

    /* Ask another broker something (node_call in node_state.h also asks this one). Ends
     * in `done`, exactly once, never inside this call: with the answer, or after a
     * timeout in which it did not come on, or when the peer cannot be reached; at the
     * latest after node_stop. */
    void (*call)(struct wire *w, struct peer_call *c);

    /* An answer is about to be read into memory, where it will stay until the client has
     * taken it. True: a->bytes says how much it may hold. False: memory is short, and
     * a->ready runs as soon as there is some. Without `most` the room is given back;
     * with the answer it is in any case. NULL: there is room for everything. A fetch
     * also asks here for its client's quota, and may get 0 bytes (records/fetch.h). */
    bool (*allow)(struct wire *w, struct allowance *a);

    /* Slices of answers may lie in files (disk_lend). */
    bool sends_files;
};

struct allowance {
    struct request *request; /* as it came from the wire */
    size_t least, most;      /* bytes */
    size_t bytes;
    struct delivery {
        size_t least, most; /* HTTP: bytes of records that it is about to deliver; or 0 */
    } delivery;
    bool is_unmetered; /* only memory is asked for, no quota */
    void (*ready)(struct allowance *a);
};

/* A question to another broker, embedded in whatever waits for the answer. The wire keeps
 * it, and what `header` points at is packed before `call` returns. Answers may come in
 * any order, may be late, and may come from a process that has been restarted since the
 * last one: whatever they say must name the epoch that it is about. */
struct peer_call {
    /* Set by the asker. */
    int32_t to; /* node id; -1: whoever is at `at` (a first contact) */
    struct endpoint at;
    enum rpc_api api;
    const ProtobufCMessage *header;
    struct bytes request_payload; /* copied, like the header; only RELAY has one */
    int64_t timeout_ms;
    void (*done)(struct peer_call *c);

    /* The answer, valid inside `done` only. `status` is OK when the peer handled the
     * request (its message may still hold errors of its own), the peer's refusal of the
     * request as a whole, or REFUSED, UNREACHABLE, TIMED_OUT, CLOSED: nobody knows what
     * happened at the other side. REFUSED says that no process listens there any more. */
    enum status status;
    const char *message;  /* the refusal's own sentence, or "" */
    struct bytes answer;  /* packed row->response; rpc_unpack it */
    struct slice payload; /* borrowed: slice_of with its buf to keep some of it */
    int64_t moving_ms;    /* from its first byte to its last (proto/base/pace.h) */

    /* The wire's own. */
    void *way;
    TAILQ_ENTRY(peer_call) link;
};
