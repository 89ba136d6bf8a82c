/* SPDX-License-Identifier: Apache-2.0
 *
 * The write-behind: jobs that bring logs' hot batches to their segment files in large
 * aligned pieces. A job works on one log at a time and does whatever that log needs next,
 * one operation after the other: make its directory, cut its files, write a piece, seal a
 * full segment. A few jobs run at once. Nothing is written that is not durable in the
 * journal, or explained there (bulk.h): files know no more than recovery can tell. */
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/store/flush/backlog.h"
#include "storage/store/flush/bulk.h"
#include "storage/store/flush/flush_job.h"
#include "storage/journal/hot_buffer.h"
#include "storage/store/log/log_invariant.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(JOBS_USED, FLUSH_JOBS, 1);
/* What a log gathers before it is queued, and the most in one write. The journal's writes
 * wait behind these, so they are large only when the disk has fallen behind. */
THRESHOLD(FLUSH_DUE_BYTES, 128 * 1024, 2 * DISK_ALIGN);
THRESHOLD(FLUSH_BYTES, 1024 * 1024, 2 * DISK_ALIGN);
THRESHOLD(SMALL_BYTES, 64 * 1024, 2 * DISK_ALIGN);
THRESHOLD(BULK_PIECE, 2 * 1024 * 1024, 2 * DISK_ALIGN);
THRESHOLD(PIECES_MAX, 8, 1);

static void begin_piece(struct flush *f);

/* ---- the queue ----------------------------------------------------------------------
 */

/* The next batch to be written waits for nothing else. */
static bool next_is_loose(const struct log *log)
{
    return log_to_write(log) < log->hot_end &&
           log_hot(log, log_to_write(log))->seq == BULK_LOOSE;
}

/* In a cycle everything that was durable at its beginning must go, and so must what loose
 * batches wait behind, or what keeps too much memory; otherwise only what fills a piece
 * is worth a write. */
static bool bytes_are_wanted(const struct log *log)
{
    const journal_seq next = log_to_write(log) < log->hot_end
                                 ? log_hot(log, log_to_write(log))->seq
                                 : log->store->durable + 1;

    if (next == BULK_LOOSE)
        return true;
    if (next > log->store->durable)
        return false;
    if (log->loose_bytes > 0 || next <= log->store->backlog_target ||
        (log->in_cycle && next <= log->store->cycle.target))
        return true;
    return log->bytes_durable - log->bytes_flushed >= FLUSH_DUE_BYTES;
}

static bool seal_is_due(const struct log *log)
{
    return log->flushing != log_active(log) &&
           log->flushing->flushed == log->flushing->size;
}

/* The index file follows in pieces of this many entries; a segment that is sealed and a
 * store that closes leave it complete. */
THRESHOLD(INDEX_PIECE, 16, 1);

static bool index_is_due(const struct log *log)
{
    const struct segment *s = log->flushing;
    bool complete = seal_is_due(log) || (log->store->closing && log->in_cycle);

    if (s->flushed == s->index_saved || !s->exists)
        return false;
    return complete || s->flushed - s->index_saved >= INDEX_PIECE * s->index.spacing;
}

bool flush_is_wanted(const struct log *log)
{
    if (log->closed || log->is_flush_paused)
        return false;
    if (log->cut != NULL)
        return log->cut->seq <= log->store->durable && !log->is_repairing;
    return bytes_are_wanted(log) || seal_is_due(log) || index_is_due(log) ||
           (log->in_cycle && !log->has_dir);
}

void flush_queue(struct log *log)
{
    if (log->queued || log->flush != NULL)
        return;
    log->queued = true;
    TAILQ_INSERT_TAIL(&log->store->queue, log, queue_link);
}

void flush_unqueue(struct log *log)
{
    if (!log->queued)
        return;
    log->queued = false;
    TAILQ_REMOVE(&log->store->queue, log, queue_link);
}

static struct flush *free_job(struct store *s)
{
    for (unsigned i = 0; i < JOBS_USED; i++)
        if (s->jobs[i].log == NULL)
            return backlog_allows_flush(s, i, FLUSH_BYTES) ? &s->jobs[i] : NULL;
    return NULL;
}

