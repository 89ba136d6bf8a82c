/* SPDX-License-Identifier: Apache-2.0
 *
 * What the controller makes of operators' requests, and what it does by itself. */
#include "broker/core/quorum/quorum.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/shard/problems.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/cluster/controller_scene.h"

#include <stdio.h>

enum {
    DRAIN = LEAT__ALTER_BROKER_REQUEST__ACTION__DRAIN,
    REMOVE = LEAT__ALTER_BROKER_REQUEST__ACTION__REMOVE,
};

static const Leat__DescribeClusterRequest describe = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

static void begin(void)
{
    scene_begin(5, NULL);
    scene_create("t", 1, IDS(2, 3));
}

static void end(void)
{
    scene_end();
    thresholds_draw(0);
}

static const char *alter_broker(int32_t id, int action, bool validate_only)
{
    Leat__AlterBrokerRequest q = LEAT__ALTER_BROKER_REQUEST__INIT;

    q.node_id = id;
    q.action = (Leat__AlterBrokerRequest__Action)action;
    q.validate_only = validate_only;
    return scene_ask(0, RPC_ALTER_BROKER, &q);
}

static void propose(const char *topic, int32_t *in_sync, size_t count)
{
    const Leat__AlterPartitionsRequest q = scene_proposal(topic, in_sync, count);

    scene_ask(q.node_id, RPC_ALTER_PARTITIONS, &q);
}

/* ---- moves ---------------------------------------------------------------------------
 */

static Leat__PartitionMove move_of(int32_t *replicas, size_t count)
{
    Leat__PartitionMove move = LEAT__PARTITION_MOVE__INIT;

    move.topic = (char *)"t";
    move.replicas = replicas;
    move.n_replicas = count;
    return move;
}

static Leat__MovePartitionsRequest request_of(Leat__PartitionMove **moves, size_t count)
{
    Leat__MovePartitionsRequest q = LEAT__MOVE_PARTITIONS_REQUEST__INIT;

    q.moves = moves;
    q.n_moves = count;
    return q;
}

START_TEST(a_move_that_is_invalid_or_only_validated_changes_nothing)
{
    Leat__PartitionMove move = move_of(IDS(4, 5)), *moves = &move;
    Leat__MovePartitionsRequest q = request_of(&moves, 1);
    const struct image_partition *p;
    int64_t applied;
    int32_t epoch;

    begin();
    propose("__groups", IDS(1, 2));
    p = image_topic(scene_image(), bytes_of("t"))->partitions;
    epoch = p->partition_epoch;
    applied = scene_image()->applied;
    ASSERT_CONTAINS(scene_move("t", IDS(4, 4)), "a broker is named twice");
    ASSERT_CONTAINS(scene_move("t", NULL, 0), "name at least one broker");
    ASSERT_CONTAINS(scene_move("__groups", IDS(1)), "internal.replication.factor");
    ASSERT_CONTAINS(scene_move("t", IDS(9)), "is not registered");
    ASSERT_CONTAINS(scene_move("absent", IDS(4)), "there is no such partition");
    move.rate = -1;
    ASSERT_CONTAINS(scene_ask(0, RPC_MOVE_PARTITIONS, &q), "must not be negative");
    move.rate = 0;
    q.validate_only = true;
    ck_assert_str_eq(scene_ask(0, RPC_MOVE_PARTITIONS, &q),
                     "outcomes={topic='t' leader=2} metadata_offset=58");
    /* Each of the six outcomes was confirmed by one record without effect. */
    ck_assert_int_eq(scene_image()->applied, applied + 6);
    ck_assert_int_eq(p->partition_epoch, epoch);
}
END_TEST

