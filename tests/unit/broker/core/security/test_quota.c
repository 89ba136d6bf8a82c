/* SPDX-License-Identifier: Apache-2.0
 *
 * An operator limits users and clients; who uses more is read from more slowly. */
#include "broker/core/security/quota.h"

#include "tests/support/suite.h"

#include <math.h>
#include <string.h>

static struct quota_table table;

static void begin(void)
{
    quota_table_init(&table);
}

static void end(void)
{
    quota_table_release(&table);
}

static const struct quota_who alice = {"alice", "app", "192.0.2.1"};

/* 0: none. */
static double limit(const struct quota_who *connection, enum quota_key key)
{
    struct quota_who whose;
    double rate;

    return quota_find(&table, connection, key, &rate, &whose) ? rate : 0;
}

/* Kafka's order of eight, from the last to the first: each one added beats those before,
 * whose use is counted by the parts that it looks at. */
START_TEST(the_closest_limit_holds)
{
    static const struct {
        struct quota_who who;
        bool by_user, by_client;
    } rows[] = {
        {{.client_id = QUOTA_DEFAULT}, false, true},
        {{.client_id = "app"}, false, true},
        {{.user = QUOTA_DEFAULT}, true, false},
        {{.user = QUOTA_DEFAULT, .client_id = QUOTA_DEFAULT}, true, true},
        {{.user = QUOTA_DEFAULT, .client_id = "app"}, true, true},
        {{.user = "alice"}, true, false},
        {{.user = "alice", .client_id = QUOTA_DEFAULT}, true, true},
        {{.user = "alice", .client_id = "app"}, true, true},
    };

    ck_assert_double_eq(limit(&alice, QUOTA_FETCH), 0);
    for (size_t i = 0; i < 8; i++) {
        struct quota_who whose;
        double rate;

        quota_set(&table, &rows[i].who, QUOTA_FETCH, (double)i + 1);
        ck_assert(quota_find(&table, &alice, QUOTA_FETCH, &rate, &whose));
        ck_assert_double_eq(rate, (double)i + 1);
        ck_assert((whose.user != NULL) == rows[i].by_user);
        ck_assert((whose.client_id != NULL) == rows[i].by_client);
        ck_assert_ptr_null(whose.address);
    }
    /* Another key is looked for on its own. */
    ck_assert_double_eq(limit(&alice, QUOTA_PRODUCE), 0);
    quota_set(&table, &rows[0].who, QUOTA_PRODUCE, 77);
    ck_assert_double_eq(limit(&alice, QUOTA_PRODUCE), 77);
    for (size_t i = 8; i-- > 0;) {
        ck_assert_double_eq(limit(&alice, QUOTA_FETCH), (double)i + 1);
        ck_assert(quota_unset(&table, &rows[i].who, QUOTA_FETCH));
        ck_assert(!quota_unset(&table, &rows[i].who, QUOTA_FETCH));
    }
    ck_assert_double_eq(limit(&alice, QUOTA_FETCH), 0);
    ck_assert_double_eq(limit(&alice, QUOTA_PRODUCE), 77);
}
END_TEST

START_TEST(others_have_limits_of_their_own)
{
    const struct quota_who bob = {"bob", "app", "192.0.2.2"};

    quota_set(&table, &(struct quota_who){.user = "alice"}, QUOTA_PRODUCE, 5);
    quota_set(&table, &(struct quota_who){.client_id = "alice"}, QUOTA_PRODUCE, 6);
    quota_set(&table, &(struct quota_who){.address = "192.0.2.1"}, QUOTA_CONNECTIONS, 7);
    ck_assert_double_eq(limit(&bob, QUOTA_PRODUCE), 0);
    ck_assert_double_eq(limit(&bob, QUOTA_CONNECTIONS), 0);
    ck_assert_double_eq(limit(&alice, QUOTA_CONNECTIONS), 7);
    quota_set(&table, &(struct quota_who){.address = QUOTA_DEFAULT}, QUOTA_CONNECTIONS,
              8);
    ck_assert_double_eq(limit(&bob, QUOTA_CONNECTIONS), 8);
    ck_assert_double_eq(limit(&alice, QUOTA_CONNECTIONS), 7);
}
END_TEST

