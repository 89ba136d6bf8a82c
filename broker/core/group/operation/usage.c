/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/operation/operation.h"

#include "broker/core/settings/config.h"
#include "proto/base/check.h"

enum { REPORT_MS = 1000 }; /* a report's timeout, and the pause between lesser ones */

static struct group_usage usage_own(const struct coordinator *c)
{
    const struct groups *gs = &c->groups;

    return (struct group_usage){gs->by_name.count, gs->by_name.count - gs->unused_count,
                                gs->member_count, gs->classic_bytes};
}

static void usage_add(struct group_usage *sum, const struct group_usage *more)
{
    sum->groups += more->groups;
    sum->used_groups += more->used_groups;
    sum->members += more->members;
    sum->classic_bytes += more->classic_bytes;
}

struct group_usage usage_total(const struct coordinator *c)
{
    struct group_usage sum = usage_own(c);

    usage_add(&sum, &c->usage.others);
    for (size_t i = 1; i < INTERNAL_PARTITIONS; i++)
        usage_add(&sum, &c->usage.reported[i]);
    return sum;
}

static Leat__GroupUsage usage_to_wire(const struct group_usage *u)
{
    Leat__GroupUsage wire = LEAT__GROUP_USAGE__INIT;

    wire.groups = u->groups;
    wire.used_groups = u->used_groups;
    wire.members = u->members;
    wire.classic_bytes = u->classic_bytes;
    return wire;
}

static struct group_usage usage_of_wire(const Leat__GroupUsage *wire)
{
    return wire == NULL ? (struct group_usage){0}
                        : (struct group_usage){wire->groups, wire->used_groups,
                                               wire->members, wire->classic_bytes};
}

void request_group_usage(struct coordinator *c, struct request *r)
{
    const Leat__GroupUsageRequest *q = REQUEST_AS(Leat__GroupUsageRequest, r);
    Leat__GroupUsageResponse *a =
        ANSWER_NEW(Leat__GroupUsageResponse, leat__group_usage_response, r);
    struct group_usage others;

    CHECK(c->replica.partition == 0 && q->partition > 0 &&
          q->partition < INTERNAL_PARTITIONS);
    c->usage.reported[q->partition] = (struct group_usage){0};
    others = usage_total(c);
    c->usage.reported[q->partition] = usage_of_wire(q->own);
    if (a != NULL)
        a->others = request_alloc(r, sizeof *a->others);
    if (a == NULL || a->others == NULL) {
        request_refuse_memory(r);
        return;
    }
    *a->others = usage_to_wire(&others);
    request_answer(r, &a->base);
}

static void usage_on_answer(struct peer_call *call)
{
    struct usage_exchange *u = container_of(call, struct usage_exchange, call);
    struct operation *waiting = u->waiting;
    ProtobufCMessage *answer;
    struct arena arena;

    CHECK(u->is_sending);
    arena_init(&arena, 0);
    u->has_failed = call->status || rpc_unpack(&leat__group_usage_response__descriptor,
                                               call->answer, &arena, &answer);
    if (u->has_failed)
        u->source_epoch = 0;
    else
        u->others = usage_of_wire(((const Leat__GroupUsageResponse *)answer)->others);
    arena_release(&arena);
    u->is_sending = false;
    u->waiting = NULL;
    while (waiting != NULL) {
        struct operation *next = waiting->work;

        operation_finish(waiting);
        waiting = next;
    }
}

static int32_t usage_source_epoch(const struct coordinator *c)
{
    return image_topic_by_id(c->o.image, groups_topic_id)->partitions[0].leader_epoch;
}

static void usage_send(struct coordinator *c, int64_t now_ms)
{
    struct usage_exchange *u = &c->usage;
    Leat__GroupUsageRequest q = LEAT__GROUP_USAGE_REQUEST__INIT;
    Leat__GroupUsage own;

    CHECK(c->replica.ready && !u->is_sending);
    u->sent = usage_own(c);
    u->sent_ms = now_ms;
    own = usage_to_wire(&u->sent);
    q.partition = c->replica.partition;
    q.own = &own;
    u->call = (struct peer_call){.api = RPC_GROUP_USAGE,
                                 .header = &q.base,
                                 .timeout_ms = REPORT_MS,
                                 .done = usage_on_answer};
    u->is_sending = coordinator_call_first(c, &u->call);
    u->has_failed |= !u->is_sending;
    u->source_epoch = u->is_sending ? usage_source_epoch(c) : 0;
}

/* The number of groups is reported at once, the rest once a second. */
void usage_turn(struct coordinator *c, int64_t now_ms)
{
    struct usage_exchange *u = &c->usage;
    const struct group_usage own = usage_own(c);
    const bool has_paused = now_ms >= u->sent_ms + REPORT_MS;

    if (c->replica.partition == 0 || u->is_sending || (u->has_failed && !has_paused))
        return;
    if (has_paused && u->checked_metadata != c->o.image->applied) {
        u->checked_metadata = c->o.image->applied;
        if (u->source_epoch != 0 && u->source_epoch != usage_source_epoch(c))
            u->source_epoch = 0;
    }
    if (u->source_epoch == 0 || own.groups != u->sent.groups ||
        own.used_groups != u->sent.used_groups ||
        (has_paused &&
         (own.members != u->sent.members || own.classic_bytes != u->sent.classic_bytes)))
        usage_send(c, now_ms);
}

static void usage_start_refresh(struct operation *op)
{
    struct usage_exchange *u = &op->c->usage;

    if (!u->is_sending)
        usage_send(op->c, op->c->replica.now.mono_ms);
    if (!u->is_sending) {
        operation_finish(op);
        return;
    }
    op->work = u->waiting;
    u->waiting = op;
}

/* While each partition stays below half of its share, all stay below half of the limit.
 */
void usage_refresh_for(struct coordinator *c, const char *group)
{
    const uint64_t half = (uint64_t)config_number(c->o.config, CONFIG_GROUPS_MAX) / 2;

    if (c->replica.partition > 0 && !c->usage.has_failed &&
        (c->groups.by_name.count >= half / INTERNAL_PARTITIONS ||
         usage_total(c).groups >= half) &&
        group_name_is_valid(group) && !coordinator_knows(c, group))
        operation_begin(c, group, NULL, true, NULL, usage_start_refresh);
}
