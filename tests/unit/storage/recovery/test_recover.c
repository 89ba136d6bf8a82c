/* SPDX-License-Identifier: Apache-2.0
 *
 * Recovery on journals that are written by hand: its work, what it removes, and what it
 * refuses. */
#include "storage/journal/journal_format.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/recovery/start_scene.h"
#include "storage/recovery/store_recover.h"

#include <stdlib.h>
#include <string.h>

enum { SEGMENTS = 100 };

static const char journal_file[] = "journal-0/00000000.journal";

static void expect_log(int64_t first, int64_t end)
{
    struct batch b;

    ck_assert_int_eq(log_start(start.log), first);
    ck_assert_int_eq(log_end(start.log), end);
    for (int64_t offset = first; offset < end; offset += 10) {
        ck_assert_int_eq(start_read(offset, &b), STATUS_OK);
        ck_assert_int_eq(b.base_offset, offset);
    }
}

/* With and without a checkpoint. */
START_TEST(trims_share_one_listing)
{
    struct journal_frame frames[SEGMENTS / 2];

    start_begin(1, NULL);
    for (int64_t n = 0; n < SEGMENTS; n++)
        start_plain_segment(n * 10, n * 10 + 10);
    if (_i)
        start_checkpoint((struct log_state){.last = 990, .position = 100, .next = 1000});
    for (int64_t n = 1; n <= SEGMENTS / 2; n++)
        frames[n - 1] = (struct journal_frame){
            .kind = JOURNAL_START, .offset = n * 10, .segment = n * 10};
    start_journal(frames, SEGMENTS / 2);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_uint_eq(start.listings, 2); /* the second opens the log */
    ck_assert_uint_eq(start.cleanups[CLEANUP_TRIMMED], SEGMENTS / 2);
    ck_assert(!start_has_segment(490));
    expect_log(500, 1000);
    start_end();
}
END_TEST

static struct journal_frame truncation(int64_t segment, int64_t offset)
{
    return (struct journal_frame){.kind = JOURNAL_TRUNCATE,
                                  .offset = offset,
                                  .segment = segment,
                                  .position = (uint64_t)(offset - segment) * 10};
}

START_TEST(truncations_within_a_segment_share_one_listing)
{
    struct journal_frame frames[20];

    start_begin(1, NULL);
    start_plain_segment(0, 300);
    start_plain_segment(300, 310);
    start_checkpoint((struct log_state){.last = 300, .position = 100, .next = 310});
    for (int64_t n = 0; n < 20; n++)
        frames[n] = truncation(0, 290 - n * 10);
    start_journal(frames, 20);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_uint_eq(start.listings, 3);
    ck_assert_uint_eq(start.cleanups[CLEANUP_TRUNCATED], 21);
    ck_assert_ptr_nonnull(strstr(start.last_cleanup, "removing 100 bytes of logs/"));
    ck_assert_ptr_nonnull(strstr(start.last_cleanup, "from position 1000: "));
    expect_log(0, 100);
    start_end();
}
END_TEST

START_TEST(truncation_removes_a_segment_that_the_replay_made)
{
    struct writer w = writer_growing();

    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_checkpoint((struct log_state){.position = 300, .next = 30});
    start_batch(&w, 20, 10, 10, 100, 1);
    start_journal((struct journal_frame[]){truncation(0, 20),
                                           {.kind = JOURNAL_APPEND,
                                            .offset = 20,
                                            .segment = 20,
                                            .payload = {w.data, w.len}},
                                           truncation(0, 10)},
                  3);
    writer_release(&w);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_uint_eq(start.cleanups[CLEANUP_TRUNCATED], 3);
    ck_assert_uint_eq(start.cleanups[CLEANUP_BEYOND_END], 0);
    expect_log(0, 10);
    start_end();
}
END_TEST

/* The checkpoint knows one of the segment's three batches, and the journal goes on behind
 * the third. */
START_TEST(sealed_segment_is_not_cut_to_an_outdated_length)
{
    struct writer w = writer_growing();

    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_checkpoint((struct log_state){.position = 100, .next = 10});
    start_batch(&w, 30, 10, 10, 100, 1);
    start_journal(&(struct journal_frame){.kind = JOURNAL_APPEND,
                                          .offset = 30,
                                          .segment = 30,
                                          .payload = {w.data, w.len}},
                  1);
    writer_release(&w);
    ck_assert_int_eq(start_open(), STATUS_OK);
    expect_log(0, 40);
    start_end();
}
END_TEST

