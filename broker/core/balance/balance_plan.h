/* SPDX-License-Identifier: Apache-2.0
 *
 * Plans where partitions should be. Pure: no clock, no chance, no broker. The goals, the
 * weightiest first:
 *
 * 1. Each partition is spread over the racks as evenly as the brokers allow.
 * 2. The brokers' numbers of replicas are as even as (1) allows.
 * 3. As few replicas as possible are copied to reach that.
 * 4. With these replicas, the brokers' numbers of preferred leaders are as even as
 *    possible, with the fewest changes.
 * 5. Likewise the second replicas of each leader, which take over when it fails.
 *
 * Goals 4 and 5 only reorder replicas. Planning the result again changes nothing. Sizes
 * of partitions are not considered. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { BALANCE_REPLICAS_MAX = 32, BALANCE_BROKERS_MAX = 256 };

/* A broker that may hold replicas. Ties go to the earlier one in the list. */
struct balance_broker {
    int32_t id;
    const char *rack; /* "": none; such a broker shares its rack with no other */
};

struct balance_partition {
    const int32_t *replicas; /* borrowed; distinct, the preferred leader first */
    size_t count;
    /* The plan. A partition with a replica on a broker that is not listed stays as it is.
     */
    int32_t target[BALANCE_REPLICAS_MAX];
    size_t target_count;
};

/* Fills each partition's target. `replication` 0 keeps each partition's number of
 * replicas. Otherwise all get that many, at most `broker_count`, and replicas are only
 * added or only removed, which comes before the goals above. `broker_count` is 1 to
 * BALANCE_BROKERS_MAX. */
void balance_plan(const struct balance_broker *brokers, size_t broker_count,
                  struct balance_partition *partitions, size_t count, size_t replication);

/* Whether the target differs, if only in its order. */
bool balance_is_changed(const struct balance_partition *p);
/* How many replicas of the target have to be copied. */
size_t balance_count_copies(const struct balance_partition *p);