START_TEST(a_move_that_was_planned_from_other_replicas_is_refused)
{
    Leat__PartitionMove move = move_of(IDS(4, 5)), *moves = &move;
    const Leat__MovePartitionsRequest q = request_of(&moves, 1);
    int32_t planned[] = {2, 3}, other[] = {4, 1};

    begin();
    move.expected_replicas = planned;
    move.n_expected_replicas = 1;
    ASSERT_CONTAINS(scene_ask(0, RPC_MOVE_PARTITIONS, &q), "have changed");
    move.n_expected_replicas = 2;
    ck_assert_str_eq(scene_ask(0, RPC_MOVE_PARTITIONS, &q),
                     "outcomes={topic='t' leader=2} metadata_offset=52");
    ck_assert_str_eq(scene_ask(0, RPC_MOVE_PARTITIONS, &q),
                     "outcomes={topic='t' leader=2} metadata_offset=53");
    move.replicas = other;
    ASSERT_CONTAINS(scene_ask(0, RPC_MOVE_PARTITIONS, &q), "have changed");
}
END_TEST

/* The first move drops a replica, which raises the leader epoch; the second does not. */
START_TEST(only_the_first_move_of_a_partition_in_a_request_counts)
{
    Leat__PartitionMove shrink = move_of(IDS(2)), grow = move_of(IDS(2, 3, 4));
    const Leat__MovePartitionsRequest q =
        request_of((Leat__PartitionMove *[]){&shrink, &grow}, 2);

    begin();
    ASSERT_CONTAINS(scene_ask(0, RPC_MOVE_PARTITIONS, &q), "more than once");
    ck_assert_str_eq(scene_partition("t", 0), "leader 2 replicas 2 in-sync 2");
}
END_TEST

START_TEST(a_move_must_keep_a_replica_that_is_in_sync)
{
    begin();
    scene_move("t", IDS(4, 5));
    propose("t", IDS(2, 3, 4));
    scene_fence(2);
    scene_fence(3);
    ck_assert_str_eq(scene_partition("t", 0), "leader 4 replicas 4,5,2,3 in-sync 4");
    ASSERT_CONTAINS(scene_move("t", IDS(5, 2)), "only replicas that are being added");
    ck_assert_str_eq(scene_partition("t", 0), "leader 4 replicas 4,5,2,3 in-sync 4");
}
END_TEST

/* No leader proposes anything here: the election itself puts the target in sync. */
START_TEST(a_move_that_an_election_completes_drops_the_old_replicas)
{
    begin();
    scene_create("idle", 1, IDS(4, 5));
    scene_fence(3);
    scene_move("t", IDS(3));
    scene_fence(2);
    ck_assert_str_eq(scene_partition("t", 0), "leader -1 replicas 3,2 in-sync");
    scene_join(3);
    ck_assert_str_eq(scene_partition("t", 0), "leader 3 replicas 3 in-sync 3");
    ck_assert_str_eq(scene_partition("idle", 0), "leader 4 replicas 4,5 in-sync 4,5");
}
END_TEST

START_TEST(no_move_or_drain_exceeds_the_most_replicas)
{
    int32_t ids[33];

    scene_begin(34, NULL);
    for (int32_t i = 0; i < 33; i++)
        ids[i] = 2 + i;
    scene_create("t", 1, ids, 17);
    ASSERT_CONTAINS(scene_move("t", ids, 33), "at most 32 replicas");
    ASSERT_CONTAINS(scene_move("t", ids + 17, 16), "together must be at most 32");
    ck_assert_ptr_null(strstr(scene_move("t", ids + 17, 15), "error"));
    ck_assert_ptr_null(strstr(scene_move("t", ids + 18, 15), "error"));
    scene_create("wide", 1, ids, 32);
    alter_broker(33, DRAIN, false);
    ck_assert_uint_eq(scene_topic("wide")->partitions[0].adding_count, 0);
    ASSERT_CONTAINS(scene_ask(0, RPC_DESCRIBE_CLUSTER, &describe), "homeless=1");
}
END_TEST

START_TEST(a_drain_keeps_few_moves_under_way)
{
    thresholds_set("broker/core/cluster/upkeep.c", "AT_A_TIME", 2);
    thresholds_set("broker/core/cluster/upkeep.c", "MOVES_AT_A_TIME", 4);
    begin();
    scene_create("many", 10, IDS(5, 3));
    alter_broker(5, DRAIN, false);
    ck_assert_int_eq(scene_image()->tally.moving, 16 + 4); /* the groups' topic grows */
}
END_TEST

