/* SPDX-License-Identifier: Apache-2.0
 *
 * What each codec gives to the table in compress.c, one file per codec. Nobody else
 * includes this: compress.h is the door.
 *
 * A `_compress` appends the compressed form of `in`, which is never longer than a batch
 * may be; when it fails, what it appended is taken back by the caller. */
#pragma once

#include "proto/base/bytes.h"

/* One step of unfolding a stream: take some bytes off the front of `in`, put at most
 * `*len` bytes at `at` and say in `*len` how many. AGAIN while the stream goes on, OK
 * when it has ended, CORRUPT_MESSAGE, NO_MEMORY. */
typedef enum status unfold_step(void *stream, struct bytes *in, uint8_t *at, size_t *len);

/* A stream to begin with; NULL: no memory. What it must unfold in one go has at most
 * `limit` bytes, else the step says MESSAGE_TOO_LARGE. */
typedef void *unfold_open(size_t limit);

enum status gzip_compress(struct bytes in, struct writer *out);
enum status gzip_compress_tight(struct bytes in, struct writer *out);
unfold_open gzip_open;
unfold_step gzip_step;
/* `in` is the stream from its beginning. */
void gzip_close(void *stream, struct bytes in);

enum status snappy_frame_compress(struct bytes in, struct writer *out);
unfold_open snappy_frame_open;
unfold_step snappy_frame_step;
size_t snappy_frame_window(struct bytes in);
void snappy_frame_close(void *stream, struct bytes in);
/* All of it at once, where that is wanted: without a copy. */
enum status snappy_frame_decompress(struct bytes in, size_t limit, struct writer *out);

enum status lz4_compress(struct bytes in, struct writer *out);
enum status lz4_compress_tight(struct bytes in, struct writer *out);
unfold_open lz4_open;
unfold_step lz4_step;
size_t lz4_window(struct bytes in);
void lz4_close(void *stream, struct bytes in);

enum status zstd_compress(struct bytes in, struct writer *out);
enum status zstd_compress_tight(struct bytes in, struct writer *out);
unfold_open zstd_open;
unfold_step zstd_step;
size_t zstd_window(struct bytes in);
void zstd_close(void *stream, struct bytes in);
