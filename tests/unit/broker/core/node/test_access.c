/* SPDX-License-Identifier: Apache-2.0
 *
 * Access control among brokers whose metadata differs. Broker 1 is the controller, and
 * clients ask broker 2. */
#include "broker/core/node/inner.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/administrators.h"
#include "broker/core/shard/metrics.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <string.h>

static struct fleet *f;
static bool is_metadata_held; /* broker 2 gets no new metadata */
static struct acl_client alice, root;

static enum status hold_metadata(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    return is_metadata_held && caller == 2 &&
                   m->descriptor == &leat__quorum_fetch_response__descriptor
               ? STATUS_TIMED_OUT
               : STATUS_OK;
}

static struct node *node_of(int32_t id)
{
    return fake_wire_node(fleet_wire(f, id), 0);
}

/* `who` NULL may do everything. Returns the answer. */
static const char *ask(int32_t id, const struct acl_client *who, enum rpc_api api,
                       const void *q)
{
    fake_wire_said(fleet_wire(f, id));
    fake_wire_ask_as(fleet_wire(f, id), who);
    fake_wire_ask(fleet_wire(f, id), 1, api, q, (struct bytes){0});
    fake_wire_ask_as(fleet_wire(f, id), NULL);
    fleet_pass_ms(f, 50);
    return fake_wire_said(fleet_wire(f, id));
}

/* `value` NULL unsets the key. */
static const char *set_on_all(const struct acl_client *who, const char *key,
                              const char *value, bool replace)
{
    Leat__AlterClusterConfigRequest q = LEAT__ALTER_CLUSTER_CONFIG_REQUEST__INIT;
    Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT, *list = &entry;

    entry.key = (char *)key;
    entry.value = (char *)value;
    q.set = &list;
    q.n_set = value != NULL;
    q.unset = &entry.key;
    q.n_unset = value == NULL;
    q.replace = replace;
    return ask(1, who, RPC_ALTER_CLUSTER_CONFIG, &q);
}

static void set_in_file(int32_t id, const char *key, const char *value)
{
    char why[160];

    ck_assert_msg(!config_set(fake_wire_config(fleet_wire(f, id)), bytes_of(key), value,
                              CONFIG_FROM_FILE, why),
                  "%s", why);
}

static void change_rule(bool adds, const char *principal, enum acl_operation operation,
                        enum acl_resource resource)
{
    Leat__AlterAclsRequest q = LEAT__ALTER_ACLS_REQUEST__INIT;
    Leat__Acl acl = LEAT__ACL__INIT, *list = &acl;

    acl.resource = (int32_t)resource;
    acl.pattern = ACL_LITERAL;
    acl.name = (char *)(resource == ACL_CLUSTER ? ACL_CLUSTER_NAME : "*");
    acl.principal = (char *)principal;
    acl.host = (char *)"*";
    acl.operation = (int32_t)operation;
    acl.permission = ACL_ALLOW;
    q.add = q.remove = &list;
    q.n_add = adds;
    q.n_remove = !adds;
    ck_assert_ptr_null(strstr(ask(1, NULL, RPC_ALTER_ACLS, &q), "error"));
}

static const char *change_user(const char *name, bool adds)
{
    static uint8_t zeros[32];
    Leat__AlterUsersRequest q = LEAT__ALTER_USERS_REQUEST__INIT;
    Leat__UserChange change = LEAT__USER_CHANGE__INIT, *list = &change;
    Leat__UserKeys keys = LEAT__USER_KEYS__INIT;

    keys.hash = SCRAM_SHA_256;
    keys.iterations = SCRAM_ITERATIONS_MIN;
    keys.salt = keys.stored_key = keys.server_key =
        (ProtobufCBinaryData){sizeof zeros, zeros};
    change.user = (char *)name;
    change.keys = adds ? &keys : NULL;
    change.remove = -1;
    q.changes = &list;
    q.n_changes = 1;
    return ask(1, NULL, RPC_ALTER_USERS, &q);
}

static void begin(void)
{
    alice = acl_client("User:alice", origin_of_host("10.0.0.7:1"), "User:root");
    root = acl_client("User:root", origin_of_host("10.0.0.7:1"), "User:root");
    is_metadata_held = false;
    f = fleet_new(2, 2);
    fleet_filter_calls(f, hold_metadata);
    fleet_create(f, "t", (const int32_t[]){1}, 1, "1");
}

