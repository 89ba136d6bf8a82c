/* SPDX-License-Identifier: Apache-2.0
 *
 * A batch that was checked once is damaged afterwards. No reader gets it, whichever way
 * it comes from the disk again, and the damage is reported. */
#include "proto/base/check.h"
#include "storage/segment/paths.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/store_scene.h"

#include <stdlib.h>
#include <string.h>

enum { LOG = 0, BATCHES = 60, RECORD_BYTES = 20000, BAD = 40, FETCH = 300000 };

static struct scene scene;
static struct log *stored;
static char path[PATH_BYTES];
static int64_t reported_from;
static unsigned reports;

static void on_damaged(void *ctx, struct log *log, int64_t from, int64_t next)
{
    ck_assert_int_eq(next, from + 1);
    reported_from = from;
    reports++;
}

static void on_read(struct log_read *r)
{
    r->done = NULL;
}

/* Reads once; what comes must be what was written. Returns the offset that follows. */
static int64_t read_once(int64_t offset, size_t max, bool lends)
{
    struct log_read r = {
        .from = offset, .upto = BATCHES, .max_bytes = max, .done = on_read};

    if (lends) {
        scene_read(&scene, LOG, offset, BATCHES, max, &r);
    } else {
        log_read_cold(stored, &r);
        while (r.done != NULL)
            disk_poll(scene.disk, true);
    }
    for (size_t i = 0; i < r.slice_count; i++)
        for (size_t at = 0; at < r.slices[i].len; offset++) {
            const struct model_batch *b = &scene.logs[LOG].batches[offset];

            ck_assert_msg(memcmp(r.slices[i].data + at, b->bytes, b->size) == 0,
                          "a damaged batch was given at %d", (int)offset);
            at += b->size;
        }
    log_read_release(&r);
    return offset;
}

static void settle(void)
{
    while (simdisk_pending(scene.sim) > 0)
        scene_turn(&scene);
}

/* Returns the offset at which the reader gets no further. */
static int64_t read_from(int64_t offset, bool lends)
{
    for (int64_t before = -1; offset > before && offset < BATCHES;) {
        before = offset;
        offset = read_once(offset, FETCH, lends);
        settle();
    }
    return offset;
}

/* One active segment, all of it checked and in the page cache. */
static void begin(void)
{
    const struct log_id id = scene_id(LOG);

    thresholds_draw(0);
    scene_begin(&scene, 5);
    *simdisk_behaviour(scene.sim) = (struct simdisk_behaviour){.page_cache = true};
    scene.config.segment_bytes = 4 * 1024 * 1024;
    scene.options.on_damaged = on_damaged;
    for (int i = 0; i < BATCHES; i++) {
        scene_append(&scene, LOG, 1, RECORD_BYTES);
        scene_turn(&scene);
    }
    scene_restart(&scene);
    stored = scene.logs[LOG].log;
    path_segment(path, &id, 0);
    reports = 0;
    ck_assert_int_eq(read_from(0, true), BATCHES);
}

static void flip_batch(size_t batch)
{
    uint64_t at = 500;

    for (size_t i = 0; i < batch; i++)
        at += scene.logs[LOG].batches[i].size;
    ck_assert(simdisk_flip(scene.sim, path, at, 1));
}

static void refill_by_another_process(void)
{
    struct iovec iov = {malloc(2 * BATCHES * RECORD_BYTES), 2 * BATCHES * RECORD_BYTES};
    struct disk_op op = {.kind = DISK_OPEN, .path = path, .flags = DISK_READ_ONLY};

    simdisk_evict(scene.sim);
    ck_assert_int_eq(disk_call(scene.disk, &op), STATUS_OK);
    op =
        (struct disk_op){.kind = DISK_READ, .file = op.file, .iov = &iov, .iov_count = 1};
    ck_assert_int_eq(disk_call(scene.disk, &op), STATUS_OK);
    op = (struct disk_op){.kind = DISK_CLOSE, .file = op.file};
    ck_assert_int_eq(disk_call(scene.disk, &op), STATUS_OK);
    free(iov.iov_base);
}

static void pass_ms(int64_t ms)
{
    scene.now.mono_ms += ms;
    store_tick(scene.store, scene.now);
    settle();
}

