/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rewrite.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/store_inner.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(STAGING, 256 * 1024, 2 * DISK_ALIGN);

static void take_step(struct rewrite *w);
static void wind_up(struct rewrite *w);

void rewrite_begin(struct rewrite *w, struct log *log, uint32_t first, uint32_t count)
{
    CHECK(w->log == NULL);
    w->log = log_ref(log);
    w->old = must_alloc(count * sizeof(struct segment *));
    w->old_count = count;
    for (uint32_t i = 0; i < count; i++)
        w->old[i] = segment_ref(log->segments[first + i]);
    w->fresh = segment_new(&log->store->files, &log->id, w->old[0]->base);
    w->out = writer_growing();
    w->staged = w->used = 0;
    w->at = 0;
    w->commits = w->holds = false;
    w->removed = 2;
    w->status = STATUS_OK;
    w->file = w->dir = DISK_NO_FILE;
}

void rewrite_release(struct rewrite *w)
{
    if (w->log == NULL)
        return;
    for (uint32_t i = 0; i < w->old_count; i++)
        segment_unref(w->old[i]);
    free(w->old);
    if (w->fresh != NULL)
        segment_unref(w->fresh);
    writer_release(&w->out);
    free(w->staging);
    w->staging = NULL;
    log_unref(w->log);
    w->log = NULL;
}

/* ---- filling ------------------------------------------------------------------------
 */

struct writer *rewrite_out(struct rewrite *w)
{
    return &w->out;
}

void rewrite_added(struct rewrite *w, const struct batch *b)
{
    struct segment *s = w->fresh;

    index_add(&s->index, (uint64_t)w->log->config.index_interval_bytes,
              (struct index_entry){(uint32_t)(b->base_offset - s->base),
                                   (uint32_t)s->size, s->max_timestamp});
    s->size += b->size;
    s->next = batch_next_offset(b);
    if (s->max_timestamp < b->max_timestamp)
        s->max_timestamp = b->max_timestamp;
}

bool rewrite_is_full(const struct rewrite *w)
{
    return w->out.len >= STAGING;
}

/* ---- the steps ----------------------------------------------------------------------
 */

static void end(struct rewrite *w, enum status status)
{
    w->log->swapping = false;
    w->done(w, status);
}

static void submit(struct rewrite *w, struct disk_op op, disk_done *done)
{
    w->op = op;
    w->op.done = done;
    store_submit(w->log->store, &w->op);
}

/* True if it cannot go on: the disk refused, or nobody needs it any more. A full disk is
 * nothing bad, all is as it was. */
static bool is_over(struct rewrite *w, enum status status, const char *what)
{
    struct store *s = w->log->store;

    store_done(s);
    if (status != STATUS_OK && status != STATUS_NO_SPACE)
        store_fail(s, status, what);
    if (status == STATUS_OK && (s->failed || s->closing || w->log->closed))
        status = STATUS_NOT_FOUND;
    if (status != STATUS_OK)
        w->status = status;
    return status != STATUS_OK;
}

static void on_written(struct disk_op *op);

/* All gathered batches are in the file or in the staging buffer. */
static void rewrite_drained(struct rewrite *w)
{
    w->out.len = w->staged = 0;
    if (w->commits)
        take_step(w);
    else
        end(w, STATUS_OK);
}

/* Fill the staging buffer and write its whole blocks; at the end, the rest as well. */
static void write_on(struct rewrite *w)
{
    size_t take = w->out.len - w->staged, len;

    if (take > STAGING - w->used)
        take = STAGING - w->used;
    memcpy(w->staging + w->used, w->out.data + w->staged, take);
    w->staged += take;
    w->used += take;
    len = w->used & ~(size_t)(DISK_ALIGN - 1);
    if (w->commits && w->staged == w->out.len && len < w->used) {
        memset(w->staging + w->used, 0, len + DISK_ALIGN - w->used);
        len += DISK_ALIGN;
    }
    if (len == 0) {
        /* Less than a block is staged: it waits for more batches, or nothing is left. */
        CHECK(w->staged == w->out.len);
        rewrite_drained(w);
        return;
    }
    w->iov = (struct iovec){w->staging, len};
    submit(w,
           (struct disk_op){.kind = DISK_WRITE,
                            .file = w->file,
                            .offset = w->at,
                            .iov = &w->iov,
                            .iov_count = 1},
           on_written);
}

