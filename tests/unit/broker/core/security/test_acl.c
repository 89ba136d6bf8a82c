/* SPDX-License-Identifier: Apache-2.0
 *
 * An administrator gives and denies, and wants to know why somebody may or may not. */
#include "broker/core/security/acl_table.h"

#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

static struct acl_table table;

static void begin(void)
{
    acl_table_init(&table);
}

static void end(void)
{
    acl_table_release(&table);
}

static const struct acl anything = {.resource = ACL_ANY_RESOURCE,
                                    .pattern = ACL_ANY_PATTERN,
                                    .operation = ACL_ANY_OPERATION,
                                    .permission = ACL_ANY_PERMISSION};

/* "orders-*" is the prefix "orders-"; "*" is everything. */
static struct acl on_topic(enum acl_permission permission, const char *principal,
                           enum acl_operation operation, const char *name)
{
    static char names[8][32];
    static unsigned next;
    const size_t len = strlen(name);
    const bool is_prefix = len > 1 && name[len - 1] == '*';
    char *copy = names[next++ % 8];

    snprintf(copy, sizeof names[0], "%.*s", (int)(len - is_prefix), name);
    return (struct acl){ACL_TOPIC, is_prefix ? ACL_PREFIXED : ACL_LITERAL,
                        copy,      principal,
                        "*",       operation,
                        permission};
}

static void allow(const char *principal, enum acl_operation operation, const char *name)
{
    const struct acl acl = on_topic(ACL_ALLOW, principal, operation, name);

    ck_assert(acl_table_add(&table, &acl));
}

static void deny(const char *principal, enum acl_operation operation, const char *name)
{
    const struct acl acl = on_topic(ACL_DENY, principal, operation, name);

    ck_assert(acl_table_add(&table, &acl));
}

static struct acl_client client(const char *principal, const char *from)
{
    struct origin address;

    ck_assert(origin_parse(from, &address));
    return acl_client(principal, address, "User:root; User:CN=Night Shift,O=x ;");
}

/* Why, with a "+" before it if it is allowed. */
static const char *ask(const char *principal, enum acl_operation operation,
                       const char *topic)
{
    static char text[200];
    const struct acl_client who = client(principal, "192.0.2.1");
    const struct acl_answer answer =
        acl_check(&table, &who, operation, ACL_TOPIC, bytes_of(topic));

    text[0] = answer.is_allowed ? '+' : '-';
    acl_answer_format(&answer, text + 1, sizeof text - 1);
    return text;
}

START_TEST(the_answer_names_the_rule)
{
    allow("User:alice", ACL_READ, "orders-*");
    allow("User:*", ACL_DESCRIBE, "*");
    deny("User:alice", ACL_ALL, "orders-secret");

    ck_assert_str_eq(ask("User:alice", ACL_READ, "orders-eu"),
                     "+allow User:alice read on topic prefix orders-");
    ck_assert_str_eq(ask("User:alice", ACL_READ, "orders"), "-no rule");
    ck_assert_str_eq(ask("User:alice", ACL_WRITE, "orders-eu"), "-no rule");
    ck_assert_str_eq(ask("User:alice", ACL_READ, "orders-secret"),
                     "-deny User:alice all on topic orders-secret");
    ck_assert_str_eq(ask("User:bob", ACL_DESCRIBE, "orders-secret"),
                     "+allow User:* describe on topic *");
    ck_assert_str_eq(ask("User:root", ACL_DELETE, "orders-secret"), "+super user");
    ck_assert_str_eq(ask("User:CN=Night Shift,O=x", ACL_DELETE, "x"), "+super user");
    ck_assert_str_eq(ask("User:Night", ACL_DELETE, "x"), "-no rule");
    ck_assert_str_eq(ask("User:ALICE", ACL_READ, "orders-eu"), "-no rule");
}
END_TEST

/* Who may read a topic may know that it is there; who may not read it may know it still.
 */