bool flush_is_idle(const struct store *s)
{
    for (unsigned i = 0; i < FLUSH_JOBS; i++)
        if (s->jobs[i].log != NULL)
            return false;
    return true;
}

void flush_open(struct store *s)
{
    s->large_stagings = hot_pool_open(FLUSH_BYTES, 0);
    s->small_stagings = hot_pool_open(SMALL_BYTES, 0);
    s->bulk_stagings = hot_pool_open(BULK_PIECE, 0);
}

void flush_trim(struct store *s)
{
    hot_pool_trim(s->large_stagings);
    hot_pool_trim(s->small_stagings);
    hot_pool_trim(s->bulk_stagings);
    bulk_trim(s);
}

void flush_close(struct store *s)
{
    hot_pool_close(s->large_stagings);
    hot_pool_close(s->small_stagings);
    hot_pool_close(s->bulk_stagings);
}

void flush_run(struct store *s)
{
    struct flush *f;
    struct log *log;

    while (!s->failed && !s->no_space && (log = TAILQ_FIRST(&s->queue)) != NULL &&
           (f = free_job(s)) != NULL) {
        flush_unqueue(log);
        f->store = s;
        f->log = log_ref(log);
        f->pieces = 0;
        log->flush = f;
        flush_next_step(f);
    }
}

static void drop_staging(struct flush *f)
{
    if (f->staging != NULL)
        buf_unref(f->staging);
    f->staging = NULL;
}

/* The job lets go of its log. */
static void leave(struct flush *f)
{
    struct store *s = f->store;
    struct log *log = f->log;

    CHECK(f->segment == NULL);
    drop_staging(f);
    f->log = NULL;
    log->flush = NULL;
    cycle_log_flushed(log);
    log_unref(log);
    cycle_advance(s);
    reaper_run(s);
}

/* The same, and the log goes back into the queue if it wants more. */
void flush_finish(struct flush *f)
{
    struct log *log = log_ref(f->log);

    leave(f);
    if (flush_is_wanted(log))
        flush_queue(log);
    log_unref(log);
}

void flush_let_go(struct flush *f)
{
    piece_release(&f->piece);
    segment_leave(f->segment);
    segment_unref(f->segment);
    f->segment = NULL;
}

/* An operation failed. A full disk is met with patience: the journal has the bytes,
 * or takes them now, and the next tick tries again. */
static void give_up(struct flush *f, enum status status, const char *what)
{
    if (status == STATUS_NO_SPACE) {
        f->store->no_space = true;
        bulk_settle(f->log);
    } else {
        store_fail(f->store, status, what);
    }
    flush_finish(f);
}

void flush_submit(struct flush *f, struct disk_op op)
{
    f->op = op;
    store_submit(f->store, &f->op);
}

/* A name in the log's directory has come or gone: said afterwards, because a sync that
 * begins before would not cover it. */
void flush_name_changed(struct flush *f)
{
    f->log->dir_unsynced = true;
    store_mark_dirty(f->store, f->log);
}

/* ---- the directory ------------------------------------------------------------------
 */

static void on_dir_made(struct disk_op *op)
{
    struct flush *f = container_of(op, struct flush, op);

    store_done(f->store);
    if (op->status != STATUS_OK && op->status != STATUS_EXISTS) {
        give_up(f, op->status, "make a log's directory");
        return;
    }
    f->log->has_dir = true;
    f->store->logs_dir_unsynced = true;
    flush_next_step(f);
}

static void make_dir(struct flush *f)
{
    path_log(f->path, &f->log->id);
    flush_submit(
        f, (struct disk_op){.kind = DISK_MAKE_DIR, .path = f->path, .done = on_dir_made});
}

/* ---- the index ----------------------------------------------------------------------
 */

/* Nothing depends on the index file, so its failures are passed over: then it has a gap,
 * which reading the segment fills. */
static void on_index_closed(struct disk_op *op)
{
    struct flush *f = container_of(op, struct flush, op);

    store_done(f->store);
    flush_next_step(f);
}

