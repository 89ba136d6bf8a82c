/* SPDX-License-Identifier: Apache-2.0
 *
 * The settings mqtt.rules and mqtt.acl. */
#include "broker/core/mqtt/packets/rules.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/mqtt/literal.h"

#include <string.h>

#define RULES " a/+/t = first ,, a/#=second, x=y=third"
#define ACL   "write=d/%u/%c/#, ops:1 : read = a=b/+, read=100%"

#define ASSERT_INVALID(check, setting, part) \
    ck_assert_msg(!check(setting, why) && strstr(why, part) != NULL, "%s", why)

START_TEST(an_invalid_setting_is_explained)
{
    char why[160] = "";

    ck_assert(mqtt_rules_check(RULES, why) && mqtt_acl_check(ACL, why));
    ASSERT_INVALID(mqtt_rules_check, "a=t, b",
                   "'b' is not valid: a rule is FILTER=TOPIC");
    ASSERT_INVALID(mqtt_rules_check, "a#=t", "one whole level");
    ASSERT_INVALID(mqtt_rules_check, "a=", "a topic's name");
    ASSERT_INVALID(mqtt_rules_check, "a=__groups", "internal");
    ASSERT_INVALID(mqtt_acl_check, "read=a, delete=b",
                   "'b' is not valid: a rule is [USER:]");
    ASSERT_INVALID(mqtt_acl_check, "read", "one whole level");
}
END_TEST

START_TEST(a_long_filter_leaves_room_for_the_explanation)
{
    char why[160] = "", rule[200] = "";

    memset(rule, 'x', sizeof rule - 1);
    ASSERT_INVALID(mqtt_rules_check, rule, "a rule is FILTER=TOPIC");
}
END_TEST

START_TEST(a_name_goes_to_the_topic_of_the_first_matching_rule)
{
    ASSERT_BYTES(mqtt_rules_topic(RULES, bytes_of("a/1/t")), "first");
    ASSERT_BYTES(mqtt_rules_topic(RULES, bytes_of("a/1")), "second");
    ASSERT_BYTES(mqtt_rules_topic(RULES, bytes_of("x=y")), "third");
    ASSERT_BYTES(mqtt_rules_topic(RULES, bytes_of("b")), "mqtt");
}
END_TEST

static struct bytes topics_of_filter(const char *filter)
{
    static char text[64];
    struct writer w = writer_fixed(text, sizeof text);
    struct mqtt_rules_walk walk = {RULES};
    struct bytes topic;

    while (mqtt_rules_next_topic(&walk, bytes_of(filter), &topic))
        write_format(&w, "%.*s ", (int)topic.len, (const char *)topic.data);
    return (struct bytes){w.data, w.len};
}

START_TEST(a_filter_needs_the_topics_up_to_the_rule_that_covers_it)
{
    ASSERT_BYTES(topics_of_filter("a/1/+"), "first second ");
    ASSERT_BYTES(topics_of_filter("+"), "second third mqtt ");
}
END_TEST

static bool acl_allows_client(const char *user, const char *id, bool writes,
                              const char *filter)
{
    return mqtt_acl_allows(ACL,
                           &(struct mqtt_identity){bytes_of(user), bytes_of(id), false},
                           writes, bytes_of(filter));
}

START_TEST(an_acl_rule_applies_to_its_user_action_and_filter)
{
    ck_assert(acl_allows_client("u", "c", true, "d/u/c/x"));
    ck_assert(!acl_allows_client("u", "c", false, "d/u/c/x"));
    ck_assert(!acl_allows_client("u", "c", true, "d/u/other"));
    ck_assert(acl_allows_client("ops:1", "c", false, "a=b/+"));
    ck_assert(!acl_allows_client("ops:1", "c", false, "a=b/#"));
    ck_assert(!acl_allows_client("u", "c", false, "a=b/+"));
    ck_assert(acl_allows_client("ops:1", "c", false, "100%"));
}
END_TEST

START_TEST(a_client_id_cannot_widen_a_rule)
{
    ck_assert(!acl_allows_client("u", "+", true, "d/u/other"));
    ck_assert(!acl_allows_client("u", "other/x", true, "d/u/other/x"));
}
END_TEST

START_TEST(a_reserved_client_id_applies_only_beside_the_user)
{
    const char *acl = "read=own/%c, read=both/%u/%c, read=all";
    const struct mqtt_identity who = {bytes_of("u"), bytes_of("c"), true};

    ck_assert(!mqtt_acl_allows(acl, &who, false, bytes_of("own/c")));
    ck_assert(mqtt_acl_allows(acl, &who, false, bytes_of("both/u/c")));
    ck_assert(mqtt_acl_allows(acl, &who, false, bytes_of("all")));
}
END_TEST

START_TEST(an_acl_rule_can_name_the_subject_of_a_certificate)
{
    const char *acl = "CN=backend:read=a=b/#, write=x:read=y";
    const struct mqtt_identity backend = {bytes_of("CN=backend"), bytes_of("c"), false},
                               other = {bytes_of("backend"), bytes_of("c"), false};
    char why[160];

    ck_assert(mqtt_acl_check(acl, why) && !mqtt_acl_check("CN=backend:raed=a", why));
    ck_assert(mqtt_acl_allows(acl, &backend, false, bytes_of("a=b/c")));
    ck_assert(!mqtt_acl_allows(acl, &other, false, bytes_of("a=b/c")));
    ck_assert(mqtt_acl_allows(acl, &other, true, bytes_of("x:read=y")));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, an_invalid_setting_is_explained);
    tcase_add_test(tc, a_long_filter_leaves_room_for_the_explanation);
    tcase_add_test(tc, a_name_goes_to_the_topic_of_the_first_matching_rule);
    tcase_add_test(tc, a_filter_needs_the_topics_up_to_the_rule_that_covers_it);
    tcase_add_test(tc, an_acl_rule_applies_to_its_user_action_and_filter);
    tcase_add_test(tc, a_client_id_cannot_widen_a_rule);
    tcase_add_test(tc, a_reserved_client_id_applies_only_beside_the_user);
    tcase_add_test(tc, an_acl_rule_can_name_the_subject_of_a_certificate);
}
