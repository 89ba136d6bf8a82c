/* SPDX-License-Identifier: Apache-2.0
 *
 * What a log knows of its producers: which batch may come, which came before, and what is
 * left of that when the log is cut. */
#include "storage/segment/producers.h"
#include "proto/record/marker.h"
#include "tests/support/suite.h"

#include <stdlib.h>

static struct producers *t;
static int64_t end, base, next;

static void setup(void)
{
    t = NULL;
    end = 0;
}

static void teardown(void)
{
    producers_free(t);
}

static struct batch batch(int64_t id, int16_t epoch, int32_t sequence, int32_t count)
{
    return (struct batch){.producer_id = id,
                          .producer_epoch = epoch,
                          .base_sequence = sequence,
                          .base_offset = end,
                          .last_offset_delta = count - 1,
                          .count = count};
}

static enum status ask(int64_t id, int16_t epoch, int32_t sequence, int32_t count)
{
    const struct batch b = batch(id, epoch, sequence, count);

    base = next = -1;
    return producers_check(t, &b, &base, &next);
}

static void sends_at(int64_t id, int16_t epoch, int32_t sequence, int32_t count,
                     int64_t wall_ms)
{
    const struct batch b = batch(id, epoch, sequence, count);

    producers_record(&t, &b, wall_ms);
    end = batch_next_offset(&b);
}

static void sends(int64_t id, int16_t epoch, int32_t sequence, int32_t count)
{
    sends_at(id, epoch, sequence, count, 1000);
}

/* Written down as of `upto` and read back. */
static void restarts(int64_t upto)
{
    struct writer w = writer_growing();
    struct reader r;

    producers_write(&w, t, upto);
    producers_free(t);
    ck_assert_int_eq(writer_status(&w), STATUS_OK);
    r = reader_of(w.data, w.len);
    ck_assert(producers_read(&r, upto, &t));
    ck_assert_uint_eq(reader_left(&r), 0);
    writer_release(&w);
}

START_TEST(the_next_sequence_follows_the_last)
{
    ck_assert_int_eq(ask(7, 0, 0, 3), STATUS_OK);
    ck_assert_int_eq(ask(7, 0, 5, 3), STATUS_UNKNOWN_PRODUCER);
    ck_assert_int_eq(ask(-1, -1, -1, 3), STATUS_OK);
    sends(7, 0, 0, 3);
    sends(-1, -1, -1, 10);
    ck_assert_uint_eq(producers_count(t), 1);
    ck_assert_int_eq(ask(7, 0, 3, 1), STATUS_OK);
    ck_assert_int_eq(ask(7, 0, 4, 1), STATUS_OUT_OF_ORDER_SEQUENCE);
    ck_assert_int_eq(ask(7, 0, 1, 1), STATUS_OUT_OF_ORDER_SEQUENCE);
}
END_TEST

/* What is not known from a log's beginning on is written down so, and stays so. */
START_TEST(a_table_says_that_it_began_late)
{
    struct slice packed;

    producers_begin_late(&t);
    restarts(0);
    sends(7, 0, 5, 3);
    restarts(end);
    packed = producers_pack(t, end);
    ck_assert_uint_eq(packed.data[0], 1);
    slice_release(&packed);
    ck_assert_int_eq(ask(7, 0, 8, 1), STATUS_OK);
    ck_assert_int_eq(ask(8, 0, 1, 1), STATUS_UNKNOWN_PRODUCER);
}
END_TEST

START_TEST(five_batches_are_known_again)
{
    for (int i = 0; i < 7; i++) {
        sends(7, 0, 2 * i, 2);
        sends(8, 0, i, 1);
    }
    for (int i = 0; i < 7; i++) {
        ck_assert_int_eq(ask(7, 0, 2 * i, 2), i < 2 ? STATUS_OUT_OF_ORDER_SEQUENCE
                                                    : STATUS_DUPLICATE_SEQUENCE);
        if (i >= 2) {
            ck_assert_int_eq(base, 3 * i);
            ck_assert_int_eq(next, 3 * i + 2);
        }
    }
    /* The same beginning, another length: not the same batch. */
    ck_assert_int_eq(ask(7, 0, 12, 1), STATUS_OUT_OF_ORDER_SEQUENCE);
}
END_TEST

START_TEST(a_newer_epoch_takes_over)
{
    sends(7, 3, 0, 5);
    ck_assert_int_eq(ask(7, 2, 5, 1), STATUS_INVALID_PRODUCER_EPOCH);
    ck_assert_int_eq(ask(7, 4, 5, 1), STATUS_OUT_OF_ORDER_SEQUENCE);
    ck_assert_int_eq(ask(7, 4, 0, 5), STATUS_OK);
    sends(7, 4, 0, 5);
    ck_assert_int_eq(ask(7, 3, 5, 1), STATUS_INVALID_PRODUCER_EPOCH);
    ck_assert_int_eq(ask(7, 4, 0, 5), STATUS_DUPLICATE_SEQUENCE);
    ck_assert_int_eq(base, 5);
}
END_TEST

