/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/lag_monitor.h"

#include "broker/core/group/assigned_topics.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/group/operation/operation.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/shard/problems.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/reader/lag.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

THRESHOLD(SAMPLE_PARTITIONS, 256,
          2); /* of one group; a tick asks about fewer than twice */
THRESHOLD(GROUPS_PER_TICK, 1024, 1);

THRESHOLD(RETRIES_MAX, 5, 1);

struct lag_sample {
    struct offset_query query; /* its questions are the sample, once answered */
    char *group;
    int64_t taken_ms;
    uint64_t topics_hash;    /* of the topics that were last assigned, */
    int64_t assigned_ms;     /* and the wall time at which that was first seen */
    size_t next_uncommitted; /* as next_offset, among the partitions without one */
    size_t
        next_offset; /* position in the group's offsets where the next sample goes on */
    bool is_asking;
    unsigned retries; /* of this sample */
};

struct lag_monitor {
    struct node *node;
    const struct coordinator *coordinator;
    lag_report_cb *report;
    struct map samples; /* struct lag_sample, by group */
    size_t next_group, next_sample;
};

struct lag_monitor *lag_monitor_new(struct node *n, const struct coordinator *c,
                                    lag_report_cb *report)
{
    struct lag_monitor *m = must_zalloc(sizeof *m);

    m->node = n;
    m->coordinator = c;
    m->report = report;
    return m;
}

static void lag_sample_free(struct lag_sample *s)
{
    CHECK(!s->is_asking);
    free(s->query.questions);
    free(s->group);
    free(s);
}

void lag_monitor_free(struct lag_monitor *m)
{
    struct lag_sample *s;

    for (size_t i = 0; (s = map_next(&m->samples, &i)) != NULL;)
        lag_sample_free(s);
    map_release(&m->samples);
    free(m);
}

/* Sampled records of one partition that the group has not committed. */
static int64_t lag_of_question(const struct group *g, const struct offset_question *q)
{
    const struct committed *c =
        group_offset(g, &(struct topic_partition){q->topic_id, q->partition});

    if (q->status != STATUS_OK)
        return 0;
    if (q->timestamp_ms != OFFSET_QUERY_LATEST)
        return c == NULL && g->members.count > 0
                   ? lag_of_partition(q->offset, q->log_start, q->high_watermark)
                   : 0;
    /* A group does not lag in a topic to which its members no longer subscribe. */
    return c != NULL && c->left_ms == 0
               ? lag_of_partition(c->offset, q->log_start, q->offset)
               : 0;
}

/* Drops the partitions in which the group has reached the sample; returns the records
 * that are left in the others. With `assigned`, also those without a commit in other
 * topics. */
static int64_t lag_sample_prune(struct lag_sample *s, const struct group *g,
                                const struct image *image, const struct map *assigned)
{
    int64_t records = 0;
    size_t kept = 0;

    for (size_t i = 0; i < s->query.count; i++) {
        const struct offset_question *q = &s->query.questions[i];
        const int64_t lag = lag_of_question(g, q);

        if (lag == 0 || image_topic_by_id(image, q->topic_id) == NULL ||
            (assigned != NULL && q->timestamp_ms != OFFSET_QUERY_LATEST &&
             map_get(assigned, (struct bytes){q->topic_id.id, UUID_BYTES}) == NULL))
            continue;
        records += lag;
        s->query.questions[kept++] = *q;
    }
    s->query.count = kept;
    return records;
}

static bool lag_sample_has(const struct lag_sample *s, size_t count,
                           const struct topic_partition *at)
{
    for (size_t i = 0; i < count; i++)
        if (s->query.questions[i].partition == at->partition &&
            uuid_equal(s->query.questions[i].topic_id, at->topic))
            return true;
    return false;
}

static void lag_sample_on_answer(struct offset_query *q)
{
    struct lag_sample *s = container_of(q, struct lag_sample, query);

    CHECK(s->is_asking);
    s->is_asking = false;
}

/* A leader is still looking for its last record on disk. */
static bool lag_sample_is_incomplete(const struct lag_sample *s)
{
    for (size_t i = 0; i < s->query.count; i++)
        if (s->query.questions[i].status == STATUS_OFFSET_NOT_AVAILABLE)
            return true;
    return false;
}

static void lag_sample_ask(struct lag_sample *s, struct node *n)
{
    struct offset_query *q = &s->query;

    for (size_t i = 0; i < q->count; i++)
        q->questions[i] =
            (struct offset_question){.topic_id = q->questions[i].topic_id,
                                     .partition = q->questions[i].partition,
                                     .timestamp_ms = q->questions[i].timestamp_ms};
    *q = (struct offset_query){.questions = q->questions,
                               .count = q->count,
                               .done = lag_sample_on_answer,
                               .anywhere = true,
                               .read_committed = true,
                               .after_last_record = true};
    s->taken_ms = n->now.mono_ms;
    s->is_asking = true;
    offset_query_start(n, q);
}

static void lag_sample_note_topics(struct lag_sample *s, const struct map *assigned,
                                   int64_t wall_ms)
{
    const struct topic *t;
    uint64_t hash = 0;

    for (size_t i = 0; (t = map_next(assigned, &i)) != NULL;)
        hash += load_u64(t->id.id) + load_u64(t->id.id + 8);
    /* Members that restart again and again keep their time. */
    if (assigned->count == 0 || hash == s->topics_hash)
        return;
    s->topics_hash = hash;
    s->assigned_ms = wall_ms;
}

