/* SPDX-License-Identifier: Apache-2.0
 *
 * Disks lose and turn bytes without a word. Whatever happens to a segment file: what is
 * still whole is read as it was written, nothing else is ever given, and exactly what is
 * missing is told, once. */
#include "proto/base/memory.h"
#include "storage/segment/damage.h"
#include "storage/segment/paths.h"
#include "tests/unit/storage/store/store_scene.h"
#include "tests/support/suite.h"
#include "storage/recovery/store_recover.h"

#include <stdlib.h>
#include <string.h>

enum { LOG = 0, BATCHES = 160, RECORDS = 2, TOLD_MAX = 64 };

/* What on_damaged said. */
static struct {
    int64_t from, next;
} told[TOLD_MAX];
static size_t told_count;

static void on_damaged(void *ctx, struct log *log, int64_t from, int64_t next)
{
    ck_assert_uint_lt(told_count, TOLD_MAX);
    ck_assert_int_lt(from, next);
    told[told_count].from = from;
    told[told_count++].next = next;
}

static bool is_told(int64_t offset)
{
    for (size_t i = 0; i < told_count; i++)
        if (told[i].from <= offset && offset < told[i].next)
            return true;
    return false;
}

/* Several sealed segments, and a store that has read none of them. */
static void begin(struct scene *s, uint64_t seed)
{
    scene_begin(s, seed);
    ck_assert_int_eq(scene_close(s), STATUS_OK);
    s->options.on_damaged = on_damaged;
    ck_assert_int_eq(scene_open(s), STATUS_OK);
    for (int i = 0; i < BATCHES; i++)
        scene_append_at(s, LOG, RECORDS, 500 + (size_t)(i * 37 % 900), 1 + i / 50,
                        s->now.wall_ms + i);
    ck_assert_int_eq(scene_close(s), STATUS_OK);
    told_count = 0;
}

/* The path of the segment that holds a batch, and where the batch stands in it. */
static uint64_t find(const struct scene *s, size_t batch, char path[static PATH_BYTES])
{
    const struct log_id id = scene_id(LOG);
    const struct model_batch *b = s->logs[LOG].batches;
    uint64_t at = 0, length;

    for (size_t i = 0; i <= batch; i++) {
        char begins[PATH_BYTES];

        at += i > 0 ? b[i - 1].size : 0;
        path_segment(begins, &id, b[i].base);
        if (simdisk_peek(s->sim, begins, &length) == NULL)
            continue;
        memcpy(path, begins, PATH_BYTES);
        at = 0;
    }
    return at;
}

/* The batch at `offset`: as it was written, or an empty one in place of what was told. */
static int64_t check_batch(const struct scene *s, const uint8_t *data,
                           const struct batch *b, int64_t offset)
{
    const struct model_log *m = &s->logs[LOG];

    ck_assert_int_le(b->base_offset, offset);
    ck_assert_int_gt(batch_next_offset(b), offset);
    for (size_t i = 0; i < m->count && b->count > 0; i++)
        if (m->batches[i].base == b->base_offset) {
            ck_assert_uint_eq(m->batches[i].size, b->size);
            ck_assert(memcmp(m->batches[i].bytes, data, b->size) == 0);
            return batch_next_offset(b);
        }
    ck_assert_int_eq(b->count, 0);
    ck_assert_int_eq(b->base_offset, offset);
    for (int64_t o = offset; o < batch_next_offset(b); o++)
        ck_assert_msg(is_told(o), "offset %lld is gone, and nobody was told",
                      (long long)o);
    return batch_next_offset(b);
}

/* Read on until the scrub has found out what a read that fails has met. */
static void read_at(struct scene *s, int64_t offset, size_t max, struct log_read *r)
{
    for (int i = 0; i < 1000; i++) {
        scene_read(s, LOG, offset, INT64_MAX, max, r);
        if (r->status == STATUS_OK && r->bytes > 0)
            return;
        ck_assert_int_ne(r->status, STATUS_NOT_FOUND);
        log_read_release(r);
        scene_turn(s);
    }
    ck_abort_msg("nothing can be read at %lld", (long long)offset);
}

