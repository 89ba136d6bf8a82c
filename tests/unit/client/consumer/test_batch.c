/* SPDX-License-Identifier: Apache-2.0
 *
 * From received bytes to records, and back to the budget. */
#include "client/consumer/batch.h"

#include "proto/base/crc32c.h"
#include "proto/record/build.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const Leat__FetchResult no_aborts = LEAT__FETCH_RESULT__INIT;

enum { BATCH_RECORDS_MAX = 4096 };

static int freed_count;

static void on_freed(void *owner)
{
    freed_count++;
}

/* One answer in the making: batches of `count` records each, one behind the other. */
struct scene {
    struct budget *budget;
    struct writer bytes;
    struct buf *buf;
    struct haul *haul;
};

static struct scene scene_new(void)
{
    freed_count = 0;
    return (struct scene){
        .budget = budget_new(&freed_count, on_freed),
        .bytes = writer_growing(),
    };
}

static void scene_add(struct scene *s, int64_t base, int count, enum codec codec)
{
    const struct record_header header = {bytes_of("trace"), bytes_of("0af7")};
    struct build b;
    struct bytes out;
    size_t at = s->bytes.len;

    build_init(&b);
    build_begin(&b);
    for (int i = 0; i < count; i++) {
        char value[64];

        snprintf(value, sizeof value, "value %lld", (long long)base + i);
        build_add(&b, 1000 + i, i % 2 ? bytes_of("key") : (struct bytes){0},
                  bytes_of(value), &header, i % 3 == 0);
    }
    ck_assert_int_eq(build_finish(&b, codec, (struct build_producer){-1, -1, -1}, &out),
                     STATUS_OK);
    write_bytes(&s->bytes, out.data, out.len);
    batch_stamp(s->bytes.data + at, base, 0);
    build_release(&b);
}

static struct bytes scene_receive(struct scene *s)
{
    s->buf = buf_new(s->bytes.len);
    memcpy(s->buf->data, s->bytes.data, s->bytes.len);
    s->haul = haul_new(s->budget, s->buf, s->bytes.len);
    return (struct bytes){s->buf->data, s->bytes.len};
}

static void scene_end(struct scene *s)
{
    if (s->haul)
        haul_unref(s->haul);
    if (s->buf)
        buf_unref(s->buf);
    writer_release(&s->bytes);
    ck_assert_uint_eq(atomic_load(&s->budget->used), 0);
    budget_leave(s->budget);
}

static void assert_record(const leat_record *r, int64_t offset)
{
    char value[64];

    snprintf(value, sizeof value, "value %lld", (long long)offset);
    ck_assert_int_eq(r->offset, offset);
    ck_assert_str_eq(r->topic, "orders");
    ck_assert_int_eq(r->partition, 3);
    ck_assert_uint_eq(r->value.len, strlen(value));
    ck_assert_mem_eq(r->value.data, value, r->value.len);
}

START_TEST(records_come_out_as_they_went_in)
{
    struct scene s = scene_new();
    struct leat_batch *b;
    struct chunk *c;

    scene_add(&s, 40, 4, CODEC_NONE);
    ck_assert_int_eq(
        chunk_new(NULL, &no_aborts, (struct bytes){s.bytes.data, 20}, 40, &c),
        STATUS_CORRUPT_MESSAGE);
    const struct bytes data = scene_receive(&s);
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 40, &c), STATUS_OK);
    ck_assert_int_eq(c->next, 44);
    ck_assert_int_eq(chunk_decode(c, 40, BATCH_RECORDS_MAX, "orders", 3, &b), STATUS_OK);
    ck_assert_uint_eq(leat_batch_len(b), 4);
    for (size_t i = 0; i < 4; i++)
        assert_record(leat_batch_at(b, i), 40 + (int64_t)i);
    ck_assert_ptr_null(leat_batch_at(b, 4));
    ck_assert_ptr_null(leat_batch_at(b, 0)->key.data);
    ck_assert_uint_eq(leat_batch_at(b, 1)->key.len, 3);
    ck_assert_int_eq(leat_batch_at(b, 2)->timestamp_ms, 1002);
    ck_assert_uint_eq(leat_batch_at(b, 2)->header_count, 0);
    ck_assert_uint_eq(leat_batch_at(b, 3)->header_count, 1);
    ck_assert_mem_eq(leat_batch_at(b, 3)->headers[0].name.data, "trace", 5);
    ck_assert_mem_eq(leat_batch_at(b, 3)->headers[0].value.data, "0af7", 4);
    /* Not a byte was copied. */
    const uint8_t *value = leat_batch_at(b, 0)->value.data;
    ck_assert(value > s.buf->data && value < s.buf->data + s.bytes.len);
    chunk_free(c);
    leat_batch_free(b);
    scene_end(&s);
}
END_TEST

