/* SPDX-License-Identifier: Apache-2.0
 *
 * Takeovers, wills, expiry and the limits of sessions. */
#include "broker/core/mqtt/client_inner.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

static const char *delete_session(const char *client_id, bool is_dry_run)
{
    Leat__MqttSessionDeleteRequest q = LEAT__MQTT_SESSION_DELETE_REQUEST__INIT;

    q.client_id = (char *)client_id;
    q.validate_only = is_dry_run;
    return cluster_call(COORDINATOR, RPC_MQTT_SESSION_DELETE, &q);
}

static struct device *watch_wills(void)
{
    return cluster_subscribe(CONNECT("watcher", .broker = COORDINATOR), "will", 0);
}

START_TEST(a_takeover_publishes_the_old_will_before_connack)
{
    struct device *old = CONNECT("a", .will = "gone"), *next = OPEN("a");

    LOSE(relay_response);
    EXPECT(old, "DISCONNECT 8e; closed");
    EXPECT(next, "");
    cluster_lose(NULL);
    EXPECT(next, "CONNACK");
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_WILLS), 1);
}
END_TEST

START_TEST(a_takeover_waits_briefly_for_unread_input)
{
    struct device *old = CONNECT("a"), *next = OPEN("a");

    old->has_unread_input = true;
    EXPECT(old, "");
    EXPECT(old, "DISCONNECT 8e; closed");
    EXPECT(next, "CONNACK");
}
END_TEST

START_TEST(an_owner_that_misses_the_takeover_can_neither_store_nor_save)
{
    struct device *old = CONNECT("a", .expiry_s = HOUR_S), *next = OPEN("a");

    LOSE(mqtt_close_request);
    cluster_pass_ms(1800);
    EXPECT(next, "");
    EXPECT(next, "CONNACK present");
    PUBLISH(next, "t", "new", .qos = 1);
    EXPECT(next, "PUBACK#1");
    PUBLISH(old, "t", "old", .qos = _i ? 2 : 1);
    EXPECT(old, "DISCONNECT 98; closed");
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
}
END_TEST

START_TEST(a_session_ends_with_a_clean_start_or_its_expiry)
{
    struct device *d;

    cluster_subscribe(CONNECT("a", .expiry_s = 3), "t", 0);
    cluster_drop(CONNECT("a", .expiry_s = 3, .clean_start = true));
    cluster_pass_ms(2500);
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_SESSIONS_OFFLINE), 1);
    EXPECT(d = OPEN("a", .expiry_s = 3), "CONNACK present");
    PUBLISH(d, "t", "x");
    EXPECT(d, "");
    cluster_drop(d);
    cluster_pass_ms(4100);
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_SESSIONS), 0);
    CONNECT("a");
}
END_TEST

START_TEST(a_new_coordinator_keeps_sessions_and_their_ages)
{
    struct device *online = CONNECT("a", .expiry_s = HOUR_S);

    cluster_drop(CONNECT("b", .expiry_s = 20));
    cluster_pass_ms(15000);
    cluster_move_coordinator(LEADER);
    cluster_subscribe(online, "t", 0);
    ASSERT_CONTAINS(cluster_describe_session("b"), "expiry_s=20");
    cluster_pass_ms(6000);
    ck_assert_uint_eq(cluster_metric(LEADER, METRIC_MQTT_SESSIONS), 1);
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_SESSIONS), 0);
}
END_TEST

START_TEST(only_a_normal_disconnect_discards_the_will)
{
    struct device *watcher = watch_wills();

    device_send(CONNECT("a", .will = "normal"), MQTT_DISCONNECT << 4, LITERAL(""));
    device_send(CONNECT("b", .will = "wanted"), MQTT_DISCONNECT << 4, LITERAL("\4"));
    cluster_drop(CONNECT("c", .will = "dropped"));
    EXPECT(watcher, "PUBLISH will=wanted; PUBLISH will=dropped");
}
END_TEST

START_TEST(a_will_waits_for_its_delay_or_the_expiry_or_the_quota)
{
    struct device *watcher = watch_wills();
    struct device *d =
        CONNECT("a", .will = "gone", .will_delay_s = (uint32_t[]){2, 9, 0}[_i],
                .expiry_s = _i == 1 ? 2 : 9);

    d->will_quota_ms = _i == 2 ? 2000 : 0;
    cluster_drop(d);
    cluster_pass_ms(1800);
    EXPECT(watcher, "");
    EXPECT(watcher, "PUBLISH will=gone");
}
END_TEST

