/* SPDX-License-Identifier: Apache-2.0
 *
 * libleat-mock as other people use it: through the public headers alone. */
#include <leat/mock.h>

#include "tests/support/suite.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LONG_MS = 20000 };

static leat_mock *mock;
static leat_client *client;
static leat_error error;

static void begin_with(const char *key, const char *value)
{
    leat_conf *conf = leat_conf_new();

    mock = leat_mock_open();
    leat_mock_topic(mock, "orders", 2);
    ck_assert(!leat_conf_set(conf, "bootstrap.servers", leat_mock_servers(mock), &error));
    ck_assert(!leat_conf_set(conf, "group.id", "billing", &error));
    ck_assert(!leat_conf_set(conf, "retry.backoff.ms", "5ms", &error));
    ck_assert(!leat_conf_set(conf, key, value, &error));
    client = leat_client_open(conf, &error);
    ck_assert_ptr_nonnull(client);
    leat_conf_free(conf);
}

static void begin(void)
{
    begin_with("client.threads", "1");
}

static void end(void)
{
    ck_assert_int_eq(leat_client_close(client, LONG_MS), LEAT_OK);
    leat_mock_close(mock);
}

static leat_bytes text(const char *s)
{
    return (leat_bytes){s, strlen(s)};
}

static int publish(const char *value)
{
    const leat_header header = {text("trace"), text("0af7")};
    leat_producer *p = leat_producer_open(client, NULL, NULL, NULL, &error);
    leat_record r = {.size = sizeof r, .topic = "orders", .partition = 1};
    int code;

    r.key = text("k");
    r.value = text(value);
    r.headers = &header;
    r.header_count = 1;
    code = leat_producer_send_sync(p, &r, NULL, NULL, LONG_MS, &error);
    leat_producer_close(p, LONG_MS);
    return code;
}

/* What a program sends can be looked at, whatever went wrong on the way. */
START_TEST(what_was_sent_can_be_read)
{
    leat_record r;

    begin();
    ck_assert_int_eq(publish("first"), LEAT_OK);
    leat_mock_fail(mock, LEAT_MOCK_PRODUCE, 0, 1, LEAT_MOCK_LOSE_ANSWER, 0);
    leat_mock_fail(mock, LEAT_MOCK_PRODUCE, 0, 1, LEAT_MOCK_LOSE, 0);
    ck_assert_int_eq(publish("second"), LEAT_OK);
    leat_mock_fail(mock, LEAT_MOCK_PRODUCE, 0, 1, LEAT_MOCK_REFUSE,
                   LEAT_E_MESSAGE_TOO_LARGE);
    ck_assert_int_eq(publish("third"), LEAT_E_MESSAGE_TOO_LARGE);
    ck_assert_int_eq(leat_mock_end(mock, "orders", 1), 2);
    ck_assert(leat_mock_read(mock, "orders", 1, 1, &r));
    ck_assert_str_eq(r.topic, "orders");
    ck_assert_int_eq(r.offset, 1);
    ck_assert_uint_eq(r.value.len, 6);
    ck_assert_mem_eq(r.value.data, "second", 6);
    ck_assert_uint_eq(r.header_count, 1);
    ck_assert_mem_eq(r.headers[0].value.data, "0af7", 4);
    ck_assert(!leat_mock_read(mock, "orders", 1, 2, &r));
    end();
}
END_TEST

static leat_consumer *member(void)
{
    const char *topic = "orders";
    leat_consumer *c = leat_consumer_open(client, NULL, &error);

    ck_assert_int_eq(leat_consumer_subscribe(c, &topic, 1, &error), LEAT_OK);
    return c;
}

static void count(leat_consumer *c, enum leat_rebalance what,
                  const leat_offset *partitions, size_t n, void *arg)
{
    ((int *)arg)[what]++;
}

static void read_one(leat_consumer *c, const char *value)
{
    const leat_record *r;
    int n;

    while ((n = leat_consumer_next(c, &r, LONG_MS, &error)) < 0)
        ck_assert_msg(error.retriable, "%s", error.text);
    ck_assert_int_eq(n, 1);
    ck_assert_mem_eq(r->value.data, value, strlen(value));
    ck_assert_int_eq(leat_consumer_ack(c, r), LEAT_OK);
}

/* A consumer works as a member of its group, goes on after troubles, and its commits can
 * be checked; another group has its own. */
START_TEST(a_group_works_with_what_was_put_in)
{
    leat_record r = {.size = sizeof r, .topic = "orders", .value = text("one")};
    int told[4] = {0};
    leat_consumer *c;

    begin();
    ck_assert_int_eq(leat_mock_append(mock, &r), 0);
    leat_mock_fail(mock, LEAT_MOCK_JOIN, 0, 1, LEAT_MOCK_LOSE_ANSWER, 0);
    c = member();
    read_one(c, "one");
    ck_assert_int_eq(leat_consumer_commit(c, NULL, 0, LONG_MS, &error), LEAT_OK);
    ck_assert_int_eq(leat_mock_committed(mock, "billing", "orders", 0), 1);
    ck_assert_int_eq(leat_mock_committed(mock, "shipping", "orders", 0), -1);
    leat_consumer_on_rebalance(c, count, told);
    leat_mock_expel(mock);
    while (told[LEAT_ASSIGNED] == 0)
        leat_client_wait(client, LONG_MS);
    ck_assert_int_eq(told[LEAT_LOST], 1);
    leat_mock_down(mock, true);
    leat_mock_down(mock, false);
    r.value = text("two");
    ck_assert_int_eq(leat_mock_append(mock, &r), 1);
    read_one(c, "two");
    ck_assert_int_eq(leat_consumer_close(c, LONG_MS), LEAT_OK);
    ck_assert_int_eq(leat_mock_committed(mock, "billing", "orders", 0), 2);
    end();
}
END_TEST

