/* SPDX-License-Identifier: Apache-2.0
 *
 * Snappy itself knows only whole blocks. Java's clients put them into a frame that they
 * call xerial's: a magic, two versions, then blocks with their lengths in front, and no
 * end mark. Clients in C, Go and Python may send one bare block instead. Everybody reads
 * the frame, so that is what is written. */
#include "proto/record/codecs.h"
#include "proto/record/snappy.h"

#include <stdlib.h>
#include <string.h>

enum { MAGIC = 8, BLOCK = 32 * 1024 /* of records, as Java cuts them */ };
static const uint8_t magic[MAGIC] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0};

static enum status put_block(struct bytes in, struct writer *out)
{
    size_t bound = snappy_bound(in.len), len;
    uint8_t *at = write_reserve(out, sizeof(uint32_t) + bound);

    if (at == NULL)
        return STATUS_NO_MEMORY;
    len = snappy_pack(in, at + sizeof(uint32_t));
    store_u32(at, (uint32_t)len);
    out->len -= bound - len;
    return STATUS_OK;
}

enum status snappy_frame_compress(struct bytes in, struct writer *out)
{
    enum status st = STATUS_OK;

    write_bytes(out, magic, MAGIC);
    write_u32(out, 1); /* version */
    write_u32(out, 1); /* the oldest version that can read it */
    while (in.len > 0 && st == STATUS_OK) {
        size_t len = in.len < BLOCK ? in.len : BLOCK;

        st = put_block((struct bytes){in.data, len}, out);
        in = (struct bytes){in.data + len, in.len - len};
    }
    return st ? st : writer_status(out);
}

static enum status take_block(struct bytes in, size_t limit, struct writer *out)
{
    uint8_t *at;
    size_t len;

    if (!snappy_size(in, &len))
        return STATUS_CORRUPT_MESSAGE;
    if (len > limit)
        return STATUS_MESSAGE_TOO_LARGE;
    at = write_reserve(out, len);
    if (at == NULL)
        return STATUS_NO_MEMORY;
    return snappy_unpack(in, at, len) ? STATUS_OK : STATUS_CORRUPT_MESSAGE;
}

enum status snappy_frame_decompress(struct bytes in, size_t limit, struct writer *out)
{
    struct reader r = reader_of(in.data, in.len);
    size_t before = out->len;
    enum status st = STATUS_OK;

    /* No bare block begins like this: its first element would copy from before it. */
    if (in.len < MAGIC || memcmp(in.data, magic, MAGIC) != 0)
        return take_block(in, limit, out);
    read_bytes(&r, MAGIC + 2 * sizeof(uint32_t));
    while (st == STATUS_OK && !r.failed && reader_left(&r) > 0) {
        struct bytes block = read_bytes(&r, read_u32(&r));

        if (!r.failed)
            st = take_block(block, limit - (out->len - before), out);
    }
    return st == STATUS_OK && r.failed ? STATUS_CORRUPT_MESSAGE : st;
}

/* ---- in steps ------------------------------------------------------------------------
 */

struct frame {
    bool begun, is_bare;
    size_t limit;        /* of a block */
    struct writer block; /* the newest, unfolded */
    size_t told;         /* of it */
};

void *snappy_frame_open(size_t limit)
{
    struct frame *f = calloc(1, sizeof *f);

    if (f != NULL)
        *f = (struct frame){.limit = limit, .block = writer_growing()};
    return f;
}

void snappy_frame_close(void *stream, struct bytes in)
{
    struct frame *f = stream;

    (void)in;
    writer_release(&f->block);
    free(f);
}

static void take_head(struct frame *f, struct reader *r)
{
    f->begun = true;
    f->is_bare = reader_left(r) < MAGIC || memcmp(r->at, magic, MAGIC) != 0;
    if (!f->is_bare)
        read_bytes(r, MAGIC + 2 * sizeof(uint32_t));
}

size_t snappy_frame_window(struct bytes in)
{
    struct reader r = reader_of(in.data, in.len);
    struct frame f;
    size_t most = 0, len;

    take_head(&f, &r);
    while (!r.failed && reader_left(&r) > 0) {
        const struct bytes block = read_bytes(&r, f.is_bare ? in.len : read_u32(&r));

        if (!r.failed && snappy_size(block, &len) && len > most)
            most = len;
    }
    return most;
}

static enum status next_block(struct frame *f, struct bytes *in)
{
    struct reader r = reader_of(in->data, in->len);
    enum status st = STATUS_OK;
    struct bytes block;

    if (!f->begun)
        take_head(f, &r);
    f->told = f->block.len = 0;
    if (f->is_bare || reader_left(&r) > 0) {
        block = read_bytes(&r, f->is_bare ? reader_left(&r) : read_u32(&r));
        if (!r.failed)
            st = take_block(block, f->limit, &f->block);
    }
    *in = (struct bytes){r.at, reader_left(&r)};
    return r.failed ? STATUS_CORRUPT_MESSAGE : st;
}

enum status snappy_frame_step(void *stream, struct bytes *in, uint8_t *at, size_t *len)
{
    struct frame *f = stream;
    enum status st = STATUS_OK;
    size_t left;

    if (f->told == f->block.len)
        st = next_block(f, in);
    if (st)
        return st;
    left = f->block.len - f->told;
    if (*len > left)
        *len = left;
    if (*len > 0)
        memcpy(at, f->block.data + f->told, *len);
    f->told += *len;
    return in->len == 0 && f->told == f->block.len ? STATUS_OK : STATUS_AGAIN;
}
