/* SPDX-License-Identifier: Apache-2.0
 *
 * What goes to the quarantine is there, byte for byte, before the log loses it, and stays
 * for its time. */
#include "storage/segment/paths.h"
#include "storage/store/log/log_inner.h"
#include "storage/store/deletion/quarantine.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/store_scene.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { BATCHES = 150, DAY_S = 24 * 3600, NAME = 256, EVENTS = 4 };

static struct scene scene;
static struct scene *const s = &scene;
static unsigned events[EVENTS];
static struct deletion_report last;
static char last_path[NAME];

static void on_deletion(void *ctx, const struct deletion_report *d)
{
    events[d->event]++;
    last = *d;
    snprintf(last_path, sizeof last_path, "%s", d->path != NULL ? d->path : "");
}

static void run_turns(int count)
{
    while (count-- > 0)
        scene_turn(s);
}

static void pass_seconds(int64_t seconds)
{
    s->now.mono_ms += seconds * 1000;
    s->now.wall_ms += seconds * 1000;
    store_tick(s->store, s->now);
    run_turns(300);
}

/* Two thirds of the log are in segment files only, the rest in memory and the journal. */
static struct log *begin(uint64_t seed)
{
    thresholds_draw(seed - 1);
    scene_begin(s, seed);
    s->options.on_deletion = on_deletion;
    s->options.quarantine_ms = (int64_t)DAY_S * 1000;
    s->config.retention_ms = -1;
    for (int i = 0; i < BATCHES; i++) {
        if (i == BATCHES * 2 / 3) {
            scene_restart(s);
            pass_seconds(1);
        }
        scene_append(s, 0, 2, 700);
    }
    scene_settle(s);
    memset(events, 0, sizeof events);
    return s->logs[0].log;
}

/* The number of names in a directory, and the path of one of them. */
static unsigned list_names(const char *dir, char path[static NAME])
{
    struct disk_op op = {.kind = DISK_LIST, .path = dir};
    unsigned count = 0;

    if (disk_call(s->disk, &op) != STATUS_OK)
        return 0;
    for (const char *name = op.names; *name != '\0'; name += strlen(name) + 1, count++)
        ck_assert_int_lt(snprintf(path, NAME, "%s/%s", dir, name), NAME);
    free(op.names);
    return count;
}

static unsigned count_folders(void)
{
    char path[NAME];

    return list_names(QUARANTINE_DIR, path);
}

static bool directory_has(const char *dir, const struct model_batch *b)
{
    struct disk_op op = {.kind = DISK_LIST, .path = dir};
    bool found = false;

    if (disk_call(s->disk, &op) != STATUS_OK)
        return false;
    for (const char *name = op.names; *name != '\0' && !found; name += strlen(name) + 1) {
        char path[2 * NAME];
        const uint8_t *data;
        uint64_t length;

        snprintf(path, sizeof path, "%s/%s", dir, name);
        data = simdisk_peek(s->sim, path, &length);
        found = data != NULL && memmem(data, length, b->bytes, b->size) != NULL;
    }
    free(op.names);
    return found;
}

/* How many of the model's batches from number `first` on are in some folder. */
static size_t count_kept(const struct model_batch *batches, size_t first)
{
    struct disk_op op = {.kind = DISK_LIST, .path = QUARANTINE_DIR};
    size_t count = 0;

    if (disk_call(s->disk, &op) != STATUS_OK)
        return 0;
    for (size_t i = first; i < BATCHES; i++) {
        bool found = false;

        for (const char *name = op.names; *name != '\0'; name += strlen(name) + 1) {
            char dir[NAME];

            snprintf(dir, sizeof dir, QUARANTINE_DIR "/%s", name);
            found = found || directory_has(dir, &batches[i]);
        }
        count += found;
    }
    free(op.names);
    return count;
}

static void copy_tail(struct log *log, int64_t from)
{
    for (int i = 0; !quarantine_tail(log, from, DELETION_UNCLEAN_ELECTION); i++) {
        ck_assert_int_lt(i, 100000);
        scene_turn(s);
    }
}

