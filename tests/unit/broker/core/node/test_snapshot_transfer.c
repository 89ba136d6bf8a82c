/* SPDX-License-Identifier: Apache-2.0
 *
 * A broker that is behind the start of the metadata log or the groups' log gets a
 * snapshot. Real storage; a report of damage makes the leader write one and drop its log.
 */
#include "broker/core/node/inner.h"
#include "broker/core/quorum/quorum.h"
#include "storage/machine/machine.h"
#include "storage/segment/paths.h"
#include "storage/store/deletion/quarantine.h"
#include "tests/support/sim_media.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { GROUPS = 150 }; /* with 4,000 bytes each: a snapshot of three pieces */

static struct fleet *f;

static void pass(int64_t ms)
{
    fleet_pass_in_steps(f, ms, 5);
}

static struct node *node_of(int32_t id, unsigned shard)
{
    return fake_wire_node(fleet_wire(f, id), shard);
}

static void begin(void)
{
    f = fleet_new(3, 2);
    fleet_create(f, "t", (const int32_t[]){3}, 1, "1");
}

static void end(void)
{
    fleet_free(f);
}

static void drop_log(int32_t id, struct log *log)
{
    node_on_damaged(node_of(id, 0), log, log_start(log), log_end(log));
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(f, id)), "state_log_damaged");
    pass(12000);
}

/* ---- metadata ------------------------------------------------------------------------
 */

static enum status hold_metadata(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    return caller == 3 && m->descriptor == &leat__quorum_fetch_response__descriptor
               ? STATUS_TIMED_OUT
               : STATUS_OK;
}

static void catch_up_by_metadata_snapshot(void)
{
    const int64_t applied = node_image(node_of(3, 0))->applied;

    pass(100);
    drop_log(1, quorum_log(node_of(1, 0)->quorum));
    ck_assert_int_gt(log_start(quorum_log(node_of(1, 0)->quorum)), applied);
    fleet_calls(f, RPC_FETCH_SNAPSHOT);
    fleet_filter_calls(f, NULL);
    pass(5000);
    ck_assert_uint_gt(fleet_calls(f, RPC_FETCH_SNAPSHOT), 0);
}

static size_t logs_of(int32_t id)
{
    struct store_stats stats;
    size_t logs = 0;

    for (unsigned shard = 0; shard < 2; shard++) {
        store_stats(node_store(node_of(id, shard)), &stats);
        logs += stats.logs;
    }
    return logs;
}

static void expect_metadata_on_all_shards(void)
{
    for (unsigned shard = 0; shard < 2; shard++) {
        const struct image *image = node_image(node_of(3, shard));

        ck_assert_int_eq(image->applied, node_image(node_of(1, 0))->applied);
        ck_assert_ptr_null(image_topic(image, bytes_of("gone")));
        ck_assert_int_eq(image_topic(image, bytes_of("new"))->partition_count, 4);
    }
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
}

START_TEST(partitions_follow_a_snapshot_of_the_metadata)
{
    size_t logs;

    fleet_produce(f, 3, "t", 3);
    pass(100);
    logs = logs_of(3);
    fleet_create_many(f, "gone", 6);
    ck_assert_uint_eq(logs_of(3), logs + 6);
    fleet_filter_calls(f, hold_metadata);
    ask_delete(fleet_wire(f, 1), "gone");
    fleet_create_many(f, "new", 4);
    catch_up_by_metadata_snapshot();
    expect_metadata_on_all_shards();
    ck_assert_uint_eq(logs_of(3), logs + 4);
    fleet_stop(f, 3); /* now every shard starts from the snapshot */
    fleet_start(f, 3);
    pass(3000);
    expect_metadata_on_all_shards();
}
END_TEST

/* The trim is decided while the broker is still heard, and no other replica exists. */
START_TEST(a_trim_within_a_snapshot_of_the_metadata_takes_effect)
{
    fleet_produce(f, 3, "t", 3);
    pass(100);
    fleet_filter_calls(f, hold_metadata);
    ask_trim(fleet_wire(f, 1), "t", 0, 2);
    pass(200);
    ASSERT_CONTAINS(fake_wire_said(fleet_wire(f, 1)), "log_start=2");
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
    catch_up_by_metadata_snapshot();
    ck_assert_str_eq(fleet_log(f, 3, "t"), "2..3/3");
}
END_TEST

