/* SPDX-License-Identifier: Apache-2.0
 *
 * Compaction of segments that are many times larger than its buffers, checked against a
 * table of each key's newest offset. */
#include "proto/base/memory.h"
#include "proto/base/prng.h"
#include "proto/record/build.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/store_scene.h"

#include <stdlib.h>
#include <string.h>

enum { KEYS = 30000, BATCH_RECORDS = 16, VALUE_MIN = 200, VALUE_MAX = 1800 };

struct table {
    struct scene scene;
    struct log *log;
    struct prng prng;
    int64_t newest[KEYS]; /* offset; -1: the key was never written */
};

static void ignore_durable(void *ctx, struct log *log)
{
}

/* A store with the default options, and one compacted log in it. */
static struct table *table_open(uint64_t seed, int64_t segment_bytes)
{
    struct table *t = must_zalloc(sizeof *t);
    struct scene *s = &t->scene;

    scene_begin(s, seed);
    s->options = store_options_default;
    s->options.format = STORE_FORMAT_NEWEST;
    s->options.on_durable = ignore_durable;
    scene_restart(s);
    s->config.segment_bytes = segment_bytes;
    s->logs[0].keyed = true;
    t->log = scene_log(s, 0);
    prng_init(&t->prng, seed);
    memset(t->newest, -1, sizeof t->newest);
    return t;
}

static void table_append_batch(struct table *t)
{
    static const uint8_t value[VALUE_MAX];
    struct build build;
    struct bytes data;
    struct batch b;

    build_init(&build);
    build_begin(&build);
    for (int i = 0; i < BATCH_RECORDS; i++) {
        const uint32_t key = (uint32_t)prng_below(&t->prng, KEYS);
        const size_t len = VALUE_MIN + prng_below(&t->prng, VALUE_MAX - VALUE_MIN);

        build_add(&build, t->scene.now.wall_ms,
                  (struct bytes){(const uint8_t *)&key, sizeof key},
                  (struct bytes){value, len}, NULL, 0);
        t->newest[key] = log_end(t->log) + i;
    }
    ck_assert_int_eq(
        build_finish(&build, CODEC_NONE, (struct build_producer){-1, -1, -1}, &data),
        STATUS_OK);
    ck_assert_int_eq(batch_parse(data, &b), STATUS_OK);
    log_append(t->log, &b, data.data, 1, t->scene.now.wall_ms);
    build_release(&build);
    scene_settle(&t->scene);
}

/* Runs the store until one compaction has ended, for 100 simulated seconds at most. */
static void table_compact(struct table *t)
{
    struct scene *s = &t->scene;
    struct store_stats stats = {0};

    for (int tick = 0; tick < 100 && stats.compactions == 0; tick++) {
        s->now.mono_ms += 1000;
        s->now.wall_ms += 1000;
        store_tick(s->store, s->now);
        while (simdisk_pending(s->sim) > 0)
            scene_turn(s);
        store_stats(s->store, &stats);
    }
    ck_assert_uint_eq(stats.compactions, 1);
}

/* Counts the batch's records that are the newest of their key. Returns the offset that
 * follows it. */
static int64_t table_check_batch(const struct table *t, struct bytes data, int *found)
{
    struct iterate it;
    struct record r;
    uint32_t key;

    ck_assert_int_eq(iterate_begin(&it, data, 0), STATUS_OK);
    while (iterate_next(&it, &r) == STATUS_OK) {
        memcpy(&key, r.key.data, sizeof key);
        *found += t->newest[key] == r.offset;
    }
    return batch_next_offset(&it.batch);
}

static void table_check(struct table *t)
{
    int written = 0, found = 0;

    for (int64_t at = 0; at < log_end(t->log);) {
        struct log_read r;

        scene_read(&t->scene, 0, at, INT64_MAX, 1, &r);
        ck_assert_int_eq(r.status, STATUS_OK);
        at = table_check_batch(t, (struct bytes){r.slices[0].data, r.slices[0].len},
                               &found);
        log_read_release(&r);
    }
    for (int key = 0; key < KEYS; key++)
        written += t->newest[key] >= 0;
    ck_assert_int_eq(found, written);
}

START_TEST(the_first_compaction_after_a_start_keeps_every_key)
{
    enum { SEGMENT_BYTES = 100 * 1024 * 1024 };
    struct table *t = table_open((uint64_t)_i, SEGMENT_BYTES);

    while (log_segment_count(t->log) < 2)
        table_append_batch(t);
    scene_flush(&t->scene);
    table_compact(t);
    table_check(t);
    ck_assert_uint_lt(log_bytes(t->log), SEGMENT_BYTES / 2);
    scene_end(&t->scene);
    free(t);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, the_first_compaction_after_a_start_keeps_every_key, 1, 4);
}
