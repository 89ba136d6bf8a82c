/* SPDX-License-Identifier: Apache-2.0
 *
 * KIP-848: subscriptions by regular expression. */
#include "broker/core/group/consumer/subscription.h"
#include "broker/core/group/consumer/topic_pattern.h"
#include "broker/core/group/coordinator.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/kafka/consumers.h"

#include <stdio.h>
#include <string.h>

static struct consumer a;

static void begin(void)
{
    consumers_begin();
    a = (struct consumer){.id = "a", .pattern = "u.*"};
    consumers_create_topic("u1", 1);
}

static const char *change_pattern(const char *pattern)
{
    heartbeat_request *q = consumer_bare_request(&a);

    q->topic_regex = pattern;
    return consumer_send(&a, q);
}

static void delete_topic(const char *name)
{
    ask_delete(wire, name);
    fake_wire_run(wire);
}

START_TEST(new_topic_is_assigned_once_all_members_have_matched_it)
{
    struct consumer b = {.id = "b", .pattern = "t.*"};

    a.pattern = b.pattern;
    consumers_share(&a, &b);
    consumers_create_topic("t2", 2);
    ck_assert_str_eq(consumer_report(&a), "unchanged");
    if (_i == 0)
        consumer_report(&b);
    else
        consumers_pass_ms(5999);
    if (_i == 1)
        ck_assert_str_eq(consumer_report(&a), "unchanged");
    consumers_pass_ms(1);
    ck_assert_str_ne(consumer_report(&a), "unchanged");
    if (_i == 0)
        ck_assert_str_eq(consumer_owns(&a), "t 0 1, t2 0");
}
END_TEST

START_TEST(pattern_matches_whole_names)
{
    static const struct {
        const char *pattern, *name;
        bool matches;
    } rows[] = {
        {"ab", "ab", true},
        {"ab", "abc", false},
        {"ab", "cab", false},
        {"a|ab", "ab", true},
        {"a|b", "ab", false},
        {"a.*?", "abc", true},
        {"(^a.*)|(^b$)", "b", true},
        {"(?i)AB", "ab", true},
        {"AB", "ab", false},
        {"\\Qa.b\\E", "a-b", false},
        {"[[:alpha:]]\\d{2}", "a12", true},
        {"(?<name>a)+(?i-s:B){2}\\pL", "aabbc", true},
        {"[\\w-.]+", "a-b.c", true},
        {"\\Q\\d-\\E\\d-", "\\d-1-", true},
        {"[[:alnum:]-.]+", "a-b.c", true},
        {"[\\pL-.][\\p{Lu}-.]", "--", true},
        {"[\\--.a-c]+", "-.b", true},
        {"(?P<name>a)\\z", "a", true},
    };
    char why[160];

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct topic_pattern *p = topic_pattern_compile(rows[i].pattern, why);

        ck_assert_msg(p != NULL, "%s: %s", rows[i].pattern, why);
        ck_assert_msg(topic_pattern_match(p, rows[i].name, &(size_t){0}) ==
                          (rows[i].matches ? PATTERN_MATCH : PATTERN_NO_MATCH),
                      "%s and %s", rows[i].pattern, rows[i].name);
        topic_pattern_free(p);
    }
}
END_TEST

static const char *repeated(const char *part, size_t count)
{
    static char text[2 * PATTERN_BYTES_MAX];
    struct writer w = writer_fixed(text, sizeof text);

    while (count-- > 0)
        write_text(&w, part);
    write_u8(&w, 0);
    ck_assert(!writer_status(&w));
    return text;
}

/* A backtracking matcher would take 2^249 steps. */
START_TEST(nested_repetition_takes_few_steps)
{
    char why[160];
    struct topic_pattern *p = topic_pattern_compile("(a|aa|a*)*b", why);
    size_t steps = 0;

    ck_assert_int_eq(topic_pattern_match(p, repeated("a", 249), &steps),
                     PATTERN_NO_MATCH);
    ck_assert(steps > 249 && steps < 10000);
    topic_pattern_free(p);
}
END_TEST