START_TEST(only_what_is_allowed_implies_more)
{
    static const enum acl_operation describing[] = {ACL_READ, ACL_WRITE, ACL_DELETE,
                                                    ACL_ALTER};

    for (size_t i = 0; i < 4; i++) {
        allow("User:a", describing[i], "t");
        ck_assert_int_eq(ask("User:a", ACL_DESCRIBE, "t")[0], '+');
        ck_assert_int_eq(ask("User:a", ACL_DESCRIBE_CONFIGS, "t")[0], '-');
        acl_table_release(&table);
        acl_table_init(&table);
    }
    allow("User:a", ACL_ALTER_CONFIGS, "t");
    ck_assert_int_eq(ask("User:a", ACL_DESCRIBE_CONFIGS, "t")[0], '+');
    ck_assert_int_eq(ask("User:a", ACL_DESCRIBE, "t")[0], '-');

    allow("User:a", ACL_DESCRIBE, "t");
    deny("User:a", ACL_READ, "t");
    ck_assert_int_eq(ask("User:a", ACL_DESCRIBE, "t")[0], '+');
    deny("User:*", ACL_ALL, "*");
    ck_assert_str_eq(ask("User:a", ACL_DESCRIBE, "t"), "-deny User:* all on topic *");
}
END_TEST

/* allow.everyone.if.no.acl.found: one rule about a topic, whoever it is for, closes it.
 */
START_TEST(what_no_rule_covers_may_be_open)
{
    table.open = true;
    allow("User:alice", ACL_READ, "orders-*");

    ck_assert_str_eq(ask("User:bob", ACL_WRITE, "x"), "+no rule");
    ck_assert_str_eq(ask("User:bob", ACL_READ, "orders-eu"), "-no rule");
    ck_assert_str_eq(ask("User:alice", ACL_WRITE, "orders-eu"), "-no rule");
}
END_TEST

START_TEST(a_rule_counts_where_it_says)
{
    struct acl acl = on_topic(ACL_ALLOW, "User:a", ACL_READ, "t");
    struct acl_client near = client("User:a", "10.7.0.1"),
                      far = client("User:a", "11.0.0.1");

    acl.host = "10.0.0.0/8";
    ck_assert(acl_table_add(&table, &acl));
    ck_assert(!acl_table_add(&table, &acl));
    ck_assert(acl_check(&table, &near, ACL_READ, ACL_TOPIC, bytes_of("t")).is_allowed);
    ck_assert(!acl_check(&table, &far, ACL_READ, ACL_TOPIC, bytes_of("t")).is_allowed);
    ck_assert(!acl_check(&table, &near, ACL_READ, ACL_GROUP, bytes_of("t")).is_allowed);
    ck_assert(acl_table_remove(&table, &acl));
    ck_assert(!acl_table_remove(&table, &acl));
    ck_assert(!acl_check(&table, &near, ACL_READ, ACL_TOPIC, bytes_of("t")).is_allowed);
}
END_TEST

/* An idempotent producer begins before it has said where it will write. */
START_TEST(some_topic_is_enough_to_begin)
{
    static const struct {
        const char *allowed, *denied;
        bool is_enough;
    } rows[] = {
        {"t", NULL, true},        {"t", "u", true},         {"t", "t", false},
        {"t", "*", false},        {"orders", "or*", false}, {"or*", "orders", true},
        {"or*", "or*", false},    {"or*", "o*", false},     {"or*", "ord*", true},
        {"*", "o*", true},        {"*", "t", true},         {"*", "*", false},
        {"ord*", "orders", true}, {"or*", "or", true},
    };
    const struct acl_client a = client("User:a", "192.0.2.1");

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        allow("User:a", ACL_WRITE, rows[i].allowed);
        if (rows[i].denied != NULL)
            deny("User:*", ACL_WRITE, rows[i].denied);
        ck_assert_msg(acl_check_any(&table, &a, ACL_WRITE, ACL_TOPIC).is_allowed ==
                          rows[i].is_enough,
                      "allow %s, deny %s", rows[i].allowed, rows[i].denied);
        ck_assert(!acl_check_any(&table, &a, ACL_READ, ACL_TOPIC).is_allowed);
        acl_table_release(&table);
        acl_table_init(&table);
    }
    ck_assert(!acl_check_any(&table, &a, ACL_WRITE, ACL_TOPIC).is_allowed);
    table.open = true;
    ck_assert(acl_check_any(&table, &a, ACL_WRITE, ACL_TOPIC).is_allowed);
}
END_TEST

