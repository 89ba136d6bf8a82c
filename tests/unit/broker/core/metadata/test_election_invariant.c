/* SPDX-License-Identifier: Apache-2.0
 *
 * Each condition of an election's invariant is reported, and stops the controller. */
#include "broker/core/metadata/elect.h"
#include "broker/core/metadata/election_invariant.h"
#include "tests/support/violation.h"

#define CHEAP(...) \
    ASSERT_VIOLATION(election_invariant(NULL, &d.p, INVARIANT_CHEAP), __VA_ARGS__)
#define FULL(...) \
    ASSERT_VIOLATION(election_invariant(&before, &d.p, INVARIANT_FULL), __VA_ARGS__)

static struct image_partition before;
static struct draft d;

/* Broker 2 takes over from 1, while 3 is eligible and a move replaces 1 by 4. */
static void election_setup(void)
{
    static int32_t ids[] = {1, 2, 3, 4};

    before = (struct image_partition){.leader = 1,
                                      .leader_epoch = 5,
                                      .partition_epoch = 7,
                                      .replicas = ids,
                                      .replica_count = 4,
                                      .in_sync = ids,
                                      .in_sync_count = 2,
                                      .eligible = ids + 2,
                                      .eligible_count = 1,
                                      .adding = ids + 3,
                                      .adding_count = 1,
                                      .removing = ids,
                                      .removing_count = 1};
    draft_init(&d, &before);
    d.p.leader = 2;
    ck_assert(draft_finish(&d, &before));
}

static void election_teardown(void)
{
    ck_assert_pstr_eq(election_invariant(&before, &d.p, INVARIANT_FULL), NULL);
}

START_TEST(inconsistent_sets_are_reported)
{
    CHEAP(d.p.replica_count, 0, "replica_count > 0");
    CHEAP(d.p.replica_count, PARTITION_REPLICAS_MAX + 1, "PARTITION_REPLICAS_MAX");
    CHEAP(d.p.replicas[3], 1, "(p, p->replicas");
    CHEAP(d.p.in_sync[0], 9, "(p, p->in_sync");
    CHEAP(d.p.eligible[0], 9, "(p, p->eligible");
    CHEAP(d.p.adding[0], 9, "(p, p->adding");
    CHEAP(d.p.removing[0], 9, "(p, p->removing");
    CHEAP(d.p.eligible[0], 1, "p->eligible[i]");
    CHEAP(d.p.leader, 3, "p->leader)");
}
END_TEST

START_TEST(a_forbidden_step_is_reported)
{
    FULL(d.p.partition_epoch, 7, "partition_epoch >");
    FULL(d.p.leader_epoch, 4, "leader_epoch >=");
    FULL(d.p.leader_epoch, 5, "leader_epoch > ");
    FULL(before.in_sync_count, 1, "in_sync_count == 1");
    FULL(d.p.recovering, true, "eligible_count == 1");
    FULL(d.p.conflict_holder, 3, "conflict_holder");
    FULL(d.p.removing[0], 4, "p->adding[i]");
}
END_TEST

START_TEST(dropping_a_replica_needs_a_new_epoch_and_a_complete_replica)
{
    d.p.leader = before.leader = -1;
    d.p.replica_count = 3;
    d.p.adding_count = d.p.in_sync_count = 0;
    FULL(d.p.leader_epoch, 5, "leader_epoch > ");
    FULL(d.p.eligible_count, 0, "eligible_count > 0");
}
END_TEST

static void step_finish(void)
{
    draft_finish(&d, &before);
}

START_TEST(a_release_proposes_no_inconsistent_record)
{
    ASSERT_RELEASE_STOPS(step_finish, d.p.eligible[0], 1, "p->eligible[i]");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, election_setup, election_teardown);
    tcase_add_test(tc, inconsistent_sets_are_reported);
    tcase_add_test(tc, a_forbidden_step_is_reported);
    tcase_add_test(tc, dropping_a_replica_needs_a_new_epoch_and_a_complete_replica);
    tcase_add_test(tc, a_release_proposes_no_inconsistent_record);
}
