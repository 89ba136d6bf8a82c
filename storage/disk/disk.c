/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/disk/disk.h"

#include "proto/base/bytes.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

enum { TRIES_MAX = 10000 };

/* ---- patience ------------------------------------------------------------------------
 */

bool disk_is_short(const struct disk *d)
{
    return d->held_count > 0;
}

/* What had no effect may be done again. A sync is not among that: what it failed to bring
 * to the disk the next one may pass over. Nor is a close: it releases the descriptor
 * even if it fails, and the number may be another file's by then. */
static bool may_try_again(const struct disk *d, const struct disk_op *op)
{
    return (op->status == STATUS_NO_FILES || op->status == STATUS_NO_MEMORY) &&
           op->kind != DISK_SYNC && op->kind != DISK_CLOSE && op->bytes == 0 &&
           !op->at_once && d->tries < TRIES_MAX;
}

static void hold(struct disk *d, struct disk_op *op)
{
    d->held = must_realloc(d->held, (d->held_count + 1) * sizeof *d->held);
    d->held[d->held_count++] = op;
}

/* The one that has waited longest. */
static void try_again(struct disk *d)
{
    struct disk_op *op = d->held[0];

    d->held_count--;
    memmove(d->held, d->held + 1, d->held_count * sizeof *d->held);
    d->verbs->submit(d, op);
}

static uint64_t clock_us(const struct disk *d, const struct disk_op *op)
{
    return op->sync && d->verbs->clock_us != NULL ? d->verbs->clock_us() : 0;
}

static void call_done(struct disk_op *op);

static void disk_defer(struct disk *d, struct disk_op *op)
{
    op->next_deferred = NULL;
    if (d->deferred == NULL)
        d->deferred = op;
    else
        d->deferred_last->next_deferred = op;
    d->deferred_last = op;
}

static size_t disk_run_deferred(struct disk *d)
{
    struct disk_op *op;
    size_t count = 0;

    for (; !d->is_calling && (op = d->deferred) != NULL; count++) {
        d->deferred = op->next_deferred;
        op->done(op);
    }
    return count;
}

bool disk_has_deferred(const struct disk *d)
{
    return d->deferred != NULL;
}

static void on_done(struct disk_op *op)
{
    struct disk *d = op->disk;

    if (may_try_again(d, op)) {
        hold(d, op);
        return;
    }
    if (op->status == STATUS_OK) {
        d->tries = 0;
        if (d->held_count > 0)
            try_again(d);
    }
    op->took_us = clock_us(d, op) - op->begun_us;
    op->done = op->then;
    if (d->is_calling && op->done != call_done)
        disk_defer(d, op);
    else
        op->done(op);
}

/* ---- the port ------------------------------------------------------------------------
 */

void disk_submit(struct disk *d, struct disk_op *op)
{
    CHECK(op->done != NULL);
    CHECK(op->iov_count <= DISK_IOV_MAX);
    op->disk = d;
    op->then = op->done;
    op->done = on_done;
    op->begun_us = clock_us(d, op);
    d->verbs->submit(d, op);
}

size_t disk_poll(struct disk *d, bool wait)
{
    size_t count = disk_run_deferred(d);

    wait &= count == 0;
    if (d->held_count > 0) {
        d->tries += wait;
        try_again(d);
    }
    count += d->verbs->poll(d, wait);
    return count + disk_run_deferred(d);
}

disk_file disk_open_cached(struct disk *d, disk_file file)
{
    return d->cache != NULL ? d->cache->open(d, file) : (disk_file)DISK_NO_FILE;
}

void disk_read_ahead(struct disk *d, disk_file file, bool on)
{
    d->cache->read_ahead(d, file, on);
}

uint64_t disk_cache_holds(struct disk *d, disk_file file, uint64_t offset,
                          uint64_t length)
{
    return d->cache->holds(d, file, offset, length);
}

struct slice disk_lend(struct disk *d, disk_file file, uint64_t offset, size_t length)
{
    return d->cache->lend(d, file, offset, length);
}

const char *disk_why(const struct disk *d, enum status status)
{
    bool is_disks = status == STATUS_IO || status == STATUS_NO_SPACE;

    return is_disks && d->trouble[0] != '\0' ? d->trouble : status_text(status);
}

void disk_close(struct disk *d)
{
    CHECK(d->held_count == 0 && d->deferred == NULL);
    free(d->held);
    d->held = NULL;
    d->verbs->close(d);
}

