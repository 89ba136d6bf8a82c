/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/memory_account.h"
#include "proto/base/check.h"
#include "proto/base/prng.h"
#include "tests/support/suite.h"

#include <string.h>

#define MIB ((size_t)1 << 20)

/* 256 MiB without the margin, the store's share and the credits. */
enum { FREE_MIB = 168, OWNERS = 2000 };

struct owner {
    struct memory_shard *shard;
    struct memory_hold hold;
    struct memory_wait wait;
    unsigned ready_as; /* the number of its callback among all */
};

static struct memory_account *account;
static struct memory_shard *shards[2];
static struct owner owners[OWNERS];
static unsigned owner_count, readies, wakes, locks;
static int64_t now_ms;

static void count_lock(bool is_locked)
{
    CHECK(locks++ % 2 == !is_locked);
}

static void count_wake(void *ctx)
{
    wakes++;
}

static void open_account(struct memory_plan plan)
{
    memory_account_free(account);
    account = memory_account_new(plan, count_lock);
    for (unsigned i = 0; i < 2; i++)
        memory_set_wake(shards[i] = memory_account_shard(account, i), count_wake, NULL);
}

static void setup(void)
{
    memset(owners, 0, sizeof owners);
    owner_count = readies = wakes = 0;
    now_ms = 1000;
    open_account(memory_plan_make(256 * MIB, 2, 0));
}

static void release(struct owner *o)
{
    memory_cancel(&o->wait);
    memory_hold_set(o->shard, &o->hold, 0);
}

static void release_all(void)
{
    while (owner_count > 0)
        release(&owners[--owner_count]);
}

static void teardown(void)
{
    release_all();
    ck_assert_uint_eq(memory_used(account, MEMORY_REQUESTS), 0);
    ck_assert_int_eq(memory_oldest_wait_ms(account), INT64_MAX);
    memory_account_free(account);
    account = NULL;
}

static void on_ready(struct memory_wait *w)
{
    container_of(w, struct owner, wait)->ready_as = ++readies;
}

static struct owner *ask_up_to(unsigned shard, enum memory_class kind, size_t least,
                               size_t most)
{
    struct owner *o = &owners[owner_count];

    CHECK(owner_count++ < OWNERS);
    *o = (struct owner){.shard = shards[shard],
                        .hold.kind = kind,
                        .wait = {&o->hold, least, most, .ready = on_ready}};
    memory_reserve(o->shard, &o->wait, now_ms);
    return o;
}

static struct owner *ask(unsigned shard, enum memory_class kind, size_t bytes)
{
    return ask_up_to(shard, kind, bytes, bytes);
}

/* Returns how many were granted. One more waits. */
static unsigned fill(enum memory_class kind, size_t bytes)
{
    unsigned count = 0;

    while (ask(0, kind, bytes)->hold.bytes > 0)
        count++;
    return count;
}

static void pass(int64_t ms)
{
    now_ms += ms;
    for (unsigned i = 0; i < 3; i++)
        memory_run(shards[i % 2], now_ms);
}

START_TEST(a_lane_holds_as_much_as_stays_free)
{
    ck_assert_uint_eq(fill(MEMORY_OUTPUT, 2 * MIB), FREE_MIB / 4);
    ck_assert_uint_eq(fill(MEMORY_INPUT, 2 * MIB), FREE_MIB / 8);
    ck_assert_uint_eq(memory_wanted(account, MEMORY_INPUT), 2 * MIB);
    ck_assert_uint_eq(memory_wanted(account, MEMORY_WORK), 0);
    ck_assert_uint_eq(fill(MEMORY_WORK, 2 * MIB), FREE_MIB / 4 / 5 / 2);
}
END_TEST

START_TEST(a_full_lane_does_not_delay_smaller_items)
{
    const size_t sizes[] = {MEMORY_SMALL_BYTES, MEMORY_MEDIUM_BYTES, 4 * MIB};

    fill(MEMORY_OUTPUT, sizes[_i] + 1);
    ck_assert_uint_eq(ask(1, MEMORY_OUTPUT, sizes[_i])->hold.bytes, sizes[_i]);
}
END_TEST

START_TEST(an_owner_of_many_small_items_leaves_the_small_lane)
{
    struct owner *o = ask(0, MEMORY_INPUT, MEMORY_SMALL_BYTES - 1);

    fill(MEMORY_INPUT, MIB);
    ck_assert(memory_try_reserve(o->shard, &o->hold, 1));
    ck_assert(!memory_try_reserve(o->shard, &o->hold, 1));
}
END_TEST

