/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/election_invariant.h"

#include "broker/core/metadata/id_set.h"

static bool are_distinct_replicas(const struct image_partition *p, const int32_t *ids,
                                  size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!image_has(p->replicas, p->replica_count, ids[i]) ||
            image_has(ids, i, ids[i]))
            return false;
    return true;
}

static const char *election_invariant_step(const struct image_partition *before,
                                           const struct image_partition *p)
{
    const bool drops_replica = !set_covers(p->replicas, p->replica_count,
                                           before->replicas, before->replica_count);
    const bool had_complete_replica = before->in_sync_count + before->eligible_count > 0;

    INVARIANT(p->partition_epoch > before->partition_epoch);
    INVARIANT(p->leader_epoch >= before->leader_epoch);
    if (p->leader != before->leader || drops_replica)
        INVARIANT(p->leader_epoch > before->leader_epoch);
    if (drops_replica && had_complete_replica)
        INVARIANT(p->in_sync_count + p->eligible_count > 0);
    /* Nobody has been compared with a leader from outside the in-sync set. The end of a
     * move is the exception: its target may join that set and lead in one step. */
    if (p->leader >= 0 && !drops_replica &&
        !image_has(before->in_sync, before->in_sync_count, p->leader))
        INVARIANT(p->in_sync_count == 1);
    if (p->recovering && !before->recovering)
        INVARIANT(p->leader >= 0 && p->in_sync_count + p->eligible_count == 1);
    INVARIANT(p->leader < 0 || p->conflict_holder == 0);
    INVARIANT(p->leader < 0 || p->former_directory_count == 0);
    for (size_t i = 0; i < p->adding_count; i++)
        INVARIANT(!image_has(p->removing, p->removing_count, p->adding[i]));
    return NULL;
}

const char *election_invariant(const struct image_partition *before,
                               const struct image_partition *p,
                               enum invariant_depth depth)
{
    INVARIANT(p->replica_count > 0 && p->replica_count <= PARTITION_REPLICAS_MAX);
    INVARIANT(are_distinct_replicas(p, p->replicas, p->replica_count));
    INVARIANT(are_distinct_replicas(p, p->in_sync, p->in_sync_count));
    INVARIANT(are_distinct_replicas(p, p->eligible, p->eligible_count));
    INVARIANT(are_distinct_replicas(p, p->adding, p->adding_count));
    INVARIANT(are_distinct_replicas(p, p->removing, p->removing_count));
    for (size_t i = 0; i < p->eligible_count; i++)
        INVARIANT(!image_has(p->in_sync, p->in_sync_count, p->eligible[i]));
    INVARIANT(p->leader < 0 || image_has(p->in_sync, p->in_sync_count, p->leader));
    return depth == INVARIANT_FULL && before != NULL ? election_invariant_step(before, p)
                                                     : NULL;
}
