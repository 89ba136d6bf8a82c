/* SPDX-License-Identifier: Apache-2.0
 *
 * The consumer as a member of a group: what happens when partitions move or the broker
 * goes away. */
#include "tests/unit/client/consumer/consumer_scene.h"
#include "tests/support/suite.h"
#include "tests/unit/client/virtual_clock.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- rebalance ---- */

struct story {
    int assigned, revoked, lost;
    size_t count; /* partitions of the last call */
    int64_t committed_then;
};

static void on_rebalance(leat_consumer *c, enum leat_rebalance what,
                         const leat_offset *partitions, size_t count, void *arg)
{
    struct story *s = arg;

    s->count = count;
    s->assigned += what == LEAT_ASSIGNED;
    s->revoked += what == LEAT_REVOKED;
    s->lost += what == LEAT_LOST;
    if (what == LEAT_REVOKED)
        s->committed_then = committed(partitions[0].topic, partitions[0].partition);
}

static bool was_assigned(void *arg)
{
    return ((const struct story *)arg)->assigned > 0;
}

static bool was_revoked(void *arg)
{
    return ((const struct story *)arg)->revoked > 0;
}

static bool was_lost(void *arg)
{
    return ((const struct story *)arg)->lost > 0;
}

static leat_consumer *open_member(struct story *story)
{
    leat_consumer *c = open_with(CONF("auto.commit.interval.ms", "1h"));

    leat_consumer_on_rebalance(c, on_rebalance, story);
    subscribe(c, "orders");
    return c;
}

/* One member has worked on both partitions. When another one joins, it commits before it
 * gives one up, and the other goes on exactly there. */
