/* SPDX-License-Identifier: Apache-2.0
 *
 * Where a consumer starts and goes on: no restart, new partition, deletion or election
 * makes it skip a record. */
#include "tests/unit/client/consumer/consumer_scene.h"
#include "tests/support/suite.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LATEST "auto.offset.reset", "latest", "auto.commit.interval.ms", "1h"

static bool is_start_committed(void *offset)
{
    return committed("orders", 0) == *(int64_t *)offset;
}

static void await_commit(int64_t offset)
{
    dispatch_until(is_start_committed, &offset);
}

/* The commit does not wait for the interval: the program may be killed before that. */
START_TEST(a_quiet_partition_commits_where_it_started)
{
    const char *reset = _i ? "@9999999" : "latest";
    leat_consumer *c = open_with(CONF(LATEST, "auto.offset.reset", reset));

    topic_of("orders", 1);
    append("orders", 0, 10);
    subscribe(c, "orders");
    await_commit(10);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    append("orders", 0, 5);
    c = open_with(CONF(LATEST, "auto.offset.reset", reset));
    subscribe(c, "orders");
    ck_assert_int_eq(next_offset(c), 10);
}
END_TEST

static bool has_position(void *c)
{
    int64_t position;

    return leat_consumer_position(c, "orders", 0, &position) == LEAT_OK;
}

START_TEST(a_manual_commit_includes_the_start)
{
    leat_consumer *c = open_with(CONF(LATEST, "enable.auto.commit", "false"));

    topic_of("orders", 1);
    append("orders", 0, 10);
    subscribe(c, "orders");
    dispatch_until(has_position, c);
    ck_assert_int_eq(committed("orders", 0), -1);
    ck_assert_int_eq(leat_consumer_commit(c, NULL, 0, WAIT_MS, &error), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 10);
}
END_TEST

START_TEST(a_seek_back_from_the_start_is_committed)
{
    leat_consumer *c = open_with(CONF(LATEST));

    topic_of("orders", 1);
    append("orders", 0, 10);
    subscribe(c, "orders");
    await_commit(10);
    ck_assert_int_eq(leat_consumer_seek(c, "orders", 0, 2, &error), LEAT_OK);
    ck_assert_int_eq(next_offset(c), 2);
    ck_assert_int_eq(next_offset(c), 3);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_le(committed("orders", 0), 4);
}
END_TEST

static const leat_record *next_in_spite(leat_consumer *c)
{
    const leat_record *r;
    int n;

    while ((n = leat_consumer_next(c, &r, WAIT_MS, &error)) < 0)
        ck_assert_msg(error.retriable, "%s", error.text);
    ck_assert_int_eq(n, 1);
    return r;
}

/* Its records are written before the group assigns it. */
START_TEST(a_topic_made_after_the_subscription_is_read_from_its_start)
{
    const char *topics[] = {"orders", _i ? "^ret" : "returns"};
    leat_conf *conf = conf_of(CONF(LATEST, "metadata.max.age.ms", "100"));
    leat_client *own = leat_client_open(conf, &error);
    leat_consumer *c = leat_consumer_open(own, conf, &error);
    const leat_record *r;

    leat_conf_free(conf);
    topic_of("orders", 1);
    append("orders", 0, 10);
    ck_assert_int_eq(leat_consumer_subscribe(c, topics, 2, &error), LEAT_OK);
    while (committed("orders", 0) != 10)
        leat_client_wait(own, 5);
    fake_broker_hold(broker, RPC_LIST_OFFSETS, true);
    topic_of("returns", 1);
    append("returns", 0, 3);
    fake_broker_hold(broker, RPC_LIST_OFFSETS, false);
    r = next_in_spite(c);
    ck_assert_str_eq(r->topic, "returns");
    ck_assert_int_eq(r->offset, 0);
    ck_assert_int_eq(leat_client_close(own, WAIT_MS), LEAT_OK);
}
END_TEST

static bool has_fetched(void *c)
{
    int64_t lag;

    return leat_consumer_lag(c, "orders", 0, &lag) == LEAT_OK;
}

