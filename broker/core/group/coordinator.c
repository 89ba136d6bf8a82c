/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/operation/lobby.h"

#include "broker/core/group/coordinator.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/store/log.h"
#include "broker/core/group/classic/requests.h"
#include "broker/core/group/consumer/requests.h"
#include "broker/core/group/offsets/requests.h"
#include "broker/core/group/coordinator_inner.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(SNAPSHOT_BYTES, 8 * 1024 * 1024, 256);

/* ---- topics ----------------------------------------------------------------------- */

static void group_topic_changed(struct group *g, const char *topic)
{
    const struct member *m;

    for (size_t i = 0; !g->stale && (m = map_next(&g->members, &i)) != NULL;)
        g->stale = member_subscribes(m, topic);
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
        group_topic_changed(g, topic->name);
    if (!removed || (c->groups.by_name.count == 0 && c->replica.lines.count == 0))
        return;
    records_init(&records);
    records_remove_topic(&records, topic->id);
    operation_propose_only(c, &records);
}

/* ---- opening and closing ---------------------------------------------------------- */

static void show_metrics(const struct coordinator *c)
{
    metric_set(c->o.metrics, METRIC_GROUPS, c->groups.by_name.count);
    metric_set(c->o.metrics, METRIC_GROUP_MEMBERS, c->groups.member_count);
}

static void on_reset(void *ctx)
{
    struct coordinator *c = ctx;

    groups_release(&c->groups);
    groups_init(&c->groups);
}

static enum status on_apply(void *ctx, int64_t offset, struct bytes record)
{
    struct coordinator *c = ctx;
    enum status st = groups_apply(&c->groups, record);

    (void)offset;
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

    for (size_t i = 0; (g = map_next(&c->groups.by_name, &i)) != NULL; g->stale = true)
        for (size_t j = 0; (m = map_next(&g->members, &j)) != NULL;) {
            m->away = false; /* it may have come back to another leader */
            m->sequence = 0;
            member_heard(c, m);
            member_watch_release(c, m, true);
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
                                              .verbs = &coordinator_leadership,
                                              .topic = &internal_groups,
                                              .snapshot_bytes = SNAPSHOT_BYTES,
                                              .appended = o->appended,
                                              .ctx = o->ctx,
                                              .now = now};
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
    groups_release(&c->groups);
    free(c);
    return st;
}

void coordinator_close(struct coordinator *c)
{
    lobbies_release(c);
    replica_close(&c->replica);
    groups_release(&c->groups);
    free(c);
}

void coordinator_stop(struct coordinator *c)
{
    c->replica.stopped = true;
    unrest_end(c);
    lobbies_end(c, STATUS_SHUTTING_DOWN);
    operations_end(&c->replica, STATUS_SHUTTING_DOWN);
}

/* ---- leading ---------------------------------------------------------------------- */

void coordinator_lead(struct coordinator *c, int32_t leader_epoch, struct instant now)
{
    CHECK(leader_epoch > c->replica.leader_epoch);
    coordinator_resign(c, now);
    c->replica.leader_epoch = leader_epoch;
    /* Who starts from the same seed again must not name new members like those that it
     * has. */
    c->random = prng_split(&c->o.random, (uint64_t)leader_epoch);
}

void coordinator_ready(struct coordinator *c, struct instant now)
{
    CHECK(c->replica.leader_epoch >= 0);
    c->replica.now = now;
    if (c->replica.ready || c->replica.stopped)
        return;
    c->replica.ready = true;
    start_sessions(c);
    lobbies_begin(c);
    idle_begin(c);
    forget_lost_topics(c);
}

void coordinator_resign(struct coordinator *c, struct instant now)
{
    c->replica.now = now;
    if (c->replica.leader_epoch < 0)
        return;
    c->replica.leader_epoch = -1;
    c->replica.ready = false;
    unrest_end(c);
    lobbies_end(c, STATUS_NOT_COORDINATOR);
    operations_end(&c->replica, STATUS_NOT_COORDINATOR);
}

int32_t coordinator_epoch(const struct coordinator *c)
{
    return c->replica.leader_epoch;
}

bool coordinator_is_ready(const struct coordinator *c)
{
    return c->replica.ready;
}

/* ---- events ----------------------------------------------------------------------- */

void coordinator_request(struct coordinator *c, struct request *r, struct instant now)
{
    coordinator_wake(c, now);
    if (replica_status(&c->replica)) {
        request_refuse(r, replica_status(&c->replica), NULL);
        return;
    }
    switch (r->row->api) {
    case RPC_GROUP_JOIN: request_join(c, r); return;
    case RPC_GROUP_HEARTBEAT: request_heartbeat(c, r); return;
    case RPC_GROUP_LEAVE: request_leave(c, r); return;
    case RPC_OFFSET_COMMIT: request_commit(c, r); return;
    case RPC_OFFSET_FETCH: request_offsets(c, r); return;
    case RPC_GROUP_LIST: request_group_list(c, r); return;
    case RPC_GROUP_DESCRIBE: request_group_describe(c, r); return;
    case RPC_GROUP_STATS: request_group_stats(c, r); return;
    case RPC_GROUP_DELETE: request_group_delete(c, r); return;
    case RPC_GROUP_RESET: request_reset(c, r); return;
    case RPC_OFFSET_DELETE: request_offset_delete(c, r); return;
    case RPC_CLASSIC_JOIN: request_classic_join(c, r); return;
    case RPC_CLASSIC_SYNC: request_classic_sync(c, r); return;
    case RPC_CLASSIC_HEARTBEAT: request_classic_heartbeat(c, r); return;
    case RPC_CLASSIC_LEAVE: request_classic_leave(c, r); return;
    }
    request_refuse(r, STATUS_UNKNOWN_API, NULL);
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

void coordinator_tick(struct coordinator *c, struct instant now)
{
    coordinator_wake(c, now);
    if (c->replica.stopped)
        return;
    if (c->replica.ready) {
        expire_members(c);
        look_into_lobbies(c);
    }
    if (now.mono_ms < c->next_sweep_ms)
        return;
    c->next_sweep_ms = now.mono_ms + GROUP_SWEEP_MS;
    if (c->replica.ready) {
        idle_sweep(c);
        wanted_sweep(c);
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
        return at_ms;
    if (session != NULL && session->at_ms < at_ms)
        at_ms = session->at_ms;
    if (release != NULL && release->at_ms < at_ms)
        at_ms = release->at_ms;
    if (alarm != NULL && alarm->at_ms < at_ms)
        at_ms = alarm->at_ms;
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
