/* SPDX-License-Identifier: Apache-2.0
 *
 * Reading topics for subscribers, while clients fall behind and logs change. */
#include "broker/core/metadata/image.h"
#include "broker/core/mqtt/client_inner.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

static bool damages_payloads, renews_checksums, marks_all_as_restored;
static size_t decompressed_bytes; /* of every compressed batch */

struct bytes __real_gateway_payload(struct gateway_step *s);
struct bytes __wrap_gateway_payload(struct gateway_step *s);
bool __wrap_restore_has_marked(const struct batch *b);
enum status __real_iterate_begin(struct iterate *it, struct bytes data, size_t limit);
enum status __wrap_iterate_begin(struct iterate *it, struct bytes data, size_t limit);

enum status __wrap_iterate_begin(struct iterate *it, struct bytes data, size_t limit)
{
    return __real_iterate_begin(it, data, limit < decompressed_bytes ? 0 : limit);
}

struct bytes __wrap_gateway_payload(struct gateway_step *s)
{
    const struct bytes payload = __real_gateway_payload(s);

    if (damages_payloads && payload.len > 0)
        ((uint8_t *)payload.data)[payload.len - 1] = '!';
    if (renews_checksums && payload.len > 0)
        batch_stamp_producer((uint8_t *)payload.data, payload.len, -1, -1, -1);
    return payload;
}

bool __wrap_restore_has_marked(const struct batch *b)
{
    return marks_all_as_restored;
}

static void hub_setup(void)
{
    thresholds_set("broker/core/mqtt/delivery/outbox.c", "OUTBOX_MESSAGES", 4);
    thresholds_set("broker/core/mqtt/delivery/tail.c", "TAIL_FETCH_BYTES", 256);
    cluster_setup();
}

START_TEST(slow_clients_catch_up_in_order_and_delay_no_other)
{
    struct writer expected = writer_growing();
    struct device *d[3];

    for (size_t i = 0; i < 3; i++)
        d[i] = cluster_subscribe(CONNECT(text_of_length(i + 1)), "t", 0);
    for (size_t i = 0; i < 16; i++) {
        d[1]->is_blocked = i >= 5;
        d[2]->is_blocked = true;
        STORE("t", text_of_length(30 + i));
        write_format(&expected, "%sPUBLISH t=<%zu>", i > 0 ? "; " : "", 30 + i);
    }
    write_u8(&expected, 0);
    EXPECT(d[0], (char *)expected.data);
    ck_assert_uint_eq(d[2]->client->outbox.count, 4);
    d[1]->is_blocked = d[2]->is_blocked = false;
    EXPECT(d[1], (char *)expected.data);
    EXPECT(d[2], (char *)expected.data);
    ck_assert_uint_eq(SLIST_FIRST(&d[0]->client->subscriber.interests)
                          ->topic->partitions[0]
                          .cursors.groups[0]
                          ->count,
                      3);
    writer_release(&expected);
}
END_TEST

START_TEST(a_scan_passes_over_a_client_that_has_no_room)
{
    struct device *full = cluster_subscribe(CONNECT("a"), "t", 0);
    struct device *reading = cluster_subscribe(CONNECT("b"), "t", 0);
    const char *all =
        "PUBLISH t=; PUBLISH t=x; PUBLISH t=xx; PUBLISH t=xxx; PUBLISH t=xxxx";

    full->is_blocked = reading->is_blocked = true;
    for (size_t i = 0; i < 5; i++)
        STORE("t", text_of_length(i));
    fleet_calls(fleet, RPC_RELAY);
    cluster_settle();
    ck_assert_uint_eq(fleet_calls(fleet, RPC_RELAY), 0);
    reading->is_blocked = false;
    EXPECT(reading, all);
    full->is_blocked = false;
    EXPECT(full, all);
}
END_TEST

START_TEST(a_record_is_delivered_if_its_key_is_a_name_that_belongs_in_its_topic)
{
    static const char *const keys[] = {NULL, "a/+", "elsewhere", "t"};
    struct device *d = CONNECT("a");

    cluster_configure("mqtt.rules", "elsewhere=second");
    cluster_subscribe(d, "#", 2);
    for (size_t i = 0; i < 4; i++)
        cluster_produce((struct ask_batch){.key = keys[i], .bytes = 30});
    EXPECT(d, "PUBLISH#1 q2 t=<30>");
}
END_TEST

