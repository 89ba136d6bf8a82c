/* SPDX-License-Identifier: Apache-2.0
 *
 * Names of topics and others: what can be none is refused at the door, wherever it is
 * given, and what nobody uses any more is forgotten. */
#include "client/mock/fake_broker.h"
#include "client/producer/producer.h"
#include "proto/base/name.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LONG_MS = 20000, SOON_MS = 5000, HOUR_MS = 3600 * 1000 };

static struct fake_broker *broker;
static leat_client *client;
static leat_producer *producer;
static leat_consumer *consumer;
static leat_error error;

static void begin(void)
{
    leat_conf *conf = leat_conf_new();

    broker = fake_broker_start();
    fake_broker_topic(broker, "orders", 2);
    ck_assert(
        !leat_conf_set(conf, "bootstrap.servers", fake_broker_servers(broker), &error));
    ck_assert(!leat_conf_set(conf, "group.id", "billing", &error));
    ck_assert(!leat_conf_set(conf, "retry.backoff.ms", "2ms", &error));
    ck_assert(!leat_conf_set(conf, "linger.ms", "0", &error));
    client = leat_client_open(conf, &error);
    producer = leat_producer_open(client, NULL, NULL, NULL, &error);
    consumer = leat_consumer_open(client, NULL, &error);
    leat_conf_free(conf);
}

static void end(void)
{
    ck_assert_int_eq(leat_client_close(client, LONG_MS), LEAT_OK);
    fake_broker_stop(broker);
}

/* ---- the door ---- */

static int try_send(const char *name)
{
    return leat_producer_send(producer,
                              &(leat_record){.size = sizeof(leat_record), .topic = name},
                              NULL, &error);
}

static int try_send_sync(const char *name)
{
    return leat_producer_send_sync(
        producer, &(leat_record){.size = sizeof(leat_record), .topic = name}, NULL, NULL,
        LONG_MS, &error);
}

static int try_subscribe(const char *name)
{
    return leat_consumer_subscribe(consumer, &name, 1, &error);
}

static int try_assign(const char *name)
{
    return leat_consumer_assign(consumer, &(leat_offset){.topic = name}, 1, &error);
}

static int try_commit(const char *name)
{
    return leat_consumer_commit(consumer, &(leat_offset){.topic = name}, 1, LONG_MS,
                                &error);
}

static int try_list(const char *name)
{
    leat_offset o = {.topic = name};

    return leat_offsets_list(client, LEAT_OFFSET_LATEST, &o, 1, LONG_MS, &error)
               ?: o.code;
}

static int try_trim(const char *name)
{
    leat_offset o = {.topic = name};

    return leat_topic_trim(client, &o, 1, LONG_MS, &error) ?: o.code;
}

static int (*const doors[])(const char *) = {
    try_send, try_send_sync, try_subscribe, try_assign, try_commit, try_list, try_trim,
};

static const char *const bad[] = {"caf\xe9", "two words", "", "..", "a/b"};

START_TEST(what_can_be_no_topic_is_refused)
{
    char long_name[251];

    memset(long_name, 'x', 250);
    long_name[250] = '\0';
    begin();
    for (size_t i = 0; i < sizeof doors / sizeof doors[0]; i++) {
        for (size_t k = 0; k < sizeof bad / sizeof bad[0]; k++)
            ck_assert_int_ne(doors[i](bad[k]), LEAT_OK);
        ck_assert_int_eq(doors[i](long_name), doors[i]("two words"));
    }
    ck_assert_int_eq(try_send("caf\xe9"), LEAT_E_INVALID_TOPIC);
    ck_assert_int_eq(try_send_sync("orders"), LEAT_OK);
    end();
}
END_TEST

/* Texts that are no UTF-8 never leave: a broker would end the connection over them. */
START_TEST(texts_that_cannot_be_sent_are_refused)
{
    const char *const name = "caf\xe9";
    const leat_setting setting = {"retention.ms", name};
    leat_conf *conf = leat_conf_new();
    leat_reply *reply;

    begin();
    ck_assert_int_eq(try_send_sync("orders"), LEAT_OK);
    ck_assert_int_eq(leat_conf_set(conf, "group.id", name, &error),
                     LEAT_E_INVALID_ARGUMENT);
    ck_assert_int_eq(leat_conf_set(conf, "client.id", name, &error),
                     LEAT_E_INVALID_ARGUMENT);
    ck_assert_int_eq(
        leat_topic_create(client, name, 1, 1, NULL, 0, false, SOON_MS, &error),
        LEAT_E_INVALID_ARGUMENT);
    ck_assert_int_eq(
        leat_topic_create(client, "new", 1, 1, &setting, 1, false, SOON_MS, &error),
        LEAT_E_INVALID_ARGUMENT);
    ck_assert_int_eq(leat_topic_delete(client, name, SOON_MS, &error),
                     LEAT_E_INVALID_ARGUMENT);
    ck_assert_int_eq(
        leat_topics_describe(client, &name, 1, false, false, &reply, SOON_MS, &error),
        LEAT_E_INVALID_ARGUMENT);
    ck_assert_int_eq(leat_group_describe(client, name, &reply, SOON_MS, &error),
                     LEAT_E_INVALID_ARGUMENT);
    ck_assert_int_eq(leat_group_delete(client, name, SOON_MS, &error),
                     LEAT_E_INVALID_ARGUMENT);
    ck_assert_int_eq(leat_group_offsets(client, name, &reply, SOON_MS, &error),
                     LEAT_E_INVALID_ARGUMENT);
    ck_assert_int_eq(try_send_sync("orders"), LEAT_OK);
    leat_conf_free(conf);
    end();
}
END_TEST

