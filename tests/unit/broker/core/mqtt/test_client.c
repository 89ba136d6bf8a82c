/* SPDX-License-Identifier: Apache-2.0
 *
 * How a connection begins and ends. */
#include "broker/core/metadata/image.h"
#include "broker/core/mqtt/sessions/coordinator.h"
#include "broker/core/mqtt/shard.h"
#include "broker/core/settings/levels.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

START_TEST(connack_names_the_limits_a_shortened_expiry_and_an_assigned_id)
{
    cluster_configure("mqtt.session.expiry.max.ms", "16s");
    cluster_configure("mqtt.packet.bytes.max", "4096");
    ck_assert_str_eq((char *)CONNECT("a", .expiry_s = 16)->connack.data,
                     "21040027000010002a00");
    ASSERT_CONTAINS((char *)CONNECT("b", .expiry_s = 17)->connack.data, "2a001100000010");
    ASSERT_CONTAINS((char *)CONNECT("")->connack.data, "2a001200156c6561742d");
}
END_TEST

START_TEST(a_bad_packet_ends_the_connection_after_the_messages_before_it)
{
    const struct {
        uint8_t first_byte;
        struct bytes body;
        const char *received;
    } rows[] = {
        {0x10, LITERAL(""), "PUBACK#1; DISCONNECT 82; closed"},
        {0xc0, LITERAL("x"), "PUBACK#1; DISCONNECT 82; closed"},
        {0x30, LITERAL("\0\1#\0"), "PUBACK#1; DISCONNECT 90; closed"},
        {0x40, LITERAL("\0\0"), "PUBACK#1; DISCONNECT 81; closed"},
        {0x82, LITERAL("\0\1\0"), "PUBACK#1; DISCONNECT 81; closed"},
        {0xe1, LITERAL(""), "PUBACK#1; DISCONNECT 81; closed"},
        {0xe0, LITERAL("\0\5\x11\0\0\0\1"), "PUBACK#1; DISCONNECT 82; closed"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct device *d = CONNECT("a");

        PUBLISH(d, "t", "before", .qos = 1);
        device_send(d, rows[i].first_byte, rows[i].body);
        PUBLISH(d, "t", "after", .qos = 1);
        EXPECT(d, rows[i].received);
        ck_assert_int_eq(cluster_log_end("mqtt"), (int64_t)i + 1);
        ck_assert_uint_eq(d->refusals, rows[i].first_byte == 0x30);
    }
}
END_TEST

START_TEST(disconnect_sets_the_expiry_up_to_the_maximum)
{
    cluster_configure("mqtt.session.expiry.max.ms", "100s");
    device_send(CONNECT("a", .expiry_s = 5), 0xe0, LITERAL("\0\5\x11\0\0\0\x09"));
    device_send(CONNECT("b", .expiry_s = 5), 0xe0, LITERAL("\0\5\x11\0\0\1\0"));
    device_send(CONNECT("c", .expiry_s = 5), 0xe0, LITERAL(""));
    ASSERT_CONTAINS(cluster_describe_session("a"), "expiry_s=9");
    ASSERT_CONTAINS(cluster_describe_session("b"), "expiry_s=100");
    ASSERT_CONTAINS(cluster_describe_session("c"), "expiry_s=5");
}
END_TEST

START_TEST(only_a_silent_client_is_closed_after_its_keep_alive)
{
    struct device *pinging = CONNECT("a", .keep_alive_s = 2);
    struct device *unread = CONNECT("b", .keep_alive_s = 2);
    struct device *silent = CONNECT("c", .keep_alive_s = 2);

    unread->has_unread_input = true;
    cluster_pass_ms(2800);
    EXPECT(silent, "");
    device_send(pinging, 0xc0, LITERAL(""));
    cluster_pass_ms(1500);
    EXPECT(silent, "DISCONNECT 8d; closed");
    EXPECT(pinging, "PINGRESP");
    EXPECT(unread, "");
}
END_TEST

START_TEST(connect_waits_eight_seconds_for_the_coordinator)
{
    struct device *early = OPEN("a"), *late;

    LOSE(mqtt_connect_response);
    cluster_pass_ms(7500);
    EXPECT(early, "");
    late = OPEN("b");
    cluster_pass_ms(1000);
    EXPECT(early, "CONNACK 88; closed");
    cluster_lose(NULL);
    EXPECT(late, "CONNACK");
    ck_assert_str_eq(cluster_describe_session("a"), "");
}
END_TEST

START_TEST(a_socket_that_closes_before_connack_leaves_no_session)
{
    struct device *d = OPEN("a");

    fleet_hold_disk(fleet, COORDINATOR, true);
    cluster_settle();
    cluster_drop(d);
    fleet_hold_disk(fleet, COORDINATOR, false);
    EXPECT(d, "");
    ck_assert_str_eq(cluster_describe_session("a"), "");
}
END_TEST

START_TEST(a_will_needs_the_right_to_write_its_topic)
{
    cluster_configure("mqtt.acl", "bob:write=will");
    EXPECT(OPEN("a", .will = "gone"), "CONNACK 87; closed");
    EXPECT(OPEN("a", .will = "gone", .principal = "User:bob"), "CONNACK");
}
END_TEST

START_TEST(an_isolated_broker_refuses_clients_and_closes_clean_subscribers_last)
{
    struct device *publisher = CONNECT("a");
    struct device *subscriber = cluster_subscribe(CONNECT("s"), "x", 1);

    fleet_cut(fleet, GATEWAY, COORDINATOR);
    fleet_cut(fleet, GATEWAY, LEADER);
    PUBLISH(publisher, "y", "waits", .qos = 1);
    cluster_pass_ms(6000);
    EXPECT(OPEN("b"), "CONNACK 88; closed");
    EXPECT(publisher, "");
    cluster_pass_ms(3000);
    ck_assert_ptr_nonnull(strstr(cluster_await(publisher, 1), "closed"));
    cluster_pass_ms(20000);
    EXPECT(subscriber, "");
    cluster_pass_ms(5000);
    EXPECT(subscriber, "DISCONNECT 8b; closed");
    fleet_heal(fleet);
    cluster_pass_ms(15000);
}
END_TEST

START_TEST(a_drain_saves_sessions_refuses_clients_and_defers_wills)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S, .will = "gone");

    cluster_configure("mqtt.will.grace.ms", "3s");
    ck_assert(!mqtt_drain(cluster_node(GATEWAY)));
    EXPECT(d, "DISCONNECT 8b; closed");
    EXPECT(OPEN("b"), "CONNACK 88; closed");
    ck_assert(mqtt_drain(cluster_node(GATEWAY)));
    ASSERT_CONTAINS(cluster_describe_session("a"), "node_id=-1");
    cluster_pass_ms(2000);
    ck_assert_int_eq(cluster_log_end("mqtt"), 0);
    cluster_pass_ms(2000);
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
}
END_TEST

