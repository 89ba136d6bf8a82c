/* SPDX-License-Identifier: Apache-2.0
 *
 * Deliveries while memory is short (broker/core/mqtt/README.md, "Memory of deliveries").
 */
#include "broker/core/gateway/shared_bytes.h"
#include "broker/core/mqtt/client_inner.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

enum { LARGE = 200000 };

static struct memory_hold others = {.kind = MEMORY_OUTPUT};

/* Other connections take all memory, in the lane of medium items. */
static void fill_output(bool is_full)
{
    memory_hold_set(node_memory(cluster_node(GATEWAY)), &others,
                    is_full ? MEMORY_LIMIT : 0);
}

static void delivery_teardown(void)
{
    fill_output(false);
    cluster_teardown();
}

START_TEST(a_blocked_client_gives_its_queue_back_and_reads_it_again)
{
    struct device *live = cluster_subscribe(CONNECT("a"), "t", 0), *paging = CONNECT("b");

    live->is_blocked = paging->is_blocked = true;
    STORE("t", "1", .retain = true);
    cluster_subscribe(paging, "t", 0);
    cluster_pass_ms(1000);
    ck_assert_uint_eq(live->client->outbox.count + paging->client->outbox.count, 2);
    fill_output(true);
    cluster_pass_ms(1000);
    STORE("t", "2");
    ck_assert_uint_eq(cluster_delivery_bytes() - others.bytes, 0);
    live->is_blocked = paging->is_blocked = false;
    EXPECT(live, "PUBLISH t=1; PUBLISH t=2");
    EXPECT(paging, "PUBLISH retain t=1; PUBLISH t=2");
}
END_TEST

START_TEST(large_messages_wait_for_memory_and_small_ones_do_not)
{
    struct device *a = cluster_subscribe(CONNECT("a"), "large", 0);
    struct device *b = cluster_subscribe(CONNECT("b"), "large", 0);
    struct device *c = cluster_subscribe(CONNECT("c"), "small", 0);

    fill_output(true);
    STORE("large", text_of_length(LARGE));
    STORE("large", text_of_length(LARGE + 1));
    STORE("small", "x");
    EXPECT(c, "PUBLISH small=x");
    fleet_calls(fleet, RPC_RELAY);
    EXPECT(a, "");
    ck_assert_uint_eq(fleet_calls(fleet, RPC_RELAY), 0);
    fill_output(false);
    EXPECT(a, "PUBLISH large=<200000>; PUBLISH large=<200001>");
    EXPECT(b, "PUBLISH large=<200000>; PUBLISH large=<200001>");
}
END_TEST

START_TEST(a_client_that_catches_up_shares_the_copy_of_another)
{
    struct device *slow = cluster_subscribe(CONNECT("a"), "t", 1);
    struct device *late = cluster_subscribe(CONNECT("b", .expiry_s = HOUR_S), "t", 1);

    slow->is_blocked = late->is_blocked = true;
    STORE("t", text_of_length(LARGE), .qos = 1);
    late = OPEN("b", .expiry_s = HOUR_S);
    late->is_blocked = true;
    cluster_pass_ms(500);
    ck_assert_uint_eq(slow->client->outbox.count + late->client->outbox.count, 2);
    ck_assert_uint_eq(cluster_delivery_bytes() / LARGE, 1);
}
END_TEST

START_TEST(only_a_page_with_a_large_message_waits)
{
    struct device *a = CONNECT("a"), *b = CONNECT("b");

    STORE("1", "x", .retain = true);
    STORE("2", text_of_length(LARGE), .retain = true);
    fill_output(true);
    device_subscribe(a, "#", 0, 0);
    device_subscribe(b, "1", 0, 0);
    EXPECT(a, "SUBACK 0; PUBLISH retain 1=x");
    EXPECT(b, "SUBACK 0; PUBLISH retain 1=x");
    fill_output(false);
    EXPECT(a, "PUBLISH retain 2=<200000>");
}
END_TEST

START_TEST(a_large_message_needs_memory_to_be_sent_again)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S);

    if (_i)
        STORE("t", text_of_length(LARGE), .qos = 1, .retain = true);
    device_subscribe(d, "t", 1, 0);
    cluster_settle();
    if (!_i)
        STORE("t", text_of_length(LARGE), .qos = 1);
    fill_output(true);
    EXPECT(d = OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    fill_output(false);
    EXPECT(d, _i ? "PUBLISH#1 q1 dup retain t=<200000>" : "PUBLISH#1 q1 dup t=<200000>");
}
END_TEST

START_TEST(clients_share_a_large_retained_message_until_it_is_sent)
{
    struct device *a = CONNECT("a"), *b = CONNECT("b");

    STORE("t", text_of_length(LARGE), .retain = true);
    a->is_blocked = b->is_blocked = true;
    cluster_subscribe(a, "t", 0);
    cluster_pass_ms(1000);
    cluster_subscribe(b, "t", 0);
    ck_assert_uint_eq(cluster_delivery_bytes() / LARGE, 1);
    a->is_blocked = b->is_blocked = false;
    cluster_pass_ms(1000);
    EXPECT(a, "PUBLISH retain t=<200000>");
    EXPECT(b, "PUBLISH retain t=<200000>");
    ck_assert_uint_eq(cluster_delivery_bytes() - others.bytes, 0);
}
END_TEST

