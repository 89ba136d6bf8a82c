/* SPDX-License-Identifier: Apache-2.0
 *
 * Deliveries while memory is short (broker/core/mqtt/README.md, "Memory of deliveries").
 */
#include "broker/core/mqtt/client_inner.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

enum { LARGE = 20000, SHORT = 100, CEILING = 200 };

/* As if the output of other connections took that percentage. */
static void set_load(size_t percent)
{
    static size_t added;
    struct node *n = cluster_node(GATEWAY);

    n->shared_bytes -= added;
    added = percent * (n->o.memory->plan.cache / 50 + 1);
    n->shared_bytes += added;
}

static void claim_setup(void)
{
    thresholds_set("broker/core/mqtt/claim.c", "SMALL_PAGES_MAX", 1);
    cluster_setup();
}

static void claim_teardown(void)
{
    set_load(0);
    cluster_teardown();
}

/* A client that asks for memory above the ceiling, and never uses its grant. */
static struct mqtt_claim *ask_for_bytes(struct device *d, size_t bytes)
{
    set_load(CEILING);
    ck_assert(!mqtt_claim_delivery(
        d->client, &(struct mqtt_delivery){.refs = 1, .bytes.len = bytes}));
    cluster_settle();
    return &d->client->claim;
}

START_TEST(a_blocked_client_gives_its_queue_back_and_reads_it_again)
{
    struct device *live = cluster_subscribe(CONNECT("a"), "t", 0), *paging = CONNECT("b");

    live->is_blocked = paging->is_blocked = true;
    STORE("t", "1", .retain = true);
    cluster_subscribe(paging, "t", 0);
    set_load(SHORT - 1);
    cluster_pass_ms(1000);
    ck_assert_uint_eq(live->client->outbox.count + paging->client->outbox.count, 2);
    set_load(SHORT);
    cluster_pass_ms(1000);
    STORE("t", "2");
    ck_assert_uint_eq(cluster_node(GATEWAY)->delivery_bytes, 0);
    live->is_blocked = paging->is_blocked = false;
    EXPECT(live, "PUBLISH t=1; PUBLISH t=2");
    EXPECT(paging, "PUBLISH retain t=1; PUBLISH t=2");
}
END_TEST

START_TEST(above_the_ceiling_one_claim_a_second_is_granted_by_age_and_size_in_turn)
{
    const struct mqtt_claim *first = ask_for_bytes(CONNECT("a"), LARGE);
    const struct mqtt_claim *oldest = ask_for_bytes(CONNECT("b"), 8 * LARGE);
    const struct mqtt_claim *middle = ask_for_bytes(CONNECT("c"), 4 * LARGE);
    const struct mqtt_claim *smallest = ask_for_bytes(CONNECT("d"), LARGE);

    ck_assert(first->state == MQTT_CLAIM_GRANTED && oldest->state == MQTT_CLAIM_WAITING);
    cluster_pass_ms(1000);
    ck_assert(oldest->state == MQTT_CLAIM_GRANTED &&
              smallest->state == MQTT_CLAIM_WAITING);
    cluster_pass_ms(1000);
    ck_assert(smallest->state == MQTT_CLAIM_GRANTED &&
              middle->state == MQTT_CLAIM_WAITING);
    set_load(0);
    cluster_settle();
    ck_assert_uint_eq(cluster_node(GATEWAY)->mqtt->reserved_bytes, 14 * LARGE);
    cluster_pass_ms(MQTT_ASK_MS + 1000);
    ck_assert_uint_eq(cluster_node(GATEWAY)->mqtt->reserved_bytes, 0);
}
END_TEST

START_TEST(large_messages_wait_for_a_claim_and_small_ones_do_not)
{
    struct device *a = cluster_subscribe(CONNECT("a"), "large", 0);
    struct device *b = cluster_subscribe(CONNECT("b"), "large", 0);
    struct device *c = cluster_subscribe(CONNECT("c"), "small", 0), *slow = CONNECT("d");

    ask_for_bytes(slow, LARGE);
    STORE("large", text_of_length(LARGE));
    STORE("large", text_of_length(LARGE + 1));
    STORE("small", "x");
    EXPECT(c, "PUBLISH small=x");
    fleet_calls(fleet, RPC_RELAY);
    EXPECT(a, "");
    ck_assert_uint_eq(fleet_calls(fleet, RPC_RELAY), 0);
    cluster_drop(slow);
    EXPECT(a, "PUBLISH large=<20000>; PUBLISH large=<20001>");
    EXPECT(b, "PUBLISH large=<20000>; PUBLISH large=<20001>");
}
END_TEST

