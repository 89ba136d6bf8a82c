/* SPDX-License-Identifier: Apache-2.0
 *
 * Heartbeat: a sign of life, a confirmation of what the member gave up, and the occasion
 * on which it hears of its next step. With the consumer protocol it may also change the
 * member's subscription. One that changes nothing writes nothing. */
#include "broker/core/group/consumer/requests.h"
#include "broker/core/group/consumer/subscription.h"
#include "broker/core/group/operation/limits.h"
#include "broker/core/group/state/assign.h"
#include "proto/base/mark.h"

#include <string.h>

static const Leat__GroupHeartbeatRequest *report(const struct operation *op)
{
    return (const Leat__GroupHeartbeatRequest *)op->request->header;
}

/* A client that has lost an answer sends a complete request, and gets everything. */
static bool heartbeat_omits_assignment(const struct operation *op, const struct member *m)
{
    const Leat__GroupHeartbeatRequest *q = report(op);
    const Leat__MemberUpdate *u = q->update;
    /* Set by a step, which either adds partitions or removes them. */
    const size_t *count_before = op->work;
    const bool is_known = count_before != NULL ? *count_before == m->assigned.count
                                               : q->member_epoch == m->epoch;

    return u != NULL && is_known && !(u->has_owned && (u->has_topics || u->has_pattern));
}

