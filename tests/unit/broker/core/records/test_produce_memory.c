/* SPDX-License-Identifier: Apache-2.0
 *
 * The memory that a produce request needs besides itself, under a limit of 32 MiB. */
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/amount.h"
#include "storage/store/store.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/asks.h"

#include <stdio.h>

enum { MIB = 1 << 20, LIMIT = 32 << 20 };

static struct fake_wire *w;
static struct node *node;
static uint64_t store_bytes; /* that the store takes in all before it is full */

static uint64_t counted(enum metric_id metric)
{
    return node != NULL ? metric_get(node->o.metrics, metric) : 0;
}

struct store_fill __wrap_store_fill(const struct store *s);
struct store_fill __wrap_store_fill(const struct store *s)
{
    const uint64_t left = amount_minus(store_bytes, counted(METRIC_RECORD_BYTES_IN));

    return (struct store_fill){.free = INT64_MAX, .memory = left, .small_memory = left};
}

static size_t reserved(void)
{
    return memory_held(node_memory(node), MEMORY_WORK);
}

static void setup(void)
{
    store_bytes = INT64_MAX;
    w = fake_wire_new(1);
    ask_create_with(w, "t", "max.message.bytes", "60000000");
    fake_wire_run(w);
    node = fake_wire_node(w, 0);
    node->o.memory = memory_account_new(memory_plan_make(LIMIT, 1, 0), NULL);
}

static void teardown(void)
{
    struct memory_account *account = node->o.memory;

    ck_assert_uint_eq(fake_wire_open_requests(w), 0);
    node = NULL;
    store_bytes = 0;
    fake_wire_free(w);
    ck_assert_uint_eq(memory_used(account, MEMORY_REQUESTS), 0);
    memory_account_free(account);
}

static void produce(const struct ask_batch *batches, size_t count)
{
    ask_produce(w, &(struct ask_produce){.topic = "t",
                                         .acks = -1,
                                         .timeout_ms = 100,
                                         .batches = batches,
                                         .count = count});
}

static const Leat__ProduceResult *result(size_t part)
{
    fake_wire_run(w);
    ck_assert_uint_eq(fake_wire_open_requests(w), 0);
    return ((const Leat__ProduceResponse *)(const void *)fake_wire_answer(w))
        ->topics[0]
        ->partitions[part];
}

/* The rest follows before the client's next request, or times out and is sent again. */
START_TEST(a_large_request_is_appended_as_the_store_has_memory)
{
    struct ask_batch batches[7];

    for (int32_t i = 0; i < 7; i++)
        batches[i] = (struct ask_batch){
            .records = 1, .bytes = i < 6 ? 500000 : 1, .producer = 7, .sequence = i};
    store_bytes = 1;
    produce(batches, 6);
    for (uint64_t stored = 2; stored <= 4; stored += 2) {
        store_bytes = counted(METRIC_RECORD_BYTES_IN) + 1;
        fake_wire_run(w);
        ck_assert_uint_eq(counted(METRIC_BATCHES_IN), stored);
        ck_assert_uint_eq(fake_wire_open_requests(w), 1);
    }
    if (_i) {
        fake_wire_pass_ms(w, 100);
        ck_assert_int_eq(result(3)->base_offset, 3);
        ck_assert_int_eq(result(4)->error, STATUS_REQUEST_TIMED_OUT);
        produce(batches, 6);
    }
    store_bytes = INT64_MAX;
    produce(&batches[6], 1);
    ck_assert_int_eq(result(0)->base_offset, 6);
    ck_assert_uint_eq(counted(METRIC_PRODUCES_WAITING), 0);
}
END_TEST

START_TEST(a_large_copy_is_reserved_while_the_store_is_full)
{
    const struct ask_batch batch = {.records = 1, .bytes = 2 << 20};

    store_bytes = 1;
    produce(&batch, 1);
    ck_assert_int_eq(result(0)->error, STATUS_OK);
    produce(&batch, 1);
    fake_wire_run(w);
    ck_assert_uint_eq(reserved() / MIB, 4);
    fake_wire_pass_ms(w, 100);
    ck_assert_uint_eq(reserved() / MIB, 2);
    store_bytes = _i ? INT64_MAX : 1;
    fake_wire_run(w);
    ck_assert_uint_eq(reserved() / MIB, _i ? 0 : 2);
}
END_TEST

START_TEST(only_a_batch_that_cannot_fit_is_refused)
{
    const struct ask_batch batches[] = {
        {.records = 12, .bytes = MIB},
        {.records = 9, .bytes = MIB},
        {.records = 20, .bytes = MIB, .codec = CODEC_ZSTD},
        {.records = 20, .bytes = MIB, .codec = CODEC_SNAPPY}};

    produce(&batches[_i], 1);
    ck_assert_int_eq(result(0)->error, _i == 0 ? STATUS_MESSAGE_TOO_LARGE : STATUS_OK);
    ck_assert(memory_take_refusal(node->o.memory, MEMORY_REQUESTS) == (_i == 0));
}
END_TEST

/* The survey of the gzip batch has begun when it has to wait. */
START_TEST(a_wait_for_a_window_is_granted_or_expires)
{
    memory_sample(node->o.memory, LIMIT);
    produce(&(struct ask_batch){.records = 1, .bytes = MIB, .codec = CODEC_GZIP}, 1);
    fake_wire_run(w);
    ck_assert_uint_eq(fake_wire_open_requests(w), 1);
    memory_sample(node->o.memory, _i ? LIMIT : 0);
    memory_run(node_memory(node), node->now.mono_ms + MEMORY_WAIT_MS);
    ck_assert_int_eq(result(0)->error, _i ? STATUS_REQUEST_TIMED_OUT : STATUS_OK);
}
END_TEST

START_TEST(many_clients_take_turns_to_decompress)
{
    static char hosts[20][24];

    for (int i = 0; i < 20; i++) {
        snprintf(hosts[i], sizeof hosts[i], "client:%d", i);
        fake_wire_ask_from(w, hosts[i]);
        produce(&(struct ask_batch){.records = 2, .bytes = MIB, .codec = CODEC_ZSTD}, 1);
        produce(&(struct ask_batch){.records = 1, .bytes = 1}, 1);
    }
    while (fake_wire_open_requests(w) > 0) {
        ck_assert(reserved() > 0 && reserved() < LIMIT / 2);
        fake_wire_run(w);
        memory_run(node_memory(node), node->now.mono_ms);
    }
    ck_assert_uint_eq(counted(METRIC_RECORDS_IN), 60);
}
END_TEST

START_TEST(a_compacted_batch_may_decompress_to_a_sixteenth)
{
    const struct ask_batch batch = {
        .records = 20 + _i, .bytes = 100000, .codec = CODEC_SNAPPY};

    ask_create_with(w, "c", "cleanup.policy", "compact");
    fake_wire_run(w);
    ask_produce(w, &(struct ask_produce){"c", .acks = -1, .batches = &batch, .count = 1});
    ck_assert_int_eq(result(0)->error == STATUS_MESSAGE_TOO_LARGE, _i);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, a_large_request_is_appended_as_the_store_has_memory, 0, 2);
    tcase_add_loop_test(tc, a_large_copy_is_reserved_while_the_store_is_full, 0, 2);
    tcase_add_loop_test(tc, only_a_batch_that_cannot_fit_is_refused, 0, 4);
    tcase_add_loop_test(tc, a_wait_for_a_window_is_granted_or_expires, 0, 2);
    tcase_add_test(tc, many_clients_take_turns_to_decompress);
    tcase_add_loop_test(tc, a_compacted_batch_may_decompress_to_a_sixteenth, 0, 2);
}
