/* SPDX-License-Identifier: Apache-2.0
 *
 * How fast a move may copy: the sums, and a broker that keeps to them. */
#include "broker/core/replication/throttle.h"
#include "broker/core/settings/config.h"
#include "tests/unit/broker/core/replication/fleet.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

START_TEST(what_came_is_paid_for_in_time)
{
    struct throttle t = {0};

    ck_assert_int_eq(throttle_pay(&t, 500, 1000, 10000), 10500);
    ck_assert_int_eq(throttle_pay(&t, 500, 1000, 10000), 11000); /* the next one's, too */
    ck_assert_int_eq(throttle_pay(&t, 100, 1000, 20000), 20100); /* nothing is saved up */
    ck_assert_int_eq(throttle_pay(&t, INT64_C(1) << 40, INT64_C(1) << 40, 30000), 31000);
}
END_TEST

START_TEST(the_smaller_rate_counts)
{
    ck_assert_int_eq(throttle_rate(0, 0), 0);
    ck_assert_int_eq(throttle_rate(5, 0), 5);
    ck_assert_int_eq(throttle_rate(0, 5), 5);
    ck_assert_int_eq(throttle_rate(7, 5), 5);
    ck_assert_int_eq(throttle_rate(5, 7), 5);
}
END_TEST

enum { BATCHES = 20, BATCH_BYTES = 50000, RATE = 200000 };

static void fill(struct fleet *f)
{
    const struct ask_batch batch = {.records = 1, .bytes = BATCH_BYTES, .time_ms = 100};

    for (int i = 0; i < BATCHES; i++) {
        ask_produce(fleet_wire(f, 2),
                    &(struct ask_produce){
                        .topic = "t", .acks = -1, .batches = &batch, .count = 1});
        fleet_pass_ms(f, 5);
    }
}

/* How long broker 4 needs to come in sync when a megabyte is moved there, a batch with
 * each fetch. */
static int64_t move_takes_ms(int64_t rate, unsigned shards)
{
    struct fleet *f = fleet_new(4, shards);
    int64_t ms = 0;

    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    fill(f);
    fake_wire_config(fleet_wire(f, 4))->values[CONFIG_REPLICA_FETCH_BYTES].number = 65536;
    fleet_move_at(f, "t", (const int32_t[]){2, 4}, 2, rate);
    for (; strstr(fleet_tell(f, "t"), "in-sync 2,4") == NULL && ms < 60000; ms += 50)
        fleet_pass_ms(f, 50);
    ck_assert_str_eq(fleet_log(f, 4, "t"), "0..20/20");
    fleet_free(f);
    return ms;
}

START_TEST(a_move_keeps_to_its_rate)
{
    ck_assert_int_lt(move_takes_ms(0, 1), 1500);
    for (unsigned shards = 1; shards <= 4; shards += 3) {
        const int64_t ms = move_takes_ms(RATE, shards);

        ck_assert_int_ge(ms, 3000);
        ck_assert_int_lt(ms, 8000);
    }
}
END_TEST

/* Two new replicas copy a megabyte each, and the leader's in-sync follower goes on. */
START_TEST(new_replicas_share_the_rate_of_their_leader)
{
    const struct ask_batch batch = {.records = 1, .bytes = 100, .time_ms = 100};
    struct fleet *f = fleet_new(4, _i ? 4 : 1);
    int64_t ms = 1000;

    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    fill(f);
    fake_wire_config(fleet_wire(f, 2))->values[CONFIG_LEADER_THROTTLE].number = RATE;
    fleet_move(f, "t", (const int32_t[]){2, 3, 1, 4}, 4);
    fleet_pass_ms(f, ms);
    ask_produce(
        fleet_wire(f, 2),
        &(struct ask_produce){.topic = "t", .acks = -1, .batches = &batch, .count = 1});
    fleet_pass_ms(f, 10);
    ck_assert_str_eq(fleet_log(f, 2, "t"), "0..21/21");
    for (; fleet_partition(f, 2, "t")->in_sync_count < 4 && ms < 60000; ms += 50)
        fleet_pass_ms(f, 50);
    ck_assert_int_ge(ms, 2 * BATCHES * BATCH_BYTES / (RATE / 1000) * 85 / 100);
    ck_assert_int_le(ms, 2 * BATCHES * BATCH_BYTES / (RATE / 1000) * 115 / 100);
    fleet_free(f);
}
END_TEST

/* At the first rate, one batch takes 500 seconds. */
START_TEST(a_higher_rate_takes_effect_at_once)
{
    struct fleet *f = fleet_new(4, 1);

    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    fill(f);
    fleet_move_at(f, "t", (const int32_t[]){2, 4}, 2, 100);
    fleet_pass_ms(f, 2000);
    ck_assert_str_eq(fleet_log(f, 4, "t"), "0..1/1");
    fleet_move_at(f, "t", (const int32_t[]){2, 4}, 2, 10 * (int64_t)RATE);
    fleet_pass_ms(f, 2000);
    ck_assert_str_eq(fleet_log(f, 4, "t"), "0..20/20");
    fleet_free(f);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, what_came_is_paid_for_in_time);
    tcase_add_test(tc, the_smaller_rate_counts);
    tcase_add_loop_test(tc, new_replicas_share_the_rate_of_their_leader, 0, 2);
    tcase_add_test(tc, a_higher_rate_takes_effect_at_once);
    tcase_add_test(tc, a_move_keeps_to_its_rate);
}