/* A broker sends whole batches, so the first one may begin before what was asked for. */
START_TEST(records_before_the_offset_are_skipped)
{
    struct scene s = scene_new();
    struct leat_batch *b;
    struct chunk *c;

    scene_add(&s, 0, 10, CODEC_NONE);
    scene_add(&s, 10, 10, CODEC_LZ4);
    const struct bytes data = scene_receive(&s);
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 7, &c), STATUS_OK);
    ck_assert_int_eq(chunk_decode(c, 7, BATCH_RECORDS_MAX, "orders", 3, &b), STATUS_OK);
    ck_assert_uint_eq(leat_batch_len(b), 13);
    for (size_t i = 0; i < 13; i++)
        assert_record(leat_batch_at(b, i), 7 + (int64_t)i);
    ck_assert_int_eq(b->next, 20);
    chunk_free(c);
    leat_batch_free(b);
    scene_end(&s);
}
END_TEST

START_TEST(compressed_records_live_as_long_as_their_batch)
{
    struct scene s = scene_new();
    struct leat_batch *b;
    struct chunk *c;

    scene_add(&s, 0, 500, CODEC_LZ4);
    scene_add(&s, 500, 400, CODEC_LZ4);
    const struct bytes data = scene_receive(&s);
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 0, &c), STATUS_OK);
    ck_assert_int_eq(chunk_decode(c, 0, BATCH_RECORDS_MAX, "orders", 3, &b), STATUS_OK);
    chunk_free(c);
    haul_unref(s.haul);
    buf_unref(s.buf);
    s.haul = NULL;
    s.buf = NULL;
    ck_assert_uint_eq(leat_batch_len(b), 900);
    ck_assert_uint_gt(atomic_load(&s.budget->used), s.bytes.len);
    for (size_t i = 0; i < 900; i++)
        assert_record(leat_batch_at(b, i), (int64_t)i);
    leat_batch_free(b);
    scene_end(&s);
}
END_TEST

START_TEST(a_chunk_is_read_in_portions_of_whole_batches)
{
    struct scene s = scene_new();
    struct leat_batch *b;
    struct chunk *c;
    int64_t next = 0;

    for (int i = 0; i < 50; i++)
        scene_add(&s, i * 60, 60, CODEC_NONE);
    const struct bytes data = scene_receive(&s);
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 0, &c), STATUS_OK);
    while (c->data.len > 0) {
        ck_assert_int_eq(chunk_decode(c, next, BATCH_RECORDS_MAX, "orders", 3, &b),
                         STATUS_OK);
        ck_assert_uint_le(leat_batch_len(b), BATCH_RECORDS_WANTED + 60);
        for (size_t i = 0; i < leat_batch_len(b); i++)
            assert_record(leat_batch_at(b, i), next++);
        ck_assert_int_eq(b->next, next);
        leat_batch_free(b);
    }
    ck_assert_int_eq(next, 3000);
    chunk_free(c);
    scene_end(&s);
}
END_TEST

/* 60 MB in 60 records, in a few hundred bytes each: they come in handfuls. */
START_TEST(what_was_well_compressed_comes_in_portions)
{
    static uint8_t zeros[1000 * 1000];
    struct scene s = scene_new();
    struct leat_batch *b;
    struct chunk *c;
    int64_t next = 0;

    for (int64_t i = 0; i < 60; i++) {
        struct build build;
        struct bytes out;

        build_init(&build);
        build_begin(&build);
        build_add(&build, 1000, (struct bytes){0}, (struct bytes){zeros, sizeof zeros},
                  NULL, 0);
        ck_assert(
            !build_finish(&build, CODEC_ZSTD, (struct build_producer){-1, -1, -1}, &out));
        batch_stamp((uint8_t *)(uintptr_t)out.data, i, 0);
        write_bytes(&s.bytes, out.data, out.len);
        build_release(&build);
    }
    const struct bytes data = scene_receive(&s);
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 0, &c), STATUS_OK);
    while (next < 60) {
        ck_assert_int_eq(chunk_decode(c, next, BATCH_RECORDS_MAX, "orders", 3, &b),
                         STATUS_OK);
        ck_assert_int_eq(leat_batch_at(b, 0)->offset, next);
        ck_assert_uint_le(leat_batch_len(b), 5);
        next = b->next;
        leat_batch_free(b);
    }
    chunk_free(c);
    scene_end(&s);
}
END_TEST

