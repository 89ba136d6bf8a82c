/* SPDX-License-Identifier: Apache-2.0
 *
 * A segment file that takes the place of one or several neighbours, with less in it. It
 * is written aside, under another name; synced, read back and verified (compact_audit.h).
 * Only then it replaces the first of the old ones by one rename, and the others, all of
 * whose offsets it has, are removed. Wherever a crash comes, the next start finds the old
 * files, or the new one with some of the old ones behind it that are superfluous
 * (log_load.c).
 *
 * Two things must be settled first, by whoever begins this: no recovery repeats what the
 * journal said of the old files, and it is on disk that gaps are to be expected in them.
 *
 * Reads under way keep the old files open and end on them. Every verb ends with `done`,
 * later; one at a time. When the log is closed, or the store stops, it ends with
 * NOT_FOUND, and what is left behind means nothing. */
#pragma once

#include "proto/record/batch.h"
#include "storage/store/compaction/compact_audit.h"
#include "storage/segment/segment.h"

struct log;

/* The index holds positions of 32 bits. */
#define REWRITE_BYTES_MAX UINT32_MAX

/* In the order in which they are passed. From OPENING on, each but the last two has one
 * operation under way. */
enum rewrite_state {
    REWRITE_UNUSED,
    REWRITE_FILLING, /* the caller adds batches */
    REWRITE_OPENING,
    REWRITE_WRITING,    /* then FILLING again, unless it commits */
    REWRITE_TRUNCATING, /* cuts the padding, and the rest of a longer stale file */
    REWRITE_SYNCING,
    REWRITE_VERIFYING,
    REWRITE_CLOSING,
    REWRITE_HOLDING,        /* the old file stays open: its name will be the new one's */
    REWRITE_REMOVING_INDEX, /* the old index does not fit the new file */
    REWRITE_OPENING_DIR,
    REWRITE_SYNCING_DIR, /* the new file's name is on disk, the old index is not */
    REWRITE_RENAMING,
    REWRITE_SYNCING_RENAME, /* only then may the other old files go */
    REWRITE_CLOSING_DIR,
    REWRITE_REMOVING_OLD, /* one name after the other */
    REWRITE_OPENING_INDEX,
    REWRITE_WRITING_INDEX,
    REWRITE_CLOSING_INDEX,
    REWRITE_ABANDONING, /* from any state: closes what is open, removes the new file */
    REWRITE_ABANDONED,
    REWRITE_COMPLETE,
};

struct rewrite {
    /* NOT_FOUND: it was abandoned or is not needed any more. UNKNOWN: `audit.fault` says
     * why the verification failed. After any status but OK the state is ABANDONED. */
    void (*done)(struct rewrite *w, enum status status);

    enum rewrite_state state;
    struct log *log;
    struct segment **old;
    uint32_t old_count;
    struct segment *fresh;
    struct compact_audit audit; /* the caller feeds its source side */
    struct writer out;          /* batches that are not in the file yet */
    size_t staged;              /* bytes of `out` that were copied to `buffer` */
    uint8_t *buffer;            /* aligned; for writing, then for reading back */
    size_t buffer_bytes;
    size_t used; /* bytes of `buffer` that belong at position `written` */
    uint64_t written, verified;
    bool commits;     /* no more batches are added */
    bool is_verified; /* the whole file has passed */
    bool is_renamed;
    bool holds;         /* old[0] is kept open */
    uint32_t removed;   /* names of old files, two for each */
    enum status status; /* why it is abandoned */
    disk_file file, dir;
    struct segment_wait wait;
    struct disk_op op;
    struct iovec iov;
    char path[PATH_BYTES], path2[PATH_BYTES];
};

/* Take the place of `count` segments of `log` from number `first` on. Nothing is done
 * yet. `w` is zeroed or released, apart from `done`. */
void rewrite_begin(struct rewrite *w, struct log *log, uint32_t first, uint32_t count,
                   struct compact_audit_range range);

/* Bytes of the old segments. */
uint64_t rewrite_old_bytes(const struct rewrite *w);
/* Records of this segment are known to be damaged. Its file is never replaced: another
 * replica may repair it, or somebody rescue its bytes. */
bool rewrite_must_spare(const struct segment *s);
/* One of the old segments was dropped or must be spared: the new file is useless. */
bool rewrite_is_obsolete(const struct rewrite *w);

/* Where the next batch is to be appended, as it is stored; then say that it is there.
 * False if the file would exceed REWRITE_BYTES_MAX: it must be abandoned. */
struct writer *rewrite_out(struct rewrite *w);
bool rewrite_added(struct rewrite *w, const struct batch *b);

/* So much has gathered that it should be written before more is added. */
bool rewrite_is_full(const struct rewrite *w);
void rewrite_write(struct rewrite *w);

/* Write the rest, verify the file and take the place. The log's segments change in the
 * middle of it. */
void rewrite_commit(struct rewrite *w);

/* It is not wanted any more: close what is open, remove the file, end with `status`. */
void rewrite_abandon(struct rewrite *w, enum status status);

/* Frees the memory. No operation may be under way and no file open. */
void rewrite_release(struct rewrite *w);