START_TEST(what_cannot_be_a_limit_is_refused)
{
    static const struct {
        struct quota_who who;
        enum quota_key key;
        double rate;
        bool is_good;
    } rows[] = {
        {{.user = "a"}, QUOTA_FETCH, 1, true},
        {{.user = "a", .client_id = QUOTA_DEFAULT}, QUOTA_TIME, 0.5, true},
        {{.address = "fd00::1"}, QUOTA_CONNECTIONS, 0, true},
        {{.address = QUOTA_DEFAULT}, QUOTA_CONNECTIONS, 1, true},
        {{.user = NULL}, QUOTA_FETCH, 1, false},
        {{.user = "a"}, QUOTA_CONNECTIONS, 1, false},
        {{.address = "fd00::1"}, QUOTA_FETCH, 1, false},
        {{.address = "broker.example"}, QUOTA_CONNECTIONS, 1, false},
        {{.user = "a", .address = "fd00::1"}, QUOTA_CONNECTIONS, 1, false},
        {{.user = "a"}, QUOTA_FETCH, -1, false},
        {{.user = "a"}, QUOTA_FETCH, NAN, false},
        {{.user = "a"}, QUOTA_FETCH, INFINITY, false},
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char why[160] = "";

        ck_assert_msg((quota_judge(&rows[i].who, rows[i].key, rows[i].rate, why) ==
                       STATUS_OK) == rows[i].is_good,
                      "row %zu: %s", i, why);
        ck_assert((strlen(why) == 0) == rows[i].is_good);
    }
    for (unsigned i = 0; i < QUOTA_KEYS; i++) {
        enum quota_key key;

        ck_assert(quota_key_of(quota_name((enum quota_key)i), &key) && key == i);
    }
    ck_assert(!quota_key_of("", &(enum quota_key){QUOTA_FETCH}));
}
END_TEST

enum { START_MS = 1000000, PATIENCE_MS = 25000 };

static struct quota_bucket full_bucket(double rate)
{
    struct quota_bucket b = {0};

    quota_refill(&b, rate, START_MS);
    return b;
}

/* 100 a second: ten seconds' worth at once, then each piece is waited for. */
START_TEST(a_burst_is_free_and_then_the_rate_is_kept)
{
    struct quota_bucket b = full_bucket(100);

    ck_assert_int_eq(quota_delay_ms(&b, 1000, PATIENCE_MS), 0);
    b.balance -= 1000;
    ck_assert_int_eq(quota_delay_ms(&b, 50, PATIENCE_MS), 500);
    quota_refill(&b, 100, START_MS + 250);
    ck_assert_int_eq(quota_delay_ms(&b, 50, PATIENCE_MS), 250);
    quota_refill(&b, 100, START_MS); /* the clock of another shard */
    ck_assert_int_eq(quota_delay_ms(&b, 50, PATIENCE_MS), 250);
    /* After a pause there is as much again, not more. */
    quota_refill(&b, 100, START_MS + 100000);
    ck_assert_int_eq(quota_delay_ms(&b, 1001, PATIENCE_MS), 10);
}
END_TEST

START_TEST(a_client_that_waits_gets_its_rate)
{
    struct quota_bucket b = full_bucket(5000);
    int64_t now_ms = START_MS;
    double sent = 0;

    while (now_ms < START_MS + 1000000) {
        now_ms += quota_delay_ms(&b, 700, PATIENCE_MS);
        b.balance -= 700;
        sent += 700;
        quota_refill(&b, 5000, now_ms);
    }
    ck_assert_double_eq_tol(sent, 5000.0 * (1000 + 10), 1000);
}
END_TEST

START_TEST(debt_is_repaid_in_full_at_the_current_rate)
{
    struct quota_bucket b = full_bucket(1);

    b.balance -= 200;
    ck_assert_int_eq(quota_delay_ms(&b, 0, 0), 190000);
    quota_refill(&b, 10, START_MS + 90000);
    ck_assert_int_eq(quota_delay_ms(&b, 0, 0), 10000);
}
END_TEST

START_TEST(an_amount_above_the_burst_is_due_within_the_patience)
{
    struct quota_bucket b = full_bucket(100);

    ck_assert_int_eq(quota_delay_ms(&b, 3000, PATIENCE_MS), 20000);
    ck_assert_int_eq(quota_delay_ms(&b, 1e9, PATIENCE_MS), PATIENCE_MS);
    b.balance = -2000; /* a burst is covered in 30 s */
    ck_assert_int_eq(quota_delay_ms(&b, 1e9, PATIENCE_MS), 30000);
}
END_TEST

START_TEST(extreme_rates_give_finite_delays)
{
    struct quota_bucket b = full_bucket(0);

    ck_assert_int_eq(quota_delay_ms(&b, 1, PATIENCE_MS), QUOTA_DELAY_MAX_MS);
    b = full_bucket(1e-300);
    b.balance -= 1e300;
    ck_assert_int_eq(quota_delay_ms(&b, 1, PATIENCE_MS), QUOTA_DELAY_MAX_MS);
    b = full_bucket(1e308);
    quota_refill(&b, 1e308, START_MS + 5000);
    ck_assert_int_eq(quota_delay_ms(&b, 1e18, PATIENCE_MS), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, the_closest_limit_holds);
    tcase_add_test(tc, others_have_limits_of_their_own);
    tcase_add_test(tc, what_cannot_be_a_limit_is_refused);
    tcase_add_test(tc, a_burst_is_free_and_then_the_rate_is_kept);
    tcase_add_test(tc, a_client_that_waits_gets_its_rate);
    tcase_add_test(tc, debt_is_repaid_in_full_at_the_current_rate);
    tcase_add_test(tc, an_amount_above_the_burst_is_due_within_the_patience);
    tcase_add_test(tc, extreme_rates_give_finite_delays);
}
