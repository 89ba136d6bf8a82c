/* SPDX-License-Identifier: Apache-2.0
 *
 * Topics come, grow, lose records and go, as Kafka's admin clients ask for it: many at a
 * time, and one that fails does not keep the others. */
#include "broker/core/metadata/image.h"
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void begin(void)
{
    scene_begin();
}

/* ---- CreateTopics --------------------------------------------------------------------
 */

static struct kafka_create_topics_request *creation(size_t count)
{
    struct kafka_create_topics_request *q = KAFKA_ASK(k, create_topics_request, 1);

    q->topics = KAFKA_ASK(k, create_topic, count);
    q->n_topics = count;
    return q;
}

static void create(const char *name, int32_t partitions)
{
    struct kafka_create_topics_request *q = creation(1);

    q->topics[0].name = name;
    q->topics[0].partition_count = partitions;
    q->topics[0].replication_factor = -1;
    kafka_client_ask(k, KAFKA_CREATE_TOPICS, 4, q);
}

START_TEST(one_topic_that_fails_does_not_keep_the_others)
{
    static const struct {
        const char *name;
        int32_t partitions;
        int16_t replication;
        const char *key, *value;
    } rows[] = {
        {"plain", 2, 1, NULL, NULL},
        {"defaults", -1, -1, NULL, NULL},
        {"none", 0, 1, NULL, NULL},
        {"nowhere", 1, 0, NULL, NULL},
        {"wide", 1, 3, NULL, NULL},
        {"a/b", 1, 1, NULL, NULL},
        {"twice", 1, 1, NULL, NULL},
        {"twice", 1, 1, NULL, NULL},
        {"odd", 1, 1, "colour", "green"},
        {"null", 1, 1, "retention.ms", NULL},
        {"short", 1, 1, "retention.ms", "60000"},
    };
    enum { COUNT = sizeof rows / sizeof rows[0] };
    struct kafka_create_topics_request *q = creation(COUNT);

    for (size_t i = 0; i < COUNT; i++) {
        q->topics[i].name = rows[i].name;
        q->topics[i].partition_count = rows[i].partitions;
        q->topics[i].replication_factor = rows[i].replication;
        q->topics[i].configs = KAFKA_ASK(k, create_topic_config, 1);
        q->topics[i].n_configs = rows[i].key != NULL;
        q->topics[i].configs[0].name = rows[i].key ? rows[i].key : "";
        q->topics[i].configs[0].value = rows[i].value;
    }
    kafka_client_ask(k, KAFKA_CREATE_TOPICS, 4, q);
    ck_assert_str_eq(
        hear(),
        "CreateTopics#1: topics={name='plain'} {name='defaults'} {name='none' "
        "error=INVALID_PARTITIONS error_message='a topic has at least one partition'} "
        "{name='nowhere' error=INVALID_REPLICATION_FACTOR error_message='a partition has "
        "at least one replica'} {name='wide' error=INVALID_REPLICATION_FACTOR "
        "error_message='replication factor 3 is not possible: the cluster has 1 broker'} "
        "{name='a/b' error=INVALID_TOPIC error_message='the topic name is not valid: use "
        "1 to 249 of [a-zA-Z0-9._-], not '.', '..' or an internal topic'} {name='twice' "
        "error=INVALID_REQUEST error_message='the topic is named twice'} {name='odd' "
        "error=INVALID_CONFIG error_message='unknown topic setting 'colour''} "
        "{name='null' error=INVALID_CONFIG error_message='the setting 'retention.ms' has "
        "no value'} "
        "{name='short'}\n");
    create("plain", 1);
    ck_assert_str_eq(
        hear(),
        "CreateTopics#2: topics={name='plain' error=TOPIC_EXISTS error_message='topic "
        "'plain' exists already'}\n");
}
END_TEST