/* ---- groups --------------------------------------------------------------------------
 */

static void commit_offset(int32_t coordinator, int group)
{
    static char note[4001];
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic topic = LEAT__OFFSET_TOPIC__INIT, *topics = &topic;
    Leat__OffsetPartition row = LEAT__OFFSET_PARTITION__INIT, *rows = &row;

    q.group = group_in_partition(0, group);
    q.member_epoch = -1;
    q.topics = &topics;
    q.n_topics = topic.n_partitions = 1;
    topic.name = (char *)"t";
    topic.partitions = &rows;
    row.offset = 1000 + group;
    row.metadata = memset(note, 'n', sizeof note - 1);
    fake_wire_ask(fleet_wire(f, coordinator), 0, RPC_OFFSET_COMMIT, &q.base,
                  (struct bytes){0});
}

static enum fault { NONE, PIECE_LOST, OTHER_SNAPSHOT, CUT_SHORT, DIVERGED } fault;
static int pieces;

static enum status spoil_first_transfer(int32_t caller, int32_t callee,
                                        ProtobufCMessage *m)
{
    Leat__FetchSnapshotResponse *a = (void *)m;

    /* The snapshot is installed, and an unclean leader finds that its own log ends
     * earlier. */
    if (fault == DIVERGED && caller == 3 && pieces == 3 &&
        m->descriptor == &leat__replica_fetch_request__descriptor) {
        Leat__ReplicaFetchPartition *p =
            ((Leat__ReplicaFetchRequest *)(void *)m)->partitions[0];

        p->offset += p->offset > 0;
        image_topic(node_image(node_of(3, 0)), bytes_of("__groups"))
            ->partitions[0]
            .unclean_epoch = INT32_MAX;
    }
    if (m->descriptor != &leat__fetch_snapshot_response__descriptor || ++pieces != 2)
        return STATUS_OK;
    if (fault == OTHER_SNAPSHOT)
        a->offset++;
    if (fault == CUT_SHORT)
        a->size = UINT64_C(2) * 256 * 1024;
    return fault == PIECE_LOST ? STATUS_TIMED_OUT : STATUS_OK;
}

START_TEST(a_follower_of_the_groups_catches_up_by_a_snapshot)
{
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;

    fleet_stop(f, 3);
    pass(3000);
    for (int group = 0; group < GROUPS; group++)
        commit_offset(1, group);
    pass(1000);
    drop_log(1, fleet_partition(f, 1, "__groups")->log);
    ck_assert_int_gt(log_start(fleet_partition(f, 1, "__groups")->log), 0);
    fault = (enum fault)_i;
    pieces = 0;
    fleet_filter_calls(f, spoil_first_transfer);
    fleet_start(f, 3);
    pass(6000);
    ck_assert_int_eq(pieces, fault == NONE ? 3 : fault == DIVERGED ? 3 + 3 : 2 + 3);
    ck_assert_int_eq(strstr(fake_wire_logged(fleet_wire(f, 3)), "snapshot_refused") !=
                         NULL,
                     fault == CUT_SHORT);
    fleet_move(f, "__groups", (const int32_t[]){3, 1, 2}, 3);
    pass(500);
    fleet_elect(f, "__groups", false);
    pass(1500);
    ASSERT_CONTAINS(fleet_tell(f, "__groups"), "leader 3");
    q.group = group_in_partition(0, 149);
    fake_wire_ask(fleet_wire(f, 3), 0, RPC_OFFSET_FETCH, &q.base, (struct bytes){0});
    pass(100);
    ASSERT_CONTAINS(fake_wire_said(fleet_wire(f, 3)), "offset=1149");
}
END_TEST

/* ---- logs that a snapshot has passed over --------------------------------------------
 */

static struct simdisk *disk_of(int32_t id)
{
    return sim_media_disk(fake_wire_media(fleet_wire(f, id)));
}

