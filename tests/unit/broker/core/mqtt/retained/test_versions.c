/* SPDX-License-Identifier: Apache-2.0
 *
 * A late will and the retained message that it would replace. */
#include "broker/core/mqtt/shard.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

enum { GRACE_MS = 4000, SKEW_MS = 50000 };

static void publish_online(struct device *d)
{
    PUBLISH(d, "will", "online", .qos = 1, .id = 1, .retain = true);
    EXPECT(d, "PUBACK#1");
}

static struct device *connect_device(const char *id, int32_t broker)
{
    return CONNECT(id, .broker = broker, .will = "offline", .will_retain = true);
}

static struct device *connect_online(const char *id, int32_t broker)
{
    struct device *d = connect_device(id, broker);

    publish_online(d);
    return d;
}

static void drain_gateway(void)
{
    cluster_configure("mqtt.will.grace.ms", "4s");
    mqtt_drain(cluster_node(GATEWAY));
    cluster_settle();
}

/* After all wills are due. */
static void expect_state(const char *state, int64_t records)
{
    struct device *watcher;

    cluster_pass_ms(GRACE_MS + SAVE_MS);
    watcher = CONNECT("", .broker = LEADER);
    device_subscribe(watcher, "will", 0, 0);
    ASSERT_CONTAINS(cluster_await(watcher, strlen("SUBACK 0; ")), state);
    ck_assert_int_eq(cluster_log_end("mqtt"), records);
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_ERRORS), 0);
}

/* 0 to 5: each broker ahead, and behind. */
static void skew_clock(int variant)
{
    fleet_set_clock(fleet, 1 + variant / 2, variant % 2 ? -SKEW_MS : SKEW_MS);
}

START_TEST(a_device_that_returns_with_a_new_id_stays_online_until_it_dies)
{
    struct device *second;

    skew_clock(_i);
    connect_online("first", GATEWAY);
    drain_gateway();
    second = connect_online("second", LEADER);
    expect_state("will=online", 2);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(fleet, COORDINATOR)),
                    "mqtt.will_outdated: the will of the client first at ");
    cluster_drop(second);
    expect_state("will=offline", 3);
}
END_TEST

/* The third bridge announces itself. */
START_TEST(a_will_replaces_an_old_message_that_a_bridge_has_resent)
{
    struct device *bridge =
        CONNECT("bridge", .broker = LEADER, .is_bridge = _i == 0, .is_3_1_1 = _i == 0,
                .will = "gone", .will_topic = _i == 2 ? "will" : "edge");

    cluster_subscribe(bridge, "other",
                      _i == 0 ? 0
                              : MQTT_OPTION_NO_LOCAL | MQTT_OPTION_RETAIN_AS_PUBLISHED);
    connect_online("first", GATEWAY);
    drain_gateway();
    publish_online(bridge);
    expect_state(_i == 2 ? "will=online" : "will=offline", _i == 2 ? 2 : 3);
}
END_TEST

/* It has another will, or none. */
START_TEST(a_late_will_does_not_replace_the_message_of_any_other_client)
{
    connect_online("first", GATEWAY);
    if (_i % 2 == 0)
        drain_gateway();
    else
        fleet_freeze(fleet, GATEWAY, true);
    publish_online(
        CONNECT("second", .broker = LEADER, .will = _i / 2 ? "second offline" : NULL));
    expect_state("will=online", 2);
    ck_assert_uint_eq(cluster_metric(COORDINATOR, METRIC_MQTT_WILLS_OUTDATED), 1);
    fleet_freeze(fleet, GATEWAY, false);
}
END_TEST

START_TEST(a_device_that_returns_before_its_keep_alive_expires_stays_online)
{
    struct device *first =
        CONNECT("first", .will = "offline", .will_retain = true, .keep_alive_s = 2);

    cluster_pass_ms(100);
    connect_online("second", LEADER);
    if (_i)
        device_send(first, MQTT_PINGREQ << 4, LITERAL(""));
    expect_state(_i ? "will=offline" : "will=online", 1 + _i);
}
END_TEST

/* 0: its will has another payload. 1: its birth is empty. 2: another client follows. */
START_TEST(any_birth_outdates_the_will_of_a_silent_connection)
{
    struct device *second;

    CONNECT("first", .will = "offline", .will_retain = true, .keep_alive_s = 2);
    cluster_pass_ms(100);
    second = CONNECT("second", .broker = LEADER, .will = _i == 0 ? "gone" : "offline",
                     .will_retain = true);
    PUBLISH(second, "will", _i == 1 ? "" : "online", .qos = 1, .retain = true);
    EXPECT(second, "PUBACK#1");
    if (_i == 2)
        STORE("will", "checked", .retain = true);
    expect_state("SUBACK 0", _i == 2 ? 2 : 1);
}
END_TEST

