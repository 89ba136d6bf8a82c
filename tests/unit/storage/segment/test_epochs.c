/* SPDX-License-Identifier: Apache-2.0
 *
 * Where each leader epoch begins, and what a follower is told about it. */
#include "storage/segment/epochs.h"
#include "tests/support/suite.h"

#include <stdlib.h>

/* Epochs 1 at 0, 3 at 10, 4 at 25. */
static struct epochs three(void)
{
    struct epochs e = {0};

    epochs_note(&e, 1, 0);
    epochs_note(&e, 1, 5);
    epochs_note(&e, 3, 10);
    epochs_note(&e, 4, 25);
    return e;
}

static void expect_end(const struct epochs *e, int32_t epoch, int32_t found, int64_t end)
{
    int32_t f;
    int64_t o;

    epochs_end(e, epoch, 40, &f, &o);
    ck_assert_int_eq(f, found);
    ck_assert_int_eq(o, end);
}

START_TEST(an_epoch_ends_where_the_next_begins)
{
    struct epochs e = three();

    expect_end(&e, 0, -1, -1);
    expect_end(&e, 1, 1, 10);
    expect_end(&e, 2, 1, 10);
    expect_end(&e, 3, 3, 25);
    expect_end(&e, 4, 4, 40);
    expect_end(&e, 9, 4, 40);
    ck_assert_int_eq(epochs_last(&e), 4);
    epochs_release(&e);
    expect_end(&e, 3, -1, -1);
    ck_assert_int_eq(epochs_last(&e), -1);
}
END_TEST

/* Batches 0, 1, 2... with these epochs; `right` is what is believed of them. */
static void expect_heard(const char *said, const char *right)
{
    struct epochs_heard heard = {0};
    struct epochs e = {0};
    int64_t until;

    for (int64_t i = 0; said[i] != '\0'; i++)
        epochs_hear(&e, &heard, said[i] - '0', i);
    for (int64_t i = 0; right[i] != '\0'; i++)
        ck_assert_msg(epochs_at(&e, i, &until) == right[i] - '0', "%s at %d", said,
                      (int)i);
    epochs_release(&e);
}

START_TEST(an_epoch_that_turned_is_not_believed)
{
    expect_heard("11223344", "11223344");
    expect_heard("11911344", "11111344");
    expect_heard("11922", "11122");
    expect_heard("11912", "11112");
    expect_heard("911", "111");
    expect_heard("33133", "33333");
    expect_heard("113133", "113333");
    expect_heard("/11", "111"); /* below 0 */
    expect_heard("115", "115");
}
END_TEST

START_TEST(truncation_takes_epochs_back)
{
    struct epochs e = three();

    epochs_truncate(&e, 25);
    ck_assert_int_eq(epochs_last(&e), 3);
    epochs_truncate(&e, 11);
    ck_assert_int_eq(epochs_last(&e), 3);
    epochs_truncate(&e, 10);
    ck_assert_int_eq(epochs_last(&e), 1);
    epochs_note(&e, 7, 10);
    expect_end(&e, 1, 1, 10);
    epochs_truncate(&e, 0);
    ck_assert_int_eq(epochs_last(&e), -1);
    epochs_release(&e);
}
END_TEST

START_TEST(trimming_moves_the_first_epoch)
{
    struct epochs e = three();

    epochs_trim(&e, 12);
    ck_assert_uint_eq(e.count, 2);
    ck_assert_int_eq(e.list[0].epoch, 3);
    ck_assert_int_eq(e.list[0].offset, 12);
    expect_end(&e, 1, -1, -1);
    expect_end(&e, 3, 3, 25);
    epochs_trim(&e, 25);
    ck_assert_uint_eq(e.count, 1);
    expect_end(&e, 3, -1, -1);
    expect_end(&e, 4, 4, 40);
    epochs_trim(&e, 39);
    ck_assert_int_eq(e.list[0].offset, 39);
    epochs_release(&e);
}
END_TEST

/* A leader that never wrote leaves no trace when the next one begins at its offset. */
START_TEST(an_epoch_without_records_is_replaced)
{
    struct epochs e = three();

    epochs_note(&e, 6, 40);
    epochs_note(&e, 8, 40);
    ck_assert_uint_eq(e.count, 4);
    expect_end(&e, 6, 4, 40);
    epochs_note(&e, 5, 41);
    ck_assert_int_eq(epochs_last(&e), 8);
    epochs_release(&e);
}
END_TEST

START_TEST(a_denied_epoch_goes_unless_it_is_the_only_one)
{
    struct epochs list = {0};

    epochs_deny_last(&list, 1);
    ck_assert_int_eq(epochs_last(&list), -1);
    epochs_note(&list, 5, 0);
    epochs_note(&list, 9, 10);
    epochs_deny_last(&list, 6);
    ck_assert_int_eq(epochs_last(&list), 5);
    epochs_deny_last(&list, 3);
    ck_assert_int_eq(epochs_last(&list), 3);
    epochs_release(&list);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_denied_epoch_goes_unless_it_is_the_only_one);
    tcase_add_test(tc, an_epoch_ends_where_the_next_begins);
    tcase_add_test(tc, an_epoch_that_turned_is_not_believed);
    tcase_add_test(tc, truncation_takes_epochs_back);
    tcase_add_test(tc, trimming_moves_the_first_epoch);
    tcase_add_test(tc, an_epoch_without_records_is_replaced);
}
