/* SPDX-License-Identifier: Apache-2.0
 *
 * What the controller makes of brokers' registrations, heartbeats and proposals. */
#include "broker/core/cluster/log_faults.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/shard/problems.h"
#include "tests/support/fake_store.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/controller_scene.h"

#include <stdio.h>

static void begin(void)
{
    scene_begin(4, NULL);
    scene_create("t", 3, IDS(2, 3));
}

static void expect_refusal(int32_t peer, enum rpc_api api, const void *q,
                           const char *text)
{
    const int64_t applied = scene_image()->applied;

    ASSERT_CONTAINS(scene_ask(peer, api, q), text);
    ck_assert_int_eq(scene_image()->applied, applied);
}

START_TEST(a_malformed_registration_is_refused)
{
    Leat__RegisterBrokerRequest q = scene_registration(5);

    expect_refusal(4, RPC_REGISTER_BROKER, &q, "the registration is malformed");
    q.port = 65536;
    expect_refusal(5, RPC_REGISTER_BROKER, &q, "the registration is malformed");
    q = scene_registration(5);
    q.incarnation.len--;
    expect_refusal(5, RPC_REGISTER_BROKER, &q, "the registration is malformed");
}
END_TEST

START_TEST(a_heartbeat_of_another_broker_or_registration_is_refused)
{
    Leat__BrokerHeartbeatRequest q = scene_heartbeat(2);

    q.want_fence = true;
    expect_refusal(3, RPC_BROKER_HEARTBEAT, &q, "STALE_BROKER_EPOCH");
    q.broker_epoch--;
    expect_refusal(2, RPC_BROKER_HEARTBEAT, &q, "STALE_BROKER_EPOCH");
}
END_TEST

/* The heartbeat waits behind the registration of the broker's next process. */
START_TEST(a_heartbeat_that_a_registration_overtakes_is_refused)
{
    const Leat__RegisterBrokerRequest registration = scene_registration(2);
    Leat__BrokerHeartbeatRequest heartbeat = scene_heartbeat(2);
    struct call first = {.api = RPC_REGISTER_BROKER, .header = &registration, .peer = 2};

    heartbeat.want_stop = true;
    call_send(&first, controller);
    ASSERT_CONTAINS(scene_ask(2, RPC_BROKER_HEARTBEAT, &heartbeat), "STALE_BROKER_EPOCH");
    ck_assert_int_eq(image_broker(scene_image(), 2)->state, BROKER_FENCED);
    call_release(&first);
}
END_TEST

START_TEST(a_heartbeat_with_malformed_addresses_is_refused)
{
    Leat__BrokerHeartbeatRequest q = scene_heartbeat(2);
    Leat__ListenerAddress a = LEAT__LISTENER_ADDRESS__INIT, *list[LISTENERS_MAX + 1];

    a.host = (char *)"elsewhere";
    a.port = 9000;
    for (size_t i = 0; i <= LISTENERS_MAX; i++)
        list[i] = &a;
    q.addresses = list;
    q.n_addresses = LISTENERS_MAX + 1;
    expect_refusal(2, RPC_BROKER_HEARTBEAT, &q, "an address is malformed");
    q.n_addresses = 2; /* the second has no name */
    expect_refusal(2, RPC_BROKER_HEARTBEAT, &q, "an address is malformed");
    q.n_addresses = 1;
    scene_ask(2, RPC_BROKER_HEARTBEAT, &q);
    ck_assert_str_eq(image_broker(scene_image(), 2)->at.host, "elsewhere");
}
END_TEST

START_TEST(a_heartbeat_with_a_malformed_topic_id_changes_nothing)
{
    Leat__BrokerHeartbeatRequest q = scene_heartbeat(2);
    Leat__ReplicaFault good = LEAT__REPLICA_FAULT__INIT, bad = good;

    good.topic_id = (ProtobufCBinaryData){UUID_BYTES, scene_topic("t")->id.id};
    q.faults = (Leat__ReplicaFault *[]){&good, &bad};
    q.n_faults = 2;
    expect_refusal(2, RPC_BROKER_HEARTBEAT, &q, "a topic id is malformed");
    q.n_faults = 1;
    q.tails = q.faults;
    q.n_tails = 2;
    expect_refusal(2, RPC_BROKER_HEARTBEAT, &q, "a topic id is malformed");
    q.n_tails = 0;
    scene_ask(2, RPC_BROKER_HEARTBEAT, &q);
    ck_assert_str_eq(scene_partition("t", 0), "leader 3 replicas 2,3 in-sync 3");
}
END_TEST

