/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/log/log_walk.h"
#include "proto/record/build.h"
#include "tests/support/suite.h"

#include <string.h>

enum { BASE = 1000, BATCHES = 5 };

static uint8_t file[16384];
static size_t file_len, positions[BATCHES + 1];

static void append_batch(int64_t offset, struct bytes value)
{
    struct bytes out;
    struct build b;

    build_init(&b);
    build_begin(&b);
    build_add(&b, 1, (struct bytes){0}, value, NULL, 0);
    ck_assert(!build_finish(&b, CODEC_NONE, (struct build_producer){-1, -1, -1}, &out));
    memcpy(file + file_len, out.data, out.len);
    batch_stamp(file + file_len, offset, 0);
    file_len += out.len;
    build_release(&b);
}

static void fill_file(void)
{
    memset(file, 0, sizeof file);
    file_len = 0;
    for (int n = 0; n < BATCHES; n++) {
        append_batch(BASE + n, (struct bytes){(const uint8_t *)"value", 5});
        positions[n + 1] = file_len;
    }
}

struct outcome {
    unsigned batches; /* a bit for each position at which one was found */
    unsigned others, faults;
    struct log_step fault; /* the last */
};

static struct outcome walk_file(size_t len)
{
    struct log_walk w = log_walk_begin((struct bytes){file, len}, BASE);
    struct outcome o = {0};
    struct log_step step;

    while (log_walk_next(&w, &step)) {
        int n = 0;

        while (n < BATCHES && positions[n] != step.position)
            n++;
        if (step.has_batch && n < BATCHES)
            o.batches |= 1U << n;
        o.others += step.has_batch && n == BATCHES;
        if (step.fault != NULL) {
            o.faults++;
            o.fault = step;
        }
    }
    return o;
}

START_TEST(zeros_behind_the_batches_are_no_damage)
{
    fill_file();
    for (size_t len = file_len; len < file_len + 100; len++) {
        ck_assert_uint_eq(walk_file(len).batches, 0x1f);
        ck_assert_uint_eq(walk_file(len).faults, 0);
    }
}
END_TEST

START_TEST(a_flipped_bit_costs_at_most_its_batch)
{
    fill_file();
    for (size_t at = positions[2]; at < positions[3]; at++)
        for (int bit = 0; bit < 8; bit++) {
            const size_t field = at - positions[2];
            struct outcome o;

            file[at] ^= (uint8_t)(1 << bit);
            o = walk_file(sizeof file);
            file[at] ^= (uint8_t)(1 << bit);
            ck_assert_uint_eq(o.batches | 0x04, 0x1f);
            /* No checksum covers the leader epoch. */
            ck_assert_uint_eq(o.faults,
                              field < BATCH_AT_LEADER_EPOCH || field >= BATCH_AT_MAGIC);
        }
}
END_TEST

START_TEST(a_hole_names_the_offsets_on_both_sides)
{
    struct outcome o;

    fill_file();
    memset(file + positions[1], 0, positions[3] - positions[1]);
    o = walk_file(file_len);
    ck_assert_uint_eq(o.batches, 0x19);
    ck_assert_int_eq(o.fault.expected, BASE + 1);
    ck_assert_int_eq(o.fault.resumes, BASE + 3);
}
END_TEST

START_TEST(a_file_that_ends_inside_a_batch_does_not_resume)
{
    fill_file();
    for (size_t len = positions[4] + BATCH_AT_LENGTH; len < file_len; len++) {
        ck_assert_uint_eq(walk_file(len).batches, 0x0f);
        ck_assert_int_eq(walk_file(len).fault.resumes, -1);
    }
}
END_TEST

START_TEST(a_batch_inside_a_damaged_record_is_passed_over)
{
    uint8_t inner[256];

    fill_file();
    memcpy(inner, file, positions[1]);
    file_len = positions[1];
    append_batch(BASE + 1, (struct bytes){inner, positions[1]});
    positions[2] = file_len;
    append_batch(BASE + 2, (struct bytes){inner, 1});
    file[positions[1] + BATCH_AT_CRC] ^= 1;
    ck_assert_uint_eq(walk_file(file_len).batches, 0x05);
    ck_assert_uint_eq(walk_file(file_len).others, 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, zeros_behind_the_batches_are_no_damage);
    tcase_add_test(tc, a_flipped_bit_costs_at_most_its_batch);
    tcase_add_test(tc, a_hole_names_the_offsets_on_both_sides);
    tcase_add_test(tc, a_file_that_ends_inside_a_batch_does_not_resume);
    tcase_add_test(tc, a_batch_inside_a_damaged_record_is_passed_over);
}
