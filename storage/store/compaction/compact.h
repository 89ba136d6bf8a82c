/* SPDX-License-Identifier: Apache-2.0
 *
 * Compaction: a log that is to keep, of each key, the newest record. What is decided
 * about it is here and pure; compactor.c reads and writes accordingly.
 *
 *     |------ clean ------|---- dirty ----|-- young, active, not committed --|
 *     start         clean_end           limit                              end
 *
 * One run notes where the newest record of each key of the dirty part is, then writes the
 * segments before its end anew, the oldest first, without the records that have a newer
 * one. If there are more new keys than memory for them, the run ends earlier and another
 * one follows. What stays keeps its offset and its batch, of which there may be less than
 * there was; batches of which nothing is left go, and their offsets are missing. An empty
 * one stays where others need it:
 *
 *   - the producers' newest batches: whoever copies the log learns from them what a
 * producer may send next (KIP-98);
 *   - the first of each leader epoch: all copies agree on where an epoch began (KIP-101);
 *   - the last of a segment file: files still join without a gap, so that a missing one
 * shows.
 *
 * A tombstone must outlive the records that it deletes: in this log, in every replica,
 * and with everybody who reads one of them. It goes only when all replicas compacted past
 * it at least delete.retention.ms ago (struct horizon in log.h). One offset of the log at
 * a time is remembered with the time at which it was clean up to there, so a tombstone
 * may stay twice as long. Replicas that have not compacted as far are asked to.
 *
 * A batch that its producer compressed better than the broker can would grow by losing
 * records. It stays whole instead, unless that would keep a tombstone or a record that a
 * tombstone deletes: such a record would be its key's newest once the tombstone is gone.
 */
#pragma once

#include "proto/record/iterate.h"
#include "storage/segment/epochs.h"
#include "storage/store/log/log.h"
#include "storage/segment/producers.h"

/* What the records of one batch may decompress to where a log is compacted. A leader
 * refuses more than that, so that what was let in can be looked into later. */
enum { COMPACT_RECORDS_MAX = 64 * 1024 * 1024 };

/* What compaction has made of a log so far. Part of its checkpoint. */
struct compacted {
    int64_t
        clean_end; /* before it each key is there once: this log was cleaned up to here */
    /* Before it offsets may be missing, and records may have gone because of a newer one
     * that is also before it: the log, or the one that it was copied from, was cleaned.
     */
    int64_t sparse_end;
    int64_t buried_end; /* deletions before it may be gone */
    int64_t graves_end; /* 0, or: the log was clean up to here, with deletions in it, */
    int64_t graves_ms;  /* at this wall time */
    /* Older releases drop the following; 0 is safe for each. */
    int64_t aged_end;         /* it was clean up to here delete.retention.ms ago */
    int64_t tombstones_from;  /* with `graves_end`: none that could go is before it */
    int64_t copied_clean_end; /* proto/record/compacted_copy.h */
};

/* ---- when ---------------------------------------------------------------------------
 */

/* Brings `aged_end` up to date. True if `c` has changed. */
bool compact_age(const struct log_config *config, struct compacted *c, int64_t wall_ms);

/* Up to where tombstones may go now; 0 if there are none before that offset.
 * `removable_end` is the horizon of all replicas. */
int64_t compact_buries(const struct compacted *c, int64_t removable_end);

/* What there is to clean, before the limit. */
struct compact_bytes {
    uint64_t clean, dirty;
    int64_t dirty_since_ms; /* wall time of the first dirty append; -1: not known */
};

/* Whether so much is dirty, or for so long, that the log should be cleaned. */
bool compact_is_due(const struct log_config *config, const struct compact_bytes *b,
                    int64_t wall_ms);

/* ---- what ---------------------------------------------------------------------------
 */

struct compact_rule {
    int64_t upto;   /* records from here on stay as they are */
    int64_t buries; /* deletions before it go */
};

/* Whether a record stays. One without a key has no place in such a log: it was written
 * before the log became one, and goes, as it does in Kafka. `newest` is the offset of
 * the newest record with its key in the dirty part, or -1. */
bool compact_keeps(const struct compact_rule *rule, const struct record *r,
                   int64_t newest);

/* Whether a batch must stay even if none of its records does. `file_end` is where the
 * segment file that it will be in ends. */
bool compact_needs(const struct batch *b, const struct epochs *epochs,
                   const struct producers *producers, int64_t file_end);

/* How many of the first `count` segments become one file: neighbours, as long as their
 * bytes together are at most `bytes_max`; at least one. */
struct compact_segment {
    int64_t base, end; /* offsets */
    uint64_t bytes;
};

size_t compact_group(const struct compact_segment *s, size_t count, uint64_t bytes_max);

/* A run up to `clean_end` is over, at `wall_ms`. The oldest tombstone that it has kept is
 * at `tombstones_from`; INT64_MAX if it has kept none. */
void compact_finished(struct compacted *c, int64_t clean_end, int64_t tombstones_from,
                      int64_t wall_ms);
