/* SPDX-License-Identifier: Apache-2.0
 *
 * When a shard waits a moment for more before it writes. */
#include "broker/core/node/hold.h"
#include "tests/support/suite.h"

enum { PATIENCE_US = 50 };

/* One of many comes first, and the others within the time: one write for all. */
START_TEST(who_comes_first_waits_for_the_others)
{
    struct commit_hold h = {0};

    ck_assert(hold_on(&h, PATIENCE_US, 1000));
    ck_assert(hold_on(&h, PATIENCE_US, 1030));
    ck_assert(!hold_on(&h, 0, 1040));
    ck_assert(hold_on(&h, PATIENCE_US, 2000));
}
END_TEST

/* When nobody comes, many writes start at once before it is tried again, and ever more.
 */
START_TEST(nobody_waits_long_or_often_in_vain)
{
    struct commit_hold h = {0};
    unsigned late = 0;

    ck_assert(hold_on(&h, PATIENCE_US, 1000));
    ck_assert(hold_on(&h, PATIENCE_US, 1049));
    ck_assert(!hold_on(&h, PATIENCE_US, 1050));
    for (int64_t now_us = 2000; now_us < 1002000; now_us += 1000)
        if (hold_on(&h, PATIENCE_US, now_us)) {
            late++;
            ck_assert(!hold_on(&h, PATIENCE_US, now_us + PATIENCE_US));
        }
    ck_assert_uint_ge(late, 1);
    ck_assert_uint_le(late, 5);
}
END_TEST

/* A slow disk is no reason to wait long. */
START_TEST(wait_has_a_limit)
{
    struct commit_hold h = {0};

    ck_assert(hold_on(&h, 100000, 1000));
    ck_assert(hold_on(&h, 100000, 4999));
    ck_assert(!hold_on(&h, 100000, 5000));
}
END_TEST

/* Nothing is expected: nothing is held, whatever was before. */
START_TEST(lone_producer_never_waits)
{
    struct commit_hold h = {0};

    for (int64_t now_us = 0; now_us < 1000; now_us += 100)
        ck_assert(!hold_on(&h, 0, now_us));
}
END_TEST

START_TEST(a_gap_lasts_until_its_end_and_causes_no_rests)
{
    struct commit_hold h = {0};

    for (int64_t now_us = 1000; now_us < 100000; now_us += 1000) {
        ck_assert_int_eq(hold_until_us(&h, 0, 300, now_us), now_us + 300);
        ck_assert_int_eq(hold_until_us(&h, PATIENCE_US, 0, now_us + 299), now_us + 300);
        ck_assert_int_eq(hold_until_us(&h, 0, 0, now_us + 300), 0);
    }
    ck_assert_int_eq(hold_until_us(&h, 0, 300, 100000), 100300);
    ck_assert_int_eq(hold_until_us(&h, 0, -1, 100001), 0);
    ck_assert_int_eq(hold_until_us(&h, PATIENCE_US, 0, 200000), 200000 + PATIENCE_US);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_gap_lasts_until_its_end_and_causes_no_rests);
    tcase_add_test(tc, who_comes_first_waits_for_the_others);
    tcase_add_test(tc, nobody_waits_long_or_often_in_vain);
    tcase_add_test(tc, wait_has_a_limit);
    tcase_add_test(tc, lone_producer_never_waits);
}
