/* SPDX-License-Identifier: Apache-2.0
 *
 * Messages from a client: their order, refusals, and QoS 2 across connections. */
#include "broker/core/mqtt/client_inner.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

START_TEST(a_message_is_acknowledged_once_it_is_durable)
{
    struct device *d = CONNECT("a");

    fleet_hold_disk(fleet, LEADER, true);
    PUBLISH(d, "t", "1", .qos = 1);
    PUBLISH(d, "t", "2");
    EXPECT(d, "");
    PUBLISH(d, "t", "3", .qos = 2);
    device_send(d, MQTT_PINGREQ << 4, LITERAL(""));
    EXPECT(d, "PINGRESP");
    fleet_hold_disk(fleet, LEADER, false);
    EXPECT(d, "PUBACK#1; PUBREC#2");
    ck_assert_int_eq(cluster_log_end("mqtt"), 3);
}
END_TEST

START_TEST(a_full_inbox_stops_reading_and_is_stored_in_batches_that_fit)
{
    struct device *d = CONNECT("a");

    ask_alter(fleet_wire(fleet, COORDINATOR), "mqtt", 0, "max.message.bytes", "400000");
    cluster_settle();
    while (mqtt_client_is_reading(d->client))
        PUBLISH(d, "t", text_of_length(300000), .qos = 1);
    ck_assert_uint_gt(d->held_bytes, 4 * 300000);
    EXPECT(d, "PUBACK#1; PUBACK#2; PUBACK#3; PUBACK#4");
    ck_assert(mqtt_client_is_reading(d->client));
    ck_assert_uint_eq(d->held_bytes, 0);
}
END_TEST

START_TEST(a_refusal_gets_a_reason_code_or_else_ends_the_connection)
{
    struct device *d = CONNECT("a", .is_3_1_1 = _i);

    cluster_configure("mqtt.acl", "write=own/%c, write=lost");
    cluster_configure("mqtt.rules", "lost=missing");
    cluster_configure("auto.create.topics.enable", "false");
    PUBLISH(d, "own/b", "x", .qos = 1);
    PUBLISH(d, "lost", "x", .qos = 2);
    PUBLISH(d, "own/a", "x", .qos = 1);
    EXPECT(d, _i ? "PUBACK#3; closed" : "PUBACK#1 87; PUBREC#2 83; PUBACK#3");
    ck_assert_uint_eq(d->refusals, 2);
    ck_assert_uint_eq(cluster_metric(GATEWAY, METRIC_MQTT_ERRORS), 2);
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
}
END_TEST

START_TEST(a_repeated_batch_is_stored_once)
{
    struct device *d = CONNECT("a");

    LOSE(relay_response);
    PUBLISH(d, "t", "x", .qos = 1);
    EXPECT(d, "");
    cluster_lose(NULL);
    EXPECT(d, "PUBACK#1");
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
}
END_TEST

START_TEST(a_refusal_after_an_unknown_outcome_ends_the_connection)
{
    struct device *d = CONNECT("a");

    LOSE(relay_response);
    PUBLISH(d, "t", "x", .qos = 1);
    EXPECT(d, "");
    ask_alter(fleet_wire(fleet, COORDINATOR), "mqtt", 0, "max.message.bytes", "10");
    cluster_settle();
    cluster_lose(NULL);
    EXPECT(d, "PUBACK#1 83; DISCONNECT 89; closed");
}
END_TEST

START_TEST(messages_of_a_closed_socket_are_stored_unless_the_host_drops_the_call)
{
    struct device *d = CONNECT("a");

    d->drops_calls = _i;
    PUBLISH(d, "t", "1");
    device_subscribe(d, "t", 0, 0);
    PUBLISH(d, "t", "2");
    cluster_drop(d);
    ck_assert_int_eq(cluster_log_end("mqtt"), _i ? 0 : 2);
    ck_assert_str_eq(cluster_describe_session("a"), "");
}
END_TEST

