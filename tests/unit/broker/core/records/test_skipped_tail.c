/* SPDX-License-Identifier: Apache-2.0
 *
 * Markers and aborted records, as offset lookups, lag and the HTTP API show them. */
#include "broker/core/metadata/image.h"
#include "broker/core/rest/rest.h"
#include "broker/core/security/acl.h"
#include "proto/base/check.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/asks.h"
#include "tests/unit/broker/core/cluster/calls.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static struct fake_wire *w;
static Leat__TransactionProducer producer;
static int32_t sequence;

static const void *ask(enum rpc_api api, const ProtobufCMessage *q, struct bytes payload)
{
    fake_wire_said(w);
    fake_wire_ask(w, 0, api, q, payload);
    fake_wire_run(w);
    ck_assert_uint_eq(fake_wire_open_requests(w), 0);
    return fake_wire_answer(w);
}

static void pass_seconds(int seconds)
{
    for (int i = 0; i < 4 * seconds; i++)
        fake_wire_pass_ms(w, 250);
}

/* Returns the record's time. */
static int64_t send_record(size_t bytes)
{
    const struct ask_batch b = {.records = 1,
                                .bytes = bytes,
                                .time_ms = fake_wire_now(w).wall_ms,
                                .attributes = BATCH_TRANSACTIONAL,
                                .producer = producer.producer_id,
                                .epoch = (int16_t)producer.producer_epoch,
                                .sequence = sequence++};
    Leat__ProducePartition row = LEAT__PRODUCE_PARTITION__INIT, *rows = &row;
    Leat__ProduceTopic topic = LEAT__PRODUCE_TOPIC__INIT, *topics = &topic;
    Leat__ProduceRequest q = LEAT__PRODUCE_REQUEST__INIT;
    const Leat__ProduceResponse *a;
    struct writer payload = writer_growing();

    row.batch_bytes = ask_add_batch(&b, &payload);
    topic.name = answer_constant("t");
    topic.partitions = &rows;
    q.topics = &topics;
    q.n_topics = topic.n_partitions = 1;
    q.acks = -1;
    q.transactional_id = producer.transactional_id;
    a = ask(RPC_PRODUCE, &q.base, (struct bytes){payload.data, payload.len});
    ck_assert_int_eq(a->topics[0]->partitions[0]->error, 0);
    writer_release(&payload);
    return b.time_ms;
}

static void end_transaction(bool commit)
{
    Leat__TransactionEndRequest q = LEAT__TRANSACTION_END_REQUEST__INIT;
    const Leat__TransactionEndResponse *a;

    q.producer = &producer;
    q.commit = commit;
    a = ask(RPC_TRANSACTION_END, &q.base, (struct bytes){0});
    producer.producer_epoch = a->producer_epoch;
    sequence = 0;
    fake_wire_pass_ms(w, 10);
}

/* 0 committed, 1 marker, 2 to 4 aborted and in several index intervals, 5 marker. */
static void setup(void)
{
    Leat__TransactionInitRequest q = LEAT__TRANSACTION_INIT_REQUEST__INIT;
    const Leat__TransactionInitResponse *a;

    w = fake_wire_new(1);
    node_raise_format(fake_wire_node(w, 0), 3);
    ask_create(w, "t", 1);
    pass_seconds(2);
    leat__transaction_producer__init(&producer);
    producer.transactional_id = q.transactional_id = answer_constant("billing");
    q.timeout_ms = 900000;
    a = ask(RPC_TRANSACTION_INIT, &q.base, (struct bytes){0});
    producer.producer_id = a->producer_id;
    producer.producer_epoch = a->producer_epoch;
    sequence = 0;
    send_record(1);
    end_transaction(true);
    for (int i = 0; i < 3; i++)
        send_record(70000);
    end_transaction(false);
}

static void teardown(void)
{
    fake_wire_free(w);
    thresholds_draw(0);
}

/* Afterwards all batches are on disk only. */
static void restart(void)
{
    fake_wire_close(w);
    fake_wire_open(w);
    node_raise_format(fake_wire_node(w, 0), 3);
    fake_wire_run(w);
}

/* ---- the end of the records ---- */

static const Leat__ListOffsetsResult *list_offset(bool read_committed,
                                                  int64_t timestamp_ms)
{
    Leat__ListOffsetsPartition row = LEAT__LIST_OFFSETS_PARTITION__INIT, *rows = &row;
    Leat__ListOffsetsTopic topic = LEAT__LIST_OFFSETS_TOPIC__INIT, *topics = &topic;
    Leat__ListOffsetsRequest q = LEAT__LIST_OFFSETS_REQUEST__INIT;
    const Leat__ListOffsetsResponse *a;

    row.timestamp_ms = timestamp_ms;
    topic.name = answer_constant("t");
    topic.partitions = &rows;
    q.topics = &topics;
    q.n_topics = topic.n_partitions = 1;
    q.read_committed = read_committed;
    q.after_last_record = true;
    a = ask(RPC_LIST_OFFSETS, &q.base, (struct bytes){0});
    return a->topics[0]->partitions[0];
}

