/* SPDX-License-Identifier: Apache-2.0 */
#include "client/consumer/record_reader.h"

#include "client/consumer/batch.h"
#include "proto/record/varint.h"

#include <stdlib.h>

enum { STEP_BYTES = 64 * 1024, LENGTH_BYTES_MAX = 5 };

enum status record_reader_init(struct record_reader *r, struct bytes data,
                               struct budget *budget)
{
    enum codec codec;
    enum status st;

    *r = (struct record_reader){.it.last_delta = -1, .budget = budget};
    st = batch_parse(data, &r->it.batch);
    if (st)
        return st;
    if (r->it.batch.count < 0)
        return STATUS_CORRUPT_MESSAGE;
    codec = (enum codec)(r->it.batch.attributes & BATCH_CODEC_MASK);
    data = (struct bytes){data.data + BATCH_HEADER, r->it.batch.size - BATCH_HEADER};
    r->it.reader = reader_of(data.data, codec == CODEC_NONE ? data.len : 0);
    return codec == CODEC_NONE
               ? STATUS_OK
               : unfolding_new(&r->decoder, codec, data, RECORD_BYTES_MAX);
}

void record_reader_release(struct record_reader *r)
{
    unfolding_free(r->decoder);
    if (r->window)
        haul_unref(r->window);
}

/* The bytes that the record at `at` takes with its length, as far as `len` bytes tell. A
 * malformed length asks for no more: iterate_next refuses it. */
static size_t record_size(const uint8_t *at, size_t len)
{
    const uint8_t *p = at;
    int32_t claimed;

    if (len == 0)
        return 1;
    if (!varint_take(&p, at + len, &claimed))
        return len < LENGTH_BYTES_MAX ? len + 1 : len;
    return claimed < 0 ? len : (size_t)(p - at) + (size_t)claimed;
}

bool record_reader_is_buffered(const struct record_reader *r)
{
    const size_t left = reader_left(&r->it.reader);

    return !r->decoder || record_size(r->it.reader.at, left) <= left;
}

/* Append to `w` until it is a full window with a whole record, or the stream ends. Memory
 * grows with the bytes that come out, never with the length that a record claims. */
static enum status record_reader_decompress(struct record_reader *r, struct writer *w)
{
    while (r->decoder) {
        const size_t size = record_size(w->data, w->len);
        size_t made = STEP_BYTES;
        enum status st;
        uint8_t *at;

        if (size > RECORD_BYTES_MAX)
            return STATUS_MESSAGE_TOO_LARGE;
        if (w->len >= size && w->len >= RECORD_WINDOW_BYTES)
            break;
        at = write_reserve(w, STEP_BYTES);
        if (!at)
            return STATUS_NO_MEMORY;
        st = unfolding_next(r->decoder, at, &made);
        if (st != STATUS_OK && st != STATUS_AGAIN)
            return st;
        w->len -= STEP_BYTES - made;
        if (st == STATUS_OK) {
            unfolding_free(r->decoder);
            r->decoder = NULL;
        }
    }
    return STATUS_OK;
}

static void window_free(struct buf *b)
{
    free(b->data);
    free(b);
}

/* Takes over the writer's memory, cut to its length. NULL without memory. */
static struct haul *window_new(struct budget *budget, struct writer *w)
{
    struct buf *buf = malloc(sizeof *buf);
    uint8_t *data = buf ? realloc(w->data, w->len) : NULL;
    struct haul *window;

    if (!data) {
        free(buf);
        return NULL;
    }
    buf_init(buf, data, w->len, window_free);
    *w = writer_growing();
    window = haul_new(budget, buf, buf->capacity);
    buf_unref(buf);
    return window;
}

/* The new window begins with the unread bytes of the old one. */
static enum status record_reader_refill(struct record_reader *r)
{
    struct writer w = writer_growing();
    struct haul *window = NULL;
    enum status st;

    if (reader_left(&r->it.reader) > 0)
        write_bytes(&w, r->it.reader.at, reader_left(&r->it.reader));
    st = writer_status(&w);
    if (!st)
        st = record_reader_decompress(r, &w);
    if (!st && w.len > 0) {
        window = window_new(r->budget, &w);
        st = window ? STATUS_OK : STATUS_NO_MEMORY;
    }
    writer_release(&w);
    if (!window)
        return st;
    if (r->window)
        haul_unref(r->window);
    r->window = window;
    r->it.reader = reader_of(window->buf->data, window->bytes);
    return STATUS_OK;
}

enum status record_reader_next(struct record_reader *r, struct record *out)
{
    const bool is_last = r->it.done == r->it.batch.count;
    enum status st = STATUS_OK;

    if (is_last && reader_left(&r->it.reader) > 0)
        return STATUS_CORRUPT_MESSAGE;
    /* After the last record this verifies that the stream ends there. */
    if (!record_reader_is_buffered(r))
        st = record_reader_refill(r);
    return st ? st : iterate_next(&r->it, out);
}
