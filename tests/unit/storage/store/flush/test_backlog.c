/* SPDX-License-Identifier: Apache-2.0
 *
 * A store's memory while no checkpoint comes, with the product's sizes. */
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/store_scene.h"

enum { MIB = 1024 * 1024, BATCH = 256 * 1024, BULK = 0, SMALL = 1 };

static struct scene scene;

/* Both logs have a file, and their names are on disk. */
static void begin(bool writes_once)
{
    thresholds_draw(0);
    scene_begin(&scene, 2);
    scene.options.journal_file_bytes = store_options_default.journal_file_bytes;
    scene.options.journal_files_max = store_options_default.journal_files_max;
    scene.options.hot_bytes = store_options_default.hot_bytes;
    scene.options.bulk_bytes = 0;
    scene.options.format = writes_once ? STORE_FORMAT_NEWEST : 1;
    scene.config = log_config_default;
    scene_restart(&scene);
    for (int i = 0; i < 2; i++) {
        scene_append(&scene, BULK, 1, 100);
        scene_append(&scene, SMALL, 1, 100);
        scene_flush(&scene);
    }
}

static uint64_t memory(void)
{
    return scene.store->kept_bytes + journal_hot_bytes(scene.store->journal);
}

static void append_and_write(void)
{
    scene_append(&scene, BULK, 1, BATCH);
    do
        scene_turn(&scene);
    while (simdisk_pending(scene.sim) > 0);
}

START_TEST(a_small_batch_does_not_keep_later_ones_in_memory)
{
    uint64_t most = 0;

    begin(_i == 1);
    simdisk_hold(scene.sim, DISK_RENAME, "checkpoint", 1000);
    for (int i = 0; i < 48 * MIB / BATCH; i++) {
        if (i % 8 == 0)
            scene_append(&scene, SMALL, 1, 100);
        append_and_write();
        most = memory() > most ? memory() : most;
    }
    ck_assert_int_eq(scene.store->kept_bytes > 0, _i == 1);
    ck_assert_uint_ge(most, 20L * MIB);
    ck_assert_uint_le(most, 23L * MIB);
    scene_crash(&scene, SIMDISK_POWER);
    ck_assert_int_eq(scene_open(&scene), STATUS_OK);
    scene_verify(&scene, BULK);
    scene_verify(&scene, SMALL);
    scene_end(&scene);
}
END_TEST

START_TEST(bytes_that_wait_to_become_durable_are_a_backlog)
{
    begin(_i == 1);
    for (int i = 0; i < 8 * MIB / BATCH; i++) {
        ck_assert(!store_has_backlog(scene.store));
        scene_append(&scene, BULK, 1, BATCH);
    }
    ck_assert(store_has_backlog(scene.store));
    scene_settle(&scene);
    ck_assert(!store_has_backlog(scene.store));
    scene_end(&scene);
}
END_TEST

START_TEST(segments_that_lag_behind_the_journal_are_a_backlog)
{
    int batches = 0;

    begin(false);
    simdisk_hold(scene.sim, DISK_WRITE, PATH_LOGS, 1000);
    for (; !store_has_backlog(scene.store); batches++) {
        ck_assert_int_lt(batches, 21 * MIB / BATCH);
        append_and_write();
    }
    ck_assert_uint_gt(memory(), 20L * MIB);
    simdisk_release(scene.sim);
    append_and_write();
    ck_assert(!store_has_backlog(scene.store));
    scene_end(&scene);
}
END_TEST

START_TEST(appends_wait_for_the_segments_at_batch_bytes)
{
    begin(_i == 1);
    scene.options.hot_bytes = MIB;
    scene.options.batch_bytes = 8L * MIB;
    scene_restart(&scene);
    simdisk_hold(scene.sim, DISK_WRITE, PATH_LOGS, 1000);
    for (int batches = 0; store_fill(scene.store).memory > 0; batches++) {
        ck_assert_int_le(batches, 8 * MIB / BATCH);
        append_and_write();
    }
    ck_assert_uint_gt(store_fill(scene.store).follower_memory, 0);
    simdisk_release(scene.sim);
    do
        scene_turn(&scene);
    while (simdisk_pending(scene.sim) > 0);
    ck_assert_uint_gt(store_fill(scene.store).memory, 0);
    scene_verify(&scene, BULK);
    scene_end(&scene);
}
END_TEST

