/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * The index of aborted transactions beside each segment, and outcomes that are lost. */
#include "proto/base/memory.h"
#include "storage/store/producers/aborted_rebuild.h"
#include "storage/store/repair/repair.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/table_scene.h"

#include <stdlib.h>
#include <string.h>

enum { ROUNDS = 40 };

static struct table *t;

static void setup(void)
{
    t = table_open(1, 4096);
    t->scene.logs[0].keyed = false;
    t->scene.config.retention_ms = -1;
    table_restart(t);
}

static void teardown(void)
{
    table_close(t);
    thresholds_draw(0);
}

/* Record 2n has its marker behind it, and is aborted if n is odd. */
static void write_rounds(void)
{
    for (int n = 0; n < ROUNDS; n++) {
        table_append_record(t, 0, (uint8_t)n, 500);
        table_append_marker(t, 0, n % 2 == 0);
    }
    table_commit(t, 12);
}

static struct log_read listing_from(int64_t from)
{
    return (struct log_read){.from = from,
                             .upto = INT64_MAX,
                             .max_bytes = 1,
                             .first_whole = true,
                             .aborts_max = 8};
}

static bool is_skipped(struct log *log, int64_t offset, unsigned writer)
{
    struct log_read read = listing_from(offset);
    bool is_listed = false;

    scene_await_read(&t->scene, log, &read);
    ck_assert_int_eq(read.status, STATUS_OK);
    for (size_t i = 0; i < read.aborted.count; i++)
        is_listed |=
            read.aborted.items[i].producer_id == PRODUCER_TRANSACTIONAL + writer &&
            read.aborted.items[i].first <= offset &&
            offset <= read.aborted.items[i].marker;
    log_read_release(&read);
    return is_listed;
}

static void expect_outcomes(void)
{
    for (int64_t n = 0; n < ROUNDS; n++)
        ck_assert_int_eq(is_skipped(t->log, 2 * n, 0), n % 2);
}

static const char *index_path(uint32_t segment)
{
    static char path[PATH_BYTES];

    path_aborted_index(path, &t->log->id, t->log->segments[segment]->base);
    return path;
}

static const char *segment_path(uint32_t segment)
{
    static char path[PATH_BYTES];

    path_segment(path, &t->log->id, t->log->segments[segment]->base);
    return path;
}

static bool exists(const char *path)
{
    return simdisk_peek(t->scene.sim, path, &(uint64_t){0}) != NULL;
}

static void overwrite(const char *path, const void *data, size_t len)
{
    ck_assert(!disk_replace(t->scene.disk, ".", path, data, len));
}

START_TEST(aborts_leave_the_table_and_have_no_limit)
{
    thresholds_set("storage/store/producers/log_transactions.c",
                   _i ? "BROKER_ABORTS_MAX" : "LOG_ABORTS_MAX", 64);
    thresholds_set("storage/store/producers/log_transactions.c", "ABORTED_MAX", 16384);
    thresholds_set("storage/store/producers/aborted_index.c", "CACHED_RANGES_MAX", 1);
    t->scene.config.segment_bytes = 1 << 30;
    table_restart(t);
    for (int i = 1; i <= 17000; i++) {
        table_append_record(t, 0, 0, 0);
        table_append_marker(t, 0, false);
        if (i % 1000 == 0)
            table_commit(t, 1);
    }
    ck_assert_int_eq(log_admit_transaction(t->log), STATUS_OK);
    table_commit(t, 15);
    ck_assert_uint_eq(transactions_aborted_count(log_transactions(t->log), 0), 0);
    table_restart(t);
    for (int64_t offset = 0; offset < log_end(t->log); offset += 666)
        ck_assert(is_skipped(t->log, offset, 0));
    ck_assert_uint_le(t->scene.store->aborted_indexes.ranges, 2001);
    table_commit(t, 31);
    ck_assert_uint_eq(t->scene.store->aborted_indexes.ranges, 0);
}
END_TEST

/* Missing, damaged, another segment's, huge, unreadable. */
START_TEST(an_index_that_does_not_match_is_rebuilt)
{
    static const uint8_t huge[64 * 1024];
    uint64_t len, other_len;

    write_rounds();
    ck_assert(simdisk_peek(t->scene.sim, index_path(1), &len) != NULL);
    if (_i == 0)
        ck_assert(!disk_remove(t->scene.disk, index_path(1)));
    if (_i == 1)
        ck_assert(simdisk_flip(t->scene.sim, index_path(1), len - 20, 1));
    if (_i == 2) {
        const uint8_t *other = simdisk_peek(t->scene.sim, index_path(2), &other_len);

        overwrite(index_path(1), other, other_len);
    }
    if (_i == 3)
        overwrite(index_path(1), huge, sizeof huge);
    if (_i == 4)
        simdisk_refuse_reads(t->scene.sim, ".aborted", 0, UINT64_MAX);
    expect_outcomes();
    table_restart(t);
    ck_assert(exists(index_path(1)));
    expect_outcomes();
}
END_TEST

