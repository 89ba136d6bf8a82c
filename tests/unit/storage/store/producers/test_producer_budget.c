/* SPDX-License-Identifier: Apache-2.0
 *
 * What very many producers cost a store, and how many it remembers. */
#include "proto/record/build.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/store_scene.h"

static struct scene s;
static size_t evicted, evicted_max;
static int64_t evicted_silent_ms;

static void on_evicted(void *ctx, size_t count, size_t max, int64_t silent_ms)
{
    evicted += count;
    evicted_max = max;
    evicted_silent_ms = silent_ms;
}

/* The first batch of producer `id`: appended if it is new. Returns what the log said. */
static enum status produce_first(struct log *log, int64_t id)
{
    struct build build;
    struct bytes data;
    struct batch b;
    int64_t base, next;
    enum status st;

    build_init(&build);
    build_begin(&build);
    build_add(&build, s.now.wall_ms, (struct bytes){0}, bytes_of("x"), NULL, 0);
    ck_assert(
        !build_finish(&build, CODEC_NONE, (struct build_producer){id, 0, 0}, &data) &&
        !batch_parse(data, &b));
    st = log_check_producer(log, &b, &base, &next);
    if (!st)
        log_append(log, &b, data.data, 1, s.now.wall_ms);
    build_release(&build);
    return st;
}

static void pass_second(void)
{
    s.now.mono_ms += 1000;
    s.now.wall_ms += 1000;
    store_tick(s.store, s.now);
    while (simdisk_pending(s.sim) > 0)
        scene_turn(&s);
}

START_TEST(the_longest_silent_of_all_logs_are_evicted)
{
    thresholds_set("storage/store/producers/producer_budget.c", "BROKER_ENTRIES_MAX",
                   4096);
    scene_begin(&s, 1);
    s.options.shards = 64;
    s.options.on_producers_evicted = on_evicted;
    scene_restart(&s);
    scene_log(&s, 3); /* without producers */
    ck_assert_int_eq(produce_first(scene_log(&s, 2), 100), STATUS_OK);
    for (int64_t id = 0; id < 63; id++) {
        pass_second();
        ck_assert_int_eq(produce_first(scene_log(&s, (unsigned)id % 2), id), STATUS_OK);
    }
    pass_second();
    ck_assert_uint_eq(evicted, 0);
    for (int64_t id = 63; id < 66; id++)
        ck_assert_int_eq(produce_first(scene_log(&s, 0), id), STATUS_OK);
    pass_second();
    ck_assert_uint_eq(evicted, 3);
    ck_assert_uint_eq(evicted_max, 64);
    ck_assert_int_eq(evicted_silent_ms, 63 * 1000);
    ck_assert_uint_eq(log_producer_count(scene_log(&s, 2)), 0);
    ck_assert_int_eq(produce_first(scene_log(&s, 0), 2), STATUS_DUPLICATE_SEQUENCE);
    ck_assert_int_eq(produce_first(scene_log(&s, 1), 1), STATUS_OK);
    scene_end(&s);
    thresholds_draw(0);
}
END_TEST

START_TEST(keys_are_refused_before_young_entries_are_evicted)
{
    int64_t admitted = 0;

    scene_begin(&s, 1);
    s.options.producer_bytes = 80 * (uint64_t)PRODUCER_SINGLE_USE_BYTES;
    s.options.on_producers_evicted = on_evicted;
    scene_restart(&s);
    evicted = 0;
    while (store_admit_single_use(s.store))
        ck_assert(!produce_first(scene_log(&s, 0), PRODUCER_SINGLE_USE + admitted++));
    pass_second();
    ck_assert_int_eq(admitted, 61);
    ck_assert_uint_eq(evicted, 0);
    ck_assert(!store_admit_single_use(s.store));
    s.now.wall_ms += PRODUCER_RETRY_MS;
    pass_second();
    ck_assert_uint_eq(evicted, 11);
    ck_assert(store_admit_single_use(s.store));
    for (int64_t id = 0; id < 50; id++)
        ck_assert(!produce_first(scene_log(&s, 1), id));
    pass_second();
    ck_assert_uint_eq(log_producer_count(scene_log(&s, 0)), 0);
    ck_assert_uint_eq(log_producer_count(scene_log(&s, 1)), 40);
    scene_end(&s);
}
END_TEST

/* Bytes of all checkpoints while 100 new producers a second write once each. */
static uint64_t checkpoint_bytes_for(int64_t producers)
{
    uint64_t bytes = 0, cycles = 0;

    scene_begin(&s, 2);
    s.options.hot_bytes = store_options_default.hot_bytes;
    s.options.journal_file_bytes = 4 * JOURNAL_BUFFER;
    s.config.segment_bytes = 64 * 1024 * 1024;
    scene_restart(&s);
    for (int64_t id = 0; id < producers; id++) {
        ck_assert_int_eq(produce_first(scene_log(&s, 0), id), STATUS_OK);
        if (id % 100 < 99)
            continue;
        pass_second();
        bytes += (s.store->syncs_done - cycles) * s.store->cycle.content_bytes;
        cycles = s.store->syncs_done;
    }
    scene_end(&s);
    return bytes;
}

/* An entry has 28 bytes. A cycle every five seconds would write each 30 times. */
START_TEST(checkpoints_cost_in_proportion_to_the_producers)
{
    uint64_t bytes;

    thresholds_set("storage/store/flush/cycle.c", "CYCLE_CHECKPOINT_BYTES", 16 * 1024);
    bytes = checkpoint_bytes_for(30000);
    ck_assert_uint_ge(bytes / 30000, 28);
    ck_assert_uint_le(bytes / 30000, 4 * 28);
    thresholds_draw(0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, the_longest_silent_of_all_logs_are_evicted);
    tcase_add_test(tc, keys_are_refused_before_young_entries_are_evicted);
    tcase_add_test(tc, checkpoints_cost_in_proportion_to_the_producers);
}