static void on_index_written(struct disk_op *op)
{
    struct flush *f = container_of(op, struct flush, op);

    store_done(f->store);
    flush_name_changed(f);
    if (op->status == STATUS_OK)
        f->segment->index_length += f->iov.iov_len;
    segment_unref(f->segment);
    f->segment = NULL;
    writer_release(&f->index);
    flush_submit(f, (struct disk_op){.kind = DISK_CLOSE,
                                     .file = f->index_file,
                                     .done = on_index_closed});
}

static void on_index_opened(struct disk_op *op)
{
    struct flush *f = container_of(op, struct flush, op);
    struct bytes news = {f->index.data, f->index.len};

    store_done(f->store);
    if (op->status != STATUS_OK) {
        segment_unref(f->segment);
        f->segment = NULL;
        writer_release(&f->index);
        flush_next_step(f);
        return;
    }
    f->index_file = op->file;
    f->iov = (struct iovec){(void *)(uintptr_t)news.data, news.len};
    flush_submit(f, (struct disk_op){.kind = DISK_WRITE,
                                     .file = f->index_file,
                                     .offset = f->segment->index_length,
                                     .iov = &f->iov,
                                     .iov_count = 1,
                                     .done = on_index_written});
}

static void save_index(struct flush *f)
{
    struct segment *s = f->log->flushing;

    f->index = writer_growing();
    segment_index_news(s, &f->index);
    s->index_saved = s->flushed;
    if (writer_status(&f->index) != STATUS_OK || f->index.len == 0) {
        writer_release(&f->index);
        flush_next_step(f);
        return;
    }
    f->segment = segment_ref(s);
    path_index(f->path, &s->id, s->base);
    flush_submit(f, (struct disk_op){.kind = DISK_OPEN,
                                     .flags = DISK_CREATE,
                                     .path = f->path,
                                     .done = on_index_opened});
}

/* ---- sealing ------------------------------------------------------------------------
 */

static void on_sealed(struct disk_op *op)
{
    struct flush *f = container_of(op, struct flush, op);
    struct segment *s = f->segment;
    enum status status = op->status;

    store_done(f->store);
    if (status == STATUS_OK && f->cuts == f->log->cuts) {
        s->reserved = s->written = s->size;
        store_mark_unsynced(f->store, s);
        f->log->flushing = log_segment_after(f->log, s);
        DEBUG_INVARIANT(log_invariant, f->log);
    }
    flush_let_go(f);
    if (status != STATUS_OK)
        give_up(f, status, "seal a segment");
    else
        flush_next_step(f);
}

static void on_seal_opened(struct segment_wait *w, enum status status)
{
    struct flush *f = container_of(w, struct flush, wait);

    if (status != STATUS_OK) {
        segment_unref(f->segment);
        f->segment = NULL;
        give_up(f, status, "open a segment");
        return;
    }
    if (f->cuts != f->log->cuts) {
        flush_let_go(f);
        flush_next_step(f);
        return;
    }
    flush_submit(f, (struct disk_op){.kind = DISK_TRUNCATE,
                                     .file = f->segment->file,
                                     .offset = f->segment->size,
                                     .done = on_sealed});
}

static void seal(struct flush *f)
{
    struct segment *s = f->log->flushing;

    if (!s->exists) { /* empty, for example after a truncation to its base */
        f->log->flushing = log_segment_after(f->log, s);
        flush_next_step(f);
        return;
    }
    f->cuts = f->log->cuts;
    f->segment = segment_ref(s);
    f->wait.ready = on_seal_opened;
    segment_use(s, &f->wait);
}

/* ---- a piece of data ----------------------------------------------------------------
 */

/* Loose batches go as whole ones: the note speaks of such. Most lie side by side. */
static void gather_loose(struct flush *f)
{
    const struct log *log = f->log;
    struct slice row = {0};

    for (f->hot_flush = log_to_write(log); f->hot_flush < log->hot_end; f->hot_flush++) {
        const struct hot *h = log_hot(log, f->hot_flush);

        if (row.len + h->len > piece_room(&f->piece))
            break;
        if (h->buf != row.buf || h->data != row.data + row.len) {
            piece_add(&f->piece, row);
            row = (struct slice){h->buf, h->data, 0};
        }
        row.len += h->len;
    }
    piece_add(&f->piece, row);
}

