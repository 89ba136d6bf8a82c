/* SPDX-License-Identifier: Apache-2.0
 *
 * Cold reads and the scrub with small buffers, and while their files change. */
#include "proto/base/crc32c.h"
#include "storage/segment/damage.h"
#include "storage/segment/paths.h"
#include "storage/segment/segment.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/store_scene.h"

#include <string.h>

enum { LOG = 0, BATCHES = 60, RECORD_BYTES = 5000 };

static struct scene scene;
static struct log *stored;
static struct log_read cold;
static char first_file[PATH_BYTES];
static int64_t missing_from, missing_next;

static void on_damaged(void *ctx, struct log *log, int64_t from, int64_t next)
{
    missing_from = from;
    missing_next = next;
}

static void use_small_pieces(void)
{
    thresholds_draw(0);
    thresholds_set("storage/store/read/log_read.c", "COLD_MIN", 64);
    thresholds_set("storage/store/read/log_read.c", "COLD_MAX", DISK_ALIGN);
}

/* Several segments, none of them open or in memory. */
static void begin(bool keyed, size_t record_bytes)
{
    const struct log_id id = scene_id(LOG);

    scene_begin(&scene, 3);
    *simdisk_behaviour(scene.sim) = (struct simdisk_behaviour){.page_cache = true};
    scene.options.on_damaged = on_damaged;
    scene.logs[LOG].keyed = keyed;
    for (int i = 0; i < BATCHES; i++)
        scene_append(&scene, LOG, 1, record_bytes);
    scene_restart(&scene);
    stored = scene.logs[LOG].log;
    path_segment(first_file, &id, 0);
    missing_from = missing_next = -1;
}

static void on_read(struct log_read *r)
{
    r->done = NULL;
}

static void start_read(struct log_read wish)
{
    cold = wish;
    cold.first_whole = true;
    cold.done = on_read;
    log_read_cold(stored, &cold);
}

static void settle(void)
{
    while (simdisk_pending(scene.sim) > 0)
        scene_turn(&scene);
}

static enum status finish_read(void)
{
    simdisk_release(scene.sim);
    while (cold.done != NULL)
        disk_poll(scene.disk, true);
    settle();
    return cold.status;
}

static enum status read_batch(int64_t offset)
{
    enum status st;

    start_read((struct log_read){.from = offset, .upto = BATCHES, .max_bytes = 1});
    st = finish_read();
    log_read_release(&cold);
    return st;
}

static struct batch first_batch(void)
{
    struct batch b;

    ck_assert_uint_gt(cold.slice_count, 0);
    ck_assert_int_eq(
        batch_parse((struct bytes){cold.slices[0].data, cold.slices[0].len}, &b),
        STATUS_OK);
    return b;
}

/* Batches end at every distance from a piece's end: on it, and within the next header. */
START_TEST(small_pieces_give_the_same_batches)
{
    use_small_pieces();
    thresholds_set("storage/segment/segment.c", "FILES_OPEN_MAX", 1);
    begin(false, DISK_ALIGN / 2 - 76 + (size_t)_i);
    for (int lends = 0; lends < 2; lends++) {
        for (int64_t offset = 0; offset < BATCHES; log_read_release(&cold)) {
            start_read((struct log_read){.from = offset,
                                         .upto = BATCHES,
                                         .max_bytes = 1 << 20,
                                         .lends = lends,
                                         .enough_bytes = 6000});
            ck_assert_int_eq(finish_read(), STATUS_OK);
            ck_assert_uint_gt(cold.bytes, 0);
            ck_assert(!lends || cold.bytes < 6000 + 3 * DISK_ALIGN);
            for (size_t i = 0; i < cold.slice_count; i++)
                for (size_t at = 0; at < cold.slices[i].len; offset++) {
                    const struct model_batch *b = &scene.logs[LOG].batches[offset];

                    ck_assert(memcmp(cold.slices[i].data + at, b->bytes, b->size) == 0);
                    at += b->size;
                }
        }
    }
    scene_end(&scene);
}
END_TEST

