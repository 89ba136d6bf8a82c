/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/compaction/rewrite.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/store/log/log_invariant.h"
#include "storage/store/store_inner.h"

#include <stdlib.h>
#include <string.h>

/* Bytes of one write, and of one read during verification. */
THRESHOLD(STAGING, 256 * 1024, 2 * DISK_ALIGN);
/* Verification yields to the loop after it has decoded so many bytes. */
THRESHOLD(DECODED_AT_ONCE, 4 * 1024 * 1024, 1);

static void rewrite_on_op(struct disk_op *op);

void rewrite_begin(struct rewrite *w, struct log *log, uint32_t first, uint32_t count,
                   struct compact_audit_range range)
{
    CHECK(w->state == REWRITE_UNUSED);
    CHECK(count > 0 && first + count < log->segment_count);
    *w = (struct rewrite){
        .done = w->done,
        .state = REWRITE_FILLING,
        .log = log_ref(log),
        .old = must_alloc(count * sizeof(struct segment *)),
        .old_count = count,
        .fresh = segment_new(&log->store->files, &log->id, log->segments[first]->base),
        .out = writer_growing(),
        .file = DISK_NO_FILE,
        .dir = DISK_NO_FILE,
    };
    for (uint32_t i = 0; i < count; i++)
        w->old[i] = segment_ref(log->segments[first + i]);
    compact_audit_init(&w->audit, range, w->fresh->base);
}

void rewrite_release(struct rewrite *w)
{
    if (w->state == REWRITE_UNUSED)
        return;
    CHECK(w->state == REWRITE_FILLING || w->state == REWRITE_ABANDONED ||
          w->state == REWRITE_COMPLETE);
    CHECK(w->file == DISK_NO_FILE && w->dir == DISK_NO_FILE && !w->holds);
    for (uint32_t i = 0; i < w->old_count; i++)
        segment_unref(w->old[i]);
    free(w->old);
    segment_unref(w->fresh);
    writer_release(&w->out);
    free(w->buffer);
    log_unref(w->log);
    *w = (struct rewrite){.done = w->done};
}

uint64_t rewrite_old_bytes(const struct rewrite *w)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < w->old_count; i++)
        bytes += w->old[i]->size;
    return bytes;
}

bool rewrite_must_spare(const struct segment *s)
{
    for (uint32_t i = 0; i < s->damage.gap_count; i++)
        if (s->damage.gaps[i].from < s->damage.gaps[i].next)
            return true;
    return false;
}

bool rewrite_is_obsolete(const struct rewrite *w)
{
    for (uint32_t i = 0; i < w->old_count && !w->is_renamed; i++)
        if (w->old[i]->dropped || rewrite_must_spare(w->old[i]))
            return true;
    return false;
}

static int64_t rewrite_end_offset(const struct rewrite *w)
{
    return w->old[w->old_count - 1]->next;
}

/* The only way from one state to the next that has an operation. */
static void rewrite_submit(struct rewrite *w, enum rewrite_state state, struct disk_op op)
{
    w->state = state;
    w->op = op;
    w->op.done = rewrite_on_op;
    store_submit(w->log->store, &w->op);
}

/* The buffer's content is lost if it grows. */
static void rewrite_reserve_buffer(struct rewrite *w, size_t bytes)
{
    if (w->buffer_bytes >= bytes)
        return;
    free(w->buffer);
    w->buffer = aligned_alloc(DISK_ALIGN, bytes);
    CHECK(w->buffer != NULL);
    w->buffer_bytes = bytes;
}

static void rewrite_end(struct rewrite *w, enum rewrite_state state, enum status status)
{
    w->state = state;
    w->log->swapping = false;
    w->done(w, status);
}

/* ---- abandoning ---------------------------------------------------------------------
 */

/* Close what is open, then remove the file. What a failure leaves is found by the next
 * start. */
static void rewrite_clean_up(struct rewrite *w)
{
    disk_file *open = w->file != DISK_NO_FILE ? &w->file : &w->dir;
    const disk_file file = *open;

    *open = DISK_NO_FILE;
    path_rewrite(w->path, &w->log->id, w->fresh->base);
    rewrite_submit(w, REWRITE_ABANDONING,
                   file != DISK_NO_FILE
                       ? (struct disk_op){.kind = DISK_CLOSE, .file = file}
                       : (struct disk_op){.kind = DISK_REMOVE, .path = w->path});
}

