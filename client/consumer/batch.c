/* SPDX-License-Identifier: Apache-2.0 */
#include "client/consumer/batch.h"

#include "proto/base/check.h"
#include "proto/record/marker.h"

#include <stdlib.h>
#include <string.h>

/* ---- budget ---- */

struct budget *budget_new(void *owner, void (*freed)(void *owner))
{
    struct budget *b = calloc(1, sizeof *b);

    if (!b)
        return NULL;
    if (pthread_mutex_init(&b->lock, NULL)) {
        free(b);
        return NULL;
    }
    atomic_init(&b->refs, 1);
    b->owner = owner;
    b->freed = freed;
    return b;
}

static void budget_unref(struct budget *b)
{
    if (atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel) > 1)
        return;
    pthread_mutex_destroy(&b->lock);
    free(b);
}

void budget_hush(struct budget *b)
{
    atomic_store(&b->wanted, false);
}

void budget_detach(struct budget *b)
{
    pthread_mutex_lock(&b->lock);
    b->owner = NULL;
    pthread_mutex_unlock(&b->lock);
}

void budget_leave(struct budget *b)
{
    budget_detach(b);
    budget_unref(b);
}

static void budget_give_back(struct budget *b, size_t bytes)
{
    atomic_fetch_sub(&b->used, bytes);
    if (!atomic_exchange(&b->wanted, false))
        return;
    pthread_mutex_lock(&b->lock);
    if (b->owner)
        b->freed(b->owner);
    pthread_mutex_unlock(&b->lock);
}

/* ---- haul and chunk ---- */

struct haul *haul_new(struct budget *budget, struct buf *buf, size_t bytes)
{
    struct haul *h = malloc(sizeof *h);

    if (!h)
        return NULL;
    atomic_init(&h->refs, 1);
    atomic_fetch_add_explicit(&budget->refs, 1, memory_order_relaxed);
    atomic_fetch_add(&budget->used, bytes);
    h->budget = budget;
    h->buf = buf_ref(buf);
    h->bytes = bytes;
    return h;
}

struct haul *haul_ref(struct haul *h)
{
    atomic_fetch_add_explicit(&h->refs, 1, memory_order_relaxed);
    return h;
}

void haul_unref(struct haul *h)
{
    if (atomic_fetch_sub_explicit(&h->refs, 1, memory_order_acq_rel) > 1)
        return;
    buf_unref(h->buf);
    budget_give_back(h->budget, h->bytes);
    budget_unref(h->budget);
    free(h);
}

struct haul *haul_from_answer(struct budget *budget, struct slice *payload,
                              size_t overhead)
{
    struct haul *h;
    struct buf *copy;

    if (payload->buf->capacity - payload->len <= payload->len / 8)
        return haul_new(budget, payload->buf, payload->buf->capacity + overhead);
    copy = buf_new(payload->len);
    if (!copy)
        return NULL;
    memcpy(copy->data, payload->data, payload->len);
    h = haul_new(budget, copy, payload->len + overhead);
    if (h)
        *payload = (struct slice){copy, copy->data, payload->len};
    buf_unref(copy);
    return h;
}

static enum status chunk_walk(struct chunk *c, const Leat__FetchResult *result,
                              int64_t from)
{
    struct partition_reader reader = partition_reader_of(result, c->data, from);
    struct read_batch b;
    enum status st;

    for (size_t i = 0; !(st = partition_reader_next(&reader, &b)); i++) {
        if (c->is_skipped)
            c->is_skipped[i] = b.role != BATCH_DELIVERED;
        c->epoch = b.header.leader_epoch;
    }
    c->data.len -= reader.rest.len;
    c->next = reader.offset;
    partition_reader_release(&reader);
    if (st != STATUS_AGAIN)
        return st;
    return c->next > from ? STATUS_OK : STATUS_CORRUPT_MESSAGE;
}

enum status chunk_new(struct haul *haul, const Leat__FetchResult *result,
                      struct bytes data, int64_t from, struct chunk **out)
{
    const bool has_aborts = result->n_aborted_offsets > 0;
    struct chunk *c = calloc(1, sizeof *c + (has_aborts ? data.len / BATCH_HEADER : 0));
    enum status st;

    if (!c)
        return STATUS_NO_MEMORY;
    c->data = data;
    c->is_skipped = has_aborts ? (bool *)(c + 1) : NULL;
    st = chunk_walk(c, result, from);
    if (st) {
        free(c);
        return st;
    }
    c->haul = haul_ref(haul);
    *out = c;
    return STATUS_OK;
}

