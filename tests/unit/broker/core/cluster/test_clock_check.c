/* SPDX-License-Identifier: Apache-2.0
 *
 * When a wall clock is trusted, over times that are too long to run brokers for. */
#include "broker/core/cluster/clock_check.h"
#include "tests/support/suite.h"

enum { MINUTE = 60 * 1000, DAY = 24 * 60 * MINUTE, SETTLE_MS = 2000 };

static const int64_t TRUE_OFFSET = 1700000000000;

static struct clock_check k;
static struct instant now;

static void start(int64_t ahead_ms, struct clock_history history)
{
    now = (struct instant){1000, 1000 + TRUE_OFFSET + ahead_ms};
    clock_check_init(&k, &history, now);
}

static void pass(int64_t ms)
{
    now.mono_ms += ms;
    now.wall_ms += ms;
    ck_assert_int_eq(clock_check_observe(&k, now), 0);
}

static void jump(int64_t ms)
{
    now.wall_ms += ms;
    ck_assert_int_eq(clock_check_observe(&k, now), ms);
}

/* Against `right` other brokers with the true time. Returns whether it is trusted. */
static bool compare(uint32_t right, uint32_t brokers)
{
    const int64_t offsets[] = {clock_offset(now), TRUE_OFFSET, TRUE_OFFSET + 20,
                               TRUE_OFFSET - 20};
    const struct clock_comparison c =
        clock_compare(offsets[0], offsets, 1 + right, brokers);

    clock_check_compare(&k, &c, now, SETTLE_MS);
    return clock_check_is_trusted(&k);
}

/* No other broker is heard for `ms`; the clock is not trusted before the end. */
static bool wait_unheard(int64_t ms, uint32_t brokers)
{
    for (; ms > 0; ms -= 30 * 1000) {
        ck_assert(!compare(0, brokers));
        pass(30 * 1000);
    }
    return compare(0, brokers);
}

START_TEST(a_clock_is_not_trusted_before_a_majority_agrees)
{
    start(0, (struct clock_history){0});
    ck_assert(!clock_check_is_trusted(&k));
    ck_assert(!compare(0, 3));
    ck_assert(!compare(1, 4));
    ck_assert(compare(1, 3));
    ck_assert(compare(0, 3));
}
END_TEST

START_TEST(a_minute_of_difference_is_tolerated)
{
    start(_i ? -MINUTE : MINUTE, (struct clock_history){0});
    ck_assert(compare(1, 2));
    start(_i ? -MINUTE - 1 : MINUTE + 1, (struct clock_history){0});
    ck_assert(!compare(1, 2));
}
END_TEST

START_TEST(the_brokers_that_are_up_decide_after_an_hour)
{
    start(0, (struct clock_history){0});
    ck_assert(wait_unheard(CLOCK_MAJORITY_WAIT_MS, 2));
    jump(DAY);
    ck_assert(wait_unheard(CLOCK_MAJORITY_WAIT_MS, 2));
}
END_TEST

/* A new controller has heard nobody at first. _i: there was one comparison before. */
START_TEST(time_without_a_controller_does_not_count_as_waiting)
{
    start(DAY, (struct clock_history){0});
    if (_i)
        ck_assert(!compare(0, 3));
    pass(2 * CLOCK_MAJORITY_WAIT_MS);
    ck_assert(wait_unheard(CLOCK_MAJORITY_WAIT_MS, 3));
}
END_TEST

START_TEST(one_dissent_revokes_the_trust_in_an_unconfirmed_clock)
{
    start(DAY, (struct clock_history){0});
    ck_assert(wait_unheard(CLOCK_MAJORITY_WAIT_MS, 3));
    ck_assert(!compare(1, 3));
    ck_assert(!compare(0, 3));
}
END_TEST

START_TEST(a_clock_that_one_other_contradicts_waits_without_end)
{
    start(DAY, (struct clock_history){0});
    for (int day = 0; day < 3; day++) {
        ck_assert(!compare(1, 3));
        pass(DAY);
    }
}
END_TEST

START_TEST(one_wrong_clock_of_three_does_not_stop_a_confirmed_one)
{
    const struct clock_comparison one_differs = {3, 1, 1, false, 0};

    start(0, (struct clock_history){0});
    ck_assert(compare(2, 3));
    clock_check_compare(&k, &one_differs, now, SETTLE_MS);
    ck_assert(clock_check_is_trusted(&k));
}
END_TEST