/* Read all of it as a consumer does. Returns how many records are missing. */
static int64_t read_all(struct scene *s, size_t max)
{
    struct log *log = s->logs[LOG].log;
    int64_t offset = log_start(log), missing = 0;

    while (offset < log_end(log)) {
        struct log_read r;

        read_at(s, offset, max, &r);
        for (size_t i = 0; i < r.slice_count; i++) {
            struct bytes data = {r.slices[i].data, r.slices[i].len};
            struct batch b;

            while (data.len > 0) {
                ck_assert_int_eq(batch_parse(data, &b), STATUS_OK);
                ck_assert(batch_checksum_ok(&b, data));
                missing += b.count == 0 ? batch_next_offset(&b) - offset : 0;
                offset = check_batch(s, data.data, &b, offset);
                data = (struct bytes){data.data + b.size, data.len - b.size};
            }
        }
        log_read_release(&r);
    }
    return missing;
}

static int64_t count_told(void)
{
    int64_t sum = 0;

    for (size_t i = 0; i < told_count; i++)
        sum += told[i].next - told[i].from;
    return sum;
}

/* Any byte of a batch, its offset and leader epoch included, costs that batch and no
 * other. Only its length leads to the next one: without it the index must, which knows
 * one batch every 4 kB. */
START_TEST(a_turned_byte_costs_one_batch)
{
    for (unsigned at = 0; at < BATCH_HEADER + 8; at++) {
        const size_t batch = 10 + at;
        const bool is_length = at >= BATCH_AT_LENGTH && at < BATCH_AT_LEADER_EPOCH;
        int64_t missing;
        char path[PATH_BYTES];
        struct scene s;
        uint64_t position;

        begin(&s, 100 + at);
        position = find(&s, batch, path);
        ck_assert(simdisk_flip(s.sim, path, position + at, (uint8_t)(1u << at % 8)));
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        log_pass_gaps(s.logs[LOG].log, true);
        missing = read_all(&s, 20000);
        ck_assert_int_ge(missing, RECORDS);
        ck_assert_int_le(missing, is_length ? 4 * RECORDS : RECORDS);
        ck_assert(is_told(s.logs[LOG].batches[batch].base));
        ck_assert_int_eq(count_told(), missing);
        ck_assert_int_eq(read_all(&s, 1), missing);
        ck_assert_uint_eq(told_count, 1);
        scene_end(&s);
    }
}
END_TEST

/* As long as another replica may have the records, whoever asks is told that there is
 * damage, and never gets what lies behind it. */
START_TEST(nobody_is_led_past_a_gap_that_others_may_fill)
{
    char path[PATH_BYTES];
    struct scene s;
    struct log_read r;
    int64_t offset;

    begin(&s, 1);
    offset = s.logs[LOG].batches[10].base;
    ck_assert(simdisk_flip(s.sim, path, find(&s, 10, path) + 100, 1));
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    for (int i = 0; i < 20; i++) {
        scene_read(&s, LOG, offset - 1, INT64_MAX, 1 << 20, &r);
        ck_assert_int_eq(r.status, STATUS_OK);
        ck_assert_uint_eq(r.bytes, s.logs[LOG].batches[9].size);
        log_read_release(&r);
        scene_read(&s, LOG, offset, INT64_MAX, 1 << 20, &r);
        ck_assert_int_eq(r.status, STATUS_CORRUPT);
        log_read_release(&r);
        scene_turn(&s);
    }
    ck_assert_uint_eq(told_count, 1);
    scene_end(&s);
}
END_TEST

/* A file that lost its end, in the middle of a batch or between two, or is not there at
 * all: the others are read, and the log goes on. */
START_TEST(a_cut_file_costs_what_was_behind_the_cut)
{
    for (int seed = 0; seed < 60; seed++) {
        const size_t batch = (size_t)seed * 2 + 1;
        char path[PATH_BYTES];
        struct scene s;
        struct disk_op open = {.kind = DISK_OPEN, .path = path};
        struct disk_op op = {.kind = DISK_TRUNCATE};
        uint64_t position;

        begin(&s, 300 + (uint64_t)seed);
        position = find(&s, batch, path);
        if (seed % 3 == 2) {
            op = (struct disk_op){.kind = DISK_REMOVE, .path = path};
        } else {
            ck_assert_int_eq(disk_call(s.disk, &open), STATUS_OK);
            op.file = open.file;
            op.offset = position + (seed % 3 == 0 ? 0 : 99);
        }
        ck_assert_int_eq(disk_call(s.disk, &op), STATUS_OK);
        op.kind = DISK_CLOSE;
        if (seed % 3 != 2)
            ck_assert_int_eq(disk_call(s.disk, &op), STATUS_OK);
        for (int round = 0; round < 2; round++) {
            told_count = 0;
            ck_assert_int_eq(scene_open(&s), STATUS_OK);
            log_pass_gaps(s.logs[LOG].log, true);
            ck_assert_int_ge(read_all(&s, 30000), RECORDS);
            ck_assert(is_told(s.logs[LOG].batches[batch].base));
            ck_assert(!is_told(s.logs[LOG].batches[BATCHES - 1].base) || batch > 120);
            scene_append(&s, LOG, 3, 2000);
            scene_flush(&s);
            ck_assert_int_eq(scene_close(&s), STATUS_OK);
        }
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        scene_end(&s);
    }
}
END_TEST

