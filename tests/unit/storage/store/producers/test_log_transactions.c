/* SPDX-License-Identifier: Apache-2.0
 *
 * Transactions through crashes, compaction and retention. */
#include "proto/record/iterate.h"
#include "storage/segment/transactions.h"
#include "storage/store/log/log_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/table_scene.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

enum { WRITERS = 4, KEYS = 50, OFFSETS_MAX = 4000 };

static struct table *t;
static int64_t written[WRITERS][KEYS], newest[KEYS]; /* offsets + 1 */
static bool is_aborted[OFFSETS_MAX];
static unsigned open_writer[OFFSETS_MAX]; /* + 1 */

static void model_end_transaction(unsigned writer, bool is_commit)
{
    table_append_marker(t, writer, is_commit);
    for (int key = 0; is_commit && key < KEYS; key++)
        if (written[writer][key] > newest[key])
            newest[key] = written[writer][key];
    memset(written[writer], 0, sizeof written[writer]);
    for (int i = 0; i < OFFSETS_MAX; i++)
        if (open_writer[i] == writer + 1) {
            open_writer[i] = 0;
            is_aborted[i] = !is_commit;
        }
}

static void crash_and_recover(void)
{
    scene_crash(&t->scene, SIMDISK_POWER);
    t->scene.failures = 0;
    ck_assert_int_eq(scene_open(&t->scene), STATUS_OK);
    t->log = scene_log(&t->scene, 0);
}

/* One batch, with the aborted transactions that overlap it. */
static void read_listing(int64_t from, struct log_read *read)
{
    *read = (struct log_read){.from = from,
                              .upto = INT64_MAX,
                              .max_bytes = 1,
                              .first_whole = true,
                              .aborts_max = 1};
    scene_await_read(&t->scene, t->log, read);
}

static bool is_listed_as_aborted(const struct log_read *read, const struct batch *b)
{
    bool is_listed = false;

    for (size_t i = 0; i < read->aborted.count; i++)
        is_listed |= read->aborted.items[i].producer_id == b->producer_id &&
                     read->aborted.items[i].first <= b->base_offset &&
                     read->aborted.items[i].marker >= b->base_offset;
    ck_assert_int_eq(log_batch_is_aborted(t->log, b), is_listed);
    return is_listed;
}

/* Returns the number of markers. A replica that copies the log must get the same table.
 */
static int check_against_model(void)
{
    struct transactions *copy = NULL;
    int64_t found[KEYS] = {0};
    int markers = 0;

    for (int64_t at = 0; at < log_end(t->log);) {
        struct log_read read;
        struct iterate it;
        struct record r;

        read_listing(at, &read);
        CHECK(!read.status &&
              !iterate_begin(&it, (struct bytes){read.slices[0].data, read.slices[0].len},
                             1 << 20));
        transactions_record(&copy, &it.batch);
        markers += batch_is_marker(&it.batch);
        if (!batch_is_marker(&it.batch) && iterate_next(&it, &r) == STATUS_OK) {
            ck_assert_int_eq(is_listed_as_aborted(&read, &it.batch),
                             is_aborted[r.offset]);
            if (!is_aborted[r.offset] && open_writer[r.offset] == 0)
                found[r.key.data[0]] = r.offset + 1;
        }
        at = batch_next_offset(&it.batch);
        iterate_end(&it);
        log_read_release(&read);
    }
    ck_assert_mem_eq(found, newest, sizeof newest);
    ck_assert_int_eq(transactions_stable_end(copy, log_end(t->log)),
                     transactions_stable_end(log_transactions(t->log), log_end(t->log)));
    transactions_free(copy);
    return markers;
}

/* Case 0 has batches that are written past the journal, and segments of 8 MiB. */
START_TEST(a_log_keeps_the_committed_values)
{
    memset(written, 0, sizeof written);
    memset(newest, 0, sizeof newest);
    memset(is_aborted, 0, sizeof is_aborted);
    memset(open_writer, 0, sizeof open_writer);
    t = table_open((uint64_t)_i, _i == 0 ? 8 << 20 : 4096);
    t->scene.config.delete_retention_ms = 0;
    t->scene.logs[0].keyed = _i < 4; /* otherwise the segments' indexes have the aborts */
    table_restart(t);
    for (int step = 1; step <= 1200; step++) {
        const unsigned writer = (unsigned)prng_below(&t->prng, WRITERS);
        const uint8_t key = (uint8_t)prng_below(&t->prng, KEYS);

        if (prng_below(&t->prng, 3) == 0) {
            model_end_transaction(writer, key % 2);
        } else {
            open_writer[log_end(t->log)] = writer + 1;
            table_append_record(t, writer, key, (size_t)key * (_i == 0 ? 3000 : 3));
            written[writer][key] = log_end(t->log);
        }
        table_commit(t, step % 20 == 0 ? 3 : 0);
        if (step % 173 == 0) {
            crash_and_recover();
            check_against_model();
        }
    }
    table_commit(t, 90);
    ck_assert_int_lt(check_against_model(), _i < 4 ? 150 : 500); /* of 400 */
    ck_assert_uint_lt(transactions_aborted_count(log_transactions(t->log), 0),
                      _i > 0 ? 20 : 200);
    ck_assert_uint_eq(t->failed_runs, 0);
    table_close(t);
}
END_TEST

