/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/disk/disk_files.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/disk/disk_loan.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

enum status disk_status_of(int error_number)
{
    switch (error_number) {
    case 0: return STATUS_OK;
    case ENOENT: return STATUS_NOT_FOUND;
    case EEXIST:
    case ENOTEMPTY: return STATUS_EXISTS;
    case ENOSPC:
    case EDQUOT: return STATUS_NO_SPACE;
    case ENOMEM: return STATUS_NO_MEMORY;
    case EMFILE:
    case ENFILE: return STATUS_NO_FILES;
    default: return STATUS_IO;
    }
}

/* NOT_FOUND and EXISTS describe a path, and callers act on them. From an operation on an
 * open file they are failures like any other. */
void disk_set_status(struct disk_op *op)
{
    if (op->kind == DISK_ALLOCATE && (op->error == EOPNOTSUPP || op->error == ENOSYS))
        op->error = 0; /* the file grows as it is written */
    op->status = disk_status_of(op->error);
    if (op->path == NULL &&
        (op->status == STATUS_NOT_FOUND || op->status == STATUS_EXISTS))
        op->status = STATUS_IO;
}

uint64_t disk_clock_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static const char *verb_of(enum disk_kind kind)
{
    switch (kind) {
    case DISK_OPEN: return "open";
    case DISK_CLOSE: return "close";
    case DISK_READ: return "read";
    case DISK_WRITE: return "write";
    case DISK_SYNC: return "sync";
    case DISK_ALLOCATE: return "reserve room in";
    case DISK_TRUNCATE: return "cut";
    case DISK_STAT: return "look at";
    case DISK_MAKE_DIR: return "make the directory";
    case DISK_RENAME: return "rename";
    case DISK_LINK: return "link";
    case DISK_REMOVE: return "remove";
    case DISK_LIST: return "list";
    case DISK_SPACE: return "ask for the free space of";
    }
    return "use";
}

void disk_note_trouble(struct disk *d, const struct disk_op *op)
{
    char link[32], path[DISK_TROUBLE / 2] = "";
    ssize_t len = 0;

    if (op->status != STATUS_IO && op->status != STATUS_NO_SPACE)
        return;
    if (op->path != NULL) {
        snprintf(path, sizeof path, "%s", op->path);
    } else {
        snprintf(link, sizeof link, "/proc/self/fd/%d", (int)op->file);
        len = readlink(link, path, sizeof path - 1);
        path[len > 0 ? len : 0] = '\0';
    }
    snprintf(d->trouble, sizeof d->trouble, "cannot %s %s: %s", verb_of(op->kind), path,
             strerror(op->error));
}

int disk_open_flags(unsigned flags)
{
    int o = O_CLOEXEC;

    if (flags & DISK_DIRECTORY)
        return o | O_RDONLY | O_DIRECTORY;
    o |= flags & DISK_READ_ONLY ? O_RDONLY : O_RDWR;
    if (flags & DISK_CREATE)
        o |= O_CREAT;
    if (flags & DISK_EXCLUSIVE)
        o |= O_EXCL;
    if (flags & DISK_DIRECT)
        o |= O_DIRECT;
    return o;
}

unsigned disk_rest(const struct disk_op *op, uint64_t done, struct iovec *rest)
{
    unsigned n = 0;

    for (unsigned i = 0; i < op->iov_count; i++) {
        struct iovec v = op->iov[i];

        if (done >= v.iov_len) {
            done -= v.iov_len;
            continue;
        }
        v.iov_base = (char *)v.iov_base + done;
        v.iov_len -= done;
        done = 0;
        rest[n++] = v;
    }
    return n;
}

static int open_file(int root, struct disk_op *op)
{
    int flags = disk_open_flags(op->flags);
    int fd = openat(root, op->path, flags, 0640);

    op->direct = (op->flags & DISK_DIRECT) != 0;
    if (fd < 0 && errno == EINVAL && op->direct) {
        op->direct = false;
        /* O_DIRECT is refused only after O_EXCL has passed and the file was created. */
        fd = openat(root, op->path, flags & ~(O_DIRECT | O_EXCL), 0640);
    }
    op->file = fd;
    return fd < 0 ? errno : 0;
}

/* A write that is to be durable asks for that in the same call. Kernels before 4.7 and
 * some sandboxes do not know that call: then `sync_after` tells to sync the file as well.
 */
static ssize_t write_some(const struct disk_op *op, const struct iovec *rest, unsigned n,
                          off_t at, bool *sync_after)
{
    if (op->sync && !*sync_after) {
        ssize_t moved = pwritev2(op->file, rest, (int)n, at, RWF_DSYNC);

        if (moved >= 0 || (errno != EOPNOTSUPP && errno != ENOSYS && errno != EPERM))
            return moved;
        *sync_after = true;
    }
    return pwritev(op->file, rest, (int)n, at);
}

/* A short read alone does not mean the end of the file. The length is asked instead of
 * reading on, because O_DIRECT may refuse a read at the file's unaligned end. */
bool disk_read_is_at_end(const struct disk_op *op)
{
    struct stat st;

    return fstat(op->file, &st) == 0 && op->offset + op->bytes >= (uint64_t)st.st_size;
}

static int disk_sync_file(int fd, int (*sync)(int))
{
    while (sync(fd) != 0)
        if (errno != EINTR)
            return errno;
    return 0;
}

