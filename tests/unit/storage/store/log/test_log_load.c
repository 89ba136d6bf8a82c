/* SPDX-License-Identifier: Apache-2.0
 *
 * Opening a log: how much it reads, and which files it removes. */
#include "storage/disk/disk_posix.h"
#include "storage/segment/index.h"
#include "storage/segment/scan.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/recovery/start_scene.h"

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { KIB = 1024, MIB = 1024 * 1024 };

static void expect_batch(int64_t offset, int64_t base)
{
    struct batch b;

    ck_assert_int_eq(start_read(offset, &b), STATUS_OK);
    ck_assert_int_eq(b.base_offset, base);
}

static void append_batches(unsigned count, size_t size)
{
    for (unsigned i = 0; i < count; i++) {
        struct writer w = writer_growing();
        struct batch b;

        start_batch(&w, 0, 1, 1, size, 1);
        ck_assert_int_eq(batch_parse((struct bytes){w.data, w.len}, &b), STATUS_OK);
        log_append(start.log, &b, w.data, 0, 1000);
        writer_release(&w);
        while (log_durable(start.log) < log_end(start.log)) {
            store_turn_end(start.store);
            disk_poll(start.disk, false);
        }
    }
}

static void restart(void)
{
    start_close();
    ck_assert_int_eq(start_open(), STATUS_OK);
}

static const char *index_path(void)
{
    static char path[PATH_BYTES];

    path_index(path, &start.id, 0);
    return path;
}

static void write_entry(unsigned number, uint32_t offset, uint32_t position)
{
    uint8_t entry[INDEX_ENTRY_BYTES];

    index_entry_encode(entry, 0, (struct index_entry){offset, position, 0});
    start_write(index_path(), (uint64_t)number * sizeof entry, entry, sizeof entry);
}

/* The index file's last entry is nearer to the one before it than memory keeps them. */
START_TEST(restart_does_not_spoil_the_index)
{
    start_begin(1, NULL);
    ck_assert_int_eq(start_open(), STATUS_OK);
    append_batches(31, 1000);
    restart();
    append_batches(200, 10 * KIB);
    restart();
    ck_assert_uint_le(start.bytes_read, 32 * KIB);
    expect_batch(100, 100);
    start_end();
}
END_TEST

/* A sealed segment of 6 MiB. */
static void write_large_segment(void)
{
    struct writer w = writer_growing();

    for (int64_t offset = 0; offset < 600; offset++)
        start_batch(&w, offset, 1, 1, 10 * KIB, 1);
    start_segment(0, &w);
    start_checkpoint((struct log_state){.last = 600, .next = 600});
}

/* The index is missing, out of order as the releases left it, or too large. */
START_TEST(bad_index_costs_one_start)
{
    start_begin(1, NULL);
    write_large_segment();
    if (_i == 1) {
        write_entry(0, 590, 5900 * KIB);
        write_entry(1, 2, 20 * KIB);
    }
    if (_i == 2) {
        thresholds_set("storage/store/log/log_load.c", "INDEX_FILE_MAX", 128 * KIB);
        write_entry(7000, 1, 10 * KIB);
    }
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_uint_ge(start.bytes_read, 100 * KIB);
    restart();
    ck_assert_uint_le(start.bytes_read, 32 * KIB);
    expect_batch(333, 333);
    ck_assert_uint_eq(start.damages, 0);
    start_end();
    thresholds_draw(0);
}
END_TEST

START_TEST(index_is_not_written_across_damage)
{
    uint64_t length;

    start_begin(1, NULL);
    write_large_segment();
    ck_assert(
        simdisk_flip(start.sim, start_segment_path(0), 100 * KIB + BATCH_AT_MAGIC, 4));
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_ptr_null(simdisk_peek(start.sim, index_path(), &length));
    expect_batch(300, 300);
    start_end();
}
END_TEST

static bool count_batch(void *ctx, uint64_t position, const struct batch *b)
{
    ck_assert_uint_eq(position % 5000, 0);
    ++*(unsigned *)ctx;
    return true;
}

