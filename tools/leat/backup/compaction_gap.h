/* SPDX-License-Identifier: Apache-2.0
 *
 * The rule for readers that stop at an end offset that they looked up earlier. Compaction
 * may have removed a record because its key has a newer one beyond that end. So a reader
 * that finds a gap must go on to an end that it looks up after that. */
#pragma once

#include "proto/reader/partition_reader.h"
#include "storage/segment/damage.h"

/* Whether compaction may have removed records in the batch, or right before it. */
static inline bool compaction_gap_at(const struct read_batch *b)
{
    const bool is_lost =
        damage_is_fill(&b->header) && (b->header.attributes & DAMAGE_FILL_MARK);

    return b->follows_gap || (b->header.count <= b->header.last_offset_delta && !is_lost);
}
