/* SPDX-License-Identifier: Apache-2.0
 *
 * The journal on a disk that forgets: what it reported durable comes back, in order and
 * unaltered, wherever the power goes; what is damaged afterwards is reported, never cut.
 */
#include "storage/journal/journal_format.h"
#include "storage/journal/journal_pace.h"
#include "tests/unit/storage/journal/journal_scene.h"
#include "tests/support/suite.h"
#include "tests/support/volume_limits.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void begin(struct journal_scene *s, uint64_t seed)
{
    journal_scene_begin(s, &(struct simdisk_options){.seed = seed});
}

/* Every frame is durable after its group's write, and replay hands all of them back in
 * the order in which they went in. */
START_TEST(what_was_committed_comes_back_in_order)
{
    struct journal_scene s;
    struct journal_found found;

    begin(&s, 1);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    for (int n = 0; n < 300; n++) {
        journal_scene_append(&s, NULL);
        if (n % 3 == 0)
            journal_commit(s.journal);
        disk_poll(s.disk, false);
    }
    journal_scene_settle(&s);
    ck_assert_int_eq(s.durable, 300);
    journal_close(s.journal);
    found = journal_scene_replay(&s);
    ck_assert_int_eq(found.status, STATUS_OK);
    ck_assert_int_eq(found.first, 0);
    ck_assert_int_eq(found.next, 300);
    journal_scene_end(&s);
}
END_TEST

