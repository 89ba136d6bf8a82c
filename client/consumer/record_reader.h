/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the records of one record batch in order. A compressed batch is decompressed in
 * windows of RECORD_WINDOW_BYTES, or of one record where that is larger, so memory does
 * not depend on how much the whole batch decompresses to. Used without the engine's lock,
 * by one thread at a time. */
#pragma once

#include "proto/record/compress.h"
#include "proto/record/iterate.h"

enum {
    RECORD_WINDOW_BYTES = 512 * 1024,
    RECORD_BYTES_MAX = 1024 * 1024 * 1024, /* no broker accepts a larger one */
};

struct budget;
struct haul;

struct record_reader {
    struct iterate it;         /* `it.batch` is the header, `it.done` counts records */
    struct unfolding *decoder; /* NULL: not compressed, or at the end of the stream */
    /* The decompressed bytes that the last record points into; NULL if the batch is not
     * compressed. A caller that keeps the record takes a reference. */
    struct haul *window;
    struct budget *budget;
};

/* `data` is one whole batch with a valid checksum, borrowed until the release. Windows
 * count against `budget`. Nothing to release after CORRUPT_MESSAGE, NO_MEMORY or
 * UNSUPPORTED_COMPRESSION. */
STATUS_MUST_CHECK enum status record_reader_init(struct record_reader *r,
                                                 struct bytes data,
                                                 struct budget *budget);
void record_reader_release(struct record_reader *r);

/* Whether the next record can be read without a new window. */
bool record_reader_is_buffered(const struct record_reader *r);

/* The next record; AGAIN after the last one. CORRUPT_MESSAGE, NO_MEMORY, or
 * MESSAGE_TOO_LARGE for a record above RECORD_BYTES_MAX. */
STATUS_MUST_CHECK enum status record_reader_next(struct record_reader *r,
                                                 struct record *out);
