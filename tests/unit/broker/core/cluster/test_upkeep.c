/* SPDX-License-Identifier: Apache-2.0
 *
 * What the controller does by itself when brokers are lost or settings change: moves and
 * drains end, minimums follow, leaders return. */
#include "broker/core/metadata/min_in_sync.h"
#include "broker/core/settings/config.h"
#include "proto/base/prng.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/cluster/controller_scene.h"

#include <string.h>

#define UPKEEP "broker/core/cluster/upkeep.c"

static void end(void)
{
    scene_end();
    thresholds_draw(0);
}

static void drain(int32_t id)
{
    Leat__AlterBrokerRequest q = LEAT__ALTER_BROKER_REQUEST__INIT;

    q.node_id = id;
    scene_ask(0, RPC_ALTER_BROKER, &q);
}

static void propose(const char *topic, int32_t *in_sync, size_t count)
{
    const Leat__AlterPartitionsRequest q = scene_proposal(topic, in_sync, count);

    scene_ask(q.node_id, RPC_ALTER_PARTITIONS, &q);
}

static const struct image_partition *first_partition(const char *topic)
{
    return &scene_topic(topic)->partitions[0];
}

static const char *cancel(const char *topic)
{
    Leat__MovePartitionsRequest q = LEAT__MOVE_PARTITIONS_REQUEST__INIT;
    Leat__PartitionMove move = LEAT__PARTITION_MOVE__INIT, *moves = &move;

    move.topic = (char *)topic;
    move.cancel = true;
    q.moves = &moves;
    q.n_moves = 1;
    return scene_ask(0, RPC_MOVE_PARTITIONS, &q);
}

/* ---- moves and drains ---- */

START_TEST(a_move_does_not_wait_for_a_replica_that_stays_and_is_down)
{
    scene_begin(5, NULL);
    scene_create("t", 1, IDS(2, 3, 4));
    scene_move("t", IDS(2, 3, 5));
    scene_fence(3);
    propose("t", IDS(2, 4, 5));
    ck_assert_str_eq(scene_partition("t", 0), "leader 2 replicas 2,3,5 in-sync 2,5");
}
END_TEST

START_TEST(neither_end_nor_cancellation_of_a_move_goes_below_the_minimum)
{
    scene_begin(6, NULL);
    scene_create("t", 1, IDS(2, 3));
    scene_move("t", IDS(4, 3));
    scene_fence(3);
    propose("t", IDS(2, 4));
    ASSERT_CONTAINS(cancel("t"), "too few of its old replicas are in sync");
    ASSERT_CONTAINS(scene_move("t", IDS(2, 5)), "keep them in the target");
    ck_assert_str_eq(scene_partition("t", 0), "leader 2 replicas 4,3,2 in-sync 2,4");
    drain(3);
    ck_assert_str_eq(scene_partition("t", 0), "leader 2 replicas 4,2 in-sync 2,4");
}
END_TEST

START_TEST(a_move_keeps_the_eligible_replica_that_the_minimum_needs)
{
    scene_begin(4, NULL);
    scene_create("t", 1, IDS(2, 3, 4));
    scene_fence(3);
    scene_fence(4);
    scene_move("t", IDS(2, 3));
    ck_assert_str_eq(scene_partition("t", 0), "leader 2 replicas 2,3,4 in-sync 2");
}
END_TEST

START_TEST(a_move_to_a_lost_broker_is_undone_if_no_other_can_take_it)
{
    scene_begin(3, NULL);
    scene_create("t", 1, IDS(1, 2));
    scene_move("t", IDS(1, 2, 3));
    scene_fence(3);
    ck_assert_str_eq(scene_partition("t", 0), "leader 1 replicas 1,2,3 in-sync 1,2");
    drain(3);
    ck_assert_str_eq(scene_partition("t", 0), "leader 1 replicas 1,2 in-sync 1,2");
}
END_TEST