START_TEST(a_stop_does_not_wait_for_the_coordinator)
{
    struct device *idle = CONNECT("a"), *saving = CONNECT("b", .expiry_s = HOUR_S);
    struct device *subscribing = CONNECT("c", .expiry_s = HOUR_S);

    cluster_subscribe(idle, "t", 0);
    LOSE(mqtt_update_request);
    PUBLISH(saving, "t", "x", .qos = 2);
    device_subscribe(subscribing, "t", 0, 0);
    EXPECT(saving, "");
    node_stop(cluster_node(GATEWAY), cluster_node(GATEWAY)->now);
    EXPECT(idle, "DISCONNECT 8b; closed");
    EXPECT(saving, "DISCONNECT 89; closed");
    EXPECT(subscribing, "DISCONNECT 8b; closed");
    ck_assert(mqtt_drain(cluster_node(GATEWAY)));
    cluster_pass_ms(1000);
    ck_assert(LIST_EMPTY(&cluster_node(GATEWAY)->mqtt->jobs));
    fleet_stop(fleet, GATEWAY);
    fleet_start(fleet, GATEWAY);
}
END_TEST

START_TEST(before_the_upgrade_a_connection_has_no_session_and_stores_its_own_will)
{
    struct device *d;

    cluster_node(GATEWAY)->image->level = LEVEL_OF_MQTT_SESSIONS - 1;
    d = CONNECT("a", .expiry_s = HOUR_S, .will = "gone");
    ASSERT_CONTAINS((char *)d->connack.data, "1100000000");
    device_subscribe(d, "t", 0, 0);
    PUBLISH(d, "t", "x", .qos = 2);
    cluster_pass_ms(SAVE_MS);
    EXPECT(d, "SUBACK 83; PUBREC#1");
    cluster_drop(d);
    ck_assert_int_eq(cluster_log_end("mqtt"), 2);
    ck_assert_uint_eq(
        fleet_calls(fleet, RPC_MQTT_CONNECT) + fleet_calls(fleet, RPC_MQTT_UPDATE), 0);
}
END_TEST

