/* SPDX-License-Identifier: Apache-2.0
 *
 * What stops a machine, and what a snapshot must prove before anything is removed. */
#include "tests/unit/storage/machine/machine_scene.h"

#include "proto/base/crc32c.h"
#include "proto/record/compress.h"
#include "storage/segment/paths.h"
#include "storage/store/deletion/quarantine.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- records that cannot be applied -------------------------------------------------
 */

/* The names in a directory, each followed by a space. */
static const char *listing(struct counter *c, const char *dir)
{
    static char text[1024];
    struct disk_op list = {.kind = DISK_LIST, .path = dir};
    size_t len = 0;

    text[0] = '\0';
    ck_assert_int_eq(disk_call(c->disk, &list), STATUS_OK);
    for (const char *at = list.names; *at != '\0'; at += strlen(at) + 1)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s ", at);
    free(list.names);
    return text;
}

static const struct {
    enum status status;
    bool skips_contradictions;
    const char *why;
} refusals[] = {
    {STATUS_UNSUPPORTED_VERSION, true,
     "offset 3 of the sum log was written by a newer release"},
    {STATUS_INVALID_RECORD, true, "offset 3 of the sum log cannot be decoded"},
    {STATUS_CORRUPT, false, "offset 3 of the sum log contradicts"},
};

/* No snapshot covers the record, so a release that knows it finds everything. */
START_TEST(a_record_that_cannot_be_applied_stops_the_machine)
{
    struct counter c;
    struct addition a, b, later;

    counter_begin(&c, 20, 1);
    counter_close(&c);
    c.skips_contradictions = refusals[_i].skips_contradictions;
    ck_assert_int_eq(counter_open(&c), STATUS_OK);
    c.refusal = refusals[_i].status;
    c.refused = 11;
    propose(&c, &a, 1, 2);
    propose(&c, &b, 10, 3);
    turns(&c, 50);
    propose(&c, &later, 20, 1);
    turns(&c, 300);
    ck_assert_int_eq(c.failure, refusals[_i].status);
    assert_contains(c.why, refusals[_i].why);
    ck_assert(a.done && a.status == STATUS_OK && !b.done && !later.done);
    ck_assert_int_eq(machine_applied(c.machine), 2);
    ck_assert_str_eq(listing(&c, SNAPSHOT_DIR), "");
    counter_close(&c);
    c.refusal = STATUS_OK;
    ck_assert_int_eq(counter_open(&c), STATUS_OK);
    ck_assert_uint_eq(c.sum, 1 + 2 + 10 + 11 + 12 + 20);
    counter_end(&c);
}
END_TEST

START_TEST(a_skipped_contradiction_is_reported)
{
    struct counter c;
    struct addition a;

    counter_begin(&c, 21, UINT64_MAX);
    counter_close(&c);
    c.skips_contradictions = true;
    ck_assert_int_eq(counter_open(&c), STATUS_OK);
    c.refusal = STATUS_CORRUPT;
    c.refused = 11;
    propose(&c, &a, 10, 3);
    add(&c, 20, 1);
    ck_assert_int_eq(a.status, STATUS_CORRUPT);
    ck_assert_int_eq(c.failure, STATUS_OK);
    ck_assert_uint_eq(c.sum, 10 + 20);
    assert_contains(c.reports,
                    "3 records_skipped: the record at offset 1 of the sum log");
    assert_contains(c.reports, "up to offset 2\n");
    counter_end(&c);
}
END_TEST

/* Adds a number, and waits for one attempt to write a snapshot of it. */
static void add_and_snapshot(struct counter *c, uint64_t number)
{
    c->ticks_by_hand = true;
    add(c, number, 1);
    c->now.mono_ms += 10 * 1000;
    machine_tick(c->machine, c->now);
    turns(c, 100);
}

START_TEST(a_snapshot_of_a_newer_release_is_named_at_the_start)
{
    struct counter c;

    counter_begin(&c, 22, 1);
    add_and_snapshot(&c, 5);
    counter_close(&c);
    c.refusal = STATUS_UNSUPPORTED_VERSION;
    c.refused = 5;
    ck_assert_int_eq(counter_open(&c), STATUS_UNSUPPORTED_VERSION);
    assert_contains(c.why, "sum snapshot at offset 1 was written by a newer release");
    ck_assert_int_eq(store_close(c.store), STATUS_OK);
    simdisk_free(c.sim);
}
END_TEST