static void end(void)
{
    fleet_free(f);
}

static bool exists(const char *topic)
{
    return image_topic(node_of(1)->image, bytes_of(topic)) != NULL;
}

static bool has_problem(int32_t id, enum problem_kind kind)
{
    fleet_pass_ms(f, 1100);
    return atomic_load(&fake_wire_metrics(fleet_wire(f, id), 0)->problems[kind]) > 0;
}

/* ---- forwarded requests ---- */

START_TEST(a_topic_id_is_authorized_where_it_is_resolved)
{
    Leat__DeleteTopicRequest deletion = LEAT__DELETE_TOPIC_REQUEST__INIT;
    Leat__AlterTopicRequest growth = LEAT__ALTER_TOPIC_REQUEST__INIT;
    Leat__TrimRequest trim = LEAT__TRIM_REQUEST__INIT;
    struct uuid id;

    set_on_all(NULL, "acl", "enforce", false);
    change_rule(true, "User:alice", ACL_DESCRIBE, ACL_TOPIC);
    is_metadata_held = true;
    ask_create(fleet_wire(f, 1), "new", 1);
    fleet_pass_ms(f, 20);
    id = image_topic(node_of(1)->image, bytes_of("new"))->id;
    deletion.topic_id = growth.topic_id = trim.topic_id =
        (ProtobufCBinaryData){UUID_BYTES, id.id};
    growth.partitions = 2;
    ASSERT_CONTAINS(ask(2, &alice, RPC_DELETE_TOPIC, &deletion),
                    "TOPIC_AUTHORIZATION_FAILED");
    ASSERT_CONTAINS(ask(2, &alice, RPC_ALTER_TOPIC, &growth),
                    "TOPIC_AUTHORIZATION_FAILED");
    ASSERT_CONTAINS(ask(2, &alice, RPC_TRIM, &trim), "TOPIC_AUTHORIZATION_FAILED");
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(f, 1)), "may not delete topic new");
    node_of(2)->image->level = fake_wire_node(fleet_wire(f, 2), 1)->image->level = 2;
    ASSERT_CONTAINS(ask(2, &alice, RPC_DELETE_TOPIC, &deletion), "UNKNOWN_TOPIC");
    ck_assert(exists("new"));
    ask(2, &root, RPC_DELETE_TOPIC, &deletion); /* a super user on broker 2 only */
    ck_assert(!exists("new"));
}
END_TEST

/* Broker 2 has not heard that a rule is gone (0), or that rules are enforced (1). */
START_TEST(the_controller_decides_by_its_own_metadata)
{
    Leat__DeleteTopicRequest q = LEAT__DELETE_TOPIC_REQUEST__INIT;
    Leat__Requester forged = LEAT__REQUESTER__INIT;

    if (_i == 0) {
        set_on_all(NULL, "acl", "enforce", false);
        change_rule(true, "User:alice", ACL_DELETE, ACL_TOPIC);
    }
    is_metadata_held = true;
    if (_i == 0)
        change_rule(false, "User:alice", ACL_DELETE, ACL_TOPIC);
    else
        set_on_all(NULL, "acl", "enforce", false);
    forged.principal = (char *)"User:root";
    forged.is_super = true;
    q.name = (char *)"t";
    q.requester = &forged;
    ASSERT_CONTAINS(ask(2, &alice, RPC_DELETE_TOPIC, &q), "TOPIC_AUTHORIZATION_FAILED");
    ASSERT_CONTAINS(ask(1, &alice, RPC_DELETE_TOPIC, &q), "TOPIC_AUTHORIZATION_FAILED");
    ck_assert(exists("t"));
}
END_TEST

START_TEST(both_names_of_a_certificate_reach_the_controller)
{
    const struct acl_client both =
        acl_client_with_alias("User:new", "User:old", alice.from, "");
    Leat__DeleteTopicRequest q = LEAT__DELETE_TOPIC_REQUEST__INIT;

    set_on_all(NULL, "acl", "enforce", false);
    change_rule(true, "User:old", ACL_DELETE, ACL_TOPIC);
    q.name = (char *)"t";
    ask(2, &both, RPC_DELETE_TOPIC, &q);
    ck_assert(!exists("t"));
}
END_TEST

