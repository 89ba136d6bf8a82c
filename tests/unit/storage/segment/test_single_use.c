/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * The table of idempotency keys, against a plain array. */
#include "proto/base/prng.h"
#include "storage/segment/single_use.h"
#include "tests/support/suite.h"

enum { STEPS = 6000 };

static const int64_t start_ms = INT64_C(1700000000500);
static struct single_use_batch model[STEPS];
static size_t first, end;

static void compare(const struct single_use *t, size_t added)
{
    ck_assert_uint_eq(t->count, end - first);
    for (size_t i = 0; i < added; i++) {
        const struct single_use_batch *found = single_use_find(t, model[i].id);

        if (i >= first && i < end
                ? found != single_use_at(t, i - first) || found->base != model[i].base
                : found != NULL)
            ck_abort_msg("entry %zu of %zu to %zu", i, first, end);
    }
}

START_TEST(it_finds_what_was_added_and_not_removed)
{
    struct single_use t = {0};
    struct prng random;
    size_t added = 0;

    prng_init(&random, (uint64_t)_i);
    first = end = 0;
    for (int64_t step = 0; step < STEPS; step++) {
        const uint64_t choice = prng_below(&random, 100);

        if (choice < (step < STEPS / 2 ? 80 : 10) || first == end) {
            model[end] = (struct single_use_batch){(int64_t)(prng_next(&random) >> 1),
                                                   (int64_t)end * 3, 3, 0};
            single_use_add(&t, model[end].id, model[end].base, 3, start_ms);
            added = ++end > added ? end : added;
        } else if (choice < 95) {
            single_use_evict_oldest(&t);
            first++;
        } else {
            single_use_cut(&t, model[--end].base + 2);
        }
        if (step % 97 == 0)
            compare(&t, added);
    }
    single_use_release(&t);
}
END_TEST

START_TEST(unknown_and_future_times_count_from_the_first_expiry)
{
    struct single_use t = {0};

    single_use_add(&t, 1, 0, 1, _i ? start_ms + 1000000 : -1);
    ck_assert_int_eq(single_use_heard_ms(single_use_at(&t, 0)),
                     _i ? start_ms + 1000500 : -1);
    single_use_expire(&t, 5000, start_ms);
    single_use_expire(&t, 5000, start_ms + 5499);
    ck_assert_uint_eq(t.count, 1);
    single_use_expire(&t, 5000, start_ms + 5500);
    ck_assert_uint_eq(t.count, 0);
    single_use_release(&t);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, it_finds_what_was_added_and_not_removed, 0, 4);
    tcase_add_loop_test(tc, unknown_and_future_times_count_from_the_first_expiry, 0, 2);
}
