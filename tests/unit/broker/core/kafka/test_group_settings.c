/* SPDX-License-Identifier: Apache-2.0
 *
 * The settings of one group, and the interval between computations of its assignment. */
#include "broker/core/kafka/settings.h"
#include "broker/core/metadata/image_groups.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/kafka/consumers.h"

#include <stdio.h>
#include <string.h>

#define SESSION    "consumer.session.timeout.ms"
#define HEARTBEAT  "consumer.heartbeat.interval.ms"
#define ASSIGNMENT "consumer.assignment.interval.ms"

enum { INVALID_CONFIG = 40 };

static struct consumer a, b;

static void begin(void)
{
    consumers_begin();
    a = (struct consumer){.id = "a"};
    b = (struct consumer){.id = "b"};
}

/* "VALUE from SOURCE": 5 is the default, 8 the group's own setting. */
static const char *described(const char *group, const char *key)
{
    static char text[64];
    struct kafka_describe_configs_resource resource = {
        .type = KAFKA_RESOURCE_GROUP, .name = group, .keys = &key, .n_keys = 1};
    const struct kafka_describe_configs_request q = {.resources = &resource,
                                                     .n_resources = 1};
    const struct kafka_describe_configs_response *r =
        consumers_ask(KAFKA_DESCRIBE_CONFIGS, 4, &q);

    ck_assert_uint_eq(r->resources[0].n_configs, 1);
    snprintf(text, sizeof text, "%s from %d", r->resources[0].configs[0].value,
             r->resources[0].configs[0].source);
    return text;
}

START_TEST(setting_belongs_to_one_group_and_survives_a_restart)
{
    ck_assert_int_eq(consumers_configure("g", SESSION, "9000"), 0);
    ck_assert_int_eq(consumers_configure("g", HEARTBEAT, "1000"), 0);
    consumers_restart_broker();
    ck_assert_str_eq(described("g", SESSION), "9000 from 8");
    ck_assert_str_eq(described("h", SESSION), "45000 from 5");
    ck_assert_int_eq(consumers_configure("g", SESSION, NULL), 0);
    ck_assert_str_eq(described("g", SESSION), "45000 from 5");
    ck_assert_str_eq(described("g", HEARTBEAT), "1000 from 8");
}
END_TEST

