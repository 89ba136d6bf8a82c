/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/disk/disk_loan.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/record/batch.h"
#include "storage/disk/disk_files.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Descriptors for loans: at most this many, and a sixteenth of the process's limit. */
THRESHOLD(LENT_FILES_MAX, 4096, 1);
/* Another process may refill evicted pages unnoticed; this bounds the time for that. */
THRESHOLD(LOAN_TRUSTED_US, 5000000, 1);
/* Bytes that one call copies to memory, and calls that may find them not read yet before
 * the sender blocks for the disk. */
THRESHOLD(COPY_STEP, 4 * 1024 * 1024, 4096);
THRESHOLD(COPY_TRIES, 5000, 1);

enum { LIMIT_DIVISOR = 16, BUCKETS = 256, MINCORE_PAGES = 1024 };

struct lent_file {
    dev_t device;
    ino_t inode;
    int fd;
    LIST_HEAD(, file_loan) loans;
    LIST_ENTRY(lent_file) link;
};

struct file_loan {
    struct disk_loan loan;
    uint64_t begin, end; /* in the file */
    uint64_t lent_us;
    struct lent_file *file; /* NULL once `copy` is complete */
    LIST_ENTRY(file_loan) link;
    pthread_mutex_t sending; /* held while pages go from the file to a socket */
    bool is_revoked;         /* written under both locks, read under either */
    atomic_bool was_evicted;
    uint8_t *copy;
    size_t copied;
};

/* The lock covers the table and each file's list. It is taken before `sending`. */
static pthread_mutex_t table_lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, lent_file) table[BUCKETS];
static unsigned table_count;

atomic_uint disk_loan_refills;

/* ---- the page cache ------------------------------------------------------------------
 */

static bool pages_present_by_cachestat(int fd, uint64_t offset, uint64_t length,
                                       size_t page)
{
#ifdef SYS_cachestat
    enum { CACHESTAT = SYS_cachestat };
#else
    enum { CACHESTAT = 451 };
#endif
    struct {
        uint64_t offset, length;
    } range = {offset, length};
    struct {
        uint64_t cached, dirty, writeback, evicted, recently_evicted;
    } found = {0};

    return syscall(CACHESTAT, fd, &range, &found, 0) == 0 &&
           found.cached >= length / page;
}

static bool pages_present_by_mincore(int fd, uint64_t offset, uint64_t length,
                                     size_t page)
{
    uint8_t *map = mmap(NULL, length, PROT_READ, MAP_SHARED, fd, (off_t)offset);
    const size_t pages = length / page;
    unsigned char present[MINCORE_PAGES];
    bool all = true;

    if (map == MAP_FAILED)
        return false;
    for (size_t first = 0; all && first < pages; first += MINCORE_PAGES) {
        const size_t count =
            pages - first < MINCORE_PAGES ? pages - first : MINCORE_PAGES;

        all = mincore(map + first * page, count * page, present) == 0;
        for (size_t i = 0; all && i < count; i++)
            all = (present[i] & 1) != 0;
    }
    munmap(map, length);
    return all;
}

/* cachestat is cheaper, but needs Linux 6.5 and sees nothing through overlayfs. */
bool disk_pages_present(int fd, uint64_t offset, uint64_t length)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    const uint64_t first = offset - offset % page;
    const uint64_t bytes = (offset + length - first + page - 1) / page * page;

    CHECK(length > 0);
    return pages_present_by_cachestat(fd, first, bytes, page) ||
           pages_present_by_mincore(fd, first, bytes, page);
}

/* ---- descriptors ---------------------------------------------------------------------
 */

static struct lent_file *lent_file_find(const struct stat *st)
{
    struct lent_file *f;

    LIST_FOREACH (f, &table[st->st_ino % BUCKETS], link)
        if (f->inode == st->st_ino && f->device == st->st_dev)
            return f;
    return NULL;
}

/* NULL if the budget is used up, or the process has no free descriptor. */
static struct lent_file *lent_file_open(int fd, const struct stat *st)
{
    struct rlimit limit;
    struct lent_file *f;

    if (table_count >= LENT_FILES_MAX || getrlimit(RLIMIT_NOFILE, &limit) != 0 ||
        table_count >= limit.rlim_cur / LIMIT_DIVISOR)
        return NULL;
    fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0)
        return NULL;
    f = must_zalloc(sizeof *f);
    f->device = st->st_dev;
    f->inode = st->st_ino;
    f->fd = fd;
    LIST_INSERT_HEAD(&table[st->st_ino % BUCKETS], f, link);
    table_count++;
    return f;
}

