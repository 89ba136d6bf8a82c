/* SPDX-License-Identifier: Apache-2.0
 *
 * A follower's partition when its log is truncated or replaced. */
#include "storage/machine/machine.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <string.h>

static struct fleet *f;

static void setup(void)
{
    f = fleet_new(3, 1);
    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
}

static void teardown(void)
{
    fleet_free(f);
}

/* The offsets that the trim was to remove are given to other records afterwards. */
START_TEST(a_truncation_cancels_the_part_of_a_pending_trim_behind_it)
{
    struct partition *follower = fleet_partition(f, 3, "t");

    fleet_produce(f, 2, "t", 2);
    fleet_pass_ms(f, 600);
    fleet_hold_disk(f, 2, true);
    fleet_produce(f, 2, "t", 3);
    fleet_pass_ms(f, 100);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..2/5");
    follower->start_due = 4;
    partition_truncate(follower, 2);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..2/2");
    ck_assert_int_eq(follower->start_due, 2);
    fleet_hold_disk(f, 2, false);
}
END_TEST

static void commit_offset(int32_t node_id)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic t = LEAT__OFFSET_TOPIC__INIT, *topics[] = {&t};
    Leat__OffsetPartition p = LEAT__OFFSET_PARTITION__INIT, *list[] = {&p};

    q.group = "g";
    q.member_epoch = p.leader_epoch = -1;
    q.topics = topics;
    t.name = "t";
    t.partitions = list;
    q.n_topics = t.n_partitions = 1;
    p.offset = 42;
    fake_wire_ask(fleet_wire(f, node_id), 0, RPC_OFFSET_COMMIT, &q.base,
                  (struct bytes){0});
    fleet_pass_ms(f, 100);
}

START_TEST(a_replica_behind_the_groups_log_is_told_the_snapshot)
{
    Leat__ReplicaFetchRequest q = LEAT__REPLICA_FETCH_REQUEST__INIT;
    Leat__ReplicaFetchPartition p = LEAT__REPLICA_FETCH_PARTITION__INIT, *list[] = {&p};
    const int32_t leader = fleet_tell(f, "__groups")[strlen("leader ")] - '0';
    struct partition *groups = fleet_partition(f, leader, "__groups");
    const Leat__ReplicaFetchResponse *a;
    int64_t end;

    commit_offset(leader);
    end = log_end(groups->log);
    ck_assert_int_gt(end, 0);
    machine_renew_log(groups->machine, end);
    machine_tick(groups->machine, fake_wire_now(fleet_wire(f, leader)));
    fleet_pass_ms(f, 100);
    ck_assert_int_eq(log_start(groups->log), end);

    p.topic_id = (ProtobufCBinaryData){UUID_BYTES, groups->topic_id.id};
    p.leader_epoch = groups->leader_epoch;
    p.last_epoch = -1;
    q.node_id = 4;
    q.partitions = list;
    q.n_partitions = 1;
    fake_wire_pose_as(fleet_wire(f, leader), 4);
    fake_wire_ask(fleet_wire(f, leader), 0, RPC_REPLICA_FETCH, &q.base,
                  (struct bytes){0});
    a = (const void *)fake_wire_answer(fleet_wire(f, leader));
    ck_assert_int_eq(a->partitions[0]->error, STATUS_OFFSET_OUT_OF_RANGE);
    ck_assert_int_eq(a->partitions[0]->snapshot_offset, end);
}
END_TEST

START_TEST(a_report_of_a_bad_batch_reaches_the_log_once)
{
    Leat__ReplicaFetchRequest q = LEAT__REPLICA_FETCH_REQUEST__INIT;
    Leat__ReplicaFetchPartition p = LEAT__REPLICA_FETCH_PARTITION__INIT, *list[] = {&p};
    const int32_t leader = fleet_tell(f, "__groups")[strlen("leader ")] - '0';
    struct partition *groups = fleet_partition(f, leader, "__groups");
    struct fake_wire *wire = fleet_wire(f, leader);

    commit_offset(leader);
    p.topic_id = (ProtobufCBinaryData){UUID_BYTES, groups->topic_id.id};
    p.leader_epoch = p.last_epoch = groups->leader_epoch;
    p.offset = p.durable = log_end(groups->log);
    p.max_bytes = q.max_bytes = 1 << 20;
    p.got_bad_batch = true;
    q.node_id = leader % 3 + 1;
    q.broker_epoch = INT64_MAX; /* not refused as a former process of that broker */
    q.max_wait_ms = 50;         /* it is looked at again after the next append */
    q.partitions = list;
    q.n_partitions = 1;
    fake_wire_pose_as(wire, q.node_id);
    fake_wire_ask(wire, 0, RPC_REPLICA_FETCH, &q.base, (struct bytes){0});
    fake_wire_pose_as(wire, -1);
    commit_offset(leader);
    ck_assert_uint_eq(fake_media_reads(fake_wire_media(wire))->suspects, 1);
    ck_assert_int_eq(fake_media_reads(fake_wire_media(wire))->suspect_offset, p.offset);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, a_truncation_cancels_the_part_of_a_pending_trim_behind_it);
    tcase_add_test(tc, a_report_of_a_bad_batch_reaches_the_log_once);
    tcase_add_test(tc, a_replica_behind_the_groups_log_is_told_the_snapshot);
}
