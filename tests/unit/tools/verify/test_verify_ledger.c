/* SPDX-License-Identifier: Apache-2.0
 *
 * The ledger is shown a small world, first one in which all is well however late answers
 * are and whoever dies, then one fault of each kind. */
#include "tools/leat/verify/verify_ledger.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

enum { IDEMPOTENT, UNNUMBERED, LEADER_ONLY, WRITERS };
enum { CALM, SHAKEN, GROUPS };
enum { PARTITIONS = 3, PLACES = PARTITIONS * 64 };

static const struct ledger_writer writers[WRITERS] = {
    {"idempotent", true, false, PARTITIONS},
    {"unnumbered", false, false, PARTITIONS},
    {"leader-only", false, true, PARTITIONS},
};
static const char *const groups[GROUPS] = {"calm", "shaken"};

static struct tally tally;
static struct ledger *l;

static void set_up(void)
{
    const struct ledger_plan plan = {.writers = writers,
                                     .writer_count = WRITERS,
                                     .groups = groups,
                                     .group_count = GROUPS,
                                     .partitions = PARTITIONS,
                                     .places = PLACES};

    tally = (struct tally){0};
    l = ledger_new(&plan, &tally);
    ck_assert_ptr_nonnull(l);
}

static void tear_down(void)
{
    ledger_free(l);
}

/* This row, and of the promises no other one, has so many. */
static void check_only(enum tally_row row, uint64_t count)
{
    ck_assert_uint_eq(tally.counts[row], count);
    ck_assert_msg(count == 0 || tally.first[row][0] != '\0', "without an example");
    for (int other = 0; other < TALLY_ROWS; other++)
        ck_assert_msg(other == (int)row || !tally_texts[other].promised ||
                          tally.counts[other] == 0,
                      "%s: %s", tally_texts[other].word, tally.first[other]);
}

/* A group finds this record in partition 0, and goes on behind it. */
static uint64_t find(unsigned group, int64_t offset, unsigned writer, uint64_t number)
{
    const struct ledger_find f = {.offset = offset, .number = number, .writer = writer};

    return ledger_finished(l, group, "slow", 0, &f, 1, offset + 1);
}

static void all_find(int64_t offset, unsigned writer, uint64_t number)
{
    for (unsigned g = 0; g < GROUPS; g++)
        find(g, offset, writer, number);
}

static void all_pass(int32_t partition, int64_t next)
{
    for (unsigned g = 0; g < GROUPS; g++)
        ledger_finished(l, g, "slow", partition, NULL, 0, next);
}

/* ---- a world in which all is well ----------------------------------------------------
 */

enum { LOG_MAX = 3000, RECORDS = 700 };

struct world {
    struct ledger_find logs[PARTITIONS][2 * LOG_MAX];
    int64_t ends[PARTITIONS];
    int64_t read[GROUPS][PARTITIONS], committed[GROUPS][PARTITIONS];
    struct late {
        unsigned writer;
        uint64_t number;
        int32_t partition;
        int64_t offset; /* -1: refused, -2: nobody knows */
    } answers[WRITERS * RECORDS];
    size_t answer_count;
    uint64_t written[WRITERS];
};

static unsigned chance(unsigned of)
{
    return (unsigned)random() % of;
}

static void store(struct world *w, int32_t p, unsigned writer, uint64_t number)
{
    w->logs[p][w->ends[p]] =
        (struct ledger_find){.offset = w->ends[p], .number = number, .writer = writer};
    w->ends[p]++;
}

static void write_one(struct world *w, unsigned writer)
{
    uint64_t number = w->written[writer];
    int32_t p = (int32_t)(number % PARTITIONS);
    int64_t offset;

    if (number == RECORDS || number >= ledger_limit(l, writer))
        return;
    ledger_written(l, writer, ++w->written[writer]);
    offset = w->ends[p];
    switch (chance(20)) {
    case 0: offset = -1; break;
    case 1: offset = -2; break; /* and it is not there */
    case 2:                     /* and it is */
        store(w, p, writer, number);
        offset = -2;
        break;
    default:
        store(w, p, writer, number);
        if (!writers[writer].numbered && chance(10) == 0)
            store(w, p, writer, number);
    }
    w->answers[w->answer_count++] = (struct late){writer, number, p, offset};
}

