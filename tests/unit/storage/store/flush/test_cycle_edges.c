/* SPDX-License-Identifier: Apache-2.0
 *
 * A checkpoint cycle while logs are trimmed, truncated, deleted or created again. */
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/disk/disk_trace.h"
#include "tests/unit/storage/store/store_scene.h"

/* The checkpoint names them, and a power cut can still undo the trim or deletion. */
START_TEST(a_segment_that_is_dropped_during_a_cycle_is_still_synced)
{
    struct scene s;
    struct log *log;
    uint32_t segments;

    thresholds_set("storage/store/flush/cycle.c", "SYNCS_IN_FLIGHT", 1);
    scene_begin(&s, 1);
    for (int i = 0; i < 150; i++)
        scene_append(&s, 0, 1, 1000);
    scene_settle(&s);
    log = s.logs[0].log;
    s.store->wants_cycle = true;
    simdisk_hold(s.sim, DISK_SYNC, "logs", 1);
    scene_drain(&s);
    ck_assert_int_eq(s.store->cycle.step, CYCLE_SYNC);
    segments = log->segment_count;
    ck_assert_uint_gt(segments, 2);
    if (_i == 0)
        scene_trim(&s, 0, log->flushing->base);
    else
        scene_delete(&s, 0);
    simdisk_release(s.sim);
    while (simdisk_pending(s.sim) > 0) /* no turn ends, so the journal writes nothing */
        disk_poll(s.disk, false);
    ck_assert_int_eq(s.store->cycle.step, CYCLE_IDLE);
    ck_assert_uint_eq(s.store->stats.segment_syncs, segments);
    scene_end(&s);
    thresholds_draw(0);
}
END_TEST

/* A replica is moved away, and back while a cycle flushes. */
START_TEST(a_log_created_again_during_a_cycle_is_not_its_former_self)
{
    struct scene s;
    struct log *log;
    enum status st;

    scene_begin(&s, 2);
    s.anonymous = true;
    for (int i = 0; i < 150; i++)
        scene_append(&s, 0, 1, 1000);
    scene_settle(&s);
    if (_i == 1)
        scene_trim(&s, 0, 140);
    scene_restart(&s); /* the common checkpoint names it */
    scene_delete(&s, 0);
    s.logs[0] =
        (struct model_log){.batches = s.logs[0].batches, .capacity = s.logs[0].capacity};
    for (int i = 0; i < 5000; i++) { /* the journal forgets the deletion */
        scene_append(&s, 1, 1, 1000);
        if (i % 50 == 0)
            scene_pass_seconds(&s, 1);
    }
    scene_pass_seconds(&s, 12);
    ck_assert(journal_forgotten(s.store->journal) > s.store->last_deletion);
    scene_append(&s, 1, 1, 1000);
    scene_settle(&s);
    s.store->wants_cycle = true;
    store_turn_end(s.store);
    ck_assert_int_eq(s.store->cycle.step, CYCLE_FLUSH);
    log = scene_log(&s, 0);
    scene_drain(&s);
    ck_assert_int_eq(s.store->cycle.step, CYCLE_IDLE);
    if (_i == 1) {
        for (int i = 0; i < 10; i++)
            scene_append(&s, 0, 1, 100);
        scene_settle(&s);
        ck_assert_int_eq(log_durable(log), 10);
    }
    scene_crash(&s, SIMDISK_PROCESS);
    st = scene_open(&s);
    ck_assert_msg(st == STATUS_OK, "open: %s", status_text(st));
    log = s.logs[0].log;
    if (_i == 1)
        ck_assert_msg(log_start(log) == 0 && log_end(log) == 10,
                      "0..10 were durable; the log has %ld..%ld", (long)log_start(log),
                      (long)log_end(log));
    scene_end(&s);
}
END_TEST

/* The journal cannot grow, and only the cycle can give it a file. _i = 0: no
 * trim; 1: a trim before the checkpoint's instant, whose frame is durable; 2: is not. */
START_TEST(a_trim_does_not_stop_the_cycle_on_a_full_disk)
{
    struct scene s;
    struct log *log;

    scene_begin(&s, 2);
    s.anonymous = true;
    log = scene_log(&s, 0);
    simdisk_hold(s.sim, DISK_OPEN, "checkpoint", 1); /* a slow cycle */
    for (int i = 0; i < 100; i++)
        scene_append(&s, 0, 1, 1000);
    scene_drain(&s);
    s.store->wants_cycle = true;
    scene_drain(&s);
    for (int i = 0; i < 2400; i++) {
        scene_append(&s, 0, 1, 1000);
        if (i % 100 == 99)
            scene_drain(&s);
    }
    if (_i == 1) {
        scene_trim(&s, 0, log->flushing->base);
        scene_drain(&s);
    }
    /* Room for the segments and a checkpoint, but not for a journal file. */
    simdisk_fail(s.sim, DISK_ALLOCATE, 1000000, STATUS_NO_SPACE);
    for (int i = 0; i < 10000 && !journal_is_stuck(s.store->journal); i++) {
        scene_append(&s, 1, 1, 1000);
        store_turn_end(s.store);
        while (simdisk_pending(s.sim) > 0) {
            disk_poll(s.disk, false);
            store_turn_end(s.store);
        }
    }
    ck_assert(journal_is_stuck(s.store->journal));
    if (_i == 2)
        scene_trim(&s, 0, log->flushing->base);
    simdisk_release(s.sim);
    for (int t = 0; t < 120; t++) {
        s.now.mono_ms += 1000;
        store_tick(s.store, s.now);
        while (simdisk_pending(s.sim) > 0) {
            disk_poll(s.disk, false);
            store_turn_end(s.store);
        }
    }
    ck_assert_uint_eq(s.store->durable, s.store->last_seq);
    scene_end(&s);
}
END_TEST

