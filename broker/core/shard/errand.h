/* SPDX-License-Identifier: Apache-2.0
 *
 * Work for other shards of the same process. A partition belongs to one shard, and only
 * that one touches it. Who needs something of another shard's sends an errand there: a
 * few pointers, embedded in what waits for the result. */
#pragma once

#include "proto/base/time.h"
#include "proto/base/uuid.h"

#include <stddef.h>
#include <stdint.h>

struct node;
struct errand;

/* `run` is called on the other shard; when the work is done, errand_return brings it home
 * and `back` is called. The memory stays the home shard's; while it is away only the
 * shard that has it touches it. */
typedef void errand_step(struct node *node, struct errand *e);

struct errand {
    unsigned home;
    errand_step *run;
    errand_step *back;
    errand_step *next;   /* private: the step to take on arrival */
    struct errand *link; /* private: the carrier's queue */
};

/* An errand arrived, outward or homeward bound. */
void node_errand(struct node *n, struct errand *e, struct instant now);
/* Send an errand to `shard` (perhaps this one: then it runs at the end of the turn). */
void errand_send(struct node *n, unsigned shard, struct errand *e);
/* The work is done: send it home. */
void errand_return(struct node *n, struct errand *e);
/* From shard 0: sets this member of `n` on all other shards to the value that it has now.
 * It must hold no pointers. */
void errand_copy_to_shards(struct node *n, const void *member, size_t size);
/* Those that this shard has sent to itself. */
void node_run_errands(struct node *n);

/* Which shard owns a partition; the same on all shards of the process. */
unsigned node_shard_of(const struct uuid *topic_id, int32_t partition, unsigned shards);

/* From shard 0: `done` once every other shard has handled all errands that were sent to
 * it before, and so applied all metadata that was committed so far. */
struct barrier;

struct barrier_leg {
    struct errand errand;
    struct barrier *barrier;
};

struct barrier {
    void *owner;
    size_t away;
    void (*done)(struct barrier *b); /* at once if there is but one shard */
    struct barrier_leg legs[];       /* per shard */
};

size_t barrier_bytes(const struct node *n);
void barrier_start(struct node *n, struct barrier *b);
