/* SPDX-License-Identifier: Apache-2.0
 *
 * What a fetch may be given: a consumer what is committed, a replica everything, both
 * only if what they have already is the beginning of what is here. */
#include "broker/core/records/fetch.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/leader.h"
#include "broker/core/shard/lease.h"
#include "broker/core/records/replica_start.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/rpc/optional_id.h"
#include "storage/segment/epochs.h"
#include "storage/machine/machine.h"

#include <string.h>

/* Is the record before `offset` ours, of that epoch (KIP-320)? If not, say up to where
 * logs of that epoch agree. */
static void check_history(struct fetch_part *part, const struct log *log)
{
    int32_t epoch;
    int64_t end;

    if (part->offset == log_start(log))
        return; /* there is nothing before it to compare */
    log_end_for_epoch(log, part->last_epoch, &epoch, &end);
    if (epoch == part->last_epoch && end >= part->offset)
        return;
    part->diverges = true;
    part->diverging_epoch = epoch;
    part->diverging_end = end;
}

/* ---- replicas ------------------------------------------------------------------------
 */

/* A snapshot replaces a replica's whole state, so the replica is told if that state has
 * records which this log never had. Epochs that are no longer listed are not compared. */
static bool fetch_diverges_from_snapshot(struct fetch_part *part,
                                         const struct partition *p)
{
    const struct epochs *older = p->snapshot_epochs;

    if (p->machine == NULL || part->last_epoch < 0)
        return false;
    log_end_for_epoch(p->log, part->last_epoch, &part->diverging_epoch,
                      &part->diverging_end);
    if (part->diverging_epoch < 0)
        epochs_end(older, part->last_epoch, part->log_start, &part->diverging_epoch,
                   &part->diverging_end);
    if (part->diverging_epoch < 0 && older->count > 0 && older->list[0].offset == 0) {
        part->diverging_epoch = part->last_epoch; /* older than our very first record */
        part->diverging_end = 0;
    }
    return part->diverging_epoch >= 0 && (part->diverging_epoch != part->last_epoch ||
                                          part->diverging_end < part->offset);
}

/* A copy begins at our first record, or with our newest snapshot. Who began many at once
 * could not take all of their producers in one answer, and asks again. */
static void out_of_range(struct fetch_group *g, struct fetch_part *part,
                         const struct partition *p)
{
    part->status = STATUS_OFFSET_OUT_OF_RANGE;
    part->sparse_end = log_sparse_end(p->log);
    part->diverges = fetch_diverges_from_snapshot(part, p);
    if (p->machine != NULL)
        part->snapshot_offset = machine_snapshot_offset(p->machine);
    else if (g->found < g->budget)
        log_read_producers(p->log, part->log_start, &part->read);
    g->found += part->read.bytes;
}

static void take_note(struct node *n, const struct fetch *f, struct fetch_part *part,
                      struct partition *p)
{
    const struct leader_fetch what = {.node_id = f->node_id,
                                      .broker_epoch = f->broker_epoch,
                                      .offset = part->offset,
                                      .durable = part->durable,
                                      .our_end = log_end(p->log),
                                      .horizon = part->own_horizon};

    if (part->counted)
        return;
    part->counted = true;
    if (!leader_on_fetch(p->leader, &what, n->now)) {
        part->status = STATUS_NOT_LEADER; /* it is none of our replicas */
        return;
    }
    partition_evidence(p);
    replica_start_note_peer(p, part->own_start, (struct retention_limits){-1, -1});
}

/* All its records are older than our first one. If that is the first of all, they are to
 * be cut; if not, what it has before ours was never compared with anything. */
static void nothing_in_common(struct fetch_group *g, struct fetch_part *part,
                              const struct partition *p)
{
    MARK("replica has nothing in common with its leader");
    if (part->log_start == 0) {
        part->diverging_epoch = part->last_epoch;
        part->diverging_end = 0;
    } else {
        out_of_range(g, part, p);
    }
}

/* What the replica has trimmed, or has below our start, is known to be our history. */
static bool fetch_replica_has_followed(const struct node *n, const struct fetch *f,
                                       const struct fetch_part *part,
                                       const struct partition *p)
{
    const struct image_partition *ip =
        &image_topic_by_id(n->image, p->topic_id)->partitions[p->number];
    const bool has_one_history =
        ip->unclean_epoch == 0 ||
        (ip->start_epoch >= ip->unclean_epoch && part->offset <= ip->start);

    return leader_has_in_sync(p->leader, f->node_id) ||
           (leader_matches_record(p->leader, ip) &&
            image_has(ip->eligible, ip->eligible_count, f->node_id) && has_one_history) ||
           leader_replica_end(p->leader, f->node_id) >= part->offset;
}

