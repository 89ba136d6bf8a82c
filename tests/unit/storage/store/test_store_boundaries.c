/* SPDX-License-Identifier: Apache-2.0
 *
 * Boundary cases of a store and its logs that ordinary loads do not reach. */
#include "storage/store/flush/checkpoint.h"
#include "storage/segment/damage.h"
#include "storage/segment/paths.h"
#include "storage/store/deletion/quarantine.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/store/store_scene.h"
#include "storage/recovery/store_recover.h"

#include <stdio.h>

enum { RECORD = 2000, BURST = 20 };

static struct scene scene;
static struct scene *const s = &scene;

static void setup(void)
{
    scene_begin(s, 1);
}

static void teardown(void)
{
    scene_end(s);
}

/* Unlike scene_turn, it lets records wait while the disk is idle. */
static void run_turns(int count)
{
    while (count-- > 0) {
        store_turn_end(s->store);
        disk_poll(s->disk, false);
    }
}

static void tick_seconds(int64_t seconds)
{
    s->now.mono_ms += seconds * 1000;
    s->now.wall_ms += seconds * 1000;
    store_tick(s->store, s->now);
}

static void append_many(int batches, size_t bytes)
{
    while (batches-- > 0)
        scene_append(s, 0, 1, bytes);
}

static struct store_stats stats_now(void)
{
    struct store_stats stats;

    store_stats(s->store, &stats);
    return stats;
}

/* ---- opening ---------------------------------------------------------------------- */

START_TEST(opening_an_open_log_returns_it)
{
    struct log *again;

    append_many(1, 10);
    ck_assert_int_eq(store_log_open(s->store, scene_id(0), &s->config, false, &again),
                     STATUS_OK);
    ck_assert_ptr_eq(again, scene_log(s, 0));
}
END_TEST

START_TEST(a_missing_directory_has_no_logs_but_an_unreadable_one_is_an_error)
{
    struct simdisk *empty = simdisk_new(&(struct simdisk_options){.seed = 1});
    struct log_id *ids;
    size_t count = 1;

    ck_assert_int_eq(store_list(simdisk_disk(empty), &ids, &count), STATUS_OK);
    ck_assert_uint_eq(count, 0);
    simdisk_fail(empty, DISK_LIST, 1, STATUS_IO);
    ck_assert_int_eq(store_list(simdisk_disk(empty), &ids, &count), STATUS_IO);
    simdisk_free(empty);
}
END_TEST

START_TEST(a_checkpoint_damaged_after_recovery_costs_no_records)
{
    struct store_recovery recovery;
    char why[256];

    append_many(100, RECORD);
    scene_settle(s);
    ck_assert_int_eq(scene_close(s), STATUS_OK);
    ck_assert_int_eq(store_recover(s->disk, &recovery, why), STATUS_OK);
    ck_assert(simdisk_flip(s->sim, CHECKPOINT_COMMON, 20, 1));
    ck_assert_int_eq(store_open(&s->store, s->disk, &s->options), STATUS_OK);
    ck_assert_int_eq(
        store_log_open(s->store, scene_id(0), &s->config, false, &s->logs[0].log),
        STATUS_OK);
    scene_verify(s, 0);
}
END_TEST

START_TEST(only_twenty_digits_and_a_known_suffix_name_a_segment)
{
    int64_t base;
    bool is_index;

    ck_assert(path_parse_segment("00000000000000000012.log", &base, &is_index));
    ck_assert(base == 12 && !is_index);
    ck_assert(!path_parse_segment("0000000000000000001x.log", &base, &is_index));
    ck_assert(!path_parse_segment("12.log", &base, &is_index));
    ck_assert(!path_parse_segment("00000000000000000012.logs", &base, &is_index));
}
END_TEST

START_TEST(closing_the_store_closes_the_file_of_a_segment_that_is_still_referenced)
{
    struct segment *segment;

    append_many(3, RECORD);
    scene_flush(s);
    segment = segment_ref(scene_log(s, 0)->segments[0]);
    ck_assert_int_ne(segment->file, DISK_NO_FILE);
    ck_assert_int_eq(scene_close(s), STATUS_OK);
    ck_assert_int_eq(segment->file, DISK_NO_FILE);
    segment_unref(segment);
}
END_TEST

/* ---- offsets and times ------------------------------------------------------------ */