static struct writer snapshot_of(int64_t offset, uint64_t sum)
{
    struct writer w = writer_growing();
    uint8_t record[8];

    store_u64(record, sum);
    snapshot_begin(&w, offset, 1);
    snapshot_add(&w, (struct bytes){record, sizeof record});
    snapshot_finish(&w);
    return w;
}

/* Its checksum is right, so only applying it tells. */
START_TEST(a_snapshot_that_cannot_be_applied_is_not_installed)
{
    const enum status expected[] = {STATUS_CORRUPT, STATUS_UNSUPPORTED_VERSION,
                                    STATUS_CORRUPT};
    struct writer data = snapshot_of(50, 11);
    struct counter c;

    counter_begin(&c, 23, UINT64_MAX);
    add(&c, 7, 1);
    if (_i < 2) {
        c.refusal = expected[_i];
        c.refused = 11;
    } else { /* the last record is cut short */
        data.len--;
        snapshot_finish(&data);
    }
    ck_assert_int_eq(install(&c, (struct bytes){data.data, data.len}), expected[_i]);
    ck_assert_int_eq(c.failure, _i == 1 ? STATUS_UNSUPPORTED_VERSION : STATUS_OK);
    ck_assert_uint_eq(c.sum, 7);
    counter_close(&c);
    ck_assert_str_eq(listing(&c, SNAPSHOT_DIR), "");
    ck_assert_int_eq(counter_open(&c), STATUS_OK);
    ck_assert_uint_eq(c.sum, 7);
    writer_release(&data);
    counter_end(&c);
}
END_TEST

/* ---- what a snapshot replaces --------------------------------------------------------
 */

#define SNAPSHOT_AT(digit) "sum-0000000000000000000" #digit ".snapshot"

/* Snapshots of 12 KB, read back in three pieces; the newest is at offset 2. */
static void begin_with_two_snapshots(struct counter *c, uint64_t seed)
{
    thresholds_set("storage/machine/snapshot.c", "READ_BACK_BYTES", 4096);
    counter_begin(c, seed, 1);
    c->padding = 1000;
    add_and_snapshot(c, 1);
    add_and_snapshot(c, 2);
    ck_assert_str_eq(listing(c, SNAPSHOT_DIR), SNAPSHOT_AT(2) " ");
    ck_assert_int_eq(log_start(machine_log(c->machine)), 1);
    assert_contains(c->reports, "1 snapshot: 0 to 1\n");
    assert_contains(c->reports, "1 snapshot_removed: removed machines/" SNAPSHOT_AT(
                                    1) ": the snapshot at offset 2");
    c->reports[0] = '\0';
}

static void assert_nothing_was_replaced(struct counter *c)
{
    ck_assert_int_eq(machine_snapshot_offset(c->machine), 2);
    ck_assert_int_eq(log_start(machine_log(c->machine)), 1);
    ck_assert_str_eq(listing(c, SNAPSHOT_DIR), SNAPSHOT_AT(2) " ");
}

static void assert_restart_and_end(struct counter *c, uint64_t sum)
{
    counter_close(c);
    ck_assert_int_eq(counter_open(c), STATUS_OK);
    ck_assert_uint_eq(c->sum, sum);
    counter_end(c);
    thresholds_draw(0);
}

START_TEST(a_snapshot_that_misses_state_replaces_nothing)
{
    struct counter c;

    begin_with_two_snapshots(&c, 24);
    c.slip = 1;
    add_and_snapshot(&c, 3);
    assert_contains(c.reports, "3 snapshot_not_written: the sum snapshot at offset 3 was "
                               "not written (the records do not rebuild");
    assert_nothing_was_replaced(&c);
    assert_restart_and_end(&c, 6);
}
END_TEST

