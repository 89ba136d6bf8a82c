/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * Deletions that a replica does not take on trust: its leader's, and those by a clock
 * that may be wrong after a stop. Record n is one batch, and n minutes younger than the
 * first. */
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/store/store_scene.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MINUTE_MS = 60 * 1000, RECORDS = 200 };

static struct scene s;
static struct log *stored;
static struct retention_limits leaders;

static void fill(int64_t timestamp_shift_ms)
{
    scene_begin(&s, 1);
    leaders = (struct retention_limits){-1, -1};
    s.config.retention_ms = -1;
    s.config.index_interval_bytes = 16 * 1024;
    for (int n = 0; n < RECORDS; n++) {
        s.now.wall_ms += MINUTE_MS;
        s.now.mono_ms += MINUTE_MS;
        simdisk_clock(s.sim, s.now.wall_ms);
        scene_append_at(&s, 0, 1, 1000, 1, s.now.wall_ms + timestamp_shift_ms);
        scene_pass_seconds(&s, 1);
        s.now.wall_ms -= 1000;
        s.now.mono_ms -= 1000;
    }
    scene_flush(&s);
    stored = scene_log(&s, 0);
    log_hold(stored, 0);
}

/* The records before `offset` are expired. */
static void retain_from(int64_t offset)
{
    s.config.retention_ms = (RECORDS - offset) * MINUTE_MS - MINUTE_MS / 2;
    log_configure(stored, &s.config);
}

static enum trim_verdict verify(int64_t offset)
{
    (void)log_verify_trim(stored, offset, leaders);
    (void)log_verify_trim(stored, offset, leaders);
    scene_drain(&s);
    return log_verify_trim(stored, offset, leaders);
}

START_TEST(a_retention_that_was_raised_since_still_counts_and_is_passed_on)
{
    fill(0);
    s.config.is_ms_agreed = _i != 0;
    store_set_settings_state(s.store, _i != 1 ? SETTINGS_CURRENT : SETTINGS_PARTIAL);
    retain_from(10);
    ck_assert_int_eq(verify(10), TRIM_ALLOWED);
    ck_assert_int_eq(log_expired_by(stored).ms, _i == 2 ? s.config.retention_ms : -1);
    leaders.ms = (RECORDS - 50) * MINUTE_MS - MINUTE_MS / 2;
    ck_assert_int_eq(verify(60), TRIM_REFUSED);
    ck_assert_int_eq(verify(50), TRIM_ALLOWED);
    ck_assert_int_eq(log_expired_by(stored).ms, leaders.ms);
    scene_end(&s);
}
END_TEST

START_TEST(a_trim_by_age_is_verified_to_the_record)
{
    fill(0);
    ck_assert_int_eq(verify(1), TRIM_REFUSED);
    for (int64_t offset = 1; offset < RECORDS - 3; offset++) {
        retain_from(offset);
        ck_assert_int_eq(verify(offset), TRIM_ALLOWED);
        ck_assert_int_eq(verify(offset + 1), TRIM_UNDECIDED); /* clocks may differ */
        ck_assert_int_eq(verify(offset + 3), TRIM_REFUSED);
    }
    store_set_clock(s.store, true, &(struct clock_steps){0});
    ck_assert_int_eq(verify(1), TRIM_UNDECIDED);
    scene_end(&s);
}
END_TEST

START_TEST(timestamps_from_the_future_contradict_no_leader)
{
    fill(INT64_C(1000) * MINUTE_MS);
    retain_from(10);
    ck_assert_int_eq(verify(10), TRIM_UNDECIDED);
    scene_end(&s);
}
END_TEST

START_TEST(a_trim_by_size_must_leave_retention_bytes)
{
    fill(0);
    s.config.retention_bytes = (int64_t)log_bytes(stored) / 2;
    log_configure(stored, &s.config);
    ck_assert_int_eq(verify(RECORDS / 2), TRIM_ALLOWED);
    ck_assert_int_eq(verify(RECORDS / 2 + 20), TRIM_REFUSED);
    stored->compacted.sparse_end = RECORDS; /* the leader may have compacted less */
    ck_assert_int_eq(verify(RECORDS / 2 + 20), TRIM_UNDECIDED);
    stored->compacted.sparse_end = 0;
    scene_end(&s);
}
END_TEST

