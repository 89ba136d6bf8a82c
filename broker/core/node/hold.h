/* SPDX-License-Identifier: Apache-2.0
 *
 * Whether the end of a turn commits at once or holds back for a moment. Producers that
 * the last write has answered mostly go on with their next record, but not all in the
 * same turn. Would the first of them go to the disk alone, the others had to wait for
 * that write and then for their own. So the shard gives them a part of the time that a
 * write takes. If they do not come, who did come has waited in vain, and the next writes
 * start at once: the more of them, the more often that has happened in a row. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct commit_hold {
    int64_t until_us;     /* the commit is held back until then; 0: it is not */
    unsigned rests;       /* commits left in the back-off */
    unsigned in_vain;     /* how often in a row nobody came */
    int64_t gap_until_us; /* 0: there is no gap */
};

/* At the end of each turn: true if it must not commit yet. So long at most it may pay to
 * wait for more (store_patience_us); 0: not at all. */
bool hold_on(struct commit_hold *h, int64_t patience_us, int64_t now_us);
/* The same, after a gap that begins now if `gap_us` is positive, and ends if it is
 * negative (store_take_gap_us). Returns the time until which it must not commit, or 0. */
int64_t hold_until_us(struct commit_hold *h, int64_t patience_us, int64_t gap_us,
                      int64_t now_us);
