/* SPDX-License-Identifier: Apache-2.0
 *
 * What one compaction run costs on this machine's disk. Not a test: it prints figures.
 *
 *     compaction_bench DIR MIB VALUE_BYTES VERSIONS CODEC
 *
 * Writes MIB of values, each key VERSIONS times on average (0: every key once), into
 * segments of 8 MiB, which the run merges. CODEC is its number. DIR must exist and be
 * empty. The clock is simulated: `wall_s` is the time without pacing, and `ticks` are the
 * seconds over which a broker spreads it. */
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/prng.h"
#include "proto/record/build.h"
#include "storage/disk/disk_posix.h"
#include "storage/disk/disk_uring.h"
#include "storage/store/store_inner.h"
#include "storage/recovery/store_recover.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { MIB = 1024 * 1024, BATCH_BYTES = 16 * 1024 };

struct bench {
    struct disk *disk;
    struct store *store;
    struct log *log;
    struct instant now;
    struct store_compaction report;
    bool is_over;
};

static double bench_clock_s(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void bench_on_durable(void *ctx, struct log *log)
{
}

static void bench_on_compacted(void *ctx, struct log *log,
                               const struct store_compaction *c)
{
    struct bench *b = ctx;

    b->report = *c;
    b->is_over = true;
}

static void bench_drain(struct bench *b)
{
    store_turn_end(b->store);
    while (b->store->under_way + b->store->files.under_way > 0 ||
           b->store->durable < b->store->last_seq) {
        disk_poll(b->disk, true);
        store_turn_end(b->store);
    }
}

static void bench_tick(struct bench *b)
{
    b->now.mono_ms += 1000;
    b->now.wall_ms += 1000;
    store_tick(b->store, b->now);
    disk_poll(b->disk, false);
    bench_drain(b);
}

/* Values have four bits of entropy per byte. `keys` 0: the key is the record's number. */
static void bench_fill(struct bench *b, uint64_t records, size_t value_bytes,
                       uint64_t keys, enum codec codec)
{
    uint8_t *pool = must_alloc(MIB + value_bytes);
    struct build build;
    struct prng prng;

    prng_init(&prng, 1);
    for (size_t i = 0; i < MIB + value_bytes; i++)
        pool[i] = (uint8_t)('a' + prng_below(&prng, 16));
    build_init(&build);
    for (uint64_t n = 0, batches = 0; n < records;) {
        struct bytes data;
        struct batch batch;

        build_begin(&build);
        for (size_t bytes = 0; bytes < BATCH_BYTES; bytes += value_bytes, n++) {
            const uint64_t key = keys > 0 ? prng_below(&prng, keys) : n;

            build_add(
                &build, b->now.wall_ms, (struct bytes){(const uint8_t *)&key, sizeof key},
                (struct bytes){pool + prng_below(&prng, MIB), value_bytes}, NULL, 0);
        }
        CHECK(!build_finish(&build, codec, (struct build_producer){-1, -1, -1}, &data));
        CHECK(!batch_parse(data, &batch));
        log_append(b->log, &batch, data.data, 1, b->now.wall_ms);
        if (++batches % 128 == 0)
            bench_drain(b);
    }
    build_release(&build);
    free(pool);
}

static void bench_run(struct bench *b)
{
    double wall_s = 0, cpu_s = 0;
    unsigned ticks = 0;

    while (!b->is_over) {
        const double wall = bench_clock_s(CLOCK_MONOTONIC);
        const double cpu = bench_clock_s(CLOCK_PROCESS_CPUTIME_ID);

        bench_tick(b);
        if (b->store->stats.compaction_bytes_read == 0)
            continue; /* the run waits for the journal */
        wall_s += bench_clock_s(CLOCK_MONOTONIC) - wall;
        cpu_s += bench_clock_s(CLOCK_PROCESS_CPUTIME_ID) - cpu;
        ticks++;
    }
    CHECK(b->report.status == STATUS_OK);
    printf("cpu_s %.3f wall_s %.3f ticks %u mib_before %.1f mib_after %.1f\n", cpu_s,
           wall_s, ticks, (double)b->report.bytes_before / (double)MIB,
           (double)b->report.bytes_after / (double)MIB);
}

int main(int argc, char **argv)
{
    struct bench b = {.now = {1000, 1700000000000}};
    struct store_options options = store_options_default;
    struct log_config config = log_config_default;
    struct store_recovery recovery;
    uint64_t records, versions;
    size_t value_bytes;
    char why[256];

    if (argc != 6 || (value_bytes = strtoull(argv[3], NULL, 10)) == 0) {
        fprintf(stderr, "usage: compaction_bench DIR MIB VALUE_BYTES VERSIONS CODEC\n");
        return 2;
    }
    records = strtoull(argv[2], NULL, 10) * MIB / value_bytes;
    versions = strtoull(argv[4], NULL, 10);
    options.format = STORE_FORMAT_NEWEST;
    options.on_durable = bench_on_durable;
    options.on_compacted = bench_on_compacted;
    options.ctx = &b;
    config.segment_bytes = 8 * MIB;
    if (disk_uring_open(argv[1], &b.disk) != STATUS_OK &&
        disk_posix_open(argv[1], &b.disk) != STATUS_OK) {
        fprintf(stderr, "compaction_bench: cannot open %s\n", argv[1]);
        return 1;
    }
    CHECK(!store_recover(b.disk, &recovery, why));
    CHECK(!store_open(&b.store, b.disk, &options));
    CHECK(!store_log_open(b.store, (struct log_id){{1}, 0}, &config, true, &b.log));
    bench_fill(&b, records, value_bytes, versions > 0 ? records / versions : 0,
               (enum codec)strtol(argv[5], NULL, 10));
    for (int i = 0; i < 12; i++)
        bench_tick(&b);
    config.segment_bytes = log_config_default.segment_bytes;
    config.compacts = true;
    log_configure(b.log, &config);
    log_hold(b.log, INT64_MAX);
    bench_run(&b);
    CHECK(!store_close(b.store));
    disk_close(b.disk);
    return 0;
}
