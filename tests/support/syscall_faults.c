/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/syscall_faults.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

/* A test sets these while no operation is under way. */
static struct {
    unsigned seen, skip, count;
    int error;
} faults[CALL_KINDS];
static size_t transfer_max = SIZE_MAX;

void syscall_fail(enum faulty_call call, unsigned skip, unsigned count, int error)
{
    faults[call].seen = 0;
    faults[call].skip = skip;
    faults[call].count = count;
    faults[call].error = error;
}

unsigned syscall_count(enum faulty_call call)
{
    return faults[call].seen;
}

void syscall_shorten(size_t bytes)
{
    transfer_max = bytes;
}

void syscall_faults_reset(void)
{
    memset(faults, 0, sizeof faults);
    transfer_max = SIZE_MAX;
}

static bool syscall_fails_now(enum faulty_call call)
{
    const unsigned number = faults[call].seen++;

    if (number < faults[call].skip || number - faults[call].skip >= faults[call].count)
        return false;
    errno = faults[call].error;
    return true;
}

/* The result is valid until the next call: one transfer at a time can be short. */
static const struct iovec *syscall_short_vector(const struct iovec *iov, int *count)
{
    static struct iovec first;

    if (transfer_max == SIZE_MAX || *count == 0)
        return iov;
    first = iov[0];
    if (first.iov_len > transfer_max)
        first.iov_len = transfer_max;
    *count = 1;
    return &first;
}

/* NOLINTBEGIN(bugprone-reserved-identifier, bugprone-macro-parentheses) */
#define WRAP(type, name, parameters) \
    type __real_##name parameters;   \
    type __wrap_##name parameters;   \
    type __wrap_##name parameters

#define FAULTY(type, name, call, failure, parameters, arguments)              \
    WRAP(type, name, parameters)                                              \
    {                                                                         \
        return syscall_fails_now(call) ? (failure) : __real_##name arguments; \
    }

/* clang-format off */
FAULTY(DIR *, fdopendir, CALL_FDOPENDIR, NULL, (int fd), (fd))
FAULTY(struct dirent *, readdir64, CALL_READDIR, NULL, (DIR *dir), (dir))
FAULTY(int, fstat64, CALL_FSTAT, -1, (int fd, struct stat *st), (fd, st))
FAULTY(int, fstatvfs64, CALL_FSTATVFS, -1, (int fd, struct statvfs *st), (fd, st))
FAULTY(int, statx, CALL_STATX, -1,
       (int fd, const char *path, int flags, unsigned mask, struct statx *st),
       (fd, path, flags, mask, st))
FAULTY(ssize_t, pread64, CALL_PREAD, -1, (int fd, void *to, size_t len, off_t at),
       (fd, to, len, at))
FAULTY(ssize_t, __pread64_chk, CALL_PREAD, -1,
       (int fd, void *to, size_t len, off_t at, size_t room), (fd, to, len, at, room))
FAULTY(ssize_t, pwrite64, CALL_PWRITE, -1,
       (int fd, const void *from, size_t len, off_t at), (fd, from, len, at))
FAULTY(ssize_t, preadv64v2, CALL_PREADV2, -1,
       (int fd, const struct iovec *iov, int count, off_t at, int flags),
       (fd, iov, count, at, flags))
FAULTY(int, fsync, CALL_FSYNC, -1, (int fd), (fd))
FAULTY(int, fdatasync, CALL_FDATASYNC, -1, (int fd), (fd))
FAULTY(int, fallocate64, CALL_FALLOCATE, -1, (int fd, int mode, off_t at, off_t len),
       (fd, mode, at, len))
FAULTY(int, ftruncate64, CALL_FTRUNCATE, -1, (int fd, off_t len), (fd, len))
FAULTY(void *, mmap64, CALL_MMAP, MAP_FAILED,
       (void *place, size_t len, int access, int flags, int fd, off_t at),
       (place, len, access, flags, fd, at))
FAULTY(int, eventfd, CALL_EVENTFD, -1, (unsigned value, int flags), (value, flags))
FAULTY(int, pthread_create, CALL_PTHREAD_CREATE, errno,
       (pthread_t *t, const pthread_attr_t *a, void *(*run)(void *), void *arg),
       (t, a, run, arg))
FAULTY(int, io_uring_queue_init_params, CALL_RING_SETUP, -errno,
       (unsigned entries, struct io_uring *ring, struct io_uring_params *p),
       (entries, ring, p))
/* clang-format on */

WRAP(int, close, (int fd))
{
    const int result = __real_close(fd);

    return syscall_fails_now(CALL_CLOSE) ? -1 : result;
}

WRAP(int, openat64, (int dir, const char *path, int flags, mode_t mode))
{
    const int fd =
        syscall_fails_now(CALL_OPENAT) ? -1 : __real_openat64(dir, path, flags, mode);

    if (fd < 0 || !(flags & O_DIRECT) || !syscall_fails_now(CALL_DIRECT_OPEN))
        return fd;
    __real_close(fd);
    return -1;
}

/* The disk back ends make no other call this way. */
WRAP(long, syscall, (long number, long a, long b, long c, long d))
{
    return syscall_fails_now(CALL_CACHESTAT) ? -1 : __real_syscall(number, a, b, c, d);
}

WRAP(ssize_t, preadv64, (int fd, const struct iovec *iov, int count, off_t at))
{
    iov = syscall_short_vector(iov, &count);
    return syscall_fails_now(CALL_PREADV) ? -1 : __real_preadv64(fd, iov, count, at);
}

WRAP(ssize_t, pwritev64, (int fd, const struct iovec *iov, int count, off_t at))
{
    iov = syscall_short_vector(iov, &count);
    return syscall_fails_now(CALL_PWRITEV) ? -1 : __real_pwritev64(fd, iov, count, at);
}

WRAP(ssize_t, pwritev64v2,
     (int fd, const struct iovec *iov, int count, off_t at, int flags))
{
    iov = syscall_short_vector(iov, &count);
    return syscall_fails_now(CALL_PWRITEV2)
               ? -1
               : __real_pwritev64v2(fd, iov, count, at, flags);
}

static void syscall_shorten_ring(struct io_uring *ring)
{
    for (unsigned i = ring->sq.sqe_head; i != ring->sq.sqe_tail; i++) {
        struct io_uring_sqe *sqe = &ring->sq.sqes[i & *ring->sq.kring_mask];
        int count = (int)sqe->len;

        if (sqe->opcode != IORING_OP_READV && sqe->opcode != IORING_OP_WRITEV)
            continue;
        sqe->addr = (uintptr_t)syscall_short_vector((void *)(uintptr_t)sqe->addr, &count);
        sqe->len = (unsigned)count;
    }
}

WRAP(int, io_uring_submit, (struct io_uring * ring))
{
    syscall_shorten_ring(ring);
    return syscall_fails_now(CALL_RING_SUBMIT) ? -errno : __real_io_uring_submit(ring);
}

WRAP(int, io_uring_submit_and_wait, (struct io_uring * ring, unsigned count))
{
    struct io_uring_cqe *cqe;
    int result;

    syscall_shorten_ring(ring);
    result = __real_io_uring_submit_and_wait(ring, count);
    if (io_uring_peek_cqe(ring, &cqe) == 0 && syscall_fails_now(CALL_RING_RESULT))
        cqe->res = -errno;
    return result;
}
/* NOLINTEND(bugprone-reserved-identifier, bugprone-macro-parentheses) */