/* The model keeps its batches, for comparison with the quarantine. */
static void delete_log(struct log *log)
{
    for (int i = 0; !quarantine_log(log, DELETION_DAMAGED) && s->failures == 0; i++) {
        ck_assert_int_lt(i, 100000);
        if (log->is_flush_paused) /* the disk died at a read, which is retried */
            return;
        scene_turn(s);
    }
    if (s->failures > 0)
        return;
    store_log_delete(s->store, log);
    s->logs[0].log = NULL;
    s->logs[0].exists = false;
}

START_TEST(a_tail_is_durable_before_it_may_be_truncated)
{
    struct log *log = begin((uint64_t)_i);
    const struct model_batch *batches = s->logs[0].batches;
    char expected[NAME], file[NAME];
    uint64_t length, bytes = 0;

    copy_tail(log, batches[10].base);
    ck_assert(quarantine_tail(log, batches[20].base, DELETION_UNCLEAN_ELECTION));
    ck_assert_uint_eq(events[DELETION_QUARANTINED], 1);
    ck_assert_int_eq(last.status, STATUS_OK);
    snprintf(expected, sizeof expected, "quarantine/%lld-0-1-election-%s-0",
             (long long)s->now.wall_ms, "40404040404040404040404040404040");
    ck_assert_str_eq(last_path, expected);
    scene_crash(s, SIMDISK_POWER);
    ck_assert_uint_eq(count_kept(batches, 10), BATCHES - 10);
    ck_assert_uint_eq(list_names(expected, file), 1);
    ck_assert_ptr_nonnull(strstr(file, "/00000000000000000020.log"));
    for (size_t i = 10; i < BATCHES; i++)
        bytes += batches[i].size;
    ck_assert_ptr_nonnull(simdisk_peek(s->sim, file, &length));
    ck_assert_uint_eq(length, bytes);
    scene_end(s);
}
END_TEST

START_TEST(a_tail_that_has_changed_is_copied_again)
{
    struct log *log = begin(1);

    copy_tail(log, 200);
    ck_assert(!quarantine_tail(log, 100, DELETION_DIVERGED));
    copy_tail(log, 100);
    scene_append(s, 0, 2, 700);
    ck_assert(!quarantine_tail(log, 100, DELETION_DIVERGED));
    copy_tail(log, 100);
    scene_truncate(s, 0, log_end(log) - 2);
    scene_append(s, 0, 2, 700);
    ck_assert(!quarantine_tail(log, 100, DELETION_DIVERGED));
    copy_tail(log, 100);
    ck_assert_uint_eq(count_folders(), 4);
    scene_end(s);
}
END_TEST

START_TEST(damage_in_a_tail_costs_only_the_batches_near_it)
{
    struct log *log = begin(1);
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    size_t kept;

    path_segment(path, &id, 0);
    ck_assert(simdisk_flip(s->sim, path, 20000, 1));
    copy_tail(log, 0);
    kept = count_kept(s->logs[0].batches, 0);
    ck_assert_uint_lt(kept, BATCHES);
    ck_assert_uint_ge(kept, BATCHES - 4);
    ck_assert(last.is_partial);
    scene_end(s);
}
END_TEST

START_TEST(a_read_that_fails_once_is_repeated)
{
    struct log *log = begin(1);

    scene_flush(s);
    simdisk_fail(s->sim, DISK_READ, 1, STATUS_IO);
    copy_tail(log, 0);
    ck_assert_uint_eq(simdisk_counts(s->sim)->errors, 1);
    ck_assert_uint_eq(count_kept(s->logs[0].batches, 0), BATCHES);
    ck_assert(!last.is_partial);
    scene_end(s);
}
END_TEST

START_TEST(a_copy_follows_a_trim_and_ends_with_its_log)
{
    struct log *log = begin(1);

    ck_assert(!quarantine_tail(log, 0, DELETION_DIVERGED));
    scene_trim(s, 0, 100);
    copy_tail(log, 100);
    ck_assert_uint_eq(count_kept(s->logs[0].batches, 0), BATCHES - 50);
    scene_append(s, 0, 2, 700);
    ck_assert(!quarantine_tail(log, 100, DELETION_DIVERGED));
    scene_delete(s, 0);
    run_turns(300);
    ck_assert_uint_eq(events[DELETION_QUARANTINED], 1);
    scene_end(s);
}
END_TEST

