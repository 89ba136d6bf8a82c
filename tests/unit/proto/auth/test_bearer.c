/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/bearer.h"
#include "tests/support/suite.h"

static bool is(struct bytes b, const char *text)
{
    return bytes_equal(b, bytes_of(text));
}

START_TEST(bearers_bring_one_token)
{
    static const struct {
        const char *message;
        enum refusal refusal;
        const char *acted_for;
    } rows[] = {
        {"n,,\1auth=Bearer a.b.c\1\1", REFUSAL_NONE, ""},
        {"n,a=user,\1auth=bearer a.b.c\1\1", REFUSAL_NONE, "user"},
        {"n,,\1auth=Bearer a.b.c\1trace=1 2\1\1", REFUSAL_NONE, ""},
        {"n,,\1host=x\1auth=Bearer a.b.c\1\1", REFUSAL_NONE, ""},
        {"n,,\1auth=Bearer a.b.c\1auth=Bearer a.b.c\1\1", REFUSAL_MALFORMED, NULL},
        {"n,,\1auth=Bearer a.b.c\1\1\1", REFUSAL_MALFORMED, NULL},
        {"n,,\1auth=Bearer a.b.c\1", REFUSAL_MALFORMED, NULL},
        {"n,,\1auth=Bearer a b\1\1", REFUSAL_MALFORMED, NULL},
        {"n,,\1auth=Bearer \1\1", REFUSAL_MALFORMED, NULL},
        {"n,,\1auth=Basic a\1\1", REFUSAL_MALFORMED, NULL},
        {"n,,\1\1", REFUSAL_MALFORMED, NULL},
        {"n,user,\1auth=Bearer a.b.c\1\1", REFUSAL_MALFORMED, NULL},
        {"p=x,,\1auth=Bearer a.b.c\1\1", REFUSAL_MALFORMED, NULL},
        {BEARER_FAREWELL, REFUSAL_MALFORMED, NULL},
        {"", REFUSAL_MALFORMED, NULL},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct bearer b;

        ck_assert_msg(bearer_read(bytes_of(rows[i].message), &b) == rows[i].refusal,
                      "row %zu", i);
        if (!rows[i].refusal)
            ck_assert(is(b.token, "a.b.c") && is(b.acted_for, rows[i].acted_for));
    }
}
END_TEST

START_TEST(bearers_write_what_is_read)
{
    char text[128] = {0};
    struct writer w = writer_fixed(text, sizeof text - 1);

    ck_assert(!bearer_write(&w, bytes_of("a.b.c")));
    ck_assert_str_eq(text, "n,,\1auth=Bearer a.b.c\1\1");
    ck_assert_int_eq(bearer_write(&w, bytes_of("a\1")), REFUSAL_MALFORMED);
    ck_assert_int_eq(bearer_write(&w, bytes_of("")), REFUSAL_MALFORMED);
}
END_TEST

START_TEST(oversized_tokens_are_refused_with_the_cause)
{
    struct writer w = writer_growing(), token = writer_growing();
    struct bearer b;

    write_format(&token, "%0*d", BEARER_TOKEN_MAX + 1, 0);
    ck_assert_int_eq(bearer_write(&w, (struct bytes){token.data, token.len}),
                     REFUSAL_TOKEN_SIZE);
    ck_assert(!bearer_write(&w, (struct bytes){token.data, BEARER_TOKEN_MAX}));
    ck_assert(!bearer_read((struct bytes){w.data, w.len}, &b));
    w.len -= 2;
    write_text(&w, "0\1\1");
    ck_assert_int_eq(bearer_read((struct bytes){w.data, w.len}, &b), REFUSAL_TOKEN_SIZE);
    w.len = 0;
    write_format(&w, "n,,\1auth=Bearer a.b.c\1x=%0*d\1\1", BEARER_MESSAGE_MAX, 0);
    ck_assert_int_eq(bearer_read((struct bytes){w.data, w.len}, &b), REFUSAL_TOKEN_SIZE);
    writer_release(&w);
    writer_release(&token);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, bearers_bring_one_token);
    tcase_add_test(tc, bearers_write_what_is_read);
    tcase_add_test(tc, oversized_tokens_are_refused_with_the_cause);
}