static unsigned found(struct acl filter)
{
    const struct acl *acl = NULL;
    char why[160];
    unsigned count = 0;

    ck_assert_msg(acl_judge_filter(&filter, why) == STATUS_OK, "%s", why);
    while ((acl = acl_table_next(&table, &filter, acl)) != NULL)
        count++;
    return count;
}

/* As when a snapshot replaces the image; empty, or with a rule. */
START_TEST(a_table_can_be_moved_by_assignment)
{
    const struct acl rule = on_topic(ACL_ALLOW, "User:ann", ACL_READ, "first");
    struct acl_table other;

    acl_table_init(&other);
    if (_i == 1)
        acl_table_add(&other, &rule);
    table = other;
    ck_assert(acl_table_remove(&table, &rule) == (_i == 1));
    deny("User:ann", ACL_READ, "second");
    ck_assert_uint_eq(found(anything), 1);
    ck_assert_str_eq(acl_table_next(&table, &anything, NULL)->name, "second");
}
END_TEST

/* Kafka's filters: MATCH finds what applies to a topic, the others what is written so. */
START_TEST(filters_find_rules)
{
    struct acl f = anything;

    allow("User:a", ACL_READ, "orders");
    allow("User:a", ACL_READ, "or*");
    allow("User:b", ACL_WRITE, "*");
    deny("User:b", ACL_WRITE, "x");
    ck_assert_uint_eq(found(f), 4);

    f.name = "orders";
    ck_assert_uint_eq(found(f), 1);
    f.pattern = ACL_MATCH;
    ck_assert_uint_eq(found(f), 3);
    f.pattern = ACL_PREFIXED;
    ck_assert_uint_eq(found(f), 0);
    f.name = "or";
    ck_assert_uint_eq(found(f), 1);
    f.name = "*";
    f.pattern = ACL_LITERAL;
    ck_assert_uint_eq(found(f), 1);

    f = anything;
    f.principal = "User:b";
    ck_assert_uint_eq(found(f), 2);
    f.permission = ACL_DENY;
    ck_assert_uint_eq(found(f), 1);
    f.operation = ACL_READ;
    ck_assert_uint_eq(found(f), 0);
    f = anything;
    f.host = "*";
    ck_assert_uint_eq(found(f), 4);
    f.host = "10.0.0.1";
    ck_assert_uint_eq(found(f), 0);
}
END_TEST

START_TEST(what_cannot_be_a_rule_is_refused)
{
    const struct acl good = on_topic(ACL_ALLOW, "User:a", ACL_READ, "t");
    char why[160];

#define REFUSED(...)                                                    \
    do {                                                                \
        struct acl bad = good;                                          \
        __VA_ARGS__;                                                    \
        ck_assert_int_eq(acl_judge(&bad, why), STATUS_INVALID_REQUEST); \
        ck_assert_str_ne(why, "");                                      \
    } while (0)
    ck_assert_int_eq(acl_judge(&good, why), STATUS_OK);
    REFUSED(bad.resource = ACL_ANY_RESOURCE);
    REFUSED(bad.resource = (enum acl_resource)8);
    REFUSED(bad.resource = (enum acl_resource) - 1);
    REFUSED(bad.resource = ACL_CLUSTER);
    REFUSED(bad.pattern = ACL_MATCH);
    REFUSED(bad.operation = ACL_ANY_OPERATION);
    REFUSED(bad.operation = (enum acl_operation)16);
    REFUSED(bad.permission = ACL_ANY_PERMISSION);
    REFUSED(bad.name = "");
    REFUSED(bad.name = NULL);
    REFUSED(bad.principal = "alice");
    REFUSED(bad.principal = "User:");
    REFUSED(bad.host = "broker.example");
#undef REFUSED
    for (int field = 0; field < 4; field++) {
        struct acl unknown = anything;

        *(field == 0   ? (int *)&unknown.resource
          : field == 1 ? (int *)&unknown.pattern
          : field == 2 ? (int *)&unknown.operation
                       : (int *)&unknown.permission) = 0;
        ck_assert_int_eq(acl_judge_filter(&unknown, why), STATUS_INVALID_REQUEST);
    }
}
END_TEST

