/* SPDX-License-Identifier: Apache-2.0
 *
 * The journal's memory, padding and header copies, and its files when the disk refuses.
 */
#include "storage/journal/journal_files.h"
#include "storage/journal/journal_format.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/journal/journal_scene.h"

#include <string.h>

static struct journal_scene scene;

static void boot(uint64_t hot_buffers)
{
    journal_scene_begin(&scene, &(struct simdisk_options){.seed = 1});
    scene.options.file_bytes = 16 * JOURNAL_BUFFER;
    scene.options.files_max = 16;
    scene.options.hot_bytes = hot_buffers * JOURNAL_BUFFER;
    ck_assert_int_eq(journal_scene_boot(&scene), STATUS_OK);
}

static void shut_down(void)
{
    journal_close(scene.journal);
    journal_scene_end(&scene);
}

/* A durable group that shares its buffer with no other of its kind. */
static journal_seq fill_buffer(void)
{
    static uint8_t payload[JOURNAL_BUFFER * 3 / 4];
    const journal_seq seq =
        journal_append(scene.journal,
                       &(struct journal_frame){.kind = JOURNAL_APPEND,
                                               .payload = {payload, sizeof payload}},
                       NULL);

    while (journal_durable(scene.journal) < seq) {
        journal_commit(scene.journal);
        disk_poll(scene.disk, true);
    }
    return seq;
}

START_TEST(only_memory_above_the_limit_is_evicted)
{
    journal_seq first;

    boot(4);
    first = fill_buffer();
    for (int i = 0; i < 3; i++)
        journal_flushed(scene.journal, fill_buffer() + 1);
    ck_assert_uint_eq(scene.evictions, 0);
    journal_flushed(scene.journal, fill_buffer() + 1);
    ck_assert_uint_eq(scene.evicted, first);
    shut_down();
}
END_TEST

START_TEST(pressure_asks_for_no_more_than_brings_memory_to_three_quarters)
{
    journal_seq first;

    boot(4);
    first = fill_buffer();
    fill_buffer();
    fill_buffer();
    ck_assert_uint_eq(journal_pressure(scene.journal, 0), 0);
    fill_buffer();
    ck_assert_uint_eq(journal_pressure(scene.journal, 0), first);
    shut_down();
}
END_TEST

/* Buffers are used again, and would bring old records back to the disk. */
START_TEST(a_group_is_padded_with_zeros)
{
    enum { GARBAGE_AT = 1024, GARBAGE = 1024 };
    static const uint8_t zeros[GARBAGE];
    struct slice hot;
    uint8_t *behind;

    boot(4);
    journal_scene_append(&scene, &hot);
    behind = (uint8_t *)(uintptr_t)hot.data + GARBAGE_AT;
    memset(behind, 0xee, GARBAGE);
    journal_scene_settle(&scene);
    ck_assert_mem_eq(behind, zeros, GARBAGE);
    slice_release(&hot);
    shut_down();
}
END_TEST

START_TEST(either_copy_of_a_file_header_is_enough)
{
    const struct journal_file_header written = {3, 4, 5, 6};
    struct journal_file_header read;
    uint8_t block[JOURNAL_HEADER];

    journal_file_header_write(block, &written);
    memset(block + (_i == 0 ? 0 : JOURNAL_HEADER_COPY), 0, 512);
    ck_assert(journal_file_header_read(block, &read));
    ck_assert_mem_eq(&read, &written, sizeof read);
}
END_TEST

START_TEST(a_file_whose_length_is_unknown_is_not_opened)
{
    boot(4);
    journal_close(scene.journal);
    simdisk_fail(scene.sim, DISK_STAT, 1, STATUS_IO);
    ck_assert_int_eq(journal_scene_boot(&scene), STATUS_IO);
    journal_scene_end(&scene);
}
END_TEST

static void open_files(struct journal_files *f)
{
    journal_scene_begin(&scene, &(struct simdisk_options){.seed = 1});
    ck_assert_int_eq(journal_files_open(f, scene.disk, &scene.options, true), STATUS_OK);
}

static void close_files(struct journal_files *f)
{
    journal_files_close(f);
    journal_scene_end(&scene);
}

static void prepare_file(struct journal_files *f)
{
    journal_files_exceed(f);
    while (f->preparing != NULL)
        disk_poll(scene.disk, true);
}