START_TEST(a_delayed_will_is_dropped_by_a_resumption_and_due_at_a_clean_start)
{
    cluster_drop(CONNECT("a", .will = "gone", .will_delay_s = 2, .expiry_s = 9));
    EXPECT(OPEN("a", .clean_start = _i), _i ? "CONNACK" : "CONNACK present");
    cluster_pass_ms(3000);
    ck_assert_int_eq(cluster_log_end("mqtt"), _i);
}
END_TEST

START_TEST(the_wills_of_a_fenced_broker_are_published)
{
    struct device *watcher = watch_wills(), *d = CONNECT("a", .will = "gone");

    fleet_freeze(fleet, GATEWAY, true);
    LOSE(mqtt_close_request);
    cluster_pass_ms(4000);
    EXPECT(watcher, "PUBLISH will=gone");
    fleet_freeze(fleet, GATEWAY, false);
    cluster_pass_ms(4000);
    EXPECT(d, "DISCONNECT 98; closed");
}
END_TEST

START_TEST(a_will_is_repeated_beyond_the_timeout_of_a_publish)
{
    LOSE(relay_request);
    cluster_drop(CONNECT("a", .will = "gone"));
    cluster_pass_ms(PUBLISH_TIMEOUT_MS + 1000);
    cluster_lose(NULL);
    cluster_pass_ms(1000);
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
}
END_TEST

START_TEST(a_will_is_stored_with_the_rights_of_its_client)
{
    cluster_allow_reading("mqtt", true);
    cluster_drop(CONNECT("a", .will = "gone"));
    ck_assert_int_eq(cluster_log_end("mqtt"), 0);
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_ERRORS), 1);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(fleet, COORDINATOR)),
                    "mqtt.refused: the will");
    cluster_drop(CONNECT("a", .will = "gone", .principal = "User:admin"));
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
}
END_TEST

START_TEST(deleting_a_session_closes_its_connection_without_a_will)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S, .will = "gone");

    ck_assert_str_eq(delete_session("a", true), "");
    EXPECT(d, "");
    ck_assert_str_eq(delete_session("a", false), "");
    EXPECT(d, "DISCONNECT 98; closed");
    ASSERT_CONTAINS(delete_session("a", false), "RESOURCE_NOT_FOUND");
    ck_assert_str_eq(cluster_describe_session("a"), "");
    ck_assert_int_eq(cluster_log_end("mqtt"), 0);
}
END_TEST

START_TEST(the_producer_id_of_an_ended_session_is_reused_with_a_higher_epoch)
{
    struct device *d = CONNECT(group_in_partition(0, 0));
    const struct publish_producer first = d->client->producer;

    cluster_drop(d);
    d = CONNECT(group_in_partition(0, 1));
    ck_assert_int_eq(d->client->producer.id, first.id);
    ck_assert_int_eq(d->client->producer.epoch, first.epoch + 3);
    delete_session(group_in_partition(0, 1), false);
    ck_assert_int_ne(CONNECT(group_in_partition(0, 2))->client->producer.id, first.id);
}
END_TEST

START_TEST(at_the_limit_only_an_empty_offline_session_makes_room)
{
    struct device *first, *second;

    cluster_configure("mqtt.sessions.max", "16");
    first = OPEN(group_in_partition(0, 0), .expiry_s = HOUR_S);
    fleet_hold_disk(fleet, COORDINATOR, true);
    cluster_settle();
    EXPECT(OPEN(group_in_partition(0, 1), .expiry_s = HOUR_S), "CONNACK 97; closed");
    fleet_hold_disk(fleet, COORDINATOR, false);
    EXPECT(first, "CONNACK");
    EXPECT(OPEN(group_in_partition(0, 1), .expiry_s = HOUR_S, .is_3_1_1 = true),
           "CONNACK 03; closed");
    cluster_drop(first);
    second = CONNECT(group_in_partition(0, 1), .expiry_s = HOUR_S);
    ck_assert_str_eq(cluster_describe_session(group_in_partition(0, 0)), "");
    cluster_drop(cluster_subscribe(second, "t", 0));
    for (int attempt = 0; attempt < 2; attempt++)
        EXPECT(OPEN(group_in_partition(0, 2), .expiry_s = HOUR_S), "CONNACK 97; closed");
    CONNECT(group_in_partition(0, 2));
}
END_TEST

START_TEST(without_memory_a_session_keeps_its_filters_and_gets_no_more)
{
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 2);

    cluster_exhaust_memory(true);
    STORE("t", "x", .qos = 2);
    device_subscribe(d, "more", 0, 0);
    EXPECT(d, "PUBLISH#1 q2 t=x; DISCONNECT 97; closed");
    ASSERT_CONTAINS(cluster_describe_session("a"), "node_id=-1");
    ASSERT_CONTAINS(cluster_describe_session("a"), "filter_count=1");
    EXPECT(OPEN("b", .expiry_s = HOUR_S), "CONNACK 97; closed");
}
END_TEST