/* The replica must go on, and the operator must know. */
START_TEST(a_failure_at_any_step_of_a_copy_is_reported)
{
    for (uint64_t op = 0;; op++) {
        struct log *log = begin(1);
        bool is_past_the_end;

        scene_flush(s);
        simdisk_fail_at(s->sim, simdisk_ops(s->sim) + op, STATUS_IO);
        copy_tail(log, 280);
        is_past_the_end = simdisk_counts(s->sim)->errors == 0;
        ck_assert_uint_eq(events[DELETION_QUARANTINED], 1);
        ck_assert_int_eq(last.status, is_past_the_end ? STATUS_OK : STATUS_IO);
        ck_assert_uint_eq(s->failures, 0);
        simdisk_fail_at(s->sim, UINT64_MAX, STATUS_OK);
        scene_end(s);
        if (is_past_the_end)
            break;
    }
}
END_TEST

START_TEST(a_tail_is_not_copied_into_the_reserve)
{
    struct log *log;

    begin(1);
    s->options.reserve_bytes = 100000;
    scene_restart(s);
    log = s->logs[0].log;
    simdisk_set_capacity(s->sim, simdisk_used(s->sim) + 200000);
    pass_seconds(1);
    ck_assert(quarantine_tail(log, 0, DELETION_DIVERGED));
    ck_assert_int_eq(last.status, STATUS_NO_SPACE);
    ck_assert_uint_eq(count_folders(), 0);
    ck_assert(!quarantine_tail(log, 280, DELETION_DIVERGED));
    scene_end(s);
}
END_TEST

/* Whenever the power fails, every batch is in the log or in the quarantine. */
START_TEST(a_deleted_log_reaches_the_quarantine_through_any_crash)
{
    for (uint64_t op = 0;; op++) {
        struct log *log = begin((uint64_t)_i);
        bool has_crashed;

        simdisk_die_at(s->sim, simdisk_ops(s->sim) + op, SIMDISK_AFTER);
        delete_log(log);
        run_turns(300);
        has_crashed = simdisk_is_dead(s->sim);
        scene_crash(s, SIMDISK_POWER);
        s->logs[0].exists = false;
        ck_assert_int_eq(scene_open(s), STATUS_OK);
        pass_seconds(1);
        if (store_log_open(s->store, scene_id(0), &s->config, false, &s->logs[0].log))
            ck_assert_uint_eq(count_kept(s->logs[0].batches, 0), BATCHES);
        else
            scene_verify(s, 0);
        scene_end(s);
        if (!has_crashed)
            break;
    }
}
END_TEST

START_TEST(only_a_log_with_records_and_a_reason_is_kept)
{
    char path[NAME];

    begin(1);
    scene_delete(s, 0);
    ck_assert(quarantine_log(scene_log(s, 1), DELETION_DAMAGED));
    scene_flush(s);
    scene_delete(s, 1);
    scene_flush(s);
    ck_assert_uint_eq(count_folders(), 0);
    ck_assert_uint_eq(list_names(PATH_LOGS, path), 0);
    scene_end(s);
}
END_TEST

START_TEST(a_log_that_does_not_open_is_kept)
{
    begin(1);
    s->logs[0].exists = false;
    scene_restart(s);
    quarantine_unopened_log(s->store, scene_id(0), DELETION_DAMAGED);
    pass_seconds(1);
    ck_assert_uint_eq(count_kept(s->logs[0].batches, 0), BATCHES);
    ck_assert_int_eq(last.reason, DELETION_DAMAGED);
    scene_end(s);
}
END_TEST

/* Without space its files are removed. After another error they wait for the next start.
 */
