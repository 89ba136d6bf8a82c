/* SPDX-License-Identifier: Apache-2.0
 *
 * The codecs as Kafka's clients read and write them, and nothing that is larger inside
 * than the reader is ready for. */
#include "proto/record/compress.h"

#include "proto/base/prng.h"
#include "tests/support/suite.h"

#include <string.h>

/* Half words, half chance. */
static struct bytes sample(size_t len)
{
    static uint8_t data[300000];
    struct prng random;

    prng_init(&random, len);
    for (size_t i = 0; i < len; i++)
        data[i] =
            i / 40 % 2 ? (uint8_t)prng_next(&random) : (uint8_t) "leat mill "[i % 10];
    return (struct bytes){data, len};
}

static struct writer packed(enum codec codec, struct bytes in)
{
    struct writer out = writer_growing();

    ck_assert_int_eq(compress(codec, in, &out), STATUS_OK);
    return out;
}

static struct bytes view(const struct writer *w)
{
    return (struct bytes){w->data, w->len};
}

START_TEST(the_window_follows_from_the_headers)
{
    static const size_t windows[] = {32 << 10, 32 << 10, 128 << 10, 384 << 10};
    /* Two RLE blocks in a window of 128 MiB, then the magic of a skippable frame. */
    uint8_t frame[] = "\x28\xb5\x2f\xfd\0\x88\2\0\1x\3\0\1x\x50\x2a\x4d\x18";

    for (enum codec c = CODEC_GZIP; c <= CODEC_ZSTD; c++) {
        struct writer out = packed(c, sample(300000));

        ck_assert_uint_eq(codec_window(c, view(&out)), windows[c - 1]);
        for (out.len = 0; out.len < 40; out.len++)
            ck_assert_uint_le(codec_window(c, view(&out)), windows[c - 1]);
        writer_release(&out);
    }
    ck_assert_uint_eq(codec_window(CODEC_ZSTD, (struct bytes){frame, 14}), 256 << 10);
    ck_assert_uint_eq(codec_window(CODEC_ZSTD, (struct bytes){frame, 18}), 128 << 20);
    frame[5] = 0x34;
    ck_assert_uint_eq(codec_window(CODEC_ZSTD, (struct bytes){frame, 14}), 96 << 10);
    ck_assert_uint_eq(codec_window(CODEC_SNAPPY, bytes_of("\3\10abc")), 3);
}
END_TEST

START_TEST(what_goes_in_comes_out)
{
    static const size_t sizes[] = {0, 1, 100, 65535, 65536, 65537, 300000};

    for (unsigned c = 0; c < CODEC_COUNT; c++)
        for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
            struct bytes in = sample(sizes[i]);
            struct writer small = packed((enum codec)c, in), out = writer_growing();

            write_text(&out, "before");
            ck_assert_int_eq(decompress((enum codec)c, view(&small), in.len, &out),
                             STATUS_OK);
            ck_assert_uint_eq(out.len, 6 + in.len);
            ck_assert_mem_eq(out.data + 6, in.data, in.len);
            writer_release(&out);
            writer_release(&small);
        }
}
END_TEST

/* Kafka's Java client refuses lz4 frames whose blocks depend on each other, and expects
 * 64 KiB blocks: FLG 0x60 (version 1, independent), BD 0x40, no sums, no sizes. */
START_TEST(lz4_frame_is_what_kafka_expects)
{
    struct writer small = packed(CODEC_LZ4, sample(300000));

    ck_assert_mem_eq(small.data, "\x04\x22\x4d\x18\x60\x40\x82", 7);
    ck_assert_mem_eq(small.data + small.len - 4, "\0\0\0\0", 4); /* end mark */
    writer_release(&small);
}
END_TEST

/* Magic, version 1, readable by version 1; the first block's length. */
START_TEST(snappy_is_framed_as_java_does)
{
    struct writer small = packed(CODEC_SNAPPY, bytes_of("leat"));

    ck_assert_uint_eq(small.len, 26);
    ck_assert_mem_eq(small.data, "\x82SNAPPY\0\0\0\0\1\0\0\0\1\0\0\0\6\4\14leat", 26);
    writer_release(&small);
}
END_TEST