START_TEST(the_grace_time_begins_again_at_a_coordinator_that_was_stopped)
{
    cluster_move_coordinator(LEADER);
    CONNECT("a", .will = "gone");
    mqtt_drain(cluster_node(GATEWAY));
    cluster_settle();
    fleet_stop(fleet, LEADER);
    cluster_pass_ms(30000);
    fleet_start(fleet, LEADER);
    cluster_node(LEADER)->o.was_stopped = _i;
    cluster_pass_ms(25000);
    ck_assert_int_eq(cluster_log_end("mqtt"), !_i);
    cluster_pass_ms(10000);
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
}
END_TEST

START_TEST(a_session_does_not_expire_while_its_resumption_is_being_stored)
{
    struct device *d;

    cluster_drop(CONNECT("a", .expiry_s = 1));
    fleet_hold_disk(fleet, COORDINATOR, true);
    d = OPEN("a", .expiry_s = 1);
    cluster_pass_ms(1200);
    fleet_hold_disk(fleet, COORDINATOR, false);
    EXPECT(d, "CONNACK present");
    ASSERT_CONTAINS(cluster_describe_session("a"), "node_id=2");
}
END_TEST

START_TEST(a_session_that_expires_during_its_eviction_is_removed_once)
{
    struct device *d;

    cluster_configure("mqtt.sessions.max", "16");
    cluster_drop(CONNECT(group_in_partition(0, 0), .expiry_s = 1));
    fleet_hold_disk(fleet, COORDINATOR, true);
    d = OPEN(group_in_partition(0, 1), .expiry_s = 1);
    cluster_pass_ms(1200);
    fleet_hold_disk(fleet, COORDINATOR, false);
    EXPECT(d, "CONNACK");
    CONNECT(group_in_partition(0, 0));
}
END_TEST

START_TEST(a_new_coordinator_with_a_wrong_clock_expires_no_session)
{
    cluster_drop(CONNECT("a", .expiry_s = HOUR_S));
    fleet_stop(fleet, LEADER);
    fleet_set_clock(fleet, LEADER, 48 * HOUR_S * 1000);
    fleet_start(fleet, LEADER);
    cluster_pass_ms(4000);
    cluster_move_coordinator(LEADER);
    cluster_pass_ms(SAVE_MS);
    EXPECT(OPEN("a"), "CONNACK present");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_setup, cluster_teardown);
    tcase_add_test(tc, a_takeover_publishes_the_old_will_before_connack);
    tcase_add_test(tc, a_takeover_waits_briefly_for_unread_input);
    tcase_add_loop_test(tc, an_owner_that_misses_the_takeover_can_neither_store_nor_save,
                        0, 2);
    tcase_add_test(tc, a_session_ends_with_a_clean_start_or_its_expiry);
    tcase_add_test(tc, a_new_coordinator_keeps_sessions_and_their_ages);
    tcase_add_test(tc, only_a_normal_disconnect_discards_the_will);
    tcase_add_loop_test(tc, a_will_waits_for_its_delay_or_the_expiry_or_the_quota, 0, 3);
    tcase_add_loop_test(
        tc, a_delayed_will_is_dropped_by_a_resumption_and_due_at_a_clean_start, 0, 2);
    tcase_add_test(tc, the_wills_of_a_fenced_broker_are_published);
    tcase_add_test(tc, a_will_is_repeated_beyond_the_timeout_of_a_publish);
    tcase_add_test(tc, a_will_is_stored_with_the_rights_of_its_client);
    tcase_add_test(tc, deleting_a_session_closes_its_connection_without_a_will);
    tcase_add_test(tc, the_producer_id_of_an_ended_session_is_reused_with_a_higher_epoch);
    tcase_add_test(tc, at_the_limit_only_an_empty_offline_session_makes_room);
    tcase_add_test(tc, without_memory_a_session_keeps_its_filters_and_gets_no_more);
    tcase_add_loop_test(tc, the_grace_time_begins_again_at_a_coordinator_that_was_stopped,
                        0, 2);
    tcase_add_test(tc, a_session_does_not_expire_while_its_resumption_is_being_stored);
    tcase_add_test(tc, a_session_that_expires_during_its_eviction_is_removed_once);
    tcase_add_test(tc, a_new_coordinator_with_a_wrong_clock_expires_no_session);
}
