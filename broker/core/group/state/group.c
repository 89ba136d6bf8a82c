/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/group_inner.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "broker/core/group/state/pending.h"

#include <stdlib.h>
#include <string.h>

struct topic_offsets {
    struct uuid topic;
    LIST_HEAD(, committed) list; /* never empty */
};

/* ---- life -------------------------------------------------------------------------- */

static void group_set_unused(struct groups *gs, struct group *g, bool is_unused)
{
    if (g->is_unused == is_unused)
        return;
    g->is_unused = is_unused;
    if (is_unused) {
        TAILQ_INSERT_TAIL(&gs->unused, g, unused);
        gs->unused_count++;
    } else {
        TAILQ_REMOVE(&gs->unused, g, unused);
        gs->unused_count--;
    }
}

void group_update_unused(struct groups *gs, struct group *g)
{
    group_set_unused(
        gs, g, g->members.count == 0 && g->offsets.count == 0 && g->pending.count == 0);
}

void member_forget_protocols(struct groups *gs, struct member *m)
{
    for (size_t i = 0; i < m->protocols.count; i++) {
        gs->classic_bytes -= m->protocols.items[i].metadata.len;
        free(m->protocols.items[i].name);
        free((void *)m->protocols.items[i].metadata.data);
    }
    free(m->protocols.items);
    m->protocols = (struct protocols){0};
}

void member_forget_wishes(struct groups *gs, struct member *m)
{
    free(m->client_id);
    free(m->host);
    for (size_t i = 0; i < m->topic_count; i++)
        free(m->topics[i]);
    free(m->topics);
    free(m->instance_id);
    free(m->pattern);
    topic_names_release(&m->named);
    free(m->rack);
    free(m->assignor);
    member_forget_protocols(gs, m);
}

void member_free(struct groups *gs, struct member *m)
{
    heap_remove(&gs->sessions, &m->session);
    heap_remove(&gs->releases, &m->release);
    member_forget_wishes(gs, m);
    gs->classic_bytes -= m->given.len;
    free((void *)m->given.data);
    partition_set_remove(&m->group->held, &m->assigned);
    partition_set_remove(&m->group->held, &m->revoking);
    group_update_unused(gs, m->group);
    share_release(&m->assigned);
    share_release(&m->revoking);
    share_release(&m->target);
    share_release(&m->gained);
    share_release(&m->reported);
    partition_epochs_release(&m->owned_since);
    gs->member_bytes -= m->bytes + m->share_bytes;
    free(m->id);
    free(m);
    gs->member_count--;
}

struct member *group_add_member(struct groups *gs, struct group *g, const char *id)
{
    struct member *m = must_zalloc(sizeof *m);

    m->id = must_text(id);
    m->group = g;
    CHECK(map_put(&g->members, bytes_of(m->id), m));
    gs->member_count++;
    group_update_unused(gs, g);
    return m;
}

struct group *group_new(struct groups *gs, const char *name)
{
    struct group *g = must_zalloc(sizeof *g);

    g->name = must_text(name);
    gs->stored_bytes += GROUP_BYTES + strlen(name);
    g->assignor = must_text("");
    CHECK(map_put(&gs->by_name, bytes_of(g->name), g));
    group_update_unused(gs, g);
    return g;
}

void group_forget_generation(struct group *g)
{
    free(g->generation.type);
    free(g->generation.protocol);
    free(g->generation.leader);
    g->generation = (struct generation){0};
}

void group_free(struct groups *gs, struct group *g)
{
    struct member *m;
    struct committed *o;
    struct topic_offsets *t;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;)
        member_free(gs, m);
    for (size_t i = 0; (o = map_next(&g->offsets, &i)) != NULL;)
        offset_free(gs, o);
    for (size_t i = 0; (t = map_next(&g->offsets_by_topic, &i)) != NULL;)
        free(t);
    gs->offset_count -= g->offsets.count;
    pending_drop_topic(gs, g, NULL);
    map_release(&g->pending);
    group_set_unused(gs, g, false);
    partition_set_release(&g->held);
    map_release(&g->offsets_by_topic);
    map_release(&g->members);
    map_release(&g->offsets);
    group_forget_generation(g);
    unrest_release(&g->unrest);
    free(g->rebalance_reason);
    free(g->assignor);
    gs->stored_bytes -= GROUP_BYTES + strlen(g->name);
    free(g->name);
    free(g);
}

void groups_init(struct groups *gs)
{
    *gs = (struct groups){0};
    map_init(&gs->by_name);
    TAILQ_INIT(&gs->unused);
    heap_init(&gs->sessions);
    heap_init(&gs->releases);
}

void groups_release(struct groups *gs)
{
    struct group *g;

    for (size_t i = 0; (g = map_next(&gs->by_name, &i)) != NULL;)
        group_free(gs, g);
    CHECK(gs->stored_bytes == 0 && gs->member_bytes == 0);
    map_release(&gs->by_name);
    heap_release(&gs->sessions);
    heap_release(&gs->releases);
    epochs_release(&gs->epochs);
    split_release(&gs->split);
    map_release(&gs->pending_producers);
    transaction_table_release(&gs->transactions);
    mqtt_table_release(&gs->mqtt);
}

