/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypted connections and logins, and what a program hears when one is refused. */
#include "client/include/leat/leat.h"
#include "client/mock/fake_broker.h"
#include "tests/support/suite.h"
#include "tests/support/token_maker.h"
#include "tests/unit/client/net/login_door.h"
#include "tests/unit/client/net/tls_front.h"
#include "tests/unit/client/virtual_clock.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { DAY_S = 86400, PATIENCE_MS = 20000, SOON_MS = 5000 };

static struct fake_broker *broker;
static struct tls_front *front;
static struct identity *authority;
static leat_conf *conf;
static leat_client *client;
static leat_error error;
static char ca_path[64];

/* ---- the scene ---- */

static void set(const char *key, const char *value)
{
    ck_assert_msg(!leat_conf_set(conf, key, value, &error), "%s: %s", error.where,
                  error.text);
}

static void mute(int level, const char *message, void *arg)
{
}

static void write_temporary(char path[static 64], const char *text)
{
    FILE *f;

    snprintf(path, 64, "/tmp/leat-test-pem-XXXXXX");
    f = fdopen(mkstemp(path), "w");
    fputs(text, f);
    fclose(f);
}

static void setup(void)
{
    const int64_t now = time(NULL);

    broker = fake_broker_start();
    fake_broker_topic(broker, "orders", 1);
    conf = leat_conf_new();
    leat_conf_log(conf, mute, NULL);
    set("bootstrap.servers", fake_broker_servers(broker));
    authority = identity_new(NULL, .cn = "authority", .is_authority = true,
                             .from_s = now - DAY_S, .to_s = now + DAY_S);
    write_temporary(ca_path, authority->certificate);
}

static void teardown(void)
{
    leat_client_close(client, PATIENCE_MS);
    client = NULL;
    leat_conf_free(conf);
    fake_broker_stop(broker);
    if (front != NULL)
        tls_front_stop(front);
    front = NULL;
    identity_free(authority);
    unlink(ca_path);
}

/* Clients are told the encrypted port. */
static void move_port(ProtobufCMessage *m, void *arg)
{
    Leat__MetadataResponse *metadata = (void *)m;

    if (m->descriptor == &leat__metadata_response__descriptor)
        for (size_t i = 0; i < metadata->n_brokers; i++)
            metadata->brokers[i]->port = tls_front_port(front);
}

static void encrypt(const char *names, int64_t to_s, const struct identity *clients)
{
    struct identity *server =
        identity_new(authority, .cn = "broker", .names = names,
                     .from_s = time(NULL) - 2 * DAY_S, .to_s = to_s);
    char servers[32];

    front = tls_front_start(fake_broker_port(broker), server, clients);
    identity_free(server);
    fake_broker_spoil(broker, move_port, NULL);
    snprintf(servers, sizeof servers, "127.0.0.1:%u", tls_front_port(front));
    set("bootstrap.servers", servers);
    set("security.protocol", "SSL");
    set("ssl.ca.location", ca_path);
}

static void connect_client(void)
{
    client = leat_client_open(conf, &error);
    ck_assert_msg(client != NULL, "%s", error.text);
}

static int64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static int ask(void)
{
    leat_offset o = {.topic = "orders"};

    return leat_offsets_list(client, LEAT_OFFSET_LATEST, &o, 1, PATIENCE_MS, &error);
}

/* It is told at once, and once and for all. */
static void is_refused(int code, const char *text)
{
    const int64_t began = now_ms();

    connect_client();
    ck_assert_int_eq(ask(), code);
    ck_assert_msg(strstr(error.text, text) != NULL, "'%s' is not in '%s'", text,
                  error.text);
    ck_assert(!error.retriable);
    ck_assert_int_lt(now_ms() - began, SOON_MS);
    leat_client_close(client, PATIENCE_MS);
    client = NULL;
}

/* ---- encryption ---- */

