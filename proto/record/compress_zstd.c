/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/record/codecs.h"

#include "proto/base/amount.h"

#include <stdatomic.h>
#include <zstd.h>
#include <zstd_errors.h>

/* Making a context costs more than a small batch: the last one of each kind is kept for
 * whoever comes next, unless a frame with a large window blew it up. */
static _Atomic(ZSTD_CCtx *) spare_writer;
static _Atomic(ZSTD_DCtx *) spare_reader;
enum { KEPT_MAX = 4 << 20 };

enum status zstd_compress(struct bytes in, struct writer *out)
{
    ZSTD_CCtx *context = atomic_exchange(&spare_writer, NULL);
    size_t bound = ZSTD_compressBound(in.len), len;
    uint8_t *at = write_reserve(out, bound);
    enum status st = STATUS_NO_MEMORY;

    if (context == NULL)
        context = ZSTD_createCCtx();
    if (at != NULL && context != NULL) {
        len = ZSTD_compressCCtx(context, at, bound, in.data, in.len, ZSTD_CLEVEL_DEFAULT);
        if (!ZSTD_isError(len)) {
            out->len -= bound - len;
            st = STATUS_OK;
        }
    }
    ZSTD_freeCCtx(atomic_exchange(&spare_writer, context));
    return st;
}

/* The context is not kept: its tables are large. The library shrinks the window to the
 * input. Large inputs get the window only, as the higher level would take seconds. */
enum status zstd_compress_tight(struct bytes in, struct writer *out)
{
    enum { LEVEL = 9, LEVEL_BYTES_MAX = 4 << 20, WINDOW_LOG = 27 };
    ZSTD_CCtx *context = ZSTD_createCCtx();
    size_t bound = ZSTD_compressBound(in.len), len;
    uint8_t *at = write_reserve(out, bound);
    enum status st = STATUS_NO_MEMORY;

    if (at != NULL && context != NULL) {
        ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel,
                               in.len <= LEVEL_BYTES_MAX ? LEVEL : ZSTD_CLEVEL_DEFAULT);
        ZSTD_CCtx_setParameter(context, ZSTD_c_windowLog, WINDOW_LOG);
        ZSTD_CCtx_setParameter(context, ZSTD_c_enableLongDistanceMatching, 1);
        len = ZSTD_compress2(context, at, bound, in.data, in.len);
        if (!ZSTD_isError(len)) {
            out->len -= bound - len;
            st = STATUS_OK;
        }
    }
    ZSTD_freeCCtx(context);
    return st;
}

enum status zstd_step(void *stream, struct bytes *in, uint8_t *at, size_t *len)
{
    ZSTD_inBuffer from = {in->data, in->len, 0};
    ZSTD_outBuffer to = {at, *len, 0};
    size_t hint = ZSTD_decompressStream(stream, &to, &from);

    if (ZSTD_isError(hint))
        return ZSTD_getErrorCode(hint) == ZSTD_error_memory_allocation
                   ? STATUS_NO_MEMORY
                   : STATUS_CORRUPT_MESSAGE;
    *in = (struct bytes){in->data + from.pos, in->len - from.pos};
    *len = to.pos;
    /* After the last frame nothing is left; a stream may have several. */
    return hint == 0 && in->len == 0 ? STATUS_OK : STATUS_AGAIN;
}

/* RFC 8878, 3.1.1. Streaming encoders declare a large window for little data, so the
 * number of blocks bounds it, too. */
size_t zstd_window(struct bytes in)
{
    enum { MAGIC = 0x28b52ffd, SINGLE_SEGMENT = 0x20, CHECKSUM = 4, RLE = 1 };
    struct reader r = reader_of(in.data, in.len);
    uint64_t most = 0;

    while (read_u32(&r) == MAGIC) {
        const unsigned flags = read_u8(&r),
                       log = flags & SINGLE_SEGMENT ? 0xff : read_u8(&r);
        uint64_t bytes = 0;

        read_bytes(&r, (1u << (flags & 3)) / 2); /* dictionary id, then content size */
        read_bytes(&r, flags >= SINGLE_SEGMENT ? 1u << (flags >> 6) : 0);
        for (unsigned head = 0; !(head & 1) && !r.failed; bytes += ZSTD_BLOCKSIZE_MAX) {
            head = read_u8(&r);
            head |= (unsigned)__builtin_bswap16(read_u16(&r)) << 8;
            read_bytes(&r, (head >> 1 & 3) == RLE ? 1 : head >> 3);
        }
        read_bytes(&r, flags & CHECKSUM);
        most =
            amount_max(most, amount_min(bytes, (uint64_t)(8 + log % 8) << (7 + log / 8)));
    }
    return r.failed ? most : 128 << 20; /* a skippable or legacy frame */
}

/* The window of a frame is the peer's word: the library sets aside up to 128 MiB of
 * address space for it, of which only what is unfolded gets memory. */
void *zstd_open(size_t limit)
{
    ZSTD_DCtx *context = atomic_exchange(&spare_reader, NULL);

    return context != NULL ? context : ZSTD_createDCtx();
}

void zstd_close(void *stream, struct bytes in)
{
    ZSTD_DCtx *context = stream;

    (void)in;
    if (ZSTD_sizeof_DCtx(context) <= KEPT_MAX) {
        ZSTD_DCtx_reset(context, ZSTD_reset_session_only);
        context = atomic_exchange(&spare_reader, context);
    }
    ZSTD_freeDCtx(context);
}
