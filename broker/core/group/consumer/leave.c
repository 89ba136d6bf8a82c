/* SPDX-License-Identifier: Apache-2.0
 *
 * The ways out of a group: by leave, by silence, by not giving up what was revoked. An
 * instance may also stop only for a while. */
#include "broker/core/group/operation/lobby.h"
#include "broker/core/group/consumer/requests.h"

#include <string.h>

static const Leat__GroupLeaveRequest *wishes(const struct operation *op)
{
    return (const Leat__GroupLeaveRequest *)op->request->header;
}

static void answer(struct operation *op)
{
    Leat__GroupLeaveResponse *a;

    if (op->request == NULL) {
        operation_finish(op);
        return;
    }
    a = request_alloc(op->request, sizeof *a);
    if (a != NULL)
        leat__group_leave_response__init(a);
    operation_answer(op, (ProtobufCMessage *)a);
}

static void left(struct operation *op)
{
    const struct group *g = operation_group(op);

    if (group_is_classic(g))
        lobby_lose(op->c, g->name, op->member_id);
    answer(op);
}

static void put_out(struct operation *op, const struct member *m, const char *what)
{
    struct records records;

    records_init(&records);
    decide_leave(m, what, op->c->replica.now.wall_ms, &records);
    operation_propose(op, &records, left);
}

/* Its session runs from now on, and nobody speaks for it until it is back. */
static void has_stopped(struct operation *op)
{
    struct member *m = operation_member(op);

    member_heard(op->c, m);
    member_watch_release(op->c, m, false);
    m->away = true;
    answer(op);
}

static void stay(struct operation *op, const struct member *m)
{
    struct records records;

    records_init(&records);
    coordinator_settle(op->c, m->group);
    if (!group_is_classic(m->group))
        decide_stay(m, &records);
    if (m->kind == MEMBER_CONSUMER) { /* its successor would take a refusal for fatal */
        struct join away = decide_update_of(m);

        away.is_away = true;
        decide_join(m->group, &away, op->c->replica.now.wall_ms, &records);
    }
    if (records.count > 0) {
        operation_propose(op, &records, has_stopped);
        return;
    }
    records_release(&records);
    has_stopped(op);
}

/* By its id, its instance id, or both. */
static struct member *find(const struct operation *op)
{
    const char *instance = wishes(op)->instance_id;
    const struct group *g = operation_group(op);
    struct member *m = operation_member(op);

    if (g != NULL && op->member_id[0] == '\0' && instance[0] != '\0')
        return group_instance(g, instance);
    return m != NULL && instance[0] != '\0' && strcmp(m->instance_id, instance) != 0
               ? NULL
               : m;
}

static bool leave_is_replaced(const struct operation *op)
{
    const struct group *g = operation_group(op);

    return g != NULL && g->is_consumer && wishes(op)->instance_id[0] != '\0' &&
           group_instance(g, wishes(op)->instance_id) != NULL;
}

static void start(struct operation *op)
{
    struct member *m = find(op);

    if (m == NULL) {
        operation_refuse(
            op, leave_is_replaced(op) ? STATUS_FENCED_INSTANCE : STATUS_UNKNOWN_MEMBER,
            NULL);
        return;
    }
    op->member_id = operation_text(op, m->id);
    if (!wishes(op)->stay)
        put_out(op, m, "left");
    else if (m->instance_id[0] != '\0')
        stay(op, m);
    else
        operation_refuse(op, STATUS_INVALID_REQUEST,
                         "only a static member (one with an instance id) can leave and "
                         "keep its partitions");
}

void request_leave(struct coordinator *c, struct request *r)
{
    const Leat__GroupLeaveRequest *q = (const Leat__GroupLeaveRequest *)r->header;

    if (!coordinator_knows(c, q->group))
        request_refuse(r, STATUS_UNKNOWN_MEMBER, NULL);
    else
        operation_begin(c, q->group, r, true, q->member_id, start);
}

/* While this stood in line, a heartbeat before it may have been heard. Who waits for an
 * answer of ours sends none. */
void operation_expire_session(struct operation *op)
{
    struct member *m = operation_member(op);

    if (m != NULL && lobby_holds(op->c, m))
        member_heard(op->c, m);
    if (m != NULL && m->heard_ms + m->session_ms <= op->c->replica.now.mono_ms)
        put_out(op, m, "sent no heartbeat within its session timeout");
    else
        operation_finish(op);
}

void operation_expire_release(struct operation *op)
{
    struct member *m = operation_member(op);

    if (m != NULL && (m->revoking.count > 0 || m->must_rejoin) &&
        !heap_contains(&m->release))
        put_out(op, m, "did not give up its partitions within its rebalance timeout");
    else
        operation_finish(op);
}
