/* SPDX-License-Identifier: Apache-2.0
 *
 * Reading. Hot: slices of the journal's buffers, nothing is copied and nothing waits.
 * Cold: aligned pieces of a segment file, from which whole batches are cut. Each must be
 * the one that follows, and its checksum must match; where that
 * fails the scrub finds out how far the damage goes (scrub.h, damage.h). */
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/base/crc32c.h"
#include "storage/journal/hot_buffer.h"
#include "storage/store/read/prefetch.h"
#include "storage/store/repair/scrub.h"
#include "storage/store/store_inner.h"

#include <stdlib.h>
#include <string.h>

/* What is read at a time, and the buffers for it: they begin and end with whole blocks.
 */
THRESHOLD(COLD_MIN, 64 * 1024, 64);
THRESHOLD(COLD_SMALL, LOG_READ_SMALL, DISK_ALIGN);
THRESHOLD(COLD_MAX, 1024 * 1024, DISK_ALIGN);
enum { BLOCKS = 2 * DISK_ALIGN };
/* Pieces that one read may take in search of a batch with records, each of COLD_MIN at
 * most. Compaction may leave many files in a row without any. */
THRESHOLD(PASSES_MAX, 1024, 2);

void pieces_open(struct store *s)
{
    s->small_pieces = hot_pool_open(COLD_SMALL + BLOCKS, 0);
    s->large_pieces = hot_pool_open(COLD_MAX + BLOCKS, 1);
}

void pieces_trim(struct store *s)
{
    hot_pool_trim(s->small_pieces);
    hot_pool_trim(s->large_pieces);
}

void pieces_close(struct store *s)
{
    hot_pool_close(s->small_pieces);
    hot_pool_close(s->large_pieces);
}

void log_read_add(struct log_read *r, struct slice slice)
{
    if (r->slice_count == r->slice_capacity) {
        r->slice_capacity = r->slice_capacity ? r->slice_capacity * 2 : 4;
        r->slices = must_realloc(r->slices, r->slice_capacity * sizeof *r->slices);
    }
    r->slices[r->slice_count++] = slice;
    r->bytes += slice.len;
}

void log_read_release(struct log_read *read)
{
    for (size_t i = 0; i < read->slice_count; i++)
        slice_release(&read->slices[i]);
    free(read->slices);
    read->slices = NULL;
    read->slice_count = read->slice_capacity = 0;
    read->bytes = 0;
    free(read->aborted.items);
    read->aborted = (struct transaction_ranges){0};
    read->has_listed_aborted = false;
}

void log_read_begin(struct log *log, struct log_read *r)
{
    r->status = STATUS_OK;
    r->slices = NULL;
    r->slice_count = r->slice_capacity = 0;
    r->bytes = r->oversized_bytes = 0;
    r->log = log;
}

/* Whether a batch of `len` bytes may follow `given` bytes. Sets oversized_bytes. */
static bool log_read_admit(struct log_read *r, size_t given, size_t len)
{
    if (given + len <= r->max_bytes || (given == 0 && r->first_whole))
        return true;
    r->oversized_bytes = given == 0 ? len : 0;
    return false;
}

/* ---- hot ----------------------------------------------------------------------------
 */

/* The number of the first batch in memory that ends behind `offset`: it contains it,
 * unless it is missing. */
static uint64_t hot_find(const struct log *log, int64_t offset)
{
    uint64_t low = log->hot_first, high = log->hot_end;

    while (high - low > 1) {
        uint64_t middle = low + (high - low) / 2;

        if (log_hot(log, middle)->base <= offset)
            low = middle;
        else
            high = middle;
    }
    return hot_next(log_hot(log, low)) > offset ? low : low + 1;
}

static bool hot_is_fill(const struct log *log, const struct hot *h)
{
    struct batch b;

    return h->len == BATCH_HEADER && !batch_parse((struct bytes){h->data, h->len}, &b) &&
           log_batch_is_fill(log, &b);
}