/* KAFKA-7692: between two batches, and inside of one. */
START_TEST(sequences_wrap_to_zero)
{
    sends(7, 0, INT32_MAX - 2, 3);
    ck_assert_int_eq(ask(7, 0, 0, 4), STATUS_OK);
    sends(8, 0, INT32_MAX - 1, 4);
    ck_assert_int_eq(ask(8, 0, 2, 1), STATUS_OK);
    ck_assert_int_eq(ask(8, 0, INT32_MAX - 1, 4), STATUS_DUPLICATE_SEQUENCE);
    sends(8, 0, 2, 1);
    producers_cut(t, 7);
    ck_assert_int_eq(ask(8, 0, 2, 1), STATUS_OK);
    restarts(7);
    ck_assert_int_eq(ask(8, 0, 2, 1), STATUS_OK);
    ck_assert_int_eq(ask(7, 0, 0, 4), STATUS_OK);
}
END_TEST

/* What is cut off may come again, and nothing else. */
START_TEST(the_cut_goes_through_producers_too)
{
    for (int i = 0; i < 4; i++)
        sends(7, 0, i, 1);
    sends(8, 0, 0, 1);
    producers_cut(t, 2);
    ck_assert_uint_eq(producers_count(t), 1);
    ck_assert_int_eq(ask(7, 0, 1, 1), STATUS_DUPLICATE_SEQUENCE);
    ck_assert_int_eq(ask(7, 0, 2, 1), STATUS_OK);
    ck_assert_int_eq(ask(7, 0, 3, 1), STATUS_OUT_OF_ORDER_SEQUENCE);
    producers_cut(t, 0);
    ck_assert_uint_eq(producers_count(t), 0);
}
END_TEST

/* All that was in flight is gone, but the table has seen more than that once. */
START_TEST(a_producer_whose_batches_are_all_cut_off_goes_on)
{
    for (int i = 0; i < 9; i++)
        sends(7, 0, i, 1);
    producers_cut(t, 4);
    ck_assert_int_eq(ask(7, 0, 4, 1), STATUS_OK);
    ck_assert_int_eq(ask(7, 0, 5, 1), STATUS_OUT_OF_ORDER_SEQUENCE);
    end = 4;
    sends(7, 0, 4, 2);
    ck_assert_int_eq(ask(7, 0, 4, 2), STATUS_DUPLICATE_SEQUENCE);
    ck_assert_int_eq(ask(7, 0, 6, 1), STATUS_OK);
}
END_TEST

START_TEST(silent_producers_are_forgotten)
{
    sends_at(7, 0, 0, 1, 1000);
    sends_at(8, 0, 0, 1, 1500);
    sends_at(9, 0, 0, 1, -1); /* time begins to run now */
    producers_expire(t, 500, 1600);
    ck_assert_int_eq(ask(7, 0, 1, 1), STATUS_UNKNOWN_PRODUCER);
    ck_assert_int_eq(ask(8, 0, 1, 1), STATUS_OK);
    producers_expire(t, 500, 2099);
    ck_assert_uint_eq(producers_count(t), 1);
    ck_assert_int_eq(ask(9, 0, 1, 1), STATUS_OK);
    /* A clock that went back makes nobody older. */
    producers_expire(t, 500, 100);
    producers_expire(t, 500, 599);
    ck_assert_uint_eq(producers_count(t), 1);
    producers_expire(t, 500, 600);
    ck_assert_uint_eq(producers_count(t), 0);
}
END_TEST

START_TEST(too_many_producers_push_out_the_most_silent)
{
    sends(0, 0, 0, 1);
    sends(1, 0, 0, 1);
    sends(0, 0, 1, 1);
    for (int64_t id = 2; id <= PRODUCERS_MAX; id++)
        sends_at(id, 0, 0, 1, 1000 + PRODUCER_RETRY_MS);
    ck_assert_uint_eq(producers_count(t), PRODUCERS_MAX);
    ck_assert_int_eq(ask(1, 0, 1, 1), STATUS_UNKNOWN_PRODUCER);
    ck_assert_int_eq(ask(0, 0, 2, 1), STATUS_OK);
}
END_TEST

