/* SPDX-License-Identifier: Apache-2.0
 *
 * Replicas whose logs are open, but lack records: their files were damaged
 * (storage/segment/damage.h). What becomes of one depends on the others:
 *
 * - another replica has the damaged range: it is fetched and written in place
 *   (replication/repair_link.h). This replica goes on leading or following.
 * - a replica in sync has it, but several attempts to write it in place fail. The
 * controller is told, as of logs that do not open, and lets the other lead. This log
 * follows nobody any more, so it stays out of the in-sync replicas. It reads the leader's
 * log, which may be damaged elsewhere and is then repaired from this one. Then it goes to
 * the quarantine and is copied anew. While the leader lacks what this log has, it is
 * kept.
 * - no replica has it: nothing is given up. One may come back with the records, so
 * readers wait for a while; then they pass the gap, and the operator is told which
 * records they were. A range that the disk fails to read is never passed. */
#include "broker/core/node/inner.h"

#include "broker/core/quorum/quorum.h"
#include "broker/core/replication/repair_link.h"
#include "broker/core/settings/config.h"
#include "proto/base/mark.h"
#include "storage/machine/machine.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PATIENCE_MS = 60000,
    REPAIR_RETRY_MS = 500,
    REPAIR_RETRY_LATE_MS = 5000,      /* once readers wait no more */
    KEPT_WARNING_MS = 10 * 60 * 1000, /* for a leader that stays damaged */
};

static bool others_in_sync(const struct node *n, const struct image_partition *ip)
{
    return ip->in_sync_count >
           (size_t)image_has(ip->in_sync, ip->in_sync_count, n->o.node_id);
}

/* Not before those that are gone have been put out of sync: the last whole copy would be
 * given up for one that never comes back. */
bool node_tells_damage(const struct node *n, const struct image_partition *ip)
{
    const struct partition *p = ip->local;

    return p->damaged_ms > 0 && p->healing.needs_copy && others_in_sync(n, ip) &&
           n->now.mono_ms - p->damaged_ms >=
               config_number(n->o.config, CONFIG_BROKER_SESSION);
}

/* Leave first, delete second. A leader goes by what it was told under its epoch, and may
 * take in again who left. So there must be another epoch, or so much time that it would
 * have done it. */
static bool is_counted_on(const struct node *n, const struct image_partition *ip)
{
    const int32_t id = n->o.node_id;

    return ip->leader < 0 || ip->leader == id ||
           image_has(ip->in_sync, ip->in_sync_count, id) ||
           image_has(ip->eligible, ip->eligible_count, id);
}

static bool damage_leader_is_checked(const struct node *n,
                                     const struct image_partition *ip)
{
    const struct healing *h = &ip->local->healing;

    return h->checked_leader == ip->leader && h->checked_upto == INT64_MAX;
}

bool node_is_superfluous(const struct node *n, const struct image_partition *ip)
{
    const struct partition *p = ip->local;

    return p->unneeded_ms > 0 && !is_counted_on(n, ip) &&
           damage_leader_is_checked(n, ip) &&
           (ip->leader_epoch > p->asked_epoch ||
            n->now.mono_ms - p->unneeded_ms >=
                config_number(n->o.config, CONFIG_REPLICA_LAG_MAX));
}

/* Replicas in sync must have been asked after the wait: other repairs may have kept this
 * one from its turn. The wait begins again whenever one of them shows a damaged range. */
static bool damage_search_is_over(const struct partition *p)
{
    return p->healing.searched_ms - p->damaged_ms >= PATIENCE_MS &&
           p->healing.searched_ms - p->healing.elsewhere_ms >= PATIENCE_MS;
}

static bool is_lost(const struct node *n, const struct image_partition *ip)
{
    const struct partition *p = ip->local;

    if (ip->leader != n->o.node_id)
        return false;
    if (others_in_sync(n, ip))
        return !p->healing.needs_copy && damage_search_is_over(p);
    return ip->replica_count == 1 || n->now.mono_ms - p->damaged_ms >= PATIENCE_MS;
}

