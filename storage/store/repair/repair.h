/* SPDX-License-Identifier: Apache-2.0
 *
 * Repairs a damaged range of a segment file (damage.h) in place, with the same batches
 * from another replica. No intact batch is overwritten, so a crash in the middle leaves
 * the range damaged at worst.
 *
 * Replicas hold the same bytes for the same offsets unless compaction has changed them on
 * one side. Batches must fill the range exactly. Only where a file has lost its end, or
 * the next file is missing, uncompacted batches may make it longer. */
#pragma once

#include "storage/disk/disk.h"
#include "storage/store/log/log.h"
#include "storage/segment/paths.h"

struct repair_range {
    int64_t from, next;
    uint64_t bytes; /* worth fetching from `from` on; UINT64_MAX: as much as possible */
};

/* The log's first damaged range that ends behind offset `after`. NOT_FOUND: there is
 * none. Otherwise `range` is set. AGAIN: its segment is still being written to, and is
 * closed now; ask again. CORRUPT: it cannot be repaired in place. */
STATUS_MUST_CHECK enum status repair_prepare(struct log *log, int64_t after,
                                             struct repair_range *range);

/* No replica could give the range that begins at `from`. If it is the rest of one that
 * was repaired in part, it is forgotten and examined again, once: a damaged length hides
 * the intact batches behind it, which the other replica may need in turn. True if so. */
bool repair_examine_again(struct log *log, int64_t from);

/* Embedded in whatever waits for it. */
struct repair {
    /* Set by the caller. Runs once, in a later disk_poll, at the latest in store_close.
     * AGAIN: the log has changed meanwhile. */
    void (*done)(struct repair *r, enum status status);
    /* The offsets that are written. */
    int64_t from, next;

    /* Private. */
    struct log *log;
    struct segment *segment;
    unsigned cuts;
    uint64_t position;
    enum status status;
    disk_file file;
    struct iovec iov;
    struct disk_op op;
    char path[PATH_BYTES];
};

/* Writes the batches at the head of `data` that belong into the range that repair_prepare
 * finds for `after`, and syncs them; the range shrinks by that much. `data` is copied,
 * and may be anything. Other than OK: as repair_prepare, or CORRUPT if no batch fits;
 * `done` will not run. */
STATUS_MUST_CHECK enum status repair_start(struct repair *r, struct log *log,
                                           int64_t after, struct bytes data);
