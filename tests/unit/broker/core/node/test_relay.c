/* SPDX-License-Identifier: Apache-2.0
 *
 * Another broker passes on the request of one of its HTTP or MQTT clients. */
#include "broker/core/node/relay.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/asks.h"

#include <string.h>

static struct fake_wire *w;
static Leat__Requester client;
static Leat__RelayRequest relay;
static uint8_t packed[256];
static bool is_finished;

static void setup(void)
{
    w = fake_wire_new(1);
    ask_from(0);
    ask_create(w, "t", 1);
    fake_wire_run(w);
    fake_wire_said(w);
    leat__requester__init(&client);
    client.principal = (char *)"User:ann";
    client.host = (char *)"10.0.0.7:1";
    leat__relay_request__init(&relay);
    relay.requester = &client;
}

static void teardown(void)
{
    fake_wire_free(w);
}

static void enclose(enum rpc_api api, const ProtobufCMessage *header)
{
    relay.api = api;
    relay.header = (ProtobufCBinaryData){protobuf_c_message_pack(header, packed), packed};
}

static const char *send_from(int32_t peer)
{
    fake_wire_pose_as(w, peer);
    fake_wire_ask(w, 0, RPC_RELAY, &relay.base, (struct bytes){0});
    fake_wire_pose_as(w, -1);
    fake_wire_run(w);
    return fake_wire_said(w);
}

static void enclose_fetch(void)
{
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;
    Leat__FetchTopic topic = LEAT__FETCH_TOPIC__INIT, *topics = &topic;
    Leat__FetchPartition partition = LEAT__FETCH_PARTITION__INIT,
                         *partitions = &partition;

    partition.max_bytes = q.max_bytes = 1000;
    topic.name = (char *)"t";
    topic.partitions = &partitions;
    q.topics = &topics;
    topic.n_partitions = q.n_topics = 1;
    enclose(RPC_FETCH, &q.base);
}

START_TEST(the_answer_and_its_records_are_passed_back)
{
    const Leat__RelayResponse *answer;
    Leat__FetchResponse *fetched;

    ask_produce_to(w, "t", 0, 3);
    fake_wire_run(w);
    enclose_fetch();
    ck_assert_ptr_nonnull(strstr(send_from(2), "[0..2]"));
    answer = (const Leat__RelayResponse *)(const void *)fake_wire_answer(w);
    fetched = leat__fetch_response__unpack(NULL, answer->header.len, answer->header.data);
    ck_assert_int_eq(fetched->topics[0]->partitions[0]->high_watermark, 3);
    leat__fetch_response__free_unpacked(fetched, NULL);
}
END_TEST

START_TEST(a_client_cannot_send_or_enclose_a_request_of_brokers)
{
    const Leat__LogStatsRequest q = LEAT__LOG_STATS_REQUEST__INIT;

    enclose_fetch();
    ck_assert_ptr_nonnull(strstr(send_from(-1), "CLUSTER_AUTHORIZATION_FAILED"));
    enclose(RPC_LOG_STATS, &q.base);
    ck_assert_ptr_nonnull(strstr(send_from(2), "CLUSTER_AUTHORIZATION_FAILED"));
}
END_TEST

START_TEST(an_unknown_type_a_cut_message_and_a_missing_client_are_refused)
{
    enclose_fetch();
    if (_i == 0)
        relay.api += UINT16_MAX + 1;
    else if (_i == 1)
        relay.header.len--;
    else
        relay.requester = NULL;
    ck_assert_ptr_nonnull(strstr(send_from(2), "INVALID_REQUEST"));
}
END_TEST

static void on_finished(struct request *r)
{
    ck_assert_int_ne(r->status, STATUS_OK);
    is_finished = true;
}

START_TEST(a_request_without_memory_is_refused)
{
    struct request r = {.row = rpc_api_row(RPC_RELAY),
                        .header = &relay.base,
                        .node = fake_wire_node(w, 0),
                        .finished = on_finished};

    enclose_fetch();
    arena_init(&r.arena, 1);
    handle_relay(r.node, &r);
    ck_assert(is_finished);
    arena_release(&r.arena);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, the_answer_and_its_records_are_passed_back);
    tcase_add_test(tc, a_client_cannot_send_or_enclose_a_request_of_brokers);
    tcase_add_test(tc, a_request_without_memory_is_refused);
    tcase_add_loop_test(
        tc, an_unknown_type_a_cut_message_and_a_missing_client_are_refused, 0, 3);
}