static void tell(struct node *n, struct topic *topic, int32_t number, int64_t from,
                 int64_t next)
{
    const struct image_partition *ip = &topic->partitions[number];
    bool lost = is_lost(n, ip);
    int64_t unreadable_from = -1, unreadable_next;
    char place[PROBLEM_PLACE];

    node_name_partition(place, topic, number);
    if (lost)
        MARK("readers pass a gap");
    log_pass_gaps(ip->local->log, lost);
    if (log_first_unreadable(ip->local->log, &unreadable_from, &unreadable_next))
        problem_begin(n, PROBLEM_RECORDS_UNREADABLE, place,
                      "offsets %" PRId64 " to %" PRId64, unreadable_from,
                      unreadable_next - 1);
    else
        problem_end(n, PROBLEM_RECORDS_UNREADABLE, place);
    if (!lost || unreadable_from == from)
        problem_end(n, PROBLEM_RECORDS_MISSING, place);
    if (lost || unreadable_from == from)
        problem_end(n, PROBLEM_LOG_DAMAGED, place);
    if (unreadable_from != from)
        problem_begin(n, lost ? PROBLEM_RECORDS_MISSING : PROBLEM_LOG_DAMAGED, place,
                      "offsets %" PRId64 " to %" PRId64, from, next - 1);
}

static void forget(struct node *n, struct topic *topic, int32_t number)
{
    struct partition *p = topic->partitions[number].local;
    char place[PROBLEM_PLACE];

    node_name_partition(place, topic, number);
    p->damaged_ms = p->unneeded_ms = 0;
    p->healing = (struct healing){0};
    log_pass_gaps(p->log, false);
    p->host->follows(p->host->ctx, p);
    inner(n)->damaged--;
    inner(n)->faults_changed = true;
    problem_end(n, PROBLEM_LOG_DAMAGED, place);
    problem_end(n, PROBLEM_RECORDS_MISSING, place);
    problem_end(n, PROBLEM_RECORDS_UNREADABLE, place);
}

static void damage_ask_others(struct node *n, const struct image_partition *ip)
{
    struct partition *p = ip->local;
    struct healing *h = &p->healing;

    if (p->unneeded_ms > 0 && (h->checked_ms == 0 || h->checked_leader != ip->leader)) {
        h->checked_leader = ip->leader;
        h->checked_upto = log_start(p->log);
        h->checked_ms = n->now.mono_ms;
    }
    if (n->now.mono_ms < h->retry_ms || ip->replica_count == 1)
        return;
    if (p->unneeded_ms > 0)
        repair_link_check_leader(inner(n)->repair_link, p);
    else
        repair_link_repair(inner(n)->repair_link, p);
}

static void damage_warn_if_kept(struct node *n, const struct topic *topic, int32_t number)
{
    const struct partition *p = topic->partitions[number].local;
    struct healing *h = &topic->partitions[number].local->healing;

    if (p->unneeded_ms == 0 || h->checked_upto == INT64_MAX ||
        n->now.mono_ms - h->checked_ms < KEPT_WARNING_MS)
        return;
    h->checked_ms = n->now.mono_ms;
    node_log(n, LOG_LEVEL_WARN, "replica_kept",
             "%.100s/%d is damaged and out of sync, but is not re-replicated: the leader "
             "cannot serve offset %" PRId64 ", and this log may be its last copy",
             topic->name, number, h->checked_upto);
}

