/* SPDX-License-Identifier: Apache-2.0
 *
 * Copies topics and partitions from the metadata, which may change between two slices,
 * and queues the questions about them. */
#include "broker/core/stats/stats_inner.h"

#include "proto/base/check.h"

static void stats_queue_partition(struct stats *s, struct stats_topic *t,
                                  struct stats_partition *p,
                                  const struct image_partition *from)
{
    const int32_t self = s->call->node->o.node_id;
    const bool is_local = s->parts & STATS_LOCAL;

    if (is_local && !image_has(from->replicas, from->replica_count, self))
        return;
    if (s->parts & STATS_LOGS)
        stats_add_question(stats_find_broker(s, is_local ? self : p->leader),
                           (struct stats_question){.topic = t, .partition = p});
    for (size_t i = 0; (s->parts & STATS_TRAFFIC) && i < from->replica_count; i++) {
        struct stats_broker *b = stats_find_broker(s, from->replicas[i]);

        if (b == NULL || b->latest == t || (is_local && b->id != self))
            continue;
        b->latest = t;
        stats_add_question(b, (struct stats_question){.topic = t});
    }
}

static void stats_copy_partition(struct stats *s, struct stats_topic *t,
                                 const struct image_partition *from)
{
    struct stats_partition *p = &t->partitions[s->next_partition++];

    *p = (struct stats_partition){
        .leader = from->leader,
        .replicas = (uint16_t)from->replica_count,
        .in_sync = (uint16_t)from->in_sync_count,
        .is_leader_preferred =
            from->replica_count > 0 && from->replicas[0] == from->leader,
        .is_under_replicated =
            from->in_sync_count < from->replica_count - from->adding_count,
        .start_offset = -1,
        .end_offset = -1,
        .size_bytes = -1};
    t->under_replicated += p->is_under_replicated;
    t->offline += p->leader < 0;
    stats_queue_partition(s, t, p, from);
}

/* Copies up to `most` more partitions, and returns how many. A topic that has been
 * deleted meanwhile is dropped. */
static uint32_t stats_continue_topic(struct stats *s, const struct topic *from,
                                     uint32_t most)
{
    struct stats_topic *t = s->unfinished;
    uint32_t copied = 0;

    if (from == NULL || from->partition_count < t->partition_count) {
        s->unfinished = NULL;
        return 0;
    }
    for (; copied < most && s->next_partition < t->partition_count; copied++)
        stats_copy_partition(s, t, &from->partitions[s->next_partition]);
    if (s->next_partition < t->partition_count)
        return copied;
    CHECK(map_put(&s->topics_by_name, bytes_of(t->name), t));
    if (s->parts & STATS_GROUPS)
        CHECK(map_put(&s->topics_by_id, (struct bytes){t->id.id, UUID_BYTES}, t));
    t->next = s->topics;
    s->topics = t;
    s->unfinished = NULL;
    return copied;
}

static uint32_t stats_begin_topic(struct stats *s, const struct topic *from,
                                  uint32_t most)
{
    struct stats_topic *t;

    if ((topic_is_internal(from) && !(s->parts & STATS_ONE_GROUP)) ||
        !stats_shows(s, ACL_TOPIC, from->name) ||
        map_get(&s->topics_by_name, bytes_of(from->name)) != NULL)
        return 0;
    t = stats_alloc(&s->result_memory, sizeof *t);
    t->id = from->id;
    t->name = stats_text(s, from->name);
    t->partition_count = from->partition_count;
    t->partitions = stats_alloc(&s->result_memory,
                                (size_t)t->partition_count * sizeof *t->partitions);
    s->unfinished = t;
    s->next_partition = 0;
    return stats_continue_topic(s, from, most);
}

static const struct topic *stats_next_topic(struct stats *s, const struct image *image)
{
    const struct map_entry *entry;

    if (s->topic_filter.name != NULL) {
        const bool is_first = s->topic_position == SIZE_MAX;

        s->topic_position = 0;
        return is_first ? image_topic(image, bytes_of(s->topic_filter.name)) : NULL;
    }
    entry = map_previous(&image->by_name, &s->topic_position);
    return entry != NULL ? entry->value : NULL;
}

static void stats_read_slice(struct gateway_call *c, struct gateway_step *step)
{
    const struct image *image = c->node->image;
    struct stats *s = step->ctx;
    uint32_t items = 0;

    if (s->unfinished != NULL)
        items = stats_continue_topic(s, image_topic_by_id(image, s->unfinished->id),
                                     STATS_SLICE_ITEMS);
    while (items < STATS_SLICE_ITEMS) {
        const struct topic *from = stats_next_topic(s, image);

        if (from == NULL) {
            stats_advance(s);
            return;
        }
        items += 1 + stats_begin_topic(s, from, STATS_SLICE_ITEMS - items);
    }
    gateway_yield(c, stats_read_slice)->ctx = s;
}

void stats_read_topics(struct stats *s)
{
    s->topic_position = SIZE_MAX;
    if (s->parts == STATS_BROKERS || (s->parts & STATS_ONE_GROUP))
        stats_advance(s);
    else
        gateway_yield(s->call, stats_read_slice)->ctx = s;
}

struct stats_topic *stats_find_topic(struct stats *s, struct bytes id)
{
    struct topic *from;

    if ((s->parts & STATS_ONE_GROUP) && map_get(&s->topics_by_id, id) == NULL &&
        !image_find(s->call->node->image, bytes_of(""), id, &from))
        stats_begin_topic(s, from, UINT32_MAX);
    return map_get(&s->topics_by_id, id);
}