START_TEST(a_packet_id_of_qos_2_is_a_duplicate_until_it_is_released)
{
    struct device *d = CONNECT("a", .expiry_s = _i ? HOUR_S : 0);

    PUBLISH(d, "t", "x", .qos = 2, .id = 9);
    PUBLISH(d, "t", "x", .qos = 2, .id = 3);
    PUBLISH(d, "t", "x", .qos = 2, .id = 9);
    EXPECT(d, "PUBREC#9; PUBREC#3; PUBREC#9");
    ck_assert_int_eq(cluster_log_end("mqtt"), 2);
    device_ack(d, MQTT_PUBREL, 5);
    device_ack(d, MQTT_PUBREL, 3);
    EXPECT(d, "PUBCOMP#5 92; PUBCOMP#3");
    PUBLISH(d, "t", "x", .qos = 2, .id = 3);
    PUBLISH(d, "t", "x", .qos = 2, .id = 9);
    EXPECT(d, "PUBREC#3; PUBREC#9");
    ck_assert_int_eq(cluster_log_end("mqtt"), 3);
}
END_TEST

START_TEST(an_open_packet_id_with_other_content_is_a_new_message)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    PUBLISH(d, "t", "x", .qos = 2, .id = 1);
    EXPECT(d, "PUBREC#1");
    cluster_drop(d);
    EXPECT(d = OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    PUBLISH(d, _i == 1 ? "u" : "t", _i == 2 ? "y" : "x", .qos = 2, .id = 1);
    EXPECT(d, "PUBREC#1");
    PUBLISH(d, _i == 1 ? "u" : "t", _i == 2 ? "y" : "x", .qos = 2, .id = 1);
    EXPECT(d, "PUBREC#1");
    ck_assert_int_eq(cluster_log_end("mqtt"), _i == 0 ? 1 : 2);
}
END_TEST

START_TEST(subscriptions_that_arrive_together_share_their_saves)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    fleet_calls(fleet, RPC_MQTT_UPDATE);
    for (size_t i = 1; i <= 257; i++)
        device_subscribe(d, text_of_length(i), 1, 0);
    ck_assert_uint_eq(strlen(cluster_await(d, 2568)), 257 * strlen("SUBACK 1; ") - 2);
    ck_assert_uint_eq(fleet_calls(fleet, RPC_MQTT_UPDATE), 2);
}
END_TEST

START_TEST(a_release_is_saved_before_pubcomp_and_other_ids_outlive_the_connection)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    for (int i = 0; i < 3; i++)
        PUBLISH(d, "t", "x", .qos = 2);
    EXPECT(d, "PUBREC#1; PUBREC#2; PUBREC#3");
    fleet_hold_disk(fleet, COORDINATOR, true);
    for (uint16_t id = 1; id <= 2; id++) {
        device_ack(d, MQTT_PUBREL, id);
        device_ack(d, MQTT_PUBREL, id);
        EXPECT(d, "");
    }
    fleet_hold_disk(fleet, COORDINATOR, false);
    EXPECT(d, "PUBCOMP#1; PUBCOMP#2");
    EXPECT(d = OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    for (int i = 0; i < 3; i++)
        PUBLISH(d, "t", "x", .qos = 2);
    EXPECT(d, "PUBREC#1; PUBREC#2; PUBREC#3");
    ck_assert_int_eq(cluster_log_end("mqtt"), 5);
}
END_TEST

START_TEST(qos_2_is_not_stored_without_a_saved_intent)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    LOSE(mqtt_update_request);
    PUBLISH(d, "t", "x", .qos = 2);
    cluster_pass_ms(MQTT_PATIENCE_MS - 1000);
    EXPECT(d, "");
    cluster_pass_ms(2000);
    EXPECT(d, "DISCONNECT 89; closed");
    ck_assert_int_eq(cluster_log_end("mqtt"), 0);
}
END_TEST

START_TEST(the_intent_of_a_refused_batch_is_withdrawn_before_the_answer)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    ask_alter(fleet_wire(fleet, COORDINATOR), "mqtt", 0, "max.message.bytes", "1000");
    cluster_settle();
    fleet_freeze(fleet, LEADER, true);
    PUBLISH(d, "t", text_of_length(2000), .qos = 2);
    EXPECT(d, "");
    LOSE(mqtt_update_request);
    fleet_freeze(fleet, LEADER, false);
    EXPECT(d, "");
    cluster_lose(NULL);
    EXPECT(d, "PUBREC#1 83");
    PUBLISH(d, "t", "x", .qos = 2, .id = 1);
    EXPECT(d, "PUBREC#1");
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
}
END_TEST