START_TEST(a_wait_that_expires_begins_again)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "t", 0);

    fill_output(true);
    STORE("t", text_of_length(LARGE));
    cluster_pass_ms(MEMORY_WAIT_MS + 1000);
    EXPECT(d, "");
    fill_output(false);
    EXPECT(d, "PUBLISH t=<200000>");
}
END_TEST

START_TEST(an_unused_grant_is_returned)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "t", 0);

    fill_output(true);
    STORE("t", text_of_length(LARGE));
    device_unsubscribe(d, "t");
    cluster_settle();
    fill_output(false);
    cluster_pass_ms(MQTT_ASK_MS - 1000);
    ck_assert_uint_eq(cluster_delivery_bytes(), LARGE + 1);
    cluster_pass_ms(2500);
    ck_assert_uint_eq(cluster_delivery_bytes(), 0);
}
END_TEST

START_TEST(a_small_message_of_another_topic_passes_one_that_waits)
{
    struct device *d = CONNECT("a");

    cluster_create_topic("other");
    cluster_configure("mqtt.rules", "small=other,#=mqtt");
    cluster_subscribe(d, "#", 0);
    fill_output(true);
    STORE("large", text_of_length(LARGE));
    STORE("small", "x");
    EXPECT(d, "PUBLISH small=x");
    fill_output(false);
    EXPECT(d, "PUBLISH large=<200000>");
}
END_TEST

START_TEST(a_message_above_the_share_of_a_blocked_client_is_not_read_again_and_again)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "t", 0);

    d->is_blocked = true;
    STORE("t", text_of_length(LARGE));
    STORE("t", text_of_length(900000));
    cluster_settle();
    fleet_calls(fleet, RPC_RELAY);
    EXPECT(d, "");
    ck_assert_uint_eq(fleet_calls(fleet, RPC_RELAY), 0);
    ck_assert_uint_eq(cluster_delivery_bytes() / LARGE, 1);
    d->is_blocked = false;
    EXPECT(d, "PUBLISH t=<200000>; PUBLISH t=<900000>");
}
END_TEST

START_TEST(unacknowledged_names_close_a_client_only_while_their_memory_is_wanted)
{
    struct device *a = CONNECT("a"), *b = CONNECT("b");

    STORE(text_of_length(20000), "x", .qos = 1, .retain = true);
    STORE("t/1", text_of_length(LARGE), .qos = 1, .retain = true);
    device_subscribe(a, "+", 1, 0);
    device_subscribe(b, "t/1", 1, 0);
    cluster_pass_ms(2 * (int64_t)MQTT_ASK_MS);
    ck_assert_uint_eq(a->client->outbox.open_count + b->client->outbox.open_count, 2);
    device_received(a);
    fill_output(true);
    cluster_pass_ms(1000);
    EXPECT(a, "DISCONNECT 97; closed");
    EXPECT(b, "SUBACK 1; PUBLISH#1 q1 retain t/1=<200000>");
}
END_TEST

START_TEST(a_message_above_the_maximum_is_an_error_and_a_noted_refusal)
{
    struct device *d = CONNECT("a");

    ck_assert(
        !mqtt_outbox_reserve(d->client, &(struct memory_hold){0}, MEMORY_LIMIT / 2));
    ck_assert(memory_take_refusal(cluster_node(GATEWAY)->o.memory, MEMORY_REQUESTS));
    cluster_pass_ms(1000);
    EXPECT(d, "DISCONNECT 97; closed");
}
END_TEST

START_TEST(a_delivery_is_not_counted_again_by_connections)
{
    const struct mqtt_content content = {.message.topic = bytes_of("t")};
    struct mqtt_delivery *d = mqtt_delivery_new(cluster_node(GATEWAY), &content);

    ck_assert(shared_bytes_has(&d->bytes));
    mqtt_delivery_unref(d);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_setup, delivery_teardown);
    tcase_add_test(tc, a_blocked_client_gives_its_queue_back_and_reads_it_again);
    tcase_add_test(tc, large_messages_wait_for_memory_and_small_ones_do_not);
    tcase_add_test(tc, a_client_that_catches_up_shares_the_copy_of_another);
    tcase_add_test(tc, only_a_page_with_a_large_message_waits);
    tcase_add_loop_test(tc, a_large_message_needs_memory_to_be_sent_again, 0, 2);
    tcase_add_test(tc, clients_share_a_large_retained_message_until_it_is_sent);
    tcase_add_test(tc, a_wait_that_expires_begins_again);
    tcase_add_test(tc, an_unused_grant_is_returned);
    tcase_add_test(tc, a_small_message_of_another_topic_passes_one_that_waits);
    tcase_add_test(
        tc, a_message_above_the_share_of_a_blocked_client_is_not_read_again_and_again);
    tcase_add_test(tc,
                   unacknowledged_names_close_a_client_only_while_their_memory_is_wanted);
    tcase_add_test(tc, a_message_above_the_maximum_is_an_error_and_a_noted_refusal);
    tcase_add_test(tc, a_delivery_is_not_counted_again_by_connections);
}