START_TEST(small_pages_pass_the_claims_one_at_a_time)
{
    struct device *a = CONNECT("a"), *b = CONNECT("b"), *slow = CONNECT("c");

    STORE("1", "x", .retain = true);
    STORE("2", text_of_length(LARGE), .retain = true);
    ask_for_bytes(slow, LARGE);
    device_subscribe(a, "#", 0, 0);
    device_subscribe(b, "1", 0, 0);
    EXPECT(a, "SUBACK 0; PUBLISH retain 1=x");
    EXPECT(b, "SUBACK 0; PUBLISH retain 1=x");
    cluster_drop(slow);
    EXPECT(a, "PUBLISH retain 2=<20000>");
}
END_TEST

START_TEST(a_client_that_no_longer_wants_its_small_page_leaves_the_queue)
{
    struct device *a = CONNECT("a"), *b = CONNECT("b");
    uint32_t bytes_max;

    ask_for_bytes(CONNECT("c"), LARGE);
    ck_assert(mqtt_claim_page(a->client, 0, &bytes_max));
    ck_assert_uint_eq(bytes_max, 16384);
    ck_assert(!mqtt_claim_page(b->client, 0, &bytes_max));
    mqtt_claim_end_page(a->client);
    cluster_settle();
    memory_budget_update(cluster_node(GATEWAY)->o.memory,
                         (struct memory_sample){.process = MEMORY_LIMIT});
    ck_assert(mqtt_claim_page(a->client, 0, &bytes_max));
    ck_assert_uint_eq(bytes_max, 1);
}
END_TEST

START_TEST(a_large_message_needs_a_claim_to_be_sent_again)
{
    struct device *d = CONNECT("a", .expiry_s = HOUR_S), *slow = CONNECT("b");

    if (_i)
        STORE("t", text_of_length(LARGE), .qos = 1, .retain = true);
    device_subscribe(d, "t", 1, 0);
    cluster_settle();
    if (!_i)
        STORE("t", text_of_length(LARGE), .qos = 1);
    ask_for_bytes(slow, LARGE);
    EXPECT(d = OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    cluster_drop(slow);
    EXPECT(d, _i ? "PUBLISH#1 q1 dup retain t=<20000>" : "PUBLISH#1 q1 dup t=<20000>");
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
    ck_assert_uint_eq(cluster_node(GATEWAY)->delivery_bytes / LARGE, 1);
    a->is_blocked = b->is_blocked = false;
    cluster_pass_ms(1000);
    EXPECT(a, "PUBLISH retain t=<20000>");
    EXPECT(b, "PUBLISH retain t=<20000>");
    ck_assert_uint_eq(cluster_node(GATEWAY)->delivery_bytes, 0);
}
END_TEST

START_TEST(without_room_in_the_budget_a_claim_waits_for_the_previous_acknowledgement)
{
    struct device *a = CONNECT("a"), *b = CONNECT("b");
    const struct mqtt_claim *next;

    STORE("t", text_of_length(LARGE), .qos = 1, .retain = true);
    set_load(CEILING);
    device_subscribe(a, "t", 1, 0);
    EXPECT(a, "SUBACK 1; PUBLISH#1 q1 retain t=<20000>");
    cluster_node(GATEWAY)->o.memory->plan.limit = 1;
    next = ask_for_bytes(b, LARGE);
    cluster_pass_ms(5000);
    ck_assert_int_eq(next->state, MQTT_CLAIM_WAITING);
    device_ack(a, MQTT_PUBACK, 1);
    cluster_settle();
    ck_assert_int_eq(next->state, MQTT_CLAIM_GRANTED);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, claim_setup, claim_teardown);
    tcase_add_test(tc, a_blocked_client_gives_its_queue_back_and_reads_it_again);
    tcase_add_test(
        tc, above_the_ceiling_one_claim_a_second_is_granted_by_age_and_size_in_turn);
    tcase_add_test(tc, large_messages_wait_for_a_claim_and_small_ones_do_not);
    tcase_add_test(tc, small_pages_pass_the_claims_one_at_a_time);
    tcase_add_test(tc, a_client_that_no_longer_wants_its_small_page_leaves_the_queue);
    tcase_add_loop_test(tc, a_large_message_needs_a_claim_to_be_sent_again, 0, 2);
    tcase_add_test(tc, clients_share_a_large_retained_message_until_it_is_sent);
    tcase_add_test(
        tc, without_room_in_the_budget_a_claim_waits_for_the_previous_acknowledgement);
}