/* The second of three batches is damaged, and its value is a batch with its offset. */
START_TEST(batch_in_a_value_is_not_taken_for_the_damaged_one)
{
    struct writer w = writer_growing(), inner = writer_growing();
    unsigned count = 0;
    struct scan scan = {.limit = 15000, .upto = 3, .visit = count_batch, .ctx = &count};
    enum scan_end end;

    start_begin(1, NULL);
    for (int64_t offset = 0; offset < 3; offset++)
        start_batch(&w, offset, 1, 1, 5000, 1);
    start_batch(&inner, 1, 1, 1, 100, 9);
    memcpy(w.data + 5100, inner.data, inner.len);
    writer_release(&inner);
    start_seal_batch(w.data + 5000, 5000);
    w.data[5000 + (_i == 0 ? BATCH_AT_BASE_OFFSET : BATCH_AT_MAGIC)] ^= 4;
    start_segment(0, &w);
    scan.disk = start.disk;
    scan.path = start_segment_path(0);
    ck_assert_int_eq(scan_run(&scan, &end), STATUS_OK);
    ck_assert_uint_eq(count, 2);
    ck_assert(scan.passed);
    ck_assert_int_eq(scan.gap, 1);
    start_end();
}
END_TEST

/* The length is damaged, so every position is tried, across several reads. The file may
 * also be shorter than the limit. */
START_TEST(search_crosses_read_windows)
{
    struct writer w = writer_growing();
    unsigned count = 0;
    struct scan scan = {.limit = 20000, .upto = 4, .visit = count_batch, .ctx = &count};
    enum scan_end end;

    thresholds_set("storage/segment/scan.c", "WINDOW", 4 * KIB);
    start_begin(1, NULL);
    start_batch(&w, 0, 1, 1, 15000, 1);
    if (_i == 1)
        start_batch(&w, 1, 1, 1, 5000, 1);
    w.data[BATCH_AT_LENGTH] ^= 0x40;
    start_segment(0, &w);
    scan.disk = start.disk;
    scan.path = start_segment_path(0);
    ck_assert_int_eq(scan_run(&scan, &end), STATUS_OK);
    ck_assert_uint_eq(count, (unsigned)_i);
    ck_assert_uint_eq(scan.position, _i == 1 ? 20000 : 0);
    ck_assert_int_eq(end, _i == 1 ? SCAN_LIMIT : SCAN_BAD);
    /* No failed read passes for the end of the file. */
    for (uint64_t op = 0; op < (_i == 1 ? 7 : 5); op++) {
        scan = (struct scan){
            .disk = start.disk, .path = scan.path, .limit = 20000, .upto = 4};
        simdisk_fail_at(start.sim, simdisk_ops(start.sim) + op, STATUS_IO);
        ck_assert_int_eq(scan_run(&scan, &end), STATUS_IO);
    }
    start_end();
    thresholds_draw(0);
}
END_TEST

/* A damaged batch is full of headers of large batches. The whole one behind it is found
 * only if the search may check enough. */
START_TEST(search_gives_up_after_too_many_false_batches)
{
    struct writer w = writer_growing(), inner = writer_growing();
    unsigned count = 0;
    struct scan scan = {.limit = 55000, .upto = 2, .visit = count_batch, .ctx = &count};
    enum scan_end end;

    thresholds_set("storage/segment/scan.c", "SEARCH_KIB_MAX", _i ? 512 : 64);
    start_begin(1, NULL);
    start_batch(&w, 0, 1, 1, 50000, 1);
    start_batch(&w, 1, 1, 1, 5000, 1);
    start_batch(&inner, 0, 1, 1, 40000, 9);
    for (size_t at = 0; at < 1000; at += 100)
        memcpy(w.data + at, inner.data, BATCH_HEADER);
    writer_release(&inner);
    start_segment(0, &w);
    scan.disk = start.disk;
    scan.path = start_segment_path(0);
    scan.checksums = true;
    ck_assert_int_eq(scan_run(&scan, &end), STATUS_OK);
    ck_assert_uint_eq(count, (unsigned)_i);
    start_end();
    thresholds_draw(0);
}
END_TEST

