/* SPDX-License-Identifier: Apache-2.0
 *
 * A damaged range takes the batches that were there, and nothing else. The model plays
 * the other replica. */
#include "proto/base/crc32c.h"
#include "storage/segment/damage.h"
#include "storage/store/repair/repair.h"
#include "storage/store/log/log_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/disk/disk_trace.h"
#include "tests/unit/storage/store/store_scene.h"

#include <string.h>

/* Batches have one size; the first segment holds PER_SEGMENT of them. */
enum { BATCHES = 60, PER_SEGMENT = 40, RECORDS = 2, DATA_MAX = 128 * 1024 };

static struct scene scene;
static struct scene *const s = &scene;
static struct repair repair;
static enum status outcome;
static uint8_t data[DATA_MAX];
static size_t size; /* of each batch */

static void on_repaired(struct repair *r, enum status status)
{
    outcome = status;
}

static void begin(void)
{
    scene_begin(s, 1);
    s->anonymous = true;
    scene_append(s, 0, RECORDS, 700);
    size = s->logs[0].batches[0].size;
    s->config.segment_bytes = (int64_t)size * PER_SEGMENT;
    log_configure(s->logs[0].log, &s->config);
    for (int i = 1; i < BATCHES; i++)
        scene_append(s, 0, RECORDS, 700);
    scene_restart(s);
    repair.done = on_repaired;
}

/* Damages `count` batches from number `first` on, and lets the store find them. */
static void damage_batches(size_t first, size_t count)
{
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    int64_t from, next;

    path_segment(path, &id, (int64_t)(first / PER_SEGMENT * PER_SEGMENT * RECORDS));
    for (size_t i = first; i < first + count; i++)
        ck_assert(simdisk_flip(s->sim, path, i % PER_SEGMENT * size + 100, 1));
    log_suspect(s->logs[0].log, (int64_t)first * RECORDS);
    scene_flush(s);
    ck_assert(log_first_gap(s->logs[0].log, &from, &next));
}

static struct bytes replica_batches(size_t first, size_t count)
{
    for (size_t i = 0; i < count; i++)
        memcpy(data + i * size, s->logs[0].batches[first + i].bytes, size);
    return (struct bytes){data, count * size};
}

static void start_repair(struct bytes batches)
{
    outcome = STATUS_UNKNOWN;
    ck_assert_int_eq(repair_start(&repair, s->logs[0].log, 0, batches), STATUS_OK);
    memset(data, 0, sizeof data);
}

static enum status await_repair(void)
{
    while (outcome == STATUS_UNKNOWN)
        scene_turn(s);
    return outcome;
}

static void expect_range(size_t first, size_t count)
{
    struct repair_range range;

    ck_assert_int_eq(repair_prepare(s->logs[0].log, 0, &range), STATUS_OK);
    ck_assert_int_eq(range.from, (int64_t)first * RECORDS);
    ck_assert_int_eq(range.next, (int64_t)(first + count) * RECORDS);
    ck_assert(range.bytes == count * size || range.next % (PER_SEGMENT * RECORDS) == 0 ||
              first + count == BATCHES);
}

static void expect_no_range(enum status why)
{
    struct repair_range range;

    ck_assert_int_eq(repair_prepare(s->logs[0].log, 0, &range), why);
    ck_assert_int_eq(repair_start(&repair, s->logs[0].log, 0, replica_batches(0, 1)),
                     why);
}

static void expect_refusal(struct bytes batches)
{
    ck_assert_int_eq(repair_start(&repair, s->logs[0].log, 0, batches), STATUS_CORRUPT);
}

static void expect_whole_after_a_power_cut(void)
{
    scene_crash(s, SIMDISK_POWER);
    ck_assert_int_eq(scene_open(s), STATUS_OK);
    scene_verify(s, 0);
    scene_end(s);
}

START_TEST(ranges_are_repaired_one_after_the_other_and_in_parts)
{
    begin();
    expect_no_range(STATUS_NOT_FOUND);
    damage_batches(30, 1);
    damage_batches(5, 3);
    expect_range(5, 3);
    start_repair(replica_batches(5, 1));
    expect_no_range(STATUS_AGAIN);
    ck_assert_int_eq(await_repair(), STATUS_OK);
    expect_range(6, 2);
    start_repair(replica_batches(6, 10));
    ck_assert_int_eq(await_repair(), STATUS_OK);
    ck_assert_int_eq(repair.from, 6 * RECORDS);
    ck_assert_int_eq(repair.next, 8 * RECORDS);
    expect_range(30, 1);
    start_repair(replica_batches(30, 1));
    ck_assert_int_eq(await_repair(), STATUS_OK);
    expect_no_range(STATUS_NOT_FOUND);
    scene_verify(s, 0);
    expect_whole_after_a_power_cut();
}
END_TEST