/* A subject has two spellings, and rules may have been written for either. */
START_TEST(rules_of_both_names_apply)
{
    const struct acl_client both =
        acl_client_with_alias("User:new", "User:old", (struct origin){0}, "User:root");

    allow("User:old", ACL_READ, "a");
    allow("User:new", ACL_READ, "b");
    allow("User:old", ACL_WRITE, "c");
    deny("User:new", ACL_WRITE, "c");
    allow("User:new", ACL_WRITE, "d");
    deny("User:old", ACL_WRITE, "d");
    ck_assert(acl_check(&table, &both, ACL_READ, ACL_TOPIC, bytes_of("a")).is_allowed);
    ck_assert(acl_check(&table, &both, ACL_READ, ACL_TOPIC, bytes_of("b")).is_allowed);
    ck_assert(!acl_check(&table, &both, ACL_WRITE, ACL_TOPIC, bytes_of("c")).is_allowed);
    ck_assert(!acl_check(&table, &both, ACL_WRITE, ACL_TOPIC, bytes_of("d")).is_allowed);
    ck_assert_uint_eq(acl_operations(&table, &both, ACL_TOPIC, bytes_of("d")),
                      1U << ACL_DESCRIBE);
    ck_assert(!acl_check_any(&table, &both, ACL_WRITE, ACL_TOPIC).is_allowed);
    allow("User:old", ACL_WRITE, "e");
    ck_assert(acl_check_any(&table, &both, ACL_WRITE, ACL_TOPIC).is_allowed);

    ck_assert(!both.is_super);
    ck_assert(
        acl_client_with_alias("User:new", "User:old", both.from, "User:old").is_super);
    ck_assert(
        acl_client_with_alias("User:new", "User:old", both.from, "User:new").is_super);
    ck_assert_ptr_null(acl_client_with_alias("User:new", "", both.from, ";").alias);
}
END_TEST

/* Deleting each of many rules by its own filter must not search all of them each time. */
START_TEST(filters_examine_only_their_candidates)
{
    enum { SIDE = 30 };
    char principal[16], name[16];
    struct acl f = anything;

    for (int i = 0; i < SIDE * SIDE; i++) {
        snprintf(principal, sizeof principal, "User:%d", i / SIDE);
        snprintf(name, sizeof name, "t%d", i % SIDE);
        allow(principal, ACL_READ, name);
    }
    ck_assert_uint_eq(acl_table_candidates(&table, &f), (size_t)SIDE * SIDE);
    f.name = "t7";
    ck_assert_uint_eq(acl_table_candidates(&table, &f), SIDE);
    f.pattern = ACL_MATCH;
    ck_assert_uint_eq(acl_table_candidates(&table, &f), (size_t)SIDE * SIDE);
    f.principal = "User:7";
    ck_assert_uint_eq(acl_table_candidates(&table, &f), SIDE);
    f.host = "10.0.0.1";
    ck_assert_uint_eq(acl_table_candidates(&table, &f), 0);
    f = on_topic(ACL_ALLOW, "User:7", ACL_READ, "t7");
    ck_assert_uint_eq(acl_table_candidates(&table, &f), 1);
    f.host = "no address";
    ck_assert_uint_eq(found(f), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, the_answer_names_the_rule);
    tcase_add_test(tc, only_what_is_allowed_implies_more);
    tcase_add_test(tc, what_no_rule_covers_may_be_open);
    tcase_add_test(tc, a_rule_counts_where_it_says);
    tcase_add_test(tc, some_topic_is_enough_to_begin);
    tcase_add_loop_test(tc, a_table_can_be_moved_by_assignment, 0, 2);
    tcase_add_test(tc, filters_find_rules);
    tcase_add_test(tc, what_cannot_be_a_rule_is_refused);
    tcase_add_test(tc, rules_of_both_names_apply);
    tcase_add_test(tc, filters_examine_only_their_candidates);
}