void node_see_damage(struct node *n, struct topic *topic, int32_t number)
{
    struct partition *p = topic->partitions[number].local;
    int64_t from, next;
    bool damaged =
        p->log != NULL && p->machine == NULL && log_first_gap(p->log, &from, &next);

    if (!damaged) {
        if (p->damaged_ms > 0)
            forget(n, topic, number);
        return;
    }
    if (p->damaged_ms == 0) {
        p->damaged_ms = n->now.mono_ms > 0 ? n->now.mono_ms : 1;
        inner(n)->damaged++;
    }
    /* The replica that had the range has left, and may come back without it. */
    if (p->role == ROLE_LEADER && !others_in_sync(n, &topic->partitions[number])) {
        p->healing.needs_copy = false;
        p->healing.elsewhere_rounds = 0;
    }
    if (!p->healing.needs_copy || is_counted_on(n, &topic->partitions[number]))
        p->unneeded_ms = 0;
    else if (p->unneeded_ms == 0)
        p->unneeded_ms = n->now.mono_ms;
    damage_ask_others(n, &topic->partitions[number]);
    damage_warn_if_kept(n, topic, number);
    p->host->follows(p->host->ctx, p);
    inner(n)->faults_changed = true;
    tell(n, topic, number, from, next);
}

void node_forget_damage(struct node *n, struct topic *topic, int32_t number)
{
    if (topic->partitions[number].local->damaged_ms > 0)
        forget(n, topic, number);
}

void node_damage_tick(struct node *n)
{
    struct topic *topic;

    for (size_t i = 0;
         inner(n)->damaged > 0 && (topic = map_next(&n->image->by_name, &i));)
        for (int32_t number = 0; number < topic->partition_count; number++) {
            const struct partition *p = topic->partitions[number].local;

            if (p != NULL && p->damaged_ms > 0)
                node_follow_partition(n, topic, number);
        }
}

/* Offers the link to the damaged replicas behind `last`, or to the others. */
static void damage_offer_link(struct node *n, const struct partition *last, bool behind)
{
    bool is_behind = false;
    struct topic *topic;

    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));)
        for (int32_t number = 0; number < topic->partition_count; number++) {
            const struct partition *p = topic->partitions[number].local;

            if (p != NULL && p->damaged_ms > 0 && is_behind == behind)
                node_see_damage(n, topic, number);
            is_behind |= p == last;
        }
}

/* Readers go on waiting while a repair makes progress. The link goes round robin. */
void node_on_repair_ended(struct node *n, struct partition *ended, bool has_progressed)
{
    const bool is_late = damage_search_is_over(ended);

    if (!has_progressed)
        ended->healing.retry_ms =
            n->now.mono_ms + (is_late ? REPAIR_RETRY_LATE_MS : REPAIR_RETRY_MS);
    else if (ended->unneeded_ms > 0)
        ended->healing.checked_ms = n->now.mono_ms;
    else
        ended->damaged_ms = n->now.mono_ms;
    damage_offer_link(n, ended, true);
    damage_offer_link(n, ended, false);
}

/* A state machine has all that its log held: a snapshot takes the place of the part that
 * is damaged. */
void node_on_damaged(void *ctx, struct log *log, int64_t from, int64_t next)
{
    struct node *n = ctx;
    struct partition *p = log_owner(log);
    struct topic *topic;

    if (log == inner(n)->metadata_log) {
        quorum_renew_log(n->quorum, next);
    } else if (p != NULL && p->machine != NULL) {
        machine_renew_log(p->machine, next);
    } else if (p != NULL) {
        if (p->damaged_ms > 0) { /* others may have this range: readers wait again */
            p->damaged_ms = n->now.mono_ms;
            p->healing.retry_ms = 0;
            p->healing.elsewhere_rounds = 0;
        }
        topic = image_topic_by_id(n->image, p->topic_id);
        if (topic != NULL)
            node_see_damage(n, topic, p->number);
        return;
    }
    if (log == inner(n)->metadata_log || p != NULL)
        node_log(n, LOG_LEVEL_WARN, "state_log_damaged",
                 "the log of the %s is damaged from offset %" PRId64 " to %" PRId64
                 ": that part is replaced by a snapshot",
                 log == inner(n)->metadata_log ? "cluster's metadata" : "groups", from,
                 next - 1);
}
