/* SPDX-License-Identifier: Apache-2.0
 *
 * Codecs for record batches, one table row each, numbered as in the batch attributes.
 * What is written every Kafka client reads, and what any of them writes is read. */
#pragma once

#include "proto/base/bytes.h"

enum codec {
    CODEC_NONE = 0,
    CODEC_GZIP = 1,
    CODEC_SNAPPY = 2,
    CODEC_LZ4 = 3,
    CODEC_ZSTD = 4,
};

enum { CODEC_COUNT = 5 };

/* "none", "gzip", ...; "unknown" outside of the table. */
const char *codec_name(enum codec codec);

/* Append the compressed form of `in`. NO_MEMORY; UNSUPPORTED_COMPRESSION for a number
 * outside of the table. */
STATUS_MUST_CHECK enum status compress(enum codec codec, struct bytes in,
                                       struct writer *out);

/* The same with settings that take several times as long and give less output. The zstd
 * window then covers all of `in`, up to the 128 MiB that decoders accept by default. */
STATUS_MUST_CHECK enum status compress_tight(enum codec codec, struct bytes in,
                                             struct writer *out);

/* Append what `in` decompresses to, at most `limit` bytes of it: MESSAGE_TOO_LARGE
 * beyond, CORRUPT_MESSAGE if `in` is not a whole stream of the codec. (Snappy has no end
 * mark: a stream cut between two of its blocks counts as whole, and lacks records.) */
STATUS_MUST_CHECK enum status decompress(enum codec codec, struct bytes in, size_t limit,
                                         struct writer *out);

/* The same in steps, for who does not need all of it at a time. What comes out is bounded
 * by what is asked for, never by what the stream claims of itself. */
struct unfolding;

/* The most decompressed bytes that the codec keeps at a time. `in` may be malformed. */
size_t codec_window(enum codec codec, struct bytes in);

/* `in` is borrowed. Nobody wants more than `limit` bytes of it: a codec that unfolds
 * whole blocks makes no larger one. UNSUPPORTED_COMPRESSION (for CODEC_NONE, too),
 * NO_MEMORY. */
STATUS_MUST_CHECK enum status unfolding_new(struct unfolding **out, enum codec codec,
                                            struct bytes in, size_t limit);
/* Put at most `*len` bytes at `at` and say in `*len` how many. AGAIN while there may be
 * more, OK when these were the last, CORRUPT_MESSAGE, MESSAGE_TOO_LARGE, NO_MEMORY. */
STATUS_MUST_CHECK enum status unfolding_next(struct unfolding *u, uint8_t *at,
                                             size_t *len);
void unfolding_free(struct unfolding *u); /* NULL is fine */
