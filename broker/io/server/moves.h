/* SPDX-License-Identifier: Apache-2.0
 *
 * Connections move to the shard that owns most of the partitions that they use
 * (affinity.h). A connection goes with nothing but its socket and what it has received of
 * the next request: what is under way is answered first, where it was asked. So nothing
 * is lost, doubled or overtaken, in either language.
 *
 * Most have such a moment after any answer. Who always has something under way is not
 * read until all of it is answered. If that takes longer than a moment it goes on where
 * it is, and is not held up again. */
#pragma once

#include "broker/core/shard/errand.h"
#include "broker/io/server/affinity.h"

#include <stdbool.h>
#include <sys/queue.h>

struct connection;
struct connections;
struct fetch_session;

enum { MOVE_HELD_MS = 25 };

struct move {
    struct affinity affinity;
    bool wanted; /* it should be with `to`, */
    bool held;   /* and is not read until it can go, */
    bool tried;  /* which took too long once */
    struct connections *to;
    int64_t held_ms;
    TAILQ_ENTRY(connection) held_link;
    struct errand errand;                /* on its way */
    struct fetch_session *fetch_session; /* owned, on its way; or NULL */
};

/* A request of the connection was served by these shards, a bit for each. */
void moves_note(struct connection *c, uint64_t shards);

/* This shard has too much to do: of the connections that are busy one in eight goes.
 * Their batches travel then, but most of the work for small ones is receiving and
 * answering. */
void moves_relieve(struct connections *s, struct connections *to);

/* True once it has gone: it belongs to another thread then. */
bool moves_go(struct connection *c);
/* It has arrived where c->move.to said. */
void moves_arrive(struct connection *c);

/* Who was held for long enough goes on. */
void moves_run(struct connections *s);
int64_t moves_deadline(const struct connections *s);

/* It stays, as it is about to end. */
void moves_forget(struct connection *c);
