/* SPDX-License-Identifier: Apache-2.0
 *
 * What a Kafka client learns first: which requests there are, who is there, and where its
 * topics are, which come into being when somebody asks for them. */
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void begin(void)
{
    scene_begin();
    ask_create(w, "t", 2);
    fake_wire_run(w);
    fake_wire_said(w);
}

/* ---- ApiVersions ---------------------------------------------------------------------
 */

static struct kafka_api_version *offered(int16_t key)
{
    const struct kafka_api_versions_response *a = kafka_client_answer(k);

    for (size_t i = 0; i < a->n_apis; i++)
        if (a->apis[i].key == key)
            return &a->apis[i];
    return NULL;
}

START_TEST(clients_are_told_what_they_may_ask)
{
    struct kafka_api_versions_request q = {"leat-test", "1.0.0", NULL, -1};
    const struct kafka_api_versions_response *a;

    kafka_client_ask(k, KAFKA_API_VERSIONS, 3, &q);
    a = kafka_client_answer(k);
    ck_assert_int_eq(a->error, 0);
    ck_assert(offered(KAFKA_PRODUCE) && offered(KAFKA_FETCH) && offered(KAFKA_METADATA));
    ck_assert_int_eq(offered(KAFKA_PRODUCE)->min,
                     0); /* or librdkafka compresses nothing */
    ck_assert_int_eq(offered(KAFKA_API_VERSIONS)->min, 0);
}
END_TEST

static const struct {
    const char *cluster_id;
    int32_t node_id;
    int16_t error;
} expected_ids[] = {
    {NULL, -1, STATUS_OK},
    {"AQIDAAAAAAAAAAAAAAAAAA", 1, STATUS_OK},
    {"AQIDAAAAAAAAAAAAAAAAAA", 2, 129 /* REBOOTSTRAP_REQUIRED */},
    {"BQIDAAAAAAAAAAAAAAAAAA", 1, 129},
    {"AQIDAAAAAAAAAAAAAAAAAA", -1, STATUS_INVALID_REQUEST},
    {NULL, 1, STATUS_INVALID_REQUEST},
};

START_TEST(client_that_expects_another_broker_is_refused)
{
    const struct kafka_api_versions_request q = {
        "leat-test", "1.0.0", expected_ids[_i].cluster_id, expected_ids[_i].node_id};
    const struct kafka_api_versions_response *a;

    kafka_client_ask(k, KAFKA_API_VERSIONS, 5, &q);
    a = kafka_client_answer(k);
    ck_assert_int_eq(a->error, expected_ids[_i].error);
    ck_assert_int_eq(a->n_apis > 0, a->error == STATUS_OK);
}
END_TEST

static const char *upgrade_in(int16_t version, const char *feature, int16_t level,
                              int8_t type)
{
    struct kafka_feature_update update = {.name = feature, .max_level = level};
    struct kafka_update_features_request q = {.features = &update, .n_features = 1};

    update.upgrade_type = type;
    kafka_client_ask(k, KAFKA_UPDATE_FEATURES, version, &q);
    return hear();
}

static const char *upgrade(const char *feature, int16_t level)
{
    return upgrade_in(1, feature, level, 1);
}

/* Version 2 has no results by feature. */
START_TEST(failed_upgrade_is_an_error_of_the_whole_response)
{
    ck_assert_str_eq(upgrade_in(2, "leat.level", 5, 1), "UpdateFeatures#1: \n");
    ck_assert_ptr_nonnull(strstr(upgrade_in(2, "leat.level", 6, 1), "#2: error="));
    ck_assert_ptr_nonnull(strstr(upgrade_in(2, "leat.level", 6, 1), "levels up to 5"));
    ck_assert_ptr_nonnull(
        strstr(upgrade_in(2, "leat.level", 0, 1), "cannot be disabled"));
    ck_assert_ptr_nonnull(
        strstr(upgrade_in(2, "leat.level", 5, 2), "cannot be downgraded"));
}
END_TEST

/* kafka-features.sh shows it and raises it. */
START_TEST(feature_level_is_one_of_kafkas_features)
{
    struct kafka_api_versions_request q = {"leat-test", "1.0.0", NULL, -1};
    const struct kafka_api_versions_response *a;

    hear();
    kafka_client_ask(k, KAFKA_API_VERSIONS, 3, &q);
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->n_finalized_features, 3);
    ck_assert_str_eq(a->finalized_features[1].name, "group.version");
    ck_assert_str_eq(a->finalized_features[0].name, "leat.level");
    ck_assert_int_eq(a->finalized_features[0].max, 5);
    ck_assert_int_eq(a->supported_features[0].max, 5);
    hear();
    ck_assert_str_eq(upgrade("leat.level", 5),
                     "UpdateFeatures#2: results={name='leat.level'}\n");
    ck_assert_ptr_nonnull(strstr(upgrade("leat.level", 1), "it cannot be lowered"));
    ck_assert_ptr_nonnull(strstr(upgrade("leat.level", 6), "levels up to 5"));
    ck_assert_ptr_nonnull(strstr(upgrade("metadata.version", 7), "only leat.level"));
}
END_TEST