START_TEST(a_drain_chooses_another_broker_when_the_first_is_lost)
{
    int32_t first;

    scene_begin(5, NULL);
    scene_create("t", 1, IDS(1, 2, 3));
    drain(3);
    first = first_partition("t")->adding[0];
    scene_fence(first);
    ck_assert_uint_eq(first_partition("t")->adding_count, 1);
    ck_assert_int_eq(first_partition("t")->adding[0], 4 + 5 - first);
}
END_TEST

START_TEST(a_move_to_a_draining_broker_is_refused)
{
    scene_begin(4, NULL);
    scene_create("t", 1, IDS(1, 2));
    drain(4);
    ASSERT_CONTAINS(scene_move("t", IDS(4, 2)), "leat broker undrain");
    ck_assert_int_eq(first_partition("t")->partition_epoch, 0);
}
END_TEST

START_TEST(an_election_of_all_partitions_names_its_failures_on_request)
{
    Leat__ElectLeadersRequest q = LEAT__ELECT_LEADERS_REQUEST__INIT;
    const char *answer;

    scene_begin(4, NULL);
    scene_create("down", 1, IDS(4, 2));
    scene_create("fine", 1, IDS(2, 3));
    scene_fence(4);
    q.names_failures = _i;
    answer = scene_ask(0, RPC_ELECT_LEADERS, &q);
    ck_assert_int_eq(strstr(answer, "topic='down'") != NULL, _i);
    ck_assert_ptr_null(strstr(answer, "topic='fine'"));
}
END_TEST

START_TEST(a_drain_spreads_the_replicas_of_one_change)
{
    scene_begin(6, NULL);
    scene_create("t", 12, IDS(6));
    drain(6);
    for (int32_t id = 1; id <= 5; id++)
        ck_assert_int_ge(tally_load(&scene_image()->tally, id).replicas, 2);
}
END_TEST

START_TEST(stalled_moves_do_not_hold_up_a_drain)
{
    thresholds_set(UPKEEP, "MOVES_AT_A_TIME", 1);
    scene_begin(5, NULL);
    scene_create("stalled", 1, IDS(4));
    scene_create("t", 1, IDS(2, 5));
    drain(4);
    scene_fence(4);
    drain(5);
    ck_assert_uint_eq(first_partition("t")->adding_count, 1);
}
END_TEST

/* The leader proposes every replica that is up; false if it has nothing to propose. */
static bool catch_up(const char *topic)
{
    const struct image_partition *p = first_partition(topic);
    int32_t up[PLAYED_MAX];
    size_t count = 0;

    for (size_t i = 0; i < p->replica_count; i++)
        if (image_is_active(scene_image(), p->replicas[i]))
            up[count++] = p->replicas[i];
    if (p->leader < 0 || count == p->in_sync_count)
        return false;
    propose(topic, up, count);
    return true;
}

/* Only the loss of a broker may take the in-sync replicas below the minimum of 2. */
START_TEST(moves_end_whichever_brokers_are_lost_and_drained)
{
    const struct image_partition *p;
    struct prng prng;

    prng_init(&prng, (uint64_t)_i);
    scene_begin(8, NULL);
    scene_create("t", 1, IDS(2, 3, 4));
    for (int step = 0; step < 14; step++) {
        const int32_t id = 2 + (int32_t)prng_below(&prng, 7);
        size_t before = first_partition("t")->in_sync_count;
        const uint64_t what = prng_below(&prng, 6);

        if (what <= 1 && before > 1 && id != 8 && id != 7) {
            scene_fence(id);
            before--;
        } else if (what == 2 && !image_is_active(scene_image(), id)) {
            drain(id);
        } else if (what == 3) {
            scene_move("t", IDS(id, 2 + (id + 1) % 7, 2 + (id + 3) % 7));
        } else if (what == 4) {
            cancel("t");
        } else {
            catch_up("t");
        }
        ck_assert_uint_ge(first_partition("t")->in_sync_count, before < 2 ? before : 2);
    }
    for (int32_t id = 2; id <= 8; id++)
        if (!image_is_active(scene_image(), id))
            drain(id);
    for (int round = 0; round < 8 && catch_up("t"); round++)
        continue;
    p = first_partition("t");
    ck_assert_msg(p->replica_count == 3 && p->in_sync_count == 3 &&
                      p->adding_count + p->removing_count == 0,
                  "%s", scene_partition("t", 0));
}
END_TEST