START_TEST(a_queue_is_served_in_order_across_shards)
{
    struct owner *holder = ask(0, MEMORY_INPUT, 60 * MIB);
    struct owner *first = ask(1, MEMORY_INPUT, 100 * MIB);
    struct owner *second = ask(0, MEMORY_INPUT, 5 * MIB);

    release(holder);
    ck_assert_int_eq(memory_deadline(shards[0], now_ms), now_ms);
    memory_run(shards[0], now_ms);
    ck_assert_uint_eq(wakes, 1);
    ck_assert_uint_eq(readies, 0);
    ck_assert_int_gt(memory_deadline(shards[0], now_ms), now_ms);
    memory_run(shards[1], now_ms);
    ck_assert_uint_eq(first->hold.bytes, 100 * MIB);
    release(first);
    pass(0);
    ck_assert_uint_eq(second->ready_as, 2);
    ck_assert_int_eq(memory_deadline(shards[0], now_ms), INT64_MAX);
}
END_TEST

START_TEST(a_grant_that_is_cancelled_before_its_callback_is_returned)
{
    struct owner *holder = ask(0, MEMORY_INPUT, 100 * MIB);
    struct owner *waiter = ask(1, MEMORY_INPUT, 90 * MIB);

    release(holder);
    memory_run(shards[0], now_ms);
    ck_assert_uint_eq(memory_used(account, MEMORY_REQUESTS), 90 * MIB);
    memory_cancel(&waiter->wait);
    pass(0);
    ck_assert_uint_eq(readies + memory_used(account, MEMORY_REQUESTS), 0);
}
END_TEST

START_TEST(busy_lanes_make_way_for_the_largest_item)
{
    const unsigned count = fill(MEMORY_OUTPUT, MIB);
    const struct owner *large = ask(1, MEMORY_INPUT, memory_item_max(account));

    ck_assert_uint_eq(large->wait.least, 138 * MIB);
    ck_assert_uint_eq(large->hold.bytes, 0);
    for (unsigned i = 0; i < count; i++) {
        release(&owners[i]);
        ask(0, MEMORY_OUTPUT, MIB);
        pass(1);
    }
    ck_assert_uint_eq(large->hold.bytes, 138 * MIB);
}
END_TEST

START_TEST(a_stored_item_above_the_maximum_is_granted_alone)
{
    struct owner *other = ask(0, MEMORY_INPUT, 40 * MIB);
    const struct owner *large = ask(0, MEMORY_OUTPUT, 180 * MIB);

    ck_assert_uint_eq(large->hold.bytes, 0);
    release(other);
    pass(0);
    ck_assert_uint_eq(large->hold.bytes, 180 * MIB);
}
END_TEST

START_TEST(grants_shrink_before_anybody_waits)
{
    ck_assert_uint_eq(ask_up_to(0, MEMORY_OUTPUT, 1000, 50 * MIB)->hold.bytes / MIB, 5);
    for (unsigned i = 0; i < 500; i++)
        ck_assert_uint_ge(ask_up_to(i % 2, MEMORY_OUTPUT, 1000, 50 * MIB)->hold.bytes,
                          1000);
    pass(100);
    ck_assert_uint_eq(memory_share(shards[0], MEMORY_OUTPUT), 0);
    ck_assert_uint_gt(memory_free(shards[0]), 80 * MIB);
}
END_TEST

START_TEST(a_small_request_takes_no_lock)
{
    pass(0);
    locks = 0;
    release(ask_up_to(0, MEMORY_INPUT, 4096, 65536));
    pass(1);
    ck_assert_uint_eq(locks, 0);
}
END_TEST

START_TEST(charges_leave_the_guaranteed_part)
{
    size_t sockets = 0;

    memory_charge(account, MEMORY_SOCKETS, &sockets, 200 * MIB);
    ck_assert_uint_eq(fill(MEMORY_INPUT, MIB), 2);
    ck_assert_uint_eq(fill(MEMORY_INPUT, 2 * MIB), 1);
    ck_assert_uint_eq(fill(MEMORY_INPUT, 5 * MIB), 0);
    ck_assert_uint_eq(memory_room(account, MEMORY_CONNECTIONS), 16 * MIB);
}
END_TEST

START_TEST(a_wait_ends_by_its_time_or_by_a_stop)
{
    const struct owner *waiter = &owners[fill(MEMORY_WORK, 100 * MIB)];

    pass(MEMORY_WAIT_MS - 1);
    ck_assert(memory_is_waiting(&waiter->wait));
    if (_i == 0)
        pass(1);
    else
        memory_stop(shards[0], now_ms);
    ck_assert_uint_eq(waiter->ready_as, 1);
    ck_assert_uint_eq(waiter->wait.bytes + waiter->hold.bytes, 0);
}
END_TEST

START_TEST(memory_requests_limits_buffers_but_not_the_size_of_one)
{
    struct memory_plan plan = *memory_account_plan(account);

    plan.requests = 8 * MIB;
    open_account(plan);
    ck_assert_uint_eq(fill(MEMORY_INPUT, MIB), 16);
    ck_assert_uint_eq(fill(MEMORY_INPUT, 50 * MIB), 1);
}
END_TEST