/* The clock was accepted when its broker was the whole cluster. _i: then an older release
 * is the controller; otherwise the other broker is down. */
START_TEST(a_dispute_outlasts_the_broker_that_disagreed_by_a_day)
{
    start(DAY, (struct clock_history){0});
    clock_check_accept_alone(&k, now);
    ck_assert(clock_check_is_trusted(&k));
    ck_assert(!compare(1, 2));
    ck_assert(wait_unheard(CLOCK_DISPUTE_MS, _i ? 1 : 2));
}
END_TEST

START_TEST(a_majoritys_time_replaces_the_reference_once_the_dispute_has_lasted)
{
    start(-DAY, (struct clock_history){0});
    clock_check_accept_alone(&k, now);
    ck_assert(!compare(2, 3));
    ck_assert_int_eq(k.reference_ms, TRUE_OFFSET - DAY);
    pass(SETTLE_MS);
    ck_assert(!compare(2, 3));
    ck_assert_int_eq(k.reference_ms, TRUE_OFFSET);
    ck_assert_int_eq(k.history.behind_ms, DAY);
    jump(DAY);
    ck_assert(compare(0, 3));
    ck_assert_int_eq(k.history.behind_ms, 0);
}
END_TEST

START_TEST(a_jump_that_is_undone_leaves_no_step)
{
    start(0, (struct clock_history){0});
    ck_assert(compare(2, 3));
    jump(DAY);
    ck_assert(!clock_check_is_trusted(&k));
    ck_assert_uint_eq(k.history.steps.count, 1);
    pass(DAY);
    jump(-DAY);
    ck_assert(clock_check_is_trusted(&k));
    ck_assert_uint_eq(k.history.steps.count, 0);
}
END_TEST

/* _i: ten minutes passed between the jump and the new start. */
START_TEST(a_jump_that_is_undone_while_stopped_does_not_delay_retention_by_its_length)
{
    start(0, (struct clock_history){0});
    jump(INT64_C(1000) * DAY);
    start(0, k.history);
    pass(_i * 10 * MINUTE);
    ck_assert(compare(2, 3));
    ck_assert_int_eq(clock_steps_end(&k.history.steps), _i ? now.wall_ms : 0);
}
END_TEST

/* _i: it is still behind at the start. */
START_TEST(a_clock_that_was_behind_in_the_previous_process_becomes_one_step)
{
    start(_i ? -DAY : 0, (struct clock_history){.behind_ms = DAY});
    if (_i)
        jump(DAY);
    ck_assert(compare(2, 3));
    ck_assert(compare(2, 3));
    ck_assert_uint_eq(k.history.steps.count, 1);
    ck_assert_int_eq(k.history.steps.list[0].from_ms, now.wall_ms - DAY);
    ck_assert_int_eq(k.history.steps.list[0].by_ms, DAY);
    ck_assert_int_eq(k.history.behind_ms, 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_clock_is_not_trusted_before_a_majority_agrees);
    tcase_add_loop_test(tc, a_minute_of_difference_is_tolerated, 0, 2);
    tcase_add_test(tc, the_brokers_that_are_up_decide_after_an_hour);
    tcase_add_loop_test(tc, time_without_a_controller_does_not_count_as_waiting, 0, 2);
    tcase_add_test(tc, one_dissent_revokes_the_trust_in_an_unconfirmed_clock);
    tcase_add_test(tc, a_clock_that_one_other_contradicts_waits_without_end);
    tcase_add_test(tc, one_wrong_clock_of_three_does_not_stop_a_confirmed_one);
    tcase_add_loop_test(tc, a_dispute_outlasts_the_broker_that_disagreed_by_a_day, 0, 2);
    tcase_add_test(tc,
                   a_majoritys_time_replaces_the_reference_once_the_dispute_has_lasted);
    tcase_add_test(tc, a_jump_that_is_undone_leaves_no_step);
    tcase_add_loop_test(
        tc, a_jump_that_is_undone_while_stopped_does_not_delay_retention_by_its_length, 0,
        2);
    tcase_add_loop_test(
        tc, a_clock_that_was_behind_in_the_previous_process_becomes_one_step, 0, 2);
}