/* Fill the piece behind the partial block that it begins with. Batches may be larger than
 * it: `hot_part` remembers how much of one is written. */
static void gather(struct flush *f)
{
    const struct log *log = f->log;
    uint64_t left = f->segment->size - f->segment->flushed - log->hot_part;

    f->hot_flush = log->hot_flush;
    f->hot_part = log->hot_part;
    while (piece_room(&f->piece) > 0 && left > 0) {
        const struct hot *h = log_hot(log, f->hot_flush);
        size_t take = h->len - f->hot_part;

        if (f->hot_flush == log->hot_end || h->seq > f->store->durable)
            break;
        if (take > piece_room(&f->piece))
            take = piece_room(&f->piece);
        piece_add(&f->piece, (struct slice){h->buf, h->data + f->hot_part, take});
        f->hot_part += take;
        left -= take;
        if (f->hot_part == h->len) {
            f->hot_flush++;
            f->hot_part = 0;
        }
    }
}

/* Whole batches up to number `upto` are in the file now. */
static void advance(struct log *log, struct segment *s, uint64_t upto)
{
    for (; log->hot_flush < upto; log->hot_flush++) {
        const struct hot *h = log_hot(log, log->hot_flush);

        s->flushed += h->len;
        log->bytes_flushed += h->len;
        log->flushed = hot_next(h);
    }
    CHECK(log->flushed <= log->durable);
    CHECK(s->flushed <= s->size);
    DEBUG_INVARIANT(log_invariant, log);
}

/* The segment's file has the piece. */
static void count_piece(struct flush *f)
{
    f->store->stats.segment_bytes_written += piece_padded(&f->piece);
    store_mark_unsynced(f->store, f->segment);
}

/* The next piece begins with the block that this one has not filled. */
static void keep_tail(const struct flush *f)
{
    segment_keep_tail(f->segment, f->at + f->piece.len, piece_tail(&f->piece));
}

/* The job goes on, or makes room for others. A cycle waits until the job has left its
 * log, and a busy log always has more to write. Producers wait for loose batches, so a
 * turn is one piece if the next log has some. */
static void flush_after_piece(struct flush *f)
{
    const struct log *next = TAILQ_FIRST(&f->store->queue);

    f->pieces++;
    if (f->log->in_cycle || bulk_patience_us(f->store) > 0 ||
        (next != NULL && (f->pieces >= PIECES_MAX || next->loose_bytes > 0)))
        flush_finish(f);
    else
        flush_next_step(f);
}

static void on_loose_written(struct disk_op *op)
{
    struct flush *f = container_of(op, struct flush, op);
    const enum status status = op->status;
    const bool counts =
        status == STATUS_OK && f->cuts == f->log->cuts && f->settled == f->log->settled;

    store_done(f->store);
    if (status == STATUS_OK) {
        count_piece(f);
        f->store->bulk_bytes += piece_padded(&f->piece);
    }
    if (counts)
        keep_tail(f);
    flush_let_go(f);
    if (counts && !f->store->failed)
        bulk_arrived(f->log, f->hot_flush, f->piece.len, (int64_t)op->took_us);
    if (status != STATUS_OK)
        give_up(f, status, "write a segment");
    else
        flush_after_piece(f);
}

void flush_noted(struct log *log)
{
    uint64_t upto = log->hot_flush;

    while (upto < log->hot_flush + log->placed &&
           log_hot(log, upto)->seq <= log->store->durable)
        log->placed_bytes -= log_hot(log, upto++)->len;
    if (upto == log->hot_flush)
        return;
    log->placed -= upto - log->hot_flush;
    advance(log, log->flushing, upto);
    store_flushed(log->store);
}

void flush_shielded(struct store *s)
{
    for (unsigned i = 0; i < FLUSH_JOBS; i++) {
        if (s->jobs[i].awaits == 0 || s->jobs[i].awaits > s->durable)
            continue;
        s->jobs[i].awaits = 0;
        flush_after_piece(&s->jobs[i]);
    }
}

void flush_forsake(struct store *s)
{
    for (unsigned i = 0; i < FLUSH_JOBS; i++) {
        if (s->jobs[i].awaits == 0)
            continue;
        s->jobs[i].awaits = 0;
        leave(&s->jobs[i]);
    }
}

