/* SPDX-License-Identifier: Apache-2.0
 *
 * What the controller does without being asked: the brokers' own topics, moves away from
 * brokers that are being drained, moves that are complete, leaders that should go home. A
 * few partitions at a time: the next look follows when these are committed. */
#include "broker/core/cluster/controller_inner.h"

#include "broker/core/coordinator/creation.h"
#include "broker/core/metadata/drain.h"
#include "broker/core/metadata/min_in_sync.h"
#include "broker/core/metadata/placement.h"
#include "broker/core/settings/levels.h"
#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdlib.h>

THRESHOLD(AT_A_TIME, 16, 1);       /* partitions in one change */
THRESHOLD(MOVES_AT_A_TIME, 32, 1); /* a drain starts no move while so many run */
/* The same as AT_A_TIME for changes that copy no records. */
THRESHOLD(RECORDS_AT_A_TIME, 512, 1);

enum { BALANCE_PAUSE_MS = 100 }; /* between two changes of one round of balancing */

/* Records that depend on nothing but the image. */
struct upkeep {
    struct task task;
    unsigned left; /* how many partitions may still be touched */
};

static void release(struct task *t)
{
    free(container_of(t, struct upkeep, task));
}

static bool start(struct controller *c,
                  enum status (*decide)(struct task *t, struct change *change))
{
    struct upkeep *u = must_zalloc(sizeof *u);

    u->left = AT_A_TIME;
    u->task.decide = decide;
    u->task.release = release;
    task_start_own(c, &u->task);
    return true;
}

/* ---- the groups' topic ---------------------------------------------------------------
 */

int32_t controller_internal_replication(const struct controller *c)
{
    int64_t wanted = config_number(c->o.config, CONFIG_INTERNAL_REPLICATION);
    int64_t active = (int64_t)placement_free(c->o.image);

    return (int32_t)(wanted < active ? wanted : active);
}

static struct creation groups_creation(const struct controller *c)
{
    return (struct creation){
        &internal_groups, c->o.image,
        (int32_t)config_number(c->o.config, CONFIG_INTERNAL_REPLICATION),
        controller_internal_replication(c)};
}

static enum status decide_groups(struct task *t, struct change *change)
{
    const struct creation creation = groups_creation(t->controller);

    if (creation_is_due(&creation))
        creation_add_partitions(&creation, t->controller->now.wall_ms, change);
    return STATUS_OK;
}

static bool groups_should_grow(const struct creation *creation)
{
    for (int32_t n = 0; n < INTERNAL_PARTITIONS; n++)
        if (creation_growth_is_due(creation, n))
            return true;
    return false;
}

static enum status decide_growth(struct task *t, struct change *change)
{
    const struct controller *c = t->controller;
    const struct creation creation = groups_creation(c);
    struct topic *topic = image_topic_by_id(c->o.image, groups_topic_id);
    int32_t preferred[INTERNAL_PARTITIONS], target[PARTITION_REPLICAS_MAX];
    struct tally given = {0};

    CHECK(topic->partition_count <= INTERNAL_PARTITIONS);
    for (int32_t n = 0; n < topic->partition_count; n++)
        preferred[n] = topic->partitions[n].replicas[0];
    for (int32_t n = 0; n < topic->partition_count; n++) {
        const struct elect_rules rules =
            controller_elect_rules(c, topic, &topic->partitions[n]);
        struct draft d;
        size_t count;

        if (!creation_growth_is_due(&creation, n))
            continue;
        count = creation_grown_replicas(&creation, n, &given, preferred, target);
        draft_init(&d, &topic->partitions[n]);
        CHECK(draft_move(&d, target, count, &rules));
        controller_put(change, topic, n, &d);
        tally_put(&given, topic,
                  &(struct image_partition){.replicas = d.p.adding,
                                            .replica_count = d.p.adding_count});
    }
    tally_release(&given);
    return STATUS_OK;
}

static enum status decide_groups_minimum(struct task *t, struct change *change)
{
    const struct controller *c = t->controller;
    const struct creation creation = groups_creation(c);
    struct min_in_sync to;

    if (creation_minimum_is_due(&creation, &to))
        min_in_sync_change(change, image_topic_by_id(c->o.image, groups_topic_id), to);
    return STATUS_OK;
}

/* ---- the cluster-wide min.insync.replicas --------------------------------------------
 */