static void rewrite_fail(struct rewrite *w, enum status status)
{
    CHECK(status != STATUS_OK);
    w->status = status;
    if (w->holds)
        segment_leave(w->old[0]);
    w->holds = false;
    rewrite_clean_up(w);
}

void rewrite_abandon(struct rewrite *w, enum status status)
{
    CHECK(w->state == REWRITE_FILLING);
    rewrite_fail(w, status);
}

/* Abandons the rewrite and returns true if the disk refused, or nobody needs the file any
 * more. A full disk, a failed read of the new file and an old file that is gone do not
 * stop the store. */
static bool rewrite_stop_on_failure(struct rewrite *w, enum status status)
{
    struct store *s = w->log->store;
    const bool is_harmless = status == STATUS_NO_SPACE || w->state == REWRITE_VERIFYING ||
                             (w->state == REWRITE_HOLDING && status == STATUS_NOT_FOUND);

    if (status != STATUS_OK && !is_harmless)
        store_fail(s, status,
                   w->state < REWRITE_HOLDING ? "write a compacted segment"
                                              : "put a compacted segment in place");
    if (status == STATUS_OK &&
        (s->failed || s->closing || w->log->closed || rewrite_is_obsolete(w)))
        status = STATUS_NOT_FOUND;
    if (status != STATUS_OK)
        rewrite_fail(w, status);
    return status != STATUS_OK;
}

/* ---- filling ------------------------------------------------------------------------
 */

struct writer *rewrite_out(struct rewrite *w)
{
    CHECK(w->state == REWRITE_FILLING);
    return &w->out;
}

bool rewrite_added(struct rewrite *w, const struct batch *b)
{
    struct segment *s = w->fresh;

    CHECK(w->state == REWRITE_FILLING);
    if (s->size + b->size > REWRITE_BYTES_MAX)
        return false;
    index_add(&s->index, (uint64_t)w->log->config.index_interval_bytes,
              (struct index_entry){(uint32_t)(b->base_offset - s->base),
                                   (uint32_t)s->size, s->max_timestamp});
    s->size += b->size;
    s->next = batch_next_offset(b);
    if (s->max_timestamp < b->max_timestamp)
        s->max_timestamp = b->max_timestamp;
    return true;
}

bool rewrite_is_full(const struct rewrite *w)
{
    return w->out.len >= STAGING;
}

static void rewrite_truncate(struct rewrite *w)
{
    CHECK(w->commits && w->used == 0 && w->out.len == 0);
    rewrite_submit(
        w, REWRITE_TRUNCATING,
        (struct disk_op){.kind = DISK_TRUNCATE, .file = w->file, .offset = w->written});
}

/* Fill the buffer and write its whole blocks; when committing, the rest as well. */
static void rewrite_write_next(struct rewrite *w)
{
    size_t take = w->out.len - w->staged, len;

    if (take > STAGING - w->used)
        take = STAGING - w->used;
    if (take > 0)
        memcpy(w->buffer + w->used, w->out.data + w->staged, take);
    w->staged += take;
    w->used += take;
    len = w->used & ~(size_t)(DISK_ALIGN - 1);
    if (w->commits && w->staged == w->out.len) {
        len = (size_t)disk_padded(w->used);
        memset(w->buffer + w->used, 0, len - w->used);
    }
    if (len > 0) {
        w->iov = (struct iovec){w->buffer, len};
        rewrite_submit(w, REWRITE_WRITING,
                       (struct disk_op){.kind = DISK_WRITE,
                                        .file = w->file,
                                        .offset = w->written,
                                        .iov = &w->iov,
                                        .iov_count = 1});
        return;
    }
    CHECK(w->staged == w->out.len);
    w->out.len = w->staged = 0;
    if (w->commits || PLANT(40))
        rewrite_truncate(w);
    else
        rewrite_end(w, REWRITE_FILLING, STATUS_OK);
}

static void rewrite_on_written(struct rewrite *w)
{
    const size_t len = w->iov.iov_len < w->used ? w->iov.iov_len : w->used;

    w->log->store->stats.segment_bytes_written += w->iov.iov_len;
    w->log->store->space_owed += len;
    memmove(w->buffer, w->buffer + len, w->used - len);
    w->used -= len;
    w->written += len;
    rewrite_write_next(w);
}

