/* SPDX-License-Identifier: Apache-2.0
 *
 * Callbacks and the end: what they may still do while somebody closes, and what closing
 * does when a callback asks for it. */
#include "client/handle/client.h"
#include "tests/unit/client/consumer/consumer_scene.h"
#include "tests/support/suite.h"
#include "tests/unit/client/virtual_clock.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

enum { SOON_MS = 5000 };

static atomic_int stage;

static void reach(int at)
{
    atomic_store(&stage, at);
}

static void await_stage(int at)
{
    const int64_t deadline_ms = engine_now_ms() + WAIT_MS;

    while (atomic_load(&stage) < at) {
        ck_assert_int_lt(engine_now_ms(), deadline_ms);
        virtual_clock_advance(1);
    }
}

static void open_client(const char *threads)
{
    leat_conf *conf = conf_of(CONF("client.threads", threads));

    ck_assert_int_eq(leat_client_close(client, 5000), LEAT_OK);
    client = leat_client_open(conf, &error);
    ck_assert_ptr_nonnull(client);
    leat_conf_free(conf);
}

/* ---- a callback that never gives up ---- */

static int refused;

static void ask_again(int code, leat_reply *reply, const leat_error *e, void *arg)
{
    if (code &&
        leat_topic_delete(leat_async(client, ask_again, arg), "orders", WAIT_MS, &error))
        refused = error.code;
}

/* Whoever repeats what failed is told that the client is being closed. */
START_TEST(close_ends_though_a_callback_asks_again)
{
    const int64_t began_ms = engine_now_ms();

    refused = 0;
    open_client(_i ? "1" : "0");
    fake_broker_hold(broker, RPC_METADATA, true);
    ck_assert_int_eq(
        leat_topic_delete(leat_async(client, ask_again, NULL), "orders", WAIT_MS, &error),
        LEAT_OK);
    ck_assert_int_eq(leat_client_close(client, 100), LEAT_OK);
    ck_assert_int_lt(engine_now_ms() - began_ms, SOON_MS);
    ck_assert_int_eq(refused, LEAT_E_CLOSED);
    client = NULL;
}
END_TEST

/* ---- a callback that outlives the client ---- */

static void begin_much(int code, leat_reply *reply, const leat_error *e, void *arg)
{
    leat_error failure;

    reach(1);
    await_stage(2);
    ck_assert_int_eq(
        leat_topic_delete(leat_async(client, ask_again, arg), "orders", 10, &failure),
        LEAT_E_CLOSED);
    ck_assert_ptr_null(leat_producer_open(client, NULL, NULL, NULL, &failure));
    ck_assert_int_eq(failure.code, LEAT_E_CLOSED);
    ck_assert_ptr_null(leat_consumer_open(client, NULL, &failure));
    ck_assert_int_eq(failure.code, LEAT_E_CLOSED);
    ck_assert_int_eq(leat_topic_delete(client, "orders", 10, &failure), LEAT_E_CLOSED);
}

static void *call_back(void *arg)
{
    while (atomic_load(&stage) == 0)
        leat_client_wait(client, WAIT_MS);
    return NULL;
}

START_TEST(nothing_begins_in_a_client_that_is_closed)
{
    pthread_t other;

    reach(0);
    open_client(_i ? "1" : "0");
    ck_assert_int_eq(leat_topic_delete(leat_async(client, begin_much, NULL), "orders",
                                       WAIT_MS, &error),
                     LEAT_OK);
    ck_assert_int_eq(pthread_create(&other, NULL, call_back, NULL), 0);
    await_stage(1);
    ck_assert_int_eq(leat_client_close(client, 20), LEAT_E_TIMED_OUT);
    reach(2);
    pthread_join(other, NULL);
    client = NULL;
}
END_TEST

/* ---- closing inside a callback ---- */

static leat_producer *producer;
static leat_consumer *consumer;
static unsigned told; /* one bit for each kind of callback */

enum { DELIVERY = 1, REBALANCE = 2, COMMIT = 4, OUTCOME = 8, EVENT = 16, ALL = 31 };

static void close_all(unsigned kind)
{
    ck_assert_int_eq(leat_client_close(client, 10), LEAT_E_BAD_STATE);
    ck_assert_int_eq(leat_consumer_close(consumer, 10), LEAT_E_BAD_STATE);
    leat_producer_close(producer, 10);
    leat_producer_flush(producer, WAIT_MS);
    told |= kind;
}

static void on_delivery(const leat_delivery *d, void *arg)
{
    close_all(DELIVERY);
    ck_assert_uint_ge(leat_producer_close(producer, 10), 1);
}

