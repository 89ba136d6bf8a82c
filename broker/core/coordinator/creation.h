/* SPDX-License-Identifier: Apache-2.0
 *
 * What the controller changes about an internal topic without being asked. Pure. */
#pragma once

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/metadata/elect.h"
#include "broker/core/metadata/min_in_sync.h"

struct creation {
    const struct internal_topic *topic;
    const struct image *image;
    int32_t wanted;      /* internal.replication.factor */
    int32_t replication; /* the same, or the number of free brokers if that is smaller */
};

/* The topic is missing, or is to be split. It begins with one partition, and gets the
 * others at feature level 3, once all voters are active and the new partitions can have
 * as many replicas as the first. */
bool creation_is_due(const struct creation *c);
/* Only if that is due. */
void creation_add_partitions(const struct creation *c, int64_t wall_ms,
                             struct change *change);

/* More brokers have come than the partition has replicas. */
bool creation_growth_is_due(const struct creation *c, int32_t partition);
/* The replicas that such a partition is to have; returns their number. A broker that is
 * the preferred leader of too few partitions comes first. `preferred` has each
 * partition's first replica, and is updated. `given` is as in placement_choose. */
size_t creation_grown_replicas(const struct creation *c, int32_t partition,
                               const struct tally *given,
                               int32_t preferred[static INTERNAL_PARTITIONS],
                               int32_t target[static PARTITION_REPLICAS_MAX]);

/* With two replicas, a minimum of 2 would stop all commits when one broker fails. The
 * minimum is unset (1) until each partition has two in sync again. Other values are an
 * operator's. */
bool creation_minimum_is_due(const struct creation *c, struct min_in_sync *to);
