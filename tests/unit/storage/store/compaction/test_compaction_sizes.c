/* SPDX-License-Identifier: Apache-2.0
 *
 * Compaction of segments and batches that are many times larger than its buffers, and of
 * batches that grow when they are compressed again. */
#include "proto/base/crc32c.h"
#include "proto/base/memory.h"
#include "proto/record/build.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/table_scene.h"

#include <stdlib.h>
#include <string.h>
#include <zstd.h>

enum { KIB = 1024, MIB = 1024 * 1024 };

static void compact_and_check(struct table *t)
{
    table_compact(t);
    ck_assert_int_eq(t->report.status, STATUS_OK);
    ck_assert_int_eq(table_check(t, t->report.clean_end), 0);
}

START_TEST(the_first_compaction_after_a_start_keeps_every_key)
{
    struct table *t = table_open((uint64_t)_i, 100 * MIB);

    table_fill(t, 2);
    compact_and_check(t);
    ck_assert_uint_lt(log_bytes(t->log), 50 * MIB);
    table_close(t);
}
END_TEST

START_TEST(batches_larger_than_every_buffer_are_compacted)
{
    struct table *t = table_open(1, 24 * MIB);

    t->keys = 12;
    t->batch_records = 3;
    t->value_min = 30;
    t->value_max = 3 * MIB;
    table_fill(t, 3);
    compact_and_check(t);
    ck_assert_uint_lt(t->report.bytes_after, t->report.bytes_before);
    table_close(t);
}
END_TEST

/* One read then unfolds to more than is decoded in one turn. */
START_TEST(highly_compressed_batches_are_compacted)
{
    struct table *t = table_open(1, _i == CODEC_SNAPPY ? MIB : 96 * KIB);

    t->codec = (enum codec)_i;
    t->keys = 400;
    t->value_min = t->value_max = _i == CODEC_ZSTD ? 4000 : 40000;
    t->tombstone_one_in = 10;
    table_fill(t, 2);
    compact_and_check(t);
    table_close(t);
}
END_TEST

START_TEST(any_thresholds_give_the_same_table)
{
    struct table *t;

    thresholds_draw((uint64_t)_i);
    t = table_open((uint64_t)_i, 200 * KIB);
    t->keys = 500;
    t->codec = _i % 4 == 0 ? CODEC_LZ4 : CODEC_NONE;
    t->value_max = _i % 4 == 0 ? 300 : 4000;
    t->tombstone_one_in = 5;
    for (int round = 0; round < 3; round++) {
        table_fill(t, log_segment_count(t->log) + 2);
        compact_and_check(t);
    }
    table_restart(t);
    ck_assert_int_eq(table_check(t, t->report.clean_end), 0);
    table_close(t);
    thresholds_draw(0);
}
END_TEST

/* ---- growth -------------------------------------------------------------------------
 */

static void build_record(struct build *build, uint32_t key, struct bytes value)
{
    build_add(build, 1700000000000, (struct bytes){(const uint8_t *)&key, sizeof key},
              value, NULL, 0);
}

/* Appends the records, compressed by zstd at `level` with a window of 8 MiB, as the only
 * batch of a new segment. Returns its size. */
static size_t append_zstd(struct table *t, struct build *build, int level)
{
    ZSTD_CCtx *context = ZSTD_createCCtx();
    struct bytes plain;
    struct batch b;
    uint8_t *data;
    size_t bound, size;

    ck_assert_int_eq(
        build_finish(build, CODEC_NONE, (struct build_producer){-1, -1, -1}, &plain),
        STATUS_OK);
    bound = ZSTD_compressBound(plain.len);
    data = must_alloc(BATCH_HEADER + bound);
    memcpy(data, plain.data, BATCH_HEADER);
    ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, level);
    ZSTD_CCtx_setParameter(context, ZSTD_c_enableLongDistanceMatching, 1);
    ZSTD_CCtx_setParameter(context, ZSTD_c_windowLog, 23);
    size = BATCH_HEADER + ZSTD_compress2(context, data + BATCH_HEADER, bound,
                                         plain.data + BATCH_HEADER,
                                         plain.len - BATCH_HEADER);
    store_u32(data + BATCH_AT_LENGTH, (uint32_t)(size - BATCH_LENGTH_OVERHEAD));
    store_u16(data + BATCH_AT_ATTRIBUTES, CODEC_ZSTD);
    store_u32(data + BATCH_AT_CRC,
              crc32c(0, data + BATCH_AT_ATTRIBUTES, size - BATCH_AT_ATTRIBUTES));
    ck_assert_int_eq(batch_parse((struct bytes){data, size}, &b), STATUS_OK);
    log_append(t->log, &b, data, 1, t->scene.now.wall_ms);
    scene_settle(&t->scene);
    ZSTD_freeCCtx(context);
    free(data);
    build_release(build);
    return size;
}

static void append_one(struct table *t, uint32_t key, struct bytes value)
{
    struct build build;

    build_init(&build);
    build_begin(&build);
    build_record(&build, key, value);
    append_zstd(t, &build, 1);
}

/* In one run, which covers all but the last record. */
static void compact_sealed_segments(struct table *t)
{
    table_fill(t, 0);
    table_compact(t);
    ck_assert_int_eq(t->report.status, STATUS_OK);
    ck_assert_int_eq(t->report.clean_end, log_end(t->log) - 1);
}

static struct batch first_batch(struct table *t)
{
    struct log_read r;
    struct batch b;