/* "leat leat ... leat\n", 50 bytes, as others wrote it: lz4's tool without and with a
 * checksum of the content; python3-kafka's gzip, snappy in two blocks and bare; zstd with
 * its size, and as a stream without one and with a checksum. */
static const uint8_t lz4_plain[] = {0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82, 0x0f,
                                    0x00, 0x00, 0x00, 0x5f, 0x6c, 0x65, 0x61, 0x74,
                                    0x20, 0x05, 0x00, 0x15, 0x50, 0x6c, 0x65, 0x61,
                                    0x74, 0x0a, 0x00, 0x00, 0x00, 0x00};
static const uint8_t lz4_summed[] = {0x04, 0x22, 0x4d, 0x18, 0x64, 0x40, 0xa7, 0x0f, 0x00,
                                     0x00, 0x00, 0x5f, 0x6c, 0x65, 0x61, 0x74, 0x20, 0x05,
                                     0x00, 0x15, 0x50, 0x6c, 0x65, 0x61, 0x74, 0x0a, 0x00,
                                     0x00, 0x00, 0x00, 0x4a, 0xa2, 0xda, 0xf4};
static const uint8_t gzip[] = {0x1f, 0x8b, 0x08, 0x00, 0x49, 0x7b, 0x23, 0x6b, 0x02, 0xff,
                               0xcb, 0x49, 0x4d, 0x2c, 0x51, 0xc8, 0x21, 0x81, 0xe0, 0x02,
                               0x00, 0x20, 0x17, 0xbc, 0x14, 0x32, 0x00, 0x00, 0x00};
static const uint8_t snappy_framed[] = {
    0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00,
    0x00, 0x01, 0x00, 0x00, 0x00, 0x0a, 0x1e, 0x10, 0x6c, 0x65, 0x61, 0x74, 0x20, 0x62,
    0x05, 0x00, 0x00, 0x00, 0x00, 0x16, 0x14, 0x4c, 0x6c, 0x65, 0x61, 0x74, 0x20, 0x6c,
    0x65, 0x61, 0x74, 0x20, 0x6c, 0x65, 0x61, 0x74, 0x20, 0x6c, 0x65, 0x61, 0x74, 0x0a};
static const uint8_t snappy_bare[] = {0x32, 0x10, 0x6c, 0x65, 0x61, 0x74,
                                      0x20, 0xae, 0x05, 0x00, 0x00, 0x0a};
static const uint8_t zstd_sized[] = {0x28, 0xb5, 0x2f, 0xfd, 0x20, 0x32, 0x65,
                                     0x00, 0x00, 0x30, 0x6c, 0x65, 0x61, 0x74,
                                     0x20, 0x0a, 0x01, 0x00, 0xc1, 0x2c, 0x5a};
static const uint8_t zstd_summed[] = {
    0x28, 0xb5, 0x2f, 0xfd, 0x04, 0x58, 0x65, 0x00, 0x00, 0x30, 0x6c, 0x65, 0x61,
    0x74, 0x20, 0x0a, 0x01, 0x00, 0xc1, 0x2c, 0x5a, 0xed, 0x85, 0xf1, 0x83};
static const struct foreign {
    enum codec codec;
    struct bytes bytes;
} foreign[] = {
    {CODEC_LZ4, {lz4_plain, sizeof lz4_plain}},
    {CODEC_LZ4, {lz4_summed, sizeof lz4_summed}},
    {CODEC_GZIP, {gzip, sizeof gzip}},
    {CODEC_SNAPPY, {snappy_framed, sizeof snappy_framed}},
    {CODEC_SNAPPY, {snappy_bare, sizeof snappy_bare}},
    {CODEC_ZSTD, {zstd_sized, sizeof zstd_sized}},
    {CODEC_ZSTD, {zstd_summed, sizeof zstd_summed}},
};