/* The controller decides only when its turn comes, after a drain that waited before. */
START_TEST(the_groups_topic_does_not_grow_onto_a_broker_that_drains_by_then)
{
    Leat__RegisterBrokerRequest registration;
    Leat__AlterBrokerRequest drain = LEAT__ALTER_BROKER_REQUEST__INIT;
    Leat__BrokerHeartbeatRequest heartbeat;
    struct call first = {.api = RPC_BROKER_HEARTBEAT, .header = &heartbeat, .peer = 2};

    scene_begin(1, NULL);
    registration = scene_registration(2);
    scene_ask(2, RPC_REGISTER_BROKER, &registration);
    heartbeat = scene_heartbeat(2);
    drain.node_id = 2;
    call_send(&first, controller);
    scene_ask(0, RPC_ALTER_BROKER, &drain);
    call_release(&first);
    ck_assert(image_is_active(scene_image(), 2));
    ck_assert_str_eq(scene_partition("__groups", 0), "leader 1 replicas 1 in-sync 1");
}
END_TEST

/* ---- brokers -------------------------------------------------------------------------
 */

START_TEST(only_a_broker_that_is_down_holds_nothing_and_does_not_vote_is_removed)
{
    begin();
    ASSERT_CONTAINS(alter_broker(3, REMOVE, false), "still holds replicas");
    ASSERT_CONTAINS(alter_broker(5, REMOVE, false), "the broker is up");
    ASSERT_CONTAINS(alter_broker(5, 7, false), "unknown action");
    scene_fence(5);
    ck_assert_str_eq(alter_broker(5, REMOVE, true), "");
    ck_assert_ptr_nonnull(image_broker(scene_image(), 5));
    ck_assert_str_eq(alter_broker(5, REMOVE, false), "");
    ck_assert_ptr_null(image_broker(scene_image(), 5));
    ASSERT_CONTAINS(alter_broker(5, REMOVE, false), "BROKER_UNKNOWN");
}
END_TEST

START_TEST(a_voter_is_not_removed)
{
    begin();
    scene_groups_catch_up();
    scene_move_groups(IDS(2, 3, 4));
    scene_groups_catch_up();
    ASSERT_CONTAINS(alter_broker(1, REMOVE, false), "a voter of the metadata quorum");
}
END_TEST

START_TEST(the_status_has_the_problems_of_each_brokers_newest_heartbeat)
{
    Leat__Problem problem = LEAT__PROBLEM__INIT, *list = &problem;
    Leat__Problems problems = LEAT__PROBLEMS__INIT;
    Leat__BrokerHeartbeatRequest q;

    begin();
    q = scene_heartbeat(3);
    problem.kind = (char *)"of_a_later_release";
    problems.list = &list;
    problems.n_list = 1;
    q.problems = &problems;
    scene_ask(3, RPC_BROKER_HEARTBEAT, &q);
    ASSERT_CONTAINS(scene_ask(0, RPC_DESCRIBE_CLUSTER, &describe), "of_a_later_release");
    q.problems = NULL;
    scene_ask(3, RPC_BROKER_HEARTBEAT, &q);
    ck_assert_ptr_null(
        strstr(scene_ask(0, RPC_DESCRIBE_CLUSTER, &describe), "of_a_later"));
}
END_TEST

START_TEST(problems_that_do_not_fit_are_counted)
{
    thresholds_set("broker/core/node/problems.c", "TOLD_MAX", 1);
    begin();
    problem_begin(fake_wire_node(controller, 0), PROBLEM_LOG_OFFLINE, "a/0", NULL);
    problem_begin(fake_wire_node(controller, 0), PROBLEM_LOG_OFFLINE, "b/0", NULL);
    scene_run();
    ASSERT_CONTAINS(scene_ask(0, RPC_DESCRIBE_CLUSTER, &describe), "place='a/0'");
    ASSERT_CONTAINS(scene_ask(0, RPC_DESCRIBE_CLUSTER, &describe), "unlisted=1");
}
END_TEST

/* ---- feature levels ------------------------------------------------------------------
 */

