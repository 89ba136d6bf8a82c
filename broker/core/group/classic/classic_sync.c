/* SPDX-License-Identifier: Apache-2.0
 *
 * SyncGroup: the leader says who gets what, which makes the generation whole; the others
 * wait for that, and hear what is theirs once it is durable. */
#include "broker/core/group/operation/limits.h"
#include "broker/core/group/operation/lobby.h"
#include "broker/core/group/classic/requests.h"

#include <string.h>

static const Leat__ClassicSyncRequest *question(const struct operation *op)
{
    return (const Leat__ClassicSyncRequest *)op->request->header;
}

static void answer(struct operation *op, struct member *m)
{
    Leat__ClassicSyncResponse *a = request_alloc(op->request, sizeof *a);
    const struct generation *now = &m->group->generation;

    member_heard(op->c, m);
    m->synced = true;
    if (a != NULL) {
        leat__classic_sync_response__init(a);
        a->protocol_type = answer_text(op->request, now->type);
        a->protocol = answer_text(op->request, now->protocol);
        if (!a->protocol_type || !a->protocol ||
            !answer_bytes(op->request, m->given, &a->assignment))
            a = NULL;
    }
    operation_answer(op, (ProtobufCMessage *)a);
}

/* ---- from the leader -------------------------------------------------------------- */

static void decided(struct operation *op)
{
    const struct group *g = operation_group(op);
    struct lobby *l = lobby_find(op->c, op->line->key);
    struct operation *waiting;

    while (l != NULL && (waiting = lobby_take_first(&l->syncs)) != NULL)
        answer(waiting, group_member(g, waiting->member_id));
    if (l != NULL)
        lobby_look(op->c, l);
    answer(op, operation_member(op));
}

/* Who is not named gets nothing; who is not a member is not heard of. */
static void decide(struct operation *op, const struct group *g)
{
    const Leat__ClassicSyncRequest *q = question(op);
    struct given *items = operation_alloc(op, (q->n_shares + 1) * sizeof *items);
    size_t count = 0, bytes = 0;
    struct records records;

    for (size_t i = 0; i < q->n_shares; i++) {
        const Leat__ClassicShare *s = q->shares[i];

        if (group_member(g, s->member_id) == NULL)
            continue;
        items[count++] =
            (struct given){s->member_id, {s->assignment.data, s->assignment.len}};
        bytes += s->assignment.len + strlen(s->member_id) + GROUP_SHARE_BYTES;
    }
    if (!limits_admit_classic(op, "assignments", bytes, STATUS_TOO_MANY))
        return;
    records_init(&records);
    records_shares(&records, g->name, g->generation.number, items, count);
    operation_propose(op, &records, decided);
}

/* ---- anybody ---------------------------------------------------------------------- */

static bool agrees(const Leat__ClassicSyncRequest *q, const struct generation *now)
{
    return (q->protocol_type[0] == '\0' || strcmp(q->protocol_type, now->type) == 0) &&
           (q->protocol[0] == '\0' || strcmp(q->protocol, now->protocol) == 0);
}

static void start(struct operation *op);

static void sync_member(struct operation *op, struct member *m)
{
    const struct group *g = m->group;
    struct lobby *l = lobby_find(op->c, g->name);

    member_heard(op->c, m);
    switch (classic_phase(g, lobby_gathers(l))) {
    case PHASE_EMPTY:
    case PHASE_JOINING: operation_refuse(op, STATUS_REBALANCE_IN_PROGRESS, NULL); return;
    case PHASE_STABLE: answer(op, m); return;
    case PHASE_SYNCING: break;
    }
    if (strcmp(g->generation.leader, m->id) != 0)
        lobby_sync(op->c, lobby_of(op->c, g->name), op);
    else if (op->alone)
        decide(op, g);
    else
        operation_stand_alone(op, start);
}

static void start(struct operation *op)
{
    const Leat__ClassicSyncRequest *q = question(op);
    const struct group *g = operation_group(op);
    struct member *m;
    enum status st = classic_admit(
        g, &(struct claimant){q->member_id, q->instance_id, q->generation}, &m);

    if (st == STATUS_OK && !g->is_consumer && !agrees(q, &g->generation))
        st = STATUS_INCONSISTENT_GROUP_PROTOCOL;
    if (st != STATUS_OK)
        operation_refuse(op, st, NULL);
    else if (g->is_consumer)
        converted_sync(op, m);
    else
        sync_member(op, m);
}

void request_classic_sync(struct coordinator *c, struct request *r)
{
    const Leat__ClassicSyncRequest *q = (const Leat__ClassicSyncRequest *)r->header;

    if (classic_finds_group(c, r, q->group))
        operation_begin(c, q->group, r, false, q->member_id, start);
}
