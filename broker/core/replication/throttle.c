/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/replication/throttle.h"

#include "broker/core/metadata/image.h"
#include "broker/core/shard/errand.h"
#include "proto/base/map.h"

enum { US = 1000, US_PER_S = 1000000, COUNT_MS = 1000 };

bool throttle_concerns(const struct image_partition *p, int32_t node_id)
{
    return image_has(p->adding, p->adding_count, node_id) &&
           !image_has(p->in_sync, p->in_sync_count, node_id);
}

static int64_t count_sharers(const struct image *image, int32_t node_id, unsigned shards)
{
    const struct topic *topic;
    uint64_t seen = 0; /* a bit for each shard */

    for (size_t i = 0;
         image->tally.moving > 0 && (topic = map_next(&image->by_name, &i));)
        for (int32_t n = 0; n < topic->partition_count; n++)
            if (throttle_concerns(&topic->partitions[n], node_id))
                seen |= UINT64_C(1) << node_shard_of(&topic->id, n, shards);
    return seen != 0 ? __builtin_popcountll(seen) : 1;
}

int64_t throttle_sharers(struct throttle *t, const struct image *image, int32_t node_id,
                         unsigned shards, int64_t now_ms)
{
    if (shards > 1 && now_ms >= t->count_ms) {
        t->sharers = count_sharers(image, node_id, shards);
        t->count_ms = now_ms + COUNT_MS;
    }
    return shards > 1 ? t->sharers : 1;
}

int64_t throttle_pay(struct throttle *t, int64_t bytes, int64_t rate, int64_t now_ms)
{
    if (t->paid_us < now_ms * US)
        t->paid_us = now_ms * US;
    if (rate > t->rate)
        t->paid_us = now_ms * US + (int64_t)((double)(t->paid_us - now_ms * US) *
                                             (double)t->rate / (double)rate);
    t->rate = rate;
    t->paid_us += bytes / rate * US_PER_S + bytes % rate * US_PER_S / rate;
    return (t->paid_us + US - 1) / US;
}

int64_t throttle_rate(int64_t a, int64_t b)
{
    return a == 0 || (b != 0 && b < a) ? b : a;
}
