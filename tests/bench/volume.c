/* SPDX-License-Identifier: Apache-2.0
 *
 * volume MOUNTPOINT FILE LATENCY_US OPERATIONS BYTES_PER_SECOND REFILL_US
 *
 * Shows FILE at MOUNTPOINT, which is a file too, with the limits of a cloud volume
 * (tests/support/volume_limits.h). A loop device on it gives a broker its disk. Nothing
 * is made durable. It ends when it is unmounted. */
#define FUSE_USE_VERSION 34

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/support/volume_limits.h"
#include "tools/leat/bench/probe.h"

#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/queue.h>
#include <unistd.h>

enum { REQUEST_BYTES = 1024 * 1024 };

struct reply {
    STAILQ_ENTRY(reply) link;
    fuse_req_t request;
    uint64_t due_us;
    bool is_read;
    size_t bytes;
    off_t offset;
};

static struct {
    int file;
    struct volume_limits limits;
    STAILQ_HEAD(, reply) replies; /* by their due time */
} volume;

static void volume_reply_later(struct reply r)
{
    struct reply *queued = must_alloc(sizeof *queued);

    r.due_us = volume_due_us(&volume.limits, 1, r.bytes, now_us());
    *queued = r;
    STAILQ_INSERT_TAIL(&volume.replies, queued, link);
}

static void volume_reply(const struct reply *r)
{
    static char data[REQUEST_BYTES];
    ssize_t got;

    if (!r->is_read)
        fuse_reply_write(r->request, r->bytes);
    else if (r->bytes > sizeof data ||
             (got = pread(volume.file, data, r->bytes, r->offset)) < 0)
        fuse_reply_err(r->request, EIO);
    else
        fuse_reply_buf(r->request, data, (size_t)got);
}

static void volume_init(void *ctx, struct fuse_conn_info *connection)
{
    connection->max_write = REQUEST_BYTES;
    connection->max_background = connection->congestion_threshold = 1024;
}

static void volume_getattr(fuse_req_t request, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct stat status;

    CHECK(fstat(volume.file, &status) == 0);
    status.st_ino = node;
    fuse_reply_attr(request, &status, 3600);
}

/* Discards free the memory of deleted files, and count against no limit. Freeing
 * gigabytes at once would stall the volume, so one chunk is freed every FREE_US. */
enum {
    CHUNK = 512 * 1024,
    CHUNKS = 32 * 1024,
    FREE_US = 4000,
    PUNCH = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
};
static bool discarded[CHUNKS];

static void volume_free_discarded(off_t offset, size_t bytes)
{
    for (off_t n = offset / CHUNK; n < CHUNKS && n * CHUNK < offset + (off_t)bytes; n++) {
        if (discarded[n])
            CHECK(fallocate(volume.file, PUNCH, n * CHUNK, CHUNK) == 0);
        discarded[n] = false;
    }
}

static void volume_read(fuse_req_t request, fuse_ino_t node, size_t bytes, off_t offset,
                        struct fuse_file_info *fi)
{
    volume_free_discarded(offset, bytes);
    volume_reply_later((struct reply){
        .request = request, .is_read = true, .bytes = bytes, .offset = offset});
}

static void volume_write(fuse_req_t request, fuse_ino_t node, const char *data,
                         size_t bytes, off_t offset, struct fuse_file_info *fi)
{
    volume_free_discarded(offset, bytes);
    if (pwrite(volume.file, data, bytes, offset) == (ssize_t)bytes)
        volume_reply_later((struct reply){.request = request, .bytes = bytes});
    else
        fuse_reply_err(request, EIO);
}

static void volume_discard(fuse_req_t request, fuse_ino_t node, int mode, off_t offset,
                           off_t bytes, struct fuse_file_info *fi)
{
    if (mode != PUNCH) {
        fuse_reply_err(request, EOPNOTSUPP);
        return;
    }
    for (const off_t end = offset + bytes; offset < end; offset += bytes) {
        bytes =
            CHUNK - offset % CHUNK < end - offset ? CHUNK - offset % CHUNK : end - offset;
        if (bytes == CHUNK && offset / CHUNK < CHUNKS)
            discarded[offset / CHUNK] = true;
        else
            CHECK(fallocate(volume.file, PUNCH, offset, bytes) == 0);
    }
    fuse_reply_err(request, 0);
}

/* Returns the microseconds until it should be called again. */
static uint64_t volume_free_next(uint64_t now)
{
    static uint64_t due_us;
    const bool *first = memchr(discarded, true, sizeof discarded);

    if (first == NULL)
        return 1000000;
    if (now >= due_us) {
        volume_free_discarded((first - discarded) * CHUNK, CHUNK);
        due_us = now + FREE_US;
    }
    return due_us - now;
}

static void volume_serve(struct fuse_session *session)
{
    struct pollfd kernel = {.fd = fuse_session_fd(session), .events = POLLIN};
    struct fuse_buf buffer = {0};

    while (!fuse_session_exited(session)) {
        struct reply *first = STAILQ_FIRST(&volume.replies);
        const uint64_t idle_us = volume_free_next(now_us());
        const uint64_t now = now_us(), wait = first == NULL         ? idle_us
                                              : first->due_us > now ? first->due_us - now
                                                                    : 0;
        const struct timespec timeout = {(time_t)(wait / 1000000),
                                         (long)(wait % 1000000) * 1000};

        if (wait == 0) {
            STAILQ_REMOVE_HEAD(&volume.replies, link);
            volume_reply(first);
            free(first);
        } else if (ppoll(&kernel, 1, &timeout, NULL) > 0 &&
                   fuse_session_receive_buf(session, &buffer) > 0) {
            fuse_session_process_buf(session, &buffer);
        }
    }
    free(buffer.mem);
}

int main(int argc, char **argv)
{
    static const struct fuse_lowlevel_ops verbs = {.init = volume_init,
                                                   .getattr = volume_getattr,
                                                   .read = volume_read,
                                                   .write = volume_write,
                                                   .fallocate = volume_discard};
    struct fuse_args arguments = FUSE_ARGS_INIT(1, argv);
    struct fuse_session *session;

    if (argc != 7 || (volume.file = open(argv[2], O_RDWR | O_CLOEXEC)) < 0) {
        (void)fputs("usage: volume MOUNTPOINT FILE LATENCY_US OPERATIONS "
                    "BYTES_PER_SECOND REFILL_US\n",
                    stderr);
        return 2;
    }
    volume.limits = (struct volume_limits){.latency_us = strtod(argv[3], NULL),
                                           .operations = strtod(argv[4], NULL),
                                           .bytes = strtod(argv[5], NULL),
                                           .refill_us = strtod(argv[6], NULL)};
    STAILQ_INIT(&volume.replies);
    prctl(PR_SET_TIMERSLACK, 1);
    /* Its writes must not wait for those that it serves. */
    prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);
    session = fuse_session_new(&arguments, &verbs, sizeof verbs, NULL);
    if (session == NULL || fuse_session_mount(session, argv[1]) != 0)
        return 1;
    puts("mounted");
    (void)fflush(stdout);
    volume_serve(session);
    fuse_session_destroy(session);
    return 0;
}
