/* SPDX-License-Identifier: Apache-2.0
 *
 * Records leave, and a flush returns, as soon as they may. Every reading of the clock
 * advances it by a millisecond here, as if the thread were preempted there. */
#include "client/mock/fake_broker.h"
#include "leat/leat.h"
#include "tests/support/suite.h"
#include "tests/unit/client/virtual_clock.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

enum { LINGER_MS_MAX = 80, PATIENCE_MS = 20000 };

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
int64_t __real_engine_now_ms(void);
int64_t __wrap_engine_now_ms(void);

int64_t __wrap_engine_now_ms(void)
{
    virtual_clock_advance(1);
    return __real_engine_now_ms();
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static struct fake_broker *broker;
static leat_client *client;
static leat_producer *producer;
static atomic_bool is_delivering;

static void on_delivery(const leat_delivery *d, void *arg)
{
    ck_assert_int_eq(d->code, LEAT_OK);
}

static void open_producer(int linger_ms, leat_delivery_fn *delivered)
{
    leat_conf *conf = leat_conf_new();
    char linger[16];

    broker = fake_broker_start();
    fake_broker_topic(broker, "t", 1);
    (void)snprintf(linger, sizeof linger, "%dms", linger_ms);
    ck_assert(
        !leat_conf_set(conf, "bootstrap.servers", fake_broker_servers(broker), NULL));
    ck_assert(!leat_conf_set(conf, "client.threads", "0", NULL));
    ck_assert(!leat_conf_set(conf, "linger.ms", linger, NULL));
    client = leat_client_open(conf, NULL);
    producer = leat_producer_open(client, NULL, delivered, NULL, NULL);
    leat_conf_free(conf);
}

static void send_record(void)
{
    const leat_record record = {.size = sizeof record,
                                .topic = "t",
                                .partition = LEAT_PARTITION_ANY,
                                .value = {"v", 1}};

    ck_assert(!leat_producer_send(producer, &record, NULL, NULL));
}

static void close_producer(void)
{
    ck_assert(!leat_client_close(client, PATIENCE_MS));
    fake_broker_stop(broker);
}

/* For some linger.ms it ends between two readings of the clock in one turn. */
START_TEST(a_batch_is_sent_whenever_its_linger_ends)
{
    open_producer(_i, on_delivery);
    send_record();
    ck_assert_int_eq(leat_client_wait(client, PATIENCE_MS), 1);
    close_producer();
}
END_TEST

static int32_t first_partition(const char *topic, leat_bytes key, int32_t count,
                               void *arg)
{
    return 0;
}

START_TEST(a_flush_ends_the_linger_of_records_that_wait_for_the_partitioner)
{
    open_producer(2 * PATIENCE_MS, on_delivery);
    leat_producer_partitioner(producer, first_partition, NULL);
    send_record();
    ck_assert_uint_eq(leat_producer_flush(producer, PATIENCE_MS), 0);
    close_producer();
}
END_TEST

/* Long enough for the other thread to sleep with no timer left. */
static void deliver_slowly(const leat_delivery *d, void *arg)
{
    atomic_store(&is_delivering, true);
    virtual_clock_advance(2500);
}

static void *dispatch_once(void *arg)
{
    leat_client_wait(client, PATIENCE_MS);
    return NULL;
}

START_TEST(a_flush_ends_when_another_thread_has_run_the_last_callback)
{
    const int64_t deadline_ms = __real_engine_now_ms() + PATIENCE_MS;
    pthread_t other;

    open_producer(0, deliver_slowly);
    send_record();
    ck_assert_int_eq(pthread_create(&other, NULL, dispatch_once, NULL), 0);
    while (!atomic_load(&is_delivering) && __real_engine_now_ms() < deadline_ms)
        virtual_clock_advance(1);
    ck_assert_uint_eq(leat_producer_flush(producer, PATIENCE_MS), 0);
    ck_assert_int_lt(__real_engine_now_ms(), deadline_ms);
    pthread_join(other, NULL);
    close_producer();
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_batch_is_sent_whenever_its_linger_ends, 1, LINGER_MS_MAX);
    tcase_add_test(tc, a_flush_ends_the_linger_of_records_that_wait_for_the_partitioner);
    tcase_add_test(tc, a_flush_ends_when_another_thread_has_run_the_last_callback);
}
