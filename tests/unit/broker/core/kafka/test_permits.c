/* SPDX-License-Identifier: Apache-2.0
 *
 * Who may do what: the whole table. Every request of both protocols is sent by each kind
 * of client, once about what exists and once about what does not. Whoever is refused gets
 * Kafka's code, and the same words both times. */
#include "broker/core/kafka/fetch_sessions.h"
#include "broker/core/kafka/settings.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/shard/permit.h"
#include "tests/support/kafka_client.h"
#include "tests/support/named.h"
#include "tests/unit/broker/core/asks.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

#define THERE "there" /* a topic and a group that exist */
#define GHOST "ghost" /* they do not, and have as many letters */

enum { SHARDS = 2, HEARD = 4096 };

static struct fake_wire *w;
static struct kafka_client *k;
static struct arena arena;

static void begin(void)
{
    w = fake_wire_new(SHARDS);
    k = kafka_client_new(w);
    ask_from(0);
    arena_init(&arena, 0);
}

static void end(void)
{
    arena_release(&arena);
    kafka_client_free(k);
    fake_wire_free(w);
}

/* ---- rules and clients ---------------------------------------------------------------
 */

static void rule(enum acl_permission permission, enum acl_pattern pattern,
                 const char *name, enum acl_resource resource)
{
    const struct acl acl = {resource, pattern, name,      "User:alice",
                            "*",      ACL_ALL, permission};
    char why[160];

    ck_assert_msg(!acl_judge(&acl, why), "%s", why);
    for (unsigned s = 0; s < SHARDS; s++)
        acl_table_add(&fake_wire_node(w, s)->image->security.acls, &acl);
}

static void rules(enum acl_permission permission, enum acl_pattern pattern,
                  const char *name)
{
    rule(permission, pattern, name, ACL_TOPIC);
    rule(permission, pattern, name, ACL_GROUP);
    rule(permission, pattern, name, ACL_TRANSACTIONAL_ID);
}

static void set(const char *key, const char *value)
{
    char why[160];

    ck_assert_msg(
        !config_set(fake_wire_config(w), bytes_of(key), value, CONFIG_FROM_FLAG, why),
        "%s", why);
}

static struct acl_client client(const char *principal)
{
    struct origin from;

    ck_assert(origin_parse("127.0.0.1", &from));
    return acl_client(principal, from, "User:root");
}

/* ---- asking --------------------------------------------------------------------------
 */

/* Requests take things away, so they are put there anew each time. */
static void prepare(void)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic t = LEAT__OFFSET_TOPIC__INIT, *topics[] = {&t};
    Leat__OffsetPartition p = LEAT__OFFSET_PARTITION__INIT, *partitions[] = {&p};

    fake_wire_ask_as(w, NULL);
    ask_create(w, THERE, 1);
    fake_wire_run(w);
    q.group = t.name = (char *)THERE;
    q.member_epoch = -1;
    q.topics = topics;
    q.n_topics = 1;
    t.partitions = partitions;
    t.n_partitions = 1;
    fake_wire_ask(w, 0, RPC_OFFSET_COMMIT, &q.base, (struct bytes){0});
    fake_wire_run(w);
    fake_wire_said(w);
}

static void ask_native(const struct acl_client *who, uint16_t api, const char *name,
                       char out[static HEARD])
{
    const struct rpc_api_row *row = rpc_api_row(api);
    ProtobufCMessage *q = named_native(row->request, name, &arena);

    if (api == RPC_DESCRIBE_CONFIG)
        ((Leat__DescribeConfigRequest *)(void *)q)->resource =
            LEAT__DESCRIBE_CONFIG_REQUEST__RESOURCE__TOPIC;
    prepare();
    fake_wire_ask_as(w, who);
    fake_wire_ask(w, 1, (enum rpc_api)api, q, (struct bytes){0});
    fake_wire_pass_ms(w, 5000);
    snprintf(out, HEARD, "%s", strchr(fake_wire_said(w), ':'));
}

#define AS(stem) ((struct kafka_##stem *)q)

/* What makes no sense in itself is refused for that, and nobody is asked. */
static void make_sense(int16_t key, void *q)
{
    switch (key) {
    case KAFKA_PRODUCE: AS(produce_request)->acks = 1; break; /* 0: no answer at all */
    case KAFKA_CREATE_TOPICS:
        AS(create_topics_request)->topics[0].n_assignments = 0;
        AS(create_topics_request)->topics[0].partition_count = 1;
        AS(create_topics_request)->topics[0].replication_factor = 1;
        break;
    case KAFKA_CREATE_PARTITIONS:
        AS(create_partitions_request)->topics[0].count = 2;
        break;
    case KAFKA_DESCRIBE_CONFIGS:
        AS(describe_configs_request)->resources[0].type = KAFKA_RESOURCE_TOPIC;
        break;
    case KAFKA_ALTER_CONFIGS:
        AS(alter_configs_request)->resources[0].type = KAFKA_RESOURCE_TOPIC;
        break;
    case KAFKA_INCREMENTAL_ALTER_CONFIGS:
        AS(incremental_alter_configs_request)->resources[0].type = KAFKA_RESOURCE_TOPIC;
        break;
    case KAFKA_LIST_CONFIG_RESOURCES:
        AS(list_config_resources_request)->n_types = 0;
        break;
    }
}