START_TEST(a_first_batch_beyond_the_limit_is_reported_and_a_small_read_has_a_small_buffer)
{
    begin(false, RECORD_BYTES);
    const size_t size = scene.logs[LOG].batches[1].size;

    for (size_t fits = 0; fits < 2; fits++) {
        cold = (struct log_read){
            .from = 1, .upto = BATCHES, .max_bytes = size - 1 + fits, .done = on_read};
        log_read_cold(stored, &cold);
        ck_assert_int_eq(finish_read(), STATUS_OK);
        ck_assert_uint_eq(cold.bytes, fits ? size : 0);
        ck_assert_uint_eq(cold.oversized_bytes, fits ? 0 : size);
        ck_assert(!fits || cold.slices[0].buf->capacity < LOG_READ_SMALL / 2);
        log_read_release(&cold);
    }
    scene_end(&scene);
}
END_TEST

START_TEST(a_read_whose_segment_is_trimmed_reports_no_damage)
{
    use_small_pieces();
    begin(false, RECORD_BYTES);
    simdisk_hold(scene.sim, _i == 0 ? DISK_OPEN : DISK_READ, first_file, 1);
    start_read((struct log_read){.upto = BATCHES, .max_bytes = 1});
    settle();
    scene_trim(&scene, LOG, BATCHES - 1);
    scene_flush(&scene);
    ck_assert_uint_eq(simdisk_held(scene.sim), 1);
    ck_assert_int_eq(finish_read(), STATUS_NOT_FOUND);
    ck_assert_int_eq(missing_from, -1);
    scene_end(&scene);
}
END_TEST

/* The segment goes when the read has some batches, or all of them. */
START_TEST(a_read_keeps_what_it_has_when_its_segment_is_trimmed)
{
    use_small_pieces();
    if (_i == 1)
        thresholds_draw(0);
    begin(false, 3000);
    simdisk_hold(scene.sim, DISK_READ, first_file, 1);
    start_read((struct log_read){.upto = BATCHES, .max_bytes = 1 << 20});
    settle();
    scene_trim(&scene, LOG, BATCHES - 1);
    scene_flush(&scene);
    ck_assert_int_eq(finish_read(), STATUS_OK);
    ck_assert_int_eq(first_batch().base_offset, 0);
    log_read_release(&cold);
    scene_end(&scene);
}
END_TEST

/* As a follower gets them from a compacted log; the scene's model does not have them. */
static void append_emptied_batches(int count)
{
    for (int i = 0; i < count; i++) {
        uint8_t data[BATCH_HEADER];
        struct batch b;

        damage_fill(data, log_end(stored), log_end(stored) + 1, 1);
        store_u64(data + BATCH_AT_BASE_TIMESTAMP, 0); /* no records were lost */
        store_u32(data + BATCH_AT_CRC, crc32c(0, data + BATCH_AT_ATTRIBUTES,
                                              BATCH_HEADER - BATCH_AT_ATTRIBUTES));
        ck_assert_int_eq(batch_parse((struct bytes){data, sizeof data}, &b), STATUS_OK);
        log_append_replica(stored, &b, data, scene.now.wall_ms);
    }
}

/* Other logs fill the journal's buffers until this offset is only in its file. */
static void push_out_of_memory(int64_t offset)
{
    struct log_read r = {.from = offset, .upto = offset + 1};

    for (int i = 0; log_read_hot(stored, &r); i++) {
        ck_assert_int_lt(i, 1000);
        log_read_release(&r);
        scene_append(&scene, LOG + 1, 1, 50000);
        scene_flush(&scene);
    }
}

START_TEST(a_search_for_records_ends_after_some_pieces)
{
    struct batch b;

    use_small_pieces();
    thresholds_set("storage/store/read/log_read.c", "PASSES_MAX", 2);
    begin(false, 100);
    append_emptied_batches(500);
    push_out_of_memory(BATCHES + 499);
    start_read((struct log_read){
        .from = BATCHES, .upto = INT64_MAX, .max_bytes = 1, .wants_records = true});
    ck_assert_int_eq(finish_read(), STATUS_OK);
    b = first_batch();
    ck_assert_int_eq(b.base_offset, BATCHES);
    ck_assert_int_eq(b.count, 0);
    ck_assert_int_lt(batch_next_offset(&b), BATCHES + 499);
    ck_assert(!damage_is_fill(&b));
    ck_assert(
        batch_checksum_ok(&b, (struct bytes){cold.slices[0].data, cold.slices[0].len}));
    log_read_release(&cold);
    scene_end(&scene);
}
END_TEST