START_TEST(a_crash_before_the_first_checkpoint_keeps_transactions)
{
    t = must_zalloc(sizeof *t);
    scene_begin(&t->scene, 0);
    t->log = scene_log(&t->scene, 0);
    ck_assert_int_eq(log_admit_transaction(t->log), STATUS_AGAIN);
    store_raise_format(t->scene.store, t->scene.options.format = STORE_FORMAT_NEWEST);
    table_append_record(t, 0, 0, 0);
    scene_settle(&t->scene);
    crash_and_recover();
    ck_assert_uint_eq(transactions_open_count(log_transactions(t->log)), 1);
    table_close(t);
}
END_TEST

START_TEST(retention_waits_for_an_open_transaction)
{
    t = table_open(1, 4096);
    t->scene.logs[0].keyed = false;
    t->scene.config.retention_ms = 1000;
    table_restart(t);
    table_append_record(t, 0, 0, 0);
    table_commit(t, 20);
    ck_assert_int_eq(log_start(t->log), 0);
    table_append_marker(t, 0, true);
    table_commit(t, 20);
    ck_assert_int_eq(log_start(t->log), 2);
    table_close(t);
}
END_TEST

START_TEST(format_3_limits_aborted_transactions_until_they_are_trimmed)
{
    enum { LIMIT = 16384 };

    thresholds_set("storage/store/producers/log_transactions.c", "ABORTED_MAX", LIMIT);
    t = table_open(1, 1 << 30);
    t->scene.logs[0].keyed = false;
    t->scene.options.format = 3;
    table_restart(t);
    for (int i = 1; i <= LIMIT; i++) {
        CHECK(log_admit_transaction(t->log) == STATUS_OK);
        table_append_record(t, 0, 0, 0);
        table_append_marker(t, 0, false);
        if (i % 1000 == 0 || i >= LIMIT - 1)
            table_commit(t, 1);
    }
    table_restart(t);
    table_commit(t, 1);
    ck_assert_int_eq(log_admit_transaction(t->log), STATUS_TOO_MANY);
    ck_assert_int_eq(log_admit_transaction(scene_log(&t->scene, 1)), STATUS_OK);
    log_trim(t->log, LIMIT);
    table_commit(t, 15);
    ck_assert_int_eq(log_admit_transaction(t->log), STATUS_OK);
    table_close(t);
    thresholds_draw(0);
}
END_TEST

static bool has_batch_at(int64_t offset)
{
    struct log_read read;
    struct batch b;

    scene_read(&t->scene, 0, offset, INT64_MAX, 1, &read);
    ck_assert_int_eq(read.status, STATUS_OK);
    ck_assert(!batch_parse((struct bytes){read.slices[0].data, read.slices[0].len}, &b));
    log_read_release(&read);
    return b.base_offset == offset && b.count > 0;
}

/* The second transaction, at offsets 2 and 3, is aborted or has its record superseded. */
START_TEST(a_marker_is_removed_one_run_after_its_last_record)
{
    t = table_open(1, 4096);
    t->scene.config.delete_retention_ms = 0;
    table_restart(t);
    log_hold(t->log, 0);
    for (uint8_t n = 0; n < 12; n++) {
        table_append_record(t, 0, _i == 1 && n == 2 ? 1 : n, 500);
        table_append_marker(t, 0, _i == 1 || n != 1);
    }
    scene_pass_seconds(&t->scene, 12);
    table_commit(t, 0);
    table_compact(t);
    for (int64_t offset = 0; offset < log_end(t->log); offset++)
        ck_assert_int_eq(has_batch_at(offset), offset != 2);
    table_compact(t);
    for (int64_t offset = 0; offset < log_end(t->log); offset++)
        ck_assert_int_eq(has_batch_at(offset), offset != 2 && offset != 3);
    table_close(t);
}
END_TEST

/* Until then a truncation or a checkpoint may need it as an open one. */
START_TEST(a_transaction_is_kept_until_its_marker_is_committed_and_flushed)
{
    t = table_open(1, 4096);
    table_append_record(t, 0, 0, 0);
    table_append_marker(t, 0, true);
    if (_i == 0)
        scene_pass_seconds(&t->scene, 12);
    else
        table_commit(t, 0);
    ck_assert_int_eq(t->log->flushed, _i == 0 ? 2 : 0);
    log_settle_transactions(t->log);
    ck_assert_int_eq(transactions_floor(log_transactions(t->log)), 0);
    table_commit(t, 15);
    ck_assert_int_eq(transactions_floor(log_transactions(t->log)), 2);
    table_close(t);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_log_keeps_the_committed_values, 0, 6);
    tcase_add_test(tc, a_crash_before_the_first_checkpoint_keeps_transactions);
    tcase_add_test(tc, retention_waits_for_an_open_transaction);
    tcase_add_test(tc, format_3_limits_aborted_transactions_until_they_are_trimmed);
    tcase_add_loop_test(tc, a_marker_is_removed_one_run_after_its_last_record, 0, 2);
    tcase_add_loop_test(
        tc, a_transaction_is_kept_until_its_marker_is_committed_and_flushed, 0, 2);
}
