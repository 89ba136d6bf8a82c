/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/producers/aborted_index.h"

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/store/producers/aborted_rebuild.h"
#include "storage/store/store_inner.h"

#include <stdlib.h>

enum {
    MAGIC = 0x4c616231, /* "Lab1" */
    HEADER = 12,        /* magic, checksum and length of what follows */
    IDLE_MS = 30 * 1000,
};

THRESHOLD(CACHED_RANGES_MAX, 128 * 1024, 1); /* of a store, besides the newest index */
THRESHOLD(WRITES_MAX, 4, 1);

struct aborted_index {
    TAILQ_ENTRY(aborted_index) link;
    struct log *log; /* both with a reference */
    struct segment *segment;
    struct transactions *table; /* NULL while it is loaded */
    int64_t used_ms;
    STAILQ_HEAD(, log_read) waiting;
    struct aborted_rebuild rebuild;
    enum status status;
    struct disk_op op;
    struct iovec iov;
    char path[PATH_BYTES];
};

struct aborted_write {
    struct log *log; /* both with a reference */
    struct segment *segment;
    unsigned cuts;
    enum status status;
    struct writer content;
    struct disk_op op;
    struct iovec iov;
    char path[PATH_BYTES];
};

/* ---- writing ---- */

static void aborted_index_settle(struct log *log, const struct segment *s)
{
    transactions_settle(producers_transactions(log->producers), 0, s->next);
    store_mark_dirty(log->store, log);
}

static void aborted_write_end(struct aborted_write *w)
{
    struct log *log = w->log;
    const bool is_written =
        w->status == STATUS_OK && w->cuts == log->cuts && !w->segment->dropped;

    log->index_writes--;
    log->store->aborted_indexes.writes--;
    if (is_written) {
        aborted_index_settle(log, w->segment);
        aborted_index_write_next(log);
    }
    reaper_run(log->store);
    writer_release(&w->content);
    segment_unref(w->segment);
    log_unref(log);
    free(w);
}

/* The write is synced, so that no index of an earlier history survives a power cut. */
static void aborted_write_on_step(struct disk_op *op)
{
    struct aborted_write *w = container_of(op, struct aborted_write, op);

    store_done(w->log->store);
    if (w->status == STATUS_OK)
        w->status = op->status;
    if (op->kind == DISK_CLOSE || (op->kind == DISK_OPEN && op->status != STATUS_OK)) {
        aborted_write_end(w);
        return;
    }
    w->op = (struct disk_op){.kind = op->kind == DISK_OPEN ? DISK_WRITE : DISK_CLOSE,
                             .file = op->file,
                             .sync = true,
                             .iov = &w->iov,
                             .iov_count = 1,
                             .done = aborted_write_on_step};
    store_submit(w->log->store, &w->op);
}

static void aborted_write_start(struct log *log, struct segment *s,
                                const struct transactions *table)
{
    struct aborted_write *w = must_alloc(sizeof *w);
    struct writer *out = &w->content;

    *w = (struct aborted_write){.log = log_ref(log),
                                .segment = segment_ref(s),
                                .cuts = log->cuts,
                                .content = writer_growing()};
    write_u32(out, MAGIC);
    write_u64(out, 0);
    write_i64(out, s->base);
    write_i64(out, s->next);
    write_u64(out, s->size);
    transactions_write(out, table, INT64_MAX);
    CHECK(writer_status(out) == STATUS_OK);
    store_u32(out->data + 4, crc32c(0, out->data + HEADER, out->len - HEADER));
    store_u32(out->data + 8, (uint32_t)(out->len - HEADER));
    w->iov = (struct iovec){out->data, out->len};
    path_aborted_index(w->path, &log->id, s->base);
    w->op = (struct disk_op){.kind = DISK_OPEN,
                             .flags = DISK_CREATE,
                             .path = w->path,
                             .done = aborted_write_on_step};
    log->index_writes++;
    log->store->aborted_indexes.writes++;
    store_submit(log->store, &w->op);
}

static bool aborted_index_may_write(const struct log *log)
{
    const struct store *s = log->store;

    return s->options.format >= ABORTED_INDEX_FORMAT && !s->failed && !s->closing &&
           log->index_writes == 0 && s->aborted_indexes.writes < WRITES_MAX &&
           log->cut == NULL;
}

