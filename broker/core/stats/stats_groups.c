/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists groups and their offsets at their coordinators, page by page, and queues a
 * question about each offset. Pages may repeat what earlier ones had. */
#include "broker/core/stats/stats_inner.h"

#include "proto/base/check.h"
#include "proto/base/threshold.h"

THRESHOLD(ROUND_OFFSETS, 4096, 1); /* a round ends with the page that reaches it */

static struct stats_group_topic *stats_group_topic_of(struct stats *s,
                                                      struct stats_group_topic_key key)
{
    struct stats_group_topic *gt =
        map_get(&s->group_topics, (struct bytes){(const uint8_t *)&key, sizeof key});

    if (gt != NULL)
        return gt;
    gt = stats_alloc(&s->result_memory, sizeof *gt);
    *gt = (struct stats_group_topic){
        .key = key, .last_partition = -1, .next = key.group->topics};
    STAILQ_INIT(&gt->offsets);
    key.group->topics = gt;
    CHECK(map_put(&s->group_topics, (struct bytes){(const uint8_t *)&gt->key, sizeof key},
                  gt));
    return gt;
}

static void stats_add_offset(struct stats *s, struct stats_group_topic *gt,
                             int32_t partition, int64_t offset)
{
    const bool is_kept = s->parts & STATS_OFFSETS;
    struct stats_offset *o =
        stats_alloc(is_kept ? &s->result_memory : &s->round_memory, sizeof *o);
    struct stats_topic *t = gt->key.topic;
    struct stats_partition *p = &t->partitions[partition];

    *o = (struct stats_offset){.partition = partition,
                               .offset = offset,
                               .end_offset = -1,
                               .lag = -1,
                               .lag_ms = -1};
    if (is_kept)
        STAILQ_INSERT_TAIL(&gt->offsets, o, link);
    s->round_offsets++;
    gt->last_partition = partition;
    /* Clients may commit any number. */
    if (offset > 0 && __builtin_add_overflow(gt->offset_sum, offset, &gt->offset_sum))
        gt->offset_sum = INT64_MAX;
    gt->lag.partitions++;
    gt->key.group->lag.partitions++;
    gt->lag.committed += offset >= 0;
    gt->key.group->lag.committed += offset >= 0;
    stats_add_question(stats_find_broker(s, p->leader),
                       (struct stats_question){
                           .topic = t, .partition = p, .group_topic = gt, .offset = o});
}

static void stats_add_group_topic(struct stats *s, struct stats_group *g,
                                  const Leat__GroupStatsTopic *from)
{
    struct stats_topic *t =
        stats_find_topic(s, (struct bytes){from->topic_id.data, from->topic_id.len});
    struct stats_group_topic *gt = NULL;

    for (size_t i = 0; t != NULL && i < from->n_partitions && i < from->n_offsets; i++) {
        const int32_t partition = from->partitions[i];

        if (partition < 0 || partition >= t->partition_count ||
            (from->offsets[i] < 0 && (s->parts & STATS_COMMITTED_ONLY)))
            continue;
        if (gt == NULL)
            gt = stats_group_topic_of(s, (struct stats_group_topic_key){g, t});
        if (partition > gt->last_partition)
            stats_add_offset(s, gt, partition,
                             from->offsets[i] < 0 ? -1 : from->offsets[i]);
    }
}

static void stats_add_group(struct stats *s, const Leat__GroupStats *from)
{
    struct stats_group *g;

    if (!stats_shows(s, ACL_GROUP, from->name))
        return;
    g = map_get(&s->groups_by_name, bytes_of(from->name));
    if (g == NULL) {
        g = stats_alloc(&s->result_memory, sizeof *g);
        *g = (struct stats_group){.name = stats_text(s, from->name),
                                  .state = stats_text(s, from->state),
                                  .members = from->members,
                                  .next = s->groups};
        s->groups = g;
        CHECK(map_put(&s->groups_by_name, bytes_of(g->name), g));
    }
    for (size_t i = 0; i < from->n_topics; i++)
        stats_add_group_topic(s, g, from->topics[i]);
}

void stats_groups_give_up(struct stats *s)
{
    s->groups = NULL;
    s->has_group_cursor = false;
    stats_advance(s);
}

