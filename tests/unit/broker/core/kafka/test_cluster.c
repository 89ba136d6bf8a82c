/* SPDX-License-Identifier: Apache-2.0
 *
 * Kafka's administrative requests in a cluster of three brokers. */
#include "broker/core/settings/config.h"
#include "tests/support/kafka_client.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/controller_scene.h"

static struct kafka_client *k;

static void begin(void)
{
    scene_begin(3, NULL);
    scene_create("t", 2, IDS(1, 2));
    k = kafka_client_new(controller);
}

static void end(void)
{
    kafka_client_free(k);
    scene_end();
}

static const char *hear(void)
{
    scene_run();
    return kafka_client_heard(k);
}

START_TEST(fenced_brokers_are_listed_on_request)
{
    struct kafka_describe_cluster_request *q = KAFKA_ASK(k, describe_cluster_request, 1);
    const struct kafka_describe_cluster_response *a;

    scene_fence(2);
    kafka_client_ask(k, KAFKA_DESCRIBE_CLUSTER, 2, q);
    ck_assert_ptr_null(strstr(hear(), "node_id=2"));
    q->include_fenced_brokers = true;
    kafka_client_ask(k, KAFKA_DESCRIBE_CLUSTER, 2, q);
    hear();
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->n_brokers, 3);
    for (size_t i = 0; i < a->n_brokers; i++) {
        const struct image_broker *b = image_broker(scene_image(), a->brokers[i].node_id);

        ck_assert_int_eq(a->brokers[i].is_fenced, b->node_id == 2);
        ck_assert_str_eq(a->brokers[i].host, b->at.host);
        ck_assert_int_eq(a->brokers[i].port, b->at.port);
    }
}
END_TEST

START_TEST(directory_of_a_draining_broker_is_cordoned)
{
    const struct kafka_describe_log_dirs_request q = {0};
    Leat__AlterBrokerRequest drain = LEAT__ALTER_BROKER_REQUEST__INIT;

    kafka_client_ask(k, KAFKA_DESCRIBE_LOG_DIRS, 5, &q);
    ck_assert_ptr_null(strstr(hear(), "is_cordoned=true"));
    drain.node_id = 1;
    scene_ask(0, RPC_ALTER_BROKER, &drain);
    kafka_client_ask(k, KAFKA_DESCRIBE_LOG_DIRS, 5, &q);
    ck_assert_ptr_nonnull(strstr(hear(), "is_cordoned=true"));
}
END_TEST

/* `replicas` NULL cancels the move. */
static struct kafka_reassign_partition move(int32_t partition, int32_t *replicas,
                                            size_t count)
{
    return (struct kafka_reassign_partition){partition, count, replicas,
                                             replicas == NULL};
}

static void reassign(bool allows_change, struct kafka_reassign_partition *moves,
                     size_t count)
{
    struct kafka_reassign_topic topic = {"t", count, moves};
    const struct kafka_alter_partition_reassignments_request q = {
        .allow_replication_factor_change = allows_change,
        .topics = &topic,
        .n_topics = 1};

    kafka_client_ask(k, KAFKA_ALTER_PARTITION_REASSIGNMENTS, 1, &q);
}

/* The error of a row of the newest response. */
static int16_t reassign_error(size_t row)
{
    const struct kafka_alter_partition_reassignments_response *a;

    hear();
    a = kafka_client_answer(k);
    ck_assert_int_eq(a->error, STATUS_OK);
    return a->topics[0].partitions[row].error;
}

