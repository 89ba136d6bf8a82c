/* SPDX-License-Identifier: Apache-2.0
 *
 * Join: be a member first (a record), then hear what is free for it at once (a second
 * one), so that nobody waits a heartbeat to begin. */
#include "broker/core/group/state/assign.h"
#include "broker/core/group/operation/limits.h"
#include "broker/core/group/operation/lobby.h"
#include "broker/core/settings/config.h"

#include "broker/core/group/consumer/requests.h"
#include "broker/core/group/consumer/subscription.h"
#include "broker/core/settings/levels.h"

#include <string.h>

static const Leat__GroupJoinRequest *wishes(const struct operation *op)
{
    return (const Leat__GroupJoinRequest *)op->request->header;
}

static void answer(struct operation *op, struct member *m)
{
    Leat__GroupJoinResponse *a = request_alloc(op->request, sizeof *a);

    if (a == NULL) {
        operation_answer(op, NULL);
        return;
    }
    leat__group_join_response__init(a);
    a->member_id = answer_text(op->request, op->member_id);
    a->member_epoch = m->epoch;
    a->heartbeat_interval_ms = coordinator_heartbeat_ms(
        op->c, m, REQUEST_AS(Leat__GroupJoinRequest, op->request)->keeps_interval);
    if (a->member_id == NULL || !member_share_to_wire(op->c, op->request, m, &m->assigned,
                                                      &a->assigned, &a->n_assigned))
        a = NULL;
    operation_answer(op, (ProtobufCMessage *)a);
}

/* Removal stands in the same line, so the member is there in both of these. */
static void stepped(struct operation *op)
{
    struct member *m = operation_member(op);

    member_watch_release(op->c, m, false);
    answer(op, m);
}

static void joined(struct operation *op)
{
    struct member *m = operation_member(op);
    struct records records;

    m->away = m->must_rejoin = false;
    m->matched_version = 0;
    m->group->last_join_ms = op->c->replica.now.mono_ms;
    member_heard(op->c, m);
    member_watch_release(op->c, m, true);
    coordinator_settle(op->c, m->group);
    records_init(&records);
    if (m->kind == MEMBER_CONSUMER
            ? decide_step_after_join(m, &(struct share){0}, &records)
            : decide_step(m, NULL, &records)) {
        operation_propose(op, &records, stepped);
        return;
    }
    records_release(&records);
    answer(op, m);
}

/* The assignor is the group's: who is alone may choose it, others must agree. NULL if it
 * was refused. */
static const char *choose_assignor(struct operation *op, const struct group *g,
                                   const struct member *self)
{
    const char *wanted = wishes(op)->assignor;
    bool alone =
        g == NULL || g->members.count == 0 || (g->members.count == 1 && self != NULL);

    if (wishes(op)->consumer_protocol) /* these vote instead */
        return alone ? assignor_name(assignor_find("")) : g->assignor;
    if (wanted[0] == '\0')
        return g != NULL && g->assignor[0] != '\0' ? g->assignor
                                                   : assignor_name(assignor_find(""));
    if (alone || strcmp(g->assignor, wanted) == 0)
        return wanted;
    operation_refuse(op, STATUS_UNSUPPORTED_ASSIGNOR,
                     "group '%.100s' has members that use '%.20s'; join with the same "
                     "assignor, or stop them first",
                     g->name, g->assignor);
    return NULL;
}

/* Its members agree among themselves, or are about to. */
static bool is_taken(const struct operation *op, const struct group *g)
{
    bool is_ours = g != NULL && g->members.count > 0 && !group_is_classic(g);

    return !is_ours && lobby_is_attended(op->c, op->line->key);
}

/* Whose place it takes: what was there before under its instance id, or its own. NULL: it
 * is new. */
static struct member *find_self(const struct operation *op, const struct group *g)
{
    const char *instance = wishes(op)->instance_id;
    struct member *m = NULL;

    if (g != NULL && instance[0] != '\0')
        m = group_instance(g, instance);
    return m != NULL ? m : operation_member(op);
}

/* Two members of one instance would work on the same partitions. While this stood in
 * line, heartbeats may have come that wait behind it. A classic static member says
 * nothing when it stops, and is always replaced. */
static bool is_in_use(const struct operation *op, const struct member *self)
{
    const bool is_classic = self->kind == MEMBER_CONVERTED || self->protocols.count > 0;

    return self != operation_member(op) &&
           (operation_member(op) != NULL ||
            !(is_classic || member_is_gone(self, op->since_ms)));
}

/* False: it was refused. */
static bool join_admit_member(struct operation *op, const struct group *g,
                              const struct member *self)
{
    if (wishes(op)->renews && operation_member(op) == NULL) {
        operation_refuse(op, STATUS_UNKNOWN_MEMBER, NULL);
        return false;
    }
    if (is_taken(op, g) && !wishes(op)->consumer_protocol) {
        operation_refuse(op, STATUS_INCONSISTENT_GROUP_PROTOCOL,
                         "group '%.100s' has members that are Kafka clients; stop them "
                         "first, or use another group",
                         op->line->key);
        return false;
    }
    if (g == NULL)
        return limits_admit_group(op);
    if (self != NULL && is_in_use(op, self))
        operation_refuse(op, STATUS_UNRELEASED_INSTANCE,
                         "instance '%.100s' is in the group already, as member '%.64s'",
                         self->instance_id, self->id);
    else if (self == NULL && (int64_t)g->members.count >=
                                 config_number(op->c->o.config, CONFIG_GROUP_SIZE_MAX))
        operation_refuse(op, STATUS_GROUP_FULL, NULL);
    else
        return true;
    return false;
}

