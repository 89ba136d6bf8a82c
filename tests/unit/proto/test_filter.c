/* SPDX-License-Identifier: Apache-2.0
 *
 * What is left of a batch when records go: the others as they were, under the same
 * header. */
#include "proto/record/filter.h"

#include "proto/base/crc32c.h"
#include "proto/record/build.h"
#include "tests/support/suite.h"

#include <string.h>

enum { RECORDS = 10, LIMIT = 1 << 20 };

/* A bit for each record that stays. */
static bool by_bit(void *ctx, const struct record *r)
{
    const unsigned *bits = ctx;

    return *bits >> (r->offset - 700) & 1;
}

/* Ten records at offset 700 of epoch 9, of producer 5; the later, the newer, but for the
 * first one. */
static struct bytes ten(struct build *b, enum codec codec)
{
    static const struct build_producer producer = {5, 2, 40};
    const struct record_header header = {bytes_of("h"), bytes_of("1")};
    struct bytes out;

    build_init(b);
    build_begin(b);
    for (int i = 0; i < RECORDS; i++) {
        char key[8] = {'k', (char)('0' + i)};

        build_add(b, i == 0 ? 5000 : 1000 + i, bytes_of(key),
                  i % 3 ? bytes_of("a value that can be compressed, aaaaaaaaaaaaaaaaa")
                        : (struct bytes){0},
                  &header, i % 2 ? 1 : 0);
    }
    ck_assert_int_eq(build_finish(b, codec, producer, &out), STATUS_OK);
    batch_stamp((uint8_t *)(uintptr_t)out.data, 700, 9);
    return out;
}

static struct bytes filtered(struct bytes data, unsigned bits, struct writer *out,
                             int32_t *left)
{
    const struct filter f = {by_bit, &bits, LIMIT};

    out->len = 0;
    write_text(out, "before");
    ck_assert_int_eq(filter_batch(&f, data, out, left), STATUS_OK);
    ck_assert_mem_eq(out->data, "before", 6);
    return (struct bytes){out->data + 6, out->len - 6};
}

static void expect_same_header(const struct batch *a, const struct batch *b)
{
    ck_assert_int_eq(a->base_offset, b->base_offset);
    ck_assert_int_eq(a->last_offset_delta, b->last_offset_delta);
    ck_assert_int_eq(a->leader_epoch, b->leader_epoch);
    ck_assert_int_eq(a->producer_id, b->producer_id);
    ck_assert_int_eq(a->producer_epoch, b->producer_epoch);
    ck_assert_int_eq(a->base_sequence, b->base_sequence);
    ck_assert_int_eq(a->base_timestamp, b->base_timestamp);
}

static void expect_same_record(const struct record *a, const struct record *b)
{
    ck_assert_int_eq(a->offset, b->offset);
    ck_assert_int_eq(a->timestamp, b->timestamp);
    ck_assert(bytes_equal(a->key, b->key));
    ck_assert_int_eq(a->value.data == NULL, b->value.data == NULL);
    ck_assert(bytes_equal(a->value, b->value));
    ck_assert(bytes_equal(a->headers, b->headers));
}

static void expect(struct bytes before, struct bytes after, unsigned bits, int32_t left)
{
    struct iterate old, new;
    struct record a, b;
    int64_t newest = 0;

    ck_assert_int_eq(iterate_begin(&old, before, LIMIT), STATUS_OK);
    ck_assert_int_eq(iterate_begin(&new, after, LIMIT), STATUS_OK);
    ck_assert(batch_checksum_ok(&new.batch, after));
    ck_assert_uint_eq(new.batch.size, after.len);
    ck_assert_int_eq(new.batch.count, left);
    ck_assert_int_eq(left, __builtin_popcount(bits));
    expect_same_header(&old.batch, &new.batch);
    for (int i = 0; i < old.batch.count; i++) {
        ck_assert_int_eq(iterate_next(&old, &a), STATUS_OK);
        if (!(bits >> i & 1))
            continue;
        ck_assert_int_eq(iterate_next(&new, &b), STATUS_OK);
        expect_same_record(&a, &b);
        newest = b.timestamp > newest ? b.timestamp : newest;
    }
    ck_assert_int_eq(iterate_next(&new, &b), STATUS_AGAIN);
    ck_assert_int_eq(new.batch.max_timestamp, bits ? newest : old.batch.max_timestamp);
    iterate_end(&old);
    iterate_end(&new);
}

START_TEST(what_stays_is_as_it_was)
{
    struct writer out = writer_growing();
    int32_t left;

    for (int c = CODEC_NONE; c < CODEC_COUNT; c++) {
        struct build b;
        struct bytes data = ten(&b, (enum codec)c);

        for (unsigned bits = 0; bits < 1u << RECORDS; bits++) {
            struct bytes rest = filtered(data, bits, &out, &left);

            expect(data, rest, bits, left);
        }
        build_release(&b);
    }
    writer_release(&out);
}
END_TEST

START_TEST(a_whole_batch_keeps_its_bytes)
{
    struct writer out = writer_growing();
    struct build b;
    struct bytes data = ten(&b, CODEC_LZ4);
    int32_t left;

    ck_assert(bytes_equal(filtered(data, ~0u, &out, &left), data));
    ck_assert_int_eq(left, RECORDS);
    build_release(&b);
    writer_release(&out);
}
END_TEST