static void expect_report_and_end(void)
{
    settle();
    ck_assert_uint_eq(reports, 1);
    ck_assert_int_eq(reported_from, BAD);
    scene_end(&scene);
}

START_TEST(evicted_batches_are_checked_again)
{
    begin();
    flip_batch(BAD);
    simdisk_evict(scene.sim);
    /* From the middle of an earlier answer, read-ahead brings the damage back first. */
    ck_assert_int_eq(read_from(_i, true), BAD);
    expect_report_and_end();
}
END_TEST

/* While a truncation is carried out, the block in which the file ends may be written. */
START_TEST(loans_describe_their_batches_and_end_before_a_truncation)
{
    unsigned loans = 0;

    begin();
    simdisk_behaviour(scene.sim)->late_loans = true;
    scene_truncate(&scene, LOG, BAD);
    for (int turn = 0; turn < 40; turn++, scene_turn(&scene)) {
        struct log_read r = {.upto = BAD, .max_bytes = 1 << 22, .lends = true};
        const struct disk_loan *loan;
        size_t bytes = 0;

        if (!log_read_cached(stored, &r))
            continue;
        loan = container_of(r.slices[0].buf, struct disk_loan, buf);
        ck_assert_int_le(loan->next_offset, BAD);
        for (int64_t i = 0; i < loan->next_offset; i++)
            bytes += scene.logs[LOG].batches[i].size;
        ck_assert_uint_eq(r.bytes, bytes);
        ck_assert_int_eq(loan->last_epoch, 1);
        ck_assert_int_eq(loan->sparse_end, 0);
        log_read_release(&r);
        loans++;
    }
    ck_assert_uint_gt(loans, 0);
    scene_end(&scene);
}
END_TEST

START_TEST(reads_past_the_cache_are_always_checked)
{
    begin();
    flip_batch(BAD);
    ck_assert_int_eq(read_from(0, false), BAD);
    expect_report_and_end();
}
END_TEST

START_TEST(a_check_expires)
{
    begin();
    flip_batch(BAD);
    refill_by_another_process();
    pass_ms(60000);
    ck_assert_int_eq(read_from(0, true), BAD);
    expect_report_and_end();
}
END_TEST

START_TEST(a_refill_by_a_sender_ends_all_checks)
{
    static atomic_uint refills;

    begin();
    scene.disk->refills = &refills;
    flip_batch(BAD);
    refill_by_another_process();
    atomic_fetch_add(&refills, 1);
    ck_assert_int_eq(read_from(0, true), BAD);
    expect_report_and_end();
}
END_TEST

START_TEST(a_batch_that_is_asked_for_again_is_checked)
{
    begin();
    flip_batch(BAD);
    refill_by_another_process();
    ck_assert_int_eq(read_once(BAD, FETCH, true), BAD);
    expect_report_and_end();
}
END_TEST

/* The simulated disk refuses some loans at random. */
static bool is_sent_unread(int64_t offset)
{
    for (int attempt = 0; attempt < 16; attempt++) {
        struct log_read r = {
            .from = offset, .upto = BATCHES, .max_bytes = FETCH, .lends = true};

        if (log_read_cached(stored, &r)) {
            log_read_release(&r);
            return true;
        }
    }
    return false;
}

/* An earlier answer ended before the batch, so its place is known without reading it. */
START_TEST(a_consumer_that_retries_ends_checks_older_than_a_second)
{
    begin();
    pass_ms(60000); /* all checks are made anew, at a known time */
    ck_assert_int_eq(read_from(0, true), BATCHES);
    ck_assert_int_eq(read_once(BAD - 1, 1, true), BAD);
    flip_batch(BAD);
    refill_by_another_process();
    ck_assert(is_sent_unread(BAD));
    pass_ms(999);
    ck_assert(is_sent_unread(BAD));
    pass_ms(1);
    ck_assert_int_eq(read_once(1, 1, true), 2); /* another consumer */
    ck_assert(!is_sent_unread(BAD));
    ck_assert_int_eq(read_from(BAD, true), BAD);
    expect_report_and_end();
}
END_TEST

START_TEST(a_complaint_makes_the_scrub_look)
{
    begin();
    flip_batch(BAD);
    log_suspect(stored, -1);
    log_suspect(stored, BATCHES);
    ck_assert_uint_eq(simdisk_pending(scene.sim), 0);
    log_suspect(stored, BAD);
    expect_report_and_end();
}
END_TEST

