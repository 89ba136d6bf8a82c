/* SPDX-License-Identifier: Apache-2.0
 *
 * Broker 3 starts with a damaged partition of __groups. Real storage. */
#include "broker/core/node/inner.h"
#include "storage/machine/machine.h"
#include "storage/segment/paths.h"
#include "storage/store/log/log_inner.h"
#include "storage/store/deletion/quarantine.h"
#include "tests/support/sim_media.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <stdlib.h>
#include <string.h>

enum damage_kind { SNAPSHOT_FLIPPED, LOG_FLIPPED, LOG_MISSING, DAMAGES, FOLDER_MISSING };

static struct fleet *f;
static char damaged_path[SNAPSHOT_PATH];

static void pass(int64_t ms)
{
    fleet_pass_in_steps(f, ms, 10);
}

static struct simdisk *disk(void)
{
    return sim_media_disk(fake_wire_media(fleet_wire(f, 3)));
}

static const char *ask(enum rpc_api api, const void *q)
{
    fake_wire_said(fleet_wire(f, 3));
    fake_wire_ask(fleet_wire(f, 3), 0, api, q, (struct bytes){0});
    pass(300);
    return fake_wire_said(fleet_wire(f, 3));
}

static void commit(int64_t offset)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic topic = LEAT__OFFSET_TOPIC__INIT, *topics = &topic;
    Leat__OffsetPartition row = LEAT__OFFSET_PARTITION__INIT, *rows = &row;

    q.group = group_in_partition(0, 0);
    q.member_epoch = -1;
    q.topics = &topics;
    q.n_topics = topic.n_partitions = 1;
    topic.name = (char *)"t";
    topic.partitions = &rows;
    row.offset = offset;
    ASSERT_CONTAINS(ask(RPC_OFFSET_COMMIT, &q), "partitions={}");
}

static const char *committed(int32_t partition)
{
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;

    q.group = group_in_partition(partition, 0);
    return ask(RPC_OFFSET_FETCH, &q);
}

static void place_groups(const int32_t *replicas, size_t count)
{
    fleet_move(f, GROUPS_TOPIC, replicas, count);
    pass(2000);
    fleet_elect(f, GROUPS_TOPIC, false);
    pass(1000);
}

static bool has_problem(void)
{
    const struct node *n =
        fake_wire_node(fleet_wire(f, 3), node_shard_of(&groups_topic_id, 0, 2));

    return problems_find(&inner(n)->problems, PROBLEM_GROUPS_DAMAGED, "__groups/0") !=
           NULL;
}

static bool is_quarantined(void)
{
    char *names = simdisk_peek_names(disk(), QUARANTINE_DIR);
    const bool found = names != NULL && strstr(names, "damaged") != NULL;

    free(names);
    return found;
}

static void create_file(const char *path)
{
    struct disk_op op = {.kind = DISK_OPEN, .flags = DISK_CREATE, .path = path};

    ck_assert_int_eq(disk_call(simdisk_disk(disk()), &op), STATUS_OK);
    op = (struct disk_op){.kind = DISK_CLOSE, .file = op.file};
    ck_assert_int_eq(disk_call(simdisk_disk(disk()), &op), STATUS_OK);
}

static void begin(void)
{
    f = fleet_new(3, 2);
    ask_set(fleet_wire(f, 1), "internal.replication.factor", "1");
    fleet_create(f, "t", (const int32_t[]){3}, 1, "1");
}

static void end(void)
{
    fleet_free(f);
}

static void restart_damaged(enum damage_kind damage)
{
    const struct log_id id = node_log_id(&groups_topic_id, 0);
    const struct partition *p = fleet_partition(f, 3, GROUPS_TOPIC);

    ASSERT_CONTAINS(fleet_tell(f, GROUPS_TOPIC), "leader 3");
    commit(7);
    commit(42);
    path_segment(damaged_path, &id, 0);
    if (damage == SNAPSHOT_FLIPPED) {
        machine_renew_log(p->machine, log_end(p->log));
        pass(12000);
        snapshot_path(damaged_path, "groups", machine_snapshot_offset(p->machine));
    }
    fleet_stop(f, 3);
    if (damage == FOLDER_MISSING) {
        struct disk_op move = {
            .kind = DISK_RENAME, .path = damaged_path, .path2 = "away"};

        path_log(damaged_path, &id);
        ck_assert_int_eq(disk_call(simdisk_disk(disk()), &move), STATUS_OK);
    } else if (damage == LOG_MISSING)
        ck_assert_int_eq(disk_remove(simdisk_disk(disk()), damaged_path), STATUS_OK);
    else
        ck_assert(simdisk_flip(disk(), damaged_path, 70, 1));
    fleet_start(f, 3);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(f, 3)), "replica_damaged: __groups/0");
}

