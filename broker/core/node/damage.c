/* SPDX-License-Identifier: Apache-2.0
 *
 * Replicas whose logs are open, but lack records: their files were damaged
 * (storage/damage.h). What becomes of one depends on the others:
 *
 * - another replica is in sync: the damaged range is fetched from it and written in place
 *   (replication/repair_link.h). That replica may be damaged elsewhere, so nothing is
 *   given up for it while this makes progress. If it does not, the controller is told, as
 *   of logs that do not open, and lets the other lead. This log then follows nobody, so
 *   it stays out of the in-sync replicas; once it is out, it goes to the quarantine and
 * is copied anew.
 * - others exist, but none is in sync: one may come back with the records, so readers
 *   wait for a while.
 * - there is none, or none came: the records are gone. Readers pass the gap, and the
 *   operator is told which ones they were. */
#include "broker/core/node/inner.h"

#include "broker/core/quorum/quorum.h"
#include "broker/core/replication/repair_link.h"
#include "broker/core/settings/config.h"
#include "proto/base/mark.h"
#include "storage/machine.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PATIENCE_MS = 60000,
    REPAIR_PATIENCE_MS = 5000, /* without progress */
    REPAIR_RETRY_MS = 500,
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

    return p->damaged_ms > 0 && p->repair_until_ms == 0 && others_in_sync(n, ip) &&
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

bool node_is_superfluous(const struct node *n, const struct image_partition *ip)
{
    const struct partition *p = ip->local;

    return p->unneeded_ms > 0 && !is_counted_on(n, ip) &&
           (ip->leader_epoch > p->asked_epoch ||
            n->now.mono_ms - p->unneeded_ms >=
                config_number(n->o.config, CONFIG_REPLICA_LAG_MAX));
}

static bool is_lost(const struct node *n, const struct image_partition *ip)
{
    return ip->leader == n->o.node_id && !others_in_sync(n, ip) &&
           (ip->replica_count == 1 ||
            n->now.mono_ms - ip->local->damaged_ms >= PATIENCE_MS);
}

static void tell(struct node *n, struct topic *topic, int32_t number, int64_t from,
                 int64_t next)
{
    const struct image_partition *ip = &topic->partitions[number];
    bool lost = is_lost(n, ip);
    char place[PROBLEM_PLACE];

    node_name_partition(place, topic, number);
    if (lost)
        MARK("readers pass a gap");
    log_pass_gaps(ip->local->log, lost);
    problem_end(n, lost ? PROBLEM_LOG_DAMAGED : PROBLEM_RECORDS_MISSING, place);
    problem_begin(n, lost ? PROBLEM_RECORDS_MISSING : PROBLEM_LOG_DAMAGED, place,
                  "offsets %" PRId64 " to %" PRId64, from, next - 1);
}

static void forget(struct node *n, struct topic *topic, int32_t number)
{
    struct partition *p = topic->partitions[number].local;
    char place[PROBLEM_PLACE];

    node_name_partition(place, topic, number);
    p->damaged_ms = p->unneeded_ms = p->repair_until_ms = 0;
    log_pass_gaps(p->log, false);
    p->host->follows(p->host->ctx, p);
    inner(n)->damaged--;
    inner(n)->faults_changed = true;
    problem_end(n, PROBLEM_LOG_DAMAGED, place);
    problem_end(n, PROBLEM_RECORDS_MISSING, place);
}

/* The time for a repair runs only while there is a replica to ask. Attempts go on after
 * it, until the log is given up. */
static void damage_try_repair(struct node *n, const struct image_partition *ip)
{
    struct partition *p = ip->local;
    const bool was_following = p->repair_until_ms > 0;

    if (!others_in_sync(n, ip))
        p->repair_until_ms = was_following ? n->now.mono_ms + REPAIR_PATIENCE_MS : 0;
    else if (n->now.mono_ms >= p->repair_after_ms &&
             !repair_link_try(inner(n)->repair_link, p))
        p->repair_until_ms = 0;
    if (n->now.mono_ms >= p->repair_until_ms)
        p->repair_until_ms = 0;
    if (was_following && p->repair_until_ms == 0)
        p->host->follows(p->host->ctx, p);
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
        p->repair_until_ms = n->now.mono_ms + REPAIR_PATIENCE_MS;
        inner(n)->damaged++;
    }
    damage_try_repair(n, &topic->partitions[number]);
    if (p->repair_until_ms > 0 || is_counted_on(n, &topic->partitions[number]))
        p->unneeded_ms = 0;
    else if (p->unneeded_ms == 0)
        p->unneeded_ms = n->now.mono_ms;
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

/* Replicas that wait for their turn lose no time while another one makes progress. */
void node_on_repair_ended(struct node *n, struct partition *ended, bool has_progressed)
{
    struct topic *topic;

    ended->repair_after_ms = has_progressed ? 0 : n->now.mono_ms + REPAIR_RETRY_MS;
    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));)
        for (int32_t number = 0; number < topic->partition_count; number++) {
            struct partition *p = topic->partitions[number].local;

            if (p == NULL || p->damaged_ms == 0)
                continue;
            if (has_progressed && p->repair_until_ms > 0)
                p->repair_until_ms = n->now.mono_ms + REPAIR_PATIENCE_MS;
            node_see_damage(n, topic, number);
        }
}

/* A state machine has all that its log held: a snapshot takes the place of the part that
 * is damaged. */
void node_on_damaged(void *ctx, struct log *log, int64_t from, int64_t next)
{
    struct node *n = ctx;
    const struct partition *p = log_owner(log);
    struct topic *topic;

    if (log == inner(n)->metadata_log) {
        quorum_renew_log(n->quorum, next);
    } else if (p != NULL && p->machine != NULL) {
        machine_renew_log(p->machine, next);
    } else if (p != NULL) {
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
