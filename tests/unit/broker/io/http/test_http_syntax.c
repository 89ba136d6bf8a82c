/* SPDX-License-Identifier: Apache-2.0
 *
 * Request heads and chunked bodies, by RFC 9112 and by what ordinary programs send. */
#include "broker/io/http/http_syntax.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

static const struct {
    const char *request, *parsed; /* NULL: refused */
} heads[] = {
    {"GET /a?b=c#d HTTP/1.1\r\nHost:  h \t\r\n\r\n", "GET /a ?b=c @h 0"},
    {"GET /healthz HTTP/1.0\n\n", "GET /healthz ? @ 0 last"},
    {"\r\nPOST /a HTTP/1.1\nHost: h\nOrigin:\nContent-Length: 7\n\n", "POST /a ? @h 7"},
    {"GET /healthz HTTP/1.1\r\n\r\n", "GET /healthz ? @ 0 hostless"},
    {"GET /k\xc3\xbc?k=\xc3\xbc HTTP/1.1\r\nHost: h\r\n\r\n",
     "GET /k\xc3\xbc ?k=\xc3\xbc @h 0"},
    {"GET / HTTP/1.1\r\nHost: k\xc3\xbc"
     "che\r\n\r\n",
     "GET / ? @k\xc3\xbc"
     "che 0"},
    {"GET HTTP://a:1/b?c HTTP/1.1\r\nHost: h\r\n\r\n", "GET /b ?c @a:1 0"},
    {"GET https://a?c HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n",
     "GET / ?c @a 0 last"},
    {"OPTIONS * HTTP/1.0\r\n\r\n", "OPTIONS * ? @ 0 last"},
    {"POST /a HTTP/1.1\r\nHost: h\r\nConnection: Upgrade, HTTP2-Settings\r\n"
     "Upgrade: h2c\r\nContent-Length: 3\r\n\r\n",
     "POST /a ? @h 3"},
    {"POST /a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: Chunked\r\n\r\n",
     "POST /a ? @h 0 chunked"},
    {"GET http://u@a/ HTTP/1.1\r\nHost: h\r\n\r\n", NULL},
    {"GET http:///a HTTP/1.1\r\nHost: h\r\n\r\n", NULL},
    {"G\xc3\xbcT / HTTP/1.1\r\n\r\n", NULL},
    {"GET / HTTP/1.\xc3\xbc"
     "1\r\n\r\n",
     NULL},
    {"GET /\n\n", NULL},
    {"PRI * HTTP/2.0\r\n\r\n", NULL},
    {"\r\n\r\n", NULL},
    {"GET / HTTP/1.1\r\nContent-Length : 1\r\n\r\n", NULL},
    {"GET / HTTP/1.1\r\nHost: a\rX: b\r\n\r\n", NULL},
    {"GET / HTTP/1.1\r\nHost: a\n b\n\n", NULL},
    {"GET / HTTP/1.1\r\nHost:\r\nHost: a\r\n\r\n", NULL},
    {"POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", NULL},
    {"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n", NULL},
    {"POST / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n", NULL},
};

START_TEST(a_head_is_parsed_or_refused)
{
    const struct bytes request = bytes_of(heads[_i].request);
    struct http_head h;
    const char *problem = http_head_parse(request, &h);
    char parsed[100];

    ck_assert_uint_eq(http_head_length(request, &(size_t){0}), request.len);
    if (heads[_i].parsed == NULL) {
        ck_assert_ptr_nonnull(problem);
        return;
    }
    ck_assert_pstr_eq(problem, NULL);
    ck_assert(bytes_equal(http_peek_path(request), h.path));
    snprintf(parsed, sizeof parsed, "%s %.*s ?%.*s @%.*s %u%s%s%s", h.method,
             (int)h.path.len, h.path.data, (int)h.query.len, h.query.data,
             (int)h.host.len, h.host.len > 0 ? (const char *)h.host.data : "",
             (unsigned)h.content_length, h.is_chunked ? " chunked" : "",
             h.is_last ? " last" : "", h.lacks_host ? " hostless" : "");
    ck_assert_str_eq(parsed, heads[_i].parsed);
}
END_TEST

START_TEST(a_path_is_unknown_until_its_end_has_arrived)
{
    ck_assert_uint_eq(http_peek_path(bytes_of("GET")).len, 0);
    ck_assert_uint_eq(http_peek_path(bytes_of("GET http://h/v1")).len, 0);
    ck_assert_uint_eq(http_peek_path(bytes_of("GET http://h/v1?")).len, 3);
}
END_TEST

static const struct {
    const char *encoded, *decoded; /* NULL: malformed */
} bodies[] = {
    {"2;a=b\r\nxy\r\nA\r\n0123456789\r\n0\r\nT: 1\r\n\r\n", "xy0123456789"},
    {"0\r\n\r\n", ""},
    {"3\r\n21.750\r\n\r\n", NULL},
    {"3\rXabc\r\n0\r\n\r\n", NULL},
    {"3\nabc\n0\n\n", NULL},
    {"1ffffffffffffffff\r\n", NULL},
};

/* Byte by byte, and at once; the next request follows. */
START_TEST(a_chunked_body_is_decoded_or_refused)
{
    const char *encoded = bodies[_i / 2].encoded, *decoded = bodies[_i / 2].decoded;
    struct http_chunks *chunks = http_chunks_new();
    struct http_chunks_progress p = {0};
    char body[100];
    const size_t len = (size_t)snprintf(body, sizeof body, "%sGET /", encoded);

    for (size_t arrived = _i % 2 ? len : 0; arrived <= len; arrived++)
        p = http_chunks_decode(chunks, (uint8_t *)body, arrived);
    ck_assert_int_eq(p.is_malformed, decoded == NULL);
    ck_assert_int_eq(p.is_complete, decoded != NULL);
    if (decoded != NULL) {
        ck_assert_uint_eq(p.taken, strlen(encoded));
        body[p.decoded] = '\0';
        ck_assert_str_eq(body, decoded);
    }
    http_chunks_free(chunks);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_head_is_parsed_or_refused, 0, sizeof heads / sizeof *heads);
    tcase_add_test(tc, a_path_is_unknown_until_its_end_has_arrived);
    tcase_add_loop_test(tc, a_chunked_body_is_decoded_or_refused, 0,
                        2 * (sizeof bodies / sizeof *bodies));
}
