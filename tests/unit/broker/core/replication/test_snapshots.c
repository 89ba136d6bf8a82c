/* SPDX-License-Identifier: Apache-2.0
 *
 * A broker that was away for longer than the logs reach back gets snapshots of the groups
 * and of the metadata, in many pieces. */
#include "broker/core/group/operation/operation.h"
#include "broker/core/metadata/image.h"
#include "broker/core/node/inner.h"
#include "broker/core/quorum/quorum_inner.h"
#include "broker/core/replication/snapshot_link.h"
#include "storage/machine/machine_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <stdio.h>
#include <string.h>

static struct fleet *f;
static int32_t leader, away;

static void commit_group(int number)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic t = LEAT__OFFSET_TOPIC__INIT, *topics[] = {&t};
    Leat__OffsetPartition p = LEAT__OFFSET_PARTITION__INIT, *list[] = {&p};

    q.group = group_in_partition(0, number);
    q.member_epoch = -1;
    q.topics = topics;
    q.n_topics = 1;
    t.name = "t";
    t.partitions = list;
    t.n_partitions = 1;
    fake_wire_ask(fleet_wire(f, leader), 0, RPC_OFFSET_COMMIT, &q.base,
                  (struct bytes){0});
    fleet_pass_ms(f, 20);
}

static void begin(void)
{
    thresholds_set("broker/core/group/coordinator.c", "SNAPSHOT_BYTES", 256);
    thresholds_set("broker/core/quorum/quorum.c", "SNAPSHOT_BYTES", 256);
    thresholds_set("broker/core/quorum/follow.c", "PIECE_BYTES", 64);
    thresholds_set("broker/core/replication/snapshot_link.c", "PIECE", 64);
    f = fleet_new(4, 2);
    fleet_create(f, "t", (const int32_t[]){2, 3, 4}, 3, "2");
    fleet_move(f, "__groups", (const int32_t[]){2, 3, 4}, 3);
    fleet_pass_ms(f, 3000);
    fleet_elect(f, "__groups", false);
    fleet_pass_ms(f, 1000);
    leader = 2;
    away = 4;
    fleet_stop(f, away);
    fleet_pass_ms(f, 4000);
    for (int i = 0; i < 12; i++) {
        char name[16];

        snprintf(name, sizeof name, "t%d", i);
        commit_group(i);
        fleet_create(f, name, (const int32_t[]){2, 3}, 2, "1");
        if (i % 4 == 3)
            fleet_pass_ms(f, 21000);
    }
    fleet_calls(f, RPC_FETCH_SNAPSHOT);
}

static void end(void)
{
    fleet_free(f);
    thresholds_draw(0);
}

static void assert_caught_up(void)
{
    const struct node *n = fake_wire_node(fleet_wire(f, away), 0);

    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "__groups"), "in-sync 2,3,4"));
    ck_assert_uint_eq(n->coordinators[0]->groups.offset_count, 12);
    ck_assert_int_gt(log_start(machine_log(n->coordinators[0]->replica.machine)), 0);
    for (unsigned shard = 0; shard < 2; shard++)
        ck_assert_ptr_nonnull(image_topic(
            fake_wire_node(fleet_wire(f, away), shard)->image, bytes_of("t11")));
}

START_TEST(a_broker_catches_up_from_snapshots)
{
    fleet_start(f, away);
    fleet_pass_ms(f, 6000);
    ck_assert_uint_gt(fleet_calls(f, RPC_FETCH_SNAPSHOT), 30);
    assert_caught_up();
}
END_TEST

/* Until the first piece of the groups' snapshot is asked for. The leader's disk holds the
 * answer back. */
static void start_until_transfer(void)
{
    const struct partition *p = NULL;

    fleet_hold_disk(f, leader, true);
    fleet_start(f, away);
    for (int ms = 0;
         p == NULL || !snapshot_link_is_busy(fake_wire_node(fleet_wire(f, away), 0), p);
         ms++) {
        ck_assert_int_lt(ms, 6000);
        fleet_pass_ms(f, 1);
        p = fleet_partition(f, away, "__groups");
    }
}

