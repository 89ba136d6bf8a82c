/* SPDX-License-Identifier: Apache-2.0
 *
 * Messages to a client: flow control, acknowledgements, and what a resumed session gets.
 */
#include "broker/core/mqtt/client_inner.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

#define RESUME(...) OPEN("a", .expiry_s = HOUR_S, __VA_ARGS__)

static struct device *persistent_subscriber(void)
{
    return cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "#", 2);
}

START_TEST(messages_wait_in_order_for_the_socket_and_the_receive_maximum)
{
    struct device *d = cluster_subscribe(CONNECT("a", .receive_max = 2), "t", 1);

    d->is_blocked = true;
    STORE("t", "1", .qos = 1);
    STORE("t", "2", .qos = 2);
    STORE("t", "3", .qos = 1);
    STORE("t", "4");
    EXPECT(d, "");
    d->is_blocked = false;
    EXPECT(d, "PUBLISH#1 q1 t=1; PUBLISH#2 q1 t=2");
    device_ack(d, MQTT_PUBACK, 2);
    EXPECT(d, "PUBLISH#3 q1 t=3; PUBLISH t=4");
    ck_assert_uint_eq(cluster_metric(GATEWAY, METRIC_MQTT_DELIVERED), 4);
}
END_TEST

START_TEST(without_a_receive_maximum_the_window_depends_on_the_version)
{
    struct device *d = cluster_subscribe(CONNECT("a", .is_3_1_1 = _i), "t", 1);

    for (int i = 0; i < 70; i++)
        PUBLISH(d, "t", "x", .qos = 1);
    ASSERT_CONTAINS(cluster_await(d, 1), "PUBACK#70");
    device_ack(d, MQTT_PUBACK, 1);
    EXPECT(d, _i ? "PUBLISH#21 q1 t=x" : "PUBLISH#65 q1 t=x");
}
END_TEST

START_TEST(packet_ids_wrap_around_those_in_use)
{
    struct device *d = persistent_subscriber();

    STORE("t", "1", .qos = 1);
    d->client->outbox.last_id = UINT16_MAX;
    STORE("t", "2", .qos = 1);
    EXPECT(d, "PUBLISH#1 q1 t=1; PUBLISH#2 q1 t=2");
}
END_TEST

START_TEST(only_the_expected_acknowledgement_ends_an_exchange)
{
    struct device *d = cluster_subscribe(CONNECT("a", .receive_max = 1), "t", 2);

    for (int i = 0; i < 3; i++)
        STORE("t", "x", .qos = 2);
    device_ack(d, MQTT_PUBACK, 1);
    device_ack(d, MQTT_PUBCOMP, 1);
    device_ack(d, MQTT_PUBREC, 7);
    EXPECT(d, "PUBLISH#1 q2 t=x; PUBREL#7 92");
    device_ack(d, MQTT_PUBREC, 1);
    EXPECT(d, "PUBREL#1");
    device_ack(d, MQTT_PUBCOMP, 1);
    EXPECT(d, "PUBLISH#2 q2 t=x");
    device_send(d, MQTT_PUBREC << 4, LITERAL("\0\2\x80"));
    EXPECT(d, "PUBLISH#3 q2 t=x");
}
END_TEST

START_TEST(publish_and_pubrel_of_qos_2_follow_their_saves)
{
    struct device *d = persistent_subscriber();

    LOSE(mqtt_update_request);
    STORE("t", "1", .qos = 2);
    STORE("t", "2", .qos = 1);
    STORE("t", "3");
    EXPECT(d, "");
    cluster_lose(NULL);
    EXPECT(d, "PUBLISH#1 q2 t=1; PUBLISH#2 q1 t=2; PUBLISH t=3");
    LOSE(mqtt_update_request);
    device_ack(d, MQTT_PUBREC, 1);
    EXPECT(d, "");
    cluster_lose(NULL);
    EXPECT(d, "PUBREL#1");
}
END_TEST

START_TEST(expired_and_oversized_messages_are_skipped)
{
    struct device *d = cluster_subscribe(
        CONNECT("a", .expiry_s = HOUR_S, .packet_bytes_max = 100, .receive_max = 1), "t",
        2);

    d->is_blocked = true;
    STORE("t", "old", .qos = 1, .properties = LITERAL("\2\0\0\0\1"));
    STORE("t", text_of_length(93), .qos = 2);
    STORE("t", text_of_length(94));
    STORE("t", "new", .qos = 1, .properties = LITERAL("\2\0\0\0\5"));
    cluster_pass_ms(2000);
    d->is_blocked = false;
    EXPECT(d, "PUBLISH t=<94>; PUBLISH#3 q1 t=new {0200000003}");
    ck_assert_uint_eq(cluster_metric(GATEWAY, METRIC_MQTT_SKIPPED), 1);
}
END_TEST

START_TEST(a_resumed_session_repeats_open_exchanges_and_then_gets_its_backlog)
{
    struct device *d = persistent_subscriber();

    STORE("t", "1", .qos = 1);
    STORE("t", "2", .qos = 1);
    STORE("t", "3", .qos = 2);
    STORE("t", "4", .qos = 2);
    device_ack(d, MQTT_PUBACK, 2);
    device_ack(d, MQTT_PUBREC, 3);
    d->is_blocked = true;
    STORE("t", "queued", .qos = 1);
    cluster_drop(d);
    STORE("t", "not kept");
    STORE("t", "offline", .qos = 1);
    EXPECT(d = RESUME(),
           "CONNACK present; PUBREL#3; PUBLISH#1 q1 dup t=1; PUBLISH#4 q2 dup t=4; "
           "PUBLISH#1029 q1 t=queued; PUBLISH#1030 q1 t=offline");
    STORE("t", "live");
    EXPECT(d, "PUBLISH t=live");
}
END_TEST

