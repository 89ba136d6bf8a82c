/* SPDX-License-Identifier: Apache-2.0
 *
 * The files that a journal writes to, one after the other. A file is *free* (everything
 * in it was released, or it was just found), then *ready* (a header with a new generation
 * is durable on it), *active* (being written), *full*, and free again. One file is made
 * ready ahead of need, so that going on in the next one costs a commit nothing; new files
 * are pre-written with zeros behind the scenes, in strides that commits never overlap.
 *
 * A journal grows with its use: the first file is small, the next one several times as
 * large as what was used of it, up to `file_bytes`. A group that fits into no such file
 * gets one of its own size, which is cut when it is used again. */
#pragma once

#include "proto/base/prng.h"
#include "storage/journal/journal_format.h"

enum journal_file_state {
    JOURNAL_FILE_FREE,
    JOURNAL_FILE_PREPARING,
    JOURNAL_FILE_READY,
    JOURNAL_FILE_ACTIVE,
    JOURNAL_FILE_FULL,
};

/* How a file is prepared, in this order; what a file does not need is left out. One that
 * was there before needs the header only. */
enum journal_step {
    STEP_OPEN,
    STEP_ALLOCATE,
    STEP_HEADER,
    STEP_CUT,
    STEP_SYNC,
    STEP_DIR,
    STEP_DIR_SYNC,
    STEP_DIR_CLOSE,
};

struct journal_file {
    enum journal_file_state state;
    disk_file file;
    uint32_t number;
    uint64_t generation; /* of its header */
    uint64_t salt;       /* of its header; 0: none */
    uint64_t length;
    uint64_t position; /* where the next group goes */
    uint64_t written;  /* blocks before this were written once */
    bool settled;      /* its name and size are durable */
    journal_seq last;  /* the newest group in it */
    TAILQ_ENTRY(journal_file) link;
};

struct journal_files {
    struct disk *disk;
    char *dir;
    uint64_t file_bytes;
    bool resizes; /* false: only a header is to be written */
    unsigned count, count_max;
    uint64_t epoch, generation;
    struct prng random;
    bool is_salted;
    journal_seq released;
    journal_seq telling, told; /* what the header that is being written says of it, and
                                * the newest one on disk */
    TAILQ_HEAD(journal_file_list, journal_file)
    list; /* by generation: free first, then full, active, ready */
    struct journal_file *active;
    struct journal_file *preparing; /* or NULL */
    uint64_t preparing_length;      /* that it is to have */
    uint64_t need;                  /* what the group that waits for a file wants of it */
    struct journal_file *zeroing;   /* the file of the stride in flight, or NULL */
    uint64_t zero_from;
    uint32_t next_number;
    enum status broken;  /* why a header could not be made durable, if not for space */
    bool failed_to_grow; /* no space for another file: tried again after a release, and
                          * when journal_files_retry says so */
    uint8_t *block;      /* the header that is being written */
    char *path;          /* of the file that is being made */
    struct iovec block_iov, zero_iov;
    struct disk_op prepare_op, zero_op;
    enum journal_step step;
};

/* Open what is in `o->dir`, make one file active under a new epoch. Synchronous. Without
 * `activate` only that epoch's header is written, if there is any file. */
STATUS_MUST_CHECK enum status journal_files_open(struct journal_files *f, struct disk *d,
                                                 const struct journal_options *o,
                                                 bool activate);
/* Waits for what is in flight. */
void journal_files_close(struct journal_files *f);

/* The active file, if `bytes` more fit into it, or the next one if that is ready. NULL:
 * wait (a turn or two) until one is, or until segments let one go. */
struct journal_file *journal_files_for(struct journal_files *f, uint64_t bytes);

/* Whether these blocks may be written now: no zeros are on their way to them. */
bool journal_files_clear(const struct journal_files *f, const struct journal_file *file,
                         uint64_t from, uint64_t bytes);

/* Whether `bytes` fit into no file, nor into one that can still be made. */
bool journal_files_are_full(const struct journal_files *f, uint64_t bytes);

/* One more file than the most: what would free the others waits for a group that has no
 * place yet. */
void journal_files_exceed(struct journal_files *f);

/* Get on with preparing, and with pre-writing if that is worth it; call once a turn while
 * there is traffic. */
void journal_files_work(struct journal_files *f, bool pre_writes);

/* There may be space for another file again. */
void journal_files_retry(struct journal_files *f);

/* Everything before `oldest` is in segments: whole files of that are free again. */
void journal_files_release(struct journal_files *f, journal_seq oldest);

/* Write a header that says what was released, if none does, and if a file is at hand. */
void journal_files_tell(struct journal_files *f);

/* Bytes that can still be written without any release. */
uint64_t journal_files_room(const struct journal_files *f);
unsigned journal_files_used(const struct journal_files *f); /* full or active */
/* The newest group of the oldest full file. There must be one. */
journal_seq journal_files_oldest_full(const struct journal_files *f);
