/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/operation/lobby.h"

#include "broker/core/group/coordinator.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/store/log/log.h"
#include "broker/core/group/classic/requests.h"
#include "broker/core/group/consumer/requests.h"
#include "broker/core/group/consumer/subscription.h"
#include "broker/core/group/offsets/requests.h"
#include "broker/core/group/coordinator_inner.h"
#include "broker/core/group/migration.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(SNAPSHOT_BYTES, 8 * 1024 * 1024, 256);

/* ---- topics ----------------------------------------------------------------------- */

/* No member may be given partitions of a removed topic, so those targets are void. */
static void group_topic_changed(struct group *g, const char *topic, bool removed)
{
    const struct member *m;
    bool is_concerned = false;

    for (size_t i = 0; !is_concerned && (removed || !g->has_topic_change) &&
                       (m = map_next(&g->members, &i)) != NULL;)
        is_concerned = member_subscribes(m, topic);
    g->has_topic_change |= is_concerned && g->has_targets;
    g->stale |= is_concerned || (removed && g->members.count > 0);
    g->has_targets &= !removed || !g->stale;
}

void coordinator_topic_names_changed(struct coordinator *c, bool is_new_image)
{
    c->topics_version++;
    c->image_version += is_new_image;
}

/* The removal rides in the log behind every commit that was accepted while the topic was
 * there; later ones do not find the topic any more. */
void coordinator_topic_changed(struct coordinator *c, const struct topic *topic,
                               bool removed, struct instant now)
{
    struct records records;
    struct group *g;

    coordinator_wake(c, now);
    if (c->replica.stopped || !c->replica.ready)
        return; /* it looks at all topics when it begins to serve */
    for (size_t i = 0; (g = map_next(&c->groups.by_name, &i)) != NULL;)
        group_topic_changed(g, topic->name, removed);
    if (!removed || (c->groups.by_name.count == 0 && c->replica.lines.count == 0))
        return;
    records_init(&records);
    records_remove_topic(&records, topic->id);
    operation_propose_only(c, &records);
}

/* ---- opening and closing ---------------------------------------------------------- */

/* The gauges count the groups of this broker's replicas. The leader of partition 0 adds
 * what the other partitions have reported, so that one broker has the cluster's total. */
static void show_metrics(struct coordinator *c)
{
    const struct topic *topic = image_topic_by_id(c->o.image, groups_topic_id);
    const int32_t count = topic != NULL ? topic->partition_count : 0;
    struct group_usage now = {.groups = c->groups.by_name.count,
                              .members = c->groups.member_count};

    for (int32_t i = 0; i < count && i < INTERNAL_PARTITIONS; i++) {
        const struct image_partition *p = &topic->partitions[i];

        if (image_has(p->replicas, p->replica_count, c->o.node_id))
            continue;
        if (i == c->replica.partition) {
            now = (struct group_usage){0};
        } else if (c->replica.ready) {
            now.groups += c->usage.reported[i].groups;
            now.members += c->usage.reported[i].members;
        }
    }
    metric_add(c->o.metrics, METRIC_GROUPS, now.groups - c->shown.groups);
    metric_add(c->o.metrics, METRIC_GROUP_MEMBERS, now.members - c->shown.members);
    c->shown = now;
}

static void coordinator_charge_memory(struct coordinator *c)
{
    const struct groups *gs = &c->groups;

    memory_charge(c->o.memory, MEMORY_GROUPS, &c->charged[MEMORY_GROUPS],
                  gs->stored_bytes + gs->transactions.bytes);
    memory_charge(c->o.memory, MEMORY_MEMBERS, &c->charged[MEMORY_MEMBERS],
                  gs->member_bytes + gs->classic_bytes);
    memory_charge(c->o.memory, MEMORY_MQTT, &c->charged[MEMORY_MQTT],
                  gs->mqtt.session_bytes + gs->mqtt.retained_bytes);
}

static void on_reset(void *ctx)
{
    struct coordinator *c = ctx;

    groups_release(&c->groups);
    groups_init(&c->groups);
    coordinator_charge_memory(c);
}

static enum status on_apply(void *ctx, int64_t offset, struct bytes record)
{
    struct coordinator *c = ctx;
    const size_t groups = c->groups.by_name.count, members = c->groups.member_count;
    enum status st = groups_apply(&c->groups, record);

    (void)offset;
    coordinator_charge_memory(c);
    if (c->groups.by_name.count != groups || c->groups.member_count != members)
        show_metrics(c);
    return st;
}

