/* SPDX-License-Identifier: Apache-2.0
 *
 * The coordinator's retained messages: pages, limits, expiry and failures. */
#include "broker/core/mqtt/job.h"
#include "broker/core/mqtt/publishing/messages.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

static void retained_setup(void)
{
    thresholds_set("broker/core/mqtt/retained/retained.c", "RETAINED_WRITE_BYTES", 128);
    thresholds_set("broker/core/mqtt/retained/retained.c", "RETAINED_PAGE_BYTES", 128);
    thresholds_set("broker/core/mqtt/retained/retained.c", "RETAINED_PAGE_LOOKS", 2);
    cluster_setup();
}

static struct device *new_subscriber(const char *filter)
{
    struct device *d = CONNECT("subscriber");

    device_subscribe(d, filter, 0, 0);
    return d;
}

static const char *locate_topic(void)
{
    Leat__MqttRetainedRequest q = LEAT__MQTT_RETAINED_REQUEST__INIT;

    q.topic = "mqtt";
    return cluster_call(COORDINATOR, RPC_MQTT_RETAINED, &q);
}

START_TEST(a_subscription_gets_the_latest_retained_message_of_each_matching_name)
{
    static const char *const names[] = {"b/4/x", "b/1/x", "c", "b/2/y",
                                        "b",     "b/3/x", "a", "b/5/x"};
    struct device *d = CONNECT("a");

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        PUBLISH(d, names[i], "1", .retain = true);
    PUBLISH(d, "b/1/x", "2", .retain = true, .properties = LITERAL("\1\1"));
    PUBLISH(d, "b/3/x", "", .retain = true);
    PUBLISH(d, "b/4/x", "not retained");
    EXPECT(new_subscriber("b/+/x"), "SUBACK 0; PUBLISH retain b/1/x=2 {0101}; PUBLISH "
                                    "retain b/4/x=1; PUBLISH retain b/5/x=1");
    cluster_pass_ms(1000);
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_RETAINED), 7);
}
END_TEST

START_TEST(a_subscription_waits_until_acknowledged_retained_messages_are_applied)
{
    struct device *d = CONNECT("a");

    STORE("t", "1", .retain = true);
    fleet_hold_disk(fleet, COORDINATOR, true);
    STORE("t", "2", .retain = true);
    device_subscribe(d, "t", 0, 0);
    EXPECT(d, "");
    fleet_hold_disk(fleet, COORDINATOR, false);
    EXPECT(d, "SUBACK 0; PUBLISH retain t=2");
}
END_TEST

START_TEST(a_message_that_is_retained_during_the_pages_comes_once_as_a_record)
{
    struct device *d;

    STORE("a", text_of_length(200), .retain = true);
    STORE("b", "old", .retain = true);
    d = new_subscriber("#");
    d->is_blocked = true;
    EXPECT(d, "SUBACK 0");
    STORE("b", "new", .retain = true);
    LOSE(mqtt_retained_response);
    d->is_blocked = false;
    EXPECT(d, "PUBLISH retain a=<200>");
    cluster_lose(NULL);
    EXPECT(d, "PUBLISH b=new");
}
END_TEST

START_TEST(a_retained_message_is_refused_if_it_needs_more_room_than_there_is)
{
    struct device *d = CONNECT("a");

    cluster_configure("mqtt.retained.bytes.max", "1000");
    PUBLISH(d, "a", text_of_length(600), .qos = 1, .retain = true);
    PUBLISH(d, "b", text_of_length(600), .qos = 1);
    PUBLISH(d, "c", text_of_length(600), .qos = 1, .retain = true);
    PUBLISH(d, "d", text_of_length(600), .qos = 1, .retain = true);
    EXPECT(d, "PUBACK#1; PUBACK#2; PUBACK#3 97; PUBACK#4 97");
    cluster_exhaust_memory(true);
    PUBLISH(d, "a", text_of_length(600), .qos = 1, .retain = true);
    PUBLISH(d, "e", "x", .qos = 1, .retain = true);
    EXPECT(d, "PUBACK#5; PUBACK#6 97");
    EXPECT(new_subscriber("#"), "SUBACK 0; PUBLISH retain a=<600>");
}
END_TEST

START_TEST(a_retained_message_above_one_mebibyte_is_refused)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    PUBLISH(d, "t", text_of_length(MQTT_RETAINED_MESSAGE_MAX + 1), .qos = 2,
            .retain = true);
    EXPECT(d, "PUBREC#1 97");
}
END_TEST

