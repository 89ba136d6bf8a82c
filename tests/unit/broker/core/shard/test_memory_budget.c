/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * A budget of 128 MiB: a pool of 80, of which clients and state may take 40. */
#include "broker/core/shard/intake.h"
#include "broker/core/shard/memory_budget.h"
#include "tests/support/suite.h"

#define MIB (UINT64_C(1) << 20)

static struct memory_budget budget;
static struct intake shards[2];

static void begin(void)
{
    memory_budget_init(&budget, memory_plan_make(128 * MIB, 2, 0), 2);
    for (size_t i = 0; i < 2; i++) {
        intake_init(&shards[i], 8 * MIB, 100 * MIB);
        shards[i].overdraft = &budget.overdraft;
        shards[i].large_request = 2 * MIB;
        shards[i].overdraft_max = SIZE_MAX;
        shards[i].reserve = 2 * MIB;
    }
}

static void end(void)
{
    memory_budget_release(&budget);
}

static void report(enum memory_part part, uint64_t mib)
{
    memory_budget_report(&budget, 1, part, mib * MIB);
    memory_budget_update(&budget, (struct memory_sample){0});
}

START_TEST(what_no_part_reports_is_other)
{
    memory_budget_report(&budget, 0, MEMORY_GROUPS, MIB);
    memory_budget_report(&budget, 1, MEMORY_GROUPS, 2 * MIB);
    memory_budget_update(&budget, (struct memory_sample){.process = 20 * MIB,
                                                         .kernel = 4 * MIB,
                                                         .records = 5 * MIB,
                                                         .tls = MIB});
    ck_assert_uint_eq(memory_budget_part(&budget, MEMORY_GROUPS), 3 * MIB);
    ck_assert_uint_eq(memory_budget_part(&budget, MEMORY_CONNECTIONS), 4 * MIB);
    ck_assert_uint_eq(memory_budget_part(&budget, MEMORY_OTHER), 11 * MIB);
    ck_assert_str_eq(memory_part_name(MEMORY_OTHER), "other");
}
END_TEST

START_TEST(requests_get_what_the_other_parts_leave)
{
    ck_assert_uint_eq(memory_budget_for_requests(&budget), 10 * MIB);
    report(MEMORY_CONNECTIONS, 30);
    ck_assert_uint_eq(memory_budget_for_requests(&budget), 15 * MIB / 2);
    report(MEMORY_GROUPS, 100);
    ck_assert_uint_eq(memory_budget_for_requests(&budget), budget.plan.requests_min);
    ck_assert_uint_eq(memory_budget_for_requests(NULL), INT64_MAX);
}
END_TEST

START_TEST(socket_buffers_count_beside_the_process)
{
    report(MEMORY_SOCKETS, 8);
    ck_assert_uint_eq(memory_budget_for_requests(&budget), 8 * MIB);
    report(MEMORY_SOCKETS, 32);
    ck_assert(!memory_budget_has_full_sockets(&budget));
    report(MEMORY_SOCKETS, 33);
    ck_assert(memory_budget_has_full_sockets(&budget));
    memory_budget_update(&budget, (struct memory_sample){.process = 80 * MIB});
    ck_assert_uint_eq(memory_budget_part(&budget, MEMORY_OTHER), 80 * MIB);
    ck_assert(memory_budget_is_exhausted(&budget, true));
    ck_assert(!memory_budget_is_exhausted(&budget, false));
}
END_TEST

START_TEST(deliveries_above_a_quarter_need_free_memory)
{
    report(MEMORY_REQUESTS, 98);
    ck_assert(memory_budget_admits_delivery(&budget, 16 * MIB, MIB + 1));
    ck_assert(memory_budget_admits_delivery(&budget, 16 * MIB + 1, MIB));
    ck_assert(!memory_budget_admits_delivery(&budget, 16 * MIB + 1, MIB + 1));
}
END_TEST

