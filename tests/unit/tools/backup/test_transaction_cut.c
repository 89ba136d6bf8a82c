/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/suite.h"
#include "tools/leat/backup/transaction_cut.h"

enum { FIRST_CUT = 100 };

static struct batch numbered_marker(int64_t offset, int64_t number, bool is_commit)
{
    uint8_t data[MARKER_BYTES];
    struct batch b = marker_build(
        (struct marker){.producer_id = PRODUCER_TRANSACTIONAL, .is_commit = is_commit}, 1,
        data);

    marker_set_number(data, &b, number);
    b.base_offset = offset;
    return b;
}

static void note(struct transaction_cut *cut, int64_t offset, int64_t number,
                 bool is_commit)
{
    const struct batch b = numbered_marker(offset, number, is_commit);

    cut_note_batch(cut, &b, FIRST_CUT);
}

/* A commit whose marker in this partition is after the first cut. */
static bool includes_late(const struct transaction_cut *cut, int producer, int64_t number)
{
    const struct outcome o = {OUTCOME_COMMITTED, (int32_t)(number % MARKER_NUMBERS),
                              FIRST_CUT};

    return cut_includes(cut, PRODUCER_TRANSACTIONAL + producer, o, FIRST_CUT);
}

START_TEST(a_number_changes_neither_outcome_nor_lack_of_a_sequence)
{
    const int64_t numbers[] = {MARKER_UNNUMBERED, 0,        1, MARKER_NUMBERS - 1,
                               MARKER_NUMBERS,    INT64_MAX};

    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        const struct batch b = numbered_marker(0, numbers[i], _i);

        ck_assert(marker_is_commit(&b) == _i && b.base_sequence < 0);
        ck_assert_int_eq(marker_number(&b), numbers[i] % MARKER_NUMBERS);
    }
}
END_TEST

START_TEST(a_commit_before_the_first_cut_includes_its_other_partitions)
{
    const int64_t n = _i == 0 ? 5 : MARKER_NUMBERS - 1 + _i - 1;
    struct transaction_cut cut = {0};

    note(&cut, 1, n - 2, true);
    note(&cut, FIRST_CUT - 1, n, true);
    note(&cut, 2, n - 1, true);
    note(&cut, FIRST_CUT, n + 1, true);
    note(&cut, 3, n + 2, false);
    ck_assert(includes_late(&cut, 0, n) && includes_late(&cut, 0, n - 1));
    ck_assert(!includes_late(&cut, 0, n + 1) && !includes_late(&cut, 1, n));
    cut_release(&cut);
}
END_TEST

START_TEST(before_the_first_cut_the_outcome_alone_decides)
{
    const struct transaction_cut cut = {0};

    for (enum outcome_kind kind = OUTCOME_PLAIN; kind <= OUTCOME_UNKNOWN; kind++)
        ck_assert(cut_includes(&cut, PRODUCER_TRANSACTIONAL,
                               (struct outcome){kind, MARKER_UNNUMBERED, FIRST_CUT - 1},
                               FIRST_CUT) ==
                  (kind == OUTCOME_PLAIN || kind == OUTCOME_COMMITTED));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_number_changes_neither_outcome_nor_lack_of_a_sequence, 0,
                        2);
    tcase_add_loop_test(tc, a_commit_before_the_first_cut_includes_its_other_partitions,
                        0, 3);
    tcase_add_test(tc, before_the_first_cut_the_outcome_alone_decides);
}
