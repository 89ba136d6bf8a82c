/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/machine/snapshot.h"

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    MAGIC = 0x4c736e32, /* "Lsn2" */
    HEADER = 20,        /* magic, checksum of all that follows, offset, epoch */
    CHECKED_FROM = 8,
    DIGITS = 20,
};

THRESHOLD(READ_BACK_BYTES, 256 * 1024, DISK_ALIGN);

static const char suffix[] = ".snapshot";
static const char tmp_suffix[] = ".snapshot.tmp";

void snapshot_begin(struct writer *w, int64_t offset, int32_t epoch)
{
    write_u32(w, MAGIC);
    write_u32(w, 0);
    write_i64(w, offset);
    write_u32(w, (uint32_t)epoch);
}

void snapshot_add(struct writer *w, struct bytes record)
{
    write_u32(w, (uint32_t)record.len);
    write_bytes(w, record.data, record.len);
}

void snapshot_finish(struct writer *w)
{
    if (!w->failed)
        store_u32(w->data + 4, crc32c(0, w->data + 8, w->len - 8));
}

void snapshot_path(char out[static SNAPSHOT_PATH], const char *name, int64_t offset)
{
    snprintf(out, SNAPSHOT_PATH, SNAPSHOT_DIR "/%s-%020" PRId64 "%s", name, offset,
             suffix);
}

/* "<name>-<offset>.snapshot[.tmp]" taken apart. */
static bool parse_name(const char *file, const char *name, struct snapshot_file *out)
{
    size_t len = strlen(name);
    int64_t v = 0;

    if (strncmp(file, name, len) != 0 || file[len] != '-')
        return false;
    file += len + 1;
    for (int i = 0; i < DIGITS; i++) {
        if (file[i] < '0' || file[i] > '9' || v > (INT64_MAX - (file[i] - '0')) / 10)
            return false;
        v = v * 10 + (file[i] - '0');
    }
    *out = (struct snapshot_file){v, strcmp(file + DIGITS, tmp_suffix) == 0};
    return out->is_temporary || strcmp(file + DIGITS, suffix) == 0;
}

static int snapshot_compare_files(const void *left, const void *right)
{
    const struct snapshot_file *a = left, *b = right;

    if (a->offset != b->offset)
        return a->offset < b->offset ? -1 : 1;
    return a->is_temporary - b->is_temporary;
}

/* The files of `name` in a listing, oldest first. The listing is freed. */
static struct snapshot_file *snapshot_parse_listing(char *names, const char *name,
                                                    size_t *count)
{
    struct snapshot_file file, *files = NULL;

    *count = 0;
    for (const char *at = names; *at != '\0'; at += strlen(at) + 1) {
        if (!parse_name(at, name, &file))
            continue;
        files = must_realloc(files, (*count + 1) * sizeof *files);
        files[(*count)++] = file;
    }
    free(names);
    if (files != NULL)
        qsort(files, *count, sizeof *files, snapshot_compare_files);
    return files;
}

/* ---- loading ------------------------------------------------------------------------
 */

/* The directory's own name must be durable before the first snapshot in it counts. */
static enum status make_dir(struct disk *d)
{
    struct disk_op make = {.kind = DISK_MAKE_DIR, .path = SNAPSHOT_DIR};
    enum status st = disk_call(d, &make);

    return st != STATUS_OK && st != STATUS_EXISTS ? st : disk_sync_dir(d, ".");
}

bool snapshot_take_checksum(struct bytes *data, uint32_t *checksum)
{
    if (data->len < HEADER || load_u32(data->data) != MAGIC)
        return false;
    *checksum = load_u32(data->data + 4);
    *data = (struct bytes){data->data + CHECKED_FROM, data->len - CHECKED_FROM};
    return true;
}

enum status snapshot_check(struct bytes data, struct snapshot_head *head)
{
    struct bytes checked = data;
    struct reader r;
    uint32_t checksum;

    if (!snapshot_take_checksum(&checked, &checksum) ||
        checksum != crc32c(0, checked.data, checked.len))
        return STATUS_CORRUPT;
    r = reader_of(checked.data, checked.len);
    head->offset = read_i64(&r);
    head->epoch = (int32_t)read_u32(&r);
    head->size = data.len;
    return head->offset > 0 ? STATUS_OK : STATUS_CORRUPT;
}

enum status snapshot_each(struct bytes data,
                          enum status (*apply)(void *, int64_t, struct bytes), void *ctx)
{
    struct reader r = reader_of(data.data + HEADER, data.len - HEADER);
    enum status st = STATUS_OK;

