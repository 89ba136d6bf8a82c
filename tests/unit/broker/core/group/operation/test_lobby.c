/* SPDX-License-Identifier: Apache-2.0
 *
 * Classic members that wait for each other: timeouts, limits and unusual requests. */
#include "broker/core/group/operation/lobby.h"
#include "broker/core/settings/levels.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/group/scene_classic.h"

#include <string.h>

static struct scene s;
static struct fellow a, b;

static void setup(void)
{
    scene_open(&s);
    scene_topic(&s, "orders", 4);
    a = fellow_consumer("a");
    b = fellow_consumer("b");
    a.group = b.group = "g";
}

static void teardown(void)
{
    scene_close(&s);
}

static const char *answer_text_of(const struct call *call)
{
    scene_durable(&s);
    return call->answered ? call->text : "(waits)";
}

/* `a` leads, and neither has synced. */
static void join_both(void)
{
    const struct call *first = fellow_join(&s, &a, "g"),
                      *second = fellow_join(&s, &b, "g");

    scene_pass_ms(&s, 3000);
    ck_assert_str_eq(fellow_hear(&a, first), "generation 1 range: a leads a b");
    fellow_hear(&b, second);
}

static void stabilize_both(void)
{
    join_both();
    fellow_sync(&s, &a);
    fellow_sync(&s, &b);
    scene_durable(&s);
}

/* In the second case its rebalance timeout is 0. */
START_TEST(an_absent_static_member_is_awaited_until_its_session_ends)
{
    struct coordinator_stats stats;

    b.instance = "b";
    b.session_ms = 200000;
    b.rebalance_ms = -_i;
    stabilize_both();
    ck_assert_str_eq(answer_text_of(fellow_leave(&s, &a)), "OK");
    scene_pass_ms(&s, b.session_ms - 1);
    coordinator_stats(s.c, &stats);
    ck_assert_uint_eq(stats.members, 1);
    ck_assert_uint_le(stats.rebalances, 2 + 200); /* at most one a second */
    scene_pass_ms(&s, 1);
    ck_assert_str_eq(scene_describe(&s, "g"), "empty range");
    ck_assert_ptr_null(lobby_find(s.c, "g"));
}
END_TEST

START_TEST(a_newcomer_waits_five_minutes_at_most)
{
    const struct call *join;

    a.session_ms = a.rebalance_ms = 2 * NEWCOMER_MS;
    fellow_join_alone(&s, &a, "g");
    join = fellow_join(&s, &b, "g");
    scene_pass_ms(&s, NEWCOMER_MS - 1);
    ck_assert(!join->answered);
    scene_pass_ms(&s, 1);
    ck_assert_str_eq(join->text, "UNKNOWN_MEMBER");
}
END_TEST

START_TEST(after_a_failover_a_sync_waits_for_the_session_of_a_static_leader)
{
    const struct call *sync;

    a.instance = "a";
    a.session_ms = 200000;
    join_both();
    scene_crash(&s);
    sync = fellow_sync(&s, &b);
    scene_pass_ms(&s, a.session_ms - 1);
    ck_assert(!sync->answered);
    scene_pass_ms(&s, 1);
    ck_assert_str_eq(sync->text, "REBALANCE_IN_PROGRESS");
}
END_TEST

START_TEST(ids_for_newcomers_are_limited_by_the_group_size)
{
    s.config.values[CONFIG_GROUP_SIZE_MAX].number = 1;
    ck_assert_str_eq(fellow_send_join(&s, &a)->text, "MEMBER_ID_REQUIRED");
    ck_assert_ptr_nonnull(strstr(fellow_send_join(&s, &b)->why, "have not joined yet"));
}
END_TEST

START_TEST(a_newcomer_is_refused_when_the_snapshot_may_not_grow)
{
    s.log.is_full = true;
    ck_assert_str_eq(fellow_send_join(&s, &a)->text, "TOO_MANY");
    ck_assert_ptr_null(lobby_find(s.c, "g"));
}
END_TEST

START_TEST(a_restarted_static_consumer_rebalances_only_with_other_topics)
{
    static const uint8_t other[] = "\0\0\0\0\0\1\0\5other\377\377\377\377";

    b.instance = "b";
    stabilize_both();
    b.id[0] = '\0';
    if (_i == 1)
        b.says = (struct bytes){other, sizeof other - 1};
    fellow_join(&s, &b, "g");
    ck_assert_str_eq(answer_text_of(fellow_beat(&s, &a)),
                     _i == 0 ? "OK" : "REBALANCE_IN_PROGRESS");
}
END_TEST

