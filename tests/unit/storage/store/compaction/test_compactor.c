/* SPDX-License-Identifier: Apache-2.0
 *
 * A log is compacted while life goes on. The scene knows what may be missing; these
 * stories ask for what must be. */
#include "proto/record/iterate.h"
#include "storage/store/flush/checkpoint.h"
#include "storage/segment/paths.h"
#include "tests/unit/storage/store/store_scene.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

enum { HOUR = 3600 * 1000 };

static void begin(struct scene *s, uint64_t seed)
{
    scene_begin(s, seed);
    s->config.segment_bytes = 16 * 1024;
    s->config.index_interval_bytes = 512;
    s->config.dirty_ppm_min = 0;
    s->config.delete_retention_ms = HOUR;
    s->logs[0].keyed = true;
    s->anonymous = true;
    scene_log(s, 0);
}

static void fill(struct scene *s, int batches)
{
    for (int i = 0; i < batches; i++)
        scene_append(s, 0, 3, 300);
    scene_flush(s);
}

static void pass(struct scene *s, int64_t ms)
{
    s->now.mono_ms += ms;
    s->now.wall_ms += ms;
}

struct tally {
    int64_t records, deletions;
    int64_t of_key[SCENE_KEYS];
};

/* What a consumer finds that reads everything before `end`, one answer after the other.
 */
static struct tally tally(struct scene *s, int64_t end)
{
    struct tally t = {0};
    int64_t at = log_start(s->logs[0].log);

    while (at < end) {
        struct log_read r;
        struct bytes data;
        struct iterate it;
        struct record record;

        scene_read(s, 0, at, end, 1, &r);
        ck_assert_int_eq(r.status, STATUS_OK);
        if (r.bytes == 0)
            break;
        data = (struct bytes){r.slices[0].data, r.slices[0].len};
        ck_assert_int_eq(iterate_begin(&it, data, 0), STATUS_OK);
        ck_assert_int_ge(batch_next_offset(&it.batch), at + 1);
        while (iterate_next(&it, &record) == STATUS_OK) {
            t.records++;
            t.deletions += record.value.data == NULL;
            t.of_key[record.key.data[0] - 'a']++;
        }
        at = batch_next_offset(&it.batch);
        log_read_release(&r);
    }
    return t;
}

START_TEST(each_key_is_there_once)
{
    struct scene s;
    struct tally t;
    int64_t clean;

    begin(&s, 1);
    fill(&s, 100);
    scene_compact(&s);
    clean = log_sparse_end(s.logs[0].log);
    ck_assert_int_gt(clean, 200);
    for (int i = 0; i < 2; i++) {
        t = tally(&s, clean);
        ck_assert_int_eq(t.records, SCENE_KEYS);
        for (int k = 0; k < SCENE_KEYS; k++)
            ck_assert_int_eq(t.of_key[k], 1);
        scene_verify(&s, 0);
        scene_restart(&s);
    }
    scene_end(&s);
}
END_TEST

/* Whoever asks for an offset that is gone is given the next that is there. */
START_TEST(every_offset_leads_on)
{
    struct scene s;
    int64_t clean;

    begin(&s, 2);
    fill(&s, 100);
    scene_compact(&s);
    clean = log_sparse_end(s.logs[0].log);
    for (int64_t at = 0; at < clean; at++) {
        struct log_read r;
        struct batch b;

        scene_read(&s, 0, at, INT64_MAX, 1, &r);
        ck_assert_int_eq(r.status, STATUS_OK);
        ck_assert_uint_eq(r.slice_count, 1);
        ck_assert_int_eq(
            batch_parse((struct bytes){r.slices[0].data, r.slices[0].len}, &b),
            STATUS_OK);
        ck_assert_int_gt(batch_next_offset(&b), at);
        log_read_release(&r);
    }
    scene_end(&s);
}
END_TEST

