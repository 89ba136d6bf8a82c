/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/record/filter.h"

#include "proto/base/crc32c.h"
#include "proto/record/compress.h"

/* What the walk over the records came to. */
struct rest {
    struct writer records; /* those that stay, as they were encoded */
    int32_t count;
    int64_t max_timestamp;
};

static enum status walk(const struct filter *f, struct iterate *it, struct rest *rest)
{
    struct record r;
    enum status st;

    for (;;) {
        const uint8_t *at = it->reader.at;

        st = iterate_next(it, &r);
        if (st)
            return st == STATUS_AGAIN ? writer_status(&rest->records) : st;
        if (!f->keeps(f->ctx, &r))
            continue;
        write_bytes(&rest->records, at, (size_t)(it->reader.at - at));
        if (rest->count == 0 || r.timestamp > rest->max_timestamp)
            rest->max_timestamp = r.timestamp;
        rest->count++;
    }
}

/* The header that was, with what is new about it. Without records there is nothing that
 * its largest timestamp could be taken from: it keeps it. An empty batch with base
 * timestamp -1 is reserved for lost records (storage/segment/damage.h). */
static void write_header(uint8_t *batch, size_t size, const uint8_t *before,
                         const struct rest *rest, enum codec codec)
{
    const unsigned others =
        load_u16(before + BATCH_AT_ATTRIBUTES) & ~(unsigned)BATCH_CODEC_MASK;

    __builtin_memcpy(batch, before, BATCH_HEADER);
    store_u32(batch + BATCH_AT_LENGTH, (uint32_t)(size - BATCH_LENGTH_OVERHEAD));
    store_u16(batch + BATCH_AT_ATTRIBUTES, (uint16_t)(others | codec));
    if (rest->count > 0)
        store_u64(batch + BATCH_AT_MAX_TIMESTAMP, (uint64_t)rest->max_timestamp);
    else if (load_u64(before + BATCH_AT_BASE_TIMESTAMP) == UINT64_MAX)
        store_u64(batch + BATCH_AT_BASE_TIMESTAMP, 0);
    store_u32(batch + BATCH_AT_COUNT, (uint32_t)rest->count);
    store_u32(batch + BATCH_AT_CRC,
              crc32c(0, batch + BATCH_AT_ATTRIBUTES, size - BATCH_AT_ATTRIBUTES));
}

/* Appends the records in `*codec`. If they then take more than `before_bytes`, they are
 * compressed again with tighter settings, and failing that never take more than without
 * compression: `*codec` may become CODEC_NONE. */
static enum status filter_pack(struct bytes records, size_t before_bytes,
                               enum codec *codec, struct writer *out)
{
    const size_t begin = out->len;
    enum status st = compress(*codec, records, out);

    if (st || out->len - begin <= before_bytes)
        return st;
    out->len = begin;
    st = compress_tight(*codec, records, out);
    if (st || out->len - begin <= before_bytes || out->len - begin <= records.len)
        return st;
    out->len = begin;
    *codec = CODEC_NONE;
    return compress(CODEC_NONE, records, out);
}

static enum status write_rest(const struct batch *b, const uint8_t *before,
                              const struct rest *rest, struct writer *out)
{
    enum codec codec =
        rest->count > 0 ? (enum codec)(b->attributes & BATCH_CODEC_MASK) : CODEC_NONE;
    const size_t begin = out->len;
    enum status st = STATUS_NO_MEMORY;

    if (write_reserve(out, BATCH_HEADER) != NULL)
        st = filter_pack((struct bytes){rest->records.data, rest->records.len},
                         b->size - BATCH_HEADER, &codec, out);
    if (st == STATUS_OK && out->len - begin > INT32_MAX)
        st = STATUS_NO_MEMORY;
    if (st == STATUS_OK)
        write_header(out->data + begin, out->len - begin, before, rest, codec);
    else
        out->len = begin;
    return st;
}

enum status filter_batch(const struct filter *f, struct bytes data, struct writer *out,
                         int32_t *left)
{
    struct rest rest = {.records = writer_growing()};
    struct iterate it;
    enum status st = iterate_begin(&it, data, f->limit);

    if (st)
        return st;
    st = walk(f, &it, &rest);
    if (st == STATUS_OK && rest.count < it.batch.count) {
        st = write_rest(&it.batch, data.data, &rest, out);
    } else if (st == STATUS_OK) {
        write_bytes(out, data.data, it.batch.size);
        st = writer_status(out);
    }
    *left = rest.count;
    iterate_end(&it);
    writer_release(&rest.records);
    return st;
}
