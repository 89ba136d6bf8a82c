/* SPDX-License-Identifier: Apache-2.0
 *
 * Which partitions can be sent, and to which broker. A partition is examined only when it
 * has changed (lane_touch) or its deadline has come, so the cost of a request does not
 * grow with the number of partitions that have records. All calls need the engine's lock.
 */
#pragma once

#include "client/producer/accumulator.h"

struct leat_producer;

/* The partitions that can be sent to one broker, in the order in which they became so. */
struct ready_queue {
    SLIST_ENTRY(ready_queue) link;
    int32_t node;
    struct lane_row lanes;
};

/* Zero is an empty one. */
struct ready_set {
    SLIST_HEAD(, ready_queue) queues;
    int64_t flush_ms; /* the producer's, as last seen */
};

/* Examines what has changed or is due: fails batches that are too old, and fills the
 * queues. */
void ready_update(struct leat_producer *p, int64_t now_ms);
/* Leaders may have changed. */
void ready_reset(struct leat_producer *p);
/* The first partition of the queue that is still numbered rightly, or NULL. It stays in
 * the queue until lane_dequeue. */
struct lane *ready_first(struct leat_producer *p, struct ready_queue *q);
/* When ready_update has work by itself; INT64_MAX: never. */
int64_t ready_deadline_ms(const struct leat_producer *p);
/* The queues are empty. */
void ready_release(struct ready_set *set);