/* Nothing was written, so it can be tried again. A failed header write is final. */
START_TEST(a_file_that_cannot_be_made_does_not_break_the_journal)
{
    struct journal_files f;

    open_files(&f);
    simdisk_fail(scene.sim, _i == 0 ? DISK_OPEN : DISK_WRITE, 1, STATUS_IO);
    prepare_file(&f);
    ck_assert(f.failed_to_grow);
    ck_assert_int_eq(f.broken, _i == 0 ? STATUS_OK : STATUS_IO);
    close_files(&f);
}
END_TEST

/* The first file is full, the second active, and a third could not be made. */
static struct journal_file *run_out_of_space(struct journal_files *f)
{
    struct journal_file *first = f->active;

    prepare_file(f);
    first->position = first->length;
    first->last = 7;
    ck_assert_ptr_nonnull(journal_files_for(f, DISK_ALIGN));
    f->active->position = f->active->length;
    simdisk_fail(scene.sim, DISK_OPEN, 1, STATUS_NO_SPACE);
    prepare_file(f);
    ck_assert(journal_files_are_full(f, DISK_ALIGN));
    ck_assert_uint_eq(journal_files_used(f), 2);
    return first;
}

START_TEST(a_release_lets_the_journal_try_to_grow_again)
{
    struct journal_files f;

    open_files(&f);
    run_out_of_space(&f);
    journal_files_release(&f, 7);
    ck_assert_uint_eq(journal_files_room(&f), 0);
    journal_files_release(&f, 8);
    ck_assert_uint_eq(journal_files_room(&f), 3 * (f.file_bytes - JOURNAL_HEADER));
    close_files(&f);
}
END_TEST

START_TEST(on_a_full_disk_a_free_file_takes_a_group_that_just_fits)
{
    struct journal_files f;
    const struct journal_file *first;

    open_files(&f);
    first = run_out_of_space(&f);
    journal_files_release(&f, 8);
    f.failed_to_grow = true;
    ck_assert_ptr_null(journal_files_for(&f, first->length));
    ck_assert_ptr_null(f.preparing);
    ck_assert_ptr_null(journal_files_for(&f, first->length - JOURNAL_HEADER));
    ck_assert_ptr_eq(f.preparing, first);
    close_files(&f);
}
END_TEST

START_TEST(statistics_say_whether_a_write_is_under_way)
{
    struct journal_stats stats;

    boot(4);
    journal_scene_append(&scene, NULL);
    journal_commit(scene.journal);
    journal_stats(scene.journal, &stats);
    ck_assert(stats.writing);
    journal_scene_settle(&scene);
    journal_stats(scene.journal, &stats);
    ck_assert(!stats.writing);
    shut_down();
}
END_TEST

START_TEST(a_frame_does_not_depend_on_what_its_buffer_held)
{
    const struct journal_frame frame = {.kind = JOURNAL_APPEND,
                                        .payload = bytes_of("abc")};
    uint8_t clean[2 * JOURNAL_FRAME_HEADER] = {0}, used[sizeof clean];

    memset(used, 0xee, sizeof used);
    journal_frame_write(clean, &frame);
    journal_frame_write(used, &frame);
    ck_assert_mem_eq(used, clean, journal_frame_size(frame.payload.len));
}
END_TEST

START_TEST(statistics_count_groups_frames_and_bytes)
{
    enum { PAYLOAD = JOURNAL_BUFFER * 3 / 4 };
    struct journal_stats stats;

    boot(4);
    for (uint64_t n = 1; n <= 3; n++) {
        fill_buffer();
        journal_stats(scene.journal, &stats);
        ck_assert_uint_eq(stats.groups, n);
        ck_assert_uint_eq(stats.frames, n);
        ck_assert_uint_eq(stats.writes, n);
        ck_assert_uint_eq(stats.bytes_payload, n * PAYLOAD);
        ck_assert_uint_eq(stats.bytes_written, n * (PAYLOAD + DISK_ALIGN));
        ck_assert_uint_eq(stats.hot_bytes, n * JOURNAL_BUFFER);
    }
    shut_down();
}
END_TEST

/* A checkpoint releases less than has been flushed by the time it ends. */
START_TEST(a_release_does_not_undo_a_later_flush)
{
    journal_seq first;

    boot(4);
    first = fill_buffer();
    for (int i = 0; i < 3; i++)
        journal_flushed(scene.journal, fill_buffer() + 1);
    journal_release(scene.journal, first);
    ck_assert_uint_eq(journal_pressure(scene.journal, 0), 0);
    shut_down();
}
END_TEST

