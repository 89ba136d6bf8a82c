/* SPDX-License-Identifier: Apache-2.0
 *
 * Every checkpoint is there twice: `checkpoint-0` and `checkpoint-0.copy` say the same,
 * so that a damaged one costs nothing. The copy is written first; only when both are on
 * disk does the journal let go of what they cover.
 *
 * A copy must not stand in for a newer checkpoint. One can come about without it: brokers
 * of the release before write no copies, do not remove them, and may have run in between.
 * So a copy counts if it begins as the damaged file does, with the checksum of all that
 * follows. Where that cannot be told: whoever opens or empties a journal counts its epoch
 * up, a copy says which one it was written under, and there must not have been more such
 * steps since than belong to that run. */
#pragma once

#include "storage/store/flush/checkpoint.h"

#define CHECKPOINT_COPY ".copy"

enum { CHECKPOINT_COPY_END = 16 }; /* bytes that a copy has behind what it is a copy of */

/* How often the journal's epoch may have grown since the copy was written. */
enum checkpoint_age {
    CHECKPOINT_OF_SHARD = 1,  /* the store was closed, which emptied the journal */
    CHECKPOINT_OF_COMMON = 2, /* recovery emptied it, and the store opened it */
};

/* The epoch of a journal, 0 if there is none. For the start. */
STATUS_MUST_CHECK enum status checkpoint_epoch(struct disk *d, const char *journal_dir,
                                               uint64_t *epoch);

/* Append the end of a copy to a finished checkpoint. */
void checkpoint_end_copy(struct writer *w, uint64_t epoch);

/* What was noticed while checkpoints were read. */
struct checkpoint_notes {
    bool damaged;    /* one was, so its copy was asked */
    unsigned format; /* the newest of those that were read */
};

/* As checkpoint_read, but if the file is damaged, its copy is taken. CORRUPT if there is
 * none that counts. */
STATUS_MUST_CHECK enum status checkpoint_read_either(struct disk *d, const char *path,
                                                     uint64_t epoch,
                                                     enum checkpoint_age age,
                                                     struct map *logs,
                                                     struct checkpoint_notes *notes);