/* A replica without records goes on where it is, if that is our start or if it has
 * followed us up to there. Otherwise it may have trimmed another history, and would lack
 * our records before its offset. A machine has a state besides, which ours could
 * contradict. */
static bool is_empty(const struct node *n, const struct fetch *f,
                     const struct fetch_part *part, const struct partition *p)
{
    return part->last_epoch < 0 && p->machine == NULL &&
           !(PLANT(79) && part->offset != part->log_start) &&
           part->offset <= log_end(p->log) &&
           (part->offset == part->log_start || fetch_replica_has_followed(n, f, part, p));
}

/* The replica's log ends at our start. Its records would only be trimmed, but if they are
 * not ours, its producer table would take their retries for duplicates. */
static bool fetch_may_diverge_before_start(const struct node *n, const struct fetch *f,
                                           struct fetch_part *part,
                                           const struct partition *p)
{
    const struct topic *topic = image_topic_by_id(n->image, p->topic_id);
    int32_t epoch;
    int64_t end;

    if (p->machine != NULL)
        return fetch_diverges_from_snapshot(part, p);
    /* An empty log has trimmed committed records only. */
    if (part->last_epoch < 0)
        return part->doubts_producers &&
               topic->partitions[p->number].unclean_epoch != 0 &&
               !fetch_replica_has_followed(n, f, part, p);
    log_end_for_epoch(p->log, part->last_epoch, &epoch, &end);
    return epoch != part->last_epoch && !fetch_replica_has_followed(n, f, part, p);
}

/* It has to copy the log again, unless it is eligible. While our metadata is too old to
 * say that, it asks again. */
static void fetch_distrust_replica(const struct node *n, struct fetch_group *g,
                                   struct fetch_part *part, const struct partition *p)
{
    const struct topic *topic = image_topic_by_id(n->image, p->topic_id);

    if (p->machine != NULL ||
        leader_matches_record(p->leader, &topic->partitions[p->number]))
        out_of_range(g, part, p);
    else
        part->status = STATUS_UNKNOWN_LEADER_EPOCH;
}

static void look_for_replica(struct node *n, struct fetch_group *g,
                             struct fetch_part *part, struct partition *p)
{
    part->status = partition_ready(p);
    if (!part->status && !PLANT(6))
        part->status = partition_check_epoch(p, part->leader_epoch);
    if (part->status)
        return;
    if (PLANT(7))
        part->high_watermark = p->high_watermark;
    if (part->offset < part->log_start) {
        out_of_range(g, part, p);
        return;
    }
    if ((part->offset == part->log_start && part->offset > 0 &&
         fetch_may_diverge_before_start(n, g->fetch, part, p)) ||
        (part->last_epoch < 0 && part->offset > part->log_start &&
         !is_empty(n, g->fetch, part, p))) {
        fetch_distrust_replica(n, g, part, p);
        return;
    }
    if (PLANT(33))
        part->status = part->offset > log_end(p->log) ? STATUS_NOT_LEADER : STATUS_OK;
    else if (!is_empty(n, g->fetch, part, p) &&
             (!PLANT(6) || part->offset > log_end(p->log)))
        check_history(part, p->log);
    if (part->diverges && part->diverging_epoch < 0)
        nothing_in_common(g, part, p);
    if (part->status || part->diverges)
        return;
    CHECK(part->offset <= log_end(p->log)); /* else it would diverge */
    if (part->got_bad_batch)
        log_suspect(p->log, part->offset);
    part->got_bad_batch = false;
    take_note(n, g->fetch, part, p);
    part->high_watermark = p->high_watermark;
    part->upto = log_end(p->log);
    part->sparse_end = log_sparse_end(p->log);
    part->horizon = log_horizon(p->log);
    part->expired_by = log_expired_by(p->log);
}

/* ---- consumers -----------------------------------------------------------------------
 */

/* A follower serves those who came to it on purpose, as long as it is in sync. */
static enum status may_serve(const struct node *n, const struct fetch *f,
                             const struct partition *p)
{
    const struct topic *topic;
    const struct image_partition *ip;

    if (p->log != NULL && fetch_is_for_repair(f))
        return STATUS_OK;
    if (p->log == NULL || p->role != ROLE_FOLLOWER || f->rack == NULL ||
        f->rack[0] == '\0')
        return partition_ready(p);
    topic = image_topic_by_id(n->image, p->topic_id);
    ip = &topic->partitions[p->number];
    return image_has(ip->in_sync, ip->in_sync_count, n->o.node_id) ? STATUS_OK
                                                                   : STATUS_NOT_LEADER;
}

