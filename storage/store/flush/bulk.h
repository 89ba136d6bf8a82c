/* SPDX-License-Identifier: Apache-2.0
 *
 * Much for one log goes straight into its segment, once, instead of into the journal and
 * later there as well.
 *
 * Ownership: such batches are *loose*, in memory and in no group. A flush job writes them
 * behind what the segment has, durably, one piece after the other: that is the promise,
 * and they are acknowledged. Then it *notes* in the journal what the segment holds now,
 * for nobody to wait for. Who follows loose batches is loose as well, and so is who comes
 * soon after many of them. Once the pieces are small, the journal takes over again: a
 * small write to a growing file costs several operations.
 *
 * Failure: what a crash leaves behind the last note may have been promised, so recovery
 * reads on from there, as far as whole batches follow one another. That it must, a note
 * tells, too: so there is one that no checkpoint under way lets go of before anything is
 * written. And notes never lag far behind, so there is little to read. Where something
 * else than zeros ends it, the last piece was torn, or had been whole and was damaged
 * since: nobody can tell, and recovery reports it as it does with the journal's end.
 *
 * Recovery lives through the journal's history once more, and what is only noted there is
 * nowhere else. So nothing that the journal still has may cut the file or remove it: a
 * log that was truncated, or whose name another had, is *barred* until that is forgotten.
 * And what wants the history in order, as a truncation or a new segment does, has the
 * journal take all loose batches first (bulk_settle). */
#pragma once

#include "storage/store/store_inner.h"

/* The `seq` of a loose batch. */
#define BULK_LOOSE UINT64_MAX

/* A piece of so many bytes has come to the segment, in so much time: acknowledge what is
 * in it, up to batch number `upto`, and note it. */
void bulk_arrived(struct log *log, uint64_t upto, uint64_t bytes, int64_t took_us);
/* As journal_patience_us, for the next piece: producers that the last one has answered
 * are about to send more. */
int64_t bulk_patience_us(const struct store *s);
/* The group that must be durable before more is written, or notes would lag too far
 * behind; 0: none. */
journal_seq bulk_lags(const struct log *log);

/* Whether the next batch, whose `len` bytes go into segment `s`, is to be loose. */
bool bulk_takes(const struct log *log, const struct segment *s, size_t len);

/* Its copy, which it has a reference to, laid out for `position` of the file (piece.h).
 */
struct slice bulk_keep(struct log *log, uint64_t position, struct bytes batch);

/* The journal takes the log's loose batches: there are none afterwards. */
void bulk_settle(struct log *log);

/* The group that must be durable before more is written: it holds a note that no
 * checkpoint under way lets go of. */
journal_seq bulk_shield(struct log *log);

/* A log lets go of a batch that it had from bulk_keep. */
void bulk_forget(struct log *log, const struct hot *h);

void bulk_open(struct store *s);
/* Now and then: give back memory that was not needed lately. */
void bulk_trim(struct store *s);
void bulk_close(struct store *s);