START_TEST(a_partition_is_committed_before_it_is_given_up)
{
    struct story first = {0}, second = {0};
    leat_consumer *a, *b;
    int64_t offset;

    topic_of("orders", 2);
    a = open_member(&first);
    append("orders", 0, 10);
    append("orders", 1, 10);
    for (int i = 0; i < 20; i++) {
        const leat_record *r;

        ck_assert_int_eq(leat_consumer_next(a, &r, WAIT_MS, &error), 1);
        ck_assert_int_eq(leat_consumer_ack(a, r), LEAT_OK);
    }
    ck_assert_int_eq(first.assigned, 1);
    ck_assert_uint_eq(first.count, 2);
    fake_groups_await(groups, 1);
    ck_assert_int_eq(committed("orders", 0), -1);

    b = open_member(&second);
    dispatch_until(was_revoked, &first);
    ck_assert_int_eq(first.committed_then, 10);
    dispatch_until(was_assigned, &second);
    ck_assert_uint_eq(second.count, 1);
    fake_groups_await(groups, 2);
    append("orders", 0, 1);
    append("orders", 1, 1);
    offset = next_offset(b);
    ck_assert_int_eq(offset, 10);
    ck_assert_int_eq(next_offset(a), 10);
    ck_assert_int_eq(fake_groups_conflicts(groups), 0);
    ck_assert_int_eq(leat_consumer_close(a, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(first.revoked, 2);
    ck_assert_int_eq(leat_consumer_close(b, WAIT_MS), LEAT_OK);
}
END_TEST

/* The group has put the member out: what it did is not committed any more, it joins again
 * and goes on from what was. */
START_TEST(a_lost_partition_is_not_committed)
{
    struct story story = {0};
    const leat_record *r;
    leat_consumer *c;

    topic_of("orders", 1);
    c = open_member(&story);
    append("orders", 0, 10);
    for (int i = 0; i < 5; i++)
        next_offset(c);
    ck_assert_int_eq(leat_consumer_next(c, &r, WAIT_MS, &error), 1);
    fake_groups_expel(groups);
    dispatch_until(was_lost, &story);
    ck_assert_int_eq(leat_consumer_ack(c, r), LEAT_E_NOT_ASSIGNED);
    ck_assert_int_eq(committed("orders", 0), -1);
    ck_assert_int_eq(next_offset(c), 0);
    ck_assert_int_eq(story.assigned, 2);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

static void on_assigned_seek(leat_consumer *c, enum leat_rebalance what,
                             const leat_offset *partitions, size_t count, void *arg)
{
    if (what == LEAT_ASSIGNED)
        ck_assert_int_eq(leat_consumer_seek(c, partitions[0].topic,
                                            partitions[0].partition, 6, &error),
                         LEAT_OK);
}

START_TEST(the_program_may_seek_when_it_is_assigned)
{
    leat_consumer *c = open_with(NULL);

    topic_of("orders", 1);
    append("orders", 0, 10);
    leat_consumer_on_rebalance(c, on_assigned_seek, NULL);
    subscribe(c, "orders");
    ck_assert_int_eq(next_offset(c), 6);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

/* It holds records and does not come back for more. */
START_TEST(who_does_not_poll_leaves_the_group)
{
    struct story story = {0};
    leat_consumer *c =
        open_with(CONF("max.poll.interval.ms", "100", "auto.commit.interval.ms", "1h"));

    topic_of("orders", 1);
    append("orders", 0, 10);
    leat_consumer_on_rebalance(c, on_rebalance, &story);
    subscribe(c, "orders");
    ck_assert_int_eq(next_offset(c), 0);
    fake_broker_await(broker, RPC_GROUP_LEAVE, 1);
    dispatch_until(was_lost, &story);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

/* Its last poll brought nothing. What came since then waits for somebody who works. */
START_TEST(who_hangs_after_an_empty_poll_leaves_as_well)
{
    struct story story = {0};
    leat_consumer *c = open_with(CONF("max.poll.interval.ms", "100"));
    leat_batch *batch;

    topic_of("orders", 1);
    leat_consumer_on_rebalance(c, on_rebalance, &story);
    subscribe(c, "orders");
    while (story.assigned == 0)
        ck_assert_int_eq(leat_consumer_poll(c, &batch, 5, &error), 0);
    virtual_clock_advance(300); /* nobody misses it: there is nothing to do */
    ck_assert_int_eq(fake_broker_seen(broker, RPC_GROUP_LEAVE), 0);
    append("orders", 0, 10);
    fake_broker_await(broker, RPC_GROUP_LEAVE, 1);
    dispatch_until(was_lost, &story);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

static int32_t rebalance_ms;

static bool note_join(struct fake_request *r, void *arg)
{
    rebalance_ms = ((const Leat__GroupJoinRequest *)r->message)->rebalance_timeout_ms;
    fake_refuse(r, STATUS_COORDINATOR_LOADING, "");
    return true;
}

/* The others wait for a member that still works as long as it may take to poll. */
START_TEST(the_group_is_told_how_long_work_may_take)
{
    leat_consumer *c = open_with(CONF("max.poll.interval.ms", "10m"));

    topic_of("orders", 1);
    fake_broker_handle(broker, RPC_GROUP_JOIN, note_join, NULL);
    subscribe(c, "orders");
    fake_broker_await(broker, RPC_GROUP_JOIN, 2);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(rebalance_ms, 600000);
}
END_TEST

static char joined_as[64];
static int stays, leaves;

static bool note_instance(struct fake_request *r, void *arg)
{
    const Leat__GroupJoinRequest *q = (const void *)r->message;
    Leat__GroupJoinResponse a = LEAT__GROUP_JOIN_RESPONSE__INIT;

    snprintf(joined_as, sizeof joined_as, "%s", q->instance_id);
    a.member_id = q->member_id;
    a.heartbeat_interval_ms = 1000;
    fake_answer(r, &a.base, (struct bytes){0});
    return true;
}

static bool note_leave(struct fake_request *r, void *arg)
{
    const Leat__GroupLeaveRequest *q = (const void *)r->message;
    const Leat__GroupLeaveResponse a = LEAT__GROUP_LEAVE_RESPONSE__INIT;

    ck_assert_str_eq(q->instance_id, joined_as);
    stays += q->stay;
    leaves += !q->stay;
    fake_answer(r, &a.base, (struct bytes){0});
    return true;
}

/* Whoever has a name of its own keeps its place when it is closed, unless it gives up its
 * partitions first; the others leave. */
START_TEST(a_member_with_a_name_is_only_away)
{
    static const char *const names[] = {"till-3", "till-3", ""};

    topic_of("orders", 1);
    fake_broker_handle(broker, RPC_GROUP_JOIN, note_instance, NULL);
    fake_broker_handle(broker, RPC_GROUP_LEAVE, note_leave, NULL);
    for (int i = 0; i < 3; i++) {
        leat_consumer *c = open_with(CONF("group.instance.id", names[i]));

        stays = leaves = 0;
        subscribe(c, "orders");
        fake_broker_await(broker, RPC_GROUP_JOIN, i + 1);
        if (i == 1)
            ck_assert_int_eq(leat_consumer_assign(c, NULL, 0, &error), LEAT_OK);
        ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
        ck_assert_str_eq(joined_as, names[i]);
        ck_assert_int_eq(stays, i == 0);
        ck_assert_int_eq(leaves, i != 0);
    }
}
END_TEST

/* One of two is restarted: it has what it had, and the other one hears nothing. */
START_TEST(a_restart_under_a_name_moves_nothing)
{
    struct story first = {0}, second = {0}, again = {0};
    leat_consumer *a = open_with(CONF("group.instance.id", "till-1"));
    leat_consumer *b = open_with(CONF("group.instance.id", "till-2"));

    topic_of("orders", 4);
    leat_consumer_on_rebalance(a, on_rebalance, &first);
    leat_consumer_on_rebalance(b, on_rebalance, &second);
    subscribe(a, "orders");
    dispatch_until(was_assigned, &first);
    subscribe(b, "orders");
    dispatch_until(was_assigned, &second);
    while (leat_consumer_assignment(b, NULL, 0) < 2)
        leat_client_wait(client, 5);
    fake_groups_await(groups, 2);
    first = (struct story){0};
    ck_assert_int_eq(leat_consumer_close(b, WAIT_MS), LEAT_OK);

    b = open_with(CONF("group.instance.id", "till-2"));
    leat_consumer_on_rebalance(b, on_rebalance, &again);
    subscribe(b, "orders");
    dispatch_until(was_assigned, &again);
    ck_assert_uint_eq(again.count, 2);
    fake_groups_await(groups, 2);
    ck_assert_int_eq(first.assigned + first.revoked + first.lost, 0);
    ck_assert_int_eq(fake_groups_conflicts(groups), 0);
    ck_assert_int_eq(leat_consumer_close(a, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(leat_consumer_close(b, WAIT_MS), LEAT_OK);
}
END_TEST

static void commit_what_goes(leat_consumer *c, enum leat_rebalance what,
                             const leat_offset *partitions, size_t count, void *arg)
{
    if (what != LEAT_REVOKED)
        return;
    ck_assert_msg(leat_consumer_commit(c, NULL, 0, WAIT_MS, &error) == LEAT_OK, "%s: %s",
                  error.where, error.text);
    ++*(int *)arg;
}

/* Who commits by hand does so for the last time when a partition is about to go. */
START_TEST(a_callback_may_commit_what_is_given_up)
{
    leat_consumer *a = open_with(CONF("enable.auto.commit", "false"));
    leat_consumer *b;
    const leat_record *r;
    int ran = 0;

    topic_of("orders", 2);
    append("orders", 0, 5);
    append("orders", 1, 5);
    leat_consumer_on_rebalance(a, commit_what_goes, &ran);
    subscribe(a, "orders");
    for (int i = 0; i < 10; i++) {
        ck_assert_int_eq(leat_consumer_next(a, &r, WAIT_MS, &error), 1);
        ck_assert_int_eq(leat_consumer_ack(a, r), LEAT_OK);
    }
    ck_assert_int_eq(committed("orders", 0), -1);
    b = open_with(NULL);
    subscribe(b, "orders");
    dispatch_until(has_run, &ran);
    ck_assert_int_eq(committed("orders", 0), 5);
    ck_assert_int_eq(committed("orders", 1), 5);
    ck_assert_int_eq(leat_consumer_close(a, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(leat_consumer_close(b, WAIT_MS), LEAT_OK);
}
END_TEST

/* ---- patterns ---- */

static void read_from(leat_consumer *c, const char *topic)
{
    const leat_record *r;

    append(topic, 0, 1);
    ck_assert_int_eq(leat_consumer_next(c, &r, WAIT_MS, &error), 1);
    ck_assert_str_eq(r->topic, topic);
}

/* Topics that match are read, also one that is made later; the others are not. */
START_TEST(a_pattern_means_every_topic_that_matches)
{
    const char *wrong = "^orders-(", *right = "^orders-(eu|us|asia)$";
    leat_conf *conf = conf_of(CONF("metadata.max.age.ms", "100"));
    leat_client *own = leat_client_open(conf, &error);
    leat_consumer *c = leat_consumer_open(own, conf, &error);

    leat_conf_free(conf);
    topic_of("orders-eu", 1);
    topic_of("orders-us", 1);
    topic_of("orders-old", 1);
    ck_assert_int_eq(leat_consumer_subscribe(c, &wrong, 1, &error),
                     LEAT_E_INVALID_ARGUMENT);
    ck_assert_ptr_nonnull(strstr(error.text, "("));
    ck_assert_int_eq(leat_consumer_subscribe(c, &right, 1, &error), LEAT_OK);
    append("orders-old", 0, 1);
    read_from(c, "orders-us");
    read_from(c, "orders-eu");
    topic_of("orders-asia", 1);
    read_from(c, "orders-asia");
    read_from(c, "orders-us");
    ck_assert_uint_eq(leat_consumer_assignment(c, NULL, 0), 3);
    ck_assert_int_eq(leat_client_close(own, WAIT_MS), LEAT_OK);
}
END_TEST

static bool sends_second_join(void *unused)
{
    return fake_broker_seen(broker, RPC_GROUP_JOIN) >= 2;
}

START_TEST(a_session_that_ends_while_the_topics_change_is_reported)
{
    leat_conf *conf = conf_of(CONF("metadata.max.age.ms", "100"));
    leat_client *shared = client;
    struct story story = {0};
    leat_consumer *c;

    client = leat_client_open(conf, &error);
    leat_conf_free(conf);
    topic_of("orders-eu", 1);
    c = open_with(CONF("metadata.max.age.ms", "100"));
    leat_consumer_on_rebalance(c, on_rebalance, &story);
    subscribe(c, "^orders-.*");
    read_from(c, "orders-eu");
    fake_broker_hold(broker, RPC_GROUP_JOIN, true);
    topic_of("orders-us", 1);
    dispatch_until(sends_second_join, NULL);
    fake_groups_expel(groups);
    fake_broker_hold(broker, RPC_GROUP_JOIN, false);
    dispatch_until(was_lost, &story);
    ck_assert_int_eq(leat_client_close(client, WAIT_MS), LEAT_OK);
    client = shared;
}
END_TEST

/* ---- the broker goes away ---- */

START_TEST(reading_goes_on_from_the_position_after_a_restart)
{
    struct story story = {0};
    leat_consumer *c;

    topic_of("orders", 1);
    c = open_member(&story);
    append("orders", 0, 3);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(next_offset(c), i);
    fake_broker_down(broker);
    fake_broker_up(broker);
    append("orders", 0, 3);
    for (int i = 3; i < 6; i++) {
        const leat_record *r;
        int n;

        /* That the broker was away may be reported, once. */
        while ((n = leat_consumer_next(c, &r, WAIT_MS, &error)) < 0)
            ck_assert(error.retriable);
        ck_assert_int_eq(n, 1);
        ck_assert_int_eq(r->offset, i);
    }
    ck_assert_int_eq(story.lost, 0);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
    ck_assert_int_eq(committed("orders", 0), 5);
}
END_TEST

static int64_t close_takes(leat_consumer *c, int timeout_ms, int *code)
{
    const int64_t begin_ms = engine_now_ms();

    *code = leat_consumer_close(c, timeout_ms);
    return engine_now_ms() - begin_ms;
}

START_TEST(close_keeps_its_deadline)
{
    static const enum rpc_api deaf[] = {RPC_OFFSET_COMMIT, RPC_GROUP_LEAVE};

    topic_of("orders", 1);
    append("orders", 0, 10);
    for (size_t i = 0; i < sizeof deaf / sizeof *deaf; i++) {
        leat_consumer *c = open_with(NULL);
        int code;

        subscribe(c, "orders");
        next_offset(c);
        next_offset(c);
        fake_broker_hold(broker, deaf[i], true);
        ck_assert_int_lt(close_takes(c, 100, &code), 5000);
        ck_assert_int_eq(code, LEAT_E_TIMED_OUT);
        fake_broker_hold(broker, deaf[i], false);
        fake_groups_expel(groups);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_setup, scene_teardown);
    tcase_add_test(tc, a_partition_is_committed_before_it_is_given_up);
    tcase_add_test(tc, a_lost_partition_is_not_committed);
    tcase_add_test(tc, the_program_may_seek_when_it_is_assigned);
    tcase_add_test(tc, who_does_not_poll_leaves_the_group);
    tcase_add_test(tc, who_hangs_after_an_empty_poll_leaves_as_well);
    tcase_add_test(tc, the_group_is_told_how_long_work_may_take);
    tcase_add_test(tc, a_member_with_a_name_is_only_away);
    tcase_add_test(tc, a_pattern_means_every_topic_that_matches);
    tcase_add_test(tc, a_session_that_ends_while_the_topics_change_is_reported);
    tcase_add_test(tc, a_restart_under_a_name_moves_nothing);
    tcase_add_test(tc, a_callback_may_commit_what_is_given_up);
    tcase_add_test(tc, reading_goes_on_from_the_position_after_a_restart);
    tcase_add_test(tc, close_keeps_its_deadline);
}