START_TEST(surplus_connections_grow_with_the_limit_to_128_per_shard)
{
    ck_assert_uint_eq(memory_plan_make(64 * MIB, 4, 0).surplus_connections, 32);
    ck_assert_uint_eq(memory_plan_make(129 * MIB, 4, 0).surplus_connections, 33);
    ck_assert_uint_eq(memory_plan_make(508 * MIB, 4, 0).surplus_connections, 127);
    ck_assert_uint_eq(memory_plan_make(516 * MIB, 4, 0).surplus_connections, 128);
}
END_TEST

START_TEST(sockets_do_not_keep_all_handshakes_out)
{
    report(MEMORY_CONNECTIONS, 39);
    ck_assert(memory_budget_admits_client(&budget));
    report(MEMORY_CONNECTIONS, 40);
    ck_assert(!memory_budget_admits_client(&budget));
    ck_assert(memory_budget_admits_handshake(&budget));
    report(MEMORY_TLS, 5);
    ck_assert(!memory_budget_admits_handshake(&budget));
}
END_TEST

START_TEST(requests_keep_out_only_a_crowd)
{
    report(MEMORY_CONNECTIONS, 10);
    report(MEMORY_REQUESTS, 77);
    ck_assert(memory_budget_admits_client(&budget));
    report(MEMORY_REQUESTS, 78);
    ck_assert(!memory_budget_admits_client(&budget));
    report(MEMORY_REQUESTS, 88);
    report(MEMORY_CONNECTIONS, 9);
    ck_assert(memory_budget_admits_client(&budget));
    report(MEMORY_CONNECTIONS, 10);
    ck_assert(!memory_budget_admits_client(&budget));
    ck_assert_uint_eq(memory_budget_for_large_request(&budget), 3 * MIB);
    ck_assert(!memory_budget_is_exhausted(&budget, false));
    report(MEMORY_REQUESTS, 103);
    ck_assert(memory_budget_is_exhausted(&budget, false));
}
END_TEST

START_TEST(stored_state_never_locks_the_operator_out)
{
    report(MEMORY_GROUPS, 30);
    ck_assert(memory_budget_admits_state(&budget, 0));
    ck_assert(!memory_budget_admits_state(&budget, 1));
    ck_assert(!memory_budget_admits_groups(&budget, 1, true));
    ck_assert(memory_budget_admits_groups(&budget, 1, false));
    report(MEMORY_GROUPS, 90);
    ck_assert(!memory_budget_admits_groups(&budget, 0, false));
    ck_assert(memory_budget_admits_client(&budget));
    report(MEMORY_GROUPS, 1);
    memory_budget_update(&budget, (struct memory_sample){.process = 90 * MIB});
    ck_assert(!memory_budget_admits_state(&budget, 0));
    ck_assert(memory_budget_admits_settings(&budget));
    ck_assert(memory_budget_admits_groups(&budget, 0, true));
}
END_TEST

/* ---- intakes under a budget ---- */

struct client {
    struct seat seat;
    struct claim claim;
};

static bool sends(struct intake *i, struct client *c, size_t bytes, int64_t now_ms)
{
    c->claim = (struct claim){.seat = &c->seat, .by_peer = true, .begun = true};
    return intake_claim(i, &c->claim, bytes, bytes, now_ms);
}

static bool fetches(struct intake *i, struct client *c, size_t bytes)
{
    c->claim = (struct claim){.seat = &c->seat, .is_fetch = true};
    return intake_claim(i, &c->claim, bytes, bytes, 0);
}

