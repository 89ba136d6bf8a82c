/* SPDX-License-Identifier: Apache-2.0
 *
 * Leave records out of a batch, as compaction does. Whoever read the batch before can go
 * on with what is left of it: the others keep their offsets, timestamps and bytes, and
 * the header keeps all that speaks of the batch as a whole: base offset, last offset
 * delta, leader epoch, and the producer with its sequence. So a batch may have fewer
 * records than offsets, even none. */
#pragma once

#include "proto/record/iterate.h"

struct filter {
    bool (*keeps)(void *ctx, const struct record *r);
    void *ctx;
    size_t limit; /* of what the records may decompress to */
};

/* Append what is left of `data`, one whole batch whose checksum was checked, to `out`, in
 * its codec; as it is when nothing goes. `*left` is how many records that are. What
 * iterate_begin and iterate_next say, or NO_MEMORY; then `out` is as it was.
 *
 * The result is larger than `data` only if its producer compressed it better than
 * compress_tight does. Even then it has at most BATCH_HEADER + `limit` bytes: records
 * that compression would enlarge are stored without it. */
STATUS_MUST_CHECK enum status filter_batch(const struct filter *f, struct bytes data,
                                           struct writer *out, int32_t *left);
