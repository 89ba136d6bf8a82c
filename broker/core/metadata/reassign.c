/* SPDX-License-Identifier: Apache-2.0
 *
 * How a reassignment changes a partition's record (elect.h). */
#include "broker/core/metadata/elect.h"

#include "broker/core/metadata/id_set.h"

/* Whoever is no replica any more is nothing else either. */
static void drop_strangers(struct draft *d, const struct elect_rules *r)
{
    struct image_partition *p = &d->p;

    set_keep(p->in_sync, &p->in_sync_count, p->replicas, p->replica_count);
    set_keep(p->eligible, &p->eligible_count, p->replicas, p->replica_count);
    if (p->leader >= 0 && !image_has(p->replicas, p->replica_count, p->leader)) {
        draft_clear_leader(d);
        draft_elect(d, r);
    }
}

/* What the replicas were before a move began. */
static void reassign_original_replicas(const struct draft *d, int32_t *out, size_t *count)
{
    set_copy(out, count, d->p.replicas, d->p.replica_count);
    for (size_t i = 0; i < d->p.adding_count; i++)
        set_remove(out, count, d->p.adding[i]);
}

size_t reassign_target(const struct image_partition *p,
                       int32_t target[static PARTITION_REPLICAS_MAX])
{
    size_t count;

    set_copy(target, &count, p->replicas, p->replica_count);
    for (size_t i = 0; i < p->removing_count; i++)
        set_remove(target, &count, p->removing[i]);
    return count;
}

/* Whether somebody stays that could lead, if these are the replicas. While anybody is in
 * sync that is one of them: who is eligible only may be gone for good. */
static bool somebody_stays(const struct draft *d, const int32_t *target, size_t count,
                           const int32_t *before, size_t before_count)
{
    const struct image_partition *p = &d->p;
    const int32_t *set = p->in_sync_count > 0 ? p->in_sync : p->eligible;
    size_t n = p->in_sync_count > 0 ? p->in_sync_count : p->eligible_count;

    for (size_t i = 0; i < n; i++)
        if (image_has(target, count, set[i]) || image_has(before, before_count, set[i]))
            return true;
    return n == 0;
}

static size_t reassign_count_among(const int32_t *set, size_t count, const int32_t *among,
                                   size_t among_count)
{
    size_t found = 0;

    for (size_t i = 0; i < count; i++)
        found += image_has(among, among_count, set[i]);
    return found;
}

/* Whether the partition may keep only the replicas in `kept`: that drops none that is in
 * sync, or leaves min.insync.replicas of them. */
static bool reassign_keeps_minimum(const struct image_partition *p, const int32_t *kept,
                                   size_t count, const struct elect_rules *r)
{
    const size_t left = reassign_count_among(p->in_sync, p->in_sync_count, kept, count);

    return left == p->in_sync_count || (int32_t)left >= r->min_in_sync;
}

static bool reassign_is_down(const struct elect_rules *r, int32_t id)
{
    return id == r->gone || image_has(r->faulty, r->faulty_count, id) ||
           (id != r->come && !image_is_active(r->image, id));
}

/* A move is complete when its target is in sync. It does not wait for an old replica that
 * stays and is down, provided that dropping the others leaves the minimum, or as many as
 * there are now, both of in-sync replicas and of replicas that hold everything. */
static bool reassign_is_complete(const struct image_partition *p, const int32_t *target,
                                 size_t count, const struct elect_rules *r)
{
    const size_t in_sync =
        reassign_count_among(p->in_sync, p->in_sync_count, target, count);
    const size_t holders =
        in_sync + reassign_count_among(p->eligible, p->eligible_count, target, count);

    if (in_sync == count)
        return true;
    for (size_t i = 0; i < count; i++)
        if (!image_has(p->in_sync, p->in_sync_count, target[i]) &&
            (image_has(p->adding, p->adding_count, target[i]) ||
             !reassign_is_down(r, target[i])))
            return false;
    return in_sync > 0 && reassign_keeps_minimum(p, target, count, r) &&
           ((int32_t)holders >= r->min_in_sync ||
            holders + p->adding_count >= p->in_sync_count + p->eligible_count);
}

bool draft_move_fits(const struct draft *d, const int32_t *target, size_t count)
{
    int32_t before[PARTITION_REPLICAS_MAX];
    size_t before_count, all = count;

    reassign_original_replicas(d, before, &before_count);
    for (size_t i = 0; i < before_count; i++)
        all += !image_has(target, count, before[i]);
    return all <= PARTITION_REPLICAS_MAX;
}

bool draft_move(struct draft *d, const int32_t *target, size_t count,
                const struct elect_rules *r)
{
    struct image_partition *p = &d->p;
    int32_t before[PARTITION_REPLICAS_MAX], kept[PARTITION_REPLICAS_MAX];
    size_t before_count, kept_count;

    CHECK(count > 0 && count <= PARTITION_REPLICAS_MAX);
    reassign_original_replicas(d, before, &before_count);
    if (!somebody_stays(d, target, count, before, before_count))
        return false; /* only those that this would drop again hold everything */
    set_copy(kept, &kept_count, before, before_count);
    for (size_t i = 0; i < p->adding_count; i++)
        if (image_has(target, count, p->adding[i]))
            set_add(kept, &kept_count, p->adding[i]);
    if (!reassign_keeps_minimum(p, kept, kept_count, r))
        return false;
    p->adding_count = p->removing_count = 0;
    set_copy(p->replicas, &p->replica_count, target, count);
    for (size_t i = 0; i < count; i++)
        if (!image_has(before, before_count, target[i]))
            set_add(p->adding, &p->adding_count, target[i]);
    for (size_t i = 0; i < before_count; i++)
        if (!image_has(target, count, before[i])) {
            set_add(p->removing, &p->removing_count, before[i]);
            set_add(p->replicas, &p->replica_count, before[i]);
        }
    drop_strangers(d, r);
    draft_settle(d, r);
    return true;
}

bool draft_cancel(struct draft *d, const struct elect_rules *r)
{
    struct image_partition *p = &d->p;
    int32_t before[PARTITION_REPLICAS_MAX], left[PARTITION_REPLICAS_MAX];
    size_t before_count, left_count;

    if (p->adding_count == 0 && p->removing_count == 0)
        return false;
    reassign_original_replicas(d, before, &before_count);
    set_copy(left, &left_count, p->in_sync, p->in_sync_count);
    set_keep(left, &left_count, before, before_count);
    if (left_count == 0)
        return false; /* only those that were added hold everything */
    if (!reassign_keeps_minimum(p, before, before_count, r))
        return false;
    set_copy(p->replicas, &p->replica_count, before, before_count);
    p->adding_count = p->removing_count = 0;
    drop_strangers(d, r);
    return true;
}

bool draft_settle(struct draft *d, const struct elect_rules *r)
{
    struct image_partition *p = &d->p;
    int32_t target[PARTITION_REPLICAS_MAX];
    size_t count;

    if (p->adding_count == 0 && p->removing_count == 0)
        return false;
    count = reassign_target(p, target);
    if (!reassign_is_complete(p, target, count, r))
        return false;
    set_copy(p->replicas, &p->replica_count, target, count);
    p->adding_count = p->removing_count = 0;
    drop_strangers(d, r);
    return true;
}
