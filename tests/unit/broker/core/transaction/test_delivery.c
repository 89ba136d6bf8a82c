/* SPDX-License-Identifier: Apache-2.0
 *
 * Markers and checks that fail or come late, and what followers do about transactions. */
#include "broker/core/metadata/image.h"
#include "broker/core/records/participant.h"
#include "broker/core/records/registration.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "storage/segment/transactions.h"
#include "tests/unit/broker/core/transaction/scene.h"

static const ProtobufCMessageDescriptor *lost;

static enum status lose_messages(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    return m->descriptor == lost ? STATUS_TIMED_OUT : STATUS_OK;
}

START_TEST(a_new_coordinator_completes_a_decided_transaction)
{
    struct scene_producer successor;

    scene_send(&producer, "t");
    lost = &leat__transaction_markers_request__descriptor;
    fleet_filter_calls(scene, lose_messages);
    EXPECT(scene_finish(&producer, true), "producer_epoch=1");
    EXPECT(scene_send(&producer, "t"), "NOT_ENOUGH_REPLICAS");
    EXPECT(scene_finish(&producer, false), "CONCURRENT_TRANSACTIONS");
    EXPECT(scene_init(&successor, 0), "CONCURRENT_TRANSACTIONS");
    scene_move_coordinator(4);
    EXPECT(scene_describe(&producer), "state='committing'");
    fleet_filter_calls(scene, NULL);
    fleet_pass_ms(scene, 600);
    EXPECT(scene_read("t", 0), "[0..0] [1..1]");
    EXPECT_NO(scene_read("t", 0), "aborted");
}
END_TEST

START_TEST(a_marker_counts_once_it_is_replicated)
{
    scene_send(&producer, "u");
    fleet_hold_disk(scene, 4, true);
    scene_finish(&producer, true);
    fleet_pass_ms(scene, 3500);
    EXPECT(scene_read("u", 0), "high_watermark=1 unstable=1}");
    EXPECT(scene_describe(&producer), "state='committing'");
    fleet_hold_disk(scene, 4, false);
    fleet_pass_ms(scene, 4000);
    EXPECT(scene_describe(&producer), "state='committed'");
}
END_TEST

static void send_barrier(const struct uuid *topic, size_t len)
{
    Leat__TransactionBarrierRequest q = LEAT__TRANSACTION_BARRIER_REQUEST__INIT;

    q.partition = registration_coordinator_number(producer.is.producer_id);
    q.topic_ids = (ProtobufCBinaryData){len, (uint8_t *)topic};
    fake_wire_ask(fleet_wire(scene, 1), 0, RPC_TRANSACTION_BARRIER, &q.base,
                  (struct bytes){0});
}

static const char *ask_barrier(const char *topic)
{
    send_barrier(topic != NULL ? &fleet_partition(scene, 3, topic)->topic_id : NULL,
                 topic != NULL ? UUID_BYTES : 0);
    return scene_await(1);
}

START_TEST(a_barrier_waits_for_the_markers_of_a_decided_commit)
{
    scene_send(&producer, "u");
    EXPECT_NO(ask_barrier(NULL), "CONCURRENT_TRANSACTIONS");
    fleet_hold_disk(scene, 4, true);
    scene_finish(&producer, true);
    send_barrier(NULL, 0);
    fleet_pass_ms(scene, 500);
    ck_assert_str_eq(fake_wire_said(fleet_wire(scene, 1)), "");
    fleet_hold_disk(scene, 4, false);
    EXPECT_NO(scene_await(1), "CONCURRENT_TRANSACTIONS");
    EXPECT(scene_read("u", 0), "[0..0] [1..1]");
}
END_TEST

START_TEST(a_barrier_fails_while_a_commit_lacks_a_marker_in_its_topics)
{
    const struct uuid id = {0};

    scene_send(&producer, "t");
    lost = &leat__transaction_markers_request__descriptor;
    fleet_filter_calls(scene, lose_messages);
    scene_finish(&producer, true);
    EXPECT(ask_barrier(NULL), "CONCURRENT_TRANSACTIONS");
    EXPECT(ask_barrier("t"), "CONCURRENT_TRANSACTIONS");
    EXPECT_NO(ask_barrier("u"), "CONCURRENT_TRANSACTIONS");
    send_barrier(&id, UUID_BYTES - 1);
    EXPECT(scene_await(1), "INVALID_REQUEST");
    fleet_filter_calls(scene, NULL);
    fleet_pass_ms(scene, 600);
    EXPECT_NO(ask_barrier(NULL), "CONCURRENT_TRANSACTIONS");
}
END_TEST