START_TEST(replication_factor_is_kept_on_request)
{
    const struct image_partition *p = scene_topic("t")->partitions;
    struct kafka_reassign_partition moves[] = {move(0, IDS(1, 2, 3)), move(2, IDS(1, 2)),
                                               move(1, IDS(1, 3))};

    reassign(false, moves, 3);
    ck_assert_int_eq(reassign_error(0), STATUS_INVALID_REPLICATION_FACTOR);
    ck_assert_int_eq(reassign_error(1), STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(reassign_error(2), STATUS_OK);
    ck_assert_uint_eq(p[0].replica_count, 2);
    ck_assert_uint_eq(p[1].adding_count, 1);

    /* During a move its target counts, not the old and new replicas together. */
    moves[0] = move(1, IDS(1, 2, 3));
    reassign(false, moves, 1);
    ck_assert_int_eq(reassign_error(0), STATUS_INVALID_REPLICATION_FACTOR);
    moves[0] = move(1, NULL, 0);
    reassign(false, moves, 1);
    ck_assert_int_eq(reassign_error(0), STATUS_OK);
    ck_assert_uint_eq(p[1].adding_count, 0);

    moves[0] = move(0, IDS(1, 2, 3));
    reassign(true, moves, 1);
    ck_assert_int_eq(reassign_error(0), STATUS_OK);
    ck_assert_uint_eq(p[0].replica_count, 3);
}
END_TEST

/* The second request is checked against metadata that lack the first one's change. */
START_TEST(replication_factor_is_kept_when_metadata_lag)
{
    const struct image_partition *p = scene_topic("t")->partitions;
    struct kafka_reassign_partition grow = move(0, IDS(1, 2, 3)),
                                    swap = move(0, IDS(1, 3));

    reassign(true, &grow, 1);
    ck_assert_uint_eq(p->replica_count, 2);
    reassign(false, &swap, 1);
    ck_assert_int_eq(reassign_error(0), STATUS_INVALID_REPLICA_ASSIGNMENT);
    ck_assert_uint_eq(p->replica_count, 3);
    ck_assert_uint_eq(p->removing_count, 0);
}
END_TEST

START_TEST(refused_requests_have_a_row_for_each_partition)
{
    int32_t partitions[] = {1, 7};
    struct kafka_reassign_partition moves[] = {move(1, IDS(1, 2, 3)), move(7, IDS(1, 2))};
    struct kafka_elect_leaders_topic elect = {"t", 2, partitions};
    struct kafka_list_reassignments_topic list = {"t", 2, partitions};
    struct acl_client alice;
    struct origin from;
    char why[160];

    ck_assert(origin_parse("127.0.0.1", &from));
    alice = acl_client("User:alice", from, "");
    ck_assert(!config_set(fake_wire_config(controller), bytes_of("acl"), "enforce",
                          CONFIG_FROM_FLAG, why));
    fake_wire_ask_as(controller, &alice);

    kafka_client_ask(
        k, KAFKA_ELECT_LEADERS, 0,
        &(struct kafka_elect_leaders_request){.topics = &elect, .n_topics = 1});
    ck_assert_str_eq(hear(), "ElectLeaders#1: topics={name='t' partitions={partition=1 "
                             "error=CLUSTER_AUTHORIZATION_FAILED error_message='not "
                             "authorized: the request needs a permission on the cluster, "
                             "or write on a topic for an idempotent producer'} "
                             "{partition=7 error=CLUSTER_AUTHORIZATION_FAILED}}\n");
    reassign(false, moves, 2);
    ck_assert_str_eq(
        hear(),
        "AlterPartitionReassignments#2: allow_replication_factor_change=false "
        "error=CLUSTER_AUTHORIZATION_FAILED error_message='not authorized: the request "
        "needs a permission on the cluster, or write on a topic for an idempotent "
        "producer' "
        "topics={name='t' partitions={partition=1 error=CLUSTER_AUTHORIZATION_FAILED} "
        "{partition=7 error=CLUSTER_AUTHORIZATION_FAILED}}\n");
    kafka_client_ask(k, KAFKA_LIST_PARTITION_REASSIGNMENTS, 0,
                     &(struct kafka_list_partition_reassignments_request){.topics = &list,
                                                                          .n_topics = 1});
    ck_assert_str_eq(
        hear(),
        "ListPartitionReassignments#3: error=CLUSTER_AUTHORIZATION_FAILED "
        "error_message='not authorized: the request needs a permission on the cluster, "
        "or write on a topic for an idempotent producer' topics={name='t' "
        "partitions={partition=1} {partition=7}}\n");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, fenced_brokers_are_listed_on_request);
    tcase_add_test(tc, directory_of_a_draining_broker_is_cordoned);
    tcase_add_test(tc, replication_factor_is_kept_on_request);
    tcase_add_test(tc, replication_factor_is_kept_when_metadata_lag);
    tcase_add_test(tc, refused_requests_have_a_row_for_each_partition);
}
