/* SPDX-License-Identifier: Apache-2.0
 *
 * Members with an instance id, which are restarted now and then and shall not disturb the
 * others by that. */
#include "tests/unit/broker/core/group/scene.h"
#include "tests/support/suite.h"

#include <string.h>

static struct scene s;

static void begin(void)
{
    scene_open(&s);
    scene_topic(&s, "orders", 4);
}

static void end(void)
{
    scene_close(&s);
}

static const char *leave(const char *member_id, const char *instance_id, bool stay)
{
    Leat__GroupLeaveRequest q = LEAT__GROUP_LEAVE_REQUEST__INIT;
    struct call *call;

    q.group = (char *)"g";
    q.member_id = (char *)member_id;
    q.instance_id = (char *)instance_id;
    q.stay = stay;
    call = scene_send(&s, RPC_GROUP_LEAVE, &q);
    scene_durable(&s);
    return call->text;
}

/* It stops for an update and is started again, as another process: it has its partitions
 * at once, and the other one was never asked for anything. */
START_TEST(instance_comes_back_unnoticed)
{
    struct worker a = {.name = "a"}, b = {.name = "b", .instance = "two"};
    struct worker again = {.name = "b", .instance = "two"};
    int32_t epoch;

    scene_share(&s, &a, &b);
    epoch = a.epoch;
    ck_assert_str_eq(leave(b.id, "two", true), "OK");
    scene_pass_ms(&s, 30000);
    ck_assert_str_eq(scene_beat(&s, &a), "orders 0 1");
    ck_assert_str_eq(scene_join(&s, &again, "g", "orders"), "orders 2 3");
    ck_assert_str_eq(scene_beat(&s, &a), "orders 0 1");
    ck_assert_int_eq(a.epoch, epoch);
    ck_assert_str_eq(scene_commit(&s, &again, "g", "orders", 2, 7), "OK");
    ck_assert_str_eq(scene_beat(&s, &b), "UNKNOWN_MEMBER");
    ck_assert_str_eq(scene_commit(&s, &b, "g", "orders", 2, 6), "UNKNOWN_MEMBER");
    ck_assert_str_eq(scene_describe(&s, "g"),
                     "stable sticky: a [orders 0 1] -> [orders 0 1]; "
                     "b [orders 2 3] -> [orders 2 3]");
}
END_TEST

/* Whoever comes under the same instance id while that one is alive works on nothing. */
START_TEST(instance_is_in_the_group_once)
{
    struct worker a = {.name = "a", .instance = "one"}, twin = a;

    scene_join(&s, &a, "g", "orders");
    for (int i = 0; i < 10; i++) {
        scene_pass_ms(&s, 3000);
        ck_assert_str_eq(scene_join(&s, &twin, "g", "orders"), "UNRELEASED_INSTANCE");
        ck_assert_str_eq(scene_beat(&s, &a), "orders 0 1 2 3");
    }
}
END_TEST

START_TEST(only_a_member_can_renew_its_join)
{
    struct worker a = {.name = "a", .instance = _i == 0 ? NULL : "one"};
    Leat__GroupJoinRequest q = LEAT__GROUP_JOIN_REQUEST__INIT;
    struct call *renewal;

    scene_join(&s, &a, "g", "orders");
    q.group = (char *)a.group;
    q.member_id = a.id;
    q.instance_id = (char *)(_i == 0 ? "" : a.instance);
    q.topics = (char **)&a.topic;
    q.n_topics = 1;
    q.renews = true;
    renewal = scene_send(&s, RPC_GROUP_JOIN, &q);
    scene_durable(&s);
    ck_assert_ptr_nonnull(strstr(renewal->text, "orders 0 1 2 3"));
    scene_pass_ms(&s, 120000);
    renewal = scene_send(&s, RPC_GROUP_JOIN, &q);
    scene_durable(&s);
    ck_assert_str_eq(renewal->text, "UNKNOWN_MEMBER");
}
END_TEST

/* The disk takes long, and the group's requests wait in line: also the heartbeats of a
 * member that is as alive as ever. */
