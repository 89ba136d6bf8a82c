/* SPDX-License-Identifier: Apache-2.0
 *
 * What requests write to the audit log. */
#include "broker/core/security/needs.h"
#include "broker/core/settings/config.h"
#include "tests/support/named.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/asks.h"
#include "tests/unit/broker/core/cluster/calls.h"

#include <string.h>

static struct fake_wire *w;
static struct acl_client alice;

static void begin(void)
{
    w = fake_wire_new(2);
    ask_from(1);
    alice = acl_client("User:alice", origin_of_host("10.0.0.7:1"), "");
    fake_wire_run(w);
    fake_wire_ask_from(w, "10.0.0.7:1");
    fake_wire_ask_as(w, &alice);
    fake_wire_logged(w);
}

static void end(void)
{
    ask_from(0);
    fake_wire_free(w);
}

static const char *logged(void)
{
    fake_wire_pass_ms(w, 100);
    return fake_wire_logged(w);
}

static bool needs_right_to_change(const struct need *need)
{
    for (; need != NULL && need->kind != NEED_END; need++)
        if (need->operation == ACL_CREATE || need->operation == ACL_DELETE ||
            need->operation == ACL_ALTER || need->operation == ACL_ALTER_CONFIGS)
            return true;
    return false;
}

START_TEST(every_request_that_changes_something_is_logged_with_its_result)
{
    struct arena arena;
    unsigned count = 0;

    arena_init(&arena, 0);
    for (size_t i = 0; rpc_api_at(i) != NULL; i++) {
        const unsigned api = rpc_api_at(i)->api;
        ProtobufCMessage *q;
        const char *text;

        if (rpc_api_at(i)->senders == RPC_FROM_BROKERS ||
            (!needs_right_to_change(needs_of_leat(api)) && api != RPC_GROUP_RESET))
            continue;
        q = named_native(rpc_api_row((uint16_t)api)->request, "x", &arena);
        if (api == RPC_ALTER_QUORUM)
            ((Leat__AlterQuorumRequest *)(void *)q)->add = 7;
        fake_wire_ask(w, 1, (enum rpc_api)api, q, (struct bytes){0});
        text = logged();
        ck_assert_msg(
            strstr(text, "change_requested: User:alice from 10.0.0.7 asks to") &&
                strstr(text, "change_finished: "),
            "%s: %s", rpc_api_row((uint16_t)api)->name, text);
        count++;
    }
    ck_assert_uint_ge(count, 17);
    arena_release(&arena);
}
END_TEST

START_TEST(of_transactions_only_an_abort_by_an_operator_is_logged)
{
    Leat__TransactionAbortRequest q = LEAT__TRANSACTION_ABORT_REQUEST__INIT;
    struct arena arena = {0};

    for (unsigned api = RPC_TRANSACTION_INIT; api <= RPC_TRANSACTION_DESCRIBE; api++)
        fake_wire_ask(w, 1, (enum rpc_api)api,
                      named_native(rpc_api_row((uint16_t)api)->request, "x", &arena),
                      (struct bytes){0});
    ck_assert_ptr_null(strstr(logged(), "change_requested"));
    arena_release(&arena);
    q.producer_id = 7;
    q.producer_epoch = 2;
    fake_wire_ask(w, 1, RPC_TRANSACTION_ABORT, &q.base, (struct bytes){0});
    ASSERT_CONTAINS(logged(), "abort the transaction of producer 7 with epoch 2\n");
    q.transactional_id = answer_constant("billing");
    fake_wire_ask(w, 1, RPC_TRANSACTION_ABORT, &q.base, (struct bytes){0});
    ASSERT_CONTAINS(logged(), "abort the transaction of billing\n");
}
END_TEST

START_TEST(settings_are_logged_with_their_values_but_for_secrets)
{
    const char *text;

    ask_set(w, "acl", "log");
    ASSERT_CONTAINS(text = logged(), "asks to set acl=log on this broker\n");
    ASSERT_CONTAINS(text, "completed alter_config\n");
    ask_set(w, "consumer.session.timeout.ms", "20000");
    ASSERT_CONTAINS(logged(), "consumer.session.timeout.ms=20000");
    ask_set(w, "ssl.key.password", "pencil");
    ask_set(w, "ssl.key.pasword", "pencil");
    ASSERT_CONTAINS(text = logged(), "got INVALID_CONFIG for alter_config");
    ck_assert_ptr_null(strstr(text, "pencil"));
}
END_TEST

START_TEST(failed_items_are_counted)
{
    ask_create(w, "t", 1);
    logged();
    ask_trim(w, "t", 0, 5);
    ASSERT_CONTAINS(logged(), "completed trim, but 1 of 1 items failed");
}
END_TEST

START_TEST(each_refusal_has_a_line_with_the_whole_name)
{
    char name[250] = "", why[160];

    memset(name, 'n', sizeof name - 1);
    ck_assert(!config_set(fake_wire_config(w), bytes_of("acl"), "enforce",
                          CONFIG_FROM_FILE, why));
    for (int i = 0; i < 100; i++) {
        ask_delete(w, name);
        fake_wire_run(w);
        ASSERT_CONTAINS(fake_wire_logged(w), name);
        fake_wire_said(w);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, every_request_that_changes_something_is_logged_with_its_result);
    tcase_add_test(tc, of_transactions_only_an_abort_by_an_operator_is_logged);
    tcase_add_test(tc, settings_are_logged_with_their_values_but_for_secrets);
    tcase_add_test(tc, failed_items_are_counted);
    tcase_add_test(tc, each_refusal_has_a_line_with_the_whole_name);
}
