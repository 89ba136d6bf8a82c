/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * Which value of a setting that removes data applies. Broker 1 asks; brokers 1 to 3 are
 * registered. */
#include "broker/core/cluster/findings.h"
#include "broker/core/metadata/image_deletion.h"
#include "broker/core/metadata/image_topic.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

static const int64_t WEEK_MS = INT64_C(7) * 24 * 3600 * 1000;

static struct image image;
static struct config configs[4];

static enum status apply_to(struct image *to, int64_t offset,
                            const Leat__Metadata__Record *r)
{
    uint8_t packed[512];

    return image_apply(to, offset,
                       (struct bytes){packed, leat__metadata__record__pack(r, packed)},
                       NULL);
}

static enum status report_record(Leat__Metadata__DeletionSettings *settings)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;

    r.kind_case = LEAT__METADATA__RECORD__KIND_DELETION_SETTINGS;
    r.deletion_settings = settings;
    return apply_to(&image, image.applied, &r);
}

static void report(int32_t id, bool must_restore)
{
    const struct deletion_settings s = deletion_settings_of(&configs[id]);
    Leat__Metadata__DeletionSettings record =
        deletion_settings_record(&s, id, must_restore);

    ck_assert_int_eq(report_record(&record), STATUS_OK);
    ck_assert_int_eq(image_has_deletion_settings(image_broker(&image, id), &s),
                     !must_restore);
}

static void set(int32_t id, const char *key, const char *value, enum config_origin origin)
{
    char why[160];

    ck_assert(!config_set(&configs[id], bytes_of(key), value, origin, why));
    report(id, false);
}

static void setup(void)
{
    uint8_t uuid[UUID_BYTES] = {1};

    image_init(&image);
    for (int32_t id = 1; id <= 3; id++) {
        Leat__Metadata__Broker b = LEAT__METADATA__BROKER__INIT;

        b.node_id = id;
        b.incarnation = b.directory_id = (ProtobufCBinaryData){UUID_BYTES, uuid};
        b.host = (char *)"h";
        b.port = 1;
        ck_assert(!image_apply_broker(&image, id, &b));
        config_init(&configs[id]);
    }
}

static void teardown(void)
{
    for (int32_t id = 1; id <= 3; id++)
        config_release(&configs[id]);
    image_release(&image);
}

static int64_t in_force(enum deletion_key key)
{
    return image_deletion_value(&image, &configs[1], 1, key);
}

static const struct {
    enum deletion_key key;
    const char *own, *other;
    int64_t applies;
} pairs[] = {
    {DELETION_KEY_RETENTION_MS, "1s", "5s", 5000},
    {DELETION_KEY_RETENTION_MS, "5s", "1s", 5000},
    {DELETION_KEY_RETENTION_MS, "5s", "-1", -1},
    {DELETION_KEY_RETENTION_BYTES, "-1", "1G", -1},
    {DELETION_KEY_CLEANUP_POLICY, "compact,delete", "compact", CLEANUP_COMPACT},
    {DELETION_KEY_CLEANUP_POLICY, "delete", "compact", 0},
    {DELETION_KEY_DELETE_RETENTION_MS, "0", "1s", 1000},
    {DELETION_KEY_MIN_COMPACTION_LAG_MS, "0", "1s", 1000},
    {DELETION_KEY_UNCLEAN_ELECTION, "true", "false", 0},
    {DELETION_KEY_OFFSETS_RETENTION, "1m", "2m", 120000},
};

START_TEST(the_value_that_keeps_more_applies_and_is_reported)
{
    const char *name = deletion_key_name(pairs[_i].key);
    struct findings f = {0};

    set(1, name, pairs[_i].own, CONFIG_FROM_FILE);
    set(3, name, pairs[_i].other, _i % 2 ? CONFIG_FROM_FILE : CONFIG_FROM_DYNAMIC);
    ck_assert_int_eq(in_force(pairs[_i].key), pairs[_i].applies);
    findings_add_brokers(&f, &image);
    ck_assert_int_eq(f.rows[0].kind, PROBLEM_SETTINGS_DIFFER);
    ck_assert_str_eq(f.rows[0].place, name);
    ck_assert_ptr_nonnull(strstr(f.rows[0].detail, "and broker 3 has"));
    ck_assert_int_ne(f.rows[1].kind, PROBLEM_SETTINGS_DIFFER);
    findings_release(&f);
}
END_TEST