START_TEST(foreign_streams_are_read)
{
    for (size_t i = 0; i < sizeof foreign / sizeof foreign[0]; i++) {
        struct writer out = writer_growing();

        ck_assert_int_eq(decompress(foreign[i].codec, foreign[i].bytes, 50, &out),
                         STATUS_OK);
        ck_assert_uint_eq(out.len, 50);
        ck_assert_mem_eq(out.data, "leat leat ", 10);
        ck_assert_mem_eq(out.data + 45, "leat\n", 5);
        writer_release(&out);
    }
}
END_TEST

/* Formats that are a series of streams may hold several. */
START_TEST(joined_streams_are_one)
{
    static const enum codec codecs[] = {CODEC_GZIP, CODEC_ZSTD};

    for (size_t i = 0; i < 2; i++) {
        struct writer small = packed(codecs[i], bytes_of("leat ")),
                      out = writer_growing();

        ck_assert_int_eq(compress(codecs[i], bytes_of("mill"), &small), STATUS_OK);
        ck_assert_int_eq(decompress(codecs[i], view(&small), 9, &out), STATUS_OK);
        ck_assert_uint_eq(out.len, 9);
        ck_assert_mem_eq(out.data, "leat mill", 9);
        writer_release(&out);
        writer_release(&small);
    }
}
END_TEST

START_TEST(output_is_capped)
{
    static uint8_t zeros[300000];

    for (unsigned c = CODEC_GZIP; c < CODEC_COUNT; c++) {
        enum codec codec = (enum codec)c;
        struct writer small = packed(codec, (struct bytes){zeros, sizeof zeros});
        struct writer out = writer_growing();

        ck_assert_uint_lt(small.len, 20000);
        ck_assert_int_eq(decompress(codec, view(&small), sizeof zeros - 1, &out),
                         STATUS_MESSAGE_TOO_LARGE);
        ck_assert_uint_eq(out.len, 0);
        ck_assert_int_eq(decompress(codec, view(&small), 10, &out),
                         STATUS_MESSAGE_TOO_LARGE);
        ck_assert_uint_le(out.capacity, 1 << 20);
        ck_assert_int_eq(decompress(CODEC_NONE, view(&small), small.len - 1, &out),
                         STATUS_MESSAGE_TOO_LARGE);
        ck_assert_int_eq(decompress(codec, view(&small), sizeof zeros, &out), STATUS_OK);
        writer_release(&out);
        writer_release(&small);
    }
}
END_TEST

/* Ten bytes that claim to be four gigabytes get no memory for it. */
START_TEST(claims_are_not_believed)
{
    static const uint8_t bare[] = {0xff, 0xff, 0xff, 0xff, 0x0f, 0x04, 'l', 'e'};
    static const uint8_t framed[] = {0x82, 'S', 'N',  'A',  'P',  'P',  'Y', 0,  0, 0,
                                     0,    1,   0,    0,    0,    1,    0,   0,  0, 8,
                                     255,  255, 0xff, 0xff, 0x0f, 0x04, 'l', 'e'};
    static const uint8_t long_block[] = {0x82, 'S', 'N', 'A', 'P',  'P',  'Y',
                                         0,    0,   0,   0,   1,    0,    0,
                                         0,    1,   127, 255, 0xff, 0xff, 4};
    const struct bytes claims[] = {
        {bare, sizeof bare}, {framed, sizeof framed}, {long_block, sizeof long_block}};

    for (size_t i = 0; i < sizeof claims / sizeof claims[0]; i++) {
        struct writer out = writer_growing();

        ck_assert_int_eq(decompress(CODEC_SNAPPY, claims[i], SIZE_MAX, &out),
                         STATUS_CORRUPT_MESSAGE);
        ck_assert_uint_eq(out.capacity, 0);
        writer_release(&out);
    }
}
END_TEST