/* Behind the note: one whole batch, then one that is damaged or has the wrong offset. */
START_TEST(torn_segment_end_is_reported)
{
    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_checkpoint((struct log_state){0});
    start_journal(
        &(struct journal_frame){.kind = JOURNAL_PLACED, .offset = 10, .position = 100},
        1);
    ck_assert(simdisk_flip(start.sim, start_segment_path(0), _i ? 290 : 206, 1));
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert(start.recovery.doubtful);
    ck_assert_uint_eq(start.cleanups[CLEANUP_TORN_SEGMENT], 1);
    ck_assert_ptr_nonnull(strstr(start.last_cleanup, "from position 200: "));
    expect_log(0, 20);
    start_end();
}
END_TEST

START_TEST(torn_journal_is_reported)
{
    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_journal(&(struct journal_frame){.kind = JOURNAL_DELETE}, 1);
    ck_assert(simdisk_flip(start.sim, journal_file, JOURNAL_HEADER + 70, 1));
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_uint_eq(start.cleanups[CLEANUP_TORN_JOURNAL], 1);
    ck_assert_ptr_nonnull(strstr(start.last_cleanup, "discarding data in journal-0: "));
    expect_log(0, 30);
    start_end();
}
END_TEST

START_TEST(deletion_is_reported)
{
    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_journal(&(struct journal_frame){.kind = JOURNAL_DELETE}, 1);
    ck_assert_int_eq(start_open(), STATUS_NOT_FOUND);
    ck_assert_uint_eq(start.cleanups[CLEANUP_DELETED], 1);
    start_end();
}
END_TEST

/* The last batch is only in the journal. */
START_TEST(quarantined_log_keeps_its_replayed_records)
{
    struct writer w = writer_growing();

    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_batch(&w, 30, 10, 10, 100, 1);
    start_journal(
        (struct journal_frame[]){{.kind = JOURNAL_APPEND,
                                  .offset = 30,
                                  .position = 300,
                                  .payload = {w.data, w.len}},
                                 {.kind = JOURNAL_DELETE, .offset = DELETION_DAMAGED}},
        2);
    writer_release(&w);
    ck_assert_int_eq(start_open(), STATUS_NOT_FOUND);
    ck_assert_uint_eq(start_quarantined_bytes("damaged", 0), 400);
    start_end();
}
END_TEST

/* The checkpoint knows that epoch 2 begins at offset 20, and the last note names
 * offset 10. */
START_TEST(epoch_of_a_newer_checkpoint_does_not_end_the_tail)
{
    start_begin(1, NULL);
    start_plain_segment(0, 30);
    ck_assert(simdisk_flip(start.sim, start_segment_path(0),
                           200 + BATCH_AT_LEADER_EPOCH + 3, 2));
    epochs_note(&start.epochs, 0, 0);
    epochs_note(&start.epochs, 2, 20);
    start_checkpoint((struct log_state){.position = 300, .next = 30});
    start_journal(
        &(struct journal_frame){.kind = JOURNAL_PLACED, .offset = 10, .position = 100},
        1);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert(!start.recovery.doubtful);
    expect_log(0, 30);
    start_end();
}
END_TEST

/* The frame before it would delete the log. */
START_TEST(invalid_frame_changes_nothing)
{
    static const uint8_t noise[BATCH_HEADER] = {1};
    const struct journal_frame invalid[] = {
        {.kind = JOURNAL_APPEND, .payload = {noise, sizeof noise}},
        {.kind = JOURNAL_PLACED, .payload = {noise, sizeof noise}},
        {.kind = JOURNAL_START, .offset = 10, .segment = 20},
        {.kind = JOURNAL_TRUNCATE, .segment = -1},
        {.kind = (enum frame_kind)99},
    };

    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_journal((struct journal_frame[]){{.kind = JOURNAL_DELETE}, invalid[_i]}, 2);
    ck_assert_int_eq(start_open(), STATUS_CORRUPT);
    ck_assert_ptr_nonnull(strstr(start.why, "journal-0: group 1 "));
    ck_assert(start_has_segment(0));
    start_end();
}
END_TEST

START_TEST(invalid_producers_are_refused)
{
    start_begin(1, NULL);
    start_journal(&(struct journal_frame){.kind = JOURNAL_START,
                                          .payload = {(const uint8_t *)"x", 1}},
                  1);
    ck_assert_int_eq(start_open(), STATUS_CORRUPT);
    start_end();
}
END_TEST

START_TEST(frame_must_fit_into_its_group)
{
    uint8_t frame[JOURNAL_FRAME_HEADER + 8];
    struct journal_frame f = {.kind = JOURNAL_START,
                              .payload = {(const uint8_t *)"x", 1}};

    journal_frame_write(frame, &f);
    for (size_t len = 0; len <= sizeof frame; len++)
        ck_assert_int_eq(journal_frame_read(&(struct bytes){frame, len}, &f),
                         len == sizeof frame ? STATUS_OK : STATUS_CORRUPT);
}
END_TEST

