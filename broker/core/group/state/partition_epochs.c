/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/partition_epochs.h"

#include "proto/base/memory.h"

#include <stdlib.h>

void partition_epochs_release(struct partition_epochs *p)
{
    share_release(&p->partitions);
    free(p->epochs);
    *p = (struct partition_epochs){0};
}

void partition_epochs_follow(struct partition_epochs *p, const struct share *assigned,
                             const struct share *revoking, int32_t epoch)
{
    struct partition_epochs next = {share_either(assigned, revoking), NULL};

    next.epochs = must_alloc((next.partitions.count + 1) * sizeof *next.epochs);
    for (size_t i = 0; i < next.partitions.count; i++) {
        const int32_t since = partition_epochs_find(p, &next.partitions.items[i]);

        next.epochs[i] = since < epoch ? since : epoch;
    }
    partition_epochs_release(p);
    *p = next;
}

static int partition_epochs_compare(const void *a, const void *b)
{
    return topic_partition_compare(a, b);
}

int32_t partition_epochs_find(const struct partition_epochs *p,
                              const struct topic_partition *at)
{
    const struct topic_partition *found =
        p->partitions.count > 0 ? bsearch(at, p->partitions.items, p->partitions.count,
                                          sizeof *at, partition_epochs_compare)
                                : NULL;

    return found != NULL ? p->epochs[found - p->partitions.items] : INT32_MAX;
}
