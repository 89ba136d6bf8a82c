/* SPDX-License-Identifier: Apache-2.0
 *
 * A set of partitions in which adding, removing and finding one takes constant time,
 * whatever its size. Zeroed, it is empty. It keeps no pointer to its arguments. */
#pragma once

#include "broker/core/group/state/share.h"
#include "proto/base/map.h"

struct partition_set {
    struct map blocks; /* bitmaps of 64 neighbouring partitions; none is empty */
};

void partition_set_release(struct partition_set *set);
bool partition_set_has(const struct partition_set *set, const struct topic_partition *at);
/* None of `added` may be in the set, and all of `removed` must be (a CHECK). */
void partition_set_add(struct partition_set *set, const struct share *added);
void partition_set_remove(struct partition_set *set, const struct share *removed);
