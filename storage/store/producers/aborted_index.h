/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * The aborted transactions that overlap a sealed segment, in `<base>.aborted` beside it.
 * From format 4 on the file is written once all of these have ended and are committed;
 * the log's table then drops them. A read loads the index that it needs. A file that is
 * missing, damaged or made for another segment is rebuilt from the batches
 * (aborted_rebuild.h), so nothing depends on its durability. */
#pragma once

#include "storage/store/log/log_inner.h"

enum { ABORTED_INDEX_FORMAT = 4 };

/* A store's indexes in memory, the least recently used first. */
struct aborted_indexes {
    TAILQ_HEAD(, aborted_index) list;
    size_t ranges;
    unsigned writes; /* under way */
};

/* NULL if it is not in memory. Valid until the next disk_poll or store_tick. */
const struct transactions *aborted_index_get(struct log *log, struct segment *segment);

/* Loads it and passes `read` to log_read_cold. If that fails, the read ends later with
 * the reason. */
void aborted_index_await(struct log *log, struct segment *segment, struct log_read *read);

/* Begins to write the indexes that are due, oldest first. */
void aborted_index_write_next(struct log *log);

/* Once a second: frees those that are not used. */
void aborted_indexes_tick(struct store *s);
/* The store closes, and nothing is under way. */
void aborted_indexes_release(struct store *s);