/* A topic that the program makes is there for its consumers. */
START_TEST(topics_can_be_made_by_the_program)
{
    const char *topic = "new";
    leat_record r = {.size = sizeof r, .topic = topic, .partition = 3};
    leat_consumer *c;

    begin();
    ck_assert_int_eq(
        leat_topic_create(client, topic, 4, 1, NULL, 0, false, LONG_MS, &error), LEAT_OK);
    ck_assert_int_eq(
        leat_topic_create(client, topic, 4, 1, NULL, 0, false, LONG_MS, &error),
        LEAT_E_TOPIC_EXISTS);
    r.value = text("x");
    leat_mock_append(mock, &r);
    c = leat_consumer_open(client, NULL, &error);
    ck_assert_int_eq(leat_consumer_subscribe(c, &topic, 1, &error), LEAT_OK);
    read_one(c, "x");
    ck_assert_int_eq(leat_consumer_close(c, LONG_MS), LEAT_OK);
    end();
}
END_TEST

/* A test of one thread: while it looks at the mock nobody takes what that has to say. */
START_TEST(the_mock_answers_whoever_asks)
{
    static char much[100 * 1000];
    leat_record r = {.size = sizeof r, .topic = "orders"};
    leat_conf *conf = leat_conf_new();
    const leat_offset from = {.topic = "orders"};
    const leat_record *got;
    leat_consumer *c;

    r.value = (leat_bytes){much, sizeof much};
    begin_with("client.threads", "0");
    for (int i = 0; i < 300; i++)
        ck_assert_int_eq(leat_mock_append(mock, &r), i);
    ck_assert(!leat_conf_set(conf, "partition.fetch.bytes", "8M", &error));
    c = leat_consumer_open(client, conf, &error);
    leat_conf_free(conf);
    ck_assert_int_eq(leat_consumer_assign(c, &from, 1, &error), LEAT_OK);
    for (int i = 0; i < 300; i++) {
        while (leat_consumer_next(c, &got, LONG_MS, &error) != 1)
            ck_assert_msg(error.retriable, "%s: %s", error.where, error.text);
        ck_assert_int_eq(got->offset, i);
        leat_client_dispatch(client, 1);
        ck_assert_int_eq(leat_mock_end(mock, "orders", 0), 300);
    }
    ck_assert_int_eq(leat_consumer_close(c, LONG_MS), LEAT_OK);
    end();
}
END_TEST

static struct sockaddr_in mock_address(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET};

    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port =
        htons((uint16_t)strtol(strchr(leat_mock_servers(mock), ':') + 1, NULL, 10));
    return address;
}

START_TEST(down_closes_connections_that_a_forked_child_has_inherited)
{
    struct pollfd peer = {.fd = socket(AF_INET, SOCK_STREAM, 0), .events = POLLIN};
    struct sockaddr_in address;
    pid_t child;
    int ready;

    begin();
    address = mock_address();
    ck_assert(!connect(peer.fd, (struct sockaddr *)&address, sizeof address));
    ck_assert_int_eq(publish("one"), LEAT_OK); /* so `peer` has been accepted */
    child = fork();
    if (child == 0)
        _exit(pause());
    ck_assert_int_gt(child, 0);
    leat_mock_down(mock, true);
    ready = poll(&peer, 1, LONG_MS);
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
    ck_assert_int_eq(ready, 1);
    close(peer.fd);
    end();
}
END_TEST

START_TEST(the_port_stays_reserved_while_the_mock_is_down)
{
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address;

    mock = leat_mock_open();
    address = mock_address();
    leat_mock_down(mock, true);
    ck_assert(bind(fd, (struct sockaddr *)&address, sizeof address) &&
              errno == EADDRINUSE);
    ck_assert(connect(fd, (struct sockaddr *)&address, sizeof address) &&
              errno == ECONNREFUSED);
    leat_mock_close(mock);
    close(fd);
}
END_TEST

START_TEST(down_and_up_may_be_repeated)
{
    begin();
    leat_mock_down(mock, true);
    leat_mock_down(mock, true);
    leat_mock_down(mock, false);
    leat_mock_down(mock, false);
    ck_assert_int_eq(publish("one"), LEAT_OK);
    end();
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, what_was_sent_can_be_read);
    tcase_add_test(tc, a_group_works_with_what_was_put_in);
    tcase_add_test(tc, topics_can_be_made_by_the_program);
    tcase_add_test(tc, the_mock_answers_whoever_asks);
    tcase_add_test(tc, the_port_stays_reserved_while_the_mock_is_down);
    tcase_add_test(tc, down_closes_connections_that_a_forked_child_has_inherited);
    tcase_add_test(tc, down_and_up_may_be_repeated);
}
