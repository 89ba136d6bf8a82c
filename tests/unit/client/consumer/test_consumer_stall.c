/* SPDX-License-Identifier: Apache-2.0
 *
 * Whatever keeps a consumer from reading reaches the program as an error. */
#include "tests/unit/client/consumer/consumer_scene.h"
#include "tests/support/suite.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define IMPATIENT "request.timeout.ms", "200", "fetch.max.wait.ms", "10"

static void expect_error(leat_consumer *c, int code, const char *text)
{
    const leat_record *r;

    ck_assert_int_eq(leat_consumer_next(c, &r, WAIT_MS, &error), -1);
    ck_assert(!error.fatal);
    ck_assert_msg(error.code == code && strstr(error.text, text) != NULL, "%s: %s",
                  error.where, error.text);
}

/* A request that fails for ever, and the code that the program gets. */
static const struct {
    enum rpc_api api;
    enum fake_failure how;
    int code;
} failures[] = {
    {RPC_FETCH, FAKE_REFUSE, STATUS_INVALID_REQUEST},
    {RPC_FETCH, FAKE_REFUSE, STATUS_THROTTLED},
    {RPC_FETCH, FAKE_REFUSE_PARTS, STATUS_STORAGE_FAILED},
    {RPC_FETCH, FAKE_REFUSE_PARTS, STATUS_NOT_LEADER},
    {RPC_FETCH, FAKE_GARBAGE, STATUS_PROTOCOL},
    {RPC_FETCH, FAKE_SILENCE, STATUS_TIMED_OUT},
    {RPC_LIST_OFFSETS, FAKE_REFUSE, STATUS_OFFSET_NOT_AVAILABLE},
    {RPC_OFFSET_FETCH, FAKE_REFUSE, STATUS_COORDINATOR_LOADING},
};

START_TEST(a_request_that_keeps_failing_is_reported)
{
    leat_consumer *c = open_with(CONF(IMPATIENT));

    topic_of("orders", 1);
    append("orders", 0, 1);
    fake_broker_fail(broker, failures[_i].api, 0, 1000000, failures[_i].how,
                     failures[_i].code);
    assign(c, "orders", 0, LEAT_OFFSET_COMMITTED);
    expect_error(c, failures[_i].code, "partition 0");
}
END_TEST

START_TEST(a_short_failure_is_not_reported)
{
    leat_consumer *c = open_with(NULL);

    topic_of("orders", 1);
    append("orders", 0, 1);
    fake_broker_fail(broker, RPC_FETCH, 0, 3, FAKE_REFUSE_PARTS, STATUS_NOT_LEADER);
    assign(c, "orders", 0, 0);
    ck_assert_int_eq(next_offset(c), 0);
}
END_TEST

START_TEST(a_partition_without_a_leader_is_reported)
{
    leat_consumer *c = open_with(CONF(IMPATIENT));

    topic_of("orders", 1);
    append("orders", 0, 1);
    fake_broker_leaderless(broker, true);
    assign(c, "orders", 0, _i ? 0 : LEAT_OFFSET_EARLIEST);
    expect_error(c, STATUS_LEADER_NOT_AVAILABLE, "partition 0");
    ck_assert(error.retriable);
}
END_TEST

START_TEST(a_partition_that_does_not_exist_is_reported)
{
    leat_consumer *c = open_with(CONF(IMPATIENT));

    topic_of("orders", 3);
    assign(c, "orders", 7, _i ? 0 : LEAT_OFFSET_EARLIEST);
    expect_error(c, LEAT_E_UNKNOWN_TOPIC_OR_PARTITION, "partition 7");
}
END_TEST

static bool refuse_all_topics(struct fake_request *r, void *arg)
{
    if (!((const Leat__MetadataRequest *)r->message)->all_topics)
        return false;
    fake_refuse(r, STATUS_TOO_MANY, "too many topics");
    return true;
}

START_TEST(topics_that_cannot_be_listed_are_reported)
{
    leat_consumer *c = open_with(NULL);

    fake_broker_handle(broker, RPC_METADATA, refuse_all_topics, NULL);
    subscribe(c, "^orders");
    expect_error(c, STATUS_TOO_MANY, "too many topics");
}
END_TEST

START_TEST(a_buffer_full_of_kept_batches_is_reported)
{
    leat_consumer *c = open_with(CONF(IMPATIENT, "fetch.buffer.bytes", "1K"));
    leat_batch *kept;

    topic_of("orders", 1);
    append("orders", 0, 200);
    assign(c, "orders", 0, 0);
    kept = poll_batch(c);
    expect_error(c, LEAT_E_QUEUE_FULL, "leat_batch_free");
    leat_batch_free(kept);
    append("orders", 0, 1);
    kept = poll_batch(c);
    ck_assert_int_eq(leat_batch_at(kept, 0)->offset, 200);
    leat_batch_free(kept);
}
END_TEST

/* Two node ids for the one broker: partition 0 at the first, 1 at the second. */
static void add_second_node(ProtobufCMessage *m, void *arg)
{
    static Leat__BrokerInfo nodes[2], *list[] = {&nodes[0], &nodes[1]};
    Leat__MetadataResponse *metadata = (void *)m;

    if (m->descriptor != &leat__metadata_response__descriptor)
        return;
    nodes[0] = nodes[1] = *metadata->brokers[0];
    nodes[1].node_id = 2;
    metadata->brokers = list;
    metadata->n_brokers = 2;
    if (metadata->n_topics > 0)
        metadata->topics[0]->partitions[1]->leader = 2;
}