/* Takes batches from number `n` on, up to the first that stands for lost records. */
static void take_hot(const struct log *log, struct log_read *r, uint64_t n)
{
    const struct hot *empty = NULL;

    for (; n < log->hot_end; n++) {
        const struct hot *h = log_hot(log, n);

        if (h->base >= r->upto || hot_is_fill(log, h) ||
            !log_read_admit(r, r->bytes, h->len))
            break;
        if (r->wants_records && r->bytes == 0 && load_u32(h->data + BATCH_AT_COUNT) == 0)
            empty = h;
        else
            log_read_add(r, slice_of(h->buf, h->data, h->len));
    }
    if (r->bytes == 0 && empty != NULL)
        log_read_add(r, slice_of(empty->buf, empty->data, empty->len));
}

bool log_read_hot(struct log *log, struct log_read *r)
{
    const int64_t upto = r->upto < log->end ? r->upto : log->end;
    const bool has_batches = r->from >= log->start && r->from < upto;
    uint64_t first = 0;
    bool is_lost = false;

    if (has_batches) {
        if (r->from < log_hot_offset(log) || !log_list_aborted(log, r))
            return false;
        first = hot_find(log, r->from);
        is_lost = first < log->hot_end && hot_is_fill(log, log_hot(log, first));
    }
    /* Damage is found, repaired and passed in the files. */
    if (is_lost && log_hot(log, first)->base < log->flushed)
        return false;
    log_read_begin(log, r);
    log->store->stats.hot_reads++;
    if (r->from < log->start || r->from > log->end)
        r->status = STATUS_OFFSET_OUT_OF_RANGE;
    else if (is_lost)
        r->status = STATUS_CORRUPT;
    else if (has_batches)
        take_hot(log, r, first);
    return true;
}

void log_read_producers(const struct log *log, int64_t offset, struct log_read *r)
{
    struct slice known = producers_pack(PLANT(26) ? NULL : log->producers, offset);

    if (known.buf != NULL)
        log_read_add(r, known);
}

/* ---- cold ---------------------------------------------------------------------------
 */

/* A cold read under way: one piece after the other, each into a buffer of its own. */
struct cold {
    struct log_read *read;
    struct log *log;
    struct segment *segment;
    unsigned cuts;
    bool again;        /* the index led nowhere: once more from the segment's beginning */
    uint64_t position; /* of the next batch to look at, */
    int64_t next;      /* which begins at this offset */
    int64_t after;     /* what ends before it was answered, passed, or not asked for */
    unsigned passes;   /* pieces read in search of records */
    uint64_t limit;    /* good bytes in the file, or a gap, when the piece was read */
    uint64_t at;       /* of the piece, aligned */
    struct buf *piece;
    bool cached;       /* the system's cache has it now, too */
    bool avoids_cache; /* a read through the cache has met damage */
    struct segment_wait wait;
    struct disk_op op;
    struct iovec iov;
};

static void read_piece(struct cold *c, size_t wish);
static void use_segment(struct cold *c);
static void end_of_run(struct cold *c);

/* Go on at a place of the segment: up to the next gap. */
static void stand_at(struct cold *c, uint64_t position, int64_t next)
{
    const struct gap *gap = damage_next(&c->segment->damage, position, c->after);

    c->position = position;
    c->next = next;
    c->limit = c->segment->flushed;
    if (gap != NULL && gap->position < c->limit)
        c->limit = gap->position;
}

/* Batches without records were passed, and no others are in the files. */
static bool has_passed(const struct cold *c)
{
    return c->read->bytes == 0 && c->after > c->read->from;
}

static size_t wish_of(const struct cold *c)
{
    const struct log_read *r = c->read;
    size_t left = r->max_bytes > r->bytes ? r->max_bytes - r->bytes : 0;

    if (has_passed(c))
        return COLD_MIN;
    return left < COLD_MAX ? left : COLD_MAX;
}

