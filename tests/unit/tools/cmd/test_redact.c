/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/cluster/redact.h"
#include "tests/support/suite.h"

#include <stdlib.h>

static void expect_redacted(const char *text, const char *expected)
{
    char *out = NULL;
    size_t size = 0;
    FILE *to = open_memstream(&out, &size);

    redact_write(to, text);
    ck_assert_int_eq(fclose(to), 0);
    ck_assert_str_eq(out, expected);
    free(out);
}

START_TEST(a_url_loses_its_login_and_query)
{
    expect_redacted("https://ann:pw@h/keys?t=1 next",
                    "https://[hidden]@h/keys?[hidden] next");
    expect_redacted("https://ann:p/w@x@h/keys\n@", "https://[hidden]@h/keys\n@");
    expect_redacted("https://ann:p?w@h/keys", "https://[hidden]");
    expect_redacted("https://h/?mail=a@b&t=1", "https://[hidden]");
    expect_redacted("{\"a\":\"\\\"http://h?t\\\"\"}",
                    "{\"a\":\"\\\"http://h?[hidden]\\\"\"}");
}
END_TEST

START_TEST(pasted_keys_and_tokens_are_hidden)
{
    expect_redacted("k = -----BEGIN EC PRIVATE KEY-----\\nMHcC\\nAQEE\nnext",
                    "k = -----BEGIN EC PRIVATE KEY-----[hidden]\nnext");
    expect_redacted("user eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.c2ln-_ refused",
                    "user [hidden] refused");
}
END_TEST

START_TEST(other_text_stays)
{
    static const char *const texts[] = {
        "", "://", "OUT://h:1,IN://h:2", "1@a:9092,2@b:9092", "eyJ.short", "PRIVATE eye:",
    };

    for (size_t n = 0; n < sizeof texts / sizeof texts[0]; n++)
        expect_redacted(texts[n], texts[n]);
}
END_TEST

START_TEST(secret_settings_are_known_by_their_ending)
{
    ck_assert(redact_is_secret_setting("listener.out.ssl.key.password"));
    ck_assert(redact_is_secret_setting("ssl.keystore.key"));
    ck_assert(!redact_is_secret_setting("cluster.secret.file"));
    ck_assert(!redact_is_secret_setting("key"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_url_loses_its_login_and_query);
    tcase_add_test(tc, pasted_keys_and_tokens_are_hidden);
    tcase_add_test(tc, other_text_stays);
    tcase_add_test(tc, secret_settings_are_known_by_their_ending);
}
