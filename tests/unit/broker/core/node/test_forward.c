/* SPDX-License-Identifier: Apache-2.0
 *
 * A client asks broker 2 to change the cluster, and broker 2 asks the controller. */
#include "broker/core/node/inner.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <string.h>

static struct fleet *f;
static bool is_metadata_held; /* broker 2 gets no new metadata */

static enum status hold_metadata(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (is_metadata_held && caller == 2 &&
        m->descriptor == &leat__quorum_fetch_response__descriptor)
        return STATUS_TIMED_OUT;
    return STATUS_OK;
}

static void begin(void)
{
    is_metadata_held = false;
    f = fleet_new(2, 2);
    fleet_filter_calls(f, hold_metadata);
    fleet_create(f, "t", (const int32_t[]){1}, 1, "1");
}

static void end(void)
{
    fleet_free(f);
}

static void run(void)
{
    fleet_pass_ms(f, 2);
}

static const char *said(void)
{
    return fake_wire_said(fleet_wire(f, 2));
}

static const struct image *image_of(int32_t id)
{
    return node_image(fake_wire_node(fleet_wire(f, id), 0));
}

static void ask(enum rpc_api api, const ProtobufCMessage *q)
{
    fake_wire_ask(fleet_wire(f, 2), 0, api, q, (struct bytes){0});
}

static void ask_cluster_setting(void)
{
    Leat__AlterClusterConfigRequest q = LEAT__ALTER_CLUSTER_CONFIG_REQUEST__INIT;
    Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT, *list = &entry;

    entry.key = (char *)"topics.max";
    entry.value = (char *)"77";
    q.set = &list;
    q.n_set = 1;
    ask(RPC_ALTER_CLUSTER_CONFIG, &q.base);
}

static void ask_acl(void)
{
    Leat__AlterAclsRequest q = LEAT__ALTER_ACLS_REQUEST__INIT;
    Leat__Acl acl = LEAT__ACL__INIT, *list = &acl;

    acl.resource = ACL_TOPIC;
    acl.pattern = ACL_LITERAL;
    acl.name = (char *)"t";
    acl.principal = (char *)"User:alice";
    acl.host = (char *)"*";
    acl.operation = ACL_READ;
    acl.permission = ACL_ALLOW;
    q.add = &list;
    q.n_add = 1;
    ask(RPC_ALTER_ACLS, &q.base);
}

/* The answer to a request that changes nothing names the controller's newest metadata. */
static void ask_after_another_change(enum rpc_api api, const ProtobufCMessage *q)
{
    ask_create(fleet_wire(f, 1), "other", 1);
    run();
    ask(api, q);
}

START_TEST(a_change_is_answered_once_the_asked_broker_has_it)
{
    const Leat__AlterUsersRequest users = LEAT__ALTER_USERS_REQUEST__INIT;
    const Leat__AlterQuotasRequest quotas = LEAT__ALTER_QUOTAS_REQUEST__INIT;

    is_metadata_held = true;
    if (_i == 0)
        ask_cluster_setting();
    else if (_i == 1)
        ask_acl();
    else if (_i == 2)
        ask_after_another_change(RPC_ALTER_USERS, &users.base);
    else
        ask_after_another_change(RPC_ALTER_QUOTAS, &quotas.base);
    fleet_pass_ms(f, 100);
    ck_assert_str_eq(said(), "");
    is_metadata_held = false;
    fleet_pass_ms(f, 1000);
    ASSERT_CONTAINS(said(), "metadata_offset=");
    ck_assert_int_eq(image_of(2)->applied, image_of(1)->applied);
}
END_TEST

/* Or whoever then watches the moves would find none, and take them for finished. */
START_TEST(a_move_is_answered_when_this_broker_knows_it)
{
    Leat__MovePartitionsRequest q = LEAT__MOVE_PARTITIONS_REQUEST__INIT;
    Leat__PartitionMove move = LEAT__PARTITION_MOVE__INIT, *moves = &move;
    int32_t replicas[] = {1, 2};

    move.topic = (char *)"t";
    move.replicas = replicas;
    move.n_replicas = 2;
    q.moves = &moves;
    q.n_moves = 1;
    is_metadata_held = true;
    ask(RPC_MOVE_PARTITIONS, &q.base);
    fleet_pass_ms(f, 100);
    ck_assert_str_eq(said(), "");
    is_metadata_held = false;
    fleet_pass_ms(f, 1000);
    ASSERT_CONTAINS(said(), "metadata_offset=");
}
END_TEST

