/* SPDX-License-Identifier: Apache-2.0
 *
 * For each partition that a member owns, the member epoch since which it has owned it
 * without a break (KIP-1251). Zeroed, it is empty. */
#pragma once

#include "broker/core/group/state/share.h"

struct partition_epochs {
    struct share partitions;
    int32_t *epochs; /* one for each */
};

void partition_epochs_release(struct partition_epochs *p);
/* From now on these two are owned. Partitions that are new get `epoch`. */
void partition_epochs_follow(struct partition_epochs *p, const struct share *assigned,
                             const struct share *revoking, int32_t epoch);
/* INT32_MAX if it is not owned. */
int32_t partition_epochs_find(const struct partition_epochs *p,
                              const struct topic_partition *at);