static void on_rebalance(leat_consumer *c, enum leat_rebalance what,
                         const leat_offset *partitions, size_t count, void *arg)
{
    close_all(REBALANCE);
}

static void on_commit(const leat_offset *offsets, size_t count, int code, void *arg)
{
    close_all(COMMIT);
}

static void on_outcome(int code, leat_reply *reply, const leat_error *e, void *arg)
{
    close_all(OUTCOME);
}

static void on_event(const leat_event *event, void *arg)
{
    close_all(EVENT);
}

/* Whatever callback it is, closing is refused there, and everything goes on. */
START_TEST(nothing_is_closed_inside_a_callback)
{
    leat_record r = {.size = sizeof r, .topic = "orders"};
    leat_reply *reply;

    told = 0;
    open_client(_i ? "1" : "0");
    topic_of("orders", 1);
    producer = leat_producer_open(client, NULL, on_delivery, NULL, &error);
    consumer = leat_consumer_open(client, NULL, &error);
    leat_client_on_event(client, on_event, NULL);
    leat_consumer_on_rebalance(consumer, on_rebalance, NULL);
    subscribe(consumer, "orders");
    ck_assert_int_eq(leat_producer_send(producer, &r, NULL, &error), LEAT_OK);
    ck_assert_int_eq(
        leat_cluster_describe(leat_async(client, on_outcome, NULL), &reply, 1000, &error),
        LEAT_OK);
    ck_assert_int_eq(next_offset(consumer), 0);
    ck_assert_int_eq(leat_consumer_commit_async(consumer, NULL, 0, on_commit, NULL),
                     LEAT_OK);
    while (told != ALL)
        ck_assert_int_gt(leat_client_wait(client, WAIT_MS), 0);
    ck_assert_uint_eq(leat_producer_flush(producer, WAIT_MS), 0);
    told = 0;
    ck_assert_int_eq(leat_consumer_close(consumer, WAIT_MS), LEAT_OK);
    ck_assert_uint_eq(told, REBALANCE);
    ck_assert_uint_eq(leat_producer_close(producer, WAIT_MS), 0);
    ck_assert_int_eq(leat_client_close(client, WAIT_MS), LEAT_OK);
    client = NULL;
}
END_TEST

/* ---- threads that wait ---- */

static void *wait_long(void *arg)
{
    leat_client_wait(client, WAIT_MS);
    return NULL;
}

static void *flush_long(void *arg)
{
    leat_producer_flush(producer, WAIT_MS);
    return NULL;
}

/* Whoever merely waits is sent away. */
START_TEST(close_ends_the_waiting_of_others)
{
    leat_record r = {.size = sizeof r, .topic = "orders"};
    pthread_t other[2];
    int64_t began_ms;

    open_client(_i ? "1" : "0");
    topic_of("orders", 1);
    producer = leat_producer_open(client, NULL, NULL, NULL, &error);
    fake_broker_hold(broker, RPC_PRODUCE, true);
    ck_assert_int_eq(leat_producer_send(producer, &r, NULL, &error), LEAT_OK);
    ck_assert_int_eq(pthread_create(&other[0], NULL, wait_long, NULL), 0);
    ck_assert_int_eq(pthread_create(&other[1], NULL, flush_long, NULL), 0);
    fake_broker_await(broker, RPC_PRODUCE, 1);
    virtual_clock_settle();
    began_ms = engine_now_ms();
    leat_client_close(client, 100);
    pthread_join(other[0], NULL);
    pthread_join(other[1], NULL);
    ck_assert_int_lt(engine_now_ms() - began_ms, SOON_MS);
    client = NULL;
}
END_TEST

/* ---- callbacks that need each other's objects ---- */

static void commit_again(const leat_offset *offsets, size_t count, int code, void *arg)
{
    told |= COMMIT;
    if (code)
        refused = leat_consumer_commit_async(consumer, offsets, count, commit_again, arg);
}

/* The same idiom with commits. */
START_TEST(close_ends_though_a_commit_is_repeated)
{
    const leat_offset offset = {.topic = "orders", .offset = 1};

    told = 0;
    refused = 0;
    topic_of("orders", 1);
    consumer = open_with(NULL);
    assign(consumer, "orders", 0, 0);
    fake_broker_hold(broker, RPC_OFFSET_COMMIT, true);
    ck_assert_int_eq(leat_consumer_commit_async(consumer, &offset, 1, commit_again, NULL),
                     LEAT_OK);
    leat_consumer_close(consumer, 100);
    ck_assert_uint_eq(told, COMMIT);
    ck_assert_int_eq(refused, LEAT_E_CLOSED);
}
END_TEST

