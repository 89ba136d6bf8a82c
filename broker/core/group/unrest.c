/* SPDX-License-Identifier: Apache-2.0
 *
 * Reports groups whose members keep leaving without a commit (state/unrest.h). */
#include "broker/core/group/coordinator_inner.h"
#include "broker/core/group/state/consumer_protocol.h"
#include "broker/core/metadata/image.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(PARTITIONS_ASKED, UNREST_PARTITIONS_MAX, 1);

/* ---- asking --------------------------------------------------------------------------
 */

struct inquiry {
    struct offset_query query;
    struct coordinator *c;
    char *group;
    struct offset_question questions[UNREST_PARTITIONS_MAX];
};

static void add(struct inquiry *q, struct uuid topic, int32_t partition)
{
    if (q->query.count < PARTITIONS_ASKED)
        q->questions[q->query.count++] =
            (struct offset_question){.topic_id = topic,
                                     .partition = partition,
                                     .timestamp_ms = OFFSET_QUERY_LATEST};
}

static void add_given(struct inquiry *q, struct bytes given)
{
    struct consumer_list list = consumer_assignment(given);
    struct consumer_topic t;

    while (consumer_next(&list, &t)) {
        const struct topic *topic = image_topic(q->c->o.image, t.name);

        for (size_t at = 0; topic != NULL && at + 4 <= t.partitions.len; at += 4) {
            const uint32_t partition = load_u32(t.partitions.data + at);

            if (partition < (uint32_t)topic->partition_count)
                add(q, topic->id, (int32_t)partition);
        }
    }
}

/* What was never committed waits from the log's start on. */
static bool is_behind(const struct group *g, const struct offset_question *q)
{
    const struct topic_partition at = {q->topic_id, q->partition};
    const struct committed *o = group_offset(g, &at);

    return q->status == STATUS_OK &&
           q->high_watermark > (o != NULL ? o->offset : q->log_start);
}

static void report(struct coordinator *c, const struct group *g)
{
    struct unrest_watch *w = &c->unrest;

    w->reported = must_realloc(w->reported, (w->count + 1) * sizeof *w->reported);
    w->reported[w->count++] = must_text(g->name);
    c->o.unstable(c->o.ctx, g->name, g->unrest.departures);
}

static void answered(struct offset_query *query)
{
    struct inquiry *q = container_of(query, struct inquiry, query);
    struct group *g = groups_find(&q->c->groups, q->group);
    const bool leads = q->c->replica.ready && !q->c->replica.stopped;
    bool behind = false;

    q->c->unrest.asking = false;
    for (size_t i = 0; g != NULL && i < query->count; i++)
        behind = behind || is_behind(g, &q->questions[i]);
    if (behind && leads && g->unrest.departures >= UNREST_DEPARTURES)
        report(q->c, g);
    else if (g != NULL && !behind)
        unrest_release(&g->unrest);
    free(q->group);
    free(q);
}

static void ask(struct coordinator *c, const struct group *g)
{
    struct inquiry *q = must_zalloc(sizeof *q);

    q->c = c;
    q->group = must_text(g->name);
    q->query.done = answered;
    q->query.anywhere = true;
    q->query.questions = q->questions;
    for (size_t i = 0; i < g->unrest.assigned.count; i++)
        add(q, g->unrest.assigned.items[i].topic, g->unrest.assigned.items[i].partition);
    add_given(q, g->unrest.given);
    c->unrest.asking = true;
    c->o.query(c->o.ctx, &q->query);
}

/* ---- the watch -----------------------------------------------------------------------
 */

static bool is_reported(const struct unrest_watch *w, const char *group)
{
    for (size_t i = 0; i < w->count; i++)
        if (strcmp(w->reported[i], group) == 0)
            return true;
    return false;
}

static void forget(struct coordinator *c, size_t i)
{
    struct unrest_watch *w = &c->unrest;

    c->o.unstable(c->o.ctx, w->reported[i], 0);
    free(w->reported[i]);
    w->reported[i] = w->reported[--w->count];
}

void unrest_sweep(struct coordinator *c)
{
    const struct group *g;

    for (size_t i = c->unrest.count; i-- > 0;) {
        g = groups_find(&c->groups, c->unrest.reported[i]);
        if (g == NULL || g->unrest.departures == 0)
            forget(c, i);
    }
    for (size_t i = 0;
         !c->unrest.asking && (g = map_next(&c->groups.by_name, &i)) != NULL;)
        if (g->unrest.departures >= UNREST_DEPARTURES &&
            !is_reported(&c->unrest, g->name))
            ask(c, g);
}

void unrest_end(struct coordinator *c)
{
    while (c->unrest.count > 0)
        forget(c, c->unrest.count - 1);
    free(c->unrest.reported);
    c->unrest.reported = NULL;
}