/* Frames of all sizes, in both directions. */
START_TEST(records_go_encrypted)
{
    enum { SIZES = 5 };
    static const size_t sizes[SIZES] = {0, 100, 16384, 900000, 3000000};
    static char value[3000000];
    leat_producer *producer;
    leat_consumer *consumer;
    const leat_record *r;
    const leat_offset from = {.topic = "orders", .offset = LEAT_OFFSET_EARLIEST};

    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (char)(i * 2654435761U >> 13);
    encrypt("IP:127.0.0.1", time(NULL) + DAY_S, NULL);
    set("batch.bytes", "4M");
    connect_client();
    producer = leat_producer_open(client, NULL, NULL, NULL, &error);
    for (int i = 0; i < SIZES; i++) {
        const leat_record record = {
            .size = sizeof record, .topic = "orders", .value = {value, sizes[i]}};

        ck_assert_msg(
            !leat_producer_send_sync(producer, &record, NULL, NULL, PATIENCE_MS, &error),
            "%s: %s", error.where, error.text);
    }
    consumer = leat_consumer_open(client, NULL, &error);
    ck_assert(!leat_consumer_assign(consumer, &from, 1, &error));
    for (int i = 0; i < SIZES; i++) {
        ck_assert_int_eq(leat_consumer_next(consumer, &r, PATIENCE_MS, &error), 1);
        ck_assert_uint_eq(r->value.len, sizes[i]);
        ck_assert(sizes[i] == 0 || memcmp(r->value.data, value, sizes[i]) == 0);
    }
}
END_TEST

START_TEST(a_refused_certificate_is_final)
{
    const int64_t now = time(NULL);

    encrypt("DNS:elsewhere", now + DAY_S, NULL);
    is_refused(LEAT_E_TLS_FAILED, "certificate is not for 127.0.0.1");
    set("ssl.endpoint.identification.algorithm", "none");
    connect_client();
    ck_assert_int_eq(ask(), LEAT_OK);
}
END_TEST

START_TEST(an_expired_certificate_is_named)
{
    encrypt("IP:127.0.0.1", time(NULL) - DAY_S / 2, NULL);
    is_refused(LEAT_E_TLS_FAILED, "certificate has expired");
}
END_TEST

/* In the words of this library's settings. */
START_TEST(an_unknown_authority_names_the_setting)
{
    encrypt("IP:127.0.0.1", time(NULL) + DAY_S, NULL);
    set("ssl.ca.location", "");
    is_refused(LEAT_E_TLS_FAILED, "ssl.ca.location");
    set("ssl.ca.location", "/nowhere/ca.pem");
    ck_assert_ptr_null(leat_client_open(conf, &error));
    ck_assert_int_eq(error.code, LEAT_E_INVALID_CONFIG);
    ck_assert_str_eq(error.text,
                     "ssl.ca.location /nowhere/ca.pem No such file or directory");
}
END_TEST

/* Brokers may want one from clients, too. */
START_TEST(a_client_shows_its_certificate)
{
    struct identity *me =
        identity_new(authority, .cn = "app", .password = "hush",
                     .from_s = time(NULL) - DAY_S, .to_s = time(NULL) + DAY_S);
    char certificate[64], key[64];

    write_temporary(certificate, me->certificate);
    write_temporary(key, me->key);
    encrypt("IP:127.0.0.1", time(NULL) + DAY_S, authority);
    is_refused(LEAT_E_TLS_FAILED, "set ssl.certificate.location and ssl.key.location");
    set("ssl.certificate.location", certificate);
    set("ssl.key.location", key);
    ck_assert_ptr_null(leat_client_open(conf, &error));
    ck_assert_ptr_nonnull(strstr(error.text, "ssl.key.password"));
    set("ssl.key.password", "hush");
    connect_client();
    ck_assert_msg(ask() == LEAT_OK, "%s", error.text);
    unlink(certificate);
    unlink(key);
    identity_free(me);
}
END_TEST

/* A lost connection comes back by a ticket. */
START_TEST(coming_back_is_cheap)
{
    leat_stats stats = {.size = sizeof stats};

    encrypt("IP:127.0.0.1", time(NULL) + DAY_S, NULL);
    connect_client();
    ck_assert_int_eq(ask(), LEAT_OK);
    for (int i = 0; i < 3; i++) {
        fake_broker_fail(broker, RPC_LIST_OFFSETS, 0, 1, FAKE_DROP_UNSEEN, 0);
        ck_assert_int_eq(ask(), LEAT_OK);
    }
    ck_assert(!leat_client_stats(client, &stats));
    ck_assert_uint_ge(stats.losses, 3);
    leat_client_close(client, PATIENCE_MS);
    client = NULL;
    ck_assert_int_gt(tls_front_resumed(front), 0);
}
END_TEST

