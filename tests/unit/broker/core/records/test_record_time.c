/* SPDX-License-Identifier: Apache-2.0
 *
 * The time of the record at an offset, as LOG_STATS reports it. */
#include "broker/core/metadata/image.h"
#include "broker/core/records/record_time.h"
#include "broker/core/records/records.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/asks.h"

#include <string.h>

enum { LONG_BATCH = 3000 }; /* records, one a millisecond */

static struct fake_wire *w;
static int64_t first_ms;

static struct topic *topic(const char *name)
{
    return image_topic(fake_wire_node(w, 0)->image, bytes_of(name));
}

static void produce(const char *name, int32_t records, int64_t time_ms)
{
    const struct ask_batch b = {.records = records, .bytes = 1, .time_ms = time_ms};

    ask_produce(
        w, &(struct ask_produce){.topic = name, .acks = -1, .batches = &b, .count = 1});
    fake_wire_run(w);
}

static void setup(void)
{
    w = fake_wire_new(1);
    first_ms = fake_wire_now(w).wall_ms - 100000;
    ask_from(0);
    ask_create(w, "t", 1);
    fake_wire_run(w);
    produce("t", LONG_BATCH, first_ms);
    produce("t", 10, first_ms + 50000);
}

static void teardown(void)
{
    fake_wire_free(w);
}

static void ask_stats(Leat__LogStatsRequest *q)
{
    fake_wire_pose_as(w, 1);
    fake_wire_ask(w, 0, RPC_LOG_STATS, &q->base, (struct bytes){0});
    fake_wire_pose_as(w, -1);
    fake_wire_run(w);
}

static int64_t reported_ms(int64_t offset)
{
    Leat__LogStatsRequest q = LEAT__LOG_STATS_REQUEST__INIT;
    int32_t partition = 0;

    q.topic_ids = (ProtobufCBinaryData){UUID_BYTES, topic("t")->id.id};
    q.partitions = &partition;
    q.offsets = &offset;
    q.n_partitions = q.n_offsets = 1;
    ask_stats(&q);
    return ((const Leat__LogStatsResponse *)(const void *)fake_wire_answer(w))
        ->timestamps_ms[0];
}

static void expect_found(int64_t offset, int64_t timestamp_ms, bool is_estimate)
{
    const struct record_time found =
        record_time_find(topic("t")->partitions[0].local, offset);

    ck_assert_int_eq(found.timestamp_ms, timestamp_ms);
    ck_assert(found.is_estimate == is_estimate);
}

START_TEST(a_header_in_memory_suffices_unless_the_batch_spans_more_than_a_second)
{
    expect_found(0, first_ms, false);
    expect_found(LONG_BATCH + 3, first_ms + 50009, false);
    expect_found(7, first_ms + LONG_BATCH - 1, true);
    ck_assert_int_eq(reported_ms(7), first_ms + 7);
    expect_found(7, first_ms + 7, false);
    ck_assert_int_eq(reported_ms(LONG_BATCH + 10), -1);
}
END_TEST

START_TEST(records_on_disk_are_estimated_until_read_and_the_last_eight_are_kept)
{
    fake_wire_close(w);
    fake_wire_open(w);
    fake_wire_run(w);
    expect_found(LONG_BATCH, first_ms + 50009, true);
    for (int64_t i = 0; i < 9; i++)
        ck_assert_int_eq(reported_ms(LONG_BATCH + i), first_ms + 50000 + i);
    expect_found(LONG_BATCH, first_ms + 50009, true);
    expect_found(LONG_BATCH + 1, first_ms + 50001, false);
    record_time_remember(topic("t")->partitions[0].local, LONG_BATCH + 8, 1);
    expect_found(LONG_BATCH + 1, first_ms + 50001, false);
}
END_TEST

START_TEST(the_brokers_time_counts_where_the_topic_goes_by_it)
{
    ask_alter(w, "t", 0, "message.timestamp.type", "LogAppendTime");
    fake_wire_run(w);
    produce("t", 10, first_ms);
    expect_found(LONG_BATCH + 10, fake_wire_now(w).wall_ms, false);
}
END_TEST

START_TEST(columns_of_different_lengths_and_too_many_rows_are_refused)
{
    static uint8_t ids[4097 * UUID_BYTES];
    Leat__LogStatsRequest q = LEAT__LOG_STATS_REQUEST__INIT;

    q.topic_ids = (ProtobufCBinaryData){UUID_BYTES, ids};
    ask_stats(&q);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(w), "INVALID_REQUEST"));
    q.topic_ids.len = 0;
    q.traffic_topic_ids = (ProtobufCBinaryData){sizeof ids, ids};
    ask_stats(&q);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(w), "INVALID_REQUEST"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc,
                   a_header_in_memory_suffices_unless_the_batch_spans_more_than_a_second);
    tcase_add_test(tc,
                   records_on_disk_are_estimated_until_read_and_the_last_eight_are_kept);
    tcase_add_test(tc, the_brokers_time_counts_where_the_topic_goes_by_it);
    tcase_add_test(tc, columns_of_different_lengths_and_too_many_rows_are_refused);
}
