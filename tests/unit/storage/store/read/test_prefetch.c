/* SPDX-License-Identifier: Apache-2.0
 *
 * Read-ahead for a consumer that is behind, with the product's sizes. */
#include "storage/segment/paths.h"
#include "storage/store/read/prefetch.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/store_scene.h"

#include <string.h>

enum { MIB = 1024 * 1024, RECORD_BYTES = 100000, PER_MIB = 10, LOG = 0 };

static struct scene scene;
static struct log *stored;
static unsigned reports;

static void on_damaged(void *ctx, struct log *log, int64_t from, int64_t next)
{
    reports++;
}

static void on_read(struct log_read *r)
{
    r->done = NULL;
}

static void settle(void)
{
    while (simdisk_pending(scene.sim) > 0)
        disk_poll(scene.disk, false);
}

static const struct disk_cache *simulated_cache;

/* The simulated disk refuses loans at random, after which a reader reads for itself. */
static struct slice lend_always(struct disk *d, disk_file file, uint64_t offset,
                                size_t length)
{
    struct slice lent = {0};

    while (lent.buf == NULL)
        lent = simulated_cache->lend(d, file, offset, length);
    return lent;
}

/* Nothing of it is in memory or in the page cache. */
static void begin(int batches, int64_t segment_bytes)
{
    static struct disk_cache cache;

    thresholds_draw(0);
    scene_begin(&scene, 5);
    simulated_cache = scene.disk->cache;
    cache = *simulated_cache;
    cache.lend = lend_always;
    scene.disk->cache = &cache;
    *simdisk_behaviour(scene.sim) = (struct simdisk_behaviour){.page_cache = true};
    scene.config.segment_bytes = segment_bytes;
    scene.options.on_damaged = on_damaged;
    for (int i = 0; i < batches; i++) {
        scene_append(&scene, LOG, 1, RECORD_BYTES);
        scene_settle(&scene);
    }
    scene_restart(&scene);
    simdisk_evict(scene.sim);
    stored = scene.logs[LOG].log;
    reports = 0;
}

static struct log_read request(int64_t from, size_t max_bytes)
{
    return (struct log_read){.from = from,
                             .upto = log_end(stored),
                             .max_bytes = max_bytes,
                             .first_whole = true,
                             .lends = true,
                             .enough_bytes = MIB / 2,
                             .done = on_read};
}

/* The answer must be what was written. Releases it, and returns the offset after it. */
static int64_t take(struct log_read *r)
{
    int64_t offset = r->from;

    for (size_t i = 0; i < r->slice_count; i++)
        for (size_t at = 0; at < r->slices[i].len; offset++) {
            const struct model_batch *b = &scene.logs[LOG].batches[offset];

            ck_assert_int_eq(memcmp(r->slices[i].data + at, b->bytes, b->size), 0);
            at += b->size;
        }
    log_read_release(r);
    return offset;
}

static int64_t fetch(int64_t from, size_t max_bytes)
{
    struct log_read r = request(from, max_bytes);

    if (!log_read_cached(stored, &r)) {
        log_read_cold(stored, &r);
        while (r.done != NULL)
            disk_poll(scene.disk, true);
    }
    return take(&r);
}

START_TEST(what_follows_an_answer_is_checked_up_to_a_limit)
{
    const int ahead_mib = _i == 0 ? 4 : 8;
    struct store_stats stats;
    struct log_read r;
    int64_t offset;

    begin(14 * PER_MIB, 64L * MIB);
    offset = fetch(0, _i == 0 ? MIB : 4 * MIB);
    settle();
    store_stats(scene.store, &stats);
    ck_assert_uint_eq(stats.cold_reads, 1);
    r = request(offset, 32L * MIB);
    ck_assert(log_read_cached(stored, &r));
    ck_assert_uint_ge(r.bytes, (size_t)ahead_mib * MIB);
    ck_assert_uint_le(r.bytes, (size_t)(ahead_mib + 1) * MIB);
    take(&r);
    scene_end(&scene); /* with a prefetch under way */
}
END_TEST

START_TEST(a_reader_that_catches_up_reads_nothing_twice)
{
    enum { MIBS = 12 };
    uint64_t before;

    begin(MIBS * PER_MIB, 64L * MIB);
    before = simdisk_ops(scene.sim);
    for (int64_t offset = 0; offset < log_end(stored);)
        offset = fetch(offset, _i == 0 ? MIB : 8 * MIB);
    settle();
    ck_assert_uint_eq(simdisk_ops(scene.sim) - before, MIBS + 1); /* and the opening */
    ck_assert_uint_eq(scene.store->prefetches, 0);
    scene_end(&scene);
}
END_TEST

START_TEST(a_reader_that_needs_more_waits_for_further_pieces)
{
    struct log_read r;

    begin(8 * PER_MIB, 64L * MIB);
    r = request(fetch(0, MIB), 8L * MIB);
    r.enough_bytes = 2L * MIB;
    log_read_cold(stored, &r);
    settle();
    ck_assert(r.done == NULL);
    ck_assert_uint_ge(r.bytes, 2L * MIB);
    ck_assert_uint_eq(r.slice_count, 1);
    take(&r);
    scene_end(&scene);
}
END_TEST

