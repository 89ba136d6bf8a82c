/* SPDX-License-Identifier: Apache-2.0
 *
 * Checkpoints whose checksum is right but whose content is not, and copies that cannot
 * stand in. */
#include "storage/store/flush/checkpoint_copy.h"
#include "storage/segment/producers.h"
#include "storage/store/store.h"
#include "tests/support/simdisk.h"
#include "tests/support/suite.h"

static const struct log_id id = {.partition = 3};
static struct map logs;
static struct writer w;

static void setup(void)
{
    map_init(&logs);
    w = writer_growing();
}

static void teardown(void)
{
    checkpoint_free(&logs);
    writer_release(&w);
}

static void encode(unsigned format, struct epoch_start second)
{
    struct epoch_start list[] = {{4, 1}, second};

    checkpoint_begin(&w, format);
    checkpoint_add(&w, &id, &(struct log_state){.next = 9}, &(struct epochs){list, 2, 2},
                   NULL);
    checkpoint_finish(&w);
}

static enum status decode(void)
{
    checkpoint_finish(&w);
    return checkpoint_decode((struct bytes){w.data, w.len}, &logs);
}

START_TEST(epochs_must_rise)
{
    const struct epoch_start seconds[] = {{5, 2}, {4, 2}, {5, 1}};

    encode(1 + (unsigned)_i % 2, seconds[_i / 2]);
    ck_assert_int_eq(decode(), _i < 2 ? STATUS_OK : STATUS_CORRUPT);
    ck_assert_uint_eq(logs.count, _i < 2);
}
END_TEST

START_TEST(an_entry_that_is_cut_short_is_damage)
{
    encode((unsigned)_i, (struct epoch_start){5, 2});
    w.len--;
    ck_assert_int_eq(decode(), STATUS_CORRUPT);
    w.len = 8 + 5;
    ck_assert_int_eq(decode(), STATUS_CORRUPT);
    ck_assert_uint_eq(logs.count, 0);
}
END_TEST

START_TEST(a_deletion_removes_what_was_known)
{
    encode((unsigned)_i, (struct epoch_start){5, 2});
    checkpoint_add_deleted(&w, &id);
    ck_assert_int_eq(decode(), STATUS_OK);
    ck_assert_uint_eq(logs.count, 0);
}
END_TEST

START_TEST(encoding_without_memory_leaves_a_failed_writer)
{
    uint8_t small[4];
    struct writer full = writer_fixed(small, sizeof small);

    checkpoint_begin(&full, 2);
    checkpoint_finish(&full);
    checkpoint_end_copy(&full, 1);
    ck_assert_int_ne(writer_status(&full), STATUS_OK);
}
END_TEST

static enum status read_either(struct simdisk *sim)
{
    struct checkpoint_notes notes = {0};

    return checkpoint_read_either(simdisk_disk(sim), "checkpoint", 1, CHECKPOINT_OF_SHARD,
                                  &logs, &notes);
}

/* Only CORRUPT lets recovery go on without a checkpoint. */
START_TEST(a_copy_that_cannot_be_read_is_not_taken_for_damaged)
{
    struct simdisk *sim = simdisk_new(&(struct simdisk_options){.seed = 1});
    struct disk *d = simdisk_disk(sim);
    unsigned failures = 0;
    uint64_t ops;

    encode(2, (struct epoch_start){5, 2});
    ck_assert(!disk_replace(d, ".", "checkpoint", w.data, w.len - 1));
    ck_assert_int_eq(read_either(sim), STATUS_CORRUPT);
    ck_assert(!disk_replace(d, ".", "checkpoint.copy", w.data, 23));
    ck_assert_int_eq(read_either(sim), STATUS_CORRUPT);
    checkpoint_end_copy(&w, 1);
    ck_assert(!disk_replace(d, ".", "checkpoint.copy", w.data, w.len));
    ops = simdisk_ops(sim);
    ck_assert_int_eq(read_either(sim), STATUS_OK);
    ck_assert_int_eq(checkpoint_get(&logs, &id)->state.next, 9);
    ops = simdisk_ops(sim) - ops;
    for (uint64_t at = 0; at < ops; at++) {
        enum status st;

        simdisk_fail_at(sim, simdisk_ops(sim) + at, STATUS_IO);
        st = read_either(sim);
        ck_assert(st == STATUS_OK || st == STATUS_IO);
        failures += st == STATUS_IO;
    }
    ck_assert_uint_gt(failures, 0);
    simdisk_free(sim);
}
END_TEST

START_TEST(an_epoch_without_a_flushed_record_is_left_out)
{
    const int64_t offset = 8 + _i / 2; /* the files end at 9 */

    encode(1 + (unsigned)_i % 2, (struct epoch_start){5, offset});
    ck_assert_int_eq(decode(), STATUS_OK);
    ck_assert_int_eq(epochs_last(&checkpoint_get(&logs, &id)->epochs),
                     offset < 9 ? 5 : 4);
}
END_TEST

START_TEST(the_deletion_of_an_unknown_log_changes_nothing)
{
    const struct log_id unknown = {.partition = 4};

    encode(1 + (unsigned)_i, (struct epoch_start){5, 2});
    checkpoint_add_deleted(&w, &unknown);
    ck_assert_int_eq(decode(), STATUS_OK);
    checkpoint_forget(&logs, &unknown);
    ck_assert_uint_eq(logs.count, 1);
    ck_assert_int_eq(checkpoint_get(&logs, &id)->state.next, 9);
}
END_TEST

static bool is_odd_partition(void *ctx, const struct log_id *log)
{
    return log->partition % 2 == 1;
}

START_TEST(a_shard_loads_only_the_producers_of_its_own_logs)
{
    const struct store_options owner = {.is_foreign = is_odd_partition};
    struct simdisk *sim = simdisk_new(&(struct simdisk_options){.seed = 1});
    struct producers *producers = NULL;

    producers_begin_late(&producers);
    checkpoint_begin(&w, 2);
    for (struct log_id log = {0}; log.partition < 3; log.partition++)
        checkpoint_add(&w, &log, &(struct log_state){.next = 9}, &(struct epochs){0},
                       producers);
    checkpoint_finish(&w);
    ck_assert(!disk_replace(simdisk_disk(sim), ".", "checkpoint", w.data, w.len));
    ck_assert(!checkpoint_read(simdisk_disk(sim), "checkpoint", &owner, &logs));
    for (struct log_id log = {0}; log.partition < 3; log.partition++) {
        ck_assert_int_eq(checkpoint_get(&logs, &log)->state.next, 9);
        ck_assert_int_eq(checkpoint_get(&logs, &log)->producers == NULL,
                         log.partition == 1);
    }
    producers_free(producers);
    simdisk_free(sim);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, epochs_must_rise, 0, 6);
    tcase_add_loop_test(tc, an_entry_that_is_cut_short_is_damage, 1, 3);
    tcase_add_loop_test(tc, a_deletion_removes_what_was_known, 1, 3);
    tcase_add_test(tc, a_shard_loads_only_the_producers_of_its_own_logs);
    tcase_add_test(tc, encoding_without_memory_leaves_a_failed_writer);
    tcase_add_test(tc, a_copy_that_cannot_be_read_is_not_taken_for_damaged);
    tcase_add_loop_test(tc, an_epoch_without_a_flushed_record_is_left_out, 0, 6);
    tcase_add_loop_test(tc, the_deletion_of_an_unknown_log_changes_nothing, 0, 2);
}