static void flush_before_parting(leat_consumer *c, enum leat_rebalance what,
                                 const leat_offset *partitions, size_t count, void *arg)
{
    leat_record r = {.size = sizeof r, .topic = "orders"};

    told |= REBALANCE;
    leat_producer_flush(producer, WAIT_MS);
    refused = leat_producer_send(producer, &r, NULL, &error);
}

static void ack_when_delivered(const leat_delivery *d, void *arg)
{
    const leat_record done = {.size = sizeof done, .topic = "orders"};

    told |= DELIVERY;
    (void)!leat_consumer_ack(consumer, &done);
}

/* Closing the client closes all of it, one after the other; until the last callback has
 * run each may still be asked. */
START_TEST(callbacks_may_use_what_was_closed_before)
{
    leat_record r = {.size = sizeof r, .topic = "orders"};

    told = 0;
    open_client(_i & 1 ? "1" : "0");
    topic_of("orders", 1);
    append("orders", 0, 1);
    if (_i & 2)
        producer = leat_producer_open(client, NULL, ack_when_delivered, NULL, &error);
    consumer = leat_consumer_open(client, NULL, &error);
    if (!(_i & 2))
        producer = leat_producer_open(client, NULL, ack_when_delivered, NULL, &error);
    subscribe(consumer, "orders");
    ck_assert_int_eq(next_offset(consumer), 0);
    leat_consumer_on_rebalance(consumer, flush_before_parting, NULL);
    ck_assert_int_eq(leat_producer_send(producer, &r, NULL, &error), LEAT_OK);
    ck_assert_int_eq(leat_client_close(client, WAIT_MS), LEAT_OK);
    ck_assert_uint_eq(told, REBALANCE | DELIVERY);
    client = NULL;
}
END_TEST

/* ---- one at a time ---- */

static atomic_int inside, most;

static void linger(void)
{
    int n = atomic_fetch_add(&inside, 1) + 1;

    if (n > atomic_load(&most))
        atomic_store(&most, n);
    reach(1);
    virtual_clock_advance(50);
    atomic_fetch_sub(&inside, 1);
}

static void lingering_delivery(const leat_delivery *d, void *arg)
{
    linger();
}

static void lingering_rebalance(leat_consumer *c, enum leat_rebalance what,
                                const leat_offset *partitions, size_t count, void *arg)
{
    linger();
}

/* A consumer that is closed tells the program what it gives up; another thread's callback
 * is not disturbed by that. */
START_TEST(closing_waits_for_its_turn_to_call_back)
{
    leat_record r = {.size = sizeof r, .topic = "orders"};
    pthread_t other;

    atomic_store(&most, 0);
    open_client(_i ? "1" : "0");
    topic_of("orders", 1);
    producer = leat_producer_open(client, NULL, lingering_delivery, NULL, &error);
    consumer = leat_consumer_open(client, NULL, &error);
    leat_consumer_on_rebalance(consumer, lingering_rebalance, NULL);
    append("orders", 0, 1);
    subscribe(consumer, "orders");
    ck_assert_int_eq(next_offset(consumer), 0);
    reach(0);
    ck_assert_int_eq(leat_producer_send(producer, &r, NULL, &error), LEAT_OK);
    ck_assert_int_eq(pthread_create(&other, NULL, call_back, NULL), 0);
    await_stage(1);
    ck_assert_int_eq(leat_consumer_close(consumer, WAIT_MS), LEAT_OK);
    pthread_join(other, NULL);
    ck_assert_int_eq(atomic_load(&most), 1);
    ck_assert_uint_eq(leat_producer_close(producer, WAIT_MS), 0);
    ck_assert_int_eq(leat_client_close(client, WAIT_MS), LEAT_OK);
    client = NULL;
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_setup, scene_teardown);
    tcase_add_loop_test(tc, close_ends_though_a_callback_asks_again, 0, 2);
    tcase_add_loop_test(tc, nothing_begins_in_a_client_that_is_closed, 0, 2);
    tcase_add_loop_test(tc, nothing_is_closed_inside_a_callback, 0, 2);
    tcase_add_loop_test(tc, close_ends_the_waiting_of_others, 0, 2);
    tcase_add_test(tc, close_ends_though_a_commit_is_repeated);
    tcase_add_loop_test(tc, callbacks_may_use_what_was_closed_before, 0, 4);
    tcase_add_loop_test(tc, closing_waits_for_its_turn_to_call_back, 0, 2);
}
