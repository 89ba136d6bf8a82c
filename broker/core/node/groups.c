/* SPDX-License-Identifier: Apache-2.0
 *
 * The coordinator follows the partition that holds its log: it leads when this broker
 * leads that, and serves once all that was there at the election is committed. */
#include "broker/core/group/coordinator.h"
#include "broker/core/node/inner.h"
#include "proto/base/mark.h"

#include <stdio.h>

static bool leads(const struct partition *p)
{
    return p != NULL && p->log != NULL && p->role == ROLE_LEADER;
}

void node_follow_groups(struct node *n)
{
    const struct partition *p = node_partition(n, groups_topic_id, 0);

    if (!leads(p))
        coordinator_resign(n->coordinator, node_stamp_time(n));
    else if (p->leader_epoch != coordinator_epoch(n->coordinator))
        coordinator_lead(n->coordinator, p->leader_epoch, node_stamp_time(n));
}

/* It serves again only once all that it has appended is applied, as after an election. */
void node_suspend_groups(struct node *n)
{
    struct partition *p = node_partition(n, groups_topic_id, 0);

    if (leads(p))
        p->epoch_start = log_end(p->log);
    coordinator_resign(n->coordinator, node_stamp_time(n));
}

void node_groups_turn(struct node *n)
{
    const struct partition *p = node_partition(n, groups_topic_id, 0);

    if (coordinator_is_ready(n->coordinator) || !leads(p) ||
        p->leader_epoch != coordinator_epoch(n->coordinator) ||
        (!PLANT(14) && (partition_settled(p) || machine_applied(coordinator_machine(
                                                    n->coordinator)) < p->epoch_start)))
        return;
    MARK("coordinator is ready");
    coordinator_ready(n->coordinator, node_stamp_time(n));
}

/* The coordinator appended to its log. */
void node_groups_appended(void *ctx)
{
    struct partition *p = node_partition(ctx, groups_topic_id, 0);

    if (leads(p))
        partition_appended(p);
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
