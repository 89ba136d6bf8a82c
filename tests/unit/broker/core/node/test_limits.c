/* SPDX-License-Identifier: Apache-2.0
 *
 * What some broker could not read is refused where it would be written
 * (docs/reference/limits.md), and what this one cannot apply stops it with the cause. */
#include "broker/core/group/coordinator.h"
#include "broker/core/metadata/image.h"
#include "broker/core/quorum/quorum_inner.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/asks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MIB = 1024 * 1024, PARTITIONS = 300, ROWS_MAX = 1024, METADATA_BYTES = 4096 };

#define LIMITS "broker/core/settings/machine_limits.c"
#define assert_contains(text, part)                                             \
    do {                                                                        \
        const char *whole = (text);                                             \
        ck_assert_msg(strstr(whole, part), "no '%s' in '%.600s'", part, whole); \
    } while (0)

static struct fake_wire *w;

static const char *said(void)
{
    fake_wire_run(w);
    return fake_wire_said(w);
}

static void begin_at_level(int level)
{
    w = fake_wire_new(1);
    ask_from(0);
    ask_create(w, "t", PARTITIONS);
    assert_contains(said(), "topic_id");
    fake_wire_node(w, 0)->image->level = level;
}

static void end(void)
{
    fake_wire_free(w);
    thresholds_draw(0);
}

/* Long enough for a snapshot that is due. */
static void pass_snapshot_time(void)
{
    for (int i = 0; i < 50; i++)
        fake_wire_pass_ms(w, 500);
}

/* By a commit, or by a reset, which is always one batch. */
static const char *set_offsets(enum rpc_api api, int group, size_t partitions,
                               size_t metadata_bytes)
{
    static Leat__OffsetPartition rows[ROWS_MAX], *list[ROWS_MAX];
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__GroupResetRequest reset = LEAT__GROUP_RESET_REQUEST__INIT;
    Leat__OffsetTopic t = LEAT__OFFSET_TOPIC__INIT, *topics[] = {&t};
    char *name = group_in_partition(0, group), metadata[METADATA_BYTES + 1] = {0};

    memset(metadata, 'm', metadata_bytes);
    for (size_t i = 0; i < partitions; i++) {
        leat__offset_partition__init(list[i] = &rows[i]);
        rows[i].partition = (int32_t)i;
        rows[i].metadata = metadata;
    }
    q.group = name;
    q.member_epoch = -1;
    q.topics = topics;
    q.n_topics = 1;
    t.name = "t";
    t.partitions = list;
    t.n_partitions = partitions;
    reset.group = name;
    reset.target = LEAT__GROUP_RESET_REQUEST__TARGET__EXPLICIT;
    reset.offsets = topics;
    reset.n_offsets = 1;
    fake_wire_ask(w, 0, api, api == RPC_GROUP_RESET ? &reset.base : &q.base,
                  (struct bytes){0});
    return said();
}

static const char *commit(int group, size_t partitions, size_t metadata_bytes)
{
    return set_offsets(RPC_OFFSET_COMMIT, group, partitions, metadata_bytes);
}

static bool is_committed(const char *answer)
{
    return strstr(answer, "topics") != NULL;
}

/* A group takes 1.19 MiB, so the 14th comes within half a MiB of the limit. */
START_TEST(groups_outgrow_older_brokers_only_after_the_upgrade)
{
    Leat__GroupJoinRequest join = LEAT__GROUP_JOIN_REQUEST__INIT;

    thresholds_set(LIMITS, "OLD_SNAPSHOT_BYTES_MAX", 16 * MIB);
    begin_at_level(2);
    for (int group = 0; group < 13; group++)
        ck_assert(is_committed(commit(group, PARTITIONS, METADATA_BYTES - 1)));
    assert_contains(commit(13, PARTITIONS, METADATA_BYTES), "COORDINATOR_LOADING");
    pass_snapshot_time();
    assert_contains(commit(13, PARTITIONS, METADATA_BYTES), "TOO_MANY");
    assert_contains(commit(0, PARTITIONS, METADATA_BYTES), "'leat cluster upgrade'");
    join.group = group_in_partition(0, 0);
    join.topics = (char *[]){"t"};
    join.n_topics = 1;
    fake_wire_ask(w, 0, RPC_GROUP_JOIN, &join.base, (struct bytes){0});
    assert_contains(said(), "member_id");
    ck_assert(is_committed(commit(1, PARTITIONS, METADATA_BYTES - 1)));
    fake_wire_node(w, 0)->image->level = 3;
    ck_assert(is_committed(commit(13, PARTITIONS, METADATA_BYTES)));
}
END_TEST

