/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * Reads a snapshot file past the page cache, a piece per disk_poll, and verifies its
 * length and checksum. */
#pragma once

#include "storage/machine/snapshot.h"

struct snapshot_scrub {
    /* Runs once, later. CORRUPT, or the disk's status. */
    void (*done)(struct snapshot_scrub *s, enum status status);

    /* Private. */
    struct disk *disk;
    uint64_t size, position;
    uint32_t checksum, stored_checksum;
    enum status status;
    uint8_t *piece;
    char path[SNAPSHOT_PATH];
    struct disk_op op;
    struct iovec iov;
};

/* `s` belongs to the disk until `done` runs. */
void snapshot_scrub(struct snapshot_scrub *s, struct disk *d, const char *name,
                    const struct snapshot_head *head);
