/* SPDX-License-Identifier: Apache-2.0
 *
 * Filters: their options, limits and permissions, and where each begins. */
#include "broker/core/mqtt/client_inner.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

START_TEST(overlapping_filters_give_one_message_with_the_highest_qos)
{
    struct device *d = CONNECT("a");

    STORE("t/x", "before");
    device_subscribe(d, "t/#", 1, 5);
    device_subscribe(d, "t/+ other", 0, 6);
    EXPECT(d, "SUBACK 1; SUBACK 0 0");
    STORE("t/x", "1", .qos = 2);
    STORE("u", "2");
    device_unsubscribe(d, "t/# never");
    STORE("t/x", "3", .qos = 2);
    EXPECT(d, "PUBLISH#1 q1 t/x=1 {0b050b06}; UNSUBACK 0 11; PUBLISH t/x=3 {0b06}");
}
END_TEST

START_TEST(no_local_and_retain_as_published_apply_to_their_subscription)
{
    struct device *plain = cluster_subscribe(CONNECT("a"), "t", 0);
    struct device *bridge = cluster_subscribe(
        CONNECT("b"), "t", MQTT_OPTION_NO_LOCAL | MQTT_OPTION_RETAIN_AS_PUBLISHED);

    PUBLISH(bridge, "t", "1");
    EXPECT(plain, "PUBLISH t=1");
    PUBLISH(plain, "t", "2", .retain = true);
    EXPECT(plain, "PUBLISH t=2");
    EXPECT(bridge, "PUBLISH retain t=2");
}
END_TEST

START_TEST(a_bridge_gets_the_retain_flag_and_not_its_own_messages)
{
    struct device *bridge =
        cluster_subscribe(CONNECT("b", .is_3_1_1 = true, .is_bridge = true), "t", 0);

    PUBLISH(bridge, "t", "own");
    STORE("t", "closed", .retain = true);
    STORE("t", "", .retain = true);
    EXPECT(bridge, "PUBLISH retain t=closed; PUBLISH retain t=");
}
END_TEST

START_TEST(retain_handling_decides_whether_a_subscription_gets_retained_messages)
{
    struct device *d = CONNECT("a");

    STORE("t", "x", .qos = 1, .retain = true);
    cluster_subscribe(d, "+", MQTT_OPTION_NO_RETAINED);
    device_subscribe(d, "t", MQTT_OPTION_RETAINED_IF_NEW, 3);
    EXPECT(d, "SUBACK 0; PUBLISH retain t=x {0b03}");
    cluster_subscribe(d, "t", MQTT_OPTION_RETAINED_IF_NEW);
    device_subscribe(d, "t", 2, 0);
    EXPECT(d, "SUBACK 2; PUBLISH#1 q1 retain t=x");
}
END_TEST

START_TEST(each_refused_filter_has_its_reason_code)
{
    struct device *d = CONNECT("a");

    cluster_configure("mqtt.acl", "read=%u/#");
    device_subscribe(d, "$share/g/t # alice/+", 1, 0);
    device_subscribe(d, text_of_length(MQTT_FILTER_BYTES_MAX + 1), 1, 0);
    EXPECT(d, "SUBACK 9e 87 1; SUBACK 8f");
    cluster_configure("mqtt.subscriptions", "false");
    device_subscribe(d, "alice/x", 1, 0);
    EXPECT(d, "SUBACK 83");
}
END_TEST

START_TEST(filters_are_limited_by_count_bytes_and_levels)
{
    const int count = (int[]){4096, 256, 400}[_i];
    const size_t padding = (size_t[]){0, 1020, 49}[_i];
    struct writer filters = writer_growing();
    struct device *d = CONNECT("a");

    for (int i = 0; i < count; i++) {
        write_format(&filters, "%04d", i);
        memset(write_reserve(&filters, padding + 1), _i == 2 ? '/' : 'x', padding);
        filters.data[filters.len - 1] = i < count - 1 ? ' ' : '\0';
    }
    device_subscribe(d, (char *)filters.data, 0, 0);
    ck_assert_uint_eq(strlen(cluster_await(d, 1)), strlen("SUBACK") + 2 * (size_t)count);
    device_subscribe(d, "t", 0, 0);
    filters.data[4 + padding] = '\0';
    device_unsubscribe(d, (char *)filters.data);
    device_subscribe(d, "t", 0, 0);
    EXPECT(d, "SUBACK 97; UNSUBACK 0; SUBACK 0");
    writer_release(&filters);
}
END_TEST