START_TEST(the_active_segment_is_closed_first)
{
    begin();
    damage_batches(BATCHES - 1, 1);
    expect_no_range(STATUS_AGAIN);
    for (int i = 0; i < 200; i++)
        scene_turn(s);
    expect_range(BATCHES - 1, 1);
    start_repair(replica_batches(BATCHES - 1, 1));
    scene_append(s, 0, RECORDS, 700);
    ck_assert_int_eq(await_repair(), STATUS_OK);
    scene_settle(s);
    expect_whole_after_a_power_cut();
}
END_TEST

static void reseal_batch(uint8_t *batch, size_t len)
{
    store_u32(batch + BATCH_AT_LENGTH, (uint32_t)(len - BATCH_LENGTH_OVERHEAD));
    store_u32(batch + BATCH_AT_CRC,
              crc32c(0, batch + BATCH_AT_ATTRIBUTES, len - BATCH_AT_ATTRIBUTES));
}

START_TEST(other_batches_than_were_there_are_refused)
{
    begin();
    damage_batches(5, 2);
    expect_refusal((struct bytes){0});
    expect_refusal(replica_batches(4, 3));
    expect_refusal(replica_batches(6, 1));
    expect_refusal((struct bytes){replica_batches(5, 1).data, size - 1});
    replica_batches(5, 2);
    data[size + 100] ^= 1;
    expect_refusal((struct bytes){data, 2 * size});
    replica_batches(5, 2);
    batch_stamp(data, 5 * RECORDS, 2); /* another leader's history */
    expect_refusal((struct bytes){data, 2 * size});
    replica_batches(5, 2);
    reseal_batch(data + size, size - 10); /* compacted there: it would leave a hole */
    expect_refusal((struct bytes){data, 2 * size - 10});
    replica_batches(5, 1);
    store_u32(data + BATCH_AT_COUNT, 1); /* a part, compacted there */
    reseal_batch(data, size);
    expect_refusal((struct bytes){data, size});
    replica_batches(5, 1);
    reseal_batch(data, 2 * size); /* a part that leaves no room for the rest */
    expect_refusal((struct bytes){data, 2 * size});
    replica_batches(5, 1);
    store_u32(data + BATCH_AT_LAST_OFFSET_DELTA,
              2 * RECORDS); /* it reaches beyond the range */
    reseal_batch(data, 2 * size);
    expect_refusal((struct bytes){data, 2 * size});
    log_accept_gaps(s->logs[0].log, 20, 0, 0); /* a part, compacted here */
    expect_refusal(replica_batches(5, 1));
    start_repair(replica_batches(5, 2));
    ck_assert_int_eq(await_repair(), STATUS_OK);
    expect_whole_after_a_power_cut();
}
END_TEST

/* Offsets 4 to 7 were compacted away here, and the batch before them is damaged. */
START_TEST(a_compacted_range_is_repaired_if_no_other_batch_belongs_into_it)
{
    const struct log_id id = scene_id(1);
    char path[PATH_BYTES];
    struct log *log;
    struct repair_range range;

    begin();
    log = scene_log(s, 1);
    log_accept_gaps(log, 20, 0, 0);
    for (size_t i = 0; i < BATCHES; i += i == 1 ? 3 : 1) {
        struct batch b;

        ck_assert_int_eq(batch_parse(replica_batches(i, 1), &b), STATUS_OK);
        log_append_replica(log, &b, data, s->now.wall_ms);
    }
    scene_flush(s);
    path_segment(path, &id, 0);
    ck_assert(simdisk_flip(s->sim, path, size + 100, 1));
    log_suspect(log, RECORDS);
    scene_flush(s);
    ck_assert_int_eq(repair_prepare(log, 0, &range), STATUS_OK);
    ck_assert_int_eq(range.from, RECORDS);
    ck_assert_uint_gt(range.bytes, 2 * size);
    ck_assert_int_eq(repair_start(&repair, log, 0, replica_batches(1, 1)),
                     STATUS_CORRUPT);
    ck_assert_int_eq(repair_start(&repair, log, 0, replica_batches(1, 4)),
                     STATUS_CORRUPT);
    replica_batches(1, 1);
    memcpy(data + size, s->logs[0].batches[4].bytes, size);
    outcome = STATUS_UNKNOWN;
    ck_assert_int_eq(repair_start(&repair, log, 0, (struct bytes){data, 2 * size}),
                     STATUS_OK);
    ck_assert_int_eq(await_repair(), STATUS_OK);
    scene_flush(s);
    ck_assert_int_eq(repair_prepare(log, 0, &range), STATUS_NOT_FOUND);
    scene_end(s);
}
END_TEST