START_TEST(a_search_for_records_follows_a_segment_that_grows)
{
    struct batch b;

    thresholds_draw(0);
    begin(false, 100);
    append_emptied_batches(10);
    push_out_of_memory(BATCHES + 9);
    simdisk_hold(scene.sim, DISK_READ, first_file, 1);
    start_read((struct log_read){
        .from = BATCHES, .upto = INT64_MAX, .max_bytes = 1, .wants_records = true});
    settle();
    append_emptied_batches(2000);
    push_out_of_memory(BATCHES + 2009);
    ck_assert_uint_gt(log_segment_count(stored), 1);
    ck_assert_uint_eq(simdisk_held(scene.sim), 1);
    ck_assert_int_eq(finish_read(), STATUS_OK);
    b = first_batch();
    ck_assert_int_eq(batch_next_offset(&b), BATCHES + 2010);
    ck_assert_int_eq(missing_from, -1);
    log_read_release(&cold);
    scene_end(&scene);
}
END_TEST

START_TEST(a_read_whose_segment_is_compacted_goes_on_in_the_new_file)
{
    struct batch b;

    use_small_pieces();
    begin(true, RECORD_BYTES);
    simdisk_hold(scene.sim, DISK_READ, first_file, 1);
    start_read((struct log_read){.upto = BATCHES, .max_bytes = 1, .wants_records = true});
    settle();
    scene_compact(&scene);
    ck_assert_ptr_nonnull(cold.done);
    ck_assert_int_eq(finish_read(), STATUS_OK);
    b = first_batch();
    ck_assert_int_gt(b.base_offset, 0);
    ck_assert_int_eq(b.count, 1);
    log_read_release(&cold);

    /* The next batch that is left lies beyond the limit of this read. */
    start_read((struct log_read){.from = 5, .upto = 6, .max_bytes = 1});
    ck_assert_int_eq(finish_read(), STATUS_OK);
    ck_assert_uint_eq(cold.bytes, 0);
    scene_end(&scene);
}
END_TEST

START_TEST(a_file_that_vanishes_under_an_open_store_is_reported)
{
    int64_t from, next;

    thresholds_draw(0);
    begin(false, RECORD_BYTES);
    ck_assert_int_eq(disk_remove(scene.disk, first_file), STATUS_OK);
    ck_assert_int_eq(read_batch(5), STATUS_CORRUPT);
    ck_assert_int_eq(missing_from, 0);
    ck_assert_int_gt(missing_next, 5);
    ck_assert_int_eq(read_batch(missing_next - 1), STATUS_CORRUPT);
    ck_assert_int_eq(read_batch(missing_next), STATUS_OK);
    ck_assert(log_first_gap(stored, &from, &next));
    ck_assert(from == 0 && next == missing_next);
    scene_trim(&scene, LOG, next);
    ck_assert(!log_first_gap(stored, &from, &next));
    scene_end(&scene);
}
END_TEST

static void empty_first_file(void)
{
    struct disk_op op = {.kind = DISK_OPEN, .path = first_file};

    ck_assert_int_eq(disk_call(scene.disk, &op), STATUS_OK);
    op = (struct disk_op){.kind = DISK_TRUNCATE, .file = op.file};
    ck_assert_int_eq(disk_call(scene.disk, &op), STATUS_OK);
    op = (struct disk_op){.kind = DISK_CLOSE, .file = op.file};
    ck_assert_int_eq(disk_call(scene.disk, &op), STATUS_OK);
}

START_TEST(a_read_behind_the_end_of_a_shortened_file_is_reported)
{
    thresholds_draw(0);
    begin(false, RECORD_BYTES);
    empty_first_file();
    ck_assert_int_eq(read_batch(5), STATUS_CORRUPT);
    ck_assert_int_le(missing_from, 5);
    ck_assert_int_gt(missing_next, 5);
    scene_end(&scene);
}
END_TEST

/* A read in a file without bytes needs no disk, and still ends in a later poll. */
START_TEST(a_read_without_a_transfer_notices_a_truncation)
{
    thresholds_draw(0);
    begin(false, RECORD_BYTES);
    empty_first_file();
    scene_restart(&scene);
    stored = scene.logs[LOG].log;
    start_read((struct log_read){.upto = BATCHES, .max_bytes = 1});
    scene_truncate(&scene, LOG, BATCHES - 1);
    ck_assert_int_eq(finish_read(), STATUS_NOT_FOUND);
    scene_end(&scene);
}
END_TEST

