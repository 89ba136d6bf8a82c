/* SPDX-License-Identifier: Apache-2.0
 *
 * What a node refuses as its memory budget fills. The limit is 32 MiB, of which clients
 * and stored state may take 12. */
#include "broker/core/mqtt/sessions/coordinator_inner.h"
#include "broker/core/shard/memory_account.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/kafka/transactional.h"

#include <string.h>

enum { MIB = 1 << 20, COORDINATOR_LOAD_IN_PROGRESS = 14 };

static struct memory_account *account;
static size_t filled[MEMORY_PARTS];

static void use_budget(struct node_options *o)
{
    o->memory = account;
}

static void begin(void)
{
    account = memory_account_new(memory_plan_make(32 * (uint64_t)MIB, 1, 0), NULL);
    wire = fake_wire_new_at(
        1, &(struct fake_wire_place){.node_id = 1, .rack = "", .adjust = use_budget});
    client = kafka_client_new(wire);
    ask_from(0);
    consumers_create_topic("t", 4);
}

static void end(void)
{
    consumers_end();
    for (enum memory_part part = 0; part < MEMORY_OTHER; part++)
        ck_assert_uint_eq(memory_used(account, part), filled[part]);
    memset(filled, 0, sizeof filled);
    memory_account_free(account);
}

static void fill(enum memory_part part, size_t mib)
{
    memory_charge(account, part, &filled[part], mib * MIB);
}

static void leave_room(enum memory_part part, size_t bytes)
{
    memory_charge(account, part, &filled[part],
                  filled[part] + memory_room(account, part) - bytes);
}

static bool has_problem(void)
{
    return fake_wire_metrics(wire, 0)->problems[PROBLEM_MEMORY_FULL] > 0;
}

static void expect_logged(const char *text)
{
    const char *log;

    consumers_pass_ms(2000);
    log = fake_wire_logged(wire);
    ck_assert_msg(strstr(log, text) != NULL, "%s", log);
}

START_TEST(the_problem_names_the_refusal_and_the_largest_part_and_lasts)
{
    fill(MEMORY_MQTT, 10);
    fill(MEMORY_GROUPS, 2);
    ck_assert_int_eq(consumers_commit(9, "", -1, 0), COORDINATOR_LOAD_IN_PROGRESS);
    expect_logged("new offsets and transactional ids are refused; MQTT sessions and "
                  "retained messages take 10 of 32 MiB: delete unused ones");
    fill(MEMORY_MQTT, 0);
    consumers_pass_ms(290000);
    ck_assert(has_problem());
    consumers_pass_ms(20000);
    ck_assert(!has_problem());
}
END_TEST

START_TEST(each_part_without_room_raises_the_problem)
{
    const enum memory_part part = (enum memory_part)_i;

    fill(part, 12);
    consumers_pass_ms(2000);
    ck_assert_int_eq(has_problem(), memory_part_row(part)->is_persistent);
}
END_TEST

START_TEST(an_item_above_the_maximum_raises_the_problem)
{
    memory_note_refusal(account, MEMORY_REQUESTS);
    expect_logged("too large for a limit of 32 MiB");
}
END_TEST

START_TEST(names_and_metadata_count_and_are_loaded_whole)
{
    static char text[4001];
    struct kafka_offset_commit_partition row = {
        .metadata = {memset(text, 'x', 4000), 4000}};
    struct kafka_offset_commit_topic topic = {
        .name = "t", .partitions = &row, .n_partitions = 1};
    const struct kafka_offset_commit_request q = {.group_id = text,
                                                  .generation = -1,
                                                  .member_id = "",
                                                  .topics = &topic,
                                                  .n_topics = 1};
    const size_t bytes = GROUP_BYTES + GROUP_OFFSET_BYTES + 8000;

    consumers_ask(KAFKA_OFFSET_COMMIT, 9, &q);
    consumers_ask(KAFKA_OFFSET_COMMIT, 9, &q);
    ck_assert_uint_eq(memory_used(account, MEMORY_GROUPS) / 100, bytes / 100);
    fill(MEMORY_GROUPS, 12);
    consumers_restart_broker();
    fill(MEMORY_GROUPS, 0);
    ck_assert_uint_eq(memory_used(account, MEMORY_GROUPS) / 100, bytes / 100);
}
END_TEST

START_TEST(members_count_until_they_leave)
{
    struct consumer a = {.id = "a"}, b = {.id = "b"};

    fill(MEMORY_GROUPS, 12);
    ck_assert_str_eq(consumer_join(&a), "t 0 1 2 3");
    ck_assert_uint_gt(memory_used(account, MEMORY_MEMBERS),
                      GROUP_BYTES + 5 * GROUP_ITEM_BYTES);
    leave_room(MEMORY_MEMBERS, GROUP_BYTES);
    ck_assert_str_eq(consumer_join(&b), "error 14");
    consumer_leave(&a, -1);
    ck_assert_str_eq(consumer_join(&b), "t 0 1 2 3");
}
END_TEST

START_TEST(topics_that_are_created_together_cannot_share_their_room)
{
    const size_t before = memory_used(account, MEMORY_PARTITIONS);

    leave_room(MEMORY_PARTITIONS, 80000);
    ask_create(wire, "u", 10);
    ask_create(wire, "v", 10);
    fake_wire_run(wire);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(wire), "THROTTLED"));
    fill(MEMORY_PARTITIONS, 0);
    ck_assert_uint_eq((memory_used(account, MEMORY_PARTITIONS) - before) / 50000, 1);
}
END_TEST