    while (st == STATUS_OK && reader_left(&r) > 0) {
        uint32_t len = read_u32(&r);
        struct bytes record = read_bytes(&r, len);

        if (r.failed)
            return STATUS_CORRUPT;
        st = apply(ctx, -1, record);
    }
    return st;
}

static enum status load_one(struct disk *d, const char *name, int64_t offset,
                            enum status (*apply)(void *, int64_t, struct bytes),
                            void *ctx, struct snapshot_head *head, bool *whole)
{
    char path[SNAPSHOT_PATH];
    uint8_t *data;
    size_t len;
    enum status st;

    snapshot_path(path, name, offset);
    st = disk_read_all(d, path, SIZE_MAX, &data, &len);
    if (st)
        return st;
    *whole = !snapshot_check((struct bytes){data, len}, head) && head->offset == offset;
    if (*whole)
        st = snapshot_each((struct bytes){data, len}, apply, ctx);
    free(data);
    return st;
}

enum status snapshot_load(struct disk *d, const char *name,
                          enum status (*apply)(void *ctx, int64_t offset,
                                               struct bytes record),
                          void *ctx, struct snapshot_found *found)
{
    struct disk_op list = {.kind = DISK_LIST, .path = SNAPSHOT_DIR};
    struct snapshot_file *files;
    bool whole = false;
    enum status st = make_dir(d);

    *found = (struct snapshot_found){.head.epoch = -1};
    if (!st)
        st = disk_call(d, &list);
    if (st)
        return st;
    files = snapshot_parse_listing(list.names, name, &found->files);
    for (size_t i = found->files; !st && !whole && i-- > 0;) {
        if (files[i].is_temporary)
            continue;
        st = load_one(d, name, files[i].offset, apply, ctx, &found->head, &whole);
        found->damaged += !st && !whole;
    }
    free(files);
    return !st && !whole && found->damaged > 0 ? STATUS_CORRUPT : st;
}

/* ---- writing ------------------------------------------------------------------------
 */

static void snapshot_on_write_step(struct disk_op *op);

static void snapshot_submit(struct snapshot_write *w, enum snapshot_step step,
                            struct disk_op op)
{
    w->step = step;
    w->op = op;
    w->op.file = w->file;
    w->op.done = snapshot_on_write_step;
    if (op.kind == DISK_CLOSE)
        w->file = DISK_NO_FILE;
    disk_submit(w->disk, &w->op);
}

static void snapshot_submit_open(struct snapshot_write *w, enum snapshot_step step,
                                 const char *path, unsigned flags)
{
    snapshot_submit(w, step,
                    (struct disk_op){.kind = DISK_OPEN, .path = path, .flags = flags});
}

static void snapshot_end_write(struct snapshot_write *w, enum status status)
{
    if (w->file != DISK_NO_FILE) {
        w->status = status;
        snapshot_submit(w, SNAPSHOT_ABORT, (struct disk_op){.kind = DISK_CLOSE});
        return;
    }
    free(w->piece);
    w->piece = NULL;
    w->step = SNAPSHOT_IDLE;
    w->done(w, status);
}

static void snapshot_read_piece(struct snapshot_write *w)
{
    w->iov = (struct iovec){w->piece, READ_BACK_BYTES};
    snapshot_submit(
        w, SNAPSHOT_READ_BACK,
        (struct disk_op){
            .kind = DISK_READ, .offset = w->compared, .iov = &w->iov, .iov_count = 1});
}

/* Hands over the records that end within the compared bytes. */
static enum status snapshot_verify_records(struct snapshot_write *w)
{
    enum status st = STATUS_OK;

    while (!st && reader_left(&w->records) > 0) {
        struct reader r = w->records;
        const uint32_t len = read_u32(&r);
        const struct bytes record = read_bytes(&r, len);

        if (r.failed)
            return STATUS_CORRUPT;
        if (r.at > w->content.data + w->compared)
            break;
        w->records = r;
        st = w->verify(w, &record);
    }
    return st;
}

/* AGAIN if the file has more pieces. */
static enum status snapshot_verify_piece(struct snapshot_write *w, size_t bytes)
{
    const size_t left = w->content.len - w->compared;
    const size_t unchecked = w->compared == 0 ? CHECKED_FROM : 0;
    enum status st;

