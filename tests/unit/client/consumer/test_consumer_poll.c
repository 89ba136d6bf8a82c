/* SPDX-License-Identifier: Apache-2.0
 *
 * What a poll returns, and what happens while the program holds it. */
#include "client/consumer/patterns.h"
#include "tests/support/suite.h"
#include "tests/unit/client/consumer/consumer_scene.h"
#include "tests/unit/client/virtual_clock.h"

#include <stdio.h>
#include <stdlib.h>

struct told {
    int revoked, ends;
    int64_t end;
};

static void note_rebalance(leat_consumer *c, enum leat_rebalance what,
                           const leat_offset *partitions, size_t count, void *arg)
{
    ((struct told *)arg)->revoked += what == LEAT_REVOKED ? (int)count : 0;
}

static void note_end(leat_consumer *c, const leat_offset *end, void *arg)
{
    struct told *events = arg;

    events->ends++;
    events->end = end->offset;
    leat_consumer_wakeup(c);
}

static size_t poll_count(leat_consumer *c)
{
    leat_batch *batch = poll_batch(c);
    const size_t count = leat_batch_len(batch);

    leat_batch_free(batch);
    return count;
}

START_TEST(max_poll_records_splits_and_joins_batches)
{
    leat_consumer *c =
        open_with(CONF("max.poll.records", "4", "enable.auto.commit", "false"));

    topic_of("orders", 1);
    append_as("orders", 0, 6, _i == 0 ? CODEC_NONE : CODEC_LZ4);
    append("orders", 0, 2);
    append("orders", 0, 1);
    subscribe(c, "orders");
    for (int64_t done = 0; done < 9;) {
        const size_t count = poll_count(c);

        ck_assert_uint_eq(count, done < 8 ? 4 : 1);
        done += (int64_t)count;
        ck_assert_int_eq(leat_consumer_commit_returned(c, WAIT_MS, &error), LEAT_OK);
        ck_assert_int_eq(committed("orders", 0), done);
    }
}
END_TEST

/* Each record arrives in a fetch response of its own. */
static void append_singly(int32_t partition, int count, enum codec codec)
{
    for (int i = 0; i < count; i++) {
        append_as("orders", partition, 1, codec);
        virtual_clock_settle();
    }
}

/* Subscribed to an empty topic, with its fetch waiting at the broker. */
static leat_consumer *open_at_end(int32_t partitions, const char *const *settings)
{
    leat_consumer *c = open_with(settings);
    leat_batch *batch;

    topic_of("orders", partitions);
    subscribe(c, "orders");
    ck_assert_int_eq(leat_consumer_poll(c, &batch, 200, &error), 0);
    return c;
}

START_TEST(a_poll_joins_buffered_responses_up_to_max_poll_records)
{
    leat_consumer *c = open_at_end(1, CONF("max.poll.records", "30"));
    leat_batch *batch;

    append_singly(0, 50, _i == 0 ? CODEC_NONE : CODEC_LZ4);
    ck_assert_int_gt(fake_broker_seen(broker, RPC_FETCH), 50);
    batch = poll_batch(c);
    ck_assert_uint_eq(leat_batch_len(batch), 30);
    ck_assert_uint_eq(poll_count(c), 20);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 30);
    for (size_t i = 0; i < 30; i++) {
        char value[8];
        const int len = snprintf(value, sizeof value, "v%zu", i);

        ck_assert_int_eq(leat_batch_at(batch, i)->offset, (int64_t)i);
        ck_assert_mem_eq(leat_batch_at(batch, i)->value.data, value, (size_t)len);
    }
    leat_batch_free(batch);
}
END_TEST

START_TEST(responses_are_joined_up_to_500_records)
{
    leat_consumer *c = open_at_end(1, NULL);

    for (int i = 0; i < 17; i++) {
        append("orders", 0, 30);
        virtual_clock_settle();
    }
    ck_assert_uint_eq(poll_count(c), 500);
    ck_assert_uint_eq(poll_count(c), 10);
}
END_TEST

START_TEST(a_slow_program_gets_work_for_a_quarter_of_its_poll_interval)
{
    leat_consumer *c = open_at_end(1, CONF("max.poll.interval.ms", "2000"));

    append_singly(0, 2, CODEC_NONE);
    ck_assert_uint_eq(poll_count(c), 2);
    append_singly(0, 30, CODEC_NONE);
    virtual_clock_advance(200);
    ck_assert_uint_eq(poll_count(c), 5);
    ck_assert_uint_eq(poll_count(c), 25);
}
END_TEST

START_TEST(a_backlog_does_not_starve_another_partition)
{
    leat_consumer *c = open_at_end(2, CONF("max.poll.records", "10"));

    for (int i = 0; i < 9; i++) {
        append("orders", 0, 7);
        virtual_clock_settle();
    }
    append_singly(1, 1, CODEC_NONE);
    ck_assert_uint_eq(poll_count(c), 10);
    ck_assert_uint_eq(poll_count(c), 4);
    ck_assert_uint_eq(poll_count(c), 1);
}
END_TEST

