/* SPDX-License-Identifier: Apache-2.0
 *
 * When a compaction run begins, what it leaves alone, and what it reports. */
#include "proto/base/crc32c.h"
#include "proto/record/build.h"
#include "storage/store/store_inner.h"
#include "tests/support/opaque_batch.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/store/table_scene.h"

enum { KIB = 1024, MIB = 1024 * 1024, SEGMENT_BYTES = 64 * KIB, HOUR_MS = 3600 * 1000 };

static void reconfigure(struct table *t)
{
    t->scene.config.compacts = true;
    log_configure(t->log, &t->scene.config);
}

/* One sealed segment with few keys. */
static struct table *open_dirty_table(void)
{
    struct table *t = table_open(1, SEGMENT_BYTES);

    t->keys = 10;
    table_fill(t, 2);
    return t;
}

/* The run begins, and its first read does not complete. */
static void hold_first_read(struct table *t)
{
    simdisk_hold(t->scene.sim, DISK_READ, "logs/", 1);
    while (simdisk_held(t->scene.sim) == 0) {
        t->scene.now.mono_ms += 1000;
        store_tick(t->scene.store, t->scene.now);
        while (simdisk_pending(t->scene.sim) > 0)
            scene_turn(&t->scene);
    }
    ck_assert_int_eq(t->scene.store->compactor.step, COMPACTOR_MAPS);
}

static void release_reads(struct table *t)
{
    simdisk_release(t->scene.sim);
    while (simdisk_pending(t->scene.sim) > 0)
        disk_poll(t->scene.disk, true);
}

/* The first batch of a leader epoch stays, although nothing is left of it. */
START_TEST(an_emptied_batch_without_timestamps_is_no_damage)
{
    struct table *t = table_open(1, SEGMENT_BYTES);
    int64_t from, next;
    struct bytes data;
    struct build build;
    struct batch b;

    build_init(&build);
    build_begin(&build);
    build_add(&build, -1, (struct bytes){0}, bytes_of("without a key"), NULL, 0);
    ck_assert_int_eq(
        build_finish(&build, CODEC_NONE, (struct build_producer){-1, -1, -1}, &data),
        STATUS_OK);
    batch_stamp((uint8_t *)(uintptr_t)data.data, 0, 0);
    ck_assert_int_eq(batch_parse(data, &b), STATUS_OK);
    log_append_replica(t->log, &b, data.data, t->scene.now.wall_ms);
    build_release(&build);
    t->keys = 10;
    table_fill(t, 2);
    reconfigure(t);
    table_compact(t);
    ck_assert_uint_eq(t->failed_runs, 0);
    log_suspect(t->log, 0);
    table_tick(t);
    ck_assert(!log_first_gap(t->log, &from, &next));
    table_close(t);
}
END_TEST

START_TEST(a_segment_is_due_exactly_at_the_minimum_lag)
{
    struct table *t = open_dirty_table();
    struct scene *s = &t->scene;

    s->config.compaction_lag_ms_min = 30000;
    reconfigure(t);
    s->now.wall_ms = log_segment_time(t->log, t->log->segments[0]) + 30000 - 1;
    store_tick(s->store, s->now);
    ck_assert(!t->log->compacting);
    s->now.wall_ms++;
    store_tick(s->store, s->now);
    ck_assert(t->log->compacting);
    table_close(t);
}
END_TEST

START_TEST(tombstones_stay_while_a_run_cannot_reach_them_all)
{
    struct table *t = table_open(1, SEGMENT_BYTES);

    t->scene.config.delete_retention_ms = HOUR_MS;
    reconfigure(t);
    t->tombstone_one_in = 10;
    table_fill(t, 4);
    table_compact(t);
    log_set_horizon(t->log, (struct horizon){.removable_end = INT64_MAX});
    log_hold(t->log, t->log->segments[1]->base);
    t->scene.now.wall_ms += HOUR_MS;
    t->scene.now.mono_ms += HOUR_MS;
    table_tick(t);
    ck_assert_int_eq(log_buried_end(t->log), 0);
    log_hold(t->log, INT64_MAX);
    table_compact(t);
    ck_assert_int_eq(log_buried_end(t->log), t->report.clean_end);
    table_close(t);
}
END_TEST