static void on_snapshot(void *ctx, void (*emit)(void *to, struct bytes record), void *to)
{
    struct coordinator *c = ctx;

    if (c->o.image->level >= LEVEL_OF_CONFLICTS)
        groups_note_epochs(&c->groups, log_epochs(machine_log(c->replica.machine)),
                           machine_applied(c->replica.machine));
    groups_snapshot(&c->groups, emit, to);
}

static void *coordinator_trial_new(void *ctx, bool is_own)
{
    const struct coordinator *c = ctx;

    return groups_trial_new(is_own ? &c->groups : NULL);
}

static enum status coordinator_trial_apply(void *trial, struct bytes record)
{
    return groups_trial_apply(trial, record);
}

static enum status coordinator_trial_check(const void *trial)
{
    return groups_trial_check(trial);
}

static void coordinator_trial_free(void *trial)
{
    groups_trial_free(trial);
}

static void coordinator_on_failed(void *ctx, enum status status, const char *why)
{
    const struct coordinator *c = ctx;

    c->o.fatal(c->o.ctx, status, why);
}

static void coordinator_on_report(void *ctx, enum machine_severity severity,
                                  const char *event, const char *text)
{
    const struct coordinator *c = ctx;

    c->o.on_log(c->o.ctx, (int)severity, event, text);
}

/* Topics that groups know and the metadata does not: these went just before a crash. */
struct lost_topics {
    const struct image *image;
    struct topic_partition *items;
    size_t count, capacity;
};

static void note_lost(struct lost_topics *l, struct uuid topic)
{
    if (image_topic_by_id(l->image, topic) != NULL ||
        (l->count > 0 && uuid_equal(l->items[l->count - 1].topic, topic)))
        return;
    if (l->count == l->capacity) {
        l->capacity = l->capacity > 0 ? l->capacity * 2 : 16;
        l->items = must_realloc(l->items, l->capacity * sizeof *l->items);
    }
    l->items[l->count++] = (struct topic_partition){topic, 0};
}

static void note_share(struct lost_topics *l, const struct share *s)
{
    for (size_t i = 0; i < s->count; i++)
        note_lost(l, s->items[i].topic);
}

static void note_group(struct lost_topics *l, const struct group *g)
{
    const struct committed *o;
    const struct member *m;

    for (size_t i = 0; (o = map_next(&g->offsets, &i)) != NULL;)
        note_lost(l, o->at.topic);
    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        note_share(l, &m->assigned);
        note_share(l, &m->revoking);
    }
}

static void forget_lost_topics(struct coordinator *c)
{
    struct lost_topics lost = {.image = c->o.image};
    struct records records;
    const struct group *g;
    struct share once;

    for (size_t i = 0; (g = map_next(&c->groups.by_name, &i)) != NULL;)
        note_group(&lost, g);
    once = share_of(lost.items, lost.count);
    free(lost.items);
    records_init(&records);
    for (size_t i = 0; i < once.count; i++)
        records_remove_topic(&records, once.items[i].topic);
    share_release(&once);
    if (records.count > 0)
        operation_propose_only(c, &records);
    else
        records_release(&records);
}

/* Everybody has its full time again: a new leader must not take its own coming for
 * everybody's silence. Topics may have changed while nobody looked. */
static void start_sessions(struct coordinator *c)
{
    struct group *g;
    struct member *m;

    for (size_t i = 0; (g = map_next(&c->groups.by_name, &i)) != NULL;) {
        g->stale = true;
        g->has_targets = g->has_topic_change = g->has_new_reason = false;
        for (size_t j = 0; (m = map_next(&g->members, &j)) != NULL;) {
            m->away = m->is_away; /* else it may have come back to another leader */
            m->must_rejoin = m->has_reported = false;
            m->matched_version = 0;
            m->sequence = 0;
            member_heard(c, m);
            member_watch_release(c, m, true);
        }
    }
}

static const struct machine_verbs verbs = {
    .apply = on_apply,
    .reset = on_reset,
    .snapshot = on_snapshot,
    .trial_new = coordinator_trial_new,
    .trial_apply = coordinator_trial_apply,
    .trial_check = coordinator_trial_check,
    .trial_free = coordinator_trial_free,
    .failed = coordinator_on_failed,
    .report = coordinator_on_report,
};

static const struct replica_verbs coordinator_leadership = {
    .lead = coordinator_lead, .loaded = coordinator_ready, .resign = coordinator_resign};