START_TEST(new_topic_is_described_in_full)
{
    struct kafka_create_topics_request *q = creation(1);
    const struct kafka_create_topics_response *a;

    q->validate_only = true;
    q->topics[0] = (struct kafka_create_topic){
        .name = "t", .partition_count = 3, .replication_factor = -1};
    q->topics[0].configs = KAFKA_ASK(k, create_topic_config, 1);
    q->topics[0].configs[0] =
        (struct kafka_create_topic_config){"cleanup.policy", "compact"};
    q->topics[0].n_configs = 1;
    for (int i = 0; i < 2; i++) {
        kafka_client_ask(k, KAFKA_CREATE_TOPICS, 7, q);
        hear();
        a = kafka_client_answer(k);
        ck_assert_int_eq(a->topics[0].error, 0);
        ck_assert_int_eq(a->topics[0].partition_count, 3);
        ck_assert_int_eq(a->topics[0].replication_factor, 1);
        ck_assert(uuid_is_zero(a->topics[0].topic_id) == q->validate_only);
        ck_assert_uint_gt(a->topics[0].n_configs, 30);
        for (size_t key = 0; key < a->topics[0].n_configs; key++) {
            const struct kafka_create_topic_config_result *c = &a->topics[0].configs[key];

            if (strcmp(c->name, "cleanup.policy") == 0)
                ck_assert(c->source == 1 && !strcmp(c->value, "compact"));
            if (strcmp(c->name, "retention.ms") == 0)
                ck_assert(c->source == 5 && !strcmp(c->value, "604800000"));
        }
        q->validate_only = false;
    }
}
END_TEST

/* Whatever stands before it, even nothing. */
START_TEST(last_value_of_a_setting_counts)
{
    struct kafka_create_topics_request *q = creation(1);
    struct kafka_create_topic_config *configs = KAFKA_ASK(k, create_topic_config, 3);
    const struct kafka_create_topics_response *a;

    configs[0] = (struct kafka_create_topic_config){"retention.ms", NULL};
    configs[1] = (struct kafka_create_topic_config){"retention.ms", "odd"};
    configs[2] = (struct kafka_create_topic_config){"retention.ms", " 60000 "};
    q->topics[0] = (struct kafka_create_topic){.name = "t",
                                               .partition_count = 1,
                                               .replication_factor = -1,
                                               .configs = configs,
                                               .n_configs = 3};
    kafka_client_ask(k, KAFKA_CREATE_TOPICS, 7, q);
    hear();
    a = kafka_client_answer(k);
    ck_assert_int_eq(a->topics[0].error, 0);
    for (size_t i = 0; i < a->topics[0].n_configs; i++)
        if (strcmp(a->topics[0].configs[i].name, "retention.ms") == 0)
            ck_assert_str_eq(a->topics[0].configs[i].value, "60000");
}
END_TEST

/* Partitions with their replicas, in any order; -2 ends them. */
static void create_assigned(int32_t count, int32_t first, int32_t second, int32_t broker)
{
    struct kafka_create_topics_request *q = creation(1);
    struct kafka_create_topic_assignment *a = KAFKA_ASK(k, create_topic_assignment, 2);
    int32_t *brokers = arena_alloc(kafka_client_arena(k), sizeof *brokers);

    *brokers = broker;
    a[0] = (struct kafka_create_topic_assignment){first, 1, brokers};
    a[1] = (struct kafka_create_topic_assignment){second, 1, brokers};
    q->topics[0] = (struct kafka_create_topic){.name = "t",
                                               .partition_count = count,
                                               .replication_factor = -1,
                                               .assignments = a,
                                               .n_assignments = 2};
    kafka_client_ask(k, KAFKA_CREATE_TOPICS, 4, q);
}

START_TEST(replicas_may_be_placed_by_hand)
{
    create_assigned(2, 0, 1, 1);
    create_assigned(-1, 0, 2, 1);
    create_assigned(-1, 1, 1, 1);
    create_assigned(-1, 0, 1, 7);
    create_assigned(-1, 1, 0, 1);
    ck_assert_str_eq(
        hear(),
        "CreateTopics#1: topics={name='t' error=INVALID_REQUEST error_message='give the "
        "numbers of partitions and replicas, or an assignment, not both'}\n"
        "CreateTopics#2: topics={name='t' error=INVALID_REPLICA_ASSIGNMENT "
        "error_message='the assignment names partition 2; its partitions must be "
        "numbered 0 to 1'}\n"
        "CreateTopics#3: topics={name='t' error=INVALID_REPLICA_ASSIGNMENT "
        "error_message='the assignment names partition 1 twice'}\n"
        "CreateTopics#4: topics={name='t' error=INVALID_REPLICA_ASSIGNMENT "
        "error_message='there is no broker 7'}\n"
        "CreateTopics#5: topics={name='t'}\n");
}
END_TEST