START_TEST(invalid_pattern_is_refused_with_128)
{
    static const char *const patterns[] = {
        "(",       "[",         "*",      "a{2,1}",          "(a)\\1",
        "a\\Kb",   "\\C",       "b(?=a)", "b(?!a)",          "b(?<=a)",
        "b(?<!a)", "b(?>a)",    "b(?R)?", "b(a)(?-1)",       "b(a)\\g<1>",
        "b(a)*+",  "b(*pla:a)", "b(?x)a", "b(?P<n>a)(?P>n)", "b\\X"};

    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        a.pattern = patterns[i];
        ck_assert_msg(strcmp(consumer_join(&a), "error 128") == 0, "%s", a.pattern);
    }
    a.pattern = "u.*";
    consumer_join(&a);
    ck_assert_str_eq(change_pattern("("), "error 128");
    ck_assert_str_eq(consumers_describe()->members[0].topic_regex, "u.*");
}
END_TEST

START_TEST(error_names_the_position_in_the_pattern_as_it_was_sent)
{
    char why[160];

    ck_assert_ptr_null(topic_pattern_compile("[\\w-.][\\d-.])", why));
    ck_assert_ptr_nonnull(strstr(why, "at byte 12"));
    ck_assert_ptr_null(topic_pattern_compile("\\p{L", why));
    ck_assert_ptr_null(topic_pattern_compile("\\p", why));
}
END_TEST

START_TEST(pattern_beyond_a_limit_is_refused_with_128)
{
    a.pattern = "(.*){400}b";
    ck_assert_str_eq(consumer_join(&a), "error 128");
    a.pattern = repeated("\\pL", PATTERN_PROPERTIES_MAX + 1);
    ck_assert_str_eq(consumer_join(&a), "error 128");
    a.pattern = repeated("a", PATTERN_BYTES_MAX + 1);
    ck_assert_str_eq(consumer_join(&a), "error 128");
    a.pattern = repeated("a", PATTERN_BYTES_MAX);
    ck_assert_str_eq(consumer_join(&a), "");
    ck_assert_str_eq(change_pattern(repeated("\\pL", PATTERN_PROPERTIES_MAX)),
                     "unchanged");
}
END_TEST

START_TEST(long_list_of_alternatives_matches_whole_names)
{
    consumers_create_topic("u12", 1);
    a.pattern = repeated("u|u1|", 500);
    ck_assert_str_eq(consumer_join(&a), "u1 0");
}
END_TEST

START_TEST(patterns_that_nobody_uses_are_evicted)
{
    char pattern[32];

    consumers_create_topic(repeated("u", 249), 1);
    for (int i = 0; i < 40; i++) { /* each compiled pattern warns once */
        snprintf(pattern, sizeof pattern, "%d|(.*){80}x", i % 20);
        fake_wire_logged(wire);
        a.pattern = pattern;
        consumer_join(&a);
        consumers_pass_ms(1);
        ck_assert_ptr_nonnull(strstr(fake_wire_logged(wire), "pattern_too_complex"));
    }
}
END_TEST

START_TEST(topic_that_takes_too_many_steps_is_left_out)
{
    consumers_create_topic(repeated("u", 249), 1);
    a.pattern = "(.*){80}[12t]";
    fake_wire_logged(wire);
    consumer_join(&a);
    consumers_pass_ms(1);
    consumer_report(&a);
    ck_assert_str_eq(consumer_owns(&a), "t 0 1 2 3, u1 0");
    ck_assert_ptr_nonnull(strstr(fake_wire_logged(wire), "pattern_too_complex"));
    consumers_create_topic("u2", 1);
    consumer_report(&a);
    consumers_pass_ms(1);
    consumer_report(&a);
    ck_assert_str_eq(consumer_owns(&a), "t 0 1 2 3, u1 0, u2 0");
    ck_assert_ptr_null(strstr(fake_wire_logged(wire), "pattern_too_complex"));
}
END_TEST