START_TEST(other_files_in_the_journal_are_ignored)
{
    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_checkpoint((struct log_state){.position = 300, .next = 30});
    start_journal((struct journal_frame[]){truncation(0, 20)}, 1);
    start_write("journal-0/notes", 0, "x", 1);
    start_write("journal-0/0000000g.journal", 0, "x", 1);
    ck_assert_int_eq(start_open(), STATUS_OK);
    expect_log(0, 20);
    start_end();
}
END_TEST

/* Whichever operation fails, the start fails or is complete, and so is the next. */
START_TEST(failed_operation_is_not_an_empty_result)
{
    bool is_reached = true;

    for (uint64_t op = 0; is_reached; op++) {
        struct journal_frame frames[] = {
            {.kind = JOURNAL_START, .offset = 20, .segment = 20},
            {.kind = JOURNAL_TRUNCATE,
             .offset = 50,
             .segment = 40,
             .position = UINT64_MAX},
        };
        uint64_t at;

        start_begin(op, NULL);
        for (int64_t base = 0; base < 80; base += 20)
            start_plain_segment(base, base + 20);
        start_checkpoint((struct log_state){.last = 60, .position = 200, .next = 80});
        start_journal(frames, 2);
        at = simdisk_ops(start.sim) + op;
        simdisk_fail_at(start.sim, at, STATUS_IO);
        if (start_open() != STATUS_OK)
            ck_assert_int_eq(start_open(), STATUS_OK);
        is_reached = simdisk_ops(start.sim) > at;
        simdisk_fail_at(start.sim, UINT64_MAX, STATUS_IO);
        expect_log(20, 50);
        start_end();
    }
}
END_TEST

/* The same while batches are replayed, a log is deleted, and a segment's tail is read. */
START_TEST(failed_operation_loses_no_replayed_batch)
{
    struct writer w = writer_growing();
    struct journal_frame frames[6] = {
        [1] = {.kind = JOURNAL_DELETE, .offset = DELETION_DAMAGED},
        [5] = {.kind = JOURNAL_PLACED, .offset = 30, .segment = 20, .position = 100}};
    bool is_reached = true;

    thresholds_set("storage/recovery/recover_log.c", "STAGE_BYTES", 128);
    thresholds_set("storage/recovery/sync_many.c", "IN_FLIGHT", 1);
    for (int64_t n = 0; n < 3; n++)
        start_batch(&w, n * 10, 10, 10, 100, 1);
    for (int64_t n = 0; n < 3; n++)
        frames[2 + n] = (struct journal_frame){.kind = JOURNAL_APPEND,
                                               .offset = n * 10,
                                               .segment = n / 2 * 20,
                                               .position = (uint64_t)n % 2 * 100,
                                               .payload = {w.data + n * 100, 100}};
    frames[0] = frames[2];
    for (uint64_t op = 0; is_reached; op++) {
        uint64_t at;

        start_begin(op, NULL);
        start_journal(frames, 6);
        at = simdisk_ops(start.sim) + op;
        simdisk_fail_at(start.sim, at, STATUS_IO);
        if (start_open() != STATUS_OK)
            ck_assert_int_eq(start_open(), STATUS_OK);
        is_reached = simdisk_ops(start.sim) > at;
        simdisk_fail_at(start.sim, UINT64_MAX, STATUS_IO);
        expect_log(0, 30);
        start_end();
    }
    writer_release(&w);
    thresholds_draw(0);
}
END_TEST

/* Offset 0 must not be taken for a scan without a limit. */
START_TEST(truncation_to_the_first_offset_needs_no_position)
{
    start_begin(1, NULL);
    start_plain_segment(0, 30);
    start_journal(
        &(struct journal_frame){.kind = JOURNAL_TRUNCATE, .position = UINT64_MAX}, 1);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_uint_eq(log_bytes(start.log), 0);
    expect_log(0, 0);
    start_end();
}
END_TEST

START_TEST(missing_journal_directory_is_refused)
{
    start_begin(1, NULL);
    start_write("checkpoint-0", 0, "x", 1);
    ck_assert_int_eq(start_open(), STATUS_CORRUPT);
    ck_assert_ptr_nonnull(strstr(start.why, "journal-0 holds no journal"));
    start_end();
}
END_TEST

/* No checkpoint knows the log, so its directory is listed. */
START_TEST(failed_operation_does_not_hide_a_tail)
{
    enum status st = STATUS_IO;

    start_begin(1, NULL);
    start_plain_segment(0, 30);
    for (uint64_t op = 0; st != STATUS_OK; op++) {
        struct log_tail *tails;
        size_t count;

        ck_assert_uint_lt(op, 100);
        simdisk_fail_at(start.sim, simdisk_ops(start.sim) + op, STATUS_IO);
        st = store_tails(start.disk, &tails, &count);
        ck_assert(st == STATUS_IO || (count == 1 && tails[0].end == 30));
        free(tails);
    }
    start_end();
}
END_TEST

