/* SPDX-License-Identifier: Apache-2.0
 *
 * The time of the record at an offset, as LOG_STATS reports it. */
#include "broker/core/metadata/image.h"
#include "broker/core/records/records_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/asks.h"

#include <string.h>

enum {
    LONG_BATCH = 3000,         /* records, one a millisecond */
    SINGLES = LONG_BATCH + 10, /* the end offset after setup */
    SINGLES_MS = 60000,
};

static struct fake_wire *w;
static int64_t first_ms;

static struct topic *topic(const char *name)
{
    return image_topic(fake_wire_node(w, 0)->image, bytes_of(name));
}

static void produce_sized(const char *name, int32_t records, size_t bytes,
                          int64_t time_ms)
{
    const struct ask_batch b = {.records = records, .bytes = bytes, .time_ms = time_ms};

    ask_produce(
        w, &(struct ask_produce){.topic = name, .acks = -1, .batches = &b, .count = 1});
    fake_wire_run(w);
}

static void produce(const char *name, int32_t records, int64_t time_ms)
{
    produce_sized(name, records, 1, time_ms);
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

/* Afterwards all records are on disk only. */
static void restart(void)
{
    fake_wire_close(w);
    fake_wire_open(w);
    fake_wire_run(w);
}

static const struct record_time_reader *reader(void)
{
    return &fake_wire_node(w, 0)->records->time_reader;
}

/* Returns how long the reads and their pauses took. */
static int64_t finish_reads(void)
{
    int64_t ms = 0;

    for (; reader()->is_busy; ms++)
        fake_wire_pass_ms(w, 1);
    return ms;
}

/* Batches of one record each, a millisecond apart. */
static void produce_singles(int count, size_t bytes)
{
    for (int i = 0; i < count; i++)
        produce_sized("t", 1, bytes, first_ms + SINGLES_MS + i);
}

START_TEST(a_record_has_the_first_timestamp_of_its_batch)
{
    ck_assert_int_eq(reported_ms(0), first_ms);
    ck_assert_int_eq(reported_ms(7), first_ms);
    ck_assert_int_eq(reported_ms(LONG_BATCH + 3), first_ms + 50000);
    ck_assert_int_eq(reported_ms(SINGLES), -1);
    ck_assert(!reader()->is_busy);
}
END_TEST

START_TEST(an_answer_does_not_wait_for_the_disk_and_is_never_too_young)
{
    produce_singles(4, 100000);
    restart();
    ck_assert_int_eq(reported_ms(7), -1);
    ck_assert_int_eq(reported_ms(SINGLES + 3), first_ms + SINGLES_MS + 2);
    ck_assert_uint_eq(reader()->bytes_read, 0);
    finish_reads();
    ck_assert_int_eq(reported_ms(7), first_ms);
    ck_assert_int_eq(reported_ms(SINGLES + 3), first_ms + SINGLES_MS + 3);
}
END_TEST

START_TEST(an_estimate_in_the_future_is_not_given)
{
    produce_sized("t", 1, 100000, fake_wire_now(w).wall_ms + 600000);
    produce("t", 1, first_ms);
    restart();
    ck_assert_int_eq(reported_ms(SINGLES + 1), -1);
    finish_reads();
    ck_assert_int_eq(reported_ms(SINGLES + 1), first_ms);
}
END_TEST

START_TEST(reads_are_small_and_paced_however_large_the_batches)
{
    int64_t ms;

    produce_singles(10, 300000);
    restart();
    for (int i = 1; i < 10; i++)
        reported_ms(SINGLES + i);
    ms = finish_reads();
    ck_assert_uint_le(reader()->bytes_read, 9 * 40000);
    ck_assert_uint_le(reader()->bytes_read, (uint64_t)ms * 2000);
    for (int i = 1; i < 10; i++)
        ck_assert_int_eq(reported_ms(SINGLES + i), first_ms + SINGLES_MS + i);
}
END_TEST

START_TEST(reading_ends_with_more_stalled_offsets_than_are_remembered)
{
    enum { COUNT = 300, REMEMBERED = 256 };
    uint64_t bytes = 0;

    produce_singles(COUNT, 1);
    restart();
    for (int round = 0; round < 5; round++) {
        int exact = 0;

        for (int i = COUNT - 1; i >= 0; i--) {
            const int64_t ms = reported_ms(SINGLES + i) - first_ms - SINGLES_MS;

            ck_assert(ms <= i && (round == 0 || ms >= 0));
            exact += ms == i;
        }
        finish_reads();
        ck_assert(round == 0 || (exact == REMEMBERED && reader()->bytes_read == bytes));
        bytes = reader()->bytes_read;
        fake_wire_pass_ms(w, 20000);
    }
    /* The other groups have gone on, which makes room. */
    fake_wire_pass_ms(w, 60000);
    reported_ms(SINGLES + COUNT - 1);
    finish_reads();
    ck_assert_int_eq(reported_ms(SINGLES + COUNT - 1), first_ms + SINGLES_MS + COUNT - 1);
}
END_TEST

START_TEST(a_header_that_is_too_far_from_an_index_entry_gets_an_earlier_time)
{
    ask_alter(w, "t", 0, "index.interval.bytes", "16000000");
    fake_wire_run(w);
    produce_singles(40, 40000);
    restart();
    reported_ms(SINGLES + 39);
    finish_reads();
    ck_assert_int_gt(reported_ms(SINGLES + 39), first_ms + SINGLES_MS);
    ck_assert_int_lt(reported_ms(SINGLES + 39), first_ms + SINGLES_MS + 39);
    ck_assert(!reader()->is_busy);
}
END_TEST

START_TEST(the_previous_segment_gives_the_estimate_at_the_beginning_of_one)
{
    ask_alter(w, "t", 0, "segment.bytes", "1048576");
    fake_wire_run(w);
    produce_singles(3, 600000);
    restart();
    ck_assert_int_eq(reported_ms(SINGLES + 2), first_ms + SINGLES_MS + 1);
    finish_reads();
    ck_assert_int_eq(reported_ms(SINGLES + 2), first_ms + SINGLES_MS + 2);
}
END_TEST

/* The read of offset 7 starts in the next turn. */
static void schedule_read(void)
{
    struct instant now;

    restart();
    reported_ms(7);
    now = fake_wire_now(w);
    now.mono_ms++;
    fake_wire_clock(w, now);
}

START_TEST(a_topic_may_be_deleted_or_the_broker_stopped_during_a_read)
{
    schedule_read();
    for (int steps = 0; steps < _i / 2; steps++)
        fake_wire_step(w);
    if (_i % 2 == 0) {
        ask_delete(w, "t");
        fake_wire_run(w);
        finish_reads();
    }
}
END_TEST

/* The log may have been truncated in between. The epoch changes before the read or
 * during it. */
START_TEST(a_new_leader_epoch_discards_what_was_asked_for)
{
    schedule_read();
    if (_i == 1)
        fake_wire_turn(w);
    ck_assert((reader()->reading != NULL) == (_i == 1));
    node_partition(fake_wire_node(w, 0), topic("t")->id, 0)->leader_epoch++;
    if (_i == 0) {
        finish_reads();
        ck_assert_uint_eq(reader()->bytes_read, 0);
    }
    ck_assert_int_eq(reported_ms(7), -1);
    ck_assert_int_eq(reported_ms(7), -1);
    finish_reads();
    ck_assert_int_eq(reported_ms(7), first_ms);
}
END_TEST

START_TEST(the_brokers_time_counts_where_the_topic_goes_by_it)
{
    ask_alter(w, "t", 0, "message.timestamp.type", "LogAppendTime");
    fake_wire_run(w);
    produce("t", 10, first_ms);
    ck_assert_int_eq(reported_ms(SINGLES), fake_wire_now(w).wall_ms);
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
    tcase_add_test(tc, a_record_has_the_first_timestamp_of_its_batch);
    tcase_add_test(tc, an_answer_does_not_wait_for_the_disk_and_is_never_too_young);
    tcase_add_test(tc, an_estimate_in_the_future_is_not_given);
    tcase_add_test(tc, reads_are_small_and_paced_however_large_the_batches);
    tcase_add_test(tc, reading_ends_with_more_stalled_offsets_than_are_remembered);
    tcase_add_test(tc, a_header_that_is_too_far_from_an_index_entry_gets_an_earlier_time);
    tcase_add_test(tc, the_previous_segment_gives_the_estimate_at_the_beginning_of_one);
    tcase_add_loop_test(tc, a_topic_may_be_deleted_or_the_broker_stopped_during_a_read, 0,
                        8);
    tcase_add_loop_test(tc, a_new_leader_epoch_discards_what_was_asked_for, 0, 2);
    tcase_add_test(tc, the_brokers_time_counts_where_the_topic_goes_by_it);
    tcase_add_test(tc, columns_of_different_lengths_and_too_many_rows_are_refused);
}