/* ---- how many ---- */

static size_t known(void)
{
    size_t n;

    engine_lock(&client->engine);
    n = client->cluster.topics.count;
    engine_unlock(&client->engine);
    return n;
}

static void pass(int64_t ms)
{
    const int64_t now_ms = engine_now_ms() + ms;

    engine_lock(&client->engine);
    producer_forget_idle(producer, now_ms);
    cluster_forget(&client->cluster, now_ms);
    engine_unlock(&client->engine);
}

/* More names than one request could carry: each is asked about all the same. */
START_TEST(many_names_are_asked_for_in_parts)
{
    char name[TOPIC_NAME_MAX + 1];

    begin();
    engine_lock(&client->engine);
    for (int i = 0; i < 20000; i++) {
        snprintf(name, sizeof name, "%0240d", i);
        ck_assert_ptr_nonnull(cluster_topic(&client->cluster, name));
    }
    engine_unlock(&client->engine);
    ck_assert_uint_eq(known(), 20000);
    ck_assert_int_eq(try_send_sync("orders"), LEAT_OK);
    ck_assert_int_eq(try_send_sync("0"), LEAT_E_UNKNOWN_TOPIC_OR_PARTITION);
    end();
}
END_TEST

static bool count_names(struct fake_request *r, void *names)
{
    *(size_t *)names +=
        ((const Leat__MetadataRequest *)(const void *)r->message)->n_topics;
    return false;
}

/* A topic more costs the same however many there are. */
START_TEST(a_new_topic_is_asked_for_alone)
{
    size_t names = 0;
    char name[16];

    begin();
    fake_broker_handle(broker, RPC_METADATA, count_names, &names);
    for (int i = 0; i < 50; i++) {
        snprintf(name, sizeof name, "topic-%d", i);
        fake_broker_topic(broker, name, 1);
        ck_assert_int_eq(try_send_sync(name), LEAT_OK);
    }
    ck_assert_uint_ge(names, 50);
    ck_assert_uint_le(names, 200);
    end();
}
END_TEST

/* A producer comes back to a topic that it has forgotten: what it sends then is new, not
 * taken for one of the batches that it sent before. */
START_TEST(topics_that_nobody_uses_are_forgotten)
{
    begin();
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(try_send_sync("orders"), LEAT_OK);
    ck_assert_uint_eq(known(), 1);
    pass(0); /* it was used */
    ck_assert_uint_eq(producer->topics.count, 1);
    pass(HOUR_MS);
    ck_assert_uint_eq(producer->topics.count, 0);
    ck_assert_uint_eq(known(), 0);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(try_send_sync("orders"), LEAT_OK);
    ck_assert_int_eq(
        fake_broker_end(broker, "orders", 0) + fake_broker_end(broker, "orders", 1), 6);
    end();
}
END_TEST

/* What is read stays. */
START_TEST(topics_that_are_read_are_remembered)
{
    leat_batch *batch;

    begin();
    ck_assert_int_eq(try_assign("orders"), LEAT_OK);
    ck_assert_int_eq(leat_consumer_poll(consumer, &batch, 10, &error), 0);
    pass(HOUR_MS);
    ck_assert_uint_eq(known(), 1);
    ck_assert_int_eq(leat_consumer_assign(consumer, NULL, 0, &error), LEAT_OK);
    pass(HOUR_MS);
    ck_assert_uint_eq(known(), 1); /* the program may still hold the name */
    ck_assert_uint_eq(leat_consumer_assignment(consumer, NULL, 0), 0);
    pass(HOUR_MS);
    ck_assert_uint_eq(known(), 0);
    end();
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, what_can_be_no_topic_is_refused);
    tcase_add_test(tc, texts_that_cannot_be_sent_are_refused);
    tcase_add_test(tc, many_names_are_asked_for_in_parts);
    tcase_add_test(tc, a_new_topic_is_asked_for_alone);
    tcase_add_test(tc, topics_that_nobody_uses_are_forgotten);
    tcase_add_test(tc, topics_that_are_read_are_remembered);
}