/* There is no checkpoint, and the first frame does not say where the log ends. */
START_TEST(torn_tail_behind_a_note_is_cut_without_a_checkpoint)
{
    const struct journal_frame frames[] = {
        {.kind = JOURNAL_START, .offset = 10},
        {.kind = JOURNAL_PLACED, .offset = 20, .position = 200}};

    start_begin(1, NULL);
    start_plain_segment(0, 50);
    ck_assert(simdisk_flip(start.sim, start_segment_path(0), 390, 1));
    start_journal(frames, 2);
    ck_assert_int_eq(start_open(), STATUS_OK);
    ck_assert_uint_eq(start.cleanups[CLEANUP_TORN_SEGMENT], 1);
    ck_assert(start.recovery.doubtful);
    ck_assert_int_eq(log_end(start.log), 30);
    start_end();
}
END_TEST

START_TEST(new_checkpoint_keeps_the_format_and_drops_trimmed_epochs)
{
    const struct checkpoint_log *known;
    struct bytes written;
    struct map logs;
    uint64_t length;

    start_begin(1, NULL);
    start_plain_segment(0, 30);
    epochs_note(&start.epochs, 1, 0);
    epochs_note(&start.epochs, 2, 10);
    start_checkpoint((struct log_state){.position = 300, .next = 30});
    start_journal(&(struct journal_frame){.kind = JOURNAL_START, .offset = 20}, 1);
    ck_assert_int_eq(store_recover(start.disk, &start.recovery, start.why), STATUS_OK);
    written.data = simdisk_peek(start.sim, CHECKPOINT_COMMON, &length);
    written.len = length;
    ck_assert_uint_eq(checkpoint_format(written), 2);
    map_init(&logs);
    ck_assert_int_eq(checkpoint_decode(written, &logs), STATUS_OK);
    known = checkpoint_get(&logs, &start.id);
    ck_assert_uint_eq(known->epochs.count, 1);
    ck_assert_int_eq(epochs_last(&known->epochs), 2);
    checkpoint_free(&logs);
    start_end();
}
END_TEST

START_TEST(journal_is_replayed_when_the_directory_of_logs_is_missing)
{
    struct disk_op move = {.kind = DISK_RENAME, .path = PATH_LOGS, .path2 = "elsewhere"};
    struct writer w = writer_growing();

    start_begin(1, NULL);
    ck_assert_int_eq(disk_call(start.disk, &move), STATUS_OK);
    start_batch(&w, 0, 10, 10, 100, 1);
    start_journal(
        &(struct journal_frame){.kind = JOURNAL_APPEND, .payload = {w.data, w.len}}, 1);
    writer_release(&w);
    ck_assert_int_eq(start_open(), STATUS_OK);
    expect_log(0, 10);
    start_end();
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, trims_share_one_listing, 0, 2);
    tcase_add_test(tc, truncations_within_a_segment_share_one_listing);
    tcase_add_test(tc, truncation_removes_a_segment_that_the_replay_made);
    tcase_add_test(tc, sealed_segment_is_not_cut_to_an_outdated_length);
    tcase_add_loop_test(tc, torn_segment_end_is_reported, 0, 2);
    tcase_add_test(tc, torn_journal_is_reported);
    tcase_add_test(tc, deletion_is_reported);
    tcase_add_test(tc, quarantined_log_keeps_its_replayed_records);
    tcase_add_test(tc, epoch_of_a_newer_checkpoint_does_not_end_the_tail);
    tcase_add_loop_test(tc, invalid_frame_changes_nothing, 0, 5);
    tcase_add_test(tc, invalid_producers_are_refused);
    tcase_add_test(tc, frame_must_fit_into_its_group);
    tcase_add_test(tc, other_files_in_the_journal_are_ignored);
    tcase_add_test(tc, failed_operation_is_not_an_empty_result);
    tcase_add_test(tc, failed_operation_loses_no_replayed_batch);
    tcase_add_test(tc, truncation_to_the_first_offset_needs_no_position);
    tcase_add_test(tc, missing_journal_directory_is_refused);
    tcase_add_test(tc, failed_operation_does_not_hide_a_tail);
    tcase_add_test(tc, torn_tail_behind_a_note_is_cut_without_a_checkpoint);
    tcase_add_test(tc, new_checkpoint_keeps_the_format_and_drops_trimmed_epochs);
    tcase_add_test(tc, journal_is_replayed_when_the_directory_of_logs_is_missing);
}