START_TEST(a_truncation_at_the_end_and_a_trim_before_the_start_write_nothing)
{
    journal_seq before;

    append_many(10, 100);
    scene_settle(s);
    scene_trim(s, 0, 4);
    before = s->store->last_seq;
    log_truncate(scene_log(s, 0), 10);
    log_trim(scene_log(s, 0), 4);
    log_trim(scene_log(s, 0), 2);
    ck_assert_uint_eq(s->store->last_seq, before);
    ck_assert_int_eq(log_start(scene_log(s, 0)), 4);
    scene_verify(s, 0);
}
END_TEST

START_TEST(a_lookup_by_time_never_starts_before_the_log)
{
    append_many(10, 100);
    scene_settle(s);
    scene_trim(s, 0, 4);
    ck_assert_int_eq(log_offset_for_time(scene_log(s, 0), 0), 4);
}
END_TEST

START_TEST(the_largest_timestamp_may_be_in_any_earlier_segment)
{
    enum { BATCHES = 200 };
    const int64_t now_ms = s->now.wall_ms;
    int64_t from;

    for (int i = 0; i < BATCHES; i++)
        scene_append_at(s, 0, 1, RECORD, 1, i == 60 ? now_ms + 500 : now_ms);
    scene_settle(s);
    ck_assert_uint_ge(scene_log(s, 0)->segment_count, 4);
    ck_assert_int_eq(log_time_before(scene_log(s, 0), BATCHES, &from), now_ms + 500);
    ck_assert_int_gt(from, 150);
    ck_assert_int_le(log_time_before(scene_log(s, 0), 50, &from), now_ms);
    ck_assert_int_le(from, 50);
    ck_assert_int_eq(log_indexed_time(scene_log(s, 0), 0, &from), -1);
    for (int64_t offset = 10; offset <= 60; offset++) {
        ck_assert_int_eq(log_indexed_time(scene_log(s, 0), offset, &from), now_ms);
        ck_assert_int_le(from, offset);
    }
}
END_TEST

START_TEST(denying_the_only_epoch_replaces_it)
{
    struct epochs epochs = {0};
    int64_t until;

    epochs_note(&epochs, 9, 0);
    epochs_deny_last(&epochs, 3);
    ck_assert_int_eq(epochs_at(&epochs, 0, &until), 3);
    epochs_release(&epochs);
}
END_TEST

START_TEST(a_log_goes_on_after_a_truncation_into_a_segment_whose_file_is_lost)
{
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    struct disk_op op = {.kind = DISK_REMOVE, .path = path};
    const int64_t offset = _i == 0 ? 0 : 5;
    struct log_read read;

    s->anonymous = true;
    append_many(100, RECORD);
    scene_settle(s);
    ck_assert_int_eq(scene_close(s), STATUS_OK);
    path_segment(path, &id, 0);
    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    ck_assert_int_eq(scene_open(s), STATUS_OK);
    scene_truncate(s, 0, offset);
    append_many(3, RECORD);
    scene_flush(s);
    scene_restart(s);
    ck_assert_int_eq(log_end(scene_log(s, 0)), offset + 3);
    scene_read(s, 0, offset, offset + 3, SIZE_MAX / 2, &read);
    ck_assert_int_eq(read.status, STATUS_OK);
    ck_assert_uint_ge(read.bytes, 3L * RECORD);
    log_read_release(&read);
}
END_TEST

/* ---- writing ---------------------------------------------------------------------- */

START_TEST(a_held_commit_gathers_appends_into_one_write)
{
    uint64_t before;

    append_many(1, 100);
    scene_settle(s);
    ck_assert_int_eq(store_patience_us(s->store), 0); /* nothing waits */
    before = s->store->durable;
    store_hold(s->store, true);
    for (int i = 0; i < 5; i++) {
        append_many(1, 100);
        run_turns(20);
    }
    ck_assert_int_eq(log_durable(scene_log(s, 0)), 1);
    store_hold(s->store, false);
    scene_settle(s);
    ck_assert_uint_eq(s->store->durable, before + 1);
}
END_TEST

/* The last block is read to be written again. Filling it up would hide the loss. */
START_TEST(a_segment_that_lost_its_last_block_is_not_appended_to)
{
    const struct log_id id = scene_id(0);
    struct disk_op op = {.kind = DISK_OPEN};
    char path[PATH_BYTES];
    uint64_t length;

    append_many(3, RECORD);
    scene_restart(s);
    append_many(1, RECORD);
    path_segment(path, &id, 0);
    op.path = path;
    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    op = (struct disk_op){.kind = DISK_TRUNCATE, .file = op.file, .offset = 5000};
    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    op = (struct disk_op){.kind = DISK_CLOSE, .file = op.file};
    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    ck_assert_int_eq(scene_close(s), STATUS_STORAGE_FAILED);
    ck_assert_ptr_nonnull(simdisk_peek(s->sim, path, &length));
    ck_assert_uint_eq(length, 5000);
}
END_TEST