/* ---- looking ----------------------------------------------------------------------- */

struct group *groups_find(const struct groups *gs, const char *name)
{
    return map_get(&gs->by_name, bytes_of(name));
}

int64_t groups_served_ms(const struct groups *gs)
{
    const struct group *g;
    int64_t newest_ms = gs->served_ms;

    for (size_t i = 0; (g = map_next(&gs->by_name, &i)) != NULL;)
        if (g->active_ms > newest_ms)
            newest_ms = g->active_ms;
    return newest_ms;
}

struct member *group_member(const struct group *g, const char *id)
{
    return map_get(&g->members, bytes_of(id));
}

struct member *group_instance(const struct group *g, const char *instance_id)
{
    struct member *m;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;)
        if (strcmp(m->instance_id, instance_id) == 0)
            return m;
    return NULL;
}

const char *group_name_fault(const char *name)
{
    size_t len = 0;

    for (; name[len] != '\0' && len <= GROUP_NAME_MAX; len++)
        if ((unsigned char)name[len] < ' ' || name[len] == 0x7F)
            return "has a control character";
    if (len > GROUP_NAME_MAX)
        return "is longer than 32767 bytes";
    return len == 0 ? "is empty" : NULL;
}

bool group_name_is_valid(const char *name)
{
    return group_name_fault(name) == NULL;
}

bool group_is_classic(const struct group *g)
{
    return g->generation.type != NULL;
}

/* ---- offsets ----------------------------------------------------------------------- */

static void offset_key(const struct topic_partition *at,
                       uint8_t key[static UUID_BYTES + 4])
{
    memcpy(key, at->topic.id, UUID_BYTES);
    store_u32(key + UUID_BYTES, (uint32_t)at->partition);
}

const struct committed *group_offset(const struct group *g,
                                     const struct topic_partition *at)
{
    uint8_t key[UUID_BYTES + 4];

    offset_key(at, key);
    return map_get(&g->offsets, (struct bytes){key, sizeof key});
}

static struct topic_offsets *offsets_of_topic(const struct group *g, struct uuid topic)
{
    return map_get(&g->offsets_by_topic, (struct bytes){topic.id, UUID_BYTES});
}

struct committed *offset_new(struct groups *gs, struct group *g,
                             const struct topic_partition *at)
{
    struct committed *o = must_zalloc(sizeof *o);
    struct topic_offsets *t = offsets_of_topic(g, at->topic);

    if (t == NULL) {
        t = must_zalloc(sizeof *t);
        t->topic = at->topic;
        CHECK(map_put(&g->offsets_by_topic, (struct bytes){t->topic.id, UUID_BYTES}, t));
    }
    o->at = *at;
    offset_key(at, o->key);
    CHECK(map_put(&g->offsets, (struct bytes){o->key, sizeof o->key}, o));
    LIST_INSERT_HEAD(&t->list, o, of_topic);
    gs->offset_count++;
    group_update_unused(gs, g);
    return o;
}

struct committed *offset_remove(struct groups *gs, struct group *g,
                                const struct topic_partition *at)
{
    uint8_t key[UUID_BYTES + 4];
    struct committed *o;

    offset_key(at, key);
    o = map_remove(&g->offsets, (struct bytes){key, sizeof key});
    if (o == NULL)
        return NULL;
    LIST_REMOVE(o, of_topic);
    if (LIST_EMPTY(&offsets_of_topic(g, at->topic)->list))
        free(map_remove(&g->offsets_by_topic, (struct bytes){at->topic.id, UUID_BYTES}));
    gs->offset_count--;
    group_update_unused(gs, g);
    return o;
}

void offsets_remove_topic(struct groups *gs, struct group *g, struct uuid topic)
{
    const struct topic_offsets *t;

    while ((t = offsets_of_topic(g, topic)) != NULL)
        offset_free(gs, offset_remove(gs, g, &LIST_FIRST(&t->list)->at));
}

void offset_free(struct groups *gs, struct committed *o)
{
    gs->stored_bytes -= o->bytes;
    free((void *)o->metadata.data);
    free(o->committer);
    free(o);
}

/* ---- members ----------------------------------------------------------------------- */

bool group_holds(const struct group *g, const struct member *except,
                 const struct topic_partition *at)
{
    return partition_set_has(&g->held, at) &&
           (except == NULL ||
            !(share_has(&except->assigned, at) || share_has(&except->revoking, at)));
}

bool member_is_settled(const struct member *m)
{
    return m->revoking.count == 0 && share_equal(&m->assigned, &m->target);
}

const char *group_state(const struct group *g)
{
    const struct member *m;

    if (g->members.count == 0)
        return "empty";
    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;)
        if (g->stale || !member_is_settled(m))
            return "reconciling";
    return "stable";
}

bool member_subscribes(const struct member *m, const char *topic)
{
    return topic_names_have(member_topics(m), topic);
}
