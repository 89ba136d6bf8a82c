/* SPDX-License-Identifier: Apache-2.0
 *
 * The cluster's feature level (levels.h): who knows which one, and an operator's wish to
 * raise it. */
#include "broker/core/cluster/controller_inner.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"

#include <stdio.h>

/* OK, or what keeps `level` from coming in force, and what to do about it. */
static enum status check(const struct controller *c, int level, char why[static 256])
{
    int32_t id = quorum_who_lacks(c->o.quorum, level);
    const struct image_broker *b = image_broker(c->o.image, id);

    if (id < 0)
        return STATUS_OK;
    if (quorum_level_of(c->o.quorum, id) == 0 && image_is_active(c->o.image, id)) {
        snprintf(why, 256,
                 "broker %d has not reported yet whether it supports it; try again", id);
        return STATUS_THROTTLED;
    }
    if (quorum_level_of(c->o.quorum, id) == 0)
        snprintf(why, 256,
                 "broker %d is down and may not support it: start it; if it is "
                 "permanently lost, remove it ('leat broker remove %d')",
                 id, id);
    else
        snprintf(why, 256,
                 "broker %d (version %.40s) does not support it: install this release "
                 "there, or remove it ('leat broker remove %d')",
                 id, b != NULL ? b->version : "unknown", id);
    return STATUS_FEATURE_UPDATE_FAILED;
}

/* ---- raising it ----------------------------------------------------------------------
 */

struct upgrade {
    struct task task;
    const Leat__UpgradeClusterRequest *q;
    Leat__UpgradeClusterResponse answer;
};

static enum status decide_upgrade(struct task *t, struct change *change)
{
    struct upgrade *u = container_of(t, struct upgrade, task);
    struct controller *c = t->controller;
    int now = c->o.image->level, to = u->q->level != 0 ? u->q->level : LEVEL_NEWEST;
    char why[256];
    enum status st;

    if (to < now || to > LEVEL_NEWEST) {
        snprintf(change->why, sizeof change->why,
                 to < now ? "the cluster has feature level %d, and it cannot be lowered"
                          : "the controller's release supports feature levels up to %d",
                 to < now ? now : LEVEL_NEWEST);
        return STATUS_INVALID_REQUEST;
    }
    if (to == now)
        return STATUS_OK;
    st = check(c, to, why);
    if (st)
        snprintf(change->why, sizeof change->why,
                 "feature level %d is not possible yet: %.205s", to, why);
    else if (!u->q->validate_only)
        change_level(change, to);
    return st;
}

static void finish_upgrade(struct task *t)
{
    struct upgrade *u = container_of(t, struct upgrade, task);
    struct controller *c = t->controller;

    u->answer.level = c->o.image->level;
    u->answer.metadata_offset = c->o.image->applied;
    request_answer(t->request, &u->answer.base);
}

void handle_upgrade_cluster(struct controller *c, struct request *r)
{
    struct upgrade *u = request_alloc(r, sizeof *u);

    if (u == NULL) {
        request_refuse_memory(r);
        return;
    }
    leat__upgrade_cluster_response__init(&u->answer);
    u->q = REQUEST_AS(Leat__UpgradeClusterRequest, r);
    u->task.decide = decide_upgrade;
    u->task.finish = finish_upgrade;
    task_start(c, r, &u->task);
}

/* ---- telling of it -------------------------------------------------------------------
 */

static Leat__LevelStep *step_of(const struct controller *c, struct request *r, int level)
{
    Leat__LevelStep *step = request_alloc(r, sizeof *step);
    char why[256] = "";

    if (step == NULL)
        return NULL;
    leat__level_step__init(step);
    step->level = level;
    step->brings = answer_constant(level_row(level)->brings);
    if (check(c, level, why))
        step->missing = answer_text(r, why);
    return step->missing != NULL ? step : NULL;
}

/* What is above the level in force only the controller can tell. */
bool controller_tell_levels(struct controller *c, struct request *r,
                            Leat__DescribeClusterResponse *out)
{
    int now = c->o.image->level;

    if (!c->active)
        return true;
    out->levels = request_alloc(r, (size_t)(LEVEL_NEWEST - now + 1) * sizeof(void *));
    if (out->levels == NULL)
        return false;
    for (int level = now + 1; level <= LEVEL_NEWEST; level++) {
        out->levels[out->n_levels] = step_of(c, r, level);
        if (out->levels[out->n_levels++] == NULL)
            return false;
    }
    return true;
}
