/* SPDX-License-Identifier: Apache-2.0
 *
 * Each condition of a partition's invariant is reported, and stops a truncation. */
#include "broker/core/records/partition_invariant.h"
#include "broker/core/replication/fetcher_inner.h"
#include "tests/support/opaque_batch.h"
#include "tests/support/violation.h"
#include "tests/unit/broker/core/replication/fleet.h"

#define CHEAP(p, ...) \
    ASSERT_VIOLATION(partition_invariant(p, INVARIANT_CHEAP), __VA_ARGS__)
#define FULL(p, ...) ASSERT_VIOLATION(partition_invariant(p, INVARIANT_FULL), __VA_ARGS__)

static struct fleet *f;
static struct partition *leader, *follower;

/* Two records are committed. Three more wait for the leader's disk. */
static void partition_setup(void)
{
    f = fleet_new(3, 1);
    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    leader = fleet_partition(f, 2, "t");
    follower = fleet_partition(f, 3, "t");
    fleet_produce(f, 2, "t", 2);
    fleet_pass_ms(f, 600);
    fleet_hold_disk(f, 2, true);
    fleet_produce(f, 2, "t", 3);
    fleet_pass_ms(f, 100);
}

static void partition_teardown(void)
{
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..2/5");
    ck_assert_pstr_eq(partition_invariant(leader, INVARIANT_CHEAP), NULL);
    ck_assert_pstr_eq(partition_invariant(follower, INVARIANT_FULL), NULL);
    fleet_hold_disk(f, 2, false);
    fleet_free(f);
}

START_TEST(a_role_or_high_watermark_that_contradicts_the_log_is_reported)
{
    CHEAP(follower, follower->role, ROLE_LEADER, "p->leader != NULL");
    CHEAP(follower, follower->log, NULL, "ROLE_NONE");
    CHEAP(follower, follower->log, leader->log, "log_owner");
    CHEAP(follower, follower->high_watermark, -1, "log_start");
    CHEAP(follower, follower->high_watermark, 6, "log_end");
    FULL(leader, leader->high_watermark, 3, "log_durable");
    FULL(follower, follower->high_watermark, 3, "partition_committed");
    FULL(follower, follower->machine, fleet_partition(f, 3, "__groups")->machine,
         "machine_log");
}
END_TEST

START_TEST(state_that_contradicts_the_role_is_reported)
{
    struct ack_waiter *w = TAILQ_FIRST(&leader->waiting[ACK_ALL]);

    FULL(leader, leader->leader_id, 1, "leader_has_in_sync");
    FULL(leader, leader->epoch_start, 6, "epoch_start");
    FULL(leader, leader->conflict_epoch, 1, "conflict_epoch");
    FULL(leader, w->partition, follower, "w->partition");
    FULL(leader, w->upto, 6, "w->upto");
    FULL(follower, follower->told_watermark, 1, "told_watermark");
    FULL(follower, TAILQ_FIRST(&follower->waiting[ACK_ALL]), w, "waiting");
    FULL(follower, follower->registrations.count, 1, "registrations");
}
END_TEST

static void step_truncate(void)
{
    partition_truncate(follower, 2);
}

static void step_take_divergence(void)
{
    Leat__ReplicaFetchResult r = LEAT__REPLICA_FETCH_RESULT__INIT;

    r.diverging_epoch = leader->leader_epoch;
    r.diverging_end = 2;
    following_take(follower->following, &r, (struct bytes){0});
}

START_TEST(a_release_truncates_only_a_consistent_follower_of_the_current_leader)
{
    ASSERT_RELEASE_STOPS(step_truncate, follower->high_watermark, -1, "log_start");
    ASSERT_RELEASE_STOPS(step_take_divergence, follower->role, ROLE_NONE, "p->following");
    ASSERT_RELEASE_STOPS(step_take_divergence, follower->leader_id, 1, "leader_id");
    ASSERT_RELEASE_STOPS(step_take_divergence, follower->leader_epoch, 9, "leader_epoch");
}
END_TEST

/* The first batch would end before it begins, the second beyond the largest offset. */
START_TEST(a_leaders_batch_cannot_move_the_logs_end_backwards)
{
    Leat__ReplicaFetchResult r = LEAT__REPLICA_FETCH_RESULT__INIT;
    struct following *g = follower->following;
    uint8_t data[BATCH_HEADER] = {0};

    r.diverging_end = -1;
    r.sparse_end = INT64_MAX;
    opaque_batch_write(data, sizeof data, 0);
    batch_stamp(data, _i == 0 ? 5 : INT64_MAX, leader->leader_epoch);
    store_u32(data + BATCH_AT_LAST_OFFSET_DELTA, _i == 0 ? (uint32_t)-3 : 0);
    store_u32(data + BATCH_AT_CRC,
              crc32c(0, data + BATCH_AT_ATTRIBUTES, sizeof data - BATCH_AT_ATTRIBUTES));
    following_take(g, &r, (struct bytes){data, sizeof data});
    ck_assert(g->got_bad_batch);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, partition_setup, partition_teardown);
    tcase_add_test(tc, a_role_or_high_watermark_that_contradicts_the_log_is_reported);
    tcase_add_test(tc, state_that_contradicts_the_role_is_reported);
    tcase_add_test(tc,
                   a_release_truncates_only_a_consistent_follower_of_the_current_leader);
    tcase_add_loop_test(tc, a_leaders_batch_cannot_move_the_logs_end_backwards, 0, 2);
}
