/* SPDX-License-Identifier: Apache-2.0
 *
 * A record is kept as long as was said, and no longer, whatever its log is like: quiet,
 * stamped by a wrong clock, or reopened every other day. */
#include "tests/unit/storage/store/store_scene.h"
#include "tests/support/suite.h"

#include <stdlib.h>

enum { HOUR = 3600 * 1000, DAY = 24 * HOUR };

static struct scene s;

static void begin(void)
{
    scene_begin(&s, 1);
    simdisk_clock(s.sim, s.now.wall_ms);
    s.config.retention_ms = DAY;
    s.anonymous = true;
}

static void end(void)
{
    scene_end(&s);
}

static void pass(int64_t ms)
{
    s.now.mono_ms += ms;
    s.now.wall_ms += ms;
    simdisk_clock(s.sim, s.now.wall_ms);
    store_tick(s.store, s.now);
}

/* Three records that are stamped `ahead_ms` ahead of their arrival. */
static void write_ahead(int64_t ahead_ms)
{
    scene_append_at(&s, 0, 3, 100, 1, s.now.wall_ms + ahead_ms);
    scene_settle(&s);
}

/* Log 0 has lost its first `records`. */
static void expect_gone(int64_t records)
{
    ck_assert_int_eq(log_start(s.logs[0].log), records);
    s.logs[0].start = records;
    scene_verify(&s, 0);
}

START_TEST(a_quiet_log_is_emptied_and_goes_on)
{
    write_ahead(0);
    pass(DAY);
    expect_gone(0);
    pass(1);
    expect_gone(3);
    write_ahead(0);
    expect_gone(3);
    scene_restart(&s);
    expect_gone(3);
    pass(DAY + 1);
    expect_gone(6);
    scene_flush(&s);
    ck_assert_uint_eq(log_bytes(s.logs[0].log), 0);
    scene_restart(&s);
    expect_gone(6);
}
END_TEST

START_TEST(what_is_not_committed_stays)
{
    write_ahead(0);
    log_hold(s.logs[0].log, 2);
    pass(2 * DAY);
    expect_gone(0);
    log_hold(s.logs[0].log, 3);
    pass(1000);
    expect_gone(3);
}
END_TEST

/* Microseconds where milliseconds should be, or a clock of another year. */
START_TEST(a_stamp_far_ahead_keeps_nothing_longer)
{
    write_ahead(50000 * (int64_t)DAY);
    write_ahead(0);
    pass(DAY);
    expect_gone(0);
    pass(1);
    expect_gone(6);
}
END_TEST

/* The files tell when they were written. */
START_TEST(a_restart_makes_nothing_younger)
{
    write_ahead(50000 * (int64_t)DAY);
    scene_flush(&s);
    pass(DAY / 2);
    scene_restart(&s);
    pass(DAY / 2 + 1);
    expect_gone(3);
}
END_TEST

START_TEST(segments_are_closed_by_age_across_restarts)
{
    s.config.segment_ms = 3 * HOUR;
    s.config.retention_ms = -1;
    write_ahead(0);
    scene_flush(&s);
    for (int i = 0; i < 3; i++) {
        ck_assert_uint_eq(log_segment_count(scene_log(&s, 0)), 1);
        scene_restart(&s);
        pass(HOUR);
    }
    ck_assert_uint_eq(log_segment_count(scene_log(&s, 0)), 2);
}
END_TEST

/* A machine without a battery begins in the past: what came before its clock was set is
 * not old. One that was ahead does not keep things until then. */
START_TEST(a_clock_that_is_set_makes_nothing_old)
{
    write_ahead(10 * DAY);
    pass(1000);
    s.now.wall_ms += 10 * DAY;
    pass(1000);
    expect_gone(0);
    pass(DAY);
    expect_gone(3);
    write_ahead(10 * DAY);
    s.now.wall_ms -= 10 * DAY;
    pass(1000);
    expect_gone(3);
    pass(DAY + 1000);
    expect_gone(6);
}
END_TEST

/* Nor does it make anybody silent: his last batch is known when it comes once more. */
START_TEST(a_clock_that_is_set_forgets_nobody)
{
    s.anonymous = false;
    for (int i = 0; i < 8; i++)
        write_ahead(0);
    pass(1000);
    s.now.wall_ms += 10 * DAY;
    pass(1000);
    scene_verify_producers(&s, 0);
    ck_assert_uint_gt(log_producer_count(s.logs[0].log), 0);
    pass(DAY);
    ck_assert_uint_eq(log_producer_count(s.logs[0].log), 0);
}
END_TEST

