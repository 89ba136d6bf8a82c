/* SPDX-License-Identifier: Apache-2.0
 *
 * JoinGroup: somebody new, a member that shall join again, one that wants something else
 * from now on, or one that was away and comes back. Most wait in the lobby until the
 * generation begins. */
#include "broker/core/group/state/consumer_protocol.h"
#include "broker/core/group/operation/limits.h"
#include "broker/core/group/operation/lobby.h"
#include "broker/core/settings/config.h"
#include "proto/base/memory.h"
#include "broker/core/group/classic/requests.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const Leat__ClassicJoinRequest *wishes(const struct operation *op)
{
    return (const Leat__ClassicJoinRequest *)op->request->header;
}

bool classic_join_is_nameless(const struct operation *op)
{
    const Leat__ClassicJoinRequest *q = wishes(op);

    return q->named_first && q->member_id[0] == '\0' && q->instance_id[0] == '\0';
}

/* ---- who may join ----------------------------------------------------------------- */

/* Those who are there already, one after the other. */
struct others {
    const struct protocols **protocols;
    size_t count;
    size_t bytes;
    size_t name_len; /* of the group's, which stands in each record */
    bool same_type;
};

static void add(struct others *o, const struct protocols *protocols, const char *type,
                const char *wanted)
{
    o->protocols[o->count++] = protocols;
    o->bytes += protocols_bytes(protocols) + GROUP_CLASSIC_NAMES + o->name_len;
    o->same_type &= strcmp(type, wanted) == 0;
}

/* Whether it can share with the others, and all of them fit into one batch of the log.
 * `self` is what the group knows of it, or NULL. False: it was refused. */
static bool against(struct operation *op, const struct group *g, const struct lobby *l,
                    const struct member *self)
{
    size_t room =
        1 + (l != NULL ? l->joins.count : 0) + (g != NULL ? g->members.count : 0);
    struct others o = {.protocols = must_alloc(room * sizeof *o.protocols),
                       .name_len = strlen(op->line->key),
                       .same_type = true};
    const char *type = wishes(op)->protocol_type;
    const struct operation *other;
    const struct member *m;
    bool fits;

    add(&o, &((const struct joiner *)op->work)->protocols,
        self != NULL ? g->generation.type : type, type);
    for (size_t i = 0; l != NULL && (other = map_next(&l->joins, &i)) != NULL;)
        if (strcmp(other->member_id, op->member_id) != 0)
            add(&o, &((const struct joiner *)other->work)->protocols,
                wishes(other)->protocol_type, type);
    for (size_t i = 0; g != NULL && (m = map_next(&g->members, &i)) != NULL;)
        if (m != self && (l == NULL || map_get(&l->joins, bytes_of(m->id)) == NULL))
            add(&o, &m->protocols, g->generation.type, type);
    fits = o.same_type && protocols_choose(o.protocols, o.count) != NULL;
    free(o.protocols);
    if (fits)
        return limits_admit_classic(op, "join metadata", o.bytes, STATUS_GROUP_FULL);
    operation_refuse(op, STATUS_INCONSISTENT_GROUP_PROTOCOL,
                     o.same_type ? NULL
                                 : "the group's members have a different protocol type");
    return false;
}

/* Of those who are to join again some will not, so while that is under way only those
 * count who have. Who is only given a name waits among others of its kind. NULL: the
 * group is not full. */
static const char *classic_join_why_full(const struct operation *op,
                                         const struct group *g, const struct lobby *l)
{
    const struct coordinator *c = op->c;
    size_t max = (size_t)config_number(c->o.config, CONFIG_GROUP_SIZE_MAX);
    size_t there = lobby_gathers(l) ? l->joins.count : g != NULL ? g->members.count : 0;

    if (l != NULL && map_get(&l->joins, bytes_of(op->member_id)) != NULL)
        return NULL; /* it is here already, and comes over another connection */
    if (there >= max)
        return status_text(STATUS_GROUP_FULL);
    if (classic_join_is_nameless(op) && l != NULL && l->expected.count >= max)
        return "group.max.size new members were given an id and have not joined yet";
    return usage_total(c).classic_bytes > LIMITS_CLASSIC_TOTAL_BYTES
               ? "the join metadata and assignments of all groups take more than 256 "
                 "MiB; stop some of their members"
               : NULL;
}

/* ---- the ways to come ------------------------------------------------------------- */

static void wait(struct operation *op)
{
    struct lobby *l = lobby_of(op->c, op->line->key);

    lobby_unexpect(l, op->member_id);
    lobby_join(op->c, l, op);
}