START_TEST(restored_records_are_not_delivered)
{
    struct device *d = CONNECT("a");

    image_topic(cluster_node(GATEWAY)->image, bytes_of("mqtt"))->is_restored = true;
    cluster_subscribe(d, "t", 0);
    marks_all_as_restored = true;
    STORE("t", "restored");
    marks_all_as_restored = false;
    STORE("t", "new");
    EXPECT(d, "PUBLISH t=new");
}
END_TEST

START_TEST(new_partitions_and_a_recreated_topic_are_read_from_their_start)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "t", 0);

    STORE("t", "1");
    cluster_add_partitions(3);
    cluster_produce((struct ask_batch){.partition = 2, .key = "t", .bytes = 30});
    EXPECT(d, "PUBLISH t=1; PUBLISH t=<30>");
    cluster_delete_topic("mqtt");
    cluster_create_topic("mqtt");
    STORE("t", "2");
    EXPECT(d, "PUBLISH t=2");
}
END_TEST

START_TEST(a_fetch_from_a_former_leader_is_given_up_before_its_timeout)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "t", 0);

    fleet_cut(fleet, GATEWAY, LEADER);
    fleet_move(fleet, "mqtt", (int32_t[]){COORDINATOR}, 1);
    cluster_pass_ms(2000);
    STORE("t", "x");
    EXPECT(d, "PUBLISH t=x");
}
END_TEST

START_TEST(deleted_records_are_counted_as_skipped)
{
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1);

    if (_i)
        cluster_drop(d);
    fleet_cut(fleet, GATEWAY, LEADER);
    for (size_t i = 1; i <= 3; i++)
        STORE("t", text_of_length(i), .qos = 1);
    ask_trim(fleet_wire(fleet, COORDINATOR), "mqtt", 0, 2);
    cluster_pass_ms(MQTT_ASK_MS);
    fleet_heal(fleet);
    d = _i ? OPEN("a", .expiry_s = HOUR_S) : d;
    cluster_pass_ms(MQTT_ASK_MS + 1000);
    EXPECT(d, _i ? "CONNACK present; PUBLISH#1025 q1 t=xxx" : "PUBLISH#1 q1 t=xxx");
    ck_assert_uint_eq(cluster_metric(GATEWAY, METRIC_MQTT_SKIPPED), 2);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(fleet, GATEWAY)),
                    "the client a may have missed messages: offsets 0 to 1 of mqtt/0");
    cluster_pass_ms(1000);
    ck_assert(cluster_has_problem(GATEWAY, PROBLEM_MQTT_MESSAGES_EXPIRED));
}
END_TEST

START_TEST(the_start_of_a_restored_topic_is_no_loss)
{
    cluster_drop(cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1));
    STORE("t", "before the backup's start", .qos = 1);
    ask_trim(fleet_wire(fleet, COORDINATOR), "mqtt", 0, 1);
    cluster_pass_ms(1000);
    image_topic(cluster_node(GATEWAY)->image, bytes_of("mqtt"))->is_restored = true;
    STORE("t", "x", .qos = 1);
    EXPECT(OPEN("a", .expiry_s = HOUR_S), "CONNACK present; PUBLISH#1025 q1 t=x");
    ck_assert_uint_eq(cluster_metric(GATEWAY, METRIC_MQTT_SKIPPED), 0);
}
END_TEST

static void lose_last_batch(void)
{
    fleet_stop(fleet, LEADER);
    fake_media_tear(fake_wire_media(fleet_wire(fleet, LEADER)),
                    image_topic(cluster_node(GATEWAY)->image, bytes_of("mqtt"))->id.id);
    fleet_start(fleet, LEADER);
    cluster_pass_ms(4000);
}

START_TEST(a_later_record_is_not_sent_in_place_of_a_missing_one)
{
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1);

    STORE("t", "lost", .qos = 1);
    cluster_drop(d);
    lose_last_batch();
    cluster_produce((struct ask_batch){.key = NULL});
    cluster_produce((struct ask_batch){.key = "t", .bytes = 30});
    EXPECT(OPEN("a", .expiry_s = HOUR_S), "CONNACK present; PUBLISH#1026 q1 t=<30>");
}
END_TEST