START_TEST(responses_of_two_leader_epochs_are_not_joined)
{
    leat_consumer *c = open_at_end(1, NULL);

    append_singly(0, 3, CODEC_NONE);
    fake_broker_lose(broker, "orders", 0, 3);
    append_singly(0, 2, CODEC_NONE);
    virtual_clock_advance(200);
    ck_assert_uint_eq(poll_count(c), 3);
    ck_assert_uint_eq(poll_count(c), 2);
}
END_TEST

START_TEST(joined_responses_stay_within_partition_fetch_bytes)
{
    leat_consumer *c = open_at_end(1, CONF("partition.fetch.bytes", "1K"));

    for (int i = 0; i < 3; i++) {
        append("orders", 0, 30); /* about 390 bytes */
        virtual_clock_settle();
    }
    ck_assert_uint_eq(poll_count(c), 60);
    ck_assert_uint_eq(poll_count(c), 30);
}
END_TEST

/* Four records arrive during each batch, as at 400 a second with 10 ms per batch. */
START_TEST(a_poll_and_commit_loop_stays_within_one_poll_per_partition)
{
    const int32_t partitions = _i == 0 ? 1 : 100;
    leat_consumer *c = open_at_end(partitions, NULL);
    int written = 0, returned = 0;

    for (int polls = 0; polls < 200; polls++) {
        for (int i = 0; i < 4; i++)
            append_singly(written++ % partitions, 1, CODEC_NONE);
        returned += (int)poll_count(c);
        ck_assert_int_eq(leat_consumer_commit_returned(c, WAIT_MS, &error), LEAT_OK);
        ck_assert_int_le(written - returned, 4 * (partitions - 1));
    }
    for (int polls = 0; returned < written; polls++) {
        ck_assert_int_lt(polls, partitions);
        returned += (int)poll_count(c);
    }
    ck_assert_int_eq(returned, written);
}
END_TEST

static bool has_heartbeats(void *wanted)
{
    leat_stats stats = {.size = sizeof stats};

    ck_assert_int_eq(leat_client_stats(client, &stats), LEAT_OK);
    return stats.heartbeats >= *(uint64_t *)wanted;
}

static bool has_revoked(void *events)
{
    return ((struct told *)events)->revoked > 0;
}

/* Partition 1 is revoked. A callback that commits would cover a batch of the other, too.
 */