static const char *const bad_names[] = {"", "-x", "x.", "a b", "\xC3\xA4"};

START_TEST(software_has_a_proper_name)
{
    struct kafka_api_versions_request q = {bad_names[_i], "1", NULL, -1};

    kafka_client_ask(k, KAFKA_API_VERSIONS, 3, &q);
    ck_assert_int_eq(
        ((const struct kafka_api_versions_response *)kafka_client_answer(k))->error,
        STATUS_INVALID_REQUEST);
}
END_TEST

/* ---- Metadata ------------------------------------------------------------------------
 */

static void ask_topics(int16_t version, const char *const *names, size_t count,
                       bool may_create)
{
    struct kafka_metadata_request *q = KAFKA_ASK(k, metadata_request, 1);

    q->allow_auto_topic_creation = may_create;
    q->topics_is_null = names == NULL;
    q->topics = KAFKA_ASK(k, metadata_request_topic, count);
    q->n_topics = count;
    for (size_t i = 0; i < count; i++)
        q->topics[i].name = names[i];
    kafka_client_ask(k, KAFKA_METADATA, version, q);
}

START_TEST(metadata_says_who_leads)
{
    ask_topics(7, NULL, 0, true);
    ck_assert_str_eq(
        hear(), "Metadata#1: brokers={node_id=1 host='localhost' port=9092} "
                "cluster_id='AQIDAAAAAAAAAAAAAAAAAA' controller_id=1 topics={name='t' "
                "partitions={leader_id=1 leader_epoch=1 replicas=1 isr=1} {partition=1 "
                "leader_id=1 leader_epoch=1 replicas=1 isr=1}}\n");
}
END_TEST

/* In version 0 nothing means everything, later it means nothing. */
START_TEST(no_topics_are_all_of_them_for_the_oldest)
{
    ask_topics(0, (const char *const[]){""}, 0, true);
    ask_topics(1, (const char *const[]){""}, 0, true);
    ck_assert_str_eq(
        hear(),
        "Metadata#1: brokers={node_id=1 host='localhost' port=9092} topics={name='t' "
        "partitions={leader_id=1 replicas=1 isr=1} {partition=1 leader_id=1 replicas=1 "
        "isr=1}}\n"
        "Metadata#2: brokers={node_id=1 host='localhost' port=9092} controller_id=1\n");
}
END_TEST

START_TEST(topics_come_into_being_when_asked_for)
{
    static const char *const names[] = {"t", "new", "not valid"};

    ask_topics(4, names, 3, false);
    ck_assert_str_eq(
        hear(), "Metadata#1: brokers={node_id=1 host='localhost' port=9092} "
                "cluster_id='AQIDAAAAAAAAAAAAAAAAAA' controller_id=1 topics={name='t' "
                "partitions={leader_id=1 replicas=1 isr=1} {partition=1 leader_id=1 "
                "replicas=1 isr=1}} {error=UNKNOWN_TOPIC_OR_PARTITION name='new'} "
                "{error=INVALID_TOPIC name='not valid'}\n");
    ask_topics(4, names, 3, true);
    ck_assert_str_eq(
        hear(), "Metadata#2: brokers={node_id=1 host='localhost' port=9092} "
                "cluster_id='AQIDAAAAAAAAAAAAAAAAAA' controller_id=1 topics={name='t' "
                "partitions={leader_id=1 replicas=1 isr=1} {partition=1 leader_id=1 "
                "replicas=1 isr=1}} {name='new' partitions={leader_id=1 replicas=1 "
                "isr=1}} {error=INVALID_TOPIC name='not valid'}\n");
}
END_TEST

START_TEST(asking_for_kafkas_own_topics_makes_none)
{
    ask_topics(4, (const char *const[]){"__consumer_offsets", "__transaction_state"}, 2,
               true);
    ck_assert_str_eq(
        hear(), "Metadata#1: brokers={node_id=1 host='localhost' port=9092} "
                "cluster_id='AQIDAAAAAAAAAAAAAAAAAA' controller_id=1 "
                "topics={error=UNKNOWN_TOPIC_OR_PARTITION name='__consumer_offsets'} "
                "{error=UNKNOWN_TOPIC_OR_PARTITION name='__transaction_state'}\n");
}
END_TEST

