/* SPDX-License-Identifier: Apache-2.0
 *
 * A shard's calls to other brokers: the shell's side of wire->call. There is one link per
 * broker and lane, made when it is needed and kept while it is used: calls that move much
 * have a lane of their own, so that votes and heartbeats never stand behind them. A link
 * is connected, proves that it belongs to the cluster, and makes sure that the other end
 * does (secret.h), before any call leaves. When it breaks, all its calls end with
 * UNREACHABLE. If it had answered calls, the next call connects at once; after other
 * failures there is a pause in which calls fail with the last status. REFUSED means that
 * all addresses refused. If a lookup fails or is slow, address_cache.h supplies them.
 *
 * Events only leave notes; everything happens in peers_run, at a place of the turn where
 * the node may be entered. */
#pragma once

#include "broker/core/shard/memory_account.h"
#include "broker/core/node/node.h"
#include "broker/io/auth/secret.h"

#include <event2/event.h>

struct certificates;
struct config;
struct peers;

struct peers_options {
    struct event_base *base;
    struct node *node;
    const struct config *config;
    const struct secret *secret;
    struct memory_account *memory;     /* or NULL */
    struct certificates *certificates; /* NULL: TLS is off */
    struct uuid cluster_id;
    int32_t node_id;
    unsigned shard;
    /* May be NULL. That broker has proved the secret with another cluster id. */
    void (*on_other_cluster_id)(void *ctx, int32_t node_id, struct uuid id);
    void *ctx;
};

struct peers *peers_new(const struct peers_options *o);
/* All calls have ended. */
void peers_free(struct peers *p);

/* wire->call. */
void peers_call(struct peers *p, struct peer_call *c, struct instant now);

/* Receive, connect, time out; ends calls. */
void peers_run(struct peers *p, struct instant now);
/* Send what has gathered. */
void peers_flush(struct peers *p);
bool peers_are_runnable(const struct peers *p);
/* The next moment (mono_ms) at which peers_run has something to do. */
int64_t peers_deadline(const struct peers *p);

/* No calls any more; those under way end with CLOSED in the next peers_run. */
void peers_stop(struct peers *p);
bool peers_are_idle(const struct peers *p);
