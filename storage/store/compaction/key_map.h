/* SPDX-License-Identifier: Apache-2.0
 *
 * The newest record of each key, for a compaction under way. The keys themselves are not
 * stored: a keyed hash stands for each, so a key costs KEY_MAP_KEY_BYTES however long it
 * is. Producers choose the keys; without the secret they cannot make two of them collide.
 * All memory is allocated at the beginning. A full map refuses new keys and is unchanged.
 */
#pragma once

#include "proto/base/bytes.h"

/* Memory per key, the share of free slots included. */
enum { KEY_MAP_KEY_BYTES = 24 };

struct key_map_secret {
    uint64_t k0, k1;
};

/* The newest record of a key. */
struct key_entry {
    int64_t offset; /* -1: the key is not in the map */
    bool is_tombstone;
    uint32_t witness; /* opaque to the map: see compact_audit_witness */
};

struct key_map {
    struct key_slot *slots; /* open addressing */
    size_t capacity;
    size_t count, count_max;
    int64_t base; /* the first offset that was put */
    struct key_map_secret secret;
};

/* Room for `keys`, or for bytes_max / KEY_MAP_KEY_BYTES if that is less; at least one. */
void key_map_init(struct key_map *m, uint64_t keys, size_t bytes_max,
                  struct key_map_secret secret);
void key_map_release(struct key_map *m);

/* Offsets must ascend from call to call. False if there is no room for a new key, or the
 * offset is INT32_MAX or more after the first one. */
bool key_map_put(struct key_map *m, struct bytes key, struct key_entry entry);

struct key_entry key_map_get(const struct key_map *m, struct bytes key);
