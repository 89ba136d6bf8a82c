/* SPDX-License-Identifier: Apache-2.0
 *
 * The controller moves leaderships without waiting for the lease: in a hand-over, and
 * when a port refuses connections, which a firewall can cause too. Writes are safe,
 * because the in-sync replicas must confirm them. An answer that needs no write, and by
 * which a client could skip or repeat records, first waits for one of these:
 *
 *   1. A majority of the voters, asked since, has no metadata beyond this broker's. That
 *      takes one round trip, and needs no controller.
 *   2. A heartbeat that was sent since has renewed the lease.
 *   3. The lease has ended.
 *
 * If lease_may_answer afterwards, the broker knows of every leadership that it had lost
 * when the wait began. */
#pragma once

#include "broker/core/shard/node_state.h"

struct lease_wait {
    struct errand errand;
    uint64_t number;
    int64_t began_ms;
    STAILQ_ENTRY(lease_wait) link;
};

/* True: this broker is the whole cluster. Otherwise `done` runs later on this shard, with
 * `&w->errand`; within one lease, or when the node stops. */
bool lease_confirm(struct node *n, struct lease_wait *w, errand_step *done);

/* On shard 0, after each turn and at the stop. */
void lease_confirm_turn(struct node *n);
