/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/image.h"
#include "broker/core/metadata/terms.h"
#include "tests/support/suite.h"

static struct terms terms;

/* Epoch 2n begins at offset 10(n - 1), and has the token 100 + 2n. */
static void terms_fill(int32_t count)
{
    for (int32_t n = 1; n <= count; n++)
        terms_append(&terms, (struct term){2 * n, 1, (int64_t)10 * (n - 1),
                                           100 + 2 * (uint64_t)n});
}

static void terms_end(void)
{
    terms_release(&terms);
}

START_TEST(a_log_lacks_other_epochs_other_tokens_and_records_behind_a_terms_end)
{
    terms_fill(3);
    ck_assert(!terms_lack(&terms, 25, 4, 104, 20));
    ck_assert(!terms_lack(&terms, 25, 4, 0, 20)); /* an older release's term */
    ck_assert(!terms_lack(&terms, 25, 6, 106, 25));
    ck_assert(terms_lack(&terms, 25, 4, 104, 21));
    ck_assert(terms_lack(&terms, 25, 6, 106, 26));
    ck_assert(terms_lack(&terms, 25, 4, 999, 11));
    ck_assert(terms_lack(&terms, 25, 5, 105, 11));
    ck_assert(terms_lack(&terms, 25, 1, 101, 1));
}
END_TEST

START_TEST(terms_that_were_dropped_prove_nothing_but_the_founding_stays)
{
    terms_fill(257);
    ck_assert_uint_eq(terms.count, 256);
    ck_assert_ptr_null(terms_at(&terms, 9));
    ck_assert(!terms_lack(&terms, 3000, 2, 999, 5));
    ck_assert_uint_eq(terms.founding_token, 102);
}
END_TEST

START_TEST(a_truncation_to_zero_undoes_the_founding)
{
    terms_fill(2);
    terms_truncate(&terms, 10);
    ck_assert_int_eq(terms_at(&terms, 50)->epoch, 2);
    ck_assert_uint_eq(terms.founding_token, 102);
    terms_truncate(&terms, 0);
    ck_assert_uint_eq(terms.count, 0);
    ck_assert_uint_eq(terms.founding_token, 0);
}
END_TEST

static void terms_apply_to(void *image, struct bytes record)
{
    ck_assert_int_eq(image_apply(image, -1, record, NULL), STATUS_OK);
}

START_TEST(a_snapshot_keeps_the_terms_and_the_founding)
{
    struct image from, to;

    image_init(&from);
    image_init(&to);
    terms_fill(300);
    terms_copy(&from.terms, &terms);
    image_snapshot(&from, terms_apply_to, &to);
    ck_assert_uint_eq(to.terms.count, terms.count);
    ck_assert_mem_eq(to.terms.list, terms.list, terms.count * sizeof *terms.list);
    ck_assert_uint_eq(to.terms.founding_token, 102);
    ck_assert_int_eq(to.controller_epoch, 600);
    image_release(&from);
    image_release(&to);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, terms_end);
    tcase_add_test(tc,
                   a_log_lacks_other_epochs_other_tokens_and_records_behind_a_terms_end);
    tcase_add_test(tc, terms_that_were_dropped_prove_nothing_but_the_founding_stays);
    tcase_add_test(tc, a_truncation_to_zero_undoes_the_founding);
    tcase_add_test(tc, a_snapshot_keeps_the_terms_and_the_founding);
}