/* ---- logins ---- */

static void log_in_as(const char *user, const char *password)
{
    set("security.protocol", "sasl_plaintext");
    set("sasl.username", user);
    set("sasl.password", password);
}

START_TEST(passwords_open_the_door)
{
    static const char *const mechanisms[] = {"SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"};

    for (int i = 0; i < 3; i++) {
        login_door(broker, mechanisms[i], 0);
        set("sasl.mechanisms", "any");
        log_in_as("alice", "secret");
        if (strcmp(mechanisms[i], "PLAIN") == 0) {
            is_refused(LEAT_E_UNSUPPORTED_SASL_MECHANISM,
                       "PLAIN and OAUTHBEARER by name");
            set("sasl.mechanisms", "PLAIN");
        }
        connect_client();
        ck_assert_msg(ask() == LEAT_OK, "%s: %s", mechanisms[i], error.text);
        leat_client_close(client, PATIENCE_MS);
        client = NULL;
        set("sasl.password", "wrong");
        is_refused(LEAT_E_SASL_AUTHENTICATION_FAILED, "password is wrong");
        log_in_as("bob", "secret");
        is_refused(LEAT_E_SASL_AUTHENTICATION_FAILED, "password is wrong");
    }
}
END_TEST

/* From the settings, or from a file that somebody renews. */
START_TEST(tokens_open_the_door)
{
    char token[4096] = "";
    struct writer w = writer_fixed(token, sizeof token - 1);
    FILE *f;

    login_door(broker, "OAUTHBEARER", 0);
    token_make(&w, bytes_of("{\"alg\":\"ES256\",\"kid\":\"test\"}"),
               bytes_of("{\"sub\":\"alice\",\"exp\":2000000000}"));
    set("security.protocol", "sasl_plaintext");
    set("sasl.mechanism", "OAUTHBEARER");
    is_refused(LEAT_E_ILLEGAL_SASL_STATE, "set sasl.oauthbearer.token");
    set("sasl.oauthbearer.token", token);
    set("sasl.mechanism", "any");
    is_refused(LEAT_E_UNSUPPORTED_SASL_MECHANISM, "without TLS");
    set("sasl.mechanism", "OAUTHBEARER");
    connect_client();
    ck_assert_msg(ask() == LEAT_OK, "%s", error.text);
    leat_client_close(client, PATIENCE_MS);
    set("sasl.oauthbearer.token", "no.good.token");
    is_refused(LEAT_E_SASL_AUTHENTICATION_FAILED, "token");
    set("sasl.oauthbearer.token.location", ca_path);
    f = fopen(ca_path, "w");
    fprintf(f, "%s\n", token);
    fclose(f);
    connect_client();
    ck_assert_msg(ask() == LEAT_OK, "%s", error.text);
    leat_client_close(client, PATIENCE_MS);
    client = NULL;
}
END_TEST

START_TEST(who_has_no_user_hears_what_to_set)
{
    login_door(broker, "SCRAM-SHA-256", 0);
    is_refused(LEAT_E_ILLEGAL_SASL_STATE, "sasl.username");
    set("security.protocol", "sasl_plaintext");
    is_refused(LEAT_E_ILLEGAL_SASL_STATE, "sasl.username");
    set("sasl.username", "alice");
    is_refused(LEAT_E_ILLEGAL_SASL_STATE, "sasl.password");
    set("sasl.mechanism", "SCRAM-SHA-256");
    is_refused(LEAT_E_ILLEGAL_SASL_STATE, "sasl.password");
}
END_TEST

static void on_delivery(const leat_delivery *d, void *arg)
{
    int *code = arg;

    *code = d->code;
}