/* Somebody new waits under the same instance id: it is this one, whose connection broke.
 */
static void forget_former(const struct operation *op, struct lobby *l)
{
    const struct operation *other;

    for (size_t i = 0; l != NULL && (other = map_next(&l->joins, &i)) != NULL;)
        if (strcmp(wishes(other)->instance_id, wishes(op)->instance_id) == 0)
            operation_refuse(lobby_take(&l->joins, other->member_id),
                             STATUS_FENCED_INSTANCE, NULL);
}

void classic_join_give_name(struct operation *op)
{
    Leat__ClassicJoinResponse *a = classic_greet(op);

    lobby_expect(op->c, lobby_of(op->c, op->line->key), op->member_id,
                 op->c->replica.now.mono_ms + wishes(op)->session_timeout_ms);
    if (a != NULL)
        a->error = STATUS_MEMBER_ID_REQUIRED;
    operation_answer(op, (ProtobufCMessage *)a);
}

static void come(struct operation *op, const struct group *g, struct lobby *l)
{
    const Leat__ClassicJoinRequest *q = wishes(op);
    const char *why_full = classic_join_why_full(op, g, l);
    struct joiner *j = op->work;

    if (g == NULL && !limits_admit_group(op))
        return;
    if (!operation_admit(op, 1, protobuf_c_message_get_packed_size(&q->base),
                         GROWTH_MEMBERS))
        return;
    if (why_full != NULL) {
        operation_refuse(op, STATUS_GROUP_FULL, "%s", why_full);
        return;
    }
    if (classic_join_is_nameless(op)) {
        classic_join_give_name(op);
        return;
    }
    if (q->instance_id[0] != '\0')
        forget_former(op, l);
    j->until_ms = op->c->replica.now.mono_ms + NEWCOMER_MS;
    wait(op);
}

static void come_again(struct operation *op, struct member *m, const struct lobby *l)
{
    struct joiner *j = op->work;
    struct rejoin r = {.phase = classic_phase(m->group, lobby_gathers(l)),
                       .leads = strcmp(m->group->generation.leader, m->id) == 0,
                       .has_changed = !protocols_equal(&m->protocols, &j->protocols)};

    j->cause = consumer_wants_same(&m->protocols, &j->protocols)
                   ? "asked for a new assignment"
                   : "changed its subscription";
    if (classic_needs_all(&r))
        wait(op);
    else
        classic_tell(op, m, NULL);
}

/* ---- who was away ----------------------------------------------------------------- */

/* With what it knows now the members would still choose the same protocol. */
static bool choice_stands(const struct member *self, const struct protocols *now)
{
    const struct group *g = self->group;
    const struct protocols **all = must_alloc((g->members.count + 1) * sizeof *all);
    const struct member *m;
    const char *choice;
    size_t count = 0;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;)
        all[count++] = m == self ? now : &m->protocols;
    choice = protocols_choose(all, count);
    free(all);
    return choice != NULL && strcmp(choice, g->generation.protocol) == 0;
}

/* It is a member under its new id, and its former self nobody any more. */
static void is_back(struct operation *op)
{
    struct joiner *j = op->work;
    const char *former_id = j->former_id;
    struct member *m = operation_member(op);
    struct lobby *l = lobby_find(op->c, op->line->key);

    j->former_id = NULL;
    if (l != NULL)
        lobby_refuse(l, former_id, STATUS_FENCED_INSTANCE);
    if (classic_phase(m->group, lobby_gathers(l)) == PHASE_JOINING)
        wait(op);
    else
        classic_tell(op, m, former_id);
}

/* If all must join again for it, its record says so, too: it takes a new epoch, which
 * ends the generation. */
static void come_back(struct operation *op, const struct member *m, const struct lobby *l)
{
    const struct group *g = m->group;
    struct joiner *j = op->work;
    struct rejoin r = {.phase = classic_phase(g, lobby_gathers(l)), .was_away = true};
    struct records records;

    r.has_changed = !choice_stands(m, &j->protocols) ||
                    (strcmp(g->generation.type, CONSUMER_PROTOCOL) == 0 &&
                     !consumer_wants_same(&m->protocols, &j->protocols));
    j->former_id = operation_text(op, m->id);
    records_init(&records);
    classic_record(op, g->name, classic_needs_all(&r) ? decide_epoch(g) : m->epoch,
                   &records);
    operation_propose(op, &records, is_back);
}

/* ---- the door --------------------------------------------------------------------- */

static void start(struct operation *op);

