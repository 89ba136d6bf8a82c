/* SPDX-License-Identifier: Apache-2.0
 *
 * URLs, and servers that never answer. tests/system/security/test_token_keys.py has a
 * real one. */
#include "broker/io/net/http_get.h"

#include "broker/io/net/resolver.h"
#include "proto/tls/context.h"
#include "tests/support/identity.h"
#include "tests/support/suite.h"

#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

START_TEST(urls_are_parsed)
{
    static const struct {
        const char *text, *result;
    } rows[] = {
        {"https://issuer.test", "issuer.test 443 /"},
        {"HTTPS://issuer.test:8443/a/keys?p=1#x", "issuer.test 8443 /a/keys?p=1"},
        {"https://[::1]:8443/k", "::1 8443 /k"},
        {"http://issuer.test/", "the URL must begin with https://"},
        {"https://me:pencil@issuer.test/", "the URL must not hold a user or a password"},
        {"https:///keys", "the URL has no valid host and port"},
        {"https://issuer.test:0/", "the URL has no valid host and port"},
        {"https://issuer.test/a\r\nb", "the URL is malformed"},
    };
    char said[3000], why[160];
    struct http_url url;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (http_url_parse(rows[i].text, false, &url, why))
            snprintf(said, sizeof said, "%s", why);
        else
            snprintf(said, sizeof said, "%s %u %s", url.server.host, url.server.port,
                     url.target);
        ck_assert_str_eq(said, rows[i].result);
    }
    snprintf(said, sizeof said, "https://a/%0*d", HTTP_URL_TARGET_MAX - 2, 0);
    ck_assert(!http_url_parse(said, false, &url, why));
    snprintf(said, sizeof said, "https://a/%0*d", HTTP_URL_TARGET_MAX - 1, 0);
    ck_assert(http_url_parse(said, false, &url, why));
}
END_TEST

static void keep_error(void *ctx, int status, const char *error, struct bytes body)
{
    ck_assert_ptr_nonnull(error);
    snprintf(ctx, 200, "%s", error);
}

/* From a socket of our own that is bound, and never accepts. */
static void get(bool listens, int timeout_ms, bool cancels, char error[static 200])
{
    struct identity *root = identity_new(NULL, .cn = "root", .is_authority = true);
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct http_url url = {.server.host = "127.0.0.1", .target = "/"};
    struct http_get_options o = {.base = event_base_new(),
                                 .url = &url,
                                 .timeout_ms = timeout_ms,
                                 .done = keep_error,
                                 .ctx = error};
    socklen_t len = sizeof at;
    struct tls_context *tls;
    struct http_get *g;
    char why[TLS_WHY];

    signal(SIGPIPE, SIG_IGN);
    ck_assert(fd >= 0 && bind(fd, (struct sockaddr *)&at, len) == 0);
    ck_assert(getsockname(fd, (struct sockaddr *)&at, &len) == 0);
    ck_assert(!listens || listen(fd, 1) == 0);
    url.server.port = ntohs(at.sin_port);
    ck_assert(!tls_context_new(
        &tls, TLS_CLIENT, &(struct tls_settings){.trust = root->certificate}, 0, why));
    o.tls = tls;
    o.resolver = resolver_new(o.base);
    error[0] = '\0';
    g = http_get_start(&o);
    if (cancels) {
        event_base_loop(o.base, EVLOOP_NONBLOCK);
        http_get_cancel(g);
    }
    event_base_dispatch(o.base); /* until nothing of the request is left */
    resolver_free(o.resolver);
    event_base_free(o.base);
    tls_context_unref(tls);
    identity_free(root);
    close(fd);
}

START_TEST(every_request_ends)
{
    char error[200];

    get(true, 50, false, error);
    ck_assert_str_eq(error, "no complete response within 50 ms");
    get(false, 60000, false, error);
    ck_assert_ptr_nonnull(strstr(error, "connection to the server"));
    get(true, 60000, true, error);
    ck_assert_str_eq(error, "");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, urls_are_parsed);
    tcase_add_test(tc, every_request_ends);
}
