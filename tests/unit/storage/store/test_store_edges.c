/* SPDX-License-Identifier: Apache-2.0
 *
 * The store's accounting, and its order of writes when operations are slow or fail. */
#include "proto/base/check.h"
#include "storage/store/flush/bulk.h"
#include "storage/journal/hot_buffer.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/store_scene.h"
#include "storage/recovery/store_recover.h"

enum { KIB = 1024, BULK_RECORD = 20000, POOLS_MAX = 32 };

static const struct hot_pool *trimmed[POOLS_MAX];
static unsigned trimmed_count;

void __real_hot_pool_trim(struct hot_pool *p);
void __wrap_hot_pool_trim(struct hot_pool *p);

void __wrap_hot_pool_trim(struct hot_pool *p)
{
    trimmed[trimmed_count++ % POOLS_MAX] = p;
    __real_hot_pool_trim(p);
}

static bool was_trimmed(const struct hot_pool *p)
{
    for (unsigned i = 0; i < trimmed_count; i++)
        if (trimmed[i] == p)
            return true;
    return false;
}

/* A log whose next large batch goes straight into its segment. */
static struct log *begin_bulk_log(struct scene *s)
{
    struct log *log;

    scene_begin(s, 1);
    s->config.segment_bytes = 1024 * KIB;
    log = scene_log(s, 0);
    while (!bulk_takes(log, log_active(log), BULK_RECORD)) {
        scene_append(s, 0, 1, 100);
        scene_pass_seconds(s, 12);
    }
    return log;
}

/* A log of several sealed segments, with nothing of them in memory. */
static struct log *begin_cold_log(struct scene *s)
{
    scene_begin(s, 2);
    s->config.index_interval_bytes = 8 * KIB;
    for (int i = 0; i < 150; i++)
        scene_append(s, 0, 1, 1000);
    scene_settle(s);
    scene_restart(s);
    return scene_log(s, 0);
}

static void end_failed(struct scene *s)
{
    ck_assert_uint_eq(s->failures, 1);
    ck_assert_int_ne(scene_close(s), STATUS_OK);
    scene_end(s);
}

START_TEST(a_tick_gives_back_the_idle_memory_of_every_pool)
{
    const struct hot_pool *journal_pool;
    struct scene s;

    scene_begin(&s, 1);
    scene_append(&s, 0, 1, 100);
    journal_pool =
        container_of(log_hot(s.logs[0].log, 0)->buf, struct hot_buffer, buf)->pool;
    trimmed_count = 0;
    scene_pass_seconds(&s, 1);
    ck_assert(was_trimmed(journal_pool));
    ck_assert(was_trimmed(s.store->loose_memory));
    ck_assert(was_trimmed(s.store->small_pieces) && was_trimmed(s.store->large_pieces));
    ck_assert(was_trimmed(s.store->small_stagings) &&
              was_trimmed(s.store->large_stagings));
    ck_assert(was_trimmed(s.store->bulk_stagings));
    scene_end(&s);
}
END_TEST

START_TEST(after_vain_direct_writes_only_very_large_batches_go_direct)
{
    struct scene s;
    struct log *log = begin_bulk_log(&s);
    const size_t much = s.options.bulk_bytes;

    log->bulk_after = log->bytes_appended;
    ck_assert(bulk_takes(log, log_active(log), much));
    ck_assert(!bulk_takes(log, log_active(log), much - 1));
    log->bulk_after++;
    ck_assert(!bulk_takes(log, log_active(log), 4 * much - 1));
    ck_assert(bulk_takes(log, log_active(log), 4 * much));
    scene_end(&s);
}
END_TEST

START_TEST(a_deleted_log_leaves_no_loose_bytes)
{
    struct scene s;

    begin_bulk_log(&s);
    scene_append(&s, 0, 1, BULK_RECORD);
    ck_assert_uint_gt(s.store->loose_bytes, BULK_RECORD);
    scene_delete(&s, 0);
    ck_assert_uint_eq(s.store->loose_bytes, 0);
    ck_assert_uint_eq(s.store->kept_bytes, 0);
    scene_end(&s);
}
END_TEST