static void undrain(int32_t id)
{
    Leat__AlterBrokerRequest q = LEAT__ALTER_BROKER_REQUEST__INIT;

    q.node_id = id;
    q.action = LEAT__ALTER_BROKER_REQUEST__ACTION__UNDRAIN;
    scene_ask(0, RPC_ALTER_BROKER, &q);
}

/* With three brokers a drain often has no broker to move to. */
START_TEST(drains_never_lower_the_replication_factor)
{
    struct prng prng;

    prng_init(&prng, (uint64_t)_i);
    scene_begin(3, NULL);
    scene_create("t", 1, IDS(2, 3));
    for (int step = 0; step < 30; step++) {
        const int32_t id = 1 + (int32_t)prng_below(&prng, 3);
        const struct image_partition *p = first_partition("t");
        int32_t leader = p->leader;

        switch (prng_below(&prng, 7)) {
        case 0: scene_move("t", IDS(id, id % 3 + 1)); break;
        case 1: propose("t", &leader, 1); break;
        case 2: catch_up("t"); break;
        case 3:
        case 4: drain(id); break;
        default: undrain(id); break;
        }
        p = first_partition("t");
        ck_assert_msg(p->replica_count - p->removing_count == 2, "%s",
                      scene_partition("t", 0));
    }
}
END_TEST

/* ---- minimums ---- */

static int32_t minimum_of(const char *topic)
{
    return (int32_t)topic_value(scene_topic(topic), NULL, TOPIC_KEY_MIN_INSYNC_REPLICAS);
}

/* NULL unsets it. */
static void set_cluster_minimum(const char *value)
{
    Leat__AlterClusterConfigRequest q = LEAT__ALTER_CLUSTER_CONFIG_REQUEST__INIT;
    Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT, *set = &entry;

    entry.key = (char *)"min.insync.replicas";
    entry.value = (char *)value;
    q.set = &set;
    q.n_set = value != NULL;
    q.unset = &entry.key;
    q.n_unset = value == NULL;
    scene_ask(0, RPC_ALTER_CLUSTER_CONFIG, &q);
}

static void create_without_minimum(const char *name)
{
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;
    Leat__Replicas assignment = LEAT__REPLICAS__INIT, *list = &assignment;

    assignment.brokers = (int32_t[]){2, 3, 4};
    assignment.n_brokers = 3;
    q.name = (char *)name;
    q.assignments = &list;
    q.n_assignments = 1;
    ASSERT_CONTAINS(scene_ask(0, RPC_CREATE_TOPIC, &q), "topic_id=");
}

static const char *describe_minimum(const char *topic)
{
    Leat__DescribeConfigRequest q = LEAT__DESCRIBE_CONFIG_REQUEST__INIT;
    char *key = (char *)"min.insync.replicas";

    q.resource = LEAT__DESCRIBE_CONFIG_REQUEST__RESOURCE__TOPIC;
    q.name = (char *)topic;
    q.keys = &key;
    q.n_keys = 1;
    return scene_ask(0, RPC_DESCRIBE_CONFIG, &q);
}

static void set_broker_minimum(const char *value)
{
    char why[160];

    ck_assert(!config_set(fake_wire_config(controller), bytes_of("min.insync.replicas"),
                          value, CONFIG_FROM_FILE, why));
}