/* With or without an open exchange, and with or without a live tail. */
START_TEST(an_offline_session_gets_the_records_that_replace_lost_ones)
{
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1);

    if (_i / 2)
        cluster_subscribe(CONNECT("b"), "other", 0);
    STORE("t", "kept");
    STORE("t", "lost", .qos = _i % 2 == 1);
    cluster_drop(d);
    lose_last_batch();
    cluster_produce((struct ask_batch){.key = "t", .bytes = 30});
    cluster_produce((struct ask_batch){.key = "t", .bytes = 31});
    EXPECT(OPEN("a", .expiry_s = HOUR_S),
           _i % 2 ? "CONNACK present; PUBLISH#1026 q1 t=<30>; PUBLISH#1027 q1 t=<31>"
                  : "CONNACK present; PUBLISH#1025 q1 t=<30>; PUBLISH#1026 q1 t=<31>");
}
END_TEST

START_TEST(a_session_beyond_a_divergence_gets_the_retained_message_last)
{
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1);

    STORE("t", "kept");
    for (int i = 0; i < 3; i++)
        PUBLISH(d, "other", "lost");
    cluster_drop(d);
    lose_last_batch();
    STORE("t", "1", .qos = 1);
    STORE("t", "2", .qos = 1, .retain = true);
    fleet_cut(fleet, GATEWAY, LEADER);
    EXPECT(d = OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    device_subscribe(d, "t", 1, 0);
    EXPECT(d, "SUBACK 1");
    fleet_heal(fleet);
    cluster_pass_ms(MQTT_ASK_MS);
    EXPECT(d, "PUBLISH#1025 q1 t=1; PUBLISH#1026 q1 t=2; PUBLISH#1027 q1 retain t=2");
}
END_TEST

static bool removes_epochs;

struct read_place __real_mqtt_position_get(const Leat__MqttPosition *p, size_t partition);
struct read_place __wrap_mqtt_position_get(const Leat__MqttPosition *p, size_t partition);

struct read_place __wrap_mqtt_position_get(const Leat__MqttPosition *p, size_t partition)
{
    Leat__MqttPosition released = *p;

    released.n_epochs = 0;
    return __real_mqtt_position_get(removes_epochs ? &released : p, partition);
}

START_TEST(a_position_without_an_epoch_goes_on_at_the_end_of_a_shorter_log)
{
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1);

    STORE("t", "kept");
    STORE("t", "lost");
    cluster_drop(d);
    lose_last_batch();
    removes_epochs = true;
    EXPECT(d = OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    removes_epochs = false;
    PUBLISH(d, "t", "new");
    EXPECT(d, "PUBLISH t=new");
}
END_TEST

/* The client is connected, or offline with or without an open exchange. */
START_TEST(after_a_log_has_lost_its_end_delivery_continues_there)
{
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1);

    STORE("t", "kept");
    STORE("t", "lost", .qos = _i == 2);
    ASSERT_CONTAINS(device_received(d), "t=lost");
    if (_i > 0)
        cluster_drop(d);
    lose_last_batch();
    if (_i > 0)
        EXPECT(d = OPEN("a", .expiry_s = HOUR_S), "CONNACK present");
    ck_assert_int_eq(cluster_log_end("mqtt"), 1);
    PUBLISH(d, "t", "new");
    EXPECT(d, "PUBLISH t=new");
    ck_assert_uint_eq(d->client->outbox.open_count, 0);
}
END_TEST

START_TEST(a_batch_with_a_wrong_checksum_is_fetched_again_after_a_pause)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "t", 0);

    damages_payloads = true;
    STORE("t", "x");
    fleet_calls(fleet, RPC_RELAY);
    EXPECT(d, "");
    ck_assert_uint_le(fleet_calls(fleet, RPC_RELAY), 2);
    damages_payloads = false;
    EXPECT(d, "PUBLISH t=x");
}
END_TEST

START_TEST(a_batch_that_is_too_large_to_decompress_is_skipped_and_logged)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "t", 0);

    decompressed_bytes = 65 << 20;
    cluster_produce((struct ask_batch){.key = "t", .bytes = 1000, .codec = CODEC_GZIP});
    STORE("t", "next");
    EXPECT(d, "PUBLISH t=next");
    ck_assert_uint_eq(cluster_metric(GATEWAY, METRIC_MQTT_SKIPPED), 1);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(fleet, GATEWAY)),
                    "offset 0 of mqtt/0: the batch decompresses");
}
END_TEST

