/* SPDX-License-Identifier: Apache-2.0
 *
 * Which records a consumer counts as processed, and which offsets it commits. */
#include "tests/unit/client/consumer/consumer_scene.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The program takes a batch and is killed before it asks for the next one. */
START_TEST(what_was_polled_but_not_done_comes_again)
{
    leat_consumer *c = open_with(CONF("auto.commit.interval.ms", "10"));
    const leat_record *r;

    topic_of("orders", 1);
    append("orders", 0, 10);
    subscribe(c, "orders");
    leat_batch_free(poll_batch(c));
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_le(committed("orders", 0), 0);

    c = open_with(NULL);
    subscribe(c, "orders");
    for (int i = 0; i < 4; i++)
        ck_assert_int_eq(next_offset(c), i);
    ck_assert_int_eq(leat_consumer_next(c, &r, WAIT_MS, &error), 1);
    ck_assert_int_eq(leat_consumer_ack(c, r), LEAT_OK);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 5);
}
END_TEST

static bool is_committed_5(void *arg)
{
    return committed("orders", 0) == 5;
}

START_TEST(the_clock_commits_what_is_done)
{
    leat_consumer *c = open_with(CONF("auto.commit.interval.ms", "10"));

    topic_of("orders", 1);
    append("orders", 0, 10);
    subscribe(c, "orders");
    for (int i = 0; i < 6; i++)
        next_offset(c);
    dispatch_until(is_committed_5, NULL);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 5);
}
END_TEST

static bool has_three_heartbeats(void *arg)
{
    leat_stats stats = {.size = sizeof stats};

    ck_assert_int_eq(leat_client_stats(client, &stats), LEAT_OK);
    return stats.heartbeats >= 3;
}

