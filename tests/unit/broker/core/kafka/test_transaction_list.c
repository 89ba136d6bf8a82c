/* SPDX-License-Identifier: Apache-2.0
 *
 * The requests of Kafka's tools: list, describe and abort transactions. */
#include "broker/core/kafka/groups.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/kafka/transactional.h"

#include <stdio.h>
#include <string.h>

typedef struct kafka_list_transactions_request list_request;

static struct txn_producer open_transaction(const char *name)
{
    struct txn_producer p = txn_new(name);

    ck_assert_int_eq(txn_produce(&p, 12), 0);
    return p;
}

/* A duration of 0 is sent as none. */
static const struct kafka_list_transactions_response *list(list_request q)
{
    q.duration_ms -= q.duration_ms == 0;
    return consumers_ask(KAFKA_LIST_TRANSACTIONS, 2, &q);
}

static const char *list_one(list_request q)
{
    const struct kafka_list_transactions_response *a = list(q);

    ck_assert_uint_eq(a->n_transactions, 1);
    return a->transactions->transactional_id;
}

static const struct kafka_described_transaction *describe(const char *name)
{
    const struct kafka_describe_transactions_request q = {2,
                                                          (const char *[]){name, name}};
    const struct kafka_describe_transactions_response *a =
        consumers_ask(KAFKA_DESCRIBE_TRANSACTIONS, 0, &q);

    ck_assert_uint_eq(a->n_transactions, 1);
    return a->transactions;
}

static int write_marker(struct txn_producer p, int32_t partition, bool commit)
{
    struct kafka_txn_topic topic = {"t", 1, &partition};
    struct kafka_txn_marker marker = {p.id, p.epoch, commit, 1, &topic, 0, 0};
    const struct kafka_write_txn_markers_response *a =
        consumers_ask(KAFKA_WRITE_TXN_MARKERS, 1,
                      &(struct kafka_write_txn_markers_request){1, &marker});

    ck_assert_int_eq(a->markers->producer_id, p.id);
    return a->markers->topics->partitions->error;
}

static void restart_with_threshold(const char *file, const char *name, uint32_t value)
{
    fake_wire_close(wire);
    thresholds_set(file, name, value);
    fake_wire_open(wire);
    fake_wire_run(wire);
}

START_TEST(lists_are_filtered)
{
    const char *states[] = {"Ongoing", "ongoing", "CompleteCommit"};
    struct txn_producer done;

    open_transaction("old");
    consumers_pass_ms(2000);
    done = open_transaction("done");
    ck_assert_int_eq(txn_end(&done, 5, true), 0);
    ck_assert_uint_eq(list((list_request){.pattern = ""})->n_transactions, 2);
    ck_assert_str_eq(list_one((list_request){.n_states = 2, .states = states}), "old");
    ck_assert_str_eq(list_one((list_request){.n_states = 2, .states = states + 1}),
                     "done");
    ck_assert_str_eq(
        list((list_request){.n_states = 3, .states = states})->unknown_states[0],
        "ongoing");
    ck_assert_str_eq(list_one((list_request){.duration_ms = 1000}), "old");
    ck_assert_str_eq(list_one((list_request){.pattern = "d.*"}), "done");
    ck_assert_str_eq(
        list_one((list_request){.n_producer_ids = 2,
                                .producer_ids = (int64_t[]){done.id, done.id}}),
        "done");
    consumers_enforce_acls();
    consumers_add_acl(ACL_ALLOW, ACL_TRANSACTIONAL_ID, "old");
    ck_assert_str_eq(list_one((list_request){0}), "old");
}
END_TEST

START_TEST(a_list_has_all_pages_or_an_error)
{
    char name[16];

    restart_with_threshold("broker/core/transaction/describe.c", "PAGE_IDS", 2);
    for (int i = 0; i < 100; i++) {
        snprintf(name, sizeof name, "x%d", i);
        txn_new(name);
    }
    ck_assert_uint_eq(list((list_request){0})->n_transactions, 100);
    restart_with_threshold("broker/core/kafka/transaction_list.c", "LIST_BYTES_MAX", 1);
    ck_assert_str_eq(txn_ask_text(KAFKA_LIST_TRANSACTIONS, 0, &(list_request){0}),
                     "error=POLICY_VIOLATION\n");
    ck_assert_int_eq(describe("x0")->error, STATUS_POLICY_VIOLATION);
}
END_TEST

START_TEST(ids_that_another_broker_coordinates_are_left_out)
{
    struct node *n = fake_wire_node(wire, 0);

    txn_new("x");
    n->o.node_id++;
    kafka_client_ask(client, KAFKA_LIST_TRANSACTIONS, 0, &(list_request){0});
    n->o.node_id--;
    ck_assert_str_eq(kafka_client_heard(client), "ListTransactions#2: \n");
}
END_TEST