START_TEST(a_new_coordinator_whose_clock_is_behind_drops_a_late_will)
{
    fleet_set_clock(fleet, LEADER, -2000);
    connect_online("first", GATEWAY);
    drain_gateway();
    cluster_pass_ms(GRACE_MS - 1000);
    publish_online(CONNECT("second", .broker = LEADER));
    cluster_move_coordinator(LEADER);
    expect_state("will=online", 2);
}
END_TEST

START_TEST(a_will_follows_what_others_retained_before_its_keep_alive_expired)
{
    CONNECT("heater", .will = "offline", .will_retain = true, .keep_alive_s = 2);
    STORE("will", "online", .retain = true);
    expect_state("will=offline", 2);
}
END_TEST

/* The second device has the same will, or another one. */
START_TEST(a_birth_that_is_not_retained_outdates_only_the_same_will)
{
    struct device *second;

    CONNECT("first", .will = "offline");
    drain_gateway();
    second =
        CONNECT("second", .broker = LEADER, .will = _i ? "second offline" : "offline");
    PUBLISH(second, "will", "online", .qos = 1);
    EXPECT(second, "PUBACK#1");
    expect_state("SUBACK 0", 1 + _i);
}
END_TEST

START_TEST(a_late_will_does_not_undo_a_removal)
{
    connect_online("first", GATEWAY);
    drain_gateway();
    STORE("will", "", .retain = true);
    expect_state("SUBACK 0", 2);
}
END_TEST

START_TEST(a_will_replaces_what_another_client_retained_while_it_was_connected)
{
    skew_clock(_i);
    connect_online("first", GATEWAY);
    publish_online(CONNECT("second", .broker = LEADER));
    drain_gateway();
    expect_state("will=offline", 3);
}
END_TEST

START_TEST(a_will_replaces_the_message_of_its_own_client_id_by_any_clock)
{
    skew_clock(_i);
    connect_online("first", GATEWAY);
    cluster_move_coordinator(LEADER);
    fleet_freeze(fleet, GATEWAY, true);
    expect_state("will=offline", 2);
    fleet_freeze(fleet, GATEWAY, false);
}
END_TEST

START_TEST(a_new_coordinator_knows_which_message_is_newer)
{
    struct device *second = CONNECT("second", .broker = LEADER);

    connect_online("first", GATEWAY);
    if (_i == 0)
        publish_online(second);
    drain_gateway();
    if (_i == 1)
        publish_online(second);
    cluster_move_coordinator(LEADER);
    expect_state(_i == 0 ? "will=offline" : "will=online", 3 - _i);
}
END_TEST

START_TEST(the_will_from_a_failed_broker_replaces_only_older_messages)
{
    const bool is_newer = _i % 2;
    struct device *second = connect_online("second", LEADER);

    connect_device("first", GATEWAY);
    fleet_freeze(fleet, GATEWAY, true);
    if (is_newer)
        publish_online(second);
    if (_i / 2)
        cluster_move_coordinator(LEADER);
    expect_state(is_newer ? "will=online" : "will=offline", 2);
    fleet_freeze(fleet, GATEWAY, false);
}
END_TEST

START_TEST(the_end_of_a_connection_counts_from_before_it_is_saved)
{
    struct device *first = connect_online("first", GATEWAY);

    LOSE(mqtt_update_request);
    cluster_drop(first);
    cluster_pass_ms(500);
    connect_online("second", LEADER);
    cluster_lose(NULL);
    expect_state("will=online", 2);
}
END_TEST

START_TEST(a_delayed_empty_will_clears_no_newer_message)
{
    cluster_drop(CONNECT("first", .expiry_s = HOUR_S, .will = "", .will_retain = true,
                         .will_delay_s = 2));
    publish_online(CONNECT("second", .broker = LEADER, .will = "", .will_retain = true));
    expect_state("will=online", 1);
}
END_TEST

START_TEST(a_late_will_without_the_retain_flag_is_dropped_too)
{
    CONNECT("first", .will = "offline");
    drain_gateway();
    connect_online("second", LEADER);
    expect_state("will=online", 1);
}
END_TEST