START_TEST(accepted_heartbeats_are_counted)
{
    leat_consumer *c = open_with(NULL);

    topic_of("orders", 1);
    ck_assert(!has_three_heartbeats(NULL));
    subscribe(c, "orders");
    dispatch_until(has_three_heartbeats, NULL);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

static void note_code(const leat_offset *offsets, size_t count, int code, void *arg)
{
    int *left = arg;

    ck_assert_int_eq(code, LEAT_OK);
    --*left;
}

static bool is_zero(void *arg)
{
    return *(int *)arg == 0;
}

static void commit_soon(leat_consumer *c, int32_t partition, int64_t offset, int *left)
{
    const leat_offset o = {.topic = "orders", .partition = partition, .offset = offset};

    ck_assert_int_eq(leat_consumer_commit_async(c, &o, 1, note_code, left), LEAT_OK);
}

/* The coordinator goes away under the first ones, which are repeated: what was committed
 * last is what stands, and nobody waits for other partitions. */
START_TEST(commits_do_not_overtake_each_other)
{
    leat_consumer *c = open_with(CONF("enable.auto.commit", "false"));
    int left = 0;

    topic_of("orders", 2);
    for (int round = 0; round < 10; round++) {
        fake_broker_fail(broker, RPC_OFFSET_COMMIT, round % 3, 1 + round % 2,
                         round % 2 ? FAKE_DROP_UNSEEN : FAKE_DROP_DONE, 0);
        left = 6;
        commit_soon(c, 0, 8, &left);
        commit_soon(c, 1, 5, &left);
        commit_soon(c, 0, 15, &left);
        leat_client_wait(client, round); /* some are on their way by now */
        commit_soon(c, 1, 6, &left);
        commit_soon(c, 0, 20, &left);
        commit_soon(c, 1, 3, &left);
        dispatch_until(is_zero, &left);
        ck_assert_int_eq(committed("orders", 0), 20);
        ck_assert_int_eq(committed("orders", 1), 3);
    }
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

static void on_committed(const leat_offset *offsets, size_t count, int code, void *arg)
{
    int *ran = arg;

    ck_assert_int_eq(code, LEAT_OK);
    ck_assert_uint_eq(count, 1);
    ck_assert_int_eq(offsets[0].offset, 3);
    ++*ran;
}

START_TEST(the_program_commits_by_its_own_hand)
{
    leat_consumer *c = open_with(CONF("enable.auto.commit", "false"));
    const leat_offset back = {.topic = "orders", .partition = 0, .offset = 1};
    int ran = 0;

    topic_of("orders", 1);
    append("orders", 0, 10);
    subscribe(c, "orders");
    for (int i = 0; i < 4; i++)
        next_offset(c);
    ck_assert_int_eq(leat_consumer_commit_async(c, NULL, 0, on_committed, &ran), LEAT_OK);
    ck_assert_int_eq(ran, 0);
    dispatch_until(has_run, &ran);
    ck_assert_int_eq(committed("orders", 0), 3);
    ck_assert_int_eq(leat_consumer_commit(c, &back, 1, WAIT_MS, &error), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 1);
    next_offset(c);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(ran, 1);
    ck_assert_int_eq(committed("orders", 0), 1);
}
END_TEST

/* Closing gives commits that are under way the time that it has. */
START_TEST(close_waits_for_commits)
{
    leat_consumer *c = open_with(CONF("enable.auto.commit", "false"));
    int ran = 0;

    topic_of("orders", 1);
    append("orders", 0, 10);
    subscribe(c, "orders");
    for (int i = 0; i < 4; i++)
        next_offset(c);
    fake_broker_fail(broker, RPC_OFFSET_COMMIT, 0, 3, FAKE_REFUSE,
                     STATUS_COORDINATOR_LOADING);
    ck_assert_int_eq(leat_consumer_commit_async(c, NULL, 0, on_committed, &ran), LEAT_OK);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(ran, 1);
    ck_assert_int_eq(committed("orders", 0), 3);
}
END_TEST

/* A newer commit takes the place of an older one, also if nobody waits for it any more.
 */
START_TEST(a_hasty_commit_spoils_no_other)
{
    leat_consumer *c = open_with(CONF("enable.auto.commit", "false"));
    int ran = 0;

    topic_of("orders", 1);
    append("orders", 0, 10);
    subscribe(c, "orders");
    for (int i = 0; i < 4; i++)
        next_offset(c);
    fake_broker_hold(broker, RPC_OFFSET_COMMIT, true);
    ck_assert_int_eq(leat_consumer_commit_async(c, NULL, 0, on_committed, &ran), LEAT_OK);
    next_offset(c);
    ck_assert_int_eq(leat_consumer_commit(c, NULL, 0, 20, &error), LEAT_E_TIMED_OUT);
    ck_assert_int_eq(ran, 0);
    fake_broker_hold(broker, RPC_OFFSET_COMMIT, false);
    dispatch_until(has_run, &ran);
    ck_assert_int_eq(committed("orders", 0), 4);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 4);
}
END_TEST

/* Reading again from the start must not take the group back with it. */
START_TEST(an_automatic_commit_never_goes_back)
{
    leat_consumer *c = open_with(CONF("auto.commit.interval.ms", "10"));

    topic_of("orders", 1);
    append("orders", 0, 10);
    subscribe(c, "orders");
    for (int i = 0; i < 9; i++)
        next_offset(c);
    ck_assert_int_eq(leat_consumer_commit(c, NULL, 0, WAIT_MS, &error), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 8);
    ck_assert_int_eq(leat_consumer_seek(c, "orders", 0, 0, &error), LEAT_OK);
    for (int i = 0; i < 4; i++)
        ck_assert_int_eq(next_offset(c), i);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 8);
}
END_TEST