/* Afterwards `is_revoked` no longer changes. */
static void loan_leave_file(struct file_loan *l)
{
    struct lent_file *f = l->file;
    bool is_last;

    pthread_mutex_lock(&table_lock);
    LIST_REMOVE(l, link);
    is_last = LIST_EMPTY(&f->loans);
    if (is_last) {
        LIST_REMOVE(f, link);
        table_count--;
    }
    pthread_mutex_unlock(&table_lock);
    /* Outside the lock: the last close of a removed file frees its blocks. */
    if (is_last) {
        close(f->fd);
        free(f);
    }
    l->file = NULL;
    l->loan.fd = -1;
}

static void loan_free(struct buf *buf)
{
    struct file_loan *l = container_of(buf, struct file_loan, loan.buf);

    if (l->file != NULL)
        loan_leave_file(l);
    pthread_mutex_destroy(&l->sending);
    free(l->copy);
    free(l);
}

struct slice disk_loan_new(int fd, uint64_t offset, size_t length)
{
    struct slice slice = {0};
    struct lent_file *f;
    struct stat st;

    CHECK(length > 0);
    if (fstat(fd, &st) != 0)
        return slice;
    pthread_mutex_lock(&table_lock);
    f = lent_file_find(&st);
    if (f == NULL)
        f = lent_file_open(fd, &st);
    if (f != NULL) {
        struct file_loan *l = must_zalloc(sizeof *l);

        buf_init(&l->loan.buf, NULL, 0, loan_free);
        l->loan.fd = f->fd;
        l->loan.position = l->begin = offset;
        l->end = offset + length;
        l->lent_us = disk_clock_us();
        l->file = f;
        pthread_mutex_init(&l->sending, NULL);
        LIST_INSERT_HEAD(&f->loans, l, link);
        slice = (struct slice){.buf = &l->loan.buf, .len = length};
    }
    pthread_mutex_unlock(&table_lock);
    return slice;
}

/* ---- eviction ------------------------------------------------------------------------
 */

void disk_loans_note_eviction(int fd)
{
    const struct lent_file *f;
    struct file_loan *l;
    struct stat st;

    if (fstat(fd, &st) != 0)
        return;
    pthread_mutex_lock(&table_lock);
    f = lent_file_find(&st);
    for (l = f != NULL ? LIST_FIRST(&f->loans) : NULL; l != NULL; l = LIST_NEXT(l, link))
        if (!atomic_load(&l->was_evicted) &&
            !disk_pages_present(fd, l->begin, l->end - l->begin))
            atomic_store(&l->was_evicted, true);
    pthread_mutex_unlock(&table_lock);
}

/* The checksum covers neither a batch's base offset nor its leader epoch. */
static bool loan_copy_is_intact(const struct file_loan *l)
{
    struct bytes rest = {l->copy, l->copied};
    int64_t next = -1;
    int32_t epoch = -1;

    while (rest.len > 0) {
        struct batch b;

        if (batch_parse(rest, &b) != STATUS_OK || !batch_checksum_ok(&b, rest) ||
            b.leader_epoch < epoch || b.base_offset < next ||
            (next >= 0 && b.base_offset > next && b.base_offset > l->loan.sparse_end))
            return false;
        next = batch_next_offset(&b);
        epoch = b.leader_epoch;
        rest = (struct bytes){rest.data + b.size, rest.len - b.size};
    }
    return next == l->loan.next_offset &&
           (l->loan.last_epoch < 0 || epoch == l->loan.last_epoch);
}

/* Reads the next part into `copy`, without blocking unless the disk is very slow. False
 * if the file does not have it. */
static bool loan_copy_step(struct file_loan *l)
{
    const int fd = l->file->fd;
    const uint64_t at = l->begin + l->copied;
    const struct iovec iov = {
        l->copy + l->copied, l->end - at < COPY_STEP ? (size_t)(l->end - at) : COPY_STEP};
    ssize_t n;

    if (!disk_pages_present(fd, at, iov.iov_len)) {
        disk_loans_note_eviction(fd);
        atomic_fetch_add(&disk_loan_refills, 1);
        posix_fadvise(fd, (off_t)at, (off_t)iov.iov_len, POSIX_FADV_WILLNEED);
    }
    n = preadv2(fd, &iov, 1, (off_t)at, RWF_NOWAIT);
    if (n < 0 && errno == EAGAIN && ++l->loan.tries < COPY_TRIES)
        return true;
    if (n <= 0)
        n = pread(fd, iov.iov_base, iov.iov_len, (off_t)at);
    if (n <= 0)
        return n < 0 && errno == EINTR;
    l->copied += (size_t)n;
    return true;
}

enum loan_source { LOAN_FAILED = 1, LOAN_NOT_READY, LOAN_IN_FILE, LOAN_IN_MEMORY };