START_TEST(a_join_with_one_more_protocol_starts_a_rebalance)
{
    stabilize_both();
    b.knows = "range sticky";
    ck_assert_str_eq(answer_text_of(fellow_join(&s, &b, "g")), "(waits)");
    ck_assert_str_eq(answer_text_of(fellow_beat(&s, &a)), "REBALANCE_IN_PROGRESS");
}
END_TEST

START_TEST(a_leave_removes_a_repeated_member_once_and_is_limited_by_the_group_size)
{
    Leat__ClassicLeaveRequest q = LEAT__CLASSIC_LEAVE_REQUEST__INIT;
    Leat__ClassicLeaver leaver = LEAT__CLASSIC_LEAVER__INIT;
    const Leat__ClassicLeaveResponse *answer;
    const struct call *call;

    stabilize_both();
    s.config.values[CONFIG_GROUP_SIZE_MAX].number = 2;
    leaver.member_id = a.id;
    q.group = "g";
    q.members = (Leat__ClassicLeaver *[]){&leaver, &leaver, &leaver};
    q.n_members = 3;
    ck_assert_str_eq(scene_send(&s, RPC_CLASSIC_LEAVE, &q)->text, "TOO_MANY");
    q.n_members = 2;
    call = scene_send(&s, RPC_CLASSIC_LEAVE, &q);
    ck_assert_str_eq(answer_text_of(call), "OK");
    answer = (const void *)call->r.answer;
    ck_assert_int_eq(answer->members[1]->error, STATUS_UNKNOWN_MEMBER);
}
END_TEST

START_TEST(an_assignment_for_an_unknown_member_is_ignored)
{
    join_both();
    a.known[1].id[0] = 'x';
    fellow_sync(&s, &a);
    scene_durable(&s);
    ck_assert_str_eq(scene_describe(&s, "g"),
                     "stable range: a [orders 0] -> [orders 0]; b [] -> []");
}
END_TEST

START_TEST(a_sync_needs_a_group_name_and_the_chosen_protocol)
{
    Leat__ClassicSyncRequest q = LEAT__CLASSIC_SYNC_REQUEST__INIT;

    join_both();
    q.member_id = a.id;
    q.generation = a.generation;
    ck_assert_str_eq(scene_send(&s, RPC_CLASSIC_SYNC, &q)->text, "INVALID_GROUP");
    q.group = "g";
    q.protocol = "sticky";
    ck_assert_str_eq(scene_send(&s, RPC_CLASSIC_SYNC, &q)->text,
                     "INCONSISTENT_GROUP_PROTOCOL");
}
END_TEST

START_TEST(a_conversion_leaves_no_lobby_whether_or_not_a_newcomer_is_expected)
{
    s.image.level = LEVEL_OF_CONSUMER_PROTOCOL;
    fellow_join_alone(&s, &a, "g");
    fellow_sync(&s, &a);
    scene_begin_from_snapshot(&s);
    if (_i == 1)
        fellow_send_join(&s, &b);
    ck_assert_int_eq(lobby_find(s.c, "g") != NULL, _i);
    scene_send_consumer_join(&s, "g");
    scene_durable(&s);
    ck_assert(groups_find(&s.c->groups, "g")->is_consumer);
    ck_assert_ptr_null(lobby_find(s.c, "g"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, an_absent_static_member_is_awaited_until_its_session_ends, 0,
                        2);
    tcase_add_test(tc, a_newcomer_waits_five_minutes_at_most);
    tcase_add_test(tc, after_a_failover_a_sync_waits_for_the_session_of_a_static_leader);
    tcase_add_test(tc, ids_for_newcomers_are_limited_by_the_group_size);
    tcase_add_test(tc, a_newcomer_is_refused_when_the_snapshot_may_not_grow);
    tcase_add_loop_test(tc, a_restarted_static_consumer_rebalances_only_with_other_topics,
                        0, 2);
    tcase_add_test(tc, a_join_with_one_more_protocol_starts_a_rebalance);
    tcase_add_test(
        tc, a_leave_removes_a_repeated_member_once_and_is_limited_by_the_group_size);
    tcase_add_test(tc, an_assignment_for_an_unknown_member_is_ignored);
    tcase_add_test(tc, a_sync_needs_a_group_name_and_the_chosen_protocol);
    tcase_add_loop_test(
        tc, a_conversion_leaves_no_lobby_whether_or_not_a_newcomer_is_expected, 0, 2);
}
