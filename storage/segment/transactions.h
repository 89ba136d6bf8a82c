/* SPDX-License-Identifier: Apache-2.0
 *
 * The transactions of one log: a pure function of its batches, on leader and followers
 * alike. A range reaches from a transaction's first batch to its marker.
 *
 * An ended range is kept until transactions_settle: a committed one because a truncation
 * may reopen it, an aborted one for readers. A transaction that is open where records are
 * lost may have lost its marker. It ends there with an unknown outcome, and is listed as
 * aborted. A log's table belongs to its producer table (producers.h); a segment's index
 * is a table, too. NULL is an empty one. */
#pragma once

#include "proto/record/marker.h"

struct transactions;

struct transaction_range {
    int64_t producer_id;
    int64_t first;
    int64_t marker; /* -1: open */
    int64_t oldest; /* the smallest `first` of all that were open before the marker */
    int16_t producer_epoch; /* of the first batch */
    bool is_provisional;    /* unknown only while damage lasts; never stored */
};

/* `items` is the caller's to free; NULL if there are none. */
struct transaction_ranges {
    struct transaction_range *items;
    size_t count;
};

void transactions_free(struct transactions *t);

/* ---- changes ---- */

/* A batch for which batch_is_transactional holds was appended. Creates the table. */
void transactions_record(struct transactions **table, const struct batch *b);
/* `fill` (damage.h) was appended: all open transactions end. They are committed if the
 * fill says so, and otherwise unknown. No truncation reopens them. */
void transactions_record_loss(struct transactions *t, const struct batch *fill);
/* The producer's open transaction has an unknown outcome, and no record from `offset`. */
void transactions_end_unknown(struct transactions *t, int64_t producer_id,
                              int64_t offset);
/* Copies the unknown ranges of `from` that `t` lacks, as provisional ones. */
void transactions_merge_unknown(struct transactions *t, const struct transactions *from);
void transactions_drop_provisional(struct transactions *t);
/* The log ends at `offset` now. */
void transactions_truncate(struct transactions *t, int64_t offset);
/* Drops committed ranges whose marker is before `committed_end`, and aborted ones whose
 * marker is before `aborted_end`. */
void transactions_settle(struct transactions *t, int64_t committed_end,
                         int64_t aborted_end);
/* Drops the unknown ranges that end before `offset`. */
void transactions_drop_unknown(struct transactions *t, int64_t offset);
/* A new table with the aborted ranges that overlap [from, upto). Never NULL. */
struct transactions *transactions_copy_aborted(const struct transactions *t, int64_t from,
                                               int64_t upto);

/* ---- questions; pointers are valid until the next change ---- */

/* A truncation below this offset would have to reopen a range that was dropped. */
int64_t transactions_floor(const struct transactions *t);

/* The last stable offset: `high_watermark`, or the first offset of the oldest transaction
 * whose marker is not below it. May lie before the log's start. */
int64_t transactions_stable_end(const struct transactions *t, int64_t high_watermark);

size_t transactions_open_count(const struct transactions *t);
/* Of those whose marker is not before `from`. */
size_t transactions_aborted_count(const struct transactions *t, int64_t from);
/* The table lacks aborted ranges whose marker is before this offset. */
int64_t transactions_dropped_end(const struct transactions *t);
/* The oldest with an unknown outcome, whose `marker` is the first lost offset; or NULL.
 */
const struct transaction_range *transactions_first_unknown(const struct transactions *t);
/* Whether an unknown one has a record or its `marker` in [from, upto). */
bool transactions_overlap_unknown(const struct transactions *t, int64_t from,
                                  int64_t upto);
const struct transaction_range *transactions_find_open(const struct transactions *t,
                                                       int64_t producer_id);
/* Walks the open ones, oldest first, from and to NULL. */
const struct transaction_range *transactions_next_open(
    const struct transactions *t, const struct transaction_range *after);

/* The aborted ranges of `t` and the unknown ones of `unknown` that overlap [from, *upto),
 * ordered by first offset. `*upto` is lowered so that at most `markers_max` (> 0) aborted
 * ones end before it, and nothing follows an unknown one. */
struct transaction_ranges transactions_list_aborted(const struct transactions *t,
                                                    const struct transactions *unknown,
                                                    int64_t from, int64_t *upto,
                                                    size_t markers_max);

/* ---- in a checkpoint or an index file ---- */

/* The table, which exists, as it was when the log ended at `upto`. */
void transactions_write(struct writer *w, const struct transactions *t, int64_t upto);
/* NULL if the bytes are not such a table. */
struct transactions *transactions_read(struct reader *r, int64_t upto);