START_TEST(a_later_range_is_repaired_while_an_earlier_one_stays)
{
    struct repair_range range;

    begin();
    damage_batches(5, 1);
    damage_batches(30, 1);
    ck_assert_int_eq(repair_prepare(s->logs[0].log, 6 * RECORDS, &range), STATUS_OK);
    ck_assert_int_eq(range.from, 30 * RECORDS);
    outcome = STATUS_UNKNOWN;
    ck_assert_int_eq(
        repair_start(&repair, s->logs[0].log, range.from, replica_batches(30, 1)),
        STATUS_OK);
    ck_assert_int_eq(await_repair(), STATUS_OK);
    ck_assert_int_eq(repair_prepare(s->logs[0].log, 6 * RECORDS, &range),
                     STATUS_NOT_FOUND);
    expect_range(5, 1);
    scene_trim(s, 0, 6 * RECORDS);
    expect_no_range(STATUS_NOT_FOUND);
    scene_end(s);
}
END_TEST

/* While the store is closed, one of three segment files is removed or loses its end. */
START_TEST(a_missing_or_shortened_file_is_filled_again)
{
    static const struct {
        size_t segment;
        int64_t batches_left, more_bytes; /* -1: the file is removed */
    } cases[] = {{0, -1, 0}, {1, -1, 0},  {2, -1, 0}, {0, 0, 0},
                 {1, 7, 0},  {1, 7, 100}, {2, 3, 100}};
    const size_t first = cases[_i].segment * PER_SEGMENT;
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    struct disk_op op = {.kind = DISK_OPEN, .path = path};
    struct repair_range range;
    enum status st;
    int repairs = 0;

    begin();
    for (int i = 0; i < PER_SEGMENT; i++)
        scene_append(s, 0, RECORDS, 700);
    ck_assert_int_eq(scene_close(s), STATUS_OK);
    path_segment(path, &id, (int64_t)first * RECORDS);
    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    op.kind = DISK_TRUNCATE;
    op.offset =
        cases[_i].batches_left < 0
            ? 0
            : (uint64_t)(cases[_i].batches_left * (int64_t)size + cases[_i].more_bytes);
    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    op.kind = DISK_CLOSE;
    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    if (cases[_i].batches_left < 0)
        ck_assert_int_eq(disk_remove(s->disk, path), STATUS_OK);
    ck_assert_int_eq(scene_open(s), STATUS_OK);
    scene_flush(s);
    while ((st = repair_prepare(s->logs[0].log, 0, &range)) != STATUS_NOT_FOUND) {
        const size_t at = (size_t)range.from / RECORDS, left = s->logs[0].count - at;

        ck_assert_int_eq(st, STATUS_OK);
        ck_assert_int_lt(repairs++, 10);
        replica_batches(at, 1);
        store_u32(data + BATCH_AT_COUNT, 1); /* compacted there */
        reseal_batch(data, size);
        expect_refusal((struct bytes){data, size});
        start_repair(replica_batches(at, left < 15 ? left : 15));
        ck_assert_int_eq(await_repair(), STATUS_OK);
        scene_flush(s);
    }
    ck_assert_int_ge(repairs, 2);
    scene_verify(s, 0);
    for (size_t i = 0; i < s->logs[0].count; i++) { /* the index leads to each batch */
        struct log_read r;

        scene_read(s, 0, s->logs[0].batches[i].base, INT64_MAX, 1, &r);
        ck_assert_uint_eq(r.bytes, size);
        ck_assert_mem_eq(r.slices[0].data, s->logs[0].batches[i].bytes, size);
        log_read_release(&r);
    }
    expect_whole_after_a_power_cut();
}
END_TEST

