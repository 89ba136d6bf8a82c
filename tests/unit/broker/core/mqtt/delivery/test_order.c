/* SPDX-License-Identifier: Apache-2.0
 *
 * No subscriber gets an older message of an MQTT topic after a newer one. The key "t"
 * maps to partition 1 of 2, 3 and 4, and "f" to 1, 0 and 3. */
#include "broker/core/mqtt/delivery/order.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

#define RESUME() OPEN("a", .expiry_s = HOUR_S)

static void order_setup(void)
{
    thresholds_set("broker/core/mqtt/delivery/tail.c", "TAIL_FETCH_BYTES", 256);
    cluster_setup();
}

static void go_offline(const char *filter)
{
    cluster_drop(cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), filter, 1));
}

/* Several fetches of records that no filter matches. */
static void store_filler(int32_t partition)
{
    for (int i = 0; i < 8; i++)
        cluster_produce(
            (struct ask_batch){.partition = partition, .key = "$", .bytes = 200});
}

START_TEST(a_record_shows_the_lowest_partition_count_that_maps_its_key)
{
    ck_assert_int_eq(mqtt_order_count_of(bytes_of("f"), 0, 1, 4), 1);
    ck_assert_int_eq(mqtt_order_count_of(bytes_of("f"), 0, 2, 4), 3);
    ck_assert_int_eq(mqtt_order_count_of(bytes_of("f"), 3, 1, 4), 4);
    ck_assert_int_eq(mqtt_order_count_of(bytes_of("f"), 2, 2, 4), 2);
}
END_TEST

START_TEST(a_backlog_keeps_its_order_when_partitions_are_added)
{
    struct device *d;

    go_offline("f");
    store_filler(0);
    STORE("f", "1", .qos = 1);
    cluster_add_partitions(2);
    store_filler(1);
    STORE("f", "2", .qos = 1);
    cluster_add_partitions(4);
    STORE("f", "3", .qos = 1);
    EXPECT(d = RESUME(), "CONNACK present; PUBLISH#1025 q1 f=1");
    device_ack(d, MQTT_PUBACK, 1025);
    EXPECT(d, "PUBLISH#1026 q1 f=2");
    if (_i) {
        cluster_drop(d);
        EXPECT(d = RESUME(), "CONNACK present; PUBLISH#1026 q1 dup f=2");
    }
    device_ack(d, MQTT_PUBACK, 1026);
    EXPECT(d, _i ? "PUBLISH#2051 q1 f=3" : "PUBLISH#1027 q1 f=3");
}
END_TEST

START_TEST(a_key_that_moves_between_old_partitions_keeps_its_order)
{
    struct device *d;

    cluster_add_partitions(2);
    go_offline("f");
    store_filler(1);
    STORE("f", "1", .qos = 1);
    cluster_add_partitions(3);
    STORE("f", "2", .qos = 1);
    EXPECT(d = RESUME(), "CONNACK present; PUBLISH#1025 q1 f=1");
    device_ack(d, MQTT_PUBACK, 1025);
    EXPECT(d, "PUBLISH#1026 q1 f=2");
}
END_TEST

START_TEST(a_slow_client_gets_its_queue_before_a_key_that_has_moved)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "t", 0);

    d->is_blocked = true;
    STORE("t", "1");
    cluster_add_partitions(2);
    STORE("t", "2");
    STORE("t", "3");
    d->is_blocked = false;
    EXPECT(d, "PUBLISH t=1; PUBLISH t=2; PUBLISH t=3");
}
END_TEST

START_TEST(retained_messages_come_after_the_backlog_and_before_later_records)
{
    struct device *d;

    go_offline("t/#");
    store_filler(0);
    STORE("t", "offline", .qos = 1, .retain = true);
    STORE("t", "online", .retain = true);
    STORE("t", "not kept");
    STORE("t/other", "not kept", .retain = true);
    STORE("t/other", "", .retain = true);
    store_filler(0);
    LOSE(relay_request);
    EXPECT(d = RESUME(), "CONNACK present");
    device_subscribe(d, "t/#", 1, 0);
    d->is_blocked = true;
    cluster_lose(NULL);
    EXPECT(d, "SUBACK 1");
    STORE("t", "later");
    d->is_blocked = false;
    EXPECT(d, "PUBLISH#1025 q1 t=offline; PUBLISH t=online; PUBLISH retain t=online; "
              "PUBLISH t=later");
}
END_TEST