static void chunk_close_reader(struct chunk *c)
{
    if (c->reader)
        record_reader_release(c->reader);
    free(c->reader);
    c->reader = NULL;
}

void chunk_free(struct chunk *c)
{
    chunk_close_reader(c);
    haul_unref(c->haul);
    free(c);
}

/* ---- batch ---- */

static struct leat_batch *leat_batch_new(const char *topic, int32_t partition)
{
    const size_t len = strlen(topic) + 1;
    struct leat_batch *b = malloc(sizeof *b + len);

    if (!b)
        return NULL;
    *b = (struct leat_batch){.partition = partition};
    arena_init(&b->headers, 0);
    memcpy(b->topic, topic, len);
    return b;
}

void leat_batch_free(leat_batch *batch)
{
    if (!batch)
        return;
    for (size_t i = 0; i < batch->haul_count; i++)
        haul_unref(batch->hauls[i]);
    free(batch->hauls);
    arena_release(&batch->headers);
    free(batch->records);
    free(batch->is_transactional);
    free(batch);
}

size_t leat_batch_len(const leat_batch *batch)
{
    return batch->count - batch->first;
}

const leat_record *leat_batch_at(const leat_batch *batch, size_t index)
{
    return index < leat_batch_len(batch) ? &batch->records[batch->first + index] : NULL;
}

bool leat_batch_is_transactional(const leat_batch *batch, size_t index)
{
    return batch->is_transactional != NULL && index < leat_batch_len(batch) &&
           batch->is_transactional[batch->first + index];
}

static enum status headers_decode(struct leat_batch *b, const struct record *in,
                                  leat_record *out)
{
    struct bytes rest = in->headers;
    struct record_header h;
    leat_header *headers;
    size_t count = 0;

    headers = arena_alloc(&b->headers, (size_t)in->header_count * sizeof *headers);
    if (!headers)
        return STATUS_NO_MEMORY;
    while (count < (size_t)in->header_count && record_header_next(&rest, &h)) {
        headers[count].name = (leat_bytes){h.name.data, h.name.len};
        headers[count].value = (leat_bytes){h.value.data, h.value.len};
        count++;
    }
    b->decoded_bytes += count * sizeof *headers;
    out->headers = headers;
    out->header_count = count;
    return STATUS_OK;
}

static enum status record_decode(struct leat_batch *b, const struct record *in,
                                 leat_record *out)
{
    *out = (leat_record){
        .size = sizeof *out,
        .topic = b->topic,
        .partition = b->partition,
        .offset = in->offset,
        .timestamp_ms = in->timestamp,
        .key = {in->key.data, in->key.len},
        .value = {in->value.data, in->value.len},
    };
    return in->header_count > 0 ? headers_decode(b, in, out) : STATUS_OK;
}

/* Room for the records that are left in a record batch, up to `count_max`. */
static enum status records_reserve(struct leat_batch *b, const struct iterate *it)
{
    const size_t claimed = b->count + (size_t)(it->batch.count - it->done);
    const size_t need = claimed < b->count_max ? claimed : b->count_max;
    leat_record *grown;

    if (need <= b->capacity)
        return STATUS_OK;
    /* The first one fits exactly; where there are many small ones, double. */
    const size_t capacity = need < 2 * b->capacity ? 2 * b->capacity : need;
    grown = realloc(b->records, capacity * sizeof *grown);
    if (!grown)
        return STATUS_NO_MEMORY;
    b->records = grown;
    b->capacity = capacity;
    return STATUS_OK;
}

static enum status batch_keep_haul(struct leat_batch *b, struct haul *haul)
{
    struct haul **grown = realloc(b->hauls, (b->haul_count + 1) * sizeof(struct haul *));

    if (!grown)
        return STATUS_NO_MEMORY;
    b->hauls = grown;
    b->hauls[b->haul_count++] = haul_ref(haul);
    return STATUS_OK;
}

/* `window` may be NULL, or the one that was kept last. */
static enum status batch_keep_window(struct leat_batch *b, struct haul *window)
{
    if (!window || b->hauls[b->haul_count - 1] == window)
        return STATUS_OK;
    b->decoded_bytes += window->bytes;
    return batch_keep_haul(b, window);
}