/* No records were lost here, so damage_is_fill must be false for it, in every release. */
static void make_empty_batch(uint8_t out[static BATCH_HEADER], int64_t from, int64_t next,
                             int32_t epoch)
{
    damage_fill(out, from, next, epoch);
    store_u16(out + BATCH_AT_ATTRIBUTES, 0);
    store_u64(out + BATCH_AT_BASE_TIMESTAMP, 0);
    store_u32(out + BATCH_AT_CRC,
              crc32c(0, out + BATCH_AT_ATTRIBUTES, BATCH_HEADER - BATCH_AT_ATTRIBUTES));
}

/* What follows is in memory; or else one empty batch says where to go on. */
static void end_of_empty(struct cold *c)
{
    struct log_read *r = c->read;
    const struct log *log = c->log;
    int64_t until;
    int32_t epoch = epochs_at(&log->epochs, c->after - 1, &until);
    struct buf *buf;

    if (c->after >= log_hot_offset(log) && c->after < log->end)
        take_hot(log, r, hot_find(log, c->after));
    if (r->bytes > 0)
        return;
    buf = buf_new(BATCH_HEADER);
    CHECK(buf != NULL);
    make_empty_batch(buf->data, r->from, c->after, epoch >= 0 ? epoch : 0);
    log_read_add(r, slice_of(buf, buf->data, BATCH_HEADER));
    buf_unref(buf);
}

static void finish(struct cold *c, enum status status)
{
    struct log_read *r = c->read;
    struct store *s = c->log->store;

    if (c->log->closed || c->cuts != c->log->cuts)
        status = STATUS_NOT_FOUND;
    else if (has_passed(c))
        end_of_empty(c);
    /* What was found before the damage is good. */
    if (status != STATUS_NOT_FOUND && r->bytes > 0)
        status = STATUS_OK;
    if (status != STATUS_OK)
        log_read_release(r);
    r->status = status;
    if (!r->is_prefetch) {
        s->stats.cold_reads++;
        s->stats.cold_read_bytes += r->bytes;
        if (c->cached && r->bytes > 0)
            prefetch_start(c->log, c->segment, c->position, r->max_bytes);
    }
    buf_unref(c->piece);
    segment_unref(c->segment);
    log_unref(c->log);
    free(c);
    r->done(r);
}

/* What a look at the piece came to. */
enum verdict {
    VERDICT_DONE,    /* the answer is complete */
    VERDICT_MORE,    /* the piece is used up */
    VERDICT_LARGER,  /* the next batch is longer than what is left of the piece */
    VERDICT_CORRUPT, /* the batch that must stand here does not */
    VERDICT_DAMAGED, /* it does, but its bytes have changed */
};

/* A read that does not continue the previous one always checks its first batch: a client
 * that received a damaged batch asks for that one again. */
static bool is_whole(const struct cold *c, const struct batch *b, struct bytes data,
                     size_t given)
{
    return c->read->place_only ||
           (c->cached && (given > 0 || c->segment->hint_offset == b->base_offset) &&
            damage_is_checked(&c->segment->damage, c->position, c->position + b->size)) ||
           batch_checksum_ok(b, data);
}

/* No checksum covers a batch's offset. Where compaction has left a gap before it, only
 * the batch behind it can show that it is too large, and a reader would skip up to there.
 */
static enum verdict cold_check_offset(const struct cold *c, struct bytes data,
                                      const struct batch *b)
{
    const size_t need = b->size + sizeof b->base_offset;

    if (batch_next_offset(b) > c->segment->next)
        return VERDICT_CORRUPT;
    if (b->base_offset == c->next || c->position + need > c->limit)
        return VERDICT_MORE;
    if (need > data.len)
        return VERDICT_LARGER;
    return (int64_t)load_u64(data.data + b->size) < batch_next_offset(b) ? VERDICT_CORRUPT
                                                                         : VERDICT_MORE;
}