START_TEST(a_log_that_cannot_be_moved)
{
    const enum status status = _i == 0 ? STATUS_NO_SPACE : STATUS_IO;
    char path[NAME];

    delete_log(begin(1));
    simdisk_fail(s->sim, DISK_MAKE_DIR, 1, status);
    run_turns(300);
    ck_assert_int_eq(last.status, status);
    ck_assert_uint_eq(list_names(PATH_LOGS, path), status == STATUS_IO);
    scene_restart(s);
    pass_seconds(1);
    ck_assert_uint_eq(count_kept(s->logs[0].batches, 0),
                      status == STATUS_IO ? BATCHES : 0);
    scene_end(s);
}
END_TEST

START_TEST(a_store_that_closes_before_its_first_tick_leaves_the_directory)
{
    delete_log(begin(1));
    simdisk_fail(s->sim, DISK_MAKE_DIR, 1, STATUS_IO);
    run_turns(300);
    scene_restart(s);
    scene_restart(s);
    ck_assert_uint_eq(count_folders(), 0);
    pass_seconds(1);
    ck_assert_uint_eq(count_kept(s->logs[0].batches, 0), BATCHES);
    scene_end(s);
}
END_TEST

static void on_file_moved(void *ctx, enum status status)
{
    *(enum status *)ctx = status;
}

START_TEST(a_file_is_moved_durably)
{
    struct disk_op make = {.kind = DISK_MAKE_DIR, .path = "machines"};
    enum status status = STATUS_AGAIN;
    char file[NAME];
    uint64_t length;

    begin((uint64_t)_i);
    ck_assert_int_eq(disk_call(s->disk, &make), STATUS_OK);
    ck_assert_int_eq(disk_sync_dir(s->disk, "."), STATUS_OK);
    ck_assert_int_eq(disk_replace(s->disk, "machines", "machines/a", "state", 5),
                     STATUS_OK);
    quarantine_file(s->store, "machines/a", scene_id(0), DELETION_UNCLEAN_ELECTION,
                    on_file_moved, &status);
    while (status == STATUS_AGAIN)
        disk_poll(s->disk, true);
    ck_assert_int_eq(status, STATUS_OK);
    scene_crash(s, SIMDISK_POWER);
    ck_assert_ptr_null(simdisk_peek(s->sim, "machines/a", &length));
    ck_assert_uint_eq(list_names(last_path, file), 1);
    ck_assert_mem_eq(simdisk_peek(s->sim, file, &length), "state", 5);
    scene_end(s);
}
END_TEST

START_TEST(folders_expire_but_not_by_a_wrong_clock)
{
    struct disk_op foreign = {.kind = DISK_MAKE_DIR, .path = QUARANTINE_DIR "/1-notes"};
    struct clock_steps steps = {0};

    copy_tail(begin(1), 0);
    ck_assert_int_eq(disk_call(s->disk, &foreign), STATUS_OK);
    pass_seconds(DAY_S - 100);
    ck_assert_uint_eq(count_folders(), 2);
    store_set_clock(s->store, true, &steps);
    pass_seconds(DAY_S);
    ck_assert_uint_eq(count_folders(), 2);
    clock_steps_note(&steps, s->now.wall_ms, (int64_t)DAY_S * 1000);
    store_set_clock(s->store, false, &steps);
    pass_seconds(60);
    ck_assert_uint_eq(count_folders(), 2);
    pass_seconds(60);
    ck_assert_uint_eq(count_folders(), 1);
    ck_assert_uint_eq(events[DELETION_QUARANTINE_EXPIRED], 1);
    scene_end(s);
}
END_TEST

