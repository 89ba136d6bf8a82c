/* SPDX-License-Identifier: Apache-2.0
 *
 * Names of hosts take their time, and nobody else waits for them. getaddrinfo is ours
 * here: "slow" is not found before the test says so. */
#include "client/handle/client.h"
#include "client/mock/fake_broker.h"
#include "tests/support/suite.h"
#include "tests/unit/client/virtual_clock.h"

#include <netdb.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LONG_MS = 20000, SOON_MS = 8000 };

static atomic_int asked; /* lookups of "slow" that wait */
static atomic_bool found;
static atomic_int lookup_error;

int __real_getaddrinfo(const char *host, const char *service,
                       const struct addrinfo *hints, struct addrinfo **out);
int __wrap_getaddrinfo(const char *host, const char *service,
                       const struct addrinfo *hints, struct addrinfo **out);

int __wrap_getaddrinfo(const char *host, const char *service,
                       const struct addrinfo *hints, struct addrinfo **out)
{
    if (strcmp(host, "slow") != 0)
        return __real_getaddrinfo(host, service, hints, out);
    if (hints->ai_flags & AI_NUMERICHOST)
        return EAI_NONAME;
    if (atomic_load(&lookup_error))
        return atomic_load(&lookup_error);
    atomic_fetch_add(&asked, 1);
    while (!atomic_load(&found))
        virtual_clock_advance(1);
    atomic_fetch_sub(&asked, 1);
    return __real_getaddrinfo("127.0.0.1", service, hints, out);
}

static leat_error error;

static leat_client *client_of(const char *servers)
{
    leat_conf *conf = leat_conf_new();
    leat_client *client;

    ck_assert(!leat_conf_set(conf, "bootstrap.servers", servers, &error));
    ck_assert(!leat_conf_set(conf, "retry.backoff.ms", "5ms", &error));
    client = leat_client_open(conf, &error);
    leat_conf_free(conf);
    return client;
}

static int list(leat_client *client, int timeout_ms)
{
    leat_offset o = {.topic = "orders"};

    return leat_offsets_list(client, LEAT_OFFSET_LATEST, &o, 1, timeout_ms, &error);
}

static void let_go(void)
{
    atomic_store(&found, true);
    virtual_clock_advance(1); /* their threads end */
    ck_assert_int_eq(atomic_load(&asked), 0);
    atomic_store(&found, false);
}

/* The first of two brokers has a name that nobody resolves: the second one answers, and
 * closing does not wait either. */
START_TEST(a_slow_lookup_stops_nobody)
{
    struct fake_broker *broker = fake_broker_start();
    char servers[64];
    leat_client *client;

    fake_broker_topic(broker, "orders", 1);
    snprintf(servers, sizeof servers, "slow:%u,127.0.0.1:%u", fake_broker_port(broker),
             fake_broker_port(broker));
    client = client_of(servers);
    ck_assert_int_eq(list(client, SOON_MS), LEAT_OK);
    ck_assert_int_eq(atomic_load(&asked), 1);
    ck_assert_int_eq(leat_client_close(client, 50), LEAT_E_TIMED_OUT);
    let_go();
    fake_broker_stop(broker);
}
END_TEST

/* Once it is found it is used. */
START_TEST(a_name_leads_to_its_broker)
{
    struct fake_broker *broker = fake_broker_start();
    char servers[64];
    leat_client *client;

    fake_broker_topic(broker, "orders", 1);
    snprintf(servers, sizeof servers, "slow:%u", fake_broker_port(broker));
    client = client_of(servers);
    ck_assert_int_eq(list(client, 50), LEAT_E_TIMED_OUT);
    ck_assert_ptr_nonnull(strstr(error.text, "no answer yet from slow"));
    atomic_store(&found, true);
    ck_assert_int_eq(list(client, LONG_MS), LEAT_OK);
    ck_assert_int_eq(leat_client_close(client, LONG_MS), LEAT_OK);
    fake_broker_stop(broker);
}
END_TEST

static void advertise_name(ProtobufCMessage *m, void *arg)
{
    if (m->descriptor == &leat__metadata_response__descriptor)
        ((Leat__MetadataResponse *)m)->brokers[0]->host = (char *)"slow";
}

/* The address of a name that no longer exists may be another cluster's by now. */
START_TEST(the_last_address_is_used_while_lookups_hang_or_fail)
{
    const int errors[] = {0, EAI_AGAIN, EAI_NONAME};
    struct fake_broker *broker = fake_broker_start();
    char servers[64];
    leat_client *client;

    fake_broker_topic(broker, "orders", 1);
    fake_broker_spoil(broker, advertise_name, NULL);
    snprintf(servers, sizeof servers, "slow:%u", fake_broker_port(broker));
    client = client_of(servers);
    atomic_store(&found, true);
    ck_assert_int_eq(list(client, SOON_MS), LEAT_OK);
    atomic_store(&found, false);
    atomic_store(&lookup_error, errors[_i]);
    fake_broker_down(broker);
    fake_broker_up(broker);
    ck_assert_int_eq(list(client, 3000) == LEAT_OK, errors[_i] != EAI_NONAME);
    let_go();
    ck_assert_int_eq(leat_client_close(client, LONG_MS), LEAT_OK);
    atomic_store(&lookup_error, 0);
    fake_broker_stop(broker);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, the_last_address_is_used_while_lookups_hang_or_fail, 0, 3);
    tcase_add_test(tc, a_slow_lookup_stops_nobody);
    tcase_add_test(tc, a_name_leads_to_its_broker);
}