/* -1: not available yet. */
static int64_t records_end(bool read_committed)
{
    return list_offset(read_committed, -1)->offset;
}

START_TEST(a_brokers_question_by_time_ends_at_the_last_record)
{
    ck_assert_int_gt(list_offset(true, 0)->high_watermark, 1);
    fake_wire_pose_as(w, 2);
    ck_assert_int_eq(list_offset(true, 0)->high_watermark, 1);
    fake_wire_pose_as(w, -1);
    restart();
    fake_wire_pose_as(w, 2);
    ck_assert_int_eq(list_offset(true, 0)->error, STATUS_OFFSET_NOT_AVAILABLE);
}
END_TEST

START_TEST(the_last_record_depends_on_the_isolation)
{
    ck_assert_int_eq(records_end(false), 5);
    ck_assert_int_eq(records_end(true), 1);
    ask_trim(w, "t", 0, 3);
    pass_seconds(1);
    send_record(1);
    ck_assert_int_eq(records_end(false), 7);
    ck_assert_int_eq(records_end(true), 3);
    end_transaction(true);
    ck_assert_int_eq(records_end(true), 7);
}
END_TEST

START_TEST(a_tail_on_disk_is_read_once)
{
    restart();
    ck_assert_int_eq(records_end(true), -1);
    ck_assert_int_eq(records_end(false), -1);
    pass_seconds(3);
    ck_assert_int_eq(records_end(false), 5);
    ck_assert_int_eq(records_end(true), 1);
    send_record(1);
    end_transaction(false);
    ck_assert_int_eq(records_end(true), 1);
}
END_TEST

START_TEST(a_long_tail_in_memory_is_searched_in_steps)
{
    thresholds_set("broker/core/records/skipped_tail.c", "SEARCH_BATCHES", 1);
    ck_assert_int_eq(records_end(true), -1);
    pass_seconds(3);
    ck_assert_int_eq(records_end(true), 1);
}
END_TEST

/* ---- lag ---- */

/* Asks as often as the headers on disk need. */
static int64_t unread_time_ms(int64_t offset)
{
    Leat__LogStatsRequest q = LEAT__LOG_STATS_REQUEST__INIT;
    struct uuid id = image_topic(fake_wire_node(w, 0)->image, bytes_of("t"))->id;
    const Leat__LogStatsResponse *a = NULL;
    int32_t partition = 0;

    q.topic_ids = (ProtobufCBinaryData){UUID_BYTES, id.id};
    q.partitions = &partition;
    q.offsets = &offset;
    q.n_partitions = q.n_offsets = 1;
    fake_wire_pose_as(w, 1);
    for (int i = 0; i < 10; i++) {
        pass_seconds(1);
        a = ask(RPC_LOG_STATS, &q.base, (struct bytes){0});
    }
    fake_wire_pose_as(w, -1);
    return a->timestamps_ms[0];
}

START_TEST(lag_time_is_that_of_the_next_record)
{
    int64_t time_ms;

    if (_i)
        restart();
    ck_assert_int_lt(unread_time_ms(0), INT64_MAX);
    ck_assert_int_eq(unread_time_ms(1), INT64_MAX);
    time_ms = send_record(1);
    ck_assert_int_eq(unread_time_ms(1), time_ms);
    end_transaction(true);
    ck_assert_int_eq(unread_time_ms(1), time_ms);
}
END_TEST

static void http_on_response(struct gateway_call *g)
{
    struct rest_call *c = container_of(g, struct rest_call, gateway);

    write_format(&c->out, " %d", c->status);
    write_u8(&c->out, 0);
}

static void http_on_done(struct gateway_call *g)
{
    arena_release(&g->carrier->arena);
}

static int64_t http_stall_ms; /* between the start of a request and its next step */

/* The body and then the status; valid until the next call. */
static const char *http(struct rest_request request)
{
    static struct acl_client who;
    static char text[4096];
    struct request carrier = {.who = &who, .host = "", .client_id = "test", .peer = -1};
    struct rest_call c = {.gateway = {.carrier = &carrier,
                                      .respond = http_on_response,
                                      .done = http_on_done},
                          .request = request};

    who = acl_client("User:alice", origin_of_host("10.0.0.7:1"), "");
    rest_begin(fake_wire_node(w, 0), &c, fake_wire_now(w));
    fake_wire_clock(
        w, (struct instant){.mono_ms = fake_wire_now(w).mono_ms + http_stall_ms,
                            .wall_ms = fake_wire_now(w).wall_ms + http_stall_ms});
    node_clock(fake_wire_node(w, 0), fake_wire_now(w));
    http_stall_ms = 0;
    pass_seconds(1);
    ck_assert_int_ne(c.status, 0);
    snprintf(text, sizeof text, "%s", (const char *)c.out.data);
    rest_release(&c);
    return text;
}

