/* SPDX-License-Identifier: Apache-2.0
 *
 * Join: be a member first (a record), then hear what is free for it at once (a second
 * one), so that nobody waits a heartbeat to begin. */
#include "broker/core/group/assign.h"
#include "broker/core/group/lobby.h"
#include "broker/core/settings/config.h"

#include "proto/base/name.h"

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

    return !is_ours && lobby_is_attended(op->c, op->line->group);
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
    struct join j = {.group = op->line->group, .member_id = op->member_id};
    struct records records;

    if (is_taken(op, g)) {
        operation_refuse(op, STATUS_INCONSISTENT_GROUP_PROTOCOL,
                         "group '%.100s' has members that are Kafka clients; stop them "
                         "first, or use another group",
                         op->line->group);
        return;
    }
    if (g == NULL && !coordinator_has_room(c)) {
        operation_refuse(op, STATUS_TOO_MANY,
                         "there are groups.max consumer groups already");
        return;
    }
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
    decide_join(g, &j, c->now.wall_ms, &records);
    operation_propose_checked(op, &records, GROWTH_MEMBERS, joined);
}

static bool member_id_is_valid(const char *id)
{
    size_t len = strlen(id);

    for (size_t i = 0; i < len; i++)
        if (id[i] <= ' ' || id[i] > '~')
            return false;
    return len <= GROUP_MEMBER_ID_MAX;
}

/* Defaults filled in. */
static bool times_are_valid(const struct config *config, Leat__GroupJoinRequest *w)
{
    if (w->session_timeout_ms == 0)
        w->session_timeout_ms =
            (int32_t)config_number(config, CONFIG_GROUP_SESSION_DEFAULT);
    if (w->rebalance_timeout_ms == 0)
        w->rebalance_timeout_ms = (int32_t)config_number(config, CONFIG_GROUP_REBALANCE);
    return w->session_timeout_ms >= config_number(config, CONFIG_GROUP_SESSION_MIN) &&
           w->session_timeout_ms <= config_number(config, CONFIG_GROUP_SESSION_MAX);
}

static bool names_are_valid(char *const *topics, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!topic_name_is_valid(topics[i]))
            return false;
    return true;
}

static enum status validate(const struct coordinator *c, Leat__GroupJoinRequest *w,
                            const char **why)
{
    *why = NULL;
    if (!member_id_is_valid(w->member_id)) {
        *why = "a member id is at most 64 printable characters without spaces";
        return STATUS_INVALID_REQUEST;
    }
    if (w->instance_id[0] != '\0' && (strlen(w->instance_id) > GROUP_CLIENT_ID_MAX ||
                                      !group_name_is_valid(w->instance_id))) {
        *why = "an instance id is at most 249 bytes without control characters";
        return STATUS_INVALID_REQUEST;
    }
    if (strlen(w->client_id) > GROUP_CLIENT_ID_MAX) {
        *why = "a client id is at most 249 bytes";
        return STATUS_INVALID_REQUEST;
    }
    if (w->n_topics > GROUP_TOPICS_MAX) {
        *why = "a member subscribes to at most 1000 topics";
        return STATUS_TOO_MANY;
    }
    if (!names_are_valid(w->topics, w->n_topics))
        return STATUS_INVALID_TOPIC;
    if (assignor_find(w->assignor) == NULL) {
        *why = "the assignors are 'sticky' and 'range'";
        return STATUS_UNSUPPORTED_ASSIGNOR;
    }
    if (!times_are_valid(c->o.config, w))
        return STATUS_INVALID_SESSION_TIMEOUT;
    if (w->rebalance_timeout_ms < 0) {
        *why = "the rebalance timeout must not be negative";
        return STATUS_INVALID_REQUEST;
    }
    return STATUS_OK;
}

void request_join(struct coordinator *c, struct request *r)
{
    /* The request is ours while it is here: defaults are written into it. */
    Leat__GroupJoinRequest *w = (Leat__GroupJoinRequest *)r->header;
    char name[UUID_TEXT];
    const char *why;
    enum status st;

    if (!coordinator_takes_name(c, r, w->group))
        return;
    st = validate(c, w, &why);
    if (st != STATUS_OK) {
        request_refuse(r, st, why != NULL ? "%s" : NULL, why);
        return;
    }
    w->n_topics = sort_topics(w->topics, w->n_topics);
    uuid_format(uuid_random(&c->random), name);
    operation_begin(c, w->group, r, true, w->member_id[0] != '\0' ? w->member_id : name,
                    start);
}
