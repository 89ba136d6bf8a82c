/* SPDX-License-Identifier: Apache-2.0
 *
 * An administrator gives permissions and takes them away, with Kafka's tools or ours:
 * every shard knows at once. */
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/node_state.h"
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

static void set_mode(const char *mode)
{
    char why[160];

    ck_assert(
        !config_set(fake_wire_config(w), bytes_of("acl"), mode, CONFIG_FROM_FLAG, why));
}

static void begin(void)
{
    scene_begin();
    set_mode("enforce");
}

/* ---- Kafka's -------------------------------------------------------------------------
 */

static struct kafka_new_acl rule(const char *topic, int8_t pattern, int8_t operation)
{
    return (struct kafka_new_acl){.resource_type = ACL_TOPIC,
                                  .resource_name = topic,
                                  .pattern_type = pattern,
                                  .principal = "User:alice",
                                  .host = "*",
                                  .operation = operation,
                                  .permission = ACL_ALLOW};
}

static const char *create(size_t count, const struct kafka_new_acl *acls)
{
    struct kafka_create_acls_request *q = KAFKA_ASK(k, create_acls_request, 1);

    q->acls = KAFKA_ASK(k, new_acl, count);
    memcpy(q->acls, acls, count * sizeof *acls);
    q->n_acls = count;
    kafka_client_ask(k, KAFKA_CREATE_ACLS, 3, q);
    return hear();
}

static const char *describe(const char *name, int8_t pattern)
{
    struct kafka_describe_acls_request *q = KAFKA_ASK(k, describe_acls_request, 1);

    q->resource_type = q->operation = q->permission = ACL_ANY;
    q->resource_name = name;
    q->pattern_type = pattern;
    kafka_client_ask(k, KAFKA_DESCRIBE_ACLS, 3, q);
    return hear();
}

static const char *delete (const char *name, int8_t pattern)
{
    struct kafka_delete_acls_request *q = KAFKA_ASK(k, delete_acls_request, 1);

    q->filters = KAFKA_ASK(k, delete_acls_filter, 1);
    q->n_filters = 1;
    q->filters->resource_type = q->filters->operation = q->filters->permission = ACL_ANY;
    q->filters->resource_name = name;
    q->filters->pattern_type = pattern;
    kafka_client_ask(k, KAFKA_DELETE_ACLS, 3, q);
    return hear();
}

START_TEST(rules_come_are_listed_by_what_they_are_about_and_go)
{
    const struct kafka_new_acl rules[] = {
        rule("orders", ACL_LITERAL, ACL_READ),  rule("or", ACL_PREFIXED, ACL_DESCRIBE),
        rule("orders", ACL_LITERAL, ACL_WRITE), rule("", ACL_LITERAL, ACL_READ),
        rule("orders", ACL_MATCH, ACL_READ),
    };
    const char *said = create(5, rules);

    ck_assert_msg(strstr(said, "CreateAcls#1: results={} {} {} {error=INVALID_REQUEST") !=
                      NULL,
                  "%s", said);
    ck_assert_str_eq(
        describe("orders", ACL_MATCH),
        "DescribeAcls#2: resources={type=2 name='orders' acls={principal='User:alice' "
        "host='*' operation=3 permission=3} {principal='User:alice' host='*' operation=4 "
        "permission=3}} {type=2 name='or' pattern_type=4 acls={principal='User:alice' "
        "host='*' operation=8 permission=3}}\n");
    said = delete ("orders", ACL_LITERAL);
    ck_assert_msg(strstr(said, "operation=3") != NULL && strstr(said, "operation=4") &&
                      strstr(said, "operation=8") == NULL,
                  "%s", said);
    for (unsigned s = 0; s < 2; s++)
        ck_assert_uint_eq(fake_wire_node(w, s)->image->security.acls.count, 1);
}
END_TEST

START_TEST(kafka_hears_when_rules_do_not_count)
{
    const struct kafka_new_acl one = rule("orders", ACL_LITERAL, ACL_READ);

    set_mode("off");
    ck_assert(strstr(create(1, &one), "SECURITY_DISABLED") != NULL);
    ck_assert(strstr(describe(NULL, ACL_ANY), "SECURITY_DISABLED") != NULL);
    ck_assert(strstr(delete (NULL, ACL_ANY), "SECURITY_DISABLED") != NULL);
}
END_TEST

