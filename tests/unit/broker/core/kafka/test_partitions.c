/* SPDX-License-Identifier: Apache-2.0
 *
 * Where partitions lie, who leads them, how much they hold: what operators look at and
 * change with Kafka's tools. */
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void begin(void)
{
    scene_begin();
    ask_create(w, "b", 3);
    ask_create(w, "a", 2);
    fake_wire_run(w);
    fake_wire_said(w);
}

/* ---- DescribeTopicPartitions ---------------------------------------------------------
 */

/* "a/0 a/1 b/0 | b/1": a page and where the next one begins. */
static const char *page(int32_t limit, struct kafka_topic_cursor *cursor)
{
    static char text[256];
    struct kafka_describe_topic_partitions_request *q =
        KAFKA_ASK(k, describe_topic_partitions_request, 1);
    const struct kafka_describe_topic_partitions_response *a;
    size_t len = 0;

    text[0] = '\0';
    q->partition_limit = limit;
    q->cursor = cursor;
    kafka_client_ask(k, KAFKA_DESCRIBE_TOPIC_PARTITIONS, 0, q);
    hear();
    a = kafka_client_answer(k);
    for (size_t t = 0; t < a->n_topics; t++)
        for (size_t i = 0; i < a->topics[t].n_partitions; i++)
            len +=
                (size_t)snprintf(text + len, sizeof text - len, "%s/%d ",
                                 a->topics[t].name, a->topics[t].partitions[i].partition);
    if (a->next_cursor != NULL)
        snprintf(text + len, sizeof text - len, "| %s/%d", a->next_cursor->name,
                 a->next_cursor->partition);
    return text;
}

START_TEST(partitions_are_told_in_pages)
{
    ck_assert_str_eq(page(2000, NULL), "a/0 a/1 b/0 b/1 b/2 ");
    ck_assert_str_eq(page(3, NULL), "a/0 a/1 b/0 | b/1");
    ck_assert_str_eq(page(3, &(struct kafka_topic_cursor){"b", 1}), "b/1 b/2 ");
    ck_assert_str_eq(page(2, NULL), "a/0 a/1 | b/0");
    ck_assert_str_eq(page(1, &(struct kafka_topic_cursor){"a", 1}), "a/1 | b/0");
    /* The topic may have gone since the page before. */
    ck_assert_str_eq(page(9, &(struct kafka_topic_cursor){"aa", 7}), "b/0 b/1 b/2 ");
    ck_assert_str_eq(page(9, &(struct kafka_topic_cursor){"b", 7}), "");
    ck_assert_str_eq(page(0, NULL), "a/0 | a/1"); /* or the client would never end */
}
END_TEST

START_TEST(pages_begin_where_there_is_something)
{
    struct kafka_describe_topic_partitions_request *q =
        KAFKA_ASK(k, describe_topic_partitions_request, 1);

    q->topics = KAFKA_ASK(k, describe_partitions_topic, 1);
    q->n_topics = 1;
    q->topics[0].name = "a";
    q->cursor = &(struct kafka_topic_cursor){"a", -1};
    kafka_client_ask(k, KAFKA_DESCRIBE_TOPIC_PARTITIONS, 0, q);
    q->cursor = &(struct kafka_topic_cursor){"b", 0}; /* which was not asked for */
    kafka_client_ask(k, KAFKA_DESCRIBE_TOPIC_PARTITIONS, 0, q);
    ck_assert_str_eq(
        hear(), "DescribeTopicPartitions#1: topics={error=INVALID_REQUEST name='a'}\n"
                "DescribeTopicPartitions#2: topics={error=INVALID_REQUEST name='a'}\n");
}
END_TEST

