/* SPDX-License-Identifier: Apache-2.0
 *
 * What a start makes of files that are odd, damaged or not its own. */
#include "storage/segment/scan.h"
#include "storage/machine/snapshot.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/disk/disk_trace.h"
#include "tests/unit/storage/recovery/start_scene.h"

#include <string.h>

enum { SIZE = 100 }; /* of each batch */

/* Returns the batch, which has ten records. */
static uint8_t *add_batch(struct writer *w, int64_t base, int32_t epoch)
{
    start_batch(w, base, 10, 10, SIZE, 1);
    batch_stamp(w->data + w->len - SIZE, base, epoch);
    return w->data + w->len - SIZE;
}

/* No checkpoint, and only the last batch says that epoch 9 has begun. */
static void open_with_doubtful_epoch(void)
{
    struct writer w = writer_growing();

    start_begin(1, NULL);
    for (int64_t base = 0; base < 40; base += 10)
        add_batch(&w, base, base < 30 ? 1 : 9);
    start_segment(0, &w);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert(start.log->tail_doubtful);
}

START_TEST(a_leader_of_an_older_epoch_overrules_a_doubtful_one)
{
    struct writer w = writer_growing();
    struct batch b;

    open_with_doubtful_epoch();
    add_batch(&w, 0, 0);
    ck_assert_int_eq(batch_parse((struct bytes){w.data, w.len}, &b), STATUS_OK);
    log_append(start.log, &b, w.data, 2, 1000);
    ck_assert_int_eq(epochs_last(&start.log->epochs), 2);
    ck_assert(!start.log->tail_doubtful);
    writer_release(&w);
    start_end();
}
END_TEST

START_TEST(a_truncation_ends_the_doubt)
{
    open_with_doubtful_epoch();
    log_truncate(start.log, 30);
    ck_assert_int_eq(start.log->tail_epoch, 1);
    ck_assert(!start.log->tail_doubtful);
    start_end();
}
END_TEST

/* Retention must not take it for older than what is missing from it. */
START_TEST(a_file_without_its_end_is_as_young_as_the_next)
{
    struct writer w = writer_growing();
    uint8_t *batch = add_batch(&w, 20, 0);

    start_begin(1, NULL);
    start_plain_segment(0, 10);
    store_u64(batch + BATCH_AT_MAX_TIMESTAMP, 500);
    start_seal_batch(batch, SIZE);
    start_segment(20, &w);
    start_checkpoint((struct log_state){.last = 20, .position = SIZE, .next = 30});
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_int_eq(start.log->segments[0]->max_timestamp, 500);
    start_end();
}
END_TEST

START_TEST(files_with_a_hole_between_them_are_not_taken_for_merged)
{
    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_plain_segment(20, 30);
    start_plain_segment(40, 50);
    ck_assert_int_eq(start_open(), STATUS_CORRUPT);
    ck_assert(start_has_segment(20));
    start_end();
}
END_TEST

START_TEST(the_search_behind_damage_passes_a_batch_without_offsets)
{
    struct scan scan = {.limit = 4 * SIZE, .upto = 30};
    enum scan_end end;
    struct writer w = writer_growing();

    start_begin(1, NULL);
    add_batch(&w, 0, 0);
    add_batch(&w, 10, 0)[BATCH_AT_LENGTH] = 0x80;
    start_batch(&w, 25, 0, 0, SIZE, 1);
    add_batch(&w, 20, 0);
    start_segment(0, &w);
    scan.disk = start.disk;
    scan.path = start_segment_path(0);
    ck_assert_int_eq(scan_run(&scan, &end), STATUS_OK);
    ck_assert_uint_eq(scan.position, 4 * SIZE);
    ck_assert_int_eq(scan.base, 30);
    start_end();
}
END_TEST

START_TEST(whole_checkpoints_are_not_reported_as_lost)
{
    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_checkpoint((struct log_state){.start = 10, .position = 3 * SIZE, .next = 30});
    start_journal(&(struct journal_frame){.kind = JOURNAL_COMPACT, .offset = 10}, 1);
    for (int64_t offset = 10; offset <= 20; offset += 10) {
        ck_assert_int_eq(start_open(), STATUS_OK);
        ck_assert(!start.recovery.checkpoint_lost && !start.recovery.checkpoint_damaged);
        ck_assert_int_eq(log_start(start.log), offset);
        log_trim(start.log, 20);
        start_close();
    }
    start_end();
}
END_TEST