int32_t controller_configured_minimum(const struct controller *c)
{
    return (int32_t)topic_value(NULL, &c->o.config->topic_defaults,
                                TOPIC_KEY_MIN_INSYNC_REPLICAS);
}

static struct min_in_sync controller_default_minimum(const struct controller *c)
{
    return min_in_sync_default(min_in_sync_of_cluster(c->o.image),
                               controller_configured_minimum(c));
}

/* A broker's own configuration may be a mistake, and comes into force at a failover. So
 * it stops no writes, and waits until the replicas are in sync. */
static bool minimum_may_change(const struct controller *c, const struct topic *topic,
                               struct min_in_sync to)
{
    if (to.origin != MIN_IN_SYNC_FROM_BROKER ||
        min_in_sync_of_topic(topic).origin != MIN_IN_SYNC_FROM_BROKER)
        return true;
    return c->o.image->level >= LEVEL_OF_BROKER_MINIMUM &&
           min_in_sync_is_met(topic, to.value);
}

/* New topics get the setting when they are created, so all topics are looked at only
 * after it has changed. */
static bool cluster_minimum_is_due(struct controller *c)
{
    const struct min_in_sync to = controller_default_minimum(c);
    const struct topic *topic;
    bool is_followed = true;

    if (to.value == c->min_in_sync_followed.value &&
        to.origin == c->min_in_sync_followed.origin)
        return false;
    c->min_in_sync_followed.value = -1;
    for (size_t i = 0; (topic = map_next(&c->o.image->by_name, &i));) {
        if (!min_in_sync_is_outdated(topic, to))
            continue;
        if (minimum_may_change(c, topic, to))
            return true;
        is_followed = false;
    }
    if (is_followed)
        c->min_in_sync_followed = to;
    return false;
}

static enum status decide_cluster_minimum(struct task *t, struct change *change)
{
    const struct controller *c = t->controller;
    const struct min_in_sync to = controller_default_minimum(c);
    const struct topic *topic;
    size_t records = 0;

    for (size_t i = 0;
         records < RECORDS_AT_A_TIME && (topic = map_next(&c->o.image->by_name, &i));)
        if (min_in_sync_is_outdated(topic, to) && minimum_may_change(c, topic, to))
            records += min_in_sync_change(change, topic, to);
    return STATUS_OK;
}

/* ---- draining ------------------------------------------------------------------------
 */

static bool is_draining(const struct controller *c, int32_t id)
{
    const struct image_broker *b = image_broker(c->o.image, id);

    return b != NULL && b->draining;
}

static bool is_moving(const struct image_partition *p)
{
    return p->adding_count > 0 || p->removing_count > 0;
}

static size_t drain_count_copying(const struct image *image)
{
    const struct topic *topic;
    size_t count = 0;

    for (size_t i = 0; (topic = map_next(&image->by_name, &i));)
        for (int32_t n = 0; n < topic->partition_count; n++)
            count += drain_is_copying(image, &topic->partitions[n]);
    return count;
}

/* Drafts the partition's next step; false if it has none. A move under way is corrected
 * also when no new one `may_start`. */
static bool drain_draft(const struct controller *c, const struct topic *topic,
                        const struct image_partition *p, bool may_start,
                        const struct tally *given, struct draft *d)
{
    int32_t target[PARTITION_REPLICAS_MAX];
    struct elect_rules rules;
    size_t count;

    if (!may_start && !is_moving(p))
        return false;
    count = drain_target(c->o.image, given, topic, p, target);
    if (count == 0)
        return false;
    rules = controller_elect_rules(c, topic, p);
    draft_init(d, p);
    CHECK(draft_move_fits(d, target, count));
    CHECK(draft_move(d, target, count, &rules)); /* it drops no replica that is in sync */
    return true;
}

static enum status decide_drain(struct task *t, struct change *change)
{
    const struct controller *c = t->controller;
    const bool may_start = drain_count_copying(c->o.image) < MOVES_AT_A_TIME;
    unsigned left = AT_A_TIME;
    struct tally given = {0};
    struct topic *topic;

    for (size_t i = 0; left > 0 && (topic = map_next(&c->o.image->by_name, &i));)
        for (int32_t n = 0; left > 0 && n < topic->partition_count; n++) {
            struct draft d;

            if (!drain_draft(c, topic, &topic->partitions[n], may_start, &given, &d))
                continue;
            left -= controller_put(change, topic, n, &d);
            tally_put(&given, topic,
                      &(struct image_partition){.replicas = d.p.adding,
                                                .replica_count = d.p.adding_count});
        }
    tally_release(&given);
    return STATUS_OK;
}

