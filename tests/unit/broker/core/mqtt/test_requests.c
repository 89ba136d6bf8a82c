/* SPDX-License-Identifier: Apache-2.0
 *
 * Requests to coordinators and leaders: listings, seals, invalid ones, and lack of
 * memory. */
#include "broker/core/metadata/image.h"
#include "broker/core/mqtt/client_inner.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

/* Its limit stays, in place of a malloc that fails. */
static const struct arena *limited_arena;

void __real_arena_lift(struct arena *a);
void __wrap_arena_lift(struct arena *a);

void __wrap_arena_lift(struct arena *a)
{
    if (a != limited_arena)
        __real_arena_lift(a);
}

/* Repeats the request with more memory while it is refused for memory. */
static const char *answer_with_least_memory(int32_t broker, struct call c,
                                            size_t bytes_max)
{
    const char *text;

    limited_arena = &c.request.arena;
    do {
        c.arena_bytes += 8;
        call_send(&c, fleet_wire(fleet, broker));
        for (int ms = 0; !c.is_finished && ms < MQTT_ASK_MS; ms++)
            fleet_pass_ms(fleet, 1);
        text = call_text(&c);
        call_release(&c);
    } while (c.request.status == STATUS_THROTTLED && c.arena_bytes < bytes_max);
    limited_arena = NULL;
    ck_assert_uint_gt(c.arena_bytes, 8);
    return text;
}

static void requests_setup(void)
{
    thresholds_set("broker/core/mqtt/sessions/listing.c", "SESSION_PAGE_BYTES", 256);
    cluster_setup();
}

/* ---- listings ---- */

START_TEST(a_session_is_listed_with_its_filters_and_backlog)
{
    struct device *d = cluster_subscribe(
        CONNECT("a", .expiry_s = 99, .will = "x", .will_delay_s = 99), "t", 1);

    STORE("t", "x", .qos = 1);
    cluster_pass_ms(SAVE_MS);
    STORE("other", "x");
    ASSERT_CONTAINS(
        cluster_describe_session("a"),
        "client_id='a' principal='User:alice' host='127.0.0.1:1' node_id=2 since_ms=17");
    ASSERT_CONTAINS(cluster_describe_session("a"),
                    "expiry_s=99 has_will=true filter_count=1 filters='t' in_flight=1}");
    cluster_drop(d);
    STORE("t", "x");
    STORE("other", "x");
    ASSERT_CONTAINS(cluster_describe_session("a"), "backlog=2}");
    cluster_pass_ms(32000);
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_BACKLOG), 2);
    LOSE(relay_request);
    ASSERT_CONTAINS(cluster_describe_session("a"), "backlog=-1}");
    cluster_delete_topic("mqtt");
    ASSERT_CONTAINS(cluster_describe_session("a"), "in_flight=1}");
}
END_TEST

START_TEST(pages_list_each_session_once_in_order)
{
    Leat__MqttSessionsRequest q = LEAT__MQTT_SESSIONS_REQUEST__INIT;
    struct call pages[2];
    size_t count = 0;

    for (int i = 0; i < 10; i++)
        CONNECT(group_in_partition(5, i));
    q.partition = 5;
    for (size_t page = 0; page < 2; page++) {
        pages[page] = (struct call){.api = RPC_MQTT_SESSIONS, .header = &q};
        call_send(&pages[page], fleet_wire(fleet, COORDINATOR));
        cluster_settle();
        const Leat__MqttSessionsResponse *a = (const void *)pages[page].request.answer;

        ck_assert_int_eq(a->has_more, page == 0);
        for (size_t i = 0; i < a->n_sessions; i++, count++) {
            ck_assert_str_gt(a->sessions[i]->client_id, q.after);
            q.after = a->sessions[i]->client_id;
        }
    }
    ck_assert_uint_eq(count, 10);
    call_release(&pages[0]);
    call_release(&pages[1]);
}
END_TEST

START_TEST(waiting_requests_are_refused_when_the_coordinator_moves)
{
    Leat__MqttSessionsRequest list = LEAT__MQTT_SESSIONS_REQUEST__INIT;
    Leat__MqttRetainedRequest locate = LEAT__MQTT_RETAINED_REQUEST__INIT;
    struct call calls[] = {
        {.api = RPC_MQTT_SESSIONS, .header = &list, .is_direct = true},
        {.api = RPC_MQTT_RETAINED, .header = &locate, .peer = GATEWAY},
        {.api = RPC_MQTT_RETAINED, .header = &locate, .peer = GATEWAY}};

    cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 0);
    list.client_id = "a";
    locate.topic = "mqtt";
    LOSE(relay_request);
    for (size_t i = 0; i < 3; i++) {
        call_send(&calls[i], fleet_wire(fleet, COORDINATOR));
        cluster_settle();
    }
    cluster_move_coordinator(LEADER);
    for (size_t i = 0; i < 3; i++) {
        ASSERT_CONTAINS(call_text(&calls[i]), "NOT_COORDINATOR");
        call_release(&calls[i]);
    }
}
END_TEST