START_TEST(a_snapshot_that_reads_back_wrong_replaces_nothing)
{
    const char *tmp = SNAPSHOT_DIR "/" SNAPSHOT_AT(3) ".tmp";
    const uint64_t positions[] = {0, 4095, 4096, 20 + 12 * 1001 - 1};
    struct counter c;

    begin_with_two_snapshots(&c, 25);
    simdisk_hold(c.sim, DISK_SYNC, tmp, 1);
    add_and_snapshot(&c, 3);
    ck_assert(simdisk_flip(c.sim, tmp, positions[_i], 1));
    simdisk_release(c.sim);
    turns(&c, 90);
    assert_contains(c.reports, "(the file does not read back as it was written)");
    assert_contains(c.reports, ".tmp: it was never completed");
    assert_nothing_was_replaced(&c);
    add_and_snapshot(&c, 4);
    turns(&c, 200);
    ck_assert_int_eq(machine_snapshot_offset(c.machine), 4);
    assert_restart_and_end(&c, 10);
}
END_TEST

/* Whichever operation of a snapshot or of its sweep fails, the failure is reported, and
 * the next attempt leaves one file. */
START_TEST(a_failed_snapshot_is_reported_and_repeated)
{
    unsigned unwritten = 0, unremoved = 0;

    for (uint64_t at = 0; at < 20; at++) {
        struct counter c;

        begin_with_two_snapshots(&c, 26);
        add(&c, 3, 1);
        turns(&c, 50);
        simdisk_fail_at(c.sim, simdisk_ops(c.sim) + at, STATUS_IO);
        c.now.mono_ms += 20 * 1000;
        machine_tick(c.machine, c.now);
        while (simdisk_pending(c.sim) > 0) /* the store gets no turn */
            disk_poll(c.disk, true);
        simdisk_fail_at(c.sim, UINT64_MAX, STATUS_IO);
        unwritten += strstr(c.reports, "2 snapshot_not_written") != NULL;
        unremoved += strstr(c.reports, "2 snapshot_not_removed") != NULL;
        ck_assert_int_eq(machine_snapshot_offset(c.machine),
                         strstr(c.reports, "not_written") ? 2 : 3);
        add_and_snapshot(&c, 4);
        ck_assert_str_eq(listing(&c, SNAPSHOT_DIR), SNAPSHOT_AT(4) " ");
        assert_restart_and_end(&c, 10);
    }
    ck_assert_uint_ge(unwritten, 12);
    ck_assert_uint_ge(unremoved, 3);
}
END_TEST

static void put_file(struct counter *c, const char *name, struct writer content)
{
    char path[SNAPSHOT_PATH];

    snprintf(path, sizeof path, SNAPSHOT_DIR "/%s", name);
    ck_assert_int_eq(disk_replace(c->disk, SNAPSHOT_DIR, path, content.data, content.len),
                     STATUS_OK);
    writer_release(&content);
}

START_TEST(a_start_removes_what_a_crash_left)
{
    const char *others[] = {"sumo-00000000000000000001.snapshot.tmp", "sum-1.snapshot",
                            "sum-99999999999999999999.snapshot", SNAPSHOT_AT(1) ".old"};
    struct counter c;

    begin_with_two_snapshots(&c, 27);
    counter_close(&c);
    put_file(&c, SNAPSHOT_AT(1), snapshot_of(1, 1));
    put_file(&c, SNAPSHOT_AT(2) ".tmp", snapshot_of(2, 99));
    put_file(&c, SNAPSHOT_AT(7) ".tmp", snapshot_of(7, 99));
    ck_assert_int_eq(counter_open(&c), STATUS_OK);
    ck_assert_uint_eq(c.sum, 3);
    assert_nothing_was_replaced(&c);
    ck_assert_ptr_null(strstr(c.reports, "snapshot_damaged"));
    for (size_t i = 0; i < 4; i++)
        put_file(&c, others[i], snapshot_of(1, 99));
    add_and_snapshot(&c, 3);
    for (size_t i = 0; i < 4; i++)
        assert_contains(listing(&c, SNAPSHOT_DIR), others[i]);
    assert_restart_and_end(&c, 6);
}
END_TEST

