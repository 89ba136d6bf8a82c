/* SPDX-License-Identifier: Apache-2.0
 *
 * The coordinator's retained messages: pages, limits, expiry and failures. */
#include "broker/core/metadata/image.h"
#include "broker/core/mqtt/job.h"
#include "broker/core/mqtt/publishing/messages.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

#include <stdio.h>

static void retained_setup(void)
{
    thresholds_set("broker/core/mqtt/retained/retained.c", "RETAINED_WRITE_BYTES", 128);
    thresholds_set("broker/core/mqtt/retained/retained.c", "RETAINED_PAGE_BYTES", 128);
    thresholds_set("broker/core/mqtt/retained/retained.c", "RETAINED_PAGE_LOOKS", 2);
    thresholds_set("broker/core/mqtt/retained/versions.c", "VERSIONS_MAX", 256);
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

START_TEST(a_message_without_room_is_stored_and_reported_but_not_retained)
{
    struct device *d = CONNECT("camera");

    cluster_configure("mqtt.retained.bytes.max", "1000");
    PUBLISH(d, "a", text_of_length(600), .qos = 1, .retain = true);
    PUBLISH(d, "b", text_of_length(600), .qos = 1, .retain = true);
    EXPECT(d, "PUBACK#1; PUBACK#2");
    PUBLISH(d, "a", text_of_length(700), .qos = 1, .retain = true);
    EXPECT(d, "PUBACK#3");
    EXPECT(new_subscriber("#"), "SUBACK 0; PUBLISH retain a=<700>");
    ck_assert_int_eq(cluster_log_end("mqtt"), 3);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(fleet, COORDINATOR)),
                    "the message of the client camera for b");
    cluster_pass_ms(1000);
    ck_assert(cluster_has_problem(COORDINATOR, PROBLEM_MQTT_RETAINED_FULL));
    cluster_pass_ms(601000);
    ck_assert(!cluster_has_problem(COORDINATOR, PROBLEM_MQTT_RETAINED_FULL));
}
END_TEST

START_TEST(a_client_that_fills_the_space_leaves_a_reserve_to_others)
{
    struct device *camera = CONNECT("camera"), *pump = CONNECT("pump");

    cluster_configure("mqtt.retained.bytes.max", "204800");
    PUBLISH(camera, "c/1", text_of_length(204700), .qos = 1, .retain = true);
    EXPECT(camera, "PUBACK#1");
    PUBLISH(camera, "s/camera", "x", .qos = 1, .retain = true);
    EXPECT(camera, "PUBACK#2");
    for (int i = 0; i < 3; i++) { /* each costs 92 of its 200 bytes */
        PUBLISH(pump, ((const char *[]){"s/1", "s/2", "s/3"})[i], "x", .retain = true);
        cluster_settle();
    }
    EXPECT(new_subscriber("s/#"), "SUBACK 0; PUBLISH retain s/1=x; PUBLISH retain s/2=x");
}
END_TEST

START_TEST(a_small_change_of_a_retained_message_fits_when_the_space_is_full)
{
    struct device *d = CONNECT("hub");

    cluster_configure("mqtt.retained.bytes.max", "204800");
    PUBLISH(d, "t", text_of_length(204711), .qos = 1, .retain = true);
    EXPECT(d, "PUBACK#1");
    PUBLISH(d, "t", text_of_length(204714 + (size_t)_i), .qos = 1, .retain = true);
    EXPECT(d, "PUBACK#2");
    EXPECT(new_subscriber("t"), _i ? "SUBACK 0" : "SUBACK 0; PUBLISH retain t=<204714>");
}
END_TEST

static const char *import_message(const char *name, const char *payload, int64_t ahead_ms,
                                  struct bytes properties)
{
    Leat__MqttRetainedRequest q = LEAT__MQTT_RETAINED_REQUEST__INIT;
    Leat__MqttMessage m = LEAT__MQTT_MESSAGE__INIT, *messages = &m;

    m.name = mqtt_binary(bytes_of(name));
    m.payload = mqtt_binary(bytes_of(payload));
    m.properties = mqtt_binary(properties);
    m.timestamp_ms = cluster_node(COORDINATOR)->now.wall_ms + ahead_ms;
    q.topic = "mqtt";
    q.kind = LEAT__MQTT_RETAINED_REQUEST__KIND__IMPORT;
    q.messages = &messages;
    q.n_messages = 1;
    return cluster_call(COORDINATOR, RPC_MQTT_RETAINED, &q);
}

START_TEST(an_import_replaces_no_newer_message_and_is_not_delivered)
{
    struct device *live = cluster_subscribe(CONNECT("live"), "#", 0);

    STORE("a", "new", .retain = true);
    import_message("a", "old", -60000, LITERAL(""));
    import_message("b", "old", -60000, LITERAL("\1\1"));
    import_message("c", "old", 60000, LITERAL(""));
    STORE("c", "new", .retain = true);
    EXPECT(live, "PUBLISH a=new; PUBLISH c=new");
    EXPECT(new_subscriber("#"), "SUBACK 0; PUBLISH retain a=new; PUBLISH retain b=old "
                                "{0101}; PUBLISH retain c=new");
}
END_TEST

