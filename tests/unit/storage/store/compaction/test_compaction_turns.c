/* SPDX-License-Identifier: Apache-2.0
 *
 * Every log that is due gets its run in time, a tick does a bounded amount of work, and
 * retention does not stop a run. */
#include "proto/record/build.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/table_scene.h"

enum { KIB = 1024, MIB = 1024 * 1024, LOGS_MAX = 1000 };

static struct log *logs[LOGS_MAX];

/* Further logs in the table's store, due as soon as they have a record. */
static void open_logs(struct table *t, int count)
{
    struct log_config config = t->scene.config;
    struct log_id id = scene_id(1);

    config.compacts = true;
    config.compaction_lag_ms_max = 1000;
    for (int n = 0; n < count; n++) {
        id.partition = n;
        ck_assert_int_eq(store_log_open(t->scene.store, id, &config, true, &logs[n]),
                         STATUS_OK);
        log_hold(logs[n], INT64_MAX);
    }
}

/* Two records of one key. */
static void append_to_logs(struct table *t, int count)
{
    struct build build;
    struct bytes data;
    struct batch b;

    build_init(&build);
    build_begin(&build);
    for (int i = 0; i < 2; i++)
        build_add(&build, t->scene.now.wall_ms, bytes_of("key"), bytes_of("v"), NULL, 0);
    ck_assert_int_eq(
        build_finish(&build, CODEC_NONE, (struct build_producer){-1, -1, -1}, &data),
        STATUS_OK);
    for (int n = 0; n < count; n++) {
        ck_assert_int_eq(batch_parse(data, &b), STATUS_OK);
        log_append(logs[n], &b, data.data, 1, t->scene.now.wall_ms);
    }
    build_release(&build);
}

START_TEST(a_thousand_small_logs_are_compacted_within_a_minute)
{
    struct table *t = table_open(1, MIB);

    open_logs(t, LOGS_MAX);
    append_to_logs(t, LOGS_MAX);
    for (int second = 0; second < 60; second++) {
        const unsigned before = t->runs;

        table_tick(t);
        ck_assert_uint_le(t->runs - before, 129);
    }
    ck_assert_uint_eq(t->runs, LOGS_MAX);
    ck_assert_uint_eq(t->failed_runs, 0);
    for (int n = 0; n < LOGS_MAX; n++)
        ck_assert_int_eq(logs[n]->compacted.clean_end, 2);
    table_close(t);
}
END_TEST

START_TEST(logs_that_are_always_due_take_turns)
{
    enum { LOGS = 20, LAG_SECONDS_MAX = 25 };
    struct table *t = table_open(1, MIB);

    open_logs(t, LOGS);
    for (int second = 0; second < 60; second++) {
        append_to_logs(t, LOGS);
        table_tick(t);
        for (int n = 0; n < LOGS; n++)
            ck_assert_int_le(log_end(logs[n]) - logs[n]->compacted.clean_end,
                             2 * LAG_SECONDS_MAX);
    }
    table_close(t);
}
END_TEST

/* The segment is rolled by age long after the last checkpoint, and nothing else happens.
 */
START_TEST(the_last_segment_of_an_idle_shard_is_compacted)
{
    struct table *t = table_open(1, MIB);

    t->scene.config.compacts = true;
    t->scene.config.compaction_lag_ms_max = 30000;
    log_configure(t->log, &t->scene.config);
    t->keys = 2;
    table_append_batch(t);
    for (int second = 0; second < 45; second++)
        table_tick(t);
    ck_assert_uint_eq(t->runs, 1);
    ck_assert_int_eq(t->report.clean_end, log_end(t->log));
    table_restart(t);
    ck_assert_int_eq(table_check(t, log_end(t->log)), 0);
    table_close(t);
}
END_TEST

START_TEST(a_queued_log_may_be_deleted_or_stop_being_compacted)
{
    struct table *t = table_open(1, MIB);
    struct log_config plain = t->scene.config;
    struct log_id deleted;

    open_logs(t, 3);
    append_to_logs(t, 3);
    while (!logs[0]->compacting)
        table_tick(t);
    ck_assert(logs[1]->compacting && t->runs == 0);
    plain.compacts = false;
    log_configure(logs[0], &plain);
    deleted = log_identity(logs[1]);
    store_log_delete(t->scene.store, logs[1]);
    table_tick(t);
    ck_assert(!reaper_holds(t->scene.store, &deleted));
    for (int second = 0; second < 30; second++)
        table_tick(t);
    ck_assert_uint_eq(t->runs, 1);
    ck_assert_int_eq(logs[0]->compacted.clean_end, 0);
    ck_assert(!logs[0]->compacting);
    ck_assert_int_eq(logs[2]->compacted.clean_end, 2);
    table_close(t);
}
END_TEST

/* Two passes over 40 MiB do not fit into a tick. The store is closed, or the log deleted
 * or reconfigured, while the run waits for the next one. */