/* Also where somebody cuts it under an open store, within a batch: whoever reads there is
 * told, and passes what is missing. */
START_TEST(a_file_cut_while_it_is_read_ends_early)
{
    char path[PATH_BYTES];
    struct scene s;
    struct disk_op open = {.kind = DISK_OPEN, .path = path};
    struct disk_op op = {.kind = DISK_TRUNCATE};

    begin(&s, 400);
    op.offset = find(&s, 20, path) + 99;
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    log_pass_gaps(s.logs[LOG].log, true);
    ck_assert_int_eq(read_all(&s, 30000), 0);
    ck_assert_int_eq(disk_call(s.disk, &open), STATUS_OK);
    op.file = open.file;
    ck_assert_int_eq(disk_call(s.disk, &op), STATUS_OK);
    op.kind = DISK_CLOSE;
    ck_assert_int_eq(disk_call(s.disk, &op), STATUS_OK);
    ck_assert_int_ge(read_all(&s, 30000), RECORDS);
    ck_assert(is_told(s.logs[LOG].batches[20].base));
    ck_assert(!is_told(s.logs[LOG].batches[19].base));
    scene_end(&s);
}
END_TEST

/* Nobody reads: the scrub goes through all of it in its own time, and rests while others
 * use the disk. */
START_TEST(the_scrub_finds_what_nobody_reads)
{
    char path[PATH_BYTES];
    struct store_stats stats;
    struct scene s;

    begin(&s, 7);
    ck_assert(simdisk_flip(s.sim, path, find(&s, 90, path) + 200, 4));
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_flush(&s);
    store_stats(s.store, &stats);
    ck_assert_uint_eq(stats.scrubbed_bytes, 0);
    store_scrub(s.store, 10000);
    for (int i = 0; i < 10 && told_count == 0; i++) {
        scene_append_at(&s, LOG, 1, 12000, 4, s.now.wall_ms);
        scene_flush(&s);
    }
    store_scrub(s.store, 100000);
    scene_flush(&s);
    scene_flush(&s);
    ck_assert_uint_eq(told_count, 1);
    ck_assert_int_eq(told[0].from, s.logs[LOG].batches[90].base);
    ck_assert_int_eq(told[0].next, s.logs[LOG].batches[90].next);
    scene_end(&s);
}
END_TEST

/* Where the index does not reach yet, the headers are read at the start. What they say of
 * offsets may be wrong; appends go on all the same. */
START_TEST(a_turned_offset_stops_no_append)
{
    for (unsigned at = 0; at < 8; at++) {
        struct store_recovery recovery;
        char path[PATH_BYTES], why[256];
        struct scene s;
        uint64_t position;

        scene_begin(&s, 19);
        for (int i = 0; i < 6; i++)
            scene_append(&s, LOG, RECORDS, 3000);
        scene_flush(&s);
        scene_crash(&s, SIMDISK_PROCESS);
        s.failures = 0;
        ck_assert_int_eq(store_recover(s.disk, &recovery, why), STATUS_OK);
        position = find(&s, 3, path);
        ck_assert(simdisk_flip(s.sim, path, position + at, 0x40));
        told_count = 0;
        s.options.on_damaged = on_damaged;
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        scene_append(&s, LOG, RECORDS, 9000);
        scene_append(&s, LOG, RECORDS, 9000);
        scene_flush(&s);
        log_pass_gaps(s.logs[LOG].log, true);
        ck_assert_int_ge(read_all(&s, 10000), RECORDS);
        scene_end(&s);
    }
}
END_TEST

/* Nobody knows a log whose checkpoint is lost with its copy: its batches tell of their
 * epochs, and one that has turned, up or down, costs its batch and no other. */