void rewrite_write(struct rewrite *w)
{
    CHECK(w->state == REWRITE_FILLING && (w->commits || rewrite_is_full(w)));
    CHECK(writer_status(&w->out) == STATUS_OK);
    if (w->file != DISK_NO_FILE) {
        rewrite_write_next(w);
        return;
    }
    rewrite_reserve_buffer(w, STAGING);
    path_rewrite(w->path, &w->log->id, w->fresh->base);
    rewrite_submit(w, REWRITE_OPENING,
                   (struct disk_op){.kind = DISK_OPEN,
                                    .path = w->path,
                                    .flags = DISK_CREATE | DISK_DIRECT});
}

void rewrite_commit(struct rewrite *w)
{
    CHECK(w->state == REWRITE_FILLING && !w->commits);
    if (w->audit.source_bytes != rewrite_old_bytes(w))
        compact_audit_fail(&w->audit, "the batches read do not add up to the old files",
                           w->fresh->base);
    w->commits = true;
    rewrite_write(w);
}

/* ---- verifying ----------------------------------------------------------------------
 */

/* Read on from `verified`, where a batch of at least `need` bytes begins. A large batch
 * is read with the header of the next one only, so that little is read twice. */
static void rewrite_read_back(struct rewrite *w, size_t need)
{
    const size_t skip = w->verified % DISK_ALIGN;
    const size_t len =
        (size_t)disk_padded(skip + (need > STAGING / 4 ? need + BATCH_HEADER : STAGING));

    CHECK(w->state == REWRITE_SYNCING || w->state == REWRITE_VERIFYING);
    rewrite_reserve_buffer(w, len);
    w->iov = (struct iovec){w->buffer, len};
    rewrite_submit(w, REWRITE_VERIFYING,
                   (struct disk_op){.kind = DISK_READ,
                                    .file = w->file,
                                    .offset = w->verified - skip,
                                    .iov = &w->iov,
                                    .iov_count = 1});
}

/* Passes the whole batches of `data` to the audit. Returns how many bytes the next batch
 * has at least. */
static size_t rewrite_verify_batches(struct rewrite *w, struct bytes data)
{
    size_t decoded = 0;

    while (w->verified < w->fresh->size && w->audit.fault == NULL) {
        const int64_t size =
            data.len < BATCH_HEADER ? BATCH_HEADER : damage_batch_size(data);

        if (size < BATCH_HEADER || (uint64_t)size > w->fresh->size - w->verified) {
            compact_audit_fail(&w->audit, "a new batch has an impossible length",
                               w->audit.next);
            break;
        }
        if ((size_t)size > data.len || decoded >= DECODED_AT_ONCE)
            return (size_t)size;
        decoded +=
            compact_audit_read_batch(&w->audit, (struct bytes){data.data, (size_t)size});
        data = (struct bytes){data.data + size, data.len - (size_t)size};
        w->verified += (uint64_t)size;
    }
    return 0;
}

static void rewrite_on_read_back(struct rewrite *w)
{
    const struct disk_op *op = &w->op;
    const uint64_t end = op->offset + op->bytes;
    const bool is_eof = op->bytes < w->iov.iov_len;
    size_t need = 0;

    w->log->store->stats.compaction_bytes_read += op->bytes;
    if (end > w->fresh->size || (is_eof && end < w->fresh->size))
        compact_audit_fail(&w->audit, "the new file has the wrong length", w->audit.next);
    else
        need = rewrite_verify_batches(
            w, (struct bytes){w->buffer + (w->verified - op->offset),
                              (size_t)(end - w->verified)});
    if (w->audit.fault == NULL && (need > 0 || !is_eof)) {
        rewrite_read_back(w, need);
        return;
    }
    compact_audit_finish(&w->audit, rewrite_end_offset(w));
    if (w->audit.fault != NULL) {
        rewrite_fail(w, STATUS_UNKNOWN);
        return;
    }
    w->is_verified = true;
    rewrite_submit(w, REWRITE_CLOSING,
                   (struct disk_op){.kind = DISK_CLOSE, .file = w->file});
}