/* Where the next `len` bytes can be taken from; starts or continues the copy. */
static enum loan_source loan_prepare(struct file_loan *l, size_t len)
{
    const size_t size = (size_t)(l->end - l->begin);

    CHECK(l->loan.position >= l->begin && l->loan.position + len <= l->end);
    if (l->file == NULL)
        return l->is_revoked ? LOAN_FAILED : LOAN_IN_MEMORY;
    if (l->copy == NULL) {
        if (disk_clock_us() - l->lent_us < LOAN_TRUSTED_US &&
            disk_pages_present(l->file->fd, l->loan.position, len) &&
            !atomic_load(&l->was_evicted))
            return LOAN_IN_FILE;
        l->copy = must_alloc(size);
    }
    if (!loan_copy_step(l))
        return LOAN_FAILED;
    if (l->copied < size)
        return LOAN_NOT_READY;
    loan_leave_file(l);
    if (!loan_copy_is_intact(l)) {
        /* The next reader must not be lent the same pages unchecked. */
        atomic_fetch_add(&disk_loan_refills, 1);
        l->is_revoked = true;
    }
    return l->is_revoked ? LOAN_FAILED : LOAN_IN_MEMORY;
}

/* ---- sending -------------------------------------------------------------------------
 */

/* To the socket, or to memory if `to` is not NULL. */
static ssize_t loan_transfer(struct disk_loan *loan, int socket, void *to, size_t len)
{
    struct file_loan *l = container_of(loan, struct file_loan, loan);
    off_t at = (off_t)loan->position;
    ssize_t n = 0;

    switch (loan_prepare(l, len)) {
    case LOAN_FAILED: return -1;
    case LOAN_NOT_READY: return 0;
    case LOAN_IN_MEMORY:
        if (to != NULL) {
            memcpy(to, l->copy + (loan->position - l->begin), len);
            return (ssize_t)len;
        }
        n = send(socket, l->copy + (loan->position - l->begin), len,
                 MSG_NOSIGNAL | MSG_DONTWAIT);
        break;
    case LOAN_IN_FILE:
        pthread_mutex_lock(&l->sending);
        if (!l->is_revoked)
            n = to != NULL ? pread(loan->fd, to, len, at)
                           : sendfile(socket, loan->fd, &at, len);
        pthread_mutex_unlock(&l->sending);
        break;
    }
    if (n < 0 && (errno == EAGAIN || errno == ENOBUFS || errno == EINTR))
        return 0;
    return n > 0 ? n : -1;
}

ssize_t disk_loan_send(struct disk_loan *loan, int socket, size_t len)
{
    return loan_transfer(loan, socket, NULL, len);
}

ssize_t disk_loan_read(struct disk_loan *loan, void *to, size_t len)
{
    return loan_transfer(loan, -1, to, len);
}

/* ---- truncation ----------------------------------------------------------------------
 */

static void loans_revoke(const struct stat *st, uint64_t length)
{
    const struct lent_file *f;
    struct file_loan *l;

    pthread_mutex_lock(&table_lock);
    f = lent_file_find(st);
    for (l = f != NULL ? LIST_FIRST(&f->loans) : NULL; l != NULL;
         l = LIST_NEXT(l, link)) {
        pthread_mutex_lock(&l->sending);
        l->is_revoked |= l->end > length;
        pthread_mutex_unlock(&l->sending);
    }
    pthread_mutex_unlock(&table_lock);
}

/* ftruncate zeroes the rest of the cached page (or large folio) in which the file then
 * ends, and a socket may still reference that page after its loan is over. A direct write
 * removes the page from the cache unchanged, so the block is written once more as it is.
 * A block that cannot be read or has no room must not prevent the truncation. */
static int loans_detach_last_page(int fd, uint64_t length)
{
    const off_t at = (off_t)(length - length % DISK_ALIGN);
    const int flags = fcntl(fd, F_GETFL);
    _Alignas(DISK_ALIGN) uint8_t block[DISK_ALIGN] = {0};
    ssize_t n;

    if (length == 0 || flags < 0 || !(flags & O_DIRECT) ||
        !disk_pages_present(fd, length, 1))
        return 0;
    n = pread(fd, block, sizeof block, at);
    if (n <= (ssize_t)(length % DISK_ALIGN))
        return 0;
    n = pwrite(fd, block, sizeof block, at);
    return n >= 0 || disk_status_of(errno) == STATUS_NO_SPACE ? 0 : errno;
}

int disk_loans_truncate(int fd, uint64_t length)
{
    struct stat st;
    int error = 0;

    if (fstat(fd, &st) != 0)
        return errno;
    loans_revoke(&st, length);
    if (length < (uint64_t)st.st_size)
        error = loans_detach_last_page(fd, length);
    return error == 0 && ftruncate(fd, (off_t)length) != 0 ? errno : error;
}