/* Gives the topic three records; `path` is its log's directory. */
static void fill_log(const char *topic, char path[static PATH_BYTES])
{
    const struct log_id id = node_log_id(&fleet_partition(f, 3, topic)->topic_id, 0);

    fleet_produce(f, 3, topic, 3);
    pass(600);
    path_log(path, &id);
    ck_assert_str_eq(fleet_log(f, 3, topic), "0..3/3");
}

/* The reasons in the names of broker 3's quarantine folders. */
static void expect_quarantine(const char *const *reasons, size_t count)
{
    char *names = simdisk_peek_names(disk_of(3), QUARANTINE_DIR);
    size_t folders = 0, found = 0;

    for (const char *at = names; at != NULL && *at != '\0'; at += strlen(at) + 1) {
        folders++;
        for (size_t i = 0; i < count; i++)
            found |= (size_t)(strstr(at, reasons[i]) != NULL) << i;
    }
    free(names);
    ck_assert_uint_eq(folders, count);
    ck_assert_uint_eq(found, ((size_t)1 << count) - 1);
}

START_TEST(logs_that_were_deleted_or_moved_within_a_snapshot_are_quarantined)
{
    char kept[PATH_BYTES], gone[PATH_BYTES], moved[PATH_BYTES], line[2 * PATH_BYTES];
    const char *logged;

    fleet_create(f, "gone", (const int32_t[]){3}, 1, "1");
    fleet_create(f, "moved", (const int32_t[]){3, 2}, 2, "1");
    fill_log("t", kept);
    fill_log("gone", gone);
    fill_log("moved", moved);
    fleet_stop(f, 3);
    pass(4000);
    ask_delete(fleet_wire(f, 1), "gone");
    fleet_move(f, "moved", (const int32_t[]){2}, 1);
    pass(1000);
    drop_log(1, quorum_log(node_of(1, 0)->quorum));
    fake_wire_logged(fleet_wire(f, 3));
    fleet_start(f, 3);
    pass(5000);
    logged = fake_wire_logged(fleet_wire(f, 3));
    snprintf(line, sizeof line, "%s is quarantined: the metadata has no", gone);
    ASSERT_CONTAINS(logged, line);
    snprintf(line, sizeof line, "%s is quarantined: the replica was moved", moved);
    ASSERT_CONTAINS(logged, line);
    ck_assert(!simdisk_is_directory(disk_of(3), gone));
    ck_assert(!simdisk_is_directory(disk_of(3), moved));
    expect_quarantine((const char *[]){"unknown-topic", "moved"}, 2);
    ck_assert(simdisk_is_directory(disk_of(3), kept));
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
}
END_TEST

static void rename_on_broker_3(const char *from, const char *to)
{
    struct disk_op op = {.kind = DISK_RENAME, .path = from, .path2 = to};

    ck_assert_int_eq(disk_call(simdisk_disk(disk_of(3)), &op), STATUS_OK);
}

/* Its directory is away at the start, and is put back later. */
START_TEST(an_assigned_log_that_does_not_open_is_no_orphan)
{
    char path[PATH_BYTES];

    fill_log("t", path);
    fleet_stop(f, 3);
    rename_on_broker_3(path, "away");
    pass(4000);
    drop_log(1, quorum_log(node_of(1, 0)->quorum));
    fleet_calls(f, RPC_FETCH_SNAPSHOT);
    fleet_start(f, 3);
    pass(5000);
    ck_assert_uint_gt(fleet_calls(f, RPC_FETCH_SNAPSHOT), 0);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "none");
    ck_assert_ptr_null(strstr(fake_wire_logged(fleet_wire(f, 3)), "is quarantined"));
    rename_on_broker_3("away", path);
    fleet_pass_in_steps(f, 65000, 50);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, partitions_follow_a_snapshot_of_the_metadata);
    tcase_add_test(tc, a_trim_within_a_snapshot_of_the_metadata_takes_effect);
    tcase_add_loop_test(tc, a_follower_of_the_groups_catches_up_by_a_snapshot, 0, 5);
    tcase_add_test(tc, logs_that_were_deleted_or_moved_within_a_snapshot_are_quarantined);
    tcase_add_test(tc, an_assigned_log_that_does_not_open_is_no_orphan);
}