/* Records may go in several rounds, until there are none. */
START_TEST(the_rest_can_be_filtered_again)
{
    struct writer one = writer_growing(), two = writer_growing();
    struct build b;
    struct bytes data = ten(&b, CODEC_LZ4);
    struct bytes rest = filtered(data, 0x0f5, &one, &(int32_t){0});
    int32_t left;

    rest = filtered(rest, 0x3c4, &two, &left);
    expect(data, rest, 0x0c4, left);
    rest = filtered(rest, 0, &one, &left);
    ck_assert_int_eq(left, 0);
    ck_assert_uint_eq(rest.len, BATCH_HEADER);
    rest = filtered(rest, ~0u, &two, &left);
    ck_assert_int_eq(left, 0);
    ck_assert_uint_eq(rest.len, BATCH_HEADER);
    writer_release(&one);
    writer_release(&two);
    build_release(&b);
}
END_TEST

START_TEST(what_cannot_be_read_changes_nothing)
{
    struct filter f = {by_bit, &(unsigned){1}, 100};
    struct writer out = writer_growing();
    struct build b;
    struct bytes data = ten(&b, CODEC_LZ4);
    uint8_t *bytes = (uint8_t *)(uintptr_t)data.data;
    int32_t left;

    write_text(&out, "before");
    ck_assert_int_eq(filter_batch(&f, data, &out, &left), STATUS_MESSAGE_TOO_LARGE);
    f.limit = LIMIT;
    store_u32(bytes + BATCH_AT_COUNT, RECORDS + 1);
    ck_assert_int_eq(filter_batch(&f, data, &out, &left), STATUS_CORRUPT_MESSAGE);
    ck_assert_uint_eq(out.len, 6);
    build_release(&b);
    writer_release(&out);
}
END_TEST

/* The batch has Snappy's bare format, and the broker's framing makes it longer. */
START_TEST(records_that_compression_enlarges_are_stored_plain)
{
    const struct filter f = {by_bit, &(unsigned){1}, LIMIT};
    struct writer in = writer_growing(), out = writer_growing();
    struct bytes plain;
    struct build b;
    struct batch after;
    int32_t left;

    build_init(&b);
    build_begin(&b);
    build_add(&b, 1000, bytes_of("a"), bytes_of("1"), NULL, 0);
    build_add(&b, 1000, bytes_of("b"), bytes_of("2"), NULL, 0);
    ck_assert_int_eq(
        build_finish(&b, CODEC_NONE, (struct build_producer){-1, -1, -1}, &plain),
        STATUS_OK);
    write_bytes(&in, plain.data, BATCH_HEADER);
    write_u8(&in, (uint8_t)(plain.len - BATCH_HEADER));
    write_u8(&in, (uint8_t)((plain.len - BATCH_HEADER - 1) << 2)); /* one literal */
    write_bytes(&in, plain.data + BATCH_HEADER, plain.len - BATCH_HEADER);
    store_u32(in.data + BATCH_AT_LENGTH, (uint32_t)(in.len - BATCH_LENGTH_OVERHEAD));
    store_u16(in.data + BATCH_AT_ATTRIBUTES, CODEC_SNAPPY);
    batch_stamp(in.data, 700, 9);
    ck_assert_int_eq(filter_batch(&f, (struct bytes){in.data, in.len}, &out, &left),
                     STATUS_OK);
    ck_assert_int_eq(batch_parse((struct bytes){out.data, out.len}, &after), STATUS_OK);
    ck_assert_int_eq(after.attributes, CODEC_NONE);
    ck_assert_uint_lt(after.size, in.len);
    expect((struct bytes){in.data, in.len}, (struct bytes){out.data, out.len}, 1, left);
    build_release(&b);
    writer_release(&in);
    writer_release(&out);
}
END_TEST

START_TEST(tight_compression_is_smaller_and_reads_back)
{
    static const char *const words[] = {"leader ", "replica ", "offset ", "epoch "};
    struct writer text = writer_growing(), usual = writer_growing();
    struct writer tight = writer_growing(), back = writer_growing();
    const enum codec codec = (enum codec)_i;
    struct bytes in;

    for (uint32_t n = 0; text.len < 100000; n++)
        write_text(&text, words[crc32c(0, text.data, text.len % 997) * (n | 1) >> 30]);
    in = (struct bytes){text.data, text.len};
    ck_assert_int_eq(compress(codec, in, &usual), STATUS_OK);
    ck_assert_int_eq(compress_tight(codec, in, &tight), STATUS_OK);
    ck_assert_uint_le(tight.len + (codec != CODEC_NONE && codec != CODEC_SNAPPY),
                      usual.len);
    ck_assert_int_eq(
        decompress(codec, (struct bytes){tight.data, tight.len}, LIMIT, &back),
        STATUS_OK);
    ck_assert(bytes_equal(in, (struct bytes){back.data, back.len}));
    writer_release(&text);
    writer_release(&usual);
    writer_release(&tight);
    writer_release(&back);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, records_that_compression_enlarges_are_stored_plain);
    tcase_add_loop_test(tc, tight_compression_is_smaller_and_reads_back, 0, CODEC_COUNT);
    tcase_add_test(tc, what_stays_is_as_it_was);
    tcase_add_test(tc, a_whole_batch_keeps_its_bytes);
    tcase_add_test(tc, the_rest_can_be_filtered_again);
    tcase_add_test(tc, what_cannot_be_read_changes_nothing);
}
