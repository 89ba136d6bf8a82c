/* SPDX-License-Identifier: Apache-2.0
 *
 * The producer on a clock whose every reading takes a millisecond, as if its thread were
 * preempted there. */
#include "client/mock/fake_broker.h"
#include "leat/leat.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <unistd.h>

enum { LINGER_MS_MAX = 80, PATIENCE_MS = 20000 };

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
int64_t __real_engine_now_ms(void);
int64_t __wrap_engine_now_ms(void);

int64_t __wrap_engine_now_ms(void)
{
    usleep(1000);
    return __real_engine_now_ms();
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void on_delivery(const leat_delivery *d, void *arg)
{
    ck_assert_int_eq(d->code, LEAT_OK);
}

/* For some linger.ms it ends between two readings of the clock in one turn. */
START_TEST(a_batch_is_sent_whenever_its_linger_ends)
{
    struct fake_broker *broker = fake_broker_start();
    const leat_record record = {.size = sizeof record, .topic = "t", .value = {"v", 1}};
    leat_conf *conf = leat_conf_new();
    leat_producer *producer;
    leat_client *client;
    char linger[16];

    fake_broker_topic(broker, "t", 1);
    (void)snprintf(linger, sizeof linger, "%dms", _i);
    ck_assert(
        !leat_conf_set(conf, "bootstrap.servers", fake_broker_servers(broker), NULL));
    ck_assert(!leat_conf_set(conf, "client.threads", "0", NULL));
    ck_assert(!leat_conf_set(conf, "linger.ms", linger, NULL));
    client = leat_client_open(conf, NULL);
    producer = leat_producer_open(client, NULL, on_delivery, NULL, NULL);
    ck_assert(!leat_producer_send(producer, &record, NULL, NULL));
    ck_assert_int_eq(leat_client_wait(client, PATIENCE_MS), 1);
    ck_assert(!leat_client_close(client, PATIENCE_MS));
    leat_conf_free(conf);
    fake_broker_stop(broker);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_batch_is_sent_whenever_its_linger_ends, 1, LINGER_MS_MAX);
}