/* Rules were never enforced (0), are enforced (1), or were once (2). */
START_TEST(a_restarted_broker_fails_closed_until_it_knows_the_rules)
{
    const Leat__DescribeConfigRequest config = LEAT__DESCRIBE_CONFIG_REQUEST__INIT;
    const Leat__DescribeClusterRequest cluster = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

    set_on_all(NULL, "topics.max", "77", false);
    if (_i > 0)
        set_on_all(NULL, "acl", "enforce", false);
    if (_i == 2)
        set_on_all(NULL, "acl", NULL, false);
    fleet_pass_ms(f, 1000);
    fleet_cut(f, 1, 2);
    fleet_stop(f, 2);
    fleet_start(f, 2);
    fleet_pass_ms(f, 3000);
    ck_assert_int_eq(strstr(ask(2, &alice, RPC_DESCRIBE_CONFIG, &config), "NOT_READY") !=
                         NULL,
                     _i == 1);
    ck_assert_int_eq(
        strstr(ask(2, &alice, RPC_DESCRIBE_CLUSTER, &cluster), "NOT_READY") != NULL,
        _i == 1);
    ck_assert_ptr_null(strstr(ask(2, &root, RPC_DESCRIBE_CONFIG, &config), "NOT_READY"));
}
END_TEST

/* ---- enforcement is not lost silently ---- */

static int64_t mode(void)
{
    return config_number(fake_wire_config(fleet_wire(f, 1)), CONFIG_ACL);
}

START_TEST(replacing_all_settings_keeps_those_of_acls)
{
    Leat__AlterConfigRequest own = LEAT__ALTER_CONFIG_REQUEST__INIT;

    set_on_all(NULL, "acl", "enforce", false);
    set_on_all(NULL, "topics.max", "77", true);
    ck_assert_int_eq(mode(), ACL_MODE_ENFORCE);
    ask_set(fleet_wire(f, 1), "acl", "log");
    fleet_pass_ms(f, 50);
    own.replace = true;
    ask(1, NULL, RPC_ALTER_CONFIG, &own);
    ck_assert_int_eq(mode(), ACL_MODE_LOG);
}
END_TEST

START_TEST(settings_of_acls_need_alter_unless_there_is_no_administrator)
{
    set_on_all(NULL, "acl", "enforce", false);
    change_rule(true, "User:alice", ACL_ALTER_CONFIGS, ACL_CLUSTER);
    change_user("root", true);
    change_rule(true, "User:root", ACL_ALL, ACL_CLUSTER);
    ASSERT_CONTAINS(set_on_all(&alice, "topics.max", "77", false), "metadata_offset");
    ASSERT_CONTAINS(set_on_all(&alice, "acl", "off", false),
                    "CLUSTER_AUTHORIZATION_FAILED");
    ASSERT_CONTAINS(set_on_all(&alice, "acl", NULL, false),
                    "CLUSTER_AUTHORIZATION_FAILED");
    ASSERT_CONTAINS(set_on_all(&alice, "allow.everyone.if.no.acl.found", "true", false),
                    "CLUSTER_AUTHORIZATION_FAILED");
    change_rule(false, "User:root", ACL_ALL, ACL_CLUSTER);
    ck_assert(has_problem(1, PROBLEM_ADMINISTRATOR_MISSING));
    ASSERT_CONTAINS(set_on_all(&alice, "acl", "off", false), "metadata_offset");
    ck_assert(!has_problem(1, PROBLEM_ADMINISTRATOR_MISSING));
}
END_TEST

START_TEST(an_overruled_file_is_a_problem_and_returning_to_it_locks_nobody_out)
{
    set_in_file(1, "acl", "enforce");
    set_on_all(NULL, "acl", "log", false);
    ck_assert(has_problem(1, PROBLEM_ACL_OVERRULED));
    ASSERT_CONTAINS(set_on_all(&alice, "acl", NULL, false), "POLICY_VIOLATION");
    set_on_all(&root, "acl", NULL, false);
    ck_assert(!has_problem(1, PROBLEM_ACL_OVERRULED));
}
END_TEST