START_TEST(a_run_reports_its_work_and_is_remembered)
{
    struct table *t = open_dirty_table();
    const int64_t records = t->log->segments[0]->next;
    const uint64_t bytes = t->log->segments[0]->size;
    struct store_stats stats;

    hold_first_read(t);
    for (int i = 0; i < 3; i++)
        table_tick(t);
    release_reads(t);
    ck_assert_uint_eq(t->runs, 1);
    ck_assert_int_eq(t->report.took_ms, 3000);
    ck_assert_int_eq(t->report.clean_end, records);
    ck_assert_uint_eq(t->report.records_removed, (uint64_t)records - t->keys);
    ck_assert_uint_eq(t->report.bytes_before, bytes);
    ck_assert_uint_eq(t->report.bytes_after, t->log->segments[0]->size);
    store_stats(t->scene.store, &stats);
    ck_assert_uint_eq(stats.compaction_bytes_freed, bytes - t->report.bytes_after);
    /* Mapped, found changed, copied, and read back. */
    ck_assert_uint_eq(stats.compaction_bytes_read, 3 * bytes + t->report.bytes_after);
    table_restart(t);
    ck_assert_int_eq(t->log->compacted.clean_end, records);
    table_close(t);
}
END_TEST

START_TEST(a_log_that_is_deleted_during_its_run_goes_when_the_run_ends)
{
    struct table *t = open_dirty_table();
    const struct log_id id = log_identity(t->log);

    hold_first_read(t);
    scene_delete(&t->scene, 0);
    table_tick(t);
    ck_assert(reaper_holds(t->scene.store, &id));
    release_reads(t);
    ck_assert(!reaper_holds(t->scene.store, &id));
    table_close(t);
}
END_TEST

START_TEST(a_segment_in_which_nothing_changes_is_not_rewritten)
{
    struct table *t = table_open(1, SEGMENT_BYTES);
    struct segment *first, *second;

    t->batch_records = 1;
    t->value_min = t->value_max = 40 * KIB; /* a segment each */
    t->keys = 1;
    table_fill(t, 3);
    first = segment_ref(t->log->segments[0]);
    second = segment_ref(t->log->segments[1]);
    table_compact(t);
    ck_assert(first->dropped && !second->dropped);
    segment_unref(first);
    segment_unref(second);
    table_close(t);
}
END_TEST

START_TEST(a_run_leaves_a_quarter_of_the_reserve_free)
{
    struct table *t = open_dirty_table();

    simdisk_set_capacity(t->scene.sim,
                         simdisk_used(t->scene.sim) + t->scene.options.reserve_bytes / 4);
    table_compact(t);
    ck_assert_int_eq(t->report.status, STATUS_NO_SPACE);
    table_check(t, 0);
    table_close(t);
}
END_TEST

static struct batch make_empty_batch(uint8_t data[static BATCH_HEADER], unsigned codec)
{
    struct batch b;

    damage_fill(data, 0, 1, 1);
    store_u64(data + BATCH_AT_BASE_TIMESTAMP, 0); /* no records were lost */
    store_u16(data + BATCH_AT_ATTRIBUTES, (uint16_t)codec);
    store_u32(data + BATCH_AT_CRC,
              crc32c(0, data + BATCH_AT_ATTRIBUTES, BATCH_HEADER - BATCH_AT_ATTRIBUTES));
    ck_assert_int_eq(batch_parse((struct bytes){data, BATCH_HEADER}, &b), STATUS_OK);
    return b;
}

START_TEST(a_batch_of_an_unknown_codec_ends_the_run)
{
    struct table *t = table_open(1, SEGMENT_BYTES);
    uint8_t data[BATCH_HEADER];
    struct batch b = make_empty_batch(data, CODEC_COUNT);

    log_append(t->log, &b, data, 1, t->scene.now.wall_ms);
    table_fill(t, 2);
    table_compact(t);
    ck_assert_int_eq(t->report.status, STATUS_UNSUPPORTED_COMPRESSION);
    table_close(t);
}
END_TEST

START_TEST(the_audit_refuses_a_batch_that_cannot_be_decompressed)
{
    uint8_t data[BATCH_HEADER];
    struct compact_audit audit;

    make_empty_batch(data, _i == 0 ? CODEC_NONE : CODEC_ZSTD);
    compact_audit_init(&audit, (struct compact_audit_range){0}, 0);
    compact_audit_read_batch(&audit, (struct bytes){data, sizeof data});
    ck_assert_int_eq(audit.fault != NULL, _i);
}
END_TEST

