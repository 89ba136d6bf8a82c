/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/delivery/cursors.h"

#include "broker/core/mqtt/delivery/hub.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

static struct mqtt_cursor *cursor_of(const struct mqtt_cursors *all,
                                     const struct mqtt_interest *in)
{
    return &in->cursors[all->partition];
}

struct read_place mqtt_cursor_place(const struct mqtt_cursor *cursor)
{
    return cursor->group != NULL && cursor->group->at.offset >= cursor->at.offset
               ? cursor->group->at
               : cursor->at;
}

/* ---- groups ---- */

static void group_add_member(const struct mqtt_cursors *all, struct mqtt_group *g,
                             struct mqtt_interest *in)
{
    struct mqtt_cursor *cursor = cursor_of(all, in);

    if (g->count == g->capacity) {
        g->capacity = g->capacity > 0 ? 2 * g->capacity : 1;
        g->members = (struct mqtt_interest **)must_realloc((void *)g->members,
                                                           g->capacity * sizeof(void *));
    }
    cursor->group = g;
    cursor->index = g->count;
    g->members[g->count++] = in;
    g->passive_count += cursor->is_passive;
}

static void group_free(struct mqtt_group *g)
{
    heap_release(&g->alarms);
    free((void *)g->members);
    free(g);
}

/* Both have read the same log, so the one that knows more of its epochs is right. */
static void place_merge(struct read_place *into, const struct read_place *other)
{
    if (into->epoch == 0 && into->offset == other->offset)
        *into = *other;
    if (into->epoch == other->epoch && into->older_epoch == 0 &&
        (other->older_epoch > 0 || other->older_end < into->older_end)) {
        into->older_epoch = other->older_epoch;
        into->older_end = other->older_end;
    }
}

/* Frees `from`, whose members keep their places. */
static struct mqtt_group *group_take_members(const struct mqtt_cursors *all,
                                             struct mqtt_group *into,
                                             struct mqtt_group *from)
{
    for (uint32_t i = 0; i < from->count; i++) {
        struct mqtt_cursor *cursor = cursor_of(all, from->members[i]);

        cursor->at = mqtt_cursor_place(cursor);
        group_add_member(all, into, from->members[i]);
        if (cursor->alarm == NULL)
            continue;
        heap_remove(&from->alarms, &cursor->alarm->at);
        CHECK(heap_set(&into->alarms, &cursor->alarm->at, cursor->alarm->at.at_ms));
    }
    place_merge(&into->at, &from->at);
    group_free(from);
    return into;
}

/* No record lies between their places. */
static struct mqtt_group *group_merge(const struct mqtt_cursors *all,
                                      struct mqtt_group *a, struct mqtt_group *b)
{
    return a->count >= b->count ? group_take_members(all, a, b)
                                : group_take_members(all, b, a);
}

/* ---- the list ---- */

size_t mqtt_cursors_seek(const struct mqtt_cursors *all, int64_t offset)
{
    size_t low = 0, high = all->count;

    while (low < high)
        if (all->groups[(low + high) / 2]->at.offset < offset)
            low = (low + high) / 2 + 1;
        else
            high = (low + high) / 2;
    return low;
}

static struct mqtt_group *cursors_unlink(struct mqtt_cursors *all, size_t index)
{
    struct mqtt_group *g = all->groups[index];

    memmove((void *)(all->groups + index), (void *)(all->groups + index + 1),
            (--all->count - index) * sizeof(void *));
    return g;
}

static void cursors_insert(struct mqtt_cursors *all, struct mqtt_group *g)
{
    size_t index = mqtt_cursors_seek(all, g->at.offset);

    for (; index < all->count && all->groups[index]->at.offset == g->at.offset; index++)
        if (all->groups[index]->at.epoch == g->at.epoch) {
            all->groups[index] = group_merge(all, all->groups[index], g);
            return;
        }
    if (all->count == all->capacity) {
        all->capacity = all->capacity > 0 ? 2 * all->capacity : 2;
        all->groups = (struct mqtt_group **)must_realloc((void *)all->groups,
                                                         all->capacity * sizeof(void *));
    }
    memmove((void *)(all->groups + index + 1), (void *)(all->groups + index),
            (all->count++ - index) * sizeof(void *));
    all->groups[index] = g;
}

void mqtt_cursors_release(struct mqtt_cursors *all)
{
    CHECK(all->count == 0 && all->moving == NULL);
    free((void *)all->groups);
}

