/* SPDX-License-Identifier: Apache-2.0
 *
 * Read-ahead for consumers that are behind. While an answer is being sent, the batches
 * that follow are read into the page cache and checked, piece by piece, so that the next
 * answer can be lent without a copy (log_read_cached). A prefetch is an ordinary cold
 * read whose answer is dropped: only its marks and checked spans remain.
 *
 * Ownership: a segment has at most one prefetch, which holds references to the segment
 * and its log. It ends by itself, and always has a disk operation under way until then.
 *
 * Failure: a prefetch stops at the first piece that it cannot check. A reader that comes
 * there reads for itself, and gets the error. */
#pragma once

#include "storage/store/log/log_inner.h"

/* An answer for a reader of `max_bytes` at a time has ended at `position`. */
void prefetch_start(struct log *log, struct segment *s, uint64_t position,
                    size_t max_bytes);

/* True: the prefetch is just checking what `r` needs, and `r->done` runs later, as after
 * log_read_cold. False: nothing was touched. */
bool prefetch_join(struct segment *s, struct log_read *r);