START_TEST(what_the_disk_refuses_for_ten_seconds_is_damaged)
{
    thresholds_draw(0);
    begin(false, RECORD_BYTES);
    for (int i = 0; i < 3; i++) {
        ck_assert_int_eq(missing_from, -1);
        scene.now.mono_ms += i == 1 ? 9999 : 1;
        store_tick(scene.store, scene.now);
        settle();
        simdisk_fail(scene.sim, DISK_READ, 3, STATUS_IO);
        ck_assert_int_eq(read_batch(0), STATUS_STORAGE_FAILED);
    }
    ck_assert_int_eq(missing_from, 0);
    ck_assert_int_eq(missing_next, 1);
    scene_end(&scene);
}
END_TEST

static void tick(void)
{
    store_tick(scene.store, scene.now);
    settle();
}

/* The store also closes while the background pass waits for its next tick. */
START_TEST(a_suspect_interrupts_the_background_pass_which_begins_again)
{
    const struct model_batch *b;

    thresholds_draw(0);
    thresholds_set("storage/store/repair/scrub.c", "PIECE", DISK_ALIGN);
    begin(false, RECORD_BYTES);
    b = scene.logs[LOG].batches;
    store_scrub(scene.store, 1);
    for (int i = 0; i < 4; i++)
        tick();
    ck_assert(simdisk_flip(scene.sim, first_file, 9 * b[0].size + 500, 1));
    log_suspect(stored, 9);
    settle();
    ck_assert_int_eq(missing_from, 9);
    ck_assert(simdisk_flip(scene.sim, first_file, 500, 1));
    for (int i = 0; i < 5; i++)
        tick();
    ck_assert_int_eq(missing_from, 0);
    scene_end(&scene);
}
END_TEST

START_TEST(a_gap_before_the_start_does_not_count)
{
    int64_t from, next;

    thresholds_draw(0);
    begin(false, RECORD_BYTES);
    ck_assert(simdisk_flip(scene.sim, first_file, 500, 1));
    ck_assert_int_eq(read_batch(0), STATUS_CORRUPT);
    ck_assert(log_first_gap(stored, &from, &next));
    scene_trim(&scene, LOG, 1);
    ck_assert(!log_first_gap(stored, &from, &next));
    scene_end(&scene);
}
END_TEST

/* Each batch has a segment of its own, and the newest ones are only in the journal. */
START_TEST(the_scrub_leaves_out_segments_without_a_file)
{
    thresholds_draw(0);
    begin(false, 40000);
    simdisk_hold(scene.sim, DISK_TRUNCATE, "", 1); /* sealing the last file */
    for (int i = 0; i < 3; i++)
        scene_append(&scene, LOG, 1, 40000);
    store_scrub(scene.store, 100000000);
    for (int i = 0; i < 3; i++) {
        scene.now.mono_ms += 10000;
        tick();
    }
    ck_assert_uint_eq(simdisk_held(scene.sim), 1);
    ck_assert_int_eq(missing_from, -1);
    simdisk_release(scene.sim);
    scene_end(&scene);
}
END_TEST

static void on_segment_open(struct segment_wait *w, enum status status)
{
    ck_assert_int_eq(status, STATUS_OK);
}

START_TEST(resting_files_are_closed_with_their_set)
{
    const struct log_id id = scene_id(LOG);
    struct segment_wait wait = {.ready = on_segment_open};
    struct segment *segment;
    struct files files;
    unsigned before;

    thresholds_draw(0);
    begin(false, 100);
    settle();
    before = simdisk_descriptors(scene.sim);
    files_init(&files, scene.disk);
    segment = segment_new(&files, &id, 0);
    segment_use(segment, &wait);
    settle();
    segment_leave(segment);
    ck_assert_uint_eq(simdisk_descriptors(scene.sim), before + 1);
    files_close(&files);
    settle();
    ck_assert_uint_eq(simdisk_descriptors(scene.sim), before);
    segment_unref(segment);
    scene_end(&scene);
}
END_TEST

