/* SPDX-License-Identifier: Apache-2.0
 *
 * Replicas agree on the log's start (S29, S30, L9). */
#include "tests/sim/oracle_inner.h"

#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/mark.h"

#include <inttypes.h>
#include <stdio.h>

static void oracle_check_start_is_decided(struct oracle *o, struct sim_partition *p,
                                          const struct node *n,
                                          const struct image_partition *ip)
{
    const struct partition *local = ip->local;
    struct replica *r = &p->replicas[sim_number(n->o.node_id)];
    const int64_t start = log_start(local->log);
    const bool decided = r->decides_start; /* the role may have ended in this turn */

    r->was_full = !image_has(ip->in_sync, ip->in_sync_count, n->o.node_id) &&
                  (r->was_full || store_admit(n->store) == STATUS_DISK_FULL);
    r->decides_start = local->role == ROLE_LEADER || r->was_full;
    if (start <= p->decided_start || start <= o->trimmed[p->topic][p->id.partition])
        return;
    if (!decided && !r->decides_start)
        oracle_violation(o, "S29",
                         "%s: follower %d starts at %" PRId64
                         ", but no leader has expired records after %" PRId64,
                         oracle_name(p), (int)n->o.node_id, start, p->decided_start);
    p->decided_start = start;
}

void oracle_check_replica_start(struct oracle *o, struct sim_partition *p,
                                const struct node *n, const struct partition *local)
{
    const int64_t start = log_start(local->log);
    const struct image_partition *ip =
        &image_topic_by_id(n->image, local->topic_id)->partitions[local->number];

    if (p->topic < 0)
        return;
    oracle_check_start_is_decided(o, p, n, ip);
    p->replicas[sim_number(n->o.node_id)].unverified_start = local->peer_start;
    if (local->role == ROLE_LEADER && start < ip->start && start < local->high_watermark)
        oracle_violation(o, "S30",
                         "%s: leader %d serves records from %" PRId64
                         ", but its metadata has a trim at %" PRId64,
                         oracle_name(p), (int)n->o.node_id, start, ip->start);
}

static bool oracle_deletion_may_be_unverifiable(const struct oracle *o)
{
    const struct swarm *s = o->swarm;

    return oracle_deletion_may_be_refused(o) || s->clock + s->leap + s->drift_ppm > 0;
}

bool oracle_starts_agree(const struct oracle *o, const struct sim_partition *p,
                         char why[static 200])
{
    for (size_t i = 0; p->topic >= 0 && i < p->in_sync_count; i++) {
        const struct replica *leader = &p->replicas[sim_number(p->leader)];
        const struct replica *r = &p->replicas[sim_number(p->in_sync[i])];
        const struct replica *lower = r->start < leader->start ? r : leader;
        const struct replica *higher = lower == r ? leader : r;

        if (r->start == leader->start)
            continue;
        if (lower->unverified_start < higher->start ||
            !oracle_deletion_may_be_unverifiable(o))
            return snprintf(
                       why, 200,
                       "L9 %s: broker %d starts at %" PRId64 ", its leader at %" PRId64,
                       oracle_name(p), (int)p->in_sync[i], r->start, leader->start) < 0;
        MARK("an unverified start remains after healing");
    }
    return true;
}
