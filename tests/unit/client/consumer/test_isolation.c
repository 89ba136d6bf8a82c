/* SPDX-License-Identifier: Apache-2.0
 *
 * A consumer and the transactions of others. */
#include "proto/record/build.h"
#include "proto/record/marker.h"
#include "tests/support/suite.h"
#include "tests/unit/client/consumer/consumer_scene.h"

#define A (PRODUCER_TRANSACTIONAL + 1)
#define B (PRODUCER_TRANSACTIONAL + 2)

static int64_t producers[] = {A, B, A};
static struct aborted_list {
    size_t count;
    int64_t offsets[3];
} lists[] = {{3, {0, 7, 8}}, {2, {0, 7}}, {3, {0, 8, 7}}};

static void append_record(int64_t producer_id)
{
    struct build b;
    struct bytes out;

    build_init(&b);
    b.attributes = BATCH_TRANSACTIONAL;
    build_begin(&b);
    build_add(&b, 1, bytes_of("k"), bytes_of("v"), NULL, 0);
    ck_assert(
        !build_finish(&b, CODEC_NONE, (struct build_producer){producer_id, 0, 0}, &out));
    fake_broker_append(broker, "t", 0, out);
    build_release(&b);
}

static void append_marker(int64_t producer_id, bool is_commit)
{
    uint8_t data[MARKER_BYTES];

    marker_build((struct marker){producer_id, 0, is_commit}, 1, data);
    fake_broker_append(broker, "t", 0, (struct bytes){data, sizeof data});
}

/* Five records of an open transaction follow the log. */
static void add_aborted_list(ProtobufCMessage *m, void *arg)
{
    struct aborted_list *list = arg;
    Leat__FetchResult *r;

    if (m->descriptor != &leat__fetch_response__descriptor)
        return;
    r = ((Leat__FetchResponse *)m)->topics[0]->partitions[0];
    r->aborted_producers = producers;
    r->n_aborted_producers = 3;
    r->aborted_offsets = list->offsets;
    r->n_aborted_offsets = list->count;
    r->unstable = 5;
    r->high_watermark += r->unstable;
}

static leat_consumer *read_interleaved(struct aborted_list *list)
{
    leat_consumer *c = open_with(CONF("isolation.level", "read_committed"));

    topic_of("t", 1);
    append_record(A);
    append_record(B); /* 1 */
    append_marker(B, true);
    append_record(A);
    append_marker(A, false);
    append_record(A); /* 5 */
    append_marker(A, true);
    append_record(B);
    append_record(A);
    append("t", 0, 1); /* 9 */
    append_marker(A, false);
    append_record(B);
    fake_broker_spoil(broker, add_aborted_list, list);
    assign(c, "t", 0, 0);
    return c;
}

START_TEST(aborted_records_and_markers_are_skipped)
{
    leat_consumer *c = read_interleaved(lists);
    const leat_record *record;
    int64_t lag;

    ck_assert_int_eq(next_offset(c), 1);
    ck_assert_int_eq(next_offset(c), 5);
    ck_assert_int_eq(next_offset(c), 9);
    ck_assert_int_eq(leat_consumer_next(c, &record, 0, &error), 0);
    ck_assert(!leat_consumer_lag(c, "t", 0, &lag));
    ck_assert_int_eq(lag, 0);
    ck_assert(!leat_consumer_close(c, WAIT_MS));
    ck_assert_int_eq(committed("t", 0), 12);
}
END_TEST

START_TEST(a_malformed_list_of_aborted_transactions_is_an_error)
{
    const leat_record *record;

    ck_assert_int_eq(
        leat_consumer_next(read_interleaved(&lists[_i]), &record, WAIT_MS, &error), -1);
    ck_assert_int_eq(error.code, LEAT_E_CORRUPT_MESSAGE);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_setup, scene_teardown);
    tcase_add_test(tc, aborted_records_and_markers_are_skipped);
    tcase_add_loop_test(tc, a_malformed_list_of_aborted_transactions_is_an_error, 1, 3);
}
