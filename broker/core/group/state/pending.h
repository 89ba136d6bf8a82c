/* SPDX-License-Identifier: Apache-2.0
 *
 * Offsets that open transactions have committed. Of several offsets for one partition the
 * one that was written last wins. So whatever sets or removes a committed offset also
 * drops the pending ones that were written before it. Within one transaction, a delayed
 * request does not replace one with a higher sequence. */
#pragma once

#include "broker/core/group/state/group.h"
#include "broker/core/group/state/records.h"

struct pending_offset;

/* In groups.pending_producers, by id. */
struct pending_producer {
    int64_t id;
    int32_t epoch;
    int32_t began_epoch; /* the lowest leader epoch of its offsets; 0: unknown */
    TAILQ_HEAD(, pending_offset) offsets; /* never empty */
};

/* NULL if the producer has no pending offsets. */
struct pending_producer *pending_find_producer(const struct groups *gs,
                                               int64_t producer_id);
bool pending_exists(const struct group *g, const struct topic_partition *at);

/* Applies a valid record. */
void pending_add(struct groups *gs, struct group *g, const struct topic_partition *at,
                 const Leat__Group__Record *record);
void pending_resolve(struct groups *gs, const Leat__Group__ResolveOffsets *r);

void pending_drop_partition(struct groups *gs, struct group *g,
                            const struct topic_partition *at);
/* `topic` NULL: of all topics. */
void pending_drop_topic(struct groups *gs, struct group *g, const struct uuid *topic);

/* The group's records; they must follow those of its committed offsets. */
void pending_snapshot(const struct group *g, void (*emit)(void *to, struct bytes record),
                      void *to);
