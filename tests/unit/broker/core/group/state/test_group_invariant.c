/* SPDX-License-Identifier: Apache-2.0
 *
 * Each condition of a group's invariant is reported, and stops a deletion. */
#include "broker/core/group/state/group_inner.h"
#include "broker/core/group/state/group_invariant.h"
#include "tests/support/violation.h"

#define CHEAP(...) ASSERT_VIOLATION(group_invariant(&gs, g, INVARIANT_CHEAP), __VA_ARGS__)
#define FULL(...)  ASSERT_VIOLATION(group_invariant(&gs, g, INVARIANT_FULL), __VA_ARGS__)

static struct groups gs;
static struct group *g;
static struct member *a, *b;

static struct member *add_owner(const char *id, int32_t partition)
{
    struct member *m = group_add_member(&gs, g, id);

    m->epoch = ++g->epoch;
    m->assigned = share_of(&(struct topic_partition){.partition = partition}, 1);
    partition_set_add(&g->held, &m->assigned);
    return m;
}

static void group_setup(void)
{
    groups_init(&gs);
    g = group_new(&gs, "g");
    a = add_owner("a", 0);
    b = add_owner("b", 1);
    offset_new(&gs, g, a->assigned.items);
}

static void group_teardown(void)
{
    ck_assert_pstr_eq(group_invariant(&gs, g, INVARIANT_CHEAP), NULL);
    ck_assert_pstr_eq(group_invariant(&gs, g, INVARIANT_FULL), NULL);
    groups_release(&gs);
}

START_TEST(wrong_counts_are_reported)
{
    CHEAP(gs.member_count, 1, "member_count");
    CHEAP(gs.offset_count, 0, "offset_count");
    CHEAP(g->pending.count, 1, "pending_count");
    CHEAP(g->is_unused, true, "is_unused");
    CHEAP(g->offsets_by_topic.count, 0, "offsets_by_topic");
    CHEAP(g->members.count, 0, "held");
    FULL(gs.sessions.len, 3, "sessions");
}
END_TEST

START_TEST(inconsistent_members_are_reported)
{
    const struct generation led_by_unknown = {.type = "consumer", .leader = "c"};
    const struct generation led_by_a = {.type = "consumer", .leader = "a"};

    FULL(g->generation.number, 3, "generation.number");
    FULL(g->generation, led_by_unknown, "generation.leader");
    FULL(g->generation, led_by_a, "classic_members");
    FULL(a->group, NULL, "m->group");
    FULL(a->epoch, 3, "m->epoch");
    FULL(a->protocols.count, 1, "protocols");
    FULL(a->revoking, b->assigned, "one_owner");
    FULL(a->assigned.items[0].partition, 2, "partition_set_has");
}
END_TEST

static void step_delete_groups(void)
{
    Leat__Group__Split split = {.step = LEAT__GROUP__SPLIT__STEP__IMPORT_BEGIN};

    ck_assert_int_eq(split_apply(&gs, &(Leat__Group__Record){.split = &split}),
                     STATUS_OK);
}

START_TEST(a_release_does_not_delete_an_inconsistent_group)
{
    ASSERT_RELEASE_STOPS(step_delete_groups, g->is_unused, true, "is_unused");
    ck_assert_ptr_eq(groups_find(&gs, "g"), g);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, group_setup, group_teardown);
    tcase_add_test(tc, wrong_counts_are_reported);
    tcase_add_test(tc, inconsistent_members_are_reported);
    tcase_add_test(tc, a_release_does_not_delete_an_inconsistent_group);
}
