/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/prng.h"
#include "proto/record/iterate.h"
#include "storage/segment/producers.h"
#include "storage/segment/transactions.h"
#include "tests/support/suite.h"

#include <stdlib.h>

enum { MODEL_OFFSETS = 120, MODEL_PRODUCERS = 4 };
enum entry_kind { ENTRY_ABORT, ENTRY_COMMIT, ENTRY_RECORD };

/* The model: a log with one batch at each offset. */
static struct entry {
    int64_t producer;
    enum entry_kind kind;
} entries[MODEL_OFFSETS];
static int64_t model_end;

static struct batch batch_of_entry(struct entry e, int64_t offset)
{
    struct batch b = {
        .attributes = BATCH_TRANSACTIONAL, .producer_id = e.producer, .count = 1};
    uint8_t data[MARKER_BYTES];

    if (e.kind != ENTRY_RECORD)
        b = marker_build((struct marker){e.producer, 1, e.kind == ENTRY_COMMIT}, offset,
                         data);
    b.base_offset = offset;
    return b;
}

/* The end if there is none. */
static int64_t model_marker_of(int64_t offset)
{
    int64_t at = offset;

    while (at < model_end && (entries[at].producer != entries[offset].producer ||
                              entries[at].kind == ENTRY_RECORD))
        at++;
    return at;
}

static void check_stable_end(const struct transactions *t, int64_t high_watermark)
{
    int64_t stable = 0;

    while (stable < high_watermark && model_marker_of(stable) < high_watermark)
        stable++;
    ck_assert_int_eq(transactions_stable_end(t, high_watermark), stable);
}

/* Filters as Kafka's clients do. */
static void check_committed_read(const struct transactions *t, int64_t from,
                                 size_t markers_max)
{
    int64_t upto = transactions_stable_end(t, model_end);
    const bool has_records = from < upto;
    const struct transaction_ranges aborted =
        transactions_list_aborted(t, t, from, &upto, markers_max);
    bool skips[MODEL_PRODUCERS] = {0}, is_right = has_records == (from < upto);
    size_t next = 0;

    for (int64_t at = from; at < upto; at++) {
        bool *skip = &skips[entries[at].producer % MODEL_PRODUCERS];

        while (next < aborted.count && aborted.items[next].first <= at)
            skips[aborted.items[next++].producer_id % MODEL_PRODUCERS] = true;
        if (entries[at].kind == ENTRY_ABORT)
            *skip = false;
        else if (entries[at].kind == ENTRY_RECORD)
            is_right &= *skip == (entries[model_marker_of(at)].kind == ENTRY_ABORT);
    }
    free(aborted.items);
    ck_assert(is_right);
}

static struct transactions *reload_table(struct transactions *t, int64_t upto)
{
    struct writer w = writer_growing();

    transactions_write(&w, t, upto);
    transactions_free(t);
    for (size_t i = 0; i < w.len; i++) {
        struct reader cut = reader_of(w.data, i), changed = reader_of(w.data, w.len);
        struct transactions *shorter = transactions_read(&cut, upto);

        transactions_free(shorter);
        if ((shorter != NULL) != (i == w.len - 16)) /* where 0.17.0's table ends */
            ck_abort_msg("%zu of %zu bytes were accepted", i, w.len);
        w.data[i] ^= 1;
        transactions_free(transactions_read(&changed, upto));
        w.data[i] ^= 1;
    }
    struct reader r = reader_of(w.data, w.len);

    t = transactions_read(&r, upto);
    ck_assert_ptr_nonnull(t);
    writer_release(&w);
    return t;
}

START_TEST(the_table_agrees_with_a_scan)
{
    struct transactions *t = NULL;
    int64_t committed = 0;
    struct prng prng;

    prng_init(&prng, (uint64_t)_i);
    for (model_end = 0; model_end < MODEL_OFFSETS;) {
        const uint64_t kind = prng_below(&prng, 5), step = prng_below(&prng, 16);

        entries[model_end] = (struct entry){
            PRODUCER_TRANSACTIONAL + (int64_t)prng_below(&prng, MODEL_PRODUCERS),
            kind < 2 ? (enum entry_kind)kind : ENTRY_RECORD};
        const struct batch b = batch_of_entry(entries[model_end], model_end);

        transactions_record(&t, &b);
        const int64_t offset =
            committed +
            (int64_t)prng_below(&prng, (uint64_t)(++model_end - committed + 1));

        if (step == 0)
            transactions_truncate(t, model_end = offset);
        else if (step == 1)
            t = reload_table(t, model_end = offset);
        else if (step == 2)
            transactions_settle(t, committed = offset, 0);
        ck_assert_int_le(transactions_floor(t), committed);
        check_stable_end(t, offset);
        check_committed_read(t, (int64_t)prng_below(&prng, (uint64_t)model_end + 1),
                             step + 1);
    }
    transactions_free(t);
}
END_TEST