/* An in-sync replica in the consumer's rack that has what is asked for, if we are not in
 * that rack (KIP-392). */
static int32_t nearer(const struct node *n, const struct fetch *f,
                      const struct fetch_part *part, const struct partition *p)
{
    const struct image_partition *ip;

    if (f->rack == NULL || f->rack[0] == '\0' || p->role != ROLE_LEADER ||
        !strcmp(f->rack, n->o.rack))
        return 0;
    ip = &image_topic_by_id(n->image, p->topic_id)->partitions[p->number];
    for (size_t i = 0; i < ip->in_sync_count; i++) {
        const struct image_broker *b = image_broker(n->image, ip->in_sync[i]);

        if (b != NULL && b->state == BROKER_ACTIVE && !strcmp(b->rack, f->rack) &&
            leader_replica_end(p->leader, b->node_id) >= part->offset)
            return optional_id_encode(b->node_id);
    }
    return 0;
}

/* The offset must lie in the log; between watermark and end it only has to wait. */
static void look_for_consumer(struct node *n, const struct fetch *f,
                              struct fetch_part *part, struct partition *p)
{
    part->status = may_serve(n, f, p);
    if (!part->status && part->leader_epoch != 0)
        part->status = partition_check_epoch(p, part->leader_epoch);
    if (part->status)
        return;
    /* A damaged replica knows by its own epochs which batches it had. */
    part->high_watermark = part->upto =
        fetch_is_for_repair(f) ? log_durable(p->log) : p->high_watermark;
    part->unstable = p->high_watermark - partition_stable_end(p);
    if (f->read_committed)
        part->upto -= part->unstable;
    /* A new leader may have that offset, and the consumer would reset its position. */
    part->is_beyond =
        (part->offset > log_end(p->log) || part->last_epoch > p->leader_epoch) &&
        !fetch_is_for_repair(f);
    if (part->is_beyond && !lease_may_answer(n)) {
        part->status = STATUS_NOT_LEADER;
        return;
    }
    if (part->offset < part->log_start || part->offset > log_end(p->log)) {
        /* A new leader, or a follower, may not know yet how much is committed. */
        part->status = part->offset > part->log_start && p->role == ROLE_FOLLOWER
                           ? STATUS_OFFSET_NOT_AVAILABLE
                           : STATUS_OFFSET_OUT_OF_RANGE;
        if (part->status == STATUS_OFFSET_OUT_OF_RANGE && part->last_epoch > 0 &&
            part->offset > log_end(p->log)) {
            check_history(part, p->log);
            part->status = part->diverges ? STATUS_OK : part->status;
        }
        return;
    }
    if (part->last_epoch > 0)
        check_history(part, p->log);
    else if (f->wants_previous_epoch && part->offset <= part->upto)
        part->previous_epoch = partition_epoch_before(p, part->offset);
    if (part->diverges)
        return;
    /* With too few in sync a new leader's watermark does not catch up, and consumers
     * would take it for the partition's end. */
    if (part->offset >= part->upto && p->in_sync_count < p->min_in_sync &&
        !fetch_is_for_repair(f))
        part->status = partition_settled(p);
    /* Without the lease a new leader may have more, and the consumer would take this
     * watermark for the end. The fetch waits for the lease. A broker that redirects its
     * clients serves the committed records, and refuses only a fetch at their end. */
    if (!lease_may_answer_for(n, p->topic_id, p->number) && !fetch_is_for_repair(f) &&
        (part->offset >= part->upto || !lease_must_redirect(n)))
        part->status = STATUS_NOT_LEADER;
    part->is_unsettled = part->status == STATUS_OFFSET_NOT_AVAILABLE ||
                         (part->status == STATUS_NOT_LEADER && !lease_must_redirect(n));
    part->preferred_replica = nearer(n, f, part, p);
}

void fetch_look(struct node *n, struct fetch_group *g, struct fetch_part *part,
                struct partition *p)
{
    part->diverges = part->is_beyond = part->is_unsettled = false;
    part->preferred_replica = part->previous_epoch = 0;
    if (p == NULL) {
        part->status = node_absent(n, part->topic_id, part->partition);
        return;
    }
    if (p->log != NULL) {
        part->log_start = log_start(p->log);
        part->buried_end = log_buried_end(p->log);
        part->clean_end = log_clean_end(p->log);
    }
    if (g->fetch->replica)
        look_for_replica(n, g, part, p);
    else
        look_for_consumer(n, g->fetch, part, p);
}
