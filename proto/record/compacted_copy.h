/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * Whether a copy of a compacted log, a replica or a backup, can continue without reviving
 * a key. It would if it holds a value whose tombstone its source has removed.
 *
 * A source tells two offsets with its records. Before `clean_end` it has compacted: no
 * record that it sends has a tombstone there. Before `buried_end` it may have removed
 * tombstones. The copy keeps the same promise as `clean_end` for its own records. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* The copy's `clean_end` once it takes records from that source. It ends at `end` now. */
static inline int64_t compacted_copy_clean_end(int64_t clean_end, int64_t end,
                                               int64_t source_clean_end)
{
    const int64_t kept = source_clean_end > end ? source_clean_end : end;

    return kept < clean_end ? kept : clean_end;
}

/* For a copy that has records. A source is consistent in itself, so this need only be
 * asked of a new source, and when one of its two offsets has changed. */
static inline bool compacted_copy_misses_tombstones(int64_t clean_end, int64_t end,
                                                    int64_t source_buried_end)
{
    return source_buried_end > end && source_buried_end > clean_end;
}