/* An operation that somebody waits for in place. */
struct call {
    struct disk_op op;
    bool done;
};

static void call_done(struct disk_op *op)
{
    container_of(op, struct call, op)->done = true;
}

enum status disk_call(struct disk *d, struct disk_op *op)
{
    struct call call = {.op = *op};

    call.op.done = call_done;
    call.op.at_once = true;
    CHECK(!d->is_calling);
    d->is_calling = true;
    disk_submit(d, &call.op);
    while (!call.done)
        disk_poll(d, true);
    d->is_calling = false;
    *op = call.op;
    return op->status;
}

/* Write all of `data` to a new file and sync it. */
static enum status write_file(struct disk *d, const char *path, const void *data,
                              size_t len)
{
    struct iovec iov = {(void *)data, len};
    struct disk_op open = {.kind = DISK_OPEN, .path = path, .flags = DISK_CREATE};
    struct disk_op op;
    enum status st = disk_call(d, &open);

    if (st)
        return st;
    op = (struct disk_op){.kind = DISK_TRUNCATE, .file = open.file};
    st = disk_call(d, &op);
    if (st == STATUS_OK && len > 0) {
        op = (struct disk_op){
            .kind = DISK_WRITE, .file = open.file, .iov = &iov, .iov_count = 1};
        st = disk_call(d, &op);
    }
    if (st == STATUS_OK) {
        op = (struct disk_op){.kind = DISK_SYNC, .file = open.file};
        st = disk_call(d, &op);
    }
    op = (struct disk_op){.kind = DISK_CLOSE, .file = open.file};
    if (disk_call(d, &op) != STATUS_OK && st == STATUS_OK)
        st = STATUS_IO;
    return st;
}

enum status disk_remove(struct disk *d, const char *path)
{
    struct disk_op op = {.kind = DISK_REMOVE, .path = path};
    enum status st = disk_call(d, &op);

    return st == STATUS_NOT_FOUND ? STATUS_OK : st;
}

enum status disk_sync_dir(struct disk *d, const char *dir)
{
    struct disk_op open = {.kind = DISK_OPEN, .path = dir, .flags = DISK_DIRECTORY};
    struct disk_op op;
    enum status st = disk_call(d, &open);

    if (st)
        return st;
    op = (struct disk_op){.kind = DISK_SYNC, .file = open.file};
    st = disk_call(d, &op);
    op = (struct disk_op){.kind = DISK_CLOSE, .file = open.file};
    if (disk_call(d, &op) != STATUS_OK && st == STATUS_OK)
        st = STATUS_IO;
    return st;
}

enum status disk_replace(struct disk *d, const char *dir, const char *path,
                         const void *data, size_t len)
{
    struct writer name = writer_growing();
    struct disk_op op;
    enum status st;

    write_format(&name, "%s.tmp", path);
    write_u8(&name, 0);
    CHECK(writer_status(&name) == STATUS_OK);
    st = write_file(d, (const char *)name.data, data, len);
    if (st == STATUS_OK) {
        op = (struct disk_op){
            .kind = DISK_RENAME, .path = (const char *)name.data, .path2 = path};
        st = disk_call(d, &op);
    }
    if (st == STATUS_OK)
        st = disk_sync_dir(d, dir);
    writer_release(&name);
    return st;
}

enum status disk_read_all(struct disk *d, const char *path, size_t limit, uint8_t **data,
                          size_t *len)
{
    struct disk_op stat = {.kind = DISK_STAT, .path = path};
    struct disk_op open = {.kind = DISK_OPEN, .path = path, .flags = DISK_READ_ONLY};
    struct disk_op op;
    struct iovec iov;
    enum status st = disk_call(d, &stat);

    if (st == STATUS_OK && stat.length > limit)
        st = STATUS_TOO_MANY;
    if (st == STATUS_OK)
        st = disk_call(d, &open);
    if (st)
        return st;
    iov = (struct iovec){must_alloc(stat.length), stat.length};
    op = (struct disk_op){
        .kind = DISK_READ, .file = open.file, .iov = &iov, .iov_count = 1};
    st = disk_call(d, &op);
    *len = op.bytes;
    op = (struct disk_op){.kind = DISK_CLOSE, .file = open.file};
    if (disk_call(d, &op) != STATUS_OK && st == STATUS_OK)
        st = STATUS_IO;
    if (st)
        free(iov.iov_base);
    else
        *data = iov.iov_base;
    return st;
}