    scene_read(&t->scene, 0, 0, INT64_MAX, 1, &r);
    ck_assert_int_eq(r.status, STATUS_OK);
    ck_assert_int_eq(batch_parse((struct bytes){r.slices[0].data, r.slices[0].len}, &b),
                     STATUS_OK);
    log_read_release(&r);
    return b;
}

/* The values repeat at a distance that zstd's default window does not cover. */
START_TEST(a_batch_compressed_with_a_long_window_does_not_grow)
{
    enum { BLOB = 2200000, FIRST = 10000, COPIES = 6 };
    struct table *t = table_open(1, 1);
    uint8_t *blob = must_alloc(BLOB + FIRST);
    struct build build;
    size_t before;

    for (size_t i = 0; i < BLOB + FIRST; i++)
        blob[i] = (uint8_t)prng_below(&t->prng, 256);
    build_init(&build);
    build_begin(&build);
    build_record(&build, 0, (struct bytes){blob + BLOB, FIRST});
    for (uint32_t key = 1; key < COPIES; key++)
        build_record(&build, key, (struct bytes){blob, BLOB});
    before = append_zstd(t, &build, 1);
    ck_assert_uint_lt(before, BLOB + BLOB / 10);
    append_one(t, 0, bytes_of("newer"));
    append_one(t, COPIES, bytes_of("active"));
    compact_sealed_segments(t);
    ck_assert_int_eq(first_batch(t).count, COPIES - 1);
    ck_assert_uint_le(first_batch(t).size, before);
    free(blob);
    table_close(t);
}
END_TEST

enum { DENSE_RECORDS = 200 };

/* Words at random, at a level that the broker does not reach. Keys count from 0. */
static size_t append_dense_batch(struct table *t)
{
    static const char *const words[] = {"leader ",  "replica ", "offset ", "epoch ",
                                        "segment ", "index ",   "topic ",  "group "};
    struct build build;

    build_init(&build);
    build_begin(&build);
    for (uint32_t key = 0; key < DENSE_RECORDS; key++) {
        struct writer text = writer_growing();

        while (text.len < 200)
            write_text(&text, words[prng_below(&t->prng, 8)]);
        build_record(&build, key, (struct bytes){text.data, text.len});
        writer_release(&text);
    }
    return append_zstd(t, &build, 19);
}

START_TEST(a_batch_that_would_grow_stays_whole_until_a_tombstone_deletes_from_it)
{
    struct table *t = table_open(1, 1);
    const size_t before = append_dense_batch(t);

    append_one(t, 7, bytes_of("newer"));
    append_one(t, 1000, bytes_of("active"));
    compact_sealed_segments(t);
    ck_assert_int_eq(first_batch(t).count, DENSE_RECORDS);
    ck_assert_uint_eq(first_batch(t).size, before);

    append_one(t, 7, (struct bytes){0});
    append_one(t, 1001, bytes_of("active"));
    compact_sealed_segments(t);
    ck_assert_int_eq(first_batch(t).count, DENSE_RECORDS - 1);
    ck_assert_uint_gt(first_batch(t).size, before);
    ck_assert_uint_gt(t->report.bytes_after, t->report.bytes_before);
    ck_assert_uint_eq(t->scene.store->stats.compaction_bytes_freed, 0);
    table_close(t);
}
END_TEST

/* The same when the batch is copied anyway, as its file is merged with the next. */
START_TEST(a_batch_that_stays_whole_passes_verification)
{
    struct table *t = table_open(1, 1);
    const size_t before = append_dense_batch(t);

    append_one(t, 7, bytes_of("newer"));
    append_one(t, 1000, bytes_of("active"));
    t->scene.config.segment_bytes = MIB;
    t->scene.config.compacts = true;
    log_configure(t->log, &t->scene.config);
    compact_sealed_segments(t);
    ck_assert_uint_eq(log_segment_count(t->log), 2);
    ck_assert_uint_eq(first_batch(t).size, before);
    ck_assert_uint_eq(t->report.records_removed, 0);
    table_close(t);
}
END_TEST

START_TEST(a_new_file_never_outgrows_its_index)
{
    struct table *t = table_open(1, 64 * KIB);
    struct batch b = {.size = 64 * MIB};
    struct rewrite w = {0};

    table_fill(t, 2);
    rewrite_begin(&w, t->log, 0, 1, (struct compact_audit_range){0});
    for (; b.base_offset < 63; b.base_offset++)
        ck_assert(rewrite_added(&w, &b));
    ck_assert(!rewrite_added(&w, &b));
    b.size--;
    ck_assert(rewrite_added(&w, &b));
    ck_assert_uint_eq(w.fresh->size, UINT32_MAX);
    rewrite_release(&w);
    table_close(t);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, the_first_compaction_after_a_start_keeps_every_key, 1, 4);
    tcase_add_test(tc, batches_larger_than_every_buffer_are_compacted);
    tcase_add_loop_test(tc, highly_compressed_batches_are_compacted, CODEC_GZIP,
                        CODEC_COUNT);
    tcase_add_loop_test(tc, any_thresholds_give_the_same_table, 1, 17);
    tcase_add_test(tc, a_batch_compressed_with_a_long_window_does_not_grow);
    tcase_add_test(tc,
                   a_batch_that_would_grow_stays_whole_until_a_tombstone_deletes_from_it);
    tcase_add_test(tc, a_batch_that_stays_whole_passes_verification);
    tcase_add_test(tc, a_new_file_never_outgrows_its_index);
}
