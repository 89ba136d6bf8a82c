/* SPDX-License-Identifier: Apache-2.0
 *
 * Times of records without reading them: from the index, or from batch headers, which are
 * read in small pieces whatever the batches' size. */
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/journal/hot_buffer.h"
#include "storage/store/store_inner.h"

#include <stdlib.h>

THRESHOLD(HEADER_PIECE_BYTES, 32 * 1024, 64);
THRESHOLD(HEADER_PIECES_MAX, 32, 1); /* for one read, with a complete index */

struct header_walk {
    struct log_header_read *read;
    struct log *log;
    struct segment *segment;
    unsigned cuts, pieces;
    uint64_t position; /* of the next header */
    int64_t from;      /* behind the last batch with records */
    struct buf *piece;
    struct log_read index_read; /* brings the segment's aborted index into memory */
    struct segment_wait wait;
    struct disk_op op;
    struct iovec iov;
};

int64_t log_indexed_time(const struct log *log, int64_t offset, int64_t *from)
{
    const uint32_t number = log_find_segment(log, offset);
    const struct segment *s = log->segments[number];
    const struct index_entry e =
        index_find(&s->index, (uint64_t)(offset > s->base ? offset - s->base : 0));

    *from = s->base + e.offset;
    return e.time_before < 0 && number > 0 ? log->segments[number - 1]->max_timestamp
                                           : e.time_before;
}

static bool header_walk_is_interrupted(const struct header_walk *w)
{
    return w->log->closed || w->cuts != w->log->cuts || w->segment->dropped;
}

static void header_walk_end(struct header_walk *w)
{
    struct log_header_read *read = w->read;

    read->is_interrupted = header_walk_is_interrupted(w);
    buf_unref(w->piece);
    segment_unref(w->segment);
    log_unref(w->log);
    free(w);
    read->done(read);
}

/* Visits all headers of the piece. False at one that is damaged or cut off. */
static bool header_walk_visit_piece(struct header_walk *w)
{
    const uint64_t at = w->op.offset, first = w->position, flushed = w->segment->flushed;
    const uint64_t end = at + w->op.bytes < flushed ? at + w->op.bytes : flushed;
    struct batch b;

    for (; w->position + BATCH_HEADER <= end; w->position += b.size) {
        const struct bytes header = {w->piece->data + (w->position - at), BATCH_HEADER};

        if (batch_parse_header(header, &b) || b.base_offset < w->from ||
            b.base_offset >= w->segment->next || b.last_offset_delta < 0 ||
            batch_next_offset(&b) > w->segment->next)
            return false;
        if (b.count <= 0)
            continue;
        w->read->visit(w->read, w->from, &b);
        w->from = batch_next_offset(&b);
    }
    return w->position > first;
}

static void header_walk_continue(struct header_walk *w);

static void header_walk_on_piece(struct disk_op *op)
{
    struct header_walk *w = container_of(op, struct header_walk, op);

    store_done(w->log->store);
    segment_leave(w->segment);
    if (op->status || header_walk_is_interrupted(w) || !header_walk_visit_piece(w) ||
        w->from > w->read->offset)
        header_walk_end(w);
    else
        header_walk_continue(w);
}

static void header_walk_on_open(struct segment_wait *wait, enum status status)
{
    struct header_walk *w = container_of(wait, struct header_walk, wait);

    if (status) {
        header_walk_end(w);
        return;
    }
    w->op.file = w->segment->file;
    w->read->bytes += w->iov.iov_len;
    store_submit(w->log->store, &w->op);
}

static void header_walk_continue(struct header_walk *w)
{
    uint64_t at, end;

    /* Compaction may have left no records in the rest of the segment. */
    while (w->position >= w->segment->size && w->segment != log_active(w->log)) {
        struct segment *after = log_segment_after(w->log, w->segment);

        segment_unref(w->segment);
        w->segment = segment_ref(after);
        w->position = 0;
    }
    if (w->position >= w->segment->flushed ||
        (w->segment->index.evicted == 0 && w->pieces++ == HEADER_PIECES_MAX)) {
        header_walk_end(w);
        return;
    }
    at = w->position & ~(uint64_t)(DISK_ALIGN - 1);
    end = w->position + HEADER_PIECE_BYTES;
    end = disk_padded(end < w->segment->flushed ? end : w->segment->flushed);
    buf_unref(w->piece);
    w->piece = &hot_buffer_new(w->log->store->small_pieces, (size_t)(end - at))->buf;
    w->iov = (struct iovec){w->piece->data, (size_t)(end - at)};
    w->op = (struct disk_op){.kind = DISK_READ,
                             .offset = at,
                             .iov = &w->iov,
                             .iov_count = 1,
                             .done = header_walk_on_piece};
    w->wait.ready = header_walk_on_open;
    segment_use(w->segment, &w->wait);
}

static void header_walk_on_index(struct log_read *read)
{
    struct header_walk *w = container_of(read, struct header_walk, index_read);

    store_done(w->log->store);
    log_read_release(read);
    if (header_walk_is_interrupted(w))
        header_walk_end(w);
    else
        header_walk_continue(w);
}

void log_read_headers(struct log *log, struct log_header_read *read)
{
    struct segment *s = log->segments[log_find_segment(log, read->offset)];
    const struct index_entry e = index_find(
        &s->index, (uint64_t)(read->offset > s->base ? read->offset - s->base : 0));
    struct header_walk *w = must_alloc(sizeof *w);

    *w = (struct header_walk){.read = read,
                              .log = log_ref(log),
                              .segment = segment_ref(s),
                              .cuts = log->cuts,
                              .position = e.position,
                              .from = s->base + e.offset};
    read->bytes = 0;
    w->index_read = (struct log_read){.from = w->from,
                                      .upto = w->from + 1,
                                      .aborts_max = 1,
                                      .done = header_walk_on_index};
    if (log_list_aborted(log, &w->index_read)) {
        log_read_release(&w->index_read);
        header_walk_continue(w);
        return;
    }
    log->store->under_way++;
    log_read_cold(log, &w->index_read);
}
