/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/node/groups_damage.h"

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/node/inner.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "storage/machine/snapshot.h"
#include "storage/store/deletion/quarantine.h"

#include <stdio.h>
#include <stdlib.h>

/* The operator creates this file in the data directory to accept the loss. */
#define DISCARD_FILE "discard-groups-%d"

enum { STEP_EVERY_MS = 1000 };

/* A crash between two steps leaves an older state or a damaged one. */
enum groups_damage_step {
    DAMAGE_KEPT = 1,
    DAMAGE_REMOVE_SNAPSHOTS,
    DAMAGE_REMOVE_LOG,
};

struct groups_damage {
    struct node *node;
    int32_t partition;
    enum groups_damage_step step;
    bool is_busy;     /* `consent` or `sweep` is under way */
    bool is_reported; /* a file from before that was not meant for this damage */
    struct timer timer;
    struct disk_op consent;
    struct snapshot_sweep sweep;
    char name[INTERNAL_MACHINE_NAME];
    char consent_path[sizeof DISCARD_FILE "-2147483648"];
};

static struct log_id groups_damage_log_id(const struct groups_damage *d)
{
    return node_log_id(&groups_topic_id, d->partition);
}

static void groups_damage_discard(struct groups_damage *d, const char *reason)
{
    CHECK(d->step == DAMAGE_KEPT);
    d->step = DAMAGE_REMOVE_SNAPSHOTS;
    node_log(d->node, LOG_LEVEL_WARN, "replica_copied_anew",
             "the damaged log and snapshots of " GROUPS_TOPIC "/%d are quarantined: %s",
             (int)d->partition, reason);
}

static void groups_damage_on_consent(struct disk_op *op)
{
    struct groups_damage *d = container_of(op, struct groups_damage, consent);

    d->is_busy = false;
    if (!op->status && d->is_reported)
        groups_damage_discard(d, "the operator has accepted the loss");
    d->is_reported |= !op->status || op->status == STATUS_NOT_FOUND;
}

/* Removing the file is the test for it, so that it counts only once. */
static void groups_damage_take_consent(struct groups_damage *d)
{
    d->is_busy = true;
    d->consent = (struct disk_op){
        .kind = DISK_REMOVE, .path = d->consent_path, .done = groups_damage_on_consent};
    disk_submit(d->node->o.disk, &d->consent);
}

static void groups_damage_decide(struct groups_damage *d,
                                 const struct image_partition *ip)
{
    if (node_may_copy_anew(d->node, ip))
        groups_damage_discard(d, "the partition is re-replicated from its leader");
    else if (ip->leader < 0)
        groups_damage_take_consent(d);
}

/* ---- snapshots ---- */

static void groups_damage_on_quarantined(void *sweep, enum status status)
{
    snapshot_sweep_resume(sweep);
}

static void groups_damage_on_snapshot(struct snapshot_sweep *s, const char *path)
{
    const struct groups_damage *d = container_of(s, struct groups_damage, sweep);

    quarantine_file(d->node->store, path, groups_damage_log_id(d), DELETION_DAMAGED,
                    groups_damage_on_quarantined, s);
}

static void groups_damage_on_removed(struct snapshot_sweep *s,
                                     const struct snapshot_file *file, const char *path)
{
    node_log(container_of(s, struct groups_damage, sweep)->node, LOG_LEVEL_WARN,
             "snapshot_removed", "removed %s: it belongs to a damaged replica", path);
}

static void groups_damage_on_swept(struct snapshot_sweep *s, enum status status)
{
    struct groups_damage *d = container_of(s, struct groups_damage, sweep);

    d->is_busy = false;
    if (!status)
        d->step = DAMAGE_REMOVE_LOG;
}

static void groups_damage_remove_snapshots(struct groups_damage *d)
{
    d->is_busy = true;
    d->sweep = (struct snapshot_sweep){.name = d->name,
                                       .before = INT64_MAX,
                                       .offer = groups_damage_on_snapshot,
                                       .removed = groups_damage_on_removed,
                                       .done = groups_damage_on_swept};
    snapshot_sweep(&d->sweep, d->node->o.disk);
}