START_TEST(topics_without_their_own_minimum_follow_the_clusters)
{
    thresholds_set(UPKEEP, "RECORDS_AT_A_TIME", 1);
    scene_begin(4, NULL);
    create_without_minimum("unset");
    set_broker_minimum("2");
    ASSERT_CONTAINS(describe_minimum("unset"), "origin='default'");
    create_without_minimum("copied");
    scene_create("own", 1, IDS(2, 3, 4));
    set_cluster_minimum("3");
    create_without_minimum("later");
    ck_assert_int_eq(minimum_of("unset"), 3);
    ck_assert_int_eq(minimum_of("copied"), 3);
    ck_assert_int_eq(first_partition("copied")->partition_epoch, 1);
    ck_assert_int_eq(minimum_of("own"), 2);
    ck_assert_int_eq(minimum_of(GROUPS_TOPIC), 2);
    ASSERT_CONTAINS(describe_minimum("later"), "origin='cluster'");
    set_cluster_minimum("1");
    ck_assert_int_eq(minimum_of("later"), 1);
    set_cluster_minimum(NULL);
    ck_assert_int_eq(minimum_of("later"), 2);
    ck_assert_int_eq(minimum_of("unset"), 2);
}
END_TEST

START_TEST(a_brokers_default_raises_the_minimum_of_existing_topics)
{
    scene_begin(4, NULL);
    create_without_minimum("t");
    scene_run();
    set_broker_minimum("2");
    scene_run();
    ck_assert_int_eq(minimum_of("t"), 2);
    set_broker_minimum("1");
    scene_run();
    ck_assert_int_eq(minimum_of("t"), 2);
    scene_fence(4);
    set_broker_minimum("3"); /* would stop writes */
    scene_run();
    ck_assert_int_eq(minimum_of("t"), 2);
}
END_TEST

START_TEST(replicas_stay_eligible_only_while_commits_stay_stopped)
{
    scene_begin(4, NULL);
    create_without_minimum("t");
    set_cluster_minimum("3");
    scene_fence(3);
    scene_fence(4);
    set_cluster_minimum("2");
    ck_assert_uint_eq(first_partition("t")->eligible_count, 2);
    set_cluster_minimum("1");
    ck_assert_uint_eq(first_partition("t")->eligible_count, 0);
}
END_TEST

START_TEST(a_topics_minimum_can_be_lowered_during_an_outage)
{
    Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT, *entries = &entry;
    Leat__AlterTopicRequest q = LEAT__ALTER_TOPIC_REQUEST__INIT;

    scene_begin(4, NULL);
    scene_create("t", 1, IDS(2, 3, 4));
    scene_fence(3);
    scene_fence(4);
    ck_assert_uint_eq(first_partition("t")->eligible_count, 1);
    entry.key = "min.insync.replicas";
    entry.value = "1";
    q.name = "t";
    q.set = &entries;
    q.n_set = 1;
    scene_ask(0, RPC_ALTER_TOPIC, &q);
    ck_assert_int_eq(minimum_of("t"), 1);
    ck_assert_uint_eq(first_partition("t")->eligible_count, 0);
}
END_TEST

static void apply_to_copy(void *copy, struct bytes record)
{
    ck_assert(!image_apply(copy, ((struct image *)copy)->applied, record, NULL));
}

START_TEST(a_snapshot_keeps_the_origin_of_a_minimum)
{
    struct image copy;

    scene_begin(4, NULL);
    set_cluster_minimum("2");
    create_without_minimum("t");
    image_init(&copy);
    image_snapshot(scene_image(), apply_to_copy, &copy);
    ck_assert(min_in_sync_is_outdated(image_topic(&copy, bytes_of("t")),
                                      min_in_sync_default(3, 1)));
    image_release(&copy);
}
END_TEST