START_TEST(a_checkpoint_that_is_damaged_after_recovery_costs_no_record)
{
    struct store *store;
    struct log *log;

    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_checkpoint((struct log_state){.position = 3 * SIZE, .next = 30});
    ck_assert(simdisk_flip(start.sim, CHECKPOINT_COMMON, 30, 1));
    ck_assert_int_eq(store_open(&store, start.disk, &store_options_default), STATUS_OK);
    ck_assert_int_eq(store_log_open(store, start.id, &log_config_default, false, &log),
                     STATUS_OK);
    ck_assert_int_eq(log_end(log), 30);
    ck_assert_int_eq(store_close(store), STATUS_OK);
    start_end();
}
END_TEST

START_TEST(a_deleted_directory_has_a_name_before_its_suffix)
{
    ck_assert(path_is_deleted("x-deleted"));
    ck_assert(!path_is_deleted("-deleted"));
}
END_TEST

START_TEST(a_snapshot_of_nothing_is_damaged)
{
    struct writer w = writer_growing();
    struct snapshot_head head;

    snapshot_begin(&w, 1, 0);
    snapshot_finish(&w);
    ck_assert_int_eq(snapshot_check((struct bytes){w.data, w.len}, &head), STATUS_OK);
    store_u64(w.data + 8, 0);
    snapshot_finish(&w);
    ck_assert_int_eq(snapshot_check((struct bytes){w.data, w.len}, &head),
                     STATUS_CORRUPT);
    ck_assert_int_eq(head.offset, 0);
    writer_release(&w);
}
END_TEST

START_TEST(the_snapshot_of_a_longer_name_is_not_ours)
{
    char path[SNAPSHOT_PATH];
    struct disk_op make = {.kind = DISK_MAKE_DIR, .path = SNAPSHOT_DIR};
    struct snapshot_found found;

    start_begin(1, NULL);
    ck_assert_int_eq(disk_call(start.disk, &make), STATUS_OK);
    snapshot_path(path, "groups", 5);
    strstr(path, "groups-")[6] = '1';
    start_write(path, 0, "x", 1);
    ck_assert_int_eq(snapshot_load(start.disk, "groups", NULL, NULL, &found), STATUS_OK);
    ck_assert_uint_eq(found.files, 0);
    start_end();
}
END_TEST

START_TEST(a_partition_number_has_no_leading_zero)
{
    struct log_id id;

    ck_assert(path_parse_log("40404040404040404040404040404040-0", &id));
    ck_assert(path_parse_log("40404040404040404040404040404040-70", &id));
    ck_assert(!path_parse_log("40404040404040404040404040404040-07", &id));
}
END_TEST

static unsigned swept_files;
static enum status sweep_status;

static void on_swept_file(struct snapshot_sweep *s, const struct snapshot_file *file,
                          const char *path)
{
    swept_files++;
}

static void on_sweep_done(struct snapshot_sweep *s, enum status status)
{
    sweep_status = status;
}

START_TEST(a_sweep_passes_a_missing_snapshot_but_ends_at_a_failed_removal)
{
    struct disk_op make = {.kind = DISK_MAKE_DIR, .path = SNAPSHOT_DIR};
    struct snapshot_sweep sweep = {
        .name = "groups", .before = 3, .removed = on_swept_file, .done = on_sweep_done};
    char path[SNAPSHOT_PATH];

    start_begin(1, NULL);
    ck_assert_int_eq(disk_call(start.disk, &make), STATUS_OK);
    for (int64_t offset = 1; offset < sweep.before; offset++) {
        snapshot_path(path, "groups", offset);
        start_write(path, 0, "x", 1);
    }
    simdisk_fail(start.sim, DISK_REMOVE, 1, _i ? STATUS_IO : STATUS_NOT_FOUND);
    swept_files = 0;
    sweep_status = STATUS_UNKNOWN;
    snapshot_sweep(&sweep, start.disk);
    while (sweep_status == STATUS_UNKNOWN)
        disk_poll(start.disk, true);
    ck_assert_int_eq(sweep_status, _i ? STATUS_IO : STATUS_OK);
    ck_assert_uint_eq(swept_files, _i ? 0 : 1);
    snapshot_sweep(&sweep, start.disk); /* a second one removes the rest */
    while (simdisk_pending(start.sim) > 0)
        disk_poll(start.disk, true);
    ck_assert_int_eq(sweep_status, STATUS_OK);
    ck_assert_uint_eq(swept_files, 2);
    start_end();
}
END_TEST