START_TEST(slow_disk_makes_nobody_gone)
{
    struct worker a = {.name = "a", .instance = "one"}, twin = a;
    struct call *commit, *join, *beat;

    scene_join(&s, &a, "g", "orders");
    commit = scene_send_commit(&s, &a, "g", "orders", 0, 1);
    join = scene_send_join(&s, &twin, "g", "orders");
    beat = scene_send_beat(&s, &a);
    s.now.mono_ms += 10000;
    coordinator_tick(s.c, s.now);
    scene_durable(&s);
    ck_assert_str_eq(commit->text, "OK");
    ck_assert_str_eq(join->text, "UNRELEASED_INSTANCE");
    ck_assert_str_eq(beat->text, "orders 0 1 2 3");
}
END_TEST

/* It had no time to say anything. Three heartbeats without a word tell as much. */
START_TEST(instance_that_crashed_is_back_before_its_session_ends)
{
    struct worker a = {.name = "a"}, b = {.name = "b", .instance = "two"};
    struct worker again = {.name = "b", .instance = "two"};

    scene_share(&s, &a, &b);
    scene_pass_ms(&s, 8900);
    ck_assert_str_eq(scene_join(&s, &again, "g", "orders"), "UNRELEASED_INSTANCE");
    scene_pass_ms(&s, 100);
    ck_assert_str_eq(scene_join(&s, &again, "g", "orders"), "orders 2 3");
    ck_assert_str_eq(scene_beat(&s, &a), "orders 0 1");
}
END_TEST

/* Its place is kept for a session's time, counted from when it stopped. */
START_TEST(instance_that_stays_away_loses_its_place)
{
    struct worker a = {.name = "a"}, b = {.name = "b", .instance = "two"};
    struct worker again = {.name = "b", .instance = "two"};

    scene_share(&s, &a, &b);
    scene_pass_ms(&s, 30000);
    scene_beat(&s, &a);
    ck_assert_str_eq(leave(b.id, "", true), "OK");
    scene_pass_ms(&s, 44000);
    ck_assert_str_eq(scene_beat(&s, &a), "orders 0 1");
    scene_pass_ms(&s, 1000);
    ck_assert_str_eq(scene_beat(&s, &a), "orders 0 1 2 3");
    ck_assert_str_eq(scene_join(&s, &again, "g", "orders"), "");
}
END_TEST

/* What it was asked to give up nobody works on once it has stopped, so others need not
 * wait for its return. */
START_TEST(stopping_gives_up_what_was_asked_for)
{
    struct worker a = {.name = "a", .instance = "one"}, b = {.name = "b"};
    struct worker again = {.name = "a", .instance = "one"};

    scene_join(&s, &a, "g", "orders");
    scene_join(&s, &b, "g", "orders");
    ck_assert_str_eq(leave(a.id, "one", true), "OK");
    ck_assert_str_eq(scene_beat(&s, &b), "orders 2 3");
    ck_assert_str_eq(scene_join(&s, &again, "g", "orders"), "orders 0 1");
}
END_TEST

/* It dies while it has something to give up. Who comes in its place has its own time for
 * that: what is left of the former one's may be too short for a heartbeat. */
START_TEST(successor_has_its_own_time_to_let_go)
{
    struct worker a = {.name = "a", .instance = "one", .patience_ms = 10000};
    struct worker b = {.name = "b"}, again = a;

    scene_join(&s, &a, "g", "orders");
    scene_join(&s, &b, "g", "orders");
    ck_assert_str_eq(scene_beat(&s, &a), "orders 0 1");
    scene_pass_ms(&s, 9500);
    ck_assert_str_eq(scene_join(&s, &again, "g", "orders"), "orders 0 1");
    scene_pass_ms(&s, 1000);
    ck_assert_str_eq(scene_beat(&s, &again), "orders 0 1");
    ck_assert_str_eq(scene_beat(&s, &b), "orders 2 3");
}
END_TEST

/* "range" goes by names. An instance has another member id each time, and gets the same
 * partitions all the same. */