START_TEST(a_turned_epoch_costs_one_batch_without_a_checkpoint)
{
    const size_t batches[] = {0, 1, 49, 50, 51, 75, BATCHES - 2, BATCHES - 1};

    for (unsigned i = 0; i < 4 * sizeof batches / sizeof *batches; i++) {
        const uint8_t bits[] = {0x80, 0x40, 0x08, 0x06};
        const unsigned at = BATCH_AT_LEADER_EPOCH + (i % 4 < 2 ? 0 : 3);
        const size_t batch = batches[i / 4];
        char path[PATH_BYTES];
        struct scene s;
        int64_t missing;

        begin(&s, 700 + i);
        ck_assert(simdisk_flip(s.sim, path, find(&s, batch, path) + at, bits[i % 4]));
        ck_assert(simdisk_flip(s.sim, "checkpoint-0", 20, 1));
        ck_assert(simdisk_flip(s.sim, "checkpoint-0.copy", 20, 1));
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        log_begin_epoch(s.logs[LOG].log, 5);
        for (int more = 0; more < 20; more++)
            scene_append_at(&s, LOG, RECORDS, 900, 5, s.now.wall_ms);
        scene_restart(&s);
        log_pass_gaps(s.logs[LOG].log, true);
        missing = read_all(&s, 20000);
        ck_assert_int_eq(missing, RECORDS);
        ck_assert(is_told(s.logs[LOG].batches[batch].base));
        scene_end(&s);
    }
}
END_TEST

static const struct disk_verbs *real_verbs;
static struct disk_verbs watched_verbs;
static size_t longest_read;

static void watch(struct disk *d, struct disk_op *op)
{
    if (op->kind == DISK_READ && op->iov[0].iov_len > longest_read)
        longest_read = op->iov[0].iov_len;
    real_verbs->submit(d, op);
}

/* What a turned length says is not read at once, into as much memory: neither at the
 * start nor by a consumer or the scrub. */
START_TEST(a_turned_length_makes_no_long_read)
{
    enum { LARGE = 1000 * 1000, COUNT = 80 };

    for (int lost = 0; lost < 2; lost++) {
        char path[PATH_BYTES];
        struct scene s;
        uint64_t at;

        scene_begin(&s, 23);
        ck_assert_int_eq(scene_close(&s), STATUS_OK);
        s.config.segment_bytes = 1 << 30;
        s.options.on_damaged = on_damaged;
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        for (int i = 0; i < COUNT; i++) {
            scene_append(&s, LOG, 1, LARGE);
            scene_settle(&s);
        }
        ck_assert_int_eq(scene_close(&s), STATUS_OK);
        /* More than any batch has, less than there is in the file. */
        at = find(&s, 2, path) + BATCH_AT_LENGTH;
        ck_assert(simdisk_flip(s.sim, path, at, 0x04));
        ck_assert(simdisk_flip(s.sim, path, at + 1, 0x20));
        if (lost) {
            ck_assert(simdisk_flip(s.sim, "checkpoint-0", 20, 1));
            ck_assert(simdisk_flip(s.sim, "checkpoint-0.copy", 20, 1));
        }
        told_count = 0;
        longest_read = 0;
        real_verbs = s.disk->verbs;
        watched_verbs = *real_verbs;
        watched_verbs.submit = watch;
        s.disk->verbs = &watched_verbs;
        ck_assert_int_eq(scene_open(&s), lost ? STATUS_CORRUPT : STATUS_OK);
        if (!lost) {
            log_pass_gaps(s.logs[LOG].log, true);
            ck_assert_int_eq(read_all(&s, 3 * LARGE), 1);
        }
        ck_assert_uint_gt(longest_read, LARGE);
        ck_assert_uint_lt(longest_read, 4 * LARGE);
        s.disk->verbs = real_verbs;
        scene_end(&s);
    }
}
END_TEST

