/* SPDX-License-Identifier: Apache-2.0
 *
 * Syncing many files at start makes all of them durable, or reports a failure. */
#include "storage/recovery/sync_many.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/recovery/start_scene.h"

enum { FILES = 100 }; /* more than are synced at a time */

static void write_unsynced_files(void)
{
    start_begin(1, NULL);
    for (int64_t i = 0; i < FILES; i++)
        start_write(start_segment_path(i), 0, &i, sizeof i);
}

static enum status sync_files_and_directory(void)
{
    char dir[PATH_BYTES];
    struct sync_many m;

    sync_many_init(&m, start.disk);
    for (int64_t i = 0; i <= FILES; i++) { /* the last one does not exist */
        sync_many_add(&m, start_segment_path(i), 0);
        ck_assert_uint_le(simdisk_pending(start.sim),
                          thresholds_get("storage/recovery/sync_many.c", "IN_FLIGHT"));
    }
    path_log(dir, &start.id);
    sync_many_add(&m, dir, DISK_DIRECTORY);
    return sync_many_wait(&m);
}

START_TEST(synced_files_survive_a_power_cut)
{
    write_unsynced_files();
    ck_assert_int_eq(sync_files_and_directory(), STATUS_OK);
    ck_assert_uint_eq(simdisk_descriptors(start.sim), 0);
    simdisk_crash(start.sim, SIMDISK_POWER);
    for (int64_t i = 0; i < FILES; i++) {
        uint64_t length = 0;
        const uint8_t *data = simdisk_peek(start.sim, start_segment_path(i), &length);

        ck_assert_uint_eq(length, sizeof i);
        ck_assert_mem_eq(data, &i, sizeof i);
    }
    start_end();
}
END_TEST

START_TEST(later_successes_do_not_hide_a_failed_step)
{
    static const enum disk_kind steps[] = {DISK_OPEN, DISK_SYNC, DISK_CLOSE};

    write_unsynced_files();
    simdisk_fail(start.sim, steps[_i], 1, STATUS_IO);
    ck_assert_int_eq(sync_files_and_directory(), STATUS_IO);
    ck_assert_uint_eq(simdisk_pending(start.sim), 0);
    start_end();
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, synced_files_survive_a_power_cut);
    tcase_add_loop_test(tc, later_successes_do_not_hide_a_failed_step, 0, 3);
}