/* The leader's epoch has no record yet, so the start has an older one. */
START_TEST(an_election_before_the_first_record_is_noticed)
{
    leat_consumer *c = open_with(CONF(LATEST, "fetch.max.wait.ms", "10"));

    topic_of("orders", 1);
    append("orders", 0, 10);
    append("orders", 0, 10);
    fake_broker_lose(broker, "orders", 0, 20);
    subscribe(c, "orders");
    dispatch_until(has_fetched, c);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 20);
    fake_broker_lose(broker, "orders", 0, 10);
    append("orders", 0, 30);
    c = open_with(CONF(LATEST));
    subscribe(c, "orders");
    ck_assert_int_eq(next_in_spite(c)->offset, 10);
}
END_TEST

START_TEST(an_election_after_an_assignment_by_number_is_noticed)
{
    const leat_offset at = {.topic = "orders", .partition = 0, .offset = 20};
    leat_consumer *c = open_with(CONF("fetch.max.wait.ms", "10"));

    topic_of("orders", 1);
    append("orders", 0, 10);
    append("orders", 0, 10);
    ck_assert_int_eq(leat_consumer_assign(c, &at, 1, &error), LEAT_OK);
    dispatch_until(has_fetched, c);
    ck_assert_int_eq(leat_consumer_pause(c, "orders", 0, true), LEAT_OK);
    fake_broker_lose(broker, "orders", 0, 10);
    append("orders", 0, 30);
    ck_assert_int_eq(leat_consumer_pause(c, "orders", 0, false), LEAT_OK);
    ck_assert_int_eq(next_in_spite(c)->offset, 10);
}
END_TEST

/* Left alone, the offset would be valid again once the log has grown. */
START_TEST(an_offset_past_the_end_is_replaced)
{
    const leat_offset far = {.topic = "orders", .offset = 1000};
    leat_consumer *c = open_with(CONF("auto.commit.interval.ms", "1h"));

    topic_of("orders", 1);
    append("orders", 0, 10);
    ck_assert_int_eq(leat_consumer_commit(c, &far, 1, WAIT_MS, &error), LEAT_OK);
    subscribe(c, "orders");
    await_commit(0);
    ck_assert_int_eq(next_offset(c), 0);
}
END_TEST

static atomic_int warnings;

static void count_warning(int level, const char *message, void *arg)
{
    if (strstr(message, "orders/0: offset 10 is before the start of the log"))
        atomic_fetch_add(&warnings, 1);
}

static bool has_warned(void *arg)
{
    return atomic_load(&warnings) > 0;
}

START_TEST(fetched_records_outlast_their_deletion_and_the_gap_is_logged)
{
    leat_conf *conf = conf_of(CONF("fetch.max.wait.ms", "10"));
    leat_consumer *c;

    atomic_store(&warnings, 0);
    leat_conf_log(conf, count_warning, NULL);
    c = leat_consumer_open(client, conf, &error);
    leat_conf_free(conf);
    topic_of("orders", 1);
    append("orders", 0, 10);
    assign(c, "orders", 0, 0);
    ck_assert_int_eq(next_offset(c), 0);
    fake_broker_fail(broker, RPC_FETCH, 0, 1000000, FAKE_REFUSE_PARTS,
                     STATUS_OFFSET_OUT_OF_RANGE);
    fake_broker_await(broker, RPC_FETCH, fake_broker_seen(broker, RPC_FETCH) + 3);
    append("orders", 0, 10);
    fake_broker_trim(broker, "orders", 0, 15);
    fake_broker_await(broker, RPC_FETCH, fake_broker_seen(broker, RPC_FETCH) + 2);
    /* The script refuses every offset, so resets would repeat and stop the clock. */
    fake_broker_hold(broker, RPC_LIST_OFFSETS, true);
    for (int64_t i = 1; i < 10; i++)
        ck_assert_int_eq(next_offset(c), i);
    dispatch_until(has_warned, NULL);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_setup, scene_teardown);
    tcase_add_loop_test(tc, a_quiet_partition_commits_where_it_started, 0, 2);
    tcase_add_test(tc, a_manual_commit_includes_the_start);
    tcase_add_test(tc, a_seek_back_from_the_start_is_committed);
    tcase_add_loop_test(tc, a_topic_made_after_the_subscription_is_read_from_its_start, 0,
                        2);
    tcase_add_test(tc, an_election_before_the_first_record_is_noticed);
    tcase_add_test(tc, an_election_after_an_assignment_by_number_is_noticed);
    tcase_add_test(tc, an_offset_past_the_end_is_replaced);
    tcase_add_test(tc, fetched_records_outlast_their_deletion_and_the_gap_is_logged);
}
