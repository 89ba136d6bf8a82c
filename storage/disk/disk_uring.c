/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/disk/disk_uring.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/disk/disk_files.h"
#include "storage/disk/disk_loan.h"

#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

enum { ENTRIES = 256, COMPLETIONS = 2048, RING_FAILED = INT_MIN };

struct uring_disk {
    struct disk disk;
    struct io_uring ring;
    int root;
    unsigned under_way;
    bool knows[DISK_SPACE + 1]; /* kinds of operations that this ring carries out */
    TAILQ_HEAD(, disk_op) held; /* waits for a free place in the ring */
};

static struct uring_disk *from(struct disk *d)
{
    return container_of(d, struct uring_disk, disk);
}

/* What the ring does without leaving this thread, or what would block it too long. */
static bool is_for_ring(enum disk_kind kind)
{
    switch (kind) {
    case DISK_READ:
    case DISK_WRITE:
    case DISK_SYNC:
    case DISK_ALLOCATE:
    case DISK_REMOVE: return true;
    case DISK_OPEN:
    case DISK_CLOSE:
    case DISK_TRUNCATE:
    case DISK_STAT:
    case DISK_MAKE_DIR:
    case DISK_RENAME:
    case DISK_LINK:
    case DISK_LIST:
    case DISK_SPACE: return false;
    }
    return false;
}

static bool goes_through_ring(const struct uring_disk *u, const struct disk_op *op)
{
    return u->knows[op->kind];
}

/* The caller's offset and vector are never changed. After a short transfer, which is
 * rare, the remainder is submitted one element at a time. */
static void prepare_transfer(struct disk_op *op, struct io_uring_sqe *sqe)
{
    const uint64_t at = op->offset + op->bytes;
    const struct iovec *iov = op->iov;
    unsigned count = op->iov_count;

    if (op->bytes > 0) {
        struct iovec rest[DISK_IOV_MAX];

        count = disk_rest(op, op->bytes, rest);
        CHECK(count > 0);
        op->rest = rest[0];
        iov = &op->rest;
        count = 1;
    }
    if (op->kind == DISK_READ) {
        io_uring_prep_readv(sqe, op->file, iov, count, at);
    } else {
        io_uring_prep_writev(sqe, op->file, iov, count, at);
        sqe->rw_flags = op->sync ? RWF_DSYNC : 0;
    }
}

static void prepare(struct uring_disk *u, struct disk_op *op, struct io_uring_sqe *sqe)
{
    if (!goes_through_ring(u, op)) {
        /* Done here and now; its completion takes the same way as all others. */
        disk_carry_out(u->root, op);
        io_uring_prep_nop(sqe);
    } else if (op->kind == DISK_SYNC) {
        io_uring_prep_fsync(sqe, op->file, 0);
    } else if (op->kind == DISK_ALLOCATE) {
        /* These parameters are signed or unsigned, depending on the liburing release. */
        io_uring_prep_fallocate(sqe, op->file, 0, 0, 0);
        sqe->off = op->offset;
        sqe->addr = op->length;
    } else if (op->kind == DISK_REMOVE) {
        io_uring_prep_unlinkat(sqe, u->root, op->path, op->progress ? AT_REMOVEDIR : 0);
    } else {
        prepare_transfer(op, sqe);
    }
    io_uring_sqe_set_data(sqe, op);
}

static bool start(struct uring_disk *u, struct disk_op *op)
{
    struct io_uring_sqe *sqe;

    if (u->under_way == COMPLETIONS)
        return false;
    sqe = io_uring_get_sqe(&u->ring);
    if (sqe == NULL) {
        io_uring_submit(&u->ring);
        sqe = io_uring_get_sqe(&u->ring);
    }
    if (sqe == NULL)
        return false;
    u->under_way++;
    prepare(u, op, sqe);
    return true;
}

static void uring_start_or_hold(struct uring_disk *u, struct disk_op *op)
{
    if (!TAILQ_EMPTY(&u->held) || !start(u, op))
        TAILQ_INSERT_TAIL(&u->held, op, link);
}