START_TEST(a_topics_own_value_and_other_settings_are_not_merged)
{
    struct topic topic = {0};
    char why[160];

    set(2, "retention.ms", "-1", CONFIG_FROM_FILE);
    set(2, "segment.ms", "1s", CONFIG_FROM_FILE);
    ck_assert_int_eq(
        image_topic_value(&image, &configs[1], 1, &topic, TOPIC_KEY_RETENTION_MS), -1);
    ck_assert_int_eq(
        image_topic_value(&image, &configs[1], 1, &topic, TOPIC_KEY_SEGMENT_MS), WEEK_MS);
    ck_assert(!topic_config_set(&topic.config, bytes_of("retention.ms"), "5", why));
    ck_assert_int_eq(
        image_topic_value(&image, &configs[1], 1, &topic, TOPIC_KEY_RETENTION_MS), 5);
}
END_TEST

START_TEST(a_cluster_wide_value_replaces_configured_ones_of_brokers_that_are_down)
{
    Leat__Metadata__ClusterSetting all = LEAT__METADATA__CLUSTER_SETTING__INIT;

    set(2, "retention.ms", "-1", CONFIG_FROM_FILE);
    all.key = (char *)"retention.ms";
    all.value = (char *)"1s";
    image_apply_setting(&image, &all);
    config_follow_cluster(&configs[1], image.settings, image.setting_count);
    ck_assert_int_eq(in_force(DELETION_KEY_RETENTION_MS), 1000);
    set(3, "retention.ms", "2s", CONFIG_FROM_DYNAMIC);
    ck_assert_int_eq(in_force(DELETION_KEY_RETENTION_MS), 2000);
}
END_TEST

static void apply_snapshot_record(void *to, struct bytes record)
{
    ck_assert_int_eq(image_apply(to, -1, record, NULL), STATUS_OK);
}

START_TEST(a_broker_with_a_new_directory_applies_and_restores_what_it_had)
{
    struct image copy;

    set(1, "retention.ms", "-1", CONFIG_FROM_DYNAMIC);
    report(1, true);
    config_release(&configs[1]);
    config_init(&configs[1]);
    ck_assert(!config_set(&configs[1], bytes_of("offsets.retention.ms"), "1m",
                          CONFIG_FROM_DYNAMIC, (char[160]){0}));
    image_init(&copy);
    image_snapshot(&image, apply_snapshot_record, &copy);
    image_release(&image);
    image = copy;
    ck_assert_int_eq(in_force(DELETION_KEY_RETENTION_MS), -1);
    ck_assert(
        !deletion_settings_restore(&image_broker(&image, 1)->settings, &configs[1]));
    ck_assert_int_eq(deletion_key_value(DELETION_KEY_RETENTION_MS, &configs[1]), -1);
    ck_assert_int_eq(deletion_key_value(DELETION_KEY_OFFSETS_RETENTION, &configs[1]),
                     WEEK_MS);
}
END_TEST

START_TEST(a_record_needs_its_broker_and_all_values_in_range)
{
    struct deletion_settings s = deletion_settings_of(&configs[1]);
    Leat__Metadata__DeletionSettings record =
        deletion_settings_record(&s, _i == 0 ? 9 : 1, false);

    record.n_dynamic -= _i == 1;
    s.configured[DELETION_KEY_CLEANUP_POLICY] = _i == 2 ? 4 : 3;
    s.dynamic[DELETION_KEY_RETENTION_MS] = -2;
    record.dynamic_set = _i == 3;
    ck_assert_int_eq(report_record(&record), _i == 4 ? STATUS_OK : STATUS_CORRUPT);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, the_value_that_keeps_more_applies_and_is_reported, 0,
                        sizeof pairs / sizeof *pairs);
    tcase_add_test(tc, a_topics_own_value_and_other_settings_are_not_merged);
    tcase_add_test(
        tc, a_cluster_wide_value_replaces_configured_ones_of_brokers_that_are_down);
    tcase_add_test(tc, a_broker_with_a_new_directory_applies_and_restores_what_it_had);
    tcase_add_loop_test(tc, a_record_needs_its_broker_and_all_values_in_range, 0, 5);
}