START_TEST(unknown_topic_has_a_row_of_its_own)
{
    struct kafka_describe_topic_partitions_request *q =
        KAFKA_ASK(k, describe_topic_partitions_request, 1);

    q->topics = KAFKA_ASK(k, describe_partitions_topic, 1);
    q->n_topics = 1;
    q->topics[0].name = "c";
    kafka_client_ask(k, KAFKA_DESCRIBE_TOPIC_PARTITIONS, 0, q);
    ck_assert_str_eq(hear(), "DescribeTopicPartitions#1: "
                             "topics={error=UNKNOWN_TOPIC_OR_PARTITION name='c' "
                             "authorized_operations=3576}\n");
}
END_TEST

/* ---- DescribeLogDirs -----------------------------------------------------------------
 */

START_TEST(one_directory_holds_everything)
{
    struct kafka_describe_log_dirs_request *q =
        KAFKA_ASK(k, describe_log_dirs_request, 1);
    int32_t partitions[] = {1, 9};
    const struct kafka_describe_log_dirs_response *a;

    ask_produce_to(w, "a", 1, 5);
    fake_wire_pass_ms(w, 2000);
    q->topics_is_null = true;
    kafka_client_ask(k, KAFKA_DESCRIBE_LOG_DIRS, 4, q);
    hear();
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->n_dirs, 1);
    ck_assert_uint_eq(a->dirs[0].n_topics, 2);
    ck_assert_int_gt(a->dirs[0].total_bytes, 0);
    ck_assert_int_gt(a->dirs[0].usable_bytes, 0);

    q->topics_is_null = false;
    kafka_client_ask(k, KAFKA_DESCRIBE_LOG_DIRS, 1, q);
    q->topics = KAFKA_ASK(k, describe_log_dirs_topic, 2);
    q->n_topics = 2;
    q->topics[0] = (struct kafka_describe_log_dirs_topic){"a", 2, partitions};
    q->topics[1] = (struct kafka_describe_log_dirs_topic){"c", 2, partitions};
    kafka_client_ask(k, KAFKA_DESCRIBE_LOG_DIRS, 1, q);
    ck_assert_str_eq(hear(),
                     "DescribeLogDirs#2: dirs={}\n"
                     "DescribeLogDirs#3: dirs={topics={name='a' partitions={partition=1 "
                     "size=146}}}\n");
}
END_TEST

/* ---- leaders and replicas ------------------------------------------------------------
 */

START_TEST(elections_that_change_nothing_say_so)
{
    struct kafka_elect_leaders_request *q = KAFKA_ASK(k, elect_leaders_request, 1);
    int32_t partitions[] = {0, 7};

    q->topics_is_null = true;
    kafka_client_ask(k, KAFKA_ELECT_LEADERS, 2, q);
    q->topics_is_null = false;
    kafka_client_ask(k, KAFKA_ELECT_LEADERS, 2, q);
    q->topics = KAFKA_ASK(k, elect_leaders_topic, 2);
    q->n_topics = 2;
    q->topics[0] = (struct kafka_elect_leaders_topic){"a", 2, partitions};
    q->topics[1] = (struct kafka_elect_leaders_topic){"b", 1, partitions};
    kafka_client_ask(k, KAFKA_ELECT_LEADERS, 2, q);
    q->topics++;
    q->n_topics = 1;
    q->election_type = 2;
    kafka_client_ask(k, KAFKA_ELECT_LEADERS, 2, q);
    ck_assert_str_eq(
        hear(), "ElectLeaders#2: \n"
                "ElectLeaders#4: error=INVALID_REQUEST topics={name='b' "
                "partitions={error=INVALID_REQUEST error_message='the election type must "
                "be 0 (preferred) or 1 (unclean)'}}\n"
                "ElectLeaders#1: \n"
                "ElectLeaders#3: topics={name='a' partitions={error=NO_ELECTION_NEEDED "
                "error_message='the preferred replica leads already'} {partition=7 "
                "error=UNKNOWN_TOPIC_OR_PARTITION error_message='there is no such "
                "partition'}} {name='b' partitions={error=NO_ELECTION_NEEDED "
                "error_message='the preferred replica leads already'}}\n");
}
END_TEST

/* The answer to a few bytes for each partition would else have all of the name each time.
 */