/* The batch is asked for, and the answer has no room for it. Its header tells. */
static bool cold_exceeds_limit(const struct cold *c, const struct batch *b, size_t given)
{
    return batch_next_offset(b) > c->after && !log_read_admit(c->read, given, b->size);
}

/* The batch at the head of `data`: MORE if it may be passed, and then given if it ends
 * behind what was asked for. `given` bytes are in the answer already. */
static enum verdict judge(const struct cold *c, struct bytes data, size_t given,
                          struct batch *b, size_t *need)
{
    const struct log_read *r = c->read;
    int64_t size = damage_batch_size_in_log(&r->log->id, data);
    enum verdict verdict;
    bool follows;

    *need = size > 0 && data.len >= BATCH_HEADER ? (size_t)size : DISK_ALIGN;
    if (c->next >= r->upto || c->next >= c->segment->next)
        return VERDICT_DONE;
    if (data.len < BATCH_HEADER && c->position + data.len < c->limit)
        return VERDICT_LARGER;
    if (size <= 0 || c->position + (size_t)size > c->limit)
        return VERDICT_CORRUPT;
    follows =
        batch_parse_header(data, b) == STATUS_OK && log_batch_follows(c->log, c->next, b);
    if (*need > data.len)
        return follows && cold_exceeds_limit(c, b, given) ? VERDICT_DONE : VERDICT_LARGER;
    if (!follows)
        return VERDICT_CORRUPT;
    verdict = cold_check_offset(c, data, b);
    if (verdict != VERDICT_MORE)
        return verdict;
    if (b->base_offset >= r->upto)
        return VERDICT_DONE;
    if (batch_next_offset(b) <= c->after)
        return VERDICT_MORE;
    if (cold_exceeds_limit(c, b, given))
        return VERDICT_DONE;
    return is_whole(c, b, data, given) ? VERDICT_MORE : VERDICT_DAMAGED;
}

static void pass_mark(struct cold *c, bool ends)
{
    struct segment *s = c->segment;

    if (c->cached && s->cached != DISK_NO_FILE)
        marks_pass(&s->marks, (struct marked){(uint64_t)(c->next - s->base), c->position},
                   ends);
}

/* Give the `run` bytes before `position`, which begin at `first`. */
static void give(struct cold *c, const uint8_t *first, size_t run)
{
    struct slice lent = {0};

    if (c->read->place_only) {
        log_read_add(c->read, slice_of(c->piece, first, run));
        return;
    }
    pass_mark(c, true);
    if (c->cached && c->segment->cached != DISK_NO_FILE) {
        log_cache_note_checked(c->log, c->segment, c->position - run, c->position);
        lent = log_lend(c->log, c->segment, c->position - run, c->position, c->next);
    }
    log_read_add(c->read, lent.buf != NULL ? lent : slice_of(c->piece, first, run));
}

/* Cut whole batches out of the bytes from `position` on; neighbours share a slice. */
static enum verdict take_batches(struct cold *c, struct bytes data, size_t *need)
{
    struct log_read *r = c->read;
    const uint8_t *first = NULL;
    size_t run = 0;
    enum verdict verdict = VERDICT_MORE;
    struct batch b;

    while (data.len > 0) {
        verdict = judge(c, data, r->bytes + run, &b, need);
        if (verdict != VERDICT_MORE)
            break;
        if (batch_next_offset(&b) > c->after)
            pass_mark(c, first == NULL);
        c->next = batch_next_offset(&b);
        c->position += b.size;
        if (r->wants_records && r->bytes + run == 0 && b.count == 0 && c->next > c->after)
            c->after = c->next;
        if (c->next > c->after) {
            if (first == NULL)
                first = data.data;
            run += b.size;
            c->segment->hint_offset = c->next;
            c->segment->hint_position = c->position;
        }
        data.data += b.size;
        data.len -= b.size;
    }
    if (run > 0) {
        give(c, first, run);
        c->after = c->next;
    }
    return verdict;
}

/* The segment went while it was read: what is found in its place has what it had, if that
 * is still there. */