/* Deletions stay for those who have not read them. */
START_TEST(a_clock_that_is_set_buries_nothing)
{
    s.config.segment_bytes = 16 * 1024;
    s.config.dirty_ppm_min = 0;
    s.config.delete_retention_ms = DAY;
    s.config.retention_ms = -1;
    s.logs[0].keyed = true;
    for (int i = 0; i < 100; i++)
        scene_append(&s, 0, 3, 300);
    scene_flush(&s);
    scene_compact(&s);
    ck_assert_int_gt(log_sparse_end(s.logs[0].log), 0);
    s.now.wall_ms += 10 * DAY;
    scene_compact(&s);
    ck_assert_int_eq(log_buried_end(s.logs[0].log), 0);
    pass(DAY);
    scene_compact(&s);
    ck_assert_int_gt(log_buried_end(s.logs[0].log), 0);
}
END_TEST

static void suspect_clock(bool is_suspect)
{
    store_set_clock(s.store, is_suspect, &(struct clock_steps){0});
}

START_TEST(a_suspect_clock_expires_no_segment_and_no_producer)
{
    s.anonymous = false;
    for (int i = 0; i < 8; i++)
        write_ahead(0);
    suspect_clock(true);
    pass(2 * DAY);
    expect_gone(0);
    scene_verify_producers(&s, 0);
    ck_assert_uint_gt(log_producer_count(s.logs[0].log), 0);
    suspect_clock(false);
    pass(1000);
    ck_assert_int_eq(log_start(s.logs[0].log), 24);
    ck_assert_uint_eq(log_producer_count(s.logs[0].log), 0);
}
END_TEST

START_TEST(a_suspect_clock_does_not_stop_retention_by_size)
{
    s.config.retention_bytes = 0;
    suspect_clock(true);
    write_ahead(0);
    pass(1000);
    expect_gone(3);
}
END_TEST

/* _i: the clock is trusted, but it made a step before this process began. */
START_TEST(tombstones_wait_for_a_steady_clock)
{
    struct clock_steps steps = {0};

    s.config.segment_bytes = 16 * 1024;
    s.config.dirty_ppm_min = 0;
    s.config.delete_retention_ms = DAY;
    s.config.retention_ms = -1;
    s.logs[0].keyed = true;
    for (int i = 0; i < 100; i++)
        scene_append(&s, 0, 3, 300);
    scene_flush(&s);
    suspect_clock(!_i);
    scene_compact(&s);
    ck_assert_int_gt(log_sparse_end(s.logs[0].log), 0);
    clock_steps_note(&steps, s.now.wall_ms + 2 * DAY, 2 * DAY);
    if (_i)
        store_set_clock(s.store, false, &steps);
    pass(2 * DAY);
    scene_compact(&s);
    ck_assert_int_eq(log_buried_end(s.logs[0].log), 0);
    if (_i)
        pass(DAY);
    else
        suspect_clock(false);
    scene_compact(&s);
    ck_assert_int_gt(log_buried_end(s.logs[0].log), 0);
}
END_TEST

START_TEST(a_suspect_clock_ends_no_compaction_lag)
{
    s.config.retention_ms = -1;
    s.config.segment_bytes = 16 * 1024;
    s.config.dirty_ppm_min = 0;
    s.config.compaction_lag_ms_min = DAY;
    s.logs[0].keyed = true;
    for (int i = 0; i < 100; i++)
        scene_append_at(&s, 0, 3, 300, 1, s.now.wall_ms);
    scene_flush(&s);
    suspect_clock(true);
    pass(2 * DAY);
    scene_compact(&s);
    ck_assert_int_eq(log_sparse_end(s.logs[0].log), 0);
    suspect_clock(false);
    scene_compact(&s);
    ck_assert_int_gt(log_sparse_end(s.logs[0].log), 200);
}
END_TEST

START_TEST(a_time_gets_the_steps_that_followed_it)
{
    struct clock_steps steps = {0};

    clock_steps_note(&steps, 2 * DAY, DAY);
    clock_steps_note(&steps, 3 * DAY + HOUR, HOUR);
    ck_assert_int_eq(clock_steps_apply(&steps, 0, 0), DAY + HOUR);
    ck_assert_int_eq(clock_steps_apply(&steps, DAY, 0), 2 * DAY + HOUR);
    ck_assert_int_eq(clock_steps_apply(&steps, DAY + 7, 0), 2 * DAY + HOUR);
    ck_assert_int_eq(clock_steps_apply(&steps, DAY + 7, 2 * DAY + 5), 2 * DAY + 5 + HOUR);
    ck_assert_int_eq(clock_steps_apply(&steps, DAY + 7, 3 * DAY), 2 * DAY + 7 + HOUR);
    ck_assert_int_eq(clock_steps_apply(&steps, 2 * DAY, 3 * DAY), 2 * DAY + HOUR);
    ck_assert_int_eq(clock_steps_apply(&steps, 3 * DAY + HOUR, 4 * DAY), 3 * DAY + HOUR);
    ck_assert_int_eq(clock_steps_apply(&steps, -1, 0), -1);
    ck_assert_int_eq(clock_steps_apply(&steps, INT64_MAX, 0), INT64_MAX);
}
END_TEST