START_TEST(an_interrupted_transfer_begins_again)
{
    start_until_transfer();
    fleet_cut(f, away, leader);
    fleet_hold_disk(f, leader, false);
    fleet_pass_ms(f, 6000);
    fleet_heal(f);
    fleet_pass_ms(f, 6000);
    assert_caught_up();
}
END_TEST

START_TEST(a_snapshot_that_cannot_be_written_is_fetched_again)
{
    struct fake_media_mood *mood = fake_media_mood(fake_wire_media(fleet_wire(f, away)));

    start_until_transfer();
    mood->full = true;
    fleet_hold_disk(f, leader, false);
    fleet_pass_ms(f, 1000);
    ck_assert_ptr_nonnull(
        strstr(fake_wire_logged(fleet_wire(f, away)), "snapshot_refused"));
    mood->full = false;
    fleet_pass_ms(f, 6000);
    assert_caught_up();
}
END_TEST

/* Only the announced size is that large: each transfer goes on to the file's end, and
 * does not stop at its first piece. */
START_TEST(a_snapshot_above_1_gib_is_fetched)
{
    const struct node *n = fake_wire_node(fleet_wire(f, _i == 0 ? 1 : leader), 0);
    struct machine *m =
        _i == 0 ? n->quorum->machine : n->coordinators[0]->replica.machine;
    const uint64_t size = m->snapshot.size;
    unsigned calls = 0;

    m->snapshot.size = UINT64_C(5) << 30;
    if (_i == 0) {
        fleet_start(f, away);
    } else {
        start_until_transfer();
        fleet_calls(f, RPC_FETCH_SNAPSHOT);
        fleet_hold_disk(f, leader, false);
    }
    for (int ms = 0; ms < 6000 && calls == 0; ms += 5) {
        fleet_pass_ms(f, 5);
        calls = fleet_calls(f, RPC_FETCH_SNAPSHOT);
    }
    ck_assert_uint_ge(calls, 4);
    m->snapshot.size = size;
    fleet_pass_ms(f, 6000);
    assert_caught_up();
}
END_TEST

/* Each restart of the leader begins an epoch, which a snapshot then covers. */
static void pass_epochs_and_trim(int count)
{
    for (int i = 0; i < count; i++) {
        fleet_stop(f, leader);
        fleet_pass_ms(f, 500);
        fleet_start(f, leader);
        fleet_pass_ms(f, 3000);
        fleet_elect(f, "__groups", false);
        fleet_pass_ms(f, 1000);
        for (int group = 0; group < 12; group++)
            commit_group(group);
        fleet_pass_ms(f, 21000);
    }
}

static const struct groups *groups_of(int32_t id)
{
    return &fake_wire_node(fleet_wire(f, id), 0)->coordinators[0]->groups;
}

/* The leader's history stays as it is (0), or the returning broker's last epoch ends one
 * record earlier (1), or all its epochs are missing (2). */
START_TEST(a_snapshot_does_not_replace_commits_that_the_leader_never_had)
{
    const struct epochs *epochs;
    struct epoch_start *next;
    int64_t end;

    fleet_start(f, away);
    fleet_pass_ms(f, 6000);
    commit_group(0);
    fleet_pass_ms(f, 1000);
    end = log_end(fleet_partition(f, away, "__groups")->log);
    fleet_stop(f, away);
    pass_epochs_and_trim(2);
    epochs = &groups_of(leader)->epochs;
    ck_assert_int_gt(log_start(fleet_partition(f, leader, "__groups")->log), end);
    for (next = epochs->list; next->offset < end; next++)
        continue;
    next->offset = end - (_i == 1);
    for (struct epoch_start *e = epochs->list; _i == 2 && e < next; e++)
        e->epoch = next->epoch;
    fleet_start(f, away);
    fleet_pass_ms(f, 1000);
    ck_assert_int_eq(strstr(fake_wire_logged(fleet_wire(f, away)), "replica_conflict") !=
                         NULL,
                     _i > 0);
    ck_assert_int_eq(log_end(fleet_partition(f, away, "__groups")->log) == end, _i > 0);
}
END_TEST