static void begin_again(struct cold *c)
{
    struct log *log = c->log;

    if (c->read->bytes > 0) {
        finish(c, STATUS_OK);
        return;
    }
    if (log->closed || c->cuts != log->cuts || c->after < log->segments[0]->base) {
        finish(c, STATUS_NOT_FOUND);
        return;
    }
    segment_unref(c->segment);
    c->segment = segment_ref(log->segments[log_find_segment(log, c->after)]);
    use_segment(c);
}

/* Somebody must find out what is wrong there. Until that is known, who asks again is told
 * the same. */
static void give_up(struct cold *c, enum status status)
{
    damage_forget_checked(&c->segment->damage);
    scrub_suspect(c->log, c->segment, c->next);
    finish(c, status);
}

/* An empty batch in the place of what is missing; one for each leader epoch, as in any
 * log. False if there is no room for it. */
static bool fill_gap(struct cold *c, const struct gap *gap)
{
    struct log_read *r = c->read;
    int64_t from = c->after > gap->from ? c->after : gap->from, next;
    int32_t epoch = epochs_at(&c->log->epochs, from, &next);
    struct buf *buf;

    if (from >= r->upto || (r->bytes > 0 && r->bytes + BATCH_HEADER > r->max_bytes))
        return false;
    next = next < gap->next ? next : gap->next;
    next = next < r->upto ? next : r->upto;
    buf = buf_new(BATCH_HEADER);
    CHECK(buf != NULL);
    c->after = damage_fill(buf->data, from, next, epoch >= 0 ? epoch : 0);
    if (log_read_is_committed(r, from, c->after))
        damage_set_fill_committed(buf->data);
    log_read_add(r, slice_of(buf, buf->data, BATCH_HEADER));
    buf_unref(buf);
    return true;
}

/* Who reads on behind it must not be misled while another replica may have what is
 * missing. */
static void pass_gap(struct cold *c, const struct gap *gap)
{
    if (c->read->place_only && gap->next >= c->read->upto) {
        c->segment->hint_offset = c->read->upto;
        c->segment->hint_position = gap->end;
        finish(c, STATUS_OK);
        return;
    }
    while (gap->next > c->after) {
        if (gap->is_unreadable) {
            finish(c, STATUS_STORAGE_FAILED);
            return;
        }
        if (!c->log->passes_gaps || c->read->stops_at_damage) {
            finish(c, STATUS_CORRUPT);
            return;
        }
        if (!fill_gap(c, gap)) {
            finish(c, STATUS_OK);
            return;
        }
    }
    stand_at(c, gap->end, gap->next);
    if (c->position < c->limit)
        read_piece(c, wish_of(c));
    else
        end_of_run(c);
}

/* The segment is at its end. If it gave nothing, the answer begins in the next one. */
static void end_of_segment(struct cold *c)
{
    struct log *log = c->log;
    struct segment *after;

    if (c->read->bytes > 0 || c->segment == log_active(log) ||
        (has_passed(c) && c->next >= log_hot_offset(log))) {
        finish(c, STATUS_OK);
        return;
    }
    if (c->limit < c->segment->flushed && has_passed(c)) { /* it has grown meanwhile */
        stand_at(c, c->position, c->next);
        read_piece(c, wish_of(c));
        return;
    }
    if (c->next < c->segment->next) { /* a file ends where the next one begins */
        give_up(c, STATUS_CORRUPT);
        return;
    }
    after = log_segment_after(log, c->segment);
    segment_unref(c->segment);
    c->segment = segment_ref(after);
    use_segment(c);
}

/* The gap that begins where the read has come to. */
static const struct gap *next_gap(const struct cold *c)
{
    const struct gap *gap = damage_next(&c->segment->damage, c->position, c->after);

    return gap != NULL && gap->position <= c->position ? gap : NULL;
}