START_TEST(a_partition_that_is_listed_twice_keeps_its_first_fault)
{
    struct log_faults faults = {0};

    log_faults_add(&faults, (struct log_fault){.partition = 1, .damaged = true});
    log_faults_add(&faults, (struct log_fault){.partition = 1, .doubtful = true});
    ck_assert_uint_eq(faults.count, 1);
    ck_assert(faults.list[0].damaged && !faults.list[0].doubtful);
    log_faults_release(&faults);
}
END_TEST

START_TEST(a_broker_that_asks_to_be_fenced_leads_nothing)
{
    scene_fence(2);
    ck_assert_int_eq(image_broker(scene_image(), 2)->state, BROKER_FENCED);
    ck_assert_str_eq(scene_partition("t", 2), "leader 3 replicas 2,3 in-sync 3");
}
END_TEST

/* A follower joins the in-sync replicas after the leader began to stop. */
START_TEST(a_stopping_leader_hands_over_to_a_follower_that_catches_up)
{
    Leat__BrokerHeartbeatRequest q, up_to_date;
    Leat__AlterPartitionsRequest proposal;

    scene_create("u", 1, IDS(4, 3, 2));
    proposal = scene_proposal("u", IDS(4, 2));
    scene_ask(4, RPC_ALTER_PARTITIONS, &proposal);
    scene_fence(2);
    q = scene_heartbeat(4);
    q.want_stop = true;
    scene_ask(4, RPC_BROKER_HEARTBEAT, &q);
    ck_assert_str_eq(scene_partition("u", 0), "leader 4 replicas 4,3,2 in-sync 4");
    proposal = scene_proposal("u", IDS(4, 3));
    scene_ask(4, RPC_ALTER_PARTITIONS, &proposal);
    ck_assert_ptr_null(strstr(scene_ask(4, RPC_BROKER_HEARTBEAT, &q), "may_stop"));
    ck_assert_int_eq(scene_topic("u")->partitions[0].leader, 3);
    up_to_date = scene_heartbeat(3);
    scene_ask(3, RPC_BROKER_HEARTBEAT, &up_to_date);
    ASSERT_CONTAINS(scene_ask(4, RPC_BROKER_HEARTBEAT, &q), "may_stop=true");
}
END_TEST

/* Reports the doubt about one partition of "t"; the later ones do not fit. */
static void report_doubt(int32_t id, int32_t partition, int64_t end)
{
    Leat__BrokerHeartbeatRequest q = scene_heartbeat(id);
    Leat__ReplicaFault doubt = LEAT__REPLICA_FAULT__INIT, *list = &doubt;

    doubt.topic_id = (ProtobufCBinaryData){UUID_BYTES, scene_topic("t")->id.id};
    doubt.partition = partition;
    doubt.doubtful = true;
    doubt.end = end;
    q.faults = &list;
    q.n_faults = 1;
    q.has_more_doubts = partition < 2;
    scene_ask(id, RPC_BROKER_HEARTBEAT, &q);
}

/* Both replicas lost power. Broker 2 returns first, and its logs are shorter. */
START_TEST(a_doubt_that_fits_no_heartbeat_yet_delays_the_election)
{
    for (int32_t id = 2; id <= 3; id++) {
        Leat__RegisterBrokerRequest q = scene_registration(id);

        q.doubtful = true;
        scene_ask(id, RPC_REGISTER_BROKER, &q);
    }
    for (int32_t partition = 0; partition < 3; partition++) {
        report_doubt(2, partition, 10);
        for (int32_t later = partition; later < 3; later++)
            ck_assert_int_eq(scene_topic("t")->partitions[later].leader, -1);
        report_doubt(3, partition, 11);
        ck_assert_int_eq(scene_topic("t")->partitions[partition].leader, 3);
    }
}
END_TEST

/* ---- proposals of the in-sync replicas -----------------------------------------------
 */

static void expect_error(const Leat__AlterPartitionsRequest *q, enum status status)
{
    char text[64];

    snprintf(text, sizeof text, "error=%s}", status_name(status));
    expect_refusal(q->node_id, RPC_ALTER_PARTITIONS, q, text);
}