START_TEST(metadata_outgrows_older_brokers_only_after_the_upgrade)
{
    const char *key = "leader.replication.throttled.replicas";
    char *list = calloc(1, MIB), name[16];

    for (size_t i = 0; i < MIB - 1; i++)
        list[i] = "0:1,"[i % 4];
    thresholds_set(LIMITS, "OLD_SNAPSHOT_BYTES_MAX", 16 * MIB);
    begin_at_level(2);
    for (int i = 0; i < 15; i++) {
        snprintf(name, sizeof name, "t%d", i);
        ask_create_with(w, name, key, list);
        assert_contains(said(), "topic_id");
    }
    pass_snapshot_time();
    ask_create_with(w, "last", key, list);
    assert_contains(said(), "the stored metadata would come too close to 16 MiB");
    ask_alter(w, "t0", 0, key, NULL);
    assert_contains(said(), "metadata_offset");
    ask_create_with(w, "last", key, list);
    assert_contains(said(), "TOO_MANY");
    pass_snapshot_time();
    ask_create_with(w, "last", key, list);
    assert_contains(said(), "topic_id");
    fake_wire_node(w, 0)->image->level = 3;
    ask_create_with(w, "more", key, list);
    assert_contains(said(), "topic_id");
    free(list);
}
END_TEST

START_TEST(a_change_must_fit_into_one_batch)
{
    thresholds_set(LIMITS, "BATCH_BYTES_MAX", MIB);
    begin_at_level(3);
    assert_contains(commit(0, PARTITIONS, METADATA_BYTES),
                    "one change is 1048576; split");
    ck_assert(is_committed(commit(0, 250, METADATA_BYTES)));
    ask_create(w, "large", 30000);
    assert_contains(said(), "the change of metadata takes");
}
END_TEST

START_TEST(at_level_1_a_change_must_fit_into_a_journal_file)
{
    char why[160];

    begin_at_level(1);
    ask_alter(w, "t", ROWS_MAX, NULL, NULL);
    assert_contains(said(), "metadata_offset");
    ck_assert(!config_set(fake_wire_config(w), bytes_of("journal.file.bytes"), "4MiB",
                          CONFIG_FROM_FILE, why));
    assert_contains(set_offsets(RPC_GROUP_RESET, 0, ROWS_MAX, METADATA_BYTES),
                    "one change is 4186112; split");
    ck_assert(is_committed(commit(0, ROWS_MAX, METADATA_BYTES)));
    fake_wire_node(w, 0)->image->level = 2;
    ck_assert(is_committed(set_offsets(RPC_GROUP_RESET, 0, ROWS_MAX, METADATA_BYTES)));
}
END_TEST

static const char *register_broker(int32_t node_id)
{
    Leat__RegisterBrokerRequest q = LEAT__REGISTER_BROKER_REQUEST__INIT;
    uint8_t id[UUID_BYTES] = {(uint8_t)node_id};

    q.node_id = node_id;
    q.incarnation = q.directory_id = (ProtobufCBinaryData){UUID_BYTES, id};
    q.host = "other";
    q.port = 9092;
    q.level = 3;
    fake_wire_pose_as(w, node_id);
    fake_wire_ask(w, 0, RPC_REGISTER_BROKER, &q.base, (struct bytes){0});
    fake_wire_pose_as(w, -1);
    return said();
}

START_TEST(a_cluster_has_a_limit_of_brokers)
{
    thresholds_set("broker/core/cluster/register.c", "BROKERS_MAX", 16);
    begin_at_level(3);
    for (int32_t id = 2; id <= 16; id++)
        assert_contains(register_broker(id), "broker_epoch");
    assert_contains(register_broker(17), "a cluster has at most 16 brokers");
    assert_contains(register_broker(16), "broker_epoch");
}
END_TEST

