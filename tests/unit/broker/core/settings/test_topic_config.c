/* SPDX-License-Identifier: Apache-2.0
 *
 * A topic keeps what was set on it and follows the broker in everything else. */
#include "broker/core/settings/topic_config.h"
#include "tests/support/suite.h"

#include <stdlib.h>

static char why[160];

START_TEST(unset_keys_follow_the_defaults)
{
    struct topic_config defaults = topic_config_fallback();
    struct topic_config topic = {0};

    ck_assert_int_eq(topic_config_get(&topic, &defaults, TOPIC_KEY_SEGMENT_BYTES),
                     1 << 30);
    defaults.value[TOPIC_KEY_SEGMENT_BYTES] = 1 << 20;
    ck_assert_int_eq(topic_config_get(&topic, &defaults, TOPIC_KEY_SEGMENT_BYTES),
                     1 << 20);
    ck_assert(!topic_config_set(&topic, bytes_of("segment.bytes"), "2M", why));
    ck_assert_int_eq(topic_config_get(&topic, &defaults, TOPIC_KEY_SEGMENT_BYTES),
                     2 << 20);
    ck_assert(!topic_config_set(&topic, bytes_of("segment.bytes"), NULL, why));
    ck_assert_int_eq(topic_config_get(&topic, &defaults, TOPIC_KEY_SEGMENT_BYTES),
                     1 << 20);
}
END_TEST

START_TEST(values_are_checked)
{
    static const struct {
        const char *key, *value;
        bool ok;
    } rows[] = {
        {"retention.ms", "-1", true},
        {"retention.ms", "-2", false},
        {"retention.ms", "7d", true},
        {"retention.bytes", "-1", true},
        {"segment.bytes", "-1", false},
        {"segment.ms", "1", true},
        {"segment.ms", "0", false},
        {"max.message.bytes", "0", true},
        {"index.interval.bytes", "0", true},
        {"segment.bytes", "64K", true},
        {"segment.bytes", "65535", false},
        {"cleanup.policy", "delete", true},
        {"cleanup.policy", "compact", true},
        {"cleanup.policy", "delete, Compact", true},
        {"cleanup.policy", "", true},
        {"cleanup.policy", "delete,keep", false},
        {"min.cleanable.dirty.ratio", "0.5", true},
        {"min.cleanable.dirty.ratio", "1.000001", false},
        {"min.cleanable.dirty.ratio", "-0.1", false},
        {"min.cleanable.dirty.ratio", "half", false},
        {"min.cleanable.dirty.ratio", "1E-", false},
        {"min.cleanable.dirty.ratio", "11e-1", false},
        {"min.cleanable.dirty.ratio", "1E-9223372036854775807", true},
        {"message.timestamp.type", "LogAppendTime", true},
        {"message.timestamp.type", "logappendtime", true},
        {"message.timestamp.type", "Later", false},
        {"compression.type", "producer", true},
        {"compression.type", "zstd", true},
        {"compression.type", "best", false},
        {"remote.storage.enable", "false", true},
        {"remote.storage.enable", "true", false},
        {"flush.ms", "max", true},
        {"leader.replication.throttled.replicas", "0:1,12:3", true},
        {"leader.replication.throttled.replicas", "*", true},
        {"leader.replication.throttled.replicas", "all", false},
        {"min.insync.replicas", "0", false},
        {"flush.messages", "10000", true},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct topic_config topic = {0};
        enum status st =
            topic_config_set(&topic, bytes_of(rows[i].key), rows[i].value, why);

        ck_assert_msg((st == STATUS_OK) == rows[i].ok, "%s = %s", rows[i].key,
                      rows[i].value);
        ck_assert((topic.set != 0) == rows[i].ok);
    }
}
END_TEST

START_TEST(lists_and_ratios_read_back)
{
    static const struct {
        enum topic_key key;
        const char *value, *shown;
        int64_t number;
    } rows[] = {
        {TOPIC_KEY_CLEANUP_POLICY, "delete, Compact,", "compact,delete",
         CLEANUP_COMPACT | CLEANUP_DELETE},
        {TOPIC_KEY_CLEANUP_POLICY, "compact", "compact", CLEANUP_COMPACT},
        {TOPIC_KEY_MIN_CLEANABLE_DIRTY_RATIO, "0.50", "0.5", RATIO_ONE / 2},
        {TOPIC_KEY_MIN_CLEANABLE_DIRTY_RATIO, "1", "1.0", RATIO_ONE},
        {TOPIC_KEY_MIN_CLEANABLE_DIRTY_RATIO, "0.33333333", "0.333333", 333333},
        {TOPIC_KEY_MIN_CLEANABLE_DIRTY_RATIO, "1.234567E-4", "0.000123", 123},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct topic_config topic = {0};
        char shown[64];

        ck_assert(!topic_config_set(&topic, bytes_of(topic_key_row(rows[i].key)->name),
                                    rows[i].value, why));
        ck_assert_int_eq(topic.value[rows[i].key], rows[i].number);
        topic_config_format(rows[i].key, rows[i].number, shown, sizeof shown);
        ck_assert_str_eq(shown, rows[i].shown);
    }
}
END_TEST

START_TEST(mistyped_key_is_told_the_nearest)
{
    struct topic_config topic = {0};

    ck_assert(topic_config_set(&topic, bytes_of("retention.m"), "1", why) ==
              STATUS_INVALID_CONFIG);
    ck_assert_str_eq(why, "unknown topic setting 'retention.m'; did you mean "
                          "'retention.ms'?");
}
END_TEST

START_TEST(fallbacks_are_legal_and_read_back)
{
    struct topic_config fallback = topic_config_fallback();

    for (unsigned i = 0; i < TOPIC_KEY_COUNT; i++) {
        struct topic_config topic = {0};
        char text[96];

        topic_config_format(i, fallback.value[i], text, sizeof text);
        ck_assert_msg(
            !topic_config_set(&topic, bytes_of(topic_key_row(i)->name), text, why), "%s",
            why);
        ck_assert_int_eq(topic.value[i], fallback.value[i]);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, unset_keys_follow_the_defaults);
    tcase_add_test(tc, values_are_checked);
    tcase_add_test(tc, lists_and_ratios_read_back);
    tcase_add_test(tc, mistyped_key_is_told_the_nearest);
    tcase_add_test(tc, fallbacks_are_legal_and_read_back);
}