static bool is_quarantined(const char *segment_path)
{
    char *folders = simdisk_is_directory(s.sim, QUARANTINE_DIR)
                        ? simdisk_peek_names(s.sim, QUARANTINE_DIR)
                        : NULL;
    char path[2 * QUARANTINE_PATH] = "";

    if (folders != NULL)
        snprintf(path, sizeof path, QUARANTINE_DIR "/%s%s", folders,
                 strrchr(segment_path, '/'));
    free(folders);
    return simdisk_peek(s.sim, path, &(uint64_t){0}) != NULL;
}

enum start { LONG_STOP, SLOW_DISK, SHORT_STOP, NO_LINKS, FILE_MISSING, STARTS };

START_TEST(what_is_overdue_at_a_start_is_quarantined)
{
    char first[PATH_BYTES], second[PATH_BYTES];
    int64_t first_end;

    fill(0);
    first_end = stored->segments[0]->next;
    path_segment(first, &stored->id, 0);
    path_segment(second, &stored->id, first_end);
    retain_from(_i == SHORT_STOP ? first_end : stored->segments[1]->next + 5);
    scene_restart(&s);
    stored = scene_log(&s, 0);
    simdisk_hold(s.sim, DISK_LINK, "", _i == SLOW_DISK);
    simdisk_fail(s.sim, DISK_LINK, _i == NO_LINKS, STATUS_IO);
    if (_i == FILE_MISSING)
        ck_assert(!disk_remove(s.disk, first));
    log_hold(stored, 0); /* until the broker leads it */
    scene_pass_seconds(&s, 3);
    log_hold(stored, RECORDS);
    for (int i = 0; i < 3 && _i == SLOW_DISK; i++) {
        s.now.mono_ms += 1000;
        store_tick(s.store, s.now);
        ck_assert_int_eq(log_start(stored), 0);
    }
    simdisk_release(s.sim);
    scene_pass_seconds(&s, 8);
    ck_assert_int_ge(log_start(stored), first_end);
    ck_assert_ptr_null(simdisk_peek(s.sim, first, &(uint64_t){0}));
    ck_assert_int_eq(is_quarantined(first), _i < SHORT_STOP);
    ck_assert_int_eq(is_quarantined(second), _i < SHORT_STOP || _i == FILE_MISSING);
    path_segment(first, &stored->id, log_start(stored));
    s.config.retention_ms = 1; /* a running broker deletes as it is told */
    log_configure(stored, &s.config);
    scene_pass_seconds(&s, 8);
    ck_assert_int_eq(log_start(stored), RECORDS);
    ck_assert(!is_quarantined(first));
    scene_end(&s);
}
END_TEST

/* After a restart (_i == 1) the records are overdue, however long the limit lasts. */
START_TEST(retention_stops_at_its_limit)
{
    char second[PATH_BYTES];

    fill(0);
    const int64_t limit = stored->segments[1]->base + 1;

    path_segment(second, &stored->id, limit - 1);
    retain_from(RECORDS - 1);
    if (_i == 1)
        scene_restart(&s);
    stored = scene_log(&s, 0);
    log_hold(stored, RECORDS);
    log_limit_expiry(stored, limit);
    scene_pass_seconds(&s, 8);
    ck_assert_int_eq(log_start(stored), limit);
    ck_assert_int_eq(stored->segments[0]->base, limit - 1);
    log_limit_expiry(stored, INT64_MAX);
    scene_pass_seconds(&s, 8);
    ck_assert_int_gt(stored->segments[0]->base, limit);
    ck_assert_int_eq(is_quarantined(second), _i);
    scene_end(&s);
}
END_TEST

START_TEST(a_segment_that_stands_for_a_lost_file_has_the_time_of_the_next)
{
    char path[PATH_BYTES];

    fill(0);
    const int64_t written_ms = stored->segments[2]->written_ms;

    path_segment(path, &stored->id, stored->segments[1]->base);
    ck_assert(!disk_remove(s.disk, path));
    scene_restart(&s);
    stored = scene_log(&s, 0);
    ck_assert_int_ge(log_segment_time(stored, stored->segments[0]), written_ms);
    scene_end(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_trim_by_age_is_verified_to_the_record);
    tcase_add_test(tc, timestamps_from_the_future_contradict_no_leader);
    tcase_add_test(tc, a_trim_by_size_must_leave_retention_bytes);
    tcase_add_loop_test(tc, what_is_overdue_at_a_start_is_quarantined, 0, STARTS);
    tcase_add_test(tc, a_segment_that_stands_for_a_lost_file_has_the_time_of_the_next);
    tcase_add_loop_test(
        tc, a_retention_that_was_raised_since_still_counts_and_is_passed_on, 0, 3);
    tcase_add_loop_test(tc, retention_stops_at_its_limit, 0, 2);
}
