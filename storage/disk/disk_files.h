/* SPDX-License-Identifier: Apache-2.0
 *
 * The system calls behind disk operations, for both real back ends: io_uring uses them
 * for what the ring cannot do, posix for everything. A disk_file is a file descriptor. */
#pragma once

#include "storage/disk/disk.h"

/* Carry one operation out, now, on this thread; fills the op's results but runs nothing.
 */
void disk_carry_out(int root, struct disk_op *op);

enum status disk_status_of(int error_number);
/* Sets op->status from op->error. */
void disk_set_status(struct disk_op *op);
/* Whether the op->bytes that were read so far reach the end of the file. */
bool disk_read_is_at_end(const struct disk_op *op);
uint64_t disk_clock_us(void);
/* An operation has failed, and its owner is about to hear of it: keep for disk_why what
 * was refused. Nothing that is missing or there already counts. */
void disk_note_trouble(struct disk *d, const struct disk_op *op);
/* O_ flags of a DISK_OPEN. */
int disk_open_flags(unsigned flags);
/* An operation went through `done` bytes so far: the rest of its iov in `rest`. Returns
 * how many there are. */
unsigned disk_rest(const struct disk_op *op, uint64_t done, struct iovec *rest);

/* The page cache, for all disks with real files. */
extern const struct disk_cache disk_files_cache;