START_TEST(clients_and_state_share_a_limit_and_each_part_keeps_some)
{
    size_t groups = 0, tls = 0;

    ck_assert(memory_admit(account, MEMORY_GROUPS, &groups, 96 * MIB));
    ck_assert(!memory_admit(account, MEMORY_GROUPS, &groups, 96 * MIB + 7));
    ck_assert(memory_take_refusal(account, MEMORY_GROUPS));
    ck_assert(!memory_take_refusal(account, MEMORY_GROUPS));
    ck_assert(memory_admit(account, MEMORY_TLS, &tls, 16 * MIB));
    ck_assert_uint_eq(memory_room(account, MEMORY_TLS), 0);
    memory_charge(account, MEMORY_GROUPS, &groups, 300 * MIB);
    ck_assert_uint_eq(memory_item_max(account), 32 * MIB);
    ck_assert_uint_eq(fill(MEMORY_INPUT, 32 * MIB), 1);
    ck_assert(memory_admit(account, MEMORY_GROUPS, &groups, 299 * MIB));
}
END_TEST

START_TEST(an_exhausted_process_gets_only_small_input_and_one_replicated_batch)
{
    memory_sample(account, 224 * MIB);
    ck_assert_uint_eq(ask(0, MEMORY_OUTPUT, 1)->hold.bytes, 1);
    memory_sample(account, 224 * MIB + 1);
    ck_assert_uint_eq(memory_used(account, MEMORY_OTHER), 224 * MIB);
    ck_assert_uint_eq(fill(MEMORY_OUTPUT, 1) + fill(MEMORY_INPUT, MIB), 0);
    ck_assert_uint_eq(ask(0, MEMORY_INPUT, 1)->hold.bytes, 1);
    ck_assert_uint_eq(fill(MEMORY_REPLICATION, 20 * MIB), 1);
    memory_sample(account, 0);
    pass(0);
    ck_assert_uint_eq(readies, 3);
}
END_TEST

START_TEST(without_an_account_there_is_no_limit)
{
    struct memory_hold hold = {0};
    size_t counted = 0;

    ck_assert(memory_try_reserve(NULL, &hold, MIB << 20));
    ck_assert(memory_admit(NULL, MEMORY_GROUPS, &counted, MIB << 20));
    ck_assert_uint_eq(hold.bytes, counted);
    ck_assert_uint_eq(memory_used(NULL, MEMORY_GROUPS), 0);
}
END_TEST

/* Time stands still, so no wait ends by expiry. */
START_TEST(random_owners_stay_within_the_limit_and_are_all_served)
{
    const size_t most = memory_item_max(account);
    struct prng random;
    unsigned served = 0;

    prng_init(&random, (uint64_t)_i);
    for (unsigned round = 0; served < OWNERS; round++) {
        size_t sum = 0;

        CHECK(round < 10 * OWNERS);
        for (unsigned i = 0; i < 20 && owner_count < OWNERS; i++) {
            const size_t least = 1 + prng_below(&random, most >> prng_below(&random, 16));

            ask_up_to(i % 2, (enum memory_class)prng_below(&random, MEMORY_REPLICATION),
                      least, 2 * least);
        }
        pass(0);
        for (struct owner *o = owners; o < owners + owner_count; o++) {
            sum += o->hold.bytes;
            if (o->hold.bytes > 0 && prng_below(&random, 4) == 0) {
                release(o);
                served++;
            }
        }
        CHECK(sum <= (FREE_MIB + 16 + 3 * 4) * MIB);
    }
    ck_assert_uint_gt(readies, OWNERS / 4);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, a_lane_holds_as_much_as_stays_free);
    tcase_add_loop_test(tc, a_full_lane_does_not_delay_smaller_items, 0, 3);
    tcase_add_test(tc, an_owner_of_many_small_items_leaves_the_small_lane);
    tcase_add_test(tc, a_queue_is_served_in_order_across_shards);
    tcase_add_test(tc, a_grant_that_is_cancelled_before_its_callback_is_returned);
    tcase_add_test(tc, busy_lanes_make_way_for_the_largest_item);
    tcase_add_test(tc, a_stored_item_above_the_maximum_is_granted_alone);
    tcase_add_test(tc, grants_shrink_before_anybody_waits);
    tcase_add_test(tc, a_small_request_takes_no_lock);
    tcase_add_test(tc, charges_leave_the_guaranteed_part);
    tcase_add_loop_test(tc, a_wait_ends_by_its_time_or_by_a_stop, 0, 2);
    tcase_add_test(tc, memory_requests_limits_buffers_but_not_the_size_of_one);
    tcase_add_test(tc, clients_and_state_share_a_limit_and_each_part_keeps_some);
    tcase_add_test(tc,
                   an_exhausted_process_gets_only_small_input_and_one_replicated_batch);
    tcase_add_test(tc, without_an_account_there_is_no_limit);
    tcase_add_loop_test(tc, random_owners_stay_within_the_limit_and_are_all_served, 0, 8);
}