START_TEST(a_partition_is_kept_until_its_batch_is_done)
{
    const int32_t partition = _i / 2;
    leat_consumer *c = open_with(NULL);
    leat_stats stats = {.size = sizeof stats};
    struct told events = {0};
    leat_batch *batch;
    uint64_t wanted;

    topic_of("orders", 2);
    append("orders", partition, 10);
    leat_consumer_on_rebalance(c, note_rebalance, &events);
    subscribe(c, "orders");
    batch = poll_batch(c);
    subscribe(open_with(NULL), "orders");
    ck_assert_int_eq(leat_client_stats(client, &stats), LEAT_OK);
    wanted = stats.heartbeats + 20;
    dispatch_until(has_heartbeats, &wanted);
    ck_assert_int_eq(events.revoked, 0);
    if (_i % 2 == 0)
        ck_assert_int_eq(leat_consumer_ack(c, leat_batch_at(batch, 9)), LEAT_OK);
    else
        ck_assert_int_eq(leat_consumer_commit_returned(c, WAIT_MS, &error), LEAT_OK);
    leat_batch_free(batch);
    dispatch_until(has_revoked, &events);
    if (partition == 1)
        ck_assert_int_eq(committed("orders", 1), 10);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

START_TEST(a_new_subscription_or_assignment_revokes_first)
{
    leat_consumer *c = open_with(NULL);
    struct told events = {0};

    topic_of("orders", 2);
    append("orders", 0, 10);
    leat_consumer_on_rebalance(c, note_rebalance, &events);
    subscribe(c, "orders");
    next_offset(c);
    next_offset(c);
    if (_i == 0)
        subscribe(c, "orders");
    else
        assign(c, "orders", 0, LEAT_OFFSET_COMMITTED);
    ck_assert_int_eq(events.revoked, 2);
    ck_assert_int_eq(next_offset(c), 1);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

START_TEST(records_of_a_lost_partition_are_not_confirmed)
{
    leat_consumer *c = open_with(NULL);
    leat_stats stats = {.size = sizeof stats};
    uint64_t wanted;

    topic_of("orders", 1);
    append("orders", 0, 10);
    subscribe(c, "orders");
    poll_count(c);
    fake_groups_expel(groups);
    ck_assert_int_eq(leat_client_stats(client, &stats), LEAT_OK);
    wanted = stats.heartbeats + 10;
    dispatch_until(has_heartbeats, &wanted);
    ck_assert_int_eq(leat_consumer_commit_returned(c, WAIT_MS, &error),
                     LEAT_E_NOT_ASSIGNED);
    ck_assert_int_eq(next_offset(c), 0);
    ck_assert_int_eq(leat_consumer_commit_returned(c, WAIT_MS, &error), LEAT_OK);
}
END_TEST

START_TEST(reset_error_waits_for_a_seek)
{
    leat_consumer *c = open_with(CONF("auto.offset.reset", "error"));
    const leat_record *record;
    int64_t position;

    topic_of("orders", 1);
    append("orders", 0, 10);
    assign(c, "orders", 0, _i == 0 ? LEAT_OFFSET_COMMITTED : 11);
    ck_assert_int_eq(leat_consumer_next(c, &record, WAIT_MS, &error), -1);
    ck_assert_int_eq(error.code, LEAT_E_NO_OFFSET);
    ck_assert_int_eq(leat_consumer_position(c, "orders", 0, &position), LEAT_E_NO_OFFSET);
    ck_assert_int_eq(leat_consumer_seek(c, "orders", 0, 7, &error), LEAT_OK);
    ck_assert_int_eq(next_offset(c), 7);
}
END_TEST

START_TEST(each_end_is_told_once_after_its_records)
{
    leat_consumer *c = open_with(CONF("fetch.max.wait.ms", "5"));
    struct told events = {0};
    const leat_record *record;

    topic_of("orders", 1);
    leat_consumer_on_end(c, note_end, &events);
    assign(c, "orders", 0, 0);
    for (int round = 1; round <= 3; round++) {
        ck_assert_int_eq(leat_consumer_next(c, &record, WAIT_MS, &error), 0);
        ck_assert_int_eq(leat_consumer_next(c, &record, 20, &error), 0);
        ck_assert_int_eq(events.ends, round);
        ck_assert_int_eq(events.end, 3 * (round - INT64_C(1)));
        append("orders", 0, 3);
        ck_assert_uint_eq(poll_count(c), 3);
        ck_assert_int_eq(events.ends, round);
    }
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

static bool has_two_ends(void *events)
{
    return ((struct told *)events)->ends == 2;
}

START_TEST(no_end_is_told_during_a_batch_of_another_partition)
{
    leat_consumer *c = open_with(CONF("fetch.max.wait.ms", "5"));
    leat_stats stats = {.size = sizeof stats};
    struct told events = {0};
    leat_batch *batch;
    uint64_t wanted;

    topic_of("orders", 2);
    append("orders", 1, 10);
    subscribe(c, "orders");
    batch = poll_batch(c);
    leat_consumer_on_end(c, note_end, &events);
    ck_assert_int_eq(leat_client_stats(client, &stats), LEAT_OK);
    wanted = stats.heartbeats + 20;
    dispatch_until(has_heartbeats, &wanted);
    ck_assert_int_eq(events.ends, 0);
    ck_assert_int_eq(leat_consumer_ack(c, leat_batch_at(batch, 9)), LEAT_OK);
    leat_batch_free(batch);
    dispatch_until(has_two_ends, &events);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

static const struct {
    const char *pattern, *match, *other;
} classes[] = {
    {"^a\\d$", "a7", "ad"},
    {"^a\\D+$", "ab-._", "a7"},
    {"^\\w+\\W\\S$", "a_1-x", "a_1_x"},
    {"^[\\w-.]+x\\s?$", "a-b._x", "a-b.s"},
    {"^[^\\d]$", "d", "7"},
    {"^[[:alpha:]\\d]+\\.d$", "a7.d", "a7-d"},
    {"^[]\\d]$", "7", "d"},
};

START_TEST(patterns_know_perl_classes)
{
    struct patterns p = {0};

    ck_assert_int_eq(patterns_add(&p, classes[_i].pattern), STATUS_OK);
    ck_assert_int_eq(regexec(p.regexes, classes[_i].match, 0, NULL, 0), 0);
    ck_assert_int_eq(regexec(p.regexes, classes[_i].other, 0, NULL, 0), REG_NOMATCH);
    regfree(p.regexes);
    free(p.regexes);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_setup, scene_teardown);
    tcase_add_loop_test(tc, max_poll_records_splits_and_joins_batches, 0, 2);
    tcase_add_loop_test(tc, a_poll_joins_buffered_responses_up_to_max_poll_records, 0, 2);
    tcase_add_test(tc, responses_are_joined_up_to_500_records);
    tcase_add_test(tc, a_slow_program_gets_work_for_a_quarter_of_its_poll_interval);
    tcase_add_test(tc, a_backlog_does_not_starve_another_partition);
    tcase_add_test(tc, responses_of_two_leader_epochs_are_not_joined);
    tcase_add_test(tc, joined_responses_stay_within_partition_fetch_bytes);
    tcase_add_loop_test(tc, a_poll_and_commit_loop_stays_within_one_poll_per_partition, 0,
                        2);
    tcase_add_loop_test(tc, a_partition_is_kept_until_its_batch_is_done, 0, 4);
    tcase_add_loop_test(tc, a_new_subscription_or_assignment_revokes_first, 0, 2);
    tcase_add_test(tc, records_of_a_lost_partition_are_not_confirmed);
    tcase_add_loop_test(tc, reset_error_waits_for_a_seek, 0, 2);
    tcase_add_test(tc, each_end_is_told_once_after_its_records);
    tcase_add_test(tc, no_end_is_told_during_a_batch_of_another_partition);
    tcase_add_loop_test(tc, patterns_know_perl_classes, 0,
                        sizeof classes / sizeof *classes);
}
