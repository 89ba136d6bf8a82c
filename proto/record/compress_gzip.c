/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/record/codecs.h"

#include <stdlib.h>
#include <zlib.h>

/* The largest window, and 16 for gzip's header and checksum (RFC 1952) around it. */
enum { WINDOW = MAX_WBITS + 16, MEMORY_LEVEL = 8 };

static enum status gzip_compress_at(int level, struct bytes in, struct writer *out)
{
    z_stream z = {.next_in = (Bytef *)(uintptr_t)in.data, .avail_in = (uInt)in.len};
    enum status st = STATUS_NO_MEMORY;
    size_t bound;

    if (deflateInit2(&z, level, Z_DEFLATED, WINDOW, MEMORY_LEVEL, Z_DEFAULT_STRATEGY) !=
        Z_OK)
        return STATUS_NO_MEMORY;
    bound = deflateBound(&z, in.len);
    z.avail_out = (uInt)bound;
    z.next_out = write_reserve(out, bound);
    if (z.next_out != NULL && deflate(&z, Z_FINISH) == Z_STREAM_END) {
        out->len -= z.avail_out;
        st = STATUS_OK;
    }
    deflateEnd(&z);
    return st;
}

enum status gzip_compress(struct bytes in, struct writer *out)
{
    return gzip_compress_at(Z_DEFAULT_COMPRESSION, in, out);
}

/* The best level can take a second per megabyte, so large inputs do without it. */
enum status gzip_compress_tight(struct bytes in, struct writer *out)
{
    enum { BEST_BYTES_MAX = 1 << 20, LARGE_LEVEL = 7 };

    return gzip_compress_at(in.len <= BEST_BYTES_MAX ? Z_BEST_COMPRESSION : LARGE_LEVEL,
                            in, out);
}

enum status gzip_step(void *stream, struct bytes *in, uint8_t *at, size_t *len)
{
    z_stream *z = stream;
    int result;

    z->next_in = (Bytef *)(uintptr_t)in->data;
    z->avail_in = (uInt)in->len;
    z->next_out = at;
    z->avail_out = (uInt)*len;
    result = inflate(z, Z_NO_FLUSH);
    *in = (struct bytes){z->next_in, z->avail_in};
    *len -= z->avail_out;
    if (result == Z_MEM_ERROR)
        return STATUS_NO_MEMORY;
    if (result == Z_STREAM_END) {
        if (in->len == 0)
            return STATUS_OK;
        inflateReset(z); /* a stream may have several members */
        return STATUS_AGAIN;
    }
    /* Z_BUF_ERROR: there was nothing left to read. */
    return result == Z_OK || result == Z_BUF_ERROR ? STATUS_AGAIN
                                                   : STATUS_CORRUPT_MESSAGE;
}

void *gzip_open(size_t limit)
{
    z_stream *z = calloc(1, sizeof *z);

    if (z != NULL && inflateInit2(z, WINDOW) == Z_OK)
        return z;
    free(z);
    return NULL;
}

void gzip_close(void *stream, struct bytes in)
{
    (void)in;
    inflateEnd(stream);
    free(stream);
}