/* One batch of `count` records with `bytes` each, the first byte of a value its number.
 */
static void scene_add_large(struct scene *s, int count, size_t bytes, enum codec codec)
{
    uint8_t *value = calloc(1, bytes);
    struct build build;
    struct bytes out;

    build_init(&build);
    build_begin(&build);
    for (int i = 0; i < count; i++) {
        value[0] = (uint8_t)i;
        build_add(&build, 1000, (struct bytes){0}, (struct bytes){value, bytes}, NULL, 0);
    }
    ck_assert(!build_finish(&build, codec, (struct build_producer){-1, -1, -1}, &out));
    write_bytes(&s->bytes, out.data, out.len);
    build_release(&build);
    free(value);
}

/* Records smaller and larger than a window, and more than one poll returns. */
static const struct {
    int count;
    size_t bytes;
} large[] = {{400, 10007}, {5, RECORD_WINDOW_BYTES + 99}, {2 * BATCH_RECORDS_MAX + 1, 1}};

START_TEST(a_large_batch_is_read_in_bounded_portions)
{
    for (size_t i = 0; i < sizeof large / sizeof *large; i++) {
        struct scene s = scene_new();
        int64_t next = 1;
        struct chunk *c;

        scene_add_large(&s, large[i].count, large[i].bytes, (enum codec)_i);
        const struct bytes data = scene_receive(&s);
        ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, next, &c), STATUS_OK);
        while (c->data.len > 0) {
            struct leat_batch *b;

            ck_assert_int_eq(chunk_decode(c, next, BATCH_RECORDS_MAX, "orders", 3, &b),
                             STATUS_OK);
            ck_assert_uint_le(leat_batch_len(b), BATCH_RECORDS_MAX);
            ck_assert_uint_le(atomic_load(&s.budget->used) - data.len,
                              (size_t)3 * RECORD_WINDOW_BYTES);
            for (size_t k = 0; k < leat_batch_len(b); k++, next++) {
                const leat_record *r = leat_batch_at(b, k);

                if (r->offset != next || r->value.len != large[i].bytes ||
                    *(const uint8_t *)r->value.data != (uint8_t)next)
                    ck_abort_msg("row %zu: wrong record at %d", i, (int)next);
            }
            ck_assert_int_eq(b->next, next);
            leat_batch_free(b);
        }
        ck_assert_int_eq(next, large[i].count);
        chunk_free(c);
        scene_end(&s);
    }
}
END_TEST

static void scene_seal(struct scene *s)
{
    store_u32(s->bytes.data + BATCH_AT_LENGTH,
              (uint32_t)(s->bytes.len - BATCH_AT_LENGTH - 4));
    store_u32(s->bytes.data + BATCH_AT_CRC, crc32c(0, s->bytes.data + BATCH_AT_ATTRIBUTES,
                                                   s->bytes.len - BATCH_AT_ATTRIBUTES));
}

/* Compaction has removed the end of a large batch, where the reader stands. */
START_TEST(a_batch_without_a_wanted_record_hides_none_behind_it)
{
    struct scene s = scene_new();
    struct leat_batch *b;
    struct chunk *c;

    scene_add_large(&s, 5, 1000000, CODEC_ZSTD);
    store_u32(s.bytes.data + BATCH_AT_LAST_OFFSET_DELTA, 9);
    scene_seal(&s);
    scene_add(&s, 10, 3, CODEC_NONE);
    const struct bytes data = scene_receive(&s);
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 7, &c), STATUS_OK);
    ck_assert_int_eq(chunk_decode(c, 7, BATCH_RECORDS_MAX, "orders", 3, &b), STATUS_OK);
    ck_assert_ptr_nonnull(b);
    assert_record(leat_batch_at(b, 0), 10);
    leat_batch_free(b);
    chunk_free(c);
    scene_end(&s);
}
END_TEST

