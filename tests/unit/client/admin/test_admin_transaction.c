/* SPDX-License-Identifier: Apache-2.0 */
#include "client/include/leat/leat.h"
#include "client/mock/fake_broker.h"
#include "tests/support/suite.h"

#include <stdio.h>

enum pages { COMPLETE, ENDLESS, ONE_UNANSWERED, KINDS };

/* Three pages for each coordinator. The last repeats the id of the first. */
static bool on_list(struct fake_request *r, void *arg)
{
    const Leat__TransactionListRequest *q = (const void *)r->message;
    Leat__TransactionInfo info = LEAT__TRANSACTION_INFO__INIT, *list = &info;
    Leat__TransactionListResponse a = LEAT__TRANSACTION_LIST_RESPONSE__INIT;
    const int kind = *(const int *)arg;
    char id[32];

    a.cursor = q->cursor == 0 || kind == ENDLESS ? 2 : q->cursor - 1;
    snprintf(id, sizeof id, "%c%02d", a.cursor == 1 ? 'a' : 'b', q->partition);
    info.transactional_id = id;
    a.transactions = &list;
    a.n_transactions = 1;
    if (kind != ONE_UNANSWERED || q->partition != 15)
        fake_answer(r, &a.base, (struct bytes){0});
    return true;
}

START_TEST(a_list_has_each_id_of_all_pages_once_or_fails)
{
    struct fake_broker *broker = fake_broker_start();
    leat_conf *conf = leat_conf_new();
    leat_reply *reply = NULL;
    leat_client *client;
    int kind = _i, code;

    fake_broker_handle(broker, RPC_TRANSACTION_LIST, on_list, &kind);
    ck_assert(
        !leat_conf_set(conf, "bootstrap.servers", fake_broker_servers(broker), NULL));
    client = leat_client_open(conf, NULL);
    code = leat_transactions_list(client, false, &reply,
                                  kind == ONE_UNANSWERED ? 300 : 20000, NULL);
    ck_assert((code == LEAT_OK) == (kind == COMPLETE));
    ck_assert((code == LEAT_E_PROTOCOL) == (kind == ENDLESS));
    if (kind == COMPLETE) {
        ck_assert_uint_eq(leat_reply_len(reply), 32);
        ck_assert_str_eq(leat_reply_transaction(reply, 15)->transactional_id, "a15");
        ck_assert_str_eq(leat_reply_transaction(reply, 16)->transactional_id, "b00");
    }
    leat_reply_free(reply);
    leat_client_close(client, 20000);
    leat_conf_free(conf);
    fake_broker_stop(broker);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_list_has_each_id_of_all_pages_once_or_fails, 0, KINDS);
}