START_TEST(an_index_waits_for_a_long_transaction_and_a_rebuild_reads_to_its_marker)
{
    table_append_record(t, 1, 0, 10);
    write_rounds();
    ck_assert(!exists(index_path(0)));
    table_append_marker(t, 1, false);
    table_commit(t, 12);
    ck_assert(is_skipped(t->log, 0, 1));
    table_restart(t);
    ck_assert(!disk_remove(t->scene.disk, index_path(0)));
    table_append_record(t, 2, 0, 10);
    ck_assert(is_skipped(t->log, 0, 1));
    ck_assert_ptr_null(transactions_first_unknown(log_transactions(t->log)));
}
END_TEST

START_TEST(the_table_keeps_what_could_not_be_written)
{
    write_rounds();
    const int64_t dropped = transactions_dropped_end(log_transactions(t->log));

    log_hold(t->log, dropped);
    for (int i = 0; i < 20; i++)
        table_append_record(t, 0, 0, 500);
    table_append_marker(t, 0, false);
    scene_pass_seconds(&t->scene, 12);
    scene_flush(&t->scene);
    log_mark_committed(t->log, log_end(t->log));
    simdisk_fail(t->scene.sim, _i ? DISK_OPEN : DISK_WRITE, 1, STATUS_NO_SPACE);
    aborted_index_write_next(t->log);
    ck_assert_uint_eq(t->log->index_writes, 1);
    while (t->log->index_writes > 0)
        disk_poll(t->scene.disk, true);
    ck_assert_int_eq(transactions_dropped_end(log_transactions(t->log)), dropped);
    table_commit(t, 1);
    ck_assert_int_gt(transactions_dropped_end(log_transactions(t->log)), dropped);
}
END_TEST

START_TEST(an_index_goes_with_its_segment)
{
    char first[PATH_BYTES];

    write_rounds();
    memcpy(first, index_path(0), sizeof first);
    log_trim(t->log, t->log->segments[1]->base);
    table_commit(t, 12);
    ck_assert(!exists(first));
    overwrite(first, "x", 1); /* as after a crash */
    table_restart(t);
    ck_assert(!exists(first) && exists(index_path(0)));
}
END_TEST

static void note_done(struct log_read *read)
{
    read->max_bytes = 0;
}

/* The log is deleted during the load or the rebuild; the segment cannot be read. */
START_TEST(a_read_ends_if_its_index_cannot_be_had)
{
    struct log_read read = listing_from(0);

    write_rounds();
    ck_assert(!disk_remove(t->scene.disk, index_path(0)));
    read.done = note_done;
    simdisk_hold(t->scene.sim, DISK_READ, "logs", _i == 1);
    simdisk_refuse_reads(t->scene.sim, _i == 2 ? ".log" : NULL, 0, UINT64_MAX);
    log_read_cold(t->log, &read);
    while (_i == 1 && simdisk_held(t->scene.sim) == 0)
        disk_poll(t->scene.disk, false);
    if (_i < 2)
        scene_delete(&t->scene, 0);
    simdisk_release(t->scene.sim);
    while (read.max_bytes != 0)
        disk_poll(t->scene.disk, true);
    ck_assert_int_eq(read.status, _i < 2 ? STATUS_NOT_FOUND : STATUS_STORAGE_FAILED);
    log_read_release(&read);
}
END_TEST

static unsigned aborted_headers;

static void count_aborted(struct log_header_read *read, int64_t from,
                          const struct batch *b)
{
    aborted_headers += !batch_is_marker(b) && log_batch_is_aborted(t->log, b);
}

static void note_headers_done(struct log_header_read *read)
{
    read->offset = -1;
}

START_TEST(a_read_of_headers_knows_the_outcomes)
{
    struct log_header_read read = {
        .offset = 2, .visit = count_aborted, .done = note_headers_done};

    write_rounds();
    aborted_headers = 0;
    log_read_headers(t->log, &read);
    if (_i)
        scene_delete(&t->scene, 0);
    while (read.offset >= 0)
        disk_poll(t->scene.disk, true);
    ck_assert_uint_eq(aborted_headers, _i ? 0 : 3);
    ck_assert_int_eq(read.is_interrupted, _i);
}
END_TEST

