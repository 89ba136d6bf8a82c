/* SPDX-License-Identifier: Apache-2.0
 *
 * GROUP_STATS: one page of groups with their offsets. Groups and their topics
 * are walked from the newest to the oldest, because map_previous misses nothing when the
 * maps change between two pages. */
#include "broker/core/group/assigned_topics.h"
#include "broker/core/group/coordinator_inner.h"
#include "broker/core/group/operation/limits.h"
#include "broker/core/metadata/image.h"
#include "proto/base/threshold.h"

#include <string.h>

THRESHOLD(PAGE_COST, 2048, 1); /* looking up one offset costs 1 */

enum { GROUP_COST = 4, TOPIC_COST = 2, NAME_BYTES_PER_COST = 64 };

/* From here on, topics_left is a position among the assigned topics, which come last. */
#define ASSIGNED_FROM (UINT32_C(1) << 31)

/* The arrays have room for a whole page; groups and topics use them one after the other.
 */
struct group_page {
    struct coordinator *coordinator;
    struct request *request;
    int64_t cost_left;
    Leat__GroupStatsCursor *at;
    Leat__GroupStatsTopic **topics;
    int32_t *partitions;
    int64_t *offsets;
    bool lacks_memory;
};

/* False if the page is full before the topic's end. */
static bool group_page_add_topic(struct group_page *page, const struct group *g,
                                 const struct topic *topic, Leat__GroupStats *row)
{
    Leat__GroupStatsTopic *out =
        ANSWER_NEW(Leat__GroupStatsTopic, leat__group_stats_topic, page->request);
    Leat__GroupStatsCursor *at = page->at;

    if (out == NULL || !answer_id(page->request, &topic->id, &out->topic_id)) {
        page->lacks_memory = true;
        return false;
    }
    *page->topics++ = out;
    row->n_topics++;
    out->partitions = page->partitions;
    out->offsets = page->offsets;
    page->cost_left -= TOPIC_COST;
    while (at->partition < (uint32_t)topic->partition_count) {
        const struct topic_partition key = {topic->id, (int32_t)at->partition++};
        const struct committed *o = group_offset(g, &key);

        *page->partitions++ = key.partition;
        *page->offsets++ = o != NULL ? o->offset : -1;
        out->n_offsets = ++out->n_partitions;
        if (--page->cost_left <= 0)
            break;
    }
    return at->partition >= (uint32_t)topic->partition_count;
}

/* Those without an offset. False if the page is full before the last one's end. */
static bool group_page_add_assigned(struct group_page *page, const struct group *g,
                                    Leat__GroupStats *row)
{
    struct map topics = group_assigned_topics(g, page->coordinator->o.image);
    size_t position = page->at->topics_left - ASSIGNED_FROM;
    const struct topic *topic;

    while ((topic = map_next(&topics, &position)) != NULL) {
        if (map_get(&g->offsets_by_topic, (struct bytes){topic->id.id, UUID_BYTES}) ==
                NULL &&
            ((page->cost_left <= 0 && row->n_topics > 0) ||
             !group_page_add_topic(page, g, topic, row)))
            break;
        page->at->topics_left = ASSIGNED_FROM + (uint32_t)position;
        page->at->partition = 0;
    }
    page->cost_left -= (int64_t)topics.count;
    map_release(&topics);
    return topic == NULL;
}

/* False if the page is full before the last one's end. */
static bool group_page_add_committed(struct group_page *page, const struct group *g,
                                     Leat__GroupStats *row)
{
    size_t position = page->at->topics_left;
    const struct map_entry *entry;

    while ((entry = map_previous(&g->offsets_by_topic, &position)) != NULL) {
        const struct topic *topic;
        struct uuid id;

        if (page->cost_left <= 0 && row->n_topics > 0)
            return false;
        memcpy(id.id, entry->key.data, UUID_BYTES);
        topic = image_topic_by_id(page->coordinator->o.image, id);
        if (topic != NULL && !group_page_add_topic(page, g, topic, row))
            return false;
        page->at->topics_left = (uint32_t)position;
        page->at->partition = 0;
    }
    page->at->topics_left = ASSIGNED_FROM;
    page->at->partition = 0;
    return true;
}

