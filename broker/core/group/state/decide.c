/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/decide.h"

#include "broker/core/group/state/reconcile.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

#include <string.h>

/* An epoch is told to a member once and never again; 2^31 of them outlast any group. */
int32_t decide_epoch(const struct group *g)
{
    if (g == NULL)
        return 1;
    CHECK(g->epoch < INT32_MAX);
    return PLANT(22) && g->epoch > 0 ? g->epoch : g->epoch + 1;
}

void decide_group(const char *name, const char *assignor, int64_t wall_ms,
                  struct records *out)
{
    Leat__Group__Group group = LEAT__GROUP__GROUP__INIT;

    group.name = (char *)name;
    group.assignor = (char *)assignor;
    group.active_ms = wall_ms;
    records_group(out, &group);
}

char *decide_describe_reason(struct arena *arena, const char *member_id,
                             const char *client_id, const char *what)
{
    char *text =
        client_id[0] != '\0'
            ? arena_format(arena, "member %s (client %s) %s", member_id, client_id, what)
            : arena_format(arena, "member %s %s", member_id, what);

    CHECK(text != NULL); /* as must_alloc */
    return text;
}

void decide_reason(const struct group *g, const char *reason, int64_t wall_ms,
                   struct records *out)
{
    Leat__Group__Group group = LEAT__GROUP__GROUP__INIT;

    group.name = g->name;
    group.assignor = g->assignor;
    group.rebalance = records_rebalance(out, reason, wall_ms);
    records_group(out, &group);
}

static char *decide_text(const char *text)
{
    return (char *)(text != NULL ? text : "");
}

/* What in this join starts a rebalance; NULL: nothing. */
static const char *decide_join_cause(const struct group *g, const struct join *j)
{
    const char *former_id = decide_text(j->former_id);
    const struct member *m =
        g != NULL ? group_member(g, former_id[0] != '\0' ? former_id : j->member_id)
                  : NULL;

    if (m == NULL)
        return "joined";
    if (m->protocols.count > 0) /* it is being converted */
        return NULL;
    if (!topic_names_equal(member_topics(m),
                           (struct topic_names){j->topics, j->topic_count}))
        return strcmp(m->pattern, decide_text(j->pattern)) == 0 &&
                       topic_names_equal(m->named, j->named) && m->pattern[0] != '\0'
                   ? "has a pattern that matches other topics now"
                   : "changed its subscription";
    return m->kind == j->kind && m->kind == MEMBER_CONSUMER &&
                   strcmp(m->assignor, decide_text(j->own_assignor)) != 0
               ? "asked for another assignor"
               : NULL;
}

void decide_join(const struct group *g, const struct join *j, int64_t wall_ms,
                 struct records *out)
{
    Leat__Group__Member member = LEAT__GROUP__MEMBER__INIT;
    const char *cause = decide_join_cause(g, j);

    CHECK(g != NULL || j->assignor != NULL);
    if (j->assignor != NULL && (g == NULL || strcmp(g->assignor, j->assignor) != 0))
        decide_group(j->group, j->assignor, wall_ms, out);
    member.group = (char *)j->group;
    member.member_id = (char *)j->member_id;
    member.instance_id = decide_text(j->instance_id);
    member.former_id = decide_text(j->former_id);
    member.client_id = decide_text(j->client_id);
    member.host = decide_text(j->host);
    member.topics = j->topics;
    member.n_topics = j->topic_count;
    member.session_timeout_ms = j->session_ms;
    member.rebalance_timeout_ms = j->rebalance_ms;
    member.epoch = decide_epoch(g);
    member.kind = (Leat__Group__Member__Kind)j->kind;
    member.pattern = decide_text(j->pattern);
    member.named = j->named.items;
    member.n_named = j->named.count;
    member.rack = decide_text(j->rack);
    member.assignor = decide_text(j->own_assignor);
    member.is_update = j->is_update;
    member.is_away = j->is_away;
    if (cause != NULL)
        member.rebalance = records_rebalance(
            out,
            decide_describe_reason(&out->arena, j->member_id, member.client_id, cause),
            wall_ms);
    records_member(out, &member);
}

struct join decide_update_of(const struct member *m)
{
    return (struct join){.group = m->group->name,
                         .member_id = m->id,
                         .instance_id = m->instance_id,
                         .client_id = m->client_id,
                         .host = m->host,
                         .topics = m->topics,
                         .topic_count = m->topic_count,
                         .session_ms = m->session_ms,
                         .rebalance_ms = m->rebalance_ms,
                         .kind = m->kind,
                         .pattern = m->pattern,
                         .named = m->named,
                         .rack = m->rack,
                         .own_assignor = m->assignor,
                         .is_away = m->is_away,
                         .is_update = true};
}

