/* SPDX-License-Identifier: Apache-2.0
 *
 * The coordinator follows the partition that holds its log: it leads when this broker
 * leads that, and serves once all that was there at the election is committed. */
#include "broker/core/coordinator/leadership.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/node/inner.h"

#include <stdio.h>

void node_follow_groups(struct node *n)
{
    leadership_follow(n, coordinator_replica(n->coordinator));
}

void node_suspend_groups(struct node *n)
{
    leadership_suspend(n, coordinator_replica(n->coordinator));
}

void node_groups_turn(struct node *n)
{
    leadership_turn(n, coordinator_replica(n->coordinator));
}

void node_groups_appended(void *ctx, int32_t partition)
{
    struct node *n = ctx;

    leadership_appended(n, coordinator_replica(n->coordinator));
}

void node_groups_unstable(void *ctx, const char *group, unsigned departures)
{
    char place[PROBLEM_PLACE];

    snprintf(place, sizeof place, "group %s", group);
    if (departures == 0)
        problem_end(ctx, PROBLEM_GROUP_UNSTABLE, place);
    else
        problem_begin(ctx, PROBLEM_GROUP_UNSTABLE, place, "%u in a row", departures);
}
