/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/pending.h"

#include "broker/core/group/state/group_inner.h"
#include "broker/core/group/state/group_invariant.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

/* In group.pending, by `at`. */
struct pending_partition {
    struct topic_partition at;
    struct group *group;
    TAILQ_HEAD(, pending_offset) offsets; /* in log order; never empty */
};

_Static_assert(sizeof(struct topic_partition) == UUID_BYTES + sizeof(int32_t),
               "a key has no padding");

struct pending_offset {
    struct pending_partition *partition;
    struct pending_producer *producer;
    TAILQ_ENTRY(pending_offset) of_partition;
    TAILQ_ENTRY(pending_offset) of_producer;
    int64_t sequence; /* 0: not numbered */
    size_t len;
    uint8_t record[]; /* packed, as in the log */
};

static struct bytes pending_partition_key(const struct topic_partition *at)
{
    return (struct bytes){(const uint8_t *)at, sizeof *at};
}

static struct bytes pending_producer_key(const int64_t *id)
{
    return (struct bytes){(const uint8_t *)id, sizeof *id};
}

struct pending_producer *pending_find_producer(const struct groups *gs,
                                               int64_t producer_id)
{
    return map_get(&gs->pending_producers, pending_producer_key(&producer_id));
}

static struct pending_partition *pending_find_partition(const struct group *g,
                                                        const struct topic_partition *at)
{
    return g->pending.count > 0 ? map_get(&g->pending, pending_partition_key(at)) : NULL;
}

bool pending_exists(const struct group *g, const struct topic_partition *at)
{
    return pending_find_partition(g, at) != NULL;
}

static void pending_drop(struct groups *gs, struct pending_offset *o)
{
    struct group *g = o->partition->group;

    TAILQ_REMOVE(&o->partition->offsets, o, of_partition);
    TAILQ_REMOVE(&o->producer->offsets, o, of_producer);
    if (TAILQ_EMPTY(&o->partition->offsets))
        free(map_remove(&g->pending, pending_partition_key(&o->partition->at)));
    if (TAILQ_EMPTY(&o->producer->offsets))
        free(map_remove(&gs->pending_producers, pending_producer_key(&o->producer->id)));
    gs->member_bytes -= GROUP_OFFSET_BYTES + o->len;
    free(o);
    gs->pending_count--;
    group_update_unused(gs, g);
}

void pending_drop_partition(struct groups *gs, struct group *g,
                            const struct topic_partition *at)
{
    const struct pending_partition *p;

    while ((p = pending_find_partition(g, at)) != NULL)
        pending_drop(gs, TAILQ_FIRST(&p->offsets));
}

void pending_drop_topic(struct groups *gs, struct group *g, const struct uuid *topic)
{
    const struct pending_partition *p;

    for (size_t i = 0; (p = map_next(&g->pending, &i)) != NULL;) {
        const struct topic_partition at = p->at;

        if (topic == NULL || uuid_equal(at.topic, *topic))
            pending_drop_partition(gs, g, &at);
    }
}

static void pending_commit(struct groups *gs, const struct pending_offset *o)
{
    const struct pending_partition *p = o->partition;
    Leat__Group__Record *r = leat__group__record__unpack(NULL, o->len, o->record);

    CHECK(r != NULL); /* as must_alloc */
    apply_offset_value(gs, p->group, &p->at, r->pending_offset->offset);
    leat__group__record__free_unpacked(r, NULL);
    for (struct pending_offset *older = TAILQ_FIRST(&p->offsets), *next; older != o;
         older = next) {
        next = TAILQ_NEXT(older, of_partition);
        pending_drop(gs, older);
    }
}

void pending_resolve(struct groups *gs, const Leat__Group__ResolveOffsets *r)
{
    const struct pending_producer *producer;

    while ((producer = pending_find_producer(gs, r->producer_id)) != NULL) {
        struct pending_offset *o = TAILQ_FIRST(&producer->offsets);
        const struct group *g = o->partition->group;

        if (r->commit && producer->epoch == r->producer_epoch)
            pending_commit(gs, o);
        pending_drop(gs, o);
        DEBUG_INVARIANT(group_invariant, gs, g);
    }
}

/* Offsets of another epoch have lost their marker in an unclean election. */
static struct pending_producer *pending_get_producer(struct groups *gs, int64_t id,
                                                     int32_t epoch)
{
    struct pending_producer *producer = pending_find_producer(gs, id);

    if (producer != NULL && producer->epoch == epoch)
        return producer;
    pending_resolve(gs, &(Leat__Group__ResolveOffsets){.producer_id = id});
    producer = must_alloc(sizeof *producer);
    *producer = (struct pending_producer){.id = id, .epoch = epoch};
    TAILQ_INIT(&producer->offsets);
    CHECK(map_put(&gs->pending_producers, pending_producer_key(&producer->id), producer));
    return producer;
}

static struct pending_partition *pending_get_partition(struct group *g,
                                                       const struct topic_partition *at)
{
    struct pending_partition *p = pending_find_partition(g, at);

    if (p != NULL)
        return p;
    p = must_alloc(sizeof *p);
    *p = (struct pending_partition){.at = *at, .group = g};
    TAILQ_INIT(&p->offsets);
    CHECK(map_put(&g->pending, pending_partition_key(&p->at), p));
    return p;
}

void pending_add(struct groups *gs, struct group *g, const struct topic_partition *at,
                 const Leat__Group__Record *record)
{
    const Leat__Group__PendingOffset *r = record->pending_offset;
    struct pending_offset *o =
        must_alloc(sizeof *o + leat__group__record__get_packed_size(record));
    struct pending_offset *replaced;

    o->len = leat__group__record__pack(record, o->record);
    o->producer = pending_get_producer(gs, r->producer_id, r->producer_epoch);
    if (o->producer->began_epoch == 0 ||
        (r->leader_epoch > 0 && r->leader_epoch < o->producer->began_epoch))
        o->producer->began_epoch = r->leader_epoch;
    o->partition = pending_get_partition(g, at);
    TAILQ_FOREACH (replaced, &o->partition->offsets, of_partition)
        if (replaced->producer == o->producer)
            break;
    o->sequence = r->sequence;
    if (replaced != NULL && o->sequence > 0 && o->sequence < replaced->sequence) {
        free(o);
        return;
    }
    TAILQ_INSERT_TAIL(&o->partition->offsets, o, of_partition);
    TAILQ_INSERT_TAIL(&o->producer->offsets, o, of_producer);
    gs->pending_count++;
    gs->member_bytes += GROUP_OFFSET_BYTES + o->len;
    group_update_unused(gs, g);
    if (replaced != NULL)
        pending_drop(gs, replaced);
}

void pending_snapshot(const struct group *g, void (*emit)(void *to, struct bytes record),
                      void *to)
{
    const struct pending_partition *p;
    const struct pending_offset *o;

    for (size_t i = 0; (p = map_next(&g->pending, &i)) != NULL;)
        TAILQ_FOREACH (o, &p->offsets, of_partition)
            emit(to, (struct bytes){o->record, o->len});
}
