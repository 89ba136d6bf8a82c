/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/pace.h"
#include "tests/support/suite.h"

#include <stdlib.h>

START_TEST(what_goes_on_like_this_ends_then)
{
    ck_assert_int_eq(pace_left_ms(1000, 900, 1000), 9000);
    ck_assert_int_eq(pace_left_ms(1000, 0, 1000), 0);
    ck_assert_int_eq(pace_left_ms(INT64_MAX, INT64_MAX / 2, 1000), 1000);
}
END_TEST

/* Nothing moves, or producers are faster. */
START_TEST(what_does_not_come_nearer_has_no_end)
{
    ck_assert_int_eq(pace_left_ms(1000, 1000, 1000), -1);
    ck_assert_int_eq(pace_left_ms(1000, 1100, 1000), -1);
    ck_assert_int_eq(pace_left_ms(INT64_MAX, INT64_MAX - 1, 1000), -1);
}
END_TEST

START_TEST(a_trend_is_told_in_words)
{
    char text[96];

    ck_assert_str_eq(pace_text(1000, 4100, 10000, text), "rising 310/s");
    ck_assert_str_eq(pace_text(10000, 8800, 1000, text), "falling 1 200/s, 7.3s left");
    ck_assert_str_eq(pace_text(5, 5, 1000, text), "steady");
    ck_assert_str_eq(pace_text(5, 0, 1000, text), "caught up");
    ck_assert_str_eq(pace_text(5, 5, 0, text), "...");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, what_goes_on_like_this_ends_then);
    tcase_add_test(tc, what_does_not_come_nearer_has_no_end);
    tcase_add_test(tc, a_trend_is_told_in_words);
}
