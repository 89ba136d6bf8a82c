/* SPDX-License-Identifier: Apache-2.0
 *
 * What a benchmark says is in its way. */
#include "tools/leat/bench/bench_use.h"

#include "tests/support/suite.h"

#include <unistd.h>

static const char *limit(double disk, double loopback, double shard, double client,
                         double processors, double others)
{
    const struct use u = {disk, loopback, shard, client, processors, others};

    return use_name(use_limit(&u));
}

/* Whatever is nearly used up. A busy thread says nothing where there is no processor left
 * to run on. */
START_TEST(what_is_used_up_is_the_limit)
{
    ck_assert_str_eq(limit(0.9, 0.1, 0.95, 0.5, 0.7, 0), "disk");
    ck_assert_str_eq(limit(0.9, 0.1, 0.6, 0.7, 0.97, 0.5), "disk");
    ck_assert_str_eq(limit(0.1, 0.85, 0.5, 0.5, 0.7, 0), "loopback");
    ck_assert_str_eq(limit(0.3, 0.1, 0.95, 0.9, 0.7, 0), "shard");
    ck_assert_str_eq(limit(0.3, 0.1, 0.95, 0.99, 0.7, 0), "client");
    ck_assert_str_eq(limit(0.3, 0.1, 0.95, 0.9, 0.97, 0.1), "processors");
    ck_assert_str_eq(limit(0.3, 0.1, 0.3, 0.3, 0.97, 0.6), "others");
    ck_assert_str_eq(limit(0.3, 0.1, 0.6, 0.7, 0.7, 0), "nothing");
    ck_assert_str_eq(limit(-1, -1, -1, 0.9, 0.2, 0), "client"); /* a broker elsewhere */
}
END_TEST

/* In two seconds: threads that worked for 1.8 s and 0.2 s, one of them new; half of what
 * the disk can do, a tenth of the network. */
START_TEST(use_is_what_lies_between_two_looks)
{
    const struct probe p = {.disk_bytes_per_s = 1e6, .loopback_bytes_per_s = 1e7};
    const uint64_t second = (uint64_t)sysconf(_SC_CLK_TCK);
    const struct use_look from = {.at_us = 5000000,
                                  .broker = {1, {{7, 40 * second}}},
                                  .client = {1, {{9, 3 * second}}},
                                  .written = 1000,
                                  .busy = 100,
                                  .idle = 100};
    const struct use_look to = {.at_us = 7000000,
                                .broker = {2, {{8, second * 9 / 5}, {7, 40 * second}}},
                                .client = {1, {{9, 3 * second + second / 5}}},
                                .written = 1001000,
                                .busy = 100 + 3 * second,
                                .idle = 100 + second};
    const struct use u = use_between(&from, &to, &p, 2000000);

    ck_assert_double_eq_tol(u.disk, 0.5, 0.001);
    ck_assert_double_eq_tol(u.loopback, 0.1, 0.001);
    ck_assert_double_eq_tol(u.shard, 0.9, 0.001);
    ck_assert_double_eq_tol(u.client, 0.1, 0.001);
    ck_assert_double_eq_tol(u.processors, 0.75, 0.001);
    ck_assert_double_eq_tol(u.others, 0.25, 0.001);
}
END_TEST

/* This process works, so it is seen. */
START_TEST(own_work_is_seen)
{
    static struct use_look from, to;
    const struct probe p = {0};
    struct use u;

    use_take(&from, getpid());
    do {
        use_take(&to, getpid());
        u = use_between(&from, &to, &p, 0);
    } while ((u.client <= 0 || u.shard <= 0 || u.processors <= 0) &&
             to.at_us - from.at_us < 10000000);
    ck_assert_double_gt(u.client, 0);
    ck_assert_double_gt(u.shard, 0);
    ck_assert_double_gt(u.processors, 0);
    ck_assert_double_lt(u.disk, 0); /* no probe */
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, what_is_used_up_is_the_limit);
    tcase_add_test(tc, use_is_what_lies_between_two_looks);
    tcase_add_test(tc, own_work_is_seen);
}
