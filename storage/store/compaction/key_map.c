/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/compaction/key_map.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/siphash.h"

#include <stdlib.h>
#include <string.h>

/* 96 bits of the hash are stored; the other 32 choose the first slot. */
struct key_slot {
    uint32_t hash[3];
    uint32_t witness;
    uint32_t after : 31; /* offset - base + 1; 0: the slot is free */
    uint32_t is_tombstone : 1;
};

_Static_assert(sizeof(struct key_slot) * 6 == KEY_MAP_KEY_BYTES * 5,
               "a full map has one free slot in six");

void key_map_init(struct key_map *m, uint64_t keys, size_t bytes_max,
                  struct key_map_secret secret)
{
    const size_t slots_max = bytes_max / sizeof(struct key_slot);
    size_t count_max = bytes_max / KEY_MAP_KEY_BYTES, capacity;

    if (count_max > keys)
        count_max = (size_t)keys;
    if (count_max == 0)
        count_max = 1;
    /* Searches are shorter in a half-empty table, and end only at a free slot. */
    capacity = 2 * count_max < slots_max ? 2 * count_max : slots_max;
    if (capacity <= count_max)
        capacity = count_max + 1;
    *m = (struct key_map){.slots = must_zalloc(capacity * sizeof(struct key_slot)),
                          .capacity = capacity,
                          .count_max = count_max,
                          .secret = secret};
}

void key_map_release(struct key_map *m)
{
    free(m->slots);
    *m = (struct key_map){0};
}

/* The key's slot, or the free one where it would be. */
static struct key_slot *key_map_find(const struct key_map *m, struct bytes key,
                                     uint32_t hash[static 3])
{
    const struct siphash h = siphash(m->secret.k0, m->secret.k1, key);
    size_t at = (size_t)(((__uint128_t)h.low * m->capacity) >> 64);

    hash[0] = (uint32_t)h.low;
    hash[1] = (uint32_t)h.high;
    hash[2] = (uint32_t)(h.high >> 32);
    while (m->slots[at].after != 0 &&
           memcmp(m->slots[at].hash, hash, sizeof m->slots[at].hash) != 0)
        at = at + 1 < m->capacity ? at + 1 : 0;
    return &m->slots[at];
}

bool key_map_put(struct key_map *m, struct bytes key, struct key_entry entry)
{
    uint32_t hash[3];
    struct key_slot *slot = key_map_find(m, key, hash);

    if (m->count == 0)
        m->base = entry.offset;
    CHECK(entry.offset >= m->base + slot->after);
    if (entry.offset - m->base >= INT32_MAX)
        return false;
    if (slot->after == 0) {
        if (m->count == m->count_max)
            return false;
        m->count++;
    }
    *slot = (struct key_slot){.hash = {hash[0], hash[1], hash[2]},
                              .witness = entry.witness,
                              .after = (uint32_t)(entry.offset - m->base + 1) & INT32_MAX,
                              .is_tombstone = entry.is_tombstone};
    return true;
}

struct key_entry key_map_get(const struct key_map *m, struct bytes key)
{
    uint32_t hash[3];
    const struct key_slot *slot = key_map_find(m, key, hash);

    if (slot->after == 0)
        return (struct key_entry){.offset = -1};
    return (struct key_entry){.offset = m->base + slot->after - 1,
                              .is_tombstone = slot->is_tombstone,
                              .witness = slot->witness};
}
