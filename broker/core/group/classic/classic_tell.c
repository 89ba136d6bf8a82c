/* SPDX-License-Identifier: Apache-2.0
 *
 * What a member is told about its generation when it has joined. */
#include "broker/core/group/operation/lobby.h"
#include "broker/core/group/classic/requests.h"

#include <string.h>

static Leat__ClassicMember *member_info(struct request *r, const struct member *m)
{
    const struct protocol *p =
        protocols_find(&m->protocols, m->group->generation.protocol);
    Leat__ClassicMember *info = request_alloc(r, sizeof *info);

    if (info == NULL || p == NULL)
        return NULL;
    leat__classic_member__init(info);
    info->member_id = answer_text(r, m->id);
    info->instance_id = answer_text(r, m->instance_id);
    return info->member_id && info->instance_id &&
                   answer_bytes(r, p->metadata, &info->metadata)
               ? info
               : NULL;
}

static bool list_members(struct request *r, const struct group *g,
                         Leat__ClassicJoinResponse *a)
{
    const struct member *m;

    a->members = request_alloc(r, (g->members.count + 1) * sizeof(void *));
    for (size_t i = 0; a->members != NULL && (m = map_next(&g->members, &i)) != NULL;) {
        a->members[a->n_members] = member_info(r, m);
        if (a->members[a->n_members++] == NULL)
            return false;
    }
    return a->members != NULL;
}

Leat__ClassicJoinResponse *classic_greet(struct operation *op)
{
    Leat__ClassicJoinResponse *a = request_alloc(op->request, sizeof *a);

    if (a == NULL)
        return NULL;
    leat__classic_join_response__init(a);
    a->member_id = answer_text(op->request, op->member_id);
    return a->member_id != NULL ? a : NULL;
}

/* A leader that was away shall not decide anew. If it does not know how to be told so, it
 * is told that somebody else leads: its former self. */
static bool fill(struct operation *op, const struct member *m, const char *former_id,
                 Leat__ClassicJoinResponse *a)
{
    const Leat__ClassicJoinRequest *q = (const void *)op->request->header;
    const struct generation *now = &m->group->generation;
    bool leads = strcmp(now->leader, m->id) == 0;

    a->generation = now->number;
    a->protocol_type = answer_text(op->request, now->type);
    a->protocol = answer_text(op->request, now->protocol);
    a->skip_assignment = leads && former_id != NULL && q->may_skip;
    if (leads && former_id != NULL && !a->skip_assignment) {
        a->leader = answer_text(op->request, former_id);
        leads = false;
    } else {
        a->leader = answer_text(op->request, now->leader);
    }
    return a->protocol_type && a->protocol && a->leader &&
           (!leads || list_members(op->request, m->group, a));
}

void classic_tell(struct operation *op, struct member *m, const char *former_id)
{
    Leat__ClassicJoinResponse *a = classic_greet(op);

    member_heard(op->c, m);
    if (a != NULL && !fill(op, m, former_id, a))
        a = NULL;
    operation_answer(op, (ProtobufCMessage *)a);
}