/* Many at once, but only some at a time. */
START_TEST(a_hundred_topics_come_into_being)
{
    const struct kafka_metadata_response *a;
    char names[100][8];
    const char *list[100];

    for (int i = 0; i < 100; i++)
        list[i] = names[i] + (snprintf(names[i], sizeof names[i], "n%d", i) < 0);
    ask_topics(4, list, 100, true);
    fake_wire_run(w);
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->n_topics, 100);
    for (size_t i = 0; i < a->n_topics; i++)
        ck_assert(a->topics[i].error == 0 && a->topics[i].n_partitions == 1);
}
END_TEST

START_TEST(an_operator_may_forbid_that)
{
    ask_set(w, "auto.create.topics.enable", "false");
    fake_wire_run(w);
    ask_topics(4, (const char *const[]){"new"}, 1, true);
    ck_assert_str_eq(hear(), "Metadata#1: brokers={node_id=1 host='localhost' port=9092} "
                             "cluster_id='AQIDAAAAAAAAAAAAAAAAAA' controller_id=1 "
                             "topics={error=UNKNOWN_TOPIC_OR_PARTITION name='new'}\n");
}
END_TEST

/* From version 10 on topics have ids, from 12 on clients use them. */
START_TEST(topics_are_found_by_their_id)
{
    struct kafka_metadata_request *q = KAFKA_ASK(k, metadata_request, 1);
    const struct kafka_metadata_response *a;

    ask_topics(10, (const char *const[]){"t"}, 1, false);
    a = kafka_client_answer(k);
    q->topics = KAFKA_ASK(k, metadata_request_topic, 2);
    q->n_topics = 2;
    q->topics[0].topic_id = a->topics[0].topic_id;
    q->topics[1].topic_id = (struct uuid){{1, 2, 3}};
    kafka_client_ask(k, KAFKA_METADATA, 12, q);
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->n_topics, 2);
    ck_assert_str_eq(a->topics[0].name, "t");
    ck_assert_int_eq(a->topics[1].error, STATUS_UNKNOWN_TOPIC_ID);
    ck_assert_ptr_null(a->topics[1].name);
}
END_TEST

START_TEST(cluster_is_described)
{
    struct kafka_describe_cluster_request *q = KAFKA_ASK(k, describe_cluster_request, 1);

    q->include_authorized_operations = true;
    kafka_client_ask(k, KAFKA_DESCRIBE_CLUSTER, 1, q);
    ck_assert_str_eq(
        hear(),
        "DescribeCluster#1: cluster_id='AQIDAAAAAAAAAAAAAAAAAA' controller_id=1 "
        "brokers={node_id=1 host='localhost' port=9092} authorized_operations=8096\n");
}
END_TEST

START_TEST(only_brokers_have_endpoints)
{
    struct kafka_describe_cluster_request *q = KAFKA_ASK(k, describe_cluster_request, 1);

    for (q->endpoint_type = 2; q->endpoint_type < 4; q->endpoint_type++)
        kafka_client_ask(k, KAFKA_DESCRIBE_CLUSTER, 1, q);
    ck_assert_str_eq(
        hear(),
        "DescribeCluster#1: error=MISMATCHED_ENDPOINT_TYPE error_message='controllers "
        "have no endpoints of their own: ask for brokers'\n"
        "DescribeCluster#2: error=UNSUPPORTED_ENDPOINT_TYPE error_message='there are no "
        "endpoints of this type: ask for brokers'\n");
}
END_TEST

/* kafka-metadata-quorum and kafka-configs ask for these. */
START_TEST(quorum_is_described)
{
    struct kafka_describe_quorum_request *q = KAFKA_ASK(k, describe_quorum_request, 1);
    const struct kafka_describe_quorum_response *a;
    const struct kafka_quorum_partition *p;

    q->topics = KAFKA_ASK(k, describe_quorum_topic, 2);
    q->n_topics = 2;
    for (size_t i = 0; i < 2; i++) {
        q->topics[i].name = i == 0 ? "__cluster_metadata" : "t";
        q->topics[i].partitions = KAFKA_ASK(k, describe_quorum_partition, 1);
        q->topics[i].n_partitions = 1;
    }
    kafka_client_ask(k, KAFKA_DESCRIBE_QUORUM, 2, q);
    hear();
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->n_topics, 2);
    p = a->topics[0].partitions;
    ck_assert_int_eq(p->leader_id, 1);
    ck_assert_uint_eq(p->n_voters, 1);
    ck_assert_int_eq(p->voters[0].node_id, 1);
    ck_assert_int_eq(p->voters[0].log_end, p->high_watermark);
    ck_assert_int_gt(p->voters[0].last_caught_up_ms, 0);
    ck_assert(!uuid_is_zero(p->voters[0].directory_id));
    ck_assert_uint_eq(a->n_nodes, 1);
    ck_assert_int_eq(a->nodes[0].node_id, 1);
    ck_assert_str_eq(a->nodes[0].listeners[0].host, "localhost");
    ck_assert_int_eq(a->nodes[0].listeners[0].port, 9092);
    ck_assert_int_eq(a->topics[1].partitions[0].error, STATUS_UNKNOWN_TOPIC_OR_PARTITION);
}
END_TEST