START_TEST(a_waiting_reader_is_told_when_its_records_go)
{
    struct log_read r;

    begin(6 * PER_MIB, 64L * MIB);
    r = request(fetch(0, MIB), MIB);
    simdisk_hold(scene.sim, DISK_WRITE, "", 1000);
    log_read_cold(stored, &r);
    if (_i == 0)
        scene_truncate(&scene, LOG, r.from + 1);
    else if (_i == 1)
        scene_trim(&scene, LOG, r.from + 1);
    else
        scene_delete(&scene, LOG);
    settle();
    ck_assert(r.done == NULL);
    ck_assert_int_eq(r.status, STATUS_NOT_FOUND);
    ck_assert_uint_eq(r.bytes, 0);
    simdisk_release(scene.sim);
    scene_end(&scene);
}
END_TEST

START_TEST(damage_ahead_ends_the_prefetch_and_reaches_no_reader)
{
    enum { BAD = 2 * PER_MIB + 5 };
    const struct log_id id = scene_id(LOG);
    char path[PATH_BYTES];
    int64_t offset = 0;

    begin(8 * PER_MIB, 64L * MIB);
    path_segment(path, &id, 0);
    ck_assert(
        simdisk_flip(scene.sim, path, BAD * scene.logs[LOG].batches[0].size + 500, 1));
    for (int64_t before = -1; offset > before;) {
        before = offset;
        offset = fetch(offset, MIB);
        if (_i == 1)
            settle();
    }
    settle();
    ck_assert_int_eq(offset, BAD);
    ck_assert_uint_eq(reports, 1);
    ck_assert_uint_eq(scene.store->prefetches, 0);
    scene_end(&scene);
}
END_TEST

START_TEST(a_waiting_reader_reads_for_itself_after_a_failure)
{
    int64_t offset;

    begin(6 * PER_MIB, 64L * MIB);
    offset = fetch(0, MIB);
    simdisk_fail(scene.sim, DISK_READ, 1, STATUS_IO);
    ck_assert_int_gt(fetch(offset, MIB), offset);
    scene_end(&scene);
}
END_TEST

START_TEST(a_store_has_a_limited_number_of_prefetches)
{
    enum { SEGMENTS = 10, PER_SEGMENT = 3 * PER_MIB + 1 };

    begin(SEGMENTS * PER_SEGMENT, 3L * MIB);
    ck_assert_uint_eq(stored->segment_count, SEGMENTS);
    for (int i = 0; i < SEGMENTS; i++) {
        fetch(stored->segments[i]->base, MIB);
        settle();
    }
    scene.store->options.hot_bytes = _i ? 16 << 20 : 1 << 20;
    for (int i = 0; i < SEGMENTS; i++) {
        struct segment *s = stored->segments[i];

        /* As if only the first answer had been checked. */
        damage_forget_checked(&s->damage);
        log_cache_note_checked(stored, s, 0, PER_MIB * scene.logs[LOG].batches[0].size);
        fetch(s->base, MIB);
    }
    ck_assert_uint_eq(scene.store->prefetches, _i ? 8 : 2);
    settle();
    ck_assert_uint_eq(scene.store->prefetches, 0);
    scene_end(&scene);
}
END_TEST

START_TEST(small_fetches_and_many_readers_cause_no_prefetches)
{
    const int readers = _i == 0 ? 1 : 6;
    uint64_t before = 0;

    begin(readers * 8 * PER_MIB, 256L * MIB);
    for (int step = 0; step < 5; step++) {
        before = simdisk_ops(scene.sim);
        for (int i = 0; i < readers; i++) {
            fetch(i * 8 * PER_MIB + 2 * step, _i == 0 ? MIB / 4 - 1 : MIB / 4);
            ck_assert(scene.store->prefetches == 0 || (_i == 1 && step == 0));
            settle();
        }
    }
    ck_assert_uint_le(simdisk_ops(scene.sim) - before, 2 * (uint64_t)readers);
    scene_end(&scene);
}
END_TEST

/* fetch.min.bytes may be more than a partition is allowed to give. */
START_TEST(a_reader_does_not_wait_for_more_than_it_can_take)
{
    struct log_read r;

    begin(20 * PER_MIB, 256L * MIB);
    fetch(0, MIB);
    ck_assert_uint_eq(scene.store->prefetches, 1);
    r = request(0, MIB);
    r.enough_bytes = 32L * MIB;
    ck_assert(!prefetch_join(stored->segments[0], &r));
    scene_end(&scene);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, small_fetches_and_many_readers_cause_no_prefetches, 0, 2);
    tcase_add_test(tc, a_reader_does_not_wait_for_more_than_it_can_take);
    tcase_add_loop_test(tc, what_follows_an_answer_is_checked_up_to_a_limit, 0, 2);
    tcase_add_loop_test(tc, a_reader_that_catches_up_reads_nothing_twice, 0, 2);
    tcase_add_test(tc, a_reader_that_needs_more_waits_for_further_pieces);
    tcase_add_loop_test(tc, a_waiting_reader_is_told_when_its_records_go, 0, 3);
    tcase_add_loop_test(tc, damage_ahead_ends_the_prefetch_and_reaches_no_reader, 0, 2);
    tcase_add_test(tc, a_waiting_reader_reads_for_itself_after_a_failure);
    tcase_add_loop_test(tc, a_store_has_a_limited_number_of_prefetches, 0, 2);
}
