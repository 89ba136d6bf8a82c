/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/decide.h"
#include "broker/core/group/state/split.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/group/scene.h"

static struct groups groups;

static void begin(void)
{
    groups_init(&groups);
}

static void end(void)
{
    groups_release(&groups);
}

static enum status apply_step(struct groups *gs, int kind, int32_t partition)
{
    Leat__Group__Split step = LEAT__GROUP__SPLIT__INIT;
    struct records records;
    enum status st;

    step.step = (Leat__Group__Split__Step)kind;
    step.partition = partition;
    records_init(&records);
    records_split(&records, &step);
    st = groups_apply(gs, records.items[0]);
    records_release(&records);
    return st;
}

#define STEP(name) LEAT__GROUP__SPLIT__STEP__##name

START_TEST(steps_out_of_order_are_corrupt)
{
    ck_assert_int_eq(apply_step(&groups, STEP(RELEASED), 1), STATUS_CORRUPT);
    ck_assert_int_eq(apply_step(&groups, 99, 0), STATUS_UNSUPPORTED_VERSION);
    ck_assert_int_eq(apply_step(&groups, _i ? STEP(FROZEN) : STEP(IMPORTED), 0),
                     STATUS_OK);
    ck_assert_int_eq(apply_step(&groups, STEP(FROZEN), 0), STATUS_CORRUPT);
    ck_assert_int_eq(apply_step(&groups, STEP(IMPORT_BEGIN), 0), STATUS_CORRUPT);
    ck_assert_int_eq(apply_step(&groups, STEP(IMPORTED), 0), STATUS_CORRUPT);
    ck_assert_int_eq(apply_step(&groups, STEP(EXPORTED), 1), STATUS_CORRUPT); /* empty */
    ck_assert_int_eq(apply_step(&groups, STEP(RELEASED), 0), STATUS_CORRUPT);
    ck_assert_int_eq(apply_step(&groups, STEP(RELEASED), 16), STATUS_CORRUPT);
    ck_assert_int_eq(apply_step(&groups, STEP(RELEASED), 15),
                     _i ? STATUS_OK : STATUS_CORRUPT);
}
END_TEST

/* A snapshot would restore it as a part of an export. */
START_TEST(group_of_another_partition_after_the_freeze_is_corrupt)
{
    struct records records;
    char kept[16], other[16];

    scene_name_group(kept, 0, 0);
    scene_name_group(other, 9, 0);
    records_init(&records);
    decide_group(kept, "", 0, &records);
    decide_group(other, "", 0, &records);
    ck_assert_int_eq(apply_step(&groups, STEP(FROZEN), 0), STATUS_OK);
    ck_assert_int_eq(groups_apply(&groups, records.items[0]), STATUS_OK);
    ck_assert_int_eq(groups_apply(&groups, records.items[1]), STATUS_CORRUPT);
    records_release(&records);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_loop_test(tc, steps_out_of_order_are_corrupt, 0, 2);
    tcase_add_test(tc, group_of_another_partition_after_the_freeze_is_corrupt);
}