/* Many files are gone at once: all of them are told, whoever reads. */
START_TEST(the_scrub_finds_files_that_are_gone)
{
    const struct log_id id = scene_id(LOG);
    int64_t gone = 0;
    uint64_t length;
    struct scene s;

    scene_begin(&s, 17);
    s.options.on_damaged = on_damaged;
    s.config.segment_bytes = 4096;
    ck_assert_int_eq(scene_close(&s), STATUS_OK);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    for (int i = 0; i < 60; i++)
        scene_append(&s, LOG, 1, 3000);
    ck_assert_int_eq(scene_close(&s), STATUS_OK);
    for (size_t i = 0; i < 60; i += 2) {
        char path[PATH_BYTES];
        struct disk_op op = {.kind = DISK_REMOVE, .path = path};

        path_segment(path, &id, s.logs[LOG].batches[i].base);
        if (simdisk_peek(s.sim, path, &length) == NULL)
            continue;
        ck_assert_int_eq(disk_call(s.disk, &op), STATUS_OK);
        gone++;
    }
    ck_assert_int_gt(gone, 20);
    told_count = 0;
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    store_scrub(s.store, 1000000);
    scene_flush(&s);
    scene_flush(&s);
    ck_assert_int_eq(count_told(), gone);
    scene_end(&s);
}
END_TEST

/* A disk may stumble, now and then: only what it refuses to read for long counts as
 * damaged. */
START_TEST(a_read_that_fails_once_loses_nothing)
{
    struct scene s;
    struct log_read r;

    begin(&s, 9);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    for (int day = 0; day < 3; day++) {
        s.now.mono_ms += 24 * 3600 * 1000;
        store_tick(s.store, s.now);
        scene_turn(&s);
        simdisk_fail(s.sim, DISK_READ, 4, STATUS_IO);
        scene_read(&s, LOG, 20, INT64_MAX, 1000, &r);
        ck_assert_int_eq(r.status, STATUS_STORAGE_FAILED);
        log_read_release(&r);
        for (int i = 0; i < 20; i++)
            scene_turn(&s);
        ck_assert_int_eq(read_all(&s, 50000), 0);
        ck_assert_uint_eq(told_count, 0);
    }
    scene_end(&s);
}
END_TEST

/* A segment is cut where its newest batch is damaged: the log ends where it should, and
 * what was not looked at then is when it is read. */
START_TEST(a_cut_at_a_damaged_place_goes_through)
{
    const uint64_t places[] = {BATCH_AT_MAGIC, BATCH_HEADER + 9};

    for (size_t i = 0; i < 2; i++) {
        char path[PATH_BYTES];
        struct scene s;
        uint64_t at;

        begin(&s, 11);
        at = find(&s, 30, path) + places[i];
        ck_assert(simdisk_flip(s.sim, path, at, 0xff));
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        scene_truncate(&s, LOG, s.logs[LOG].batches[31].base);
        scene_append(&s, LOG, 1, 100);
        scene_flush(&s);
        ck_assert_uint_eq(s.failures, 0);
        log_pass_gaps(s.logs[LOG].log, true);
        ck_assert_int_gt(read_all(&s, 10000), 0);
        scene_end(&s);
    }
}
END_TEST

/* The same once it is known how far the damage goes: the log may end right behind it, or
 * in the middle of it, and goes on from there. */
START_TEST(a_cut_in_a_known_gap_goes_through)
{
    for (unsigned behind = 1; behind <= 2; behind++) {
        char path[PATH_BYTES];
        struct scene s;
        uint64_t at;

        begin(&s, 13);
        at = find(&s, 30, path);
        ck_assert(simdisk_flip(s.sim, path, at + BATCH_AT_LENGTH, 0x40));
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        log_pass_gaps(s.logs[LOG].log, true);
        ck_assert_int_gt(read_all(&s, 10000), RECORDS);
        ck_assert_uint_eq(told_count, 1);
        scene_truncate(&s, LOG,
                       behind == 1 ? s.logs[LOG].batches[31].base : told[0].next);
        scene_append(&s, LOG, 1, 100);
        scene_flush(&s);
        ck_assert_uint_eq(s.failures, 0);
        ck_assert_int_ge(read_all(&s, 10000), RECORDS);
        scene_restart(&s);
        log_pass_gaps(s.logs[LOG].log, true);
        ck_assert_int_ge(read_all(&s, 10000), RECORDS);
        scene_end(&s);
    }
}
END_TEST

/* The same when the process ended before the file was cut: recovery looks for the place,
 * and what is whole on both sides of the damage stays. */
