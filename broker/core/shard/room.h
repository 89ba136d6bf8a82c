/* SPDX-License-Identifier: Apache-2.0
 *
 * Room in a shard's journal, shared by those who write.
 *
 * Records lie in the journal until their segments have them. When producers are quicker
 * than that, room runs out: then what they send waits here, and nobody is refused.
 *
 * One client (a connection) may hold as much of the journal as is free. So, however much
 * some of them write, a part stays free, and whoever writes little finds room at once
 * (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet
 * switches", 1998). A client that holds nothing may bring a request of any size. What one
 * client sends goes on in its order; clients take turns.
 *
 * Records also wait while the store has no memory for them. Then only small requests pass
 * those that wait. A request that exceeds that memory is admitted in steps.
 *
 * Whoever waits embeds a room_wait and sees to it that the wait ends: with room_next, or
 * with room_leave when its time is over. */
#pragma once

#include "proto/base/bytes.h"
#include "proto/base/map.h"

#include <sys/queue.h>

struct room_client;

struct room_wait {
    struct bytes client;    /* its name; stays where it is while it waits */
    uint64_t bytes;         /* that are not admitted yet */
    uint64_t later_bytes;   /* of them, behind the next step */
    struct room_client *of; /* private; NULL: it does not wait */
    TAILQ_ENTRY(room_wait) link;
};

/* How full the journal is. */
struct room_state {
    uint64_t free;     /* bytes that producers may still bring */
    uint64_t written;  /* the newest group that anything was put into, */
    uint64_t released; /* and the newest that segments have */
    /* Bytes that may still be appended before the store is out of memory; there is more
     * for small requests. One step may exceed it. */
    uint64_t memory, small_memory;
};

/* What was written lately falls into rounds, so that it can be told of each client how
 * much of it the journal still holds. */
enum { ROOM_ROUNDS = 8 };

struct room {
    struct map clients;                /* struct room_client, by name */
    TAILQ_HEAD(, room_client) waiting; /* whose turn it is comes first */
    struct room_state state;
    uint64_t oldest, round; /* numbers of the rounds that are held, the present one */
    uint64_t marks[ROOM_ROUNDS]; /* the newest group of each that is over */
    uint64_t taken;              /* in the present one */
    bool exhausted;              /* nobody who waits finds room until more is released */
    bool lacks_memory;           /* that is why somebody waits */
};

void room_init(struct room *r);
void room_release(struct room *r); /* nobody may wait */

/* Tell how things are; before the others below, once per turn. */
void room_look(struct room *r, struct room_state now);

/* True: there is room, and it is taken. False: `w` waits from now on. */
bool room_enter(struct room *r, struct room_wait *w);
/* The next that has waited and finds room now, which is taken; NULL: nobody. If it
 * still has `bytes`, it waits on, and the caller sets `later_bytes` anew. */
struct room_wait *room_next(struct room *r);
/* Somebody who waits, whether there is room or not; NULL: nobody does. */
struct room_wait *room_any(const struct room *r);
/* Wait no longer. */
void room_leave(struct room *r, struct room_wait *w);

/* Now and then: forget clients that hold nothing. */
void room_tidy(struct room *r);
