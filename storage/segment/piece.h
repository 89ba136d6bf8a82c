/* SPDX-License-Identifier: Apache-2.0
 *
 * What one write brings to a segment file: whole blocks, from memory that is aligned as
 * they are. Bytes that lie in memory as they will in the file are written from where they
 * are; all others, and what does not fill a block, are copied to a staging buffer.
 *
 * Ownership: the staging is the caller's. A piece has a reference to each buffer that it
 * is written from, until piece_release: their batches may be cut off meanwhile. */
#pragma once

#include "storage/disk/disk.h"

enum { PIECE_HELD_MAX = DISK_IOV_MAX / 2 };

struct piece {
    size_t len; /* without the zeros that fill its last block */
    struct iovec iov[DISK_IOV_MAX];
    unsigned iov_count;

    /* Private. */
    struct buf *staging;
    size_t staged, listed; /* bytes in the staging, and those of them in `iov` */
    struct buf *held[PIECE_HELD_MAX];
    unsigned held_count;
};

/* How many bytes to leave out at `used` of an aligned buffer, so that `len` bytes which
 * belong at `position` of a file need no copy; 0 where that would waste too much. */
size_t piece_gap(size_t used, uint64_t position, size_t len);

/* It begins with the first `len` bytes of the staging, and may grow as large as that. */
void piece_begin(struct piece *p, struct buf *staging, size_t len);
size_t piece_room(const struct piece *p);
void piece_add(struct piece *p, struct slice bytes);
/* Nothing more comes: `iov` is ready to be written. */
void piece_end(struct piece *p);

/* How much is written. */
size_t piece_padded(const struct piece *p);
/* The block that it does not fill: the next piece begins with it. */
const uint8_t *piece_tail(const struct piece *p);

void piece_release(struct piece *p);