static void forge_short_history(Leat__ReplicaFetchResponse *a, struct writer *payload)
{
    for (size_t i = 0; i < a->n_partitions; i++) {
        a->partitions[i]->diverging_epoch = 0;
        a->partitions[i]->diverging_end = 0;
    }
}

START_TEST(a_replica_with_only_a_snapshot_keeps_what_its_leader_lacks)
{
    const struct partition *p;
    int64_t end;

    fleet_start(f, away);
    fleet_pass_ms(f, 6000);
    p = fleet_partition(f, away, "__groups");
    end = log_end(p->log);
    ck_assert_int_eq(log_start(p->log), end);
    ck_assert_int_eq(partition_committed(p), end);
    fleet_stop(f, 3);
    fleet_forge_answers(f, leader, forge_short_history);
    commit_group(0);
    fleet_pass_ms(f, 1000);
    ck_assert_ptr_nonnull(
        strstr(fake_wire_logged(fleet_wire(f, away)), "replica_conflict"));
    ck_assert_int_ge(log_end(fleet_partition(f, away, "__groups")->log), end);
}
END_TEST

/* The unclean leader has trimmed its log, and its snapshot is behind the old leader's. */
START_TEST(a_state_that_is_ahead_of_an_unclean_leaders_snapshot_is_given_up)
{
    const int32_t old = leader;
    int64_t applied;

    for (int i = 0; i < 60; i++)
        commit_group(i);
    applied = machine_applied(fleet_partition(f, old, "__groups")->machine);
    fleet_stop(f, 3);
    fleet_stop(f, old);
    fleet_start(f, away);
    fleet_pass_ms(f, 6000);
    fleet_elect(f, "__groups", true);
    fleet_move(f, "__groups", (const int32_t[]){away, 1, old}, 3);
    fleet_pass_ms(f, 3000);
    leader = away;
    for (int i = 0; i < 12; i++) {
        commit_group(i);
        if (i % 4 == 3)
            fleet_pass_in_steps(f, 21000, 10);
    }
    ck_assert_int_gt(log_start(fleet_partition(f, leader, "__groups")->log), 0);
    ck_assert_int_lt(log_end(fleet_partition(f, leader, "__groups")->log), applied);
    fleet_start(f, old);
    fleet_pass_ms(f, 6000);
    ck_assert_int_eq(log_end(fleet_partition(f, old, "__groups")->log),
                     log_end(fleet_partition(f, leader, "__groups")->log));
    ck_assert_ptr_null(strstr(fake_wire_logged(fleet_wire(f, old)), "snapshot_refused"));
}
END_TEST

START_TEST(snapshots_carry_the_newest_leader_epochs)
{
    thresholds_set("broker/core/group/state/snapshot.c", "EPOCHS_KEPT", 2);
    pass_epochs_and_trim(3);
    fleet_start(f, away);
    fleet_pass_ms(f, 6000);
    assert_caught_up();
    ck_assert_uint_eq(groups_of(away)->epochs.count, 2);
    ck_assert_int_eq(epochs_last(&groups_of(away)->epochs),
                     fleet_partition(f, leader, "__groups")->leader_epoch);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, a_broker_catches_up_from_snapshots);
    tcase_add_loop_test(tc, a_snapshot_above_1_gib_is_fetched, 0, 2);
    tcase_add_loop_test(tc, a_snapshot_does_not_replace_commits_that_the_leader_never_had,
                        0, 3);
    tcase_add_test(tc, a_replica_with_only_a_snapshot_keeps_what_its_leader_lacks);
    tcase_add_test(tc, a_state_that_is_ahead_of_an_unclean_leaders_snapshot_is_given_up);
    tcase_add_test(tc, snapshots_carry_the_newest_leader_epochs);
    tcase_add_test(tc, an_interrupted_transfer_begins_again);
    tcase_add_test(tc, a_snapshot_that_cannot_be_written_is_fetched_again);
}