/* Adds partitions without a commit, in turn, until the sample has `wanted`. */
static void lag_sample_add_uncommitted(struct lag_sample *s, const struct group *g,
                                       const struct map *assigned, size_t wanted)
{
    const size_t kept = s->query.count;
    const struct topic *t;
    size_t passed = 0;

    for (size_t i = 0; (t = map_next(assigned, &i)) != NULL;)
        for (struct topic_partition at = {t->id, 0}; at.partition < t->partition_count;
             at.partition++) {
            if (group_offset(g, &at) != NULL || passed++ < s->next_uncommitted ||
                lag_sample_has(s, kept, &at))
                continue;
            if (s->query.count >= wanted) {
                s->next_uncommitted = passed - 1;
                return;
            }
            s->query.questions[s->query.count++] =
                (struct offset_question){.topic_id = t->id,
                                         .partition = at.partition,
                                         .timestamp_ms = s->assigned_ms};
        }
    s->next_uncommitted = 0;
}

/* Keeps the partitions that are in the sample, and fills it up with others. */
static void lag_sample_take(struct lag_sample *s, const struct group *g,
                            const struct map *assigned, struct node *n)
{
    const size_t kept = s->query.count, wanted = SAMPLE_PARTITIONS;
    const size_t for_offsets =
        g->offsets.count < wanted / 2 ? g->offsets.count : wanted / 2;
    struct offset_query *q = &s->query;

    CHECK(!s->is_asking && kept <= wanted);
    q->questions = must_realloc(q->questions, wanted * sizeof *q->questions);
    lag_sample_note_topics(s, assigned, n->now.wall_ms);
    lag_sample_add_uncommitted(s, g, assigned, wanted - for_offsets);
    for (size_t seen = 0; seen < g->offsets.count && q->count < wanted;) {
        const struct committed *c = map_next(&g->offsets, &s->next_offset);

        if (c == NULL) {
            s->next_offset = 0;
            continue;
        }
        seen++;
        if (!lag_sample_has(s, kept, &c->at))
            q->questions[q->count++] =
                (struct offset_question){.topic_id = c->at.topic,
                                         .partition = c->at.partition,
                                         .timestamp_ms = OFFSET_QUERY_LATEST};
    }
    q->questions = must_realloc(q->questions, (q->count + 1) * sizeof *q->questions);
    s->retries = 0;
    lag_sample_ask(s, n);
}

static void lag_monitor_report_group(struct lag_monitor *m, const struct lag_sample *s,
                                     const struct group *g, int64_t records)
{
    const struct offset_question *first = &s->query.questions[0];
    char detail[PROBLEM_DETAIL];

    snprintf(detail, sizeof detail,
             "at least %" PRId64 " records older than %" PRId64
             " s, first in %.60s/%d; members: %zu",
             records, (m->node->now.mono_ms - s->taken_ms) / 1000,
             image_topic_by_id(m->node->image, first->topic_id)->name, first->partition,
             g->members.count);
    m->report(m->node, s->group, detail);
}

/* Returns how many partitions it asked about. */
static size_t lag_monitor_check_group(struct lag_monitor *m, const struct group *g,
                                      int64_t limit_ms)
{
    struct lag_sample *s = map_get(&m->samples, bytes_of(g->name));
    struct map assigned = {0};
    int64_t records;
    bool is_due;

    if (s == NULL) {
        s = must_zalloc(sizeof *s);
        s->group = must_text(g->name);
        s->taken_ms = m->node->now.mono_ms - limit_ms;
        CHECK(map_put(&m->samples, bytes_of(s->group), s));
    }
    if (s->is_asking)
        return 0;
    if (s->retries < RETRIES_MAX && lag_sample_is_incomplete(s)) {
        s->retries++;
        lag_sample_ask(s, m->node);
        return s->query.count;
    }
    is_due = m->node->now.mono_ms - s->taken_ms >= limit_ms;
    if (is_due)
        assigned = group_assigned_topics(g, m->node->image);
    records = lag_sample_prune(s, g, m->node->image, is_due ? &assigned : NULL);
    if (records == 0)
        m->report(m->node, s->group, NULL);
    if (!is_due)
        return 0;
    if (records > 0)
        lag_monitor_report_group(m, s, g, records);
    lag_sample_take(s, g, &assigned, m->node);
    map_release(&assigned);
    return s->query.count;
}

/* Forgets groups that are gone or have no offsets; all, if `groups` is NULL. */
static void lag_monitor_forget(struct lag_monitor *m, const struct groups *groups)
{
    for (size_t visited = 0; visited < GROUPS_PER_TICK; visited++) {
        struct lag_sample *s = map_next(&m->samples, &m->next_sample);
        const struct group *g;

        if (s == NULL) {
            m->next_sample = 0;
            return;
        }
        g = groups != NULL ? groups_find(groups, s->group) : NULL;
        if (s->is_asking || (g != NULL && g->offsets.count > 0))
            continue;
        m->report(m->node, s->group, NULL);
        lag_sample_free(map_remove(&m->samples, bytes_of(s->group)));
    }
}

void lag_monitor_tick(struct lag_monitor *m)
{
    const struct coordinator *c = m->coordinator;
    const int64_t limit_ms = config_number(m->node->o.config, CONFIG_GROUP_LAG_WARNING);
    const bool is_on = limit_ms > 0 && coordinator_is_ready(c) && !m->node->stopping;
    size_t asked = 0;

    lag_monitor_forget(m, is_on ? &c->groups : NULL);
    for (size_t visited = 0;
         is_on && visited < GROUPS_PER_TICK && asked < SAMPLE_PARTITIONS; visited++) {
        const struct group *g = map_next(&c->groups.by_name, &m->next_group);

        if (g == NULL) {
            m->next_group = 0;
            return;
        }
        if (g->offsets.count > 0)
            asked += lag_monitor_check_group(m, g, limit_ms);
    }
}