START_TEST(segments_from_before_a_compaction_keep_their_aborts)
{
    uint64_t len;
    uint8_t *copy;

    t->scene.options.format = _i ? 3 : STORE_FORMAT_NEWEST;
    table_restart(t);
    write_rounds();
    simdisk_peek(t->scene.sim, segment_path(0), &len);
    copy =
        memcpy(must_alloc(len), simdisk_peek(t->scene.sim, segment_path(0), &len), len);
    t->scene.logs[0].keyed = true;
    table_restart(t);
    ck_assert(!log_was_restored(t->log));
    table_commit(t, 15);
    ck_assert_uint_lt(t->log->segments[0]->size, len);
    table_restart(t);
    ck_assert(!log_was_restored(t->log));
    overwrite(segment_path(0), copy, len);
    free(copy);
    table_restart(t);
    ck_assert(log_was_restored(t->log));
    ck_assert(!is_skipped(t->log, 0, 0) && is_skipped(t->log, 2, 0));
    table_commit(t, 15);
    ck_assert_uint_lt(t->log->segments[0]->size, len);
}
END_TEST

/* Damages the marker at this offset of the first segment, or undoes that. */
static void flip_marker(int64_t offset)
{
    const uint64_t round =
        (t->log->segments[0]->size / (uint64_t)t->log->segments[0]->next) * 2;

    ck_assert(simdisk_flip(t->scene.sim, segment_path(0),
                           (uint64_t)(offset + 1) / 2 * round - 2, 1));
    log_suspect(t->log, offset);
    scene_drain(&t->scene);
}

static void lose_marker(int64_t offset)
{
    flip_marker(offset);
    ck_assert(log_first_gap(t->log, &(int64_t){0}, &(int64_t){0}));
    log_pass_gaps(t->log, true);
}

/* Copies the scene's log `from` to the next one. */
static struct log *copy_log(unsigned from)
{
    struct log *copy = scene_log(&t->scene, from + 1);

    while (log_end(copy) < log_end(t->log)) {
        struct log_read read;
        struct batch b;

        scene_read(&t->scene, from, log_end(copy), log_end(t->log), 1, &read);
        ck_assert(
            !batch_parse((struct bytes){read.slices[0].data, read.slices[0].len}, &b));
        log_append_replica(copy, &b, read.slices[0].data, t->scene.now.wall_ms);
        log_read_release(&read);
    }
    return copy;
}

/* The lost marker commits or aborts; the producer's next transaction does the opposite.
 */
START_TEST(a_copy_takes_no_outcome_from_the_next_transaction)
{
    const int64_t record = _i % 2 ? 2 : 0;
    struct log *copy;

    write_rounds();
    table_restart(t);
    lose_marker(record + 1);
    copy = copy_log(0);
    scene_settle(&t->scene);
    if (_i >= 2) {
        scene_crash(&t->scene, SIMDISK_POWER);
        ck_assert_int_eq(scene_open(&t->scene), STATUS_OK);
        t->scene.failures = 0;
        table_restart(t);
        copy = scene_log(&t->scene, 1);
        log_suspect(copy, record + 1);
        scene_drain(&t->scene);
        log_pass_gaps(copy, true);
        ck_assert_int_eq(is_skipped(copy_log(1), record, 0), _i % 2);
    }
    ck_assert_int_eq(is_skipped(copy, record, 0), _i % 2);
    ck_assert_int_eq(is_skipped(copy, record + 2, 0), !(_i % 2));
    ck_assert_int_eq(transactions_first_unknown(log_transactions(copy)) != NULL, _i % 2);
    log_trim(copy, record + 4);
    table_commit(t, 12);
    ck_assert_ptr_null(transactions_first_unknown(log_transactions(copy)));
}
END_TEST

static void on_rebuilt(struct aborted_rebuild *b, enum status status)
{
    ck_assert_int_eq(status, STATUS_OK);
}

static void on_repaired(struct repair *r, enum status status)
{
    ck_assert_int_eq(status, STATUS_OK);
}

/* The marker returns while the store runs, or while it is closed. */
START_TEST(an_outcome_is_unknown_only_while_its_marker_is_lost)
{
    write_rounds();
    lose_marker(1);
    ck_assert(!disk_remove(t->scene.disk, index_path(0)));
    for (int again = 0; again < 2; again++) {
        ck_assert(is_skipped(t->log, 0, 0));
        ck_assert_int_eq(transactions_first_unknown(log_transactions(t->log))->marker, 1);
        table_commit(t, again ? 12 : 31);
    }
    ck_assert(is_skipped(t->log, 2, 0) && !is_skipped(t->log, 4, 0));
    if (_i == 1)
        table_restart(t);
    flip_marker(1);
    ck_assert_ptr_null(transactions_first_unknown(log_transactions(t->log)));
    expect_outcomes();
}
END_TEST