static void on_written(struct disk_op *op)
{
    struct rewrite *w = container_of(op, struct rewrite, op);
    size_t len = w->iov.iov_len;

    if (is_over(w, op->status, "write a compacted segment")) {
        wind_up(w);
        return;
    }
    w->log->store->stats.segment_bytes_written += len;
    len = len < w->used ? len : w->used;
    memmove(w->staging, w->staging + len, w->used - len);
    w->used -= len;
    w->at += len;
    if (w->staged < w->out.len) {
        write_on(w);
        return;
    }
    rewrite_drained(w);
}

static void on_opened(struct disk_op *op)
{
    struct rewrite *w = container_of(op, struct rewrite, op);

    if (op->status == STATUS_OK)
        w->file = op->file;
    if (is_over(w, op->status, "make a compacted segment"))
        wind_up(w);
    else
        write_on(w);
}

void rewrite_write(struct rewrite *w)
{
    CHECK(writer_status(&w->out) == STATUS_OK);
    if (w->file != DISK_NO_FILE) {
        write_on(w);
        return;
    }
    w->staging = aligned_alloc(DISK_ALIGN, STAGING);
    CHECK(w->staging != NULL);
    path_rewrite(w->path, &w->log->id, w->fresh->base);
    submit(w,
           (struct disk_op){
               .kind = DISK_OPEN, .path = w->path, .flags = DISK_CREATE | DISK_DIRECT},
           on_opened);
}

/* Retention may have let go of one of them. */
static bool all_are_there(const struct rewrite *w)
{
    for (uint32_t i = 0; i < w->old_count; i++)
        if (w->old[i]->dropped)
            return false;
    return true;
}

void rewrite_commit(struct rewrite *w)
{
    CHECK(w->fresh->next == w->old[w->old_count - 1]->next);
    if (!all_are_there(w)) {
        rewrite_abandon(w);
        return;
    }
    w->log->swapping = true;
    w->commits = true;
    w->step = REWRITE_SIZE;
    rewrite_write(w);
}

/* The new file has its name now. */
static void take_place(struct rewrite *w)
{
    struct segment *s = w->fresh;

    s->exists = true;
    s->flushed = s->written = s->reserved = s->size;
    s->begun_ms = w->old[w->old_count - 1]->begun_ms;
    s->written_ms = w->old[w->old_count - 1]->written_ms;
    log_replace_segments(w->log, w->old, w->old_count, segment_ref(s));
    w->holds = false;
    segment_leave(w->old[0]);
}

static void on_step(struct disk_op *op)
{
    struct rewrite *w = container_of(op, struct rewrite, op);
    enum status status = op->status;

    if (w->step == REWRITE_FORGET || w->step == REWRITE_REMOVE)
        status = status == STATUS_NOT_FOUND ? STATUS_OK : status;
    if (w->step == REWRITE_CLOSE || w->step == REWRITE_INDEX_CLOSE)
        w->file = DISK_NO_FILE;
    if (w->step == REWRITE_DIR_CLOSE)
        w->dir = DISK_NO_FILE;
    if (w->step == REWRITE_INDEX && status == STATUS_OK)
        w->file = op->file;
    if (w->step == REWRITE_DIR && status == STATUS_OK)
        w->dir = op->file;
    if (w->step == REWRITE_RENAME && status == STATUS_OK && !w->log->closed)
        take_place(w);
    if (is_over(w, status, "put a compacted segment in place")) {
        wind_up(w);
        return;
    }
    if (w->step == REWRITE_REMOVE)
        w->removed++;
    else
        w->step++;
    take_step(w);
}

static void on_held(struct segment_wait *wait, enum status status)
{
    struct rewrite *w = container_of(wait, struct rewrite, wait);

    w->holds = status == STATUS_OK;
    if (is_over(w, status, "open a segment")) {
        wind_up(w);
        return;
    }
    w->step++;
    take_step(w);
}

/* The names of the old files: the first one's is the new one's by now. */
static struct disk_op next_removal(struct rewrite *w)
{
    const struct segment *s = w->old[w->removed / 2];