/* The same, where what is missing may be reported meanwhile. */
static int64_t next_offset_at_last(leat_consumer *c)
{
    const leat_record *r;
    int n;

    while ((n = leat_consumer_next(c, &r, WAIT_MS, &error)) < 0)
        ck_assert_int_eq(error.code, LEAT_E_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(n, 1);
    return r->offset;
}

/* The topic is removed while the member works on it, and made again under its name. What
 * was done in the old one is not taken for done in the new one, however it is committed,
 * and the new one is read from its start. */
START_TEST(a_topic_made_again_is_another_one)
{
    leat_consumer *c =
        open_with(CONF("enable.auto.commit", "false", "retry.backoff.ms", "10"));
    const leat_offset own = {.topic = "orders", .partition = 0, .offset = 7};

    topic_of("orders", 1);
    append("orders", 0, 10);
    subscribe(c, "orders");
    for (int i = 0; i < 10; i++)
        next_offset(c);
    fake_broker_hold(broker, RPC_METADATA, true); /* it does not hear of it yet */
    fake_broker_remake(broker, "orders");
    ck_assert_int_eq(leat_consumer_commit(c, NULL, 0, WAIT_MS, &error),
                     LEAT_E_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(leat_consumer_commit(c, &own, 1, WAIT_MS, &error),
                     LEAT_E_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(committed("orders", 0), -1);
    fake_broker_hold(broker, RPC_METADATA, false);
    append("orders", 0, 20);
    ck_assert_int_eq(next_offset_at_last(c), 0);
    ck_assert_int_eq(next_offset(c), 1);
    ck_assert_int_eq(leat_consumer_commit(c, NULL, 0, WAIT_MS, &error), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 1);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

static bool has_begun_again(void *arg)
{
    int64_t position;

    return leat_consumer_position(arg, "orders", 0, &position) == LEAT_OK &&
           position == 0;
}

/* The consumer follows the new topic, is assigned to it again, or has no partition. */
START_TEST(an_offset_of_a_deleted_topic_is_not_committed_to_the_new_one)
{
    leat_consumer *c =
        open_with(CONF("enable.auto.commit", "false", "retry.backoff.ms", "10"));
    const leat_offset own = {.topic = "orders", .partition = 0, .offset = 10};

    topic_of("orders", 1);
    append("orders", 0, 10);
    assign(c, "orders", 0, 0);
    leat_batch_free(poll_batch(c));
    fake_broker_remake(broker, "orders");
    append("orders", 0, 20);
    dispatch_until(has_begun_again, c);
    if (_i > 0)
        ck_assert_int_eq(leat_consumer_assign(c, NULL, 0, &error), LEAT_OK);
    if (_i == 1)
        assign(c, "orders", 0, 0);
    ck_assert_int_eq(leat_consumer_commit(c, &own, 1, WAIT_MS, &error),
                     LEAT_E_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(committed("orders", 0), -1);
    if (_i == 0) {
        leat_batch *batch;

        ck_assert_int_eq(leat_consumer_poll(c, &batch, WAIT_MS, &error), -1);
        ck_assert_int_eq(error.code, LEAT_E_UNKNOWN_TOPIC_OR_PARTITION);
    }
    assign(c, "orders", 0, 10);
    ck_assert_int_eq(leat_consumer_commit(c, &own, 1, WAIT_MS, &error), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 10);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_setup, scene_teardown);
    tcase_add_test(tc, what_was_polled_but_not_done_comes_again);
    tcase_add_test(tc, the_clock_commits_what_is_done);
    tcase_add_test(tc, accepted_heartbeats_are_counted);
    tcase_add_test(tc, commits_do_not_overtake_each_other);
    tcase_add_test(tc, the_program_commits_by_its_own_hand);
    tcase_add_test(tc, close_waits_for_commits);
    tcase_add_test(tc, a_hasty_commit_spoils_no_other);
    tcase_add_test(tc, an_automatic_commit_never_goes_back);
    tcase_add_test(tc, a_topic_made_again_is_another_one);
    tcase_add_loop_test(tc, an_offset_of_a_deleted_topic_is_not_committed_to_the_new_one,
                        0, 3);
}
