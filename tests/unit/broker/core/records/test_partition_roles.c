/* SPDX-License-Identifier: Apache-2.0
 *
 * What a partition tells its log and its waiters when its role or watermark changes. */
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

static struct partition *p;
static struct ack_waiter waiters[4];
static enum status outcomes[4]; /* AGAIN: it still waits */
static int order;               /* of the answers: a digit for each, from 1 */
static unsigned wakeups;

static void setup(void)
{
    scene_open(1);
    p = scene.records[0].local;
    scene_fill(p, 5, 8);
    order = 0;
    wakeups = 0;
}

static void on_waiter_done(struct ack_waiter *w, enum status status)
{
    ck_assert_ptr_null(w->partition);
    outcomes[w - waiters] = status;
    order = 10 * order + (int)(w - waiters) + 1;
}

static void await_offset(int index, enum ack ack, int64_t upto)
{
    waiters[index] = (struct ack_waiter){.upto = upto, .done = on_waiter_done};
    outcomes[index] = STATUS_AGAIN;
    partition_await(p, ack, &waiters[index]);
}

static void on_watcher_moved(struct watcher *w)
{
    wakeups++;
}

static void watch_partition(bool of_end)
{
    static struct watcher watchers[2];

    watchers[of_end] = (struct watcher){.moved = on_watcher_moved, .of_end = of_end};
    partition_watch(p, &watchers[of_end]);
}

START_TEST(waiters_are_answered_by_offset_and_then_by_arrival)
{
    scene_elect(1);
    await_offset(0, ACK_ALL, 6);
    await_offset(1, ACK_ALL, 4);
    await_offset(2, ACK_ALL, 4);
    await_offset(3, ACK_ALL, 2);
    partition_raise(p, 4);
    ck_assert_int_eq(order, 423);
    partition_forget(p, ACK_ALL, &waiters[0]);
    ck_assert_ptr_null(waiters[0].partition);
    partition_raise(p, 8);
    ck_assert_int_eq(order, 423);
}
END_TEST

START_TEST(each_end_of_leadership_gives_waiters_its_own_status)
{
    static const enum status expected[] = {STATUS_NOT_LEADER,
                                           STATUS_UNKNOWN_TOPIC_OR_PARTITION,
                                           STATUS_NOT_LEADER, STATUS_SHUTTING_DOWN};

    scene_elect(1);
    await_offset(0, ACK_ALL, 8);
    await_offset(1, ACK_LEADER, 8);
    watch_partition(false);
    watch_partition(true);
    if (_i == 0)
        scene_elect(2);
    else if (_i == 1)
        scene_remove_partition(0);
    else if (_i == 2)
        partition_abandon_waits(p);
    else
        partition_stop(p);
    ck_assert_int_eq(outcomes[0], expected[_i]);
    ck_assert_int_eq(outcomes[1], _i == 3 ? STATUS_AGAIN : expected[_i]);
    ck_assert_uint_eq(wakeups, _i < 2 ? 2 : _i == 2 ? 1 : 0); /* 1: only the consumer */
}
END_TEST

START_TEST(a_stopping_sole_replica_waits_for_its_disk_if_that_is_enough)
{
    scene.records[0].in_sync += 2;
    scene.records[0].in_sync_count = 1;
    p->log->durable = 6;
    scene_elect(1);
    p->min_in_sync += _i;
    await_offset(0, ACK_ALL, 8);
    partition_stop(p);
    ck_assert_int_eq(outcomes[0], _i ? STATUS_SHUTTING_DOWN : STATUS_AGAIN);
}
END_TEST

START_TEST(the_log_is_told_what_it_must_keep)
{
    ck_assert_int_eq(scene.held, 0);
    log_set_horizon(p->log, (struct horizon){.removable_end = 5});
    log_mark_committed(p->log, 4);
    partition_conflicts(p);
    scene_elect(1);
    ck_assert_int_eq(log_horizon(p->log).removable_end, 0);
    ck_assert_int_eq(scene.held, 4);
    ck_assert_int_eq(scene.conflicts, 0);
    ck_assert_int_eq(log_last_epoch(p->log), 6);
    ck_assert_int_eq(p->elected_ms, scene.node.now.mono_ms);
}
END_TEST

START_TEST(a_watermark_that_was_told_counts_in_its_epoch_only)
{
    partition_told(p, 12);
    watch_partition(false);
    partition_told(p, 8);
    ck_assert_uint_eq(wakeups, 0);
    scene_fill(p, 5, 10);
    ck_assert_int_eq(p->high_watermark, 10);
    watch_partition(false);
    scene_elect(3);
    ck_assert_uint_eq(wakeups, 2);
    scene_fill(p, 6, 12);
    ck_assert_int_eq(p->high_watermark, 10);
}
END_TEST

START_TEST(a_follower_remembers_an_unclean_election_longer_than_its_leader)
{
    scene.records[0].recovering = true;
    scene_elect(1 + _i);
    scene.records[0].recovering = false;
    scene.records[0].partition_epoch++;
    scene_update(0);
    ck_assert_int_eq(p->recovering, _i);
}
END_TEST

START_TEST(a_leadership_of_the_previous_process_is_not_resumed)
{
    const struct partition_news unknown = {.node_id = 1, .record = scene.records};

    scene.records[0].leader = 1;
    scene.records[0].leader_epoch++;
    partition_update(p, &unknown, scene.node.now);
    scene_update(0);
    ck_assert_int_eq(p->role, ROLE_NONE);
    scene_elect(1);
    ck_assert_int_eq(p->role, ROLE_LEADER);
}
END_TEST

START_TEST(a_marker_wakes_replicas_but_not_consumers)
{
    scene_elect(1);
    watch_partition(false);
    watch_partition(true);
    partition_append_marker(p, (struct marker){PRODUCER_TRANSACTIONAL, 0, true}, 0);
    ck_assert_int_eq(log_end(p->log), 9);
    ck_assert(wakeups == 1 && TAILQ_EMPTY(&p->watchers[true]));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, scene_close);
    tcase_add_test(tc, waiters_are_answered_by_offset_and_then_by_arrival);
    tcase_add_loop_test(tc, each_end_of_leadership_gives_waiters_its_own_status, 0, 4);
    tcase_add_loop_test(tc, a_stopping_sole_replica_waits_for_its_disk_if_that_is_enough,
                        0, 2);
    tcase_add_test(tc, the_log_is_told_what_it_must_keep);
    tcase_add_test(tc, a_watermark_that_was_told_counts_in_its_epoch_only);
    tcase_add_loop_test(
        tc, a_follower_remembers_an_unclean_election_longer_than_its_leader, 0, 2);
    tcase_add_test(tc, a_leadership_of_the_previous_process_is_not_resumed);
    tcase_add_test(tc, a_marker_wakes_replicas_but_not_consumers);
}
