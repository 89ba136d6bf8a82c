/* SPDX-License-Identifier: Apache-2.0
 *
 * Each condition of a log's invariant is reported, and stops a deletion. */
#include "storage/segment/transactions.h"
#include "storage/store/log/log_inner.h"
#include "storage/store/log/log_invariant.h"
#include "tests/support/violation.h"
#include "tests/unit/storage/store/store_scene.h"

#define CHEAP(...) ASSERT_VIOLATION(log_invariant(l, INVARIANT_CHEAP), __VA_ARGS__)
#define FULL(...)  ASSERT_VIOLATION(log_invariant(l, INVARIANT_FULL), __VA_ARGS__)

static struct scene s;
static struct log *l;

/* Offsets 0 to 3 are flushed. 4 to 7 are in memory only, in a new segment and epoch. */
static void log_setup(void)
{
    scene_begin(&s, 1);
    l = scene_log(&s, 0);
    scene_append_at(&s, 0, 4, 10, 1, s.now.wall_ms);
    scene_flush(&s);
    log_add_segment(l, 4);
    scene_append_at(&s, 0, 2, 10, 2, s.now.wall_ms);
    scene_append_at(&s, 0, 2, 10, 2, s.now.wall_ms);
}

static void log_teardown(void)
{
    ck_assert_pstr_eq(log_invariant(l, INVARIANT_FULL), NULL);
    scene_end(&s);
}

START_TEST(offsets_out_of_order_are_reported)
{
    CHEAP(l->closed, true, "closed");
    CHEAP(l->segment_count, 0, "segment_count");
    CHEAP(l->start, 5, "start <= log->durable");
    CHEAP(l->flushed, 5, "flushed <= log->durable");
    CHEAP(l->durable, 9, "durable <= log->end");
    CHEAP(l->committed, 9, "committed <= log->end");
    CHEAP(l->end, 9, "next == log->end");
    CHEAP(l->hot_first, 2, "hot_first <=");
    CHEAP(l->placed, 3, "<= log->hot_end");
}
END_TEST

START_TEST(inconsistent_segments_are_reported)
{
    struct segment foreign = {0};

    FULL(l->segments[0]->base, 1, "base <= log->start");
    FULL(l->flushing, &foreign, "== log->flushing");
    FULL(l->segments[0]->dropped, true, "dropped");
    FULL(l->segments[0]->next, -1, "base <= s->next");
    FULL(l->segments[0]->next, 3, "next == s->base");
    FULL(l->segments[0]->size, 1, "flushed <= s->size");
    FULL(l->segments[1]->flushed, 1, "flushed == 0");
}
END_TEST

START_TEST(inconsistent_epochs_and_batches_are_reported)
{
    FULL(l->tail_epoch, 3, "tail_epoch");
    FULL(l->epochs.list[1].offset, 9, "offset <= log->end");
    FULL(l->epochs.list[0].epoch, 2, ".epoch <");
    FULL(l->epochs.list[0].offset, 4, ".offset < e");
    FULL(l->hot_from, 5, "log_hot_offset");
    FULL(l->bytes_durable, 0, "bytes_flushed <=");
    FULL(l->bytes_appended, 0, "<= log->bytes_appended");
    FULL(log_hot(l, 2)->base, 7, "hot_next");
    FULL(log_hot(l, 1)->base, 6, "base < log_hot");
}
END_TEST

START_TEST(a_transaction_behind_the_end_is_reported)
{
    const struct batch b = {.base_offset = 8,
                            .count = 1,
                            .attributes = BATCH_TRANSACTIONAL,
                            .producer_id = PRODUCER_TRANSACTIONAL};
    struct producers *ahead = NULL;

    producers_record(&ahead, &b, 0);
    FULL(l->producers, ahead, "first < log->end");
    producers_free(ahead);
}
END_TEST

static void step_truncate(void)
{
    log_truncate(l, 6);
}

static void step_trim(void)
{
    log_trim(l, 4);
}

static void step_delete(void)
{
    store_log_delete(s.store, l);
}

static void step_begin_epoch(void)
{
    log_begin_epoch(l, 3);
}

START_TEST(a_release_deletes_nothing_from_an_inconsistent_log)
{
    ASSERT_RELEASE_STOPS(step_truncate, l->committed, 9, "committed");
    ASSERT_RELEASE_STOPS(step_trim, l->committed, 9, "committed");
    ASSERT_RELEASE_STOPS(step_delete, l->committed, 9, "committed");
    scene_settle(&s);
    scene_verify(&s, 0);
}
END_TEST

START_TEST(a_release_skips_the_full_checks)
{
    ASSERT_VIOLATION(violation_catch(step_begin_epoch, true), l->tail_epoch, 9,
                     "tail_epoch");
    l->tail_epoch = 9;
    ck_assert_pstr_eq(violation_catch(step_begin_epoch, false), NULL);
    ck_assert_pstr_eq(violation_catch(step_trim, false), NULL);
    l->tail_epoch = 2;
    ck_assert_int_eq(log_start(l), 4);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, log_setup, log_teardown);
    tcase_add_test(tc, offsets_out_of_order_are_reported);
    tcase_add_test(tc, inconsistent_segments_are_reported);
    tcase_add_test(tc, inconsistent_epochs_and_batches_are_reported);
    tcase_add_test(tc, a_transaction_behind_the_end_is_reported);
    tcase_add_test(tc, a_release_deletes_nothing_from_an_inconsistent_log);
    tcase_add_test(tc, a_release_skips_the_full_checks);
}
