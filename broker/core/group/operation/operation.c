/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/operation/operation.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"

void operation_begin(struct coordinator *c, const char *group, struct request *r,
                     bool alone, const char *member_id, operation_step *start)
{
    operation_enqueue(&c->replica, group, r, alone, member_id, start);
}

void operation_propose(struct operation *op, struct records *records,
                       operation_step *then)
{
    operation_append(op, records->items, records->count, then);
    records_release(records);
}

void operation_propose_only(struct coordinator *c, struct records *records)
{
    operation_propose(operation_new(&c->replica), records, operation_finish);
}

bool operation_admit(struct operation *op, size_t count, uint64_t bytes,
                     enum machine_growth growth)
{
    const struct coordinator *c = op->c;
    const struct machine_proposal proposal = {
        .what = "consumer groups",
        .bytes = bytes,
        .growth = growth,
        .level = c->o.image->level,
        .journal_file_bytes = config_number(c->o.config, CONFIG_JOURNAL_FILE_BYTES),
    };
    char why[256];
    const enum status st = machine_limits_admit(c->replica.machine, &proposal, why);

    if (st)
        operation_refuse(op, st == STATUS_AGAIN ? STATUS_COORDINATOR_LOADING : st, "%s",
                         why);
    else if (growth != GROWTH_NONE &&
             !operation_reserve(op,
                                growth == GROWTH_STORED ? MEMORY_GROUPS : MEMORY_MEMBERS,
                                GROUP_BYTES + count * GROUP_OFFSET_BYTES + bytes))
        operation_refuse(op, STATUS_COORDINATOR_LOADING,
                         "groups cannot grow: " MEMORY_REFUSAL);
    else
        return true;
    return false;
}

void operation_propose_checked(struct operation *op, struct records *records,
                               enum machine_growth growth, operation_step *then)
{
    if (operation_admit(op, records->count,
                        machine_batch_bytes(records->items, records->count), growth))
        operation_propose(op, records, then);
    else
        records_release(records);
}

struct group *operation_group(const struct operation *op)
{
    return groups_find(&op->c->groups, op->line->key);
}

struct member *operation_member(const struct operation *op)
{
    struct group *g = operation_group(op);

    return g != NULL ? group_member(g, op->member_id) : NULL;
}

bool coordinator_call_first(const struct coordinator *c, struct peer_call *call)
{
    const struct image_broker *leader = internal_leader(&internal_groups, c->o.image, 0);

    if (leader == NULL)
        return false;
    call->to = leader->node_id;
    call->at = leader->at;
    c->o.call(c->o.ctx, call);
    return true;
}