START_TEST(the_shortest_checked_span_makes_room)
{
    const uint64_t lengths[] = {30, 20, 10, 40, 5};
    struct damage d = {0};

    thresholds_draw(0);
    for (uint64_t i = 0; i <= DAMAGE_SPANS; i++)
        damage_note_whole(&d, 100 * i, 100 * i + lengths[i]);
    for (uint64_t i = 0; i <= DAMAGE_SPANS; i++)
        ck_assert_uint_eq(damage_checked_end(&d, 100 * i),
                          100 * i + (i == 2 ? 0 : lengths[i]));
    damage_cut(&d, 110, 7);
    ck_assert(damage_is_checked(&d, 100, 110));
    ck_assert(!damage_is_checked(&d, 100, 111));
    ck_assert(!damage_is_checked(&d, 300, 301));
}
END_TEST

START_TEST(a_gap_grows_and_is_cut_with_its_file)
{
    struct damage d = {0};

    ck_assert(damage_note_gap(&d, &(struct gap){100, 200, 1, 2, false, false}));
    ck_assert(damage_note_gap(&d, &(struct gap){500, 600, 5, 6, false, false}));
    ck_assert(damage_note_gap(&d, &(struct gap){100, 300, 1, 3, false, false}));
    ck_assert(!damage_note_gap(&d, &(struct gap){100, 200, 1, 2, false, false}));
    ck_assert_uint_eq(d.gap_count, 2);
    damage_cut(&d, 599, 6);
    ck_assert_uint_eq(damage_next(&d, 0, 0)->end, 300);
    ck_assert_ptr_null(damage_next(&d, 300, 3));
    damage_release(&d);
}
END_TEST

/* From its first offset, or from within. */
START_TEST(a_batch_above_the_limit_is_not_read_from_the_disk)
{
    const int64_t from = BATCHES + _i;
    uint64_t before;

    use_small_pieces();
    begin(false, RECORD_BYTES);
    scene_append(&scene, LOG, 4, 10 * (size_t)RECORD_BYTES);
    scene_restart(&scene);
    stored = scene.logs[LOG].log;
    before = simdisk_counts(scene.sim)->transferred_bytes;
    cold = (struct log_read){
        .from = from, .upto = log_end(stored), .max_bytes = 1000, .done = on_read};
    log_read_cold(stored, &cold);
    ck_assert_int_eq(finish_read(), STATUS_OK);
    ck_assert_uint_eq(cold.bytes, 0);
    ck_assert_uint_lt(simdisk_counts(scene.sim)->transferred_bytes - before,
                      10 * (size_t)RECORD_BYTES);
    scene_end(&scene);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(
        tc,
        a_first_batch_beyond_the_limit_is_reported_and_a_small_read_has_a_small_buffer);
    tcase_add_loop_test(tc, a_batch_above_the_limit_is_not_read_from_the_disk, 0, 2);
    tcase_add_loop_test(tc, small_pieces_give_the_same_batches, 0, 10);
    tcase_add_loop_test(tc, a_read_whose_segment_is_trimmed_reports_no_damage, 0, 2);
    tcase_add_test(tc, a_read_whose_segment_is_compacted_goes_on_in_the_new_file);
    tcase_add_test(tc, a_file_that_vanishes_under_an_open_store_is_reported);
    tcase_add_test(tc, a_read_behind_the_end_of_a_shortened_file_is_reported);
    tcase_add_test(tc, a_read_without_a_transfer_notices_a_truncation);
    tcase_add_test(tc, what_the_disk_refuses_for_ten_seconds_is_damaged);
    tcase_add_test(tc, a_suspect_interrupts_the_background_pass_which_begins_again);
    tcase_add_loop_test(tc, a_read_keeps_what_it_has_when_its_segment_is_trimmed, 0, 2);
    tcase_add_test(tc, a_search_for_records_ends_after_some_pieces);
    tcase_add_test(tc, a_search_for_records_follows_a_segment_that_grows);
    tcase_add_test(tc, a_gap_before_the_start_does_not_count);
    tcase_add_test(tc, the_scrub_leaves_out_segments_without_a_file);
    tcase_add_test(tc, resting_files_are_closed_with_their_set);
    tcase_add_test(tc, the_shortest_checked_span_makes_room);
    tcase_add_test(tc, a_gap_grows_and_is_cut_with_its_file);
}