START_TEST(internal_topics_never_match)
{
    a.pattern = ".*";
    ck_assert_str_eq(consumer_join(&a), "t 0 1 2 3, u1 0");
}
END_TEST

START_TEST(pattern_follows_created_and_deleted_topics)
{
    ck_assert_str_eq(consumer_join(&a), "u1 0");
    if (_i == 1)
        consumers_restart_broker();
    consumers_create_topic("other", 1);
    ck_assert_str_eq(consumer_report(&a), "unchanged");
    consumers_create_topic("u2", 2);
    ck_assert_str_eq(consumer_report(&a), "u1 0, u2 0 1");
    delete_topic("u1");
    ck_assert_str_eq(consumer_report(&a), "u2 0 1");
}
END_TEST

START_TEST(names_and_pattern_change_independently)
{
    heartbeat_request *q;

    a.topic = "t";
    ck_assert_str_eq(consumer_join(&a), "t 0 1 2 3, u1 0");
    ck_assert_str_eq(change_pattern(""), "t 0 1 2 3");
    consumer_report(&a);
    ck_assert_str_eq(change_pattern("u1|t"), "t 0 1 2 3, u1 0");
    ck_assert_str_eq(change_pattern("u1"), "unchanged");
    q = consumer_bare_request(&a);
    q->topics_is_null = false;
    ck_assert_str_eq(consumer_send(&a, q), "u1 0");
}
END_TEST

START_TEST(pattern_matches_only_topics_that_the_member_may_describe)
{
    consumers_create_topic("u2", 1);
    consumers_enforce_acls();
    consumers_add_acl(ACL_ALLOW, ACL_TOPIC, "u1");
    ck_assert_str_eq(consumer_join(&a), "u1 0");
    consumer_report(&a);
    consumers_add_acl(ACL_ALLOW, ACL_TOPIC, "u2");
    consumers_pass_ms(10000);
    ck_assert_str_eq(consumer_report(&a), "u1 0, u2 0");
    consumers_add_acl(ACL_DENY, ACL_TOPIC, "u1");
    consumers_pass_ms(10000);
    ck_assert_str_eq(consumer_report(&a), "u2 0");
}
END_TEST

START_TEST(named_topic_stays_when_the_pattern_that_matched_it_goes)
{
    const char *name = "u1";
    heartbeat_request *q;

    consumer_join(&a);
    q = consumer_bare_request(&a);
    q->topics_is_null = false;
    q->topics = &name;
    q->n_topics = 1;
    ck_assert_str_eq(consumer_send(&a, q), "unchanged");
    ck_assert_str_eq(change_pattern(""), "unchanged");
    ck_assert_uint_eq(consumers_describe()->members[0].n_topics, 1);
}
END_TEST

START_TEST(unused_pattern_is_forgotten)
{
    consumer_join(&a);
    consumer_leave(&a, -1);
    ck_assert_uint_eq(consumers_coordinator()->patterns.count, 1);
    consumers_pass_ms(130000);
    ck_assert_uint_eq(consumers_coordinator()->patterns.count, 0);
}
END_TEST

/* ---- one topic in each slice ---- */

static void begin_with_small_slices(void)
{
    char name[16];

    thresholds_set("broker/core/group/consumer/subscription.c", "SLICE_STEPS", 1);
    begin();
    for (int i = 0; i < 20; i++) {
        snprintf(name, sizeof name, "other%d", i);
        consumers_create_topic(name, 1);
    }
}

static void finish_scans(void)
{
    for (int turns = 0; consumers_coordinator()->scanning > 0; turns++) {
        ck_assert_int_lt(turns, 100);
        consumers_pass_ms(1);
    }
}

START_TEST(join_does_not_wait_for_a_long_scan)
{
    struct consumer b = {.id = "b", .pattern = "other1"};

    a.topic = "t";
    ck_assert_str_eq(consumer_join(&a), "t 0 1 2 3");
    ck_assert_str_eq(consumer_join(&b), "");
    finish_scans();
    ck_assert_str_eq(consumer_report(&a), "t 0 1 2 3, u1 0");
    ck_assert_str_eq(consumer_report(&b), "other1 0");
}
END_TEST