/* Brokers of the release before would stop at such a record. */
START_TEST(rules_wait_for_the_feature_level)
{
    const struct kafka_new_acl one = rule("orders", ACL_LITERAL, ACL_READ);

    fake_wire_run(w);
    fake_wire_node(w, 0)->image->level = 1;
    ck_assert(strstr(create(1, &one), "leat cluster upgrade") != NULL);
    ck_assert_uint_eq(fake_wire_node(w, 0)->image->security.acls.count, 0);
}
END_TEST

/* ---- ours ----------------------------------------------------------------------------
 */

static const char *add(const char *principal, int32_t permission, const char *host)
{
    Leat__AlterAclsRequest q = LEAT__ALTER_ACLS_REQUEST__INIT;
    Leat__Acl acl = LEAT__ACL__INIT, *acls[] = {&acl};

    acl = (Leat__Acl){.base = acl.base,
                      .resource = ACL_TOPIC,
                      .pattern = ACL_PREFIXED,
                      .name = (char *)"orders",
                      .principal = (char *)principal,
                      .host = (char *)host,
                      .operation = ACL_WRITE,
                      .permission = permission};
    q.add = acls;
    q.n_add = 1;
    fake_wire_ask(w, 1, RPC_ALTER_ACLS, &q.base, (struct bytes){0});
    fake_wire_run(w);
    return fake_wire_said(w);
}

static const char *check(const char *principal, const char *host, int32_t operation)
{
    Leat__CheckAclRequest q = LEAT__CHECK_ACL_REQUEST__INIT;

    q.principal = (char *)principal;
    q.host = (char *)host;
    q.operation = operation;
    q.resource = ACL_TOPIC;
    q.name = (char *)"orders-eu";
    fake_wire_ask(w, 0, RPC_CHECK_ACL, &q.base, (struct bytes){0});
    fake_wire_run(w);
    return strchr(fake_wire_said(w), ':');
}

START_TEST(who_asks_hears_which_rule_decides)
{
    ck_assert_str_eq(check("User:alice", "", ACL_WRITE), ": reason='no rule'\n");
    add("User:alice", ACL_ALLOW, "*");
    ck_assert_str_eq(check("User:alice", "", ACL_DESCRIBE),
                     ": allowed=true reason='allow User:alice write on topic prefix "
                     "orders'\n");
    add("User:*", ACL_DENY, "10.0.0.0/8");
    ck_assert_str_eq(check("User:alice", "10.1.2.3", ACL_WRITE),
                     ": reason='deny User:* write on topic prefix orders from "
                     "10.0.0.0/8'\n");
    ck_assert_str_eq(check("User:alice", "11.1.2.3", ACL_WRITE),
                     ": allowed=true reason='allow User:alice write on topic prefix "
                     "orders'\n");
    ck_assert(strstr(check("alice", "", ACL_WRITE), "INVALID_REQUEST") != NULL);
    ck_assert(strstr(check("User:alice", "here", ACL_WRITE), "is not an IP address") !=
              NULL);
}
END_TEST

/* Filters that match nothing and have to examine every rule. */
static const char *remove_by_wide_filters(size_t count)
{
    static Leat__Acl *filters[1001];
    Leat__AlterAclsRequest q = LEAT__ALTER_ACLS_REQUEST__INIT;
    Leat__Acl filter = LEAT__ACL__INIT;

    filter.resource = ACL_GROUP;
    filter.pattern = filter.operation = filter.permission = ACL_ANY;
    for (size_t i = 0; i < count; i++)
        filters[i] = &filter;
    q.remove = filters;
    q.n_remove = count;
    fake_wire_ask(w, 0, RPC_ALTER_ACLS, &q.base, (struct bytes){0});
    fake_wire_run(w);
    return fake_wire_said(w);
}

START_TEST(filters_of_one_request_search_two_million_rules_at_most)
{
    char name[16];
    const struct acl acl = {ACL_TOPIC, ACL_LITERAL, name,     "User:alice",
                            "*",       ACL_READ,    ACL_ALLOW};

    fake_wire_run(w);
    for (int i = 0; i < 2000; i++) {
        snprintf(name, sizeof name, "t%d", i);
        acl_table_add(&fake_wire_node(w, 0)->image->security.acls, &acl);
    }
    ck_assert_ptr_null(strstr(remove_by_wide_filters(1000), "another request"));
    ck_assert_ptr_nonnull(strstr(remove_by_wide_filters(1001), "another request"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, rules_come_are_listed_by_what_they_are_about_and_go);
    tcase_add_test(tc, kafka_hears_when_rules_do_not_count);
    tcase_add_test(tc, rules_wait_for_the_feature_level);
    tcase_add_test(tc, who_asks_hears_which_rule_decides);
    tcase_add_test(tc, filters_of_one_request_search_two_million_rules_at_most);
}
