/* SPDX-License-Identifier: Apache-2.0
 *
 * What one run of compaction does with transactional batches. Pure.
 *
 * A run stays below the last stable offset. Aborted records are removed, and supersede
 * nothing. A marker is removed like a tombstone, and only if an earlier run has removed
 * all records of its transaction: whoever has read or copied one of them also gets the
 * marker. */
#pragma once

#include "proto/base/map.h"
#include "storage/segment/transactions.h"

/* What a run has seen of a producer since its last marker. */
enum compact_seen {
    COMPACT_HAD_RECORDS = 1,
    COMPACT_KEEPS_RECORDS = 2,
};

struct compact_transactions {
    struct transaction_ranges aborted; /* by producer, then by offset */
    struct map producers;
    int64_t seen_end; /* behind the last batch that was noted */
};

void compact_transactions_init(struct compact_transactions *c);
void compact_transactions_release(struct compact_transactions *c);

/* Takes over the aborted transactions of the batches that follow, and empties the list.
 */
void compact_transactions_take_aborted(struct compact_transactions *c,
                                       struct transaction_ranges *aborted);

/* Whether the batch has records of an aborted transaction. */
bool compact_transactions_is_aborted(const struct compact_transactions *c,
                                     const struct batch *b);

/* Copying goes on at `base`. If that repeats the last group of segments, what was noted
 * of the group is undone. */
void compact_transactions_begin_group(struct compact_transactions *c, int64_t base);
/* Each transactional batch that is copied, in order. Adds `seen` to the bits of its
 * producer and returns them; a marker then clears them. */
unsigned compact_transactions_note(struct compact_transactions *c, const struct batch *b,
                                   unsigned seen);