START_TEST(a_cut_that_is_repeated_keeps_what_is_whole)
{
    const uint64_t places[] = {BATCH_AT_BASE_OFFSET + 5, BATCH_AT_LENGTH + 2,
                               BATCH_AT_MAGIC, BATCH_HEADER + 9};

    for (unsigned i = 0; i < 8; i++) {
        char path[PATH_BYTES], same[PATH_BYTES];
        struct scene s;
        int64_t missing;
        uint64_t at;

        begin(&s, 800 + i);
        at = find(&s, 5, path) + places[i / 2];
        find(&s, 25, same);
        ck_assert_str_eq(path, same);
        ck_assert(simdisk_flip(s.sim, path, at, 0x10));
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        scene_truncate(&s, LOG, s.logs[LOG].batches[25].base);
        scene_append_at(&s, LOG, 1, 100, 4, s.now.wall_ms);
        scene_settle(&s);
        for (unsigned crashes = 0; crashes <= i % 2; crashes++) {
            scene_crash(&s, SIMDISK_PROCESS);
            ck_assert_int_eq(scene_open(&s), STATUS_OK);
        }
        log_pass_gaps(s.logs[LOG].log, true);
        ck_assert_int_eq(log_end(s.logs[LOG].log), s.logs[LOG].batches[25].next);
        missing = read_all(&s, 10000);
        ck_assert_int_ge(missing, RECORDS);
        ck_assert_int_le(missing, i / 2 == 1 ? 4 * RECORDS : RECORDS); /* 1: the length */
        scene_end(&s);
    }
}
END_TEST

/* Compacted files have few records for many offsets, more than one batch may span. */
START_TEST(a_wide_gap_takes_several_batches)
{
    const int64_t end = INT64_C(7) << 31;
    uint8_t data[BATCH_HEADER];
    struct batch b;

    for (int64_t from = 5, next; from < end; from = next) {
        next = damage_fill(data, from, end, 3);
        ck_assert_int_eq(batch_parse((struct bytes){data, sizeof data}, &b), STATUS_OK);
        ck_assert_int_eq(b.base_offset, from);
        ck_assert_int_eq(batch_next_offset(&b), next);
        ck_assert_int_le(next, end);
    }
}
END_TEST

/* Files that were on their way out may still lie there after a crash. They go, and take
 * nothing with them. */
START_TEST(files_before_the_start_go)
{
    const struct log_id id = scene_id(LOG);
    const size_t half = BATCHES / 2;
    char path[PATH_BYTES], dir[PATH_BYTES];
    uint64_t length;
    uint8_t *old;
    struct scene s;

    begin(&s, 15);
    path_log(dir, &id);
    path_segment(path, &id, 0);
    ck_assert_ptr_nonnull(simdisk_peek(s.sim, path, &length));
    old = must_alloc(length);
    memcpy(old, simdisk_peek(s.sim, path, &length), length);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_trim(&s, LOG, s.logs[LOG].batches[half].base);
    scene_flush(&s);
    ck_assert_int_eq(scene_close(&s), STATUS_OK);
    ck_assert_ptr_null(simdisk_peek(s.sim, path, &length));
    ck_assert_int_eq(disk_replace(s.disk, dir, path, old, length), STATUS_OK);
    free(old);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    ck_assert_ptr_null(simdisk_peek(s.sim, path, &length));
    scene_trim(&s, LOG, s.logs[LOG].batches[half + 1].base);
    scene_flush(&s);
    scene_restart(&s);
    scene_verify(&s, LOG);
    scene_end(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_turned_byte_costs_one_batch);
    tcase_add_test(tc, nobody_is_led_past_a_gap_that_others_may_fill);
    tcase_add_test(tc, a_cut_file_costs_what_was_behind_the_cut);
    tcase_add_test(tc, a_file_cut_while_it_is_read_ends_early);
    tcase_add_test(tc, the_scrub_finds_what_nobody_reads);
    tcase_add_test(tc, a_turned_offset_stops_no_append);
    tcase_add_test(tc, a_turned_epoch_costs_one_batch_without_a_checkpoint);
    tcase_add_test(tc, a_turned_length_makes_no_long_read);
    tcase_add_test(tc, the_scrub_finds_files_that_are_gone);
    tcase_add_test(tc, a_read_that_fails_once_loses_nothing);
    tcase_add_test(tc, a_cut_at_a_damaged_place_goes_through);
    tcase_add_test(tc, a_cut_in_a_known_gap_goes_through);
    tcase_add_test(tc, a_cut_that_is_repeated_keeps_what_is_whole);
    tcase_add_test(tc, files_before_the_start_go);
    tcase_add_test(tc, a_wide_gap_takes_several_batches);
}