static void uring_submit(struct disk *d, struct disk_op *op)
{
    op->progress = 0;
    op->bytes = 0;
    op->error = 0;
    uring_start_or_hold(from(d), op);
}

static size_t wanted_bytes(const struct disk_op *op)
{
    size_t sum = 0;

    for (unsigned i = 0; i < op->iov_count; i++)
        sum += op->iov[i].iov_len;
    return sum;
}

/* Judge a completion; true if the operation must go on. */
static bool goes_on(const struct uring_disk *u, struct disk_op *op, int result)
{
    if (!goes_through_ring(u, op))
        return false;
    if (result == -EINTR || result == -EAGAIN)
        return true;
    if (result == -ECANCELED) { /* the kernel could not start a worker thread */
        disk_carry_out(u->root, op);
        return false;
    }
    if (op->kind == DISK_REMOVE && (result == -EISDIR || result == -EPERM) &&
        op->progress == 0) {
        op->progress = 1;
        return true;
    }
    if (result < 0) {
        op->error = -result;
    } else if (op->kind == DISK_READ || op->kind == DISK_WRITE) {
        op->bytes += (size_t)result;
        if (op->bytes < wanted_bytes(op)) {
            if (result > 0 && (op->kind == DISK_WRITE || !disk_read_is_at_end(op)))
                return true;
            if (op->kind == DISK_WRITE)
                op->error = EIO;
        }
    }
    disk_set_status(op);
    return false;
}

static void start_held(struct uring_disk *u)
{
    struct disk_op *op;

    while ((op = TAILQ_FIRST(&u->held)) != NULL && start(u, op))
        TAILQ_REMOVE(&u->held, op, link);
}

/* Run what has completed; operations that these start are left to the next round. */
static size_t reap(struct uring_disk *u)
{
    struct io_uring_cqe *cqe;
    size_t ran = 0;

    while (io_uring_peek_cqe(&u->ring, &cqe) == 0) {
        struct disk_op *op = io_uring_cqe_get_data(cqe);
        int result = cqe->res;

        io_uring_cqe_seen(&u->ring, cqe);
        u->under_way--;
        if (goes_on(u, op, result)) {
            uring_start_or_hold(u, op);
            continue;
        }
        disk_note_trouble(&u->disk, op);
        op->done(op);
        ran++;
    }
    return ran;
}

static size_t uring_poll(struct disk *d, bool wait)
{
    struct uring_disk *u = from(d);
    size_t ran;

    do {
        int submitted;

        start_held(u);
        CHECK(!wait || u->under_way > 0);
        submitted =
            wait && !io_uring_cq_ready(&u->ring)
                ? io_uring_submit_and_wait(&u->ring, 1)
                : (io_uring_sq_ready(&u->ring) > 0 ? io_uring_submit(&u->ring) : 0);
        CHECK(submitted >= 0 || submitted == -EINTR || submitted == -EAGAIN ||
              submitted == -EBUSY);
        ran = reap(u);
    } while (wait && ran == 0);
    /* What the completions started or made room for must not wait for the next turn. */
    start_held(u);
    if (io_uring_sq_ready(&u->ring) > 0)
        io_uring_submit(&u->ring);
    return ran;
}

static void uring_close(struct disk *d)
{
    struct uring_disk *u = from(d);

    CHECK(u->under_way == 0 && TAILQ_EMPTY(&u->held));
    /* The kernel frees the ring later; its files would keep the mount busy. */
    (void)io_uring_unregister_files(&u->ring);
    /* liburing would close it past ThreadSanitizer, which then takes the next file with
     * this number for the ring. */
    close(u->ring.ring_fd);
    u->ring.ring_fd = -1;
    io_uring_queue_exit(&u->ring);
    flock(u->root, LOCK_UN);
    close(u->root);
    free(u);
}

/* Without SINGLE_ISSUER: it would bind the ring to the thread that opens it, and a
 * shard's disk is opened before its thread starts. */