/* Bursts go straight to the segment from now on. */
static void begin_bulk(void)
{
    s->config.segment_bytes = 1024L * 1024;
    s->options.format = STORE_FORMAT_NEWEST;
    store_raise_format(s->store, STORE_FORMAT_NEWEST);
    for (int i = 0; i < 24; i++) {
        append_many(i == 0 ? 1 : i == 12 ? BURST : 0, RECORD);
        tick_seconds(1);
        run_turns(30);
    }
}

/* The simulated disk has no clock: pieces take no time, and small writes this long. */
static int64_t small_write_us;

int64_t __wrap_journal_small_us(const struct journal *j);

int64_t __wrap_journal_small_us(const struct journal *j)
{
    return small_write_us;
}

/* A piece that takes no longer than a small write gains nothing over the journal. */
START_TEST(bursts_return_to_the_journal_where_direct_writes_do_not_pay)
{
    uint64_t before;

    begin_bulk();
    small_write_us = 1000;
    for (int i = 0; i < 200 && scene_log(s, 0)->bulk_after == 0; i++) {
        append_many(BURST, RECORD);
        scene_turn(s);
    }
    ck_assert_uint_gt(scene_log(s, 0)->bulk_after, scene_log(s, 0)->bytes_appended);
    scene_settle(s);
    small_write_us = 0;
    before = stats_now().journal.bytes_payload;
    scene_append(s, 0, 1,
                 s->store->options.bulk_bytes); /* just enough for a direct write */
    scene_settle(s);
    ck_assert_uint_ge(stats_now().journal.bytes_payload - before,
                      s->store->options.bulk_bytes);
    scene_verify(s, 0);
}
END_TEST

/* A full journal makes room only for the groups that the cycle says it waits for. */
START_TEST(a_cycle_waits_for_the_note_that_a_burst_needs)
{
    begin_bulk();
    scene_append(s, 1, 1, 10);
    scene_settle(s);
    simdisk_hold(s->sim, DISK_WRITE, "journal", 100);
    scene_append(s, 0, BURST, RECORD);
    run_turns(30);
    tick_seconds(10);
    run_turns(100);
    ck_assert_int_eq(s->store->cycle.step, CYCLE_FLUSH);
    ck_assert(!flush_is_idle(s->store));
    ck_assert_uint_gt(cycle_awaits(s->store), s->store->durable);
    simdisk_release(s->sim);
    scene_flush(s);
    ck_assert(flush_is_idle(s->store));
    scene_verify(s, 0);
}
END_TEST

/* A truncation after each number of turns, amid bursts, single batches and a cycle. */
START_TEST(a_truncation_at_any_step_of_the_write_behind_survives_a_restart)
{
    int64_t offset;

    s->anonymous = true;
    begin_bulk();
    append_many(BURST, RECORD);
    scene_settle(s);
    offset = log_end(scene_log(s, 0)) - 2;
    append_many(BURST, RECORD);
    tick_seconds(_i % 2 == 0 ? 0 : 10);
    run_turns(_i / 2);
    scene_truncate(s, 0, offset);
    append_many(BURST, RECORD);
    run_turns(_i / 2);
    scene_verify(s, 0);
    scene_restart(s);
    scene_verify(s, 0);
}
END_TEST

/* ---- what is known of damage ------------------------------------------------------ */

START_TEST(the_shortest_checked_span_is_forgotten_first)
{
    const uint64_t lengths[DAMAGE_SPANS + 1] = {30, 20, 10, 40, 50};
    struct damage d = {0};

    for (uint64_t i = 0; i <= DAMAGE_SPANS; i++)
        damage_note_whole(&d, 100 * i, 100 * i + lengths[i]);
    for (uint64_t i = 0; i <= DAMAGE_SPANS; i++)
        ck_assert_int_eq(damage_is_checked(&d, 100 * i, 100 * i + lengths[i]), i != 2);
    damage_cut(&d, 110, 0);
    ck_assert_uint_eq(d.whole_count, 2);
    ck_assert_uint_eq(damage_checked_end(&d, 100), 110);
    ck_assert(!damage_is_checked(&d, 300, 301));
}
END_TEST