/* What may be read in one go is. */
static void end_of_run(struct cold *c)
{
    const struct gap *gap = next_gap(c);

    if (c->segment->dropped)
        begin_again(c);
    else if (gap != NULL)
        pass_gap(c, gap);
    else
        end_of_segment(c);
}

/* The rest comes from the cache, while the client has something to do already. */
static bool has_enough(const struct cold *c)
{
    return c->read->lends && c->read->bytes > 0 &&
           c->read->bytes >= c->read->enough_bytes;
}

/* The scrub reads past the cache. If only the cached copy is damaged it finds nothing, so
 * the reader must get the disk's copy. */
static void cold_on_bad_batch(struct cold *c)
{
    if (!c->cached) {
        give_up(c, STATUS_CORRUPT);
        return;
    }
    damage_forget_checked(&c->segment->damage);
    c->avoids_cache = true;
    read_piece(c, wish_of(c));
}

static void look(struct cold *c)
{
    size_t skip = (size_t)(c->position - c->at), left, need = 0;

    damage_note_read(&c->segment->damage, c->at, c->at + c->iov.iov_len);
    left = c->limit > c->position ? (size_t)(c->limit - c->position) : 0;
    if (left > c->op.bytes - skip)
        left = c->op.bytes - skip;
    switch (take_batches(c, (struct bytes){c->piece->data + skip, left}, &need)) {
    case VERDICT_DONE: finish(c, STATUS_OK); return;
    case VERDICT_MORE:
        if (c->position >= c->limit)
            end_of_run(c);
        else if (has_enough(c))
            finish(c, STATUS_OK);
        else
            read_piece(c, wish_of(c));
        return;
    case VERDICT_LARGER:
        if (c->op.bytes < c->iov.iov_len) { /* the file ends within a batch */
            give_up(c, STATUS_CORRUPT);
            return;
        }
        if (c->read->bytes > 0 &&
            (c->read->bytes + need > c->read->max_bytes || has_enough(c)))
            finish(c, STATUS_OK);
        else
            read_piece(c,
                       need + DISK_ALIGN > wish_of(c) ? need + DISK_ALIGN : wish_of(c));
        return;
    case VERDICT_CORRUPT:
        if (!c->again && c->read->bytes == 0) {
            c->again = true;
            c->segment->hint_offset = -1;
            stand_at(c, 0, c->segment->base);
            read_piece(c, wish_of(c));
            return;
        }
        cold_on_bad_batch(c);
        return;
    case VERDICT_DAMAGED: cold_on_bad_batch(c); return;
    }
}

static void on_piece(struct disk_op *op)
{
    struct cold *c = container_of(op, struct cold, op);
    bool moved = c->log->closed || c->cuts != c->log->cuts;

    store_done(c->log->store);
    segment_leave(c->segment);
    if (moved)
        finish(c, STATUS_NOT_FOUND);
    else if (op->status != STATUS_OK)
        give_up(c, STATUS_STORAGE_FAILED);
    else if (op->bytes <= c->position - c->at)
        give_up(c, STATUS_CORRUPT); /* the file is shorter than it was */
    else
        look(c);
}

static void on_ready(struct segment_wait *w, enum status status)
{
    struct cold *c = container_of(w, struct cold, wait);
    const uint64_t end = c->at + c->iov.iov_len;
    disk_file file;

    if (status != STATUS_OK && c->segment->dropped) {
        begin_again(c);
        return;
    }
    if (status == STATUS_NOT_FOUND) {
        give_up(c, STATUS_CORRUPT);
        return;
    }
    if (status != STATUS_OK) {
        finish(c, STATUS_STORAGE_FAILED);
        return;
    }
    file = c->avoids_cache ? (disk_file)DISK_NO_FILE
                           : log_cached_file(c->log, c->segment, c->read, c->at, end);
    c->cached = file != DISK_NO_FILE;
    c->iov.iov_base = c->piece->data;
    c->op = (struct disk_op){.kind = DISK_READ,
                             .file = c->cached ? file : c->segment->file,
                             .offset = c->at,
                             .iov = &c->iov,
                             .iov_count = 1,
                             .done = on_piece};
    store_submit(c->log->store, &c->op);
}

