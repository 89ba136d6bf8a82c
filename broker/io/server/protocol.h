/* SPDX-License-Identifier: Apache-2.0
 *
 * A language that is spoken on the client port. The first bytes of a connection tell
 * which one it is; from then on the connection hands its input over message by message,
 * and gets requests and answers back. One port, any number of languages: a new one is a
 * row in connection.c's table. */
#pragma once

#include "broker/core/shard/memory_account.h"
#include "broker/core/shard/request.h"

struct connection;
struct quota_demand;

/* A request on its way, with what is needed to answer it. */
struct call {
    struct request request;
    struct connection *connection;
    uint32_t correlation;
    size_t cost; /* memory that it holds, for the budgets */
    struct allowance *allowance;
    struct memory_wait output_wait; /* for that allowance */
    size_t output_reserved;
    bool is_waiting;     /* for records, a quota or output memory */
    bool answered;       /* and waits for those before it */
    bool is_last;        /* the connection ends with its answer */
    bool may_not_create; /* its client is over the quota for creating topics */
    int32_t throttle_ms; /* how long its client is to wait (quotas.h) */
    SLIST_ENTRY(call) link;
    STAILQ_ENTRY(call) turn;
};

enum protocol_match { MATCH_NO, MATCH_MAYBE, MATCH_YES };

/* Received bytes that nobody has taken yet. They lie in `chunk`, and stay there as long
 * as somebody holds a reference to it. */
struct input {
    struct buf *chunk;
    const uint8_t *data;
    size_t len;
};

enum { COMPANY_NONE = 0 };

struct protocol {
    const char *name;

    /* Whether a connection that begins so speaks this language. */
    enum protocol_match (*match)(const uint8_t *first, size_t len);

    /* Take the message in front; returns its bytes, and is called again for the next. 0
     * when it is not whole yet: then `*whole` tells how long it will be, or may be; 0 if
     * that cannot be told either. */
    size_t (*take)(struct connection *c, struct input in, size_t *whole);

    /* Put the answer into the connection's output. */
    void (*answer)(struct connection *c, struct call *call);

    /* Let go of what a call holds beyond its request; NULL: nothing. */
    void (*release)(struct call *call);

    /* Where requests are carried out in order (turns.h): hand one to the node, and say
     * which company it keeps. Those of the same, unless it is COMPANY_NONE, may be under
     * way together, as the node keeps their order. NULL: all may, and answers leave as
     * they come. */
    void (*ask)(struct connection *c, struct call *call);
    int (*company)(const struct call *call);
    /* Others wait behind `first`, which is under way. May be NULL. */
    void (*on_blocked)(struct call *first);

    /* So many requests of a connection are taken at most; 0: no limit but memory. */
    size_t calls_max;

    /* Its clients may send, and close without waiting for any answer. */
    bool is_one_way;

    /* Its keep-alive finds dead peers, so a message may take any time to arrive, unless
     * others wait for its memory. */
    bool allows_slow_input;

    /* A connection has state in its shard's node between calls, and never moves
     * (moves.h). */
    bool is_bound_to_shard;

    /* The rest is for protocols with a listener of their own (../gateway), which set all
     * of it, and neither `match` nor `ask`. */

    /* Start a call; it ends in connection_answer. */
    void (*start)(struct connection *c, struct call *call);
    struct quota_demand (*demand)(const struct call *call);
    /* The next message has to wait for a call. */
    bool (*is_busy)(const struct connection *c);
    /* How long the connection may be without traffic, instead of `usual_ms`. */
    int64_t (*idle_ms)(const struct connection *c, int64_t usual_ms);
    /* About once a second while it is open; may be NULL. */
    void (*tick)(struct connection *c);
    /* All of its output has been sent; may be NULL. */
    void (*sent)(struct connection *c);
    /* Its socket has been closed; calls may still be started. */
    void (*closed)(struct connection *c);
    void (*free_state)(struct connection *c);
};

extern const struct protocol native_protocol;
extern const struct protocol kafka_protocol;
