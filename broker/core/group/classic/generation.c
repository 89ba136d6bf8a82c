/* SPDX-License-Identifier: Apache-2.0
 *
 * A generation of a classic group begins: those who have joined become its members in one
 * batch of records, and are answered when that is durable. */
#include "broker/core/group/operation/lobby.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "broker/core/group/classic/requests.h"

#include <stdlib.h>
#include <string.h>

/* ---- who is in it ----------------------------------------------------------------- */

struct roll {
    const struct protocols **protocols;
    size_t count;
};

/* Everybody's protocols, those of who has joined first. */
static struct roll call_roll(const struct group *g, const struct lobby *l)
{
    struct roll roll = {0};
    const struct operation *op;
    const struct member *m;
    size_t room = l->joins.count + (g != NULL ? g->members.count : 0);

    roll.protocols = must_alloc((room + 1) * sizeof *roll.protocols);
    for (size_t i = 0; (op = map_next(&l->joins, &i)) != NULL;)
        roll.protocols[roll.count++] = &((const struct joiner *)op->work)->protocols;
    for (size_t i = 0; g != NULL && (m = map_next(&g->members, &i)) != NULL;)
        if (map_get(&l->joins, bytes_of(m->id)) == NULL && m->instance_id[0] != '\0')
            roll.protocols[roll.count++] = &m->protocols;
    return roll;
}

/* The leader stays the same if it has come; else whoever came first. */
static const char *choose_leader(const struct group *g, const struct lobby *l)
{
    const struct operation *first = map_next(&l->joins, &(size_t){0});

    if (g != NULL && group_is_classic(g) &&
        map_get(&l->joins, bytes_of(g->generation.leader)) != NULL)
        return g->generation.leader;
    return first->member_id;
}

/* ---- its records ------------------------------------------------------------------ */

static void record_absent(const struct operation *op, const struct group *g,
                          const struct lobby *l, struct records *records)
{
    const struct member *m;

    for (size_t i = 0; g != NULL && (m = map_next(&g->members, &i)) != NULL;)
        if (map_get(&l->joins, bytes_of(m->id)) == NULL && m->instance_id[0] == '\0')
            decide_leave(m, NULL, op->c->replica.now.wall_ms, records);
}

void classic_record(const struct operation *join, const char *group, int32_t epoch,
                    struct records *records)
{
    const Leat__ClassicJoinRequest *q = (const void *)join->request->header;
    const struct joiner *j = join->work;
    Leat__Group__Member member = LEAT__GROUP__MEMBER__INIT;

    member.group = (char *)group;
    member.member_id = join->member_id;
    member.instance_id = q->instance_id;
    member.client_id = q->client_id;
    member.host = (char *)(join->request->host != NULL ? join->request->host : "");
    member.session_timeout_ms = q->session_timeout_ms;
    member.rebalance_timeout_ms = q->rebalance_timeout_ms;
    member.epoch = epoch;
    if (j->former_id != NULL)
        member.former_id = j->former_id;
    records_protocols(records, &member, &j->protocols);
    records_member(records, &member);
}

static void record_generation(const struct group *g, const struct lobby *l, int32_t epoch,
                              struct records *records)
{
    const struct operation *first = map_next(&l->joins, &(size_t){0});
    const Leat__ClassicJoinRequest *q = (const void *)first->request->header;
    Leat__Group__Generation generation = LEAT__GROUP__GENERATION__INIT;
    struct roll roll = call_roll(g, l);
    const char *protocol = protocols_choose(roll.protocols, roll.count);

    /* Nobody is let in who has none in common with the others. */
    CHECK(protocol != NULL);
    generation.group = l->group;
    generation.generation = epoch;
    generation.protocol_type = q->protocol_type;
    generation.protocol = (char *)protocol;
    generation.leader = (char *)choose_leader(g, l);
    if (l->reason != NULL)
        generation.rebalance =
            records_rebalance(records, l->reason, first->c->replica.now.wall_ms);
    records_generation(records, &generation);
    free(roll.protocols);
}

/* ---- its beginning ---------------------------------------------------------------- */