START_TEST(a_stored_message_without_room_removes_the_older_one)
{
    struct device *d = CONNECT("a");

    STORE("t", "old", .retain = true);
    fleet_hold_disk(fleet, LEADER, true);
    PUBLISH(d, "t", "larger", .qos = 1, .retain = true);
    EXPECT(d, "");
    cluster_exhaust_memory(true);
    fleet_hold_disk(fleet, LEADER, false);
    EXPECT(d, "PUBACK#1");
    EXPECT(new_subscriber("t"), "SUBACK 0");
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_RETAINED_DROPPED), 1);
}
END_TEST

START_TEST(a_retained_message_waits_for_its_coordinator_until_the_timeout)
{
    struct device *d = CONNECT("a");

    LOSE(mqtt_retained_request);
    PUBLISH(d, "t", "x", .qos = 1, .retain = true);
    cluster_pass_ms(PUBLISH_TIMEOUT_MS - 1000);
    EXPECT(d, "");
    cluster_pass_ms(2000);
    EXPECT(d, "DISCONNECT 89; closed");
    ck_assert_int_eq(cluster_log_end("mqtt"), 0);
}
END_TEST

START_TEST(expired_messages_are_removed)
{
    STORE("a", "x", .retain = true, .properties = LITERAL("\2\0\0\0\5"));
    STORE("b", "x", .retain = true, .properties = LITERAL("\2\0\0\1\0"));
    STORE("c", "x", .retain = true);
    cluster_pass_ms(33000);
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_RETAINED), 2);
}
END_TEST

START_TEST(retained_messages_outlive_their_records_and_coordinator_but_not_their_topic)
{
    STORE("a", "1", .retain = true);
    ask_trim(fleet_wire(fleet, COORDINATOR), "mqtt", 0, 1);
    cluster_move_coordinator(LEADER);
    STORE("b", "2", .retain = true);
    EXPECT(new_subscriber("#"), "SUBACK 0; PUBLISH retain a=1; PUBLISH retain b=2");
    cluster_delete_topic("mqtt");
    cluster_create_topic("mqtt");
    STORE("c", "3", .retain = true);
    EXPECT(new_subscriber("#"), "SUBACK 0; PUBLISH retain c=3");
}
END_TEST

START_TEST(a_request_for_offsets_fails_without_the_leader_and_can_be_repeated)
{
    STORE("t", "x", .retain = true);
    cluster_pass_ms(300); /* so that the lookup ends between two ticks */
    LOSE(relay_request);
    ASSERT_CONTAINS(locate_topic(), "LEADER_NOT_AVAILABLE");
    cluster_lose(NULL);
    ASSERT_CONTAINS(locate_topic(), "offsets=1");
}
END_TEST

static size_t written_records, written_positions;

void __real_mqtt_record_pack(const Leat__MqttRecord *r, struct writer *out);
void __wrap_mqtt_record_pack(const Leat__MqttRecord *r, struct writer *out);

void __wrap_mqtt_record_pack(const Leat__MqttRecord *r, struct writer *out)
{
    if (r->kind_case == LEAT__MQTT_RECORD__KIND_RETAINED) {
        written_records++;
        written_positions += r->retained->position->n_offsets > 0;
    }
    __real_mqtt_record_pack(r, out);
}

/* Otherwise a new coordinator would skip the changes that were not written yet. */
START_TEST(a_fetch_that_takes_several_records_saves_its_position_once)
{
    struct device *d = CONNECT("a");

    STORE("t", "x", .retain = true);
    written_records = written_positions = 0;
    for (int i = 0; i < 3; i++)
        PUBLISH(d, "t", text_of_length(200), .retain = true);
    cluster_pass_ms(1000);
    ck_assert_uint_eq(written_records, 3);
    ck_assert_uint_eq(written_positions, 1);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, retained_setup, cluster_teardown);
    tcase_add_test(tc,
                   a_subscription_gets_the_latest_retained_message_of_each_matching_name);
    tcase_add_test(tc,
                   a_subscription_waits_until_acknowledged_retained_messages_are_applied);
    tcase_add_test(tc,
                   a_message_that_is_retained_during_the_pages_comes_once_as_a_record);
    tcase_add_test(tc, a_retained_message_is_refused_if_it_needs_more_room_than_there_is);
    tcase_add_test(tc, a_retained_message_above_one_mebibyte_is_refused);
    tcase_add_test(tc, a_stored_message_without_room_removes_the_older_one);
    tcase_add_test(tc, a_retained_message_waits_for_its_coordinator_until_the_timeout);
    tcase_add_test(tc, expired_messages_are_removed);
    tcase_add_test(
        tc, retained_messages_outlive_their_records_and_coordinator_but_not_their_topic);
    tcase_add_test(tc,
                   a_request_for_offsets_fails_without_the_leader_and_can_be_repeated);
    tcase_add_test(tc, a_fetch_that_takes_several_records_saves_its_position_once);
}
