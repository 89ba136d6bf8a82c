/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/flush/bulk.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/threshold.h"
#include "proto/record/batch.h"
#include "storage/journal/hot_buffer.h"
#include "storage/journal/journal_pace.h"

#include <string.h>

enum { FORGETS = 4 }; /* a large piece is half forgotten after so many */
THRESHOLD(BULK_BYTES, 128 * 1024, 512);
THRESHOLD(UNNOTED_MAX, 8 * 1024 * 1024, 1024); /* to be read by a recovery */
THRESHOLD(VAIN_MAX, 3, 1);
/* On a quicker disk it is better to write one half while the other is received. */
THRESHOLD(SLOW_SYNC_US, 500, 1);
THRESHOLD(REST_BYTES, 512 * 1024 * 1024, 4096);

void bulk_open(struct store *s)
{
    if (s->options.bulk_bytes == 0)
        s->options.bulk_bytes = BULK_BYTES;
    s->loose_memory = hot_pool_open(JOURNAL_BUFFER, 0);
}

static void drop_filling(struct store *s)
{
    if (s->loose_filling != NULL)
        buf_unref(&s->loose_filling->buf);
    s->loose_filling = NULL;
}

void bulk_trim(struct store *s)
{
    if (s->kept_bytes == 0)
        drop_filling(s);
    hot_pool_trim(s->loose_memory);
}

void bulk_close(struct store *s)
{
    drop_filling(s);
    hot_pool_close(s->loose_memory);
}

/* What recovery would do to the file may take nothing with it. */
static bool is_barred(const struct log *log)
{
    const struct store *s = log->store;

    if (log->barred == 0 || log->barred < journal_forgotten(s->journal))
        return false;
    if (log->barred <= s->released)
        journal_forget(s->journal);
    return true;
}

/* The file's name is on disk. If it is not, a cycle sees to that. */
static bool has_place(const struct log *log, const struct segment *s)
{
    struct store *store = log->store;

    if (s != log->flushing || !s->exists || log->cut != NULL)
        return false;
    if (s->named_by < store->syncs_done)
        return true;
    store->wants_names |= s->named_by == store->syncs_begun;
    return false;
}

/* With the next batch much waits for the disk, or it did so lately. */
static bool comes_in_bulk(const struct log *log, size_t len)
{
    const uint64_t much = log->store->options.bulk_bytes;
    const uint64_t waits = log->bytes_appended - log->bytes_durable + len;

    if (waits >= 4 * much)
        return true;
    return log->bytes_appended >= log->bulk_after &&
           (waits >= much || log->usual_piece > much / 2);
}

bool bulk_takes(const struct log *log, const struct segment *s, size_t len)
{
    const struct store_options *o = &log->store->options;

    if (log->loose_bytes > 0)
        return true;
    return o->format >= 2 && comes_in_bulk(log, len) && has_place(log, s) &&
           !is_barred(log);
}

struct slice bulk_keep(struct log *log, uint64_t position, struct bytes batch)
{
    struct store *s = log->store;
    struct hot_buffer *b = s->loose_filling;
    const size_t len = batch.len;
    uint8_t *at;

    if (b == NULL ||
        b->buf.capacity - b->used < piece_gap(b->used, position, len) + len) {
        drop_filling(s);
        b = s->loose_filling =
            hot_buffer_new(s->loose_memory, piece_gap(0, position, len) + len);
    }
    b->used += piece_gap(b->used, position, len);
    at = b->buf.data + b->used;
    memcpy(at, batch.data, len);
    b->used += len;
    log->loose_bytes += len;
    s->loose_bytes += len;
    s->kept_bytes += len;
    s->space_owed += len;
    const struct slice kept = slice_of(&b->buf, at, len);

    if (b->pool == NULL) /* a large buffer must not outlive its batch */
        drop_filling(s);
    return kept;
}

void bulk_forget(struct log *log, const struct hot *h)
{
    if (!h->kept)
        return;
    log->store->kept_bytes -= h->len;
    if (h->seq != BULK_LOOSE)
        return;
    log->loose_bytes -= h->len;
    log->store->loose_bytes -= h->len;
}

/* It belongs to a group now. */
static void promise(struct log *log, struct hot *h, journal_seq seq)
{
    log->loose_bytes -= h->len;
    log->store->loose_bytes -= h->len;
    h->seq = seq;
}