START_TEST(resources_with_settings_are_listed)
{
    struct kafka_list_config_resources_request *q =
        KAFKA_ASK(k, list_config_resources_request, 1);
    int8_t type;

    kafka_client_ask(k, KAFKA_LIST_CONFIG_RESOURCES, 0, q);
    kafka_client_ask(k, KAFKA_LIST_CONFIG_RESOURCES, 1, q);
    q->types = &type;
    q->n_types = 1;
    type = 32;
    kafka_client_ask(k, KAFKA_LIST_CONFIG_RESOURCES, 1, q);
    type = 3;
    kafka_client_ask(k, KAFKA_LIST_CONFIG_RESOURCES, 1, q);
    ck_assert_str_eq(hear(), "ListConfigResources#1: \n"
                             "ListConfigResources#2: resources={name='t' type=2} "
                             "{name='1' type=4} {name='1' type=8}\n"
                             "ListConfigResources#3: \n"
                             "ListConfigResources#4: error=UNSUPPORTED_VERSION\n");
}
END_TEST

/* ---- what there is none of -----------------------------------------------------------
 */

/* Clients that are told end at once, where others would try until their time is over. */
START_TEST(nobody_logs_in_here)
{
    struct kafka_sasl_handshake_request *login = KAFKA_ASK(k, sasl_handshake_request, 1);
    struct kafka_create_acls_request *create = KAFKA_ASK(k, create_acls_request, 1);
    struct kafka_delete_acls_request *delete = KAFKA_ASK(k, delete_acls_request, 1);
    const struct kafka_create_acls_response *created;
    const struct kafka_delete_acls_response *deleted;

    login->mechanism = "PLAIN";
    kafka_client_ask(k, KAFKA_SASL_HANDSHAKE, 1, login);
    kafka_client_ask(k, KAFKA_DESCRIBE_ACLS, 2, KAFKA_ASK(k, describe_acls_request, 1));
    ck_assert_str_eq(hear(),
                     "SaslHandshake#1: error=ILLEGAL_SASL_STATE\n"
                     "DescribeAcls#2: error=SECURITY_DISABLED error_message='the broker "
                     "has ACLs turned off: every client may do everything'\n");
    create->acls = KAFKA_ASK(k, new_acl, 2);
    create->n_acls = 2;
    kafka_client_ask(k, KAFKA_CREATE_ACLS, 2, create);
    created = kafka_client_answer(k);
    ck_assert_uint_eq(created->n_results, 2);
    ck_assert_int_eq(created->results[1].error, STATUS_SECURITY_DISABLED);
    delete->filters = KAFKA_ASK(k, delete_acls_filter, 1);
    delete->n_filters = 1;
    kafka_client_ask(k, KAFKA_DELETE_ACLS, 2, delete);
    deleted = kafka_client_answer(k);
    ck_assert_uint_eq(deleted->n_results, 1);
    ck_assert_int_eq(deleted->results[0].error, STATUS_SECURITY_DISABLED);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, clients_are_told_what_they_may_ask);
    tcase_add_loop_test(tc, client_that_expects_another_broker_is_refused, 0,
                        sizeof expected_ids / sizeof expected_ids[0]);
    tcase_add_test(tc, failed_upgrade_is_an_error_of_the_whole_response);
    tcase_add_test(tc, feature_level_is_one_of_kafkas_features);
    tcase_add_loop_test(tc, software_has_a_proper_name, 0,
                        sizeof bad_names / sizeof bad_names[0]);
    tcase_add_test(tc, metadata_says_who_leads);
    tcase_add_test(tc, no_topics_are_all_of_them_for_the_oldest);
    tcase_add_test(tc, topics_come_into_being_when_asked_for);
    tcase_add_test(tc, asking_for_kafkas_own_topics_makes_none);
    tcase_add_test(tc, a_hundred_topics_come_into_being);
    tcase_add_test(tc, an_operator_may_forbid_that);
    tcase_add_test(tc, topics_are_found_by_their_id);
    tcase_add_test(tc, cluster_is_described);
    tcase_add_test(tc, only_brokers_have_endpoints);
    tcase_add_test(tc, quorum_is_described);
    tcase_add_test(tc, resources_with_settings_are_listed);
    tcase_add_test(tc, nobody_logs_in_here);
}