START_TEST(a_connection_keeps_its_session_only_while_it_renews_the_lease)
{
    struct device *d = CONNECT("a");

    if (_i == 1)
        LOSE(mqtt_update_request);
    cluster_pass_ms(MQTT_LEASE_MS - 1000);
    EXPECT(d, "");
    cluster_pass_ms(2000);
    EXPECT(d, _i == 1 ? "DISCONNECT 98; closed" : "");
}
END_TEST

START_TEST(the_last_save_is_repeated_until_it_arrives)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    LOSE(mqtt_update_request);
    cluster_drop(d);
    ASSERT_CONTAINS(cluster_describe_session("a"), "node_id=2");
    cluster_lose(NULL);
    cluster_pass_ms(500);
    ASSERT_CONTAINS(cluster_describe_session("a"), "node_id=-1");
}
END_TEST

START_TEST(a_request_to_a_silent_coordinator_ends_when_that_is_fenced)
{
    cluster_move_coordinator(LEADER);
    fleet_freeze(fleet, LEADER, true);
    struct device *d = OPEN("a");

    cluster_settle();
    cluster_drop(d);
    cluster_pass_ms(1000);
    ck_assert_ptr_nonnull(d->client);
    cluster_pass_ms(MQTT_ASK_MS - 2000);
    ck_assert_ptr_null(d->client);
    EXPECT(d = OPEN("b"), "");
    fleet_freeze(fleet, LEADER, false);
    cluster_pass_ms(3000);
    EXPECT(d, "CONNACK");
}
END_TEST

static enum status forge_newer_metadata(int32_t caller, int32_t callee,
                                        ProtobufCMessage *m)
{
    if (m->descriptor ==
        &leat__mqtt_connect_response__descriptor) /* metadata_offset 16383 */
        ((Leat__MqttConnectResponse *)m)->progress = mqtt_binary(LITERAL("\x38\xff\x7f"));
    return STATUS_OK;
}

START_TEST(connect_waits_three_seconds_for_the_metadata_of_its_session)
{
    struct device *d = OPEN("a");

    fleet_filter_calls(fleet, forge_newer_metadata);
    cluster_pass_ms(2900);
    EXPECT(d, "");
    EXPECT(d, "CONNACK");
}
END_TEST

START_TEST(connect_waits_three_seconds_for_coordinators_and_then_keeps_no_session)
{
    struct topic *groups =
        image_topic(cluster_node(GATEWAY)->image, bytes_of("__groups"));
    struct device *d = OPEN("a", .expiry_s = HOUR_S);

    groups->partition_count = 1;
    cluster_pass_ms(2900);
    EXPECT(d, "");
    EXPECT(d, "CONNACK");
    groups->partition_count = INTERNAL_PARTITIONS;
    ck_assert_str_eq(cluster_describe_session("a"), "");
}
END_TEST

