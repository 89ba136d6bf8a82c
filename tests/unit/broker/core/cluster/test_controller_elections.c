/* SPDX-License-Identifier: Apache-2.0
 *
 * Who leads after brokers have failed together, or have returned with another directory.
 */
#include "broker/core/metadata/change.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/controller_scene.h"

enum { SESSION_MS = 2000, ORIGINAL = 0 };

static void begin(void)
{
    scene_begin(5, NULL);
}

static const struct image_partition *partition(int32_t number)
{
    return &scene_topic("t")->partitions[number];
}

static void send_heartbeat(int32_t id)
{
    const Leat__BrokerHeartbeatRequest q = scene_heartbeat(id);

    scene_ask(id, RPC_BROKER_HEARTBEAT, &q);
}

static void set_level(int level)
{
    fake_wire_node(controller, 0)->image->level = level;
}

static void assert_snapshot_record_applies(void *copy, struct bytes record)
{
    ck_assert_int_eq(image_apply(copy, -1, record, NULL), STATUS_OK);
}

static const char *elect_uncleanly(void)
{
    Leat__ElectLeadersRequest q = LEAT__ELECT_LEADERS_REQUEST__INIT;
    Leat__TopicPartitions named = LEAT__TOPIC_PARTITIONS__INIT, *list = &named;
    int32_t number = scene_topic("t")->partition_count - 1;

    named.topic = (char *)"t";
    named.partitions = &number;
    named.n_partitions = q.n_topics = 1;
    q.topics = &list;
    q.kind = LEAT__ELECT_LEADERS_REQUEST__KIND__UNCLEAN;
    return scene_ask(0, RPC_ELECT_LEADERS, &q);
}

/* ---- brokers that fail together ---- */

START_TEST(replicas_that_fall_silent_together_all_stay_eligible)
{
    scene_create("t", 1, IDS(2, 3, 4));
    fake_wire_pass_ms(controller, SESSION_MS);
    ck_assert(!image_is_active(scene_image(), 4));
    ck_assert_uint_eq(partition(0)->eligible_count, 3);
    scene_join(2 + _i);
    ck_assert_int_eq(partition(0)->leader, 2 + _i);
    ck_assert(!partition(0)->recovering);
}
END_TEST

START_TEST(overdue_replicas_do_not_take_over_until_they_are_heard)
{
    const Leat__RegisterBrokerRequest q = scene_registration(2);

    scene_create("t", 1, IDS(2, 3, 4));
    fake_wire_pass_ms(controller, SESSION_MS / 2);
    scene_ask(2, RPC_REGISTER_BROKER, &q);
    ck_assert_str_eq(scene_partition("t", 0), "leader -1 replicas 2,3,4 in-sync");
    ck_assert_uint_eq(partition(0)->eligible_count, 3);
    send_heartbeat(4);
    ck_assert_str_eq(scene_partition("t", 0), "leader 4 replicas 2,3,4 in-sync 4");
}
END_TEST

START_TEST(one_replica_that_was_heard_keeps_the_partition_online)
{
    const Leat__RegisterBrokerRequest q = scene_registration(2);

    scene_create("t", 1, IDS(2, 3, 4));
    fake_wire_pass_ms(controller, SESSION_MS / 2);
    send_heartbeat(3);
    scene_ask(2, RPC_REGISTER_BROKER, &q);
    ck_assert_str_eq(scene_partition("t", 0), "leader 3 replicas 2,3,4 in-sync 3,4");
    ck_assert_uint_eq(partition(0)->eligible_count, 0);
}
END_TEST

/* It starts again, and reports that its log of the partition may be incomplete. */
static void restart_in_doubt(int32_t id, bool is_torn)
{
    Leat__RegisterBrokerRequest q = scene_registration(id);
    Leat__ReplicaFault doubt = LEAT__REPLICA_FAULT__INIT, *list = &doubt;
    Leat__BrokerHeartbeatRequest beat;

    q.doubtful = is_torn;
    doubt.doubtful = true;
    doubt.is_restart = !is_torn;
    scene_ask(id, RPC_REGISTER_BROKER, &q);
    doubt.topic_id = (ProtobufCBinaryData){UUID_BYTES, scene_topic("t")->id.id};
    beat = scene_heartbeat(id);
    beat.faults = &list;
    beat.n_faults = 1;
    beat.has_all_tails = true;
    scene_ask(id, RPC_BROKER_HEARTBEAT, &beat);
    for (int ms = 0; !is_torn && ms < 40000; ms += SESSION_MS / 4) {
        fake_wire_pass_ms(controller, SESSION_MS / 4);
        scene_ask(id, RPC_BROKER_HEARTBEAT, &beat);
    }
}