/* An older snapshot serves as long as the log reaches back to it. */
START_TEST(a_damaged_snapshot_is_reported_at_the_start)
{
    struct counter c;

    begin_with_two_snapshots(&c, 28);
    counter_close(&c);
    put_file(&c, SNAPSHOT_AT(1), snapshot_of(1, 1));
    ck_assert(simdisk_flip(c.sim, SNAPSHOT_DIR "/" SNAPSHOT_AT(2), 5000, 1));
    ck_assert_int_eq(counter_open(&c), STATUS_OK);
    ck_assert_uint_eq(c.sum, 3);
    assert_contains(c.reports, "2 snapshot_damaged: the newest sum snapshot is damaged; "
                               "using the one at offset 1");
    counter_close(&c);
    ck_assert_int_eq(disk_remove(c.disk, SNAPSHOT_DIR "/" SNAPSHOT_AT(1)), STATUS_OK);
    ck_assert_int_eq(counter_open(&c), STATUS_CORRUPT);
    assert_contains(c.why, "the sum snapshot in machines/ cannot be read");
    ck_assert_int_eq(store_close(c.store), STATUS_OK);
    ck_assert_int_eq(disk_remove(c.disk, SNAPSHOT_DIR "/" SNAPSHOT_AT(2)), STATUS_OK);
    ck_assert_int_eq(counter_open(&c), STATUS_CORRUPT);
    assert_contains(c.why, "the sum log begins at offset 1, and no complete snapshot");
    ck_assert_int_eq(store_close(c.store), STATUS_OK);
    simdisk_free(c.sim);
    thresholds_draw(0);
}
END_TEST

/* One that could not be removed earlier would bring the old state back at the start. */
START_TEST(older_snapshots_are_forgotten_too)
{
    struct counter c;

    begin_with_two_snapshots(&c, 29);
    put_file(&c, SNAPSHOT_AT(1), snapshot_of(1, 1));
    machine_renew_log(c.machine, 9); /* says nothing about the log that comes */
    forget(&c);
    ck_assert_str_eq(listing(&c, SNAPSHOT_DIR), "");
    assert_contains(c.reports, "1 election: 1 to 2\n");
    add(&c, 1, 8);
    add_and_snapshot(&c, 9);
    ck_assert_int_eq(machine_snapshot_offset(c.machine), 9);
    ck_assert_int_eq(log_start(machine_log(c.machine)), 0);
    assert_restart_and_end(&c, 45);
}
END_TEST

/* The names of all files in the quarantine. */
static const char *quarantined(struct counter *c)
{
    static char text[1024];
    char folders[1024], path[1100];
    size_t len = 0;

    snprintf(folders, sizeof folders, "%s", listing(c, QUARANTINE_DIR));
    for (char *at = folders, *end; (end = strchr(at, ' ')) != NULL; at = end + 1) {
        *end = '\0';
        snprintf(path, sizeof path, QUARANTINE_DIR "/%s", at);
        len += (size_t)snprintf(text + len, sizeof text - len, "%s", listing(c, path));
    }
    return text;
}

START_TEST(what_is_forgotten_goes_to_the_quarantine)
{
    struct counter c;

    begin_with_two_snapshots(&c, 34);
    store_tick(c.store, c.now);
    forget(&c);
    turns(&c, 300);
    assert_contains(quarantined(&c), SNAPSHOT_AT(2));
    assert_contains(quarantined(&c), "00000000000000000000.log");
    ck_assert_ptr_null(strstr(c.reports, "snapshot_removed"));
    assert_restart_and_end(&c, 0);
}
END_TEST

START_TEST(what_a_diverging_snapshot_replaces_goes_to_the_quarantine)
{
    struct writer data = snapshot_of(9, 50);
    struct counter c;

    begin_with_two_snapshots(&c, 36);
    counter_close(&c);
    c.may_diverge = true;
    ck_assert_int_eq(counter_open(&c), STATUS_OK);
    store_tick(c.store, c.now);
    ck_assert_int_eq(install(&c, (struct bytes){data.data, data.len}), STATUS_OK);
    turns(&c, 300);
    assert_contains(quarantined(&c), SNAPSHOT_AT(2));
    assert_contains(quarantined(&c), "00000000000000000000.log");
    writer_release(&data);
    assert_restart_and_end(&c, 50);
}
END_TEST

