/* SPDX-License-Identifier: Apache-2.0
 *
 * Reserves memory for the requests and responses of a simulated shard, in place of
 * broker/io/server/connection_memory.h. A request arrives whole, and waits behind earlier
 * ones of its connection. A response is taken at once; slow clients are in hogs.h. */
#pragma once

#include "broker/core/node/node.h"
#include "tests/sim/net.h"
#include "tests/sim/reservations.h"

struct visit;

struct door {
    struct net *net;
    struct sim_memory *memory;
    unsigned shard;
    /* Passes a request to the node. */
    void (*admit)(struct door *d, struct request *r);
    TAILQ_HEAD(visits, visit) queued, admitted;
    bool is_closed;
};

/* A process begins, and has set the members up to `admit`. */
void door_open(struct door *d);
void door_arrive(struct door *d, struct request *r, int64_t now_ms);
/* The node has answered it. */
void door_leave(struct door *d, struct request *r);
/* wire->allow */
bool door_allow(struct door *d, struct allowance *a, int64_t now_ms);
/* Once per turn: runs the account, and admits the requests that have their memory. */
void door_turn(struct door *d, int64_t now_ms);
/* The node stops: all waits end. */
void door_close(struct door *d, int64_t now_ms);
/* Requests of the node that wait in `allow`. */
unsigned door_waiting_responses(const struct door *d);
/* A client's request that was admitted before `ms`, and whose response has not waited for
 * memory; or NULL. */
struct request *door_request_older_than(const struct door *d, int64_t ms);
