/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * A log's part in the tombstone horizon, and what a copy remembers of its sources. */
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/store/table_scene.h"

static struct table *t;

static void setup(void)
{
    t = table_open(1, 64 * 1024);
    t->scene.config.delete_retention_ms = 30 * 1000;
    t->scene.config.dirty_ppm_min = 500000;
    t->tombstone_one_in = 10;
    t->keys = 100;
    table_restart(t);
    log_set_horizon(t->log, (struct horizon){0});
}

static void teardown(void)
{
    table_close(t);
}

START_TEST(tombstones_wait_for_their_time_and_for_the_other_replicas)
{
    table_fill(t, 4);
    table_compact(t);
    const int64_t clean_end = t->report.clean_end;

    ck_assert_int_eq(log_own_horizon(t->log).wanted_end, clean_end);
    table_commit(t, 25);
    ck_assert_int_eq(log_own_horizon(t->log).removable_end, 0);
    table_commit(t, 60);
    ck_assert_int_eq(log_own_horizon(t->log).removable_end, clean_end);
    ck_assert_uint_eq(t->runs, 1);
    table_restart(t);
    ck_assert_int_eq(log_own_horizon(t->log).removable_end, clean_end);
    log_set_horizon(t->log, (struct horizon){.removable_end = clean_end - 5});
    table_commit(t, 60);
    ck_assert_int_eq(log_buried_end(t->log), clean_end - 5);
    ck_assert_uint_eq(t->runs, 2);
    table_check(t, clean_end);
}
END_TEST

START_TEST(a_replica_compacts_as_far_as_another_one_wants)
{
    table_append_batch(t);
    const int64_t wanted = log_end(t->log);

    t->scene.config.dirty_ppm_min = 1000000;
    table_restart(t);
    table_commit(t, 20);
    ck_assert_uint_eq(t->runs, 0);
    log_set_horizon(t->log, (struct horizon){.wanted_end = wanted});
    table_append_batch(t);
    table_commit(t, 90);
    ck_assert_uint_eq(t->runs, 1);
    ck_assert_int_gt(log_own_horizon(t->log).removable_end, wanted);
    /* It asks nothing of the others in turn. */
    ck_assert_int_eq(log_own_horizon(t->log).wanted_end, 0);
}
END_TEST

START_TEST(a_copy_is_as_clean_as_its_least_clean_source)
{
    log_accept_gaps(t->log, 1000, 500, 800);
    table_append_batch(t);
    ck_assert_int_eq(log_clean_end(t->log), 800);
    log_accept_gaps(t->log, 1000, 500, 900);
    ck_assert_int_eq(log_clean_end(t->log), 800);
    table_restart(t);
    log_accept_gaps(t->log, 0, 0, _i ? 0 : 600);
    table_append_batch(t);
    scene_crash(&t->scene, SIMDISK_POWER);
    t->scene.failures = 0;
    ck_assert_int_eq(scene_open(&t->scene), STATUS_OK);
    t->log = scene_log(&t->scene, 0);
    ck_assert_int_eq(log_clean_end(t->log), _i ? 16 : 600);
    log_begin_epoch(t->log, 5); /* an unclean election */
    ck_assert_int_eq(log_clean_end(t->log), _i ? 16 : 32);
    ck_assert_int_eq(log_buried_end(t->log), 32);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, tombstones_wait_for_their_time_and_for_the_other_replicas);
    tcase_add_test(tc, a_replica_compacts_as_far_as_another_one_wants);
    tcase_add_loop_test(tc, a_copy_is_as_clean_as_its_least_clean_source, 0, 2);
}