START_TEST(a_broker_reads_one_large_request_at_a_time)
{
    struct client first = {0}, second = {0};

    ck_assert(sends(&shards[0], &first, 3 * MIB, 0));
    ck_assert(!sends(&shards[1], &second, 3 * MIB, 0));
    ck_assert_ptr_null(intake_next(&shards[1], CLAIM_LOOK_MS));
    ck_assert(intake_wants_overdraft(&shards[1]) && !intake_wants_overdraft(&shards[0]));
    intake_drop(&shards[0], &first.claim);
    shards[1].overdraft_max = 3 * MIB - 1;
    ck_assert_ptr_null(intake_next(&shards[1], 2 * (int64_t)CLAIM_LOOK_MS));
    shards[1].overdraft_max++;
    ck_assert_ptr_eq(intake_next(&shards[1], 3 * (int64_t)CLAIM_LOOK_MS), &second.claim);
}
END_TEST

START_TEST(exhaustion_admits_only_brokers_and_small_requests)
{
    struct client client = {0}, operator= {0},
                  broker = {.seat = {.first = true, .is_broker = true}};

    intake_set_limit(&shards[0], 8 * MIB, true);
    ck_assert(!sends(&shards[0], &client, MIB, 0));
    ck_assert(sends(&shards[0], &broker, MIB, 0));
    ck_assert(sends(&shards[0], &operator, 100, 0));
    ck_assert_ptr_null(intake_next(&shards[0], 1));
    intake_set_limit(&shards[0], 8 * MIB, false);
    ck_assert_ptr_eq(intake_next(&shards[0], 2), &client.claim);
}
END_TEST

START_TEST(full_sockets_pause_fetches_and_no_senders)
{
    struct client reader = {0}, producer = {0};

    intake_pause_fetches(&shards[0], true);
    ck_assert(!fetches(&shards[0], &reader, MIB));
    ck_assert(sends(&shards[0], &producer, MIB, 0));
    ck_assert_ptr_null(intake_next(&shards[0], CLAIM_LONG_MS));
    intake_pause_fetches(&shards[0], false);
    ck_assert_ptr_eq(intake_next(&shards[0], CLAIM_LONG_MS), &reader.claim);
}
END_TEST

START_TEST(slow_and_new_readers_leave_room_for_known_ones_and_producers)
{
    struct client readers[4] = {0}, known = {.seat.finished = 2 * MIB}, producer = {0};
    struct client slow = {
        .claim = {.seat = &slow.seat, .is_fetch = true, .is_behind = true}};

    ck_assert(fetches(&shards[0], &readers[0], MIB));
    ck_assert(!intake_has_many_readers(&shards[0]));
    ck_assert(fetches(&shards[0], &readers[1], MIB));
    ck_assert(intake_has_many_readers(&shards[0]));
    ck_assert(!intake_claim(&shards[0], &slow.claim, 1, MIB, 0));
    ck_assert(fetches(&shards[0], &readers[2], MIB));
    ck_assert(!fetches(&shards[0], &readers[3], MIB));
    ck_assert(fetches(&shards[0], &known, MIB));
    intake_set_limit(&shards[0], 4 * MIB, false);
    ck_assert(sends(&shards[0], &producer, 2 * MIB, 0));
}
END_TEST

START_TEST(readers_have_a_fifth_unless_they_are_small)
{
    size_t wide = 0, other = 0;

    ck_assert(!memory_budget_grow_reader(&budget, &wide, 128 * MIB / 5 + 1));
    ck_assert_uint_eq(wide, 0);
    ck_assert(memory_budget_grow_reader(&budget, &wide, 128 * MIB / 5));
    ck_assert(memory_budget_grow_reader(&budget, &other, MEMORY_SMALL_READER));
    ck_assert(!memory_budget_grow_reader(&budget, &other, MEMORY_SMALL_READER + 1));
    ck_assert(memory_budget_grow_reader(&budget, &wide, wide - 1));
    memory_budget_set_reader(&budget, &wide, 0);
    ck_assert(memory_budget_grow_reader(&budget, &other, 128 * MIB / 5));
}
END_TEST