START_TEST(a_batch_with_a_valid_checksum_and_invalid_records_is_skipped)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "t", 0);

    damages_payloads = renews_checksums = true;
    cluster_produce((struct ask_batch){.key = "t"});
    damages_payloads = renews_checksums = false;
    STORE("t", "next");
    EXPECT(d, "PUBLISH t=next");
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(fleet, GATEWAY)),
                    status_text(STATUS_CORRUPT_MESSAGE));
}
END_TEST

START_TEST(a_large_compressed_batch_waits_for_memory)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "t", 0);
    struct memory_shard *memory = node_memory(cluster_node(GATEWAY));
    struct memory_hold others = {0};

    memory_hold_set(memory, &others, MEMORY_LIMIT);
    decompressed_bytes = 20 << 20;
    cluster_produce((struct ask_batch){.key = "u", .bytes = 1000, .codec = CODEC_GZIP});
    STORE("t", "next");
    cluster_pass_ms(1000);
    EXPECT(d, "");
    memory_hold_set(memory, &others, 0);
    EXPECT(d, "PUBLISH t=next");
    ck_assert_uint_eq(cluster_metric(GATEWAY, METRIC_MQTT_SKIPPED), 0);
}
END_TEST

START_TEST(a_batch_above_the_maximum_closes_its_subscribers_and_is_not_skipped)
{
    struct device *d = cluster_subscribe(CONNECT("a", .expiry_s = HOUR_S), "t", 1);
    struct memory_account *account = cluster_node(GATEWAY)->o.memory;
    size_t state = 0;

    memory_charge(account, MEMORY_PARTITIONS, &state, MEMORY_LIMIT);
    cluster_settle();
    decompressed_bytes = 17 << 20;
    cluster_produce((struct ask_batch){.key = "u", .bytes = 1000, .codec = CODEC_GZIP});
    STORE("t", "next", .qos = 1);
    cluster_pass_ms(3000);
    EXPECT(d, "DISCONNECT 97; closed");
    memory_charge(account, MEMORY_PARTITIONS, &state, 0);
    cluster_settle();
    EXPECT(OPEN("a", .expiry_s = HOUR_S), "CONNACK present; PUBLISH#1025 q1 t=next");
    ck_assert_uint_eq(cluster_metric(GATEWAY, METRIC_MQTT_SKIPPED), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, hub_setup, cluster_teardown);
    tcase_add_test(tc, slow_clients_catch_up_in_order_and_delay_no_other);
    tcase_add_test(tc, a_scan_passes_over_a_client_that_has_no_room);
    tcase_add_test(tc,
                   a_record_is_delivered_if_its_key_is_a_name_that_belongs_in_its_topic);
    tcase_add_test(tc, restored_records_are_not_delivered);
    tcase_add_test(tc, the_start_of_a_restored_topic_is_no_loss);
    tcase_add_test(tc, new_partitions_and_a_recreated_topic_are_read_from_their_start);
    tcase_add_test(tc, a_fetch_from_a_former_leader_is_given_up_before_its_timeout);
    tcase_add_loop_test(tc, deleted_records_are_counted_as_skipped, 0, 2);
    tcase_add_test(tc, a_later_record_is_not_sent_in_place_of_a_missing_one);
    tcase_add_test(tc, a_session_beyond_a_divergence_gets_the_retained_message_last);
    tcase_add_loop_test(tc, an_offline_session_gets_the_records_that_replace_lost_ones, 0,
                        4);
    tcase_add_test(tc, a_position_without_an_epoch_goes_on_at_the_end_of_a_shorter_log);
    tcase_add_loop_test(tc, after_a_log_has_lost_its_end_delivery_continues_there, 0, 3);
    tcase_add_test(tc, a_batch_with_a_wrong_checksum_is_fetched_again_after_a_pause);
    tcase_add_test(tc, a_batch_that_is_too_large_to_decompress_is_skipped_and_logged);
    tcase_add_test(tc, a_batch_with_a_valid_checksum_and_invalid_records_is_skipped);
    tcase_add_test(tc, a_large_compressed_batch_waits_for_memory);
    tcase_add_test(tc,
                   a_batch_above_the_maximum_closes_its_subscribers_and_is_not_skipped);
}
