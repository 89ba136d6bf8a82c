/* SPDX-License-Identifier: Apache-2.0
 *
 * The door of a simulated shard. What arrives comes in through the real intake, which
 * keeps the books of the shard's memory: each request as from a connection of its own,
 * whose messages arrive whole and whose answers are taken at once. Others who hold memory
 * there are in hogs.h. */
#pragma once

#include "broker/core/node/node.h"
#include "broker/core/shard/intake.h"

struct visit;

struct door {
    int64_t blocked_ms; /* door_note_blocked_disk */
    struct intake intake;
    TAILQ_HEAD(, visit) visits;
    /* A request may come in: to the node with it. */
    void (*admit)(struct door *d, struct request *r);
};

/* A process begins; what the one before it had is forgotten. */
void door_open(struct door *d, const struct config *c);
void door_arrive(struct door *d, struct request *r, int64_t now_ms);
/* The node has answered it. */
void door_leave(struct door *d, struct request *r);
/* wire->allow */
bool door_allow(struct door *d, struct allowance *a, int64_t now_ms);
/* Once per turn: whoever has waited and finds room goes on. */
void door_turn(struct door *d, int64_t now_ms);
/* A fault holds back the disk's reads. While such a read keeps its memory, only the waits
 * for at most SEAT_FIRST bytes count in door_longest_wait. */
void door_note_blocked_disk(struct door *d, int64_t now_ms);
/* The node stops: whoever waits to be allowed something is told so. */
void door_close(struct door *d);
/* Bytes of requests and answers, without those of other brokers, which never wait. */
size_t door_clients_hold(const struct door *d);
/* For how long the first of those who wait has done so. */
int64_t door_longest_wait(const struct door *d, int64_t now_ms);
