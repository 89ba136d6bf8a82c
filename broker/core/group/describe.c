/* SPDX-License-Identifier: Apache-2.0
 *
 * What operators ask: which groups there are, and who is in them. */
#include "broker/core/group/operation/limits.h"
#include "broker/core/group/operation/lobby.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/permit.h"
#include "broker/core/group/classic/requests.h"
#include "broker/core/group/coordinator_inner.h"

#include <string.h>

static void reply(struct request *r, void *answer, const char *advice)
{
    if (answer != NULL)
        request_answer(r, answer);
    else
        limits_refuse_answer(r, advice);
}

const char *coordinator_group_state(const struct coordinator *c, const struct group *g)
{
    bool gathers = lobby_gathers(lobby_find(c, g->name));

    return gathers || group_is_classic(g) ? phase_name(classic_phase(g, gathers))
                                          : group_state(g);
}

/* ---- list ------------------------------------------------------------------------- */

static Leat__GroupSummary *summary(const struct coordinator *c, struct request *r,
                                   const struct group *g)
{
    bool classic = group_is_classic(g);
    Leat__GroupSummary *s = request_alloc(r, sizeof *s);

    if (s == NULL)
        return NULL;
    leat__group_summary__init(s);
    s->name = answer_text(r, g->name);
    s->state = answer_text(r, coordinator_group_state(c, g));
    s->members = (uint32_t)g->members.count;
    s->epoch = classic ? g->generation.number : g->epoch;
    s->consumer_protocol = g->is_consumer;
    s->is_assigning = !classic && g->stale && g->members.count > 0;
    s->assignor = answer_text(r, classic ? g->generation.protocol : group_assignor(g));
    s->protocol_type = answer_text(r, classic ? g->generation.type : "");
    return s->name && s->state && s->assignor && s->protocol_type ? s : NULL;
}

static Leat__GroupListResponse *list(struct coordinator *c, struct request *r)
{
    Leat__GroupListResponse *a = request_alloc(r, sizeof *a);
    struct group *g;

    if (a == NULL)
        return NULL;
    leat__group_list_response__init(a);
    a->groups = request_alloc(r, (c->groups.by_name.count + 1) * sizeof(void *));
    if (a->groups == NULL)
        return NULL;
    for (size_t i = 0; (g = map_next(&c->groups.by_name, &i)) != NULL;) {
        if (!permit_shows(r, ACL_GROUP, bytes_of(g->name)))
            continue;
        coordinator_settle(c, g);
        a->groups[a->n_groups] = summary(c, r, g);
        if (a->groups[a->n_groups++] == NULL)
            return NULL;
    }
    return a;
}

void request_group_list(struct coordinator *c, struct request *r)
{
    limits_reserve_rows(r, c->groups.by_name.count);
    reply(r, list(c, r), "delete groups with long names");
}

/* ---- describe --------------------------------------------------------------------- */

/* What it works on is what it has and what it has not given up yet. */
static bool member_shares(const struct coordinator *c, struct request *r,
                          const struct member *m, Leat__MemberInfo *info)
{
    struct share works_on = share_either(&m->assigned, &m->revoking);
    bool fits =
        member_share_to_wire(c, r, m, &works_on, &info->assigned, &info->n_assigned) &&
        member_share_to_wire(c, r, m, &m->target, &info->target, &info->n_target);

    share_release(&works_on);
    return fits;
}

static bool describe_names(struct request *r, struct topic_names names, char ***out,
                           size_t *count)
{
    *out = (char **)request_alloc(r, (names.count + 1) * sizeof(char *));
    for (; *out != NULL && *count < names.count; ++*count) {
        (*out)[*count] = answer_text(r, names.items[*count]);
        if ((*out)[*count] == NULL)
            return false;
    }
    return *out != NULL;
}

static bool describe_member(const struct coordinator *c, struct request *r,
                            const struct member *m, Leat__MemberInfo *info)
{
    info->rack = answer_text(r, m->rack);
    info->pattern = answer_text(r, m->pattern);
    return info->rack != NULL && info->pattern != NULL &&
           (REQUEST_AS(Leat__GroupDescribeRequest, r)->omits_subscriptions ||
            (describe_names(r, member_topics(m), &info->topics, &info->n_topics) &&
             describe_names(r, m->named, &info->named_topics, &info->n_named_topics))) &&
           member_shares(c, r, m, info);
}