START_TEST(a_stop_in_any_state_leaves_no_temporary_file)
{
    for (int state = REWRITE_OPENING; state < REWRITE_ABANDONING; state++) {
        struct table *t = table_open(1, SEGMENT_BYTES);
        const struct rewrite *w = &t->scene.store->compactor.rewrite;
        const struct log_id id = log_identity(t->log);
        char path[PATH_BYTES];
        uint64_t length;

        if (state == REWRITE_HOLDING) /* over at once, as the old file is open */
            state++;
        t->keys = 10;
        table_fill(t, 3);
        t->scene.config.segment_bytes = MIB;
        reconfigure(t);
        hold_first_read(t);
        simdisk_release(t->scene.sim);
        while ((int)w->state < state && t->runs == 0)
            disk_poll(t->scene.disk, true);
        ck_assert_int_eq((int)w->state, state);
        ck_assert_int_eq(scene_close(&t->scene), STATUS_OK);
        path_rewrite(path, &id, 0);
        ck_assert_ptr_null(simdisk_peek(t->scene.sim, path, &length));
        ck_assert_int_eq(scene_open(&t->scene), STATUS_OK);
        t->log = scene_log(&t->scene, 0);
        table_check(t, 0);
        table_close(t);
    }
}
END_TEST

static void pass_hours(struct table *t, int hours)
{
    for (; hours > 0; hours--) {
        t->scene.now.wall_ms += HOUR_MS;
        t->scene.now.mono_ms += HOUR_MS;
        for (int second = 0; second < 15; second++)
            table_tick(t);
    }
}

/* The second of five segments has a damaged batch that readers pass. The damage is found
 * before the run (0), while it maps (1) or when it begins to write (2). */
START_TEST(a_damaged_segment_is_left_alone_until_it_is_repaired)
{
    struct table *t = table_open(1, SEGMENT_BYTES);
    struct segment *first, *damaged, *third;
    char path[PATH_BYTES];

    t->keys = 40;
    t->tombstone_one_in = 4;
    table_fill(t, 5);
    t->scene.config.segment_bytes = MIB;
    t->scene.config.delete_retention_ms = HOUR_MS;
    reconfigure(t);
    log_set_horizon(t->log, (struct horizon){.removable_end = INT64_MAX});
    log_pass_gaps(t->log, _i < 3); /* a follower passes none */
    first = segment_ref(t->log->segments[0]);
    damaged = segment_ref(t->log->segments[1]);
    third = segment_ref(t->log->segments[2]);
    if (_i == 1 || _i == 2)
        hold_first_read(t);
    simdisk_release(t->scene.sim);
    while (_i == 2 && t->scene.store->compactor.rewrite.state < REWRITE_OPENING)
        disk_poll(t->scene.disk, true);
    path_segment(path, &damaged->id, damaged->base);
    ck_assert(simdisk_flip(t->scene.sim, path, 100, 1));
    log_suspect(t->log, damaged->base);
    pass_hours(t, 4);
    ck_assert(first->dropped && !damaged->dropped && third->dropped);
    ck_assert_uint_le(t->runs, 5);
    ck_assert_int_eq(t->report.status, STATUS_OK);
    ck_assert_int_eq(t->report.clean_end, damaged->base);

    /* No deleted key comes back with the repaired batch. */
    ck_assert(simdisk_flip(t->scene.sim, path, 100, 1));
    damaged->damage.gap_count = 0;
    pass_hours(t, 4);
    ck_assert(damaged->dropped);
    ck_assert_int_eq(log_buried_end(t->log), log_active(t->log)->base);
    ck_assert_int_eq(table_check(t, log_active(t->log)->base), 0);
    segment_unref(first);
    segment_unref(damaged);
    segment_unref(third);
    table_close(t);
}
END_TEST

