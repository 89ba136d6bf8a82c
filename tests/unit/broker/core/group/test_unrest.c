/* SPDX-License-Identifier: Apache-2.0
 *
 * Members that are too slow for their group come and go for ever; who only has nothing to
 * read may come and go as well. */
#include "tests/unit/broker/core/group/scene_classic.h"
#include "tests/support/suite.h"

static struct scene s;

static void begin(void)
{
    scene_open(&s);
    scene_topic(&s, "orders", 1);
    s.high_watermark = 100;
}

static void end(void)
{
    scene_close(&s);
}

/* Somebody joins, gets the partition, and is gone after `ms`. */
static void visit(const char *name, int64_t ms)
{
    struct worker w = {.name = name};

    ck_assert_str_eq(scene_join(&s, &w, "g", "orders"), "orders 0");
    scene_pass_ms(&s, ms);
    scene_beat(&s, &w);
    scene_leave(&s, &w);
}

static void look(void)
{
    scene_pass_ms(&s, 10000);
    if (s.asked != NULL)
        scene_answer_query(&s);
}

/* The third who leaves with nothing done is one too many; a commit ends it. */
START_TEST(group_whose_members_never_commit_starves)
{
    struct worker w = {.name = "w"};

    visit("a", 1000);
    visit("b", 1000);
    look();
    ck_assert_str_eq(s.unstable, "");
    visit("c", 1000);
    look();
    ck_assert_str_eq(s.unstable, "g 3");
    scene_join(&s, &w, "g", "orders");
    ck_assert_str_eq(scene_commit(&s, &w, "g", "orders", 0, 5), "OK");
    look();
    ck_assert_str_eq(s.unstable, "g 0");
}
END_TEST

START_TEST(members_of_a_topic_without_records_may_come_and_go)
{
    s.high_watermark = 0;
    for (int i = 0; i < 8; i++)
        visit("a", 1000);
    look();
    ck_assert_str_eq(s.unstable, "");
}
END_TEST

/* They left because somebody stopped them, one after the other. */
START_TEST(who_stayed_for_long_left_in_peace)
{
    for (int i = 0; i < 4; i++) {
        struct worker w = {.name = "w"};

        scene_join(&s, &w, "g", "orders");
        for (int minute = 0; minute < 11 * 6; minute++) {
            scene_pass_ms(&s, 10000);
            scene_beat(&s, &w);
        }
        scene_leave(&s, &w);
    }
    look();
    ck_assert_str_eq(s.unstable, "");
}
END_TEST

/* Another broker may lead the group from now on, and reports what it sees itself. */
START_TEST(nothing_is_reported_by_who_does_not_lead)
{
    for (int i = 0; i < 3; i++)
        visit("a", 1000);
    look();
    ck_assert_str_eq(s.unstable, "g 3");
    coordinator_resign(s.c, s.now);
    ck_assert_str_eq(s.unstable, "g 0");
}
END_TEST

START_TEST(nothing_is_reported_once_the_broker_stops)
{
    for (int i = 0; i < 3; i++)
        visit("a", 1000);
    scene_pass_ms(&s, 10000);
    ck_assert_ptr_nonnull(s.asked);
    coordinator_stop(s.c);
    scene_answer_query(&s);
    ck_assert_str_eq(s.unstable, "");
}
END_TEST

/* The assignment names partitions 0, 1 and -1, of which only the first exists. */
START_TEST(classic_group_is_reported_once_by_its_existing_partitions)
{
    static const uint8_t assignment[] =
        "\0\0\0\0\0\1\0\6orders\0\0\0\3\0\0\0\0\0\0\0\1\377\377\377\377";

    for (int i = 0; i < 3; i++) {
        struct fellow f = fellow_consumer("a");

        f.gives = (struct bytes){assignment, sizeof assignment - 1};
        fellow_join_alone(&s, &f, "g");
        fellow_sync(&s, &f);
        fellow_leave(&s, &f);
        scene_durable(&s);
    }
    scene_pass_ms(&s, 10000);
    ck_assert_uint_eq(s.asked->count, 1);
    scene_answer_query(&s);
    ck_assert_str_eq(s.unstable, "g 3");
    scene_pass_ms(&s, 10000);
    ck_assert_ptr_null(s.asked);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, group_whose_members_never_commit_starves);
    tcase_add_test(tc, members_of_a_topic_without_records_may_come_and_go);
    tcase_add_test(tc, who_stayed_for_long_left_in_peace);
    tcase_add_test(tc, nothing_is_reported_by_who_does_not_lead);
    tcase_add_test(tc, nothing_is_reported_once_the_broker_stops);
    tcase_add_test(tc, classic_group_is_reported_once_by_its_existing_partitions);
}