void aborted_index_write_next(struct log *log)
{
    const struct transactions *table = log_transactions(log);
    const int64_t settled = log->committed < log->flushed ? log->committed : log->flushed;
    const int64_t dropped_end = transactions_dropped_end(table);
    struct transactions *part;
    struct segment *s;

    if (transactions_aborted_count(table, 0) == 0 || !aborted_index_may_write(log))
        return;
    s = log->segments[log_find_segment(log, dropped_end)];
    if (s->base >= log->flushing->base ||
        s->next > transactions_stable_end(table, settled))
        return;
    /* It has taken the place of a lost file behind it. The first read rebuilds the index.
     */
    if (dropped_end > s->base && dropped_end > log->start &&
        dropped_end > log->compacted.clean_end) {
        aborted_index_settle(log, s);
        return;
    }
    MARK("an aborted index is written");
    part = transactions_copy_aborted(table, s->base, s->next);
    aborted_write_start(log, s, part);
    transactions_free(part);
}

/* ---- the cache ---- */

static void aborted_index_free(struct aborted_index *x)
{
    CHECK(STAILQ_EMPTY(&x->waiting));
    x->segment->aborted_index = NULL;
    transactions_free(x->table);
    segment_unref(x->segment);
    log_unref(x->log);
    free(x);
}

static void aborted_index_evict(struct aborted_indexes *all, struct aborted_index *x)
{
    all->ranges -= transactions_aborted_count(x->table, 0) + 1;
    TAILQ_REMOVE(&all->list, x, link);
    aborted_index_free(x);
}

const struct transactions *aborted_index_get(struct log *log, struct segment *segment)
{
    struct aborted_indexes *all = &log->store->aborted_indexes;
    struct aborted_index *x = segment->aborted_index;

    if (x == NULL || x->table == NULL)
        return NULL;
    if (x->rebuild.is_provisional && x->rebuild.gap_changes != log->gap_changes) {
        aborted_index_evict(all, x);
        return NULL;
    }
    x->used_ms = log->store->now.mono_ms;
    TAILQ_REMOVE(&all->list, x, link);
    TAILQ_INSERT_TAIL(&all->list, x, link);
    return x->table;
}

void aborted_indexes_tick(struct store *s)
{
    struct aborted_index *x = TAILQ_FIRST(&s->aborted_indexes.list), *next;

    for (; x != NULL; x = next) {
        next = TAILQ_NEXT(x, link);
        if (x->segment->dropped || s->now.mono_ms - x->used_ms >= IDLE_MS)
            aborted_index_evict(&s->aborted_indexes, x);
    }
}

void aborted_indexes_release(struct store *s)
{
    while (!TAILQ_EMPTY(&s->aborted_indexes.list))
        aborted_index_evict(&s->aborted_indexes, TAILQ_FIRST(&s->aborted_indexes.list));
}

/* ---- loading ---- */

static void aborted_index_cache(struct aborted_index *x, struct transactions *table)
{
    struct aborted_indexes *all = &x->log->store->aborted_indexes;

    while (all->ranges > CACHED_RANGES_MAX)
        aborted_index_evict(all, TAILQ_FIRST(&all->list));
    x->table = table;
    x->used_ms = x->log->store->now.mono_ms;
    all->ranges += transactions_aborted_count(table, 0) + 1;
    TAILQ_INSERT_TAIL(&all->list, x, link);
}

/* Takes over `table`. It is NULL if `status` is not OK. */
static void aborted_index_end_load(struct aborted_index *x, struct transactions *table,
                                   enum status status)
{
    struct log *log = log_ref(x->log);
    struct log_read *r = STAILQ_FIRST(&x->waiting), *next;
    const bool is_replaced = x->segment->dropped;

