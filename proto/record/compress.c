/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/record/compress.h"

#include "proto/record/codecs.h"

#include <stdlib.h>

static enum status copy(struct bytes in, struct writer *out)
{
    write_bytes(out, in.data, in.len);
    return writer_status(out);
}

static const struct row {
    const char *name;
    enum status (*compress)(struct bytes in, struct writer *out);
    enum status (*compress_tight)(struct bytes in, struct writer *out);
    unfold_open *open;
    unfold_step *step;
    void (*close)(void *stream, struct bytes in);
} rows[CODEC_COUNT] = {
    [CODEC_NONE] = {"none", copy, copy, NULL, NULL, NULL},
    [CODEC_GZIP] = {"gzip", gzip_compress, gzip_compress_tight, gzip_open, gzip_step,
                    gzip_close},
    [CODEC_SNAPPY] = {"snappy", snappy_frame_compress, snappy_frame_compress,
                      snappy_frame_open, snappy_frame_step, snappy_frame_close},
    [CODEC_LZ4] = {"lz4", lz4_compress, lz4_compress_tight, lz4_open, lz4_step,
                   lz4_close},
    [CODEC_ZSTD] = {"zstd", zstd_compress, zstd_compress_tight, zstd_open, zstd_step,
                    zstd_close},
};

const char *codec_name(enum codec codec)
{
    return (unsigned)codec < CODEC_COUNT ? rows[codec].name : "unknown";
}

static enum status compress_with(enum codec codec, bool is_tight, struct bytes in,
                                 struct writer *out)
{
    size_t before = out->len;
    enum status st;

    if ((unsigned)codec >= CODEC_COUNT)
        return STATUS_UNSUPPORTED_COMPRESSION;
    if (in.len > INT32_MAX) /* no batch holds that much */
        return STATUS_NO_MEMORY;
    st = is_tight ? rows[codec].compress_tight(in, out) : rows[codec].compress(in, out);
    if (st)
        out->len = before;
    return st;
}

enum status compress(enum codec codec, struct bytes in, struct writer *out)
{
    return compress_with(codec, false, in, out);
}

enum status compress_tight(enum codec codec, struct bytes in, struct writer *out)
{
    return compress_with(codec, true, in, out);
}

/* ---- unfolding -----------------------------------------------------------------------
 */

size_t codec_window(enum codec codec, struct bytes in)
{
    return codec == CODEC_ZSTD     ? zstd_window(in)
           : codec == CODEC_SNAPPY ? snappy_frame_window(in)
           : codec == CODEC_LZ4    ? lz4_window(in)
                                   : 32 << 10;
}

struct unfolding {
    const struct row *row;
    void *stream;
    struct bytes all, left;
};

static enum status begin(struct unfolding *u, enum codec codec, struct bytes in,
                         size_t limit)
{
    if (codec == CODEC_NONE || (unsigned)codec >= CODEC_COUNT)
        return STATUS_UNSUPPORTED_COMPRESSION;
    if (in.len > INT32_MAX) /* no batch holds that much */
        return STATUS_CORRUPT_MESSAGE;
    *u = (struct unfolding){&rows[codec], rows[codec].open(limit), in, in};
    return u->stream != NULL ? STATUS_OK : STATUS_NO_MEMORY;
}

static void end(struct unfolding *u)
{
    u->row->close(u->stream, u->all);
}

enum status unfolding_next(struct unfolding *u, uint8_t *at, size_t *len)
{
    const size_t left = u->left.len;
    enum status st = u->row->step(u->stream, &u->left, at, len);

    if (st == STATUS_AGAIN && u->left.len == left && *len == 0)
        return STATUS_CORRUPT_MESSAGE; /* cut off */
    return st == STATUS_OK && u->left.len > 0 ? STATUS_CORRUPT_MESSAGE : st;
}

enum status unfolding_new(struct unfolding **out, enum codec codec, struct bytes in,
                          size_t limit)
{
    struct unfolding *u = malloc(sizeof *u);
    enum status st = u != NULL ? begin(u, codec, in, limit) : STATUS_NO_MEMORY;

    if (st)
        free(u);
    else
        *out = u;
    return st;
}

void unfolding_free(struct unfolding *u)
{
    if (u == NULL)
        return;
    end(u);
    free(u);
}

static enum status unfold_all(struct unfolding *u, size_t limit, struct writer *out)
{
    enum { PIECE = 65536 };
    const size_t before = out->len;
    enum status st = STATUS_AGAIN;

    while (st == STATUS_AGAIN) {
        size_t made = PIECE;
        uint8_t *at = write_reserve(out, PIECE);

        if (at == NULL)
            return STATUS_NO_MEMORY;
        st = unfolding_next(u, at, &made);
        if (st != STATUS_AGAIN && st != STATUS_OK)
            return st;
        out->len -= PIECE - made;
        if (out->len - before > limit)
            return STATUS_MESSAGE_TOO_LARGE;
    }
    return st;
}

static enum status unfold(enum codec codec, struct bytes in, size_t limit,
                          struct writer *out)
{
    struct unfolding u;
    enum status st;

    if (codec == CODEC_NONE)
        return in.len > limit ? STATUS_MESSAGE_TOO_LARGE : copy(in, out);
    if (codec == CODEC_SNAPPY && in.len <= INT32_MAX)
        return snappy_frame_decompress(in, limit, out);
    st = begin(&u, codec, in, limit);
    if (st)
        return st;
    st = unfold_all(&u, limit, out);
    end(&u);
    return st;
}

enum status decompress(enum codec codec, struct bytes in, size_t limit,
                       struct writer *out)
{
    const size_t before = out->len;
    enum status st = unfold(codec, in, limit, out);

    if (st)
        out->len = before;
    return st;
}