/* Broker 1 has the partition, and keeps it until the others have caught up. */
START_TEST(old_and_new_replicas_must_fit_into_a_record)
{
    Leat__MovePartitionsRequest q = LEAT__MOVE_PARTITIONS_REQUEST__INIT;
    Leat__PartitionMove m = LEAT__PARTITION_MOVE__INIT, *moves[] = {&m};
    int32_t target[32];

    begin_at_level(3);
    for (int32_t i = 0; i < 32; i++)
        assert_contains(register_broker(target[i] = i + 2), "broker_epoch");
    q.moves = moves;
    q.n_moves = 1;
    m.topic = "t";
    m.replicas = target;
    for (m.n_replicas = 32; m.n_replicas >= 31; m.n_replicas--) {
        fake_wire_ask(w, 0, RPC_MOVE_PARTITIONS, &q.base, (struct bytes){0});
        ck_assert_int_eq(strstr(said(), "at most 32") != NULL, m.n_replicas == 32);
    }
    ck_assert_uint_eq(image_topic(fake_wire_node(w, 0)->image, bytes_of("t"))
                          ->partitions[0]
                          .replica_count,
                      32);
}
END_TEST

START_TEST(a_capped_segment_size_is_logged_once)
{
    const char *values[] = {"2GiB", "3GiB", "4GiB"};

    begin_at_level(3);
    for (int i = 0; i < 3; i++) {
        ask_alter(w, "t", 0, "segment.bytes", values[i]);
        assert_contains(said(), "metadata_offset");
        ck_assert_int_eq(strstr(fake_wire_logged(w), "setting_capped") != NULL, i == 1);
    }
}
END_TEST

static const struct {
    bool of_groups;
    struct bytes record;
    const char *failure;
} unknown[] = {
    {true,
     {(const uint8_t *)"\xa2\x38\x00", 3},
     "groups log was written by a newer release"},
    {true, {(const uint8_t *)"\xff", 1}, "groups log cannot be decoded"},
    {false,
     {(const uint8_t *)"\xa2\x38\x00", 3},
     "metadata log was written by a newer release"},
    {false, {(const uint8_t *)"\x6a\x02\x08\x63", 4}, "the cluster has feature level 99"},
    {false, {(const uint8_t *)"\x6a\x02\x08\x01", 4}, "metadata log contradicts"},
};

START_TEST(a_record_that_cannot_be_applied_stops_the_broker)
{
    struct node *n;

    begin_at_level(3);
    n = fake_wire_node(w, 0);
    if (unknown[_i].of_groups)
        machine_propose(coordinator_machine(n->coordinators[0]), &unknown[_i].record, 1,
                        coordinator_epoch(n->coordinators[0]), n->now, NULL);
    else
        append_all(n->quorum, &unknown[_i].record, 1);
    fake_wire_run(w);
    assert_contains(fake_wire_failure(w), unknown[_i].failure);
}
END_TEST

/* It removes a group that does not exist. The releases go on as well. */
START_TEST(a_contradiction_in_the_group_log_is_logged)
{
    const struct bytes record = {(const uint8_t *)"\x12\x03\x0a\x01x", 5};
    struct node *n;

    begin_at_level(3);
    n = fake_wire_node(w, 0);
    machine_propose(coordinator_machine(n->coordinators[0]), &record, 1,
                    coordinator_epoch(n->coordinators[0]), n->now, NULL);
    ck_assert(is_committed(commit(0, 1, 0)));
    assert_contains(fake_wire_logged(w), "records_skipped");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, end);
    tcase_add_test(tc, groups_outgrow_older_brokers_only_after_the_upgrade);
    tcase_add_test(tc, metadata_outgrows_older_brokers_only_after_the_upgrade);
    tcase_add_test(tc, a_change_must_fit_into_one_batch);
    tcase_add_test(tc, at_level_1_a_change_must_fit_into_a_journal_file);
    tcase_add_test(tc, a_cluster_has_a_limit_of_brokers);
    tcase_add_test(tc, old_and_new_replicas_must_fit_into_a_record);
    tcase_add_test(tc, a_capped_segment_size_is_logged_once);
    tcase_add_loop_test(tc, a_record_that_cannot_be_applied_stops_the_broker, 0, 5);
    tcase_add_test(tc, a_contradiction_in_the_group_log_is_logged);
}