/* ---- DeleteTopics --------------------------------------------------------------------
 */

START_TEST(topics_go_by_name_or_by_id)
{
    struct kafka_delete_topics_request *q = KAFKA_ASK(k, delete_topics_request, 1);
    const struct kafka_delete_topics_response *a;
    const char *names[] = {"a", "b", "c", "c"};

    create("a", 1);
    create("c", 1);
    hear();
    q->names = names;
    q->n_names = 4;
    kafka_client_ask(k, KAFKA_DELETE_TOPICS, 5, q);
    ck_assert_str_eq(
        hear(),
        "DeleteTopics#3: topics={name='a'} {name='b' error=UNKNOWN_TOPIC_OR_PARTITION "
        "error_message='there is no topic 'b''} {name='c' error=INVALID_REQUEST "
        "error_message='the topic is named twice'}\n");

    q->topics = KAFKA_ASK(k, delete_topic, 2);
    q->n_topics = 2;
    q->topics[0].name = "a";
    q->topics[1].topic_id.id[0] = 7;
    kafka_client_ask(k, KAFKA_DELETE_TOPICS, 6, q);
    ck_assert_str_eq(hear(),
                     "DeleteTopics#4: topics={name='a' error=UNKNOWN_TOPIC_OR_PARTITION "
                     "error_message='there is no topic 'a''} "
                     "{topic_id=07000000000000000000000000000000 error=UNKNOWN_TOPIC_ID "
                     "error_message='there is no topic with this id'}\n");
    q->topics[1].topic_id =
        image_topic(node_image(fake_wire_node(w, 0)), bytes_of("c"))->id;
    kafka_client_ask(k, KAFKA_DELETE_TOPICS, 6, q);
    hear();
    a = kafka_client_answer(k);
    ck_assert_int_eq(a->topics[1].error, 0);
    ck_assert_str_eq(a->topics[1].name, "c");
}
END_TEST

/* Whoever names one in two ways may mean two. */
START_TEST(topic_to_delete_is_named_in_one_way)
{
    struct kafka_delete_topics_request *q = KAFKA_ASK(k, delete_topics_request, 1);
    const struct kafka_delete_topics_response *a;
    struct uuid id;

    create("a", 1);
    hear();
    id = image_topic(node_image(fake_wire_node(w, 0)), bytes_of("a"))->id;
    q->topics = KAFKA_ASK(k, delete_topic, 4);
    q->n_topics = 4;
    q->topics[0] = (struct kafka_delete_topic){"b", id};
    q->topics[1].name = NULL;
    q->topics[2].name = "a";
    q->topics[3].topic_id = id;
    kafka_client_ask(k, KAFKA_DELETE_TOPICS, 6, q);
    hear();
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->n_topics, 3);
    for (size_t i = 0; i < 3; i++)
        ck_assert_int_eq(a->topics[i].error, STATUS_INVALID_REQUEST);
    ck_assert_ptr_nonnull(image_topic(node_image(fake_wire_node(w, 0)), bytes_of("a")));
}
END_TEST

/* By its name or its id. */
START_TEST(topic_of_the_brokers_stays)
{
    struct kafka_delete_topics_request *q = KAFKA_ASK(k, delete_topics_request, 1);
    const struct kafka_delete_topics_response *a;

    q->topics = KAFKA_ASK(k, delete_topic, 1);
    q->n_topics = 1;
    q->topics[0].name = GROUPS_TOPIC;
    for (size_t i = 0; i < 2; i++) {
        kafka_client_ask(k, KAFKA_DELETE_TOPICS, 6, q);
        hear();
        a = kafka_client_answer(k);
        ck_assert_int_eq(a->topics[0].error, STATUS_INVALID_TOPIC);
        ck_assert_ptr_nonnull(strstr(a->topics[0].error_message, "cannot be deleted"));
        q->topics[0].name = NULL;
        q->topics[0].topic_id =
            image_topic(node_image(fake_wire_node(w, 0)), bytes_of(GROUPS_TOPIC))->id;
    }
}
END_TEST

