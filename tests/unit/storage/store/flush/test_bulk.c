/* SPDX-License-Identifier: Apache-2.0
 *
 * Much for one log at a time: written once, into its segment, and noted in the journal.
 * The crash sweep has the same in all its ways (test_store_crash.c). */
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/store/store_scene.h"

#include <string.h>

enum { RECORD = 2000, BURST = 20 };

static void pass_time(struct scene *s, int seconds)
{
    for (; seconds > 0; seconds--) {
        s->now.mono_ms += 1000;
        s->now.wall_ms += 1000;
        store_tick(s->store, s->now);
        for (int i = 0; i < 30; i++)
            scene_turn(s);
    }
}

static void burst(struct scene *s)
{
    for (int i = 0; i < BURST; i++)
        scene_append(s, 0, 1, RECORD);
}

/* A log whose segment file is known to the disk, and a journal that has forgotten how the
 * log was made. */
static void begin(struct scene *s, uint64_t seed)
{
    scene_begin(s, seed);
    s->config.segment_bytes = 1024 * 1024;
    s->options.format = STORE_FORMAT_NEWEST;
    store_raise_format(s->store, STORE_FORMAT_NEWEST);
    scene_append(s, 0, 1, RECORD);
    pass_time(s, 12);
    burst(s);
    pass_time(s, 12);
}

static uint64_t journalled(const struct scene *s)
{
    struct store_stats stats;

    store_stats(s->store, &stats);
    return stats.journal.bytes_payload;
}

