/* SPDX-License-Identifier: Apache-2.0
 *
 * Removals in the background never meet a name that has another meaning by then. */
#include "storage/segment/paths.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/disk/disk_trace.h"
#include "tests/unit/storage/store/store_scene.h"

#include <string.h>

static void fill_log(struct scene *s)
{
    for (int i = 0; i < 100; i++)
        scene_append(s, 0, 1, 2000);
    scene_flush(s);
}

/* The first removal is slow; meanwhile the log is deleted and its first segments are
 * written again. */
START_TEST(a_trimmed_segment_of_a_deleted_log_is_not_removed_from_the_next_log)
{
    struct scene s;

    scene_begin(&s, (uint64_t)_i);
    fill_log(&s);
    if (_i % 2 == 0) { /* the slow one is another log's */
        scene_append(&s, 1, 1, 100);
        scene_flush(&s);
    }
    simdisk_hold(s.sim, DISK_REMOVE, PATH_LOGS, 1);
    if (_i % 2 == 0) {
        scene_delete(&s, 1);
        scene_flush(&s);
    }
    scene_trim(&s, 0, 90);
    scene_flush(&s);
    ck_assert_uint_eq(simdisk_held(s.sim), 1);
    scene_delete(&s, 0);
    s.logs[0].deleted = false;
    fill_log(&s);
    simdisk_release(s.sim);
    scene_flush(&s);
    scene_restart(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

START_TEST(a_directory_left_by_an_earlier_run_does_not_stop_a_deletion)
{
    struct scene s;

    scene_begin(&s, 1);
    for (int run = 0; run < 3; run++) {
        simdisk_fail(s.sim, DISK_REMOVE, 1000, STATUS_IO);
        fill_log(&s);
        scene_delete(&s, 0);
        scene_flush(&s);
        ck_assert_uint_eq(s.failures, 0);
        ck_assert_int_eq(scene_close(&s), STATUS_OK);
        simdisk_fail(s.sim, DISK_REMOVE, 0, STATUS_OK);
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
    }
    scene_end(&s);
}
END_TEST

START_TEST(the_name_of_a_deleted_log_keeps_its_reason)
{
    static const char *const wrong[] = {
        "x-deleted", "x.1-deleted", "40404040404040404040404040404040-0.-deleted",
        "40404040404040404040404040404040-0.1.other-deleted"};
    const struct log_id id = scene_id(3);
    enum deletion_reason reason;
    char path[PATH_BYTES];
    struct log_id parsed;
    uint64_t serial;

    for (int64_t r = -1; r <= DELETION_REASONS; r++) {
        path_quarantined(path, &id, INT64_MAX, r);
        ck_assert(path_is_deleted(path));
        ck_assert(path_parse_deleted(path + sizeof PATH_LOGS, &parsed, &serial, &reason));
        ck_assert(log_id_equal(&parsed, &id));
        ck_assert_uint_eq(serial, INT64_MAX);
        ck_assert_int_eq(reason, r > 0 && r < DELETION_REASONS ? r : DELETION_NONE);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        ck_assert(!path_parse_deleted(wrong[i], &parsed, &serial, &reason));
}
END_TEST

START_TEST(files_are_removed_only_after_the_trim_or_deletion_is_durable)
{
    const bool is_deletion = _i == 1;
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    struct scene s;
    uint64_t length;

    scene_begin(&s, 2);
    fill_log(&s);
    path_segment(path, &id, 0);
    simdisk_hold(s.sim, DISK_WRITE, "journal", 100);
    disk_trace_begin(s.disk, NULL);
    if (is_deletion)
        scene_delete(&s, 0);
    else
        scene_trim(&s, 0, 90);
    reaper_run(s.store);
    scene_drain(&s);
    ck_assert_uint_gt(simdisk_held(s.sim), 0);
    ck_assert_ptr_nonnull(simdisk_peek(s.sim, path, &length));
    simdisk_release(s.sim);
    scene_drain(&s);
    disk_trace_end(s.disk);
    ck_assert_ptr_null(simdisk_peek(s.sim, path, &length));
    ck_assert_uint_eq(disk_trace_count(DISK_LIST, NULL), is_deletion);
    scene_end(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(
        tc, a_trimmed_segment_of_a_deleted_log_is_not_removed_from_the_next_log, 1, 5);
    tcase_add_test(tc, a_directory_left_by_an_earlier_run_does_not_stop_a_deletion);
    tcase_add_test(tc, the_name_of_a_deleted_log_keeps_its_reason);
    tcase_add_loop_test(tc, files_are_removed_only_after_the_trim_or_deletion_is_durable,
                        0, 2);
}
