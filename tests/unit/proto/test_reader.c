/* SPDX-License-Identifier: Apache-2.0
 *
 * The partition reader. test_progress.c of libleat has a model of unclean elections. */
#include "proto/reader/lag.h"
#include "proto/reader/partition_reader.h"
#include "proto/reader/read_position.h"
#include "proto/record/build.h"
#include "proto/record/marker.h"
#include "tests/support/suite.h"

#include <string.h>

#define A (PRODUCER_TRANSACTIONAL + 1)
#define B (PRODUCER_TRANSACTIONAL + 2)

static uint8_t memory[2048];
static struct writer batches;
static Leat__FetchResult result;

static void setup(void)
{
    batches = writer_fixed(memory, sizeof memory);
    leat__fetch_result__init(&result);
}

static void append(int64_t offset, struct bytes batch)
{
    write_bytes(&batches, batch.data, batch.len);
    store_u64(batches.data + batches.len - batch.len, (uint64_t)offset);
}

static void append_record(int64_t offset, int64_t producer_id)
{
    struct build b;
    struct bytes out;

    build_init(&b);
    b.attributes = producer_id > 0 ? BATCH_TRANSACTIONAL : 0;
    build_begin(&b);
    build_add(&b, 1, bytes_of("k"), bytes_of("v"), NULL, 0);
    ck_assert(
        !build_finish(&b, CODEC_NONE, (struct build_producer){producer_id, 0, 0}, &out));
    append(offset, out);
    build_release(&b);
}

static void append_marker(int64_t offset, int64_t producer_id, bool is_commit)
{
    uint8_t data[MARKER_BYTES];

    marker_build((struct marker){producer_id, 0, is_commit}, 1, data);
    append(offset, (struct bytes){data, sizeof data});
}

/* D: delivered, s: skipped, _: a gap before it, !: corrupt. */
static const char *read_from(int64_t offset)
{
    static char text[64];
    struct partition_reader r =
        partition_reader_of(&result, (struct bytes){batches.data, batches.len}, offset);
    struct read_batch b;
    enum status st;
    size_t len = 0;

    memset(text, 0, sizeof text);
    while (!(st = partition_reader_next(&r, &b))) {
        if (b.follows_gap)
            text[len++] = '_';
        text[len++] = b.role == BATCH_DELIVERED ? 'D' : 's';
    }
    if (st != STATUS_AGAIN)
        text[len] = '!';
    partition_reader_release(&r);
    return text;
}

START_TEST(an_abort_reaches_to_its_producers_marker)
{
    int64_t producers[] = {A, B}, offsets[] = {0, 6};

    append_record(1, A);
    append_record(2, B);
    append_marker(3, A, false);
    append_record(4, A);
    append_marker(5, B, true);
    append_record(6, B);
    append_record(9, -1);
    ck_assert_str_eq(read_from(1), "DDsDsD_D");
    result.aborted_producers = producers;
    result.aborted_offsets = offsets;
    result.n_aborted_producers = result.n_aborted_offsets = 2;
    ck_assert_str_eq(read_from(0), "_sDsDss_D");
    ck_assert_str_eq(read_from(5), "ssssss_D");
    offsets[0] = 7;
    ck_assert_str_eq(read_from(1), "!");
    result.n_aborted_offsets = 1;
    ck_assert_str_eq(read_from(1), "!");
}
END_TEST

START_TEST(only_a_later_batch_may_be_cut_and_none_may_go_back)
{
    append_record(0, -1);
    const size_t size = batches.len;

    append_record(0, -1);
    ck_assert_str_eq(read_from(0), "D!");
    for (batches.len--; batches.len > 0; batches.len--)
        ck_assert_str_eq(read_from(0), batches.len >= size ? "D" : "!");
}
END_TEST

START_TEST(a_result_tells_deletion_from_divergence_and_failure)
{
    result.log_start = 10;
    result.high_watermark = 20;
    result.unstable = 3;
    ck_assert_int_eq(read_verdict_of(&result, 10), READ_BATCHES);
    ck_assert_int_eq(read_end_of(&result, false), 20);
    ck_assert_int_eq(read_end_of(&result, true), 17);
    result.diverging_epoch = -1;
    ck_assert_int_eq(read_verdict_of(&result, 10), READ_DIVERGED);
    result.error = STATUS_OFFSET_OUT_OF_RANGE;
    ck_assert_int_eq(read_verdict_of(&result, 9), READ_DELETED);
    ck_assert_int_eq(read_verdict_of(&result, 21), READ_FAILED);
}
END_TEST

START_TEST(without_a_common_epoch_a_reader_returns_to_its_origin)
{
    struct read_position read = read_position_at(100), p;

    read_position_advance(&read, 110, 5);
    p = read;
    ck_assert(!read_position_rewind(&p, 3, 130, 0));
    ck_assert_int_eq(p.offset, 100);
    ck_assert_int_eq(p.epoch, 3);
    p = read;
    ck_assert(read_position_rewind(&p, -1, -1, 40));
    ck_assert_int_eq(p.offset, 40);
    ck_assert_int_eq(p.epoch, 0);
}
END_TEST

START_TEST(lag_counts_from_the_commit_or_the_start)
{
    ck_assert_int_eq(lag_of_partition(15, 10, 20), 5);
    ck_assert_int_eq(lag_of_partition(5, 10, 20), 10);
    ck_assert_int_eq(lag_of_partition(-1, 10, 20), 10);
    ck_assert_int_eq(lag_of_partition(25, 10, 20), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, NULL);
    tcase_add_test(tc, an_abort_reaches_to_its_producers_marker);
    tcase_add_test(tc, only_a_later_batch_may_be_cut_and_none_may_go_back);
    tcase_add_test(tc, a_result_tells_deletion_from_divergence_and_failure);
    tcase_add_test(tc, without_a_common_epoch_a_reader_returns_to_its_origin);
    tcase_add_test(tc, lag_counts_from_the_commit_or_the_start);
}