static void set_level(int32_t node_id, int level)
{
    for (unsigned shard = 0; shard < 2; shard++)
        fake_wire_node(fleet_wire(scene, node_id), shard)->image->level = level;
}

/* Broker 1 coordinates, and broker 2 leads "t". */
START_TEST(numbered_markers_and_barriers_need_their_feature_level)
{
    scene_send(&producer, "t");
    set_level(2, LEVEL_OF_NUMBERED_MARKERS - 1);
    scene_finish(&producer, true);
    EXPECT(scene_describe(&producer), "state='committing'");
    set_level(1, LEVEL_OF_NUMBERED_MARKERS - 1);
    EXPECT(ask_barrier(NULL), "UNSUPPORTED_VERSION");
    fleet_pass_ms(scene, 600);
    EXPECT(scene_describe(&producer), "state='committed'");
}
END_TEST

/* A commit of the first transaction, to the leader of "t". */
static const char *send_first_marker(int32_t leader_epoch_step,
                                     int32_t coordinator_epoch_step)
{
    const struct partition *p = fleet_partition(scene, 2, "t");
    struct participant at = participant_of(p->topic_id, 0);
    int32_t leader_epoch = p->leader_epoch + leader_epoch_step;
    Leat__TransactionMarkersRequest q = LEAT__TRANSACTION_MARKERS_REQUEST__INIT;

    q.producer_id = producer.is.producer_id;
    q.commit = true;
    q.number = 1;
    q.coordinator_epoch =
        fleet_partition(scene, 1, "__groups")->leader_epoch + coordinator_epoch_step;
    q.partitions = (ProtobufCBinaryData){sizeof at, (uint8_t *)&at};
    q.leader_epochs = &leader_epoch;
    q.n_leader_epochs = 1;
    fake_wire_pose_as(fleet_wire(scene, 2), 1);
    fake_wire_ask(fleet_wire(scene, 2), 0, RPC_TRANSACTION_MARKERS, &q.base,
                  (struct bytes){0});
    fake_wire_pose_as(fleet_wire(scene, 2), -1);
    fleet_pass_ms(scene, 50);
    return fake_wire_said(fleet_wire(scene, 2));
}

START_TEST(a_late_marker_does_not_end_the_next_transaction)
{
    producer.is.is_version_1 = true;
    scene_add(&producer, "t", "");
    scene_send(&producer, "t");
    EXPECT(send_first_marker(-1, 0), "errors=74");
    EXPECT(send_first_marker(0, -1), "errors=74");
    scene_finish(&producer, true);
    scene_add(&producer, "t", "");
    scene_send(&producer, "t");
    EXPECT(send_first_marker(0, 0), "errors=0");
    EXPECT(scene_read("t", 2), "high_watermark=3 unstable=1}");
    producer.is.producer_id = 7;
    EXPECT(send_first_marker(0, 0), "INVALID_REQUEST");
}
END_TEST

START_TEST(a_confirmation_is_void_after_the_marker)
{
    struct ask_batch b = {.records = 1,
                          .attributes = BATCH_TRANSACTIONAL,
                          .producer = producer.is.producer_id};

    fleet_hold_disk(scene, 1, true);
    for (; b.sequence < 2; b.sequence++)
        ask_produce(fleet_wire(scene, 2),
                    &(struct ask_produce){.topic = "t",
                                          .acks = -1,
                                          .batches = &b,
                                          .count = 1,
                                          .transactional_id = producer.id});
    fleet_pass_ms(scene, 10);
    EXPECT(send_first_marker(0, 0), "errors=0");
    fleet_hold_disk(scene, 1, false);
    EXPECT(scene_await(2), "NOT_ENOUGH_REPLICAS");
    ck_assert_str_eq(fleet_log(scene, 2, "t"), "0..1/1");
}
END_TEST

static enum status name_an_unknown_topic(int32_t caller, int32_t callee,
                                         ProtobufCMessage *m)
{
    if (m->descriptor == &leat__transaction_check_request__descriptor)
        ((Leat__TransactionCheckRequest *)m)->partitions.data[3] ^= 1;
    return STATUS_OK;
}

static enum status name_a_later_coordinator(int32_t caller, int32_t callee,
                                            ProtobufCMessage *m)
{
    if (m->descriptor == &leat__transaction_check_request__descriptor)
        ((Leat__TransactionCheckRequest *)m)->coordinator_epoch++;
    return STATUS_OK;
}

START_TEST(a_coordinator_with_older_metadata_confirms_nothing)
{
    fleet_filter_calls(scene, name_an_unknown_topic);
    EXPECT(scene_send(&producer, "t"), "NOT_ENOUGH_REPLICAS");
    fleet_filter_calls(scene, name_a_later_coordinator);
    EXPECT(scene_send(&producer, "t"), "NOT_ENOUGH_REPLICAS");
    EXPECT(scene_describe(&producer), "state='empty'");
}
END_TEST

