/* SPDX-License-Identifier: Apache-2.0
 *
 * Classic members in a group that follows the consumer protocol. The broker assigns their
 * partitions, and a member's generation is its own epoch. A heartbeat tells it to join
 * again when it can take a step; the join says what it still owns and takes that step;
 * the sync tells it the result. It waits for no other member, and is never the leader. */
#include "broker/core/group/classic/requests.h"
#include "broker/core/group/operation/classic_lists.h"
#include "broker/core/group/operation/lobby.h"
#include "broker/core/group/state/consumer_protocol.h"
#include "broker/core/settings/config.h"
#include "proto/base/check.h"

#include <string.h>

static const Leat__ClassicJoinRequest *converted_join_request(const struct operation *op)
{
    return REQUEST_AS(Leat__ClassicJoinRequest, op->request);
}

static struct bytes converted_subscription(const struct operation *op)
{
    const ProtobufCBinaryData *data = &converted_join_request(op)->protocols[0]->metadata;

    return (struct bytes){data->data, data->len};
}

static void converted_answer_join(struct operation *op)
{
    Leat__ClassicJoinResponse *a = classic_greet(op);
    struct member *m = operation_member(op);

    member_watch_release(op->c, m, true);
    if (a != NULL) {
        a->generation = m->epoch;
        a->protocol_type = converted_join_request(op)->protocol_type;
        a->protocol = converted_join_request(op)->protocols[0]->name;
    }
    operation_answer(op, (ProtobufCMessage *)a);
}

static void converted_on_joined(struct operation *op)
{
    struct share owned = classic_owned_partitions(op->c, converted_subscription(op));
    struct member *m = operation_member(op);
    struct records records;
    bool has_step;

    m->away = m->must_rejoin = false;
    m->converted_epoch = 0;
    member_heard(op->c, m);
    coordinator_settle(op->c, m->group);
    records_init(&records);
    has_step = decide_step_after_join(m, &owned, &records);
    share_release(&owned);
    if (has_step) {
        operation_propose(op, &records, converted_answer_join);
        return;
    }
    records_release(&records);
    converted_answer_join(op);
}

/* Whose place the joiner takes; NULL if it is new. */
static enum status converted_find_self(const struct operation *op, const struct group *g,
                                       struct member **self)
{
    const Leat__ClassicJoinRequest *q = converted_join_request(op);
    const enum status st = classic_identify(g, q->member_id, q->instance_id, self);

    if (st == STATUS_UNKNOWN_MEMBER &&
        (q->member_id[0] == '\0' ||
         lobby_knows(lobby_find(op->c, g->name), q->member_id)))
        return STATUS_OK;
    if (st || (*self)->kind == MEMBER_CONVERTED)
        return st;
    /* As among classic members, a new process fences the instance's former one. */
    return q->member_id[0] != '\0' ? STATUS_UNKNOWN_MEMBER : STATUS_OK;
}

static void converted_propose_join(struct operation *op, const struct group *g,
                                   const struct member *self, struct topic_names topics)
{
    const Leat__ClassicJoinRequest *q = converted_join_request(op);
    struct lobby *l = lobby_find(op->c, g->name);
    struct join j = {.group = g->name,
                     .member_id = op->member_id,
                     .instance_id = self != NULL ? self->instance_id : q->instance_id,
                     .client_id = q->client_id,
                     .host = op->request->host,
                     .topics = topics.items,
                     .topic_count = topics.count,
                     .session_ms = q->session_timeout_ms,
                     .rebalance_ms = q->rebalance_timeout_ms,
                     .kind = MEMBER_CONVERTED,
                     .own_assignor = q->protocols[0]->name};
    struct records records;

    if (self != NULL && strcmp(self->id, op->member_id) != 0)
        j.former_id = self->id;
    if (l != NULL && lobby_unexpect(l, op->member_id))
        lobby_look(op->c, l);
    records_init(&records);
    decide_join(g, &j, op->c->replica.now.wall_ms, &records);
    operation_propose_checked(op, &records, self != NULL ? GROWTH_NONE : GROWTH_MEMBERS,
                              converted_on_joined);
}

void converted_join(struct operation *op)
{
    const Leat__ClassicJoinRequest *q = converted_join_request(op);
    const struct group *g = operation_group(op);
    const struct lobby *l = lobby_find(op->c, g->name);
    const size_t max = (size_t)config_number(op->c->o.config, CONFIG_GROUP_SIZE_MAX);
    struct topic_names topics;
    struct member *self;
    const enum status st = converted_find_self(op, g, &self);

    CHECK(op->alone && g->is_consumer && !lobby_gathers(l));
    if (st)
        operation_refuse(op, st, NULL);
    else if (strcmp(q->protocol_type, CONSUMER_PROTOCOL) != 0 ||
             !classic_subscribed_topics(op, converted_subscription(op), &topics))
        operation_refuse(op, STATUS_INCONSISTENT_GROUP_PROTOCOL,
                         "the group follows the consumer protocol, and takes only "
                         "classic members that are consumers");
    else if (convert_back(op))
        return;
    else if (self == NULL &&
             (g->members.count >= max ||
              (classic_join_is_nameless(op) && l != NULL && l->expected.count >= max)))
        operation_refuse(op, STATUS_GROUP_FULL, NULL);
    else if (classic_join_is_nameless(op))
        classic_join_give_name(op);
    else
        converted_propose_join(op, g, self, topics);
}

void converted_sync(struct operation *op, struct member *m)
{
    Leat__ClassicSyncResponse *a =
        ANSWER_NEW(Leat__ClassicSyncResponse, leat__classic_sync_response, op->request);

    CHECK(m->kind == MEMBER_CONVERTED);
    member_heard(op->c, m);
    if (a != NULL) {
        a->protocol_type = answer_constant(CONSUMER_PROTOCOL);
        a->protocol = answer_text(op->request, m->assignor);
        if (a->protocol == NULL ||
            !classic_write_assignment(op->c, op->request, &m->assigned, &a->assignment))
            a = NULL;
    }
    operation_answer(op, (ProtobufCMessage *)a);
}

bool converted_must_rejoin(struct coordinator *c, struct member *m)
{
    CHECK(m->kind == MEMBER_CONVERTED);
    coordinator_settle(c, m->group);
    m->must_rejoin = m->has_lost_topic || member_can_step(m);
    member_watch_release(c, m, false);
    return m->must_rejoin;
}