static void answer(struct operation *op, struct member *m)
{
    Leat__GroupHeartbeatResponse *a = request_alloc(op->request, sizeof *a);

    if (a != NULL) {
        leat__group_heartbeat_response__init(a);
        a->member_epoch = m->epoch;
        a->heartbeat_interval_ms = coordinator_heartbeat_ms(
            op->c, m, report(op)->update != NULL && report(op)->update->keeps_interval);
        a->is_unchanged = heartbeat_omits_assignment(op, m);
        if (!a->is_unchanged && !member_share_to_wire(op->c, op->request, m, &m->assigned,
                                                      &a->assigned, &a->n_assigned))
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

/* Of what the member has to give up, at least what it may still own. A heartbeat without
 * a list confirms nothing. But a client that never learned of a topic before its deletion
 * sees no change, and sends no list. Nor does one whose list lacked the partition when
 * the revocation began; Kafka releases that partition at once. */
static struct share heartbeat_owned(const struct operation *op, const struct member *m)
{
    const Leat__GroupHeartbeatRequest *q = report(op);
    struct share owned;
    size_t count = 0;

    if (m->revoking.count == 0)
        return (struct share){0}; /* the list may be long */
    if (q->update == NULL || q->update->has_owned || PLANT(46))
        return share_of_wire(op->c, q->owned, q->n_owned);
    owned = share_copy(&m->revoking);
    for (size_t i = 0; i < owned.count; i++)
        if (!m->has_reported || share_has(&m->reported, &owned.items[i]) ||
            (!m->reported_at_step &&
             image_topic_by_id(op->c->o.image, owned.items[i].topic) != NULL))
            owned.items[count++] = owned.items[i];
    owned.count = count;
    return owned;
}

/* It has heard everything: take the next step, if there is one. Most heartbeats change
 * nothing, and share the line. */
static void step(struct operation *op, struct member *m)
{
    struct share owned = heartbeat_owned(op, m);
    struct records records;
    bool changed;

    records_init(&records);
    coordinator_settle(op->c, m->group);
    changed = decide_step(m, &owned, &records);
    if (changed && op->alone) {
        op->work = memcpy(operation_alloc(op, sizeof(size_t)), &m->assigned.count,
                          sizeof(size_t));
        m->reported_at_step = report(op)->update != NULL && report(op)->update->has_owned;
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

/* A member that has missed the last answer gets it again. */
static void heartbeat_continue(struct operation *op)
{
    struct member *m = operation_member(op);

    member_heard(op->c, m);
    if (report(op)->update != NULL && report(op)->update->has_owned) {
        struct share owned = share_of_wire(op->c, report(op)->owned, report(op)->n_owned);

        share_replace(&m->reported, share_both(&owned, &m->owned_since.partitions));
        share_release(&owned);
        m->has_reported = true;
    }
    if (member_claim(m, report(op)->member_epoch) == CLAIM_CURRENT)
        step(op, m);
    else
        answer(op, m);
}

/* The member as the heartbeat and the present settings would have it. */
static struct join heartbeat_updated(struct operation *op, struct member *m)
{
    const Leat__MemberUpdate *u = report(op)->update;
    struct join j = decide_update_of(m);

    j.session_ms = coordinator_session_ms(op->c, m->group->name);
    if (u->rebalance_timeout_ms > 0)
        j.rebalance_ms = u->rebalance_timeout_ms;
    if (u->assignor[0] != '\0')
        j.own_assignor = assignor_name(assignor_find(u->assignor));
    if (u->rack[0] != '\0')
        j.rack = u->rack;
    if (u->has_pattern)
        j.pattern = u->pattern;
    if (!u->has_topics && !u->has_pattern && !subscription_is_due(op->c, m))
        return j;
    subscription_resolve(op, m,
                         u->has_topics ? (struct topic_names){u->topics, u->n_topics}
                                       : member_named_topics(m),
                         &j);
    if (!decide_changes_member(m, &j))
        subscription_confirm(op->c, m);
    return j;
}

static void heartbeat_update(struct operation *op, struct member *m)
{
    const struct join j = heartbeat_updated(op, m);
    struct records records;

    if (!decide_changes_member(m, &j)) {
        heartbeat_continue(op);
    } else if (!op->alone) {
        operation_stand_alone(op, start);
    } else {
        records_init(&records);
        decide_join(m->group, &j, op->c->replica.now.wall_ms, &records);
        if (m->pattern[0] != '\0' && m->group->matches_ms == 0)
            m->group->matches_ms = op->c->replica.now.mono_ms;
        m->matched_version = 0;
        operation_propose_checked(op, &records, GROWTH_MEMBERS, heartbeat_continue);
    }
}

static enum status heartbeat_refusal(const struct operation *op, const struct member *m)
{
    const Leat__GroupHeartbeatRequest *q = report(op);
    const struct group *g = operation_group(op);

    if (q->update != NULL && q->update->instance_id[0] != '\0' && g != NULL &&
        (m == NULL || strcmp(m->instance_id, q->update->instance_id) != 0))
        return group_instance(g, q->update->instance_id) != NULL ? STATUS_FENCED_INSTANCE
                                                                 : STATUS_UNKNOWN_MEMBER;
    if (m == NULL || group_is_classic(m->group) || m->away ||
        m->kind != (q->update != NULL ? MEMBER_CONSUMER : MEMBER_PLAIN))
        return STATUS_UNKNOWN_MEMBER;
    return member_claim(m, q->member_epoch) == CLAIM_FENCED ? STATUS_FENCED_MEMBER_EPOCH
                                                            : STATUS_OK;
}

static void start(struct operation *op)
{
    struct member *m = operation_member(op);
    const enum status refusal = heartbeat_refusal(op, m);

    if (refusal) {
        operation_refuse(op, refusal, NULL);
    } else if (report(op)->update == NULL) {
        heartbeat_continue(op);
    } else {
        member_heard(op->c, m);
        heartbeat_update(op, m);
    }
}

/* Sorts its topics. */
static bool heartbeat_admit_update(const struct coordinator *c, struct request *r,
                                   Leat__MemberUpdate *u)
{
    if (!subscription_admit_topics(c, r, u->topics, u->n_topics) ||
        !subscription_admit_pattern(r, u->pattern) ||
        !limits_admit_text(r, "rack", u->rack, GROUP_CLIENT_ID_MAX) ||
        !join_admit_assignor(r, u->assignor, true))
        return false;
    u->n_topics = topic_names_sort(u->topics, u->n_topics);
    return true;
}

void request_heartbeat(struct coordinator *c, struct request *r)
{
    const Leat__GroupHeartbeatRequest *q = (const Leat__GroupHeartbeatRequest *)r->header;

    if (q->update != NULL && !heartbeat_admit_update(c, r, q->update))
        return;
    if (!coordinator_knows(c, q->group))
        request_refuse(r, STATUS_UNKNOWN_MEMBER, NULL);
    else
        operation_begin(c, q->group, r, false, q->member_id, start);
}
