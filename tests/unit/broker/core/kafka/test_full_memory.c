/* SPDX-License-Identifier: Apache-2.0
 *
 * What a node refuses as its memory budget fills. The limit is 32 MiB, of which clients
 * and stored state may take 10. */
#include "broker/core/shard/memory_budget.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/kafka/transactional.h"

#include <string.h>

enum { MIB = 1 << 20, COORDINATOR_LOAD_IN_PROGRESS = 14 };

static struct memory_budget budget;

static void use_budget(struct node_options *o)
{
    o->memory = &budget;
}

static void begin(void)
{
    memory_budget_init(&budget, memory_plan_make(32 * (uint64_t)MIB, 1, 0), 1);
    wire = fake_wire_new_at(
        1, &(struct fake_wire_place){.node_id = 1, .rack = "", .adjust = use_budget});
    client = kafka_client_new(wire);
    ask_from(0);
    consumers_create_topic("t", 4);
}

static void end(void)
{
    consumers_end();
    memory_budget_release(&budget);
}

static void fill(uint64_t process_mib, uint64_t kernel_mib)
{
    memory_budget_update(&budget, (struct memory_sample){.process = process_mib * MIB,
                                                         .kernel = kernel_mib * MIB});
}

static const struct {
    uint64_t process_mib, kernel_mib, groups_mib;
    const char *refused;
} stages[] = {
    {1, 10, 0, "new connections are"},
    {8, 0, 0, "new topics are"},
    {8, 0, 2, "new offsets, transactional ids and topics are"},
    {25, 0, 0, "new group members, offsets"},
};

START_TEST(the_problem_names_what_is_refused)
{
    memory_budget_report(&budget, 0, MEMORY_GROUPS, stages[_i].groups_mib * MIB);
    fill(stages[_i].process_mib, stages[_i].kernel_mib);
    fake_wire_logged(wire);
    consumers_pass_ms(5000);
    ck_assert_ptr_nonnull(strstr(fake_wire_logged(wire), stages[_i].refused));
}
END_TEST

START_TEST(new_state_is_refused_until_there_is_memory_again)
{
    struct txn_producer p = {.name = "x", .id = -1, .epoch = -1};

    ck_assert_int_eq(consumers_commit(9, "", -1, 0), 0);
    for (int is_full = 1; is_full >= 0; is_full--) {
        const int refusal = is_full ? COORDINATOR_LOAD_IN_PROGRESS : 0;

        fill(is_full ? 25 : 1, 0);
        ck_assert_int_eq(consumers_commit(9, "", -1, 0), 0);
        ck_assert_int_eq(consumers_commit(9, "", -1, 1), refusal);
        ck_assert_int_eq(txn_init(&p, 4), refusal);
        fake_wire_said(wire);
        ask_create(wire, "u", 1);
        fake_wire_run(wire);
        ck_assert_int_eq(strstr(fake_wire_said(wire), "THROTTLED") != NULL, is_full);
    }
}
END_TEST

static int init_numbered_id(int number)
{
    struct txn_producer p = {group_in_partition(0, number), -1, -1, 0};

    return txn_init(&p, 4);
}

/* Of one coordinator, which keeps 106 however short memory is. */
static void create_ids(int count)
{
    ask_set(wire, "transaction.max.timeout.ms", "60s");
    fake_wire_run(wire);
    for (int number = 0; number < count; number++)
        ck_assert_int_eq(init_numbered_id(number), 0);
}

static size_t count_ids(void)
{
    const struct kafka_list_transactions_response *a = consumers_ask(
        KAFKA_LIST_TRANSACTIONS, 0, &(struct kafka_list_transactions_request){0});

    return a->n_transactions;
}

START_TEST(a_new_transactional_id_replaces_an_idle_one_when_memory_is_full)
{
    create_ids(120);
    fill(25, 0);
    consumers_pass_ms(TXN_TIMEOUT_MS / 2);
    ck_assert_int_eq(init_numbered_id(120), COORDINATOR_LOAD_IN_PROGRESS);
    fill(1, 0);
    consumers_pass_ms(TXN_TIMEOUT_MS);
    ck_assert_uint_eq(count_ids(), 120);
    fill(25, 0);
    ck_assert_int_eq(init_numbered_id(120), 0);
    ck_assert_uint_eq(count_ids(), 120);
}
END_TEST

/* With 7 MiB nothing is refused yet. */
START_TEST(stored_idle_ids_are_removed_when_memory_is_short)
{
    create_ids(120);
    consumers_restart_broker();
    fill(_i ? 25 : 7, 0);
    consumers_pass_ms(2 * (int64_t)TXN_TIMEOUT_MS);
    ck_assert_uint_eq(count_ids(), 106);
}
END_TEST

START_TEST(a_snappy_batch_may_decompress_to_a_sixteenth)
{
    const struct ask_batch batch = {
        .records = 20 + _i, .bytes = 100000, .codec = CODEC_SNAPPY};

    fake_wire_said(wire);
    ask_produce(wire,
                &(struct ask_produce){"t", .acks = -1, .batches = &batch, .count = 1});
    fake_wire_run(wire);
    ck_assert_int_eq(strstr(fake_wire_said(wire), "MESSAGE_TOO_LARGE") != NULL, _i);
}
END_TEST

START_TEST(relayed_fetches_that_wait_for_memory_end_with_the_node)
{
    ask_produce_to(wire, "t", 0, 1);
    fake_wire_run(wire);
    consumers_restart_broker(); /* so that they have to read from the disk */
    fake_wire_pose_as(wire, 2);
    for (int i = 0; i < 8; i++)
        ask_fetch_from(wire, "t", 0, 0);
    fake_wire_said(wire);
    consumers_restart_broker();
    ck_assert_ptr_nonnull(strstr(fake_wire_said(wire), "SHUTTING_DOWN"));
    ck_assert_uint_eq(fake_wire_open_requests(wire), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_loop_test(tc, the_problem_names_what_is_refused, 0,
                        sizeof stages / sizeof *stages);
    tcase_add_test(tc, new_state_is_refused_until_there_is_memory_again);
    tcase_add_test(tc, a_new_transactional_id_replaces_an_idle_one_when_memory_is_full);
    tcase_add_loop_test(tc, stored_idle_ids_are_removed_when_memory_is_short, 0, 2);
    tcase_add_loop_test(tc, a_snappy_batch_may_decompress_to_a_sixteenth, 0, 2);
    tcase_add_test(tc, relayed_fetches_that_wait_for_memory_end_with_the_node);
}