/* ---- CreatePartitions ----------------------------------------------------------------
 */

START_TEST(partitions_are_added_never_taken)
{
    struct kafka_create_partitions_request *q =
        KAFKA_ASK(k, create_partitions_request, 1);
    struct kafka_create_partitions_topic *t = KAFKA_ASK(k, create_partitions_topic, 6);

    create("a", 2);
    create("b", 2);
    create("c", 2);
    hear();
    q->topics = t;
    q->n_topics = 6;
    t[0] = (struct kafka_create_partitions_topic){.name = "a", .count = 3};
    t[1] = (struct kafka_create_partitions_topic){.name = "b", .count = 2};
    t[2] = (struct kafka_create_partitions_topic){.name = "c", .count = 1};
    t[3] = (struct kafka_create_partitions_topic){.name = "d", .count = 3};
    t[4] = t[5] = (struct kafka_create_partitions_topic){.name = "e", .count = 3};
    kafka_client_ask(k, KAFKA_CREATE_PARTITIONS, 1, q);
    ck_assert_str_eq(
        hear(),
        "CreatePartitions#4: topics={name='a'} {name='b' error=INVALID_PARTITIONS "
        "error_message='the topic already has that number of partitions'} {name='c' "
        "error=INVALID_PARTITIONS error_message='topic 'c' has 2 partitions; their "
        "number can only grow, not become 1'} {name='d' error=UNKNOWN_TOPIC_OR_PARTITION "
        "error_message='there is no topic 'd''} {name='e' error=INVALID_REQUEST "
        "error_message='the topic is named twice'}\n");
}
END_TEST

/* ---- DeleteRecords -------------------------------------------------------------------
 */

START_TEST(records_before_an_offset_are_given_up)
{
    struct kafka_delete_records_request *q = KAFKA_ASK(k, delete_records_request, 1);
    struct kafka_delete_records_partition partitions[] = {
        {0, 2}, {1, -1}, {0, 9}, {5, 1}};

    create("t", 2);
    ask_create_with(w, "table", "cleanup.policy", "compact");
    hear();
    ask_produce_to(w, "t", 0, 3);
    ask_produce_to(w, "t", 1, 4);
    fake_wire_run(w);
    q->topics = KAFKA_ASK(k, delete_records_topic, 3);
    q->n_topics = 3;
    q->topics[0] = (struct kafka_delete_records_topic){"t", 4, partitions};
    q->topics[1] = (struct kafka_delete_records_topic){"u", 1, partitions};
    q->topics[2] = (struct kafka_delete_records_topic){"table", 1, partitions};
    kafka_client_ask(k, KAFKA_DELETE_RECORDS, 1, q);
    ck_assert_str_eq(
        hear(),
        "DeleteRecords#2: topics={name='t' partitions={low_watermark=2} {partition=1 "
        "low_watermark=4} {low_watermark=-1 error=OFFSET_OUT_OF_RANGE} {partition=5 "
        "low_watermark=-1 error=UNKNOWN_TOPIC_OR_PARTITION}} {name='u' "
        "partitions={low_watermark=-1 error=UNKNOWN_TOPIC_OR_PARTITION}} "
        "{name='table' partitions={low_watermark=-1 error=POLICY_VIOLATION}}\n");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, one_topic_that_fails_does_not_keep_the_others);
    tcase_add_test(tc, new_topic_is_described_in_full);
    tcase_add_test(tc, last_value_of_a_setting_counts);
    tcase_add_test(tc, replicas_may_be_placed_by_hand);
    tcase_add_test(tc, topics_go_by_name_or_by_id);
    tcase_add_test(tc, topic_to_delete_is_named_in_one_way);
    tcase_add_test(tc, topic_of_the_brokers_stays);
    tcase_add_test(tc, partitions_are_added_never_taken);
    tcase_add_test(tc, records_before_an_offset_are_given_up);
}