START_TEST(compaction_goes_on_behind_damage_when_the_key_map_is_full)
{
    struct table *t = table_open(1, SEGMENT_BYTES);
    struct segment *damaged, *last;
    char path[PATH_BYTES];

    t->keys = 40;
    t->tombstone_one_in = 4;
    table_fill(t, 6);
    t->scene.store->options.compact_bytes = (size_t)32 * KEY_MAP_KEY_BYTES;
    t->scene.config.delete_retention_ms = HOUR_MS;
    reconfigure(t);
    log_set_horizon(t->log, (struct horizon){.removable_end = INT64_MAX});
    damaged = segment_ref(t->log->segments[0]);
    last = segment_ref(t->log->segments[4]);
    path_segment(path, &damaged->id, damaged->base);
    ck_assert(simdisk_flip(t->scene.sim, path, 100, 1));
    log_suspect(t->log, damaged->base);
    pass_hours(t, 12);
    ck_assert(!damaged->dropped && last->dropped);
    ck_assert_int_eq(t->report.clean_end, damaged->base);
    ck_assert_int_eq(log_buried_end(t->log), 0);

    ck_assert(simdisk_flip(t->scene.sim, path, 100, 1));
    damaged->damage.gap_count = 0;
    pass_hours(t, 24);
    ck_assert_int_eq(t->log->compact_resume, 0);
    ck_assert_int_eq(log_buried_end(t->log), log_active(t->log)->base);
    ck_assert_int_eq(table_check(t, log_active(t->log)->base), 0);
    segment_unref(damaged);
    segment_unref(last);
    table_close(t);
}
END_TEST

START_TEST(an_old_file_that_vanishes_before_the_rename_does_not_stop_the_store)
{
    struct table *t = open_dirty_table();
    struct store *store = t->scene.store;

    hold_first_read(t);
    simdisk_release(t->scene.sim);
    while (store->compactor.rewrite.state < REWRITE_VERIFYING)
        disk_poll(t->scene.disk, true);
    files_close(&store->files);
    simdisk_fail(t->scene.sim, DISK_OPEN, 1, STATUS_NOT_FOUND);
    release_reads(t);
    ck_assert(t->runs == 0 && !t->log->compacting);
    table_check(t, 0);
    table_close(t);
}
END_TEST

START_TEST(the_audit_judges_each_verdict)
{
    static const struct {
        const char *story;
        int64_t offset, newest;
        bool is_tombstone, newest_is_tombstone, stays, stays_whole, is_fault;
    } rows[] = {
        {"superseded and removed", 60, 61, .stays = false},
        {"superseded, but it stays", 60, 61, .stays = true, .is_fault = true},
        {"its batch stays whole", 60, 61, .stays = true, .stays_whole = true},
        {"deleted, but its batch stays whole", 60, 61, .newest_is_tombstone = true,
         .stays = true, .stays_whole = true, .is_fault = true},
        {"superseded by the last mapped record", 60, 99, .stays = false},
        {"superseded by what was not mapped", 60, 100, .is_fault = true},
        {"the newest is removed", 60, 60, .is_fault = true},
        {"an old value is removed", 10, -1, .is_fault = true},
        {"an expired tombstone is removed", 19, -1, .is_tombstone = true},
        {"a fresh tombstone is removed", 20, -1, .is_tombstone = true, .is_fault = true},
        {"before the map", 49, -1, .stays = true},
        {"the map's first is missing", 50, -1, .stays = true, .is_fault = true},
        {"the map's last is missing", 99, 98, .stays = true, .is_fault = true},
        {"after the map", 100, 98, .stays = true},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct record r = {.offset = rows[i].offset,
                                 .key = bytes_of("key"),
                                 .value = rows[i].is_tombstone ? (struct bytes){0}
                                                               : bytes_of("value")};
        struct key_entry newest = {rows[i].newest, rows[i].newest_is_tombstone, 0};
        struct compact_audit audit;

        newest.witness = compact_audit_witness(r.key, newest.offset, newest.is_tombstone);
        compact_audit_init(&audit, (struct compact_audit_range){50, 100, 20}, 0);
        compact_audit_begin_batch(&audit, rows[i].stays_whole);
        compact_audit_record(&audit, &r, newest, rows[i].stays);
        ck_assert_msg((audit.fault != NULL) == rows[i].is_fault, "%s", rows[i].story);
    }
}
END_TEST

START_TEST(the_digest_tells_an_empty_value_from_a_tombstone)
{
    uint64_t hashes[2];

    for (int i = 0; i < 2; i++) {
        const struct record r = {.value = i == 0 ? (struct bytes){0} : bytes_of("")};
        struct compact_audit audit = {0};

        compact_audit_record(&audit, &r, (struct key_entry){.offset = -1}, true);
        hashes[i] = audit.batch.hash;
    }
    ck_assert_uint_ne(hashes[0], hashes[1]);
}
END_TEST

