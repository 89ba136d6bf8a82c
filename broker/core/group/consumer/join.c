/* SPDX-License-Identifier: Apache-2.0
 *
 * Join: be a member first (a record), then hear what is free for it at once (a second
 * one), so that nobody waits a heartbeat to begin. */
#include "broker/core/group/state/assign.h"
#include "broker/core/group/operation/limits.h"
#include "broker/core/group/operation/lobby.h"
#include "broker/core/settings/config.h"

#include "proto/base/name.h"
#include "broker/core/group/consumer/requests.h"

#include <stdlib.h>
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
    a->heartbeat_interval_ms = coordinator_heartbeat_ms(op->c, m);
    if (a->member_id == NULL ||
        !share_to_wire(op->c, op->request, &m->assigned, &a->assigned, &a->n_assigned))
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

    m->away = false;
    member_heard(op->c, m);
    member_watch_release(op->c, m, true);
    coordinator_settle(op->c, m->group);
    records_init(&records);
    if (decide_step(m, NULL, &records)) {
        operation_propose(op, &records, stepped);
        return;
    }
    records_release(&records);
    answer(op, m);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Sort the subscription in place, each topic once. */
static size_t sort_topics(char **topics, size_t n)
{
    size_t kept = 0;

    if (n == 0)
        return 0;
    qsort(topics, n, sizeof *topics, compare_names);
    for (size_t i = 0; i < n; i++)
        if (kept == 0 || strcmp(topics[kept - 1], topics[i]) != 0)
            topics[kept++] = topics[i];
    return kept;
}

/* The assignor is the group's: who is alone may choose it, others must agree. NULL if it
 * was refused. */
static const char *choose_assignor(struct operation *op, const struct group *g,
                                   const struct member *self)
{
    const char *wanted = wishes(op)->assignor;
    bool alone =
        g == NULL || g->members.count == 0 || (g->members.count == 1 && self != NULL);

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
 * line, heartbeats may have come that wait behind it. */
static bool is_in_use(const struct operation *op, const struct member *self)
{
    return self != operation_member(op) &&
           (operation_member(op) != NULL || !member_is_gone(op->c, self, op->since_ms));
}

static void start(struct operation *op)
{
    struct coordinator *c = op->c;
    const Leat__GroupJoinRequest *w = wishes(op);
    const struct group *g = operation_group(op);
    const struct member *self = find_self(op, g);
    struct join j = {.group = op->line->key, .member_id = op->member_id};
    struct records records;

    if (is_taken(op, g)) {
        operation_refuse(op, STATUS_INCONSISTENT_GROUP_PROTOCOL,
                         "group '%.100s' has members that are Kafka clients; stop them "
                         "first, or use another group",
                         op->line->key);
        return;
    }
    if (g == NULL && !limits_admit_group(op))
        return;
    if (self != NULL && is_in_use(op, self)) {
        operation_refuse(op, STATUS_UNRELEASED_INSTANCE,
                         "instance '%.100s' is in the group already, as member '%.64s'",
                         self->instance_id, self->id);
        return;
    }
    if (g != NULL && self == NULL &&
        (int64_t)g->members.count >= config_number(c->o.config, CONFIG_GROUP_SIZE_MAX)) {
        operation_refuse(op, STATUS_GROUP_FULL, NULL);
        return;
    }
    j.assignor = choose_assignor(op, g, self);
    if (j.assignor == NULL)
        return;
    j.instance_id = w->instance_id;
    if (self != NULL && strcmp(self->id, op->member_id) != 0)
        j.former_id = self->id;
    j.client_id = w->client_id;
    j.host = op->request->host != NULL ? op->request->host : "";
    j.topics = w->topics;
    j.topic_count = w->n_topics;
    j.session_ms = w->session_timeout_ms;
    j.rebalance_ms = w->rebalance_timeout_ms;
    records_init(&records);
    decide_join(g, &j, c->replica.now.wall_ms, &records);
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

/* Of a name that topic_name_is_valid refuses. */
static const char *join_topic_fault(const char *name)
{
    if (name[0] == '\0')
        return "is empty";
    if (strlen(name) > TOPIC_NAME_MAX)
        return "is longer than 249 bytes";
    return strspn(name, ".") == strlen(name) ? "is '.' or '..'"
                                             : "has a character outside [a-zA-Z0-9._-]";
}

static bool join_admit_topics(const struct coordinator *c, struct request *r,
                              const Leat__GroupJoinRequest *w)
{
    if (w->n_topics > limits_topics_max(c)) {
        request_refuse(r, STATUS_TOO_MANY,
                       "the member subscribes to %zu topics, more than the cluster can "
                       "hold (topics.max); subscribe to at most %zu",
                       w->n_topics, limits_topics_max(c));
        return false;
    }
    for (size_t i = 0; i < w->n_topics; i++)
        if (!topic_name_is_valid(w->topics[i])) {
            request_refuse(r, STATUS_INVALID_TOPIC, "the name of subscribed topic %zu %s",
                           i + 1, join_topic_fault(w->topics[i]));
            return false;
        }
    return true;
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
    return limits_admit_timeouts(c, r, w->session_timeout_ms, w->rebalance_timeout_ms);
}

void request_join(struct coordinator *c, struct request *r)
{
    /* The request is ours while it is here: defaults are written into it. */
    Leat__GroupJoinRequest *w = (Leat__GroupJoinRequest *)r->header;
    char name[UUID_TEXT];

    if (!coordinator_takes_name(c, r, w->group) || !join_admit_ids(r, w) ||
        !join_admit_topics(c, r, w))
        return;
    if (assignor_find(w->assignor) == NULL) {
        request_refuse(r, STATUS_UNSUPPORTED_ASSIGNOR,
                       "the assignors are 'sticky' and 'range'");
        return;
    }
    if (!join_admit_times(c, r, w))
        return;
    w->n_topics = sort_topics(w->topics, w->n_topics);
    uuid_format(uuid_random(&c->random), name);
    operation_begin(c, w->group, r, true, w->member_id[0] != '\0' ? w->member_id : name,
                    start);
}