/* Nothing is written that no note in the journal explains. */
static void begin_bulk(struct flush *f)
{
    const journal_seq shield = bulk_shield(f->log), lags = bulk_lags(f->log);
    const journal_seq first = lags > shield ? lags : shield;

    if (first > f->store->durable)
        f->awaits = first;
    else
        begin_piece(f);
}

static void on_written(struct disk_op *op)
{
    struct flush *f = container_of(op, struct flush, op);
    struct segment *s = f->segment;
    enum status status = op->status;

    store_done(f->store);
    if (status == STATUS_OK) {
        count_piece(f);
        /* After a truncation in the meantime the numbers mean something else: whatever
         * was written beyond is cut, the rest is written once more. */
        if (f->cuts == f->log->cuts) {
            keep_tail(f);
            advance(f->log, s, f->hot_flush);
            f->log->hot_part = f->hot_part;
            store_mark_dirty(f->store, f->log);
            store_flushed(f->store);
        }
    }
    flush_let_go(f);
    if (status != STATUS_OK)
        give_up(f, status, "write a segment");
    else
        flush_after_piece(f);
}

static void write_piece(struct flush *f)
{
    piece_end(&f->piece);
    if (f->segment->written < f->at + f->piece.len)
        f->segment->written = f->at + f->piece.len;
    flush_submit(f,
                 (struct disk_op){.kind = DISK_WRITE,
                                  .file = f->segment->file,
                                  .offset = f->at,
                                  .iov = f->piece.iov,
                                  .iov_count = f->piece.iov_count,
                                  .sync = f->is_loose,
                                  .done = f->is_loose ? on_loose_written : on_written});
}

static void on_reserved(struct disk_op *op)
{
    struct flush *f = container_of(op, struct flush, op);

    store_done(f->store);
    if ((op->status != STATUS_OK && op->status != STATUS_NO_SPACE) ||
        f->cuts != f->log->cuts) {
        enum status status = op->status;

        flush_let_go(f);
        if (status != STATUS_OK && status != STATUS_NO_SPACE)
            give_up(f, status, "reserve space for a segment");
        else
            flush_next_step(f);
        return;
    }
    /* A disk too full for the reserve may still have room for the piece itself. */
    if (op->status == STATUS_OK)
        f->segment->reserved = op->offset + op->length;
    write_piece(f);
}

static void reserve(struct flush *f, uint64_t end)
{
    uint64_t from = f->segment->reserved & ~(uint64_t)(DISK_ALIGN - 1);
    uint64_t step = preallocation_take_step(f->store, end);

    if (from + step < end)
        step = end - from;
    flush_submit(f, (struct disk_op){.kind = DISK_ALLOCATE,
                                     .file = f->segment->file,
                                     .offset = from,
                                     .length = step,
                                     .done = on_reserved});
}

static void fill(struct flush *f)
{
    const size_t before = f->piece.len;
    uint64_t end;

    f->is_loose = next_is_loose(f->log);
    f->settled = f->log->settled;
    if (f->is_loose)
        gather_loose(f);
    else
        gather(f);
    if (f->piece.len == before) { /* the journal has taken it, and is still at it */
        flush_let_go(f);
        flush_next_step(f);
        return;
    }
    end = f->at + piece_padded(&f->piece);
    if (end > f->segment->reserved)
        reserve(f, end);
    else
        write_piece(f);
}

/* The block in which the segment ends must be written again. Zeros there would hide the
 * batches up to the next index entry, too, so all of the segment must be trimmed. */
static bool flush_may_discard_tail(const struct log *log)
{
    return log->tail_failures > 0 && log->start >= log->flushing->next;
}

