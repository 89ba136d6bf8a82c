/* SPDX-License-Identifier: Apache-2.0
 *
 * The skipped tail of a log: the offsets at its end that give a consumer no record. They
 * hold markers, emptied batches and, for read_committed, aborted records. A tail is
 * searched backwards; record_time.c reads the headers that are on disk only. */
#pragma once

#include "storage/store/log/log.h"

struct tail_range {
    int64_t from, to;
    bool is_partial; /* the batch before `from` has not been examined */
};

/* Zero at first, but for `read_committed`. Invalid after a truncation. */
struct skipped_tail {
    bool read_committed;
    struct tail_range range;
    struct tail_range earlier; /* for the previous end; it is not searched again */
};

/* Whether a consumer gets no record of this batch. */
bool skipped_tail_takes(struct log *log, const struct batch *b, bool read_committed);

/* The header of the batch at `offset`, if that is in memory. */
bool skipped_tail_peek(struct log *log, int64_t offset, struct batch *out);

/* Searches a bounded number of batches in memory for the tail before `end`. */
void skipped_tail_search(struct skipped_tail *t, struct log *log, int64_t end);

/* The offsets from `from` up to the partial tail belong to it. If there are none, the
 * tail is complete. */
void skipped_tail_extend(struct skipped_tail *t, const struct log *log, int64_t from);
