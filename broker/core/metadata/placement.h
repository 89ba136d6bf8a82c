/* SPDX-License-Identifier: Apache-2.0
 *
 * Where new replicas go. Racks come first. Then the partitions of one request are spread
 * evenly, leaders and replicas, and what remains goes to the brokers that hold the
 * fewest. The second replica takes over when the leader fails, so the partitions of each
 * leader get different second replicas. Pure. */
#pragma once

#include "broker/core/metadata/image.h"

/* Choose `replication` brokers for each of `count` new partitions, `replicas` has room
 * for count * replication; the first of each is its preferred leader. `more` is what the
 * brokers are about to get besides, or NULL. Draining brokers
 * only if the others do not suffice; fenced ones as a last resort.
 * INVALID_REPLICATION_FACTOR if fewer brokers are registered. */
STATUS_MUST_CHECK enum status placement_choose(const struct image *image,
                                               const struct tally *more, int32_t count,
                                               int32_t replication, int32_t *replicas);

/* Reorders what placement_choose gave for the partitions from `first` on, so that each
 * broker leads partitions on all its `shards`. Shards are assigned round robin
 * (node_shard_of), so the rotation of leaders shifts by one whenever both repeat. */
void placement_spread_over_shards(int32_t *replicas, int32_t first, int32_t count,
                                  int32_t replication, unsigned shards);

/* How many brokers may be given replicas: active, and not draining. */
size_t placement_free(const struct image *image);
/* Whether placement_replace would find one. */
bool placement_has_home(const struct image *image, const int32_t *replicas, size_t count);
/* Another home for one replica: the best broker that is active, not draining, and holds
 * none of `replicas`; -1 if there is none. `more` is as in placement_choose. */
int32_t placement_replace(const struct image *image, const struct tally *more,
                          const int32_t *replicas, size_t count, int32_t leaving);