START_TEST(a_tick_reads_a_bounded_amount_and_a_paused_run_can_be_stopped)
{
    struct table *t = table_open(1, 40 * MIB);
    const struct compactor *c = &t->scene.store->compactor;
    struct store_stats stats;
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    uint64_t length;

    table_fill(t, 2);
    while (!c->paused)
        table_tick(t);
    store_stats(t->scene.store, &stats);
    ck_assert_uint_gt(stats.compaction_bytes_read, 31 * MIB);
    ck_assert_uint_lt(stats.compaction_bytes_read, 33 * MIB);
    table_tick(t);
    path_rewrite(path, &id, 0);
    ck_assert(c->paused && simdisk_peek(t->scene.sim, path, &length) != NULL);
    if (_i == 0) {
        ck_assert_int_eq(scene_close(&t->scene), STATUS_OK);
    } else if (_i == 1) {
        scene_delete(&t->scene, 0);
        table_tick(t);
    } else {
        t->scene.config.compacts = false;
        log_configure(t->log, &t->scene.config);
        table_tick(t);
    }
    ck_assert_ptr_null(simdisk_peek(t->scene.sim, path, &length));
    ck_assert_uint_eq(t->runs, 0);
    table_close(t);
}
END_TEST

/* At any step of a run, the oldest segments or all of them go. */
START_TEST(a_run_goes_on_after_a_trim)
{
    bool was_running = true;

    for (int turns = 0; was_running; turns += 3) {
        struct table *t = table_open(1, 64 * KIB);
        struct scene *s = &t->scene;

        t->keys = 100;
        table_fill(t, 7);
        s->config.segment_bytes = 128 * KIB; /* two files become one */
        s->config.compacts = true;
        log_configure(t->log, &s->config);
        while (s->store->compactor.step == COMPACTOR_IDLE) {
            while (simdisk_pending(s->sim) > 0)
                scene_turn(s);
            s->now.mono_ms += 1000;
            store_tick(s->store, s->now);
        }
        for (int i = 0; i < turns; i++)
            scene_turn(s);
        was_running = t->runs == 0;
        if (was_running) {
            const uint32_t last = log_segment_count(t->log) - 1;

            log_trim(t->log,
                     t->log->segments[_i < (int)last ? (uint32_t)_i : last]->base);
            table_tick(t);
        }
        ck_assert_uint_eq(t->runs, 1);
        ck_assert_int_eq(t->report.status, STATUS_OK);
        table_restart(t);
        ck_assert_int_eq(table_check(t, t->report.clean_end), 0);
        table_close(t);
    }
}
END_TEST

/* A follower's uncommitted tail is truncated while the run reads. */
START_TEST(a_run_goes_on_after_a_truncation_of_the_tail)
{
    struct table *t = table_open(1, 512 * KIB);
    struct scene *s = &t->scene;

    t->keys = 100;
    table_fill(t, 2);
    while (s->store->compactor.step == COMPACTOR_IDLE) {
        while (simdisk_pending(s->sim) > 0)
            scene_turn(s);
        s->now.mono_ms += 1000;
        store_tick(s->store, s->now);
    }
    log_truncate(t->log, log_sparse_end(t->log));
    table_tick(t);
    ck_assert_uint_eq(t->runs, 1);
    ck_assert_int_eq(t->report.status, STATUS_OK);
    ck_assert_uint_lt(t->report.bytes_after, t->report.bytes_before / 2);
    table_close(t);
}
END_TEST

START_TEST(deleting_another_log_does_not_stop_a_paused_run)
{
    struct table *t;

    thresholds_set("storage/store/compaction/compactor.c", "BYTES_PER_TICK", 64 * KIB);
    t = table_open(1, 128 * KIB);
    open_logs(t, 1);
    table_fill(t, 2);
    while (!t->scene.store->compactor.paused)
        table_tick(t);
    store_log_delete(t->scene.store, logs[0]);
    ck_assert(t->scene.store->compactor.paused);
    table_compact(t);
    ck_assert_int_eq(t->report.status, STATUS_OK);
    table_close(t);
    thresholds_draw(0);
}
END_TEST

/* The key map is full one record before the second segment, at it, or one record into it.
 */
START_TEST(a_run_copies_only_the_segments_that_it_has_mapped)
{
    struct table *t = table_open(1, 32 * KIB);
    uint64_t bytes;
    int64_t keys;

    table_fill(t, 4);
    keys = t->log->segments[1]->base - 1 + _i;
    bytes = t->log->segments[0]->size + (_i == 2 ? t->log->segments[1]->size : 0);
    t->scene.store->options.compact_bytes = (size_t)keys * KEY_MAP_KEY_BYTES;
    table_compact(t);
    ck_assert_int_eq(t->report.clean_end, keys);
    ck_assert_uint_eq(t->report.bytes_before, bytes);
    table_close(t);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_thousand_small_logs_are_compacted_within_a_minute);
    tcase_add_test(tc, logs_that_are_always_due_take_turns);
    tcase_add_test(tc, the_last_segment_of_an_idle_shard_is_compacted);
    tcase_add_test(tc, a_queued_log_may_be_deleted_or_stop_being_compacted);
    tcase_add_loop_test(tc, a_tick_reads_a_bounded_amount_and_a_paused_run_can_be_stopped,
                        0, 3);
    tcase_add_loop_test(tc, a_run_goes_on_after_a_trim, 1, 2);
    tcase_add_loop_test(tc, a_run_goes_on_after_a_trim, 6, 7);
    tcase_add_test(tc, a_run_goes_on_after_a_truncation_of_the_tail);
    tcase_add_test(tc, deleting_another_log_does_not_stop_a_paused_run);
    tcase_add_loop_test(tc, a_run_copies_only_the_segments_that_it_has_mapped, 0, 3);
}