/* The clock was a year ahead when the tombstones were first seen. */
START_TEST(a_time_in_the_future_does_not_keep_tombstones_for_ever)
{
    struct table *t = table_open(1, SEGMENT_BYTES);

    t->scene.config.delete_retention_ms = HOUR_MS;
    reconfigure(t);
    t->tombstone_one_in = 10;
    table_fill(t, 2);
    table_compact(t);
    log_set_horizon(t->log, (struct horizon){.removable_end = INT64_MAX});
    t->log->compacted.graves_ms += INT64_C(365) * 24 * HOUR_MS;
    pass_hours(t, 2);
    ck_assert_int_eq(log_buried_end(t->log), t->report.clean_end);
    table_close(t);
}
END_TEST

START_TEST(a_failed_write_or_rename_of_the_new_file_stops_the_store)
{
    struct table *t = open_dirty_table();
    struct scene *s = &t->scene;

    hold_first_read(t);
    simdisk_release(s->sim);
    while (s->store->compactor.rewrite.state < REWRITE_OPENING)
        disk_poll(s->disk, true);
    simdisk_fail(s->sim, _i ? DISK_RENAME : DISK_WRITE, 1, STATUS_IO);
    release_reads(t);
    ck_assert_uint_eq(s->failures, 1);
    ck_assert_int_eq(scene_close(s), STATUS_STORAGE_FAILED);
    s->failures = 0;
    ck_assert_int_eq(scene_open(s), STATUS_OK);
    t->log = scene_log(s, 0);
    table_check(t, 0);
    table_close(t);
}
END_TEST

/* The body is no valid record, so decoding it would be reported. */
START_TEST(the_audit_checks_an_unfiltered_batch_by_its_checksum_alone)
{
    uint8_t data[100] = {0};
    struct compact_audit audit;

    opaque_batch_write(data, sizeof data, 7);
    data[sizeof data - 1] = (uint8_t)_i;
    compact_audit_init(&audit, (struct compact_audit_range){0}, 7);
    ck_assert_uint_eq(compact_audit_read_batch(&audit, (struct bytes){data, sizeof data}),
                      0);
    ck_assert_int_eq(audit.fault != NULL, _i);
    ck_assert_int_eq(audit.next, _i == 0 ? 8 : 7);
}
END_TEST

START_TEST(no_run_begins_while_the_settings_are_stale)
{
    struct table *t = open_dirty_table();

    store_set_settings_state(t->scene.store, SETTINGS_STALE);
    reconfigure(t);
    scene_pass_seconds(&t->scene, 10);
    ck_assert_int_eq(t->log->compacted.clean_end, 0);
    store_set_settings_state(t->scene.store, SETTINGS_PARTIAL);
    scene_pass_seconds(&t->scene, 10);
    ck_assert_int_gt(t->log->compacted.clean_end, 0);
    table_close(t);
}
END_TEST

static void leave_for_compaction(struct table *t, int kib)
{
    simdisk_set_capacity(t->scene.sim, simdisk_used(t->scene.sim) +
                                           t->scene.options.reserve_bytes /
                                               FLOOR_PRODUCE * FLOOR_COMPACT +
                                           (uint64_t)kib * KIB);
}

/* One sealed segment of 4 MiB, of which about 2.5 MiB stay. */
static struct table *open_large_table(void)
{
    struct table *t = table_open(1, INT64_C(4) * MIB);

    t->keys = 4000;
    table_fill(t, 2);
    return t;
}

START_TEST(a_full_disk_needs_room_only_for_what_stays_of_the_active_segment)
{
    struct table *t = table_open(1, INT64_C(64) * MIB);

    t->keys = 10;
    while (log_bytes(t->log) < UINT64_C(4) * MIB)
        table_append_batch(t);
    table_commit(t, 12);
    ck_assert_uint_eq(log_segment_count(t->log), 1);
    leave_for_compaction(t, 64 * KIB); /* the journal adds a file before the run */
    hold_first_read(t);
    leave_for_compaction(t, 100);
    table_tick(t);
    release_reads(t);
    ck_assert_uint_eq(t->runs, 1);
    ck_assert_int_eq(t->report.status, STATUS_OK);
    ck_assert_int_eq(table_check(t, log_end(t->log)), 0);
    table_close(t);
}
END_TEST

