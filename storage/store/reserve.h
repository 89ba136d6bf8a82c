/* SPDX-License-Identifier: Apache-2.0
 *
 * The disk reserve (store_options.reserve_bytes) is for the work that ends a full disk.
 * One rule divides it: a kind of write is admitted while the free space is at or above
 * its floor. So no kind can use up the part of those listed after it.
 *
 * Metadata, journal files, checkpoints, deletions, and a leader's markers and group
 * records have no floor. Free space is measured every tick, and sooner when the shards
 * together may have written a sixteenth of it. */
#pragma once

#include "storage/store/store.h"

/* In sixteenths of the reserve. */
enum reserve_floor {
    FLOOR_PRODUCE = 16,   /* new records and partitions; below it the disk is "full" */
    FLOOR_REPLICATE = 12, /* a follower's records */
    FLOOR_COMMIT = 8,     /* those without which an open transaction cannot end */
    FLOOR_COMPACT = 4,    /* compaction's new file */
    FLOOR_CONTROL = 1,    /* a follower's markers and group records */
};

/* Free bytes above the floor. */
uint64_t store_space_above(const struct store *s, enum reserve_floor floor);

/* As store_admit, which applies FLOOR_PRODUCE. */
STATUS_MUST_CHECK enum status store_admit_above(const struct store *s,
                                                enum reserve_floor floor);

/* Only closed segments are compacted or removed. On a full disk this closes the active
 * one early, unless it is small. */
void log_roll_if_disk_full(struct log *log);
