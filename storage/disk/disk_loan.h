/* SPDX-License-Identifier: Apache-2.0
 *
 * Loans of the real back ends (disk_lend): whole, checked record batches that are sent
 * from the page cache. A loan delivers the bytes that were checked, or fails:
 *
 * - Truncating a file revokes the loans that reach beyond its new length.
 * - A loan whose pages were evicted, or that is older than a few seconds, is copied to
 *   memory and checked again before more of it is sent.
 *
 * All loans of a file share one descriptor, and the number of these descriptors is
 * limited for the whole process. All functions may be called on any thread; a loan has
 * one sender at a time. */
#pragma once

#include "storage/disk/disk.h"

#include <sys/types.h>

/* Counts how often a sender has brought evicted pages back (struct disk's `refills`). */
extern atomic_uint disk_loan_refills;

/* Whether the page cache has all of these bytes, or is reading them. Starts no read. */
bool disk_pages_present(int fd, uint64_t offset, uint64_t length);

/* Without a `buf` if no descriptor is available. `fd` may be closed afterwards. */
struct slice disk_loan_new(int fd, uint64_t offset, size_t length);

/* Both transfer up to `len` bytes from the loan's `position`, which the caller advances.
 * They return the number of bytes; 0: try again later; -1: the loan or the socket has
 * failed, and the answer must be broken off. */
ssize_t disk_loan_send(struct disk_loan *loan, int socket, size_t len);
ssize_t disk_loan_read(struct disk_loan *loan, void *to, size_t len);

/* Call before reading evicted pages of this file: loans that have lost pages are checked
 * again, even if the pages are back by the time they are sent. */
void disk_loans_note_eviction(int fd);

/* ftruncate that leaves lent bytes unchanged, including those that a socket still
 * references. Returns 0 or an errno. */
int disk_loans_truncate(int fd, uint64_t length);
