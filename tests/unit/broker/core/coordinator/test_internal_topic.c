/* SPDX-License-Identifier: Apache-2.0
 *
 * When __groups is split, and how its leader pauses for that. */
#include "broker/core/coordinator/creation.h"
#include "broker/core/coordinator/leadership.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/records/partition.h"
#include "broker/core/records/records.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/asks.h"

static struct fake_wire *w;
static struct node *node;

static void setup(void)
{
    w = fake_wire_new(1);
    fake_wire_run(w);
    node = fake_wire_node(w, 0);
}

static void teardown(void)
{
    fake_wire_free(w);
}

START_TEST(the_split_waits_for_the_level_the_voters_and_enough_brokers)
{
    static const struct {
        int32_t level, voter, replication, wanted;
        bool is_due;
    } cases[] = {
        {LEVEL_OF_COORDINATORS, 1, 2, 3, true},
        {LEVEL_OF_COORDINATORS - 1, 1, 2, 3, false},
        {LEVEL_OF_COORDINATORS, 9, 2, 3, false},
        {LEVEL_OF_COORDINATORS, 1, 1, 3, false},
        {LEVEL_OF_COORDINATORS, 1, 1, 1, true},
    };
    struct topic *groups = image_topic_by_id(node->image, groups_topic_id);
    const struct topic original = *groups;
    struct image_partition first = {.replicas = (int32_t[]){1, 2}, .replica_count = 2};
    struct image image = *node->image;
    bool is_due;

    groups->partitions = &first;
    groups->partition_count = 1;
    image.level = cases[_i].level;
    image.voters = &(struct voter){.node_id = cases[_i].voter};
    image.voter_count = 1;
    is_due = creation_is_due(&(struct creation){&internal_groups, &image,
                                                cases[_i].wanted, cases[_i].replication});
    *groups = original;
    ck_assert_int_eq(is_due, cases[_i].is_due);
}
END_TEST

START_TEST(a_suspended_leader_resumes_only_after_its_own_records_are_applied)
{
    struct coordinator *c = node->coordinators[0];
    Leat__GroupJoinRequest q = LEAT__GROUP_JOIN_REQUEST__INIT;
    struct coordinator_stats stats;

    q.group = group_in_partition(0, 0);
    q.topics = (char *[]){"t"};
    q.n_topics = 1;
    fake_media_mood(fake_wire_media(w))->held = true;
    fake_wire_ask(w, 0, RPC_GROUP_JOIN, &q.base, (struct bytes){0});
    fake_wire_run(w);
    leadership_suspend(node, coordinator_replica(c));
    leadership_follow(node, coordinator_replica(c));
    fake_wire_run(w);
    ck_assert(!coordinator_is_ready(c));

    fake_media_mood(fake_wire_media(w))->held = false;
    fake_wire_run(w);
    ck_assert(coordinator_is_ready(c));
    coordinator_stats(c, &stats);
    ck_assert_uint_eq(stats.members, 1);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, the_split_waits_for_the_level_the_voters_and_enough_brokers,
                        0, 5);
    tcase_add_test(tc, a_suspended_leader_resumes_only_after_its_own_records_are_applied);
}
