/* SPDX-License-Identifier: Apache-2.0
 *
 * Segment files grow in steps as large as themselves, so that small logs stay small and
 * large ones have few extents. */
#include "proto/base/amount.h"
#include "proto/base/threshold.h"
#include "storage/store/flush/flush_job.h"

THRESHOLD(RESERVE_MIN, 64 * 1024, DISK_ALIGN);
THRESHOLD(RESERVE_MAX, 64 * 1024 * 1024, DISK_ALIGN);

/* Logs that fill evenly take their steps together. Until the free space is measured
 * again, all shards together take at most half of what lies above the reserve. */
uint64_t preallocation_take_step(struct store *s, uint64_t end)
{
    const uint64_t shards = s->options.shards > 0 ? s->options.shards : 1;
    const uint64_t most = store_space_above(s, FLOOR_PRODUCE) / 2 / shards;
    uint64_t step = amount_max(end, RESERVE_MIN);

    if (step > RESERVE_MAX)
        step = RESERVE_MAX;
    step = disk_padded(s->preallocated + step <= most ? step : RESERVE_MIN);
    s->preallocated += step;
    return step;
}
