/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/storage/store/table_scene.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/record/build.h"
#include "storage/store/compaction/compact.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

enum { RUN_TICKS_MAX = 200 };

static void table_on_durable(void *ctx, struct log *log)
{
}

static void table_on_compacted(void *ctx, struct log *log,
                               const struct store_compaction *c)
{
    struct table *t = container_of(ctx, struct table, scene);

    t->runs++;
    t->failed_runs += c->status != STATUS_OK;
    t->report = *c;
}

struct table *table_open(uint64_t seed, int64_t segment_bytes)
{
    struct table *t = must_zalloc(sizeof *t);
    struct scene *s = &t->scene;
    struct store_options options = store_options_default;

    scene_begin(s, seed);
    options.format = STORE_FORMAT_NEWEST;
    options.on_durable = table_on_durable;
    options.on_compacted = table_on_compacted;
    options.on_failed = s->options.on_failed;
    options.ctx = s;
    s->options = options;
    scene_restart(s);
    s->config.segment_bytes = segment_bytes;
    s->config.dirty_ppm_min = 0;
    s->logs[0].keyed = true;
    t->log = scene_log(s, 0);
    prng_init(&t->prng, seed);
    t->keys = TABLE_KEYS_MAX;
    t->batch_records = 16;
    t->value_min = 200;
    t->value_max = 1800;
    memset(t->rows, -1, sizeof t->rows);
    return t;
}

void table_close(struct table *t)
{
    ck_assert_uint_eq(t->scene.failures, 0);
    scene_end(&t->scene);
    free(t);
}

void table_restart(struct table *t)
{
    scene_restart(&t->scene);
    t->log = scene_log(&t->scene, 0);
}

void table_append_batch(struct table *t)
{
    uint8_t *value = must_alloc((size_t)t->value_max);
    struct build build;
    struct bytes data;
    struct batch b;

    build_init(&build);
    build_begin(&build);
    for (int i = 0; i < t->batch_records; i++) {
        const uint32_t key = (uint32_t)prng_below(&t->prng, t->keys);
        const uint64_t spread = (uint64_t)(t->value_max - t->value_min) + 1;
        struct table_row *row = &t->rows[key];
        struct bytes v = {value, (size_t)t->value_min + prng_below(&t->prng, spread)};

        *row = (struct table_row){log_end(t->log) + i, (int32_t)v.len};
        memset(value, (uint8_t)row->offset, v.len);
        if (t->tombstone_one_in > 0 && prng_below(&t->prng, t->tombstone_one_in) == 0) {
            row->len = TABLE_TOMBSTONE;
            v = (struct bytes){0};
        }
        build_add(&build, t->scene.now.wall_ms - i,
                  (struct bytes){(const uint8_t *)&key, sizeof key}, v, NULL, 0);
    }
    ck_assert_int_eq(
        build_finish(&build, t->codec, (struct build_producer){-1, -1, -1}, &data),
        STATUS_OK);
    ck_assert_int_eq(batch_parse(data, &b), STATUS_OK);
    log_append(t->log, &b, data.data, 1, t->scene.now.wall_ms);
    build_release(&build);
    free(value);
    scene_settle(&t->scene);
}

void table_fill(struct table *t, uint32_t segments)
{
    log_hold(t->log, 0);
    while (log_segment_count(t->log) < segments)
        table_append_batch(t);
    for (int i = 0; i < 12; i++)
        table_tick(t);
    log_hold(t->log, INT64_MAX);
}

void table_tick(struct table *t)
{
    struct scene *s = &t->scene;

    s->now.mono_ms += 1000;
    s->now.wall_ms += 1000;
    store_tick(s->store, s->now);
    while (simdisk_pending(s->sim) > 0)
        scene_turn(s);
}

void table_compact(struct table *t)
{
    const unsigned before = t->runs;

    for (int tick = 0; tick < RUN_TICKS_MAX && t->runs == before; tick++)
        table_tick(t);
    ck_assert_uint_eq(t->runs, before + 1);
}

struct table_tally {
    int64_t clean_end;
    int values, superseded;
};

static void table_check_record(const struct table *t, const struct record *r,
                               struct table_tally *tally)
{
    const struct table_row *row;
    uint32_t key;

    memcpy(&key, r->key.data, sizeof key);
    row = &t->rows[key];
    if (r->offset != row->offset) {
        ck_assert(row->len != TABLE_TOMBSTONE || row->offset >= tally->clean_end);
        tally->superseded += row->offset < tally->clean_end;
    } else if (row->len != TABLE_TOMBSTONE) {
        ck_assert_uint_eq(r->value.len, (size_t)row->len);
        ck_assert_uint_eq(r->value.data[0], (uint8_t)r->offset);
        ck_assert(memcmp(r->value.data, r->value.data + 1, r->value.len - 1) == 0);
        tally->values += r->offset >= log_start(t->log);
    }
}

int table_check(struct table *t, int64_t clean_end)
{
    struct table_tally tally = {.clean_end = clean_end};
    int values = 0;

    for (int64_t at = log_start(t->log); at < log_end(t->log);) {
        struct log_read read;
        struct iterate it;
        struct record r;

        scene_read(&t->scene, 0, at, INT64_MAX, 1, &read);
        ck_assert_int_eq(read.status, STATUS_OK);
        ck_assert_int_eq(
            iterate_begin(&it, (struct bytes){read.slices[0].data, read.slices[0].len},
                          COMPACT_RECORDS_MAX),
            STATUS_OK);
        while (iterate_next(&it, &r) == STATUS_OK)
            table_check_record(t, &r, &tally);
        at = batch_next_offset(&it.batch);
        iterate_end(&it);
        log_read_release(&read);
    }
    for (uint32_t key = 0; key < TABLE_KEYS_MAX; key++)
        values += t->rows[key].offset >= log_start(t->log) &&
                  t->rows[key].len != TABLE_TOMBSTONE;
    ck_assert_int_eq(tally.values, values);
    return tally.superseded;
}

void table_append_record(struct table *t, unsigned writer, uint8_t key, size_t bytes)
{
    static const uint8_t value[256 * 1024];
    struct build build;
    struct bytes data;
    struct batch b;

    build_init(&build);
    build_begin(&build);
    build_add(&build, t->scene.now.wall_ms, (struct bytes){&key, 1},
              (struct bytes){value, bytes}, NULL, 0);
    CHECK(!build_finish(&build, CODEC_NONE, (struct build_producer){.id = -1}, &data));
    store_u16((uint8_t *)data.data + BATCH_AT_ATTRIBUTES, BATCH_TRANSACTIONAL);
    batch_stamp_producer((uint8_t *)data.data, data.len, PRODUCER_TRANSACTIONAL + writer,
                         t->producer_epoch, 0);
    CHECK(!batch_parse(data, &b));
    log_append(t->log, &b, data.data, 1, t->scene.now.wall_ms);
    build_release(&build);
}

void table_append_marker(struct table *t, unsigned writer, bool is_commit)
{
    uint8_t data[MARKER_BYTES];
    struct batch b =
        marker_build((struct marker){PRODUCER_TRANSACTIONAL + writer, 0, is_commit},
                     t->scene.now.wall_ms, data);

    log_append(t->log, &b, data, 1, t->scene.now.wall_ms);
}

void table_commit(struct table *t, int seconds)
{
    scene_settle(&t->scene);
    log_mark_committed(t->log, log_end(t->log));
    log_hold(t->log, log_end(t->log));
    while (seconds-- > 0)
        table_tick(t);
}
