/* SPDX-License-Identifier: Apache-2.0
 *
 * Failures of the system calls behind the real disk back ends. Programs link with
 * syscall_faults_dep, so that calls in our own code come here. */
#pragma once

#include <stddef.h>

enum faulty_call {
    CALL_OPENAT = 1,
    CALL_CLOSE, /* releases the descriptor even when it fails, as Linux does */
    CALL_FDOPENDIR,
    CALL_READDIR,
    CALL_FSTAT,
    CALL_FSTATVFS,
    CALL_STATX,
    CALL_PREAD,
    CALL_PREADV,
    CALL_PREADV2,
    CALL_PWRITE,
    CALL_PWRITEV,
    CALL_PWRITEV2,
    CALL_FSYNC,
    CALL_FDATASYNC,
    CALL_FALLOCATE,
    CALL_FTRUNCATE,
    CALL_MMAP,
    CALL_EVENTFD,
    CALL_PTHREAD_CREATE,
    CALL_CACHESTAT,
    CALL_DIRECT_OPEN, /* fails after the file was created, as Linux does */
    CALL_RING_SETUP,
    CALL_RING_SUBMIT,
    CALL_RING_RESULT, /* replaces the result of the completion that was waited for */
    CALL_KINDS,
};

/* After `skip` calls of this kind the next `count` fail with `error`. */
void syscall_fail(enum faulty_call call, unsigned skip, unsigned count, int error);
/* Calls of this kind since syscall_fail was last called for it. */
unsigned syscall_count(enum faulty_call call);
/* Vectored transfers, also those in a ring, move at most `bytes`. */
void syscall_shorten(size_t bytes);
/* No failures and no short transfers any more. */
void syscall_faults_reset(void);