/* ---- replacing ----------------------------------------------------------------------
 */

/* What every step that destroys something relies on. */
static void rewrite_check_verified(const struct rewrite *w)
{
    CHECK(w->is_verified && w->audit.fault == NULL);
    CHECK(w->verified == w->fresh->size && w->written == w->fresh->size);
    CHECK(w->fresh->base == w->old[0]->base && w->fresh->next == rewrite_end_offset(w));
    CHECK(w->fresh->next <= w->log->compacted.sparse_end);
    CHECK(w->log->swapping);
}

static void rewrite_on_held(struct segment_wait *wait, enum status status)
{
    struct rewrite *w = container_of(wait, struct rewrite, wait);

    CHECK(w->state == REWRITE_HOLDING);
    store_done(w->log->store);
    w->holds = status == STATUS_OK;
    if (rewrite_stop_on_failure(w, status))
        return;
    rewrite_check_verified(w);
    path_index(w->path, &w->log->id, w->fresh->base);
    rewrite_submit(w, REWRITE_REMOVING_INDEX,
                   (struct disk_op){.kind = DISK_REMOVE, .path = w->path});
}

/* From here on retention leaves the log's files alone. */
static void rewrite_hold(struct rewrite *w)
{
    CHECK(w->state == REWRITE_CLOSING && !rewrite_is_obsolete(w));
    w->state = REWRITE_HOLDING;
    w->log->swapping = true;
    w->log->store->under_way++;
    w->wait.ready = rewrite_on_held;
    segment_use(w->old[0], &w->wait);
}

static void rewrite_open_dir(struct rewrite *w)
{
    path_log(w->path, &w->log->id);
    rewrite_submit(w, REWRITE_OPENING_DIR,
                   (struct disk_op){.kind = DISK_OPEN,
                                    .path = w->path,
                                    .flags = DISK_DIRECTORY | DISK_READ_ONLY});
}

static void rewrite_rename(struct rewrite *w)
{
    CHECK(w->state == REWRITE_SYNCING_DIR && w->holds && !w->is_renamed);
    rewrite_check_verified(w);
    CHECK(!rewrite_is_obsolete(w));
    CHECK_INVARIANT(log_invariant, w->log);
    path_rewrite(w->path, &w->log->id, w->fresh->base);
    path_segment(w->path2, &w->log->id, w->fresh->base);
    rewrite_submit(
        w, REWRITE_RENAMING,
        (struct disk_op){.kind = DISK_RENAME, .path = w->path, .path2 = w->path2});
}

/* The new file has its name now. */
static void rewrite_replace_segments(struct rewrite *w)
{
    struct segment *s = w->fresh;

    s->exists = true;
    s->flushed = s->written = s->reserved = s->size;
    s->begun_ms = w->old[w->old_count - 1]->begun_ms;
    s->written_ms = w->old[w->old_count - 1]->written_ms;
    log_replace_segments(w->log, w->old, w->old_count, segment_ref(s));
    w->is_renamed = true;
    w->holds = false;
    segment_leave(w->old[0]);
}

static void rewrite_open_index(struct rewrite *w)
{
    path_index(w->path, &w->log->id, w->fresh->base);
    rewrite_submit(
        w, REWRITE_OPENING_INDEX,
        (struct disk_op){.kind = DISK_OPEN, .path = w->path, .flags = DISK_CREATE});
}

/* The index, then the file of each old segment but the first, whose name is the new
 * one's.
 */
static void rewrite_remove_old(struct rewrite *w)
{
    const uint32_t n = 1 + w->removed / 2;

    CHECK(w->state == REWRITE_CLOSING_DIR || w->state == REWRITE_REMOVING_OLD);
    if (n == w->old_count) {
        rewrite_open_index(w);
        return;
    }
    rewrite_check_verified(w);
    CHECK(w->is_renamed && w->old[n]->dropped);
    CHECK(w->old[n]->base > w->fresh->base && w->old[n]->next <= w->fresh->next);
    if (w->removed++ % 2 == 0)
        path_index(w->path, &w->log->id, w->old[n]->base);
    else
        path_segment(w->path, &w->log->id, w->old[n]->base);
    rewrite_submit(w, REWRITE_REMOVING_OLD,
                   (struct disk_op){.kind = DISK_REMOVE, .path = w->path});
}