/* ---- the log ---- */

/* The store has it open if the damage was found while it was read. False: try again. */
static bool groups_damage_remove_log(const struct groups_damage *d)
{
    struct store *store = d->node->store;
    struct log_config config = log_config_default;
    struct log *log;

    config.retention_ms = -1;
    if (store_log_open(store, groups_damage_log_id(d), &config, true, &log)) {
        quarantine_unopened_log(store, groups_damage_log_id(d), DELETION_DAMAGED);
        return true;
    }
    if (!quarantine_log(log, DELETION_DAMAGED))
        return false;
    store_log_delete(store, log);
    return true;
}

/* The coordinator is open: a replica with its log replaces the one without. `topic` is
 * NULL if the partition is not assigned here. */
static void groups_damage_end(struct groups_damage *d, struct topic *topic)
{
    struct node *n = d->node;
    const int32_t number = d->partition;

    MARK("a damaged partition of __groups opens empty");
    inner(n)->groups_damage[number] = NULL;
    free(d);
    if (topic == NULL)
        return;
    struct partition *p = topic->partitions[number].local;

    CHECK(p->log == NULL);
    topic->partitions[number].local = NULL;
    partition_free(p, STATUS_NOT_LEADER);
    node_forget_fault(n, topic, number);
    node_follow_partition(n, topic, number);
}

/* ---- life ---- */

static void groups_damage_on_timer(struct node *n, struct timer *t)
{
    struct groups_damage *d = container_of(t, struct groups_damage, timer);
    struct topic *topic = image_topic_by_id(n->image, groups_topic_id);
    const bool is_assigned = node_partition(n, groups_topic_id, d->partition) != NULL;
    char place[PROBLEM_PLACE], why[256];

    if (n->stopping)
        return;
    snprintf(place, sizeof place, GROUPS_TOPIC "/%d", (int)d->partition);
    if (is_assigned)
        problem_begin(n, PROBLEM_GROUPS_DAMAGED, place, NULL);
    else
        problem_end(n, PROBLEM_GROUPS_DAMAGED, place);
    timer_set(n, t, n->now.mono_ms + STEP_EVERY_MS);
    if (d->is_busy)
        return;
    switch (d->step) {
    case DAMAGE_KEPT:
        if (!d->is_reported)
            groups_damage_take_consent(d);
        else if (is_assigned && node_is_known(n))
            groups_damage_decide(d, &topic->partitions[d->partition]);
        break;
    case DAMAGE_REMOVE_SNAPSHOTS: groups_damage_remove_snapshots(d); break;
    case DAMAGE_REMOVE_LOG:
        if (!groups_damage_remove_log(d) || node_open_coordinator(n, d->partition, why))
            break;
        timer_stop(n, t);
        problem_end(n, PROBLEM_GROUPS_DAMAGED, place);
        groups_damage_end(d, is_assigned ? topic : NULL);
        break;
    }
}

void groups_damage_begin(struct node *n, int32_t partition, const char *why)
{
    struct groups_damage *d = must_zalloc(sizeof *d);

    CHECK(n->coordinators[partition] == NULL);
    d->node = n;
    d->partition = partition;
    d->step = DAMAGE_KEPT;
    d->timer.fire = groups_damage_on_timer;
    internal_machine_name(&internal_groups, partition, d->name);
    snprintf(d->consent_path, sizeof d->consent_path, DISCARD_FILE, (int)partition);
    inner(n)->groups_damage[partition] = d;
    timer_set(n, &d->timer, n->now.mono_ms);
    node_log(n, LOG_LEVEL_ERROR, "replica_damaged", GROUPS_TOPIC "/%d: %s",
             (int)partition, why);
}

void groups_damage_release(struct node *n)
{
    for (size_t i = 0; i < NODE_COORDINATORS; i++) {
        struct groups_damage *d = inner(n)->groups_damage[i];

        if (d == NULL)
            continue;
        while (d->is_busy)
            disk_poll(n->o.disk, true);
        timer_stop(n, &d->timer);
        inner(n)->groups_damage[i] = NULL;
        free(d);
    }
}