static void commit_offset(const char *path, int offset)
{
    char body[128];

    snprintf(body, sizeof body,
             "{\"offsets\":[{\"topic\":\"t\",\"partition\":0,\"offset\":%d}]}", offset);
    ASSERT_CONTAINS(http((struct rest_request){.method = REST_POST,
                                               .path = bytes_of(path),
                                               .content_type = bytes_of(REST_JSON_TYPE),
                                               .body = bytes_of(body)}),
                    " 204");
}

START_TEST(only_a_group_with_an_unread_record_lags)
{
    const char *logged;

    commit_offset("/v1/groups/late/offsets", 0);
    commit_offset("/v1/groups/current/offsets", 1);
    if (_i)
        restart();
    pass_seconds(80);
    ASSERT_CONTAINS(logged = fake_wire_logged(w), "group_lagging: group late");
    ck_assert_ptr_null(strstr(logged, "group_lagging: group current"));
}
END_TEST

/* ---- HTTP ---- */

static const char *get(const char *path, const char *query)
{
    return http((struct rest_request){
        .method = REST_GET, .path = bytes_of(path), .query = bytes_of(query)});
}

START_TEST(a_page_of_committed_records_ends_at_the_stable_offset)
{
    const char *const path = "/v1/topics/t/records";

    send_record(1);
    ASSERT_CONTAINS(get(path, "partition=0&key=none"),
                    "\"examined\":5,\"next_offset\":7");
    ASSERT_CONTAINS(get(path, "partition=0&offset=-1&isolation=read_committed"),
                    "\"examined\":1,\"next_offset\":6");
    ASSERT_CONTAINS(get("/v1/topics/t", "isolation=read_committed"), "\"end_offset\":6");
    ASSERT_CONTAINS(get("/v1/topics/t", "isolation=read_uncommitted"),
                    "\"end_offset\":7");
    end_transaction(true);
    ASSERT_CONTAINS(get(path, "partition=0&offset=3&isolation=read_committed"),
                    "\"examined\":1,\"next_offset\":8");
    ASSERT_CONTAINS(get(path, "isolation=serializable"), " 400");
    ASSERT_CONTAINS(get("/v1/topics/t", "isolation="), " 400");
}
END_TEST

START_TEST(the_open_transaction_is_named)
{
    char path[64];

    ASSERT_CONTAINS(get("/v1/topics/t/transactions", ""), "{\"partitions\":[]}");
    send_record(1);
    ASSERT_CONTAINS(get("/v1/topics/t/transactions", ""),
                    "\"stable_offset\":6,\"end_offset\":7");
    snprintf(path, sizeof path, "/v1/producers/%" PRId64 "/transaction",
             producer.producer_id);
    ASSERT_CONTAINS(get(path, ""), "\"billing\",\"state\":\"ongoing\"");
    ASSERT_CONTAINS(get("/v1/topics/other/transactions", ""), " 404");
    ASSERT_CONTAINS(get("/v1/producers/7/transaction", ""), " 404");
    ASSERT_CONTAINS(get("/v1/producers/x/transaction", ""), " 400");
}
END_TEST

START_TEST(a_page_that_runs_out_of_time_is_not_the_end)
{
    const char *const path = "/v1/topics/t/records";
    const char *const query = "partition=0&offset=1&isolation=read_committed";

    ASSERT_CONTAINS(get(path, query), "\"examined\":0,\"next_offset\":6");
    restart(); /* the read waits for the disk */
    http_stall_ms = GATEWAY_TIMEOUT_MS;
    ASSERT_CONTAINS(get(path, query), "\"examined\":1,\"next_offset\":6");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, a_brokers_question_by_time_ends_at_the_last_record);
    tcase_add_test(tc, the_last_record_depends_on_the_isolation);
    tcase_add_test(tc, a_tail_on_disk_is_read_once);
    tcase_add_test(tc, a_long_tail_in_memory_is_searched_in_steps);
    tcase_add_loop_test(tc, lag_time_is_that_of_the_next_record, 0, 2);
    tcase_add_loop_test(tc, only_a_group_with_an_unread_record_lags, 0, 2);
    tcase_add_test(tc, a_page_of_committed_records_ends_at_the_stable_offset);
    tcase_add_test(tc, the_open_transaction_is_named);
    tcase_add_test(tc, a_page_that_runs_out_of_time_is_not_the_end);
}