    if (bytes != (left < READ_BACK_BYTES ? left : READ_BACK_BYTES) ||
        memcmp(w->piece, w->content.data + w->compared, bytes) != 0)
        return STATUS_CORRUPT;
    w->checksum = crc32c(w->checksum, w->piece + unchecked, bytes - unchecked);
    w->compared += bytes;
    st = snapshot_verify_records(w);
    if (st)
        return st;
    if (w->compared < w->content.len)
        return STATUS_AGAIN;
    return w->checksum == load_u32(w->content.data + 4) ? w->verify(w, NULL)
                                                        : STATUS_CORRUPT;
}

static void snapshot_on_piece(struct snapshot_write *w)
{
    const enum status st = snapshot_verify_piece(w, w->op.bytes);

    if (st == STATUS_AGAIN)
        snapshot_read_piece(w);
    else if (st)
        snapshot_end_write(w, st);
    else
        snapshot_submit(w, SNAPSHOT_CLOSE_VERIFIED, (struct disk_op){.kind = DISK_CLOSE});
}

static void snapshot_rename(struct snapshot_write *w)
{
    CHECK(w->step == SNAPSHOT_CLOSE_VERIFIED);
    CHECK(w->compared == w->content.len && reader_left(&w->records) == 0);
    snapshot_submit(
        w, SNAPSHOT_RENAME,
        (struct disk_op){.kind = DISK_RENAME, .path = w->tmp, .path2 = w->path});
}

/* `w->step` has completed. The file is synced, not written durably: an earlier attempt
 * may have left a longer one, and the new length must reach the disk too. */
static void snapshot_on_write_step(struct disk_op *op)
{
    struct snapshot_write *w = container_of(op, struct snapshot_write, op);

    CHECK(w->step != SNAPSHOT_IDLE);
    if (op->status && w->step != SNAPSHOT_ABORT) {
        snapshot_end_write(w, op->status);
        return;
    }
    if (op->kind == DISK_OPEN)
        w->file = op->file;
    switch (w->step) {
    case SNAPSHOT_CREATE:
        snapshot_submit(
            w, SNAPSHOT_RESIZE,
            (struct disk_op){.kind = DISK_TRUNCATE, .offset = w->content.len});
        break;
    case SNAPSHOT_RESIZE:
        w->iov = (struct iovec){(void *)(uintptr_t)w->content.data, w->content.len};
        snapshot_submit(
            w, SNAPSHOT_WRITE,
            (struct disk_op){.kind = DISK_WRITE, .iov = &w->iov, .iov_count = 1});
        break;
    case SNAPSHOT_WRITE:
        snapshot_submit(w, SNAPSHOT_SYNC, (struct disk_op){.kind = DISK_SYNC});
        break;
    case SNAPSHOT_SYNC:
        snapshot_submit(w, SNAPSHOT_CLOSE, (struct disk_op){.kind = DISK_CLOSE});
        break;
    case SNAPSHOT_CLOSE:
        snapshot_submit_open(w, SNAPSHOT_REOPEN, w->tmp, DISK_READ_ONLY | DISK_DIRECT);
        break;
    case SNAPSHOT_REOPEN: snapshot_read_piece(w); break;
    case SNAPSHOT_READ_BACK: snapshot_on_piece(w); break;
    case SNAPSHOT_CLOSE_VERIFIED: snapshot_rename(w); break;
    case SNAPSHOT_RENAME:
        snapshot_submit_open(w, SNAPSHOT_OPEN_DIR, SNAPSHOT_DIR, DISK_DIRECTORY);
        break;
    case SNAPSHOT_OPEN_DIR:
        snapshot_submit(w, SNAPSHOT_SYNC_DIR, (struct disk_op){.kind = DISK_SYNC});
        break;
    case SNAPSHOT_SYNC_DIR:
        snapshot_submit(w, SNAPSHOT_CLOSE_DIR, (struct disk_op){.kind = DISK_CLOSE});
        break;
    case SNAPSHOT_IDLE:
    case SNAPSHOT_CLOSE_DIR:
    case SNAPSHOT_ABORT: snapshot_end_write(w, w->status); break;
    }
}

void snapshot_write(struct snapshot_write *w, struct disk *d, const char *name,
                    struct bytes content)
{
    CHECK(w->step == SNAPSHOT_IDLE);
    CHECK(content.len >= HEADER && load_u32(content.data) == MAGIC);
    *w = (struct snapshot_write){
        .verify = w->verify,
        .done = w->done,
        .disk = d,
        .content = content,
        .records = reader_of(content.data + HEADER, content.len - HEADER),
        .piece = aligned_alloc(DISK_ALIGN, READ_BACK_BYTES),
        .file = DISK_NO_FILE,
    };
    CHECK(w->piece != NULL); /* as must_alloc */
    snapshot_path(w->path, name, (int64_t)load_u64(content.data + CHECKED_FROM));
    snprintf(w->tmp, sizeof w->tmp, "%s.tmp", w->path);
    snapshot_submit_open(w, SNAPSHOT_CREATE, w->tmp, DISK_CREATE);
}

