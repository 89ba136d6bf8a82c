/* SPDX-License-Identifier: Apache-2.0
 *
 * Repairs a damaged range of a segment file (damage.h) in place, with the same batches
 * from another replica. Nothing but the damaged bytes is written, so a crash in the
 * middle leaves the range damaged at worst.
 *
 * Replicas hold the same bytes for the same offsets unless compaction has changed them on
 * one side. Batches that would not fill the range exactly are refused; such a log must be
 * copied as a whole. */
#pragma once

#include "storage/disk.h"
#include "storage/log.h"
#include "storage/paths.h"

/* The log's first damaged range: its first offset, and how much to fetch from there. In a
 * compacted range that is as much as possible: only the batch behind the range shows that
 * no other belongs into it. AGAIN: its segment is still being written to, and is closed
 * now; ask again. NOT_FOUND: nothing is damaged. CORRUPT: it cannot be repaired in place.
 */
STATUS_MUST_CHECK enum status repair_prepare(struct log *log, int64_t *from,
                                             uint64_t *bytes);

/* Embedded in whatever waits for it. */
struct repair {
    /* Set by the caller. Runs once, in a later disk_poll, at the latest in store_close.
     */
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

/* Writes the batches at the head of `data` that belong into the first damaged range, and
 * syncs them; the range shrinks by that much. `data` is copied, and may be anything.
 * Other than OK: as repair_prepare, or CORRUPT if no batch fits; `done` will not run. */
STATUS_MUST_CHECK enum status repair_start(struct repair *r, struct log *log,
                                           struct bytes data);