START_TEST(a_gap_that_is_found_to_be_longer_replaces_the_known_one)
{
    const struct gap known = {.position = 100, .end = 200, .from = 5, .next = 7};
    const struct gap longer = {.position = 100, .end = 300, .from = 5, .next = 9};
    struct damage d = {0};

    ck_assert(damage_note_gap(&d, &known));
    ck_assert(damage_note_gap(&d, &longer));
    ck_assert(!damage_note_gap(&d, &known));
    ck_assert_uint_eq(d.gap_count, 1);
    ck_assert_int_eq(damage_next(&d, 250, 8)->next, 9);
    damage_release(&d);
}
END_TEST

/* ---- the quarantine --------------------------------------------------------------- */

static char copy_path[256];
static unsigned quarantine_evicted;

static void note_deletion(void *ctx, const struct deletion_report *d)
{
    if (d->event == DELETION_QUARANTINED)
        snprintf(copy_path, sizeof copy_path, "%s/%020d.log", d->path, 0);
    quarantine_evicted += d->event == DELETION_QUARANTINE_EVICTED;
}

static void begin_quarantine(void)
{
    s->options.on_deletion = note_deletion;
    s->options.quarantine_ms = 3600L * 1000;
    quarantine_evicted = 0;
    scene_restart(s);
    tick_seconds(1);
}

static void copy_tail(unsigned n)
{
    for (int i = 0; !quarantine_tail(scene_log(s, n), 0, DELETION_DIVERGED); i++) {
        ck_assert_int_lt(i, 100000);
        scene_turn(s);
    }
}

/* Batches that alternate with another log's are separate pieces of memory. */
START_TEST(a_tail_of_more_pieces_than_one_write_takes_is_copied_whole)
{
    uint64_t bytes = 0, length;

    begin_quarantine();
    for (int i = 0; i < 2 * DISK_IOV_MAX + 1; i++) {
        scene_append(s, 0, 1, 10);
        scene_append(s, 1, 1, 10);
        bytes += s->logs[0].batches[i].size;
    }
    scene_settle(s);
    copy_tail(0);
    ck_assert_ptr_nonnull(simdisk_peek(s->sim, copy_path, &length));
    ck_assert_uint_eq(length, bytes);
}
END_TEST

START_TEST(a_disk_that_stays_full_evicts_every_folder_once)
{
    enum { FOLDERS = 4 };

    begin_quarantine();
    for (unsigned n = 0; n < FOLDERS; n++) {
        scene_append(s, n, 1, 10);
        copy_tail(n); /* all in the same millisecond */
    }
    s->options.reserve_bytes = 1024L * 1024;
    scene_restart(s);
    simdisk_set_capacity(s->sim, simdisk_used(s->sim) + s->options.reserve_bytes / 2);
    for (int i = 0; i < 200; i++) {
        tick_seconds(1);
        run_turns(3);
    }
    ck_assert_uint_eq(quarantine_evicted, FOLDERS);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(
        tc, a_truncation_at_any_step_of_the_write_behind_survives_a_restart, 0, 40);
    tcase_add_test(tc, opening_an_open_log_returns_it);
    tcase_add_test(tc, a_missing_directory_has_no_logs_but_an_unreadable_one_is_an_error);
    tcase_add_test(tc, a_checkpoint_damaged_after_recovery_costs_no_records);
    tcase_add_test(tc, only_twenty_digits_and_a_known_suffix_name_a_segment);
    tcase_add_test(tc, a_truncation_at_the_end_and_a_trim_before_the_start_write_nothing);
    tcase_add_test(tc, a_lookup_by_time_never_starts_before_the_log);
    tcase_add_test(tc, the_largest_timestamp_may_be_in_any_earlier_segment);
    tcase_add_test(tc, denying_the_only_epoch_replaces_it);
    tcase_add_test(tc, a_held_commit_gathers_appends_into_one_write);
    tcase_add_test(tc, a_segment_that_lost_its_last_block_is_not_appended_to);
    tcase_add_test(tc, bursts_return_to_the_journal_where_direct_writes_do_not_pay);
    tcase_add_test(tc, the_shortest_checked_span_is_forgotten_first);
    tcase_add_test(tc, a_gap_that_is_found_to_be_longer_replaces_the_known_one);
    tcase_add_test(tc, a_tail_of_more_pieces_than_one_write_takes_is_copied_whole);
    tcase_add_test(tc, a_disk_that_stays_full_evicts_every_folder_once);
    tcase_add_test(
        tc, closing_the_store_closes_the_file_of_a_segment_that_is_still_referenced);
    tcase_add_test(tc, a_cycle_waits_for_the_note_that_a_burst_needs);
    tcase_add_loop_test(
        tc, a_log_goes_on_after_a_truncation_into_a_segment_whose_file_is_lost, 0, 2);
}