START_TEST(the_memory_of_a_very_large_answer_is_not_kept)
{
    enum { FILTERS = 140000 };
    static char filters[2 * FILTERS];
    struct device *d = CONNECT("a");

    for (size_t i = 0; i + 1 < sizeof filters; i++)
        filters[i] = "t "[i % 2];
    device_unsubscribe(d, filters);
    ck_assert_uint_eq(strlen(cluster_await(d, 1)), strlen("UNSUBACK") + 3 * FILTERS);
    ck_assert_uint_lt(cluster_node(GATEWAY)->mqtt->output.capacity, FILTERS);
}
END_TEST

START_TEST(a_stop_frees_a_client_that_still_repeats_its_last_save)
{
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 0);
    struct memory_account *account = cluster_node(GATEWAY)->o.memory;

    LOSE(mqtt_update_request);
    cluster_drop(d);
    ck_assert_uint_gt(memory_used(account, MEMORY_READERS), 0);
    fleet_stop(fleet, GATEWAY);
    ck_assert_uint_eq(memory_used(account, MEMORY_READERS), 0);
    fleet_start(fleet, GATEWAY);
}
END_TEST

START_TEST(an_unchanged_session_is_not_saved_again)
{
    cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 0);
    cluster_pass_ms(SAVE_MS);
    ck_assert_uint_gt(fleet_calls(fleet, RPC_MQTT_UPDATE), 0);
    cluster_pass_ms(2 * SAVE_MS);
    ck_assert_uint_eq(fleet_calls(fleet, RPC_MQTT_UPDATE), 0);
}
END_TEST

START_TEST(a_refusal_that_waits_for_earlier_messages_is_known_to_the_host)
{
    struct device *d = CONNECT("a");

    fleet_hold_disk(fleet, LEADER, true);
    PUBLISH(d, "t", "x", .qos = 1);
    cluster_settle();
    ck_assert_ptr_null(mqtt_client_pending_refusal(d->client));
    device_send(d, MQTT_PINGRESP << 4, LITERAL(""));
    ck_assert_str_eq(mqtt_client_pending_refusal(d->client), "unexpected MQTT packet");
    fleet_hold_disk(fleet, LEADER, false);
    EXPECT(d, "PUBACK#1; DISCONNECT 82; closed");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_setup, cluster_teardown);
    tcase_add_test(tc, a_refusal_that_waits_for_earlier_messages_is_known_to_the_host);
    tcase_add_test(tc, connack_names_the_limits_a_shortened_expiry_and_an_assigned_id);
    tcase_add_test(tc, a_bad_packet_ends_the_connection_after_the_messages_before_it);
    tcase_add_test(tc, disconnect_sets_the_expiry_up_to_the_maximum);
    tcase_add_test(tc, only_a_silent_client_is_closed_after_its_keep_alive);
    tcase_add_test(tc, connect_waits_eight_seconds_for_the_coordinator);
    tcase_add_test(tc, a_socket_that_closes_before_connack_leaves_no_session);
    tcase_add_test(tc, a_will_needs_the_right_to_write_its_topic);
    tcase_add_test(tc,
                   an_isolated_broker_refuses_clients_and_closes_clean_subscribers_last);
    tcase_add_test(tc, a_drain_saves_sessions_refuses_clients_and_defers_wills);
    tcase_add_test(tc, a_stop_does_not_wait_for_the_coordinator);
    tcase_add_test(
        tc, before_the_upgrade_a_connection_has_no_session_and_stores_its_own_will);
    tcase_add_loop_test(tc, a_connection_keeps_its_session_only_while_it_renews_the_lease,
                        0, 2);
    tcase_add_test(tc, the_last_save_is_repeated_until_it_arrives);
    tcase_add_test(tc, a_request_to_a_silent_coordinator_ends_when_that_is_fenced);
    tcase_add_test(tc, connect_waits_three_seconds_for_the_metadata_of_its_session);
    tcase_add_test(
        tc, connect_waits_three_seconds_for_coordinators_and_then_keeps_no_session);
    tcase_add_test(tc, the_memory_of_a_very_large_answer_is_not_kept);
    tcase_add_test(tc, a_stop_frees_a_client_that_still_repeats_its_last_save);
    tcase_add_test(tc, an_unchanged_session_is_not_saved_again);
}
