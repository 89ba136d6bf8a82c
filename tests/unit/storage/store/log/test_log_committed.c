/* SPDX-License-Identifier: Apache-2.0
 *
 * The committed offset across restarts: it may be lower than it was, never higher. */
#include "tests/support/suite.h"
#include "tests/unit/storage/store/store_scene.h"

#include <stdlib.h>

static struct scene s;

/* Ten records in five batches are checkpointed; then eight of them are committed. */
static void committed_begin(void)
{
    scene_begin(&s, 1);
    ck_assert_uint_eq(s.options.format, 2);
    for (int i = 0; i < 5; i++)
        scene_append(&s, 0, 2, 100);
    scene_flush(&s);
    log_mark_committed(s.logs[0].log, 8);
}

static void committed_end(void)
{
    scene_end(&s);
}

static int64_t committed_after_crash(void)
{
    scene_crash(&s, SIMDISK_POWER);
    s.failures = 0;
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    return log_committed(s.logs[0].log);
}

START_TEST(a_clean_close_keeps_the_mark)
{
    log_mark_committed(s.logs[0].log, 4);
    scene_restart(&s);
    ck_assert_int_eq(log_committed(s.logs[0].log), 8);
}
END_TEST

START_TEST(an_idle_store_checkpoints_the_mark_once)
{
    uint64_t ops;

    scene_flush(&s);
    ops = simdisk_ops(s.sim);
    scene_flush(&s);
    ck_assert_uint_le(simdisk_ops(s.sim) - ops,
                      41); /* a question for free space per tick */
    ck_assert_int_eq(committed_after_crash(), 8);
}
END_TEST

START_TEST(records_behind_a_truncation_do_not_inherit_the_mark)
{
    scene_flush(&s);
    scene_truncate(&s, 0, 4);
    ck_assert_int_eq(log_committed(s.logs[0].log), 4);
    for (int i = 0; i < 5; i++)
        scene_append(&s, 0, 2, 100);
    scene_settle(&s);
    ck_assert_int_eq(committed_after_crash(), 4);
}
END_TEST

START_TEST(a_store_lists_the_logs_that_it_has_not_opened)
{
    const struct log_id wanted = scene_id(1);
    struct log_id *ids;

    scene_append(&s, 1, 1, 100);
    ck_assert(store_awaits_disk(s.store));
    scene_settle(&s);
    ck_assert(!store_awaits_disk(s.store));
    s.logs[1].exists = false;
    scene_restart(&s);
    ck_assert_uint_eq(store_list_unopened(s.store, &ids), 1);
    ck_assert_mem_eq(ids, &wanted, sizeof wanted);
    free(ids);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, committed_begin, committed_end);
    tcase_add_test(tc, a_clean_close_keeps_the_mark);
    tcase_add_test(tc, an_idle_store_checkpoints_the_mark_once);
    tcase_add_test(tc, records_behind_a_truncation_do_not_inherit_the_mark);
    tcase_add_test(tc, a_store_lists_the_logs_that_it_has_not_opened);
}