START_TEST(a_committed_change_is_answered_even_if_the_metadata_does_not_arrive)
{
    is_metadata_held = true;
    ask_create(fleet_wire(f, 2), "new", 1);
    fleet_pass_ms(f, 1900);
    ck_assert_str_eq(said(), "");
    fleet_pass_ms(f, 200);
    ASSERT_CONTAINS(said(), "topic_id=");
    ck_assert_ptr_null(image_topic(image_of(2), bytes_of("new")));
}
END_TEST

START_TEST(a_controller_that_does_not_answer_leaves_the_outcome_open)
{
    fleet_cut(f, 1, 2);
    ask_create(fleet_wire(f, 2), "new", 1);
    fleet_pass_in_steps(f, 31000, 50);
    ASSERT_CONTAINS(said(),
                    "REQUEST_TIMED_OUT, the controller (broker 1) did not answer");
}
END_TEST

START_TEST(a_deletion_does_not_hit_a_new_topic_of_the_same_name)
{
    is_metadata_held = true;
    ask_delete(fleet_wire(f, 1), "t");
    run();
    ask_create(fleet_wire(f, 1), "t", 1);
    run();
    ask_delete(fleet_wire(f, 2), "t");
    run();
    ASSERT_CONTAINS(said(),
                    "NOT_CONTROLLER, the topic was deleted, or deleted and created");
    ck_assert_ptr_nonnull(image_topic(image_of(1), bytes_of("t")));
}
END_TEST

START_TEST(a_request_that_lacks_memory_is_refused_at_each_stage)
{
    Leat__AlterTopicRequest q = LEAT__ALTER_TOPIC_REQUEST__INIT;
    const struct call call = {.api = RPC_ALTER_TOPIC, .header = &q};

    q.name = (char *)"t";
    ASSERT_CONTAINS(call_with_least_memory(call, fleet_wire(f, 2), run),
                    "metadata_offset=");
}
END_TEST

START_TEST(without_a_controller_the_status_comes_from_the_asked_broker)
{
    const Leat__DescribeClusterRequest q = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;
    const char *status;

    fleet_stop(f, 1);
    fleet_pass_in_steps(f, 5000, 10);
    ask(RPC_DESCRIBE_CLUSTER, &q.base);
    run();
    status = said();
    ASSERT_CONTAINS(status, "controller_id=-1");
    ASSERT_CONTAINS(status, "silent_ms=-1");
}
END_TEST

START_TEST(with_a_controller_the_status_comes_from_there)
{
    const Leat__DescribeClusterRequest q = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

    fleet_calls(f, RPC_DESCRIBE_CLUSTER);
    ask(RPC_DESCRIBE_CLUSTER, &q.base);
    run();
    ASSERT_CONTAINS(said(), "controller_id=1");
    ck_assert_uint_eq(fleet_calls(f, RPC_DESCRIBE_CLUSTER), 1);
}
END_TEST

/* A deposed controller cannot commit either, and its metadata may be stale. */
START_TEST(a_change_without_effect_is_confirmed_only_by_a_commit)
{
    ask_acl();
    run();
    ASSERT_CONTAINS(said(), "metadata_offset=");
    fleet_hold_disk(f, 1, true);
    ask_acl();
    run();
    ck_assert_str_eq(said(), "");
    fleet_hold_disk(f, 1, false);
    run();
    ASSERT_CONTAINS(said(), "metadata_offset=");
    ck_assert_uint_eq(image_of(1)->setting_count, 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_loop_test(tc, a_change_is_answered_once_the_asked_broker_has_it, 0, 4);
    tcase_add_test(tc, a_change_without_effect_is_confirmed_only_by_a_commit);
    tcase_add_test(tc, a_move_is_answered_when_this_broker_knows_it);
    tcase_add_test(tc,
                   a_committed_change_is_answered_even_if_the_metadata_does_not_arrive);
    tcase_add_test(tc, a_controller_that_does_not_answer_leaves_the_outcome_open);
    tcase_add_test(tc, a_deletion_does_not_hit_a_new_topic_of_the_same_name);
    tcase_add_test(tc, a_request_that_lacks_memory_is_refused_at_each_stage);
    tcase_add_test(tc, with_a_controller_the_status_comes_from_there);
    tcase_add_test(tc, without_a_controller_the_status_comes_from_the_asked_broker);
}