static void stats_ask_group_page(struct gateway_call *c, struct gateway_step *step);

/* NULL: to the beginning of a partition. */
static void stats_set_group_cursor(struct stats *s, const Leat__GroupStatsCursor *to)
{
    leat__group_stats_cursor__init(&s->group_cursor);
    s->group_cursor.groups_left = to != NULL ? to->groups_left : UINT32_MAX;
    s->group_cursor.topics_left = to != NULL ? to->topics_left : UINT32_MAX;
    s->group_cursor.partition = to != NULL ? to->partition : 0;
}

/* Of the group whose first page this is; at most. */
static size_t stats_count_partitions(const struct stats *s,
                                     const Leat__GroupStatsResponse *a)
{
    size_t count = 0;

    for (size_t i = 0; a->n_groups > 0 && i < a->groups[0]->n_topics; i++)
        count += a->groups[0]->topics[i]->n_partitions;
    return a->next != NULL ? (size_t)s->call->node->image->partition_count : count;
}

static void stats_on_group_page(struct gateway_call *c, struct gateway_step *step)
{
    const Leat__GroupStatsResponse *a = GATEWAY_ANSWER(Leat__GroupStatsResponse, step);
    struct stats_broker *b = step->ctx;
    struct stats *s = b->stats;

    if (!stats_receive(b, step))
        return;
    if (step->request.status) {
        stats_groups_give_up(s);
        return;
    }
    /* The page is asked for again once there is memory for what is made of it. */
    if ((s->parts & STATS_ONE_GROUP) &&
        stats_reserve(s, stats_count_partitions(s, a), stats_ask_group_page))
        return;
    for (size_t i = 0; i < a->n_groups; i++)
        stats_add_group(s, a->groups[i]);
    if (a->next == NULL)
        s->group_partitions &= s->group_partitions - 1;
    s->has_group_cursor = s->group_partitions != 0;
    if (!s->has_group_cursor) {
        s->has_groups = true;
        stats_advance(s);
        return;
    }
    stats_set_group_cursor(s, a->next);
    if (s->round_offsets >= ROUND_OFFSETS)
        stats_advance(s);
    else
        gateway_yield(c, stats_ask_group_page)->ctx = s;
}

static void stats_ask_group_page(struct gateway_call *c, struct gateway_step *step)
{
    Leat__GroupStatsRequest header = LEAT__GROUP_STATS_REQUEST__INIT;
    struct stats *s = step->ctx;

    if (s->group_filter.name != NULL)
        header.group = answer_constant(s->group_filter.name);
    header.from = s->has_group_cursor ? &s->group_cursor : NULL;
    header.partition = __builtin_ctz(s->group_partitions);
    header.is_split = s->is_split;
    if (!stats_send(stats_find_broker(s, s->coordinators[header.partition]),
                    RPC_GROUP_STATS, &header.base, stats_on_group_page))
        stats_groups_give_up(s);
}

static void stats_choose_coordinators(struct stats *s)
{
    const struct node *n = s->call->node;
    const int32_t count = internal_partition_count(&internal_groups, n->image);
    const char *only = s->group_filter.name;

    s->has_coordinators = true;
    s->is_split = count > 1;
    for (int32_t i = 0; i < count; i++) {
        const struct image_broker *b = internal_leader(&internal_groups, n->image, i);

        if (only != NULL && internal_partition_of(&internal_groups, n->image, only) != i)
            continue;
        if (b == NULL || stats_find_broker(s, b->node_id) == NULL) {
            s->has_coordinators = false;
        } else if (!(s->parts & STATS_LOCAL) || b->node_id == n->o.node_id) {
            s->coordinators[i] = b->node_id;
            s->group_partitions |= 1u << i;
        }
    }
    s->asks_for_groups = s->group_partitions != 0;
}

void stats_list_groups(struct stats *s)
{
    if (!s->has_group_cursor)
        stats_choose_coordinators(s);
    if (!(s->parts & STATS_GROUPS) || !s->asks_for_groups ||
        (!s->has_coordinators && !(s->parts & STATS_LOCAL)))
        stats_advance(s);
    else
        gateway_yield(s->call, stats_ask_group_page)->ctx = s;
}