START_TEST(the_last_administrator_cannot_be_removed)
{
    set_in_file(1, "super.users", "User:root; User:ghost");
    change_user("root", true);
    change_user("bob", true);
    set_on_all(NULL, "acl", "enforce", false);
    ASSERT_CONTAINS(change_user("root", false), "POLICY_VIOLATION");
    change_rule(true, "User:bob", ACL_ALTER, ACL_CLUSTER);
    ck_assert_ptr_null(strstr(change_user("root", false), "error"));
    ASSERT_CONTAINS(change_user("bob", false), "POLICY_VIOLATION");
}
END_TEST

START_TEST(misspelt_super_users_are_a_problem)
{
    static const char *const wrong[] = {"admin", "User:a,User:b", "User:a;user:b"};

    ck_assert_uint_eq(administrators_find_invalid(" User:CN=a,O=b ; User:c;").len, 0);
    ck_assert(!has_problem(1, PROBLEM_SUPER_USERS_INVALID));
    set_in_file(1, "super.users", wrong[_i]);
    ck_assert(has_problem(1, PROBLEM_SUPER_USERS_INVALID));
}
END_TEST

START_TEST(a_listener_that_protects_less_than_it_seems_is_a_problem)
{
    static const struct {
        const char *name, *key, *value;
    } rows[] = {{"", "client.auth", "required"},
                {"sasl_ssl", "tls", "required"},
                {"SASL_SSL", "login", "PLAIN"}};
    struct listeners *listeners = &node_of(1)->o.listeners;

    ck_assert(!has_problem(1, PROBLEM_LISTENER_UNPROTECTED));
    memcpy(listeners->list[0].name, rows[_i].name, strlen(rows[_i].name) + 1);
    set_in_file(1, rows[_i].key, rows[_i].value);
    ck_assert(has_problem(1, PROBLEM_LISTENER_UNPROTECTED));
    set_in_file(1, "tls", "required");
    set_in_file(1, "login", "PLAIN");
    ck_assert(!has_problem(1, PROBLEM_LISTENER_UNPROTECTED));
    ck_assert(has_problem(1, PROBLEM_ACL_OFF));
}
END_TEST

START_TEST(stored_keys_are_exported_only_with_alter_on_the_cluster)
{
    const Leat__DescribeUsersRequest describe = LEAT__DESCRIBE_USERS_REQUEST__INIT;
    const Leat__ExportUsersRequest export = LEAT__EXPORT_USERS_REQUEST__INIT;
    const char *said;

    change_user("bob", true);
    change_rule(true, "User:alice", ACL_DESCRIBE, ACL_CLUSTER);
    change_rule(true, "User:alice", ACL_ALTER_CONFIGS, ACL_CLUSTER);
    set_in_file(2, "acl", "enforce");
    ASSERT_CONTAINS(said = ask(2, &alice, RPC_DESCRIBE_USERS, &describe), "iterations");
    ck_assert_ptr_null(strstr(said, "stored_key"));
    ASSERT_CONTAINS(ask(2, &alice, RPC_EXPORT_USERS, &export),
                    "CLUSTER_AUTHORIZATION_FAILED");
    change_rule(true, "User:alice", ACL_ALTER, ACL_CLUSTER);
    ASSERT_CONTAINS(ask(2, &alice, RPC_EXPORT_USERS, &export), "stored_key");
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(f, 2)),
                    "read the stored keys of all users");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, a_topic_id_is_authorized_where_it_is_resolved);
    tcase_add_loop_test(tc, the_controller_decides_by_its_own_metadata, 0, 2);
    tcase_add_loop_test(tc, a_restarted_broker_fails_closed_until_it_knows_the_rules, 0,
                        3);
    tcase_add_test(tc, both_names_of_a_certificate_reach_the_controller);
    tcase_add_test(tc, replacing_all_settings_keeps_those_of_acls);
    tcase_add_test(tc, settings_of_acls_need_alter_unless_there_is_no_administrator);
    tcase_add_test(tc,
                   an_overruled_file_is_a_problem_and_returning_to_it_locks_nobody_out);
    tcase_add_test(tc, stored_keys_are_exported_only_with_alter_on_the_cluster);
    tcase_add_test(tc, the_last_administrator_cannot_be_removed);
    tcase_add_loop_test(tc, misspelt_super_users_are_a_problem, 0, 3);
    tcase_add_loop_test(tc, a_listener_that_protects_less_than_it_seems_is_a_problem, 0,
                        3);
}