START_TEST(names_that_no_topic_has_are_repeated_once)
{
    struct kafka_elect_leaders_request *q = KAFKA_ASK(k, elect_leaders_request, 1);
    int32_t partitions[] = {0, 7};

    q->topics = KAFKA_ASK(k, elect_leaders_topic, 1);
    q->n_topics = 1;
    q->topics[0] = (struct kafka_elect_leaders_topic){"a b", 2, partitions};
    kafka_client_ask(k, KAFKA_ELECT_LEADERS, 2, q);
    ck_assert_str_eq(hear(),
                     "ElectLeaders#1: topics={name='a b' partitions={"
                     "error=UNKNOWN_TOPIC_OR_PARTITION error_message='there is no "
                     "such partition'}}\n");
}
END_TEST

START_TEST(partitions_move_only_to_brokers_that_exist)
{
    struct kafka_alter_partition_reassignments_request *q =
        KAFKA_ASK(k, alter_partition_reassignments_request, 1);
    struct kafka_reassign_partition *p = KAFKA_ASK(k, reassign_partition, 4);
    int32_t here[] = {1}, nowhere[] = {7};

    p[0] = (struct kafka_reassign_partition){0, 1, here, false};
    p[1] = (struct kafka_reassign_partition){1, 1, nowhere, false};
    p[2] = (struct kafka_reassign_partition){2, 0, NULL, true};
    p[3] = (struct kafka_reassign_partition){3, 1, here, false};
    q->topics = KAFKA_ASK(k, reassign_topic, 2);
    q->n_topics = 2;
    q->topics[0] = (struct kafka_reassign_topic){"b", 4, p};
    q->topics[1] = (struct kafka_reassign_topic){"c", 1, p};
    kafka_client_ask(k, KAFKA_ALTER_PARTITION_REASSIGNMENTS, 0, q);
    ck_assert_str_eq(
        hear(),
        "AlterPartitionReassignments#1: topics={name='b' partitions={} {partition=1 "
        "error=INVALID_REPLICA_ASSIGNMENT error_message='one of the brokers is not "
        "registered'} {partition=2 error=NO_REASSIGNMENT error_message='the partition is "
        "not being moved, or too few of its old replicas are in sync'} {partition=3 "
        "error=UNKNOWN_TOPIC_OR_PARTITION error_message='there is no such partition'}} "
        "{name='c' partitions={error=UNKNOWN_TOPIC_OR_PARTITION error_message='there is "
        "no such partition'}}\n");
}
END_TEST

START_TEST(nothing_moves_in_a_cluster_of_one)
{
    struct kafka_list_partition_reassignments_request *q =
        KAFKA_ASK(k, list_partition_reassignments_request, 1);
    int32_t partitions[] = {0, 7};

    q->topics_is_null = true;
    kafka_client_ask(k, KAFKA_LIST_PARTITION_REASSIGNMENTS, 0, q);
    q->topics_is_null = false;
    q->topics = KAFKA_ASK(k, list_reassignments_topic, 1);
    q->n_topics = 1;
    q->topics[0] = (struct kafka_list_reassignments_topic){"a", 2, partitions};
    kafka_client_ask(k, KAFKA_LIST_PARTITION_REASSIGNMENTS, 0, q);
    ck_assert_str_eq(hear(), "ListPartitionReassignments#1: \n"
                             "ListPartitionReassignments#2: \n");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, partitions_are_told_in_pages);
    tcase_add_test(tc, pages_begin_where_there_is_something);
    tcase_add_test(tc, unknown_topic_has_a_row_of_its_own);
    tcase_add_test(tc, one_directory_holds_everything);
    tcase_add_test(tc, elections_that_change_nothing_say_so);
    tcase_add_test(tc, names_that_no_topic_has_are_repeated_once);
    tcase_add_test(tc, partitions_move_only_to_brokers_that_exist);
    tcase_add_test(tc, nothing_moves_in_a_cluster_of_one);
}