static Leat__MemberInfo *member_info(const struct coordinator *c, struct request *r,
                                     const struct member *m)
{
    Leat__MemberInfo *info = request_alloc(r, sizeof *info);

    if (info == NULL)
        return NULL;
    leat__member_info__init(info);
    info->member_id = answer_text(r, m->id);
    info->client_id = answer_text(r, m->client_id);
    info->host = answer_text(r, m->host);
    info->instance_id = answer_text(r, m->instance_id);
    info->protocol = answer_constant(
        m->kind == MEMBER_CONSUMER                              ? "consumer"
        : m->kind == MEMBER_CONVERTED || m->protocols.count > 0 ? "classic"
                                                                : "native");
    info->epoch = m->epoch;
    info->is_away = m->away || m->is_away;
    info->heartbeat_age_ms = c->replica.now.mono_ms - m->heard_ms;
    info->session_timeout_ms = m->session_ms;
    return info->member_id && info->client_id && info->host && info->instance_id &&
                   (group_is_classic(m->group) ? describe_classic(c, r, m, info)
                                               : describe_member(c, r, m, info))
               ? info
               : NULL;
}

static bool describe(struct coordinator *c, struct request *r, struct group *g,
                     Leat__GroupInfo *info)
{
    bool classic = group_is_classic(g);
    const struct member *m;

    coordinator_settle(c, g);
    info->state = answer_text(r, coordinator_group_state(c, g));
    info->epoch = classic ? g->generation.number : g->epoch;
    info->consumer_protocol = g->is_consumer;
    info->is_assigning = !classic && g->stale && g->members.count > 0;
    info->assignment_epoch = info->is_assigning ? g->target_epoch : info->epoch;
    info->rebalance_reason =
        answer_text(r, g->rebalance_reason != NULL ? g->rebalance_reason : "");
    info->rebalance_ms = g->rebalance_ms;
    info->assignor = answer_text(r, classic ? g->generation.protocol : group_assignor(g));
    info->protocol_type = answer_text(r, classic ? g->generation.type : "");
    info->coordinator = c->o.node_id;
    info->members = request_alloc(r, (g->members.count + 1) * sizeof(void *));
    if (!info->state || !info->assignor || !info->protocol_type ||
        !info->rebalance_reason || !info->members)
        return false;
    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        info->members[info->n_members] = member_info(c, r, m);
        if (info->members[info->n_members++] == NULL)
            return false;
    }
    return true;
}

static Leat__GroupInfo *group_info(struct coordinator *c, struct request *r, char *name)
{
    Leat__GroupInfo *info = request_alloc(r, sizeof *info);
    struct group *g = groups_find(&c->groups, name);

    if (info == NULL)
        return NULL;
    leat__group_info__init(info);
    info->name = name;
    info->error = permit(r, ACL_GROUP, bytes_of(name));
    if (info->error)
        return info;
    if (!group_name_is_valid(name))
        info->error = STATUS_INVALID_GROUP;
    else if (g == NULL)
        info->error = STATUS_GROUP_NOT_FOUND;
    else if (!describe(c, r, g, info))
        return NULL;
    return info;
}

static Leat__GroupDescribeResponse *describe_all(struct coordinator *c, struct request *r)
{
    const Leat__GroupDescribeRequest *q = (const Leat__GroupDescribeRequest *)r->header;
    Leat__GroupDescribeResponse *a = request_alloc(r, sizeof *a);

    if (a == NULL)
        return NULL;
    leat__group_describe_response__init(a);
    a->groups = request_alloc(r, (q->n_groups + 1) * sizeof(void *));
    for (size_t i = 0; a->groups != NULL && i < q->n_groups; i++) {
        a->groups[i] = group_info(c, r, q->groups[i]);
        if (a->groups[i] == NULL)
            return NULL;
        a->n_groups++;
    }
    return a->groups != NULL ? a : NULL;
}

void request_group_describe(struct coordinator *c, struct request *r)
{
    /* A member's topics are listed three times: subscribed, assigned and target. */
    limits_reserve_rows(r, 3 * c->o.image->by_name.count);
    reply(r, describe_all(c, r), "describe fewer or smaller groups");
}