/* Somebody drains who still has replicas. */
static bool anybody_drains(const struct image *image)
{
    for (size_t i = 0; i < image->broker_count; i++)
        if (image->brokers[i].draining &&
            tally_load(&image->tally, image->brokers[i].node_id).replicas > 0)
            return true;
    return false;
}

static bool drain_is_due(const struct controller *c)
{
    const struct topic *topic = image_topic_by_id(c->o.image, groups_topic_id);
    struct draft d;
    bool may_start;

    if (!anybody_drains(c->o.image)) {
        for (int32_t n = 0; topic != NULL && n < topic->partition_count; n++)
            if (drain_draft(c, topic, &topic->partitions[n], false, NULL, &d))
                return true;
        return false;
    }
    may_start = drain_count_copying(c->o.image) < MOVES_AT_A_TIME;
    for (size_t i = 0; (topic = map_next(&c->o.image->by_name, &i));)
        for (int32_t n = 0; n < topic->partition_count; n++)
            if (drain_draft(c, topic, &topic->partitions[n], may_start, NULL, &d))
                return true;
    return false;
}

/* ---- moves that are complete, leaders on brokers that should not lead ----------------
 */

static void settle(const struct controller *c, struct change *change, struct topic *topic,
                   int32_t number, void *ctx)
{
    const struct image_partition *p = &topic->partitions[number];
    struct elect_rules rules;
    struct upkeep *u = ctx;
    struct draft d;

    if (!is_moving(p) || u->left == 0)
        return;
    rules = controller_elect_rules(c, topic, p);
    draft_init(&d, p);
    if (draft_settle(&d, &rules)) {
        draft_elect(&d, &rules);
        u->left -= controller_put(change, topic, number, &d);
    }
}

static enum status decide_settlement(struct task *t, struct change *change)
{
    controller_each(t->controller, change, settle, container_of(t, struct upkeep, task));
    return STATUS_OK;
}

static bool settlement_is_due(const struct controller *c)
{
    struct topic *topic;

    for (size_t i = 0;
         c->o.image->tally.moving > 0 && (topic = map_next(&c->o.image->by_name, &i));)
        for (int32_t n = 0; n < topic->partition_count; n++) {
            const struct image_partition *p = &topic->partitions[n];
            struct elect_rules rules;
            struct draft d;

            if (!is_moving(p))
                continue;
            rules = controller_elect_rules(c, topic, p);
            draft_init(&d, p);
            if (draft_settle(&d, &rules))
                return true;
        }
    return false;
}

bool controller_upkeep(struct controller *c)
{
    const struct creation creation = groups_creation(c);
    struct min_in_sync minimum;

    if (creation_is_due(&creation))
        return start(c, decide_groups);
    if (creation_minimum_is_due(&creation, &minimum))
        return start(c, decide_groups_minimum);
    if (cluster_minimum_is_due(c))
        return start(c, decide_cluster_minimum);
    if (groups_should_grow(&creation))
        return start(c, decide_growth);
    if (settlement_is_due(c))
        return start(c, decide_settlement);
    if (drain_is_due(c))
        return start(c, decide_drain);
    return false;
}

/* ---- leaders go home -----------------------------------------------------------------
 */

static void prefer(const struct controller *c, struct change *change, struct topic *topic,
                   int32_t number, void *ctx)
{
    const struct image_partition *p = &topic->partitions[number];
    struct elect_rules rules;
    struct upkeep *u = ctx;
    struct draft d;

    if (u->left == 0 || p->leader < 0 || p->leader == p->replicas[0] ||
        is_draining(c, p->replicas[0]) || !controller_may_return_leadership(c, p))
        return;
    rules = controller_elect_rules(c, topic, p);
    draft_init(&d, p);
    if (draft_prefer(&d, &rules))
        u->left -= controller_put(change, topic, number, &d);
}

static enum status decide_balance(struct task *t, struct change *change)
{
    struct upkeep *u = container_of(t, struct upkeep, task);
    struct controller *c = t->controller;

    u->left = RECORDS_AT_A_TIME;
    controller_each(c, change, prefer, u);
    if (u->left == 0) /* the round goes on until all leaders are back */
        c->balance_ms = c->now.mono_ms + BALANCE_PAUSE_MS;
    return STATUS_OK;
}

bool controller_balance(struct controller *c)
{
    return start(c, decide_balance);
}