START_TEST(range_goes_by_instance)
{
    struct worker a = {.name = "a", .instance = "one", .assignor = "range"};
    struct worker b = {.name = "b", .instance = "two", .assignor = "range"};

    scene_share(&s, &a, &b);
    for (int i = 0; i < 10; i++) {
        ck_assert_str_eq(leave(a.id, "one", true), "OK");
        a.id[0] = '\0';
        ck_assert_str_eq(scene_join(&s, &a, "g", "orders"), "orders 0 1");
        ck_assert_str_eq(scene_beat(&s, &b), "orders 2 3");
    }
}
END_TEST

/* Another broker leads meanwhile, from a snapshot. */
START_TEST(instance_comes_back_to_another_coordinator)
{
    struct worker a = {.name = "a", .instance = "one"};
    struct worker b = {.name = "b", .instance = "two"};

    scene_share(&s, &a, &b);
    ck_assert_str_eq(leave(a.id, "one", true), "OK");
    ck_assert_str_eq(leave(b.id, "two", true), "OK");
    scene_begin_from_snapshot(&s);
    scene_pass_ms(&s, 9000);
    a.id[0] = b.id[0] = '\0';
    ck_assert_str_eq(scene_join(&s, &b, "g", "orders"), "orders 2 3");
    ck_assert_str_eq(scene_join(&s, &a, "g", "orders"), "orders 0 1");
}
END_TEST

/* The broker where it said that it would be back leads again, after another one to which
 * it has come back. */
START_TEST(leader_of_old_does_not_take_it_for_away)
{
    struct worker a = {.name = "a", .instance = "one"};
    int32_t epoch = coordinator_epoch(s.c);

    scene_join(&s, &a, "g", "orders");
    ck_assert_str_eq(leave(a.id, "one", true), "OK");
    coordinator_resign(s.c, s.now);
    coordinator_lead(s.c, epoch + 2, s.now);
    coordinator_ready(s.c, s.now);
    ck_assert_str_eq(scene_beat(&s, &a), "orders 0 1 2 3");
}
END_TEST

/* An operator who knows that an instance will not be back says so for it. */
START_TEST(instance_can_be_sent_away_by_its_id)
{
    struct worker a = {.name = "a"}, b = {.name = "b", .instance = "two"};

    scene_share(&s, &a, &b);
    ck_assert_str_eq(leave("", "three", false), "UNKNOWN_MEMBER");
    ck_assert_str_eq(leave(b.id, "three", false), "UNKNOWN_MEMBER");
    ck_assert_str_eq(leave(a.id, "", true), "INVALID_REQUEST");
    ck_assert_str_eq(leave("", "two", false), "OK");
    ck_assert_str_eq(scene_beat(&s, &a), "orders 0 1 2 3");
}
END_TEST

/* A member joins again under its id, but says that it is an instance which is away: its
 * own place and that one's do not become one. */
START_TEST(member_cannot_become_another_instance)
{
    struct worker a = {.name = "a"}, b = {.name = "b", .instance = "two"};

    scene_share(&s, &a, &b);
    ck_assert_str_eq(leave(b.id, "", true), "OK");
    a.instance = "two";
    ck_assert_str_eq(scene_join(&s, &a, "g", "orders"), "UNRELEASED_INSTANCE");
    a.instance = "one";
    ck_assert_str_eq(scene_join(&s, &a, "g", "orders"), "orders 0 1");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, instance_comes_back_unnoticed);
    tcase_add_test(tc, instance_is_in_the_group_once);
    tcase_add_loop_test(tc, only_a_member_can_renew_its_join, 0, 2);
    tcase_add_test(tc, slow_disk_makes_nobody_gone);
    tcase_add_test(tc, instance_that_crashed_is_back_before_its_session_ends);
    tcase_add_test(tc, instance_that_stays_away_loses_its_place);
    tcase_add_test(tc, stopping_gives_up_what_was_asked_for);
    tcase_add_test(tc, successor_has_its_own_time_to_let_go);
    tcase_add_test(tc, range_goes_by_instance);
    tcase_add_test(tc, instance_comes_back_to_another_coordinator);
    tcase_add_test(tc, leader_of_old_does_not_take_it_for_away);
    tcase_add_test(tc, instance_can_be_sent_away_by_its_id);
    tcase_add_test(tc, member_cannot_become_another_instance);
}
