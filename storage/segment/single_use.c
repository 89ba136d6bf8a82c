/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/single_use.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

void single_use_release(struct single_use *t)
{
    free(t->ring);
    free(t->index);
    *t = (struct single_use){0};
}

static size_t single_use_place(const struct single_use *t, size_t n)
{
    return (t->first + n) & (t->capacity - 1);
}

const struct single_use_batch *single_use_at(const struct single_use *t, size_t n)
{
    CHECK(n < t->count);
    return &t->ring[single_use_place(t, n)];
}

int64_t single_use_heard_ms(const struct single_use_batch *b)
{
    return b->heard_s > 0 ? b->heard_s * INT64_C(1000) : -1;
}

static uint32_t single_use_seconds(int64_t wall_ms)
{
    if (wall_ms < 0)
        return 0;
    return wall_ms / 1000 < UINT32_MAX ? (uint32_t)(wall_ms / 1000 + 1) : UINT32_MAX;
}

static size_t single_use_home(const struct single_use *t, int64_t id)
{
    const uint64_t mixed = (uint64_t)id ^ (uint64_t)id >> 32;

    return (mixed * UINT64_C(0x9e3779b97f4a7c15)) >> 32 & (2 * t->capacity - 1);
}

/* The id's slot, or the free one where it would be. */
static size_t single_use_slot(const struct single_use *t, int64_t id)
{
    size_t slot = single_use_home(t, id);

    while (t->index[slot] != 0 && t->ring[t->index[slot] - 1].id != id)
        slot = (slot + 1) & (2 * t->capacity - 1);
    return slot;
}

const struct single_use_batch *single_use_find(const struct single_use *t, int64_t id)
{
    const uint32_t found = t->count > 0 ? t->index[single_use_slot(t, id)] : 0;

    return found != 0 ? &t->ring[found - 1] : NULL;
}

static void single_use_append(struct single_use *t, const struct single_use_batch *b)
{
    const size_t place = single_use_place(t, t->count++);
    const size_t slot = single_use_slot(t, b->id);

    CHECK(t->index[slot] == 0);
    t->ring[place] = *b;
    t->index[slot] = (uint32_t)place + 1;
}

static void single_use_resize(struct single_use *t, size_t capacity)
{
    struct single_use resized = {.ring = must_alloc(capacity * sizeof *t->ring),
                                 .index = must_zalloc(2 * capacity * sizeof *t->index),
                                 .capacity = capacity,
                                 .has_unknown_times = t->has_unknown_times};

    for (size_t n = 0; n < t->count; n++)
        single_use_append(&resized, single_use_at(t, n));
    single_use_release(t);
    *t = resized;
}

/* Known times never fall along the queue, so the oldest expires first. */
void single_use_add(struct single_use *t, int64_t id, int64_t base, uint32_t offsets,
                    int64_t wall_ms)
{
    /* A stored time has been rounded already. */
    struct single_use_batch b = {id, base, offsets, single_use_seconds(wall_ms - 1)};
    const uint32_t before = t->count > 0 ? single_use_at(t, t->count - 1)->heard_s : 0;

    if (b.heard_s > 0 && b.heard_s < before)
        b.heard_s = before;
    t->has_unknown_times |= b.heard_s == 0;
    if (t->count == t->capacity)
        single_use_resize(t, t->capacity > 0 ? 2 * t->capacity : 1);
    single_use_append(t, &b);
}

/* Removes the oldest or the newest. Entries behind its slot move up, so that no search
 * ends early. */
static void single_use_remove(struct single_use *t, size_t n)
{
    const size_t mask = 2 * t->capacity - 1;
    size_t hole = single_use_slot(t, single_use_at(t, n)->id);

    for (size_t slot = (hole + 1) & mask; t->index[slot] != 0; slot = (slot + 1) & mask) {
        const size_t home = single_use_home(t, t->ring[t->index[slot] - 1].id);

        if (((slot - home) & mask) >= ((slot - hole) & mask)) {
            t->index[hole] = t->index[slot];
            hole = slot;
        }
    }
    t->index[hole] = 0;
    t->first = single_use_place(t, n == 0);
    if (--t->count == 0)
        single_use_release(t);
    else if (t->count <= t->capacity / 4)
        single_use_resize(t, t->capacity / 2);
}

void single_use_evict_oldest(struct single_use *t)
{
    single_use_remove(t, 0);
}

void single_use_cut(struct single_use *t, int64_t offset)
{
    while (t->count > 0) {
        const struct single_use_batch *newest = single_use_at(t, t->count - 1);

        if (newest->base + newest->offsets <= offset)
            break;
        single_use_remove(t, t->count - 1);
    }
}

static void single_use_settle_times(struct single_use *t, uint32_t now_s)
{
    bool is_now = false;

    for (size_t n = 0; n < t->count; n++) {
        struct single_use_batch *b = &t->ring[single_use_place(t, n)];

        is_now |= b->heard_s == 0 || b->heard_s > now_s;
        if (is_now)
            b->heard_s = now_s;
    }
    t->has_unknown_times = false;
}

void single_use_expire(struct single_use *t, int64_t silent_ms, int64_t wall_ms)
{
    const uint32_t now_s = single_use_seconds(wall_ms);

    if (t->count > 0 &&
        (t->has_unknown_times || single_use_at(t, t->count - 1)->heard_s > now_s))
        single_use_settle_times(t, now_s);
    while (t->count > 0 &&
           wall_ms - single_use_heard_ms(single_use_at(t, 0)) >= silent_ms)
        single_use_evict_oldest(t);
}