void bulk_settle(struct log *log)
{
    uint64_t bytes = log->bytes_appended - log->loose_bytes, position;

    if (log->loose_bytes == 0)
        return;
    position = log_active(log)->size - log->loose_bytes;
    MARK("journal takes what was meant for a segment");
    log->settled++;
    for (uint64_t n = log_to_write(log); n < log->hot_end; n++) {
        struct hot *h = log_hot(log, n);
        struct journal_frame frame = {.kind = JOURNAL_APPEND,
                                      .log = log->id,
                                      .offset = h->base,
                                      .segment = log_active(log)->base,
                                      .position = position,
                                      .payload = {h->data, h->len}};

        if (h->seq != BULK_LOOSE)
            continue;
        position += h->len;
        bytes += h->len;
        promise(log, h, journal_append(log->store->journal, &frame, NULL));
        log->store->last_seq = log->store->last_records = h->seq;
        store_promise_upto(log->store, log, h->seq, hot_next(h), bytes);
    }
    CHECK(log->loose_bytes == 0);
}

/* Note that the segment holds all before batch number `upto`. */
static journal_seq note(struct log *log, uint64_t upto)
{
    struct segment *s = log->flushing;
    const uint64_t from = log_to_write(log);
    struct writer headers = writer_growing();
    struct journal_frame frame = {
        .kind = JOURNAL_PLACED,
        .log = log->id,
        .offset = log->placed > 0 ? hot_next(log_hot(log, from - 1)) : log->flushed,
        .segment = s->base,
        .position = s->flushed + log->placed_bytes,
    };

    CHECK(log->hot_part == 0);
    for (uint64_t n = from; n < upto; n++) {
        const struct hot *h = log_hot(log, n);

        write_bytes(&headers, h->data, BATCH_HEADER);
        frame.position += h->len;
        frame.offset = hot_next(h);
        log->placed_bytes += h->len;
    }
    CHECK(writer_status(&headers) == STATUS_OK);
    frame.payload = (struct bytes){headers.data, headers.len};
    log->noted = store_journal(log->store, &frame, NULL);
    writer_release(&headers);
    if (from == upto)
        return log->noted;
    MARK("batches that only a segment has");
    log->placed += upto - from;
    for (uint64_t n = from; n < upto; n++)
        promise(log, log_hot(log, n), log->noted);
    store_promise_upto(log->store, log, log->noted, frame.offset,
                       log->bytes_flushed + log->placed_bytes);
    return log->noted;
}

/* Another disk, or the same one at another hour, is better served by the journal, which
 * would have begun with what had to wait behind the piece. */
static void judge(struct log *log, int64_t took_us)
{
    if (log->loose_bytes == 0 ||
        journal_once_pays(took_us, journal_small_us(log->store->journal))) {
        log->vain_pieces -= log->vain_pieces > 0;
    } else if (++log->vain_pieces == VAIN_MAX) {
        log->vain_pieces = 0;
        log->bulk_after = log->bytes_appended + REST_BYTES;
    }
}

/* Well below what `comes_in_bulk` asks, so that a load at that size does not alternate.
 */
static bool has_small_pieces(const struct log *log)
{
    const uint64_t small = log->store->options.bulk_bytes / 4;

    return log->usual_piece < small && log->loose_bytes < small;
}

void bulk_arrived(struct log *log, uint64_t upto, uint64_t bytes, int64_t took_us)
{
    const int64_t end = hot_next(log_hot(log, upto - 1));

    log->usual_piece =
        log->usual_piece == 0
            ? bytes
            : log->usual_piece - log->usual_piece / FORGETS + bytes / FORGETS;
    note(log, upto);
    judge(log, took_us);
    log->store->loose_expected = bytes + log->store->loose_bytes;
    log->store->piece_us = took_us;
    store_keep(log, end, log->bytes_flushed + log->placed_bytes);
    /* In a steady stream there is always a loose batch, which the next one must follow.
     */
    if (log->loose_bytes > 0 && has_small_pieces(log)) {
        MARK("small batches return to the journal");
        bulk_settle(log);
    }
}

int64_t bulk_patience_us(const struct store *s)
{
    if (s->loose_bytes == 0 || journal_small_us(s->journal) < (int64_t)SLOW_SYNC_US)
        return 0;
    for (unsigned i = 0; i < FLUSH_JOBS; i++)
        if (s->jobs[i].segment != NULL && s->jobs[i].is_loose)
            return 0;
    MARK("a piece may wait for more");
    return journal_patience(s->loose_bytes, s->loose_expected, s->piece_us);
}

journal_seq bulk_lags(const struct log *log)
{
    return log->placed_bytes > UNNOTED_MAX ? log->noted : 0;
}

journal_seq bulk_shield(struct log *log)
{
    const struct store *s = log->store;
    const journal_seq goes = s->cycle.step != CYCLE_IDLE ? s->cycle.target : s->released;

    if (log->shield <= goes)
        log->shield = log->noted > goes ? log->noted : note(log, log_to_write(log));
    return log->shield;
}