/* What is compressed in a batch that claims one record. */
static const struct {
    const char *bytes;
    size_t len;
    enum status outcome;
} contents[] = {
    {"\x0c\0\0\0\x01\x01\0", 7, STATUS_OK},
    {"\x0c\0\0\0\x01\x01\0\0", 8, STATUS_CORRUPT_MESSAGE}, /* a byte too many */
    {"\x0c\0\0\0\x01\x01", 6, STATUS_CORRUPT_MESSAGE},
    {"\xff\xff\xff\xff\xff\xff", 6, STATUS_CORRUPT_MESSAGE},
    {"\xfe\xff\xff\xff\x07", 5, STATUS_MESSAGE_TOO_LARGE}, /* 2^30 - 1 and its length */
};

START_TEST(a_compressed_batch_must_hold_exactly_its_records)
{
    const size_t padding = contents[_i].outcome == STATUS_MESSAGE_TOO_LARGE ? 200000 : 0;
    uint8_t *plain = calloc(1, contents[_i].len + padding);
    struct scene s = scene_new();
    struct leat_batch *b = NULL;
    struct chunk *c;

    memcpy(plain, contents[_i].bytes, contents[_i].len);
    scene_add_large(&s, 1, 10000, CODEC_LZ4);
    s.bytes.len = BATCH_HEADER;
    ck_assert(!compress(CODEC_LZ4, (struct bytes){plain, contents[_i].len + padding},
                        &s.bytes));
    scene_seal(&s);
    const struct bytes data = scene_receive(&s);
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 0, &c), STATUS_OK);
    ck_assert_int_eq(chunk_decode(c, 0, BATCH_RECORDS_MAX, "orders", 3, &b),
                     contents[_i].outcome);
    leat_batch_free(b);
    chunk_free(c);
    free(plain);
    scene_end(&s);
}
END_TEST

/* The budget counts what is really kept. */
START_TEST(a_small_answer_does_not_keep_its_receive_buffer)
{
    struct scene s = scene_new();
    struct buf *in = buf_new(100000);
    struct slice small = {in, in->data + 500, 70}, most = {in, in->data, 95000};
    struct haul *h;

    memset(in->data, 7, in->capacity);
    h = haul_from_answer(s.budget, &small, 10);
    ck_assert(buf_is_unique(in));
    ck_assert_mem_eq(small.data, in->data, 70);
    ck_assert_uint_eq(atomic_load(&s.budget->used), 80);
    haul_unref(h);
    h = haul_from_answer(s.budget, &most, 10);
    ck_assert_ptr_eq(most.data, in->data);
    ck_assert_uint_eq(atomic_load(&s.budget->used), 100010);
    haul_unref(h);
    buf_unref(in);
    scene_end(&s);
}
END_TEST

/* A bit flips on the way. What came before it is good, and is given out first. */
START_TEST(a_damaged_batch_stops_what_comes_after_it)
{
    struct scene s = scene_new();
    struct leat_batch *b;
    struct chunk *c;
    size_t second;

    scene_add(&s, 0, 5, CODEC_NONE);
    second = s.bytes.len;
    scene_add(&s, 5, 5, CODEC_NONE);
    s.bytes.data[second + BATCH_HEADER + 9] ^= 4;
    const struct bytes data = scene_receive(&s);
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 0, &c), STATUS_OK);
    ck_assert_int_eq(chunk_decode(c, 0, BATCH_RECORDS_MAX, "orders", 3, &b), STATUS_OK);
    ck_assert_uint_eq(leat_batch_len(b), 5);
    leat_batch_free(b);
    ck_assert_int_eq(chunk_decode(c, 5, BATCH_RECORDS_MAX, "orders", 3, &b),
                     STATUS_CORRUPT_MESSAGE);
    chunk_free(c);
    scene_end(&s);
}
END_TEST

START_TEST(batches_out_of_order_are_refused)
{
    struct scene s = scene_new();
    struct chunk *c;

    scene_add(&s, 10, 5, CODEC_NONE);
    scene_add(&s, 10, 5, CODEC_NONE);
    const struct bytes data = scene_receive(&s);
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 10, &c), STATUS_CORRUPT_MESSAGE);
    /* Nor is there progress in what lies wholly before the offset. */
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 400, &c),
                     STATUS_CORRUPT_MESSAGE);
    scene_end(&s);
}
END_TEST

