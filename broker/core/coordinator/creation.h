/* SPDX-License-Identifier: Apache-2.0
 *
 * What the controller changes about an internal topic without being asked. Pure. Each
 * creation_* function may be called only if its *_is_due says so. */
#pragma once

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/metadata/elect.h"
#include "broker/core/metadata/min_in_sync.h"

struct creation {
    const struct internal_topic *topic;
    const struct image *image;
    int32_t replication; /* internal.replication.factor, or the free brokers if fewer */
};

bool creation_is_due(const struct creation *c);
void creation_add_topic(const struct creation *c, int64_t wall_ms, struct change *change);

/* More brokers have come than the partition has replicas. */
bool creation_growth_is_due(const struct creation *c, int32_t partition);
/* The replicas that it is to have; returns their number. */
size_t creation_grown_replicas(const struct creation *c, int32_t partition,
                               int32_t target[static PARTITION_REPLICAS_MAX]);

/* With two replicas, a minimum of 2 would stop all commits when one broker fails. The
 * minimum is unset (1) until two are in sync again. Other values are an operator's. */
bool creation_minimum_is_due(const struct creation *c, struct min_in_sync *to);