START_TEST(fetches_do_not_wait_for_long_while_memory_is_exhausted)
{
    struct client reader = {0};

    intake_set_limit(&shards[0], 8 * MIB, true);
    ck_assert(!fetches(&shards[0], &reader, MIB));
    ck_assert_ptr_null(intake_next(&shards[0], CLAIM_LONG_MS - 1));
    ck_assert_ptr_eq(intake_next(&shards[0], CLAIM_LONG_MS), &reader.claim);
    ck_assert_uint_eq(reader.claim.bytes, 0);
}
END_TEST

START_TEST(fetches_that_keep_small_requests_out_get_nothing)
{
    struct client waiting[48] = {0}, reader = {0};

    ck_assert(fetches(&shards[0], &reader, 3 * MIB));
    for (size_t i = 0; i < 48; i++)
        intake_hold(&shards[0], &waiting[i].seat, SEAT_SMALL);
    ck_assert(!fetches(&shards[0], &waiting[0], MIB));
    ck_assert_ptr_null(intake_next(&shards[0], CLAIM_FETCH_MS - 1));
    ck_assert_ptr_eq(intake_next(&shards[0], CLAIM_FETCH_MS), &waiting[0].claim);
    ck_assert_uint_eq(waiting[0].claim.bytes, 0);
}
END_TEST

START_TEST(stopped_senders_pass_a_lowered_limit_slowly)
{
    struct client senders[5] = {0};
    struct claim *passed;

    for (size_t i = 0; i < 5; i++)
        intake_hold(&shards[0], &senders[i].seat, MIB);
    intake_set_limit(&shards[0], 2 * MIB, false);
    for (size_t i = 0; i < 2; i++) {
        senders[i].claim = (struct claim){
            .seat = &senders[i].seat, .by_peer = true, .begun = true, .again = true};
        ck_assert(!intake_claim(&shards[0], &senders[i].claim, MIB / 2, MIB / 2, 1000));
    }
    passed = intake_next(&shards[0], 1000);
    ck_assert_ptr_nonnull(passed);
    intake_drop(&shards[0], passed);
    ck_assert_ptr_null(intake_next(
        &shards[0], 1000 + CLAIM_LONG_MS / 2)); /* the others wait for the disk */
    ck_assert_ptr_nonnull(intake_next(&shards[0], 1000 + CLAIM_LONG_MS));
}
END_TEST

START_TEST(a_large_request_waits_until_it_fits)
{
    report(MEMORY_REQUESTS, 60);
    ck_assert_uint_eq(memory_budget_for_large_request(&budget), 30 * MIB);
    budget.plan.request_max = 100 * MIB;
    ck_assert_uint_eq(memory_budget_for_large_request(&budget), 100 * MIB);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, what_no_part_reports_is_other);
    tcase_add_test(tc, requests_get_what_the_other_parts_leave);
    tcase_add_test(tc, socket_buffers_count_beside_the_process);
    tcase_add_test(tc, deliveries_above_a_quarter_need_free_memory);
    tcase_add_test(tc, surplus_connections_grow_with_the_limit_to_128_per_shard);
    tcase_add_test(tc, sockets_do_not_keep_all_handshakes_out);
    tcase_add_test(tc, requests_keep_out_only_a_crowd);
    tcase_add_test(tc, stored_state_never_locks_the_operator_out);
    tcase_add_test(tc, a_broker_reads_one_large_request_at_a_time);
    tcase_add_test(tc, exhaustion_admits_only_brokers_and_small_requests);
    tcase_add_test(tc, full_sockets_pause_fetches_and_no_senders);
    tcase_add_test(tc, slow_and_new_readers_leave_room_for_known_ones_and_producers);
    tcase_add_test(tc, fetches_that_keep_small_requests_out_get_nothing);
    tcase_add_test(tc, readers_have_a_fifth_unless_they_are_small);
    tcase_add_test(tc, fetches_do_not_wait_for_long_while_memory_is_exhausted);
    tcase_add_test(tc, a_large_request_waits_until_it_fits);
    tcase_add_test(tc, stopped_senders_pass_a_lowered_limit_slowly);
}