static void begun(struct operation *op)
{
    struct lobby *l = lobby_find(op->c, op->line->key);
    const struct group *g = operation_group(op);
    struct operation *join;
    struct member *m;
    int32_t patience_ms = 0;

    l->gathering = l->called = l->first = false;
    free(l->reason);
    l->reason = NULL;
    /* Who is away need not ask what it got. */
    for (size_t i = 0; g != NULL && (m = map_next(&g->members, &i)) != NULL;)
        m->synced = map_get(&l->joins, bytes_of(m->id)) == NULL;
    while ((join = lobby_take_first(&l->joins)) != NULL) {
        m = group_member(g, join->member_id);
        if (m->rebalance_ms > patience_ms)
            patience_ms = m->rebalance_ms;
        l->sync_until_ms = op->c->replica.now.mono_ms + patience_ms;
        classic_tell(join, m, NULL);
    }
    lobby_look(op->c, l);
    operation_finish(op);
}

static void begin(struct operation *op, struct lobby *l)
{
    const struct group *g = operation_group(op);
    const struct operation *join;
    struct records records;
    int32_t epoch = decide_epoch(g);

    records_init(&records);
    if (g == NULL && l->joins.count > 0)
        decide_group(l->group, "", op->c->replica.now.wall_ms, &records);
    record_absent(op, g, l, &records);
    for (size_t i = 0; (join = map_next(&l->joins, &i)) != NULL;)
        classic_record(join, l->group, epoch, &records);
    if (l->joins.count > 0)
        record_generation(g, l, epoch, &records);
    if (records.count > 0) {
        operation_propose(op, &records, begun);
        return;
    }
    records_release(&records);
    begun(op);
}

/* ---- what else is due ------------------------------------------------------------- */

static void dismiss_late(struct coordinator *c, struct lobby *l)
{
    const struct newcomer *n;
    const struct operation *op;

    for (size_t i = 0; (n = map_next(&l->expected, &i)) != NULL;)
        if (n->until_ms <= c->replica.now.mono_ms)
            lobby_unexpect(l, n->id);
    for (size_t i = 0; (op = map_next(&l->joins, &i)) != NULL;) {
        const struct joiner *j = op->work;

        if (j->until_ms <= c->replica.now.mono_ms)
            operation_refuse(lobby_take(&l->joins, op->member_id), STATUS_UNKNOWN_MEMBER,
                             NULL);
    }
}

static void put_out(struct operation *op)
{
    struct lobby *l = lobby_find(op->c, op->line->key);

    l->called = false;
    lobby_gather(op->c, l);
    lobby_look(op->c, l);
    operation_finish(op);
}

/* They have been told of the generation, and show no interest in what they got. */
static void put_out_silent(struct operation *op, struct lobby *l)
{
    const struct group *g = operation_group(op);
    const struct member *m;
    struct records records;

    l->sync_until_ms = INT64_MAX;
    records_init(&records);
    for (size_t i = 0; g != NULL && (m = map_next(&g->members, &i)) != NULL;)
        if (!m->synced && map_get(&l->syncs, bytes_of(m->id)) == NULL)
            decide_leave(m, "did not ask for its assignment within its rebalance timeout",
                         op->c->replica.now.wall_ms, &records);
    if (records.count > 0) {
        operation_propose(op, &records, put_out);
        return;
    }
    records_release(&records);
    l->called = false;
    lobby_look(op->c, l);
    operation_finish(op);
}

void lobby_visit(struct operation *op)
{
    struct lobby *l = lobby_find(op->c, op->line->key);
    int64_t now_ms = op->c->replica.now.mono_ms;
    struct gathering all;

    dismiss_late(op->c, l);
    all = lobby_count(op->c, l);
    if (l->gathering && classic_gathered(&all, now_ms) == GATHERED_ALL) {
        begin(op, l);
        return;
    }
    if (l->gathering && classic_gathered(&all, now_ms) == GATHERED_AGAIN)
        lobby_gather_again(op->c, l);
    if (!l->gathering && l->sync_until_ms <= now_ms) {
        put_out_silent(op, l);
        return;
    }
    l->called = false;
    lobby_look(op->c, l);
    operation_finish(op);
}
