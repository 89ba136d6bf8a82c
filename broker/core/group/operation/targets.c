/* SPDX-License-Identifier: Apache-2.0
 *
 * When a group's targets are computed, and how often its members report. A small group's
 * targets follow each change at once. A large one's are computed once per interval, so
 * that a thousand joins cost a few computations; members go on towards their previous
 * targets meanwhile. */
#include "broker/core/group/operation/operation.h"

#include "broker/core/metadata/image_groups.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/threshold.h"

THRESHOLD(PROMPT_MEMBERS_MAX, 16, 1);

static int64_t targets_setting(const struct coordinator *c, const char *group,
                               enum group_key key)
{
    return group_config_get(image_group_config(c->o.image, group), c->o.config, key);
}

int32_t coordinator_session_ms(const struct coordinator *c, const char *group)
{
    return (int32_t)targets_setting(c, group, GROUP_KEY_SESSION);
}

int64_t member_idle_heartbeat_ms(const struct coordinator *c, const struct member *m)
{
    const int64_t idle_ms = targets_setting(c, m->group->name, GROUP_KEY_HEARTBEAT);
    const int64_t third_ms = m->session_ms / 3;

    return idle_ms < third_ms ? idle_ms : third_ms;
}

/* Who has something to give up or to get reports ten times as often, so that a rebalance
 * does not take as many rounds of idle heartbeats. So does everybody for one interval
 * after a member has joined, because members start together. */
int32_t coordinator_heartbeat_ms(const struct coordinator *c, const struct member *m,
                                 bool keeps_interval)
{
    const int64_t idle_ms = member_idle_heartbeat_ms(c, m);
    const int64_t joined_ms = m->group->last_join_ms;

    if (keeps_interval ||
        (!m->group->stale && member_is_settled(m) &&
         (joined_ms == 0 || c->replica.now.mono_ms >= joined_ms + idle_ms)))
        return (int32_t)idle_ms;
    return (int32_t)(idle_ms / 10 > 0 ? idle_ms / 10 : 1);
}

static bool targets_find_topic(const void *from, const char *name, struct uuid *id,
                               int32_t *partitions)
{
    const struct topic *t = image_topic(from, bytes_of(name));

    if (t == NULL)
        return false;
    *id = t->id;
    *partitions = t->partition_count;
    return true;
}

/* Members take a pattern's new matches one heartbeat at a time, each by its own
 * permissions. Without a wait the first would get all of a new topic, for a moment. */
static bool targets_await_matches(const struct coordinator *c, const struct group *g)
{
    const struct member *m;

    for (size_t i = 0; g->matches_ms > 0 && (m = map_next(&g->members, &i)) != NULL;)
        if (m->matched_version != 0 && m->matched_version != c->topics_version &&
            !m->away &&
            c->replica.now.mono_ms < g->matches_ms + 2 * member_idle_heartbeat_ms(c, m))
            return true;
    return false;
}

static bool targets_must_wait(const struct coordinator *c, const struct group *g)
{
    const struct group_config *own = image_group_config(c->o.image, g->name);

    return g->has_targets &&
           (g->members.count > PROMPT_MEMBERS_MAX ||
            group_config_has(own, GROUP_KEY_ASSIGNMENT_INTERVAL)) &&
           c->replica.now.mono_ms <
               g->targets_ms +
                   group_config_get(own, c->o.config, GROUP_KEY_ASSIGNMENT_INTERVAL);
}

static void targets_start_recording_reason(struct operation *op)
{
    const struct group *g = operation_group(op);
    struct records records;

    if (g == NULL || g->members.count == 0) {
        operation_finish(op);
        return;
    }
    records_init(&records);
    decide_reason(g, "a subscribed topic was created or deleted, or got more partitions",
                  op->c->replica.now.wall_ms, &records);
    operation_propose(op, &records, operation_finish);
}

void coordinator_settle(struct coordinator *c, struct group *g)
{
    const struct catalog catalog = {targets_find_topic, c->o.image};
    const bool is_for_topics = g->has_topic_change && !g->has_new_reason;

    if (!g->stale || group_is_classic(g) || targets_must_wait(c, g) ||
        (g->has_targets && targets_await_matches(c, g)))
        return;
    g->matches_ms = 0;
    g->targets_ms = c->replica.now.mono_ms;
    g->has_topic_change = g->has_new_reason = false;
    if (!group_settle(g, &catalog))
        return;
    c->rebalances++;
    metric_add(c->o.metrics, METRIC_REBALANCES, 1);
    if (is_for_topics)
        operation_begin(c, g->name, NULL, true, NULL, targets_start_recording_reason);
}