START_TEST(an_only_replica_with_a_torn_journal_leads_at_once)
{
    scene_create("t", 1, IDS(2));
    restart_in_doubt(2, true);
    ck_assert_int_eq(partition(0)->leader, 2);
}
END_TEST

/* Its volume may be an older copy. */
START_TEST(one_of_the_replicas_that_failed_together_does_not_lead_alone)
{
    scene_create("t", 1, IDS(2, 3, 4));
    fake_wire_pass_ms(controller, SESSION_MS);
    restart_in_doubt(2, false);
    ck_assert_int_eq(partition(0)->leader, -1);
    if (_i == 0)
        scene_join(3);
    else
        elect_uncleanly();
    ck_assert_int_eq(partition(0)->leader, _i == 0 ? 3 : 2);
    ck_assert_int_eq(partition(0)->recovering, _i);
}
END_TEST

/* ---- directories ---- */

/* The broker starts on its ORIGINAL directory or on another, and becomes active. */
static void start_on(int32_t id, uint8_t directory, int64_t metadata_end)
{
    uint8_t directory_id[UUID_BYTES] = {(uint8_t)id, directory};
    Leat__RegisterBrokerRequest q = scene_registration(id);

    scene_fence(id);
    q.directory_id.data = directory_id;
    q.metadata_end = metadata_end;
    ASSERT_CONTAINS(scene_ask(id, RPC_REGISTER_BROKER, &q), "broker_epoch=");
    send_heartbeat(id);
    ck_assert(image_is_active(scene_image(), id));
}

/* The lowest end of its metadata log that does not prove an older copy. */
static int64_t current_end(int32_t id)
{
    return image_broker(scene_image(), id)->served_epoch + 1;
}

START_TEST(the_directory_of_the_last_replica_is_recognised_after_empty_starts)
{
    const int64_t end = current_end(2);
    const int level = LEVEL_OF_FORMER_DIRECTORIES - _i;

    set_level(level);
    scene_create("t", 1, IDS(2));
    for (uint8_t directory = 1; directory <= 2; directory++) {
        start_on(2, directory, 0);
        ck_assert_int_eq(partition(0)->leader, -1);
    }
    start_on(2, ORIGINAL, end);
    ck_assert_int_eq(partition(0)->leader, _i == 0 ? 2 : -1);
    ck_assert_uint_eq(partition(0)->former_directory_count, 0);
    ck_assert(!partition(0)->recovering);
}
END_TEST

START_TEST(an_older_copy_of_that_directory_never_becomes_eligible)
{
    const int64_t end = current_end(2);

    scene_create("t", 1, IDS(2));
    start_on(2, 1, 0);
    start_on(2, ORIGINAL, end - 1);
    ck_assert_int_eq(partition(0)->leader, -1);
    start_on(2, ORIGINAL, scene_image()->applied);
    ck_assert_int_eq(partition(0)->leader, -1);
}
END_TEST

/* Broker 3 leads after broker 2 has lost its directory; with _i == 1 only later. */
START_TEST(a_directory_is_forgotten_once_another_replica_has_led)
{
    const int64_t end = current_end(2);

    scene_create("t", 1, IDS(2, 3));
    if (_i == 1)
        scene_fence(3);
    start_on(2, 1, 0);
    ck_assert_uint_eq(partition(0)->former_directory_count, (size_t)_i);
    scene_join(3);
    ck_assert_int_eq(partition(0)->leader, 3);
    scene_fence(3);
    start_on(2, ORIGINAL, end);
    ck_assert_int_eq(partition(0)->leader, -1);
}
END_TEST

START_TEST(the_directories_of_all_complete_replicas_are_kept_in_snapshots)
{
    const int64_t end = current_end(2), end_of_3 = current_end(3);
    const struct image_partition *p;
    struct image copy;

    scene_create("t", 1, IDS(2, 3));
    scene_fence(3);
    start_on(2, 1, 0);
    start_on(3, 1, 0);
    image_init(&copy);
    image_snapshot(scene_image(), assert_snapshot_record_applies, &copy);
    p = image_topic(&copy, bytes_of("t"))->partitions;
    ck_assert_uint_eq(p->former_directory_count, 2);
    ck_assert(uuid_equal(p->former_directories[0].directory, (struct uuid){{2}}));
    ck_assert_int_eq(p->former_directories[0].served_epoch, end - 1);
    ck_assert_int_eq(p->former_directories[1].node_id, 3);
    image_release(&copy);
    start_on(3, ORIGINAL, end_of_3);
    ck_assert_int_eq(partition(0)->leader, 3);
}
END_TEST