/* Batches with a right checksum, as only a faulty writer makes them. */
START_TEST(a_malformed_batch_stops_the_machine)
{
    uint8_t data[BATCH_HEADER] = {[BATCH_AT_MAGIC] = BATCH_MAGIC};
    struct counter c;
    struct batch b;

    store_u32(data + 8, BATCH_HEADER - 12);
    store_u16(data + BATCH_AT_ATTRIBUTES, CODEC_GZIP);
    store_u32(data + BATCH_HEADER - 4, 1); /* a record, but no bytes */
    store_u32(data + BATCH_AT_CRC,
              crc32c(0, data + BATCH_AT_ATTRIBUTES, BATCH_HEADER - BATCH_AT_ATTRIBUTES));
    ck_assert_int_eq(batch_parse((struct bytes){data, sizeof data}, &b), STATUS_OK);
    counter_begin(&c, 37, UINT64_MAX);
    machine_append_replica(c.machine, &b, data, c.now);
    machine_each_pending(c.machine, NULL, NULL);
    turns(&c, 50);
    assert_contains(c.why, "offset 0 of the sum log cannot be decoded");
    counter_end(&c);
}
END_TEST

/* The state cannot be rebuilt without the batch. */
START_TEST(a_damaged_log_behind_the_snapshot_is_named_at_the_start)
{
    char path[PATH_BYTES];
    struct counter c;

    counter_begin(&c, 38, UINT64_MAX);
    for (uint64_t n = 0; n < 3; n++)
        add(&c, n, 1);
    counter_close(&c);
    path_segment(path, &(struct log_id){0}, 0);
    ck_assert(simdisk_flip(c.sim, path, 76 + 70, 1));
    ck_assert_int_eq(counter_open(&c), STATUS_CORRUPT);
    assert_contains(c.why,
                    "the sum log cannot be opened: "
                    "logs/00000000000000000000000000000000-0: stored data is damaged");
    assert_contains(c.why,
                    "or restore a copy of the files"); /* the end of the advice fits */
    ck_assert_int_eq(store_close(c.store), STATUS_OK);
    simdisk_free(c.sim);
}
END_TEST

START_TEST(a_disk_error_at_the_start_is_not_taken_for_damage)
{
    const enum disk_kind kinds[] = {DISK_MAKE_DIR, DISK_LIST, DISK_READ};
    struct snapshot_found found;
    struct counter c;

    begin_with_two_snapshots(&c, 39);
    counter_close(&c);
    simdisk_fail(c.sim, kinds[_i], 1, STATUS_IO);
    ck_assert_int_eq(snapshot_load(c.disk, "sum", NULL, NULL, &found), STATUS_IO);
    ck_assert_uint_eq(found.damaged, 0);
    ck_assert_int_eq(counter_open(&c), STATUS_OK);
    assert_restart_and_end(&c, 3);
}
END_TEST

START_TEST(a_snapshot_without_memory_replaces_nothing)
{
    struct counter c;

    begin_with_two_snapshots(&c, 40);
    c.is_huge = true;
    add_and_snapshot(&c, 3);
    assert_contains(c.reports, "2 snapshot_not_written: the sum snapshot at offset 3 was "
                               "not written (there is no memory");
    assert_nothing_was_replaced(&c);
    assert_restart_and_end(&c, 6);
}
END_TEST

/* Its checksum is right, but it ends within a batch of the log, or within a record. */
START_TEST(a_snapshot_that_does_not_fit_is_refused_at_the_start)
{
    struct writer data = snapshot_of(1, 1);
    struct counter c;

    counter_begin(&c, 41, UINT64_MAX);
    add(&c, 1, 2);
    counter_close(&c);
    data.len -= (size_t)_i;
    snapshot_finish(&data);
    put_file(&c, SNAPSHOT_AT(1), data);
    ck_assert_int_eq(counter_open(&c), STATUS_CORRUPT);
    assert_contains(c.why, _i == 0 ? "log cannot be opened" : "cannot be read");
    ck_assert_int_eq(store_close(c.store), STATUS_OK);
    simdisk_free(c.sim);
}
END_TEST

