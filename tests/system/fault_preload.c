/* SPDX-License-Identifier: Apache-2.0
 *
 * For LD_PRELOAD into a broker with disk.io=posix. While the file $FAULT_SLOW_DISK exists
 * each durable write takes 300 ms; while $FAULT_CLOCK exists the wall clock is nine days
 * ahead. */
#include <stdbool.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { SLOW_WRITE_NS = 300 * 1000 * 1000, CLOCK_AHEAD_S = 9 * 24 * 3600 };

static bool fault_is_on(const char *variable)
{
    const char *path = getenv(variable);

    return path != NULL && access(path, F_OK) == 0;
}

int clock_gettime(clockid_t clock, struct timespec *t)
{
    const bool is_ahead = clock == CLOCK_REALTIME && fault_is_on("FAULT_CLOCK");
    const int result = (int)syscall(SYS_clock_gettime, clock, t);

    t->tv_sec += is_ahead ? CLOCK_AHEAD_S : 0;
    return result;
}

static ssize_t fault_write(int fd, const struct iovec *parts, int count, off_t at,
                           int flags)
{
    if (fault_is_on("FAULT_SLOW_DISK"))
        nanosleep(&(struct timespec){.tv_nsec = SLOW_WRITE_NS}, NULL);
    return syscall(SYS_pwritev2, fd, parts, count, at, 0L, flags);
}

ssize_t pwritev2(int fd, const struct iovec *parts, int count, off_t at, int flags)
{
    return fault_write(fd, parts, count, at, flags);
}

ssize_t pwritev64v2(int fd, const struct iovec *parts, int count, off64_t at, int flags)
{
    return fault_write(fd, parts, count, at, flags);
}