START_TEST(matches_are_kept_while_a_new_coordinator_scans)
{
    consumer_join(&a);
    finish_scans();
    ck_assert_str_eq(consumer_report(&a), "u1 0");
    consumers_restart_broker();
    ck_assert_str_eq(change_pattern(a.pattern), "unchanged");
    finish_scans();
    ck_assert_str_eq(consumer_report(&a), "unchanged");
}
END_TEST

START_TEST(topics_that_change_during_a_scan_are_found_by_the_next)
{
    consumer_join(&a);
    consumers_create_topic("u2", 1);
    delete_topic("other3");
    for (int i = 0; i < 2; i++) {
        finish_scans();
        consumer_report(&a);
    }
    ck_assert_str_eq(consumer_owns(&a), "u1 0, u2 0");
}
END_TEST

START_TEST(scan_restarts_when_the_image_is_replaced)
{
    struct coordinator *c = consumers_coordinator();
    size_t slices = 0;

    consumer_join(&a);
    finish_scans();
    coordinator_topic_names_changed(c, false);
    subscription_is_due(c,
                        group_member(groups_find(&c->groups, "g"), "a")); /* begins it */
    for (int i = 0; i < 5; i++)
        subscriptions_scan(c);
    coordinator_topic_names_changed(c, true);
    for (; c->scanning > 0; slices++)
        subscriptions_scan(c);
    ck_assert_uint_eq(slices, c->o.image->by_name.count + 1);
    ck_assert_str_eq(consumer_report(&a), "u1 0");
}
END_TEST

/* Another broker, with another version of PCRE2, may have admitted it. */
START_TEST(member_keeps_its_topics_if_its_stored_pattern_does_not_compile)
{
    consumer_join(&a);
    group_member(groups_find(&consumers_coordinator()->groups, "g"), "a")->pattern[0] =
        '(';
    consumers_create_topic("u2", 1);
    ck_assert_str_eq(consumer_report(&a), "unchanged");
    ck_assert_str_eq(consumer_owns(&a), "u1 0");
}
END_TEST

void add_tests(TCase *tc)
{
    TCase *sliced = another_case("small slices");

    tcase_add_checked_fixture(sliced, begin_with_small_slices, consumers_end);
    tcase_add_test(sliced, join_does_not_wait_for_a_long_scan);
    tcase_add_test(sliced, matches_are_kept_while_a_new_coordinator_scans);
    tcase_add_test(sliced, topics_that_change_during_a_scan_are_found_by_the_next);
    tcase_add_test(sliced, scan_restarts_when_the_image_is_replaced);
    tcase_add_checked_fixture(tc, begin, consumers_end);
    tcase_add_test(tc, pattern_matches_whole_names);
    tcase_add_test(tc, nested_repetition_takes_few_steps);
    tcase_add_test(tc, invalid_pattern_is_refused_with_128);
    tcase_add_test(tc, error_names_the_position_in_the_pattern_as_it_was_sent);
    tcase_add_test(tc, pattern_beyond_a_limit_is_refused_with_128);
    tcase_add_test(tc, topic_that_takes_too_many_steps_is_left_out);
    tcase_add_test(tc, long_list_of_alternatives_matches_whole_names);
    tcase_add_test(tc, patterns_that_nobody_uses_are_evicted);
    tcase_add_test(tc, internal_topics_never_match);
    tcase_add_loop_test(tc, pattern_follows_created_and_deleted_topics, 0, 2);
    tcase_add_test(tc, names_and_pattern_change_independently);
    tcase_add_test(tc, pattern_matches_only_topics_that_the_member_may_describe);
    tcase_add_test(tc, unused_pattern_is_forgotten);
    tcase_add_test(tc, named_topic_stays_when_the_pattern_that_matched_it_goes);
    tcase_add_test(tc, member_keeps_its_topics_if_its_stored_pattern_does_not_compile);
    tcase_add_loop_test(tc, new_topic_is_assigned_once_all_members_have_matched_it, 0, 2);
}
