/* SPDX-License-Identifier: Apache-2.0
 *
 * The coordinators of this shard, one for each partition of __groups that it owns. All
 * are opened at the start, whether or not the metadata has such a partition here. One
 * that is damaged is NULL: groups_damage.h. */
#include "broker/core/coordinator/leadership.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/mqtt/shard.h"
#include "broker/core/node/group_route.h"
#include "broker/core/node/groups_damage.h"
#include "broker/core/node/inner.h"
#include "broker/core/records/offsets.h"

#include <stdio.h>

_Static_assert((int)NODE_COORDINATORS == (int)INTERNAL_PARTITIONS,
               "one for each partition");

struct coordinator *node_next_coordinator(const struct node *n, size_t *at)
{
    while (*at < INTERNAL_PARTITIONS)
        if (n->coordinators[(*at)++] != NULL)
            return n->coordinators[*at - 1];
    return NULL;
}

struct coordinator *node_coordinator_of(const struct node *n, struct uuid topic_id,
                                        int32_t partition)
{
    return uuid_equal(topic_id, groups_topic_id) && partition >= 0 &&
                   partition < INTERNAL_PARTITIONS
               ? n->coordinators[partition]
               : NULL;
}

/* ---- what a coordinator asks of its node ---- */

static void groups_on_query(void *ctx, struct offset_query *q)
{
    offset_query_start(ctx, q);
}

static void groups_on_call(void *ctx, struct peer_call *call)
{
    node_call(ctx, call);
}

static struct instant groups_on_time_question(void *ctx)
{
    return node_stamp_time(ctx);
}

static bool groups_on_clock_question(void *ctx)
{
    return node_clock_is_suspect(ctx);
}

static void groups_on_appended(void *ctx, int32_t partition)
{
    struct node *n = ctx;

    leadership_appended(n, coordinator_replica(n->coordinators[partition]));
}

static void groups_on_unstable(void *ctx, const char *group, unsigned departures)
{
    char place[PROBLEM_PLACE];

    snprintf(place, sizeof place, "group %s", group);
    if (departures == 0)
        problem_end(ctx, PROBLEM_GROUP_UNSTABLE, place);
    else
        problem_begin(ctx, PROBLEM_GROUP_UNSTABLE, place, "%u in a row", departures);
}

static void groups_on_fatal(void *ctx, enum status status, const char *why)
{
    struct node *n = ctx;

    n->failed = true;
    n->o.on_failed(n->o.ctx, status, why);
}

static void groups_on_log(void *ctx, int level, const char *event, const char *text)
{
    node_log(ctx, (enum log_level)level, event, "%s", text);
}

/* ---- life ---- */

enum status node_open_coordinator(struct node *n, int32_t partition, char why[static 256])
{
    struct prng random = prng_split(&n->random, 1);
    const struct coordinator_options o = {
        .node = n,
        .image = n->image,
        .config = n->o.config,
        .metrics = n->o.metrics,
        .memory = n->o.memory,
        .store = n->store,
        .disk = n->o.disk,
        .node_id = n->o.node_id,
        .query = groups_on_query,
        .call = groups_on_call,
        .now = groups_on_time_question,
        .is_clock_suspect = groups_on_clock_question,
        .appended = groups_on_appended,
        .unstable = groups_on_unstable,
        .fatal = groups_on_fatal,
        .on_log = groups_on_log,
        .ctx = n,
        .partition = partition,
        .random = prng_split(&random, (uint64_t)partition),
    };

    return coordinator_open(&n->coordinators[partition], &o, n->now, why);
}

enum status node_open_groups(struct node *n, char why[static 256])
{
    enum status st = STATUS_OK;

    for (int32_t partition = 0; partition < INTERNAL_PARTITIONS && !st; partition++) {
        if (node_shard_of(&groups_topic_id, partition, n->o.shards) != n->o.shard)
            continue;
        st = node_open_coordinator(n, partition, why);
        if (st == STATUS_CORRUPT) {
            groups_damage_begin(n, partition, why);
            st = STATUS_OK;
        }
    }
    if (st)
        node_close_groups(n);
    return st;
}

