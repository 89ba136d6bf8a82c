/* SPDX-License-Identifier: Apache-2.0
 *
 * Words that several of the coordinator's requests use: sessions, and shares as the wire
 * writes them. */
#include "broker/core/group/operation/operation.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

void member_heard(struct coordinator *c, struct member *m)
{
    m->heard_ms = c->replica.now.mono_ms;
    m->interval_ms = member_idle_heartbeat_ms(c, m);
    if (m->joined_ms == 0)
        m->joined_ms = m->heard_ms;
    CHECK(heap_set(&c->groups.sessions, &m->session, m->heard_ms + m->session_ms));
}

void member_watch_release(struct coordinator *c, struct member *m, bool from_now)
{
    if (m->revoking.count == 0 && !m->must_rejoin)
        heap_remove(&c->groups.releases, &m->release);
    else if (from_now || !heap_contains(&m->release))
        CHECK(heap_set(&c->groups.releases, &m->release,
                       c->replica.now.mono_ms + m->rebalance_ms));
}

bool member_is_gone(const struct member *m, int64_t at_ms)
{
    return m->away || at_ms >= m->heard_ms + 3 * m->interval_ms;
}

bool coordinator_knows(const struct coordinator *c, const char *group)
{
    return groups_find(&c->groups, group) != NULL ||
           map_get(&c->replica.lines, bytes_of(group)) != NULL ||
           map_get(&c->lobbies, bytes_of(group)) != NULL;
}

bool coordinator_admit_name(struct request *r, const char *group)
{
    const char *fault = group_name_fault(group);

    if (fault != NULL)
        request_refuse(r, STATUS_INVALID_GROUP, "the group name %s", fault);
    return fault == NULL;
}

bool coordinator_takes_name(const struct coordinator *c, struct request *r,
                            const char *group)
{
    if (strlen(group) <= GROUP_NAME_FIRST || c->o.image->level > LEVEL_OLDEST ||
        !group_name_is_valid(group))
        return coordinator_admit_name(r, group);
    request_refuse(r, STATUS_INVALID_GROUP,
                   "a group's name can be longer than %d bytes once " LEVEL_WAY,
                   GROUP_NAME_FIRST);
    return false;
}

struct share share_of_wire(const struct coordinator *c, Leat__TopicPartitions **list,
                           size_t n)
{
    struct topic_partition *items;
    size_t room = 0, count = 0;
    struct share s;

    for (size_t i = 0; i < n; i++)
        room += list[i]->n_partitions;
    items = must_alloc((room + 1) * sizeof *items);
    for (size_t i = 0; i < n; i++) {
        const struct bytes id = {list[i]->topic_id.data, list[i]->topic_id.len};
        const struct topic *t = image_topic(c->o.image, bytes_of(list[i]->topic));
        struct uuid topic = t != NULL ? t->id : (struct uuid){0};

        if (id.len > 0 ? !uuid_from(id, &topic) : t == NULL)
            continue;
        for (size_t j = 0; j < list[i]->n_partitions; j++)
            items[count++] = (struct topic_partition){topic, list[i]->partitions[j]};
    }
    s = share_of(items, count);
    free(items);
    return s;
}

static bool topic_to_wire(const struct topic *t, struct request *r,
                          const struct topic_partition *items, size_t count,
                          Leat__TopicPartitions **out)
{
    Leat__TopicPartitions *p = request_alloc(r, sizeof *p);
    int32_t *partitions = request_alloc(r, count * sizeof *partitions);

    if (p == NULL || partitions == NULL)
        return false;
    leat__topic_partitions__init(p);
    p->topic = answer_text(r, t->name);
    p->partitions = partitions;
    p->n_partitions = count;
    for (size_t i = 0; i < count; i++)
        partitions[i] = items[i].partition;
    *out = p;
    return p->topic != NULL;
}

bool share_to_wire(const struct coordinator *c, struct request *r, const struct share *s,
                   Leat__TopicPartitions ***list, size_t *n)
{
    size_t topics = 1;

    for (size_t i = 1; i < s->count; i++)
        topics += !uuid_equal(s->items[i].topic, s->items[i - 1].topic);
    *n = 0;
    *list = request_alloc(r, topics * sizeof(Leat__TopicPartitions *));
    if (*list == NULL)
        return false;
    for (size_t i = 0, end; i < s->count; i = end) {
        const struct topic *t = image_topic_by_id(c->o.image, s->items[i].topic);

        for (end = i; end < s->count; end++)
            if (!uuid_equal(s->items[end].topic, s->items[i].topic))
                break;
        if (t == NULL)
            continue;
        if (!topic_to_wire(t, r, &s->items[i], end - i, &(*list)[(*n)++]))
            return false;
    }
    return true;
}

bool member_share_to_wire(const struct coordinator *c, struct request *r,
                          const struct member *m, const struct share *s,
                          Leat__TopicPartitions ***list, size_t *n)
{
    bool fits = share_to_wire(c, r, s, list, n);

    for (size_t i = 0; fits && m->group->is_consumer && i < *n; i++)
        fits = answer_id(r, &image_topic(c->o.image, bytes_of((*list)[i]->topic))->id,
                         &(*list)[i]->topic_id);
    return fits;
}

static int by_partition(const void *a, const void *b)
{
    const struct committed *const *x = a, *const *y = b;

    return topic_partition_compare(&(*x)->at, &(*y)->at);
}

const struct committed **committed_sorted(struct request *r, const struct group *g)
{
    const struct committed **list =
        request_alloc(r, (g->offsets.count + 1) * sizeof(struct committed *));
    const struct committed *o;
    size_t n = 0;

    if (list == NULL)
        return NULL;
    for (size_t i = 0; (o = map_next(&g->offsets, &i)) != NULL;)
        list[n++] = o;
    if (n > 0)
        qsort(list, n, sizeof(struct committed *), by_partition);
    return list;
}
