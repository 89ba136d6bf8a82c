/* SPDX-License-Identifier: Apache-2.0
 *
 * A log in an array stands for the broker. Each test gives the model a right history, or
 * one that is wrong in one way. */
#include "tools/leat/verify/verify_model.h"
#include "tests/support/suite.h"

#include <string.h>

enum { BEGIN = 500, LARGEST = 600, RECORDS = 400, KEYS = 40, RETENTION_MS = 1000 };
enum { NOW = 10, EXPIRED = NOW + RETENTION_MS };

static struct entry {
    struct model_record sent;
    uint8_t buffer[LARGEST];
    bool is_there;
} entries[2 * RECORDS]; /* by offset, from BEGIN */

static int count;
static struct tally tally;
static struct model *model;

/* The next record is sent and stored; it has no answer yet. */
static struct entry *store_next(void)
{
    struct entry *e = &entries[count];

    ck_assert(model_next(model, e->buffer, &e->sent));
    model_sent(model, NOW);
    e->sent.record.offset = BEGIN + count++;
    e->is_there = true;
    return e;
}

static void acknowledge(const struct entry *e)
{
    model_acknowledged(model, e->sent.number, e->sent.record.offset);
}

static void set_up(void)
{
    const struct model_plan plan = {7, 2, BEGIN, KEYS, LARGEST, RETENTION_MS};

    tally = (struct tally){0};
    count = 0;
    model = model_new(&plan, &tally);
    while (count < RECORDS)
        acknowledge(store_next());
}

static void tear_down(void)
{
    model_free(model);
}

static bool is_tombstone(const struct entry *e)
{
    return e->sent.record.value.data == NULL;
}

static bool is_newest(const struct entry *e)
{
    for (const struct entry *later = e + 1; later < entries + count; later++)
        if (strcmp(later->sent.key, e->sent.key) == 0)
            return false;
    return true;
}

/* The latest record before `e` with its key. */
static struct entry *older_than(struct entry *e)
{
    for (ptrdiff_t n = e - entries - 1; n >= 0; n--)
        if (strcmp(entries[n].sent.key, e->sent.key) == 0)
            return &entries[n];
    return NULL;
}

static bool replaces_value(struct entry *e)
{
    return older_than(e) != NULL && !is_tombstone(older_than(e));
}

/* A key's newest record, of this kind, that replaces a value. */
static struct entry *find_newest(bool tombstone)
{
    for (struct entry *e = entries; e < entries + count; e++)
        if (is_tombstone(e) == tombstone && is_newest(e) && replaces_value(e))
            return e;
    ck_abort_msg("the history has no such record");
    return NULL;
}

/* Stores records until one is of this kind and replaces a value; that one has no answer.
 */
static struct entry *store_replacement(bool tombstone)
{
    struct entry *e = store_next();

    for (; is_tombstone(e) != tombstone || !replaces_value(e); e = store_next())
        acknowledge(e);
    return e;
}

static uint64_t compact_log(void)
{
    uint64_t removed = 0;

    for (int n = 0; n < count; n++) {
        entries[n].is_there = is_newest(&entries[n]);
        removed += !entries[n].is_there;
    }
    return removed;
}

static void scan_until(int end, int64_t now_ms)
{
    for (int n = 0; n < end; n++)
        if (entries[n].is_there)
            model_scan_record(model, &entries[n].sent.record, now_ms);
    model_scan_position(model, BEGIN + end, now_ms);
}

static void scan_log(int64_t now_ms)
{
    model_scan_begin(model, BEGIN + count);
    scan_until(count, now_ms);
    ck_assert(model_scan_is_done(model));
}

/* This promise is broken so often, and no other one. */
static void expect_only(enum tally_row row, uint64_t times)
{
    for (int other = 0; other < TALLY_ROWS; other++)
        ck_assert_msg(!tally_texts[other].promised ||
                          tally.counts[other] == (other == (int)row ? times : 0),
                      "%s is %d: %s", tally_texts[other].word, (int)tally.counts[other],
                      tally.first[other]);
}

static void expect_clean(void)
{
    expect_only(TALLY_LOST, 0);
}

/* ---- right histories ---- */

START_TEST(a_log_is_right_before_and_after_compaction)
{
    uint64_t removed;

    scan_log(NOW);
    ck_assert_uint_eq(tally.counts[TALLY_SCANNED], RECORDS);
    ck_assert_uint_eq(tally.counts[TALLY_COMPACTED], 0);
    removed = compact_log();
    scan_log(NOW);
    scan_log(NOW);
    ck_assert_uint_eq(tally.counts[TALLY_COMPACTED], removed);
    expect_clean();
}
END_TEST