/* The request that waits at the idle leader must not reserve the whole buffer. */
START_TEST(an_idle_leader_does_not_starve_another)
{
    const leat_offset both[] = {{.topic = "orders"}, {.topic = "orders", .partition = 1}};
    leat_consumer *c =
        open_with(CONF("fetch.buffer.bytes", "64K", "fetch.max.wait.ms", "1h"));

    topic_of("orders", 2);
    append("orders", 1, 1);
    fake_broker_spoil(broker, add_second_node, NULL);
    ck_assert_int_eq(leat_consumer_assign(c, both, 2, &error), LEAT_OK);
    fake_broker_await(broker, RPC_FETCH, 1);
    fake_broker_node_id(broker, 2); /* for the connection to the second node */
    ck_assert_int_eq(next_offset(c), 0);
}
END_TEST

/* A consumer knows two brokers, and the next `losses` metadata requests are lost. */
static leat_consumer *open_and_lose_metadata(int losses)
{
    leat_consumer *c = open_with(NULL);

    topic_of("orders", 2);
    topic_of("refunds", 2);
    append("orders", 0, 1);
    append("refunds", 0, 1);
    fake_broker_spoil(broker, add_second_node, NULL);
    assign(c, "orders", 0, 0);
    ck_assert_int_eq(next_offset(c), 0);
    fake_broker_fail(broker, RPC_METADATA, 0, losses, FAKE_DROP_UNSEEN, 0);
    assign(c, "refunds", 0, 0);
    return c;
}

START_TEST(a_metadata_request_lost_at_one_of_two_brokers_is_not_reported)
{
    ck_assert_int_eq(next_offset(open_and_lose_metadata(1)), 0);
}
END_TEST

START_TEST(metadata_requests_lost_at_all_brokers_are_reported)
{
    expect_error(open_and_lose_metadata(2), LEAT_E_UNREACHABLE, "");
    ck_assert_str_eq(error.where, "metadata");
}
END_TEST

/* As a released broker with many shards does: a whole large batch for each partition.
 * Only the frame's head and header are sent; the client does not wait for more. */
static bool answer_oversized(struct fake_request *r, void *arg)
{
    enum { BATCH_BYTES = 50 << 20 };
    const Leat__FetchTopic *q = ((const Leat__FetchRequest *)r->message)->topics[0];
    Leat__FetchResponse m = LEAT__FETCH_RESPONSE__INIT;
    Leat__FetchTopicResult t = LEAT__FETCH_TOPIC_RESULT__INIT, *topics[] = {&t};
    Leat__FetchResult results[3], *list[3];
    struct frame f = r->frame;
    uint8_t bytes[256];

    if (q->n_partitions < 3)
        return false;
    for (size_t i = 0; i < 3; i++) {
        leat__fetch_result__init(list[i] = &results[i]);
        results[i].partition = q->partitions[i]->partition;
        results[i].batch_bytes = BATCH_BYTES;
    }
    t.name = q->name;
    t.partitions = list;
    t.n_partitions = 3;
    m.topics = topics;
    m.n_topics = 1;
    f.flags = FRAME_RESPONSE;
    f.header_bytes = (uint32_t)leat__fetch_response__pack(&m, bytes + FRAME_HEAD);
    f.length = FRAME_HEAD - 4 + f.header_bytes + 3 * BATCH_BYTES;
    frame_write(bytes, &f);
    fake_raw(r, (struct bytes){bytes, FRAME_HEAD + f.header_bytes});
    return true;
}

START_TEST(an_answer_above_the_frame_limit_is_fetched_partition_by_partition)
{
    leat_offset all[3];
    leat_consumer *c = open_with(NULL);
    int partitions = 0;

    topic_of("orders", 3);
    for (int32_t i = 0; i < 3; i++) {
        all[i] = (leat_offset){.topic = "orders", .partition = i};
        append("orders", i, 1);
    }
    fake_broker_handle(broker, RPC_FETCH, answer_oversized, NULL);
    ck_assert_int_eq(leat_consumer_assign(c, all, 3, &error), LEAT_OK);
    while (partitions != 7) {
        const leat_record *r;
        const int n = leat_consumer_next(c, &r, WAIT_MS, &error);

        ck_assert(n > 0 || (n < 0 && error.retriable));
        partitions |= n > 0 ? 1 << r->partition : 0;
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_setup, scene_teardown);
    tcase_add_loop_test(tc, a_request_that_keeps_failing_is_reported, 0,
                        sizeof failures / sizeof *failures);
    tcase_add_test(tc, a_short_failure_is_not_reported);
    tcase_add_loop_test(tc, a_partition_without_a_leader_is_reported, 0, 2);
    tcase_add_loop_test(tc, a_partition_that_does_not_exist_is_reported, 0, 2);
    tcase_add_test(tc, topics_that_cannot_be_listed_are_reported);
    tcase_add_test(tc, a_buffer_full_of_kept_batches_is_reported);
    tcase_add_test(tc, an_idle_leader_does_not_starve_another);
    tcase_add_test(tc, a_metadata_request_lost_at_one_of_two_brokers_is_not_reported);
    tcase_add_test(tc, metadata_requests_lost_at_all_brokers_are_reported);
    tcase_add_test(tc, an_answer_above_the_frame_limit_is_fetched_partition_by_partition);
}