START_TEST(repeated_messages_keep_their_identifiers_and_obey_a_smaller_window)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    device_subscribe(d, "t", 1, 7);
    EXPECT(d, "SUBACK 1");
    STORE("t", "1", .qos = 1, .properties = LITERAL("\2\0\0\0\1"));
    STORE("t", "2", .qos = 1);
    device_unsubscribe(d, "t");
    cluster_pass_ms(2000);
    EXPECT(d = RESUME(.receive_max = 1),
           "CONNACK present; PUBLISH#1 q1 dup t=1 {02000000000b07}");
    device_ack(d, MQTT_PUBACK, 1);
    EXPECT(d, "PUBLISH#2 q1 dup t=2 {0b07}");
}
END_TEST

START_TEST(an_exchange_ends_if_its_record_is_gone_or_no_longer_allowed)
{
    struct device *d = persistent_subscriber();

    STORE("t", "1", .qos = 1);
    STORE("t", "2", .qos = 2);
    device_unsubscribe(d, "#");
    cluster_drop(d);
    if (_i == 0)
        ask_trim(fleet_wire(fleet, COORDINATOR), "mqtt", 0, 2);
    else if (_i == 1)
        cluster_delete_topic("mqtt");
    else if (_i == 2)
        cluster_allow_reading("other", true);
    else if (_i == 3)
        cluster_configure("mqtt.acl", "read=other");
    else
        cluster_configure("mqtt.subscriptions", "false");
    cluster_pass_ms(500);
    EXPECT(RESUME(), "CONNACK present; PUBREL#2");
    ASSERT_CONTAINS(cluster_describe_session("a"), "in_flight=1");
}
END_TEST

START_TEST(an_unacknowledged_retained_message_is_saved_or_read_again)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    STORE("a", "small", .qos = 1, .retain = true);
    STORE("b", text_of_length(600), .qos = 2, .retain = true);
    STORE("c", text_of_length(600), .qos = 1, .retain = true);
    STORE("d", text_of_length(600), .qos = 1, .retain = true);
    device_subscribe(d, "#", 2, 0);
    EXPECT(d, "SUBACK 2; PUBLISH#1 q1 retain a=small; PUBLISH#2 q2 retain b=<600>; "
              "PUBLISH#3 q1 retain c=<600>; PUBLISH#4 q1 retain d=<600>");
    cluster_drop(d);
    STORE("c", "replaced", .qos = 1, .retain = true);
    STORE("d", "", .retain = true);
    LOSE(mqtt_retained_request);
    EXPECT(d = RESUME(), "CONNACK present; PUBLISH#1 q1 dup retain a=small");
    cluster_lose(NULL);
    EXPECT(d, "PUBLISH#2 q2 dup retain b=<600>; PUBLISH#1029 q1 c=replaced");
}
END_TEST

START_TEST(unacknowledged_retained_bytes_are_limited_and_a_resumed_session_gets_the_rest)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    STORE("a", text_of_length(70000), .qos = 1, .retain = true);
    STORE("b", "x", .qos = 1, .retain = true);
    device_subscribe(d, "#", 1, 0);
    EXPECT(d, "SUBACK 1; PUBLISH#1 q1 retain a=<70000>");
    EXPECT(d = RESUME(), "CONNACK present; PUBLISH#1 q1 dup retain a=<70000>");
    device_ack(d, MQTT_PUBACK, 1);
    EXPECT(d, "PUBLISH#1026 q1 retain b=x");
}
END_TEST

START_TEST(a_connection_that_closes_before_the_repetition_leaves_it_to_the_next)
{
    struct device *d = persistent_subscriber();

    STORE("t", "x", .qos = 1);
    cluster_drop(d);
    fleet_freeze(fleet, LEADER, true);
    EXPECT(d = RESUME(), "CONNACK present");
    LOSE(mqtt_update_request);
    cluster_drop(d);
    fleet_freeze(fleet, LEADER, false);
    cluster_settle();
    ck_assert_uint_eq(cluster_delivery_bytes(), 0);
    cluster_lose(NULL);
    EXPECT(RESUME(), "CONNACK present; PUBLISH#1 q1 dup t=x");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_setup, cluster_teardown);
    tcase_add_test(tc, messages_wait_in_order_for_the_socket_and_the_receive_maximum);
    tcase_add_loop_test(tc, without_a_receive_maximum_the_window_depends_on_the_version,
                        0, 2);
    tcase_add_test(tc, packet_ids_wrap_around_those_in_use);
    tcase_add_test(tc, only_the_expected_acknowledgement_ends_an_exchange);
    tcase_add_test(tc, publish_and_pubrel_of_qos_2_follow_their_saves);
    tcase_add_test(tc, expired_and_oversized_messages_are_skipped);
    tcase_add_test(tc,
                   a_resumed_session_repeats_open_exchanges_and_then_gets_its_backlog);
    tcase_add_test(tc,
                   repeated_messages_keep_their_identifiers_and_obey_a_smaller_window);
    tcase_add_loop_test(tc, an_exchange_ends_if_its_record_is_gone_or_no_longer_allowed,
                        0, 5);
    tcase_add_test(tc, an_unacknowledged_retained_message_is_saved_or_read_again);
    tcase_add_test(
        tc,
        unacknowledged_retained_bytes_are_limited_and_a_resumed_session_gets_the_rest);
    tcase_add_test(tc,
                   a_connection_that_closes_before_the_repetition_leaves_it_to_the_next);
}
