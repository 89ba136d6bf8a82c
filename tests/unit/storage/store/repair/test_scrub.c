/* SPDX-License-Identifier: Apache-2.0
 *
 * The background scrub: its rate, the ends of files, and read errors. */
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/disk/disk_trace.h"
#include "tests/unit/storage/recovery/start_scene.h"

enum { BAD_BLOCK = 8, READ_COST_MIN = 16 * 1024 };

static struct instant now;

/* Opens the log with an active segment at `base`, behind the sealed ones. */
static void open_for_scrub(int64_t base, int64_t bytes_per_second)
{
    start_plain_segment(base, base + 10);
    start_checkpoint(
        (struct log_state){.last = base, .position = 100, .next = base + 10});
    ck_assert_int_eq(start_open(), STATUS_OK);
    log_hold(start.log, 0);
    store_scrub(start.store, bytes_per_second);
    now = (struct instant){1000, 1000};
}

/* Each batch has one offset and fills one block. */
static void write_blocks(int64_t base, int64_t count)
{
    struct writer w = writer_growing();

    for (int64_t i = 0; i < count; i++)
        start_batch(&w, base + i, 1, 1, DISK_ALIGN, 1);
    start_segment(base, &w);
}

/* Returns the bytes that the scrub has read meanwhile. */
static uint64_t scrub_for_seconds(int seconds)
{
    const uint64_t before = start.store->stats.scrubbed_bytes;

    for (; seconds > 0; seconds--) {
        now.mono_ms = now.wall_ms += 1000;
        store_tick(start.store, now);
        while (simdisk_pending(start.sim) > 0)
            disk_poll(start.disk, true);
    }
    return start.store->stats.scrubbed_bytes - before;
}

START_TEST(large_files_are_read_at_the_configured_rate)
{
    enum { BLOCKS = 4 * LOG_READ_SMALL / DISK_ALIGN };

    start_begin(1, NULL);
    write_blocks(0, BLOCKS);
    open_for_scrub(BLOCKS, 2 * LOG_READ_SMALL);
    for (int second = 0; second < 2; second++)
        ck_assert_uint_eq(scrub_for_seconds(1), 2 * LOG_READ_SMALL);
    store_scrub(start.store, 0);
    ck_assert_uint_eq(scrub_for_seconds(2), 0);
    start_end();
}
END_TEST

START_TEST(each_small_file_has_a_minimum_cost)
{
    start_begin(1, NULL);
    for (int64_t base = 0; base < 9; base++)
        write_blocks(base, 1);
    open_for_scrub(9, 3 * READ_COST_MIN);
    for (int second = 0; second < 3; second++)
        ck_assert_uint_eq(scrub_for_seconds(1), 3 * DISK_ALIGN);
    start_end();
}
END_TEST

/* No short read shows the end of such a file. */
START_TEST(a_partial_batch_at_a_block_boundary_is_read_once)
{
    static const size_t partial[] = {1, BATCH_LENGTH_OVERHEAD, BATCH_HEADER};
    struct writer w = writer_growing();
    int64_t from, next;

    start_begin(1, NULL);
    start_batch(&w, 0, 1, 1, DISK_ALIGN - partial[_i], 1);
    start_batch(&w, 1, 1, 1, 100, 1);
    w.len = DISK_ALIGN;
    start_segment(0, &w);
    open_for_scrub(2, 100 * READ_COST_MIN);
    ck_assert_uint_lt(scrub_for_seconds(1), 3 * DISK_ALIGN);
    ck_assert(log_first_gap(start.log, &from, &next));
    ck_assert(from == 1 && next == 2);
    start_end();
}
END_TEST

static void fail_reads_of_bad_block(const struct disk_op *op)
{
    if (op->kind == DISK_READ && op->offset <= BAD_BLOCK * DISK_ALIGN &&
        op->offset + op->iov->iov_len > BAD_BLOCK * DISK_ALIGN)
        simdisk_fail(start.sim, DISK_READ, 1, STATUS_IO);
}

static void scrub_with_bad_block(int seconds)
{
    disk_trace_begin(start.disk, fail_reads_of_bad_block);
    scrub_for_seconds(seconds);
    disk_trace_end(start.disk);
}

/* Only a successful read of that very block restarts the ten seconds. */
START_TEST(a_block_is_damaged_after_ten_seconds_of_read_errors)
{
    int64_t from, next;

    start_begin(1, NULL);
    write_blocks(0, 2 * BAD_BLOCK);
    open_for_scrub(2 * BAD_BLOCK, INT32_MAX);
    scrub_with_bad_block(9);
    scrub_for_seconds(1);
    scrub_with_bad_block(10);
    ck_assert_uint_eq(start.damages, 0);
    scrub_with_bad_block(1);
    ck_assert(log_first_gap(start.log, &from, &next));
    ck_assert_int_eq(from, BAD_BLOCK);
    ck_assert_int_eq(next, BAD_BLOCK + 1);
    scrub_with_bad_block(3);
    ck_assert_uint_eq(start.damages, 1);
    start_end();
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, large_files_are_read_at_the_configured_rate);
    tcase_add_test(tc, each_small_file_has_a_minimum_cost);
    tcase_add_loop_test(tc, a_partial_batch_at_a_block_boundary_is_read_once, 0, 3);
    tcase_add_test(tc, a_block_is_damaged_after_ten_seconds_of_read_errors);
}