/* The read must not end inside the call that began it: go once around through the disk.
 */
static void on_turned(struct disk_op *op)
{
    struct cold *c = container_of(op, struct cold, op);
    bool moved = c->log->closed || c->cuts != c->log->cuts;

    store_done(c->log->store);
    if (moved || (c->segment == log_active(c->log) && next_gap(c) == NULL))
        finish(c, STATUS_NOT_FOUND);
    else
        end_of_run(c);
}

static void end_later(struct cold *c)
{
    c->op = (struct disk_op){.kind = DISK_SPACE, .done = on_turned};
    store_submit(c->log->store, &c->op);
}

/* Read on from `position`, about `wish` bytes. */
static void read_piece(struct cold *c, size_t wish)
{
    struct store *s = c->log->store;
    struct hot_pool *pool = NULL;
    uint64_t end;

    /* Its name may be another file's by now. */
    if (c->segment->dropped) {
        begin_again(c);
        return;
    }
    if (has_passed(c) && ++c->passes > PASSES_MAX) {
        finish(c, STATUS_OK);
        return;
    }
    c->at = c->position & ~(uint64_t)(DISK_ALIGN - 1);
    if (wish < COLD_MIN)
        wish = COLD_MIN;
    end = c->position + wish;
    if (end > c->limit)
        end = c->limit;
    end = disk_padded(end);
    buf_unref(c->piece);
    c->iov.iov_len = (size_t)(end - c->at);
    /* An answer keeps the whole buffer, but is accounted by its length. */
    if (c->iov.iov_len > (size_t)COLD_MAX / 8 * 7)
        pool = s->large_pieces;
    else if (c->iov.iov_len > (size_t)COLD_SMALL / 8 * 7)
        pool = s->small_pieces;
    c->piece = &hot_buffer_new(pool, c->iov.iov_len)->buf;
    c->wait.ready = on_ready;
    segment_use(c->segment, &c->wait);
}

/* The best known place at or before `offset`, and the offset that begins there. */
static uint64_t place_of(const struct segment *s, int64_t offset, int64_t *begins)
{
    struct index_entry e;

    *begins = s->base;
    if (offset <= s->base)
        return 0;
    if (s->hint_offset == offset && s->hint_position < s->flushed) {
        *begins = offset;
        return s->hint_position;
    }
    e = index_find(&s->index, (uint64_t)(offset - s->base));
    *begins += e.offset;
    return e.position;
}

size_t log_bytes_from(const struct log *log, int64_t offset, size_t most)
{
    uint32_t n = log_find_segment(log, offset);
    int64_t begins;
    uint64_t bytes = log->segments[n]->size - place_of(log->segments[n], offset, &begins);

    while (bytes < most && ++n < log->segment_count)
        bytes += log->segments[n]->size;
    return bytes < most ? (size_t)bytes : most;
}

/* Begin in the segment, at the best known place before `from`. */
static void use_segment(struct cold *c)
{
    int64_t begins;
    uint64_t position = place_of(c->segment, c->after, &begins);

    stand_at(c, position, begins);
    if (c->position >= c->limit)
        end_later(c);
    else
        read_piece(c, wish_of(c));
}

void log_read_segment(struct log *log, struct segment *segment, struct log_read *r)
{
    struct cold *c = must_zalloc(sizeof *c);

    log_read_begin(log, r);
    c->read = r;
    c->log = log_ref(log);
    c->segment = segment_ref(segment);
    c->cuts = log->cuts;
    c->after = r->from;
    use_segment(c);
}

void log_read_cold(struct log *log, struct log_read *r)
{
    struct segment *s = log->segments[log_find_segment(log, r->from)];

    if (!log_list_aborted(log, r))
        aborted_index_await(log, s, r);
    else if (!prefetch_join(s, r))
        log_read_segment(log, s, r);
}