enum status coordinator_open(struct coordinator **out,
                             const struct coordinator_options *o, struct instant now,
                             char why[static 256])
{
    struct coordinator *c = must_zalloc(sizeof *c);
    enum status st;

    c->o = *o;
    c->replica = (struct coordinator_replica){.owner = c,
                                              .transactions = &c->transactions,
                                              .mqtt = &c->mqtt,
                                              .memory = o->memory,
                                              .verbs = &coordinator_leadership,
                                              .topic = &internal_groups,
                                              .partition = o->partition,
                                              .snapshot_bytes = SNAPSHOT_BYTES,
                                              .appended = o->appended,
                                              .ctx = o->ctx,
                                              .now = now};
    c->transactions = (struct transaction_coordinator){.node = o->node,
                                                       .replica = &c->replica,
                                                       .table = &c->groups.transactions,
                                                       .random = &c->random};
    c->mqtt = (struct mqtt_coordinator){.node = o->node,
                                        .replica = &c->replica,
                                        .table = &c->groups.mqtt,
                                        .random = &c->random,
                                        .wake = coordinator_wake,
                                        .is_clock_trusted = idle_clock_is_trusted};
    c->seeded_epoch = -1;
    c->topics_version = 1;
    c->visit_lobby = lobby_visit;
    c->next_sweep_ms = now.mono_ms + GROUP_SWEEP_MS;
    groups_init(&c->groups);
    map_init(&c->lobbies);
    heap_init(&c->alarms);
    st = replica_open(&c->replica, o->store, o->disk, &verbs, why);
    if (st)
        goto fail;
    show_metrics(c);
    *out = c;
    return STATUS_OK;

fail:
    on_reset(c);
    show_metrics(c); /* a part of the snapshot may have been counted */
    groups_release(&c->groups);
    free(c);
    return st;
}

void coordinator_close(struct coordinator *c)
{
    c->replica.ready = false;
    mqtt_coordinator_stop(&c->mqtt);
    subscriptions_sweep(c);
    lobbies_release(c);
    replica_close(&c->replica);
    on_reset(c);
    free(c);
}

void coordinator_stop(struct coordinator *c)
{
    c->replica.stopped = true;
    unrest_end(c);
    lobbies_end(c, STATUS_SHUTTING_DOWN);
    operations_end(&c->replica, STATUS_SHUTTING_DOWN);
    mqtt_coordinator_stop(&c->mqtt);
}

/* ---- leading ---------------------------------------------------------------------- */

void coordinator_lead(struct coordinator *c, int32_t leader_epoch, struct instant now)
{
    CHECK(leader_epoch > c->replica.leader_epoch);
    coordinator_resign(c, now);
    c->replica.leader_epoch = leader_epoch;
    /* Who starts from the same seed again must not name new members like those that it
     * has. */
    if (leader_epoch != c->seeded_epoch)
        c->random = prng_split(&c->o.random, (uint64_t)leader_epoch);
    c->seeded_epoch = leader_epoch;
}

void coordinator_ready(struct coordinator *c, struct instant now)
{
    CHECK(c->replica.leader_epoch >= 0);
    c->replica.now = now;
    if (c->replica.ready || c->replica.stopped)
        return;
    if (!migration_is_complete(c)) {
        migration_advance(c);
        return;
    }
    c->replica.ready = true;
    c->usage.source_epoch = 0;
    start_sessions(c);
    lobbies_begin(c);
    idle_begin(c);
    forget_lost_topics(c);
    transaction_coordinator_start(&c->transactions);
    mqtt_coordinator_start(&c->mqtt);
}

void coordinator_resign(struct coordinator *c, struct instant now)
{
    c->replica.now = now;
    if (c->replica.leader_epoch < 0)
        return;
    c->replica.leader_epoch = -1;
    c->replica.ready = false;
    migration_end(c);
    subscriptions_sweep(c);
    unrest_end(c);
    lobbies_end(c, STATUS_NOT_COORDINATOR);
    operations_end(&c->replica, STATUS_NOT_COORDINATOR);
    mqtt_coordinator_stop(&c->mqtt);
}

int32_t coordinator_epoch(const struct coordinator *c)
{
    return c->replica.leader_epoch;
}

bool coordinator_is_ready(const struct coordinator *c)
{
    return c->replica.ready;
}

bool coordinator_must_migrate(const struct coordinator *c)
{
    return c->replica.ready && !migration_is_complete(c);
}

/* ---- events ----------------------------------------------------------------------- */

void coordinator_append_marker(struct coordinator *c, struct marker marker,
                               struct instant now)
{
    Leat__Group__ResolveOffsets resolve = LEAT__GROUP__RESOLVE_OFFSETS__INIT;
    struct records records;