/* The newest version that has names; test_topic_ids.c covers those with ids. */
static int16_t version_with_names(const struct kafka_api *api)
{
    switch (api->key) {
    case KAFKA_PRODUCE: return 12;
    case KAFKA_FETCH: return KAFKA_FETCH_BY_ID - 1;
    case KAFKA_OFFSET_COMMIT:
    case KAFKA_OFFSET_FETCH: return 9;
    case KAFKA_TXN_OFFSET_COMMIT: return 5;
    default: return api->max;
    }
}

static void ask_kafka(const struct acl_client *who, const struct kafka_api *api,
                      const char *name, char out[static HEARD])
{
    const int16_t version = version_with_names(api);
    void *q = named_kafka(api->request, version, name, &arena);

    make_sense(api->key, q);
    prepare();
    fake_wire_ask_as(w, who);
    kafka_client_ask(k, (enum kafka_key)api->key, version, q);
    fake_wire_pass_ms(w, 5000);
    snprintf(out, HEARD, "%s", strchr(kafka_client_heard(k), ':'));
}

static bool is_refused(const char *said)
{
    return strstr(said, "AUTHORIZATION_FAILED") != NULL ||
           strstr(said, "TRANSACTIONS_NOT_ALLOWED") != NULL; /* 53 */
}

/* What was said about the one, as if it were about the other. */
static const char *translated(char *said)
{
    for (char *at; (at = strstr(said, GHOST)) != NULL;)
        for (size_t i = 0; i < strlen(THERE); i++)
            at[i] = THERE[i];
    return said;
}

/* ---- the table -----------------------------------------------------------------------
 */

/* These are for everybody, or tell whatever may be seen: the rest is left out. */
static bool is_for_all_native(uint16_t api)
{
    return api == RPC_HELLO || api == RPC_LOGIN || api == RPC_GROUP_LIST ||
           api == RPC_TRANSACTION_LIST || api == RPC_TRANSACTION_BARRIER;
}

static bool is_for_all_kafka(int16_t key)
{
    return key == KAFKA_SASL_HANDSHAKE || key == KAFKA_SASL_AUTHENTICATE ||
           key == KAFKA_API_VERSIONS || key == KAFKA_DESCRIBE_CLUSTER ||
           key == KAFKA_LIST_GROUPS || key == KAFKA_LIST_TRANSACTIONS;
}

/* Between brokers; and PEER_PROOF, which has no handler in the core. */
static bool is_for_clients(uint16_t api)
{
    return rpc_api_row((uint16_t)api)->senders == RPC_FROM_CLIENTS && api != RPC_LOGIN;
}

/* Requests about the cluster need a rule for it, whatever name they have in them. */
static bool is_about_cluster(const struct need *needs)
{
    while (needs->kind == NEED_OR_NEXT || needs->kind == NEED_ANY_OR_NEXT)
        needs++;
    return needs->resource == ACL_CLUSTER;
}

/* Refused, and the same way whether it is there or not. */
static void expect_native(const struct acl_client *who, const char *name, bool refused)
{
    const struct rpc_api_row *row;
    char there[HEARD], ghost[HEARD];

    for (size_t i = 0; (row = rpc_api_at(i)) != NULL; i++) {
        if (!is_for_clients(row->api) || is_for_all_native(row->api) ||
            (name != NULL && is_about_cluster(needs_of_leat(row->api))))
            continue;
        ask_native(who, row->api, name != NULL ? name : THERE, there);
        if (strstr(there, "UNKNOWN_API") != NULL)
            continue; /* it has no handler yet */
        ck_assert_msg(is_refused(there) == refused, "%s%s", row->name, there);
        if (!refused || name != NULL)
            continue;
        ask_native(who, row->api, GHOST, ghost);
        ck_assert_msg(!strcmp(there, translated(ghost)), "%s%s%s", row->name, there,
                      ghost);
    }
}

static void expect_kafka(const struct acl_client *who, const char *name, bool refused)
{
    const struct kafka_api *api;
    char there[HEARD], ghost[HEARD];

    for (size_t i = 0; (api = kafka_api_at(i)) != NULL; i++) {
        if (needs_of_kafka(api->key) == NULL || is_for_all_kafka(api->key) ||
            (name != NULL && is_about_cluster(needs_of_kafka(api->key))))
            continue;
        ask_kafka(who, api, name != NULL ? name : THERE, there);
        ck_assert_msg(is_refused(there) == refused, "%s%s", api->name, there);
        if (!refused || name != NULL)
            continue;
        ask_kafka(who, api, GHOST, ghost);
        ck_assert_msg(!strcmp(there, translated(ghost)), "%s%s%s", api->name, there,
                      ghost);
    }
}

static void expect(const char *principal, const char *name, bool refused)
{
    const struct acl_client who = client(principal);

    expect_native(&who, name, refused);
    expect_kafka(&who, name, refused);
}