START_TEST(the_oldest_folder_goes_when_the_disk_is_nearly_full)
{
    char oldest[NAME], left[NAME];

    copy_tail(begin(1), 100);
    memcpy(oldest, last_path, NAME);
    pass_seconds(1);
    copy_tail(s->logs[0].log, 0);
    s->options.reserve_bytes = 100000;
    scene_restart(s);
    ck_assert_uint_gt(simdisk_used(s->sim) / 16, 60000);
    simdisk_set_capacity(s->sim, simdisk_used(s->sim) + 390000); /* a small disk */
    for (int i = 0; i < 10; i++)
        pass_seconds(1);
    ck_assert_uint_eq(count_folders(), 2);
    simdisk_set_capacity(s->sim, simdisk_used(s->sim) + 160000);
    for (int i = 0; i < 10; i++)
        pass_seconds(1);
    ck_assert_uint_eq(events[DELETION_QUARANTINE_EVICTED], 1);
    ck_assert_str_eq(last_path, oldest);
    ck_assert_uint_eq(list_names(QUARANTINE_DIR, left), 1);
    ck_assert_str_ne(left, oldest);
    scene_end(s);
}
END_TEST

START_TEST(retention_reports_what_it_deletes)
{
    struct log *log = begin(1);

    pass_seconds(10);
    ck_assert_uint_eq(events[DELETION_RECORDS], 0);
    s->config.retention_bytes = 100000;
    log_configure(log, &s->config);
    pass_seconds(1);
    ck_assert_uint_eq(events[DELETION_RECORDS], 1);
    ck_assert_int_eq(last.reason, DELETION_RETENTION);
    ck_assert_int_eq(last.from, 0);
    ck_assert_int_gt(last.next, 0);
    ck_assert_int_eq(last.next, log_start(log));
    scene_end(s);
}
END_TEST

/* One read fails after each piece that was copied. */
START_TEST(failed_reads_at_different_places_do_not_add_up)
{
    struct log *log = begin(1);

    scene_flush(s);
    thresholds_set("storage/store/deletion/quarantine.c", "COPY_BYTES", 16 * 1024);
    for (int i = 0; !quarantine_tail(log, 0, DELETION_UNCLEAN_ELECTION); i++) {
        const uint64_t used = simdisk_used(s->sim);

        ck_assert_int_lt(i, 100000);
        scene_turn(s);
        if (simdisk_used(s->sim) > used)
            simdisk_fail(s->sim, DISK_READ, 1, STATUS_IO);
    }
    simdisk_fail(s->sim, DISK_READ, 0, STATUS_OK);
    ck_assert_uint_gt(simdisk_counts(s->sim)->errors, 3);
    ck_assert_uint_eq(count_kept(s->logs[0].batches, 0), BATCHES);
    ck_assert(!last.is_partial);
    scene_end(s);
}
END_TEST

static void give_up_as_surplus(struct log *log)
{
    log_set_owner(log, NULL);
    quarantine_surplus_log(log);
    s->logs[0].log = NULL;
    s->logs[0].exists = false;
}

/* With `_i`, the store closes before its next checkpoint. */
START_TEST(a_surplus_log_is_kept_whole_for_an_hour)
{
    give_up_as_surplus(begin(1));
    if (_i)
        scene_restart(s);
    scene_pass_seconds(s, 8);
    ck_assert_int_eq(last.reason, DELETION_SURPLUS);
    pass_seconds(3500);
    ck_assert_uint_eq(count_kept(s->logs[0].batches, 0), BATCHES);
    pass_seconds(100);
    ck_assert_uint_eq(count_folders(), 0);
    ck_assert_int_eq(last.reason, DELETION_SURPLUS);
    scene_end(s);
}
END_TEST

/* A fifth of the disk is free: before the move, before the checkpoint, or afterwards. */
START_TEST(a_surplus_log_takes_only_spare_space)
{
    struct log *log = begin(1);
    char path[NAME];

    if (_i > 0)
        give_up_as_surplus(log);
    scene_pass_seconds(s, _i == 2 ? 8 : 0);
    simdisk_set_capacity(s->sim, simdisk_used(s->sim) / 4 * 5);
    scene_pass_seconds(s, 3);
    if (_i == 0)
        give_up_as_surplus(log);
    scene_drain(s);
    ck_assert_uint_eq(events[DELETION_QUARANTINED], _i == 2);
    ck_assert_uint_eq(events[DELETION_QUARANTINE_EVICTED], 0);
    ck_assert_uint_eq(count_folders() + list_names(PATH_LOGS, path), 0);
    scene_end(s);
}
END_TEST