START_TEST(a_marker_has_the_record_of_kafka)
{
    uint8_t data[MARKER_BYTES];
    const struct batch b =
        marker_build((struct marker){PRODUCER_TRANSACTIONAL, 3, _i}, 99, data);
    struct iterate it;
    struct record r;

    ck_assert(batch_is_marker(&b) && marker_is_commit(&b) == _i);
    ck_assert_int_eq(iterate_begin(&it, (struct bytes){data, sizeof data}, 100),
                     STATUS_OK);
    ck_assert_int_eq(iterate_next(&it, &r), STATUS_OK);
    ck_assert(
        bytes_equal(r.key, (struct bytes){(const uint8_t[]){0, 0, 0, (uint8_t)_i}, 4}));
    ck_assert(bytes_equal(r.value, (struct bytes){(const uint8_t[6]){0}, 6}));
    ck_assert_int_eq(iterate_next(&it, &r), STATUS_AGAIN);
    iterate_end(&it);
}
END_TEST

START_TEST(a_producer_with_an_open_transaction_stays)
{
    const struct batch open =
        batch_of_entry((struct entry){PRODUCER_TRANSACTIONAL, ENTRY_RECORD}, 0);
    struct producers *t = NULL, *stored;
    struct writer w = writer_growing();

    producers_record(&t, &open, 0);
    /* As 0.8.0 stored them: with the attribute, but in no transaction. */
    for (int64_t id = 1; id <= PRODUCERS_MAX; id++)
        producers_record(&t,
                         &(struct batch){.base_offset = id,
                                         .producer_id = id,
                                         .count = 1,
                                         .attributes = BATCH_TRANSACTIONAL},
                         0);
    ck_assert_uint_eq(transactions_open_count(producers_transactions(t)), 1);
    producers_write(&w, t, INT32_MAX);
    struct reader r = reader_of(w.data, w.len);

    ck_assert(producers_read(&r, INT32_MAX, &stored));
    ck_assert(producers_remember(stored, &open));
    ck_assert(!producers_read_transactions(&r, INT32_MAX, &t));
    producers_expire(t, 1000, 5000);
    ck_assert_uint_eq(producers_count(t), 1);
    ck_assert(producers_remember(t, &open));
    producers_free(t);
    producers_free(stored);
    writer_release(&w);
}
END_TEST

START_TEST(transactions_are_read_after_all_producers_have_expired)
{
    const struct batch open =
        batch_of_entry((struct entry){PRODUCER_TRANSACTIONAL, ENTRY_RECORD}, 0);
    const struct batch marker =
        batch_of_entry((struct entry){PRODUCER_TRANSACTIONAL, ENTRY_ABORT}, 1);
    struct transactions *t = NULL;
    struct producers *stored = NULL;
    struct writer w = writer_growing();

    transactions_record(&t, &open);
    transactions_record(&t, &marker);
    transactions_write(&w, t, 2);
    struct reader r = reader_of(w.data, w.len);

    ck_assert(producers_read_transactions(&r, 2, &stored));
    ck_assert_uint_eq(transactions_aborted_count(producers_transactions(stored), 0), 1);
    producers_free(stored);
    transactions_free(t);
    writer_release(&w);
}
END_TEST

static struct transactions *table_with_unknown(int64_t producer, int64_t first)
{
    const struct batch b = batch_of_entry((struct entry){producer, ENTRY_RECORD}, first);
    struct transactions *t = NULL;

    transactions_record(&t, &b);
    transactions_end_unknown(t, producer, 9);
    return t;
}

START_TEST(only_the_unknown_ranges_of_a_rebuild_are_provisional)
{
    struct transactions *t = table_with_unknown(PRODUCER_TRANSACTIONAL, 5);

    for (int i = 0; i < 2; i++) {
        struct transactions *found =
            table_with_unknown(PRODUCER_TRANSACTIONAL + i, 3 - i);

        transactions_merge_unknown(t, found);
        transactions_free(found);
    }
    ck_assert(transactions_overlap_unknown(t, 2, 3));
    transactions_drop_provisional(t);
    ck_assert(!transactions_overlap_unknown(t, 2, 3) &&
              transactions_overlap_unknown(t, 3, 4));
    ck_assert(transactions_overlap_unknown(t, 9, 10) &&
              !transactions_overlap_unknown(t, 10, 11));
    transactions_free(t);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, the_table_agrees_with_a_scan, 0, 20);
    tcase_add_loop_test(tc, a_marker_has_the_record_of_kafka, 0, 2);
    tcase_add_test(tc, a_producer_with_an_open_transaction_stays);
    tcase_add_test(tc, transactions_are_read_after_all_producers_have_expired);
    tcase_add_test(tc, only_the_unknown_ranges_of_a_rebuild_are_provisional);
}
