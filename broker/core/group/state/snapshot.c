/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/decide.h"

#include "broker/core/group/state/group_inner.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "broker/core/group/state/pending.h"

#include <stdlib.h>

THRESHOLD(EPOCHS_KEPT, 1024, 2);
THRESHOLD(FLUSH_BYTES, 64 * 1024, 1);

static void emit_assignment(struct records *r, const struct member *m, int32_t epoch,
                            const struct share *assigned, const struct share *revoking)
{
    Leat__Group__Assignment has = LEAT__GROUP__ASSIGNMENT__INIT;

    has.group = m->group->name;
    has.member_id = m->id;
    has.epoch = epoch;
    has.previous_epoch = m->previous_epoch;
    if (assigned == &m->assigned) {
        has.epochs = m->owned_since.epochs;
        has.n_epochs = m->owned_since.partitions.count;
    }
    records_assignment(r, &has, assigned, revoking);
}

static void emit_wishes(struct records *r, const struct member *m, int32_t epoch)
{
    Leat__Group__Member is = LEAT__GROUP__MEMBER__INIT;

    is.group = m->group->name;
    is.member_id = m->id;
    is.client_id = m->client_id;
    is.host = m->host;
    is.topics = m->topics;
    is.n_topics = m->topic_count;
    is.session_timeout_ms = m->session_ms;
    is.rebalance_timeout_ms = m->rebalance_ms;
    is.epoch = epoch;
    is.instance_id = m->instance_id;
    is.kind = (Leat__Group__Member__Kind)m->kind;
    is.pattern = m->pattern;
    is.named = m->named.items;
    is.n_named = m->named.count;
    is.rack = m->rack;
    is.assignor = m->assignor;
    is.is_away = m->is_away;
    is.has_lost_topic = m->has_lost_topic;
    records_protocols(r, &is, &m->protocols);
    records_member(r, &is);
}

/* Two steps, as it was: what it had before its newest epoch, and what came with that. */
static void emit_member(struct records *r, const struct member *m)
{
    int32_t before = m->epoch > 1 ? m->epoch - 1 : m->epoch;
    struct share kept = share_without(&m->assigned, &m->gained);
    struct share had = share_either(&kept, &m->revoking);

    emit_wishes(r, m, before);
    if (kept.count > 0)
        emit_assignment(r, m, before, &(struct share){0}, &had);
    emit_assignment(r, m, m->epoch, &m->assigned, &m->revoking);
    share_release(&kept);
    share_release(&had);
}

static void emit_shares(struct records *r, const struct group *g)
{
    struct given *items = must_alloc((g->members.count + 1) * sizeof *items);
    const struct member *m;
    size_t count = 0;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;)
        items[count++] = (struct given){m->id, m->given};
    records_shares(r, g->name, g->generation.number, items, count);
    free(items);
}

static void emit_generation(struct records *r, const struct group *g)
{
    Leat__Group__Generation is = LEAT__GROUP__GENERATION__INIT;

    is.group = g->name;
    is.generation = g->generation.number;
    is.protocol_type = g->generation.type;
    is.protocol = g->generation.protocol;
    is.leader = g->generation.leader;
    records_generation(r, &is);
    if (g->generation.given)
        emit_shares(r, g);
}

void record_committed(struct records *r, const struct group *g, const struct committed *o)
{
    Leat__Group__Offset is = LEAT__GROUP__OFFSET__INIT;

    is.group = g->name;
    is.partition = o->at.partition;
    is.offset = o->offset;
    is.leader_epoch = o->leader_epoch;
    is.metadata = records_bytes(o->metadata);
    is.committer = o->committer;
    is.committed_ms = o->committed_ms;
    is.sequence = o->sequence;
    records_offset(r, &is, o->at.topic);
}

/* The records of a large group are passed on in parts, not kept until its last one. */
static void snapshot_flush(struct records *r, size_t bytes_min,
                           void (*emit)(void *to, struct bytes record), void *to)
{
    if (r->arena.used < bytes_min)
        return;
    for (size_t i = 0; i < r->count; i++)
        emit(to, r->items[i]);
    records_release(r);
    records_init(r);
}

