/* SPDX-License-Identifier: Apache-2.0
 *
 * How many records the scans read for returning sessions, and in which order. */
#include "broker/core/mqtt/delivery/hub.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

enum { SESSIONS = 8, RECORDS = 64 };

static size_t read_records, read_before_last;

void __real_mqtt_match_record(struct mqtt_topic *t, int32_t partition,
                              const struct batch *b, const struct record *r);
void __wrap_mqtt_match_record(struct mqtt_topic *t, int32_t partition,
                              const struct batch *b, const struct record *r);

void __wrap_mqtt_match_record(struct mqtt_topic *t, int32_t partition,
                              const struct batch *b, const struct record *r)
{
    if (bytes_equal(r->key, bytes_of("last")) && read_before_last == SIZE_MAX)
        read_before_last = read_records;
    read_records++;
    __real_mqtt_match_record(t, partition, b, r);
}

static void scan_setup(void)
{
    thresholds_set("broker/core/mqtt/delivery/tail.c", "TAIL_FETCH_BYTES", 256);
    thresholds_set("broker/core/mqtt/shard.c", "MQTT_SLICE_CLIENTS", 2);
    cluster_setup();
}

static void go_offline(size_t number, const char *filter)
{
    cluster_drop(cluster_subscribe(
        CONNECT(text_of_length(number + 1), .expiry_s = HOUR_S), filter, 1));
}

static void store_telemetry(size_t records)
{
    while (records-- > 0)
        cluster_produce((struct ask_batch){.key = "telemetry", .bytes = 150});
}

/* No record is read before all are back. */
static void return_together(struct device **all, size_t count)
{
    cluster_pass_ms(SAVE_MS + 1000); /* the live tail stops */
    LOSE(relay_request);
    while (count-- > 0)
        EXPECT(all[count] = OPEN(text_of_length(count + 1), .expiry_s = HOUR_S),
               "CONNACK present");
    read_records = 0;
    read_before_last = SIZE_MAX;
    cluster_lose(NULL);
}

/* They have left at one offset, or each at its own. */
START_TEST(sessions_that_return_together_share_one_scan)
{
    struct device *all[SESSIONS];

    for (size_t i = 0; i < SESSIONS; i++) {
        go_offline(i, "command");
        store_telemetry(_i ? 2 : 0);
    }
    STORE("command", "x", .qos = 1);
    store_telemetry(RECORDS - (_i ? 2 * SESSIONS : 0));
    return_together(all, SESSIONS);
    for (size_t i = 0; i < SESSIONS; i++)
        EXPECT(all[i], "PUBLISH#1025 q1 command=x");
    ck_assert_uint_ge(read_records, RECORDS);
    ck_assert_uint_le(read_records, RECORDS + SESSIONS);
}
END_TEST

START_TEST(a_small_backlog_does_not_wait_for_a_large_one)
{
    struct device *all[2];

    go_offline(0, "last");
    store_telemetry(RECORDS);
    go_offline(1, "last");
    store_telemetry(2);
    STORE("last", "x", .qos = 1);
    return_together(all, 2);
    EXPECT(all[0], "PUBLISH#1025 q1 last=x");
    EXPECT(all[1], "PUBLISH#1025 q1 last=x");
    ck_assert_uint_lt(read_before_last, RECORDS / 4);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scan_setup, cluster_teardown);
    tcase_add_loop_test(tc, sessions_that_return_together_share_one_scan, 0, 2);
    tcase_add_test(tc, a_small_backlog_does_not_wait_for_a_large_one);
}