    if (w->removed % 2 == 0)
        path_index(w->path, &s->id, s->base);
    else
        path_segment(w->path, &s->id, s->base);
    return (struct disk_op){.kind = DISK_REMOVE, .path = w->path};
}

static struct disk_op write_index(struct rewrite *w)
{
    segment_index_news(w->fresh, &w->out);
    CHECK(writer_status(&w->out) == STATUS_OK);
    w->fresh->index_saved = w->fresh->size;
    w->fresh->index_length = w->out.len;
    w->iov = (struct iovec){w->out.data, w->out.len};
    return (struct disk_op){
        .kind = DISK_WRITE, .file = w->file, .iov = &w->iov, .iov_count = 1};
}

static struct disk_op step_op(struct rewrite *w)
{
    const struct log_id *id = &w->log->id;

    switch (w->step) {
    case REWRITE_SIZE:
        return (struct disk_op){
            .kind = DISK_TRUNCATE, .file = w->file, .offset = w->fresh->size};
    case REWRITE_SYNC: return (struct disk_op){.kind = DISK_SYNC, .file = w->file};
    case REWRITE_CLOSE:
    case REWRITE_INDEX_CLOSE:
        return (struct disk_op){.kind = DISK_CLOSE, .file = w->file};
    case REWRITE_FORGET:
        path_index(w->path, id, w->fresh->base);
        return (struct disk_op){.kind = DISK_REMOVE, .path = w->path};
    case REWRITE_DIR:
        path_log(w->path, id);
        return (struct disk_op){
            .kind = DISK_OPEN, .path = w->path, .flags = DISK_DIRECTORY | DISK_READ_ONLY};
    case REWRITE_DIR_SYNC:
    case REWRITE_DIR_RESYNC: return (struct disk_op){.kind = DISK_SYNC, .file = w->dir};
    case REWRITE_RENAME:
        path_rewrite(w->path, id, w->fresh->base);
        path_segment(w->path2, id, w->fresh->base);
        return (struct disk_op){.kind = DISK_RENAME, .path = w->path, .path2 = w->path2};
    case REWRITE_DIR_CLOSE: return (struct disk_op){.kind = DISK_CLOSE, .file = w->dir};
    case REWRITE_REMOVE: return next_removal(w);
    case REWRITE_INDEX:
        path_index(w->path, id, w->fresh->base);
        return (struct disk_op){.kind = DISK_OPEN, .path = w->path, .flags = DISK_CREATE};
    case REWRITE_INDEX_WRITE: return write_index(w);
    case REWRITE_HOLD:
    case REWRITE_OVER: break;
    }
    CHECK(false);
    return (struct disk_op){0};
}

static void take_step(struct rewrite *w)
{
    CHECK(w->commits && w->used == 0 && w->at == w->fresh->size);
    if (w->step == REWRITE_REMOVE && w->removed == 2 * w->old_count)
        w->step++;
    if (w->step == REWRITE_OVER) {
        end(w, STATUS_OK);
    } else if (w->step == REWRITE_HOLD) {
        w->log->store->under_way++;
        w->wait.ready = on_held;
        segment_use(w->old[0], &w->wait);
    } else {
        submit(w, step_op(w), on_step);
    }
}

/* ---- giving up ----------------------------------------------------------------------
 */

static void on_wound(struct disk_op *op)
{
    struct rewrite *w = container_of(op, struct rewrite, op);

    store_done(w->log->store);
    if (op->kind == DISK_REMOVE)
        end(w, w->status);
    else
        wind_up(w);
}

/* Close what is open, then remove the file. What a failure leaves is found by the next
 * start.
 */
static void wind_up(struct rewrite *w)
{
    disk_file *open = w->file != DISK_NO_FILE ? &w->file : &w->dir;
    const disk_file file = *open;

    if (w->holds)
        segment_leave(w->old[0]);
    w->holds = false;
    *open = DISK_NO_FILE;
    path_rewrite(w->path, &w->log->id, w->fresh->base);
    submit(w,
           file != DISK_NO_FILE ? (struct disk_op){.kind = DISK_CLOSE, .file = file}
                                : (struct disk_op){.kind = DISK_REMOVE, .path = w->path},
           on_wound);
}

void rewrite_abandon(struct rewrite *w)
{
    w->status = STATUS_NOT_FOUND;
    wind_up(w);
}
