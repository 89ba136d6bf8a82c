/* SPDX-License-Identifier: Apache-2.0
 *
 * Sessions in a backup, and their restore. */
#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

/* Alice's session with the filter "t", at offset 0 of the topic "mqtt". */
struct restore_request {
    Leat__MqttSessionRestoreRequest q;
    Leat__MqttSessionInfo session;
    Leat__MqttFilter filter, *filters[2];
    Leat__MqttPosition position, *positions;
    int64_t offsets[2];
};

static void restore_request_init(struct restore_request *r, const char *client_id)
{
    *r = (struct restore_request){.q = LEAT__MQTT_SESSION_RESTORE_REQUEST__INIT,
                                  .session = LEAT__MQTT_SESSION_INFO__INIT,
                                  .filter = LEAT__MQTT_FILTER__INIT,
                                  .filters = {&r->filter, &r->filter},
                                  .position = LEAT__MQTT_POSITION__INIT,
                                  .positions = &r->position};
    r->filter.filter = (ProtobufCBinaryData){1, (uint8_t *)"t"};
    r->filter.options = 1;
    r->session.principal = (char *)"User:alice";
    r->session.expiry_s = HOUR_S;
    r->session.subscriptions = r->filters;
    r->session.n_subscriptions = 1;
    r->position.topic = (char *)"mqtt";
    r->position.topic_id = (ProtobufCBinaryData){
        UUID_BYTES, image_topic(cluster_node(LEADER)->image, bytes_of("mqtt"))->id.id};
    r->position.offsets = r->offsets;
    r->position.n_offsets = 1;
    r->q.client_id = (char *)client_id;
    r->q.session = &r->session;
    r->q.positions = &r->positions;
    r->q.n_positions = 1;
}

static const char *restore_request_send(const struct restore_request *r)
{
    return cluster_call(GATEWAY, RPC_MQTT_SESSION_RESTORE, &r->q);
}

START_TEST(a_backup_lists_filters_with_their_options_and_topics)
{
    Leat__MqttSessionsRequest q = LEAT__MQTT_SESSIONS_REQUEST__INIT;
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    device_subscribe(d, "t", 2, 7);
    EXPECT(d, "SUBACK 2");
    q.client_id = (char *)"a";
    q.is_for_backup = true;
    ASSERT_CONTAINS(cluster_call(COORDINATOR, RPC_MQTT_SESSIONS, &q),
                    "options=2 identifier=7} topics='mqtt'} is_for_backup=true");
}
END_TEST

START_TEST(below_level_5_sessions_are_not_listed_for_a_backup)
{
    Leat__MqttSessionsRequest q = LEAT__MQTT_SESSIONS_REQUEST__INIT;
    const char *said;

    cluster_node(COORDINATOR)->image->level = LEVEL_OF_MQTT_BACKUPS - 1;
    CONNECT("a", .expiry_s = HOUR_S);
    q.client_id = (char *)"a";
    q.is_for_backup = true;
    said = cluster_call(COORDINATOR, RPC_MQTT_SESSIONS, &q);
    ASSERT_CONTAINS(said, "client_id='a'");
    ck_assert_ptr_null(strstr(said, "is_for_backup"));
}
END_TEST

START_TEST(a_restored_session_gets_only_later_messages)
{
    struct restore_request r;

    STORE("t", "old", .qos = 1, .retain = true);
    cluster_pass_ms(10);
    restore_request_init(&r, "a");
    r.offsets[0] = 1;
    r.q.n_positions = (size_t)_i;
    r.filter.owes_retained = true;
    ck_assert_str_eq(restore_request_send(&r), "");
    ASSERT_CONTAINS(cluster_describe_session("a"), "node_id=-1");
    STORE("t", "new", .qos = 1);
    EXPECT(OPEN("a"), "CONNACK present; PUBLISH#1025 q1 t=new");
}
END_TEST