/* False if the page is full before the group's end. */
static bool group_page_add_topics(struct group_page *page, const struct group *g,
                                  Leat__GroupStats *row)
{
    const uint32_t left = page->at->topics_left;

    row->topics = page->topics;
    if (((left < ASSIGNED_FROM || left == UINT32_MAX) &&
         !group_page_add_committed(page, g, row)) ||
        !group_page_add_assigned(page, g, row))
        return false;
    page->at->topics_left = UINT32_MAX;
    page->at->partition = 0;
    return true;
}

static bool group_page_add_group(struct group_page *page, struct group *g,
                                 Leat__GroupStatsResponse *a)
{
    Leat__GroupStats *row =
        ANSWER_NEW(Leat__GroupStats, leat__group_stats, page->request);

    if (row != NULL)
        row->name = answer_text(page->request, g->name);
    if (row == NULL || row->name == NULL) {
        page->lacks_memory = true;
        return false;
    }
    coordinator_settle(page->coordinator, g);
    row->state = answer_constant(coordinator_group_state(page->coordinator, g));
    row->members = (uint32_t)g->members.count;
    a->groups[a->n_groups++] = row;
    page->cost_left -=
        (int64_t)(GROUP_COST + strlen(g->name) / NAME_BYTES_PER_COST + g->members.count);
    return group_page_add_topics(page, g, row);
}

/* False if the page is full before the last group's end. */
static bool group_page_fill(struct group_page *page, const char *only,
                            Leat__GroupStatsResponse *a)
{
    const struct groups *groups = &page->coordinator->groups;
    size_t position = page->at->groups_left;
    const struct map_entry *entry;

    if (only[0] != '\0') {
        struct group *g = groups_find(groups, only);

        return g == NULL || group_page_add_group(page, g, a);
    }
    while ((entry = map_previous(&groups->by_name, &position)) != NULL) {
        if (position + 1 != page->at->groups_left) { /* not the one that was begun */
            page->at->groups_left = (uint32_t)position + 1;
            page->at->topics_left = UINT32_MAX;
            page->at->partition = 0;
        }
        if (page->cost_left <= 0 || !group_page_add_group(page, entry->value, a))
            return false;
        page->at->groups_left = (uint32_t)position;
    }
    return true;
}

void request_group_stats(struct coordinator *c, struct request *r)
{
    const Leat__GroupStatsRequest *q = REQUEST_AS(Leat__GroupStatsRequest, r);
    const size_t rows = (size_t)PAGE_COST + 1;
    struct group_page page = {.coordinator = c, .request = r, .cost_left = PAGE_COST};
    Leat__GroupStatsResponse *a;

    arena_lift(&r->arena); /* PAGE_COST is the limit */
    a = ANSWER_NEW(Leat__GroupStatsResponse, leat__group_stats_response, r);
    page.at = ANSWER_NEW(Leat__GroupStatsCursor, leat__group_stats_cursor, r);
    page.topics = (Leat__GroupStatsTopic **)request_alloc(r, rows * sizeof(void *));
    page.partitions = request_alloc(r, rows * sizeof *page.partitions);
    page.offsets = request_alloc(r, rows * sizeof *page.offsets);
    if (a != NULL)
        a->groups = (Leat__GroupStats **)request_alloc(r, rows * sizeof(void *));
    if (!a || !a->groups || !page.at || !page.topics || !page.partitions ||
        !page.offsets) {
        limits_refuse_answer(r, "ask again later");
        return;
    }
    page.at->groups_left = q->from != NULL ? q->from->groups_left : UINT32_MAX;
    page.at->topics_left = q->from != NULL ? q->from->topics_left : UINT32_MAX;
    page.at->partition = q->from != NULL ? q->from->partition : 0;
    a->next = group_page_fill(&page, q->group, a) ? NULL : page.at;
    if (page.lacks_memory)
        limits_refuse_answer(r, "ask again later");
    else
        request_answer(r, &a->base);
}