/* All of the operation's bytes; reading ends early at the end of the file. */
static int move_bytes(struct disk_op *op)
{
    struct iovec rest[DISK_IOV_MAX];
    bool sync_after = false;
    unsigned n;

    op->bytes = 0;
    while ((n = disk_rest(op, op->bytes, rest)) > 0) {
        off_t at = (off_t)(op->offset + op->bytes);
        ssize_t moved;

        if (op->kind == DISK_READ && op->bytes > 0 && disk_read_is_at_end(op))
            return 0;
        moved = op->kind == DISK_READ ? preadv(op->file, rest, (int)n, at)
                                      : write_some(op, rest, n, at, &sync_after);
        if (moved < 0 && errno == EINTR)
            continue;
        if (moved < 0)
            return errno;
        if (moved == 0)
            return op->kind == DISK_READ ? 0 : EIO;
        op->bytes += (size_t)moved;
    }
    return sync_after ? disk_sync_file(op->file, fdatasync) : 0;
}

static int remove_path(int root, const char *path)
{
    if (unlinkat(root, path, 0) == 0)
        return 0;
    if (errno != EISDIR && errno != EPERM)
        return errno;
    return unlinkat(root, path, AT_REMOVEDIR) == 0 ? 0 : errno;
}

/* readdir returns NULL both at the end and on failure; only errno tells them apart. */
static int disk_read_names(DIR *dir, struct disk_op *op)
{
    size_t len = 0, capacity = 0;
    char *names = NULL;
    const struct dirent *entry;

    for (errno = 0; (entry = readdir(dir)) != NULL; errno = 0) {
        size_t size = strlen(entry->d_name) + 1;

        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        if (len + size + 1 > capacity) {
            capacity = (len + size + 1) * 2;
            names = must_realloc(names, capacity);
        }
        memcpy(names + len, entry->d_name, size);
        len += size;
    }
    if (errno != 0) {
        /* The directory was opened, so callers must not take it for absent. */
        const int error = errno == ENOENT ? EIO : errno;

        free(names);
        return error;
    }
    names = must_realloc(names, len + 1);
    names[len] = '\0';
    op->names = names;
    return 0;
}

static int list_names(int root, struct disk_op *op)
{
    const int fd = openat(root, op->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir;
    int error;

    op->names = NULL;
    if (fd < 0)
        return errno;
    dir = fdopendir(fd);
    if (dir == NULL) {
        error = errno;
        close(fd);
        return error;
    }
    error = disk_read_names(dir, op);
    closedir(dir);
    return error;
}

/* Not every system tells when a file was made, or lets one ask. */
static int64_t made_ms(int root, const char *path)
{
    struct statx st;

    if (statx(root, path, 0, STATX_BTIME, &st) != 0 || !(st.stx_mask & STATX_BTIME))
        return -1;
    return st.stx_btime.tv_sec * 1000 + st.stx_btime.tv_nsec / 1000000;
}

static int stat_path(int root, struct disk_op *op)
{
    struct stat st;

    if (fstatat(root, op->path, &st, 0) != 0)
        return errno;
    op->length = (uint64_t)st.st_size;
    op->written_ms = st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / 1000000;
    op->made_ms = made_ms(root, op->path);
    return 0;
}

static int free_space(int root, struct disk_op *op)
{
    struct statvfs st;

    if (fstatvfs(root, &st) != 0)
        return errno;
    op->length = (uint64_t)st.f_bavail * st.f_frsize;
    op->offset = (uint64_t)st.f_blocks * st.f_frsize;
    return 0;
}

static int carry_out(int root, struct disk_op *op)
{
    switch (op->kind) {
    case DISK_OPEN: return open_file(root, op);
    /* Linux releases the descriptor even if close is interrupted. */
    case DISK_CLOSE: return close(op->file) == 0 || errno == EINTR ? 0 : errno;
    case DISK_READ:
    case DISK_WRITE: return move_bytes(op);
    case DISK_SYNC: return disk_sync_file(op->file, fsync);
    case DISK_ALLOCATE:
        return fallocate(op->file, 0, (off_t)op->offset, (off_t)op->length) == 0 ? 0
                                                                                 : errno;
    case DISK_TRUNCATE: return disk_loans_truncate(op->file, op->offset);
    case DISK_STAT: return stat_path(root, op);
    case DISK_MAKE_DIR: return mkdirat(root, op->path, 0750) == 0 ? 0 : errno;
    case DISK_RENAME: return renameat(root, op->path, root, op->path2) == 0 ? 0 : errno;
    case DISK_LINK: return linkat(root, op->path, root, op->path2, 0) == 0 ? 0 : errno;
    case DISK_REMOVE: return remove_path(root, op->path);
    case DISK_LIST: return list_names(root, op);
    case DISK_SPACE: return free_space(root, op);
    }
    return EINVAL;
}

void disk_carry_out(int root, struct disk_op *op)
{
    do {
        op->error = carry_out(root, op);
    } while (op->error == EINTR);
    disk_set_status(op);
}

/* ---- the cache -----------------------------------------------------------------------
 */

/* By its number: its name may be another file's by now. */
static disk_file open_cached(struct disk *d, disk_file file)
{
    char path[32];
    int fd;

    snprintf(path, sizeof path, "/proc/self/fd/%d", (int)file);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd >= 0 ? fd : (disk_file)DISK_NO_FILE;
}

static void read_ahead(struct disk *d, disk_file file, bool on)
{
    posix_fadvise(file, 0, 0, on ? POSIX_FADV_NORMAL : POSIX_FADV_RANDOM);
}

/* All or nothing. */
static uint64_t cache_holds(struct disk *d, disk_file file, uint64_t offset,
                            uint64_t length)
{
    if (disk_pages_present(file, offset, length))
        return length;
    disk_loans_note_eviction(file);
    return 0;
}

static struct slice lend(struct disk *d, disk_file file, uint64_t offset, size_t length)
{
    return disk_loan_new(file, offset, length);
}

const struct disk_cache disk_files_cache = {open_cached, read_ahead, cache_holds, lend};
