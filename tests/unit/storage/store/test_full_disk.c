/* SPDX-License-Identifier: Apache-2.0
 *
 * A disk with little or no room. */
#include "storage/segment/paths.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/store/store_scene.h"

static uint64_t free_bytes(struct scene *s)
{
    struct store_stats stats;

    scene_pass_seconds(s, 1);
    store_stats(s->store, &stats);
    return stats.free_bytes;
}

START_TEST(a_deletion_waits_for_room_and_removes_the_spare_file)
{
    struct disk_op op = {.kind = DISK_OPEN, .path = PATH_SPARE, .flags = DISK_CREATE};
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    struct scene s;
    uint64_t length;

    scene_begin(&s, 1);
    ck_assert(!disk_call(s.disk, &op));
    ck_assert(!disk_call(s.disk, &(struct disk_op){.kind = DISK_CLOSE, .file = op.file}));
    scene_append(&s, 0, 1, 3000);
    scene_restart(&s);
    path_segment(path, &id, 0);
    simdisk_fail(s.sim, DISK_RENAME, 2, STATUS_NO_SPACE);
    scene_delete(&s, 0);
    scene_pass_seconds(&s, 1);
    ck_assert_ptr_nonnull(simdisk_peek(s.sim, path, &length));
    ck_assert_int_eq(
        disk_call(s.disk, &(struct disk_op){.kind = DISK_STAT, .path = PATH_SPARE}),
        STATUS_NOT_FOUND);
    scene_pass_seconds(&s, 2);
    ck_assert_ptr_null(simdisk_peek(s.sim, path, &length));
    ck_assert_uint_eq(s.failures, 0);
    scene_end(&s);
}
END_TEST

/* The logs get 5 MB, and would double their files to over 8 MB. */
START_TEST(preallocation_leaves_the_reserve)
{
    enum { MB = 1000000 };
    struct scene s;

    scene_begin(&s, 2);
    s.options.reserve_bytes = 8 * MB;
    s.config.segment_bytes = 100 * MB;
    scene_restart(&s);
    simdisk_set_capacity(s.sim, 100 * MB);
    scene_append(&s, 0, 1, 10);
    scene_flush(&s);
    simdisk_set_capacity(s.sim, 100 * MB - free_bytes(&s) + 15 * MB);
    for (int round = 0; round < 62; round++) {
        ck_assert_uint_ge(free_bytes(&s), s.options.reserve_bytes);
        for (unsigned n = 0; n < SCENE_LOGS; n++)
            scene_append(&s, n, 1, 10000);
        scene_flush(&s);
    }
    scene_end(&s);
}
END_TEST

START_TEST(space_that_other_shards_take_is_noticed_before_the_next_tick)
{
    struct scene s;

    scene_begin(&s, 3);
    s.options.reserve_bytes = 8000000;
    s.options.shards = 8;
    scene_restart(&s);
    simdisk_set_capacity(s.sim, simdisk_used(s.sim) + 12000000);
    scene_pass_seconds(&s, 1);
    simdisk_set_capacity(s.sim, simdisk_used(s.sim) + 7000000);
    ck_assert_int_eq(store_admit(s.store), STATUS_OK);
    for (int i = 0; i < 12; i++) {
        scene_append(&s, 0, 1, 10000);
        scene_settle(&s);
    }
    ck_assert_int_eq(store_admit(s.store), STATUS_DISK_FULL);
    scene_end(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_deletion_waits_for_room_and_removes_the_spare_file);
    tcase_add_test(tc, preallocation_leaves_the_reserve);
    tcase_add_test(tc, space_that_other_shards_take_is_noticed_before_the_next_tick);
}