/* ---- seals ---- */

static Leat__MqttSealRequest *seal_request(const struct device *d, int32_t sequence)
{
    static Leat__MqttSealRequest q = LEAT__MQTT_SEAL_REQUEST__INIT;
    static Leat__MqttIntent intent = LEAT__MQTT_INTENT__INIT;

    intent.topic_id = (ProtobufCBinaryData){
        UUID_BYTES, image_topic(cluster_node(LEADER)->image, bytes_of("mqtt"))->id.id};
    intent.sequence = sequence;
    intent.count = 1;
    q.intent = &intent;
    q.producer_id = d->client->producer.id;
    q.producer_epoch = d->client->producer.epoch;
    return &q;
}

START_TEST(a_seal_finds_the_batch_or_excludes_it_durably)
{
    struct device *d = CONNECT("a");

    PUBLISH(d, "t", "x", .qos = 1);
    EXPECT(d, "PUBACK#1");
    ck_assert_str_eq(cluster_call(LEADER, RPC_MQTT_SEAL, seal_request(d, 0)),
                     "is_stored=true");
    ASSERT_CONTAINS(cluster_call(COORDINATOR, RPC_MQTT_SEAL, seal_request(d, 0)),
                    "NOT_LEADER");
    fleet_hold_disk(fleet, LEADER, true);
    ASSERT_CONTAINS(cluster_call(LEADER, RPC_MQTT_SEAL, seal_request(d, 1)),
                    "REQUEST_TIMED_OUT");
    fleet_hold_disk(fleet, LEADER, false);
    ck_assert_str_eq(cluster_call(LEADER, RPC_MQTT_SEAL, seal_request(d, 1)), "");
    PUBLISH(d, "t", "x", .qos = 1);
    EXPECT(d, "DISCONNECT 98; closed");
    ck_assert_int_eq(cluster_log_end("mqtt"), 2);
}
END_TEST

/* The second is what an unclean election leaves. */
START_TEST(a_seal_tells_a_batch_before_the_last_ones_from_one_behind_a_gap)
{
    struct device *d = CONNECT("a");

    for (int i = 0; i < 7; i++) {
        PUBLISH(d, "t", "x");
        cluster_settle();
    }
    ck_assert_str_eq(cluster_call(LEADER, RPC_MQTT_SEAL, seal_request(d, 0)),
                     "is_stored=true");
    ck_assert_str_eq(cluster_call(LEADER, RPC_MQTT_SEAL, seal_request(d, 9)), "");
}
END_TEST

START_TEST(a_seal_that_is_not_committed_fails_when_its_leader_stops)
{
    struct call c = {
        .api = RPC_MQTT_SEAL, .header = seal_request(CONNECT("a"), 0), .peer = GATEWAY};

    fleet_move(fleet, "mqtt", (int32_t[]){LEADER, GATEWAY}, 2);
    cluster_pass_ms(2000);
    fleet_cut(fleet, LEADER, GATEWAY);
    call_send(&c, fleet_wire(fleet, LEADER));
    cluster_settle();
    ck_assert(!c.is_finished);
    fleet_stop(fleet, LEADER);
    ASSERT_CONTAINS(call_text(&c), "SHUTTING_DOWN");
    call_release(&c);
}
END_TEST

/* ---- all ---- */