START_TEST(a_surplus_log_does_not_displace_an_older_folder)
{
    char older[NAME], left[NAME];

    copy_tail(begin(1), 100);
    memcpy(older, last_path, NAME);
    give_up_as_surplus(s->logs[0].log);
    s->options.reserve_bytes = 20000;
    scene_restart(s);
    scene_pass_seconds(s, 8);
    ck_assert_uint_eq(count_folders(), 2);
    simdisk_set_capacity(s->sim, simdisk_used(s->sim) + 10000);
    scene_pass_seconds(s, 10);
    ck_assert_uint_eq(list_names(QUARANTINE_DIR, left), 1);
    ck_assert_str_eq(left, older);
    scene_end(s);
}
END_TEST

/* Without inodes the checkpoint fails, although bytes are free. With `_i`, only the
 * quarantine fails. */
START_TEST(a_surplus_log_that_cannot_be_kept_is_deleted)
{
    char path[NAME];

    give_up_as_surplus(begin(1));
    simdisk_fail(s->sim, _i ? DISK_MAKE_DIR : DISK_RENAME, 1,
                 _i ? STATUS_IO : STATUS_NO_SPACE);
    scene_pass_seconds(s, 15);
    ck_assert_uint_eq(events[DELETION_QUARANTINED], _i > 0);
    ck_assert_uint_eq(count_folders() + list_names(PATH_LOGS, path), 0);
    scene_end(s);
}
END_TEST

START_TEST(a_replica_that_returns_does_not_continue_its_surplus_log)
{
    struct log *log, *same;

    give_up_as_surplus(begin(1));
    ck_assert(!store_log_open(s->store, scene_id(0), &s->config, true, &log));
    ck_assert_int_eq(log_end(log), 0);
    scene_pass_seconds(s, 8);
    ck_assert(!store_log_open(s->store, scene_id(0), &s->config, false, &same));
    ck_assert_ptr_eq(same, log);
    ck_assert_uint_ge(count_kept(s->logs[0].batches, 0), BATCHES * 2 / 3);
    scene_end(s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_surplus_log_is_kept_whole_for_an_hour, 0, 2);
    tcase_add_loop_test(tc, a_surplus_log_takes_only_spare_space, 0, 3);
    tcase_add_test(tc, a_surplus_log_does_not_displace_an_older_folder);
    tcase_add_loop_test(tc, a_surplus_log_that_cannot_be_kept_is_deleted, 0, 2);
    tcase_add_test(tc, a_replica_that_returns_does_not_continue_its_surplus_log);
    tcase_add_loop_test(tc, a_tail_is_durable_before_it_may_be_truncated, 1, 9);
    tcase_add_test(tc, a_tail_that_has_changed_is_copied_again);
    tcase_add_test(tc, damage_in_a_tail_costs_only_the_batches_near_it);
    tcase_add_test(tc, a_read_that_fails_once_is_repeated);
    tcase_add_test(tc, a_copy_follows_a_trim_and_ends_with_its_log);
    tcase_add_test(tc, a_failure_at_any_step_of_a_copy_is_reported);
    tcase_add_test(tc, a_tail_is_not_copied_into_the_reserve);
    tcase_add_loop_test(tc, a_deleted_log_reaches_the_quarantine_through_any_crash, 1, 3);
    tcase_add_test(tc, only_a_log_with_records_and_a_reason_is_kept);
    tcase_add_test(tc, a_log_that_does_not_open_is_kept);
    tcase_add_loop_test(tc, a_log_that_cannot_be_moved, 0, 2);
    tcase_add_test(tc, a_store_that_closes_before_its_first_tick_leaves_the_directory);
    tcase_add_loop_test(tc, a_file_is_moved_durably, 1, 9);
    tcase_add_test(tc, folders_expire_but_not_by_a_wrong_clock);
    tcase_add_test(tc, the_oldest_folder_goes_when_the_disk_is_nearly_full);
    tcase_add_test(tc, retention_reports_what_it_deletes);
    tcase_add_test(tc, failed_reads_at_different_places_do_not_add_up);
}