/* While one write is in flight everything gathers; the next write carries all of it. */
START_TEST(what_gathers_during_a_write_goes_with_the_next)
{
    struct journal_scene s;
    struct journal_stats stats;

    begin(&s, 2);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    journal_scene_append(&s, NULL);
    journal_commit(s.journal);
    for (int n = 0; n < 20; n++) {
        journal_scene_append(&s, NULL);
        journal_commit(s.journal);
    }
    while (s.durable < s.appended) {
        disk_poll(s.disk, true);
        journal_commit(s.journal);
    }
    journal_stats(s.journal, &stats);
    ck_assert_uint_eq(stats.frames, 21);
    ck_assert_uint_eq(stats.writes, 2);
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

/* A single record never waits, and brings no second write; much goes beside what is on
 * its way, up to a bound. */
START_TEST(another_write_begins_for_much_only)
{
    const uint64_t little = 4096, much = 4 * JOURNAL_BUFFER;

    ck_assert(!journal_write_pays(0, 0));
    ck_assert(journal_write_pays(0, little));
    ck_assert(!journal_write_pays(1, 0));
    ck_assert(!journal_write_pays(1, little));
    ck_assert(journal_write_pays(1, much));
    ck_assert(journal_write_pays(JOURNAL_WRITES_MAX - 1, much));
    ck_assert(!journal_write_pays(JOURNAL_WRITES_MAX, much));
}
END_TEST

/* Whoever was answered goes on: of many, the first that come again wait for the others.
 * One alone never does. */
START_TEST(a_few_wait_for_the_many_that_come_again)
{
    struct journal_scene s;

    begin(&s, 14);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    for (int n = 0; n < 8; n++)
        journal_scene_append(&s, NULL);
    ck_assert(!journal_expects_more(s.journal));
    journal_commit(s.journal);
    journal_scene_append(&s, NULL);
    ck_assert(!journal_expects_more(s.journal)); /* the disk is busy anyway */
    while (journal_durable(s.journal) == 0)
        disk_poll(s.disk, true);
    for (int n = 1; n < 8; n++) {
        ck_assert(journal_expects_more(s.journal));
        ck_assert_int_le(journal_patience_us(s.journal), 8); /* the disk takes no time */
        journal_scene_append(&s, NULL);
    }
    ck_assert(!journal_expects_more(s.journal));
    ck_assert_int_eq(journal_patience_us(s.journal), 0);
    journal_scene_settle(&s);
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

/* Not for longer than waiting saves them: half of a write, and for the last ones less. */
START_TEST(patience_ends_before_it_costs_more_than_it_saves)
{
    ck_assert_int_eq(journal_patience(1, 1, 240), 0);
    ck_assert_int_eq(journal_patience(1, 2, 240), 120);
    ck_assert_int_eq(journal_patience(1, 16, 240), 120);
    ck_assert_int_eq(journal_patience(12, 16, 240), 60);
    ck_assert_int_eq(journal_patience(14, 16, 240), 0);
}
END_TEST

/* Small writes that wait behind large ones do not make a quick disk look like one that
 * is only waited for. One that really has become so is found out. */
START_TEST(writing_once_is_judged_by_the_quickest_writes)
{
    int64_t small_us = journal_quickest(0, 130);

    for (int i = 1; i <= 1000; i++) {
        small_us = journal_quickest(small_us, i % 50 == 0 ? 130 : 900);
        ck_assert(journal_once_pays(600, small_us));
    }
    for (int i = 0; i < 300; i++)
        small_us = journal_quickest(small_us, 900);
    ck_assert_int_eq(small_us, 900);
    ck_assert(!journal_once_pays(1200, small_us));
}
END_TEST

/* What a write usually takes is learnt soon, and a stall changes nothing. */
START_TEST(usual_time_of_a_write_is_about_the_median)
{
    int64_t usual_us = 0;

    for (int n = 0; n < 1000; n++)
        usual_us = journal_usual(usual_us, n % 10 == 0 ? 50000 : 240);
    ck_assert_int_ge(usual_us, 200);
    ck_assert_int_le(usual_us, 280);
}
END_TEST

/* A writer that always has something, for a minute. */
START_TEST(gaps_keep_small_writes_within_a_quota_of_operations)
{
    struct volume_limits volume = {.latency_us = 100,
                                   .operations = _i ? 3000 : 1000000,
                                   .bytes = 1e9,
                                   .refill_us = 100000};
    struct journal_gap gap = {0};
    uint64_t now_us = 0, stalled_us = 0, writes = 0;

    for (; now_us < 60000000; writes++) {
        const uint64_t took_us = volume_due_us(&volume, 1, 4096, now_us) - now_us;

        journal_gap_update(&gap, (int64_t)took_us, 100);
        stalled_us += took_us > 2000 ? took_us : 0;
        now_us += took_us + (uint64_t)gap.gap_ns / 1000;
    }
    ck_assert_uint_lt(stalled_us, now_us / 100);
    ck_assert_uint_ge(writes / 60, _i ? 1500 : 10000);
}
END_TEST

START_TEST(rare_stalls_cause_no_gaps_and_frequent_ones_a_bounded_gap)
{
    struct journal_gap gap = {0};

    for (int n = 1; n < 200000; n++) {
        journal_gap_update(&gap, n % 20000 == 0 ? 20000 : 100, 100);
        ck_assert_int_eq(gap.gap_ns, 0);
    }
    for (int n = 1; n <= 2000; n++)
        journal_gap_update(&gap, n % 100 == 0 ? 20000 : 100, 100);
    ck_assert_int_eq(gap.gap_ns, 500000);
    for (int n = 0; n < 500000; n++)
        journal_gap_update(&gap, 100, 100);
    ck_assert_int_eq(gap.gap_ns, 0);
}
END_TEST

START_TEST(large_writes_need_no_zeros)
{
    ck_assert(journal_zeros_pay(0));
    ck_assert(journal_zeros_pay(8192));
    ck_assert(!journal_zeros_pay(JOURNAL_BUFFER));
}
END_TEST

/* Segments catch up once a quarter of the files is full; for many logs with a little each
 * once more is, but never later than when half are in use. */
START_TEST(journal_wants_relief_before_it_is_full)
{
    ck_assert(!journal_files_press(1, 8, 0));
    ck_assert(!journal_files_press(2, 8, 0));
    ck_assert(journal_files_press(3, 8, 0));
    ck_assert(!journal_files_press(3, 8, 5));
    ck_assert(!journal_files_press(4, 8, 5));
    ck_assert(journal_files_press(5, 8, 5));
    ck_assert(!journal_files_press(1, 3, 0));
    ck_assert(journal_files_press(2, 3, 0));
}
END_TEST

/* Memory goes as soon as the records are in segments; files wait until they are safe
 * there. */
START_TEST(flushed_groups_need_no_memory_but_their_files)
{
    struct journal_stats before, after;
    struct journal_scene s;

    begin(&s, 13);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    while (journal_has_room(s.journal)) {
        journal_scene_append(&s, NULL);
        journal_scene_settle(&s);
    }
    journal_stats(s.journal, &before);
    ck_assert_uint_gt(before.hot_bytes, s.options.hot_bytes);
    journal_flushed(s.journal, journal_durable(s.journal) + 1);
    journal_stats(s.journal, &after);
    ck_assert_uint_le(after.hot_bytes, s.options.hot_bytes);
    ck_assert(!journal_has_room(s.journal));
    journal_release(s.journal, journal_durable(s.journal) + 1);
    ck_assert(journal_has_room(s.journal));
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

static void append_many(struct journal_scene *s, int frames)
{
    while (frames-- > 0)
        journal_scene_append(s, NULL);
}

enum { ROUNDS = 60 };

/* Whichever write arrives first, groups become durable in their order, and all of them
 * do. */
START_TEST(writes_may_overtake_each_other_and_groups_may_not)
{
    struct journal_scene s;
    struct journal_found found;
    unsigned most = 0;

    journal_scene_begin(&s, &(struct simdisk_options){.seed = 10, .patience = 8});
    s.options.file_bytes = 2 * JOURNAL_BUFFER;
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    for (int n = 0; n < ROUNDS; n++) { /* once blocks were written before, none wait */
        append_many(&s, 60);
        journal_commit(s.journal);
        if (simdisk_pending(s.sim) > most)
            most = simdisk_pending(s.sim);
        for (int polls = 0; polls < 4; polls++)
            disk_poll(s.disk, false);
        journal_release(s.journal, journal_durable(s.journal) + 1);
    }
    ck_assert_uint_gt(most, 2); /* besides one write and one that makes a file ready */
    journal_scene_settle(&s);
    journal_close(s.journal);
    found = journal_scene_replay(&s);
    ck_assert_int_eq(found.status, STATUS_OK);
    ck_assert_int_eq(found.next, 60 * ROUNDS);
    journal_scene_end(&s);
}
END_TEST

static uint64_t place_of_group(const struct journal_scene *s, const char *path,
                               journal_seq group)
{
    uint64_t length, at = JOURNAL_HEADER;
    const uint8_t *data = simdisk_peek(s->sim, path, &length);
    struct journal_group_header h;

    while (journal_group_header_read(data + at, length - at, &h) && h.sequence < group)
        at += disk_padded(h.length);
    ck_assert_uint_eq(h.sequence, group);
    return at;
}

/* Nothing is left that would show that a group began there. */
static void wipe_header(struct journal_scene *s, const char *path, uint64_t at)
{
    for (uint64_t i = 0; i < JOURNAL_GROUP_HEADER; i++)
        ck_assert(simdisk_flip(s->sim, path, at + i, 0xa5));
}

/* Writes that were under way together say nothing of each other: the older one may have
 * been on its way when the power went, so both are cut, and that is said. What was
 * durable before they began has them as witnesses. */
START_TEST(what_was_overtaken_is_cut_and_what_was_durable_is_not)
{
    static const char path[] = "journal/00000000.journal";
    struct journal_scene s;
    struct journal_found found;

    begin(&s, 12);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    journal_scene_append(&s, NULL);
    journal_scene_settle(&s);
    for (int writes = 0; writes < 2; writes++) {
        append_many(&s, 60);
        journal_commit(s.journal);
    }
    journal_scene_settle(&s);
    journal_close(s.journal);

    wipe_header(&s, path, place_of_group(&s, path, 2));
    found = journal_scene_replay(&s);
    ck_assert_int_eq(found.status, STATUS_OK);
    ck_assert_int_eq(found.next, 1);
    ck_assert(found.result.torn);

    wipe_header(&s, path, JOURNAL_HEADER);
    ck_assert_int_eq(journal_scene_replay(&s).status, STATUS_CORRUPT);
    journal_scene_end(&s);
}
END_TEST

/* One of them fails: nothing that came after it counts, and the others are waited for. */
START_TEST(a_write_that_fails_takes_those_behind_it_along)
{
    struct journal_scene s;

    begin(&s, 11);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    append_many(&s, 60);
    journal_commit(s.journal);
    simdisk_fail(s.sim, DISK_WRITE, 100, STATUS_IO);
    append_many(&s, 60);
    journal_commit(s.journal);
    while (simdisk_pending(s.sim) > 0)
        disk_poll(s.disk, true);
    ck_assert_uint_eq(s.failures, 1);
    ck_assert_int_lt(s.durable, s.appended);
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

/* A slice of a frame stays what it was as long as somebody holds it, even after the
 * journal has forgotten its buffer. */
START_TEST(hot_slices_outlive_their_eviction)
{
    static uint8_t expected[SCENE_PAYLOAD_MAX];
    struct journal_scene s;
    struct slice first;
    size_t len;

    begin(&s, 3);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    journal_scene_append(&s, &first);
    for (int n = 0; n < 600; n++) {
        journal_scene_append(&s, NULL);
        journal_scene_settle(&s);
        journal_release(s.journal, journal_durable(s.journal) + 1);
    }
    ck_assert_uint_gt(s.evictions, 0);
    len = journal_scene_payload(s.life, 0, expected);
    ck_assert_uint_eq(first.len, len);
    ck_assert_mem_eq(first.data, expected, len);
    slice_release(&first);
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

/* Files are used again once their groups were released: the journal never holds more than
 * it may, and without any release it says that there is no room. */
START_TEST(without_release_there_is_no_room_and_with_it_there_is)
{
    struct journal_scene s;
    struct journal_stats stats;

    begin(&s, 4);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    for (int n = 0; journal_has_room(s.journal); n++) {
        ck_assert_int_lt(n, 4000);
        journal_scene_append(&s, NULL);
        journal_commit(s.journal);
        disk_poll(s.disk, false);
    }
    journal_scene_settle(&s);
    ck_assert_uint_gt(journal_pressure(s.journal, 0), 0);
    journal_release(s.journal, journal_durable(s.journal) + 1);
    ck_assert(journal_has_room(s.journal));
    journal_stats(s.journal, &stats);
    ck_assert_uint_le(stats.files, s.options.files_max);
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

/* Turns until it says that it is stuck: nobody asked whether there was room. */
static void fill(struct journal_scene *s)
{
    for (int n = 0; !journal_is_stuck(s->journal); n++) {
        ck_assert_int_lt(n, 4000);
        journal_scene_append(s, NULL);
        journal_commit(s->journal);
        disk_poll(s->disk, false);
    }
}

/* On a full disk the journal takes what fits into the files that it has. */
START_TEST(a_full_disk_gives_no_room)
{
    const struct journal_frame small = {.kind = JOURNAL_DELETE}; /* one block each */
    struct journal_scene s;

    begin(&s, 6);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    simdisk_set_capacity(s.sim, simdisk_used(s.sim));
    for (int n = 0; !journal_is_stuck(s.journal); n++) {
        ck_assert_int_lt(n, 4000);
        journal_append(s.journal, &small, NULL);
        journal_commit(s.journal);
        for (int turns = 0; turns < 20; turns++)
            disk_poll(s.disk, false);
        ck_assert_uint_le(journal_room(s.journal),
                          s.options.files_max * s.options.file_bytes);
    }
    ck_assert_uint_eq(journal_room(s.journal), 0);
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

/* A release may hang on a group that has no place itself. So much more is taken as that
 * group needs, and no more. */
START_TEST(a_full_journal_grows_for_what_its_release_hangs_on)
{
    struct journal_scene s;
    struct journal_stats stats;
    journal_seq last;

    begin(&s, 5);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    fill(&s);
    last = journal_durable(s.journal) + 1;
    journal_insist(s.journal, last - 1);
    disk_poll(s.disk, false);
    ck_assert(journal_is_stuck(s.journal));
    journal_insist(s.journal, last);
    for (int turns = 0; journal_durable(s.journal) < last; turns++) {
        ck_assert_int_lt(turns, 100);
        disk_poll(s.disk, false);
        journal_commit(s.journal);
    }
    journal_stats(s.journal, &stats);
    ck_assert_uint_eq(stats.files, s.options.files_max + 1);
    fill(&s);
    journal_stats(s.journal, &stats);
    ck_assert_uint_eq(stats.files, s.options.files_max + 1);
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

/* A turn may bring more than a small file holds: it becomes several groups, each of which
 * fits. */
START_TEST(no_group_is_larger_than_a_file)
{
    static const uint8_t payload[1000];
    struct journal_frame f = {.kind = JOURNAL_APPEND,
                              .payload = {payload, sizeof payload}};
    struct journal_scene s;
    journal_seq last = 0;

    begin(&s, 6);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    for (int n = 0; n < 1500; n++)
        last = journal_append(s.journal, &f, NULL);
    for (int turns = 0; journal_durable(s.journal) < last; turns++) {
        ck_assert_int_lt(turns, 1000);
        journal_commit(s.journal);
        disk_poll(s.disk, true);
    }
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

/* A payload beyond one buffer gets a buffer of its own, up to what a file holds; its
 * neighbours keep their order. */
struct sizes {
    size_t expected[3];
    size_t count;
};

static enum status look_at_size(void *ctx, const struct journal_frame *f)
{
    struct sizes *sizes = ctx;

    ck_assert_uint_lt(sizes->count, 3);
    ck_assert_uint_eq(f->payload.len, sizes->expected[sizes->count]);
    sizes->count++;
    ck_assert_uint_eq(f->payload.data[0], sizes->count);
    ck_assert_mem_eq(f->payload.data, f->payload.data + 1, f->payload.len - 1);
    return STATUS_OK;
}

/* It gets a file of its own size, which shrinks again with its next use. */
START_TEST(a_frame_may_be_larger_than_a_file)
{
    struct journal_replay_result result;
    struct sizes sizes = {{100, 9 * JOURNAL_BUFFER, 5000}, 0};
    struct journal_scene s;
    struct slice hot[3];
    char why[256];
    uint8_t *payload;

    begin(&s, 7);
    s.options.file_bytes = 4 * JOURNAL_BUFFER;
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    payload = malloc(sizes.expected[1]);
    s.offset_of[1] = 0;
    for (int n = 0; n < 3; n++) {
        struct journal_frame f = {.kind = JOURNAL_APPEND,
                                  .payload = {payload, sizes.expected[n]}};

        memset(payload, n + 1, sizes.expected[n]);
        journal_append(s.journal, &f, &hot[n]);
    }
    s.appended = 1;
    while (journal_durable(s.journal) + 1 < journal_gathering(s.journal) ||
           journal_durable(s.journal) == 0) {
        journal_commit(s.journal);
        disk_poll(s.disk, true);
    }
    journal_close(s.journal);
    for (int n = 0; n < 3; n++) {
        ck_assert_uint_eq(hot[n].len, sizes.expected[n]);
        ck_assert_int_eq(hot[n].data[0], n + 1);
        ck_assert_uint_eq((uintptr_t)hot[n].data % 8, 0);
        slice_release(&hot[n]);
    }
    ck_assert_int_eq(
        journal_replay(s.disk, "journal", look_at_size, &sizes, &result, why), STATUS_OK);
    ck_assert_uint_eq(sizes.count, 3);
    free(payload);
    journal_scene_end(&s);
}
END_TEST

static uint64_t longest_file(const struct journal_scene *s)
{
    uint64_t longest = 0, length;
    char path[40];

    for (unsigned i = 0; i < s->options.files_max; i++) {
        snprintf(path, sizeof path, "journal/%08x.journal", i);
        if (simdisk_peek(s->sim, path, &length) != NULL && length > longest)
            longest = length;
    }
    return longest;
}

/* Write as much as all files hold, and let go of it on the way. */
static void go_round(struct journal_scene *s)
{
    struct journal_stats before, now;

    journal_stats(s->journal, &before);
    do {
        journal_scene_append(s, NULL);
        journal_scene_settle(s);
        journal_release(s->journal, journal_durable(s->journal) + 1);
        journal_stats(s->journal, &now);
    } while (now.bytes_written - before.bytes_written <
             s->options.files_max * s->options.file_bytes);
}

/* A quiet shard takes little of the disk. A size that is no multiple of the buffers' is
 * rounded up. */
START_TEST(journal_grows_with_its_use)
{
    struct journal_scene s;

    begin(&s, 8);
    s.options.file_bytes = 3 * JOURNAL_BUFFER + 1;
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    journal_scene_append(&s, NULL);
    journal_scene_settle(&s);
    ck_assert_uint_eq(simdisk_used(s.sim), 2 * JOURNAL_BUFFER);
    go_round(&s);
    ck_assert_uint_eq(longest_file(&s), 4 * JOURNAL_BUFFER);
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

START_TEST(file_of_a_large_frame_is_cut_when_it_is_used_again)
{
    struct journal_frame f = {.kind = JOURNAL_APPEND,
                              .payload = {NULL, 9 * JOURNAL_BUFFER}};
    struct journal_scene s;

    begin(&s, 9);
    f.payload.data = calloc(1, f.payload.len);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    journal_append(s.journal, &f, NULL);
    journal_scene_append(&s, NULL);
    journal_scene_settle(&s);
    ck_assert_uint_gt(longest_file(&s), f.payload.len);
    go_round(&s);
    ck_assert_uint_lt(longest_file(&s), 2 * s.options.file_bytes);
    free((void *)(uintptr_t)f.payload.data);
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

/* A write that fails is the end: it is reported once, and nothing after it is ever
 * acknowledged. */
START_TEST(a_failed_write_ends_the_journal)
{
    struct journal_scene s;
    int64_t durable;

    begin(&s, 5);
    ck_assert_int_eq(journal_scene_boot(&s), STATUS_OK);
    journal_scene_append(&s, NULL);
    journal_scene_settle(&s);
    durable = s.durable;
    journal_scene_append(&s, NULL);
    simdisk_fail(s.sim, DISK_WRITE, 100, STATUS_IO);
    while (s.failures == 0) {
        journal_commit(s.journal);
        disk_poll(s.disk, true);
    }
    journal_scene_append(&s, NULL);
    journal_commit(s.journal);
    ck_assert_int_eq(s.durable, durable);
    journal_close(s.journal);
    journal_scene_end(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, gaps_keep_small_writes_within_a_quota_of_operations, 0, 2);
    tcase_add_test(tc, rare_stalls_cause_no_gaps_and_frequent_ones_a_bounded_gap);
    tcase_add_test(tc, what_was_committed_comes_back_in_order);
    tcase_add_test(tc, what_gathers_during_a_write_goes_with_the_next);
    tcase_add_test(tc, another_write_begins_for_much_only);
    tcase_add_test(tc, a_few_wait_for_the_many_that_come_again);
    tcase_add_test(tc, patience_ends_before_it_costs_more_than_it_saves);
    tcase_add_test(tc, writing_once_is_judged_by_the_quickest_writes);
    tcase_add_test(tc, usual_time_of_a_write_is_about_the_median);
    tcase_add_test(tc, large_writes_need_no_zeros);
    tcase_add_test(tc, journal_wants_relief_before_it_is_full);
    tcase_add_test(tc, flushed_groups_need_no_memory_but_their_files);
    tcase_add_test(tc, writes_may_overtake_each_other_and_groups_may_not);
    tcase_add_test(tc, what_was_overtaken_is_cut_and_what_was_durable_is_not);
    tcase_add_test(tc, a_write_that_fails_takes_those_behind_it_along);
    tcase_add_test(tc, hot_slices_outlive_their_eviction);
    tcase_add_test(tc, without_release_there_is_no_room_and_with_it_there_is);
    tcase_add_test(tc, a_full_disk_gives_no_room);
    tcase_add_test(tc, a_full_journal_grows_for_what_its_release_hangs_on);
    tcase_add_test(tc, no_group_is_larger_than_a_file);
    tcase_add_test(tc, a_frame_may_be_larger_than_a_file);
    tcase_add_test(tc, journal_grows_with_its_use);
    tcase_add_test(tc, file_of_a_large_frame_is_cut_when_it_is_used_again);
    tcase_add_test(tc, a_failed_write_ends_the_journal);
}
