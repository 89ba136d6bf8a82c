/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/memory_plan.h"

#include "proto/base/amount.h"
#include "storage/journal/journal.h"

struct memory_plan memory_plan_make(uint64_t limit, unsigned shards, uint64_t hot)
{
    const uint64_t buffer = JOURNAL_BUFFER, share = limit / 8 * 5 / shards;
    struct memory_plan p = {.shards = shards,
                            .limit = limit,
                            .pool = limit / 8 * 7,
                            .small = MEMORY_SMALL_BYTES,
                            .medium = MEMORY_MEDIUM_BYTES,
                            .large = amount_max(limit / 64, MEMORY_MEDIUM_BYTES),
                            .requests = limit,
                            .hot = amount_max(share / 16, buffer),
                            .compaction = amount_max(share / 8, buffer),
                            .producers = share / 6,
                            .cache = share / 16};

    p.batches = amount_max(share / 4, 3 * (hot > 0 ? hot : p.hot) + buffer);
    return p;
}