START_TEST(what_is_cut_off_at_the_end_is_left_out)
{
    struct scene s = scene_new();
    struct chunk *c;
    struct bytes data;

    scene_add(&s, 0, 5, CODEC_NONE);
    scene_add(&s, 5, 5, CODEC_NONE);
    data = scene_receive(&s);
    data.len -= 3;
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 0, &c), STATUS_OK);
    ck_assert_int_eq(c->next, 5);
    chunk_free(c);
    scene_end(&s);
}
END_TEST

/* Every single byte of two batches is changed in turn: whatever comes out, nobody is
 * hurt. */
START_TEST(no_damage_is_dangerous)
{
    struct scene s = scene_new();
    struct bytes data;

    scene_add(&s, 0, 20, CODEC_NONE);
    scene_add(&s, 20, 20, CODEC_LZ4);
    data = scene_receive(&s);
    for (size_t i = 0; i < data.len; i++) {
        struct leat_batch *b;
        struct chunk *c;

        s.buf->data[i] ^= 0x81;
        if (!chunk_new(s.haul, &no_aborts, data, 0, &c)) {
            while (c->data.len > 0 &&
                   !chunk_decode(c, 0, BATCH_RECORDS_MAX, "orders", 3, &b))
                leat_batch_free(b);
            chunk_free(c);
        }
        s.buf->data[i] ^= 0x81;
    }
    scene_end(&s);
}
END_TEST

START_TEST(who_waits_for_room_hears_of_it_once)
{
    struct scene s = scene_new();

    scene_add(&s, 0, 5, CODEC_NONE);
    scene_receive(&s);
    ck_assert_uint_eq(atomic_load(&s.budget->used), s.bytes.len);
    atomic_store(&s.budget->wanted, true);
    haul_unref(s.haul);
    s.haul = NULL;
    ck_assert_int_eq(freed_count, 1);
    scene_end(&s);
    ck_assert_int_eq(freed_count, 1);
}
END_TEST

/* The program keeps a batch and closes everything else. */
START_TEST(a_batch_may_outlive_its_budget)
{
    struct scene s = scene_new();
    struct leat_batch *b;
    struct chunk *c;

    scene_add(&s, 0, 5, CODEC_NONE);
    const struct bytes data = scene_receive(&s);
    ck_assert_int_eq(chunk_new(s.haul, &no_aborts, data, 0, &c), STATUS_OK);
    ck_assert_int_eq(chunk_decode(c, 0, BATCH_RECORDS_MAX, "orders", 3, &b), STATUS_OK);
    chunk_free(c);
    haul_unref(s.haul);
    buf_unref(s.buf);
    atomic_store(&s.budget->wanted, true);
    budget_leave(s.budget);
    assert_record(leat_batch_at(b, 4), 4);
    leat_batch_free(b);
    ck_assert_int_eq(freed_count, 0);
    writer_release(&s.bytes);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_large_batch_is_read_in_bounded_portions, 0, CODEC_COUNT);
    tcase_add_test(tc, a_batch_without_a_wanted_record_hides_none_behind_it);
    tcase_add_loop_test(tc, a_compressed_batch_must_hold_exactly_its_records, 0,
                        sizeof contents / sizeof *contents);
    tcase_add_test(tc, a_small_answer_does_not_keep_its_receive_buffer);
    tcase_add_test(tc, records_come_out_as_they_went_in);
    tcase_add_test(tc, records_before_the_offset_are_skipped);
    tcase_add_test(tc, compressed_records_live_as_long_as_their_batch);
    tcase_add_test(tc, a_chunk_is_read_in_portions_of_whole_batches);
    tcase_add_test(tc, what_was_well_compressed_comes_in_portions);
    tcase_add_test(tc, a_damaged_batch_stops_what_comes_after_it);
    tcase_add_test(tc, batches_out_of_order_are_refused);
    tcase_add_test(tc, what_is_cut_off_at_the_end_is_left_out);
    tcase_add_test(tc, no_damage_is_dangerous);
    tcase_add_test(tc, who_waits_for_room_hears_of_it_once);
    tcase_add_test(tc, a_batch_may_outlive_its_budget);
}