    STAILQ_INIT(&x->waiting);
    if (table != NULL)
        aborted_index_cache(x, table);
    else
        aborted_index_free(x);
    for (; r != NULL; r = next) {
        const bool is_gone = log->closed || log->store->failed ||
                             r->from < log->segments[0]->base || r->from >= log->end;

        next = STAILQ_NEXT(r, prefetch_link);
        if (!is_gone && (status == STATUS_OK || is_replaced)) {
            log_read_cold(log, r);
            continue;
        }
        log_read_begin(log, r);
        r->status = is_gone ? STATUS_NOT_FOUND : status;
        r->done(r);
    }
    log_unref(log);
}

static void aborted_index_on_rebuilt(struct aborted_rebuild *b, enum status status)
{
    struct aborted_index *x = container_of(b, struct aborted_index, rebuild);

    if (status == STATUS_OK && !b->is_provisional && aborted_index_may_write(x->log))
        aborted_write_start(x->log, x->segment, b->result);
    aborted_index_end_load(x, b->result, status);
}

/* NULL unless the bytes are the index of this segment. A longer file of an earlier
 * segment may show behind them. */
static struct transactions *aborted_index_decode(const struct segment *s,
                                                 struct bytes file)
{
    struct reader r = reader_of(file.data, file.len);
    const uint32_t magic = read_u32(&r), checksum = read_u32(&r);
    const struct bytes content = read_bytes(&r, read_u32(&r));

    if (r.failed || magic != MAGIC || checksum != crc32c(0, content.data, content.len))
        return NULL;
    r = reader_of(content.data, content.len);
    return read_i64(&r) == s->base && read_i64(&r) == s->next && read_u64(&r) == s->size
               ? transactions_read(&r, INT64_MAX)
               : NULL;
}

static void aborted_index_on_file(struct aborted_index *x)
{
    struct transactions *table =
        x->status != STATUS_OK
            ? NULL
            : aborted_index_decode(x->segment,
                                   (struct bytes){x->iov.iov_base, x->iov.iov_len});

    free(x->iov.iov_base);
    if (table != NULL) {
        aborted_index_end_load(x, table, STATUS_OK);
    } else if (x->segment->dropped || x->log->store->failed) {
        aborted_index_end_load(x, NULL, STATUS_NOT_FOUND);
    } else {
        x->rebuild.done = aborted_index_on_rebuilt;
        aborted_rebuild_start(&x->rebuild, x->log, x->segment);
    }
}

/* Stat, open, read, close. An index has less bytes than the markers that it lists, and
 * these lie in the log. */
static void aborted_index_on_step(struct disk_op *op)
{
    struct aborted_index *x = container_of(op, struct aborted_index, op);
    struct disk_op next = {
        .kind = DISK_CLOSE, .file = op->file, .done = aborted_index_on_step};

    store_done(x->log->store);
    if (x->status == STATUS_OK)
        x->status = op->status;
    if (op->kind == DISK_STAT && op->length > log_bytes(x->log) + DISK_ALIGN)
        x->status = STATUS_CORRUPT;
    if (op->kind == DISK_CLOSE || (op->kind != DISK_READ && x->status != STATUS_OK)) {
        aborted_index_on_file(x);
        return;
    }
    if (op->kind == DISK_STAT) {
        x->iov = (struct iovec){must_alloc(op->length + 1), op->length + 1};
        next.kind = DISK_OPEN;
        next.flags = DISK_READ_ONLY;
        next.path = x->path;
    } else if (op->kind == DISK_OPEN) {
        next.kind = DISK_READ;
        next.iov = &x->iov;
        next.iov_count = 1;
    } else {
        x->iov.iov_len = op->bytes;
    }
    x->op = next;
    store_submit(x->log->store, &x->op);
}

void aborted_index_await(struct log *log, struct segment *segment, struct log_read *read)
{
    struct aborted_index *x = segment->aborted_index;

    if (x == NULL) {
        x = segment->aborted_index = must_zalloc(sizeof *x);
        x->log = log_ref(log);
        x->segment = segment_ref(segment);
        STAILQ_INIT(&x->waiting);
        path_aborted_index(x->path, &log->id, segment->base);
        x->op = (struct disk_op){
            .kind = DISK_STAT, .path = x->path, .done = aborted_index_on_step};
        store_submit(log->store, &x->op);
    }
    CHECK(x->table == NULL);
    STAILQ_INSERT_TAIL(&x->waiting, read, prefetch_link);
}