START_TEST(a_backup_lists_a_topic_that_has_no_position_yet)
{
    Leat__MqttSessionsRequest q = LEAT__MQTT_SESSIONS_REQUEST__INIT;
    struct restore_request r;
    struct device *d;

    restore_request_init(&r, "a");
    r.q.n_positions = 0;
    ck_assert_str_eq(restore_request_send(&r), "");
    LOSE(relay_request);
    EXPECT(d = OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    cluster_drop(d);
    q.client_id = (char *)"a";
    q.is_for_backup = true;
    ASSERT_CONTAINS(cluster_call(COORDINATOR, RPC_MQTT_SESSIONS, &q), "topics='mqtt'");
}
END_TEST

START_TEST(a_restore_keeps_a_session_that_exists)
{
    struct device *d = CONNECT("a");
    struct restore_request r;

    restore_request_init(&r, "a");
    ck_assert_str_eq(restore_request_send(&r), "exists=true");
    r.session.principal = (char *)"User:bob";
    ck_assert_str_eq(restore_request_send(&r), "");
    ck_assert_str_eq(restore_request_send(&r), "exists=true");
    EXPECT(d, "");
    ASSERT_CONTAINS(cluster_describe_session("a"), "User:alice");
}
END_TEST

START_TEST(a_restore_keeps_to_the_limits_and_evicts_nothing)
{
    struct restore_request r;

    cluster_configure("mqtt.sessions.max", "16");
    cluster_configure("mqtt.session.expiry.max.ms", "3s");
    cluster_drop(CONNECT(group_in_partition(0, 0), .expiry_s = 3));
    restore_request_init(&r, group_in_partition(0, 1));
    ASSERT_CONTAINS(restore_request_send(&r), "TOO_MANY");
    cluster_pass_ms(4000);
    ck_assert_str_eq(restore_request_send(&r), "");
    cluster_pass_ms(2000);
    ASSERT_CONTAINS(cluster_describe_session(r.q.client_id), "expiry_s=3 ");
    cluster_pass_ms(2000);
    ck_assert_str_eq(cluster_describe_session(r.q.client_id), "");
}
END_TEST

enum { INVALID_CASES = 10 };

START_TEST(an_invalid_session_is_refused)
{
    struct restore_request r;

    restore_request_init(&r, _i == 0 ? "" : "a");
    r.q.session = _i == 1 ? NULL : &r.session;
    r.session.n_subscriptions = _i == 2 ? 2 : 1;
    r.session.expiry_s = _i == 3 ? -1 : HOUR_S;
    r.filter.filter.len = _i != 4;
    r.filter.options = _i == 5 ? 3 : 1;
    r.filter.identifier = _i == 6 ? 1 << 28 : 0;
    r.offsets[0] = -(_i == 7);
    r.position.n_offsets = _i == 8 ? 2 : 1;
    r.position.topic_id.len = _i == 9 ? 0 : UUID_BYTES;
    ASSERT_CONTAINS(restore_request_send(&r), "INVALID_REQUEST");
}
END_TEST

START_TEST(a_position_needs_its_topic)
{
    struct restore_request r;

    restore_request_init(&r, "a");
    r.position.topic = (char *)"other";
    ASSERT_CONTAINS(restore_request_send(&r), "UNKNOWN_TOPIC");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_setup, cluster_teardown);
    tcase_add_test(tc, a_backup_lists_filters_with_their_options_and_topics);
    tcase_add_test(tc, below_level_5_sessions_are_not_listed_for_a_backup);
    tcase_add_loop_test(tc, a_restored_session_gets_only_later_messages, 0, 2);
    tcase_add_test(tc, a_backup_lists_a_topic_that_has_no_position_yet);
    tcase_add_test(tc, a_restore_keeps_a_session_that_exists);
    tcase_add_test(tc, a_restore_keeps_to_the_limits_and_evicts_nothing);
    tcase_add_loop_test(tc, an_invalid_session_is_refused, 0, INVALID_CASES);
    tcase_add_test(tc, a_position_needs_its_topic);
}