START_TEST(bad_and_expensive_patterns_are_refused)
{
    const list_request expensive = {
        .pattern = "(x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x|x)*y"};
    char name[1025] = "";

    ck_assert_int_eq(list((list_request){.pattern = "("})->error,
                     STATUS_INVALID_REGULAR_EXPRESSION);
    ck_assert_int_eq(list(expensive)->error, 0);
    txn_new(memset(name, 'x', sizeof name - 1));
    ck_assert_int_eq(list(expensive)->error, STATUS_INVALID_REGULAR_EXPRESSION);
}
END_TEST

START_TEST(an_open_transaction_is_described)
{
    const struct txn_producer p = open_transaction("x");
    const struct kafka_described_transaction *t = describe("x");
    struct kafka_describe_producers_topic topic = {"t", 1, (int32_t[]){0}};
    const struct kafka_describe_producers_response *a;

    ck_assert_str_eq(t->state, "Ongoing");
    ck_assert_int_eq(t->producer_id, p.id);
    ck_assert_int_eq(t->timeout_ms, TXN_TIMEOUT_MS);
    ck_assert_int_eq(t->started_ms, fake_wire_now(wire).wall_ms);
    ck_assert(t->n_topics == 1 && t->topics->n_partitions == 1);
    ck_assert_str_eq(t->topics->name, "t");
    ck_assert_int_eq(describe("y")->error, STATUS_TRANSACTIONAL_ID_NOT_FOUND);
    a = consumers_ask(KAFKA_DESCRIBE_PRODUCERS, 0,
                      &(struct kafka_describe_producers_request){1, &topic});
    ck_assert_int_eq(a->topics->partitions->producers->transaction_start_offset, 0);
}
END_TEST

START_TEST(a_marker_can_only_abort_the_transaction_that_it_names)
{
    const struct txn_producer p = open_transaction("x");

    ck_assert_int_eq(write_marker(p, 0, true), STATUS_INVALID_REQUEST);
    ck_assert_int_eq(write_marker(p, 4, false), STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(
        write_marker((struct txn_producer){.id = p.id, .epoch = 1}, 0, false),
        STATUS_INVALID_PRODUCER_EPOCH);
    ck_assert_int_eq(write_marker((struct txn_producer){.id = 5}, 0, false),
                     STATUS_INVALID_TRANSACTION_STATE);
    ck_assert_str_eq(describe("x")->state, "Ongoing");
    ck_assert_int_eq(write_marker(p, 0, false), 0);
    ck_assert_str_eq(describe("x")->state, "CompleteAbort");
}
END_TEST

START_TEST(a_stopping_broker_answers_with_codes_that_tools_retry)
{
    const struct txn_producer p = open_transaction("x");

    txn_stop_broker();
    ck_assert_int_eq(list((list_request){0})->error, STATUS_COORDINATOR_LOADING);
    ck_assert_int_eq(describe("x")->error, STATUS_NOT_COORDINATOR);
    ck_assert_int_eq(write_marker(p, 0, false), STATUS_NOT_LEADER);
}
END_TEST

START_TEST(too_many_rows_close_the_connection)
{
    enum { ROWS = KAFKA_GROUP_ROWS_MAX + 1 };
    static const char *ids[ROWS];
    static int64_t producers[ROWS];
    const struct kafka_write_txn_markers_request markers = {
        ROWS, KAFKA_ASK(client, txn_marker, ROWS)};
    const struct kafka_describe_transactions_request described = {ROWS, ids};
    const list_request listed = {.n_producer_ids = ROWS, .producer_ids = producers};

    for (size_t i = 0; i < ROWS; i++)
        ids[i] = "x";
    ck_assert(strstr(txn_ask_text(KAFKA_WRITE_TXN_MARKERS, 1, &markers), "too many"));
    ck_assert(
        strstr(txn_ask_text(KAFKA_DESCRIBE_TRANSACTIONS, 0, &described), "too many"));
    ck_assert(strstr(txn_ask_text(KAFKA_LIST_TRANSACTIONS, 0, &listed), "too many"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, txn_scene_begin, consumers_end);
    tcase_set_timeout(tc, 60);
    tcase_add_test(tc, lists_are_filtered);
    tcase_add_test(tc, a_list_has_all_pages_or_an_error);
    tcase_add_test(tc, ids_that_another_broker_coordinates_are_left_out);
    tcase_add_test(tc, bad_and_expensive_patterns_are_refused);
    tcase_add_test(tc, an_open_transaction_is_described);
    tcase_add_test(tc, a_marker_can_only_abort_the_transaction_that_it_names);
    tcase_add_test(tc, a_stopping_broker_answers_with_codes_that_tools_retry);
    tcase_add_test(tc, too_many_rows_close_the_connection);
}
