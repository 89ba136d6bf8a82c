/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/group_invariant.h"

#include "broker/core/group/state/group.h"

/* The partitions that the walk has seen, from two shares of each member. */
struct owned_partitions {
    struct topic_partition items[2 * INVARIANT_WALK_MAX * INVARIANT_WALK_MAX];
    size_t count;
};

static void owned_partitions_add(struct owned_partitions *owned, const struct share *s)
{
    for (size_t i = invariant_walk_start(s->count); i < s->count; i++)
        owned->items[owned->count++] = s->items[i];
}

static const char *group_invariant_ownership(const struct group *g,
                                             const struct owned_partitions *owned)
{
    struct share distinct = share_of(owned->items, owned->count);
    const bool each_partition_has_one_owner = distinct.count == owned->count;

    share_release(&distinct);
    INVARIANT(each_partition_has_one_owner);
    for (size_t i = 0; i < owned->count; i++)
        INVARIANT(partition_set_has(&g->held, &owned->items[i]));
    return NULL;
}

static const char *group_invariant_members(const struct group *g)
{
    struct owned_partitions owned;
    const struct map_entry *e;
    size_t at = SIZE_MAX, visited = 0, classic_members = 0;

    owned.count = 0;
    for (; visited < INVARIANT_WALK_MAX && (e = map_previous(&g->members, &at)) != NULL;
         visited++) {
        const struct member *m = e->value;

        INVARIANT(m->group == g);
        INVARIANT(m->epoch > 0 && m->epoch <= g->epoch);
        INVARIANT(m->protocols.count == 0 || m->assigned.count + m->revoking.count == 0);
        classic_members += m->protocols.count > 0;
        owned_partitions_add(&owned, &m->assigned);
        owned_partitions_add(&owned, &m->revoking);
    }
    INVARIANT(classic_members == visited ||
              (classic_members == 0 && !group_is_classic(g)));
    return owned.count > 0 ? group_invariant_ownership(g, &owned) : NULL;
}

const char *group_invariant(const struct groups *gs, const struct group *g,
                            enum invariant_depth depth)
{
    INVARIANT(g->members.count <= gs->member_count);
    INVARIANT(g->offsets.count <= gs->offset_count);
    INVARIANT(g->pending.count <= gs->pending_count);
    INVARIANT(g->is_unused ==
              (g->members.count + g->offsets.count + g->pending.count == 0));
    INVARIANT((g->offsets.count == 0) == (g->offsets_by_topic.count == 0));
    INVARIANT(g->members.count > 0 || g->held.blocks.count == 0);
    if (depth == INVARIANT_CHEAP)
        return NULL;
    INVARIANT(gs->sessions.len <= gs->member_count &&
              gs->releases.len <= gs->member_count);
    INVARIANT(g->generation.number <= g->epoch);
    if (group_is_classic(g) && g->generation.leader[0] != '\0')
        INVARIANT(group_member(g, g->generation.leader) != NULL);
    return group_invariant_members(g);
}
