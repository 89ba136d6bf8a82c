/* SPDX-License-Identifier: Apache-2.0
 *
 * Which committed transactions a backup includes. Pure; ends the process without memory.
 *
 * The backup asks, in this order: committed offsets; a barrier; the high watermarks (the
 * first cut); a barrier; the high watermarks (the second cut). So a transaction whose
 * offsets were read has all its markers before the first cut. One that has any marker
 * before the first cut has all of them before the second. These are included, with the
 * earlier transactions of their producers. */
#pragma once

#include "tools/leat/backup/transaction_outcomes.h"

/* Zeroed, it is empty. */
struct transaction_cut {
    struct map newest; /* by producer: its newest commit before the first cut */
};

void cut_release(struct transaction_cut *cut);
/* For each batch of all partitions, in any order; `first_cut` is that of its partition.
 */
void cut_note_batch(struct transaction_cut *cut, const struct batch *b,
                    int64_t first_cut);
/* After that: whether the records of a producer's transaction belong in the backup. */
bool cut_includes(const struct transaction_cut *cut, int64_t producer_id,
                  struct outcome outcome, int64_t first_cut);