/* Records do not wait for a door that stays shut. */
START_TEST(records_fail_with_the_login)
{
    const leat_record r = {.size = sizeof r, .topic = "orders"};
    const int64_t until = now_ms() + SOON_MS;
    leat_producer *producer;
    int code = 0;

    login_door(broker, "SCRAM-SHA-256", 0);
    log_in_as("alice", "wrong");
    connect_client();
    producer = leat_producer_open(client, NULL, on_delivery, &code, &error);
    ck_assert(!leat_producer_send(producer, &r, NULL, &error));
    while (code == 0 && now_ms() < until)
        leat_client_wait(client, 100);
    ck_assert_int_eq(code, LEAT_E_SASL_AUTHENTICATION_FAILED);
}
END_TEST

/* Who may write nowhere gets no producer id, and hears of it. */
START_TEST(records_fail_without_permission)
{
    const leat_record r = {.size = sizeof r, .topic = "orders"};
    leat_producer *producer;

    fake_broker_fail(broker, RPC_INIT_PRODUCER, 0, 1, FAKE_REFUSE,
                     LEAT_E_CLUSTER_AUTHORIZATION_FAILED);
    connect_client();
    producer = leat_producer_open(client, NULL, NULL, NULL, &error);
    ck_assert_int_eq(
        leat_producer_send_sync(producer, &r, NULL, NULL, PATIENCE_MS, &error),
        LEAT_E_CLUSTER_AUTHORIZATION_FAILED);
    ck_assert(!leat_producer_send_sync(producer, &r, NULL, NULL, PATIENCE_MS, &error));
}
END_TEST

/* Time passes only here, so each renewal begins with a request in flight. */
static bool delay_request(struct fake_request *r, void *arg)
{
    virtual_clock_advance(3);
    return false;
}

/* Work goes on while logins are renewed, on the same connections. */
START_TEST(logins_are_renewed)
{
    leat_stats stats = {.size = sizeof stats};
    leat_producer *producer;

    login_door(broker, "SCRAM-SHA-256", 100);
    log_in_as("alice", "secret");
    connect_client();
    producer = leat_producer_open(client, NULL, NULL, NULL, &error);
    fake_broker_handle(broker, RPC_PRODUCE, delay_request, NULL);
    while (fake_broker_seen(broker, RPC_LOGIN) < 16) {
        const leat_record r = {
            .size = sizeof r, .topic = "orders", .value = {&stats, sizeof stats}};

        ck_assert_msg(
            !leat_producer_send_sync(producer, &r, NULL, NULL, PATIENCE_MS, &error), "%s",
            error.text);
    }
    ck_assert(!leat_client_stats(client, &stats));
    ck_assert_uint_eq(stats.losses, 0);
}
END_TEST

/* Whoever lists the settings does not see the password. */
static void look(const char *key, const char *value, const char *fallback,
                 const char *text, void *arg)
{
    ck_assert_ptr_null(strstr(value, "secret"));
}

START_TEST(passwords_are_not_shown)
{
    log_in_as("alice", "secret");
    set("ssl.key.password", "secret");
    set("sasl.oauthbearer.token", "secret");
    leat_conf_each(conf, look, NULL);
}
END_TEST

START_TEST(a_client_that_is_to_log_in_does_not_go_on_anonymously)
{
    set("security.protocol", "sasl_plaintext");
    set("sasl.username", "alice");
    set("sasl.password", "secret");
    is_refused(LEAT_E_ILLEGAL_SASL_STATE, "offers no SASL authentication");
    ck_assert_int_eq(fake_broker_seen(broker, RPC_METADATA), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, a_client_that_is_to_log_in_does_not_go_on_anonymously);
    tcase_add_test(tc, records_go_encrypted);
    tcase_add_test(tc, a_refused_certificate_is_final);
    tcase_add_test(tc, an_expired_certificate_is_named);
    tcase_add_test(tc, an_unknown_authority_names_the_setting);
    tcase_add_test(tc, a_client_shows_its_certificate);
    tcase_add_test(tc, coming_back_is_cheap);
    tcase_add_test(tc, passwords_open_the_door);
    tcase_add_test(tc, tokens_open_the_door);
    tcase_add_test(tc, who_has_no_user_hears_what_to_set);
    tcase_add_test(tc, records_fail_with_the_login);
    tcase_add_test(tc, records_fail_without_permission);
    tcase_add_test(tc, logins_are_renewed);
    tcase_add_test(tc, passwords_are_not_shown);
}
