/* SPDX-License-Identifier: Apache-2.0
 *
 * What a log remembers of its producers (KIP-98): for each the epoch and the newest
 * batches, as many as it may have in flight, so that a batch that is sent once more is
 * known again. A pure table, fed with every batch of the log in order, on the leader and
 * on followers alike; the checkpoint carries it from one start to the next.
 *
 * A producer of whom nothing was heard for long is forgotten. Beyond PRODUCERS_MAX so is
 * the one that was silent for longest, but only once it will not retry any more; such a
 * surplus is kept in memory only, and the store bounds it (producer_budget.h). A
 * producer with an open transaction stays. A table that is not there (NULL) is an empty
 * one. */
#pragma once

#include "proto/base/buf.h"
#include "proto/record/batch.h"

struct producers;
struct transactions;

/* What can be told of one of them. */
struct producer_seen {
    int64_t id;
    int16_t epoch;
    int32_t last_sequence;
    int64_t heard_ms;          /* wall time of its newest batch; -1: not known */
    int64_t transaction_start; /* first offset of its open transaction; -1: none */
};

enum {
    PRODUCER_BATCHES = 5,
    PRODUCERS_MAX = 32768,             /* in a stored table: the releases read no more */
    PRODUCER_RETRY_MS = 5 * 60 * 1000, /* as long as clients retry by default */
    /* The memory of an entry, with its copy in a checkpoint that is being written. */
    PRODUCER_BYTES = 400,
    PRODUCER_SINGLE_USE_BYTES = 100,
};

/* Ids from here on write one batch each, as HTTP requests with an Idempotency-Key do. The
 * controller allocates from 0 upwards and never reaches them. At a restart they do not
 * displace other producers. */
#define PRODUCER_SINGLE_USE (INT64_C(1) << 62)

void producers_free(struct producers *t);
size_t producers_count(const struct producers *t);
size_t producers_bytes(const struct producers *t);
/* The log's transactions, or NULL. producers_record and producers_cut keep them up to
 * date; producers_write leaves them out. */
struct transactions *producers_transactions(const struct producers *t);
/* Adds what transactions_write has written to a table without transactions. False if it
 * has some, or the bytes are not valid. */
bool producers_read_transactions(struct reader *r, int64_t upto, struct producers **t);
/* Up to `max` of them, who was heard last comes first; how many were written. */
size_t producers_list(const struct producers *t, struct producer_seen *out, size_t max);

/* The table does not know all that was ever sent: it was lost, and made anew from the
 * records that are left. It is written down for brokers of the first release, which let
 * nobody else go on whom they do not know. */
void producers_begin_late(struct producers **t);

/* Whether `b` may follow what its producer sent before. OK; DUPLICATE_SEQUENCE, and where
 * it lies; OUT_OF_ORDER_SEQUENCE, INVALID_PRODUCER_EPOCH; UNKNOWN_PRODUCER: its producer
 * is not in the table, and it does not begin at 0. Whether it may is the caller's to say.
 */
STATUS_MUST_CHECK enum status producers_check(const struct producers *t,
                                              const struct batch *b, int64_t *base,
                                              int64_t *next);
/* After OUT_OF_ORDER_SEQUENCE: whether later batches of that epoch are there. Otherwise
 * `b` follows a gap. */
bool producers_have_passed(const struct producers *t, const struct batch *b);

/* A batch was appended. Nothing is checked, the leader did. `wall_ms` -1: not known. The
 * table is made when it is needed. */
void producers_record(struct producers **t, const struct batch *b, int64_t wall_ms);

/* Whether `b` is among the batches that the table remembers. */
bool producers_remember(const struct producers *t, const struct batch *b);

/* The log ends at `offset` now. Of a producer all of whose known batches are gone it
 * stays known which sequence comes next. */
void producers_cut(struct producers *t, int64_t offset);

/* Forget who was silent for `silent_ms`; time begins to run at the first call. Costs as
 * much as it forgets, unless times are unknown or the clock went back. */
void producers_expire(struct producers *t, int64_t silent_ms, int64_t wall_ms);

/* When the producer that was silent for longest was last heard, -1 if that is not known;
 * and forget it, or make it the newest if it has an open transaction. The table must not
 * be empty. */
int64_t producers_oldest_ms(const struct producers *t);
void producers_evict_oldest(struct producers *t);

/* The table as it was at `upto`: its PRODUCERS_MAX newest entries. Those of single use
 * are left out first. */
void producers_write(struct writer *w, const struct producers *t, int64_t upto);
/* The same in a buffer of its own, for a copy of the log that begins there; without
 * memory there is no buffer in it. */
struct slice producers_pack(const struct producers *t, int64_t upto);
/* Take it back, as of `upto`. False, and no table, if the bytes make no sense. */
bool producers_read(struct reader *r, int64_t upto, struct producers **out);
