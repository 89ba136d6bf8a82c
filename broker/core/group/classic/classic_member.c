/* SPDX-License-Identifier: Apache-2.0
 *
 * Heartbeat and LeaveGroup of classic members. */
#include "broker/core/group/operation/lobby.h"
#include "broker/core/settings/config.h"
#include "broker/core/group/classic/requests.h"

#include <string.h>

bool classic_finds_group(const struct coordinator *c, struct request *r,
                         const char *group)
{
    if (coordinator_knows(c, group))
        return true;
    if (group[0] == '\0')
        request_refuse(r, STATUS_INVALID_GROUP, "the group name is empty");
    else
        request_refuse(r, STATUS_UNKNOWN_MEMBER, NULL);
    return false;
}

/* ---- heartbeat -------------------------------------------------------------------- */

/* Who hears that it must join again has lived all the same. */
static void start_heartbeat(struct operation *op)
{
    const Leat__ClassicHeartbeatRequest *q = (const void *)op->request->header;
    const struct group *g = operation_group(op);
    Leat__ClassicHeartbeatResponse *a;
    struct member *m;
    enum status st = classic_admit(
        g, &(struct claimant){q->member_id, q->instance_id, q->generation}, &m);

    if (st == STATUS_OK) {
        member_heard(op->c, m);
        if (g->is_consumer
                ? converted_must_rejoin(op->c, m)
                : classic_phase(g, lobby_gathers(lobby_find(op->c, g->name))) ==
                      PHASE_JOINING)
            st = STATUS_REBALANCE_IN_PROGRESS;
    }
    if (st != STATUS_OK) {
        operation_refuse(op, st, NULL);
        return;
    }
    a = request_alloc(op->request, sizeof *a);
    if (a != NULL)
        leat__classic_heartbeat_response__init(a);
    operation_answer(op, (ProtobufCMessage *)a);
}

void request_classic_heartbeat(struct coordinator *c, struct request *r)
{
    const Leat__ClassicHeartbeatRequest *q = (const void *)r->header;

    if (classic_finds_group(c, r, q->group))
        operation_begin(c, q->group, r, false, q->member_id, start_heartbeat);
}

/* ---- leave ------------------------------------------------------------------------ */

/* Those who go, and the answer for each. */
struct departure {
    Leat__ClassicLeaveResponse *answer;
    char **ids; /* of members */
    size_t count;
};

static void gone(struct operation *op)
{
    const struct departure *d = op->work;

    for (size_t i = 0; i < d->count; i++)
        lobby_lose(op->c, op->line->key, d->ids[i]);
    operation_answer(op, &d->answer->base);
}

static bool goes_already(const struct departure *d, const char *id)
{
    for (size_t i = 0; i < d->count; i++)
        if (strcmp(d->ids[i], id) == 0)
            return true;
    return false;
}

/* Newcomers are in no record: they go at once. */
static enum status see_off(struct operation *op, const Leat__ClassicLeaver *who,
                           struct departure *d, struct records *records)
{
    struct lobby *l = lobby_find(op->c, op->line->key);
    struct member *m;
    enum status st =
        classic_identify(operation_group(op), who->member_id, who->instance_id, &m);

    if (st == STATUS_UNKNOWN_MEMBER && lobby_knows(l, who->member_id)) {
        lobby_unexpect(l, who->member_id);
        lobby_lose(op->c, op->line->key, who->member_id);
        return STATUS_OK;
    }
    if (st != STATUS_OK || goes_already(d, m->id))
        return st != STATUS_OK ? st : STATUS_UNKNOWN_MEMBER;
    decide_leave(m, "left", op->c->replica.now.wall_ms, records);
    d->ids[d->count++] = operation_text(op, m->id);
    return STATUS_OK;
}

static Leat__ClassicLeaveResponse *blank(struct request *r)
{
    const Leat__ClassicLeaveRequest *q = (const void *)r->header;
    Leat__ClassicLeaveResponse *a = request_alloc(r, sizeof *a);

    if (a == NULL)
        return NULL;
    leat__classic_leave_response__init(a);
    a->members = q->members;
    a->n_members = q->n_members;
    return a;
}

static void start_leave(struct operation *op)
{
    const Leat__ClassicLeaveRequest *q = (const void *)op->request->header;
    struct departure *d = operation_alloc(op, sizeof *d);
    struct records records;

    op->work = d;
    d->answer = blank(op->request);
    d->ids = operation_alloc(op, (q->n_members + 1) * sizeof *d->ids);
    if (d->answer == NULL) {
        operation_answer(op, NULL);
        return;
    }
    records_init(&records);
    for (size_t i = 0; i < q->n_members; i++)
        q->members[i]->error = see_off(op, q->members[i], d, &records);
    if (records.count > 0) {
        operation_propose(op, &records, gone);
        return;
    }
    records_release(&records);
    gone(op);
}

void request_classic_leave(struct coordinator *c, struct request *r)
{
    const Leat__ClassicLeaveRequest *q = (const void *)r->header;
    int64_t max = config_number(c->o.config, CONFIG_GROUP_SIZE_MAX);

    if (q->group[0] == '\0')
        request_refuse(r, STATUS_INVALID_GROUP, "the group name is empty");
    else if ((int64_t)q->n_members > max)
        request_refuse(
            r, STATUS_TOO_MANY,
            "the request names %zu members, more than a group can have (group.max.size)",
            q->n_members);
    else
        operation_begin(c, q->group, r, true, NULL, start_leave);
}
