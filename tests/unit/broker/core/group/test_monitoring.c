/* SPDX-License-Identifier: Apache-2.0
 *
 * The pages of GROUP_STATS, and the lag monitor. */
#include "broker/core/group/lag_monitor.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/group/scene.h"

#include <stdio.h>

enum { UNCOMMITTED = 10000 }; /* in a sum, for each such partition */

static struct scene s;
static struct node node;
static struct lag_monitor *monitor;
static char lag_report[200];

/* Replaces the product's, which needs partitions. */
void offset_query_start(struct node *n, struct offset_query *q)
{
    ck_assert_ptr_null(s.asked);
    s.asked = q;
}

static void on_lag_report(struct node *n, const char *group, const char *detail)
{
    snprintf(lag_report, sizeof lag_report, "%s", detail != NULL ? detail : "");
}

static void setup(void)
{
    scene_open(&s);
    s.config.values[CONFIG_GROUP_LAG_WARNING].number = 60000;
    scene_topic(&s, "a", 3);
    scene_commit(&s, NULL, "g", "a", 0, 10);
    node = (struct node){.o.config = &s.config, .image = &s.image, .now = s.now};
    monitor = lag_monitor_new(&node, s.c, on_lag_report);
}

static void teardown(void)
{
    scene_close(&s);
    lag_monitor_free(monitor);
    thresholds_draw(0);
}

/* The sum of the offsets on all pages. */
static int64_t sum_of_pages(char *group, int *pages)
{
    Leat__GroupStatsRequest q = LEAT__GROUP_STATS_REQUEST__INIT;
    int64_t sum = 0;

    q.group = group;
    for (*pages = 0; *pages == 0 || q.from != NULL; ++*pages) {
        const Leat__GroupStatsResponse *a =
            (const void *)scene_send(&s, RPC_GROUP_STATS, &q)->r.answer;

        for (size_t g = 0; g < a->n_groups; g++)
            for (size_t t = 0; t < a->groups[g]->n_topics; t++)
                for (size_t i = 0; i < a->groups[g]->topics[t]->n_offsets; i++)
                    sum += a->groups[g]->topics[t]->offsets[i] < 0
                               ? UNCOMMITTED
                               : a->groups[g]->topics[t]->offsets[i];
        q.from = a->next;
    }
    return sum;
}

START_TEST(pages_of_any_size_list_each_partition_once)
{
    struct worker one = {.name = "one"}, two = {.name = "two"};
    int pages;

    scene_topic(&s, "b", 2);
    scene_commit(&s, NULL, "g", "a", 2, 100);
    scene_commit(&s, NULL, "g", "b", 1, 1000);
    scene_commit(&s, NULL, "h", "a", 1, 1);
    scene_topic(&s, "c", 4);
    scene_topic(&s, "d", 3);
    scene_join(&s, &one, "g", "c");
    scene_join(&s, &two, "g", "d");
    for (uint32_t cost = 1; cost < 20; cost++) {
        thresholds_set("broker/core/group/group_stats.c", "PAGE_COST", cost);
        ck_assert_int_eq(sum_of_pages("", &pages), 1111 + 11 * UNCOMMITTED);
        ck_assert_int_gt(pages, 1);
        ck_assert_int_eq(sum_of_pages("g", &pages), 1110 + 9 * UNCOMMITTED);
        ck_assert_int_eq(sum_of_pages("none", &pages), 0);
    }
}
END_TEST

START_TEST(a_deleted_groups_cursor_skips_nothing_of_the_next)
{
    Leat__GroupStatsRequest q = LEAT__GROUP_STATS_REQUEST__INIT;
    const Leat__GroupStatsResponse *a;

    scene_commit(&s, NULL, "h", "a", 1, 1);
    thresholds_set("broker/core/group/group_stats.c", "PAGE_COST", 1);
    a = (const void *)scene_send(&s, RPC_GROUP_STATS, &q)->r.answer;
    q.from = a->next;
    ck_assert_uint_eq(q.from->partition, 1);
    scene_delete(&s, "h");
    a = (const void *)scene_send(&s, RPC_GROUP_STATS, &q)->r.answer;
    ck_assert_int_eq(a->groups[0]->topics[0]->offsets[0], 10);
}
END_TEST

static void tick_after_ms(int64_t ms)
{
    node.now.mono_ms += ms;
    lag_monitor_tick(monitor);
}

START_TEST(a_lagging_partition_is_sampled_once_and_one_query_runs_at_a_time)
{
    scene_commit(&s, NULL, "g", "a", 1, s.high_watermark);
    tick_after_ms(0);
    tick_after_ms(60000);
    scene_answer_query(&s);
    tick_after_ms(0);
    ck_assert_str_eq(lag_report,
                     "at least 90 records older than 60 s, first in a/0; members: 0");
    ck_assert_uint_eq(s.asked->count, 2);
    ck_assert_int_eq(s.asked->questions[0].partition, 0);
    ck_assert_int_eq(s.asked->questions[1].partition, 1);
}
END_TEST

START_TEST(partitions_without_a_commit_are_sampled_in_turn_while_they_are_assigned)
{
    struct worker member = {.name = "one"};

    thresholds_set("broker/core/group/lag_monitor.c", "SAMPLE_PARTITIONS", 2);
    scene_commit(&s, NULL, "g", "a", 0, s.high_watermark);
    scene_join(&s, &member, "g", "a");
    s.by_time = s.high_watermark; /* all records are older than the group */
    tick_after_ms(0);
    for (int32_t partition = 1; partition <= 2; partition++) {
        ck_assert_str_eq(lag_report, "");
        ck_assert_int_eq(s.asked->questions[0].partition, partition);
        ck_assert_int_eq(s.asked->questions[0].timestamp_ms, node.now.wall_ms);
        scene_answer_query(&s);
        tick_after_ms(0); /* only returns to the first group */
        tick_after_ms(60000);
        s.by_time -= 7;
    }
    ck_assert_str_eq(lag_report,
                     "at least 7 records older than 60 s, first in a/2; members: 1");
    scene_answer_query(&s);
    scene_leave(&s, &member);
    tick_after_ms(0);
    tick_after_ms(60000);
    ck_assert_str_eq(lag_report, "");
    ck_assert_uint_eq(s.asked->count, 1);
}
END_TEST

START_TEST(an_incomplete_sample_is_repeated_a_limited_number_of_times)
{
    uint32_t queries = 0;

    for (tick_after_ms(0); s.asked != NULL && queries < 50; tick_after_ms(1000)) {
        struct offset_question *question = &s.asked->questions[0];

        scene_answer_query(&s);
        question->status = STATUS_OFFSET_NOT_AVAILABLE;
        queries++;
    }
    ck_assert_uint_eq(
        queries, 1 + thresholds_get("broker/core/group/lag_monitor.c", "RETRIES_MAX"));
    tick_after_ms(60000);
    ck_assert_str_eq(lag_report, "");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, pages_of_any_size_list_each_partition_once);
    tcase_add_test(tc, a_lagging_partition_is_sampled_once_and_one_query_runs_at_a_time);
    tcase_add_test(
        tc, partitions_without_a_commit_are_sampled_in_turn_while_they_are_assigned);
    tcase_add_test(tc, a_deleted_groups_cursor_skips_nothing_of_the_next);
    tcase_add_test(tc, an_incomplete_sample_is_repeated_a_limited_number_of_times);
}