/* With a leader, of no replica, of an eligible one, twice; the last one is valid. */
START_TEST(a_former_directory_that_contradicts_its_record_is_refused)
{
    struct former_directory list[] = {{.node_id = 2},
                                      {.node_id = (int32_t[]){3, 5, 4, 2, 3}[_i]}};
    struct image_partition p;
    struct change change;
    struct arena arena;
    struct image copy;

    scene_create("t", 1, IDS(4, 2, 3));
    image_init(&copy);
    image_snapshot(scene_image(), assert_snapshot_record_applies, &copy);
    p = *partition(0);
    p.leader = _i == 0 ? 4 : -1;
    p.in_sync_count = _i == 0;
    p.eligible = p.replicas;
    p.eligible_count = _i != 0;
    p.former_directories = list;
    p.former_directory_count = 2;
    arena_init(&arena, 0);
    change = change_of(&arena);
    change_partition(&change, scene_topic("t")->id, 0, &p);
    ck_assert_int_eq(image_apply(&copy, -1, change.records[0], NULL),
                     _i == 4 ? STATUS_OK : STATUS_CORRUPT);
    arena_release(&arena);
    image_release(&copy);
}
END_TEST

/* ---- the ends of logs ---- */

/* A page with the end of one of the broker's logs. */
static void report_page(int32_t id, int32_t number, int64_t end)
{
    Leat__BrokerHeartbeatRequest q = scene_heartbeat(id);
    Leat__ReplicaFault tail = LEAT__REPLICA_FAULT__INIT, *list = &tail;

    tail.topic_id = (ProtobufCBinaryData){UUID_BYTES, scene_topic("t")->id.id};
    tail.partition = number;
    tail.leader_epoch = partition(number)->leader_epoch;
    tail.end = end;
    q.tails = &list;
    q.n_tails = 1;
    scene_ask(id, RPC_BROKER_HEARTBEAT, &q);
}

/* Only brokers 2 and 3 are eligible, and they stay away. */
START_TEST(a_partition_waits_for_the_page_with_its_logs)
{
    set_level(LEVEL_OF_UNCLEAN_END - _i);
    scene_create("t", 2, IDS(2, 3, 4, 5));
    for (int32_t id = 5; id >= 2; id--)
        scene_fence(id);
    scene_join(4);
    scene_join(5);
    report_page(4, 0, 10);
    report_page(5, 0, 10);
    ASSERT_CONTAINS(elect_uncleanly(), "have reported");
    report_page(5, 1, 20);
    report_page(5, 0, 10);
    ASSERT_CONTAINS(elect_uncleanly(), "have reported");
    report_page(4, 1, 10);
    elect_uncleanly();
    ck_assert_int_eq(partition(1)->leader, 5);
    ck_assert_int_eq(partition(1)->unclean_end, _i == 0 ? 20 : 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_loop_test(tc, replicas_that_fall_silent_together_all_stay_eligible, 0, 3);
    tcase_add_test(tc, overdue_replicas_do_not_take_over_until_they_are_heard);
    tcase_add_test(tc, one_replica_that_was_heard_keeps_the_partition_online);
    tcase_add_test(tc, an_only_replica_with_a_torn_journal_leads_at_once);
    tcase_add_loop_test(
        tc, the_directory_of_the_last_replica_is_recognised_after_empty_starts, 0, 2);
    tcase_add_test(tc, an_older_copy_of_that_directory_never_becomes_eligible);
    tcase_add_loop_test(tc, a_directory_is_forgotten_once_another_replica_has_led, 0, 2);
    tcase_add_test(tc, the_directories_of_all_complete_replicas_are_kept_in_snapshots);
    tcase_add_loop_test(tc, a_former_directory_that_contradicts_its_record_is_refused, 0,
                        5);
    tcase_add_loop_test(tc, a_partition_waits_for_the_page_with_its_logs, 0, 2);
    tcase_add_loop_test(tc, one_of_the_replicas_that_failed_together_does_not_lead_alone,
                        0, 2);
}
