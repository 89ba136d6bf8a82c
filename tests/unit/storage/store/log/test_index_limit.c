/* SPDX-License-Identifier: Apache-2.0
 *
 * A store whose segment indexes do not fit into store_options.index_bytes. */
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/store_scene.h"

enum { BATCHES = 600, LIMIT_ENTRIES = 60 };

static struct scene s;
static int64_t first_ms;

static size_t entries_in_memory(void)
{
    const struct log *log = scene_log(&s, 0);
    size_t sum = 0;

    for (uint32_t i = 0; i < log->segment_count; i++)
        sum += log->segments[i]->index.count;
    return sum;
}

/* Every batch gets an entry. */
static void fill_log(int64_t segment_bytes)
{
    scene_begin(&s, 1);
    s.options.index_bytes = LIMIT_ENTRIES * sizeof(struct index_entry);
    s.config.index_interval_bytes = 1;
    s.config.segment_bytes = segment_bytes;
    s.anonymous = true;
    first_ms = s.now.wall_ms - BATCHES;
    scene_restart(&s);
    for (int i = 0; i < BATCHES; i++) {
        scene_append_at(&s, 0, 1, 2000, 1, first_ms + i);
        if (i % 50 == 49)
            scene_flush(&s);
    }
    scene_pass_seconds(&s, 1);
    ck_assert_uint_le(entries_in_memory(), LIMIT_ENTRIES);
}

START_TEST(every_offset_and_time_is_found_and_the_files_stay_complete)
{
    fill_log(_i ? 1 << 16 : 1 << 30);
    scene_restart(&s);
    if (_i) /* before any tick */
        ck_assert_uint_le(entries_in_memory(), 2 * (size_t)LIMIT_ENTRIES);
    scene_log(&s, 0);
    scene_pass_seconds(&s, 1);
    for (int64_t offset = BATCHES - 1; offset >= 0; offset -= 7) {
        const int64_t from = log_offset_for_time(scene_log(&s, 0), first_ms + offset);
        struct log_read read;

        ck_assert(from <= offset && offset - from <= 3 * BATCHES / LIMIT_ENTRIES);
        scene_read(&s, 0, offset, offset + 1, 4096, &read);
        ck_assert_uint_eq(load_u64(read.slices[0].data), (uint64_t)offset);
        log_read_release(&read);
    }
    s.options.index_bytes = 0;
    scene_restart(&s);
    ck_assert_uint_ge(entries_in_memory(), BATCHES - 1);
    scene_end(&s);
}
END_TEST

START_TEST(a_log_is_truncated_between_entries)
{
    fill_log(1 << 16);
    scene_truncate(&s, 0, 100);
    scene_append(&s, 0, 1, 100);
    scene_flush(&s);
    scene_restart(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

START_TEST(a_damaged_length_costs_only_its_batch)
{
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    struct log_read read;
    int64_t from, next;

    fill_log(_i ? 1 << 16 : 1 << 30);
    scene_restart(&s);
    scene_log(&s, 0);
    path_segment(path, &id, 0);
    ck_assert(simdisk_flip(s.sim, path, s.logs[0].batches[0].size + 8, 0x40));
    store_scrub(s.store, INT32_MAX);
    scene_pass_seconds(&s, 3);
    ck_assert(log_first_gap(scene_log(&s, 0), &from, &next));
    ck_assert_int_eq(from, 1);
    ck_assert_int_eq(next, 2);
    scene_read(&s, 0, 3, 4, 4096, &read);
    ck_assert_int_eq(read.status, STATUS_OK);
    ck_assert_uint_eq(load_u64(read.slices[0].data), 3);
    log_read_release(&read);
    scene_end(&s);
}
END_TEST

/* A follower needs the headers to verify its leader's log start. */
START_TEST(headers_are_read_however_far_the_entry_is)
{
    struct retention_limits limits = {.bytes = -1};

    thresholds_set("storage/store/read/log_headers.c", "HEADER_PIECES_MAX", 1);
    fill_log(1 << 16);
    index_evict(&scene_log(&s, 0)->segments[0]->index, UINT32_MAX, UINT32_MAX);
    limits.ms = s.now.wall_ms - (first_ms + 25);
    ck_assert_int_eq(log_verify_trim(scene_log(&s, 0), 25, limits), TRIM_UNDECIDED);
    scene_drain(&s);
    ck_assert_int_eq(log_verify_trim(scene_log(&s, 0), 25, limits), TRIM_ALLOWED);
    scene_end(&s);
    thresholds_draw(0);
}
END_TEST

START_TEST(eviction_does_not_change_the_spacing_of_new_entries)
{
    struct index whole = {0}, sparse = {0};

    for (uint32_t i = 1; i < 6 * INDEX_ENTRIES_MAX; i++) {
        index_add(&whole, 1, (struct index_entry){i, i, i});
        index_add(&sparse, 1, (struct index_entry){i, i, i});
        if (i % 100 == 0)
            index_evict(&sparse, 64, i);
    }
    ck_assert_uint_eq(sparse.spacing, whole.spacing);
    for (uint32_t i = 1; i < sparse.count; i++)
        ck_assert_uint_le(sparse.entries[i].position - sparse.entries[i - 1].position,
                          64);
    index_release(&whole);
    index_release(&sparse);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, every_offset_and_time_is_found_and_the_files_stay_complete, 0,
                        2);
    tcase_add_test(tc, a_log_is_truncated_between_entries);
    tcase_add_loop_test(tc, a_damaged_length_costs_only_its_batch, 0, 2);
    tcase_add_test(tc, headers_are_read_however_far_the_entry_is);
    tcase_add_test(tc, eviction_does_not_change_the_spacing_of_new_entries);
}