/* ---- removing -----------------------------------------------------------------------
 */

static void snapshot_sweep_submit(struct snapshot_sweep *s, struct disk_op op)
{
    s->op = op;
    disk_submit(s->disk, &s->op);
}

static void snapshot_sweep_end(struct snapshot_sweep *s, enum status status)
{
    free(s->files);
    s->files = NULL;
    s->done(s, status);
}

static void snapshot_sweep_on_closed(struct disk_op *op)
{
    struct snapshot_sweep *s = container_of(op, struct snapshot_sweep, op);

    snapshot_sweep_end(s, s->status);
}

static void snapshot_sweep_on_synced(struct disk_op *op)
{
    struct snapshot_sweep *s = container_of(op, struct snapshot_sweep, op);

    s->status = op->status;
    snapshot_sweep_submit(s, (struct disk_op){.kind = DISK_CLOSE,
                                              .file = s->dir,
                                              .done = snapshot_sweep_on_closed});
}

static void snapshot_sweep_on_opened(struct disk_op *op)
{
    struct snapshot_sweep *s = container_of(op, struct snapshot_sweep, op);

    if (op->status) {
        snapshot_sweep_end(s, op->status);
        return;
    }
    s->dir = op->file;
    snapshot_sweep_submit(s, (struct disk_op){.kind = DISK_SYNC,
                                              .file = s->dir,
                                              .done = snapshot_sweep_on_synced});
}

static void snapshot_sweep_next(struct snapshot_sweep *s);

static void snapshot_sweep_on_removed(struct disk_op *op)
{
    struct snapshot_sweep *s = container_of(op, struct snapshot_sweep, op);

    if (op->status && op->status != STATUS_NOT_FOUND) {
        snapshot_sweep_end(s, op->status);
        return;
    }
    if (!op->status)
        s->removed(s, &s->files[s->next], s->path);
    s->next++;
    snapshot_sweep_next(s);
}

void snapshot_sweep_resume(struct snapshot_sweep *s)
{
    CHECK(s->next < s->count);
    CHECK(s->files[s->next].is_temporary || s->files[s->next].offset < s->before);
    snapshot_sweep_submit(s, (struct disk_op){.kind = DISK_REMOVE,
                                              .path = s->path,
                                              .done = snapshot_sweep_on_removed});
}

/* The directory is synced even if nothing was left to remove: an earlier sweep may have
 * failed at that step. */
static void snapshot_sweep_next(struct snapshot_sweep *s)
{
    const struct snapshot_file *file;

    while (s->next < s->count && !s->files[s->next].is_temporary &&
           s->files[s->next].offset >= s->before)
        s->next++;
    if (s->next == s->count) {
        snapshot_sweep_submit(s, (struct disk_op){.kind = DISK_OPEN,
                                                  .flags = DISK_DIRECTORY,
                                                  .path = SNAPSHOT_DIR,
                                                  .done = snapshot_sweep_on_opened});
        return;
    }
    file = &s->files[s->next];
    snprintf(s->path, sizeof s->path, SNAPSHOT_DIR "/%s-%020" PRId64 "%s", s->name,
             file->offset, file->is_temporary ? tmp_suffix : suffix);
    if (s->offer != NULL && !file->is_temporary)
        s->offer(s, s->path);
    else
        snapshot_sweep_resume(s);
}

static void snapshot_sweep_on_listed(struct disk_op *op)
{
    struct snapshot_sweep *s = container_of(op, struct snapshot_sweep, op);

    if (op->status) {
        snapshot_sweep_end(s, op->status);
        return;
    }
    s->files = snapshot_parse_listing(op->names, s->name, &s->count);
    s->next = 0;
    snapshot_sweep_next(s);
}

void snapshot_sweep(struct snapshot_sweep *s, struct disk *d)
{
    CHECK(s->files == NULL);
    s->disk = d;
    snapshot_sweep_submit(s, (struct disk_op){.kind = DISK_LIST,
                                              .path = SNAPSHOT_DIR,
                                              .done = snapshot_sweep_on_listed});
}
