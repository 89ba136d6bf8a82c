/* SPDX-License-Identifier: Apache-2.0
 *
 * Heartbeat: a sign of life, a confirmation of what the member gave up, and the occasion
 * on which it hears of its next step. One that changes nothing writes nothing. */
#include "broker/core/group/operation/operation.h"
#include "broker/core/group/consumer/requests.h"

static const Leat__GroupHeartbeatRequest *report(const struct operation *op)
{
    return (const Leat__GroupHeartbeatRequest *)op->request->header;
}

static void answer(struct operation *op, const struct member *m)
{
    Leat__GroupHeartbeatResponse *a = request_alloc(op->request, sizeof *a);

    if (a != NULL) {
        leat__group_heartbeat_response__init(a);
        a->member_epoch = m->epoch;
        a->heartbeat_interval_ms = coordinator_heartbeat_ms(op->c, m);
        if (!share_to_wire(op->c, op->request, &m->assigned, &a->assigned,
                           &a->n_assigned))
            a = NULL;
    }
    operation_answer(op, (ProtobufCMessage *)a);
}

static void stepped(struct operation *op)
{
    struct member *m = operation_member(op);

    member_watch_release(op->c, m, false);
    answer(op, m);
}

static void start(struct operation *op);

/* Who gives something up has its time anew for the rest; to be told of more to give up is
 * no reason to wait longer. */
static void note_release(struct coordinator *c, struct member *m,
                         const struct share *owned)
{
    struct share released = share_without(&m->revoking, owned);

    if (released.count > 0)
        heap_remove(&c->groups.releases, &m->release);
    share_release(&released);
}

/* It has heard everything: take the next step, if there is one. Most heartbeats change
 * nothing, and share the line. */
static void step(struct operation *op, struct member *m)
{
    const Leat__GroupHeartbeatRequest *q = report(op);
    /* The list matters only as a confirmation, and may be long. */
    struct share owned = m->revoking.count > 0
                             ? share_of_wire(op->c, q->owned, q->n_owned)
                             : (struct share){0};
    struct records records;
    bool changed;

    records_init(&records);
    coordinator_settle(op->c, m->group);
    changed = decide_step(m, &owned, &records);
    if (changed && op->alone) {
        note_release(op->c, m, &owned);
        operation_propose(op, &records, stepped);
    } else {
        records_release(&records);
        if (changed)
            operation_stand_alone(op, start);
        else
            answer(op, m);
    }
    share_release(&owned);
}

static void start(struct operation *op)
{
    struct member *m = operation_member(op);

    if (m == NULL || group_is_classic(m->group) || m->away) {
        operation_refuse(op, STATUS_UNKNOWN_MEMBER, NULL);
        return;
    }
    switch (member_claim(m, report(op)->member_epoch)) {
    case CLAIM_CURRENT:
        member_heard(op->c, m);
        step(op, m);
        return;
    case CLAIM_PREVIOUS:
        member_heard(op->c, m);
        answer(op, m);
        return;
    case CLAIM_FENCED: operation_refuse(op, STATUS_FENCED_MEMBER_EPOCH, NULL); return;
    }
}

void request_heartbeat(struct coordinator *c, struct request *r)
{
    const Leat__GroupHeartbeatRequest *q = (const Leat__GroupHeartbeatRequest *)r->header;

    if (!coordinator_knows(c, q->group))
        request_refuse(r, STATUS_UNKNOWN_MEMBER, NULL);
    else
        operation_begin(c, q->group, r, false, q->member_id, start);
}