/* The next backlog, after it has caught up, is without such messages again. */
START_TEST(a_backlog_that_spans_two_connections_ends_with_the_newer_state)
{
    struct device *d;

    go_offline("t/#");
    STORE("t", "offline", .qos = 1, .retain = true);
    STORE("t/other", "1", .qos = 1);
    STORE("t/other", "2", .qos = 1);
    STORE("t", "online", .retain = true);
    store_filler(0);
    EXPECT(d = OPEN("a", .expiry_s = HOUR_S, .receive_max = 1),
           "CONNACK present; PUBLISH#1025 q1 t=offline");
    device_ack(d, MQTT_PUBACK, 1025);
    EXPECT(d, "PUBLISH#1026 q1 t/other=1");
    cluster_drop(d);
    EXPECT(d = RESUME(), "CONNACK present; PUBLISH#1026 q1 dup t/other=1; "
                         "PUBLISH#2051 q1 t/other=2; PUBLISH t=online");
    device_ack(d, MQTT_PUBACK, 1026);
    device_ack(d, MQTT_PUBACK, 2051);
    cluster_drop(d);
    STORE("t", "not kept", .retain = true);
    store_filler(0);
    EXPECT(RESUME(), "CONNACK present");
}
END_TEST

START_TEST(a_resumed_session_gets_the_present_value_of_a_retained_message_that_is_owed)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S, .receive_max = 1);

    STORE("t/a", "1", .qos = 1, .retain = true);
    STORE("t/b", "old", .qos = 1, .retain = true);
    device_subscribe(d, "t/#", 1, 0);
    EXPECT(d, "SUBACK 1; PUBLISH#1 q1 retain t/a=1");
    cluster_drop(d);
    STORE("t/b", "new", .retain = true);
    store_filler(0);
    EXPECT(RESUME(),
           "CONNACK present; PUBLISH#1 q1 dup retain t/a=1; PUBLISH retain t/b=new");
}
END_TEST

START_TEST(a_retained_message_is_sent_again_after_the_records_before_it)
{
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1);

    STORE("t", "1", .qos = 1);
    STORE("t", "2", .qos = 1, .retain = true);
    device_subscribe(d, "t", 1, 0);
    EXPECT(d, "PUBLISH#1 q1 t=1; PUBLISH#2 q1 t=2; SUBACK 1; PUBLISH#3 q1 retain t=2");
    cluster_drop(d);
    EXPECT(RESUME(), "CONNACK present; PUBLISH#1 q1 dup t=1; PUBLISH#2 q1 dup t=2; "
                     "PUBLISH#3 q1 dup retain t=2");
}
END_TEST

START_TEST(a_message_that_is_sent_again_is_followed_by_the_newer_state)
{
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1);

    STORE("t", "1", .qos = 1);
    STORE("t", "2", .retain = true);
    STORE("t", "not kept");
    if (_i)
        STORE("t", "3", .qos = 1);
    cluster_drop(d);
    LOSE(relay_request);
    EXPECT(d = RESUME(), "CONNACK present");
    d->is_blocked = true;
    cluster_lose(NULL);
    cluster_pass_ms(SAVE_MS);
    d->is_blocked = false;
    EXPECT(d, _i ? "PUBLISH#1 q1 dup t=1; PUBLISH#2 q1 dup t=3"
                 : "PUBLISH#1 q1 dup t=1; PUBLISH t=2");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, order_setup, cluster_teardown);
    tcase_add_test(tc, a_record_shows_the_lowest_partition_count_that_maps_its_key);
    tcase_add_loop_test(tc, a_backlog_keeps_its_order_when_partitions_are_added, 0, 2);
    tcase_add_test(tc, a_key_that_moves_between_old_partitions_keeps_its_order);
    tcase_add_test(tc, a_backlog_that_spans_two_connections_ends_with_the_newer_state);
    tcase_add_test(
        tc, a_resumed_session_gets_the_present_value_of_a_retained_message_that_is_owed);
    tcase_add_test(tc, a_retained_message_is_sent_again_after_the_records_before_it);
    tcase_add_loop_test(tc, a_message_that_is_sent_again_is_followed_by_the_newer_state,
                        0, 2);
    tcase_add_test(tc, a_slow_client_gets_its_queue_before_a_key_that_has_moved);
    tcase_add_test(tc, retained_messages_come_after_the_backlog_and_before_later_records);
}
