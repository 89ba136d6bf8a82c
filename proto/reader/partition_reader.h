/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one partition's part of a fetch response: what the result means, which batches a
 * consumer gets, and where offsets are missing. libleat, HTTP and backups all read
 * through it, and keep their place in a read_position. Pure. */
#pragma once

#include "proto/base/map.h"
#include "proto/record/batch.h"
#include "proto/rpc/codec.h"

enum read_verdict {
    READ_BATCHES,  /* perhaps none */
    READ_DELETED,  /* the log begins after the offset, at log_start */
    READ_DIVERGED, /* it is not the log that was read: read_position_rewind */
    READ_FAILED,   /* with `error` */
};

/* For a fetch from `offset`. */
enum read_verdict read_verdict_of(const Leat__FetchResult *result, int64_t offset);
/* Where the partition ends for the reader, if the verdict is READ_BATCHES. A response
 * without batches does not mean that the reader is there. */
int64_t read_end_of(const Leat__FetchResult *result, bool read_committed);

enum batch_role {
    BATCH_DELIVERED, /* its records are for consumers */
    BATCH_EMPTY,     /* they were compacted or lost */
    BATCH_SKIPPED,   /* a marker, records of an aborted transaction, or read before */
};

/* As far as the header tells, which is neither of an abort nor of a position. */
enum batch_role batch_role_of(const struct batch *header);

struct read_batch {
    struct batch header;
    struct bytes data; /* with the header; its checksum is the caller's to verify */
    enum batch_role role;
    bool follows_gap; /* offsets are missing before it */
};

struct partition_reader {
    struct bytes rest; /* of the batches */
    int64_t offset;    /* after the batches so far */

    /* private */
    const Leat__FetchResult *result;
    int64_t previous_end; /* -1: before the first batch */
    size_t next_abort;
    struct map aborting; /* producers within an aborted transaction */
};

/* `data` has the batches of `result`, which was fetched from `offset`. Both are borrowed
 * until the release. */
struct partition_reader partition_reader_of(const Leat__FetchResult *result,
                                            struct bytes data, int64_t offset);
void partition_reader_release(struct partition_reader *r);

/* AGAIN after the last whole batch. CORRUPT_MESSAGE if the first one is cut short, or if
 * batches or aborts are out of order; NO_MEMORY. */
STATUS_MUST_CHECK enum status partition_reader_next(struct partition_reader *r,
                                                    struct read_batch *out);
