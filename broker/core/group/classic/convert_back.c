/* SPDX-License-Identifier: Apache-2.0
 *
 * A group of which only classic members are left becomes classic again with the next
 * join, in one batch of records. Each member keeps its partitions until it joins, and is
 * told to as in any rebalance. */
#include "broker/core/group/classic/requests.h"
#include "broker/core/group/operation/classic_lists.h"
#include "broker/core/group/operation/limits.h"
#include "broker/core/group/operation/lobby.h"
#include "broker/core/group/state/consumer_protocol.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/threshold.h"

#include <string.h>

THRESHOLD(CONVERT_BACK_BYTES_MAX, LIMITS_CLASSIC_GROUP_BYTES, 1);

/* Only each member's first assignor is known. NULL unless that is the same for all, and
 * the joiner has it, too. Older cooperative-sticky leaders ignore what a member with a
 * lower generation owns, so its members must have the same. */
static const char *convert_back_protocol(const struct operation *op,
                                         const struct group *g)
{
    const Leat__ClassicJoinRequest *q = REQUEST_AS(Leat__ClassicJoinRequest, op->request);
    const struct member *first = map_next(&g->members, &(size_t){0}), *m;
    const char *name = first->assignor;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;)
        if (m->kind != MEMBER_CONVERTED || strcmp(name, m->assignor) != 0 ||
            (m->epoch != first->epoch && strcmp(name, "cooperative-sticky") == 0))
            return NULL;
    for (size_t i = 0; i < q->n_protocols; i++)
        if (strcmp(q->protocols[i]->name, name) == 0)
            return name;
    return NULL;
}

/* Version 0: the topics, and no user data. */
static struct bytes convert_back_subscription(struct operation *op,
                                              const struct member *m)
{
    size_t bytes = 2 + 4 + 4;
    struct writer w;

    for (size_t i = 0; i < m->topic_count; i++)
        bytes += 2 + strlen(m->topics[i]);
    w = writer_fixed(operation_alloc(op, bytes), bytes);
    write_i16(&w, 0);
    write_u32(&w, (uint32_t)m->topic_count);
    for (size_t i = 0; i < m->topic_count; i++) {
        write_u16(&w, (uint16_t)strlen(m->topics[i]));
        write_text(&w, m->topics[i]);
    }
    write_i32(&w, -1);
    return (struct bytes){w.data, w.len};
}

static void convert_back_member(struct operation *op, const struct member *m,
                                struct records *records)
{
    struct protocol protocol = {m->assignor, convert_back_subscription(op, m)};
    Leat__Group__Member member = LEAT__GROUP__MEMBER__INIT;

    member.group = m->group->name;
    member.member_id = m->id;
    member.instance_id = m->instance_id;
    member.client_id = m->client_id;
    member.host = m->host;
    member.session_timeout_ms = m->session_ms;
    member.rebalance_timeout_ms = m->rebalance_ms;
    member.epoch = decide_epoch(m->group);
    records_protocols(records, &member,
                      &(struct protocols){.items = &protocol, .count = 1});
    records_member(records, &member);
}

/* What they work on, which another conversion must know. */
static void convert_back_shares(struct operation *op, const struct group *g,
                                struct records *records)
{
    struct given *given = operation_alloc(op, g->members.count * sizeof *given);
    const struct member *m;

    for (size_t i = 0, k = 0; (m = map_next(&g->members, &i)) != NULL; k++) {
        struct share owned = share_either(&m->assigned, &m->revoking);
        ProtobufCBinaryData bytes;

        CHECK(classic_write_assignment(op->c, op->request, &owned, &bytes));
        share_release(&owned);
        given[k] = (struct given){m->id, {bytes.data, bytes.len}};
    }
    records_shares(records, g->name, decide_epoch(g), given, g->members.count);
}

static void convert_back_records(struct operation *op, const struct group *g,
                                 const char *protocol, struct records *records)
{
    const int64_t wall_ms = op->c->replica.now.wall_ms;
    Leat__Group__Generation generation = LEAT__GROUP__GENERATION__INIT;
    Leat__Group__Group ended = LEAT__GROUP__GROUP__INIT;
    const struct member *m;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;)
        decide_leave(m, NULL, wall_ms, records);
    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;)
        convert_back_member(op, m, records);
    generation.group = ended.name = g->name;
    generation.generation = decide_epoch(g);
    generation.protocol_type = answer_constant(CONSUMER_PROTOCOL);
    generation.protocol = answer_constant(protocol);
    records_generation(records, &generation);
    arena_lift(&op->request->arena); /* the group's size is the limit, not the join's */
    convert_back_shares(op, g, records);
    CHECK(generation.generation < INT32_MAX);
    ended.epoch = generation.generation + 1; /* so all must join again */
    records_group(records, &ended);
}

static void convert_back_on_applied(struct operation *op)
{
    const int32_t *epochs = op->work;
    struct lobby *l = lobby_of(op->c, op->line->key);
    const struct group *g = operation_group(op);
    struct member *m;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        m->converted_epoch = *epochs++;
        member_heard(op->c, m);
    }
    lobby_gather(op->c, l);
    lobby_look(op->c, l);
    op->start(op);
}

bool convert_back(struct operation *op)
{
    const struct group *g = operation_group(op);
    const char *protocol = convert_back_protocol(op, g);
    struct member *m;
    struct records records;
    int32_t *epochs;

    CHECK(op->alone && g->is_consumer);
    if (protocol == NULL)
        return false;
    records_init(&records);
    convert_back_records(op, g, protocol, &records);
    if (machine_batch_bytes(records.items, records.count) > CONVERT_BACK_BYTES_MAX) {
        records_release(&records);
        return false;
    }
    op->work = epochs = operation_alloc(op, g->members.count * sizeof *epochs);
    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        *epochs++ = m->epoch;
        m->joined_ms = 0; /* its record of leaving is no departure: unrest.h */
    }
    MARK("a group becomes classic again while it runs");
    operation_propose_checked(op, &records, GROWTH_NONE, convert_back_on_applied);
    return true;
}