START_TEST(intact_batches_behind_a_damaged_length_are_found_again)
{
    const struct log_id id = scene_id(0);
    struct repair_range range;
    char path[PATH_BYTES];
    struct log *log;

    begin();
    log = s->logs[0].log;
    path_segment(path, &id, 0);
    ck_assert(simdisk_flip(s->sim, path, 3 * size + BATCH_AT_LENGTH, 0x40));
    log_suspect(log, 3 * RECORDS);
    scene_flush(s);
    repair_examine_again(log, 3 * RECORDS); /* nothing of it is repaired yet */
    expect_range(3, 3);
    start_repair(replica_batches(3, 1));
    ck_assert_int_eq(await_repair(), STATUS_OK);
    scene_flush(s);
    expect_range(4, 2);
    repair_examine_again(log, 4 * RECORDS);
    scene_flush(s);
    ck_assert_int_eq(repair_prepare(log, 0, &range), STATUS_NOT_FOUND);
    expect_whole_after_a_power_cut();
}
END_TEST

START_TEST(a_rest_that_is_damaged_too_is_examined_only_once)
{
    begin();
    damage_batches(5, 2);
    start_repair(replica_batches(5, 1));
    ck_assert_int_eq(await_repair(), STATUS_OK);
    scene_flush(s);
    repair_examine_again(s->logs[0].log, 6 * RECORDS);
    scene_flush(s);
    repair_examine_again(s->logs[0].log, 6 * RECORDS);
    expect_range(6, 1);
    scene_end(s);
}
END_TEST

/* The leader passed a gap while this replica copied offsets 2 to 5. */
START_TEST(a_stored_stand_in_for_lost_records_is_a_damaged_range)
{
    const bool is_compacted = _i == 1;
    struct repair_range range;
    struct log *log;
    struct batch b;

    begin();
    log = scene_log(s, 1);
    log_accept_gaps(log, is_compacted ? 6 : 0, 0, 0);
    for (size_t i = 0; i < 10; i += i == 1 ? 2 : 1) {
        const struct bytes batch = replica_batches(i, 1);

        if (i == 1)
            damage_fill(data, RECORDS, 3 * RECORDS, 1);
        ck_assert_int_eq(batch_parse(batch, &b), STATUS_OK);
        log_append_replica(log, &b, data, s->now.wall_ms);
    }
    scene_flush(s);
    log_suspect(log, RECORDS);
    scene_flush(s);
    ck_assert_int_eq(repair_prepare(log, 0, &range), STATUS_AGAIN);
    ck_assert(range.from == RECORDS && range.next == 3 * RECORDS);
    scene_end(s);
}
END_TEST

START_TEST(a_range_that_is_damaged_again_is_not_repaired_again)
{
    begin();
    damage_batches(5, 2);
    for (size_t i = 5; i < 7; i++) {
        start_repair(replica_batches(i, 1));
        ck_assert_int_eq(await_repair(), STATUS_OK);
    }
    scene_flush(s);
    damage_batches(5, 1);
    expect_no_range(STATUS_CORRUPT);
    scene_end(s);
}
END_TEST

/* The scrub began when the file was shorter, and its read ends after the repair. */
START_TEST(a_scrub_that_began_before_a_repair_does_not_report_the_range_again)
{
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    struct disk_op op = {.kind = DISK_OPEN, .path = path};

    begin();
    ck_assert_int_eq(scene_close(s), STATUS_OK);
    path_segment(path, &id, 0);
    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    op.kind = DISK_TRUNCATE;
    op.offset = size / 2;
    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    op.kind = DISK_CLOSE;
    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    ck_assert_int_eq(scene_open(s), STATUS_OK);
    scene_flush(s);
    expect_range(0, PER_SEGMENT);
    simdisk_hold(s->sim, DISK_READ, PATH_LOGS, 1);
    if (_i == 0) {
        log_suspect(s->logs[0].log, 0);
    } else { /* in the background */
        store_scrub(s->store, INT32_MAX);
        store_tick(s->store, s->now);
    }
    scene_flush(s);
    start_repair(replica_batches(0, PER_SEGMENT));
    ck_assert_int_eq(await_repair(), STATUS_OK);
    ck_assert_uint_eq(simdisk_held(s->sim), 1);
    simdisk_release(s->sim);
    scene_flush(s);
    expect_no_range(STATUS_NOT_FOUND);
    expect_whole_after_a_power_cut();
}
END_TEST