/* Run after run; what was small files becomes one. */
START_TEST(a_log_that_is_written_forever_stays_small)
{
    struct scene s;

    begin(&s, 3);
    for (int i = 0; i < 20; i++) {
        fill(&s, 40);
        scene_compact(&s);
        ck_assert_uint_le(log_segment_count(s.logs[0].log), 4);
        ck_assert_uint_le(log_bytes(s.logs[0].log), 60000);
    }
    ck_assert_int_eq(log_end(s.logs[0].log), 20 * 40 * 3);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

START_TEST(deletions_go_when_their_time_has_come)
{
    struct scene s;
    int64_t clean;

    begin(&s, 4);
    fill(&s, 100);
    scene_compact(&s);
    clean = log_sparse_end(s.logs[0].log);
    ck_assert_int_gt(tally(&s, clean).deletions, 0);
    ck_assert_int_eq(log_buried_end(s.logs[0].log), 0);
    pass(&s, HOUR);
    log_set_horizon(s.logs[0].log,
                    (struct horizon){0}); /* a replica has not compacted them */
    scene_compact(&s);
    ck_assert_int_eq(log_buried_end(s.logs[0].log), 0);
    log_set_horizon(s.logs[0].log, (struct horizon){.removable_end = clean});
    scene_restart(&s);
    scene_compact(&s);
    ck_assert_int_gt(log_buried_end(s.logs[0].log), 0);
    /* Those that came while others waited have a wait of their own. */
    pass(&s, HOUR);
    scene_compact(&s);
    ck_assert_int_eq(tally(&s, clean).deletions, 0);
    ck_assert_int_eq(log_buried_end(s.logs[0].log), clean);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

START_TEST(what_is_not_committed_or_young_stays)
{
    struct scene s;
    struct store_stats stats;

    begin(&s, 5);
    log_hold(s.logs[0].log, 0);
    fill(&s, 100);
    scene_compact(&s);
    store_stats(s.store, &stats);
    ck_assert_uint_eq(stats.compactions, 0);
    log_hold(s.logs[0].log, 100);
    scene_compact(&s);
    ck_assert_int_gt(log_sparse_end(s.logs[0].log), 0);
    ck_assert_int_le(log_sparse_end(s.logs[0].log), 100);

    s.config.compacts = true;
    s.config.compaction_lag_ms_min = 2 * HOUR;
    log_configure(s.logs[0].log, &s.config);
    log_hold(s.logs[0].log, INT64_MAX);
    scene_compact(&s);
    ck_assert_int_le(log_sparse_end(s.logs[0].log), 100);
    pass(&s, 2 * HOUR);
    scene_compact(&s);
    ck_assert_int_gt(log_sparse_end(s.logs[0].log), 200);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* There are more keys than memory for them: the rest comes in the next run. */
START_TEST(little_memory_takes_longer)
{
    struct scene s;
    struct store_stats stats;

    begin(&s, 6);
    s.options.compact_bytes = 8 * 24; /* six keys */
    scene_restart(&s);
    fill(&s, 100);
    scene_compact(&s);
    store_stats(s.store, &stats);
    ck_assert_uint_gt(stats.compactions, 20);
    ck_assert_int_eq(tally(&s, log_sparse_end(s.logs[0].log)).records, SCENE_KEYS);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

static void on_read(struct log_read *read)
{
    read->max_bytes = 0;
}

/* A read that began before goes on in the old file, whenever the new one takes its place.
 */
START_TEST(readers_keep_what_they_read)
{
    for (int turns = 0; turns < 400; turns += 7) {
        struct scene s;
        struct log_read r = {
            .from = 5, .upto = INT64_MAX, .max_bytes = 100000, .first_whole = true};

        begin(&s, 7);
        fill(&s, 100);
        s.now.mono_ms += 10000;
        for (int i = 0; i < turns; i++) {
            if (i % 20 == 0) {
                s.now.mono_ms += 1000;
                store_tick(s.store, s.now);
            }
            scene_turn(&s);
        }
        r.done = on_read;
        if (!log_read_hot(s.logs[0].log, &r)) {
            log_read_cold(s.logs[0].log, &r);
            scene_compact(&s);
            while (r.max_bytes != 0)
                disk_poll(s.disk, true);
        }
        ck_assert_int_eq(r.status, STATUS_OK);
        ck_assert_uint_gt(r.bytes, 0);
        log_read_release(&r);
        scene_verify(&s, 0);
        scene_end(&s);
    }
}
END_TEST

/* The log is trimmed, deleted, begun anew or closed at any moment of it. */
START_TEST(it_lets_go_whenever_it_must)
{
    for (int turns = 0; turns < 480; turns += 3) {
        struct scene s;

        begin(&s, 8);
        fill(&s, 60);
        for (int i = 0; i < turns; i++) {
            if (i % 20 == 0) {
                s.now.mono_ms += 1000;
                store_tick(s.store, s.now);
            }
            scene_turn(&s);
        }
        switch (turns / 3 % 4) {
        case 0: scene_trim(&s, 0, 90); break;
        case 1: scene_begin_anew(&s, 0, 500); break;
        case 2: scene_restart(&s); break;
        case 3:
            scene_delete(&s, 0);
            s.logs[0].deleted = false;
            break;
        }
        scene_log(&s, 0);
        fill(&s, 60);
        scene_compact(&s);
        scene_verify(&s, 0);
        scene_restart(&s);
        scene_verify(&s, 0);
        scene_end(&s);
    }
}
END_TEST

/* Append to log 1, as its follower, what log 0 has from log 1's end on. */
static void follow(struct scene *s, int64_t upto)
{
    struct log *leader = s->logs[0].log, *follower = s->logs[1].log;

    while (log_end(follower) < upto) {
        struct log_read r;
        struct bytes data;

        log_accept_gaps(follower, log_sparse_end(leader), log_buried_end(leader),
                        log_clean_end(leader));
        scene_read(s, 0, log_end(follower), upto, 2000, &r);
        ck_assert_int_eq(r.status, STATUS_OK);
        ck_assert_uint_gt(r.bytes, 0);
        for (size_t i = 0; i < r.slice_count; i++) {
            struct batch b;

            data = (struct bytes){r.slices[i].data, r.slices[i].len};
            for (; data.len > 0; data.data += b.size, data.len -= b.size) {
                ck_assert_int_eq(batch_parse(data, &b), STATUS_OK);
                log_append_replica(follower, &b, data.data, s->now.wall_ms);
            }
        }
        log_read_release(&r);
    }
}

/* Both say the same wherever one begins to read. */
static void expect_alike(struct scene *s)
{
    const int64_t end = log_end(s->logs[1].log);

    for (int64_t at = 0; at < end; at++) {
        struct log_read a, b;

        scene_read(s, 0, at, end, 1, &a);
        scene_read(s, 1, at, end, 1, &b);
        ck_assert_int_eq(b.status, STATUS_OK);
        ck_assert_uint_eq(a.bytes, b.bytes);
        ck_assert_mem_eq(a.slices[0].data, b.slices[0].data, a.bytes);
        log_read_release(&a);
        log_read_release(&b);
    }
}

static void expect_same_epochs(const struct scene *s)
{
    for (int32_t epoch = 0; epoch < 12; epoch++) {
        int32_t found[2];
        int64_t end[2];

        for (int i = 0; i < 2; i++)
            log_end_for_epoch(s->logs[i].log, epoch, &found[i], &end[i]);
        ck_assert_int_eq(found[0], found[1]);
        ck_assert_int_eq(end[0], end[1]);
    }
}

/* A replica that copies a compacted log has its gaps, knows its epochs and its producers,
 * and finds everything again, from memory and from files. */
START_TEST(a_copy_is_as_sparse_as_its_leader)
{
    struct scene s;

    begin(&s, 12);
    s.anonymous = false;
    for (int i = 0; i < 120; i++)
        scene_append_at(&s, 0, 3, 300, 1 + i / 11, s.now.wall_ms);
    scene_flush(&s);
    scene_compact(&s);
    scene_log(&s, 1);
    follow(&s, 201);
    expect_alike(&s);
    scene_flush(&s);
    follow(&s, log_end(s.logs[0].log));
    for (int i = 0; i < 3; i++) {
        expect_alike(&s);
        expect_same_epochs(&s);
        ck_assert_uint_eq(log_producer_count(s.logs[1].log),
                          log_producer_count(s.logs[0].log));
        ck_assert_int_ge(log_sparse_end(s.logs[1].log), log_sparse_end(s.logs[0].log));
        if (i == 0)
            scene_flush(&s);
        else
            scene_restart(&s);
    }
    scene_end(&s);
}
END_TEST

/* It was deleted and made again, hears of gaps, and takes records: all of that is in the
 * journal only when the power goes. */
START_TEST(a_new_copy_survives_a_crash)
{
    struct scene s;

    begin(&s, 13);
    fill(&s, 120);
    scene_compact(&s);
    pass(&s, HOUR);
    scene_compact(&s);
    ck_assert_int_gt(log_buried_end(s.logs[0].log), 0);
    for (int i = 0; i < 2; i++) {
        scene_log(&s, 1);
        if (i == 0) {
            store_log_delete(s.store, s.logs[1].log);
            s.logs[1].log = NULL;
            scene_log(&s, 1);
        }
        follow(&s, log_end(s.logs[0].log));
        scene_settle(&s);
        scene_crash(&s, SIMDISK_POWER);
        s.failures = 0;
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        ck_assert_int_eq(log_start(s.logs[1].log), 0);
        ck_assert_int_eq(log_end(s.logs[1].log), log_end(s.logs[0].log));
        expect_alike(&s);
    }
    scene_end(&s);
}
END_TEST

static enum status told;

/* The first batch that a consumer is given who reads from `at` on. */
static struct batch ask_for_records(struct scene *s, unsigned n, int64_t at, int64_t upto)
{
    struct log_read r = {.from = at,
                         .upto = upto,
                         .max_bytes = 1,
                         .first_whole = true,
                         .wants_records = true,
                         .done = on_read};
    struct batch b;

    if (!log_read_hot(s->logs[n].log, &r)) {
        log_read_cold(s->logs[n].log, &r);
        while (r.max_bytes != 0)
            disk_poll(s->disk, true);
    }
    ck_assert_int_eq(r.status, STATUS_OK);
    ck_assert_uint_eq(r.slice_count, 1);
    ck_assert_int_eq(batch_parse((struct bytes){r.slices[0].data, r.slices[0].len}, &b),
                     STATUS_OK);
    ck_assert_uint_eq(b.size, r.bytes);
    ck_assert_int_gt(batch_next_offset(&b), at);
    log_read_release(&r);
    return b;
}

/* A log of many epochs, each with a batch that must stay, and compacted. */
static int64_t begin_with_empty_batches(struct scene *s)
{
    begin(s, 14);
    s->anonymous = false;
    for (int i = 0; i < 200; i++)
        scene_append_at(s, 0, 3, 300, 1 + i / 5, s->now.wall_ms);
    scene_flush(s);
    scene_compact(s);
    return log_sparse_end(s->logs[0].log);
}

static struct batch batch_at(struct scene *s, int64_t at)
{
    struct log_read r;
    struct batch b;

    scene_read(s, 0, at, INT64_MAX, 1, &r);
    ck_assert_uint_gt(r.slice_count, 0);
    ck_assert_int_eq(batch_parse((struct bytes){r.slices[0].data, r.slices[0].len}, &b),
                     STATUS_OK);
    log_read_release(&r);
    return b;
}

/* Batches that compaction has emptied are no answer for somebody who waits for records,
 * in memory and in files; at the very end one says where to go on. */
START_TEST(readers_are_led_past_emptied_batches)
{
    struct scene s;
    const int64_t clean = begin_with_empty_batches(&s);
    int empty = 0;

    scene_log(&s, 1);
    follow(&s, log_end(s.logs[0].log));
    for (int64_t at = 0; at < clean; at++) {
        const struct batch b = batch_at(&s, at);
        const int64_t next = batch_next_offset(&b);

        empty += b.count == 0;
        for (unsigned n = 0; n < 2; n++) {
            ck_assert_int_gt(ask_for_records(&s, n, at, INT64_MAX).count, 0);
            ck_assert_int_eq(ask_for_records(&s, n, at, next).count, b.count);
        }
    }
    ck_assert_int_gt(empty, 20);
    scene_end(&s);
}
END_TEST

/* The files end with emptied batches, and what follows them lies in memory. */
START_TEST(readers_are_led_from_files_to_memory)
{
    struct scene s;
    const int64_t clean = begin_with_empty_batches(&s);

    for (int64_t from = 0; from < clean; from += 15) {
        const struct batch last = batch_at(&s, from);
        const int64_t cut = batch_next_offset(&last);

        scene_log(&s, 1);
        follow(&s, cut);
        scene_restart(&s);
        follow(&s, log_end(s.logs[0].log));
        for (int64_t at = from; at < cut; at++)
            ck_assert_int_gt(ask_for_records(&s, 1, at, INT64_MAX).count, 0);
        store_log_delete(s.store, s.logs[1].log);
        s.logs[1].log = NULL;
    }
    scene_end(&s);
}
END_TEST

/* Whole files of a log have no record left, and what comes then is one large batch. */
START_TEST(readers_are_led_past_files_without_records)
{
    struct store_stats stats;
    struct scene s;
    int64_t end;

    begin(&s, 15);
    s.anonymous = false;
    log_hold(s.logs[0].log, 0);
    fill(&s, 2000);
    end = log_end(s.logs[0].log);
    scene_append(&s, 0, 1, 100000);
    scene_append(&s, 0, 3, 300);
    scene_flush(&s);
    log_hold(s.logs[0].log, INT64_MAX);
    do {
        scene_compact(&s);
        store_stats(s.store, &stats);
    } while (stats.compactions < 2);
    ck_assert_uint_gt(log_segment_count(s.logs[0].log), 50);
    ck_assert_int_gt(ask_for_records(&s, 0, 0, INT64_MAX).count, 0);
    ck_assert_uint_gt(ask_for_records(&s, 0, end, INT64_MAX).size, 100000);
    scene_end(&s);
}
END_TEST

static void on_compacted(void *ctx, struct log *log, const struct store_compaction *c)
{
    told = c->status;
}

/* What is damaged is not copied under a new checksum: the log stays as it is, and the
 * damage is told. */
START_TEST(damage_is_not_compacted_away)
{
    struct scene s;
    struct store_stats stats;

    begin(&s, 9);
    s.options.on_compacted = on_compacted;
    scene_restart(&s);
    log_hold(s.logs[0].log, 0);
    fill(&s, 100);
    log_hold(s.logs[0].log, INT64_MAX);
    ck_assert(simdisk_flip(
        s.sim, "logs/40404040404040404040404040404040-0/00000000000000000000.log", 5000,
        4));
    told = STATUS_OK;
    scene_compact(&s);
    ck_assert_int_eq(told, STATUS_CORRUPT);
    store_stats(s.store, &stats);
    ck_assert_uint_eq(stats.compactions, 0);
    ck_assert_int_eq(tally(&s, 10).records, 12);
    scene_end(&s);
}
END_TEST

/* What one file took the place of is removed when the log is opened. A file whose newest
 * batch says by one turned bit that it reaches further has taken nobody's place. */
START_TEST(a_turned_offset_removes_no_file)
{
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    uint32_t segments;
    struct scene s;
    size_t last = 0;
    uint64_t at = 0, length;

    begin(&s, 11);
    s.logs[0].keyed = false;
    scene_restart(&s);
    fill(&s, 100);
    s.logs[0].keyed = true;
    scene_restart(&s);
    while (log_sparse_end(s.logs[0].log) == 0) { /* a run is announced, not begun */
        s.now.wall_ms += 1000;
        store_tick(s.store, s.now);
    }
    segments = log_segment_count(s.logs[0].log);
    ck_assert_uint_gt(segments, 4);
    ck_assert_int_eq(scene_close(&s), STATUS_OK);
    do {
        at += s.logs[0].batches[last++].size;
        path_segment(path, &id, s.logs[0].batches[last].base);
    } while (simdisk_peek(s.sim, path, &length) == NULL);
    at -= s.logs[0].batches[last - 1].size;
    path_segment(path, &id, 0);
    ck_assert(simdisk_flip(s.sim, path, at + 7, 0x40));
    path_index(path, &id, 0); /* else it is not read at the start */
    ck_assert_int_eq(disk_remove(s.disk, path), STATUS_OK);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    ck_assert_uint_eq(log_segment_count(s.logs[0].log), segments);
    scene_end(&s);
}
END_TEST

START_TEST(a_full_disk_leaves_all_as_it_was)
{
    struct scene s;

    begin(&s, 10);
    s.options.on_compacted = on_compacted;
    scene_restart(&s);
    log_hold(s.logs[0].log, 0);
    fill(&s, 100);
    log_hold(s.logs[0].log, INT64_MAX);
    simdisk_set_capacity(s.sim, simdisk_used(s.sim) + 4096);
    told = STATUS_OK;
    scene_compact(&s);
    ck_assert_int_eq(told, STATUS_NO_SPACE);
    scene_verify(&s, 0);
    simdisk_set_capacity(s.sim, 0);
    pass(&s, HOUR);
    scene_compact(&s);
    ck_assert_int_eq(tally(&s, log_sparse_end(s.logs[0].log)).records, SCENE_KEYS);
    scene_end(&s);
}
END_TEST

/* Without a checkpoint the files are read, and their gaps are understood. */
START_TEST(a_lost_checkpoint_costs_no_record)
{
    struct scene s;
    struct disk_op op = {.kind = DISK_REMOVE, .path = CHECKPOINT_COMMON "-0"};

    begin(&s, 11);
    fill(&s, 100);
    scene_compact(&s);
    ck_assert_int_eq(scene_close(&s), STATUS_OK);
    ck_assert_int_eq(disk_call(s.disk, &op), STATUS_OK);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify(&s, 0);
    fill(&s, 100);
    scene_compact(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, each_key_is_there_once);
    tcase_add_test(tc, every_offset_leads_on);
    tcase_add_test(tc, a_log_that_is_written_forever_stays_small);
    tcase_add_test(tc, deletions_go_when_their_time_has_come);
    tcase_add_test(tc, what_is_not_committed_or_young_stays);
    tcase_add_test(tc, little_memory_takes_longer);
    tcase_add_test(tc, readers_keep_what_they_read);
    tcase_add_test(tc, it_lets_go_whenever_it_must);
    tcase_add_test(tc, a_copy_is_as_sparse_as_its_leader);
    tcase_add_test(tc, a_new_copy_survives_a_crash);
    tcase_add_test(tc, readers_are_led_past_emptied_batches);
    tcase_add_test(tc, readers_are_led_from_files_to_memory);
    tcase_add_test(tc, readers_are_led_past_files_without_records);
    tcase_add_test(tc, damage_is_not_compacted_away);
    tcase_add_test(tc, a_full_disk_leaves_all_as_it_was);
    tcase_add_test(tc, a_turned_offset_removes_no_file);
    tcase_add_test(tc, a_lost_checkpoint_costs_no_record);
}
