/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/suite.h"
#include "tools/leat/backup/tombstone_guard.h"

enum { RETENTION_MS = 1000 };

/* Long after the retention. */
static bool admit(struct tombstone_guard *g, int64_t offset, struct guard_source source)
{
    const struct guard_response r = {source, offset, true,
                                     true,   0,      9 * (int64_t)RETENTION_MS};

    return guard_admit(g, &r, RETENTION_MS);
}

START_TEST(tombstones_may_go_where_the_copy_was_compacted_or_is_past)
{
    struct tombstone_guard g = {0};

    ck_assert(admit(&g, 0, (struct guard_source){1, 100, 50}));
    ck_assert(admit(&g, 10, (struct guard_source){1, 200, 100}));
    ck_assert(admit(&g, 200, (struct guard_source){1, 300, 200}));
    ck_assert(!admit(&g, 210, (struct guard_source){1, 300, 211}));
}
END_TEST

START_TEST(only_a_new_source_is_compared_again)
{
    struct tombstone_guard g = {0};

    ck_assert(admit(&g, 0, (struct guard_source){1, 0, 100}));
    ck_assert(admit(&g, 10, (struct guard_source){1, 0, 100}));
    ck_assert(!admit(&g, 20, (struct guard_source){2, 0, 100}));
}
END_TEST

START_TEST(records_from_a_less_compacted_leader_count)
{
    struct tombstone_guard g = {0};

    ck_assert(admit(&g, 0, (struct guard_source){1, 100, 100}));
    ck_assert(admit(&g, 10, (struct guard_source){2, 20, 0}));
    ck_assert(!admit(&g, 30, (struct guard_source){1, 100, 100}));
}
END_TEST

START_TEST(an_older_source_is_judged_by_time_and_gaps)
{
    struct guard_response r = {.has_batches = true, .has_gaps = true, .asked_ms = 5};
    struct tombstone_guard g = {0};

    ck_assert(guard_admit(&g, &r, RETENTION_MS));
    r.asked_ms = r.now_ms = 5 + RETENTION_MS;
    ck_assert(guard_admit(&g, &r, RETENTION_MS));
    r.now_ms++;
    ck_assert(guard_admit(&g, &r, INT64_MAX));
    r.has_gaps = false;
    ck_assert(guard_admit(&g, &r, RETENTION_MS));
    r.has_gaps = true;
    ck_assert(!guard_admit(&g, &r, RETENTION_MS));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, tombstones_may_go_where_the_copy_was_compacted_or_is_past);
    tcase_add_test(tc, only_a_new_source_is_compared_again);
    tcase_add_test(tc, records_from_a_less_compacted_leader_count);
    tcase_add_test(tc, an_older_source_is_judged_by_time_and_gaps);
}