    CHECK(c->replica.ready);
    coordinator_wake(c, now);
    resolve.producer_id = marker.producer_id;
    resolve.producer_epoch = marker.producer_epoch;
    resolve.commit = marker.is_commit;
    records_init(&records);
    records_resolve_offsets(&records, &resolve);
    operation_propose_only(c, &records);
}

const struct groups *coordinator_groups(const struct coordinator *c)
{
    return &c->groups;
}

struct coordinator_replica *coordinator_replica(struct coordinator *c)
{
    return &c->replica;
}

struct machine *coordinator_machine(const struct coordinator *c)
{
    return c->replica.machine;
}

const struct epochs *coordinator_snapshot_epochs(const struct coordinator *c)
{
    return &c->groups.epochs;
}

void coordinator_clock(struct coordinator *c, struct instant now)
{
    coordinator_wake(c, now);
}

/* ---- time ------------------------------------------------------------------------- */

static void expire(struct coordinator *c, struct heap *heap, struct heap_node *node,
                   const struct member *m, operation_step *start)
{
    heap_remove(heap, node);
    operation_begin(c, m->group->name, NULL, true, m->id, start);
}

static void expire_members(struct coordinator *c)
{
    struct heap_node *node;

    while ((node = heap_first(&c->groups.sessions)) &&
           node->at_ms <= c->replica.now.mono_ms)
        expire(c, &c->groups.sessions, node, container_of(node, struct member, session),
               operation_expire_session);
    while ((node = heap_first(&c->groups.releases)) &&
           node->at_ms <= c->replica.now.mono_ms)
        expire(c, &c->groups.releases, node, container_of(node, struct member, release),
               operation_expire_release);
}

static void look_into_lobbies(struct coordinator *c)
{
    struct heap_node *node;

    while ((node = heap_first(&c->alarms)) && node->at_ms <= c->replica.now.mono_ms) {
        heap_remove(&c->alarms, node);
        lobby_call(c, container_of(node, struct lobby, alarm));
    }
}

void coordinator_turn(struct coordinator *c, struct instant now)
{
    if (c->replica.ready && !c->replica.stopped)
        usage_turn(c, now.mono_ms);
}

void coordinator_housekeep(struct coordinator *c)
{
    show_metrics(c);
    if (c->replica.ready && !c->replica.stopped)
        unrest_sweep(c);
}

void coordinator_tick(struct coordinator *c, struct instant now)
{
    coordinator_wake(c, now);
    if (c->replica.stopped)
        return;
    if (c->replica.ready) {
        expire_members(c);
        look_into_lobbies(c);
        subscriptions_scan(c);
        transaction_coordinator_tick(&c->transactions);
    }
    if (c->migration.retry_ms <= now.mono_ms)
        c->migration.retry_ms = 0; /* the end of the turn goes on */
    if (now.mono_ms < c->next_sweep_ms)
        return;
    c->next_sweep_ms = now.mono_ms + GROUP_SWEEP_MS;
    if (c->replica.ready) {
        idle_sweep(c);
        wanted_sweep(c);
        if (c->groups.transactions.finished.count > 0 && idle_clock_is_trusted(c))
            transaction_coordinator_expire(&c->transactions);
        subscriptions_sweep(c);
        unrest_sweep(c);
    }
    machine_tick(c->replica.machine, now);
}

int64_t coordinator_deadline(const struct coordinator *c)
{
    const struct heap_node *session = heap_first(&c->groups.sessions);
    const struct heap_node *release = heap_first(&c->groups.releases);
    const struct heap_node *alarm = heap_first(&c->alarms);
    int64_t at_ms = c->next_sweep_ms;

    if (c->replica.stopped)
        return INT64_MAX;
    if (!c->replica.ready)
        return c->migration.retry_ms > 0 && c->migration.retry_ms < at_ms
                   ? c->migration.retry_ms
                   : at_ms;
    if (c->scanning > 0)
        return c->replica.now.mono_ms;
    if (session != NULL && session->at_ms < at_ms)
        at_ms = session->at_ms;
    if (release != NULL && release->at_ms < at_ms)
        at_ms = release->at_ms;
    if (alarm != NULL && alarm->at_ms < at_ms)
        at_ms = alarm->at_ms;
    if (transaction_coordinator_deadline(&c->transactions) < at_ms)
        at_ms = transaction_coordinator_deadline(&c->transactions);
    return at_ms;
}

/* ---- looking in ------------------------------------------------------------------- */

void coordinator_stats(const struct coordinator *c, struct coordinator_stats *out)
{
    *out = (struct coordinator_stats){.groups = c->groups.by_name.count,
                                      .members = c->groups.member_count,
                                      .offsets = c->groups.offset_count,
                                      .rebalances = c->rebalances};
}