START_TEST(an_expired_tombstone_may_go)
{
    compact_log();
    find_newest(true)->is_there = false;
    scan_log(EXPIRED);
    ck_assert(!model_wants_scan(model));
    expect_clean();
}
END_TEST

START_TEST(compaction_may_overtake_a_scan)
{
    find_newest(true)->is_there = false;
    scan_log(EXPIRED);
    ck_assert(model_wants_scan(model));
    compact_log();
    find_newest(true)->is_there = false;
    scan_log(EXPIRED);
    ck_assert(!model_wants_scan(model));
    expect_clean();
}
END_TEST

START_TEST(a_record_without_an_answer_may_replace_another)
{
    store_replacement(false);
    compact_log();
    model_scan_begin(model, -1);
    scan_until(count, NOW);
    expect_clean();
}
END_TEST

START_TEST(a_record_of_unknown_outcome_may_be_there_or_not)
{
    struct entry *e = store_replacement(false);

    model_failed(model, e->sent.number, false);
    e->is_there = false;
    scan_log(NOW);
    compact_log();
    scan_log(NOW);
    expect_clean();
}
END_TEST

START_TEST(a_tombstone_of_unknown_outcome_may_expire)
{
    struct entry *e = store_replacement(true);

    model_failed(model, e->sent.number, false);
    compact_log();
    e->is_there = false;
    scan_log(EXPIRED);
    expect_clean();
    scan_log(EXPIRED - 1);
    expect_only(TALLY_LOST, 1);
}
END_TEST

START_TEST(offsets_go_on_behind_a_refused_record)
{
    model_failed(model, store_next()->sent.number, true);
    count--;
    acknowledge(store_next());
    compact_log();
    scan_log(NOW);
    expect_clean();
}
END_TEST

/* ---- wrong histories ---- */

START_TEST(a_missing_newest_value_is_lost_once)
{
    find_newest(false)->is_there = false;
    scan_log(EXPIRED);
    scan_log(EXPIRED);
    expect_only(TALLY_LOST, 1);
}
END_TEST

START_TEST(a_tombstone_that_goes_early_is_lost)
{
    compact_log();
    find_newest(true)->is_there = false;
    scan_log(EXPIRED - 1);
    expect_only(TALLY_LOST, 1);
}
END_TEST

START_TEST(a_value_that_outlives_its_tombstone_is_revived)
{
    find_newest(true)->is_there = false;
    scan_log(EXPIRED);
    scan_log(EXPIRED);
    expect_only(TALLY_REVIVED, 1);
}
END_TEST

START_TEST(a_failed_record_does_not_excuse_a_missing_one)
{
    struct entry *e = store_replacement(false);

    model_failed(model, e->sent.number, _i == 1);
    compact_log();
    e->is_there = false;
    scan_log(NOW);
    expect_only(TALLY_LOST, 1);
}
END_TEST

START_TEST(each_changed_part_of_a_record_shows)
{
    struct entry *e = find_newest(_i >= 4);
    leat_record *r = &e->sent.record;

    switch (_i) {
    case 0: e->buffer[r->value.len - 1] ^= 1; break;
    case 1: r->value.len--; break;
    case 2: e->sent.key[0] ^= 1; break;
    case 3: r->value = (leat_bytes){0}; break;
    case 4: r->header_count = 0; break;
    default:
        r->value = r->headers[0].value;
        r->header_count = 0;
        break;
    }
    scan_log(NOW);
    scan_log(NOW);
    expect_only(TALLY_CHANGED, 1);
}
END_TEST

START_TEST(an_older_value_at_the_offset_of_a_newer_is_changed)
{
    struct entry *e = find_newest(false);

    e->sent.record.value = older_than(e)->sent.record.value;
    scan_log(NOW);
    expect_only(TALLY_CHANGED, 1);
}
END_TEST

START_TEST(a_record_stored_again_shows)
{
    entries[count] = entries[3];
    entries[count].sent.record.offset = BEGIN + count;
    count++;
    scan_log(NOW);
    expect_only(TALLY_STORED_TWICE, 1);
}
END_TEST

START_TEST(a_refused_record_that_is_stored_shows)
{
    model_failed(model, store_next()->sent.number, true);
    scan_log(NOW);
    expect_only(TALLY_STORED_REFUSED, 1);
}
END_TEST

START_TEST(a_record_of_somebody_else_is_foreign)
{
    entries[count] = (struct entry){.is_there = true};
    entries[count].sent.record =
        (leat_record){.offset = BEGIN + count, .value = {"v", 1}};
    count++;
    scan_log(NOW);
    expect_only(TALLY_FOREIGN, 1);
}
END_TEST

