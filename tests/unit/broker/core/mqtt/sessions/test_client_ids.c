/* SPDX-License-Identifier: Apache-2.0
 *
 * Several users with the same client id. */
#include "broker/core/coordinator/internal_topic.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

#define BOB "User:bob"

static const char *delete_session_of(const char *principal)
{
    Leat__MqttSessionDeleteRequest q = LEAT__MQTT_SESSION_DELETE_REQUEST__INIT;

    q.client_id = (char *)"a";
    q.principal = (char *)principal;
    return cluster_call(COORDINATOR, RPC_MQTT_SESSION_DELETE, &q);
}

static const char *list_sessions(bool lists_all_users)
{
    Leat__MqttSessionsRequest q = LEAT__MQTT_SESSIONS_REQUEST__INIT;

    q.partition = internal_partition_after_split("a");
    q.lists_all_users = lists_all_users;
    return cluster_call(COORDINATOR, RPC_MQTT_SESSIONS, &q);
}

static void expect_own_topic(struct device *d, bool is_granted)
{
    device_subscribe(d, "to/a", 1, 0);
    EXPECT(d, is_granted ? "SUBACK 1" : "SUBACK 87");
}

START_TEST(users_with_one_client_id_have_separate_sessions)
{
    struct device *d;

    cluster_drop(cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "alice", 1));
    cluster_drop(cluster_subscribe(
        CONNECT("a", .principal = BOB, .expiry_s = HOUR_S, .clean_start = _i), "bob", 1));
    STORE("alice", "1", .qos = 1);
    STORE("bob", "2", .qos = 1);
    cluster_move_coordinator(LEADER);
    EXPECT(d = OPEN("a", .principal = BOB), "CONNACK present; PUBLISH#1025 q1 bob=2");
    EXPECT(OPEN("a"), "CONNACK present; PUBLISH#1025 q1 alice=1");
    EXPECT(d, "");
}
END_TEST

START_TEST(at_the_limit_a_login_replaces_the_anonymous_session_of_its_id)
{
    cluster_configure("mqtt.sessions.max", "16");
    cluster_drop(cluster_subscribe(
        CONNECT("a", .principal = ACL_ANONYMOUS, .expiry_s = HOUR_S), "t", 1));
    cluster_drop(cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1));
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(fleet, COORDINATOR)),
                    "mqtt.session_evicted: the offline session of the client a ");
    EXPECT(OPEN("a", .principal = BOB, .expiry_s = HOUR_S), "CONNACK 97; closed");
}
END_TEST

START_TEST(an_anonymous_session_that_has_returned_is_not_evicted)
{
    struct device *login, *back;

    cluster_configure("mqtt.sessions.max", "16");
    cluster_drop(cluster_subscribe(
        CONNECT("a", .principal = ACL_ANONYMOUS, .expiry_s = HOUR_S), "t", 1));
    fleet_hold_disk(fleet, COORDINATOR, true);
    OPEN("a", .principal = BOB); /* the next two wait behind it */
    cluster_settle();
    login = OPEN("a", .expiry_s = HOUR_S);
    cluster_settle();
    back = OPEN("a", .principal = ACL_ANONYMOUS, .expiry_s = HOUR_S);
    cluster_settle();
    fleet_hold_disk(fleet, COORDINATOR, false);
    EXPECT(login, "CONNACK");
    EXPECT(back, "CONNACK present");
}
END_TEST

START_TEST(another_user_neither_triggers_nor_cancels_a_will)
{
    struct device *d = CONNECT("a", .will = "gone", .will_delay_s = 2, .expiry_s = 9);

    cluster_drop(CONNECT("a", .principal = BOB, .clean_start = true));
    EXPECT(d, "");
    cluster_drop(d);
    CONNECT("a", .principal = BOB, .clean_start = _i);
    ck_assert_int_eq(cluster_log_end("mqtt"), 0);
    cluster_pass_ms(2500);
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
}
END_TEST

START_TEST(only_the_user_who_reserved_a_client_id_has_its_topics)
{
    cluster_configure("mqtt.acl", "read=to/%c, write=from/%c, write=will");
    cluster_drop(CONNECT("a", .principal = BOB, .expiry_s = HOUR_S));
    EXPECT(OPEN("a", .will = "gone", .will_topic = "from/a"), "CONNACK 87; closed");
    expect_own_topic(CONNECT("a", .expiry_s = HOUR_S, .will = "gone"), false);
    expect_own_topic(CONNECT("a", .principal = ACL_ANONYMOUS), false);
    expect_own_topic(
        CONNECT("a", .principal = BOB, .expiry_s = HOUR_S, .clean_start = true), true);
    ck_assert_str_eq(delete_session_of(BOB), "");
    expect_own_topic(CONNECT("a", .clean_start = true), true);
    expect_own_topic(CONNECT("a", .principal = BOB), false);
}
END_TEST

START_TEST(an_anonymous_session_reserves_no_client_id)
{
    cluster_configure("mqtt.acl", "read=to/%c");
    expect_own_topic(CONNECT("a", .principal = ACL_ANONYMOUS, .expiry_s = HOUR_S), true);
    expect_own_topic(CONNECT("a", .principal = BOB), true);
    expect_own_topic(CONNECT("a"), false);
}
END_TEST

START_TEST(a_request_without_a_user_means_the_session_that_reserves_the_id)
{
    struct device *bob = CONNECT("a", .principal = BOB), *alice = CONNECT("a");

    ASSERT_CONTAINS(cluster_describe_session("a"), BOB);
    ASSERT_CONTAINS(list_sessions(true), BOB);
    ASSERT_CONTAINS(list_sessions(true), "User:alice");
    ck_assert_ptr_null(strstr(list_sessions(true), "leat-shared"));
    ck_assert_ptr_null(strstr(list_sessions(false), "User:alice"));
    ASSERT_CONTAINS(delete_session_of("User:carol"), "RESOURCE_NOT_FOUND");
    ck_assert_str_eq(delete_session_of(""), "");
    EXPECT(bob, "DISCONNECT 98; closed");
    EXPECT(alice, "");
    ASSERT_CONTAINS(list_sessions(false), "User:alice");
}
END_TEST

START_TEST(another_user_replaces_a_deleted_session_with_a_higher_epoch)
{
    struct device *old = CONNECT("a"), *next;

    LOSE(mqtt_close_request);
    ck_assert_str_eq(delete_session_of(""), "");
    next = CONNECT("a", .principal = BOB);
    PUBLISH(next, "t", "new", .qos = 1);
    EXPECT(next, "PUBACK#1");
    PUBLISH(old, "t", "old", .qos = 1);
    EXPECT(old, "DISCONNECT 98; closed");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_setup, cluster_teardown);
    tcase_add_test(tc, an_anonymous_session_that_has_returned_is_not_evicted);
    tcase_add_test(tc, at_the_limit_a_login_replaces_the_anonymous_session_of_its_id);
    tcase_add_loop_test(tc, users_with_one_client_id_have_separate_sessions, 0, 2);
    tcase_add_loop_test(tc, another_user_neither_triggers_nor_cancels_a_will, 0, 2);
    tcase_add_test(tc, only_the_user_who_reserved_a_client_id_has_its_topics);
    tcase_add_test(tc, an_anonymous_session_reserves_no_client_id);
    tcase_add_test(tc, a_request_without_a_user_means_the_session_that_reserves_the_id);
    tcase_add_test(tc, another_user_replaces_a_deleted_session_with_a_higher_epoch);
}