START_TEST(a_copy_that_cannot_fit_is_not_written_and_waits_for_room)
{
    struct table *t = open_large_table();
    const struct store_stats *stats = &t->scene.store->stats;
    const uint64_t written = stats->segment_bytes_written;

    hold_first_read(t);
    leave_for_compaction(t, 2000);
    table_tick(t);
    release_reads(t);
    table_commit(t, 60);
    ck_assert_uint_eq(t->runs, 1);
    ck_assert_int_eq(t->report.status, STATUS_NO_SPACE);
    ck_assert_uint_eq(stats->segment_bytes_written, written);
    leave_for_compaction(t, 3200);
    table_commit(t, 10);
    ck_assert_int_eq(t->report.status, STATUS_OK);
    ck_assert_int_eq(table_check(t, t->report.clean_end), 0);
    table_close(t);
}
END_TEST

START_TEST(a_copy_is_removed_when_others_take_its_room)
{
    struct table *t = open_large_table();
    uint64_t used;

    hold_first_read(t);
    used = simdisk_used(t->scene.sim);
    simdisk_release(t->scene.sim);
    while (t->scene.store->compactor.rewrite.written == 0)
        scene_turn(&t->scene);
    leave_for_compaction(t, 1000);
    table_compact(t);
    ck_assert_int_eq(t->report.status, STATUS_NO_SPACE);
    ck_assert_uint_eq(simdisk_used(t->scene.sim), used);
    table_check(t, 0);
    simdisk_set_capacity(t->scene.sim, 0);
    table_commit(t, 9);
    ck_assert_uint_eq(t->runs, 1);
    table_commit(t, 10);
    ck_assert_int_eq(t->report.status, STATUS_OK);
    table_close(t);
}
END_TEST

START_TEST(a_full_disk_is_compacted_below_the_dirty_ratio)
{
    struct table *t = open_large_table();

    table_compact(t);
    t->log->config.dirty_ppm_min = 990000;
    table_fill(t, (unsigned)log_segment_count(t->log) + 1);
    table_commit(t, 20);
    ck_assert_uint_eq(t->runs, 1);
    leave_for_compaction(t, 64 * KIB);
    table_compact(t);
    ck_assert_uint_eq(t->runs, 2);
    ck_assert_int_eq(t->report.status, STATUS_OK);
    table_close(t);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_full_disk_is_compacted_below_the_dirty_ratio);
    tcase_add_test(tc, no_run_begins_while_the_settings_are_stale);
    tcase_add_test(tc, a_segment_is_due_exactly_at_the_minimum_lag);
    tcase_add_test(tc, tombstones_stay_while_a_run_cannot_reach_them_all);
    tcase_add_test(tc, a_run_reports_its_work_and_is_remembered);
    tcase_add_test(tc, a_log_that_is_deleted_during_its_run_goes_when_the_run_ends);
    tcase_add_test(tc, a_segment_in_which_nothing_changes_is_not_rewritten);
    tcase_add_test(tc, a_run_leaves_a_quarter_of_the_reserve_free);
    tcase_add_test(tc, a_batch_of_an_unknown_codec_ends_the_run);
    tcase_add_loop_test(tc, the_audit_refuses_a_batch_that_cannot_be_decompressed, 0, 2);
    tcase_add_test(tc, an_emptied_batch_without_timestamps_is_no_damage);
    tcase_add_test(tc, a_stop_in_any_state_leaves_no_temporary_file);
    tcase_add_test(tc, compaction_goes_on_behind_damage_when_the_key_map_is_full);
    tcase_add_loop_test(tc, a_damaged_segment_is_left_alone_until_it_is_repaired, 0, 4);
    tcase_add_test(tc,
                   an_old_file_that_vanishes_before_the_rename_does_not_stop_the_store);
    tcase_add_test(tc, the_audit_judges_each_verdict);
    tcase_add_test(tc, the_digest_tells_an_empty_value_from_a_tombstone);
    tcase_add_test(tc, a_time_in_the_future_does_not_keep_tombstones_for_ever);
    tcase_add_loop_test(tc, a_failed_write_or_rename_of_the_new_file_stops_the_store, 0,
                        2);
    tcase_add_loop_test(tc, the_audit_checks_an_unfiltered_batch_by_its_checksum_alone, 0,
                        2);
    tcase_add_test(tc, a_full_disk_needs_room_only_for_what_stays_of_the_active_segment);
    tcase_add_test(tc, a_copy_that_cannot_fit_is_not_written_and_waits_for_room);
    tcase_add_test(tc, a_copy_is_removed_when_others_take_its_room);
}