static void answer_one(struct world *w)
{
    size_t which = w->answer_count > 0 ? chance((unsigned)w->answer_count) : 0;
    struct late a = w->answers[which];

    if (w->answer_count == 0)
        return;
    w->answers[which] = w->answers[--w->answer_count];
    if (a.offset >= 0)
        ledger_acknowledged(l, a.writer, a.number, a.partition, a.offset);
    else
        ledger_failed(l, a.writer, a.number, a.offset == -1);
}

/* Read a piece, perhaps commit it, perhaps die and begin where it was committed. */
static void read_some(struct world *w, unsigned g, int32_t p)
{
    int64_t from = w->read[g][p], left = w->ends[p] - from;
    int64_t count = left > 0 ? chance((unsigned)left) + 1 : 0;

    ledger_finished(l, g, "killed", p, &w->logs[p][from], (size_t)count, from + count);
    w->read[g][p] += count;
    if (chance(2) == 0)
        w->committed[g][p] = w->read[g][p];
    if (chance(10) == 0)
        w->read[g][p] = w->committed[g][p];
}

static bool is_over(const struct world *w)
{
    for (unsigned n = 0; n < WRITERS; n++)
        if (w->written[n] < RECORDS)
            return false;
    return w->answer_count == 0 && ledger_is_read(l, w->ends);
}

static void live(struct world *w)
{
    for (unsigned steps = 0; !is_over(w); steps++) {
        ck_assert_uint_lt(steps, 1000000);
        write_one(w, chance(WRITERS));
        if (chance(3) == 0)
            answer_one(w);
        if (chance(3) == 0)
            read_some(w, chance(GROUPS), (int32_t)chance(PARTITIONS));
    }
}

START_TEST(where_all_is_well_nothing_is_found)
{
    static struct world w;

    srandom((unsigned)_i);
    w = (struct world){0};
    live(&w);
    ledger_close(l, w.ends);
    check_only(TALLY_LOST, 0);
    ck_assert_uint_eq(tally.counts[TALLY_WRITTEN], WRITERS * RECORDS);
    ck_assert_uint_gt(tally.counts[TALLY_REPEATED], 0);
    ck_assert_uint_gt(tally.counts[TALLY_STORED_AGAIN], 0);
}
END_TEST

/* ---- records that are not there ------------------------------------------------------
 */

START_TEST(a_lost_record_is_found)
{
    ledger_written(l, IDEMPOTENT, 3);
    for (unsigned n = 0; n < 3; n++)
        ledger_acknowledged(l, IDEMPOTENT, n, 0, n);
    all_find(0, IDEMPOTENT, 0);
    all_find(2, IDEMPOTENT, 2);
    check_only(TALLY_LOST, 1);
}
END_TEST

START_TEST(also_when_its_acknowledgement_comes_late)
{
    ledger_written(l, IDEMPOTENT, 3);
    all_find(0, IDEMPOTENT, 0);
    all_find(2, IDEMPOTENT, 2);
    check_only(TALLY_LOST, 0);
    ledger_acknowledged(l, IDEMPOTENT, 0, 0, 0);
    ledger_acknowledged(l, IDEMPOTENT, 1, 0, 1);
    check_only(TALLY_LOST, 1);
}
END_TEST

START_TEST(another_record_in_its_place_is_a_loss)
{
    ledger_written(l, IDEMPOTENT, 1);
    ledger_written(l, UNNUMBERED, 1);
    if (_i == 0) {
        ledger_acknowledged(l, IDEMPOTENT, 0, 0, 0);
        all_find(0, UNNUMBERED, 0);
    } else {
        find(CALM, 0, UNNUMBERED, 0);
        ledger_acknowledged(l, IDEMPOTENT, 0, 0, 0);
        find(SHAKEN, 0, UNNUMBERED, 0);
    }
    check_only(TALLY_LOST, 1);
}
END_TEST

START_TEST(a_partition_that_ends_too_early_has_lost_its_tail)
{
    const int64_t ends[PARTITIONS] = {1};

    ledger_written(l, IDEMPOTENT, 3);
    ledger_acknowledged(l, IDEMPOTENT, 0, 0, 0);
    ledger_acknowledged(l, IDEMPOTENT, 1, 0, 1);
    ledger_acknowledged(l, IDEMPOTENT, 2, 0, 2);
    all_find(0, IDEMPOTENT, 0);
    ck_assert(!ledger_is_read(l, ends));
    ledger_close(l, ends);
    check_only(TALLY_LOST, 2);
}
END_TEST