/* Only PRODUCERS_MAX are stored, as the releases refuse a larger table. */
START_TEST(a_producer_that_may_retry_is_not_pushed_out)
{
    struct writer w = writer_growing();
    struct producers *stored;
    struct reader r;

    for (int64_t id = 0; id < PRODUCERS_MAX + 2; id++)
        sends_at(id, 0, 0, 1, id == 0 ? 1000 : 1001);
    producers_expire(t, INT64_MAX, 999 + PRODUCER_RETRY_MS);
    ck_assert_int_eq(ask(0, 0, 0, 1), STATUS_DUPLICATE_SEQUENCE);
    producers_write(&w, t, end);
    producers_expire(t, INT64_MAX, 1000 + PRODUCER_RETRY_MS);
    ck_assert_uint_eq(producers_count(t), PRODUCERS_MAX + 1);
    producers_expire(t, INT64_MAX, 1001 + PRODUCER_RETRY_MS);
    ck_assert_uint_eq(producers_count(t), PRODUCERS_MAX);
    r = reader_of(w.data, w.len);
    ck_assert(producers_read(&r, end, &stored));
    producers_free(t);
    t = stored;
    ck_assert_uint_eq(producers_count(t), PRODUCERS_MAX);
    ck_assert_int_eq(ask(1, 0, 1, 1), STATUS_UNKNOWN_PRODUCER);
    ck_assert_int_eq(ask(2, 0, 0, 1), STATUS_DUPLICATE_SEQUENCE);
    store_u32(w.data + 1, PRODUCERS_MAX + 1);
    r = reader_of(w.data, w.len);
    ck_assert(!producers_read(&r, end, &stored));
    writer_release(&w);
}
END_TEST

START_TEST(single_use_ids_do_not_displace_a_producer)
{
    const int64_t wall_ms = _i == 0 ? 1000 : -1; /* served, or replayed at a start */

    sends_at(7, 0, 0, 1, wall_ms);
    for (int64_t n = 0; n <= PRODUCERS_MAX; n++)
        sends_at(PRODUCER_SINGLE_USE + n, 0, 0, 1, wall_ms);
    restarts(end);
    ck_assert_uint_eq(producers_count(t), PRODUCERS_MAX);
    ck_assert_int_eq(ask(7, 0, 0, 1), STATUS_DUPLICATE_SEQUENCE);
    ck_assert_int_eq(ask(PRODUCER_SINGLE_USE + 1, 0, 0, 1), STATUS_OK);
    ck_assert_int_eq(ask(PRODUCER_SINGLE_USE + 2, 0, 0, 1), STATUS_DUPLICATE_SEQUENCE);
}
END_TEST

START_TEST(single_use_ids_are_listed_and_evicted_by_age_among_producers)
{
    struct batch open = batch(PRODUCER_TRANSACTIONAL, 0, 0, 1);
    struct producer_seen seen[4];

    open.attributes = BATCH_TRANSACTIONAL;
    producers_record(&t, &open, 1000);
    end = 1;
    sends_at(PRODUCER_SINGLE_USE, 0, 0, 1, 5000);
    sends_at(8, 0, 0, 1, 9000);
    ck_assert_uint_eq(producers_list(t, seen, 4), 3);
    ck_assert(seen[0].id == 8 && seen[1].id == PRODUCER_SINGLE_USE &&
              seen[2].id == PRODUCER_TRANSACTIONAL);
    producers_evict_oldest(t); /* its transaction is open, so it becomes the newest */
    ck_assert_uint_eq(producers_list(t, seen, 4), producers_count(t));
    ck_assert_int_eq(seen[0].id, PRODUCER_TRANSACTIONAL);
}
END_TEST

START_TEST(a_replay_keeps_no_surplus)
{
    for (int64_t id = 0; id <= PRODUCERS_MAX; id++)
        sends_at(id, 0, 0, 1, -1);
    ck_assert_uint_eq(producers_count(t), PRODUCERS_MAX);
    sends_at(0, 0, 0, 1, 2 * PRODUCER_RETRY_MS); /* the others may be recent */
    ck_assert_uint_eq(producers_count(t), PRODUCERS_MAX + 1);
}
END_TEST

/* The clock went back between two producers. */
START_TEST(expiry_finds_producers_out_of_order)
{
    sends_at(1, 0, 0, 1, 5000);
    sends_at(2, 0, 0, 1, 1000);
    sends_at(3, 0, 0, 1, 4900);
    producers_expire(t, 500, 5100);
    ck_assert_int_eq(ask(2, 0, 1, 1), STATUS_UNKNOWN_PRODUCER);
    ck_assert_uint_eq(producers_count(t), 2);
    producers_expire(t, 500, 5500);
    ck_assert_uint_eq(producers_count(t), 0);
}
END_TEST

