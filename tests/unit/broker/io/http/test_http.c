/* SPDX-License-Identifier: Apache-2.0
 *
 * The port for operators, and visitors with odd manners. */
#include "broker/io/http/http.h"

#include "broker/io/net/listener.h"
#include "proto/base/check.h"
#include "tests/support/suite.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PAGE = 1024 * 1024, ASKED = 60 };

static struct event_base *base;
static struct http *http;
static int visitor;
static unsigned pages_made;

static void write_page(void *ctx, const struct http_client *client,
                       const struct http_head *head, struct writer *out)
{
    static const char text[PAGE] = "page";

    write_bytes(out, text, sizeof text);
    pages_made++;
}

static bool is_fine(void *ctx, char why[static 160])
{
    return true;
}

static void setup(void)
{
    static const struct http_pages pages = {
        .metrics = write_page, .healthy = is_fine, .ready = is_fine};
    struct endpoint at = {.host = "127.0.0.1"};
    struct sockaddr_storage to;
    socklen_t len = sizeof to;
    char why[256];
    int fd = address_bind(&at, why);

    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&to, &len), 0);
    pages_made = 0;
    base = event_base_new();
    http = http_new(base, fd, &(struct http_options){.pages = &pages});
    ck_assert_ptr_nonnull(http);
    visitor = socket(to.ss_family, SOCK_STREAM, 0);
    ck_assert_int_eq(connect(visitor, (struct sockaddr *)&to, len), 0);
}

static void teardown(void)
{
    close(visitor);
    http_free(http);
    event_base_free(base);
}

static void say(const char *text)
{
    ck_assert_int_eq(send(visitor, text, strlen(text), 0), (ssize_t)strlen(text));
}

static void let_it_work(void)
{
    for (int i = 0; i < 2 * ASKED; i++) {
        event_base_loop(base, EVLOOP_NONBLOCK);
        usleep(100);
    }
}

/* Reads `most` bytes, or until the server closes. */
static size_t hear(char *out, size_t most)
{
    size_t got = 0;

    for (ssize_t n = -1; n != 0 && got < most;) {
        n = recv(visitor, out + got, most - got, MSG_DONTWAIT);
        ck_assert(n >= 0 || errno == EAGAIN);
        got += n > 0 ? (size_t)n : 0;
        event_base_loop(base, EVLOOP_NONBLOCK);
        if (n < 0)
            usleep(100);
    }
    return got;
}

START_TEST(who_asks_on_without_listening_costs_one_page)
{
    static char heard[2 * PAGE];
    size_t bytes = 0, n;

    for (int i = 0; i < ASKED; i++)
        say("GET /metrics HTTP/1.1\r\n\r\n");
    let_it_work();
    ck_assert_uint_lt(pages_made, ASKED / 2); /* the kernel takes some of them */

    shutdown(visitor, SHUT_WR);
    while ((n = hear(heard, sizeof heard)) > 0)
        bytes += n;
    ck_assert_uint_eq(pages_made, ASKED);
    ck_assert_uint_gt(bytes, (size_t)ASKED * PAGE);
}
END_TEST

START_TEST(who_has_closed_his_side_still_hears_the_answer)
{
    static char heard[2 * PAGE];

    say("GET /metrics HTTP/1.1\r\n\r\nGET /healthz HTTP/1.1\r\n\r\n");
    shutdown(visitor, SHUT_WR);
    ck_assert_uint_gt(hear(heard, sizeof heard), PAGE);
    ck_assert_ptr_nonnull(memmem(heard + PAGE, PAGE, "\r\n\r\nok\n", 7));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, who_asks_on_without_listening_costs_one_page);
    tcase_add_test(tc, who_has_closed_his_side_still_hears_the_answer);
}