void group_snapshot(const struct group *g, void (*emit)(void *to, struct bytes record),
                    void *to)
{
    Leat__Group__Group is = LEAT__GROUP__GROUP__INIT;
    const struct member *m;
    const struct committed *o;
    struct records r;

    is.name = g->name;
    is.epoch = g->epoch;
    is.assignor = g->assignor;
    is.active_ms = g->active_ms;
    records_init(&r);
    if (g->rebalance_reason != NULL)
        is.rebalance = records_rebalance(&r, g->rebalance_reason, g->rebalance_ms);
    records_group(&r, &is);
    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        if (m->protocols.count > 0)
            emit_wishes(&r, m, m->epoch);
        else
            emit_member(&r, m);
        snapshot_flush(&r, FLUSH_BYTES, emit, to);
    }
    if (group_is_classic(g))
        emit_generation(&r, g);
    if (g->is_consumer)
        records_convert(&r, g->name);
    for (size_t i = 0; (o = map_next(&g->offsets, &i)) != NULL;) {
        record_committed(&r, g, o);
        snapshot_flush(&r, FLUSH_BYTES, emit, to);
    }
    snapshot_flush(&r, 0, emit, to);
    pending_snapshot(g, emit, to);
}

void groups_note_epochs(struct groups *gs, const struct epochs *of_log, int64_t end)
{
    struct epochs *e = &gs->epochs;

    for (uint32_t i = 0; i < of_log->count && of_log->list[i].offset < end; i++)
        epochs_note(e, of_log->list[i].epoch, of_log->list[i].offset);
    if (e->count > EPOCHS_KEPT)
        epochs_trim(e, e->list[e->count - EPOCHS_KEPT].offset);
}

static void snapshot_emit_epoch(struct epoch_start start,
                                void (*emit)(void *to, struct bytes record), void *to)
{
    Leat__Group__LeaderEpoch epoch = LEAT__GROUP__LEADER_EPOCH__INIT;
    Leat__Group__Record r = LEAT__GROUP__RECORD__INIT;
    uint8_t packed[32]; /* three tags, a length and two varints */

    epoch.epoch = start.epoch;
    epoch.offset = start.offset;
    r.kind_case = LEAT__GROUP__RECORD__KIND_LEADER_EPOCH;
    r.leader_epoch = &epoch;
    emit(to, (struct bytes){packed, leat__group__record__pack(&r, packed)});
}

void groups_snapshot(const struct groups *gs, void (*emit)(void *to, struct bytes record),
                     void *to)
{
    const struct group *g;
    struct records served;

    for (size_t i = 0; (g = map_next(&gs->by_name, &i)) != NULL;)
        group_snapshot(g, emit, to);
    split_snapshot(gs, emit, to);
    transaction_table_snapshot(&gs->transactions, emit, to);
    mqtt_table_snapshot(&gs->mqtt, emit, to);
    records_init(&served);
    if (gs->served_ms != 0)
        records_served(&served, gs->served_ms);
    snapshot_flush(&served, 0, emit, to);
    for (uint32_t i = 0; i < gs->epochs.count; i++)
        snapshot_emit_epoch(gs->epochs.list[i], emit, to);
}

/* ---- verifying -------------------------------------------------------------------- */

struct groups_trial {
    struct groups scratch; /* the group whose records are being applied */
    bool has_source;
    size_t groups, members, offsets; /* of the source, less the groups that are done */
    size_t pending;                  /* likewise */
    size_t export_bytes, transactions, mqtt_sum;
};

struct groups_trial *groups_trial_new(const struct groups *source)
{
    struct groups_trial *t = must_zalloc(sizeof *t);

    groups_init(&t->scratch);
    if (source != NULL) {
        t->has_source = true;
        t->groups = source->by_name.count;
        t->members = source->member_count;
        t->offsets = source->offset_count;
        t->pending = source->pending_count;
        t->transactions = source->transactions.by_id.count;
        t->mqtt_sum = source->mqtt.sessions.count + source->mqtt.retained_bytes;
        t->export_bytes = split_export_bytes(&source->split);
    }
    return t;
}

enum status groups_trial_apply(struct groups_trial *t, struct bytes record)
{
    const enum status st = groups_apply(&t->scratch, record);

    if (t->scratch.by_name.count > 1) {
        struct group *done = map_next(&t->scratch.by_name, &(size_t){0});

        t->groups--;
        t->members -= done->members.count;
        t->offsets -= done->offsets.count;
        map_remove(&t->scratch.by_name, bytes_of(done->name));
        t->pending -= t->scratch.pending_count; /* the next group has none yet */
        group_free(&t->scratch, done);
    }
    return st;
}

enum status groups_trial_check(const struct groups_trial *t)
{
    const struct groups *last = &t->scratch;

    return !t->has_source || (last->by_name.count == t->groups &&
                              last->member_count == t->members &&
                              last->offset_count == t->offsets &&
                              last->pending_count == t->pending &&
                              last->transactions.by_id.count == t->transactions &&
                              last->mqtt.sessions.count + last->mqtt.retained_bytes ==
                                  t->mqtt_sum &&
                              split_export_bytes(&last->split) == t->export_bytes)
               ? STATUS_OK
               : STATUS_CORRUPT;
}

void groups_trial_free(struct groups_trial *t)
{
    groups_release(&t->scratch);
    free(t);
}