/* The second of two batches has not reached the file yet. Other damage is found once the
 * repair has ended. */
START_TEST(a_half_written_repair_is_not_taken_for_damage)
{
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];

    begin();
    damage_batches(5, 2);
    path_segment(path, &id, 0);
    simdisk_hold(s->sim, DISK_SYNC, path, 1);
    start_repair(replica_batches(5, 2));
    scene_flush(s);
    ck_assert_uint_eq(simdisk_held(s->sim), 1);
    ck_assert(simdisk_flip(s->sim, path, 6 * size + 100, 1));
    ck_assert(simdisk_flip(s->sim, path, 7 * size + 100, 1));
    log_suspect(s->logs[0].log, 7 * RECORDS);
    scene_flush(s);
    ck_assert(simdisk_flip(s->sim, path, 6 * size + 100, 1));
    simdisk_release(s->sim);
    store_await_scrub(s->store);
    ck_assert_int_eq(outcome, STATUS_OK);
    expect_range(7, 1);
    scene_end(s);
}
END_TEST

START_TEST(an_open_that_fails_during_a_repair_is_tried_again_afterwards)
{
    begin();
    damage_batches(PER_SEGMENT + 5, 2);
    expect_no_range(STATUS_AGAIN); /* its segment is sealed first */
    scene_flush(s);
    simdisk_fail(s->sim, DISK_OPEN, 1, STATUS_NOT_FOUND);
    simdisk_hold(s->sim, DISK_OPEN, PATH_LOGS, 1);
    store_scrub(s->store, INT32_MAX);
    store_tick(s->store, s->now);
    scene_flush(s);
    ck_assert_uint_eq(simdisk_held(s->sim), 1);
    start_repair(replica_batches(PER_SEGMENT + 5, 2));
    simdisk_release(s->sim);
    ck_assert_int_eq(await_repair(), STATUS_OK);
    store_await_scrub(s->store);
    expect_no_range(STATUS_NOT_FOUND);
    expect_whole_after_a_power_cut();
}
END_TEST

START_TEST(a_failed_step_leaves_the_range_damaged)
{
    static const enum disk_kind steps[] = {DISK_OPEN, DISK_WRITE, DISK_SYNC};

    begin();
    damage_batches(5, 1);
    simdisk_fail(s->sim, steps[_i], 1, STATUS_IO);
    disk_trace_begin(s->disk, NULL);
    start_repair(replica_batches(5, 1));
    ck_assert_int_eq(await_repair(), STATUS_IO);
    disk_trace_end(s->disk);
    for (int step = 0; step < 3; step++)
        ck_assert_uint_eq(disk_trace_count(steps[step], NULL), step <= _i);
    expect_range(5, 1);
    ck_assert_uint_eq(s->failures, 0);
    scene_end(s);
}
END_TEST

/* The open or the write is slow, and meanwhile other records take the range's place. */
START_TEST(a_late_repair_does_not_overwrite_newer_records)
{
    begin();
    damage_batches(5, 1);
    simdisk_hold(s->sim, _i == 0 ? DISK_OPEN : DISK_WRITE, PATH_LOGS, 1);
    start_repair(replica_batches(5, 1));
    scene_flush(s);
    scene_truncate(s, 0, 0);
    for (int i = 0; i < 20; i++)
        scene_append(s, 0, RECORDS, 600);
    scene_flush(s);
    ck_assert_uint_eq(simdisk_held(s->sim), 1);
    simdisk_release(s->sim);
    ck_assert_int_eq(await_repair(), STATUS_AGAIN);
    scene_flush(s);
    expect_whole_after_a_power_cut();
}
END_TEST

START_TEST(an_earlier_range_is_repaired_after_a_later_one)
{
    begin();
    for (size_t first = 30; first > 0; first -= 15) {
        damage_batches(first, 1);
        start_repair(replica_batches(first, 1));
        ck_assert_int_eq(await_repair(), STATUS_OK);
        scene_flush(s);
    }
    expect_whole_after_a_power_cut();
}
END_TEST