/* The transaction begins in the first segment, and loses its marker in the second. */
START_TEST(compaction_keeps_records_whose_outcome_is_unknown)
{
    uint64_t size;

    while (t->log->segment_count < 2)
        table_append_record(t, 1, 0, 500);
    table_append_marker(t, 1, true);
    const uint64_t marker_end = t->log->segments[1]->size;
    const int64_t marker = log_end(t->log) - 1;

    write_rounds();
    size = t->log->segments[0]->size;
    t->scene.logs[0].keyed = true;
    ck_assert(simdisk_flip(t->scene.sim, segment_path(1), marker_end - 2, 1));
    ck_assert(!disk_remove(t->scene.disk, index_path(0)));
    table_restart(t);
    log_suspect(t->log, marker);
    scene_drain(&t->scene);
    log_pass_gaps(t->log, true);
    table_commit(t, 15);
    ck_assert_uint_gt(t->runs, 0);
    ck_assert_uint_eq(t->log->segments[0]->size, size);
    ck_assert(is_skipped(t->log, 0, 1));
}
END_TEST

/* A read of the run has rebuilt an index, and found a marker to be lost. */
START_TEST(compaction_stops_if_an_outcome_becomes_unknown_while_it_copies)
{
    struct transactions *found = NULL;

    write_rounds();
    const uint64_t size = t->log->segments[0]->size;

    t->scene.logs[0].keyed = true;
    table_restart(t);
    log_hold(t->log, log_end(t->log));
    for (int i = 0; i < 1000 && t->scene.store->compactor.step != COMPACTOR_COPIES; i++) {
        simdisk_release(t->scene.sim);
        simdisk_hold(t->scene.sim, DISK_READ, "logs/", 1);
        table_tick(t);
    }
    ck_assert_int_eq(t->scene.store->compactor.step, COMPACTOR_COPIES);
    simdisk_release(t->scene.sim);
    transactions_record(&found, &(struct batch){.attributes = BATCH_TRANSACTIONAL,
                                                .producer_id = PRODUCER_TRANSACTIONAL,
                                                .count = 1});
    transactions_end_unknown(found, PRODUCER_TRANSACTIONAL, 1);
    transactions_merge_unknown(producers_transactions(t->log->producers), found);
    transactions_free(found);
    table_commit(t, 2);
    ck_assert_uint_eq(t->failed_runs, 1);
    ck_assert_uint_eq(t->log->segments[0]->size, size);
}
END_TEST

/* The marker is only in memory. */
START_TEST(a_rebuild_reads_beyond_the_files)
{
    struct aborted_rebuild rebuild = {.done = on_rebuilt};

    table_append_record(t, 1, 0, 10);
    write_rounds();
    table_append_marker(t, 1, false);
    aborted_rebuild_start(&rebuild, t->log, t->log->segments[0]);
    while (rebuild.result == NULL)
        disk_poll(t->scene.disk, true);
    ck_assert_int_lt(t->log->flushed, log_end(t->log));
    ck_assert_uint_eq(transactions_aborted_count(rebuild.result, log_end(t->log) - 1), 1);
    transactions_free(rebuild.result);
}
END_TEST

START_TEST(a_placeholder_is_not_replaced_by_a_marker_that_the_table_lacks)
{
    struct repair repair = {.done = on_repaired};
    struct log_read marker;
    struct log *copy;

    write_rounds();
    scene_read(&t->scene, 0, 1, 2, 1, &marker);
    table_restart(t);
    lose_marker(1);
    copy = copy_log(0);
    table_commit(t, 12);
    log_suspect(copy, 1);
    scene_drain(&t->scene);
    ck_assert_int_eq(
        repair_start(&repair, copy, 0,
                     (struct bytes){marker.slices[0].data, marker.slices[0].len}),
        STATUS_CORRUPT);
    log_read_release(&marker);
}
END_TEST