static void rewrite_write_index(struct rewrite *w)
{
    segment_index_news(w->fresh, &w->out);
    CHECK(writer_status(&w->out) == STATUS_OK);
    w->fresh->index_saved = w->fresh->size;
    w->fresh->index_length = w->out.len;
    w->iov = (struct iovec){w->out.data, w->out.len};
    rewrite_submit(
        w, REWRITE_WRITING_INDEX,
        (struct disk_op){
            .kind = DISK_WRITE, .file = w->file, .iov = &w->iov, .iov_count = 1});
}

/* ---- the state machine --------------------------------------------------------------
 */

/* Records what the finished operation changed, whether or not the rewrite goes on, and
 * returns its status. A file that is to be removed may be missing. */
static enum status rewrite_note_result(struct rewrite *w, const struct disk_op *op)
{
    const bool is_dir =
        w->state == REWRITE_OPENING_DIR || w->state == REWRITE_CLOSING_DIR;
    disk_file *file = is_dir ? &w->dir : &w->file;

    if (op->kind == DISK_OPEN && op->status == STATUS_OK)
        *file = op->file;
    if (op->kind == DISK_CLOSE)
        *file = DISK_NO_FILE;
    if (op->kind == DISK_RENAME && op->status == STATUS_OK && !w->log->closed)
        rewrite_replace_segments(w);
    if (op->kind == DISK_REMOVE && op->status == STATUS_NOT_FOUND)
        return STATUS_OK;
    return op->status;
}

static void rewrite_on_op(struct disk_op *op)
{
    struct rewrite *w = container_of(op, struct rewrite, op);
    const enum status status = rewrite_note_result(w, op);
    const struct disk_op sync_file = {.kind = DISK_SYNC, .file = w->file};
    const struct disk_op sync_dir = {.kind = DISK_SYNC, .file = w->dir};
    const struct disk_op close_file = {.kind = DISK_CLOSE, .file = w->file};
    const struct disk_op close_dir = {.kind = DISK_CLOSE, .file = w->dir};

    store_done(w->log->store);
    if (w->state != REWRITE_ABANDONING && rewrite_stop_on_failure(w, status))
        return;
    switch (w->state) {
    case REWRITE_OPENING: rewrite_write_next(w); return;
    case REWRITE_WRITING: rewrite_on_written(w); return;
    case REWRITE_TRUNCATING: rewrite_submit(w, REWRITE_SYNCING, sync_file); return;
    case REWRITE_SYNCING: rewrite_read_back(w, 0); return;
    case REWRITE_VERIFYING: rewrite_on_read_back(w); return;
    case REWRITE_CLOSING: rewrite_hold(w); return;
    case REWRITE_REMOVING_INDEX: rewrite_open_dir(w); return;
    case REWRITE_OPENING_DIR: rewrite_submit(w, REWRITE_SYNCING_DIR, sync_dir); return;
    case REWRITE_SYNCING_DIR: rewrite_rename(w); return;
    case REWRITE_RENAMING: rewrite_submit(w, REWRITE_SYNCING_RENAME, sync_dir); return;
    case REWRITE_SYNCING_RENAME:
        rewrite_submit(w, REWRITE_CLOSING_DIR, close_dir);
        return;
    case REWRITE_CLOSING_DIR:
    case REWRITE_REMOVING_OLD: rewrite_remove_old(w); return;
    case REWRITE_OPENING_INDEX: rewrite_write_index(w); return;
    case REWRITE_WRITING_INDEX:
        rewrite_submit(w, REWRITE_CLOSING_INDEX, close_file);
        return;
    case REWRITE_CLOSING_INDEX: rewrite_end(w, REWRITE_COMPLETE, STATUS_OK); return;
    case REWRITE_ABANDONING:
        if (op->kind == DISK_CLOSE)
            rewrite_clean_up(w);
        else
            rewrite_end(w, REWRITE_ABANDONED, w->status);
        return;
    case REWRITE_UNUSED:
    case REWRITE_FILLING:
    case REWRITE_HOLDING:
    case REWRITE_ABANDONED:
    case REWRITE_COMPLETE: break;
    }
    CHECK(false); /* these states have no disk operation */
}
