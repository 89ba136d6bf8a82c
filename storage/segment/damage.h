/* SPDX-License-Identifier: Apache-2.0
 *
 * What is known of the bytes in a segment's file since the store was opened. Disks lose
 * and turn bytes without a word, so every batch that comes from the disk is checked. The
 * places that were found whole in the page cache are remembered as a few spans, for as
 * long as that copy can be trusted (log_cached.c). Where
 * batches are not what was written, or are not there at all, there is a gap: bytes to be
 * passed over, and offsets whose records are gone from this replica.
 *
 * As long as another replica may have the records, nobody is given what lies behind a
 * gap. Where none has, consumers and followers get an empty batch in its place. They
 * know such batches from compacted logs and go on behind it; an error would hold them up
 * for ever, and leaving the offsets out would look to a follower like a fault. A gap that
 * comes from a read error is never skipped, because the error may pass. */
#pragma once

#include "proto/record/batch.h"

struct gap {
    uint64_t position, end; /* equal if there are no bytes: a file was cut */
    int64_t from, next;     /* equal if nothing is missing */
    bool is_unreadable;     /* a read failed, so the records may be intact */
    bool has_fill;          /* this replica never received some of the records */
};

enum {
    DAMAGE_SPANS = 4,
    DAMAGE_FILL_MARK =
        BATCH_LOG_APPEND_TIME, /* an attribute; it has no time to apply to */
    /* No batch is larger: max.message.bytes is 64 MiB at most, and compaction may pack
     * records a little worse than who sent them. */
    DAMAGE_BATCH_MAX = 65 * 1024 * 1024,
};

struct log_id;

/* As batch_size; -1 also for a length that must have turned, so that nobody reads on for
 * so long. */
int64_t damage_batch_size(struct bytes data);
/* The same for a batch of this log, or in this file. The batches of the metadata log and
 * the group log have no limit: one election may change every partition. */
int64_t damage_batch_size_in_log(const struct log_id *id, struct bytes data);
int64_t damage_batch_size_in_file(const char *path, struct bytes data);

struct span {
    uint64_t from, upto;
};

enum { DAMAGE_REQUESTS = 8 };

struct damage {
    struct span whole[DAMAGE_SPANS];
    unsigned whole_count;
    int64_t whole_ms;                   /* when the oldest of them was noted (mono) */
    unsigned whole_refills;             /* the disk's `refills` then */
    int64_t requested[DAMAGE_REQUESTS]; /* offsets + 1 of the last reads, newest first */
    struct gap *gaps;                   /* by position */
    uint32_t gap_count;
    struct span refused; /* the disk does not give these bytes, */
    int64_t refused_ms;  /* since then (mono); 0: it gives all */
    int64_t retry_ms;    /* when an unreadable gap is read again (mono) */
    uint32_t retries;
};

void damage_release(struct damage *d);

/* All bytes between these positions were found whole. */
bool damage_is_checked(const struct damage *d, uint64_t from, uint64_t upto);
/* Up to where they were, from there on; `from` if it is not known. */
uint64_t damage_checked_end(const struct damage *d, uint64_t from);
void damage_note_whole(struct damage *d, uint64_t from, uint64_t upto);
/* If not, noting a further span makes it forget one. */
bool damage_has_free_span(const struct damage *d);
void damage_forget_checked(struct damage *d);

/* The disk gave these bytes. */
void damage_note_read(struct damage *d, uint64_t from, uint64_t upto);

/* False if all of that gap is known. It replaces the unreadable gaps that begin in it. */
bool damage_note_gap(struct damage *d, const struct gap *gap);
/* `gap` is one of `d`. */
void damage_remove_gap(struct damage *d, struct gap *gap);
/* The intact batch `b` was read at `position`: gaps that begin with it shrink. True if
 * the rest of such a gap follows it. */
bool damage_note_batch(struct damage *d, uint64_t position, const struct batch *b);
/* The first gap that whoever reads on at `position` comes to, or is in; NULL if there is
 * none. One without bytes counts only if it hides something from `offset` on. */
const struct gap *damage_next(const struct damage *d, uint64_t position, int64_t offset);

/* The file ends at `position` now, and the offset `next` follows. */
void damage_cut(struct damage *d, uint64_t position, int64_t next);

/* Whether damage_fill has made this batch, here or on another broker. Up to 0.8.0 it set
 * no DAMAGE_FILL_MARK, and compaction left the same of a batch without timestamps. */
bool damage_is_fill(const struct batch *b);
/* The same, but only with DAMAGE_FILL_MARK. */
bool damage_is_marked_fill(const struct batch *b);

/* The maker of a fill knows that no aborted or open transaction overlaps its offsets. */
void damage_set_fill_committed(uint8_t fill[static BATCH_HEADER]);
bool damage_is_fill_committed(const struct batch *fill);

/* A batch without records that stands for the offsets from `from` to before `next`, or as
 * many of them as one may. Returns the offset that follows. */
int64_t damage_fill(uint8_t out[static BATCH_HEADER], int64_t from, int64_t next,
                    int32_t epoch);