/* The checkpoint's committed offset counts records that only the journal had, and the
 * journal has lost them. Later records at those offsets are not committed. */
START_TEST(the_committed_offset_does_not_lie_behind_a_lost_end)
{
    const struct journal_frame trim = {.kind = JOURNAL_START, .offset = 10};
    struct disk_op to_shard = {
        .kind = DISK_RENAME, .path = CHECKPOINT_COMMON, .path2 = CHECKPOINT_COMMON "-0"};
    struct writer w = writer_growing();
    struct batch b;

    start_begin(1, NULL);
    start_plain_segment(0, 20);
    start_checkpoint(
        (struct log_state){.position = 2 * SIZE, .next = 20, .committed = 30});
    ck_assert_int_eq(disk_call(start.disk, &to_shard), STATUS_OK);
    start_journal(&trim, (size_t)_i); /* with and without a frame of this log */
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_int_eq(log_end(start.log), 20);
    ck_assert_int_eq(log_committed(start.log), 20);
    add_batch(&w, 0, 0);
    ck_assert_int_eq(batch_parse((struct bytes){w.data, w.len}, &b), STATUS_OK);
    log_append(start.log, &b, w.data, 2, 1000);
    writer_release(&w);
    while (log_durable(start.log) < 30) {
        store_turn_end(start.store);
        disk_poll(start.disk, false);
    }
    simdisk_die_at(start.sim, simdisk_ops(start.sim) + 1, SIMDISK_BEFORE);
    ck_assert_int_ne(store_close(start.store), STATUS_OK);
    start.store = NULL;
    simdisk_crash(start.sim, SIMDISK_POWER);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_int_eq(log_end(start.log), 30);
    ck_assert_int_eq(log_committed(start.log), 20);
    start_end();
}
END_TEST

/* Its entries would point into the batches that are appended later. */
START_TEST(a_replayed_truncation_removes_the_index_of_its_segment)
{
    char index[PATH_BYTES];
    uint8_t entry[INDEX_ENTRY_BYTES];
    uint64_t length;

    start_begin(1, NULL);
    start_plain_segment(0, 30);
    path_index(index, &start.id, 0);
    index_entry_encode(entry, 0, (struct index_entry){20, 2 * SIZE, 0});
    start_write(index, 0, entry, sizeof entry);
    start_checkpoint((struct log_state){.position = 3 * SIZE, .next = 30});
    start_journal(&(struct journal_frame){.kind = JOURNAL_TRUNCATE,
                                          .offset = 10,
                                          .position = _i == 0 ? SIZE : LOG_UNKNOWN},
                  1);
    ck_assert_int_eq(store_recover(start.disk, &start.recovery, start.why), STATUS_OK);
    simdisk_crash(start.sim, SIMDISK_POWER);
    ck_assert_ptr_null(simdisk_peek(start.sim, index, &length));
    ck_assert_ptr_nonnull(simdisk_peek(start.sim, start_segment_path(0), &length));
    ck_assert_uint_eq(length, SIZE);
    start_end();
}
END_TEST

START_TEST(the_first_frame_after_a_deletion_says_where_the_log_starts)
{
    const int64_t base = _i == 0 ? 0 : 50;
    struct writer w = writer_growing();
    const struct journal_frame frames[] = {{.kind = JOURNAL_DELETE},
                                           {.kind = JOURNAL_APPEND,
                                            .offset = base,
                                            .segment = base,
                                            .payload = {add_batch(&w, base, 1), SIZE}}};

    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_journal(frames, 2);
    writer_release(&w);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_int_eq(log_start(start.log), base);
    ck_assert_int_eq(log_end(start.log), base + 10);
    ck_assert_uint_eq(log_segment_count(start.log), 1);
    start_end();
}
END_TEST