START_TEST(a_repair_that_a_truncation_crosses_is_begun_again)
{
    begin();
    damage_batches(5, 1);
    start_repair(replica_batches(5, 1));
    scene_truncate(s, 0, (BATCHES - 1) * RECORDS);
    ck_assert_int_eq(await_repair(), STATUS_AGAIN);
    scene_flush(s);
    start_repair(replica_batches(5, 1));
    ck_assert_int_eq(await_repair(), STATUS_OK);
    expect_whole_after_a_power_cut();
}
END_TEST

START_TEST(a_repair_lets_compaction_try_again_at_once)
{
    begin();
    damage_batches(5, 1);
    s->logs[0].log->compact_after_ms = INT64_MAX;
    start_repair(replica_batches(5, 1));
    ck_assert_int_eq(await_repair(), STATUS_OK);
    ck_assert_int_eq(s->logs[0].log->compact_after_ms, 0);
    scene_end(s);
}
END_TEST

/* The segment's path may name the compacted file by the time it is opened. */
START_TEST(a_repair_writes_nothing_while_compaction_replaces_a_file)
{
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    uint64_t length;

    begin();
    damage_batches(5, 1);
    start_repair(replica_batches(5, 1));
    s->logs[0].log->swapping = true;
    ck_assert_int_eq(await_repair(), STATUS_AGAIN);
    path_segment(path, &id, 0);
    ck_assert_mem_ne(simdisk_peek(s->sim, path, &length) + 5 * size,
                     s->logs[0].batches[5].bytes, size);
    s->logs[0].log->swapping = false;
    start_repair(replica_batches(5, 1));
    ck_assert_int_eq(await_repair(), STATUS_OK);
    expect_whole_after_a_power_cut();
}
END_TEST

START_TEST(a_repair_waits_for_a_truncation_but_not_for_appends)
{
    begin();
    damage_batches(5, 1);
    simdisk_hold(s->sim, _i == 0 ? DISK_WRITE : DISK_TRUNCATE, PATH_LOGS, 1);
    if (_i == 0)
        scene_append(s, 0, RECORDS, 700);
    else
        scene_truncate(s, 0, (BATCHES - 1) * RECORDS);
    scene_pass_seconds(s, 12);
    ck_assert_uint_eq(simdisk_held(s->sim), 1);
    if (_i == 0)
        expect_range(5, 1);
    else
        expect_no_range(STATUS_AGAIN);
    simdisk_release(s->sim);
    scene_drain(s);
    expect_range(5, 1);
    scene_end(s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, ranges_are_repaired_one_after_the_other_and_in_parts);
    tcase_add_test(tc, the_active_segment_is_closed_first);
    tcase_add_test(tc, other_batches_than_were_there_are_refused);
    tcase_add_test(tc, a_compacted_range_is_repaired_if_no_other_batch_belongs_into_it);
    tcase_add_test(tc, a_later_range_is_repaired_while_an_earlier_one_stays);
    tcase_add_loop_test(tc, a_missing_or_shortened_file_is_filled_again, 0, 7);
    tcase_add_test(tc, intact_batches_behind_a_damaged_length_are_found_again);
    tcase_add_test(tc, a_rest_that_is_damaged_too_is_examined_only_once);
    tcase_add_loop_test(tc, a_stored_stand_in_for_lost_records_is_a_damaged_range, 0, 2);
    tcase_add_test(tc, a_range_that_is_damaged_again_is_not_repaired_again);
    tcase_add_loop_test(
        tc, a_scrub_that_began_before_a_repair_does_not_report_the_range_again, 0, 2);
    tcase_add_test(tc, a_half_written_repair_is_not_taken_for_damage);
    tcase_add_test(tc, an_open_that_fails_during_a_repair_is_tried_again_afterwards);
    tcase_add_loop_test(tc, a_failed_step_leaves_the_range_damaged, 0, 3);
    tcase_add_loop_test(tc, a_late_repair_does_not_overwrite_newer_records, 0, 2);
    tcase_add_test(tc, an_earlier_range_is_repaired_after_a_later_one);
    tcase_add_test(tc, a_repair_that_a_truncation_crosses_is_begun_again);
    tcase_add_test(tc, a_repair_lets_compaction_try_again_at_once);
    tcase_add_test(tc, a_repair_writes_nothing_while_compaction_replaces_a_file);
    tcase_add_loop_test(tc, a_repair_waits_for_a_truncation_but_not_for_appends, 0, 2);
}