/* Without an index the start reads the whole log. */
START_TEST(damage_before_the_snapshot_is_trimmed_at_the_start)
{
    char path[PATH_BYTES];
    struct counter c;

    counter_begin(&c, 42, UINT64_MAX);
    for (uint64_t n = 1; n <= 4; n++)
        add(&c, n, 1);
    counter_close(&c);
    put_file(&c, SNAPSHOT_AT(3), snapshot_of(3, 6));
    path_segment(path, &(struct log_id){0}, 0);
    ck_assert(simdisk_flip(c.sim, path, 76 + BATCH_AT_MAGIC, 1));
    path_index(path, &(struct log_id){0}, 0);
    ck_assert_int_eq(disk_remove(c.disk, path), STATUS_OK);
    ck_assert_int_eq(counter_open(&c), STATUS_OK);
    ck_assert_int_eq(log_start(machine_log(c.machine)), 2);
    assert_restart_and_end(&c, 10);
}
END_TEST

START_TEST(a_failing_quarantine_does_not_keep_a_snapshot)
{
    struct counter c;
    bool begun = false;

    begin_with_two_snapshots(&c, 35);
    while (!machine_forget(c.machine, &begun) && !begun)
        turn(&c);
    machine_renew_log(c.machine, 1); /* late news of the log that is gone */
    turns(&c, 300);
    simdisk_fail(c.sim, DISK_MAKE_DIR, 1, STATUS_NO_SPACE);
    forget(&c);
    assert_contains(c.reports, "the quarantine could not take the file");
    assert_restart_and_end(&c, 0);
}
END_TEST

START_TEST(a_snapshot_replaces_the_damaged_part_of_the_log)
{
    struct counter c;

    counter_begin(&c, 30, UINT64_MAX);
    add(&c, 1, 2);
    add(&c, 3, 2);
    machine_renew_log(c.machine, 2);
    ck_assert_int_eq(log_start(machine_log(c.machine)), 0);
    turns(&c, 98);
    ck_assert_int_eq(machine_snapshot_offset(c.machine), 4);
    ck_assert_int_eq(log_start(machine_log(c.machine)), 2);
    assert_contains(c.reports, "1 snapshot: 0 to 2\n");
    machine_renew_log(c.machine, 4);
    ck_assert_int_eq(log_start(machine_log(c.machine)), 4);
    assert_restart_and_end(&c, 10);
}
END_TEST

/* A snapshot of this state has 32 bytes, a batch of one number 76. */
START_TEST(growth_is_admitted_by_snapshot_and_log)
{
    struct counter c;
    struct addition a;

    counter_begin(&c, 31, UINT64_MAX);
    add(&c, 1, 1);
    propose(&c, &a, 2, 1);
    ck_assert_int_eq(machine_admit_growth(c.machine, 10, 2 * 76 + 15, 5), STATUS_OK);
    ck_assert(!machine_is_large(c.machine));
    ck_assert_int_eq(machine_admit_growth(c.machine, 10, 2 * 76 + 14, 5), STATUS_AGAIN);
    machine_truncate(c.machine, 1);
    turns(&c, 98);
    ck_assert_int_eq(machine_snapshot_offset(c.machine), 1);
    ck_assert_int_eq(machine_admit_growth(c.machine, 10, 32 + 15, 5), STATUS_OK);
    ck_assert_int_eq(machine_admit_growth(c.machine, 10, 32 + 14, 5), STATUS_TOO_MANY);
    ck_assert(!machine_is_large(c.machine));
    ck_assert_int_eq(machine_admit_growth(c.machine, 10, 32, 5), STATUS_TOO_MANY);
    ck_assert_int_eq(machine_admit_growth(c.machine, 10, 31, 5), STATUS_OK);
    counter_end(&c);
}
END_TEST

