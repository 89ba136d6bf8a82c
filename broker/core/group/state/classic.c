/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/classic.h"

#include <string.h>

enum phase classic_phase(const struct group *g, bool gathering)
{
    if (gathering)
        return PHASE_JOINING;
    if (g == NULL || g->members.count == 0)
        return PHASE_EMPTY;
    if (g->epoch != g->generation.number)
        return PHASE_JOINING;
    return g->generation.given ? PHASE_STABLE : PHASE_SYNCING;
}

const char *phase_name(enum phase phase)
{
    switch (phase) {
    case PHASE_EMPTY: return "empty";
    case PHASE_JOINING: return "joining";
    case PHASE_SYNCING: return "syncing";
    case PHASE_STABLE: break;
    }
    return "stable";
}

enum status classic_identify(const struct group *g, const char *id, const char *instance,
                             struct member **out)
{
    struct member *m;

    *out = NULL;
    if (g == NULL || !(group_is_classic(g) || g->is_consumer))
        return STATUS_UNKNOWN_MEMBER;
    m = group_member(g, id);
    if (m == NULL || (instance[0] != '\0' && strcmp(m->instance_id, instance) != 0)) {
        m = instance[0] != '\0' ? group_instance(g, instance) : NULL;
        if (m == NULL)
            return STATUS_UNKNOWN_MEMBER;
        if (id[0] != '\0')
            return STATUS_FENCED_INSTANCE;
    }
    *out = m;
    return STATUS_OK;
}

enum status classic_admit(const struct group *g, const struct claimant *who,
                          struct member **out)
{
    enum status st = who->id[0] != '\0' ? classic_identify(g, who->id, who->instance, out)
                                        : STATUS_UNKNOWN_MEMBER;

    if (st == STATUS_OK && g->is_consumer && (*out)->kind != MEMBER_CONVERTED)
        return STATUS_UNKNOWN_MEMBER;
    if (st == STATUS_OK && (*out)->converted_epoch > 0 &&
        who->generation == (*out)->converted_epoch)
        return STATUS_OK;
    if (st == STATUS_OK &&
        who->generation != (g->is_consumer ? (*out)->epoch : g->generation.number))
        return STATUS_ILLEGAL_GENERATION;
    return st;
}

enum status classic_may_commit(const struct group *g, enum phase phase,
                               const struct claimant *who, struct member **out)
{
    enum status st = classic_admit(g, who, out);

    /* It was told of a generation in which nobody has anything yet. */
    return st == STATUS_OK && phase == PHASE_SYNCING ? STATUS_REBALANCE_IN_PROGRESS : st;
}

bool classic_needs_all(const struct rejoin *r)
{
    switch (r->phase) {
    case PHASE_EMPTY:
    case PHASE_JOINING: break;
    /* The leader may have been told the old id of who was away, and decide for that. */
    case PHASE_SYNCING: return r->has_changed || r->was_away;
    /* A leader that joins again wants to decide again: it has seen partitions come. */
    case PHASE_STABLE: return r->has_changed || (r->leads && !r->was_away);
    }
    return true;
}

enum gathered classic_gathered(const struct gathering *g, int64_t now_ms)
{
    bool nobody = g->came == 0 && g->missing == 0 && g->expected == 0;

    if (nobody)
        return GATHERED_ALL;
    if (now_ms < g->until_ms)
        return g->first || g->missing > 0 || g->expected > 0 ? GATHERED_NOT_YET
                                                             : GATHERED_ALL;
    return g->came == 0 && g->patient > 0 ? GATHERED_AGAIN : GATHERED_ALL;
}