static void begin_at_level_1(struct node_options *o)
{
    store_u32(o->cluster_id.id, 1);
}

static void report_level(int32_t id, int level)
{
    Leat__QuorumFetchRequest q = LEAT__QUORUM_FETCH_REQUEST__INIT;
    Leat__QuorumNode replica = LEAT__QUORUM_NODE__INIT;

    replica.node_id = id;
    replica.directory_id = scene_registration(id).directory_id;
    q.replica = &replica;
    q.epoch = quorum_epoch(fake_wire_node(controller, 0)->quorum);
    q.last_epoch = -1;
    q.host = (char *)"played";
    q.port = 9000;
    q.level = level;
    fake_wire_pose_as(controller, id);
    fake_wire_ask(controller, 0, RPC_QUORUM_FETCH, &q.base, (struct bytes){0});
    scene_run();
}

START_TEST(an_upgrade_names_the_broker_that_it_waits_for)
{
    const Leat__UpgradeClusterRequest q = LEAT__UPGRADE_CLUSTER_REQUEST__INIT;

    scene_begin(2, begin_at_level_1);
    ASSERT_CONTAINS(scene_ask(0, RPC_UPGRADE_CLUSTER, &q),
                    "THROTTLED, feature level 5 is not possible yet");
    ASSERT_CONTAINS(scene_ask(0, RPC_DESCRIBE_CLUSTER, &describe),
                    "broker 2 has not reported yet");
    scene_fence(2);
    ASSERT_CONTAINS(scene_ask(0, RPC_UPGRADE_CLUSTER, &q), "broker 2 is down");
    report_level(2, LEVEL_NEWEST - 1);
    ASSERT_CONTAINS(scene_ask(0, RPC_UPGRADE_CLUSTER, &q),
                    "broker 2 (version 0.0.7) does not support it");
    ck_assert_int_eq(scene_image()->level, 1);
    report_level(2, LEVEL_NEWEST);
    ck_assert_ptr_null(strstr(scene_ask(0, RPC_DESCRIBE_CLUSTER, &describe), "missing"));
    scene_ask(0, RPC_UPGRADE_CLUSTER, &q);
    ck_assert_int_eq(scene_image()->level, LEVEL_NEWEST);
}
END_TEST

/* ---- requests that lack memory -------------------------------------------------------
 */

static const char *ask_with_least_memory(enum rpc_api api, const void *q)
{
    return call_with_least_memory((struct call){.api = api, .header = q}, controller,
                                  scene_run);
}

START_TEST(a_change_that_lacks_memory_is_refused_whole)
{
    Leat__PartitionMove shrink = move_of(IDS(2)), *moves = &shrink;
    const Leat__MovePartitionsRequest move = request_of(&moves, 1);
    Leat__AlterBrokerRequest drain = LEAT__ALTER_BROKER_REQUEST__INIT;
    Leat__UpgradeClusterRequest upgrade = LEAT__UPGRADE_CLUSTER_REQUEST__INIT;

    begin();
    ck_assert_str_eq(ask_with_least_memory(RPC_MOVE_PARTITIONS, &move),
                     "outcomes={topic='t' leader=2} metadata_offset=51");
    ck_assert_str_eq(scene_partition("t", 0), "leader 2 replicas 2 in-sync 2");
    drain.node_id = 5;
    ask_with_least_memory(RPC_ALTER_BROKER, &drain);
    ck_assert(image_broker(scene_image(), 5)->draining);
    ASSERT_CONTAINS(ask_with_least_memory(RPC_UPGRADE_CLUSTER, &upgrade), "level=");
}
END_TEST

/* More outcomes than the answer's first array holds; the last partition does not exist.
 */