START_TEST(a_leader_that_may_append_no_marker_confirms_its_lease)
{
    scene_send(&producer, "t");
    if (_i)
        fake_media_mood(fake_wire_media(fleet_wire(scene, 2)))->transactions =
            STATUS_AGAIN;
    fleet_calls(scene, RPC_DESCRIBE_QUORUM);
    scene_finish(&producer, true);
    EXPECT(scene_describe(&producer), "state='committed'");
    ck_assert_int_eq(fleet_calls(scene, RPC_DESCRIBE_QUORUM), _i);
}
END_TEST

START_TEST(a_follower_waits_for_its_format)
{
    struct fake_media_mood *mood = fake_media_mood(fake_wire_media(fleet_wire(scene, 4)));

    mood->transactions = STATUS_AGAIN;
    fleet_produce(scene, 2, "t", 1);
    scene_await(2);
    scene_send(&producer, "t");
    ck_assert_int_eq(log_end(fleet_partition(scene, 4, "t")->log), 1);
    mood->transactions = STATUS_OK;
    fleet_pass_ms(scene, 1500);
    ck_assert_int_eq(log_end(fleet_partition(scene, 4, "t")->log), 2);
}
END_TEST

START_TEST(replicas_agree_after_an_unclean_election_lost_a_marker)
{
    scene_send(&producer, "t");
    fleet_cut(scene, 4, 2);
    fleet_cut(scene, 4, 3);
    scene_finish(&producer, true);
    fleet_pass_in_steps(scene, 6000, 10);
    EXPECT(scene_describe(&producer), "state='committed'");
    transactions_settle(
        (struct transactions *)log_transactions(fleet_partition(scene, 3, "t")->log), 2,
        0);
    for (int32_t id = 2; id <= 3; id++) {
        fleet_stop(scene, id);
        fleet_pass_in_steps(scene, 4000, 10);
    }
    fleet_elect(scene, "t", true);
    fleet_heal(scene);
    fleet_start(scene, 3);
    fleet_pass_in_steps(scene, 6000, 10);
    for (int32_t id = 3; id <= 4; id++)
        ck_assert_uint_eq(transactions_aborted_count(
                              log_transactions(fleet_partition(scene, id, "t")->log), 0),
                          1);
}
END_TEST

START_TEST(a_transaction_stays_open_while_it_has_no_coordinator)
{
    fleet_move(scene, "t", (const int32_t[]){2, 3}, 2);
    scene_move_coordinator(4);
    scene_send(&producer, "t");
    fleet_stop(scene, 4);
    fleet_pass_in_steps(scene, 6000, 10);
    EXPECT(scene_read("t", 0), "high_watermark=1 unstable=1}");
}
END_TEST

static void report_removed_markers(Leat__ReplicaFetchResponse *a, struct writer *payload)
{
    for (size_t i = 0; i < a->n_partitions; i++)
        a->partitions[i]->sparse_end = a->partitions[i]->buried_end = 5;
}

START_TEST(a_follower_that_may_have_missed_a_marker_copies_the_log_again)
{
    scene_send(&producer, "t");
    struct log *log = fleet_partition(scene, 4, "t")->log;
    const int64_t written_ms = log_last_append_ms(log);

    log_accept_gaps(log, 5, 5, 0);
    fleet_stop(scene, 4);
    fleet_pass_in_steps(scene, 4000, 10);
    fleet_forge_answers(scene, 2, report_removed_markers);
    fleet_start(scene, 4);
    fleet_pass_in_steps(scene, 4000, 10);
    ck_assert_int_gt(log_last_append_ms(fleet_partition(scene, 4, "t")->log), written_ms);
}
END_TEST

static void send_refused_first_batch(void)
{
    const struct ask_batch batch = {.records = 1,
                                    .attributes = BATCH_TRANSACTIONAL,
                                    .damaged = true,
                                    .producer = producer.is.producer_id};

    ask_produce(fleet_wire(scene, 2),
                &(struct ask_produce){.topic = "t",
                                      .acks = -1,
                                      .batches = &batch,
                                      .count = 1,
                                      .transactional_id = producer.id,
                                      .is_version_1 = true});
    EXPECT(scene_await(2), "CORRUPT_MESSAGE");
    producer.sequences[0] = 1;
}