bool decide_changes_member(const struct member *m, const struct join *update)
{
    const struct topic_names topics = {update->topics, update->topic_count};

    return m->session_ms != update->session_ms ||
           m->rebalance_ms != update->rebalance_ms ||
           strcmp(m->pattern, update->pattern) != 0 ||
           strcmp(m->rack, update->rack) != 0 ||
           strcmp(m->assignor, update->own_assignor) != 0 ||
           (topics.items != m->topics && !topic_names_equal(topics, member_topics(m))) ||
           (update->named.items != m->named.items &&
            !topic_names_equal(update->named, m->named));
}

/* What the member itself gives up returns in a later step. It reads that again from the
 * committed offset, so its commits from before must be refused. */
static bool decide_must_wait_for(const void *member, const struct topic_partition *p)
{
    const struct member *m = member;

    return group_holds(m->group, m, p) || share_has(&m->revoking, p);
}

/* `told`: what it may work on changes, so it takes a new epoch. */
static void assign_anew(const struct member *m, bool told, const struct share *assigned,
                        const struct share *revoking, struct records *out)
{
    Leat__Group__Assignment assignment = LEAT__GROUP__ASSIGNMENT__INIT;

    assignment.group = m->group->name;
    assignment.member_id = m->id;
    assignment.epoch = told ? decide_epoch(m->group) : m->epoch;
    assignment.previous_epoch = told ? m->epoch : m->previous_epoch;
    records_assignment(out, &assignment, assigned, revoking);
}

void decide_keep(const struct member *m, const struct share *assigned,
                 const struct share *revoking, struct records *out)
{
    assign_anew(m, false, assigned, revoking, out);
}

static struct step decide_reconcile(const struct member *m, const struct share *assigned,
                                    const struct share *owned)
{
    CHECK(m->group->has_targets);
    return reconcile_step(&(struct reconcile){.assigned = assigned,
                                              .revoking = &m->revoking,
                                              .target = &m->target,
                                              .owned = owned,
                                              .is_held = decide_must_wait_for,
                                              .ctx = m});
}

bool decide_step(const struct member *m, const struct share *owned, struct records *out)
{
    struct step step;

    if (member_is_settled(m))
        return false;
    step = decide_reconcile(m, &m->assigned, owned);
    if (!step.changed)
        return false;
    /* A consumer's commit of the current epoch is stored for any partition. So the end of
     * a revocation also takes a new epoch, as in Kafka: it fences commits still in
     * flight. */
    assign_anew(m, step.told || m->kind == MEMBER_CONSUMER, &step.assigned,
                &step.revoking, out);
    share_release(&step.assigned);
    share_release(&step.revoking);
    return true;
}

bool decide_step_after_join(const struct member *m, const struct share *owned,
                            struct records *out)
{
    struct share needed = share_either(owned, &m->target);
    struct share kept = share_both(&m->assigned, &needed);
    struct step step = decide_reconcile(m, &kept, owned);
    const bool has_released = kept.count < m->assigned.count;

    if (step.changed || has_released)
        assign_anew(m, step.told || has_released, step.changed ? &step.assigned : &kept,
                    step.changed ? &step.revoking : &m->revoking, out);
    share_release(&step.assigned);
    share_release(&step.revoking);
    share_release(&kept);
    share_release(&needed);
    return step.changed || has_released;
}

bool member_can_step(const struct member *m)
{
    struct step step;

    if (m->revoking.count > 0 || member_is_settled(m))
        return m->revoking.count > 0;
    step = decide_reconcile(m, &m->assigned, NULL);
    share_release(&step.assigned);
    share_release(&step.revoking);
    return step.changed;
}

bool decide_stay(const struct member *m, struct records *out)
{
    struct share kept = share_both(&m->assigned, &m->target);
    bool loses = !share_equal(&kept, &m->assigned);
    bool changed = loses || m->revoking.count > 0;

    CHECK(m->group->has_targets);
    if (changed)
        assign_anew(m, loses, &kept, &(struct share){0}, out);
    share_release(&kept);
    return changed;
}

void decide_leave(const struct member *m, const char *what, int64_t wall_ms,
                  struct records *out)
{
    Leat__Group__RemoveMember remove = LEAT__GROUP__REMOVE_MEMBER__INIT;

    remove.group = m->group->name;
    remove.member_id = m->id;
    remove.epoch = decide_epoch(m->group);
    remove.at_ms = wall_ms;
    if (what != NULL)
        remove.rebalance = records_rebalance(
            out, decide_describe_reason(&out->arena, m->id, m->client_id, what), wall_ms);
    records_remove_member(out, &remove);
}

enum claim member_claim(const struct member *m, int32_t epoch)
{
    if (epoch == m->epoch)
        return CLAIM_CURRENT;
    return epoch == m->previous_epoch ? CLAIM_PREVIOUS : CLAIM_FENCED;
}

bool member_may_commit(const struct member *m, enum claim claim,
                       const struct topic_partition *at)
{
    switch (claim) {
    case CLAIM_CURRENT: break;
    case CLAIM_PREVIOUS:
        if (share_has(&m->gained, at))
            return false;
        break;
    case CLAIM_FENCED: return false;
    }
    return share_has(&m->assigned, at) || share_has(&m->revoking, at);
}