START_TEST(an_election_that_lacks_memory_omits_no_outcome)
{
    Leat__ElectLeadersRequest q = LEAT__ELECT_LEADERS_REQUEST__INIT;
    Leat__TopicPartitions named = LEAT__TOPIC_PARTITIONS__INIT, *topics = &named;
    int32_t partitions[20];
    char whole[4096];

    begin();
    scene_create("many", 19, IDS(4, 5));
    for (int32_t i = 0; i < 20; i++)
        partitions[i] = i;
    named.topic = (char *)"many";
    named.partitions = partitions;
    named.n_partitions = 20;
    q.topics = &topics;
    q.n_topics = 1;
    snprintf(whole, sizeof whole, "%s", scene_ask(0, RPC_ELECT_LEADERS, &q));
    ASSERT_CONTAINS(whole, "partition=1 ");
    ASSERT_CONTAINS(whole, "there is no such partition");
    ck_assert_str_eq(ask_with_least_memory(RPC_ELECT_LEADERS, &q), whole);
}
END_TEST

/* Leaving problems out would report a cluster as healthy that is not. */
START_TEST(a_status_that_lacks_memory_omits_no_problem)
{
    Leat__Problem problem = LEAT__PROBLEM__INIT, *list = &problem;
    Leat__Problems problems = LEAT__PROBLEMS__INIT;
    Leat__BrokerHeartbeatRequest q;
    char text[1500] = "", whole[8192];

    scene_begin(2, _i ? begin_at_level_1 : NULL);
    problem_begin(fake_wire_node(controller, 0), PROBLEM_LOG_OFFLINE, "a/0", NULL);
    q = scene_heartbeat(2);
    problem.text = memset(text, 'x', sizeof text - 1);
    problems.list = &list;
    problems.n_list = 1;
    q.problems = &problems;
    scene_ask(2, RPC_BROKER_HEARTBEAT, &q);
    snprintf(whole, sizeof whole, "%s", scene_ask(0, RPC_DESCRIBE_CLUSTER, &describe));
    ck_assert_str_eq(ask_with_least_memory(RPC_DESCRIBE_CLUSTER, &describe), whole);
}
END_TEST

START_TEST(a_feature_level_is_neither_lowered_nor_raised_beyond_the_release)
{
    Leat__UpgradeClusterRequest q = LEAT__UPGRADE_CLUSTER_REQUEST__INIT;

    scene_begin(1, NULL);
    q.level = LEVEL_NEWEST - 1;
    ASSERT_CONTAINS(scene_ask(0, RPC_UPGRADE_CLUSTER, &q), "it cannot be lowered");
    q.level = LEVEL_NEWEST + 1;
    ASSERT_CONTAINS(scene_ask(0, RPC_UPGRADE_CLUSTER, &q),
                    "supports feature levels up to");
    ck_assert_int_eq(scene_image()->level, LEVEL_NEWEST);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, end);
    tcase_add_test(tc, a_move_that_is_invalid_or_only_validated_changes_nothing);
    tcase_add_test(tc, a_move_that_was_planned_from_other_replicas_is_refused);
    tcase_add_test(tc, only_the_first_move_of_a_partition_in_a_request_counts);
    tcase_add_test(tc, a_move_must_keep_a_replica_that_is_in_sync);
    tcase_add_test(tc, a_move_that_an_election_completes_drops_the_old_replicas);
    tcase_add_test(tc, no_move_or_drain_exceeds_the_most_replicas);
    tcase_add_test(tc, a_drain_keeps_few_moves_under_way);
    tcase_add_test(tc, the_groups_topic_does_not_grow_onto_a_broker_that_drains_by_then);
    tcase_add_test(tc,
                   only_a_broker_that_is_down_holds_nothing_and_does_not_vote_is_removed);
    tcase_add_test(tc, a_voter_is_not_removed);
    tcase_add_test(tc, the_status_has_the_problems_of_each_brokers_newest_heartbeat);
    tcase_add_test(tc, problems_that_do_not_fit_are_counted);
    tcase_add_test(tc, an_upgrade_names_the_broker_that_it_waits_for);
    tcase_add_test(tc, a_change_that_lacks_memory_is_refused_whole);
    tcase_add_test(tc, an_election_that_lacks_memory_omits_no_outcome);
    tcase_add_loop_test(tc, a_status_that_lacks_memory_omits_no_problem, 0, 2);
    tcase_add_test(tc, a_feature_level_is_neither_lowered_nor_raised_beyond_the_release);
}