/* Of the leader's disk alone, and the leader is another one now: nobody promised more. */
START_TEST(acks_of_a_leader_are_worth_as_much_as_it)
{
    const int64_t ends[PARTITIONS] = {1};

    ledger_written(l, LEADER_ONLY, 1);
    ledger_acknowledged(l, LEADER_ONLY, 0, 0, 0);
    all_pass(0, 1);
    if (_i == 1)
        ledger_led_anew(l, 0);
    ledger_close(l, ends);
    check_only(TALLY_LOST, _i == 1 ? 0 : 1);
    ck_assert_uint_eq(tally.counts[TALLY_LOST_WITH_LEADER], _i == 1 ? 1 : 0);
}
END_TEST

/* Another leader begins where the old one had something of its own. */
START_TEST(what_a_new_leader_has_there_is_not_lost)
{
    const int64_t ends[PARTITIONS] = {1};

    ledger_written(l, LEADER_ONLY, 1);
    ledger_written(l, IDEMPOTENT, 1);
    ledger_led_anew(l, 0);
    ledger_acknowledged(l, _i == 0 ? LEADER_ONLY : IDEMPOTENT, 0, 0, 0);
    ledger_acknowledged(l, _i == 0 ? IDEMPOTENT : LEADER_ONLY, 0, 0, 0);
    all_find(0, IDEMPOTENT, 0);
    ck_assert(ledger_is_read(l, ends));
    ledger_close(l, ends);
    check_only(TALLY_LOST, 0);
    ck_assert_uint_eq(tally.counts[TALLY_LOST_WITH_LEADER], 1);
}
END_TEST

START_TEST(nobody_waits_for_what_a_leader_took_along)
{
    const int64_t ends[PARTITIONS] = {0};

    ledger_written(l, LEADER_ONLY, 1);
    ledger_acknowledged(l, LEADER_ONLY, 0, 0, 0);
    ledger_led_anew(l, 0);
    ck_assert(ledger_is_read(l, ends));
    ledger_close(l, ends);
    ck_assert_uint_eq(tally.counts[TALLY_LOST_WITH_LEADER], 1);
}
END_TEST

START_TEST(what_one_group_goes_past_is_skipped)
{
    ledger_written(l, IDEMPOTENT, 2);
    find(CALM, 0, IDEMPOTENT, 0);
    find(CALM, 1, IDEMPOTENT, 1);
    find(SHAKEN, 1, IDEMPOTENT, 1);
    check_only(TALLY_SKIPPED, 1);
    ck_assert_ptr_nonnull(strstr(tally.first[TALLY_SKIPPED], "shaken"));
}
END_TEST

START_TEST(what_is_not_read_in_the_end_is_told)
{
    const int64_t ends[PARTITIONS] = {3};

    ledger_written(l, IDEMPOTENT, 3);
    find(CALM, 0, IDEMPOTENT, 0);
    ledger_finished(l, CALM, "calm", 0, NULL, 0, 3);
    ledger_close(l, _i == 0 ? ends : NULL);
    check_only(TALLY_UNREAD, _i == 0 ? 3 : 0);
}
END_TEST

/* ---- records that should not be there ------------------------------------------------
 */

START_TEST(order_is_that_of_first_appearance)
{
    ledger_written(l, IDEMPOTENT, 6);
    all_find(0, IDEMPOTENT, 3);
    all_find(1, IDEMPOTENT, 0);
    check_only(TALLY_DISORDER, 1);
}
END_TEST

START_TEST(who_numbers_records_finds_each_once)
{
    unsigned writer = _i == 0 ? IDEMPOTENT : UNNUMBERED;

    ledger_written(l, writer, 6);
    all_find(0, writer, 0);
    all_find(1, writer, 3);
    all_find(2, writer, 0);
    all_find(3, writer, 3);
    check_only(TALLY_STORED_TWICE, _i == 0 ? 2 : 0);
    ck_assert_uint_eq(tally.counts[TALLY_STORED_AGAIN], _i == 0 ? 0 : 2);
}
END_TEST