/* Segments at 0, 20, 40 and 60, the first three in the compacted part. */
static void write_four_segments(bool has_checkpoint)
{
    for (int64_t base = 0; base < 80; base += 20)
        start_plain_segment(base, base + 20);
    if (has_checkpoint)
        start_checkpoint((struct log_state){
            .last = 60, .position = 200, .next = 80, .compacted.sparse_end = 60});
}

/* What a compaction of the first three leaves. Their last batch keeps `count` records. */
static struct writer merged_segment(int32_t count)
{
    struct writer w = writer_growing();

    start_batch(&w, 20, 10, 10, 100, 3);
    start_batch(&w, 50, 10, count, count == 10 ? 100 : 80, 6);
    return w;
}

/* With and without a checkpoint; with the last batch unchanged or smaller; with the
 * newest old file still there or removed. */
START_TEST(merged_segments_are_removed)
{
    struct writer w = merged_segment(_i & 2 ? 10 : 4);

    start_begin(1, NULL);
    write_four_segments(_i & 1);
    start_segment(0, &w);
    if (_i & 4)
        ck_assert_int_eq(disk_remove(start.disk, start_segment_path(40)), STATUS_OK);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert(!start_has_segment(20) && !start_has_segment(40));
    ck_assert_uint_eq(start.cleanups[CLEANUP_SUPERSEDED], _i & 4 ? 1 : 2);
    ck_assert_uint_eq(log_segment_count(start.log), 2);
    expect_batch(0, 20);
    expect_batch(30, 50);
    expect_batch(70, 70);
    start_end();
}
END_TEST

START_TEST(merged_segment_may_end_at_a_sealed_one)
{
    struct writer w = writer_growing();

    start_begin(1, NULL);
    write_four_segments(true);
    start_batch(&w, 30, 10, 10, 100, 4);
    start_segment(0, &w);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert(!start_has_segment(20) && start_has_segment(40));
    expect_batch(0, 30);
    expect_batch(40, 40);
    start_end();
}
END_TEST

/* Offset 10 becomes 50, so that the first file seems to end where the fourth begins. */
START_TEST(damaged_offset_removes_no_segment)
{
    start_begin(1, NULL);
    write_four_segments(_i);
    ck_assert(simdisk_flip(start.sim, start_segment_path(0), 100 + 7, 10 ^ 50));
    ck_assert_int_eq(start_open(), _i ? STATUS_OK : STATUS_CORRUPT);
    ck_assert(start_has_segment(20) && start_has_segment(40));
    ck_assert_uint_eq(start.cleanups[CLEANUP_SUPERSEDED], 0);
    if (_i)
        expect_batch(45, 40);
    start_end();
}
END_TEST

START_TEST(damaged_merged_segment_replaces_nothing)
{
    struct writer w = merged_segment(4);

    start_begin(1, NULL);
    write_four_segments(true);
    w.data[90] ^= 1;
    start_segment(0, &w);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert(start_has_segment(20) && start_has_segment(40));
    expect_batch(20, 20);
    start_end();
}
END_TEST

/* The process was killed behind the rename, and the power goes after the next start. */
START_TEST(rename_is_durable_before_old_segments_go)
{
    struct writer w = merged_segment(4);
    char temporary[PATH_BYTES];
    struct disk_op rename = {.kind = DISK_RENAME, .path = temporary};
    char dir[PATH_BYTES];

    start_begin((uint64_t)_i, NULL);
    write_four_segments(true);
    path_rewrite(temporary, &start.id, 0);
    path_log(dir, &start.id);
    ck_assert_int_eq(disk_replace(start.disk, dir, temporary, w.data, w.len), STATUS_OK);
    writer_release(&w);
    rename.path2 = start_segment_path(0);
    ck_assert_int_eq(disk_call(start.disk, &rename), STATUS_OK);
    ck_assert_int_eq(start_open(), STATUS_OK);
    simdisk_die_at(start.sim, simdisk_ops(start.sim), SIMDISK_BEFORE);
    ck_assert_int_ne(store_close(start.store), STATUS_OK);
    simdisk_crash(start.sim, SIMDISK_POWER);
    ck_assert_int_eq(start_open(), STATUS_OK);
    expect_batch(20, 20);
    expect_batch(50, 50);
    start_end();
}
END_TEST