START_TEST(records_stored_in_the_wrong_order_show)
{
    struct entry *first = store_next(), *second = store_next();

    first->sent.record.offset++;
    second->sent.record.offset--;
    acknowledge(second);
    if (_i == 0)
        acknowledge(first);
    else
        model_failed(model, first->sent.number, false);
    model_scan_begin(model, BEGIN + count);
    scan_until(count - 2, NOW);
    model_scan_record(model, &second->sent.record, NOW);
    model_scan_record(model, &first->sent.record, NOW);
    expect_only(TALLY_DISORDER, 1);
}
END_TEST

START_TEST(an_offset_that_is_read_twice_shows)
{
    model_scan_begin(model, BEGIN + count);
    scan_until(10, NOW);
    model_scan_record(model, &entries[5].sent.record, NOW);
    expect_only(TALLY_DISORDER, 1);
}
END_TEST

START_TEST(offsets_that_are_acknowledged_again_were_lost)
{
    count -= 3;
    acknowledge(store_next());
    scan_log(NOW);
    expect_only(TALLY_LOST, 3);
}
END_TEST

START_TEST(a_log_that_ends_early_has_lost_the_rest)
{
    model_scan_begin(model, BEGIN + count - 7);
    scan_until(count - 7, NOW);
    ck_assert(!model_scan_is_done(model));
    model_scan_give_up(model, BEGIN + count - 7);
    expect_only(TALLY_LOST, 7);
}
END_TEST

START_TEST(what_a_scan_does_not_reach_is_unread)
{
    model_scan_begin(model, BEGIN + count);
    scan_until(count - 9, NOW);
    model_scan_give_up(model, BEGIN + count);
    expect_only(TALLY_UNREAD, 9);
}
END_TEST

/* ---- values ---- */

START_TEST(values_have_every_order_of_magnitude)
{
    enum { BIG = 4 << 20 };
    unsigned seen = 0;

    ck_assert_uint_eq(value_length((struct value_id){7, 0, 0}, BIG), 30);
    ck_assert_uint_eq(value_length((struct value_id){7, 1, 0}, BIG), BIG);
    for (uint64_t number = 2; number < 50000; number++) {
        const size_t len = value_length((struct value_id){7, number, 0}, BIG);

        ck_assert(len >= 30 && len <= BIG);
        seen |= 1U << (31 - __builtin_clz((unsigned)len));
    }
    ck_assert_uint_eq(seen & 0x3fffff, 0x3ffff0);
}
END_TEST

START_TEST(each_byte_of_a_value_counts)
{
    uint8_t value[101];
    struct value_id id;

    value_write(value, sizeof value, (struct value_id){7, 42, 3});
    ck_assert(value_read(7, value, sizeof value, &id) && id.number == 42 &&
              id.writer == 3);
    ck_assert(!value_read(8, value, sizeof value, &id));
    for (size_t at = 0; at < sizeof value; at++) {
        value[at] ^= 1;
        ck_assert(!value_read(7, value, sizeof value, &id));
        value[at] ^= 1;
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, set_up, tear_down);
    tcase_add_test(tc, a_log_is_right_before_and_after_compaction);
    tcase_add_test(tc, an_expired_tombstone_may_go);
    tcase_add_test(tc, compaction_may_overtake_a_scan);
    tcase_add_test(tc, a_record_without_an_answer_may_replace_another);
    tcase_add_test(tc, a_record_of_unknown_outcome_may_be_there_or_not);
    tcase_add_test(tc, a_tombstone_of_unknown_outcome_may_expire);
    tcase_add_test(tc, offsets_go_on_behind_a_refused_record);
    tcase_add_test(tc, a_missing_newest_value_is_lost_once);
    tcase_add_test(tc, a_tombstone_that_goes_early_is_lost);
    tcase_add_test(tc, a_value_that_outlives_its_tombstone_is_revived);
    tcase_add_loop_test(tc, a_failed_record_does_not_excuse_a_missing_one, 0, 2);
    tcase_add_loop_test(tc, each_changed_part_of_a_record_shows, 0, 6);
    tcase_add_test(tc, an_older_value_at_the_offset_of_a_newer_is_changed);
    tcase_add_test(tc, a_record_stored_again_shows);
    tcase_add_test(tc, a_refused_record_that_is_stored_shows);
    tcase_add_test(tc, a_record_of_somebody_else_is_foreign);
    tcase_add_loop_test(tc, records_stored_in_the_wrong_order_show, 0, 2);
    tcase_add_test(tc, an_offset_that_is_read_twice_shows);
    tcase_add_test(tc, offsets_that_are_acknowledged_again_were_lost);
    tcase_add_test(tc, a_log_that_ends_early_has_lost_the_rest);
    tcase_add_test(tc, what_a_scan_does_not_reach_is_unread);
    tcase_add_test(tc, values_have_every_order_of_magnitude);
    tcase_add_test(tc, each_byte_of_a_value_counts);
}
