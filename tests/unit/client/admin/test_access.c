/* SPDX-License-Identifier: Apache-2.0
 *
 * Users, rules and quotas: what goes over the wire, and what programs read of it. */
#include "client/include/leat/leat.h"
#include "client/mock/fake_broker.h"
#include "proto/auth/scram_keys.h"
#include "tests/support/suite.h"

#include <string.h>

enum { LONG_MS = 20000 };

static struct fake_broker *broker;
static leat_client *client;
static leat_error error;
static leat_reply *reply;

static void setup(void)
{
    leat_conf *conf = leat_conf_new();

    broker = fake_broker_start();
    ck_assert(
        !leat_conf_set(conf, "bootstrap.servers", fake_broker_servers(broker), &error));
    client = leat_client_open(conf, &error);
    ck_assert_ptr_nonnull(client);
    leat_conf_free(conf);
}

static void teardown(void)
{
    leat_client_close(client, LONG_MS);
    fake_broker_stop(broker);
}

/* ---- users ---- */

static bool on_alter_users(struct fake_request *r, void *arg)
{
    const Leat__AlterUsersRequest *m = (const void *)r->message;
    Leat__SecurityOutcome outcome = LEAT__SECURITY_OUTCOME__INIT, *list = &outcome;
    Leat__AlterUsersResponse answer = LEAT__ALTER_USERS_RESPONSE__INIT;
    struct scram_keys *keys = arg;

    for (size_t i = 0; i < m->n_changes; i++) {
        const Leat__UserKeys *k = m->changes[i]->keys;

        if (k == NULL) {
            ck_assert_int_eq(m->changes[i]->remove, -1);
            outcome.error = STATUS_RESOURCE_NOT_FOUND;
            outcome.error_message = (char *)"there is no user bob";
            continue;
        }
        keys[i] = (struct scram_keys){
            .hash = (enum scram_hash)k->hash,
            .salt = {.iterations = k->iterations, .len = (uint32_t)k->salt.len}};
        memcpy(keys[i].salt.bytes, k->salt.data, k->salt.len);
        memcpy(keys[i].stored_key, k->stored_key.data, k->stored_key.len);
        memcpy(keys[i].server_key, k->server_key.data, k->server_key.len);
    }
    answer.outcomes = &list;
    answer.n_outcomes = 1;
    fake_answer(r, &answer.base, (struct bytes){0});
    return true;
}

/* The broker gets keys of either kind that fit the password, and not the password. */
START_TEST(a_user_gets_a_password)
{
    struct scram_keys keys[2] = {0};

    fake_broker_handle(broker, RPC_ALTER_USERS, on_alter_users, keys);
    ck_assert_msg(!leat_user_set(client, "alice", "secret", LONG_MS, &error), "%s",
                  error.text);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(keys[i].hash, i + 1);
        ck_assert(!scram_password_check(&keys[i], bytes_of("secret")));
        ck_assert(scram_password_check(&keys[i], bytes_of("other")));
    }
    ck_assert(memcmp(keys[0].salt.bytes, keys[1].salt.bytes, keys[0].salt.len) != 0);
    ck_assert_int_eq(leat_user_set(client, "", "secret", LONG_MS, &error),
                     LEAT_E_INVALID_ARGUMENT);
    ck_assert_int_eq(leat_user_set(client, "alice", "", LONG_MS, &error),
                     LEAT_E_INVALID_ARGUMENT);
    ck_assert_int_eq(leat_user_remove(client, "bob", LONG_MS, &error),
                     LEAT_E_RESOURCE_NOT_FOUND);
    ck_assert_str_eq(error.text, "there is no user bob");
}
END_TEST

static bool on_describe_users(struct fake_request *r, void *arg)
{
    Leat__DescribeUsersResponse m = LEAT__DESCRIBE_USERS_RESPONSE__INIT;
    Leat__UserInfo user = LEAT__USER_INFO__INIT, *users = &user;
    Leat__UserKeys keys[2], *list[2] = {&keys[0], &keys[1]};

    for (int i = 0; i < 2; i++) {
        leat__user_keys__init(&keys[i]);
        keys[i].hash = i + 1;
        keys[i].iterations = 4096;
    }
    user.name = (char *)"alice";
    user.keys = list;
    user.n_keys = 2;
    m.users = &users;
    m.n_users = 1;
    fake_answer(r, &m.base, (struct bytes){0});
    return true;
}