/* Otherwise a power cut could leave the file in a directory that does not exist. */
START_TEST(a_segment_is_quarantined_only_into_a_durable_directory)
{
    start_begin(1, NULL);
    start_plain_segment(0, 20);
    start_plain_segment(20, 30);
    start_checkpoint((struct log_state){.position = 2 * SIZE, .next = 20});
    ck_assert(!store_open(&start.store, start.disk, &store_options_default));
    disk_trace_begin(start.disk, NULL);
    ck_assert(
        !store_log_open(start.store, start.id, &log_config_default, false, &start.log));
    disk_trace_end(start.disk);
    ck_assert_uint_lt(disk_trace_first(DISK_MAKE_DIR, NULL),
                      disk_trace_first(DISK_OPEN, PATH_LOGS));
    ck_assert_uint_lt(disk_trace_first(DISK_SYNC, NULL),
                      disk_trace_first(DISK_RENAME, start_segment_path(20)));
    ck_assert_uint_ge(disk_trace_count(DISK_SYNC, NULL), 2);
    ck_assert_uint_eq(start_quarantined_bytes("beyond-end", 20), SIZE);
    start_end();
}
END_TEST

START_TEST(a_scan_reports_its_first_failure)
{
    struct scan scan = {.limit = SIZE};
    enum scan_end end;

    start_begin(1, NULL);
    start_plain_segment(0, 10);
    scan.disk = start.disk;
    scan.path = start_segment_path(0);
    if (_i < 2) /* the open or the read */
        simdisk_fail_at(start.sim, simdisk_ops(start.sim) + (uint64_t)_i,
                        STATUS_NO_MEMORY);
    simdisk_fail(start.sim, DISK_CLOSE, 1, STATUS_IO);
    ck_assert_int_eq(scan_run(&scan, &end), _i < 2 ? STATUS_NO_MEMORY : STATUS_IO);
    start_end();
}
END_TEST

/* Folders with other names never expire. */
START_TEST(a_quarantine_folder_is_named_by_a_time_and_a_log)
{
#define TOPIC "40404040404040404040404040404040"
    static const char *const wrong[] = {"",
                                        "17",
                                        "17-0",
                                        (TOPIC "-0"),
                                        ("17" TOPIC "-0"),
                                        ("x-" TOPIC "-0"),
                                        ("17-" TOPIC "-x"),
                                        ("17-" TOPIC)};
    int64_t ms;

    ck_assert(path_parse_quarantine("17-0.1-beyond-end-" TOPIC "-3", &ms));
    ck_assert_int_eq(ms, 17);
    ck_assert(path_parse_quarantine("18-" TOPIC "-0", &ms));
    ck_assert_int_eq(ms, 18);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        ck_assert_msg(!path_parse_quarantine(wrong[i], &ms), "%s", wrong[i]);
#undef TOPIC
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_leader_of_an_older_epoch_overrules_a_doubtful_one);
    tcase_add_test(tc, a_truncation_ends_the_doubt);
    tcase_add_test(tc, a_file_without_its_end_is_as_young_as_the_next);
    tcase_add_test(tc, files_with_a_hole_between_them_are_not_taken_for_merged);
    tcase_add_test(tc, the_search_behind_damage_passes_a_batch_without_offsets);
    tcase_add_test(tc, whole_checkpoints_are_not_reported_as_lost);
    tcase_add_test(tc, a_checkpoint_that_is_damaged_after_recovery_costs_no_record);
    tcase_add_test(tc, a_deleted_directory_has_a_name_before_its_suffix);
    tcase_add_test(tc, a_snapshot_of_nothing_is_damaged);
    tcase_add_test(tc, the_snapshot_of_a_longer_name_is_not_ours);
    tcase_add_test(tc, a_partition_number_has_no_leading_zero);
    tcase_add_loop_test(
        tc, a_sweep_passes_a_missing_snapshot_but_ends_at_a_failed_removal, 0, 2);
    tcase_add_loop_test(tc, the_committed_offset_does_not_lie_behind_a_lost_end, 0, 2);
    tcase_add_loop_test(tc, a_replayed_truncation_removes_the_index_of_its_segment, 0, 2);
    tcase_add_loop_test(tc, the_first_frame_after_a_deletion_says_where_the_log_starts, 0,
                        2);
    tcase_add_test(tc, a_segment_is_quarantined_only_into_a_durable_directory);
    tcase_add_loop_test(tc, a_scan_reports_its_first_failure, 0, 3);
    tcase_add_test(tc, a_quarantine_folder_is_named_by_a_time_and_a_log);
}