static bool ring_open(struct io_uring *ring)
{
    struct io_uring_params params = {
        .flags = IORING_SETUP_COOP_TASKRUN | IORING_SETUP_CLAMP | IORING_SETUP_CQSIZE,
        .cq_entries = COMPLETIONS,
    };

    if (io_uring_queue_init_params(ENTRIES, ring, &params) == 0)
        return true;
    /* Kernels before 5.19 do not know the first flag. */
    params = (struct io_uring_params){.flags = IORING_SETUP_CLAMP | IORING_SETUP_CQSIZE,
                                      .cq_entries = COMPLETIONS};
    return io_uring_queue_init_params(ENTRIES, ring, &params) == 0;
}

/* What becomes of an operation on a file that does not exist. After RING_FAILED the ring
 * may still hold the operation, and must not be used. */
static int try_out(struct uring_disk *u, enum disk_kind kind)
{
    struct iovec iov = {0};
    struct disk_op op = {.kind = kind, .file = -1, .path = "none", .iov = &iov};
    struct io_uring_sqe *sqe = io_uring_get_sqe(&u->ring);
    struct io_uring_cqe *cqe;
    int result;

    CHECK(sqe != NULL);
    prepare(u, &op, sqe);
    result = io_uring_submit(&u->ring) == 1 ? -EINTR : -EIO;
    while (result == -EINTR)
        result = io_uring_wait_cqe(&u->ring, &cqe);
    if (result != 0)
        return RING_FAILED;
    result = cqe->res;
    io_uring_cqe_seen(&u->ring, cqe);
    return result;
}

/* Kernels learnt these operations one after the other (removing came with 5.11), and one
 * that is not known or not allowed fails whatever it is asked. What the ring does not do
 * is done by system calls, and comes back through the ring as an empty operation, which
 * it must know. */
static bool find_out(struct uring_disk *u)
{
    const int root = u->root;
    int result = 0;

    if (try_out(u, DISK_STAT) != 0)
        return false;
    u->root = -1;
    for (enum disk_kind kind = DISK_OPEN; kind <= DISK_SPACE && result != RING_FAILED;
         kind++) {
        u->knows[kind] = is_for_ring(kind);
        if (u->knows[kind]) {
            result = try_out(u, kind);
            u->knows[kind] = result == -EBADF;
        }
    }
    u->root = root;
    return result != RING_FAILED;
}

/* Requests outlive a killed process. The kernel releases a ring's registered files only
 * after its last request, and with them their locks. */
static void uring_lock_root(struct uring_disk *u)
{
    if (flock(u->root, LOCK_SH | LOCK_NB) == 0)
        (void)io_uring_register_files(&u->ring, &u->root, 1);
}

bool disk_uring_is_in_use(const char *root)
{
    const int fd = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_locked;

    if (fd < 0)
        return false;
    is_locked = flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    close(fd);
    return is_locked;
}

enum status disk_uring_open(const char *root, struct disk **out)
{
    struct io_uring ring;

    return ring_open(&ring) ? disk_uring_open_on(&ring, root, out)
                            : STATUS_UNSUPPORTED_VERSION;
}

enum status disk_uring_open_on(struct io_uring *ring, const char *root, struct disk **out)
{
    static const struct disk_verbs verbs = {uring_submit, uring_poll, uring_close,
                                            disk_clock_us};
    struct uring_disk *u = must_zalloc(sizeof *u);
    enum status st = STATUS_UNSUPPORTED_VERSION;

    u->disk = (struct disk){.verbs = &verbs,
                            .cache = &disk_files_cache,
                            .refills = &disk_loan_refills,
                            .kind = "io_uring"};
    u->ring = *ring;
    TAILQ_INIT(&u->held);
    u->root = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (u->root < 0) {
        st = disk_status_of(errno);
        goto fail_ring;
    }
    if (!find_out(u))
        goto fail_root;
    uring_lock_root(u);
    *out = &u->disk;
    return STATUS_OK;

fail_root:
    close(u->root);
fail_ring:
    io_uring_queue_exit(&u->ring);
    free(u);
    return st;
}

int disk_uring_fd(struct disk *d)
{
    return from(d)->ring.ring_fd;
}
