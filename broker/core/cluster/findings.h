/* SPDX-License-Identifier: Apache-2.0
 *
 * Pure: the problems that follow from the metadata image. Their number depends on the
 * brokers, not on the partitions: a few topics are named for each kind, and all others
 * share one row. */
#pragma once

#include "broker/core/metadata/image.h"
#include "broker/core/shard/problems.h"

/* Zeroed it is empty. */
struct findings {
    struct problem *rows;
    size_t count, capacity;
};

void findings_release(struct findings *f);
/* `node_id` replaces the word ID in the kind's sentence and advice; -1: none. */
void findings_add(struct findings *f, enum problem_kind kind, int32_t node_id,
                  const char *place, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
/* The same with the place "broker N". */
void findings_add_broker(struct findings *f, enum problem_kind kind, int32_t node_id,
                         const char *format, ...) __attribute__((format(printf, 4, 5)));

/* These two cost one step per broker. */
void findings_add_brokers(struct findings *f, const struct image *image);
void findings_add_voters(struct findings *f, const struct image *image,
                         const struct voter *voters, size_t count);
/* Walks all topics once; and all partitions once for each kind that occurs, and for each
 * draining broker that has replicas. */
void findings_add_partitions(struct findings *f, const struct image *image);

/* A drain cannot move a replica of this partition: each other broker that is free has
 * the partition already, or the partition has no room for the replica that a move adds
 * first. */
bool partition_has_no_drain_target(const struct image *image,
                                   const struct image_partition *p);