/* The hub has read the count when this returns, which is enough for a refusal. */
static void widen_topic(int32_t partitions)
{
    struct topic *known = image_topic(cluster_node(GATEWAY)->image, bytes_of("mqtt"));

    known->partition_count = partitions;
    mqtt_hub_topic(cluster_node(GATEWAY)->mqtt, bytes_of("mqtt"));
    known->partition_count = 1;
}

static void exhaust_reader_memory(bool is_exhausted)
{
    static size_t counted;

    memory_charge(cluster_node(GATEWAY)->o.memory, MEMORY_READERS, &counted,
                  is_exhausted ? MEMORY_LIMIT : 0);
}

START_TEST(cursors_are_limited_by_count_and_memory)
{
    struct device *d = CONNECT("a");

    widen_topic(_i ? 1000 : 10001);
    exhaust_reader_memory(_i);
    device_subscribe(d, "t", 0, 0);
    EXPECT(d, "SUBACK 97");
    exhaust_reader_memory(false);
    ck_assert_uint_eq(cluster_metric(GATEWAY, METRIC_MQTT_FILTERS_REFUSED), 1);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(fleet, GATEWAY)),
                    "mqtt.filter_refused: the filter t of the client a at ");
}
END_TEST

START_TEST(without_memory_a_large_session_neither_grows_nor_resumes)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    for (size_t len = 1000; len < 1005; len++)
        cluster_subscribe(d, text_of_length(len), 0);
    LOSE(mqtt_retained_request);
    device_subscribe(d, "admitted", 0, 0);
    EXPECT(d, "");
    exhaust_reader_memory(true);
    cluster_lose(NULL);
    device_subscribe(d, "t", 0, 0);
    EXPECT(d, "SUBACK 0; SUBACK 97");
    ck_assert_uint_eq(((struct mqtt_subscription *)map_get(
                           &d->client->subscriber.subscriptions, bytes_of("admitted")))
                          ->start_count,
                      0);
    EXPECT(OPEN("a", .expiry_s = HOUR_S), "CONNACK 88; closed");
    exhaust_reader_memory(false);
    EXPECT(OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    ASSERT_CONTAINS(cluster_describe_session("a"), "filter_count=6");
}
END_TEST

START_TEST(suback_needs_offsets_and_a_save_within_30_seconds)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    cluster_lose(_i ? &leat__mqtt_update_request__descriptor
                    : &leat__mqtt_retained_request__descriptor);
    device_subscribe(d, "t", 0, 0);
    cluster_pass_ms(MQTT_PATIENCE_MS - 1000);
    EXPECT(d, "");
    cluster_pass_ms(2000);
    EXPECT(d, "DISCONNECT 89; closed");
}
END_TEST

static enum status change_topic_id(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (m->descriptor == &leat__mqtt_retained_response__descriptor)
        ((Leat__MqttRetainedResponse *)m)->position->topic_id.data[0] ^= 1;
    return STATUS_OK;
}

START_TEST(offsets_in_another_topic_of_the_same_name_are_requested_again)
{
    struct device *d = CONNECT("a");

    fleet_filter_calls(fleet, change_topic_id);
    device_subscribe(d, "t", 0, 0);
    EXPECT(d, "");
    fleet_filter_calls(fleet, NULL);
    EXPECT(d, "SUBACK 0");
}
END_TEST

static enum status remove_offsets(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (m->descriptor == &leat__mqtt_retained_response__descriptor)
        ((Leat__MqttRetainedResponse *)m)->position->n_offsets = 0;
    return STATUS_OK;
}