/* A window that is kept already is used up, unless headers take as much again. */
static bool batch_is_full(const struct leat_batch *b, const struct record_reader *r)
{
    if (b->count == 0 || r->it.done == r->it.batch.count)
        return false;
    return b->count == b->count_max || b->headers.used >= BATCH_DECODED_WANTED ||
           (b->decoded_bytes >= BATCH_DECODED_WANTED && !record_reader_is_buffered(r));
}

/* OK at the end of the record batch, AGAIN if `b` is full before that. */
static enum status records_decode(struct leat_batch *b, struct record_reader *reader,
                                  int64_t from)
{
    const bool is_transactional = batch_is_transactional(&reader->it.batch);
    enum status st = records_reserve(b, &reader->it);
    struct record r;

    if (!st && is_transactional && !b->is_transactional) {
        b->is_transactional = calloc(b->count_max, sizeof *b->is_transactional);
        st = b->is_transactional ? STATUS_OK : STATUS_NO_MEMORY;
    }
    while (!st) {
        if (batch_is_full(b, reader))
            return STATUS_AGAIN;
        st = record_reader_next(reader, &r);
        if (st == STATUS_AGAIN)
            return STATUS_OK;
        if (st || r.offset < from)
            continue;
        CHECK(b->count < b->capacity);
        st = batch_keep_window(b, reader->window);
        if (!st)
            st = record_decode(b, &r, &b->records[b->count]);
        if (b->is_transactional)
            b->is_transactional[b->count] = is_transactional;
        b->count += !st;
    }
    return st;
}

static enum status chunk_open_reader(struct chunk *c)
{
    struct record_reader *reader = malloc(sizeof *reader);
    const enum status st =
        reader ? record_reader_init(reader, c->data, c->haul->budget) : STATUS_NO_MEMORY;

    if (st)
        free(reader);
    else
        c->reader = reader;
    return st;
}

/* Records of the chunk's first record batch: as records_decode, and none of them after an
 * error. */
static enum status chunk_decode_first(struct chunk *c, const struct batch *header,
                                      int64_t from, struct leat_batch *b)
{
    const size_t before = b->count;
    enum status st = STATUS_OK;

    if (!c->reader) {
        if (!batch_checksum_ok(header, c->data))
            return STATUS_CORRUPT_MESSAGE;
        if (batch_role_of(header) != BATCH_DELIVERED ||
            batch_next_offset(header) <= from ||
            (c->is_skipped && c->is_skipped[c->batches_read]))
            return STATUS_OK;
        st = chunk_open_reader(c);
    }
    if (!st)
        st = records_decode(b, c->reader, from);
    if (st == STATUS_AGAIN) {
        b->next = b->records[b->count - 1].offset + 1;
        return st;
    }
    chunk_close_reader(c);
    if (st)
        b->count = before;
    return st;
}

static enum status chunk_decode_into(struct chunk *c, int64_t from, struct leat_batch *b)
{
    enum status st = batch_keep_haul(b, c->haul);

    while (!st && c->data.len > 0 && b->count < b->count_max) {
        struct batch header;

        st = batch_parse(c->data, &header);
        CHECK(!st); /* chunk_new has walked over it */
        if (b->count > 0 &&
            (b->count >= BATCH_RECORDS_WANTED ||
             b->decoded_bytes >= BATCH_DECODED_WANTED || header.leader_epoch != b->epoch))
            break;
        b->epoch = header.leader_epoch;
        st = chunk_decode_first(c, &header, from, b);
        if (st)
            break;
        if (batch_next_offset(&header) > from)
            b->next = batch_next_offset(&header);
        b->fetched_bytes += header.size;
        c->data.data += header.size;
        c->data.len -= header.size;
        c->batches_read++;
    }
    return st;
}

void chunk_decode_more(struct chunk *c, size_t records_max, struct leat_batch *b)
{
    CHECK(b->count > 0);
    if (b->count_max > records_max)
        b->count_max = records_max;
    (void)chunk_decode_into(c, b->next, b); /* the next chunk_decode reports an error */
}

enum status chunk_decode(struct chunk *c, int64_t from, size_t records_max,
                         const char *topic, int32_t partition, struct leat_batch **out)
{
    struct leat_batch *b = leat_batch_new(topic, partition);
    enum status st;

    if (!b)
        return STATUS_NO_MEMORY;
    b->count_max = records_max;
    st = chunk_decode_into(c, from, b);
    if (b->count > 0) {
        *out = b;
        return STATUS_OK;
    }
    leat_batch_free(b);
    if (!st)
        *out = NULL;
    return st;
}
