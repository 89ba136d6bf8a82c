/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/coordinator/leadership.h"

#include "broker/core/records/partition.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/mark.h"

/* NULL unless this broker leads it. */
static struct partition *leadership_partition(struct node *n,
                                              const struct coordinator_replica *r)
{
    struct partition *p = node_partition(n, *r->topic->id, r->partition);

    return p != NULL && p->log != NULL && p->role == ROLE_LEADER ? p : NULL;
}

void leadership_follow(struct node *n, struct coordinator_replica *r)
{
    const struct partition *p = leadership_partition(n, r);

    if (p == NULL)
        r->verbs->resign(r->owner, node_stamp_time(n));
    else if (p->leader_epoch != r->leader_epoch)
        r->verbs->lead(r->owner, p->leader_epoch, node_stamp_time(n));
}

void leadership_suspend(struct node *n, struct coordinator_replica *r)
{
    struct partition *p = leadership_partition(n, r);

    if (p != NULL)
        p->epoch_start = log_end(p->log);
    r->verbs->resign(r->owner, node_stamp_time(n));
}

void leadership_turn(struct node *n, struct coordinator_replica *r)
{
    const struct partition *p;

    if (r->ready || r->leader_epoch < 0)
        return;
    p = leadership_partition(n, r);
    if (p == NULL || p->leader_epoch != r->leader_epoch ||
        (!PLANT(14) &&
         (partition_settled(p) || machine_applied(r->machine) < p->epoch_start)))
        return;
    MARK("coordinator is ready");
    r->verbs->loaded(r->owner, node_stamp_time(n));
}

void leadership_appended(struct node *n, const struct coordinator_replica *r)
{
    struct partition *p = leadership_partition(n, r);

    if (p != NULL)
        partition_appended(p);
}
