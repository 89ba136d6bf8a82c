/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/partition_set.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

struct partition_block {
    struct topic_partition first; /* the key */
    uint64_t bits;
};

_Static_assert(sizeof(struct topic_partition) == UUID_BYTES + sizeof(int32_t),
               "a key has no padding");

static struct topic_partition partition_set_first(const struct topic_partition *at)
{
    return (struct topic_partition){at->topic, at->partition & ~63};
}

static uint64_t partition_set_bit(const struct topic_partition *at)
{
    return UINT64_C(1) << (at->partition & 63);
}

static struct bytes partition_set_key(const struct topic_partition *first)
{
    return (struct bytes){(const uint8_t *)first, sizeof *first};
}

static struct partition_block *partition_set_block(const struct partition_set *set,
                                                   const struct topic_partition *at)
{
    const struct topic_partition first = partition_set_first(at);

    return map_get(&set->blocks, partition_set_key(&first));
}

void partition_set_release(struct partition_set *set)
{
    struct partition_block *block;

    for (size_t i = 0; (block = map_next(&set->blocks, &i)) != NULL;)
        free(block);
    map_release(&set->blocks);
}

bool partition_set_has(const struct partition_set *set, const struct topic_partition *at)
{
    const struct partition_block *block = partition_set_block(set, at);

    return block != NULL && (block->bits & partition_set_bit(at)) != 0;
}

void partition_set_add(struct partition_set *set, const struct share *added)
{
    for (size_t i = 0; i < added->count; i++) {
        const struct topic_partition *at = &added->items[i];
        struct partition_block *block = partition_set_block(set, at);

        if (block == NULL) {
            block = must_zalloc(sizeof *block);
            block->first = partition_set_first(at);
            CHECK(map_put(&set->blocks, partition_set_key(&block->first), block));
        }
        CHECK((block->bits & partition_set_bit(at)) == 0);
        block->bits |= partition_set_bit(at);
    }
}

void partition_set_remove(struct partition_set *set, const struct share *removed)
{
    for (size_t i = 0; i < removed->count; i++) {
        const struct topic_partition *at = &removed->items[i];
        struct partition_block *block = partition_set_block(set, at);

        CHECK(block != NULL && (block->bits & partition_set_bit(at)) != 0);
        block->bits &= ~partition_set_bit(at);
        if (block->bits == 0)
            free(map_remove(&set->blocks, partition_set_key(&block->first)));
    }
}