START_TEST(a_new_filter_also_gets_a_partition_that_the_coordinator_does_not_know_yet)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "old", 0);

    fleet_filter_calls(fleet, remove_offsets);
    cluster_subscribe(d, "new", 0);
    STORE("new", "x");
    EXPECT(d, "PUBLISH new=x");
}
END_TEST

/* It is resumed with a backlog that it cannot fetch, and then subscribes to "new". */
static struct device *subscribe_behind_a_backlog(void)
{
    struct device *d;

    cluster_drop(cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "old", 1));
    STORE("new", "1", .qos = 1);
    STORE("old", "2", .qos = 1);
    fleet_cut(fleet, GATEWAY, LEADER);
    EXPECT(d = OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    cluster_subscribe(d, "new", 1);
    cluster_pass_ms(SAVE_MS);
    return d;
}

START_TEST(a_new_filter_does_not_match_the_backlog_even_after_a_reconnection)
{
    struct device *d;

    cluster_drop(subscribe_behind_a_backlog());
    STORE("new", "3", .qos = 1);
    d = OPEN("a", .expiry_s = HOUR_S);
    fleet_heal(fleet);
    cluster_pass_ms(MQTT_ASK_MS);
    EXPECT(d, "CONNACK present; PUBLISH#2049 q1 old=2; PUBLISH#2050 q1 new=3");
    ck_assert_uint_eq(d->client->subscriber.start_count, 0);
}
END_TEST

START_TEST(the_start_of_a_filter_does_not_apply_to_a_recreated_topic)
{
    struct device *d = subscribe_behind_a_backlog();

    if (_i == 0)
        cluster_drop(d);
    cluster_delete_topic("mqtt");
    cluster_drop(d);
    fleet_heal(fleet);
    cluster_create_topic("mqtt");
    STORE("new", "3", .qos = 1);
    EXPECT(OPEN("a", .expiry_s = HOUR_S), "CONNACK present; PUBLISH#2049 q1 new=3");
}
END_TEST

static void add_second_topic(void)
{
    cluster_create_topic("second");
    cluster_configure("mqtt.rules", "s/#=second");
}

START_TEST(the_start_of_a_filter_applies_only_to_its_topic)
{
    struct device *d = CONNECT("a");

    add_second_topic();
    STORE("t", "before");
    cluster_subscribe(cluster_subscribe(d, "t", 0), "#", 0);
    STORE("s", "x");
    EXPECT(d, "PUBLISH s=x");
}
END_TEST

START_TEST(a_filter_gets_the_topics_that_the_acls_allow_now)
{
    struct device *d = CONNECT("a");

    add_second_topic();
    STORE("s", "secret", .retain = true);
    cluster_allow_reading("mqtt", true);
    device_subscribe(d, "s/x #", 0, 0);
    EXPECT(d, "SUBACK 87 0");
    STORE("s", "1");
    STORE("t", "2");
    cluster_allow_reading("second", true);
    cluster_pass_ms(SAVE_MS);
    STORE("s", "3");
    EXPECT(d, "PUBLISH t=2; PUBLISH s=3");
    cluster_allow_reading("mqtt", false);
    device_subscribe(d, "t", 0, 0);
    cluster_pass_ms(1000);
    EXPECT(d, "SUBACK 87; DISCONNECT 87; closed");
}
END_TEST

START_TEST(a_topic_that_is_allowed_again_continues_where_it_stood)
{
    struct device *d;

    add_second_topic();
    cluster_drop(cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "s", 1));
    STORE("s", "x", .qos = 1);
    cluster_allow_reading("mqtt", true);
    EXPECT(d = OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    LOSE(mqtt_retained_request);
    device_subscribe(d, "t", 0, 0);
    cluster_allow_reading("second", true);
    cluster_pass_ms(1000);
    cluster_lose(NULL);
    cluster_pass_ms(SAVE_MS);
    EXPECT(d, "SUBACK 0; PUBLISH#1025 q1 s=x");
}
END_TEST