/* The scrub finds nothing on the disk, so readers must get past the cached copy. */
START_TEST(damage_in_the_cache_alone_stops_no_reader)
{
    begin();
    flip_batch(BAD);
    refill_by_another_process();
    flip_batch(BAD);
    log_suspect(stored, BAD);
    ck_assert_int_eq(read_from(0, true), BATCHES);
    ck_assert_int_eq(read_from(0, true), BATCHES);
    ck_assert_uint_eq(reports, 0);
    scene_end(&scene);
}
END_TEST

/* What the scrub finds whole on the disk says nothing about the cached copy. */
START_TEST(the_scrub_does_not_vouch_for_the_cache)
{
    begin();
    flip_batch(BAD);
    refill_by_another_process();
    flip_batch(BAD);
    store_scrub(scene.store, 100000000);
    pass_ms(60000);
    ck_assert_int_eq(read_once(0, 1, true), 1);
    pass_ms(10000);
    ck_assert_int_eq(read_from(0, true), BATCHES);
    scene_end(&scene);
}
END_TEST

START_TEST(the_scrub_reads_the_active_segment_now_and_then)
{
    struct store_stats before, after;

    begin();
    store_scrub(scene.store, 100000000);
    pass_ms(1000);
    store_stats(scene.store, &before);
    ck_assert_uint_gt(before.scrubbed_bytes, BATCHES * RECORD_BYTES);
    flip_batch(BAD);
    pass_ms(9999);
    store_stats(scene.store, &after);
    ck_assert_uint_eq(after.scrubbed_bytes, before.scrubbed_bytes);
    pass_ms(1);
    expect_report_and_end();
}
END_TEST

/* The batches behind the cut are still in the file, and of an epoch that is forgotten. */
START_TEST(the_scrub_takes_a_pending_truncation_for_no_damage)
{
    begin();
    store_scrub(scene.store, 100000000);
    scene_truncate(&scene, LOG, BAD);
    pass_ms(1000);
    scene_append_at(&scene, LOG, 1, 100, 9, scene.now.wall_ms);
    scene_flush(&scene);
    pass_ms(10000);
    ck_assert_uint_eq(reports, 0);
    scene_verify(&scene, LOG);
    scene_end(&scene);
}
END_TEST

/* After a failed read the scrub reads from one index entry to the next. A damaged length
 * that reaches further must not make it read the same piece for ever. */
START_TEST(a_damaged_length_after_a_failed_read_ends_the_scrub)
{
    uint64_t at = BATCH_AT_LENGTH + 1;

    begin();
    for (size_t i = 0; i < BAD; i++)
        at += scene.logs[LOG].batches[i].size;
    ck_assert(simdisk_flip(scene.sim, path, at, 1));
    simdisk_fail(scene.sim, DISK_READ, 1, STATUS_IO);
    log_suspect(stored, BAD);
    for (int turns = 0; simdisk_pending(scene.sim) > 0; turns++) {
        ck_assert_int_lt(turns, 1000);
        scene_turn(&scene);
    }
    expect_report_and_end();
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, evicted_batches_are_checked_again, 0, 2);
    tcase_add_test(tc, loans_describe_their_batches_and_end_before_a_truncation);
    tcase_add_test(tc, reads_past_the_cache_are_always_checked);
    tcase_add_test(tc, a_check_expires);
    tcase_add_test(tc, a_refill_by_a_sender_ends_all_checks);
    tcase_add_test(tc, a_batch_that_is_asked_for_again_is_checked);
    tcase_add_test(tc, a_consumer_that_retries_ends_checks_older_than_a_second);
    tcase_add_test(tc, a_complaint_makes_the_scrub_look);
    tcase_add_test(tc, damage_in_the_cache_alone_stops_no_reader);
    tcase_add_test(tc, the_scrub_does_not_vouch_for_the_cache);
    tcase_add_test(tc, the_scrub_reads_the_active_segment_now_and_then);
    tcase_add_test(tc, the_scrub_takes_a_pending_truncation_for_no_damage);
    tcase_add_test(tc, a_damaged_length_after_a_failed_read_ends_the_scrub);
}