static void start(struct operation *op)
{
    const Leat__GroupJoinRequest *w = wishes(op);
    const struct group *g = operation_group(op);
    const struct member *self = find_self(op, g);
    struct join j = {.group = op->line->key,
                     .member_id = op->member_id,
                     .instance_id = w->instance_id,
                     .client_id = w->client_id,
                     .host = op->request->host,
                     .session_ms = w->session_timeout_ms,
                     .rebalance_ms = w->rebalance_timeout_ms,
                     .kind = w->consumer_protocol ? MEMBER_CONSUMER : MEMBER_PLAIN,
                     .pattern = w->pattern,
                     .rack = w->rack};
    struct records records;

    if (!join_admit_member(op, g, self))
        return;
    if (is_taken(op, g)) {
        convert_group(op);
        return;
    }
    /* The last classic member has just left, and the end of its rebalance is queued. */
    if (lobby_gathers(lobby_find(op->c, op->line->key)))
        lobby_dismiss(op->c, op->line->key);
    j.assignor = choose_assignor(op, g, self);
    if (j.assignor == NULL)
        return;
    if (w->consumer_protocol && w->assignor[0] != '\0')
        j.own_assignor = assignor_name(assignor_find(w->assignor));
    if (self != NULL && strcmp(self->id, op->member_id) != 0)
        j.former_id = self->id;
    subscription_resolve(op, self, (struct topic_names){w->topics, w->n_topics}, &j);
    records_init(&records);
    decide_join(g, &j, op->c->replica.now.wall_ms, &records);
    operation_propose_checked(op, &records, GROWTH_MEMBERS, joined);
}

static bool join_admit_ids(struct request *r, const Leat__GroupJoinRequest *w)
{
    if (!limits_admit_text(r, "member id", w->member_id, GROUP_MEMBER_ID_MAX) ||
        !limits_admit_text(r, "instance id", w->instance_id, GROUP_CLIENT_ID_MAX) ||
        !limits_admit_text(r, "client id", w->client_id, GROUP_CLIENT_ID_MAX))
        return false;
    for (const char *at = w->member_id; *at != '\0'; at++)
        if (*at <= ' ' || *at > '~') {
            request_refuse(r, STATUS_INVALID_REQUEST,
                           "the member id has the byte 0x%02x; use printable ASCII "
                           "without spaces",
                           (unsigned char)*at);
            return false;
        }
    if (w->instance_id[0] == '\0' || group_name_is_valid(w->instance_id))
        return true;
    request_refuse(r, STATUS_INVALID_REQUEST, "the instance id %s",
                   group_name_fault(w->instance_id));
    return false;
}

bool join_admit_assignor(struct request *r, const char *name, bool consumer_protocol)
{
    if (assignor_find(name) != NULL &&
        strcmp(name, consumer_protocol ? "sticky" : "uniform") != 0)
        return true;
    request_refuse(r, STATUS_UNSUPPORTED_ASSIGNOR, "the assignors are '%s' and 'range'",
                   consumer_protocol ? "uniform" : "sticky");
    return false;
}

static bool join_admit_protocol(const struct coordinator *c, struct request *r,
                                const Leat__GroupJoinRequest *w)
{
    if (w->consumer_protocol && c->o.image->level < LEVEL_OF_CONSUMER_PROTOCOL)
        request_refuse(r, STATUS_UNSUPPORTED_VERSION,
                       "use group.protocol=classic: group.protocol=consumer is possible "
                       "once " LEVEL_WAY);
    else if (!w->consumer_protocol && (w->pattern[0] != '\0' || w->rack[0] != '\0'))
        request_refuse(r, STATUS_INVALID_REQUEST,
                       "a pattern or a rack needs consumer_protocol");
    else
        return limits_admit_text(r, "rack", w->rack, GROUP_CLIENT_ID_MAX) &&
               subscription_admit_pattern(r, w->pattern);
    return false;
}

/* Fills in the defaults. */
static bool join_admit_times(const struct coordinator *c, struct request *r,
                             Leat__GroupJoinRequest *w)
{
    if (w->session_timeout_ms == 0)
        w->session_timeout_ms =
            (int32_t)config_number(c->o.config, CONFIG_GROUP_SESSION_DEFAULT);
    if (w->rebalance_timeout_ms == 0)
        w->rebalance_timeout_ms =
            (int32_t)config_number(c->o.config, CONFIG_GROUP_REBALANCE);
    if (!w->consumer_protocol || w->rebalance_timeout_ms < 0)
        return limits_admit_timeouts(c, r, w->session_timeout_ms,
                                     w->rebalance_timeout_ms);
    w->session_timeout_ms = coordinator_session_ms(c, w->group);
    return true;
}

void request_join(struct coordinator *c, struct request *r)
{
    /* The request is ours while it is here: defaults are written into it. */
    Leat__GroupJoinRequest *w = (Leat__GroupJoinRequest *)r->header;
    char name[UUID_TEXT];

    if (!coordinator_takes_name(c, r, w->group) || !join_admit_ids(r, w) ||
        !join_admit_protocol(c, r, w) ||
        !subscription_admit_topics(c, r, w->topics, w->n_topics) ||
        !join_admit_assignor(r, w->assignor, w->consumer_protocol) ||
        !join_admit_times(c, r, w))
        return;
    w->n_topics = topic_names_sort(w->topics, w->n_topics);
    uuid_format(uuid_random(&c->random), name);
    operation_begin(c, w->group, r, true, w->member_id[0] != '\0' ? w->member_id : name,
                    start);
}
