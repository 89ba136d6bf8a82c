/* SPDX-License-Identifier: Apache-2.0
 *
 * What anybody may say to the port for operators, by a visitor who then listens for a
 * moment and goes away. Whatever he hears begins as an answer does. */
#include "broker/io/http/http.h"
#include "proto/base/check.h"
#include "tests/fuzz/fuzz.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static struct event_base *base;
static struct sockaddr_un at = {.sun_family = AF_UNIX};
static socklen_t at_len = sizeof at;

static void metrics(void *ctx, const struct http_client *client,
                    const struct http_head *head, struct writer *out)
{
    write_text(out, "leat_up 1\n");
}

static bool is_good(void *ctx, char why[static 160])
{
    return true;
}

static bool is_bad(void *ctx, char why[static 160])
{
    snprintf(why, 160, "it is not");
    return false;
}

/* On a socket whose name the kernel chooses: no port is used up. */
static void begin(void)
{
    static const struct http_pages pages = {
        .metrics = metrics, .healthy = is_good, .ready = is_bad};
    int fd;

    if (base != NULL)
        return;
    base = event_base_new();
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    CHECK(base != NULL && fd >= 0);
    CHECK(bind(fd, (struct sockaddr *)&at, sizeof at.sun_family) == 0);
    CHECK(getsockname(fd, (struct sockaddr *)&at, &at_len) == 0);
    CHECK(http_new(base, fd, &(struct http_options){.pages = &pages}) != NULL);
}

static void settle(void)
{
    for (int turn = 0; turn < 4; turn++)
        event_base_loop(base, EVLOOP_NONBLOCK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char start[] = "HTTP/1.1 ";
    char heard[4096];
    ssize_t n;
    int fd;

    begin();
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    CHECK(fd >= 0 && connect(fd, (struct sockaddr *)&at, at_len) == 0);
    CHECK(send(fd, data, size, MSG_NOSIGNAL) == (ssize_t)size);
    settle();
    n = recv(fd, heard, sizeof heard, 0);
    CHECK(n <= 0 ||
          ((size_t)n > sizeof start && memcmp(heard, start, sizeof start - 1) == 0));
    close(fd);
    settle();
    return 0;
}

bool fuzz_seed(unsigned n, struct writer *out)
{
    static const char *const rows[] = {
        "GET /metrics HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
        "HEAD /readyz HTTP/1.0\r\n\r\n",
        "GET /healthz?a HTTP/1.1\r\n\r\nPOST / HTTP/1.1\r\nContent-Length: 1\r\n\r\n",
    };

    if (n >= sizeof rows / sizeof rows[0])
        return false;
    write_text(out, rows[n]);
    return true;
}
