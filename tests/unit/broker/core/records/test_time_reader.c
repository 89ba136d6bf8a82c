/* SPDX-License-Identifier: Apache-2.0
 *
 * The order and pace of the reads of record_time.c. The log is on disk only, and its
 * index has one entry: time 500 at offset 0. */
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

enum { INDEXED_MS = 500, PAUSE_MS = 5, UNUSED_MS = 60000, REMEMBERED = 256 };

static struct partition *p;
static struct log_header_read *pending;

void __wrap_log_read_headers(struct log *log, struct log_header_read *read);
int64_t __wrap_log_indexed_time(const struct log *log, int64_t offset, int64_t *from);

void __wrap_log_read_headers(struct log *log, struct log_header_read *read)
{
    ck_assert_ptr_null(pending);
    read->is_interrupted = false;
    read->bytes = 0;
    pending = read;
}

int64_t __wrap_log_indexed_time(const struct log *log, int64_t offset, int64_t *from)
{
    *from = 0;
    return INDEXED_MS;
}

static void setup(void)
{
    scene_open(1);
    p = scene.records[0].local;
    scene_fill(p, 5, 300);
    partition_told(p, 300);
    scene_elect(1);
    scene.media->mood.cold = true;
    pending = NULL;
}

static int64_t time_at(int64_t offset)
{
    return record_time_find(&scene.node, p, offset);
}

/* The offset that is read after a pause; -1: none. */
static int64_t next_read(void)
{
    scene_pass_ms(PAUSE_MS);
    return pending != NULL ? pending->offset : -1;
}

/* The read finds the batches from `from` to `to`. */
static void complete_read(int64_t from, int64_t to)
{
    struct log_header_read *read = pending;
    struct batch b;

    pending = NULL;
    for (; from < to; from += 2) {
        ck_assert(!batch_parse(scene_batch(from, 5), &b));
        read->visit(read, from, &b);
    }
    read->done(read);
}

START_TEST(the_offset_that_is_asked_for_most_is_read_first)
{
    time_at(10);
    time_at(20);
    time_at(20);
    time_at(22);
    ck_assert_int_eq(next_read(), 20);
    time_at(30);
    ck_assert_int_eq(scene_timer_ms(), -1);
    complete_read(20, 22);
    ck_assert_int_eq(next_read(), 10);
    complete_read(10, 12);
    ck_assert_int_eq(next_read(), 22);
    pending->bytes = 20000;
    complete_read(22, 32);
    ck_assert_int_eq(scene_timer_ms(), PAUSE_MS + 10);
    scene_pass_ms(10);
    ck_assert_int_eq(next_read(), -1);
    ck_assert_int_eq(time_at(30), 1030);
    ck_assert_int_eq(time_at(14), 1010); /* the nearest earlier record */
    ck_assert_int_eq(time_at(28), 1022);
    ck_assert_int_eq(next_read(), 14);
}
END_TEST

START_TEST(only_an_interrupted_read_is_repeated)
{
    time_at(10);
    ck_assert_int_eq(next_read(), 10);
    pending->is_interrupted = _i;
    complete_read(0, 0);
    ck_assert_int_eq(next_read(), _i ? 10 : -1);
    ck_assert_int_eq(time_at(10), INDEXED_MS);
    ck_assert_int_eq(scene_timer_ms(), -1);
}
END_TEST

START_TEST(a_read_that_misses_its_offset_gives_no_later_time)
{
    time_at(10);
    ck_assert_int_eq(next_read(), 10);
    complete_read(_i ? 12 : 4, _i ? 14 : 8);
    ck_assert_int_eq(time_at(10), _i ? INDEXED_MS : 1006);
}
END_TEST

START_TEST(nothing_is_read_after_a_minute_an_election_or_a_stop)
{
    time_at(10);
    if (_i == 1)
        scene_elect(1);
    scene.node.stopping = _i == 2;
    scene_pass_ms(_i == 0 ? UNUSED_MS : 1);
    ck_assert_ptr_null(pending);
}
END_TEST

START_TEST(a_full_table_takes_a_new_lowest_offset_and_drops_unused_ones)
{
    for (int64_t i = 0; i < REMEMBERED; i++)
        time_at(10 + i);
    ck_assert_int_eq(next_read(), 10);
    complete_read(10, 300);
    time_at(290);
    ck_assert_int_eq(next_read(), -1);
    time_at(0);
    ck_assert_int_eq(next_read(), 0);
    complete_read(0, 2);
    scene_pass_ms(UNUSED_MS);
    ck_assert_int_eq(time_at(0), 1000);
    ck_assert_int_eq(time_at(290), 1000);
    ck_assert_int_eq(next_read(), 290);
}
END_TEST

START_TEST(the_search_for_the_last_record_survives_an_interrupted_read)
{
    int64_t end;

    partition_append_marker(p, (struct marker){PRODUCER_TRANSACTIONAL, 0, true}, 0);
    scene_fill(p, 6, 303);
    partition_raise(p, 303);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(record_time_find_end(&scene.node, p, false, &end),
                         STATUS_OFFSET_NOT_AVAILABLE);
        ck_assert_int_eq(next_read(), 302);
        pending->is_interrupted = i == 0;
        complete_read(0, 0);
    }
    ck_assert_int_eq(record_time_find_end(&scene.node, p, false, &end), STATUS_OK);
    ck_assert_int_eq(end, 303);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, scene_close);
    tcase_add_test(tc, the_offset_that_is_asked_for_most_is_read_first);
    tcase_add_loop_test(tc, only_an_interrupted_read_is_repeated, 0, 2);
    tcase_add_loop_test(tc, a_read_that_misses_its_offset_gives_no_later_time, 0, 2);
    tcase_add_loop_test(tc, nothing_is_read_after_a_minute_an_election_or_a_stop, 0, 3);
    tcase_add_test(tc, a_full_table_takes_a_new_lowest_offset_and_drops_unused_ones);
    tcase_add_test(tc, the_search_for_the_last_record_survives_an_interrupted_read);
}