/* unlink has taken the name, but has not returned yet. */
START_TEST(a_sync_that_meets_a_cut_does_not_stop_the_store)
{
    struct scene s;
    struct log *log;
    char path[PATH_BYTES];
    struct disk_op unlink = {.kind = DISK_REMOVE, .path = path};

    thresholds_set("storage/store/flush/cycle.c", "SYNCS_IN_FLIGHT", 1);
    thresholds_set("storage/segment/segment.c", "FILES_OPEN_MAX", 1);
    scene_begin(&s, 2);
    for (int i = 0; i < 150; i++)
        scene_append(&s, 0, 1, 1000);
    scene_settle(&s);
    log = s.logs[0].log;
    s.store->wants_cycle = true;
    simdisk_hold(s.sim, DISK_SYNC, "logs", 1);
    scene_drain(&s);
    ck_assert_int_eq(s.store->cycle.step, CYCLE_SYNC);
    path_segment(path, &log->id, log->segments[1]->base);
    scene_truncate(&s, 0, 10);
    store_turn_end(s.store);
    simdisk_release(s.sim);
    simdisk_hold(s.sim, DISK_REMOVE, path, 1);
    /* The sync's callback is kept waiting until the removal is under way. */
    s.store->cycle.syncs++;
    scene_drain(&s);
    ck_assert_uint_eq(simdisk_held(s.sim), 1);
    ck_assert_int_eq(disk_call(s.disk, &unlink), STATUS_OK);
    s.store->cycle.syncs--;
    cycle_advance(s.store);
    scene_drain(&s);
    ck_assert_uint_eq(s.failures, 0);
    simdisk_release(s.sim);
    scene_end(&s);
    thresholds_draw(0);
}
END_TEST

START_TEST(a_directory_is_synced_only_after_its_names_changed)
{
    const struct log_id id = scene_id(0);
    char dir[PATH_BYTES];
    struct scene s;

    scene_begin(&s, 2);
    path_log(dir, &id);
    for (int cycle = 0; cycle < 3; cycle++) { /* the last one starts a second segment */
        disk_trace_begin(s.disk, NULL);
        scene_append(&s, 0, cycle == 2 ? 64 : 1, 1000);
        scene_pass_seconds(&s, 12);
        disk_trace_end(s.disk);
        ck_assert(!s.logs[0].log->dirty);
        ck_assert_uint_eq(disk_trace_count(DISK_OPEN, dir), cycle != 1);
        ck_assert_uint_eq(disk_trace_count(DISK_OPEN, PATH_LOGS), cycle == 0);
    }
    scene_end(&s);
}
END_TEST

START_TEST(no_checkpoint_follows_a_failed_directory_sync)
{
    const bool is_deleted = _i == 2; /* which is no failure */
    struct scene s;

    scene_begin(&s, 2);
    scene_append(&s, 0, 1, 100);
    scene_pass_seconds(&s, 12);
    s.logs[0].log->dir_unsynced = s.store->wants_cycle = true;
    store_mark_dirty(s.store, s.logs[0].log);
    simdisk_fail(s.sim, _i == 0 ? DISK_SYNC : DISK_OPEN, 1,
                 is_deleted ? STATUS_NOT_FOUND : STATUS_IO);
    disk_trace_begin(s.disk, NULL);
    scene_drain(&s);
    disk_trace_end(s.disk);
    ck_assert_uint_eq(s.failures, !is_deleted);
    ck_assert_int_eq(disk_trace_count(DISK_RENAME, NULL) > 0, is_deleted);
    ck_assert_int_eq(scene_close(&s) == STATUS_OK, is_deleted);
    scene_end(&s);
}
END_TEST

START_TEST(producers_that_wait_for_room_make_a_checkpoint_due)
{
    struct scene s;

    scene_begin(&s, 1);
    scene_append(&s, 0, 1, 1000);
    scene_drain(&s);
    ck_assert_uint_lt(s.store->released, s.store->durable);
    store_note_room_awaited(s.store, true);
    scene_drain(&s);
    ck_assert_uint_eq(s.store->released, s.store->durable);
    ck_assert_int_eq(s.store->cycle.step, CYCLE_IDLE);
    scene_end(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, producers_that_wait_for_room_make_a_checkpoint_due);
    tcase_add_loop_test(tc, a_segment_that_is_dropped_during_a_cycle_is_still_synced, 0,
                        2);
    tcase_add_loop_test(tc, a_log_created_again_during_a_cycle_is_not_its_former_self, 0,
                        2);
    tcase_add_loop_test(tc, a_trim_does_not_stop_the_cycle_on_a_full_disk, 0, 3);
    tcase_add_test(tc, a_sync_that_meets_a_cut_does_not_stop_the_store);
    tcase_add_test(tc, a_directory_is_synced_only_after_its_names_changed);
    tcase_add_loop_test(tc, no_checkpoint_follows_a_failed_directory_sync, 0, 3);
}
