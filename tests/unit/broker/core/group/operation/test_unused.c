/* SPDX-License-Identifier: Apache-2.0
 *
 * Groups without members and offsets, and groups.max. */
#include "broker/core/group/operation/operation.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/group/fold.h"
#include "tests/unit/broker/core/group/scene_classic.h"

#include <stdio.h>
#include <string.h>

static struct scene s;

static void begin(void)
{
    scene_open(&s);
    scene_topic(&s, "orders", 1);
    s.config.values[CONFIG_GROUPS_MAX].number = 2;
    s.config.values[CONFIG_GROUP_INITIAL_DELAY].number = 0;
}

static void end(void)
{
    fold_check_snapshot(&s.c->groups);
    scene_close(&s);
}

static void join_and_leave(const char *group)
{
    struct worker w = {.name = "w"};

    ck_assert_str_eq(scene_join(&s, &w, group, "orders"), "orders 0");
    ck_assert_str_eq(scene_leave(&s, &w), "OK");
}

static const char *list_groups(void)
{
    const Leat__GroupListRequest q = LEAT__GROUP_LIST_REQUEST__INIT;

    return scene_send(&s, RPC_GROUP_LIST, &q)->text;
}

START_TEST(unused_group_is_removed_after_ten_minutes)
{
    join_and_leave("unused");
    scene_commit(&s, NULL, "kept", "orders", 0, 5);
    scene_pass_ms(&s, GROUP_UNUSED_MS - GROUP_SWEEP_MS);
    ck_assert_str_eq(list_groups(), "unused: empty, 0; kept: empty, 0");
    scene_pass_ms(&s, 2 * (int64_t)GROUP_SWEEP_MS);
    ck_assert_str_eq(list_groups(), "kept: empty, 0");
    ck_assert_str_eq(s.logged, "");
    scene_remove_topic(&s, "orders");
    scene_pass_ms(&s, 2 * (int64_t)GROUP_SWEEP_MS);
    ck_assert_str_eq(list_groups(), "");
}
END_TEST

START_TEST(new_group_replaces_the_oldest_unused_one)
{
    join_and_leave("a");
    join_and_leave("b");
    scene_begin_from_snapshot(&s);
    join_and_leave("c");
    ck_assert_str_eq(list_groups(), "b: empty, 0; c: empty, 0");
    scene_send_commit(&s, NULL, "d", "orders", 0, 5);
    scene_send_commit(&s, NULL, "e", "orders", 0, 5);
    scene_durable(&s);
    ck_assert_str_eq(list_groups(), "d: empty, 0; e: empty, 0");
}
END_TEST

START_TEST(group_that_comes_into_use_is_not_replaced)
{
    join_and_leave("a");
    join_and_leave("b");
    scene_send_commit(&s, NULL, "a", "orders", 0, 5);
    scene_commit(&s, NULL, "c", "orders", 0, 6);
    ck_assert_str_eq(scene_committed(&s, "a"), "orders/0=5");
}
END_TEST

/* The lobby of each would otherwise wait for its member's sync until the timeout. */
START_TEST(classic_groups_that_came_and_went_lock_out_nobody)
{
    for (int i = 0; i < 5; i++) {
        struct fellow f = {.name = "f"};
        struct call *join;
        char group[16];

        snprintf(group, sizeof group, "g%d", i);
        join = fellow_join(&s, &f, group);
        scene_durable(&s);
        ck_assert_str_eq(fellow_hear(&f, join), "generation 1 range: f leads f");
        fellow_leave(&s, &f);
        scene_durable(&s);
    }
    ck_assert_str_eq(list_groups(), "g3: empty, 0; g4: empty, 0");
}
END_TEST

START_TEST(refusal_names_the_setting_and_is_logged_now_and_then)
{
    struct fellow f = {.name = "f"};
    struct worker w = {.name = "w"};
    const struct call *refused;

    scene_commit(&s, NULL, "a", "orders", 0, 5);
    scene_join(&s, &w, "b", "orders");
    refused = fellow_join(&s, &f, "c");
    ck_assert_str_eq(refused->text, "TOO_MANY");
    ck_assert_ptr_nonnull(strstr(
        refused->why, "2 groups have members or committed offsets, and groups.max is 2"));
    ck_assert_ptr_nonnull(strstr(s.logged, refused->why));
    s.logged[0] = '\0';
    ck_assert_str_eq(scene_commit(&s, NULL, "c", "orders", 0, 5), "TOO_MANY");
    ck_assert_str_eq(s.logged, "");
    scene_pass_ms(&s, GROUP_SWEEP_MS);
    ck_assert_str_eq(scene_commit(&s, NULL, "c", "orders", 0, 5), "TOO_MANY");
    ck_assert_ptr_nonnull(strstr(s.logged, "group_refused"));
}
END_TEST

START_TEST(forming_groups_are_bounded_and_do_not_block_existing_ones)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"}, c = {.name = "c"};

    s.config.values[CONFIG_GROUP_INITIAL_DELAY].number = 3000;
    scene_commit(&s, NULL, "existing", "orders", 0, 5);
    fellow_join(&s, &a, "a");
    fellow_join(&s, &b, "b");
    ck_assert_ptr_nonnull(strstr(fellow_join(&s, &c, "c")->why, "2 groups are forming"));
    ck_assert(!fellow_join(&s, &c, "existing")->answered);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, unused_group_is_removed_after_ten_minutes);
    tcase_add_test(tc, new_group_replaces_the_oldest_unused_one);
    tcase_add_test(tc, group_that_comes_into_use_is_not_replaced);
    tcase_add_test(tc, classic_groups_that_came_and_went_lock_out_nobody);
    tcase_add_test(tc, refusal_names_the_setting_and_is_logged_now_and_then);
    tcase_add_test(tc, forming_groups_are_bounded_and_do_not_block_existing_ones);
}