START_TEST(a_will_does_not_outdate_another)
{
    struct device *second = connect_device("second", LEADER);

    connect_device("first", GATEWAY);
    drain_gateway();
    cluster_drop(second);
    expect_state("will=offline", 2);
}
END_TEST

START_TEST(a_late_will_stays_outdated_after_the_newer_connection_has_ended)
{
    connect_device("first", GATEWAY);
    drain_gateway();
    cluster_drop(connect_online("second", LEADER));
    expect_state("will=offline", 2);
}
END_TEST

START_TEST(a_delayed_message_of_its_own_connection_does_not_renew_a_will)
{
    struct device *first =
        CONNECT("first", .will = "offline", .will_retain = true, .keep_alive_s = 2);

    LOSE(mqtt_retained_request);
    PUBLISH(first, "will", "delayed", .retain = true);
    cluster_pass_ms(200);
    STORE("other", "x");
    fleet_freeze(fleet, GATEWAY, true);
    cluster_lose(NULL);
    connect_online("second", LEADER);
    fleet_freeze(fleet, GATEWAY, false);
    expect_state("will=delayed", 3);
}
END_TEST

START_TEST(a_will_waits_for_a_message_that_is_being_stored)
{
    struct device *second = connect_device("second", LEADER);

    connect_online("first", GATEWAY);
    drain_gateway();
    cluster_pass_ms(GRACE_MS - 500);
    fleet_hold_disk(fleet, LEADER, true);
    PUBLISH(second, "will", "online", .qos = 1, .retain = true);
    cluster_pass_ms(1000);
    fleet_hold_disk(fleet, LEADER, false);
    expect_state("will=online", 2);
}
END_TEST

START_TEST(a_message_waits_for_a_will_that_is_being_stored)
{
    struct device *first = connect_device("first", GATEWAY);
    struct device *second = connect_device("second", LEADER);

    publish_online(first);
    LOSE(relay_request);
    cluster_drop(first);
    PUBLISH(second, "will", "online", .qos = 1, .retain = true);
    EXPECT(second, "");
    cluster_lose(NULL);
    expect_state("will=online", 3);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_setup, cluster_teardown);
    tcase_add_loop_test(
        tc, a_device_that_returns_with_a_new_id_stays_online_until_it_dies, 0, 6);
    tcase_add_loop_test(
        tc, a_will_replaces_what_another_client_retained_while_it_was_connected, 0, 6);
    tcase_add_loop_test(tc, a_will_replaces_the_message_of_its_own_client_id_by_any_clock,
                        0, 6);
    tcase_add_loop_test(tc, a_will_replaces_an_old_message_that_a_bridge_has_resent, 0,
                        3);
    tcase_add_loop_test(tc, a_late_will_does_not_replace_the_message_of_any_other_client,
                        0, 4);
    tcase_add_loop_test(
        tc, a_device_that_returns_before_its_keep_alive_expires_stays_online, 0, 2);
    tcase_add_loop_test(tc, any_birth_outdates_the_will_of_a_silent_connection, 0, 3);
    tcase_add_test(tc, a_new_coordinator_whose_clock_is_behind_drops_a_late_will);
    tcase_add_test(tc, a_late_will_does_not_undo_a_removal);
    tcase_add_test(tc, a_will_follows_what_others_retained_before_its_keep_alive_expired);
    tcase_add_loop_test(tc, a_birth_that_is_not_retained_outdates_only_the_same_will, 0,
                        2);
    tcase_add_loop_test(tc, a_new_coordinator_knows_which_message_is_newer, 0, 2);
    tcase_add_loop_test(tc, the_will_from_a_failed_broker_replaces_only_older_messages, 0,
                        4);
    tcase_add_test(tc, the_end_of_a_connection_counts_from_before_it_is_saved);
    tcase_add_test(tc, a_delayed_empty_will_clears_no_newer_message);
    tcase_add_test(tc, a_late_will_without_the_retain_flag_is_dropped_too);
    tcase_add_test(tc, a_will_does_not_outdate_another);
    tcase_add_test(tc, a_delayed_message_of_its_own_connection_does_not_renew_a_will);
    tcase_add_test(tc, a_late_will_stays_outdated_after_the_newer_connection_has_ended);
    tcase_add_test(tc, a_will_waits_for_a_message_that_is_being_stored);
    tcase_add_test(tc, a_message_waits_for_a_will_that_is_being_stored);
}