START_TEST(incomplete_requests_are_refused)
{
    Leat__MqttRetainedRequest read = LEAT__MQTT_RETAINED_REQUEST__INIT;
    Leat__MqttConnectRequest connect = LEAT__MQTT_CONNECT_REQUEST__INIT;
    Leat__MqttUpdateRequest update = LEAT__MQTT_UPDATE_REQUEST__INIT;
    Leat__MqttCloseRequest close = LEAT__MQTT_CLOSE_REQUEST__INIT;
    Leat__MqttSealRequest seal = LEAT__MQTT_SEAL_REQUEST__INIT;

    read.kind = LEAT__MQTT_RETAINED_REQUEST__KIND__READ;
    read.filter = (ProtobufCBinaryData){2, (uint8_t[]){'#', '#'}};
    ASSERT_CONTAINS(cluster_call(COORDINATOR, RPC_MQTT_RETAINED, &read),
                    "INVALID_REQUEST");
    ASSERT_CONTAINS(cluster_call(COORDINATOR, RPC_MQTT_CONNECT, &connect),
                    "INVALID_REQUEST");
    ASSERT_CONTAINS(cluster_call(COORDINATOR, RPC_MQTT_UPDATE, &update),
                    "INVALID_REQUEST");
    ASSERT_CONTAINS(cluster_call(COORDINATOR, RPC_MQTT_CLOSE, &close), "INVALID_REQUEST");
    ASSERT_CONTAINS(cluster_call(LEADER, RPC_MQTT_SEAL, &seal), "INVALID_REQUEST");
}
END_TEST

static enum status damage_progress(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (m->descriptor == &leat__mqtt_update_request__descriptor)
        ((Leat__MqttUpdateRequest *)m)->progress = mqtt_binary(LITERAL("\xff"));
    return STATUS_OK;
}

START_TEST(a_session_with_unreadable_progress_is_not_listed_and_can_start_clean)
{
    fleet_filter_calls(fleet, damage_progress);
    cluster_drop(CONNECT("a", .expiry_s = HOUR_S));
    ck_assert_str_eq(cluster_describe_session("a"), "");
    CONNECT("a", .clean_start = true);
}
END_TEST

START_TEST(an_answer_is_whole_or_refused_for_memory)
{
    enum { ENOUGH = 8192 };
    Leat__MqttSessionsRequest list = LEAT__MQTT_SESSIONS_REQUEST__INIT;
    Leat__MqttRetainedRequest retained = LEAT__MQTT_RETAINED_REQUEST__INIT;
    Leat__MqttCloseRequest close = LEAT__MQTT_CLOSE_REQUEST__INIT;
    Leat__MqttOwner owner = LEAT__MQTT_OWNER__INIT;
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 0);

    STORE("t", "abc", .retain = true);
    list.client_id = "a";
    ASSERT_CONTAINS(answer_with_least_memory(
                        COORDINATOR,
                        (struct call){.api = RPC_MQTT_SESSIONS, .header = &list}, ENOUGH),
                    "filters='t'");
    retained.topic = "mqtt";
    ASSERT_CONTAINS(
        answer_with_least_memory(
            COORDINATOR,
            (struct call){.api = RPC_MQTT_RETAINED, .header = &retained, .peer = GATEWAY},
            sizeof(Leat__MqttRetainedResponse) + sizeof(Leat__MqttPosition) - 8),
        "THROTTLED");
    retained.kind = LEAT__MQTT_RETAINED_REQUEST__KIND__READ;
    retained.filter = mqtt_binary(LITERAL("t"));
    ASSERT_CONTAINS(
        answer_with_least_memory(
            COORDINATOR,
            (struct call){.api = RPC_MQTT_RETAINED, .header = &retained, .peer = GATEWAY},
            ENOUGH),
        "payload=<3>");
    close.owner = &owner;
    ck_assert_str_eq(
        answer_with_least_memory(
            LEADER,
            (struct call){.api = RPC_MQTT_CLOSE, .header = &close, .peer = GATEWAY},
            ENOUGH),
        "");
    ck_assert_str_eq(answer_with_least_memory(LEADER,
                                              (struct call){.api = RPC_MQTT_SEAL,
                                                            .header = seal_request(d, 0),
                                                            .peer = GATEWAY},
                                              ENOUGH),
                     "");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, requests_setup, cluster_teardown);
    tcase_add_test(tc, a_session_is_listed_with_its_filters_and_backlog);
    tcase_add_test(tc, pages_list_each_session_once_in_order);
    tcase_add_test(tc, waiting_requests_are_refused_when_the_coordinator_moves);
    tcase_add_test(tc, a_seal_finds_the_batch_or_excludes_it_durably);
    tcase_add_test(tc, a_seal_tells_a_batch_before_the_last_ones_from_one_behind_a_gap);
    tcase_add_test(tc, a_seal_that_is_not_committed_fails_when_its_leader_stops);
    tcase_add_test(tc, incomplete_requests_are_refused);
    tcase_add_test(tc,
                   a_session_with_unreadable_progress_is_not_listed_and_can_start_clean);
    tcase_add_test(tc, an_answer_is_whole_or_refused_for_memory);
}
