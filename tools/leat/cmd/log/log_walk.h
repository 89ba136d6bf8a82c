/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks the batches of one segment file in memory, and goes on behind damage with the
 * next whole batch. The bytes are borrowed for the length of the walk; nothing is
 * allocated or printed. */
#pragma once

#include "proto/record/batch.h"

struct log_walk {
    struct bytes data;
    int64_t base;      /* from the file's name */
    uint64_t position; /* of what the next step looks at */
    int64_t expected;  /* the offset that follows the last whole batch */
};

/* One whole batch, damaged bytes, or both: a whole batch with a wrong offset. */
struct log_step {
    uint64_t position;
    int64_t expected;  /* the offset that follows the whole batch before this step */
    const char *fault; /* NULL: none */
    bool has_batch;
    struct batch batch;
    /* Without a batch: the base offset of the next whole one; -1 if the file has none. */
    int64_t resumes;
};

struct log_walk log_walk_begin(struct bytes data, int64_t base);

/* False at the end of the file, or where only zeros follow.
 *
 * Behind damage the next batch is where the damaged header says, if the offsets join
 * there. Otherwise it is searched for byte by byte, which can also find a batch that was
 * the value of a damaged record. */
bool log_walk_next(struct log_walk *w, struct log_step *step);

/* Whether the file ends with a part of a block that holds only zeros. A segment that was
 * replaced by a half-written file does. */
bool log_walk_ends_unwritten(struct bytes data);