static void write_files_of_every_kind(void)
{
    struct writer w = writer_growing();
    char temporary[PATH_BYTES];

    for (int64_t base = 0; base < 100; base += 20)
        start_plain_segment(base, base + 20);
    start_batch(&w, 50, 10, 4, 80, 6);
    start_segment(20, &w);
    path_rewrite(temporary, &start.id, 20);
    start_write(temporary, 0, "half", 4);
    start_checkpoint((struct log_state){.first = 20,
                                        .start = 20,
                                        .last = 60,
                                        .position = 200,
                                        .next = 80,
                                        .compacted.sparse_end = 60});
}

START_TEST(every_removed_file_is_reported)
{
    start_begin(1, NULL);
    write_files_of_every_kind();
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_uint_eq(start.cleanups[CLEANUP_UNFINISHED_REWRITE], 1);
    ck_assert_uint_eq(start.cleanups[CLEANUP_TRIMMED], 1);
    ck_assert_uint_eq(start.cleanups[CLEANUP_SUPERSEDED], 1);
    ck_assert_uint_eq(start.cleanups[CLEANUP_BEYOND_END], 1);
    ck_assert(!start_has_segment(0) && !start_has_segment(40) && !start_has_segment(80));
    ck_assert_str_eq(start.last_cleanup,
                     "discarding data in "
                     "logs/07000000000000000000000000000000-0/00000000000000000080.log: "
                     "the segment starts after the log's end");
    ck_assert_uint_eq(start_quarantined_bytes("beyond-end", 80), 200);
    start_end();
}
END_TEST

START_TEST(full_disk_does_not_keep_a_segment_behind_the_end)
{
    start_begin(1, NULL);
    write_files_of_every_kind();
    ck_assert_int_eq(store_open(&start.store, start.disk, &store_options_default),
                     STATUS_OK);
    simdisk_fail(start.sim, DISK_MAKE_DIR, 1, STATUS_NO_SPACE);
    ck_assert_int_eq(
        store_log_open(start.store, start.id, &log_config_default, false, &start.log),
        STATUS_OK);
    ck_assert(!start_has_segment(80));
    ck_assert_int_eq(log_end(start.log), 80);
    start_end();
}
END_TEST

/* Whichever operation fails, the log stays closed or is complete, and so it is
 * afterwards. */
START_TEST(failed_operation_loses_nothing)
{
    bool is_reached = true;

    for (uint64_t op = 0; is_reached; op++) {
        uint64_t at;

        start_begin(op, NULL);
        write_files_of_every_kind();
        write_entry(1, 1, 1);
        at = simdisk_ops(start.sim) + op;
        simdisk_fail_at(start.sim, at, STATUS_IO);
        if (start_open() != STATUS_OK)
            ck_assert_int_eq(start_open(), STATUS_OK);
        is_reached = simdisk_ops(start.sim) > at;
        simdisk_fail_at(start.sim, UINT64_MAX, STATUS_IO);
        ck_assert_int_eq(log_start(start.log), 20);
        ck_assert_int_eq(log_end(start.log), 80);
        expect_batch(20, 50);
        expect_batch(70, 70);
        start_end();
    }
}
END_TEST

START_TEST(shortened_active_segment_is_closed)
{
    start_begin(1, NULL);
    start_plain_segment(0, 20);
    start_checkpoint((struct log_state){.position = 300, .next = 30});
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_uint_eq(log_segment_count(start.log), 2);
    append_batches(1, 100);
    restart();
    expect_batch(10, 10);
    expect_batch(30, 30);
    start_end();
}
END_TEST

/* The trim was durable, and the records before it were not. */
START_TEST(start_behind_the_end_is_the_end)
{
    start_begin(1, NULL);
    start_plain_segment(0, 20);
    start_checkpoint((struct log_state){.start = 25, .position = 200, .next = 20});
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_int_eq(log_start(start.log), 20);
    start_end();
}
END_TEST