START_TEST(an_operation_holds_its_reservation_until_it_ends)
{
    struct operation *op = operation_new(&consumers_coordinator()->replica);

    ck_assert(operation_reserve(op, MEMORY_GROUPS, memory_room(account, MEMORY_GROUPS)));
    ck_assert_int_eq(consumers_commit(9, "", -1, 0), COORDINATOR_LOAD_IN_PROGRESS);
    operation_finish(op);
    ck_assert_int_eq(consumers_commit(9, "", -1, 0), 0);
}
END_TEST

START_TEST(mqtt_state_leaves_room_for_topics)
{
    const struct mqtt_coordinator *mc = &consumers_coordinator()->mqtt;

    fill(MEMORY_PARTITIONS, 3);
    while (mqtt_state_has_room(mc, 4096, true))
        memory_charge(account, MEMORY_MQTT, &filled[MEMORY_MQTT],
                      filled[MEMORY_MQTT] + 4096);
    ck_assert_uint_ge(memory_room(account, MEMORY_PARTITIONS), MIB / 2);
    expect_logged("new MQTT sessions and retained messages are refused");
}
END_TEST

START_TEST(new_state_is_refused_until_there_is_memory_again)
{
    struct txn_producer p = {.name = "x", .id = -1, .epoch = -1};

    ck_assert_int_eq(consumers_commit(9, "", -1, 0), 0);
    for (int is_full = 1; is_full >= 0; is_full--) {
        const int refusal = is_full ? COORDINATOR_LOAD_IN_PROGRESS : 0;

        fill(MEMORY_GROUPS, is_full ? 6 : 0);
        fill(MEMORY_PARTITIONS, is_full ? 6 : 0);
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

/* Of one coordinator, which has memory for about 180 idle ones. */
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
    create_ids(200);
    fill(MEMORY_GROUPS, 12);
    consumers_pass_ms(TXN_TIMEOUT_MS / 2);
    ck_assert_int_eq(init_numbered_id(200), COORDINATOR_LOAD_IN_PROGRESS);
    consumers_pass_ms(TXN_TIMEOUT_MS);
    for (int number = 200; number < 220; number++)
        ck_assert_int_eq(init_numbered_id(number), 0);
    ck_assert_uint_le(count_ids(), 181);
}
END_TEST

START_TEST(only_idle_ids_beyond_their_share_are_removed_and_that_is_logged_once)
{
    const size_t share = memory_account_plan(account)->cache / NODE_COORDINATORS;

    create_ids(200);
    consumers_restart_broker();
    consumers_pass_ms(2 * (int64_t)TXN_TIMEOUT_MS);
    ck_assert_uint_eq(count_ids(), 200);
    fill(MEMORY_PARTITIONS, _i ? 12 : 10);
    consumers_pass_ms(2 * (int64_t)TXN_TIMEOUT_MS);
    ck_assert_uint_lt(share - memory_used(account, MEMORY_GROUPS), 500);
    expect_logged("has 200 transactional ids");
    for (int number = 200; number < 220; number++)
        ck_assert_int_eq(init_numbered_id(number), 0);
    ck_assert_uint_le(count_ids(), 181);
    ck_assert_ptr_null(strstr(fake_wire_logged(wire), "transactional ids"));
}
END_TEST

START_TEST(relayed_fetches_that_wait_for_memory_end_with_the_node)
{
    ask_produce_to(wire, "t", 0, 1);
    fake_wire_run(wire);
    consumers_restart_broker(); /* so that they have to read from the disk */
    memory_sample(account, 32 * (uint64_t)MIB);
    fake_wire_pose_as(wire, 2);
    for (int i = 0; i < 8; i++)
        ask_fetch_from(wire, "t", 0, 0);
    fake_wire_run(wire);
    ck_assert_uint_eq(fake_wire_open_requests(wire), 8);
    memory_stop(memory_account_shard(account, 0), fake_wire_node(wire, 0)->now.mono_ms);
    consumers_restart_broker();
    ck_assert_uint_eq(fake_wire_open_requests(wire), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_loop_test(tc, each_part_without_room_raises_the_problem, MEMORY_RECORDS,
                        MEMORY_OTHER);
    tcase_add_test(tc, the_problem_names_the_refusal_and_the_largest_part_and_lasts);
    tcase_add_test(tc, an_item_above_the_maximum_raises_the_problem);
    tcase_add_test(tc, names_and_metadata_count_and_are_loaded_whole);
    tcase_add_test(tc, members_count_until_they_leave);
    tcase_add_test(tc, topics_that_are_created_together_cannot_share_their_room);
    tcase_add_test(tc, an_operation_holds_its_reservation_until_it_ends);
    tcase_add_test(tc, mqtt_state_leaves_room_for_topics);
    tcase_add_test(tc, new_state_is_refused_until_there_is_memory_again);
    tcase_add_test(tc, a_new_transactional_id_replaces_an_idle_one_when_memory_is_full);
    tcase_add_loop_test(
        tc, only_idle_ids_beyond_their_share_are_removed_and_that_is_logged_once, 0, 2);
    tcase_add_test(tc, relayed_fetches_that_wait_for_memory_end_with_the_node);
}
