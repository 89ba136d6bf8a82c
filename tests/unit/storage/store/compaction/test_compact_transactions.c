/* SPDX-License-Identifier: Apache-2.0
 *
 * What a run of compaction records about each producer's transactions. */
#include "storage/store/compaction/compact_transactions.h"
#include "tests/support/suite.h"

enum { HAD = COMPACT_HAD_RECORDS, KEEPS = COMPACT_KEEPS_RECORDS };

static struct compact_transactions run;

static struct batch record_at(int64_t producer, int64_t offset)
{
    return (struct batch){.attributes = BATCH_TRANSACTIONAL,
                          .producer_id = PRODUCER_TRANSACTIONAL + producer,
                          .base_offset = offset,
                          .count = 1};
}

static struct batch marker_at(int64_t producer, int64_t offset, bool is_commit)
{
    uint8_t data[MARKER_BYTES];
    struct batch b = marker_build(
        (struct marker){PRODUCER_TRANSACTIONAL + producer, 0, is_commit}, 0, data);

    b.base_offset = offset;
    return b;
}

static unsigned note_batch(struct batch b, unsigned seen)
{
    return compact_transactions_note(&run, &b, seen);
}

START_TEST(a_marker_reports_the_batches_of_its_own_transaction)
{
    compact_transactions_init(&run);
    note_batch(record_at(1, 0), KEEPS);
    note_batch(record_at(2, 1), HAD);
    note_batch(record_at(1, 2), HAD);
    ck_assert_uint_eq(note_batch(marker_at(1, 3, true), 0), HAD | KEEPS);
    ck_assert_uint_eq(note_batch(marker_at(1, 4, true), 0), 0);
    ck_assert_uint_eq(note_batch(marker_at(2, 5, false), 0), HAD);
    ck_assert_uint_eq(run.producers.count, 0); /* only open transactions take memory */
    compact_transactions_release(&run);
}
END_TEST

START_TEST(a_repeated_group_starts_from_the_same_state)
{
    compact_transactions_init(&run);
    note_batch(record_at(1, 9), KEEPS);
    for (int pass = 0; pass < 3; pass++) {
        compact_transactions_begin_group(&run, 10);
        ck_assert_uint_eq(note_batch(marker_at(1, 10, true), 0), KEEPS);
        ck_assert_uint_eq(note_batch(marker_at(2, 11, true), 0), 0);
        note_batch(record_at(2, 12), HAD);
    }
    compact_transactions_begin_group(&run, 13);
    ck_assert_uint_eq(run.producers.count, 1);
    ck_assert_uint_eq(note_batch(marker_at(2, 13, true), 0), HAD);
    compact_transactions_release(&run);
}
END_TEST

START_TEST(only_records_of_aborted_transactions_count_as_aborted)
{
    const struct batch log[] = {
        record_at(2, 0),        record_at(1, 1),         record_at(3, 2),
        marker_at(2, 3, false), record_at(1, 4),         marker_at(1, 5, false),
        marker_at(3, 6, true),  record_at(1, 7),         marker_at(1, 8, true),
        record_at(1, 9),        marker_at(1, 10, false),
    };
    struct transactions *table = NULL;
    struct transaction_ranges aborted;

    for (size_t i = 0; i < sizeof log / sizeof *log; i++)
        transactions_record(&table, &log[i]);
    aborted = transactions_list_aborted(table, table, 0, &(int64_t){11}, SIZE_MAX);
    compact_transactions_init(&run);
    compact_transactions_take_aborted(&run, &aborted);
    transactions_free(table);
    for (size_t i = 0; i < sizeof log / sizeof *log; i++)
        ck_assert_int_eq(compact_transactions_is_aborted(&run, &log[i]),
                         i == 0 || i == 1 || i == 4 || i == 9);
    compact_transactions_release(&run);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_marker_reports_the_batches_of_its_own_transaction);
    tcase_add_test(tc, a_repeated_group_starts_from_the_same_state);
    tcase_add_test(tc, only_records_of_aborted_transactions_count_as_aborted);
}