START_TEST(a_refused_record_is_not_stored)
{
    const unsigned writer = (unsigned)_i / 2;

    ledger_written(l, writer, 1);
    if (_i % 2 == 0)
        ledger_failed(l, writer, 0, true);
    all_find(0, writer, 0);
    if (_i % 2 == 1)
        ledger_failed(l, writer, 0, true);
    check_only(TALLY_STORED_REFUSED, 1);
}
END_TEST

START_TEST(an_offset_does_not_change)
{
    ledger_written(l, IDEMPOTENT, 2);
    find(CALM, 0, IDEMPOTENT, 0);
    find(SHAKEN, 0, IDEMPOTENT, 1);
    ck_assert_uint_eq(tally.counts[TALLY_CHANGED], 1);
}
END_TEST

START_TEST(a_key_stays_in_its_partition)
{
    const struct ledger_find f = {
        .offset = 0, .number = PARTITIONS, .writer = IDEMPOTENT};

    ledger_written(l, IDEMPOTENT, PARTITIONS + 1);
    all_find(0, IDEMPOTENT, 0);
    for (unsigned g = 0; g < GROUPS; g++)
        ledger_finished(l, g, "calm", 1, &f, 1, 1);
    check_only(TALLY_ASTRAY, 1);
}
END_TEST

START_TEST(what_nobody_wrote_is_foreign)
{
    ledger_written(l, IDEMPOTENT, 1);
    find(CALM, 0, LEDGER_NOBODY, 0);
    find(CALM, 1, IDEMPOTENT, 1);
    find(CALM, 2 + PLACES, IDEMPOTENT, 0);
    check_only(TALLY_FOREIGN, 3);
}
END_TEST

/* ---- memory --------------------------------------------------------------------------
 */

/* A group that stands still stops the writers before the ledger loses its place, and one
 * that goes on lets them go on, for any time. */
START_TEST(writers_wait_for_the_slowest_group)
{
    uint64_t written = 0, limit;
    int64_t offset = 0;

    for (unsigned round = 0; round < 1000; round++) {
        while ((limit = ledger_limit(l, IDEMPOTENT)) > written) {
            ledger_written(l, IDEMPOTENT, limit);
            for (; written < limit; written++)
                ledger_acknowledged(
                    l, IDEMPOTENT, written, 0,
                    (int64_t)(written / PARTITIONS * PARTITIONS + written % PARTITIONS));
        }
        ck_assert_int_lt((int64_t)written - offset, PLACES / PARTITIONS);
        ck_assert_int_gt((int64_t)written, offset);
        for (; offset < (int64_t)written; offset++)
            find(CALM, offset, IDEMPOTENT, (uint64_t)offset);
        ck_assert_uint_le(ledger_limit(l, IDEMPOTENT), written);
        for (int64_t at = offset - PLACES; at < offset; at++)
            if (at >= 0)
                find(SHAKEN, at, IDEMPOTENT, (uint64_t)at);
    }
    ck_assert_uint_eq(tally.counts[TALLY_LOST], 0);
    ck_assert_uint_gt(written, 10 * PLACES);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, set_up, tear_down);
    tcase_add_loop_test(tc, where_all_is_well_nothing_is_found, 1, 101);
    tcase_add_test(tc, a_lost_record_is_found);
    tcase_add_test(tc, also_when_its_acknowledgement_comes_late);
    tcase_add_loop_test(tc, another_record_in_its_place_is_a_loss, 0, 2);
    tcase_add_test(tc, a_partition_that_ends_too_early_has_lost_its_tail);
    tcase_add_loop_test(tc, acks_of_a_leader_are_worth_as_much_as_it, 0, 2);
    tcase_add_loop_test(tc, what_a_new_leader_has_there_is_not_lost, 0, 2);
    tcase_add_test(tc, nobody_waits_for_what_a_leader_took_along);
    tcase_add_test(tc, what_one_group_goes_past_is_skipped);
    tcase_add_loop_test(tc, what_is_not_read_in_the_end_is_told, 0, 2);
    tcase_add_test(tc, order_is_that_of_first_appearance);
    tcase_add_loop_test(tc, who_numbers_records_finds_each_once, 0, 2);
    tcase_add_loop_test(tc, a_refused_record_is_not_stored, 0, 2 * WRITERS);
    tcase_add_test(tc, an_offset_does_not_change);
    tcase_add_test(tc, a_key_stays_in_its_partition);
    tcase_add_test(tc, what_nobody_wrote_is_foreign);
    tcase_add_test(tc, writers_wait_for_the_slowest_group);
}