/* A file is missing, or the first one ends in the middle of the second. */
START_TEST(files_without_a_checkpoint_must_join)
{
    start_begin(1, NULL);
    start_plain_segment(0, _i == 0 ? 10 : 30);
    start_plain_segment(20, 40);
    start_plain_segment(40, 60);
    ck_assert_int_eq(start_open(), STATUS_CORRUPT);
    ck_assert(start_has_segment(0) && start_has_segment(20) && start_has_segment(40));
    start_end();
}
END_TEST

static int remove_entry(const char *path, const struct stat *s, int kind, struct FTW *at)
{
    return remove(path);
}

/* Compaction in 0.8.0 could end a segment with a batch that crosses 4 GiB; here two more
 * follow. The file is sparse: the batches' bodies are zeros. */
START_TEST(segment_beyond_4_gib_opens)
{
    enum { SIZE = 60 * MIB, COUNT = 71, INDEXED = 67 };
    char root[] = "large-segment-XXXXXX";
    struct writer w = writer_growing();
    struct disk *real;

    ck_assert_ptr_nonnull(mkdtemp(root));
    ck_assert_int_eq(disk_posix_open(root, &real), STATUS_OK);
    start_begin(0, real);
    start_batch(&w, 0, 1, 1, SIZE, 0);
    for (uint32_t n = 0; n < COUNT; n++) {
        store_u64(w.data, n);
        start_write(start_segment_path(0), (uint64_t)n * SIZE, w.data, BATCH_HEADER);
        if (n > 0 && n <= INDEXED)
            write_entry(n - 1, n, n * SIZE);
    }
    write_entry(INDEXED, COUNT, (uint32_t)((uint64_t)COUNT * SIZE)); /* wrapped */
    start_write(start_segment_path(0), (uint64_t)COUNT * SIZE - 1, "", 1);
    writer_release(&w);
    start_checkpoint((struct log_state){.last = COUNT, .next = COUNT});
    ck_assert_int_eq(start_open(), STATUS_OK);
    restart();
    ck_assert_uint_eq(log_bytes(start.log), (uint64_t)COUNT * SIZE);
    ck_assert_uint_le(start.bytes_read, 4 * (uint64_t)SIZE);
    expect_batch(COUNT - 3, COUNT - 3);
    expect_batch(COUNT - 1, COUNT - 1);
    ck_assert_uint_eq(start.damages, 0);
    start_end();
    disk_close(real);
    ck_assert_int_eq(nftw(root, remove_entry, 8, FTW_DEPTH), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, restart_does_not_spoil_the_index);
    tcase_add_loop_test(tc, bad_index_costs_one_start, 0, 3);
    tcase_add_test(tc, index_is_not_written_across_damage);
    tcase_add_loop_test(tc, batch_in_a_value_is_not_taken_for_the_damaged_one, 0, 2);
    tcase_add_loop_test(tc, search_crosses_read_windows, 0, 2);
    tcase_add_loop_test(tc, search_gives_up_after_too_many_false_batches, 0, 2);
    tcase_add_loop_test(tc, merged_segments_are_removed, 0, 8);
    tcase_add_test(tc, merged_segment_may_end_at_a_sealed_one);
    tcase_add_loop_test(tc, damaged_offset_removes_no_segment, 0, 2);
    tcase_add_test(tc, damaged_merged_segment_replaces_nothing);
    tcase_add_loop_test(tc, rename_is_durable_before_old_segments_go, 0, 16);
    tcase_add_test(tc, every_removed_file_is_reported);
    tcase_add_test(tc, full_disk_does_not_keep_a_segment_behind_the_end);
    tcase_add_test(tc, failed_operation_loses_nothing);
    tcase_add_test(tc, shortened_active_segment_is_closed);
    tcase_add_test(tc, start_behind_the_end_is_the_end);
    tcase_add_loop_test(tc, files_without_a_checkpoint_must_join, 0, 2);
    tcase_add_test(tc, segment_beyond_4_gib_opens);
}