START_TEST(a_header_is_written_once_for_each_release)
{
    struct journal_files f;

    open_files(&f);
    for (journal_seq oldest = 5; oldest < 8; oldest++) {
        journal_files_release(&f, oldest);
        journal_files_tell(&f);
        journal_files_tell(&f);
        ck_assert_uint_eq(simdisk_pending(scene.sim), 1);
        ck_assert_uint_lt(f.told, oldest);
        while (f.preparing != NULL)
            disk_poll(scene.disk, true);
        ck_assert_uint_eq(f.told, oldest);
        journal_files_tell(&f);
        ck_assert_uint_eq(simdisk_pending(scene.sim), 0);
    }
    close_files(&f);
}
END_TEST

START_TEST(a_file_that_cannot_grow_is_used_if_the_waiting_group_fits)
{
    static const struct {
        uint64_t room, group;
        bool is_used;
    } cases[] = {{DISK_ALIGN, 0, true},
                 {DISK_ALIGN, DISK_ALIGN, true},
                 {DISK_ALIGN, 2 * DISK_ALIGN, false},
                 {0, 0, false}};
    struct journal_files f;
    struct journal_file *file;

    open_files(&f);
    file = run_out_of_space(&f);
    file->length = JOURNAL_HEADER + cases[_i].room;
    journal_files_release(&f, 8);
    simdisk_fail(scene.sim, DISK_ALLOCATE, 1, STATUS_NO_SPACE);
    journal_files_for(&f, cases[_i].group);
    journal_files_work(&f, false);
    ck_assert_ptr_eq(f.preparing, file);
    while (f.preparing != NULL)
        disk_poll(scene.disk, true);
    ck_assert_int_eq(file->state,
                     cases[_i].is_used ? JOURNAL_FILE_READY : JOURNAL_FILE_FREE);
    ck_assert_uint_eq(file->length, JOURNAL_HEADER + cases[_i].room);
    ck_assert_int_eq(f.broken, STATUS_OK);
    close_files(&f);
}
END_TEST

START_TEST(a_torn_group_is_recognised_despite_one_damaged_byte)
{
    struct journal_group_header h = {
        .generation = 3, .sequence = 9, .previous = 77, .length = JOURNAL_GROUP_HEADER};
    uint8_t group[JOURNAL_GROUP_HEADER];

    for (size_t at = 0; at < sizeof group; at++) {
        journal_group_seal(group, &h);
        group[at] ^= 1;
        ck_assert(journal_group_was_begun(group, 3, 9, 77));
    }
    /* A group from an earlier use of the file is not the expected one. */
    ck_assert(!journal_group_was_begun(group, 4, 9, 78));
    ck_assert(!journal_group_was_begun(group, 4, 10, 77));
    h.previous = 0;
    journal_group_seal(group, &h);
    ck_assert(!journal_group_was_begun(group, 4, 9, 0));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, only_memory_above_the_limit_is_evicted);
    tcase_add_test(tc, pressure_asks_for_no_more_than_brings_memory_to_three_quarters);
    tcase_add_test(tc, a_group_is_padded_with_zeros);
    tcase_add_loop_test(tc, either_copy_of_a_file_header_is_enough, 0, 2);
    tcase_add_test(tc, a_file_whose_length_is_unknown_is_not_opened);
    tcase_add_loop_test(tc, a_file_that_cannot_be_made_does_not_break_the_journal, 0, 2);
    tcase_add_test(tc, a_release_lets_the_journal_try_to_grow_again);
    tcase_add_test(tc, on_a_full_disk_a_free_file_takes_a_group_that_just_fits);
    tcase_add_test(tc, statistics_say_whether_a_write_is_under_way);
    tcase_add_test(tc, a_frame_does_not_depend_on_what_its_buffer_held);
    tcase_add_test(tc, statistics_count_groups_frames_and_bytes);
    tcase_add_test(tc, a_release_does_not_undo_a_later_flush);
    tcase_add_test(tc, a_header_is_written_once_for_each_release);
    tcase_add_loop_test(tc, a_file_that_cannot_grow_is_used_if_the_waiting_group_fits, 0,
                        4);
    tcase_add_test(tc, a_torn_group_is_recognised_despite_one_damaged_byte);
}