/* This budget allows one flush job, and the first log always has more to write. In case 1
 * the next in the queue is a log whose batches are durable in the journal. */
START_TEST(a_busy_log_ends_its_turn_early_only_for_a_waiting_producer)
{
    enum { JOURNALLED = 2 };
    struct log *busy, *other;
    int writes = 0;

    begin(true);
    scene.anonymous = true;
    scene.store->options.batch_bytes = 5L * MIB;
    busy = scene_log(&scene, BULK);
    other = scene_log(&scene, SMALL);
    for (int i = 0; i < 2; i++) {
        scene_append(&scene, JOURNALLED, 1, 100);
        scene_append(&scene, SMALL, 1, BATCH);
        append_and_write();
    }
    scene_append(&scene, BULK, 1, BATCH);
    if (_i == 1)
        flush_queue(scene_log(&scene, JOURNALLED));
    scene_append(&scene, SMALL, 1, BATCH);
    ck_assert(busy->loose_bytes > 0 && other->loose_bytes > 0);
    for (int turns = 0; other->durable < log_end(other); turns++) {
        const int64_t before = busy->durable;

        ck_assert_int_lt(turns, 200);
        store_turn_end(scene.store);
        scene_append(&scene, BULK, 1, BATCH);
        disk_poll(scene.disk, true);
        writes += busy->durable > before;
    }
    ck_assert_int_eq(writes, _i == 1 ? 8 : 1);
    scene_settle(&scene);
    scene_verify(&scene, BULK);
    scene_verify(&scene, SMALL);
    scene_end(&scene);
}
END_TEST

/* A larger write would delay the journal's writes for longer. */
START_TEST(a_log_is_written_once_it_has_128_kib)
{
    struct log *log;

    begin(false);
    scene.store->cycle.begun_ms = scene.now.mono_ms; /* none is due by time */
    log = scene_log(&scene, SMALL);
    scene_append(&scene, SMALL, 1, 127L * 1024);
    scene_settle(&scene);
    ck_assert(!flush_is_wanted(log) && log->flushed < log_end(log));
    scene_append(&scene, SMALL, 1, 1024);
    append_and_write();
    ck_assert_int_eq(log->flushed, log_end(log));
    scene_end(&scene);
}
END_TEST

/* Each segment write lasts five writes of the journal, so the log always has more. */
START_TEST(a_busy_log_does_not_hold_up_checkpoints)
{
    enum { APPEND = 32 * 1024 };
    uint64_t appends_in_cycle = 0;
    journal_seq released;

    begin(true);
    released = scene.store->released;
    for (int i = 0; i < 32 * MIB / APPEND; i++) {
        if (i % 5 == 0) {
            simdisk_release(scene.sim);
            simdisk_hold(scene.sim, DISK_WRITE, PATH_LOGS, 1000);
        }
        scene_append(&scene, BULK, 1, APPEND);
        do
            scene_turn(&scene);
        while (simdisk_pending(scene.sim) > 0);
        scene.store->wants_cycle |= i % 100 == 0;
        appends_in_cycle =
            scene.store->cycle.step == CYCLE_FLUSH ? appends_in_cycle + 1 : 0;
        ck_assert_uint_le(appends_in_cycle, 20);
    }
    ck_assert_uint_gt(scene.store->released, released);
    simdisk_release(scene.sim);
    scene_end(&scene);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_busy_log_does_not_hold_up_checkpoints);
    tcase_add_test(tc, a_log_is_written_once_it_has_128_kib);
    tcase_add_loop_test(tc, a_small_batch_does_not_keep_later_ones_in_memory, 0, 2);
    tcase_add_loop_test(tc, bytes_that_wait_to_become_durable_are_a_backlog, 0, 2);
    tcase_add_test(tc, segments_that_lag_behind_the_journal_are_a_backlog);
    tcase_add_loop_test(tc, appends_wait_for_the_segments_at_batch_bytes, 0, 2);
    tcase_add_loop_test(tc, a_busy_log_ends_its_turn_early_only_for_a_waiting_producer, 0,
                        2);
}
