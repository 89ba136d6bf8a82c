/* SPDX-License-Identifier: Apache-2.0
 *
 * A broker may have several listeners; each but one has a name, and clients are told
 * where the one is by which they came. */
#include "broker/core/settings/listeners.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

static char why[160];

/* "EXTERNAL=host:port ..." */
static const char *shown(const struct listeners *l)
{
    static char text[1024];
    size_t len = 0;

    text[0] = '\0';
    for (size_t i = 0; i < l->count; i++) {
        char at[ENDPOINT_TEXT];

        endpoint_format(&l->list[i].at, at);
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%s=%s",
                                i > 0 ? " " : "", l->list[i].name, at);
    }
    return text;
}

static const struct {
    const char *text, *shown, *why;
} lists[] = {
    {"127.0.0.1:9092", "=127.0.0.1:9092", ""},
    {":9092", "=:9092", ""},
    {"0.0.0.0:9092, EXTERNAL://0.0.0.0:9093", "=0.0.0.0:9092 EXTERNAL=0.0.0.0:9093", ""},
    /* Whatever the order, the one that brokers use comes first. */
    {"a-b://[::1]:1,C://:2 h:3", "=h:3 a-b=[::1]:1 C=:2", ""},
    {"", "", "listen: 'HOST:PORT' is missing: brokers use the address without a name"},
    {"PLAINTEXT://:9092", "",
     "listen: 'HOST:PORT' is missing: brokers use the address without a name"},
    {"h:1,h:2", "",
     "listen: 'h:2' is a second listener without a name: use NAME://HOST:PORT"},
    {"h:1,a-b://h:2,A_B://h:3", "",
     "listen: 'A_B://h:3' has the same name as another listener"},
    {"h:1,ext://h", "",
     "listen: 'ext://h' is not of the form HOST:PORT or NAME://HOST:PORT"},
    {"h:1,a.b://h:2", "",
     "listen: 'a.b://h:2' has a name with characters other than letters, "
     "digits, '_' and '-'"},
};

START_TEST(a_list_is_read)
{
    struct listeners l = {0};
    enum status st;

    why[0] = '\0';
    st = listeners_parse(lists[_i].text, &l, why);
    ck_assert_str_eq(why, lists[_i].why);
    ck_assert_int_eq(st, lists[_i].why[0] ? STATUS_INVALID_CONFIG : STATUS_OK);
    ck_assert_str_eq(shown(&l), lists[_i].shown);
}
END_TEST

START_TEST(there_is_an_end_to_it)
{
    struct listeners l;
    char text[1024] = "h:1";
    size_t len = 3;

    for (unsigned i = 1; i < LISTENERS_MAX; i++)
        len += (size_t)snprintf(text + len, sizeof text - len, ",L%u://h:1", i);
    ck_assert(!listeners_parse(text, &l, why));
    ck_assert_uint_eq(l.count, LISTENERS_MAX);
    snprintf(text + len, sizeof text - len, ",ONE_MORE://h:1");
    ck_assert(listeners_parse(text, &l, why));
    ck_assert_str_eq(why, "listen: 'ONE_MORE://h:1' exceeds the limit of 16 listeners");
}
END_TEST

static const struct {
    const char *advertise, *shown, *why;
} told[] = {
    {"", "=box:9092 EXTERNAL=10.0.0.1:9093", ""},
    {"broker-1:9092", "=broker-1:9092 EXTERNAL=10.0.0.1:9093", ""},
    {"external://leat.example:30001", "=box:9092 EXTERNAL=leat.example:30001", ""},
    {":1, EXTERNAL://:2", "=box:1 EXTERNAL=box:2", ""},
    {"EXTERNL://h:1", "=:9092 EXTERNAL=10.0.0.1:9093",
     "advertise: 'listen' has no listener EXTERNL; did you mean EXTERNAL?"},
    {"h", "=:9092 EXTERNAL=10.0.0.1:9093",
     "advertise: 'h' is not of the form HOST:PORT or NAME://HOST:PORT"},
};

START_TEST(clients_are_told_where_to_connect)
{
    struct listeners l;

    ck_assert(!listeners_parse(":9092,EXTERNAL://10.0.0.1:9093", &l, why));
    why[0] = '\0';
    ck_assert_int_eq(listeners_advertise(&l, told[_i].advertise, "box", why),
                     told[_i].why[0] ? STATUS_INVALID_CONFIG : STATUS_OK);
    ck_assert_str_eq(why, told[_i].why);
    ck_assert_str_eq(shown(&l), told[_i].shown);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_list_is_read, 0, sizeof lists / sizeof lists[0]);
    tcase_add_test(tc, there_is_an_end_to_it);
    tcase_add_loop_test(tc, clients_are_told_where_to_connect, 0,
                        sizeof told / sizeof told[0]);
}