START_TEST(a_direct_write_waits_for_the_note_that_explains_it)
{
    struct scene s;
    struct log *log = begin_bulk_log(&s);
    const int64_t end = log_end(log);

    simdisk_hold(s.sim, DISK_WRITE, "journal", 1000);
    scene_append(&s, 0, 1, BULK_RECORD);
    scene_drain(&s);
    ck_assert_int_eq(log_durable(log), end);
    simdisk_release(s.sim);
    scene_drain(&s);
    ck_assert_int_eq(log_durable(log), end + 1);
    scene_end(&s);
}
END_TEST

START_TEST(a_truncation_takes_direct_writes_off_the_count)
{
    struct scene s;
    struct log *log = begin_bulk_log(&s);
    uint64_t first;

    scene_append(&s, 0, 1, BULK_RECORD);
    scene_drain(&s);
    simdisk_hold(s.sim, DISK_WRITE, "journal", 1000);
    scene_append(&s, 0, 1, BULK_RECORD);
    scene_drain(&s);
    first = log->placed_bytes;
    scene_append(&s, 0, 1, BULK_RECORD);
    scene_drain(&s);
    ck_assert(first > 0 && log->placed_bytes > first);
    scene_truncate(&s, 0, log_end(log) - 1);
    ck_assert_uint_eq(log->placed_bytes, first);
    simdisk_release(s.sim);
    scene_flush(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

START_TEST(a_segment_that_cannot_be_opened_for_its_sync_stops_the_store)
{
    struct scene s;
    struct log *log = begin_cold_log(&s);
    char path[PATH_BYTES];

    store_mark_unsynced(s.store, log->segments[0]);
    s.store->wants_cycle = true;
    path_segment(path, &log->id, 0);
    simdisk_hold(s.sim, DISK_OPEN, path, 1);
    scene_drain(&s);
    ck_assert_uint_eq(simdisk_held(s.sim), 1);
    simdisk_fail(s.sim, DISK_OPEN, 1, STATUS_IO);
    simdisk_release(s.sim);
    scene_drain(&s);
    end_failed(&s);
}
END_TEST

START_TEST(a_cut_behind_a_damaged_batch_falls_back_to_the_index)
{
    struct scene s;
    struct log *log = begin_cold_log(&s);
    const struct segment *first = log->segments[0];
    const struct index_entry known = index_find(&first->index, 30);
    char path[PATH_BYTES];

    ck_assert(known.offset > 0 && known.offset < 29);
    path_segment(path, &first->id, 0);
    ck_assert(
        simdisk_flip(s.sim, path, 29 * s.logs[0].batches[0].size + BATCH_AT_MAGIC, 1));
    log_truncate(log, 30);
    scene_drain(&s);
    ck_assert_ptr_null(log->cut);
    ck_assert_uint_eq(first->size, known.position);
    ck_assert_uint_eq(first->flushed, known.position);
    scene_end(&s);
}
END_TEST

START_TEST(a_cut_keeps_only_the_gaps_that_lie_wholly_before_it)
{
    struct damage d = {0};

    ck_assert(damage_note_gap(&d, &(struct gap){100, 200, 10, 20, false, false}));
    ck_assert(damage_note_gap(&d, &(struct gap){300, 400, 30, 40, false, false}));
    damage_cut(&d, 400, 35);
    ck_assert_uint_eq(d.gap_count, 2);
    ck_assert_int_eq(d.gaps[1].next, 35);
    damage_cut(&d, 399, 35);
    ck_assert_uint_eq(d.gap_count, 1);
    ck_assert_int_eq(d.gaps[0].next, 20);
    damage_cut(&d, 200, 10);
    ck_assert_uint_eq(d.gap_count, 0);
    damage_release(&d);
}
END_TEST

START_TEST(a_checkpoint_with_an_impossible_log_is_refused)
{
    const struct log_id id = scene_id(0);
    const struct log_state state = {.first = 10, .start = 5, .last = 10, .next = 20};
    struct writer w = writer_growing();
    struct epochs epochs = {0};
    struct map logs = {0};

    epochs_note(&epochs, 1, 10);
    checkpoint_begin(&w, (unsigned)_i);
    checkpoint_add(&w, &id, &state, &epochs, NULL);
    checkpoint_finish(&w);
    ck_assert_int_eq(checkpoint_decode((struct bytes){w.data, w.len}, &logs),
                     STATUS_CORRUPT);
    ck_assert_uint_eq(logs.count, 0);
    checkpoint_free(&logs);
    epochs_release(&epochs);
    writer_release(&w);
}
END_TEST

START_TEST(a_held_commit_waits_until_it_is_let_go)
{
    struct scene s;

    scene_begin(&s, 1);
    store_hold(s.store, true);
    scene_append(&s, 0, 1, 100);
    scene_drain(&s);
    ck_assert_int_eq(log_durable(s.logs[0].log), 0);
    store_hold(s.store, false);
    scene_drain(&s);
    ck_assert_int_eq(log_durable(s.logs[0].log), 1);
    scene_end(&s);
}
END_TEST

START_TEST(announced_gaps_never_shrink)
{
    struct scene s;
    struct log *log = begin_cold_log(&s);

    log_accept_gaps(log, 100, 0, 0);
    log_accept_gaps(log, 50, 10, 0);
    ck_assert_int_eq(log_sparse_end(log), 100);
    log_accept_gaps(log, 110, 5, 0);
    ck_assert_int_eq(log_buried_end(log), 10);
    scene_end(&s);
}
END_TEST

START_TEST(a_read_may_be_used_again_and_released_twice)
{
    struct log_read r = {.from = 2, .upto = INT64_MAX, .max_bytes = KIB};
    struct store_stats stats;
    struct scene s;

    scene_begin(&s, 1);
    scene_append(&s, 0, 1, 100);
    ck_assert(log_read_hot(s.logs[0].log, &r));
    ck_assert_int_eq(r.status, STATUS_OFFSET_OUT_OF_RANGE);
    r.from = 0;
    ck_assert(log_read_hot(s.logs[0].log, &r));
    ck_assert(r.status == STATUS_OK && r.slice_count == 1);
    log_read_release(&r);
    ck_assert(r.slice_count == 0 && r.bytes == 0);
    log_read_release(&r);
    store_stats(s.store, &stats);
    ck_assert(stats.hot_reads == 2 && stats.cold_reads == 0);
    scene_end(&s);
}
END_TEST

START_TEST(an_offset_is_found_by_the_index_or_where_the_last_read_ended)
{
    struct scene s;
    struct log *log = begin_cold_log(&s);
    const struct index_entry known = index_find(&log->segments[0]->index, 30);
    struct log_read r;

    ck_assert(known.offset > 0 && known.offset < 30);
    ck_assert_uint_eq(log_bytes_from(log, 30, SIZE_MAX), log_bytes(log) - known.position);
    scene_read(&s, 0, 29, INT64_MAX, 1, &r);
    ck_assert_uint_eq(log_bytes_from(log, 30, SIZE_MAX), log_bytes(log) - 30 * r.bytes);
    log_read_release(&r);
    scene_end(&s);
}
END_TEST

START_TEST(bytes_that_can_be_read_again_no_longer_count_as_refused)
{
    struct scene s;
    struct damage *damage = &begin_cold_log(&s)->segments[0]->damage;
    struct log_read r;

    damage->refused = (struct span){0, DISK_ALIGN};
    damage->refused_ms = 1;
    scene_read(&s, 0, 0, INT64_MAX, 1, &r);
    ck_assert_int_eq(damage->refused_ms, 0);
    log_read_release(&r);
    scene_end(&s);
}
END_TEST

/* Cached pages would hold up the next write. */
START_TEST(the_system_reads_ahead_in_sealed_segments_only)
{
    struct scene s;
    struct log *log = begin_cold_log(&s);
    struct log_read r;

    simdisk_behaviour(s.sim)->page_cache = true;
    for (uint32_t n = 0; n < log->segment_count; n++) {
        scene_read(&s, 0, log->segments[n]->base, INT64_MAX, 1, &r);
        log_read_release(&r);
        ck_assert_int_ne(log_cached_file(log, log->segments[n], &r, 0, DISK_ALIGN),
                         DISK_NO_FILE);
        ck_assert_int_eq(log->segments[n]->exact, log->segments[n] == log_active(log));
    }
    scene_end(&s);
}
END_TEST

START_TEST(an_index_file_gives_back_every_entry)
{
    struct scene s;
    struct segment *first = begin_cold_log(&s)->segments[0];
    struct writer w = writer_growing();
    struct index decoded = {0};

    first->index_saved = 0;
    index_decode(&decoded, segment_index_news(first, &w), 0, 1, first->size);
    ck_assert_uint_gt(first->index.count, 5);
    ck_assert_uint_ge(decoded.count, first->index.count);
    ck_assert_mem_eq(decoded.entries, first->index.entries,
                     first->index.count * sizeof *decoded.entries);
    index_release(&decoded);
    writer_release(&w);
    scene_end(&s);
}
END_TEST

START_TEST(a_failed_store_removes_nothing)
{
    struct scene s;
    struct log *log = begin_cold_log(&s);
    char path[PATH_BYTES];

    log_trim(log, log->segments[1]->base);
    simdisk_hold(s.sim, DISK_REMOVE, "logs/", 1);
    scene_drain(&s);
    ck_assert_uint_eq(simdisk_held(s.sim), 1);
    store_fail(s.store, STATUS_IO, "write");
    simdisk_release(s.sim);
    scene_drain(&s);
    reaper_run(s.store);
    scene_drain(&s);
    path_segment(path, &log->id, 0);
    ck_assert_ptr_nonnull(simdisk_peek(s.sim, path, &(uint64_t){0}));
    end_failed(&s);
}
END_TEST

START_TEST(the_quarantine_is_not_listed_while_the_reaper_works)
{
    struct scene s;
    struct log *log = begin_cold_log(&s);
    int64_t listed_ms;

    simdisk_hold(s.sim, DISK_REMOVE, "logs/", 1);
    log_trim(log, log->segments[1]->base);
    scene_pass_seconds(&s, 2);
    ck_assert_uint_eq(simdisk_held(s.sim), 1);
    listed_ms = s.store->quarantine.listed_ms;
    scene_pass_seconds(&s, 70);
    ck_assert_int_eq(s.store->quarantine.listed_ms, listed_ms);
    simdisk_release(s.sim);
    scene_pass_seconds(&s, 2);
    ck_assert_int_gt(s.store->quarantine.listed_ms, listed_ms);

    /* On a full disk the pause counts from the end of that work, which may free enough.
     */
    s.store->options.reserve_bytes = UINT64_MAX;
    simdisk_hold(s.sim, DISK_REMOVE, "logs/", 1);
    log_trim(log, log->segments[1]->base);
    scene_pass_seconds(&s, 5);
    listed_ms = s.now.mono_ms;
    simdisk_release(s.sim);
    scene_drain(&s);
    scene_pass_seconds(&s, 1);
    ck_assert_int_eq(s.store->quarantine.listed_ms, listed_ms);
    scene_end(&s);
}
END_TEST

START_TEST(starts_and_stops_leave_no_file_open)
{
    struct scene s;

    begin_cold_log(&s);
    scene_verify(&s, 0);
    scene_append(&s, 0, 1, 100);
    scene_settle(&s);
    scene_crash(&s, SIMDISK_POWER);
    s.failures = 0;
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_pass_seconds(&s, 6);
    scene_restart(&s);
    ck_assert_int_eq(scene_close(&s), STATUS_OK);
    ck_assert_uint_eq(simdisk_descriptors(s.sim), 0);
    scene_end(&s);
}
END_TEST

START_TEST(a_cycle_that_was_asked_for_runs_once)
{
    struct scene s;
    uint64_t cycles;

    begin_cold_log(&s);
    cycles = s.store->syncs_begun;
    s.store->wants_cycle = true;
    for (int i = 0; i < 300; i++)
        scene_turn(&s);
    ck_assert_uint_eq(s.store->syncs_begun, cycles + 1);
    scene_end(&s);
}
END_TEST

START_TEST(a_seal_is_synced_by_the_next_cycle)
{
    struct scene s;
    struct log *log;

    scene_begin(&s, 1);
    s.config.segment_ms = 20000;
    log = scene_log(&s, 0);
    scene_append(&s, 0, 1, 100);
    scene_pass_seconds(&s, 15);
    ck_assert(!log->segments[0]->unsynced);
    scene_pass_seconds(&s, 10);
    ck_assert(log->flushing == log->segments[1] && log->segments[0]->unsynced);
    scene_end(&s);
}
END_TEST

START_TEST(a_cut_in_a_file_takes_its_bytes_off_the_log)
{
    struct scene s;
    struct log *log = begin_cold_log(&s);

    scene_truncate(&s, 0, 30);
    scene_drain(&s);
    ck_assert_uint_eq(log_bytes(log), 30 * s.logs[0].batches[0].size);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

START_TEST(a_file_is_cut_only_when_the_truncation_is_durable)
{
    struct scene s;
    struct log *log = begin_cold_log(&s);
    const uint64_t size = log->segments[0]->size;
    char path[PATH_BYTES];
    uint64_t length;

    simdisk_hold(s.sim, DISK_WRITE, "journal", 1000);
    scene_truncate(&s, 0, 30);
    ck_assert(!flush_is_wanted(log));
    scene_drain(&s);
    path_segment(path, &log->id, 0);
    ck_assert(simdisk_peek(s.sim, path, &length) != NULL && length == size);
    simdisk_release(s.sim);
    scene_drain(&s);
    ck_assert(simdisk_peek(s.sim, path, &length) != NULL && length < size);
    scene_end(&s);
}
END_TEST

START_TEST(a_deleted_log_keeps_its_directory_until_its_write_has_ended)
{
    const struct log_id id = scene_id(0);
    struct segment *segment;
    char path[PATH_BYTES];
    uint64_t length;
    struct scene s;

    scene_begin(&s, 1);
    scene_append(&s, 0, 1, 100);
    scene_settle(&s);
    simdisk_hold(s.sim, DISK_WRITE, PATH_LOGS, 1);
    scene_pass_seconds(&s, 15);
    ck_assert_uint_eq(simdisk_held(s.sim), 1);
    segment = segment_ref(s.logs[0].log->segments[0]);
    scene_delete(&s, 0);
    scene_pass_seconds(&s, 2);
    path_segment(path, &id, 0);
    ck_assert_ptr_nonnull(simdisk_peek(s.sim, path, &length));
    simdisk_release(s.sim);
    while (simdisk_pending(s.sim) > 0) {
        scene_turn(&s);
        ck_assert(segment->dropped && !segment->unsynced);
    }
    scene_pass_seconds(&s, 2);
    ck_assert_ptr_null(simdisk_peek(s.sim, path, &length));
    segment_unref(segment);
    scene_end(&s);
}
END_TEST

START_TEST(the_journal_frees_written_records_before_the_cycle_ends)
{
    struct store_stats stats;
    struct scene s;

    scene_begin(&s, 1);
    s.config.segment_bytes = 16 * 1024 * KIB;
    s.options.journal_files_max = 32;
    scene_restart(&s);
    simdisk_hold(s.sim, DISK_SYNC, PATH_LOGS, 1000);
    for (size_t bytes = 0; bytes < 2 * s.options.hot_bytes; bytes += 10000) {
        scene_append(&s, 0, 1, 10000);
        scene_drain(&s);
    }
    scene_pass_seconds(&s, 15);
    ck_assert_uint_gt(simdisk_held(s.sim), 0);
    store_stats(s.store, &stats);
    ck_assert_uint_le(stats.journal.hot_bytes, s.options.hot_bytes);
    simdisk_release(s.sim);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* The first operations of a recovery list the data directory and the journal's. */
START_TEST(a_journal_that_cannot_be_listed_is_not_reported_as_missing)
{
    struct store_recovery recovery;
    struct scene s;
    char why[256];

    scene_begin(&s, 1);
    scene_append(&s, 0, 1, 100);
    ck_assert_int_eq(scene_close(&s), STATUS_OK);
    for (uint64_t op = 0; op < 2; op++) {
        simdisk_fail_at(s.sim, simdisk_ops(s.sim) + op, STATUS_IO);
        ck_assert_int_eq(store_recover(s.disk, &recovery, why), STATUS_IO);
    }
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* The first segment's file is closed, and its next opening is held back. */
static void hold_opening_of_first_segment(struct scene *s)
{
    static char path[PATH_BYTES];

    path_segment(path, &scene_log(s, 0)->id, 0);
    files_close(&s->store->files);
    simdisk_hold(s->sim, DISK_OPEN, path, 1);
}

START_TEST(a_segment_that_cannot_be_opened_for_a_truncation_fails_the_store)
{
    struct scene s;

    scene_begin(&s, 2);
    for (int i = 0; i < 20; i++)
        scene_append(&s, 0, 1, 1000);
    scene_flush(&s);
    hold_opening_of_first_segment(&s);
    scene_truncate(&s, 0, 10);
    scene_drain(&s);
    ck_assert_uint_eq(simdisk_held(s.sim), 1);
    simdisk_fail(s.sim, DISK_OPEN, 1, STATUS_IO);
    simdisk_release(s.sim);
    scene_drain(&s);
    end_failed(&s);
}
END_TEST

START_TEST(a_segment_that_is_truncated_while_it_is_opened_is_not_sealed)
{
    struct scene s;

    scene_begin(&s, 2);
    for (int i = 0; i < 20; i++)
        scene_append(&s, 0, 1, 1000);
    scene_flush(&s);
    hold_opening_of_first_segment(&s);
    scene_append(&s, 0, 1, 60000);
    scene_drain(&s);
    ck_assert_uint_eq(scene_log(&s, 0)->segment_count, 2);
    ck_assert_uint_eq(simdisk_held(s.sim), 1);
    scene_truncate(&s, 0, 10);
    simdisk_release(s.sim);
    scene_append(&s, 0, 1, 1000);
    scene_flush(&s);
    ck_assert_uint_eq(scene_log(&s, 0)->segment_count, 1);
    scene_restart(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

START_TEST(batches_of_a_deleted_log_leave_memory_without_being_written)
{
    struct scene s;

    scene_begin(&s, 2);
    s.options.hot_bytes = 4L * JOURNAL_BUFFER;
    s.options.journal_files_max = 16;
    scene_restart(&s);
    for (int i = 0; i < 90; i++)
        scene_append(&s, 0, 1, 50000);
    scene_delete(&s, 0);
    ck_assert_uint_gt(journal_hot_bytes(s.store->journal), s.options.hot_bytes);
    scene_flush(&s);
    ck_assert_uint_le(journal_hot_bytes(s.store->journal), s.options.hot_bytes);
    ck_assert_uint_eq(s.store->stats.segment_bytes_written, 0);
    ck_assert_uint_ge(s.store->promise_flushed, s.store->promise_first);
    scene_end(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_segment_that_cannot_be_opened_for_a_truncation_fails_the_store);
    tcase_add_test(tc, a_segment_that_is_truncated_while_it_is_opened_is_not_sealed);
    tcase_add_test(tc, batches_of_a_deleted_log_leave_memory_without_being_written);
    tcase_add_test(tc, a_tick_gives_back_the_idle_memory_of_every_pool);
    tcase_add_test(tc, after_vain_direct_writes_only_very_large_batches_go_direct);
    tcase_add_test(tc, a_deleted_log_leaves_no_loose_bytes);
    tcase_add_test(tc, a_direct_write_waits_for_the_note_that_explains_it);
    tcase_add_test(tc, a_truncation_takes_direct_writes_off_the_count);
    tcase_add_test(tc, a_segment_that_cannot_be_opened_for_its_sync_stops_the_store);
    tcase_add_test(tc, a_cut_behind_a_damaged_batch_falls_back_to_the_index);
    tcase_add_test(tc, a_cut_keeps_only_the_gaps_that_lie_wholly_before_it);
    tcase_add_loop_test(tc, a_checkpoint_with_an_impossible_log_is_refused, 1, 3);
    tcase_add_test(tc, a_held_commit_waits_until_it_is_let_go);
    tcase_add_test(tc, announced_gaps_never_shrink);
    tcase_add_test(tc, a_read_may_be_used_again_and_released_twice);
    tcase_add_test(tc, an_offset_is_found_by_the_index_or_where_the_last_read_ended);
    tcase_add_test(tc, bytes_that_can_be_read_again_no_longer_count_as_refused);
    tcase_add_test(tc, the_system_reads_ahead_in_sealed_segments_only);
    tcase_add_test(tc, an_index_file_gives_back_every_entry);
    tcase_add_test(tc, a_failed_store_removes_nothing);
    tcase_add_test(tc, the_quarantine_is_not_listed_while_the_reaper_works);
    tcase_add_test(tc, starts_and_stops_leave_no_file_open);
    tcase_add_test(tc, a_cycle_that_was_asked_for_runs_once);
    tcase_add_test(tc, a_seal_is_synced_by_the_next_cycle);
    tcase_add_test(tc, a_cut_in_a_file_takes_its_bytes_off_the_log);
    tcase_add_test(tc, a_file_is_cut_only_when_the_truncation_is_durable);
    tcase_add_test(tc, a_deleted_log_keeps_its_directory_until_its_write_has_ended);
    tcase_add_test(tc, the_journal_frees_written_records_before_the_cycle_ends);
    tcase_add_test(tc, a_journal_that_cannot_be_listed_is_not_reported_as_missing);
}
