/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * Read errors are retried and forgotten: they hide no record and stop no store. */
#include "storage/store/deletion/quarantine.h"
#include "storage/store/repair/repair.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/store/store_scene.h"

static struct scene s;
static struct log *stored;

/* Several sealed segments, and an active one that ends within a block. */
static void setup(void)
{
    scene_begin(&s, 1);
    s.config.index_interval_bytes = 1;
    for (int i = 0; i < 200; i++)
        scene_append(&s, 0, 1, 1000);
    scene_flush(&s);
    scene_restart(&s);
    stored = scene_log(&s, 0);
}

static void teardown(void)
{
    scene_end(&s);
}

static enum status read_status(int64_t offset)
{
    struct log_read read;

    scene_read(&s, 0, offset, INT64_MAX, 1, &read);
    log_read_release(&read);
    return read.status;
}

static bool has_gap(void)
{
    return log_first_gap(stored, &(int64_t){0}, &(int64_t){0});
}

START_TEST(unreadable_records_are_never_passed_and_return_with_the_disk)
{
    int64_t from, next;

    store_scrub(s.store, INT32_MAX);
    simdisk_refuse_reads(s.sim, ".log", 2 * DISK_ALIGN, 10 * DISK_ALIGN);
    scene_pass_seconds(&s, 25);
    store_scrub(s.store, 0);
    log_pass_gaps(stored, true);
    ck_assert(log_first_unreadable(stored, &from, &next));
    ck_assert_int_eq(read_status(from), STATUS_STORAGE_FAILED);
    ck_assert_int_eq(read_status(next - 1), STATUS_STORAGE_FAILED);
    simdisk_refuse_reads(s.sim, ".log", 5 * DISK_ALIGN, 6 * DISK_ALIGN);
    scene_pass_seconds(&s, 30);
    ck_assert_int_eq(read_status(from), STATUS_OK);
    ck_assert_int_eq(read_status(next - 1), STATUS_OK);
    ck_assert(has_gap());
    simdisk_refuse_reads(s.sim, NULL, 0, 0);
    scene_pass_seconds(&s, 4);
    ck_assert(!has_gap());
    scene_verify(&s, 0);
}
END_TEST

START_TEST(wrong_bytes_that_read_well_later_are_forgotten)
{
    char path[PATH_BYTES];

    path_segment(path, &stored->id, 0);
    store_scrub(s.store, INT32_MAX);
    for (int flips = 1; flips <= 2; flips++) {
        ck_assert(simdisk_flip(s.sim, path, 5000, 1));
        scene_pass_seconds(&s, 5);
        ck_assert_int_eq(has_gap(), flips == 1);
        ck_assert(!log_first_unreadable(stored, &(int64_t){0}, &(int64_t){0}));
    }
    scene_verify(&s, 0);
}
END_TEST

START_TEST(an_unreadable_index_is_rebuilt)
{
    simdisk_refuse_reads(s.sim, ".index", 0, UINT64_MAX);
    scene_restart(&s);
    scene_verify(&s, 0);
}
END_TEST

static void append_behind_unreadable_block(void)
{
    const uint64_t end = log_active(stored)->size;
    char path[PATH_BYTES];

    ck_assert_uint_ne(end % DISK_ALIGN, 0);
    path_segment(path, &stored->id, log_active(stored)->base);
    simdisk_refuse_reads(s.sim, path, end - 1, end);
    scene_append(&s, 0, 1, 100);
    scene_pass_seconds(&s, 15);
    ck_assert_uint_eq(s.failures, 0);
}

START_TEST(the_only_copy_of_an_unreadable_last_block_is_not_overwritten)
{
    append_behind_unreadable_block();
    ck_assert_int_lt(stored->flushed, stored->end);
    if (_i == 1) {
        ck_assert_int_eq(scene_close(&s), STATUS_STORAGE_FAILED);
        s.failures = 0;
    }
    simdisk_refuse_reads(s.sim, NULL, 0, 0);
    if (_i == 1)
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
    stored = scene_log(&s, 0);
    scene_pass_seconds(&s, 5);
    ck_assert_int_eq(stored->flushed, stored->end);
    scene_verify(&s, 0);
}
END_TEST

START_TEST(an_unreadable_last_block_needs_a_copy_or_a_trim_of_its_segment)
{
    append_behind_unreadable_block();
    scene_pass_seconds(&s, 25);
    ck_assert_int_eq(repair_prepare(stored, 0, &(struct repair_range){0}),
                     STATUS_CORRUPT);
    scene_trim(&s, 0, stored->flushed);
    scene_pass_seconds(&s, 2);
    ck_assert_int_lt(stored->flushed, stored->end); /* newer records are at risk */
    scene_trim(&s, 0, stored->end);
    scene_append(&s, 0, 1, 100);
    scene_pass_seconds(&s, 6);
    ck_assert_int_eq(stored->flushed, stored->end);
    ck_assert(!has_gap());
    ck_assert_int_eq(read_status(stored->end - 1), STATUS_OK);
}
END_TEST

START_TEST(a_log_with_an_unreadable_last_block_can_be_given_up)
{
    append_behind_unreadable_block();
    ck_assert(quarantine_log(stored, DELETION_DAMAGED));
    scene_delete(&s, 0);
    scene_append(&s, 1, 1, 100);
    scene_flush(&s);
    ck_assert_int_eq(scene_log(&s, 1)->flushed, 1);
}
END_TEST

START_TEST(the_scrub_ends_its_pass_although_the_log_grows_faster)
{
    enum { RATE = 32 * 1024 };
    struct store_stats before, after;
    int seconds = 0;

    scene_pass_seconds(&s, 1);
    store_scrub(s.store, RATE);
    store_stats(s.store, &before);
    do {
        ck_assert_int_lt(++seconds, 30);
        for (int i = 0; i < 4; i++)
            scene_append(&s, 0, 1, RATE);
        scene_pass_seconds(&s, 1);
        store_stats(s.store, &after);
    } while (after.scrub_pass_ms == before.scrub_pass_ms);
    ck_assert_int_eq(after.scrub_pass_ms, s.now.mono_ms);
    ck_assert_uint_ge(after.scrubbed_bytes, 200 * 1000);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, unreadable_records_are_never_passed_and_return_with_the_disk);
    tcase_add_test(tc, wrong_bytes_that_read_well_later_are_forgotten);
    tcase_add_test(tc, an_unreadable_index_is_rebuilt);
    tcase_add_loop_test(tc, the_only_copy_of_an_unreadable_last_block_is_not_overwritten,
                        0, 2);
    tcase_add_test(tc, an_unreadable_last_block_needs_a_copy_or_a_trim_of_its_segment);
    tcase_add_test(tc, the_scrub_ends_its_pass_although_the_log_grows_faster);
    tcase_add_test(tc, a_log_with_an_unreadable_last_block_can_be_given_up);
}