START_TEST(no_block_is_larger_than_what_is_wanted)
{
    uint8_t block[100] = {0x90, 0x03}; /* unfolds to 400 bytes, it says */
    const struct bytes in = {block, sizeof block};
    struct unfolding *u;
    uint8_t out[500];
    size_t len = sizeof out;

    ck_assert_int_eq(unfolding_new(&u, CODEC_SNAPPY, in, 399), STATUS_OK);
    ck_assert_int_eq(unfolding_next(u, out, &len), STATUS_MESSAGE_TOO_LARGE);
    unfolding_free(u);
}
END_TEST

/* Snappy's frame has no end mark: after its head it may end before any block. */
static bool is_whole(enum codec codec, size_t len)
{
    enum { HEAD = 16 };

    return codec == CODEC_SNAPPY && len == HEAD;
}

START_TEST(every_truncation_is_refused)
{
    for (unsigned c = CODEC_GZIP; c < CODEC_COUNT; c++) {
        enum codec codec = (enum codec)c;
        struct writer small = packed(codec, sample(1000)), out = writer_growing();

        for (size_t len = 0; len < small.len; len++)
            ck_assert_int_eq(
                decompress(codec, (struct bytes){small.data, len}, 1 << 20, &out),
                is_whole(codec, len) ? STATUS_OK : STATUS_CORRUPT_MESSAGE);
        write_u8(&small, 0); /* and so is anything behind the stream */
        ck_assert_int_eq(decompress(codec, view(&small), 1 << 20, &out),
                         STATUS_CORRUPT_MESSAGE);
        ck_assert_uint_eq(out.len, 0);
        writer_release(&out);
        writer_release(&small);
    }
}
END_TEST

/* Contexts are used again; whatever a broken stream left in one must not be seen. */
START_TEST(broken_stream_leaves_no_trace)
{
    for (unsigned c = CODEC_GZIP; c < CODEC_COUNT; c++) {
        enum codec codec = (enum codec)c;
        struct bytes in = sample(70000);
        struct writer small = packed(codec, in), out = writer_growing();

        for (size_t cut = 1; cut < small.len; cut += 997) {
            ck_assert_int_eq(
                decompress(codec, (struct bytes){small.data, cut}, 1 << 20, &out),
                STATUS_CORRUPT_MESSAGE);
            ck_assert_int_eq(decompress(codec, view(&small), 1 << 20, &out), STATUS_OK);
            ck_assert_uint_eq(out.len, in.len);
            ck_assert_mem_eq(out.data, in.data, in.len);
            out.len = 0;
        }
        writer_release(&out);
        writer_release(&small);
    }
}
END_TEST

START_TEST(codecs_have_names)
{
    ck_assert_str_eq(codec_name(CODEC_NONE), "none");
    ck_assert_str_eq(codec_name(CODEC_ZSTD), "zstd");
    ck_assert_str_eq(codec_name((enum codec)7), "unknown");
}
END_TEST

START_TEST(absent_codecs_say_so)
{
    static const enum codec absent[] = {(enum codec)5, (enum codec)7};
    struct writer out = writer_growing();

    for (size_t i = 0; i < sizeof absent / sizeof absent[0]; i++) {
        ck_assert_int_eq(compress(absent[i], sample(9), &out),
                         STATUS_UNSUPPORTED_COMPRESSION);
        ck_assert_int_eq(decompress(absent[i], sample(9), 100, &out),
                         STATUS_UNSUPPORTED_COMPRESSION);
    }
    writer_release(&out);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, the_window_follows_from_the_headers);
    tcase_add_test(tc, what_goes_in_comes_out);
    tcase_add_test(tc, lz4_frame_is_what_kafka_expects);
    tcase_add_test(tc, snappy_is_framed_as_java_does);
    tcase_add_test(tc, foreign_streams_are_read);
    tcase_add_test(tc, joined_streams_are_one);
    tcase_add_test(tc, output_is_capped);
    tcase_add_test(tc, claims_are_not_believed);
    tcase_add_test(tc, no_block_is_larger_than_what_is_wanted);
    tcase_add_test(tc, every_truncation_is_refused);
    tcase_add_test(tc, broken_stream_leaves_no_trace);
    tcase_add_test(tc, codecs_have_names);
    tcase_add_test(tc, absent_codecs_say_so);
}