START_TEST(commits_need_one_of_two_replicas_and_two_of_three)
{
    scene_begin(2, NULL);
    scene_groups_catch_up();
    ck_assert_int_eq(minimum_of(GROUPS_TOPIC), 2);
    scene_fence(2);
    ck_assert_int_eq(minimum_of(GROUPS_TOPIC), 1);
    ck_assert_uint_eq(first_partition(GROUPS_TOPIC)->eligible_count, 0);
    scene_join(2);
    scene_join(3);
    scene_groups_catch_up();
    ck_assert_int_eq(minimum_of(GROUPS_TOPIC), 2);
    scene_fence(2);
    scene_fence(3);
    ck_assert_int_eq(minimum_of(GROUPS_TOPIC), 2);
}
END_TEST

/* ---- leaders ---- */

START_TEST(one_round_gives_all_leaders_back_once_the_followers_have_connected)
{
    static const char *const topics[] = {"a", "b", "c", "d", "e"};
    Leat__BrokerHeartbeatRequest heartbeat;

    thresholds_set(UPKEEP, "RECORDS_AT_A_TIME", 2);
    scene_begin(3, NULL);
    for (size_t i = 0; i < 5; i++) {
        scene_create(topics[i], 1, IDS(3, 2));
        scene_move(topics[i], IDS(2, 3));
    }
    for (int64_t ms = 0; ms < 91000; ms += 100) {
        if (ms == 89000)
            ck_assert_int_eq(first_partition("a")->leader, 3);
        fake_wire_pass_ms(controller, 100);
        for (int32_t id = 2; id <= 3; id++) {
            heartbeat = scene_heartbeat(id);
            heartbeat.unconfirmed = (int32_t[]){2};
            heartbeat.n_unconfirmed = id == 3 && ms < 70000;
            scene_ask(id, RPC_BROKER_HEARTBEAT, &heartbeat);
        }
    }
    for (size_t i = 0; i < 5; i++)
        ck_assert_str_eq(scene_partition(topics[i], 0),
                         "leader 2 replicas 2,3 in-sync 3,2");
}
END_TEST

START_TEST(a_cluster_minimum_of_one_changes_no_partition)
{
    scene_begin(4, NULL);
    create_without_minimum("t");
    set_cluster_minimum("1");
    ASSERT_CONTAINS(describe_minimum("t"), "origin='cluster'");
    ck_assert_int_eq(first_partition("t")->partition_epoch, 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, end);
    tcase_add_test(tc, a_move_does_not_wait_for_a_replica_that_stays_and_is_down);
    tcase_add_test(tc, neither_end_nor_cancellation_of_a_move_goes_below_the_minimum);
    tcase_add_test(tc, a_move_keeps_the_eligible_replica_that_the_minimum_needs);
    tcase_add_test(tc, a_move_to_a_lost_broker_is_undone_if_no_other_can_take_it);
    tcase_add_test(tc, a_drain_chooses_another_broker_when_the_first_is_lost);
    tcase_add_test(tc, a_move_to_a_draining_broker_is_refused);
    tcase_add_loop_test(tc, an_election_of_all_partitions_names_its_failures_on_request,
                        0, 2);
    tcase_add_test(tc, a_drain_spreads_the_replicas_of_one_change);
    tcase_add_test(tc, stalled_moves_do_not_hold_up_a_drain);
    tcase_add_loop_test(tc, moves_end_whichever_brokers_are_lost_and_drained, 0, 100);
    tcase_add_loop_test(tc, drains_never_lower_the_replication_factor, 0, 100);
    tcase_add_test(tc, topics_without_their_own_minimum_follow_the_clusters);
    tcase_add_test(tc, a_topics_minimum_can_be_lowered_during_an_outage);
    tcase_add_test(tc, a_brokers_default_raises_the_minimum_of_existing_topics);
    tcase_add_test(tc, replicas_stay_eligible_only_while_commits_stay_stopped);
    tcase_add_test(tc, a_snapshot_keeps_the_origin_of_a_minimum);
    tcase_add_test(tc, commits_need_one_of_two_replicas_and_two_of_three);
    tcase_add_test(tc,
                   one_round_gives_all_leaders_back_once_the_followers_have_connected);
    tcase_add_test(tc, a_cluster_minimum_of_one_changes_no_partition);
}
