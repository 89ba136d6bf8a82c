/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the segment files of one folder as one log, and looks ahead in them for the
 * outcomes of transactions. Nothing is written or printed. */
#pragma once

#include "tools/leat/backup/transaction_outcomes.h"
#include "tools/leat/cmd/log/log_walk.h"

#include <limits.h>

enum { LOG_RECORDS_BYTES_MAX = 64 << 20 }; /* of one batch, decompressed */

/* Whether `name` is 20 digits followed by `suffix`. */
bool log_file_base(const char *name, const char *suffix, int64_t *base);
/* 0, or errno. */
int log_file_map(const char *path, struct bytes *data);
void log_file_unmap(struct bytes data);
/* Compaction has merged the file that begins at `base` into the one before, which ends at
 * `previous_end`, and the broker ended before it had removed it. */
bool log_file_is_superseded(const char *dir, int64_t base, int64_t previous_end);

struct log_reader {
    size_t file_count;
    char path[PATH_MAX + 32]; /* of the file of the last step */
    int error;                /* errno, once a file could not be read */

    /* Private. */
    char dir[PATH_MAX];
    int64_t *bases;
    size_t next_file;
    struct log_walk walk;
    bool is_torn; /* the last step had no batch */
};

/* Begins with the first file whose base offset is at least `first_base`. 0, or errno; the
 * reader must be closed in both cases. */
int log_reader_open(struct log_reader *r, const char *dir, int64_t first_base);
void log_reader_close(struct log_reader *r);
/* As log_walk_next; files that do not join give a step with a fault and no batch. False
 * at the end, or with `error`. */
bool log_reader_next(struct log_reader *r, struct log_step *step);
/* The batch of the last step; valid until the next one. */
struct bytes log_reader_batch(const struct log_reader *r, const struct log_step *step);

struct log_lookahead {
    struct log_reader reader;
    struct transaction_outcomes outcomes;
};

/* As log_reader_open. After an error, outcomes are unknown. */
void log_lookahead_open(struct log_lookahead *l, const char *dir, int64_t first_base);
void log_lookahead_close(struct log_lookahead *l);
/* For a step whose batch has records. Reads on as far as the batch's marker. */
enum outcome_kind log_lookahead_outcome(struct log_lookahead *l,
                                        const struct log_step *step);