START_TEST(users_are_listed)
{
    fake_broker_handle(broker, RPC_DESCRIBE_USERS, on_describe_users, NULL);
    ck_assert(!leat_users_describe(client, NULL, 0, &reply, LONG_MS, &error));
    ck_assert_uint_eq(leat_reply_len(reply), 2);
    ck_assert_str_eq(leat_reply_user(reply, 0)->user, "alice");
    ck_assert_str_eq(leat_reply_user(reply, 0)->mechanism, "SCRAM-SHA-256");
    ck_assert_str_eq(leat_reply_user(reply, 1)->mechanism, "SCRAM-SHA-512");
    leat_reply_free(reply);
}
END_TEST

/* ---- rules ---- */

/* Says of each new rule that it is there, and of a filter that it has met that rule. */
static bool on_alter_acls(struct fake_request *r, void *arg)
{
    const Leat__AlterAclsRequest *m = (const void *)r->message;
    Leat__AlterAclsResponse answer = LEAT__ALTER_ACLS_RESPONSE__INIT;
    Leat__SecurityOutcome outcomes[2], *list[2] = {&outcomes[0], &outcomes[1]};

    ck_assert_uint_eq(m->n_add, 1);
    ck_assert_uint_eq(m->n_remove, 1);
    ck_assert_int_eq(m->add[0]->resource, 2);
    ck_assert_int_eq(m->add[0]->pattern, 3);
    ck_assert_int_eq(m->add[0]->operation, 4);
    ck_assert_int_eq(m->add[0]->permission, 3);
    ck_assert_str_eq(m->add[0]->host, "*");
    ck_assert_int_eq(m->remove[0]->resource, 1);
    ck_assert_int_eq(m->remove[0]->pattern, 1);
    ck_assert_str_eq(m->remove[0]->principal, "User:bob");
    ck_assert_str_eq(m->remove[0]->name, "");
    for (int i = 0; i < 2; i++)
        leat__security_outcome__init(&outcomes[i]);
    outcomes[1].removed = m->add;
    outcomes[1].n_removed = 1;
    answer.outcomes = list;
    answer.n_outcomes = 2;
    fake_answer(r, &answer.base, (struct bytes){0});
    return true;
}

START_TEST(rules_come_and_go)
{
    const leat_acl add = {.principal = "User:alice",
                          .operation = "write",
                          .resource = "topic",
                          .name = "orders"};
    const leat_acl remove = {.principal = "User:bob"};

    fake_broker_handle(broker, RPC_ALTER_ACLS, on_alter_acls, NULL);
    ck_assert_msg(
        !leat_acls_alter(client, &add, 1, &remove, 1, false, &reply, LONG_MS, &error),
        "%s", error.text);
    ck_assert_uint_eq(leat_reply_len(reply), 2);
    for (size_t i = 0; i < 2; i++) {
        const leat_acl_row *row = leat_reply_acl(reply, i);

        ck_assert_int_eq(row->code, LEAT_OK);
        ck_assert_int_eq(row->removed, i == 1);
        ck_assert_str_eq(row->acl.permission, "allow");
        ck_assert_str_eq(row->acl.operation, "write");
        ck_assert_str_eq(row->acl.resource, "topic");
        ck_assert_str_eq(row->acl.name, "orders");
    }
    leat_reply_free(reply);
}
END_TEST

