/* SPDX-License-Identifier: Apache-2.0
 *
 * What a connection still has to send: a queue of slices, written with writev. Small
 * pieces are copied together, large ones are sent from where they lie, which may be a
 * file (storage/disk/disk.h, disk_lend). An empty output holds no memory.
 *
 * With `secure` all of it is encrypted as it leaves; what was encrypted and not sent yet
 * counts as unsent, and so does what the protocol itself has to say. */
#pragma once

#include "proto/base/buf.h"

struct secure;

enum { OUTPUT_COPY_BELOW = 1024 };

struct output {
    struct slice *slices; /* from `first`, `count` of them */
    uint32_t first, count, capacity;
    uint32_t loan_max; /* the largest slice in a file, since the output was last empty */
    struct buf *tail;  /* small pieces gather here; the last slice may end in it */
    uint32_t tail_used;
    uint32_t first_sent;  /* of the first slice, which is freed only as a whole */
    size_t bytes;         /* unsent */
    size_t foreign_bytes; /* of these: in files, or in memory that is counted elsewhere */
    struct secure *secure; /* the connection's (secure.h); NULL: nothing is encrypted */
};

void output_init(struct output *o);
void output_release(struct output *o);

/* What it takes of memory. A slice in a file is copied if its pages are evicted. */
size_t output_memory(const struct output *o);

/* Room for `len` bytes that the caller fills before the next call. */
uint8_t *output_reserve(struct output *o, size_t len);
void output_bytes(struct output *o, const void *data, size_t len);
/* Takes the slice over. */
void output_slice(struct output *o, struct slice *s);

/* Write as much as the socket takes. False when the peer is gone; `*written` counts. */
STATUS_MUST_CHECK bool output_write(struct output *o, int fd, size_t *written);
/* The same, but at most `most` bytes, besides TLS framing and what is encrypted already.
 */
STATUS_MUST_CHECK bool output_write_up_to(struct output *o, int fd, size_t most,
                                          size_t *written);

/* From now on it is encrypted; nothing waits yet. */
void output_encrypt(struct output *o, struct secure *secure);
/* After secure_read, which may have had something to say. */
void output_note(struct output *o);
/* The socket is about to be closed: tell the peer that this is the end, if it can be told
 * at once. */
void output_end(struct output *o, int fd);
