/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/record/codecs.h"

#include <lz4frame.h>
#include <stdatomic.h>

/* Independent blocks of 64 KiB and no checksums of its own: the batch has one. Kafka's
 * Java client refuses dependent blocks. */
static const LZ4F_preferences_t preferences = {
    .frameInfo = {.blockSizeID = LZ4F_max64KB, .blockMode = LZ4F_blockIndependent},
};

static enum status lz4_compress_with(const LZ4F_preferences_t *p, struct bytes in,
                                     struct writer *out)
{
    size_t bound = LZ4F_compressFrameBound(in.len, p), len;
    uint8_t *at = write_reserve(out, bound);

    if (at == NULL)
        return STATUS_NO_MEMORY;
    len = LZ4F_compressFrame(at, bound, in.data, in.len, p);
    if (LZ4F_isError(len))
        return STATUS_NO_MEMORY;
    out->len -= bound - len;
    return STATUS_OK;
}

enum status lz4_compress(struct bytes in, struct writer *out)
{
    return lz4_compress_with(&preferences, in, out);
}

enum status lz4_compress_tight(struct bytes in, struct writer *out)
{
    enum { HIGH_COMPRESSION_LEVEL = 9 };
    LZ4F_preferences_t tight = preferences;

    tight.compressionLevel = HIGH_COMPRESSION_LEVEL;
    return lz4_compress_with(&tight, in, out);
}

enum status lz4_step(void *stream, struct bytes *in, uint8_t *at, size_t *len)
{
    size_t used = in->len, hint = LZ4F_decompress(stream, at, len, in->data, &used, NULL);

    if (LZ4F_isError(hint))
        return STATUS_CORRUPT_MESSAGE;
    *in = (struct bytes){in->data + used, in->len - used};
    return hint == 0 ? STATUS_OK : STATUS_AGAIN;
}

/* A context has buffers of two blocks, and making them anew costs much more than a small
 * batch. So the last one is kept for whoever comes next; the others make their own. */
static _Atomic(LZ4F_dctx *) spare_context;

size_t lz4_window(struct bytes in)
{
    enum { AT_BLOCK_DESCRIPTOR = 5 }; /* its size id is 4 for 64 KiB, up to 7 for 4 MiB */

    return in.len > AT_BLOCK_DESCRIPTOR
               ? (size_t)512 << 2 * (in.data[AT_BLOCK_DESCRIPTOR] >> 4 & 7)
               : 0;
}

void *lz4_open(size_t limit)
{
    LZ4F_dctx *context = atomic_exchange(&spare_context, NULL);

    if (context == NULL &&
        LZ4F_isError(LZ4F_createDecompressionContext(&context, LZ4F_VERSION)))
        return NULL;
    return context;
}

void lz4_close(void *stream, struct bytes in)
{
    LZ4F_dctx *context = stream;

    if (lz4_window(in) == 128 << 10) { /* larger blocks would leave large buffers */
        LZ4F_resetDecompressionContext(context);
        context = atomic_exchange(&spare_context, context);
    }
    LZ4F_freeDecompressionContext(context);
}