/* A word that there is not is answered with those that there are; nobody is asked. */
START_TEST(mistyped_words_are_explained)
{
    static const struct {
        leat_acl acl;
        const char *text;
    } rows[] = {
        {{"User:a", NULL, "wirte", "topic", NULL, "x", NULL}, "read, write"},
        {{"User:a", NULL, "write", "topics", NULL, "x", NULL}, "topic, group"},
        {{"User:a", "maybe", "write", "topic", NULL, "x", NULL}, "deny, allow"},
        {{"User:a", NULL, "write", "topic", "glob", "x", NULL}, "literal, prefixed"},
        {{"User:a", NULL, "write", "topic", "match", "x", NULL}, "name"},
        {{"User:a", NULL, "write", "topic", NULL, NULL, NULL}, "name"},
        {{"User:a", NULL, NULL, "topic", NULL, "x", NULL}, "operation"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        ck_assert_int_eq(leat_acls_alter(client, &rows[i].acl, 1, NULL, 0, false, &reply,
                                         LONG_MS, &error),
                         LEAT_E_INVALID_ARGUMENT);
        ck_assert_msg(strstr(error.text, rows[i].text) != NULL, "%s", error.text);
    }
    ck_assert_int_eq(fake_broker_seen(broker, RPC_ALTER_ACLS), 0);
}
END_TEST

static bool on_check(struct fake_request *r, void *arg)
{
    const Leat__CheckAclRequest *m = (const void *)r->message;
    Leat__CheckAclResponse answer = LEAT__CHECK_ACL_RESPONSE__INIT;

    ck_assert_str_eq(m->principal, "User:alice");
    ck_assert_str_eq(m->name, "kafka-cluster");
    ck_assert_str_eq(m->host, "");
    ck_assert_int_eq(m->resource, 4);
    answer.reason = (char *)"no rule";
    fake_answer(r, &answer.base, (struct bytes){0});
    return true;
}

START_TEST(a_question_has_a_reason)
{
    const leat_acl question = {
        .principal = "User:alice", .operation = "alter", .resource = "cluster"};

    fake_broker_handle(broker, RPC_CHECK_ACL, on_check, NULL);
    ck_assert_msg(!leat_acl_check(client, &question, &reply, LONG_MS, &error), "%s",
                  error.text);
    ck_assert(!leat_reply_verdict(reply, 0)->allowed);
    ck_assert_str_eq(leat_reply_verdict(reply, 0)->reason, "no rule");
    leat_reply_free(reply);
}
END_TEST

/* ---- quotas ---- */

/* What was set is what there is. */
static bool on_quotas(struct fake_request *r, void *arg)
{
    static Leat__AlterQuotasRequest *stored;
    static struct arena memory;
    Leat__AlterQuotasResponse done = LEAT__ALTER_QUOTAS_RESPONSE__INIT;
    Leat__DescribeQuotasResponse list = LEAT__DESCRIBE_QUOTAS_RESPONSE__INIT;
    struct writer w = writer_growing();

    if (r->frame.api == RPC_ALTER_QUOTAS) {
        arena_init(&memory, 0);
        rpc_pack(r->message, &w);
        ck_assert(!rpc_unpack(r->message->descriptor, (struct bytes){w.data, w.len},
                              &memory, (ProtobufCMessage **)(void *)&stored));
        fake_answer(r, &done.base, (struct bytes){0});
    } else {
        list.quotas = stored->changes;
        list.n_quotas = stored->n_changes;
        fake_answer(r, &list.base, (struct bytes){0});
        arena_release(&memory);
    }
    writer_release(&w);
    return true;
}

START_TEST(quotas_are_for_whom_they_name)
{
    static const leat_quota quotas[] = {
        {.user = "alice", .key = "producer_byte_rate", .value = 1e6},
        {.user = "", .client_id = "app", .key = "consumer_byte_rate", .value = 5},
        {.address = "10.0.0.7", .key = "connection_creation_rate", .value = -1},
    };

    fake_broker_handle(broker, RPC_ALTER_QUOTAS, on_quotas, NULL);
    fake_broker_handle(broker, RPC_DESCRIBE_QUOTAS, on_quotas, NULL);
    ck_assert(!leat_quotas_alter(client, quotas, 3, false, LONG_MS, &error));
    ck_assert(!leat_quotas_describe(client, &reply, LONG_MS, &error));
    ck_assert_uint_eq(leat_reply_len(reply), 3);
    for (size_t i = 0; i < 3; i++) {
        const leat_quota *q = leat_reply_quota(reply, i);

        ck_assert_str_eq(q->key, quotas[i].key);
        ck_assert_pstr_eq(q->user, quotas[i].user);
        ck_assert_pstr_eq(q->client_id, quotas[i].client_id);
        ck_assert_pstr_eq(q->address, quotas[i].address);
        ck_assert(q->value == (i < 2 ? quotas[i].value : 0));
    }
    leat_reply_free(reply);
}
END_TEST

/* The fake broker knows none of it, as the first release does not. */
START_TEST(older_brokers_are_named)
{
    ck_assert_int_eq(leat_users_describe(client, NULL, 0, &reply, LONG_MS, &error),
                     STATUS_UNKNOWN_API);
    ck_assert_ptr_nonnull(strstr(error.text, "older release"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, a_user_gets_a_password);
    tcase_add_test(tc, users_are_listed);
    tcase_add_test(tc, rules_come_and_go);
    tcase_add_test(tc, mistyped_words_are_explained);
    tcase_add_test(tc, a_question_has_a_reason);
    tcase_add_test(tc, quotas_are_for_whom_they_name);
    tcase_add_test(tc, older_brokers_are_named);
}
