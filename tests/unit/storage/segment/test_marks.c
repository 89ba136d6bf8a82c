/* SPDX-License-Identifier: Apache-2.0
 *
 * Readers find again where others and they themselves have been, and nothing else. */
#include "storage/segment/marks.h"
#include "tests/support/suite.h"

/* Batch i: 10 records in 1,000 bytes. */
static struct marked batch(uint64_t i)
{
    return (struct marked){10 * i, 1000 * i};
}

/* Who goes on where a read ended finds the place; of those in between only some are kept.
 */
START_TEST(ends_of_reads_are_found)
{
    struct marks m = {0};
    uint64_t position;

    for (uint64_t i = 0; i < 1000; i++)
        marks_pass(&m, batch(i), i % 500 == 3);
    ck_assert_uint_lt(m.count, 12);
    ck_assert(marks_find(&m, 30, &position));
    ck_assert_uint_eq(position, 3000);
    ck_assert(marks_find(&m, 5030, &position));
    ck_assert_uint_eq(position, 503000);
    ck_assert(!marks_find(&m, 5020, &position));
    ck_assert(!marks_find(&m, 31, &position));
    marks_release(&m);
}
END_TEST

/* An answer ends at a mark, within its bytes and before what it may not have. */
START_TEST(answers_end_at_marks)
{
    struct marks m = {0};

    ck_assert_uint_eq(marks_before(&m, 1000, 1000).position, 0);
    for (uint64_t i = 0; i < 1000; i++)
        marks_pass(&m, batch(i), false);
    for (uint64_t i = 200; i < 1000; i++) {
        const struct marked by_bytes = marks_before(&m, 1000 * i + 999, UINT64_MAX);
        const struct marked by_offset = marks_before(&m, UINT64_MAX, 10 * i);

        ck_assert_uint_le(by_bytes.position, 1000 * i);
        ck_assert_uint_gt(by_bytes.position + MARKS_APART + 1000, 1000 * i);
        ck_assert_uint_eq(by_bytes.position, 100 * by_bytes.offset);
        ck_assert_uint_eq(by_offset.position, by_bytes.position);
    }
    marks_release(&m);
}
END_TEST

/* Whatever order they come in, marks stand in order and once; a cut takes those behind
 * it; there are never too many. */
START_TEST(marks_stay_in_order)
{
    struct marks m = {0};
    uint64_t position;

    for (uint64_t i = 0; i < 3 * MARKS_MAX; i++)
        marks_pass(&m, batch(i * 7919 % 20011), true);
    ck_assert_uint_eq(m.count, MARKS_MAX);
    for (uint32_t i = 1; i < m.count; i++)
        ck_assert(m.all[i - 1].position < m.all[i].position &&
                  m.all[i - 1].offset < m.all[i].offset);
    marks_cut(&m, 1000 * 7919);
    ck_assert(marks_find(&m, 10 * 7919, &position));
    ck_assert_uint_eq(marks_before(&m, UINT64_MAX, UINT64_MAX).offset, 10 * 7919);
    marks_release(&m);
}
END_TEST

START_TEST(repeated_reads_add_no_marks)
{
    struct marks m = {0};

    for (int reader = 0; reader < 3; reader++) {
        marks_pass(&m, (struct marked){0, 0}, false);
        marks_pass(&m, (struct marked){1, MARKS_APART - 1}, false); /* too near */
        marks_pass(&m, (struct marked){2, MARKS_APART}, false);
        marks_pass(&m, (struct marked){3, MARKS_APART + 1}, true);
        ck_assert_uint_eq(m.count, 3);
        ck_assert_uint_eq(m.all[1].offset, 2);
    }
    marks_release(&m);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, ends_of_reads_are_found);
    tcase_add_test(tc, answers_end_at_marks);
    tcase_add_test(tc, marks_stay_in_order);
    tcase_add_test(tc, repeated_reads_add_no_marks);
}
