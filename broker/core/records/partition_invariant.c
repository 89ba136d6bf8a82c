/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/partition_invariant.h"

#include "broker/core/records/leader.h"
#include "broker/core/records/partition.h"
#include "storage/machine/machine.h"

static const char *partition_invariant_waiters(const struct partition *p, enum ack ack)
{
    const struct ack_waiter *w = TAILQ_LAST(&p->waiting[ack], ack_waiters);
    int64_t later = log_end(p->log);

    for (size_t n = 0; w != NULL && n < INVARIANT_WALK_MAX; n++) {
        INVARIANT(w->partition == p);
        INVARIANT(w->upto <= later);
        later = w->upto;
        w = TAILQ_PREV(w, ack_waiters, link);
    }
    return NULL;
}

static const char *partition_invariant_leader(const struct partition *p)
{
    const char *violated = partition_invariant_waiters(p, ACK_ALL);

    INVARIANT(leader_has_in_sync(p->leader, p->leader_id));
    INVARIANT(p->epoch_start <= log_end(p->log));
    INVARIANT(p->conflict_epoch == 0);
    return violated != NULL ? violated : partition_invariant_waiters(p, ACK_LEADER);
}

static const char *partition_invariant_follower(const struct partition *p)
{
    INVARIANT(p->high_watermark <= p->told_watermark);
    INVARIANT(TAILQ_EMPTY(&p->waiting[ACK_LEADER]) && TAILQ_EMPTY(&p->waiting[ACK_ALL]));
    INVARIANT(p->registrations.count == 0);
    return NULL;
}

const char *partition_invariant(const struct partition *p, enum invariant_depth depth)
{
    INVARIANT((p->role == ROLE_LEADER) == (p->leader != NULL));
    INVARIANT(p->log != NULL || p->role == ROLE_NONE);
    if (p->log == NULL)
        return NULL;
    INVARIANT(log_owner(p->log) == p);
    INVARIANT(log_start(p->log) <= p->high_watermark);
    INVARIANT(p->high_watermark <= log_end(p->log));
    if (depth == INVARIANT_CHEAP)
        return NULL;
    INVARIANT(p->high_watermark <= log_durable(p->log));
    if (p->machine != NULL) {
        INVARIANT(machine_log(p->machine) == p->log);
        INVARIANT(machine_applied(p->machine) <= p->high_watermark);
    }
    INVARIANT(p->high_watermark <= partition_committed(p));
    if (p->role == ROLE_LEADER)
        return partition_invariant_leader(p);
    return p->role == ROLE_FOLLOWER ? partition_invariant_follower(p) : NULL;
}
