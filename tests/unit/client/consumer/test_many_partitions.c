/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists of partitions that do not fit into one request, and requests that carry many. */
#include "client/net/request_space.h"
#include "tests/unit/client/consumer/consumer_scene.h"
#include "tests/support/suite.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MANY = REQUEST_ROWS_MAX + 1, SMALL_FRAME = 65536 };

static leat_offset *rows_new(int32_t count, int64_t offset)
{
    leat_offset *rows = calloc((size_t)count, sizeof *rows);

    for (int32_t i = 0; i < count; i++)
        rows[i] = (leat_offset){.topic = "orders", .partition = i, .offset = offset};
    return rows;
}

/* The limit of released brokers. */
static bool limit_offset_fetch(struct fake_request *r, void *arg)
{
    const Leat__OffsetFetchRequest *q = (const void *)r->message;
    size_t rows = 0;

    for (size_t i = 0; i < q->n_topics; i++)
        rows += q->topics[i]->n_partitions;
    if (rows > 10000)
        fake_refuse(r, STATUS_TOO_MANY, "");
    return rows > 10000;
}

START_TEST(more_partitions_than_fit_into_a_request_are_read)
{
    leat_offset *rows = rows_new(MANY, LEAT_OFFSET_COMMITTED);
    leat_consumer *c = open_with(CONF("enable.auto.commit", "false"));

    topic_of("orders", MANY);
    append("orders", 0, 1);
    append("orders", MANY - 1, 1);
    if (_i)
        fake_broker_frame_max(broker, SMALL_FRAME);
    fake_broker_handle(broker, RPC_OFFSET_FETCH, limit_offset_fetch, NULL);
    ck_assert_int_eq(leat_consumer_assign(c, rows, MANY, &error), LEAT_OK);
    ck_assert_int_eq(next_offset(c), 0);
    ck_assert_int_eq(next_offset(c), 0);
    free(rows);
}
END_TEST

static atomic_size_t committed_rows;

/* Accepts all but the request with the last partition. */
static bool count_commit(struct fake_request *r, void *arg)
{
    const Leat__OffsetCommitRequest *q = (const void *)r->message;
    const Leat__OffsetCommitResponse m = LEAT__OFFSET_COMMIT_RESPONSE__INIT;
    const Leat__OffsetTopic *last = q->topics[q->n_topics - 1];

    if (last->partitions[last->n_partitions - 1]->partition == MANY - 1) {
        fake_refuse(r, STATUS_POLICY_VIOLATION, "");
        return true;
    }
    for (size_t i = 0; i < q->n_topics; i++)
        atomic_fetch_add(&committed_rows, q->topics[i]->n_partitions);
    fake_answer(r, &m.base, (struct bytes){0});
    return true;
}

static void check_outcomes(const leat_offset *offsets, size_t count, int code, void *ran)
{
    ck_assert_int_eq(code, STATUS_POLICY_VIOLATION);
    ck_assert_uint_eq(count, MANY);
    ck_assert_int_eq(offsets[MANY - 2].code, LEAT_OK);
    ck_assert_int_eq(offsets[MANY - 1].code, STATUS_POLICY_VIOLATION);
    *(bool *)ran = true;
}

static bool is_true(void *arg)
{
    return *(bool *)arg;
}

START_TEST(a_large_commit_is_split_and_each_offset_has_its_outcome)
{
    leat_offset *rows = rows_new(MANY, 5);
    leat_consumer *c = open_with(NULL);
    bool ran = false;

    fake_broker_handle(broker, RPC_OFFSET_COMMIT, count_commit, NULL);
    ck_assert_int_eq(leat_consumer_commit_async(c, rows, MANY, check_outcomes, &ran),
                     LEAT_OK);
    dispatch_until(is_true, &ran);
    ck_assert_uint_ge(atomic_load(&committed_rows), REQUEST_ROWS_MAX);
    free(rows);
}
END_TEST

START_TEST(offsets_are_listed_in_few_requests)
{
    leat_offset *rows = rows_new(MANY, 0);

    topic_of("orders", MANY);
    append("orders", 17, 3);
    append("orders", MANY - 1, 4);
    ck_assert_int_eq(
        leat_offsets_list(client, LEAT_OFFSET_LATEST, rows, MANY, WAIT_MS, &error),
        LEAT_OK);
    ck_assert_int_eq(fake_broker_seen(broker, RPC_LIST_OFFSETS), 2);
    for (int32_t i = 0; i < MANY; i++)
        if (rows[i].code || rows[i].offset != (i == 17 ? 3 : i == MANY - 1 ? 4 : 0))
            ck_abort_msg("partition %d", (int)i);
    free(rows);
}
END_TEST

static void pad_metadata(ProtobufCMessage *m, void *padding)
{
    if (m->descriptor == &leat__offset_fetch_response__descriptor)
        ((Leat__OffsetFetchResponse *)m)->topics[0]->partitions[0]->metadata = padding;
}

/* The metadata or the offsets of a large cluster may exceed the limit of requests. */
START_TEST(a_response_header_may_be_larger_than_a_request_header)
{
    static char padding[FRAME_HEADER_MAX + 1];
    leat_consumer *c = open_with(NULL);

    memset(padding, 'x', FRAME_HEADER_MAX);
    topic_of("orders", 1);
    append("orders", 0, 1);
    fake_broker_spoil(broker, pad_metadata, padding);
    assign(c, "orders", 0, LEAT_OFFSET_COMMITTED);
    ck_assert_int_eq(next_offset(c), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_setup, scene_teardown);
    tcase_add_loop_test(tc, more_partitions_than_fit_into_a_request_are_read, 0, 2);
    tcase_add_test(tc, a_large_commit_is_split_and_each_offset_has_its_outcome);
    tcase_add_test(tc, offsets_are_listed_in_few_requests);
    tcase_add_test(tc, a_response_header_may_be_larger_than_a_request_header);
}
