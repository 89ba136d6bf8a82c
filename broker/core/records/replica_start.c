/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/replica_start.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/partition_invariant.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/mark.h"

enum { TRIM_RETRY_MS = 250 };

static void replica_start_move(struct partition *p, int64_t start,
                               enum deletion_reason reason)
{
    if (start > p->high_watermark)
        start = p->high_watermark;
    if (start <= log_start(p->log))
        return;
    CHECK_INVARIANT(partition_invariant, p);
    log_report_deletion(p->log, reason, log_start(p->log), start);
    log_trim(p->log, start);
}

void replica_start_apply_trim(struct partition *p)
{
    replica_start_move(p, p->start_due, DELETION_TRIM);
}

/* Records behind the log's present end, or of a later leader epoch than the trim, are
 * new, whatever their offsets. */
void replica_start_schedule_trim(struct partition *p,
                                 const struct image_partition *record, int64_t limit)
{
    int64_t end;
    int32_t epoch;

    if (p == NULL || p->log == NULL || p->machine != NULL ||
        (PLANT(81) && p->reset_epoch > record->start_epoch))
        return;
    log_end_for_epoch(p->log, record->start_epoch, &epoch, &end);
    if (PLANT(35))
        end = log_end(p->log);
    end = end < limit ? end : limit;
    end = end > p->start_due ? end : p->start_due;
    p->start_due = end < record->start ? end : record->start;
    replica_start_apply_trim(p);
}

void replica_start_note_peer(struct partition *p, int64_t start,
                             struct retention_limits limits)
{
    if (p->role == ROLE_LEADER && (start <= p->peer_start || PLANT(83)))
        return;
    p->peer_start = start < p->high_watermark ? start : p->high_watermark;
    p->peer_limits = limits;
    if (p->peer_start <= log_start(p->log))
        p->refused_start = 0;
}

/* A full replica outside the in-sync set cannot wait for a leader: there may be none, or
 * its segment may end in records that cannot be committed until this disk has room. */
static bool replica_decides_expiry(const struct node *n, const struct partition *p)
{
    const struct image_partition *ip;

    if (p->role == ROLE_LEADER || store_admit(n->store) != STATUS_DISK_FULL)
        return p->role == ROLE_LEADER || PLANT(80);
    ip = &image_topic_by_id(n->image, p->topic_id)->partitions[p->number];
    return !image_has(ip->in_sync, ip->in_sync_count, n->o.node_id);
}

void replica_start_advance(const struct node *n, struct partition *p)
{
    enum trim_verdict verdict;

    if (p->log == NULL || p->machine != NULL)
        return;
    /* A follower's retention still frees what it cannot verify within a segment. */
    log_limit_expiry(p->log, replica_decides_expiry(n, p) ? INT64_MAX : p->peer_start);
    if (p->peer_start <= log_start(p->log) || n->now.mono_ms < p->verify_retry_ms)
        return;
    verdict = log_verify_trim(p->log, p->peer_start, p->peer_limits);
    if (verdict == TRIM_ALLOWED || PLANT(60)) {
        replica_start_move(p, p->peer_start, DELETION_LEADER_START);
        return;
    }
    MARK("a replica keeps what another has deleted");
    p->verify_retry_ms = n->now.mono_ms + TRIM_RETRY_MS;
    if (verdict == TRIM_REFUSED) /* if it leads next, only its own retention counts */
        p->peer_limits = (struct retention_limits){-1, -1};
    if (p->refused_start <= log_start(p->log))
        p->refused_ms = n->now.mono_ms;
    /* A log that is behind may be too short for retention.bytes. */
    p->refused_start = verdict == TRIM_REFUSED && log_end(p->log) >= p->told_watermark
                           ? p->peer_start
                           : 0;
}