static void welcome(struct operation *op, const struct group *g, struct lobby *l)
{
    const Leat__ClassicJoinRequest *q = wishes(op);
    bool is_new = q->member_id[0] == '\0' || lobby_knows(l, q->member_id);
    struct member *self;
    enum status st = classic_identify(g, q->member_id, q->instance_id, &self);

    if (st == STATUS_FENCED_INSTANCE || (st != STATUS_OK && !is_new)) {
        operation_refuse(op, st, NULL);
        return;
    }
    if (!against(op, g, l, self))
        return;
    if (self == NULL)
        come(op, g, l);
    else if (q->member_id[0] != '\0')
        come_again(op, self, l);
    else if (op->alone)
        come_back(op, self, l);
    else
        operation_stand_alone(op, start);
}

static struct joiner *joiner_of(struct operation *op)
{
    const Leat__ClassicJoinRequest *q = wishes(op);
    struct joiner *j = operation_alloc(op, sizeof *j);

    j->until_ms = INT64_MAX;
    j->cause = "joined";
    j->protocols.count = q->n_protocols;
    j->protocols.items = operation_alloc(op, q->n_protocols * sizeof *j->protocols.items);
    for (size_t i = 0; i < q->n_protocols; i++) {
        const ProtobufCBinaryData *metadata = &q->protocols[i]->metadata;

        j->protocols.items[i] =
            (struct protocol){q->protocols[i]->name, {metadata->data, metadata->len}};
    }
    return j;
}

static void start(struct operation *op)
{
    const struct group *g = operation_group(op);

    op->work = joiner_of(op);
    if (g != NULL && g->members.count > 0 && g->is_consumer && !op->alone)
        operation_stand_alone(op, start);
    else if (g != NULL && g->members.count > 0 && g->is_consumer)
        converted_join(op);
    else if (g != NULL && g->members.count > 0 && !group_is_classic(g))
        operation_refuse(op, STATUS_INCONSISTENT_GROUP_PROTOCOL,
                         "group '%.100s' has members that use Leat's own protocol; stop "
                         "them first, or use another group",
                         g->name);
    else
        welcome(op, g, lobby_find(op->c, op->line->key));
}

static bool classic_join_admit_names(struct request *r, const Leat__ClassicJoinRequest *q)
{
    bool fits =
        limits_admit_text(r, "client id", q->client_id, GROUP_CLIENT_ID_MAX) &&
        limits_admit_text(r, "instance id", q->instance_id, GROUP_CLIENT_ID_MAX) &&
        limits_admit_text(r, "protocol type", q->protocol_type, GROUP_CLIENT_ID_MAX);

    for (size_t i = 0; fits && i < q->n_protocols; i++)
        fits = limits_admit_text(r, "name of a protocol", q->protocols[i]->name,
                                 GROUP_CLIENT_ID_MAX);
    return fits;
}

static bool classic_join_admit_protocols(struct request *r,
                                         const Leat__ClassicJoinRequest *q)
{
    if (q->protocol_type[0] == '\0')
        request_refuse(r, STATUS_INCONSISTENT_GROUP_PROTOCOL,
                       "the protocol type is empty");
    else if (q->n_protocols == 0)
        request_refuse(r, STATUS_INCONSISTENT_GROUP_PROTOCOL,
                       "the member names no protocol");
    else if (q->n_protocols > PROTOCOLS_MAX)
        request_refuse(r, STATUS_INVALID_REQUEST,
                       "the member names %zu protocols, but the limit is %d",
                       q->n_protocols, PROTOCOLS_MAX);
    else
        return true;
    return false;
}

/* With a name that people recognize. */
static void request_named(struct coordinator *c, struct request *r,
                          const Leat__ClassicJoinRequest *q)
{
    const char *known = q->instance_id[0] != '\0' ? q->instance_id : q->client_id;
    char id[GROUP_CLIENT_ID_MAX + 1 + UUID_TEXT], random[UUID_TEXT];

    uuid_format(uuid_random(&c->random), random);
    snprintf(id, sizeof id, "%s-%s", known, random);
    operation_begin(c, q->group, r, false, id, start);
}

void request_classic_join(struct coordinator *c, struct request *r)
{
    const Leat__ClassicJoinRequest *q = (const Leat__ClassicJoinRequest *)r->header;

    if (!coordinator_takes_name(c, r, q->group) ||
        !limits_admit_timeouts(c, r, q->session_timeout_ms, q->rebalance_timeout_ms) ||
        !classic_join_admit_protocols(r, q) || !classic_join_admit_names(r, q))
        return;
    if (q->member_id[0] == '\0')
        request_named(c, r, q);
    else
        operation_begin(c, q->group, r, false, q->member_id, start);
}