START_TEST(an_import_says_what_it_cannot_retain)
{
    ASSERT_CONTAINS(import_message("a/+", "x", 0, LITERAL("")), "INVALID_REQUEST");
    ASSERT_CONTAINS(import_message("a", "x", 0, LITERAL("\1")), "INVALID_REQUEST");
    ASSERT_CONTAINS(import_message("a", "x", 0, LITERAL("\2\0\0\0\5")),
                    "INVALID_REQUEST");
    ASSERT_CONTAINS(import_message("a", text_of_length(MQTT_RETAINED_MESSAGE_MAX + 1), 0,
                                   LITERAL("")),
                    "refused=0");
    cluster_delete_topic("mqtt");
    ASSERT_CONTAINS(import_message("a", "x", 0, LITERAL("")), "UNKNOWN_TOPIC");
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

static bool marks_all_as_restored;

bool __wrap_restore_has_marked(const struct batch *b);

bool __wrap_restore_has_marked(const struct batch *b)
{
    return marks_all_as_restored;
}

/* As if the topic had `partitions`, and the clock were `ahead_ms` ahead. */
static void publish_by_mapping(struct device *d, const char *payload, int32_t partitions,
                               int64_t ahead_ms)
{
    struct topic *t = image_topic(cluster_node(GATEWAY)->image, bytes_of("mqtt"));

    fleet_set_clock(fleet, GATEWAY, ahead_ms);
    cluster_settle();
    t->partition_count = partitions;
    PUBLISH(d, "t", payload, .qos = 1, .id = 1, .retain = true);
    EXPECT(d, "PUBACK#1");
    t->partition_count = 3;
    cluster_pass_ms(SAVE_MS);
}

START_TEST(records_of_different_partitions_are_retained_in_their_order)
{
    static const struct {
        const char *first;
        int32_t first_partitions, second_partitions;
        int64_t second_ahead_ms;
        bool is_restored;
        const char *result;
    } rows[] = {
        {"1", 3, 1, -20000, false, "SUBACK 0; PUBLISH retain t=1"},
        {"", 3, 1, -20000, false, "SUBACK 0"},
        {"1", 3, 1, 0, false, "SUBACK 0; PUBLISH retain t=2"},
        {"1", 1, 1, -20000, false, "SUBACK 0; PUBLISH retain t=2"},
        {"1", 1, 3, -20000, false, "SUBACK 0; PUBLISH retain t=2"},
        {"1", 1, 3, -20000, true, "SUBACK 0; PUBLISH retain t=1"},
        {"", 1, 3, -20000, true, "SUBACK 0"},
    };
    struct device *d = CONNECT("a");

    cluster_add_partitions(3);
    STORE("other", "x", .retain = true);
    image_topic(cluster_node(COORDINATOR)->image, bytes_of("mqtt"))->is_restored = true;
    marks_all_as_restored = rows[_i].is_restored;
    publish_by_mapping(d, rows[_i].first, rows[_i].first_partitions, 0);
    publish_by_mapping(d, "2", rows[_i].second_partitions, rows[_i].second_ahead_ms);
    EXPECT(new_subscriber("t"), rows[_i].result);
}
END_TEST

START_TEST(all_messages_are_retained_beyond_the_limit_of_versions)
{
    struct device *d = CONNECT("a");
    char name[16];

    for (int i = 0; i < 300; i++) {
        (void)snprintf(name, sizeof name, "n/%d", i);
        PUBLISH(d, name, "x", .retain = true);
    }
    cluster_pass_ms(30000);
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_RETAINED), 300);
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
    tcase_add_test(tc, a_message_without_room_is_stored_and_reported_but_not_retained);
    tcase_add_test(tc, a_client_that_fills_the_space_leaves_a_reserve_to_others);
    tcase_add_test(tc, an_import_replaces_no_newer_message_and_is_not_delivered);
    tcase_add_loop_test(
        tc, a_small_change_of_a_retained_message_fits_when_the_space_is_full, 0, 2);
    tcase_add_test(tc, an_import_says_what_it_cannot_retain);
    tcase_add_test(tc, a_retained_message_above_one_mebibyte_is_refused);
    tcase_add_test(tc, a_stored_message_without_room_removes_the_older_one);
    tcase_add_test(tc, a_retained_message_waits_for_its_coordinator_until_the_timeout);
    tcase_add_test(tc, expired_messages_are_removed);
    tcase_add_loop_test(tc, records_of_different_partitions_are_retained_in_their_order,
                        0, 7);
    tcase_add_test(tc, all_messages_are_retained_beyond_the_limit_of_versions);
    tcase_add_test(
        tc, retained_messages_outlive_their_records_and_coordinator_but_not_their_topic);
    tcase_add_test(tc,
                   a_request_for_offsets_fails_without_the_leader_and_can_be_repeated);
    tcase_add_test(tc, a_fetch_that_takes_several_records_saves_its_position_once);
}