/* It waits for the machine's own snapshot, which may overtake it. */
START_TEST(an_installation_waits_for_the_snapshot_being_written)
{
    struct writer data = snapshot_of(_i == 0 ? 9 : 1, 50);
    struct counter c;

    counter_begin(&c, 32, 1);
    add(&c, 1, 2);
    machine_tick(c.machine, c.now);
    ck_assert_int_eq(machine_snapshot_offset(c.machine), 0);
    ck_assert_int_eq(install(&c, (struct bytes){data.data, data.len}),
                     _i == 0 ? STATUS_OK : STATUS_CORRUPT);
    turns(&c, 50);
    ck_assert_str_eq(listing(&c, SNAPSHOT_DIR),
                     _i == 0 ? SNAPSHOT_AT(9) " " : SNAPSHOT_AT(2) " ");
    ck_assert_int_eq(strstr(c.reports, "1 snapshot: 0 to 2\n") != NULL, _i == 0);
    writer_release(&data);
    assert_restart_and_end(&c, _i == 0 ? 50 : 3);
}
END_TEST

static enum status read_piece(struct counter *c, int64_t offset, uint64_t position)
{
    struct machine_read r = {
        .offset = offset, .position = position, .max_bytes = 100, .done = on_piece};

    machine_read_snapshot(c->machine, &r);
    while (r.max_bytes != 0)
        disk_poll(c->disk, true);
    slice_release(&r.data);
    return r.status;
}

START_TEST(only_the_newest_snapshot_is_served_and_only_whole)
{
    struct counter c;

    counter_begin(&c, 33, 1);
    ck_assert_int_eq(read_piece(&c, 0, 0), STATUS_NOT_FOUND);
    add_and_snapshot(&c, 1);
    ck_assert_int_eq(read_piece(&c, 1, 32), STATUS_OK);
    ck_assert_int_eq(read_piece(&c, 1, 33), STATUS_NOT_FOUND);
    ck_assert_int_eq(read_piece(&c, 2, 0), STATUS_NOT_FOUND);
    put_file(&c, SNAPSHOT_AT(1), writer_growing());
    ck_assert_int_eq(read_piece(&c, 1, 0), STATUS_CORRUPT);
    ck_assert_int_eq(disk_remove(c.disk, SNAPSHOT_DIR "/" SNAPSHOT_AT(1)), STATUS_OK);
    ck_assert_int_eq(read_piece(&c, 1, 0), STATUS_NOT_FOUND);
    counter_end(&c);
}
END_TEST

/* Opening the log reads only behind the last index entry. The read for the snapshot's
 * offset begins at the first entry, before the damaged batch. */
START_TEST(a_read_that_meets_damage_before_the_snapshot_is_repeated_at_the_start)
{
    enum { NUMBERS = 200, SUM = NUMBERS * (NUMBERS + 1) / 2 };
    char path[PATH_BYTES];
    struct counter c;

    counter_begin(&c, 43, UINT64_MAX);
    for (uint64_t n = 1; n <= NUMBERS; n++)
        add(&c, n, 1);
    counter_close(&c);
    put_file(&c, SNAPSHOT_AT(3), snapshot_of(3, 6));
    path_segment(path, &(struct log_id){0}, 0);
    ck_assert(simdisk_flip(c.sim, path, 76 + BATCH_AT_MAGIC, 1));
    ck_assert_int_eq(counter_open(&c), STATUS_OK);
    ck_assert_uint_eq(c.sum, SUM);
    ck_assert_int_eq(log_start(machine_log(c.machine)), 2);
    assert_restart_and_end(&c, SUM);
}
END_TEST

