/* SPDX-License-Identifier: Apache-2.0
 *
 * The model of leat verify --transactions reports each violation, and only that. */
#include "tools/leat/verify/verify_round.h"

#include "tests/support/suite.h"

/* One transaction of two records. In `reads`, a digit is the index of a record, x one of
 * another run, and | the end of the round. */
static const struct {
    const char *reads;
    int64_t offset;
    enum round_outcome outcome;
    enum tally_row violated;
} cases[] = {
    {"01|", 1, OUTCOME_COMMITTED, TALLY_ROWS},
    {"|", 0, OUTCOME_ABORTED, TALLY_ROWS},
    {"01|", 1, OUTCOME_UNKNOWN, TALLY_ROWS},
    {"|", 0, OUTCOME_UNKNOWN, TALLY_ROWS},
    {"|", 1, OUTCOME_COMMITTED, TALLY_LOST},
    {"1|", 1, OUTCOME_UNKNOWN, TALLY_LOST},
    {"011|", 1, OUTCOME_COMMITTED, TALLY_STORED_TWICE},
    {"10|", 1, OUTCOME_COMMITTED, TALLY_DISORDER},
    {"012|", 1, OUTCOME_COMMITTED, TALLY_FOREIGN},
    {"01x|", 1, OUTCOME_COMMITTED, TALLY_FOREIGN},
    {"0", 0, OUTCOME_OPEN, TALLY_READ_UNCOMMITTED},
    {"0|", 0, OUTCOME_ABORTED, TALLY_READ_UNCOMMITTED},
    {"|0", 0, OUTCOME_ABORTED, TALLY_READ_UNCOMMITTED},
    {"01|", 0, OUTCOME_COMMITTED, TALLY_WRONG_OFFSET},
    {"|", 1, OUTCOME_ABORTED, TALLY_WRONG_OFFSET},
    {"|", 1, OUTCOME_UNKNOWN, TALLY_WRONG_OFFSET},
};

START_TEST(reads_and_offsets_must_match_the_outcome)
{
    struct tally tally = {0};
    struct round r = {.run = 7, .tally = &tally}, other = {.run = 8};
    struct round_transaction *t = round_begin(&r, 0);
    char value[ROUND_VALUE_BYTES + 1];

    t->records = 2;
    if (cases[_i].outcome != OUTCOME_OPEN)
        round_end(&r, t, cases[_i].outcome);
    for (const char *at = cases[_i].reads; *at; at++) {
        round_value(*at == 'x' ? &other : &r, 1, *at == 'x' ? 0 : (unsigned)(*at - '0'),
                    value);
        if (*at == '|')
            round_close(&r, (int64_t[ROUND_WRITERS]){cases[_i].offset});
        else
            round_read(&r, &(leat_record){.value = {value, ROUND_VALUE_BYTES}});
    }
    for (unsigned row = 0; row < TALLY_ROWS; row++)
        ck_assert_msg(!tally_texts[row].promised ||
                          (tally.counts[row] > 0) == (row == cases[_i].violated),
                      "%s", tally_texts[row].word);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, reads_and_offsets_must_match_the_outcome, 0,
                        sizeof cases / sizeof *cases);
}