START_TEST(a_damaged_replica_is_copied_from_the_new_leader)
{
    place_groups((const int32_t[]){3, 2}, 2);
    restart_damaged((enum damage_kind)_i);
    pass(15000);
    ck_assert(!has_problem());
    ck_assert(is_quarantined());
    place_groups((const int32_t[]){3}, 1);
    ASSERT_CONTAINS(fleet_tell(f, GROUPS_TOPIC), "leader 3");
    ASSERT_CONTAINS(committed(0), "offset=42");
    fleet_stop(f, 3);
    fleet_start(f, 3);
    pass(4000);
    ASSERT_CONTAINS(committed(0), "offset=42");
}
END_TEST

START_TEST(the_last_copy_is_kept_until_the_operator_accepts_the_loss)
{
    Leat__FetchSnapshotRequest snapshot = LEAT__FETCH_SNAPSHOT_REQUEST__INIT;
    uint64_t length;

    place_groups((const int32_t[]){3}, 1);
    restart_damaged((enum damage_kind)_i);
    pass(15000);
    ck_assert(has_problem() && !is_quarantined());
    ck_assert_ptr_nonnull(simdisk_peek(disk(), damaged_path, &length));
    ASSERT_CONTAINS(fleet_tell(f, GROUPS_TOPIC), "leader -1");
    ASSERT_CONTAINS(committed(0), "NOT_COORDINATOR");
    ck_assert_ptr_null(strstr(committed(1), "COORDINATOR"));
    fleet_produce(f, 3, "t", 3);
    pass(300);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
    snapshot.topic_id = (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)groups_topic_id.id};
    fake_wire_pose_as(fleet_wire(f, 3), 2);
    ASSERT_CONTAINS(ask(RPC_FETCH_SNAPSHOT, &snapshot), "this replica is damaged");
    fake_wire_pose_as(fleet_wire(f, 3), -1);

    fleet_stop(f, 3);
    create_file("discard-groups-0");
    create_file(SNAPSHOT_DIR "/groups-00000000000000000001.snapshot.tmp");
    fleet_start(f, 3);
    pass(15000);
    ck_assert(has_problem() && !is_quarantined()); /* that file was a leftover */
    create_file("discard-groups-0");
    pass(15000);
    ck_assert(!has_problem() && is_quarantined());
    ck_assert_ptr_null(simdisk_peek(disk(), "discard-groups-0", &length));
    ck_assert_ptr_null(strstr(committed(0), "offset=42"));
    commit(43);
    ASSERT_CONTAINS(committed(0), "offset=43");
}
END_TEST

/* The log does not open, or is not yet durable in its files. A stop comes between. */
START_TEST(a_log_is_replaced_whatever_its_state)
{
    const struct log_id id = node_log_id(&groups_topic_id, 0);
    struct log *log;

    place_groups((const int32_t[]){3, 2}, 2);
    restart_damaged(_i ? LOG_FLIPPED : FOLDER_MISSING);
    fleet_stop(f, 3);
    simdisk_hold(disk(), DISK_REMOVE, "discard", 1);
    fleet_start(f, 3);
    pass(100);
    fleet_stop(f, 3);
    fleet_start(f, 3);
    struct node *n =
        fake_wire_node(fleet_wire(f, 3), node_shard_of(&groups_topic_id, 0, 2));

    for (int ms = 0; _i && ms < 8000; ms += 10) {
        ck_assert(!store_log_open(n->store, id, &log_config_default, false, &log));
        log->synced_by = UINT32_MAX; /* no sync covers it */
        pass(10);
        log->synced_by = 0;
        ck_assert_ptr_null(n->coordinators[0]);
    }
    pass(15000);
    ck_assert(!has_problem());
    place_groups((const int32_t[]){3}, 1);
    ASSERT_CONTAINS(committed(0), "offset=42");
}
END_TEST

/* It is moved away before its files are removed, and later back. */
START_TEST(a_damaged_replica_may_leave_and_return)
{
    place_groups((const int32_t[]){3, 2}, 2);
    restart_damaged(LOG_FLIPPED);
    simdisk_hold(disk(), DISK_LIST, SNAPSHOT_DIR, (unsigned)_i);
    if (_i == 1)
        pass(6000);
    place_groups((const int32_t[]){2}, 1);
    ck_assert_ptr_null(fleet_partition(f, 3, GROUPS_TOPIC));
    simdisk_release(disk());
    pass(5000);
    ck_assert(!has_problem());
    place_groups((const int32_t[]){3}, 1);
    pass(15000);
    ASSERT_CONTAINS(fleet_tell(f, GROUPS_TOPIC), "leader 3");
    ASSERT_CONTAINS(committed(0), "offset=42");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_loop_test(tc, a_damaged_replica_is_copied_from_the_new_leader, 0, DAMAGES);
    tcase_add_loop_test(tc, the_last_copy_is_kept_until_the_operator_accepts_the_loss, 0,
                        LOG_MISSING);
    tcase_add_loop_test(tc, a_damaged_replica_may_leave_and_return, 0, 2);
    tcase_add_loop_test(tc, a_log_is_replaced_whatever_its_state, 0, 2);
}