/* A flipped bit in the header or in a later piece, a read error, a missing file. */
START_TEST(a_damaged_snapshot_is_written_again_from_memory)
{
    char path[SNAPSHOT_PATH];
    struct counter c;
    uint64_t len;

    counter_begin(&c, 1, 1);
    c.padding = 40000;
    store_scrub(c.store, INT32_MAX);
    add(&c, 7, 1);
    for (int i = 0; i < 30; i++) {
        simdisk_fail(c.sim, DISK_OPEN, i >= 5 && i < 25 ? 1000 : 0,
                     STATUS_NO_FILES); /* that is no damage */
        c.now.mono_ms += 1000;
        c.disk->tries = INT16_MAX; /* as when the disk has stopped retrying */
        turns(&c, 20);
    }
    snapshot_path(path, "sum", machine_snapshot_offset(c.machine));
    ck_assert(simdisk_peek(c.sim, path, &len) != NULL && len > 256 * 1024);
    ck_assert_ptr_null(strstr(c.reports, "snapshot_damaged"));
    if (_i < 2)
        ck_assert(simdisk_flip(c.sim, path, _i == 0 ? 0 : len - 1, 1));
    else if (_i == 2)
        simdisk_fail(c.sim, DISK_READ, 1, STATUS_IO);
    else
        ck_assert(!disk_remove(c.disk, path));
    for (int i = 0; i < 30; i++) {
        c.now.mono_ms += 1000;
        turns(&c, 20);
    }
    assert_contains(c.reports, "snapshot_damaged");
    counter_close(&c);
    ck_assert_int_eq(counter_open(&c), STATUS_OK);
    ck_assert_uint_eq(c.sum, 7);
    counter_end(&c);
}
END_TEST

START_TEST(an_installation_waits_for_the_scrub)
{
    struct writer data = snapshot_of(9, 50);
    struct counter c;

    counter_begin(&c, 32, 1);
    add(&c, 1, 2);
    turns(&c, 50);
    ck_assert_int_gt(machine_snapshot_offset(c.machine), 0);
    store_scrub(c.store, INT32_MAX);
    c.now.mono_ms += 60000;
    machine_tick(c.machine, c.now);
    ck_assert_int_eq(install(&c, (struct bytes){data.data, data.len}), STATUS_OK);
    ck_assert_uint_eq(c.sum, 50);
    writer_release(&data);
    counter_end(&c);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_damaged_snapshot_is_written_again_from_memory, 0, 4);
    tcase_add_loop_test(tc, a_record_that_cannot_be_applied_stops_the_machine, 0, 3);
    tcase_add_test(tc, a_skipped_contradiction_is_reported);
    tcase_add_test(tc, a_snapshot_of_a_newer_release_is_named_at_the_start);
    tcase_add_loop_test(tc, a_snapshot_that_cannot_be_applied_is_not_installed, 0, 3);
    tcase_add_test(tc, a_snapshot_that_misses_state_replaces_nothing);
    tcase_add_loop_test(tc, a_snapshot_that_reads_back_wrong_replaces_nothing, 0, 4);
    tcase_add_test(tc, a_failed_snapshot_is_reported_and_repeated);
    tcase_add_test(tc, a_start_removes_what_a_crash_left);
    tcase_add_test(tc, a_damaged_snapshot_is_reported_at_the_start);
    tcase_add_test(tc, what_is_forgotten_goes_to_the_quarantine);
    tcase_add_test(tc, a_failing_quarantine_does_not_keep_a_snapshot);
    tcase_add_test(tc, what_a_diverging_snapshot_replaces_goes_to_the_quarantine);
    tcase_add_test(tc, a_malformed_batch_stops_the_machine);
    tcase_add_test(tc, a_damaged_log_behind_the_snapshot_is_named_at_the_start);
    tcase_add_loop_test(tc, a_disk_error_at_the_start_is_not_taken_for_damage, 0, 3);
    tcase_add_test(tc, a_snapshot_without_memory_replaces_nothing);
    tcase_add_loop_test(tc, a_snapshot_that_does_not_fit_is_refused_at_the_start, 0, 2);
    tcase_add_test(tc, damage_before_the_snapshot_is_trimmed_at_the_start);
    tcase_add_test(tc, older_snapshots_are_forgotten_too);
    tcase_add_test(tc, a_snapshot_replaces_the_damaged_part_of_the_log);
    tcase_add_test(tc, growth_is_admitted_by_snapshot_and_log);
    tcase_add_loop_test(tc, an_installation_waits_for_the_snapshot_being_written, 0, 2);
    tcase_add_test(tc, only_the_newest_snapshot_is_served_and_only_whole);
    tcase_add_test(tc,
                   a_read_that_meets_damage_before_the_snapshot_is_repeated_at_the_start);
    tcase_add_test(tc, an_installation_waits_for_the_scrub);
}
