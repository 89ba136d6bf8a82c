/* SPDX-License-Identifier: Apache-2.0
 *
 * Every call that waits ends by its time, and says what kept it: with no broker, with one
 * that does not answer, and with one whose disk is full. */
#include "client/runtime/engine.h"
#include "client/include/leat/leat.h"
#include "client/mock/fake_groups.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TIME_MS = 60, LATE_MS = 1500, LONG_MS = 20000 };

static struct fake_broker *broker;
static struct fake_groups *groups;
static leat_client *client;
static leat_producer *producer;
static leat_consumer *member, *reader;
static leat_error error;

/* ---- the calls; each returns a code, and fills `error` if it is one ---- */

static int call_send_sync(void)
{
    const leat_record r = {.size = sizeof r, .topic = "orders"};

    return leat_producer_send_sync(producer, &r, NULL, NULL, TIME_MS, &error);
}

static int call_offsets(void)
{
    leat_offset o = {.topic = "orders"};

    return leat_offsets_list(client, LEAT_OFFSET_LATEST, &o, 1, TIME_MS, &error)
               ?: o.code;
}

static int call_create(void)
{
    return leat_topic_create(client, "new", 1, 1, NULL, 0, false, TIME_MS, &error);
}

static int call_describe(void)
{
    leat_reply *reply = NULL;
    int code =
        leat_topics_describe(client, NULL, 0, false, true, &reply, TIME_MS, &error);

    if (!code)
        leat_reply_free(reply);
    return code;
}

static int call_group(void)
{
    return leat_group_delete(client, "billing", TIME_MS, &error);
}

static int call_commit(void)
{
    const leat_offset o = {.topic = "orders", .offset = 1};

    return leat_consumer_commit(reader, &o, 1, TIME_MS, &error);
}

static const struct {
    int (*run)(void);
    bool stores; /* a full disk keeps it */
} calls[] = {
    {call_send_sync, true}, {call_offsets, false}, {call_create, true},
    {call_describe, false}, {call_group, true},    {call_commit, true},
};

/* ---- the troubles ---- */

static const enum rpc_api apis[] = {
    RPC_HELLO,        RPC_METADATA,     RPC_PRODUCE,       RPC_FETCH,
    RPC_LIST_OFFSETS, RPC_CREATE_TOPIC, RPC_DESCRIBE_LOGS, RPC_GROUP_DELETE,
    RPC_GROUP_JOIN,   RPC_OFFSET_FETCH, RPC_OFFSET_COMMIT, RPC_INIT_PRODUCER,
    RPC_GROUP_LEAVE,
};

static bool is_full(struct fake_request *r, void *arg)
{
    fake_refuse(r, STATUS_DISK_FULL, "");
    return true;
}

static void not_there(void)
{
    fake_broker_down(broker);
}

static void silent(void)
{
    for (size_t i = 1; i < sizeof apis / sizeof apis[0]; i++)
        fake_broker_hold(broker, apis[i], true);
}

static void full(void)
{
    static const enum rpc_api writes[] = {RPC_PRODUCE, RPC_CREATE_TOPIC, RPC_GROUP_DELETE,
                                          RPC_OFFSET_COMMIT};

    for (size_t i = 0; i < sizeof writes / sizeof writes[0]; i++)
        fake_broker_handle(broker, writes[i], is_full, NULL);
}

static const struct trouble {
    void (*begin)(void);
    const char *cause; /* is told */
    bool reads;        /* what stores nothing goes well */
} troubles[] = {
    {not_there, "127.0.0.1", false},
    {silent, "", false},
    {full, "disk is full", true},
};

static void begin(bool threaded)
{
    const leat_offset all = {.topic = "orders", .offset = LEAT_OFFSET_EARLIEST};
    const leat_record first = {.size = sizeof first, .topic = "orders"};
    const char *topic = "orders";
    leat_conf *conf = leat_conf_new();

    broker = fake_broker_start();
    groups = fake_groups_start(broker, 100);
    fake_broker_topic(broker, "orders", 1);
    fake_groups_topic(groups, "orders", 1);
    ck_assert(
        !leat_conf_set(conf, "bootstrap.servers", fake_broker_servers(broker), &error));
    ck_assert(!leat_conf_set(conf, "client.threads", threaded ? "1" : "0", &error));
    ck_assert(!leat_conf_set(conf, "retry.backoff.ms", "5ms", &error));
    ck_assert(!leat_conf_set(conf, "reconnect.backoff.ms", "5ms", &error));
    ck_assert(!leat_conf_set(conf, "reconnect.backoff.max.ms", "10ms", &error));
    client = leat_client_open(conf, &error);
    producer = leat_producer_open(client, NULL, NULL, NULL, &error);
    ck_assert(!leat_conf_set(conf, "group.id", "billing", &error));
    member = leat_consumer_open(client, conf, &error);
    ck_assert(!leat_consumer_subscribe(member, &topic, 1, &error));
    ck_assert(!leat_conf_set(conf, "group.id", "alone", &error));
    reader = leat_consumer_open(client, conf, &error);
    ck_assert(!leat_consumer_assign(reader, &all, 1, &error));
    leat_conf_free(conf);
    /* Then everybody knows the cluster. */
    ck_assert(!leat_producer_send_sync(producer, &first, NULL, NULL, LONG_MS, &error));
}

static int64_t since(int64_t began_ms)
{
    return engine_now_ms() - began_ms;
}

START_TEST(calls_end_by_their_time_and_say_why)
{
    const struct trouble *t = &troubles[_i / 2];
    leat_batch *batch;
    int64_t began_ms;

    begin(_i % 2);
    t->begin();
    for (began_ms = engine_now_ms(); since(began_ms) < 300;)
        leat_client_wait(client, 10); /* it is noticed */
    for (size_t i = 0; i < sizeof calls / sizeof calls[0]; i++) {
        int code;

        began_ms = engine_now_ms();
        code = calls[i].run();
        ck_assert_msg(since(began_ms) < LATE_MS, "call %zu took %lld ms", i,
                      (long long)since(began_ms));
        if (t->reads && !calls[i].stores)
            continue;
        ck_assert_msg(code != LEAT_OK, "call %zu went well", i);
        ck_assert_msg(strstr(error.text, t->cause) != NULL, "call %zu: %s", i,
                      error.text);
    }
    began_ms = engine_now_ms();
    while (leat_consumer_poll(reader, &batch, TIME_MS, &error) > 0)
        leat_batch_free(batch);
    leat_producer_flush(producer, TIME_MS);
    leat_consumer_close(member, TIME_MS);
    leat_producer_close(producer, TIME_MS);
    leat_client_close(client, TIME_MS);
    ck_assert_int_lt(since(began_ms), LATE_MS);
    fake_broker_stop(broker);
    fake_groups_free(groups);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, calls_end_by_their_time_and_say_why, 0, 6);
}