static void move_leadership(const int32_t replicas[static 3], const char *wanted)
{
    fleet_move(scene, "t", replicas, 3);
    fleet_pass_ms(scene, 500);
    fleet_elect(scene, "t", false);
    fleet_pass_ms(scene, 500);
    EXPECT(fleet_tell(scene, "t"), wanted);
}

/* The marker follows the refusal (0), goes to another leader (1), or precedes it (2). */
START_TEST(a_refused_first_batch_does_not_block_the_next_transaction)
{
    producer.is.is_version_1 = true;
    scene_add(&producer, "t", "");
    if (_i < 2) {
        send_refused_first_batch();
        EXPECT(scene_send(&producer, "t"), "error=");
    }
    if (_i == 1)
        move_leadership((const int32_t[]){3, 2, 4}, "leader 3");
    scene_finish(&producer, false);
    if (_i == 1)
        move_leadership((const int32_t[]){2, 3, 4}, "leader 2");
    if (_i == 2)
        send_refused_first_batch();
    fleet_pass_in_steps(scene, STRANGERS_DOUBT_MS, 100);
    scene_add(&producer, "t", "");
    EXPECT_NO(scene_send(&producer, "t"), "error=");
}
END_TEST

/* Broker 4 misses the marker of an aborted transaction, and is elected. By then the next
 * transaction has added the partition, so the coordinator confirms a probe. */
static void lose_abort_marker(void)
{
    producer.is.is_version_1 = true;
    scene_add(&producer, "t", "");
    scene_send(&producer, "t");
    fleet_cut(scene, 4, 2);
    fleet_cut(scene, 4, 3);
    scene_finish(&producer, false);
    fleet_pass_in_steps(scene, 6000, 10);
    EXPECT(scene_describe(&producer), "state='aborted'");
    scene_add(&producer, "t", "");
    for (int32_t id = 2; id <= 3; id++) {
        fleet_stop(scene, id);
        fleet_pass_in_steps(scene, 4000, 10);
    }
    fleet_elect(scene, "t", true);
    fleet_heal(scene);
    fleet_start(scene, 3);
    fleet_pass_in_steps(scene, 4000, 10);
    EXPECT(scene_read("t", 0), "high_watermark=1 unstable=1}");
}

/* The next transaction sends a batch and retries it (1), or only commits. */
START_TEST(records_without_a_marker_do_not_take_the_next_outcome)
{
    lose_abort_marker();
    for (int attempt = 0; attempt < 2 * _i; attempt++)
        EXPECT(scene_send(&producer, "t"), "TRANSACTION_ABORTABLE");
    EXPECT_NO(fake_wire_logged(fleet_wire(scene, 4)), "transaction_orphaned");
    EXPECT(scene_finish(&producer, _i == 0), "producer_id=");
    EXPECT(scene_read("t", 0), "aborted_offsets=0}");
    EXPECT(fake_wire_logged(fleet_wire(scene, 4)), "transaction_orphaned");
    scene_add(&producer, "t", "");
    EXPECT(scene_send(&producer, "t"), "base_offset=2");
    EXPECT(scene_send(&producer, "t"), "base_offset=3");
    scene_finish(&producer, true);
    EXPECT_NO(scene_read("t", 2), "aborted");
    EXPECT_NO(fake_wire_logged(fleet_wire(scene, 4)), "transaction_orphaned");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_begin, scene_end);
    tcase_add_test(tc, a_new_coordinator_completes_a_decided_transaction);
    tcase_add_test(tc, a_marker_counts_once_it_is_replicated);
    tcase_add_test(tc, numbered_markers_and_barriers_need_their_feature_level);
    tcase_add_test(tc, a_barrier_waits_for_the_markers_of_a_decided_commit);
    tcase_add_test(tc, a_barrier_fails_while_a_commit_lacks_a_marker_in_its_topics);
    tcase_add_test(tc, a_late_marker_does_not_end_the_next_transaction);
    tcase_add_test(tc, a_confirmation_is_void_after_the_marker);
    tcase_add_test(tc, a_coordinator_with_older_metadata_confirms_nothing);
    tcase_add_loop_test(tc, a_leader_that_may_append_no_marker_confirms_its_lease, 0, 2);
    tcase_add_test(tc, a_follower_waits_for_its_format);
    tcase_add_test(tc, replicas_agree_after_an_unclean_election_lost_a_marker);
    tcase_add_test(tc, a_transaction_stays_open_while_it_has_no_coordinator);
    tcase_add_test(tc, a_follower_that_may_have_missed_a_marker_copies_the_log_again);
    tcase_add_loop_test(tc, a_refused_first_batch_does_not_block_the_next_transaction, 0,
                        3);
    tcase_add_loop_test(tc, records_without_a_marker_do_not_take_the_next_outcome, 0, 2);
}