void node_stop_groups(struct node *n)
{
    struct coordinator *c;

    for (size_t i = 0; (c = node_next_coordinator(n, &i)) != NULL;)
        coordinator_stop(c);
}

void node_close_groups(struct node *n)
{
    struct coordinator *c;

    groups_damage_release(n);
    for (size_t i = 0; (c = node_next_coordinator(n, &i)) != NULL;) {
        coordinator_close(c);
        n->coordinators[i - 1] = NULL;
    }
}

/* ---- leadership ---- */

void node_follow_groups_partition(struct node *n, int32_t partition)
{
    struct coordinator *first = n->coordinators[0];
    struct coordinator *c = node_coordinator_of(n, groups_topic_id, partition);

    if (first != NULL && coordinator_must_migrate(first)) {
        leadership_suspend(n, coordinator_replica(first));
        leadership_follow(n, coordinator_replica(first));
    }
    if (c != NULL)
        leadership_follow(n, coordinator_replica(c));
    group_forwards_abandon(n, partition);
}

void node_follow_groups(struct node *n)
{
    struct coordinator *c;

    for (size_t i = 0; (c = node_next_coordinator(n, &i)) != NULL;)
        leadership_follow(n, coordinator_replica(c));
}

void node_suspend_groups(struct node *n)
{
    struct coordinator *c;

    for (size_t i = 0; (c = node_next_coordinator(n, &i)) != NULL;)
        leadership_suspend(n, coordinator_replica(c));
}

/* ---- turns and time ---- */

void node_groups_topic_changed(struct node *n, const struct topic *topic, bool removed)
{
    struct coordinator *c;

    for (size_t i = 0; (c = node_next_coordinator(n, &i)) != NULL;)
        coordinator_topic_changed(c, topic, removed, node_stamp_time(n));
    mqtt_topics_changed(n);
}

void node_groups_topic_names_changed(struct node *n, bool is_new_image)
{
    struct coordinator *c;

    for (size_t i = 0; (c = node_next_coordinator(n, &i)) != NULL;)
        coordinator_topic_names_changed(c, is_new_image);
}

/* After a recovery from metadata older than the migration. The next migration would take
 * such a log for its own result, and discard the groups' newer commits. */
static bool node_has_groups_of_lost_migration(const struct node *n)
{
    const struct coordinator *c;

    if (internal_partition_count(&internal_groups, n->image) > 1 || !node_is_known(n))
        return false;
    for (size_t i = 1; (c = node_next_coordinator(n, &i)) != NULL;)
        if (log_end(machine_log(coordinator_machine(c))) > 0)
            return true;
    return false;
}

void node_groups_turn(struct node *n)
{
    const struct instant now = node_stamp_time(n);
    struct coordinator *c;

    if (!n->failed && node_has_groups_of_lost_migration(n)) {
        groups_on_fatal(n, STATUS_CORRUPT,
                        "this broker has groups of 16 partitions, but the cluster was "
                        "recovered from older metadata; run `leat cluster recover "
                        "--join` here without --keep-groups");
        return;
    }
    for (size_t i = 0; (c = node_next_coordinator(n, &i)) != NULL;) {
        leadership_turn(n, coordinator_replica(c));
        coordinator_turn(c, now);
    }
}

void node_groups_tick(struct node *n)
{
    struct coordinator *c;

    for (size_t i = 0; (c = node_next_coordinator(n, &i)) != NULL;)
        if (coordinator_deadline(c) <= n->now.mono_ms)
            coordinator_tick(c, node_stamp_time(n));
}

int64_t node_groups_deadline(const struct node *n)
{
    int64_t first_ms = INT64_MAX;
    const struct coordinator *c;

    for (size_t i = 0; (c = node_next_coordinator(n, &i)) != NULL;) {
        const int64_t at_ms = coordinator_deadline(c);

        if (at_ms < first_ms)
            first_ms = at_ms;
    }
    return first_ms;
}