/* After a repair, the first segment also covers the offsets of the second. */
START_TEST(a_segment_that_has_replaced_a_lost_file_keeps_its_aborts)
{
    struct repair repair = {.done = on_repaired};
    uint64_t len;

    table_append_record(t, 0, 0, 500);
    table_append_marker(t, 0, false);
    while (t->log->segment_count < 4) {
        table_append_record(t, 0, 0, 500);
        table_append_marker(t, 0, true);
    }
    table_commit(t, 12);
    const void *file = simdisk_peek(t->scene.sim, segment_path(1), &len);
    uint8_t *lost = memcpy(must_alloc(len), file, len);

    ck_assert(!disk_remove(t->scene.disk, segment_path(1)));
    table_restart(t);
    log_suspect(t->log, t->log->segments[0]->next - 1);
    scene_drain(&t->scene);
    ck_assert(!repair_start(&repair, t->log, 0, (struct bytes){lost, len}));
    scene_drain(&t->scene);
    free(lost);
    write_rounds();
    ck_assert(is_skipped(t->log, 0, 0) && !is_skipped(t->log, 2, 0));
}
END_TEST

START_TEST(an_emptied_log_hands_over_its_transactions)
{
    table_append_record(t, 0, 0, 10);
    table_commit(t, 1);
    log_trim(t->log, 1);
    struct producers *taken = log_take_producers(t->log);

    ck_assert_uint_eq(transactions_open_count(producers_transactions(taken)), 1);
    ck_assert_ptr_null(log_transactions(t->log));
    producers_free(taken);
}
END_TEST

START_TEST(a_merge_with_dirty_records_before_a_crash_is_no_restore)
{
    t->scene.logs[0].keyed = true;
    table_restart(t);
    write_rounds();
    table_commit(t, 15);
    const struct segment *last =
        t->log->segments[log_find_segment(t->log, log_clean_end(t->log) - 1)];
    const uint64_t bytes = log_clean_bytes(t->log);

    t->log->compacted.clean_end =
        last->next - 1; /* as in the checkpoint before the run */
    ck_assert_uint_eq(log_clean_bytes(t->log), bytes - last->size);
}
END_TEST

/* As in a segment that was restored after compaction had removed the marker. */
START_TEST(a_rebuild_notices_a_marker_that_is_missing_without_damage)
{
    t->producer_epoch = 1;
    table_append_record(t, 1, 0, 10);
    t->producer_epoch = 2;
    if (_i == 0) {
        table_append_record(t, 1, 0, 10);
        table_append_marker(t, 1, true);
    } else {
        transactions_record(
            &(struct transactions *){producers_transactions(t->log->producers)},
            &(struct batch){.attributes = BATCH_TRANSACTIONAL | BATCH_CONTROL,
                            .producer_id = PRODUCER_TRANSACTIONAL + 1,
                            .base_offset = 1});
    }
    write_rounds();
    ck_assert(!disk_remove(t->scene.disk, index_path(0)));
    ck_assert(is_skipped(t->log, 0, 1));
    ck_assert_int_eq(transactions_first_unknown(log_transactions(t->log))->first, 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, aborts_leave_the_table_and_have_no_limit, 0, 2);
    tcase_add_loop_test(tc, an_index_that_does_not_match_is_rebuilt, 0, 5);
    tcase_add_test(
        tc, an_index_waits_for_a_long_transaction_and_a_rebuild_reads_to_its_marker);
    tcase_add_loop_test(tc, the_table_keeps_what_could_not_be_written, 0, 2);
    tcase_add_test(tc, an_index_goes_with_its_segment);
    tcase_add_loop_test(tc, a_read_ends_if_its_index_cannot_be_had, 0, 3);
    tcase_add_loop_test(tc, a_read_of_headers_knows_the_outcomes, 0, 2);
    tcase_add_loop_test(tc, segments_from_before_a_compaction_keep_their_aborts, 0, 2);
    tcase_add_loop_test(tc, a_copy_takes_no_outcome_from_the_next_transaction, 0, 4);
    tcase_add_loop_test(tc, an_outcome_is_unknown_only_while_its_marker_is_lost, 0, 2);
    tcase_add_test(tc, compaction_keeps_records_whose_outcome_is_unknown);
    tcase_add_test(tc, a_segment_that_has_replaced_a_lost_file_keeps_its_aborts);
    tcase_add_test(tc, a_merge_with_dirty_records_before_a_crash_is_no_restore);
    tcase_add_loop_test(tc, a_rebuild_notices_a_marker_that_is_missing_without_damage, 0,
                        2);
    tcase_add_test(tc, a_rebuild_reads_beyond_the_files);
    tcase_add_test(tc, a_placeholder_is_not_replaced_by_a_marker_that_the_table_lacks);
    tcase_add_test(tc, an_emptied_log_hands_over_its_transactions);
    tcase_add_test(tc, compaction_stops_if_an_outcome_becomes_unknown_while_it_copies);
}