static void on_tail_read(struct disk_op *op)
{
    struct flush *f = container_of(op, struct flush, op);
    struct log *log = f->log;
    const bool has_failed = op->status != STATUS_OK || op->bytes < f->piece.len;

    store_done(f->store);
    if (f->cuts != log->cuts) {
        flush_let_go(f);
        flush_next_step(f);
        return;
    }
    log->tail_failures = has_failed ? log->tail_failures + 1 : 0;
    if (has_failed)
        log_suspect(log, log->flushed - 1);
    if (flush_may_discard_tail(log))
        memset(f->staging->data, 0, f->piece.len);
    if (!has_failed || flush_may_discard_tail(log)) {
        fill(f);
        return;
    }
    flush_let_go(f);
    if (f->store->closing) {
        give_up(f, STATUS_IO, "read the end of a segment");
        return;
    }
    log->is_flush_paused = f->store->has_paused_flush = true;
    bulk_settle(log);
    flush_finish(f);
}

void flush_resume(struct store *s)
{
    struct log *log;

    for (size_t i = 0; s->has_paused_flush && (log = map_next(&s->logs, &i)) != NULL;) {
        if (log->is_flush_paused)
            flush_queue(log);
        log->is_flush_paused = false;
    }
    s->has_paused_flush = false;
}

static void on_piece_opened(struct segment_wait *w, enum status status)
{
    struct flush *f = container_of(w, struct flush, wait);
    struct segment *s = f->segment;
    uint64_t position;

    if (status != STATUS_OK) {
        segment_unref(s);
        f->segment = NULL;
        give_up(f, status, "open a segment");
        return;
    }
    if (f->creates) {
        flush_name_changed(f);
        s->named_by = f->store->syncs_begun;
    }
    if (f->cuts != f->log->cuts) {
        flush_let_go(f);
        flush_next_step(f);
        return;
    }
    position = s->flushed + f->log->hot_part + f->log->placed_bytes;
    piece_begin(&f->piece, f->staging, position % DISK_ALIGN);
    f->at = position - f->piece.len;
    if (segment_has_tail(s, position)) {
        if (f->piece.len > 0)
            memcpy(f->staging->data, s->tail, f->piece.len);
        fill(f);
        return;
    }
    f->iov = (struct iovec){f->staging->data, DISK_ALIGN};
    flush_submit(f, (struct disk_op){.kind = DISK_READ,
                                     .file = s->file,
                                     .offset = f->at,
                                     .iov = &f->iov,
                                     .iov_count = 1,
                                     .done = on_tail_read});
}

/* Most of many logs have little. */
static void take_staging(struct flush *f)
{
    struct store *s = f->store;
    const uint64_t bytes = f->log->bytes_durable - f->log->bytes_flushed;
    struct hot_pool *pool = s->large_stagings;
    size_t need = FLUSH_BYTES;

    if (next_is_loose(f->log)) {
        pool = s->bulk_stagings;
        need = DISK_ALIGN + log_hot(f->log, log_to_write(f->log))->len;
        if (need < BULK_PIECE)
            need = BULK_PIECE;
    } else if (bytes < SMALL_BYTES / 2) {
        pool = s->small_stagings;
        need = SMALL_BYTES;
    }
    if (f->staging != NULL && f->staging->capacity >= need)
        return;
    drop_staging(f);
    f->staging = &hot_buffer_new(pool, disk_padded(need))->buf;
}

static void begin_piece(struct flush *f)
{
    struct segment *s = f->log->flushing;

    take_staging(f);
    f->creates = !s->exists;
    f->cuts = f->log->cuts;
    f->segment = segment_ref(s);
    f->wait.ready = on_piece_opened;
    segment_use(s, &f->wait);
}

/* What does the log need most? Nothing may be under way for the job. */
void flush_next_step(struct flush *f)
{
    struct log *log = f->log;

    if (f->store->failed || f->store->no_space || !flush_is_wanted(log))
        flush_finish(f);
    else if (log->cut != NULL && log->cut->position == LOG_UNKNOWN)
        flush_find_cut(f);
    else if (log->cut != NULL)
        flush_begin_cut(f);
    else if (!log->has_dir && reaper_holds(f->store, &log->id))
        leave(f); /* the reaper queues it again */
    else if (!log->has_dir)
        make_dir(f);
    else if (index_is_due(log) && (seal_is_due(log) || !bytes_are_wanted(log)))
        save_index(f);
    else if (seal_is_due(log))
        seal(f);
    else if (next_is_loose(log))
        begin_bulk(f);
    else
        begin_piece(f);
}
