/* SPDX-License-Identifier: Apache-2.0
 *
 * Each condition of a transactional id's invariant is reported, and stops its removal. */
#include "broker/core/transaction/transaction_invariant.h"
#include "proto/record/marker.h"
#include "tests/support/violation.h"

#define CHEAP(...) \
    ASSERT_VIOLATION(transaction_invariant(&table, t, NULL, INVARIANT_CHEAP), __VA_ARGS__)
#define FULL(...) \
    ASSERT_VIOLATION(transaction_invariant(&table, t, &next, INVARIANT_FULL), __VA_ARGS__)

static const struct participant participant;
static struct transaction_table table;
static struct transaction *t;
static struct transaction_state next;

static void enter_phase(enum transaction_phase phase)
{
    Leat__Group__Transaction state = {
        .id = "t",
        .state = (int32_t)phase,
        .number = 1,
        .producer_id = PRODUCER_TRANSACTIONAL,
        .producer_epoch = 4,
        .writer_id = PRODUCER_TRANSACTIONAL,
        .writer_epoch = 4,
        .added = {sizeof participant, (uint8_t *)&participant}};
    const Leat__Group__Record r = {.kind_case = LEAT__GROUP__RECORD__KIND_TRANSACTION,
                                   .transaction = &state};

    ck_assert_int_eq(transaction_table_apply(&table, &r), STATUS_OK);
    t = transaction_find(&table, "t");
    next = t->state;
}

static void transaction_setup(void)
{
    table = (struct transaction_table){0};
    enter_phase(TRANSACTION_EMPTY);
}

static void transaction_teardown(void)
{
    ck_assert_pstr_eq(transaction_invariant(&table, t, NULL, INVARIANT_CHEAP), NULL);
    transaction_table_release(&table);
}

START_TEST(wrong_indexes_are_reported)
{
    CHEAP(table.by_producer.count, 2, "by_producer.count");
    CHEAP(table.unfinished.count, 1, "unfinished.count");
    CHEAP(t->state.phase, TRANSACTION_ONGOING, "map_get");
    CHEAP(t->indexed_id, 1, "transaction_of_producer");
    CHEAP(t->state.producer.id, 1, "indexed_id ==");
    CHEAP(t->partitions.count, 1, "partitions.count");
    FULL(t->due.index, 1, "heap_contains");
}
END_TEST

START_TEST(markers_before_the_decision_or_missing_at_completion_are_reported)
{
    enter_phase(TRANSACTION_ONGOING);
    FULL(t->is_delivered, true, "!t->is_delivered ||");
    FULL(transaction_find_partition(t, &participant)->has_marker, true, "!p->has_marker");
    enter_phase(TRANSACTION_COMMITTING);
    FULL(t->is_delivered, true, "has_marker || !t->is_delivered");
}
END_TEST

START_TEST(a_forbidden_step_is_reported)
{
    FULL(next.phase, TRANSACTION_COMMITTED, "TRANSACTION_EMPTY");
    FULL(next.phase, TRANSACTION_ABORTED, "!producer_epoch_equal");
    FULL(next.producer.epoch, 3, ">= now.producer.epoch");
    FULL(next.producer.epoch, INT16_MAX, "INT16_MAX");
    next.phase = TRANSACTION_ONGOING;
    next.number = 2;
    FULL(next.number, 1, "number + 1");
    FULL(next.writer.epoch, 3, "next->writer, next->producer");
    enter_phase(TRANSACTION_ONGOING);
    FULL(next.phase, TRANSACTION_COMMITTED, "is_unfinished(next)");
    FULL(next.writer.epoch, 5, "now.writer");
    enter_phase(TRANSACTION_COMMITTING);
    FULL(next.phase, TRANSACTION_ABORTING, "is_decided(&now)");
}
END_TEST

static void step_remove(void)
{
    Leat__Group__RemoveTransaction removal = {.id = "t"};
    const Leat__Group__Record r = {.kind_case =
                                       LEAT__GROUP__RECORD__KIND_REMOVE_TRANSACTION,
                                   .remove_transaction = &removal};

    ck_assert_int_eq(transaction_table_apply(&table, &r), STATUS_OK);
}

START_TEST(a_release_does_not_remove_an_id_that_has_partitions)
{
    ASSERT_RELEASE_STOPS(step_remove, t->partitions.count, 1, "partitions.count");
    ck_assert_ptr_eq(transaction_find(&table, "t"), t);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, transaction_setup, transaction_teardown);
    tcase_add_test(tc, wrong_indexes_are_reported);
    tcase_add_test(tc, markers_before_the_decision_or_missing_at_completion_are_reported);
    tcase_add_test(tc, a_forbidden_step_is_reported);
    tcase_add_test(tc, a_release_does_not_remove_an_id_that_has_partitions);
}
