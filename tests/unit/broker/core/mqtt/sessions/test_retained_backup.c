/* SPDX-License-Identifier: Apache-2.0
 *
 * The export and import of retained messages. */
#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

static Leat__MqttRetainedExportRequest export_request(const char *topic,
                                                      const char *after)
{
    Leat__MqttRetainedExportRequest q = LEAT__MQTT_RETAINED_EXPORT_REQUEST__INIT;

    q.topic = (char *)topic;
    q.after = (ProtobufCBinaryData){strlen(after), (uint8_t *)after};
    return q;
}

static const char *export_page(const char *topic, const char *after)
{
    const Leat__MqttRetainedExportRequest q = export_request(topic, after);

    return cluster_call(GATEWAY, RPC_MQTT_RETAINED_EXPORT, &q);
}

static const char *import_message(int32_t broker, const char *name, const char *payload)
{
    Leat__MqttRetainedImportRequest q = LEAT__MQTT_RETAINED_IMPORT_REQUEST__INIT;
    Leat__MqttMessage message = LEAT__MQTT_MESSAGE__INIT, *messages = &message;

    message.name = (ProtobufCBinaryData){strlen(name), (uint8_t *)name};
    message.payload = (ProtobufCBinaryData){strlen(payload), (uint8_t *)payload};
    message.timestamp_ms = 1;
    q.topic = (char *)"mqtt";
    q.messages = &messages;
    q.n_messages = 1;
    return cluster_call(broker, RPC_MQTT_RETAINED_IMPORT, &q);
}

START_TEST(an_export_has_the_messages_after_its_cursor)
{
    STORE("a", "1", .retain = true);
    STORE("b", "22", .retain = true);
    ASSERT_CONTAINS(export_page("mqtt", ""), "payload=<1> timestamp_ms=17");
    ASSERT_CONTAINS(export_page("mqtt", "a"), "payload=<2>");
    ck_assert_ptr_null(strstr(export_page("mqtt", "a"), "payload=<1>"));
    ASSERT_CONTAINS(export_page("other", ""), "UNKNOWN_TOPIC");
}
END_TEST

START_TEST(below_level_5_an_export_only_says_whether_there_are_messages)
{
    cluster_node(COORDINATOR)->image->level = LEVEL_OF_MQTT_BACKUPS - 1;
    STORE("a", "1", .retain = true);
    ck_assert_str_eq(export_page("mqtt", ""), "needs_upgrade=true");
    STORE("a", "", .retain = true);
    ck_assert_str_eq(export_page("mqtt", ""), "");
}
END_TEST

START_TEST(an_export_does_not_begin_to_follow_a_topic)
{
    const Leat__MqttRetainedExportRequest q = export_request("mqtt", "");

    LOSE(relay_request); /* following would need the topic's end */
    ck_assert_str_eq(cluster_call(COORDINATOR, RPC_MQTT_RETAINED_EXPORT, &q), "");
}
END_TEST

START_TEST(an_export_fails_without_the_end_of_its_topic_or_its_coordinator)
{
    const Leat__MqttRetainedExportRequest q = export_request("mqtt", "");
    struct call c = {.api = RPC_MQTT_RETAINED_EXPORT, .header = &q, .is_direct = true};

    STORE("a", "1", .retain = true);
    LOSE(relay_request);
    call_send(&c, fleet_wire(fleet, COORDINATOR));
    cluster_settle();
    if (_i)
        cluster_move_coordinator(LEADER);
    else
        cluster_pass_ms(5000);
    ck_assert(c.is_finished && status_is_retriable(c.request.status));
    call_release(&c);
}
END_TEST

START_TEST(an_import_and_a_later_page_fail_while_the_topic_cannot_be_read)
{
    const Leat__MqttRetainedExportRequest q = export_request("mqtt", "a");

    LOSE(relay_request);
    ASSERT_CONTAINS(import_message(COORDINATOR, "a", "x"), "REQUEST_TIMED_OUT");
    ASSERT_CONTAINS(cluster_call(COORDINATOR, RPC_MQTT_RETAINED_EXPORT, &q),
                    "REQUEST_TIMED_OUT");
}
END_TEST

START_TEST(an_export_without_memory_is_refused)
{
    const Leat__MqttRetainedExportRequest q = export_request("mqtt", "");

    ck_assert_str_eq(call_with_least_memory(
                         (struct call){.api = RPC_MQTT_RETAINED_EXPORT, .header = &q},
                         fleet_wire(fleet, COORDINATOR), cluster_settle),
                     "");
}
END_TEST

START_TEST(an_import_delivers_nothing_and_replaces_no_newer_message)
{
    struct device *d;

    STORE("a", "new", .retain = true);
    d = cluster_subscribe(CONNECT("watcher"), "b", 0);
    ck_assert_str_eq(import_message(GATEWAY, "a", "old"), "");
    ck_assert_str_eq(import_message(GATEWAY, "b", "old"), "");
    ASSERT_CONTAINS(import_message(GATEWAY, "#", "x"), "INVALID_REQUEST");
    EXPECT(d, "");
    device_subscribe(d, "+", 0, 0);
    EXPECT(d, "SUBACK 0; PUBLISH retain a=new; PUBLISH retain b=old");
    cluster_exhaust_memory(true);
    ck_assert_str_eq(import_message(GATEWAY, "c", "x"), "refused=1");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_setup, cluster_teardown);
    tcase_add_test(tc, an_export_has_the_messages_after_its_cursor);
    tcase_add_test(tc, below_level_5_an_export_only_says_whether_there_are_messages);
    tcase_add_test(tc, an_export_does_not_begin_to_follow_a_topic);
    tcase_add_loop_test(
        tc, an_export_fails_without_the_end_of_its_topic_or_its_coordinator, 0, 2);
    tcase_add_test(tc, an_import_and_a_later_page_fail_while_the_topic_cannot_be_read);
    tcase_add_test(tc, an_export_without_memory_is_refused);
    tcase_add_test(tc, an_import_delivers_nothing_and_replaces_no_newer_message);
}