/* The first connection still repeats its batch when the second has taken the session. */
START_TEST(qos_2_with_an_unknown_outcome_is_stored_once_after_a_takeover)
{
    struct device *reader = cluster_subscribe(CONNECT("r"), "t", 0);
    struct device *old = CONNECT("a", .expiry_s = HOUR_S), *next;

    PUBLISH(old, "t", "1", .qos = 2);
    EXPECT(old, "PUBREC#1");
    cluster_lose(_i ? &leat__relay_response__descriptor
                    : &leat__relay_request__descriptor);
    PUBLISH(old, "t", "2", .qos = 2);
    PUBLISH(old, "unread", "x");
    EXPECT(old, "");
    next = OPEN("a", .expiry_s = HOUR_S);
    cluster_pass_ms(3000);
    EXPECT(next, "CONNACK present");
    cluster_lose(NULL);
    cluster_pass_ms(500);
    EXPECT(reader, _i ? "PUBLISH t=1; PUBLISH t=2" : "PUBLISH t=1");
    PUBLISH(next, "t", "1", .qos = 2);
    PUBLISH(next, "t", "2", .qos = 2);
    EXPECT(next, "PUBREC#1; PUBREC#2");
    EXPECT(reader, _i ? "" : "PUBLISH t=2");
}
END_TEST

START_TEST(an_intent_for_a_deleted_topic_counts_as_not_stored_after_a_wait)
{
    struct device *old = CONNECT("a", .expiry_s = HOUR_S), *next;

    LOSE(mqtt_update_response);
    PUBLISH(old, "t", "x", .qos = 2);
    EXPECT(old, "");
    cluster_delete_topic("mqtt");
    cluster_create_topic("mqtt");
    next = OPEN("a", .expiry_s = HOUR_S);
    cluster_pass_ms(MQTT_ASK_MS);
    EXPECT(next, "");
    cluster_lose(NULL);
    cluster_pass_ms(3000);
    EXPECT(next, "CONNACK present");
    PUBLISH(next, "t", "x", .qos = 2);
    EXPECT(next, "PUBREC#1");
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
}
END_TEST

START_TEST(each_partition_of_a_call_has_its_own_intent)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);
    const struct writer *packed = &d->client->inbox.intents;
    Leat__MqttProgress *p;

    ask_alter(fleet_wire(fleet, COORDINATOR), "mqtt", 2, "retention.ms", "-1");
    cluster_settle();
    LOSE(mqtt_update_request);
    for (size_t i = 1; i <= 8; i++)
        PUBLISH(d, text_of_length(i), "x", .qos = 2);
    EXPECT(d, "");
    p = leat__mqtt_progress__unpack(NULL, packed->len, packed->data);
    ck_assert_uint_eq(p->n_intents, 2);
    ck_assert_int_eq(p->intents[0]->partition + p->intents[1]->partition, 1);
    for (size_t i = 0; i < 2; i++)
        ck_assert_uint_eq(p->intents[i]->n_packet_ids, p->intents[i]->count);
    leat__mqtt_progress__free_unpacked(p, NULL);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_setup, cluster_teardown);
    tcase_add_test(tc, a_message_is_acknowledged_once_it_is_durable);
    tcase_add_test(tc, a_full_inbox_stops_reading_and_is_stored_in_batches_that_fit);
    tcase_add_loop_test(tc, a_refusal_gets_a_reason_code_or_else_ends_the_connection, 0,
                        2);
    tcase_add_test(tc, a_repeated_batch_is_stored_once);
    tcase_add_test(tc, a_refusal_after_an_unknown_outcome_ends_the_connection);
    tcase_add_loop_test(
        tc, messages_of_a_closed_socket_are_stored_unless_the_host_drops_the_call, 0, 2);
    tcase_add_loop_test(tc, a_packet_id_of_qos_2_is_a_duplicate_until_it_is_released, 0,
                        2);
    tcase_add_test(
        tc, a_release_is_saved_before_pubcomp_and_other_ids_outlive_the_connection);
    tcase_add_test(tc, qos_2_is_not_stored_without_a_saved_intent);
    tcase_add_loop_test(tc, an_open_packet_id_with_other_content_is_a_new_message, 0, 3);
    tcase_add_test(tc, subscriptions_that_arrive_together_share_their_saves);
    tcase_add_test(tc, the_intent_of_a_refused_batch_is_withdrawn_before_the_answer);
    tcase_add_loop_test(tc, qos_2_with_an_unknown_outcome_is_stored_once_after_a_takeover,
                        0, 2);
    tcase_add_test(tc, an_intent_for_a_deleted_topic_counts_as_not_stored_after_a_wait);
    tcase_add_test(tc, each_partition_of_a_call_has_its_own_intent);
}