START_TEST(a_burst_is_written_once)
{
    struct scene s;
    uint64_t before;

    begin(&s, 1);
    before = journalled(&s);
    burst(&s);
    scene_settle(&s);
    ck_assert_uint_lt(journalled(&s) - before, BURST * RECORD / 4);
    scene_verify(&s, 0);
    scene_restart(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* Many producers have one large batch of a partition under way, and never a second. */
START_TEST(so_is_one_large_batch_at_a_time)
{
    struct scene s;
    uint64_t before;

    begin(&s, 1);
    scene_restart(&s);
    scene_append(&s, 0, 1, RECORD);
    pass_time(&s, 12);
    before = journalled(&s);
    for (int i = 0; i < 5; i++) {
        scene_append(&s, 0, BURST, RECORD);
        scene_settle(&s);
    }
    ck_assert_uint_lt(journalled(&s) - before, RECORD);
    scene_crash(&s, SIMDISK_POWER);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* After a pause the journal has no note of the log any more. The new one is written in
 * the same turn: no other may come for a second. */
START_TEST(a_burst_after_a_pause_waits_for_the_disk_alone)
{
    struct scene s;

    begin(&s, 1);
    scene_append(&s, 0, BURST, RECORD);
    scene_settle(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* Soon after a burst there may be more. But who sends one record at a time shares the
 * journal's writes with all others again. */
START_TEST(single_records_go_through_the_journal)
{
    struct scene s;
    uint64_t before;

    begin(&s, 1);
    s.options.bulk_bytes = BURST * RECORD / 2;
    scene_restart(&s);
    burst(&s);
    pass_time(&s, 12);
    burst(&s);
    for (int i = 0; i < 20; i++) {
        before = journalled(&s);
        scene_append(&s, 0, 1, RECORD);
        scene_settle(&s);
    }
    ck_assert_uint_ge(journalled(&s) - before, RECORD);
    scene_end(&s);
}
END_TEST

START_TEST(a_steady_stream_returns_to_the_journal_after_a_burst)
{
    struct scene s;
    uint64_t before = 0;

    begin(&s, 1);
    s.options.bulk_bytes = BURST * RECORD / 2;
    scene_restart(&s);
    burst(&s);
    pass_time(&s, 12);
    burst(&s);
    ck_assert_uint_gt(s.store->loose_bytes, 0);
    for (int i = 0; i < 200; i++) {
        if (i == 100)
            before = journalled(&s);
        store_turn_end(s.store);
        scene_append(&s, 0, 1, RECORD); /* while a write is in flight */
        disk_poll(s.disk, false);
    }
    /* Most of them: a slow write lets enough pile up for another piece. */
    ck_assert_uint_gt(journalled(&s) - before, 50 * RECORD);
    scene_settle(&s);
    scene_crash(&s, SIMDISK_POWER);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

START_TEST(what_is_in_segments_takes_no_further_space)
{
    struct scene s;

    begin(&s, 1);
    for (int round = 0; round < 10; round++) {
        for (int i = 0; i < 1000; i++)
            scene_append(&s, 0, 1, 10);
        scene_settle(&s);
    }
    pass_time(&s, 12);
    ck_assert_uint_eq(store_space_left(s.store), s.store->free_bytes);
    scene_append(&s, 0, 1, RECORD);
    ck_assert_uint_le(store_space_left(s.store), s.store->free_bytes - RECORD);
    scene_end(&s);
}
END_TEST

static uint64_t journal_writes(const struct scene *s)
{
    struct store_stats stats;

    store_stats(s->store, &stats);
    return stats.journal.writes;
}

/* Nobody waits for the note: what was acknowledged without one is found behind the last.
 */
START_TEST(an_acknowledged_burst_needs_no_note)
{
    struct scene s;
    uint64_t before;

    begin(&s, 1);
    burst(&s);
    pass_time(&s, 1);
    before = journal_writes(&s);
    burst(&s);
    while (s.logs[0].durable < log_end(s.logs[0].log))
        scene_turn(&s);
    ck_assert_uint_eq(journal_writes(&s), before);
    scene_crash(&s, SIMDISK_POWER);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify_survivors(&s, 0);
    ck_assert_int_eq(log_end(s.logs[0].log), 1 + 3 * BURST);
    scene_end(&s);
}
END_TEST

/* A note lets go of memory, but not of what another log has behind it in the group. */
START_TEST(a_note_speaks_for_its_own_log_only)
{
    struct scene s;

    begin(&s, 1);
    s.options.hot_bytes = JOURNAL_BUFFER;
    s.options.bulk_bytes = BURST * RECORD / 2;
    scene_restart(&s);
    scene_append(&s, 0, 1, RECORD);
    scene_append(&s, 1, 1, 100);
    pass_time(&s, 12);
    burst(&s);
    pass_time(&s, 12);
    burst(&s);
    while (s.logs[0].durable < log_end(s.logs[0].log))
        scene_turn(&s);
    scene_append(&s, 1, 1, 100);
    scene_append(&s, 2, 1, JOURNAL_BUFFER); /* more than memory is to hold */
    scene_settle(&s);
    scene_verify(&s, 1);
    scene_end(&s);
}
END_TEST

/* What the journal still has of a truncation would cut the file once more. */
START_TEST(a_log_that_was_cut_goes_through_the_journal)
{
    struct scene s;
    uint64_t before;

    begin(&s, 1);
    scene_truncate(&s, 0, log_end(s.logs[0].log) - 3);
    scene_settle(&s);
    before = journalled(&s);
    burst(&s);
    scene_settle(&s);
    ck_assert_uint_ge(journalled(&s) - before, BURST * RECORD);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* There the segment finds no room for it, and the journal does. */
START_TEST(a_full_disk_takes_a_burst_all_the_same)
{
    struct scene s;

    begin(&s, 1);
    simdisk_set_capacity(s.sim, 1);
    for (int i = 0; i < 5; i++)
        burst(&s);
    scene_settle(&s);
    ck_assert_int_eq(store_admit(s.store), STATUS_DISK_FULL);
    simdisk_set_capacity(s.sim, 0);
    scene_flush(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

static void forget_checkpoints(struct scene *s)
{
    static const char *const names[] = {"checkpoint", "checkpoint.copy", "checkpoint-0",
                                        "checkpoint-0.copy"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        ck_assert_int_eq(disk_remove(s->disk, names[i]), STATUS_OK);
}

/* Where a log ends after a crash it ends for good, also when all that tells of the
 * segment's end is lost, too: what was cut off never comes back. */
START_TEST(a_crash_settles_where_the_log_ends)
{
    unsigned cut = 0;

    for (uint64_t at = 1; at < 40; at++) {
        struct scene s;
        int64_t end;

        begin(&s, 1);
        burst(&s);
        simdisk_die_at(s.sim, simdisk_ops(s.sim) + at, SIMDISK_AFTER);
        for (int i = 0; i < 60 && s.failures == 0 && !simdisk_is_dead(s.sim); i++)
            scene_turn(&s);
        scene_crash(&s, SIMDISK_PROCESS);
        s.failures = 0;
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        end = log_end(s.logs[0].log);
        cut += end < 1 + 2 * BURST;
        scene_verify_survivors(&s, 0);
        scene_crash(&s, SIMDISK_PROCESS);
        forget_checkpoints(&s);
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        ck_assert_int_eq(log_end(s.logs[0].log), end);
        scene_end(&s);
    }
    ck_assert_uint_gt(cut, 0);
}
END_TEST

/* The journal write with the notes of five acknowledged bursts is slow. Meanwhile a cycle
 * is due, and another log makes the journal go on in its next file. */
START_TEST(a_checkpoint_waits_for_the_notes_of_acknowledged_writes)
{
    struct scene s;
    int64_t acknowledged;

    begin(&s, (uint64_t)_i);
    s.anonymous = true;
    burst(&s);
    scene_settle(&s);
    pass_time(&s, 1);
    simdisk_hold(s.sim, DISK_WRITE, "journal-0/", 1);
    for (int i = 0; i < 5; i++) {
        burst(&s);
        scene_settle(&s);
    }
    acknowledged = log_durable(s.logs[0].log);
    ck_assert_int_eq(acknowledged, log_end(s.logs[0].log));
    pass_time(&s, 6);
    scene_append(&s, 1, 1, 600 * 1000);
    for (int i = 0; i < 100; i++) {
        store_turn_end(s.store);
        disk_poll(s.disk, false);
        journal_forget(s.store->journal);
    }
    ck_assert_uint_eq(simdisk_held(s.sim), 1);
    scene_crash(&s, SIMDISK_PROCESS);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    ck_assert_int_eq(log_end(s.logs[0].log), acknowledged);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* Unlike scene_turn, this lets records wait for a held write. */
static void turn_while_held(struct scene *s)
{
    for (int i = 0; i < 100; i++) {
        store_turn_end(s->store);
        disk_poll(s->disk, false);
    }
}

static void acknowledge_burst(struct scene *s)
{
    burst(s);
    turn_while_held(s);
    ck_assert_int_eq(s->logs[0].durable, log_end(s->logs[0].log));
}

/* The second note's write overtakes the first, so both become durable together. The third
 * note is not written yet. */
START_TEST(a_burst_stays_in_memory_until_its_own_note_is_durable)
{
    struct scene s;

    begin(&s, 1);
    s.anonymous = true;
    burst(&s);
    pass_time(&s, 1);
    simdisk_hold(s.sim, DISK_WRITE, "journal-0/", 1);
    acknowledge_burst(&s);
    pass_time(&s, 1);
    acknowledge_burst(&s);
    scene_append(&s, 1, 1, 600 * 1000); /* too much to wait for the held write */
    turn_while_held(&s);
    acknowledge_burst(&s);
    ck_assert_uint_eq(s.logs[0].log->placed, 3 * BURST);
    simdisk_release(s.sim);
    simdisk_hold(s.sim, DISK_WRITE, "journal-0/", 1);
    turn_while_held(&s);
    ck_assert_uint_eq(s.logs[0].log->placed, BURST);
    scene_crash(&s, SIMDISK_POWER);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

static uint64_t now_us, step_us;

static uint64_t stepping_clock_us(void)
{
    return now_us += step_us;
}

START_TEST(on_a_slow_disk_a_piece_waits_for_those_that_the_last_has_answered)
{
    const bool is_slow = _i;
    struct disk_verbs timed;
    struct scene s;

    begin(&s, 1);
    timed = *s.disk->verbs;
    timed.clock_us = stepping_clock_us;
    s.disk->verbs = &timed;
    step_us = is_slow ? 1000 : 10;
    scene_append(&s, 1, 1, 100);
    pass_time(&s, 12);
    burst(&s);
    scene_settle(&s);
    scene_drain(&s);
    scene_append(&s, 1, 1, 100);
    store_turn_end(s.store); /* this write of the journal arrives during the hold */
    scene_append(&s, 0, 2, RECORD);
    ck_assert_int_eq(store_patience_us(s.store) > 0, is_slow);
    store_hold(s.store, true);
    scene_drain(&s);
    ck_assert_int_eq(s.store->loose_bytes > 0, is_slow);
    burst(&s);
    ck_assert(!is_slow || store_patience_us(s.store) == 0);
    store_hold(s.store, false);
    scene_settle(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* Otherwise a long burst makes the disk look as slow for little as for much, and goes
 * through the journal, in front of single records. */
START_TEST(small_writes_behind_a_burst_do_not_count_as_a_slow_disk)
{
    struct disk_verbs timed;
    struct scene s;
    int64_t quick_us;

    begin(&s, 1);
    timed = *s.disk->verbs;
    timed.clock_us = stepping_clock_us;
    s.disk->verbs = &timed;
    step_us = 100;
    scene_append(&s, 1, 1, 100);
    pass_time(&s, 12);
    quick_us = journal_small_us(s.store->journal);
    ck_assert_int_gt(quick_us, 0);
    step_us = 10000;
    for (int i = 0; i < 100; i++) {
        scene_append(&s, 0, 2, RECORD);
        ck_assert_uint_gt(s.store->loose_bytes, 0);
        scene_append(&s, 1, 1, 100);
        scene_turn(&s);
    }
    ck_assert_int_eq(journal_small_us(s.store->journal), quick_us);
    scene_settle(&s);
    scene_append(&s, 1, 1, 100);
    scene_settle(&s);
    ck_assert_int_gt(journal_small_us(s.store->journal), quick_us);
    scene_end(&s);
}
END_TEST

/* A direct write then needs no copy of them. */
START_TEST(large_batches_are_aligned_in_memory_as_in_their_file)
{
    struct scene s;
    const struct log *log;

    begin(&s, 1);
    log = s.logs[0].log;
    for (size_t i = 0; i < 3; i++) {
        const uint64_t position = log_active(log)->size;
        const struct hot *h;

        scene_append(&s, 0, 100, RECORD + i);
        h = log_hot(log, log->hot_end - 1);
        ck_assert(h->kept);
        ck_assert_uint_eq((uintptr_t)h->data % DISK_ALIGN, position % DISK_ALIGN);
    }
    scene_settle(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

START_TEST(unwritten_batches_stop_counting_when_they_are_truncated_or_deleted)
{
    struct scene s;
    struct log *log;

    begin(&s, 1);
    log = log_ref(s.logs[0].log);
    burst(&s);
    ck_assert_uint_gt(log->loose_bytes, 0);
    ck_assert_uint_eq(s.store->loose_bytes, log->loose_bytes);
    if (_i == 0)
        scene_truncate(&s, 0, 0);
    else
        scene_delete(&s, 0);
    ck_assert_uint_eq(log->loose_bytes, 0);
    ck_assert_uint_eq(s.store->loose_bytes, 0);
    ck_assert_uint_eq(s.store->kept_bytes, 0);
    log_unref(log);
    scene_end(&s);
}
END_TEST

START_TEST(a_large_buffer_is_not_kept_for_the_next_batch)
{
    struct scene s;

    begin(&s, 1);
    s.config.segment_bytes = 16 << 20;
    scene_restart(&s);
    scene_append(&s, 0, 1, RECORD);
    pass_time(&s, 12);
    scene_append(&s, 0, 1500, RECORD);
    ck_assert_uint_gt(s.store->loose_bytes, 2 << 20);
    ck_assert_ptr_null(s.store->loose_filling);
    scene_settle(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(
        tc, on_a_slow_disk_a_piece_waits_for_those_that_the_last_has_answered, 0, 2);
    tcase_add_test(tc, small_writes_behind_a_burst_do_not_count_as_a_slow_disk);
    tcase_add_test(tc, a_burst_is_written_once);
    tcase_add_test(tc, so_is_one_large_batch_at_a_time);
    tcase_add_test(tc, a_burst_after_a_pause_waits_for_the_disk_alone);
    tcase_add_test(tc, single_records_go_through_the_journal);
    tcase_add_test(tc, what_is_in_segments_takes_no_further_space);
    tcase_add_test(tc, a_steady_stream_returns_to_the_journal_after_a_burst);
    tcase_add_test(tc, an_acknowledged_burst_needs_no_note);
    tcase_add_test(tc, a_note_speaks_for_its_own_log_only);
    tcase_add_test(tc, a_log_that_was_cut_goes_through_the_journal);
    tcase_add_test(tc, a_full_disk_takes_a_burst_all_the_same);
    tcase_add_loop_test(tc, a_checkpoint_waits_for_the_notes_of_acknowledged_writes, 1,
                        4);
    tcase_add_test(tc, a_crash_settles_where_the_log_ends);
    tcase_add_test(tc, a_burst_stays_in_memory_until_its_own_note_is_durable);
    tcase_add_test(tc, large_batches_are_aligned_in_memory_as_in_their_file);
    tcase_add_loop_test(
        tc, unwritten_batches_stop_counting_when_they_are_truncated_or_deleted, 0, 2);
    tcase_add_test(tc, a_large_buffer_is_not_kept_for_the_next_batch);
}