START_TEST(the_latest_steps_are_kept_and_cancelled_first)
{
    struct clock_steps steps = {0};

    for (int64_t i = 0; i <= CLOCK_STEPS_MAX; i++)
        clock_steps_note(&steps, i * DAY + HOUR, HOUR);
    ck_assert_uint_eq(steps.count, CLOCK_STEPS_MAX);
    ck_assert_int_eq(steps.list[0].from_ms, DAY);
    ck_assert_int_eq(clock_steps_end(&steps), CLOCK_STEPS_MAX * DAY + HOUR);
    clock_steps_note(&steps, 0, -HOUR - HOUR / 4);
    ck_assert_int_eq(clock_steps_end(&steps), (CLOCK_STEPS_MAX - 1) * DAY + HOUR * 3 / 4);
    ck_assert(!clock_steps_limit(&steps, clock_steps_end(&steps) - CLOCK_TOLERANCE_MS));
    ck_assert(clock_steps_limit(&steps, DAY + HOUR / 2));
    ck_assert_uint_eq(steps.count, 1);
    ck_assert_int_eq(clock_steps_end(&steps), DAY + HOUR / 2);
    clock_steps_note(&steps, 0, -DAY);
    ck_assert_int_eq(clock_steps_end(&steps), 0);
}
END_TEST

/* Until the upgrade is done a log keeps what the release before kept; how much that is
 * can be asked. */
START_TEST(a_lenient_log_tells_what_is_overdue)
{
    struct log *log;

    s.config.is_lenient = true;
    log = scene_log(&s, 0);
    write_ahead(50000 * (int64_t)DAY);
    ck_assert_uint_eq(log_overdue_bytes(log, s.now.wall_ms), 0);
    pass(DAY + 1);
    expect_gone(0);
    ck_assert_uint_eq(log_overdue_bytes(log, s.now.wall_ms), log_bytes(log));
    s.config.is_lenient = false;
    log_configure(log, &s.config);
    pass(1000);
    expect_gone(3);
    ck_assert_uint_eq(log_overdue_bytes(log, s.now.wall_ms), 0);
}
END_TEST

/* min.compaction.lag.ms counts from the last write as well. */
START_TEST(a_stamp_far_ahead_does_not_stop_compaction)
{
    s.config.retention_ms = -1;
    s.config.segment_bytes = 16 * 1024;
    s.config.dirty_ppm_min = 0;
    s.config.compaction_lag_ms_min = DAY;
    s.logs[0].keyed = true;
    for (int i = 0; i < 100; i++)
        scene_append_at(&s, 0, 3, 300, 1, s.now.wall_ms + 50000 * (int64_t)DAY);
    scene_flush(&s);
    scene_compact(&s);
    ck_assert_int_eq(log_sparse_end(s.logs[0].log), 0);
    pass(DAY);
    scene_compact(&s);
    ck_assert_int_gt(log_sparse_end(s.logs[0].log), 200);
    scene_verify(&s, 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, a_quiet_log_is_emptied_and_goes_on);
    tcase_add_test(tc, what_is_not_committed_stays);
    tcase_add_test(tc, a_stamp_far_ahead_keeps_nothing_longer);
    tcase_add_test(tc, a_restart_makes_nothing_younger);
    tcase_add_test(tc, segments_are_closed_by_age_across_restarts);
    tcase_add_test(tc, a_clock_that_is_set_makes_nothing_old);
    tcase_add_test(tc, a_clock_that_is_set_forgets_nobody);
    tcase_add_test(tc, a_clock_that_is_set_buries_nothing);
    tcase_add_test(tc, a_suspect_clock_expires_no_segment_and_no_producer);
    tcase_add_test(tc, a_suspect_clock_does_not_stop_retention_by_size);
    tcase_add_loop_test(tc, tombstones_wait_for_a_steady_clock, 0, 2);
    tcase_add_test(tc, a_suspect_clock_ends_no_compaction_lag);
    tcase_add_test(tc, a_time_gets_the_steps_that_followed_it);
    tcase_add_test(tc, the_latest_steps_are_kept_and_cancelled_first);
    tcase_add_test(tc, a_lenient_log_tells_what_is_overdue);
    tcase_add_test(tc, a_stamp_far_ahead_does_not_stop_compaction);
}