START_TEST(who_was_heard_last_is_told_first)
{
    struct producer_seen seen[3];

    ck_assert_uint_eq(producers_list(t, seen, 3), 0);
    sends_at(7, 2, 0, 3, 1000);
    sends_at(8, 0, 0, 1, 2000);
    sends_at(7, 2, 3, 2, 3000);
    ck_assert_uint_eq(producers_list(t, seen, 3), 2);
    ck_assert_int_eq(seen[0].id, 7);
    ck_assert_int_eq(seen[0].epoch, 2);
    ck_assert_int_eq(seen[0].last_sequence, 4);
    ck_assert_int_eq(seen[0].heard_ms, 3000);
    ck_assert_int_eq(seen[1].id, 8);
    sends_at(8, 0, 1, 1, 4000);
    ck_assert_uint_eq(producers_list(t, seen, 1), 1);
    ck_assert_int_eq(seen[0].id, 8);
}
END_TEST

/* What a checkpoint says is what was in the files then. */
START_TEST(the_table_is_written_as_it_was)
{
    restarts(0);
    ck_assert_ptr_null(t);
    for (int i = 0; i < 6; i++) {
        sends(7, 1, 3 * i, 3);
        sends(8, 0, i, 1);
    }
    sends(9, 0, 0, 1);
    restarts(22);
    ck_assert_uint_eq(producers_count(t), 2);
    ck_assert_int_eq(ask(7, 1, 12, 3), STATUS_DUPLICATE_SEQUENCE);
    ck_assert_int_eq(base, 16);
    ck_assert_int_eq(next, 19);
    ck_assert_int_eq(ask(7, 1, 15, 3), STATUS_OK);
    ck_assert_int_eq(ask(7, 0, 15, 3), STATUS_INVALID_PRODUCER_EPOCH);
    ck_assert_int_eq(ask(8, 0, 5, 1), STATUS_OK);
}
END_TEST

/* No byte of it can be damaged or missing so that it does harm: at worst the table is
 * another one. */
START_TEST(damaged_tables_are_refused_or_harmless)
{
    struct writer w = writer_growing();
    struct producers *read;

    for (int i = 0; i < 3; i++)
        sends(7, 1, 3 * i, 3);
    producers_write(&w, t, end);
    for (size_t len = 0; len < w.len; len++) {
        struct reader r = reader_of(w.data, len);

        ck_assert(!producers_read(&r, end, &read));
        ck_assert_ptr_null(read);
    }
    for (size_t i = 0; i < w.len * 8; i++) {
        struct reader r = reader_of(w.data, w.len);

        w.data[i / 8] ^= (uint8_t)(1 << i % 8);
        if (producers_read(&r, end, &read))
            producers_free(read);
        w.data[i / 8] ^= (uint8_t)(1 << i % 8);
    }
    writer_release(&w);
}
END_TEST

START_TEST(a_producer_counts_as_no_older_than_the_one_heard_before_it)
{
    struct producer_seen seen;

    sends_at(1, 0, 0, 1, 200);
    sends_at(2, 0, 0, 1, 100);
    producers_expire(t, 1000, 300);
    ck_assert_uint_eq(producers_list(t, &seen, 1), 1);
    ck_assert_int_eq(seen.id, 2);
    ck_assert_int_eq(seen.heard_ms, 200);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, the_next_sequence_follows_the_last);
    tcase_add_test(tc, a_table_says_that_it_began_late);
    tcase_add_test(tc, five_batches_are_known_again);
    tcase_add_test(tc, a_newer_epoch_takes_over);
    tcase_add_test(tc, sequences_wrap_to_zero);
    tcase_add_test(tc, the_cut_goes_through_producers_too);
    tcase_add_test(tc, a_producer_whose_batches_are_all_cut_off_goes_on);
    tcase_add_test(tc, silent_producers_are_forgotten);
    tcase_add_test(tc, too_many_producers_push_out_the_most_silent);
    tcase_add_test(tc, a_producer_that_may_retry_is_not_pushed_out);
    tcase_add_test(tc, single_use_ids_are_listed_and_evicted_by_age_among_producers);
    tcase_add_loop_test(tc, single_use_ids_do_not_displace_a_producer, 0, 2);
    tcase_add_test(tc, a_replay_keeps_no_surplus);
    tcase_add_test(tc, expiry_finds_producers_out_of_order);
    tcase_add_test(tc, who_was_heard_last_is_told_first);
    tcase_add_test(tc, the_table_is_written_as_it_was);
    tcase_add_test(tc, damaged_tables_are_refused_or_harmless);
    tcase_add_test(tc, a_producer_counts_as_no_older_than_the_one_heard_before_it);
}
