/* SPDX-License-Identifier: Apache-2.0
 *
 * Many partitions, of which few have records. */
#include "broker/core/settings/config.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/replication/fleet.h"

enum { IDLE = 400, PRODUCED = 100 };

/* The followers of one partition name it in their fetches for each record, and not the
 * idle ones beside it. */
static void produce_beside_idle_ones(unsigned shards)
{
    struct fleet *f = fleet_new(4, shards);
    size_t named;

    fleet_create(f, "t", (const int32_t[]){2, 3, 4}, 3, "2");
    fleet_create_many(f, "idle", IDLE);
    fleet_pass_ms(f, 2000);
    fleet_produce(f, 2, "t", 1);
    fleet_pass_ms(f, 10);
    fleet_named(f);
    for (int64_t i = 1; i <= PRODUCED; i++) {
        fleet_produce(f, 2, "t", 1);
        fleet_pass_ms(f, 1);
        ck_assert_int_eq(fleet_partition(f, 2, "t")->high_watermark, 1 + i);
    }
    named = fleet_named(f);
    /* In 100 ms some of the others have waited long enough, and are named again. */
    ck_assert_uint_ge(named, 2 * PRODUCED);
    ck_assert_uint_le(named, 2 * PRODUCED + 2 * IDLE);
    fleet_free(f);
}

START_TEST(idle_partitions_cost_nothing)
{
    /* A shard follows about 30 partitions of each leader, and FEW are named together. */
    thresholds_set("broker/core/replication/fetcher.c", "FEW", 8);
    produce_beside_idle_ones(1);
    produce_beside_idle_ones(2);
    thresholds_draw(0);
}
END_TEST

/* The fleet refuses larger requests. The value is below the setting's range, so that few
 * partitions cross it. */
START_TEST(fetches_fit_into_the_largest_frame)
{
    struct fleet *f = fleet_new(4, 1);

    for (int32_t id = 1; id <= 4; id++)
        fake_wire_config(fleet_wire(f, id))->values[CONFIG_FRAME_BYTES_MAX].number = 1024;
    fleet_create_many(f, "many", 400);
    fleet_create(f, "t", (const int32_t[]){2, 3, 4}, 3, "3");
    fleet_pass_ms(f, 1000);
    fleet_produce(f, 2, "t", 1);
    fleet_pass_ms(f, 2000);
    ck_assert_int_eq(fleet_partition(f, 2, "t")->high_watermark, 1);
    fleet_free(f);
}
END_TEST

START_TEST(replicas_wait_although_consumers_have_filled_the_wait_queue)
{
    struct fleet *f;

    thresholds_set("broker/core/records/fetch.c", "PARKED_MAX", 8);
    f = fleet_new(4, 1);
    fleet_create(f, "t", (const int32_t[]){2, 3, 4}, 3, "2");
    for (int i = 0; i < 4000; i++) {
        ask_fetch_from(fleet_wire(f, 2), "t", 0, 0);
        fleet_pass_ms(f, 1);
        fake_wire_said(fleet_wire(f, 2));
    }
    ck_assert_uint_le(fleet_calls(f, RPC_REPLICA_FETCH), 100);
    fleet_free(f);
    thresholds_draw(0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, replicas_wait_although_consumers_have_filled_the_wait_queue);
    tcase_add_test(tc, fetches_fit_into_the_largest_frame);
    tcase_add_test(tc, idle_partitions_cost_nothing);
}