START_TEST(who_has_no_rule_gets_nowhere_and_learns_nothing)
{
    set("acl", "enforce");
    expect("User:alice", NULL, true);
}
END_TEST

START_TEST(super_user_may_do_everything)
{
    set("acl", "enforce");
    expect("User:root", NULL, false);
}
END_TEST

START_TEST(rule_about_a_name_holds_for_that_name)
{
    set("acl", "enforce");
    rules(ACL_ALLOW, ACL_LITERAL, THERE);
    expect("User:alice", THERE, false);
    expect("User:alice", GHOST, true);
}
END_TEST

START_TEST(rule_about_a_prefix_holds_for_names_that_begin_so)
{
    set("acl", "enforce");
    rules(ACL_ALLOW, ACL_PREFIXED, "th");
    expect("User:alice", THERE, false);
    expect("User:alice", GHOST, true);
}
END_TEST

START_TEST(who_may_do_everything_but_is_denied_one_thing)
{
    set("acl", "enforce");
    rules(ACL_ALLOW, ACL_LITERAL, "*");
    rules(ACL_DENY, ACL_LITERAL, GHOST);
    expect("User:alice", THERE, false);
    expect("User:alice", GHOST, true);
}
END_TEST

START_TEST(nothing_is_refused_unless_rules_are_enforced)
{
    expect("User:alice", NULL, false);
    set("acl", "log");
    expect("User:alice", NULL, false);
}
END_TEST

/* Rules that nobody may take back would be the end of an open cluster. */
START_TEST(nobody_locks_himself_out)
{
    const struct acl_client alice = client("User:alice"), root = client("User:root");

    fake_wire_ask_as(w, &alice);
    ask_set(w, "acl", " enforce");
    fake_wire_run(w);
    ck_assert(strstr(fake_wire_said(w), "you could not change settings any more") !=
              NULL);
    ask_set(w, "acl", "log");
    fake_wire_run(w);
    ck_assert(strstr(fake_wire_said(w), "alter_config#2: \n") != NULL);
    fake_wire_ask_as(w, &root);
    ask_set(w, "acl", "enforce");
    fake_wire_run(w);
    ck_assert(strstr(fake_wire_said(w), "alter_config#3: \n") != NULL);
    fake_wire_ask_as(w, &alice);
    ask_set(w, "acl", "off");
    fake_wire_run(w);
    ck_assert(is_refused(fake_wire_said(w)));
}
END_TEST

/* ---- what was not named --------------------------------------------------------------
 */

START_TEST(lists_hold_what_may_be_seen)
{
    const struct acl_client alice = client("User:alice");
    Leat__GroupListRequest groups = LEAT__GROUP_LIST_REQUEST__INIT;
    const char *said;

    set("acl", "enforce");
    rules(ACL_ALLOW, ACL_PREFIXED, "th");
    prepare();
    ask_create(w, "orders", 1);
    fake_wire_run(w);
    fake_wire_said(w);
    fake_wire_ask_as(w, &alice);
    ask_metadata(w);
    ask_logs(w);
    fake_wire_ask(w, 0, RPC_GROUP_LIST, &groups.base, (struct bytes){0});
    fake_wire_run(w);
    said = fake_wire_said(w);
    ck_assert_msg(strstr(said, "orders") == NULL, "%s", said);
    for (const char *name = said; (name = strstr(name, "#")) != NULL; name++)
        ck_assert_msg(strstr(name, THERE) != NULL, "%s", name);
}
END_TEST

/* Kafka's clients are told which buttons would work. */
START_TEST(operations_are_those_that_are_allowed)
{
    const struct acl_client alice = client("User:alice");
    struct kafka_metadata_request *q = KAFKA_ASK(k, metadata_request, 1);
    const struct kafka_metadata_response *a;

    set("acl", "enforce");
    rules(ACL_ALLOW, ACL_LITERAL, THERE);
    prepare();
    fake_wire_ask_as(w, &alice);
    q->topics_is_null = true;
    q->include_topic_authorized_operations = q->include_cluster_authorized_operations =
        true;
    kafka_client_ask(k, KAFKA_METADATA, 8, q);
    fake_wire_run(w);
    a = kafka_client_answer(k);
    ck_assert_int_eq(a->cluster_authorized_operations, 0);
    ck_assert_uint_eq(a->n_topics, 1);
    ck_assert_int_eq(a->topics[0].authorized_operations, 0x0DF8);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_set_timeout(tc, 60);
    tcase_add_test(tc, who_has_no_rule_gets_nowhere_and_learns_nothing);
    tcase_add_test(tc, super_user_may_do_everything);
    tcase_add_test(tc, rule_about_a_name_holds_for_that_name);
    tcase_add_test(tc, rule_about_a_prefix_holds_for_names_that_begin_so);
    tcase_add_test(tc, who_may_do_everything_but_is_denied_one_thing);
    tcase_add_test(tc, nothing_is_refused_unless_rules_are_enforced);
    tcase_add_test(tc, nobody_locks_himself_out);
    tcase_add_test(tc, lists_hold_what_may_be_seen);
    tcase_add_test(tc, operations_are_those_that_are_allowed);
}