START_TEST(a_filter_that_the_settings_forbid_is_suspended_and_keeps_its_position)
{
    struct device *d;

    cluster_drop(cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1));
    STORE("t", "x", .qos = 1);
    cluster_configure("mqtt.acl", "read=other");
    d = OPEN("a", .expiry_s = HOUR_S);
    cluster_pass_ms(SAVE_MS);
    EXPECT(d, "CONNACK present");
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(fleet, GATEWAY)),
                    "mqtt.filter_suspended");
    cluster_configure("mqtt.acl", "");
    EXPECT(OPEN("a", .expiry_s = HOUR_S), "CONNACK present; PUBLISH#2049 q1 t=x");
}
END_TEST

START_TEST(after_new_rules_a_session_reads_the_new_topic_from_its_last_save)
{
    add_second_topic();
    STORE("s", "before", .qos = 1);
    cluster_configure("mqtt.rules", "");
    cluster_drop(cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "s", 1));
    cluster_configure("mqtt.rules", "s=second");
    STORE("s", "not kept");
    STORE("s", "after", .qos = 1);
    LOSE(relay_request);
    EXPECT(OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    cluster_pass_ms(MQTT_ASK_MS + 1000);
    struct device *d = OPEN("a", .expiry_s = HOUR_S);

    EXPECT(d, "CONNACK present");
    cluster_lose(NULL);
    EXPECT(d, "PUBLISH#2049 q1 s=after");
}
END_TEST

START_TEST(retained_messages_come_from_each_topic_that_the_rules_name_for_them)
{
    struct device *d = CONNECT("a");

    STORE("s/misplaced", "x", .retain = true);
    add_second_topic();
    STORE("s/a", "1", .retain = true);
    STORE("t", "2", .retain = true);
    device_subscribe(d, "#", 0, 0);
    EXPECT(d, "SUBACK 0; PUBLISH retain t=2; PUBLISH retain s/a=1");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_setup, cluster_teardown);
    tcase_add_test(tc, overlapping_filters_give_one_message_with_the_highest_qos);
    tcase_add_test(tc, no_local_and_retain_as_published_apply_to_their_subscription);
    tcase_add_test(tc, a_bridge_gets_the_retain_flag_and_not_its_own_messages);
    tcase_add_test(tc,
                   retain_handling_decides_whether_a_subscription_gets_retained_messages);
    tcase_add_test(tc, each_refused_filter_has_its_reason_code);
    tcase_add_loop_test(tc, filters_are_limited_by_count_bytes_and_levels, 0, 3);
    tcase_add_loop_test(tc, cursors_are_limited_by_count_and_memory, 0, 2);
    tcase_add_test(tc, without_memory_a_large_session_neither_grows_nor_resumes);
    tcase_add_loop_test(tc, suback_needs_offsets_and_a_save_within_30_seconds, 0, 2);
    tcase_add_test(tc, offsets_in_another_topic_of_the_same_name_are_requested_again);
    tcase_add_test(
        tc, a_new_filter_also_gets_a_partition_that_the_coordinator_does_not_know_yet);
    tcase_add_test(tc, a_new_filter_does_not_match_the_backlog_even_after_a_reconnection);
    tcase_add_loop_test(tc, the_start_of_a_filter_does_not_apply_to_a_recreated_topic, 0,
                        2);
    tcase_add_test(tc, the_start_of_a_filter_applies_only_to_its_topic);
    tcase_add_test(tc, a_filter_gets_the_topics_that_the_acls_allow_now);
    tcase_add_test(tc, a_topic_that_is_allowed_again_continues_where_it_stood);
    tcase_add_test(tc,
                   a_filter_that_the_settings_forbid_is_suspended_and_keeps_its_position);
    tcase_add_test(tc, after_new_rules_a_session_reads_the_new_topic_from_its_last_save);
    tcase_add_test(tc,
                   retained_messages_come_from_each_topic_that_the_rules_name_for_them);
}