/* ---- cursors ---- */

void mqtt_cursor_join(struct mqtt_cursors *all, struct mqtt_interest *in, bool is_passive)
{
    struct mqtt_cursor *cursor = cursor_of(all, in);
    struct mqtt_group *g = must_zalloc(sizeof *g);

    CHECK(cursor->group == NULL && all->moving == NULL);
    cursor->is_passive = is_passive;
    in->idle_count -= !is_passive;
    g->at = cursor->at;
    group_add_member(all, g, in);
    cursors_insert(all, g);
}

void mqtt_cursor_set_alarm(struct mqtt_cursors *all, struct mqtt_interest *in,
                           int64_t offset)
{
    struct mqtt_cursor *cursor = cursor_of(all, in);

    CHECK(cursor->group != NULL);
    if (offset < INT64_MAX) {
        if (cursor->alarm == NULL)
            cursor->alarm = must_zalloc(sizeof *cursor->alarm);
        cursor->alarm->interest = in;
        CHECK(heap_set(&cursor->group->alarms, &cursor->alarm->at, offset));
    } else if (cursor->alarm != NULL) {
        heap_remove(&cursor->group->alarms, &cursor->alarm->at);
        free(cursor->alarm);
        cursor->alarm = NULL;
    }
}

void mqtt_cursor_park(struct mqtt_cursors *all, struct mqtt_interest *in)
{
    struct mqtt_cursor *cursor = cursor_of(all, in);
    struct mqtt_group *g = cursor->group;
    size_t index;

    if (g == NULL)
        return;
    mqtt_cursor_set_alarm(all, in, INT64_MAX);
    cursor->at = mqtt_cursor_place(cursor);
    cursor->group = NULL;
    in->idle_count += !cursor->is_passive;
    g->passive_count -= cursor->is_passive;
    g->members[cursor->index] = g->members[--g->count];
    cursor_of(all, g->members[cursor->index])->index = cursor->index;
    if (g->count > 0)
        return;
    if (g == all->moving) {
        all->moving = NULL;
    } else {
        for (index = mqtt_cursors_seek(all, g->at.offset); all->groups[index] != g;)
            index++;
        cursors_unlink(all, index);
    }
    group_free(g);
}

/* ---- a response ---- */

/* The moving group is not ahead of that one. */
static void cursors_take_along(struct mqtt_cursors *all, size_t index, bool is_level)
{
    struct mqtt_group *g = cursors_unlink(all, index);

    all->moving = all->moving == NULL ? g
                  : is_level          ? group_merge(all, all->moving, g)
                                      : group_take_members(all, all->moving, g);
}

void mqtt_cursors_gather_batch(struct mqtt_cursors *all, const struct read_place *at,
                               int64_t base_offset, int64_t next_offset, int32_t epoch)
{
    size_t index = mqtt_cursors_seek(all, at->offset);

    if (all->moving != NULL)
        read_place_advance(&all->moving->at, at->offset, at->epoch);
    while (index < all->count && all->groups[index]->at.offset < next_offset) {
        const struct read_place *other = &all->groups[index]->at;
        const bool is_level = other->offset <= base_offset;

        if (other->epoch == 0 || other->epoch == (is_level ? at->epoch : epoch))
            cursors_take_along(all, index, is_level);
        else
            index++;
    }
}

void mqtt_cursors_gather(struct mqtt_cursors *all, const struct read_place *at)
{
    mqtt_cursors_gather_batch(all, at, at->offset, at->offset + 1, at->epoch);
    if (all->moving != NULL)
        place_merge(&all->moving->at, at);
}

void mqtt_cursors_gather_below(struct mqtt_cursors *all, int64_t offset)
{
    mqtt_cursors_settle(all);
    while (all->count > 0 && all->groups[0]->at.offset < offset)
        cursors_take_along(all, 0, false);
}

void mqtt_cursors_reset(struct mqtt_cursors *all, struct read_place at)
{
    CHECK(all->moving != NULL);
    all->moving->at = at;
    for (uint32_t i = 0; i < all->moving->count; i++)
        cursor_of(all, all->moving->members[i])->at = at;
}

void mqtt_cursors_settle(struct mqtt_cursors *all)
{
    struct mqtt_group *g = all->moving;

    all->moving = NULL;
    if (g != NULL)
        cursors_insert(all, g);
}