START_TEST(a_proposal_of_another_broker_or_registration_is_refused)
{
    Leat__AlterPartitionsRequest q = scene_proposal("t", IDS(2));

    expect_refusal(3, RPC_ALTER_PARTITIONS, &q,
                   "broker id in the request is not the sender's");
    q.broker_epoch--;
    expect_refusal(2, RPC_ALTER_PARTITIONS, &q, "STALE_BROKER_EPOCH");
    q = scene_proposal("t", IDS(3));
    q.node_id = 3;
    q.broker_epoch = image_broker(scene_image(), 3)->epoch;
    expect_error(&q, STATUS_INVALID_REQUEST);
}
END_TEST

START_TEST(a_malformed_proposal_is_refused)
{
    Leat__AlterPartitionsRequest q = scene_proposal("t", IDS(2));

    q.partitions[0]->topic_id.len--;
    expect_error(&q, STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    q = scene_proposal("t", IDS(3)); /* without the leader */
    expect_error(&q, STATUS_INVALID_REQUEST);
    q = scene_proposal("t", IDS(2, 4)); /* no replica */
    expect_error(&q, STATUS_INVALID_REQUEST);
    q = scene_proposal("t", IDS(2, 2));
    expect_error(&q, STATUS_INVALID_REQUEST);
}
END_TEST

START_TEST(a_proposal_from_a_later_epoch_means_that_the_controller_is_stale)
{
    Leat__AlterPartitionsRequest q = scene_proposal("t", IDS(2));

    q.partitions[0]->partition_epoch += _i;
    q.partitions[0]->leader_epoch += !_i;
    expect_error(&q, STATUS_NOT_CONTROLLER);
}
END_TEST

START_TEST(an_unclean_leader_gets_no_followers_before_it_has_recovered)
{
    Leat__ElectLeadersRequest elect = LEAT__ELECT_LEADERS_REQUEST__INIT;
    Leat__AlterPartitionsRequest q;

    scene_create("u", 1, IDS(2, 3, 4));
    scene_fence(4);
    scene_fence(3);
    scene_fence(2);
    scene_join(4);
    elect.kind = LEAT__ELECT_LEADERS_REQUEST__KIND__UNCLEAN;
    scene_ask(0, RPC_ELECT_LEADERS, &elect);
    scene_join(3);
    q = scene_proposal("u", IDS(4));
    q.partitions[0]->recovered = true;
    q.partitions[0]->partition_epoch--; /* the same set, but the flag is still to clear */
    expect_error(&q, STATUS_INVALID_UPDATE_VERSION);
    q = scene_proposal("u", IDS(4, 3));
    expect_error(&q, STATUS_INVALID_REQUEST);
    q.partitions[0]->recovered = true;
    scene_ask(4, RPC_ALTER_PARTITIONS, &q);
    ck_assert_str_eq(scene_partition("u", 0), "leader 4 replicas 2,3,4 in-sync 4,3");
}
END_TEST

START_TEST(an_unclean_election_is_refused_until_the_replicas_have_reported)
{
    Leat__ElectLeadersRequest elect = LEAT__ELECT_LEADERS_REQUEST__INIT;
    Leat__ReplicaFault tail = LEAT__REPLICA_FAULT__INIT, *tails = &tail;
    Leat__BrokerHeartbeatRequest beat;

    scene_join(5);
    scene_create("u", 1, IDS(2, 3, 5, 4));
    for (int32_t id = 5; id >= 2; id--)
        scene_fence(id);
    scene_join(5);
    scene_join(4);
    beat = scene_heartbeat(4);
    beat.has_all_tails = true;
    scene_ask(4, RPC_BROKER_HEARTBEAT, &beat);
    elect.kind = LEAT__ELECT_LEADERS_REQUEST__KIND__UNCLEAN;
    ASSERT_CONTAINS(scene_ask(0, RPC_ELECT_LEADERS, &elect), "have reported");
    tail.topic_id = (ProtobufCBinaryData){UUID_BYTES, scene_topic("u")->id.id};
    tail.leader_epoch = scene_topic("u")->partitions[0].leader_epoch;
    tail.end = 5;
    beat.tails = &tails;
    beat.n_tails = 1;
    scene_ask(4, RPC_BROKER_HEARTBEAT, &beat);
    scene_ask(0, RPC_ELECT_LEADERS, &elect);
    ck_assert_str_eq(scene_partition("u", 0), "leader 4 replicas 2,3,5,4 in-sync 4");
}
END_TEST

/* The first proposal completes a move, which raises the leader epoch. */
START_TEST(only_the_first_proposal_for_a_partition_counts)
{
    Leat__AlterPartitionsRequest q;
    Leat__AlterPartition second;

    scene_move("t", IDS(2, 4));
    q = scene_proposal("t", IDS(2, 4));
    second = *q.partitions[0];
    second.n_in_sync = second.n_broker_epochs = 1;
    q.partitions = (Leat__AlterPartition *[]){q.partitions[0], &second};
    q.n_partitions = 2;
    scene_ask(2, RPC_ALTER_PARTITIONS, &q);
    ck_assert_str_eq(scene_partition("t", 0), "leader 2 replicas 2,4 in-sync 2,4");
}
END_TEST

START_TEST(brokers_are_refused_while_their_requests_lack_memory)
{
    const Leat__RegisterBrokerRequest registration = scene_registration(5);
    const Leat__BrokerHeartbeatRequest heartbeat = scene_heartbeat(2);
    const Leat__AllocateProducerIdsRequest ids =
        LEAT__ALLOCATE_PRODUCER_IDS_REQUEST__INIT;
    const Leat__AlterPartitionsRequest proposal = scene_proposal("t", IDS(2));
    const struct call calls[] = {
        {.api = RPC_REGISTER_BROKER, .header = &registration, .peer = 5},
        {.api = RPC_BROKER_HEARTBEAT, .header = &heartbeat, .peer = 2},
        {.api = RPC_ALLOCATE_PRODUCER_IDS, .header = &ids, .peer = 2},
        {.api = RPC_ALTER_PARTITIONS, .header = &proposal, .peer = 2},
    };
    const char *const answers[] = {"broker_epoch=", "applied_offset=", "count=1000",
                                   "leader=2"};

    ASSERT_CONTAINS(call_with_least_memory(calls[_i], controller, scene_run),
                    answers[_i]);
}
END_TEST

START_TEST(a_request_that_the_node_does_not_serve_is_unknown)
{
    const Leat__PeerProofRequest q = LEAT__PEER_PROOF_REQUEST__INIT;

    expect_refusal(2, RPC_PEER_PROOF, &q, "UNKNOWN_API");
}
END_TEST

START_TEST(a_fenced_broker_is_not_taken_in_sync)
{
    Leat__AlterPartitionsRequest q;

    scene_fence(3);
    q = scene_proposal("t", IDS(2, 3));
    expect_error(&q, STATUS_INELIGIBLE_REPLICA);
}
END_TEST

/* The broker fetches metadata into that directory, and so learns what is committed. */
static void fetch_metadata(int32_t id, ProtobufCBinaryData directory)
{
    Leat__QuorumFetchRequest q = LEAT__QUORUM_FETCH_REQUEST__INIT;
    Leat__QuorumNode replica = LEAT__QUORUM_NODE__INIT;

    replica.node_id = id;
    replica.directory_id = directory;
    q.replica = &replica;
    q.epoch = quorum_epoch(fake_wire_node(controller, 0)->quorum);
    q.last_epoch = -1;
    q.host = (char *)"played";
    q.port = (uint32_t)(9091 + id);
    q.level = scene_image()->level;
    ASSERT_CONTAINS(scene_ask(id, RPC_QUORUM_FETCH, &q), "high_watermark=");
}

/* The only in-sync replica returns with an empty disk. Loop index 1: its old disk had
 * learnt of the partition, so it may have acknowledged records. */
START_TEST(a_partition_that_its_lost_leader_never_knew_is_empty_and_gets_a_leader)
{
    const bool was_seen = _i == 1;
    uint8_t new_directory[UUID_BYTES] = {2, 2};
    Leat__RegisterBrokerRequest q = scene_registration(2);
    Leat__BrokerHeartbeatRequest heartbeat;

    fetch_metadata(2, q.directory_id);
    scene_fence(3);
    scene_create("u", 1, IDS(2, 3));
    ck_assert_str_eq(scene_partition("u", 0), "leader 2 replicas 2,3 in-sync 2");
    if (was_seen)
        fetch_metadata(2, q.directory_id);
    scene_fence(2);
    q.directory_id.data = new_directory;
    fetch_metadata(2, q.directory_id);
    ASSERT_CONTAINS(scene_ask(2, RPC_REGISTER_BROKER, &q), "broker_epoch=");
    ck_assert_uint_eq(scene_topic("u")->partitions[0].eligible_count, was_seen ? 0 : 2);
    heartbeat = scene_heartbeat(2);
    scene_ask(2, RPC_BROKER_HEARTBEAT, &heartbeat);
    ck_assert_int_eq(scene_topic("u")->partitions[0].leader, was_seen ? -1 : 2);
}
END_TEST

/* Its session ends while another change waits for the disk. */
START_TEST(a_heartbeat_that_comes_before_the_fencing_is_decided_prevents_it)
{
    const Leat__RegisterBrokerRequest registration = scene_registration(5);
    const Leat__BrokerHeartbeatRequest heartbeat = scene_heartbeat(2);
    struct call slow = {.api = RPC_REGISTER_BROKER, .header = &registration, .peer = 5};
    struct call late = {.api = RPC_BROKER_HEARTBEAT, .header = &heartbeat, .peer = 2};
    struct fake_media_mood *mood = fake_media_mood(fake_wire_media(controller));

    fake_wire_pass_ms(controller,
                      config_number(fake_wire_config(controller), CONFIG_BROKER_SESSION) -
                          100);
    mood->held = true;
    call_send(&slow, controller);
    scene_run();
    fake_wire_pass_ms(controller, 200);
    call_send(&late, controller);
    scene_run();
    mood->held = false;
    scene_run();
    fake_wire_pass_ms(controller, 100);
    ck_assert_int_eq(image_broker(scene_image(), 3)->state, BROKER_FENCED);
    ck_assert(image_is_active(scene_image(), 2));
    ck_assert_int_eq(scene_topic("t")->partitions[0].leader_epoch, 1);
    call_release(&slow);
    call_release(&late);
}
END_TEST

START_TEST(a_local_status_is_refused_while_its_request_lacks_memory)
{
    Leat__DescribeClusterRequest q = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;
    const struct call c = {.api = RPC_DESCRIBE_CLUSTER, .header = &q};

    q.local = true;
    problem_begin(fake_wire_node(controller, 0), PROBLEM_LOG_OFFLINE, "t/0", NULL);
    ASSERT_CONTAINS(call_with_least_memory(c, controller, scene_run), "place='t/0'");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, a_malformed_registration_is_refused);
    tcase_add_test(tc, a_heartbeat_of_another_broker_or_registration_is_refused);
    tcase_add_test(tc, a_heartbeat_that_a_registration_overtakes_is_refused);
    tcase_add_test(tc, a_heartbeat_with_malformed_addresses_is_refused);
    tcase_add_test(tc, a_heartbeat_with_a_malformed_topic_id_changes_nothing);
    tcase_add_test(tc, a_partition_that_is_listed_twice_keeps_its_first_fault);
    tcase_add_test(tc, a_broker_that_asks_to_be_fenced_leads_nothing);
    tcase_add_test(tc, a_stopping_leader_hands_over_to_a_follower_that_catches_up);
    tcase_add_test(tc, a_doubt_that_fits_no_heartbeat_yet_delays_the_election);
    tcase_add_test(tc, a_proposal_of_another_broker_or_registration_is_refused);
    tcase_add_test(tc, a_malformed_proposal_is_refused);
    tcase_add_loop_test(
        tc, a_proposal_from_a_later_epoch_means_that_the_controller_is_stale, 0, 2);
    tcase_add_test(tc, an_unclean_election_is_refused_until_the_replicas_have_reported);
    tcase_add_test(tc, an_unclean_leader_gets_no_followers_before_it_has_recovered);
    tcase_add_test(tc, only_the_first_proposal_for_a_partition_counts);
    tcase_add_loop_test(tc, brokers_are_refused_while_their_requests_lack_memory, 0, 4);
    tcase_add_test(tc, a_request_that_the_node_does_not_serve_is_unknown);
    tcase_add_test(tc, a_fenced_broker_is_not_taken_in_sync);
    tcase_add_loop_test(
        tc, a_partition_that_its_lost_leader_never_knew_is_empty_and_gets_a_leader, 0, 2);
    tcase_add_test(tc, a_heartbeat_that_comes_before_the_fencing_is_decided_prevents_it);
    tcase_add_test(tc, a_local_status_is_refused_while_its_request_lacks_memory);
}