START_TEST(invalid_settings_are_refused)
{
    static const char *const rows[][2] = {
        {"no.such.key", "1"},  {"no.such.key", NULL}, {SESSION, "soon"},
        {SESSION, "999"},      {SESSION, "1800001"},  {HEARTBEAT, "45000"},
        {ASSIGNMENT, "15001"}, {ASSIGNMENT, "-1"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        ck_assert_msg(consumers_configure("g", rows[i][0], rows[i][1]) == INVALID_CONFIG,
                      "row %zu", i);
    ck_assert_int_eq(consumers_configure("a\nb", SESSION, "9000"), 42);
    consumers_set_level(LEVEL_OF_CONSUMER_PROTOCOL - 1);
    ck_assert_int_eq(consumers_configure("g", SESSION, "9000"), INVALID_CONFIG);
    ck_assert_uint_eq(fake_wire_node(wire, 0)->image->group_configs.count, 0);
}
END_TEST

START_TEST(settings_can_be_validated_and_replaced)
{
    Leat__AlterGroupConfigRequest q = LEAT__ALTER_GROUP_CONFIG_REQUEST__INIT;

    consumers_configure("g", SESSION, "9000");
    q.group = "g";
    q.replace = true;
    q.validate_only = _i == 0;
    fake_wire_ask(wire, 0, RPC_ALTER_GROUP_CONFIG, &q.base, (struct bytes){0});
    fake_wire_run(wire);
    ck_assert_str_eq(described("g", SESSION), _i == 0 ? "9000 from 8" : "45000 from 5");
}
END_TEST

START_TEST(at_most_groups_max_groups_have_settings)
{
    fake_wire_config(wire)->values[CONFIG_GROUPS_MAX].number = 1;
    ck_assert_int_eq(consumers_configure("g", SESSION, "9000"), 0);
    ck_assert_int_eq(consumers_configure("h", SESSION, "9000"), 44);
    ck_assert_int_eq(consumers_configure("g", SESSION, "8000"), 0);
    ck_assert_int_eq(consumers_configure("g", SESSION, NULL), 0);
    ck_assert_int_eq(consumers_configure("h", SESSION, "9000"), 0);
}
END_TEST

START_TEST(changing_a_setting_needs_permission_for_the_group)
{
    consumers_enforce_acls();
    ck_assert_int_eq(consumers_configure("h", SESSION, "9000"), 30);
    ck_assert_int_eq(consumers_configure("g", SESSION, "9000"), 0);
}
END_TEST

START_TEST(group_with_settings_is_listed_as_a_resource)
{
    int8_t type = KAFKA_RESOURCE_GROUP;
    const struct kafka_list_config_resources_request q = {.types = &type, .n_types = 1};
    const struct kafka_list_config_resources_response *r;

    consumer_join(&a);
    consumers_configure("g", SESSION, "9000");
    consumers_configure("absent", SESSION, "9000");
    r = consumers_ask(KAFKA_LIST_CONFIG_RESOURCES, 1, &q);
    ck_assert_uint_eq(r->n_resources, 2);
    ck_assert_str_ne(r->resources[0].name, r->resources[1].name);
}
END_TEST

static void copy_record(void *image, struct bytes record)
{
    ck_assert_int_eq(image_apply(image, -1, record, NULL), STATUS_OK);
}

START_TEST(settings_are_in_the_metadata_snapshot)
{
    const struct group_config *config;
    struct image copy;

    consumers_configure("g", SESSION, "9000");
    consumers_configure("g", ASSIGNMENT, "0");
    image_init(&copy);
    image_snapshot(fake_wire_node(wire, 0)->image, copy_record, &copy);
    config = image_group_config(&copy, "g");
    ck_assert_uint_eq(config->set,
                      1 << GROUP_KEY_SESSION | 1 << GROUP_KEY_ASSIGNMENT_INTERVAL);
    ck_assert_int_eq(config->value[GROUP_KEY_SESSION], 9000);
    image_release(&copy);
}
END_TEST

static enum status apply_setting(const char *group, const char *key, int64_t value)
{
    Leat__Metadata__GroupSetting r = LEAT__METADATA__GROUP_SETTING__INIT;

    r.group = (char *)group;
    r.key = (char *)key;
    r.value = value;
    return image_apply_group_setting(fake_wire_node(wire, 0)->image, &r);
}

START_TEST(invalid_records_are_not_applied)
{
    ck_assert_int_eq(apply_setting("g", "newer.key", 1), STATUS_UNSUPPORTED_VERSION);
    ck_assert_int_eq(apply_setting("", SESSION, 1), STATUS_CORRUPT);
    ck_assert_int_eq(apply_setting("g", SESSION, -1), STATUS_CORRUPT);
    ck_assert_int_eq(apply_setting("g", SESSION, INT32_MAX + 1LL), STATUS_CORRUPT);
}
END_TEST

START_TEST(live_members_follow_changed_settings)
{
    consumer_join(&a);
    consumers_pass_ms(3000);
    consumer_report(&a);
    ck_assert_int_eq(a.interval_ms, 3000);
    consumers_configure("g", HEARTBEAT, "700");
    consumers_configure("g", SESSION, "5000");
    ck_assert_str_eq(consumer_report(&a), "unchanged");
    ck_assert_int_eq(a.interval_ms, 700);
    consumers_pass_ms(4999);
    ck_assert_uint_eq(consumers_describe()->n_members, 1);
    consumers_pass_ms(1);
    ck_assert_uint_eq(consumers_describe()->n_members, 0);
}
END_TEST

START_TEST(members_report_more_often_during_a_rebalance)
{
    consumer_join(&a);
    consumer_join(&b);
    consumers_pass_ms(3000);
    consumer_report(&b);
    ck_assert_int_eq(b.interval_ms, 300);
    consumer_report(&a);
    consumer_report(&a);
    ck_assert_str_eq(consumer_report(&b), "t 2 3");
    ck_assert_int_eq(b.interval_ms, 3000);
}
END_TEST

/* ---- the assignment interval ---- */

START_TEST(own_interval_applies_to_a_small_group)
{
    const struct kafka_consumer_group *g;

    consumers_configure("g", ASSIGNMENT, "2000");
    ck_assert_str_eq(consumer_join(&a), "t 0 1 2 3");
    consumer_join(&b);
    consumers_pass_ms(1999);
    ck_assert_str_eq(consumer_report(&a), "unchanged");
    g = consumers_describe();
    ck_assert_str_eq(g->state, "Assigning");
    ck_assert_int_lt(g->assignment_epoch, g->group_epoch);
    consumers_pass_ms(1);
    ck_assert_str_eq(consumer_report(&a), "t 0 1");
}
END_TEST

START_TEST(deleted_topic_is_not_assigned_within_the_interval)
{
    consumers_configure("g", ASSIGNMENT, "2000");
    consumer_join(&a);
    consumer_join(&b);
    consumers_pass_ms(2000);
    consumer_report(&a);
    ask_delete(wire, "t");
    fake_wire_run(wire);
    consumer_report(&b);
    ck_assert_str_eq(consumer_owns(&b), "");
    ck_assert_str_eq(consumer_report(&a), "");
    consumer_report(&a);
    ck_assert_str_eq(consumers_list(NULL), "consumer Stable");
}
END_TEST

enum { PROMPT = 16, LARGE = 24 };

static struct consumer members[LARGE];

static void report_all(size_t count)
{
    for (int round = 0; round < 3; round++)
        for (size_t i = 0; i < count; i++)
            consumer_report(&members[i]);
}

static void join_large_group(void)
{
    static char ids[LARGE][8];

    consumers_create_topic("large", LARGE);
    for (int i = 0; i < LARGE; i++) {
        snprintf(ids[i], sizeof ids[i], "m%d", i);
        members[i] = (struct consumer){.id = ids[i], .topic = "large"};
        consumer_join(&members[i]);
    }
}

START_TEST(joins_beyond_16_members_share_one_computation)
{
    join_large_group();
    consumers_pass_ms(249);
    report_all(LARGE);
    ck_assert_uint_eq(consumers_coordinator()->rebalances, PROMPT);
    ck_assert_str_eq(consumers_list(NULL), "consumer Assigning");
    ck_assert(members[PROMPT - 1].topic_count == 1 && members[PROMPT].topic_count == 0);
    consumers_pass_ms(1);
    report_all(LARGE);
    ck_assert_uint_eq(consumers_coordinator()->rebalances, PROMPT + 1);
    ck_assert_str_eq(consumers_list(NULL), "consumer Stable");
    for (int i = 0; i < LARGE; i++)
        ck_assert(members[i].topic_count == 1 && members[i].owned[0].count == 1);
}
END_TEST

START_TEST(departure_from_a_large_group_moves_only_its_partitions)
{
    int changed = 0;

    join_large_group();
    consumers_pass_ms(250);
    report_all(LARGE);
    consumer_leave(&members[LARGE - 1], -1);
    consumers_pass_ms(250);
    for (int i = 0; i < LARGE - 1; i++)
        changed += strcmp(consumer_report(&members[i]), "unchanged") != 0;
    ck_assert_int_eq(changed, 1);
    ck_assert_str_eq(consumers_list(NULL), "consumer Stable");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, consumers_end);
    tcase_add_test(tc, setting_belongs_to_one_group_and_survives_a_restart);
    tcase_add_test(tc, invalid_settings_are_refused);
    tcase_add_loop_test(tc, settings_can_be_validated_and_replaced, 0, 2);
    tcase_add_test(tc, at_most_groups_max_groups_have_settings);
    tcase_add_test(tc, changing_a_setting_needs_permission_for_the_group);
    tcase_add_test(tc, settings_are_in_the_metadata_snapshot);
    tcase_add_test(tc, invalid_records_are_not_applied);
    tcase_add_test(tc, live_members_follow_changed_settings);
    tcase_add_test(tc, members_report_more_often_during_a_rebalance);
    tcase_add_test(tc, own_interval_applies_to_a_small_group);
    tcase_add_test(tc, deleted_topic_is_not_assigned_within_the_interval);
    tcase_add_test(tc, joins_beyond_16_members_share_one_computation);
    tcase_add_test(tc, departure_from_a_large_group_moves_only_its_partitions);
    tcase_add_test(tc, group_with_settings_is_listed_as_a_resource);
}
