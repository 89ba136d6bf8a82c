/* SPDX-License-Identifier: Apache-2.0
 *
 * JoinGroup, SyncGroup, Heartbeat, LeaveGroup: members that agree among themselves. What
 * they mean is decided by the groups' coordinator (broker/core/group). */
#include "broker/core/kafka/groups.h"

#include <string.h>

/* ---- JoinGroup -----------------------------------------------------------------------
 */

enum { NAMED_FIRST = 4, WITH_SKIPPING = 9 }; /* versions */

static void on_joined(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_join_group_request *q = KAFKA_BODY(join_group_request, c);
    struct kafka_join_group_response *out = KAFKA_ANSWER(join_group_response, c, 1);
    const Leat__ClassicJoinResponse *in;

    out->error = kafka_group_error(a->request.status);
    out->member_id = q->member_id;
    if (a->request.status) {
        kafka_answer(c, out);
        return;
    }
    in = KAFKA_TOLD(Leat__ClassicJoinResponse, a);
    out->error = kafka_group_error(in->error);
    out->member_id = in->member_id;
    if (!in->error) {
        out->generation = in->generation;
        out->protocol_type = in->protocol_type;
        out->protocol_name = in->protocol;
        out->leader = in->leader;
        out->skip_assignment = in->skip_assignment;
    }
    out->members = KAFKA_ANSWER(join_group_member, c, in->n_members);
    for (; out->n_members < in->n_members; out->n_members++) {
        const Leat__ClassicMember *m = in->members[out->n_members];

        out->members[out->n_members] = (struct kafka_join_group_member){
            m->member_id, kafka_or_null(m->instance_id), kafka_bytes(m->metadata)};
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(join_group)
{
    const struct kafka_join_group_request *q = KAFKA_BODY(join_group_request, c);
    Leat__ClassicJoinRequest *m =
        KAFKA_NATIVE(Leat__ClassicJoinRequest, leat__classic_join_request, c);

    m->group = kafka_text(q->group_id);
    m->member_id = kafka_text(q->member_id);
    m->instance_id = kafka_text(q->instance_id);
    m->client_id = kafka_client_name(c);
    m->protocol_type = kafka_text(q->protocol_type);
    m->session_timeout_ms = q->session_timeout_ms;
    m->rebalance_timeout_ms =
        q->rebalance_timeout_ms >= 0 ? q->rebalance_timeout_ms : q->session_timeout_ms;
    m->named_first = c->version >= NAMED_FIRST;
    m->may_skip = c->version >= WITH_SKIPPING;
    m->n_protocols = q->n_protocols;
    m->protocols =
        KAFKA_NATIVES(Leat__ClassicProtocol, leat__classic_protocol, c, q->n_protocols);
    for (size_t i = 0; i < q->n_protocols; i++) {
        m->protocols[i]->name = kafka_text(q->protocols[i].name);
        m->protocols[i]->metadata = kafka_data(q->protocols[i].metadata);
    }
    kafka_ask(c, RPC_CLASSIC_JOIN, &m->base, on_joined);
}

/* ---- SyncGroup -----------------------------------------------------------------------
 */

static void on_synced(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_sync_group_response *out = KAFKA_ANSWER(sync_group_response, c, 1);

    out->error = kafka_group_error(a->request.status);
    if (!a->request.status) {
        const Leat__ClassicSyncResponse *in = KAFKA_TOLD(Leat__ClassicSyncResponse, a);

        out->protocol_type = in->protocol_type;
        out->protocol_name = in->protocol;
        out->assignment = kafka_bytes(in->assignment);
    }
    kafka_answer(c, out);
}

enum { NAMES_PROTOCOL = 5 }; /* version */

KAFKA_HANDLER(sync_group)
{
    const struct kafka_sync_group_request *q = KAFKA_BODY(sync_group_request, c);
    Leat__ClassicSyncRequest *m =
        KAFKA_NATIVE(Leat__ClassicSyncRequest, leat__classic_sync_request, c);

    m->group = kafka_text(q->group_id);
    m->member_id = kafka_text(q->member_id);
    m->instance_id = kafka_text(q->instance_id);
    m->generation = q->generation;
    m->protocol_type = kafka_text(q->protocol_type);
    m->protocol = kafka_text(q->protocol_name);
    if (c->version >= NAMES_PROTOCOL && (!m->protocol_type[0] || !m->protocol[0])) {
        struct kafka_sync_group_response *out = KAFKA_ANSWER(sync_group_response, c, 1);

        out->error = STATUS_INCONSISTENT_GROUP_PROTOCOL;
        kafka_answer(c, out);
        return;
    }
    m->n_shares = q->n_assignments;
    m->shares =
        KAFKA_NATIVES(Leat__ClassicShare, leat__classic_share, c, q->n_assignments);
    for (size_t i = 0; i < q->n_assignments; i++) {
        m->shares[i]->member_id = kafka_text(q->assignments[i].member_id);
        m->shares[i]->assignment = kafka_data(q->assignments[i].assignment);
    }
    kafka_ask(c, RPC_CLASSIC_SYNC, &m->base, on_synced);
}

/* ---- Heartbeat -----------------------------------------------------------------------
 */

static void on_heard(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_heartbeat_response *out = KAFKA_ANSWER(heartbeat_response, c, 1);

    out->error = kafka_group_error(a->request.status);
    kafka_answer(c, out);
}

KAFKA_HANDLER(heartbeat)
{
    const struct kafka_heartbeat_request *q = KAFKA_BODY(heartbeat_request, c);
    Leat__ClassicHeartbeatRequest *m =
        KAFKA_NATIVE(Leat__ClassicHeartbeatRequest, leat__classic_heartbeat_request, c);

    m->group = kafka_text(q->group_id);
    m->member_id = kafka_text(q->member_id);
    m->instance_id = kafka_text(q->instance_id);
    m->generation = q->generation;
    kafka_ask(c, RPC_CLASSIC_HEARTBEAT, &m->base, on_heard);
}

/* ---- LeaveGroup ----------------------------------------------------------------------
 */

enum { SEVERAL_LEAVE = 3 }; /* version */

static void on_left(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_leave_group_response *out = KAFKA_ANSWER(leave_group_response, c, 1);
    const Leat__ClassicLeaveResponse *in;

    out->error = kafka_group_error(a->request.status);
    if (a->request.status) {
        kafka_answer(c, out);
        return;
    }
    in = KAFKA_TOLD(Leat__ClassicLeaveResponse, a);
    if (c->version < SEVERAL_LEAVE)
        out->error = kafka_group_error(in->members[0]->error);
    out->members = KAFKA_ANSWER(leave_group_member_result, c, in->n_members);
    for (; out->n_members < in->n_members; out->n_members++) {
        const Leat__ClassicLeaver *m = in->members[out->n_members];

        out->members[out->n_members] = (struct kafka_leave_group_member_result){
            m->member_id, kafka_or_null(m->instance_id), kafka_group_error(m->error)};
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(leave_group)
{
    const struct kafka_leave_group_request *q = KAFKA_BODY(leave_group_request, c);
    Leat__ClassicLeaveRequest *m =
        KAFKA_NATIVE(Leat__ClassicLeaveRequest, leat__classic_leave_request, c);
    bool one = c->version < SEVERAL_LEAVE;

    m->group = kafka_text(q->group_id);
    m->n_members = one ? 1 : q->n_members;
    m->members =
        KAFKA_NATIVES(Leat__ClassicLeaver, leat__classic_leaver, c, m->n_members);
    if (one)
        m->members[0]->member_id = kafka_text(q->member_id);
    for (size_t i = 0; !one && i < q->n_members; i++) {
        m->members[i]->member_id = kafka_text(q->members[i].member_id);
        m->members[i]->instance_id = kafka_text(q->members[i].instance_id);
    }
    kafka_ask(c, RPC_CLASSIC_LEAVE, &m->base, on_left);
}
