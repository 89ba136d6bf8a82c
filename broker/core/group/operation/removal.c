/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes a group: on request, when it has expired, or to make room. */
#include "broker/core/group/operation/lobby.h"
#include "broker/core/group/state/group_invariant.h"
#include "proto/base/check.h"

static void deleted(struct operation *op)
{
    Leat__GroupDeleteResponse *a;

    if (op->request == NULL) {
        operation_finish(op);
        return;
    }
    a = request_alloc(op->request, sizeof *a);
    if (a != NULL)
        leat__group_delete_response__init(a);
    operation_answer(op, (ProtobufCMessage *)a);
}

static void remove_group(struct operation *op)
{
    const struct group *g = operation_group(op);
    struct records records;

    CHECK(g != NULL && g->members.count == 0);
    CHECK_INVARIANT(group_invariant, &op->c->groups, g);
    records_init(&records);
    records_remove_group(&records, op->line->key);
    operation_propose(op, &records, deleted);
}

static void start_delete(struct operation *op)
{
    if (lobby_is_attended(op->c, op->line->key))
        operation_refuse(op, STATUS_NON_EMPTY_GROUP, NULL);
    else if (operation_group(op) == NULL)
        operation_refuse(op, STATUS_GROUP_NOT_FOUND, NULL);
    else
        remove_group(op);
}

void request_group_delete(struct coordinator *c, struct request *r)
{
    const Leat__GroupDeleteRequest *q = (const Leat__GroupDeleteRequest *)r->header;

    if (coordinator_admit_name(r, q->group))
        operation_begin(c, q->group, r, true, NULL, start_delete);
}

/* It begins only in an empty queue, so the group is as idle_sweep found it. */
void operation_expire_group(struct operation *op)
{
    const struct group *g = operation_group(op);

    CHECK(g != NULL && group_is_idle(op->c, g));
    CHECK(g->members.count == 0);
    if (!g->is_unused)
        idle_log_expiry(op->c, g->name, g->offsets.count,
                        "the group has had no member and no commit for "
                        "offsets.retention.ms, and is removed too");
    remove_group(op);
}

void operation_evict_group(struct operation *op)
{
    const struct group *g = operation_group(op);

    if (g != NULL && g->is_unused && !lobby_is_attended(op->c, g->name))
        remove_group(op);
    else
        operation_finish(op);
}
