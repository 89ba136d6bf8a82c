/* SPDX-License-Identifier: Apache-2.0
 *
 * What a shard's fetchers are made of, for fetcher.c, which asks, and follow.c, which
 * takes what was answered. */
#pragma once

#include "broker/core/replication/fetcher.h"
#include "broker/core/replication/rhythm.h"
#include "broker/core/replication/throttle.h"
#include "broker/core/shard/node_state.h"

enum {
    BACKOFF_LEAST_MS = 50,
    BACKOFF_MOST_MS = 1000,
    FLIGHTS = 16,
    FLIGHTS_SPARE = 4,
    BUSY_MS = 2000, /* since its last records */
};

/* A partition that follows. Its memory goes when neither it nor a fetch under way needs
 * it. */
struct following {
    struct partition *partition; /* NULL: let go of; a fetch under way still names it */
    struct fetcher *fetcher;
    int32_t leader_epoch;
    int64_t acked;                 /* what the leader was told to be on our disk */
    int64_t retry_ms;              /* after an error: not before */
    int64_t patience_ms;           /* of the next pause after one */
    int64_t busy_ms;               /* records came lately: it is busy until then */
    int64_t buried_end, clean_end; /* of the leader's log, by its last answer */
    bool ack_due;
    bool got_bad_batch; /* the next fetch says so, and the leader checks its files */
    bool validated;     /* the leader has found our log to be the beginning of its own */
    bool stuck;         /* it contradicts its leader: wait for another epoch */
    bool in_fetch;      /* named in a fetch under way, */
    int64_t asked;      /* at this offset */
    TAILQ_ENTRY(following) link;     /* while it is in no fetch */
    TAILQ_ENTRY(following) due_link; /* while ack_due */
};

TAILQ_HEAD(followings, following);

/* A fetch on its way. */
struct flight {
    struct fetcher *fetcher;
    struct peer_call call;
    bool flying;
    struct following **asked; /* in the order of the request */
    size_t count;
};

/* All that is fetched from one broker. While one fetch waits for news, another one takes
 * those who do not wait with it: they have come from another leader just now, or paused
 * after an error.
 *
 * A fetch names its partitions anew whenever one of them has records. So where there are
 * many, the busy ones go together, and the idle ones wait in some other fetches: a record
 * costs no more among ten thousand idle partitions than among ten. */
struct fetcher {
    struct fetchers *all;
    int32_t leader;
    struct followings parts; /* in no fetch */
    struct followings due;   /* something is to be acknowledged */
    size_t count;            /* of all partitions */
    size_t away;             /* of them, in a fetch */
    size_t piece; /* what the link to it carries at a time (proto/base/pace.h) */
    struct flight flights[FLIGHTS];
    struct peer_call ack;
    bool acking;
    struct rhythm rhythm;
    int64_t pause_ms; /* no fetch before */
    int64_t backoff_ms;
    TAILQ_ENTRY(fetcher) link;
};

struct fetchers {
    struct node *node;
    TAILQ_HEAD(, fetcher) list;
    struct timer timer; /* for those that pause */
    struct throttle throttle;
    bool stopped;
};

/* An answer that belongs to what was asked: do as it says. */
void following_take(struct following *g, const Leat__ReplicaFetchResult *r,
                    struct bytes data);
/* The same on a full disk: stores nothing and puts off a truncation, but reports a
 * conflict, and learns what is committed and trimmed so that retention can free space. */
void following_take_without_room(struct following *g, const Leat__ReplicaFetchResult *r);
