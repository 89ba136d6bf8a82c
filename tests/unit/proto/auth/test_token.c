/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/base64.h"
#include "proto/auth/token.h"
#include "tests/support/suite.h"
#include "tests/support/token_maker.h"

#include <openssl/err.h>
#include <stdio.h>
#include <string.h>

enum { ROOM = 16384 };

static const int64_t now_ms = 1700000000000;
static const char header[] = "{\"alg\":\"ES256\",\"kid\":\"test\"}";
static const struct token_rules any = {.principal = "sub"};

static struct token_keys *keys_of(const char *text)
{
    struct token_keys *keys = NULL;
    char why[160] = "";

    ck_assert_msg(token_keys_read(bytes_of(text), &keys, why) == STATUS_OK, "%s", why);
    return keys;
}

static enum refusal check_token(const char *head, const char *claims,
                                const struct token_rules *rules, struct token_user *out)
{
    static char room[ROOM];
    struct writer w = writer_fixed(room, sizeof room);
    struct token_keys *keys = keys_of(token_maker_keys);
    enum refusal r;

    token_make(&w, bytes_of(head), bytes_of(claims));
    r = token_check((struct bytes){w.data, w.len}, keys, rules, now_ms, out);
    token_keys_free(keys);
    return r;
}

/* ---- signatures -------------------------------------------------------------------- */

#define CLAIMS                                                                           \
    "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb2" \
    "90"                                                                                 \
    "Ijp0cnVlfQ"

/* RFC 7515, appendices A.2 and A.3, with the keys that they give. */
static const struct {
    const char *keys, *token;
} published[] = {
    {"{\"keys\":[{\"kty\":\"oct\",\"k\":\"AAAA\"},{\"kty\":\"RSA\",\"e\":\"AQAB\",\"n\":"
     "\""
     "ofgWCuLjybRlzo0tZWJjNiuSfb4p4fAkd_wWJcyQoTbji9k0l8W26mPddxHmfHQp-Vaw-"
     "4qPCJrcS2mJPMEz"
     "P1Pt0Bm4d4QlL-yRT-SFd2lZS-pCgNMsD1W_YpRPEwOWvG6b32690r2jZ47soMZo9wGzjb_7OMg0LOL-"
     "bSf6"
     "3kpaSHSXndS5z5rexMdbBYUsLA9e-KXBdQOS-"
     "UTo7WTBEMa2R2CapHg665xsmtdVMTBQY4uDZlxvb3qCo5Zw"
     "Kh9kG4LT6_I5IhlJH7aGhyxXFvUK-DWNmoudF8NAco9_"
     "h9iaGNj8q2ethFkMLs91kzk2PAcDTW9gb54h4FRW"
     "yuXpoQ\"}]}",
     "eyJhbGciOiJSUzI1NiJ9." CLAIMS "."
     "cC4hiUPoj9Eetdgtv3hF80EGrhuB__dzERat0XF9g2VtQgr9PJbu3XOiZj5RZmh7AAuHIm4Bh-0Qc_"
     "lF5YKt"
     "_O8W2Fp5jujGbds9uJdbF9CUAr7t1dnZcAcQjbKBYNX4BAynRFdiuB--f_"
     "nZLgrnbyTyWzO75vRK5h6xBArL"
     "IARNPvkSjtQBMHlb1L07Qe7K0GarZRmB_eSN9383LcOLn6_dO--xi12jzDwusC-"
     "eOkHWEsqtFZESc6BfI7no"
     "OPqvhJ1phCnvWh6IeYI2w9QOYEUipUTI8np6LbgGY9Fs98rqVt5AXLIhWkWywlVmtVrBp0igcN_"
     "IoypGlUPQ"
     "Ge77Rw"},
    {"{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\","
     "\"x\":\"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU\","
     "\"y\":\"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0\"}]}",
     "eyJhbGciOiJFUzI1NiJ9." CLAIMS "."
     "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-"
     "F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU"
     "1Q"},
};

START_TEST(published_tokens_are_good_and_expire)
{
    const struct token_rules joe = {.principal = "iss", .issuer = "joe"};
    const int64_t end_ms = 1300819380000 + TOKEN_SKEW_MS;

    for (size_t i = 0; i < sizeof published / sizeof published[0]; i++) {
        const struct bytes token = bytes_of(published[i].token);
        struct token_keys *keys = keys_of(published[i].keys);
        struct token_user user;

        ck_assert(!token_check(token, keys, &joe, end_ms - 1, &user));
        ck_assert_str_eq(user.name, "joe");
        ck_assert_int_eq(user.until_ms, end_ms);
        ck_assert_int_eq(token_check(token, keys, &joe, end_ms, &user),
                         REFUSAL_TOKEN_EXPIRED);
        token_keys_free(keys);
    }
}
END_TEST

/* Each byte of a token counts, in the header, the claims and the signature. */
START_TEST(a_changed_token_is_worth_nothing)
{
    for (size_t i = 0; i < sizeof published / sizeof published[0]; i++) {
        struct token_keys *keys = keys_of(published[i].keys);
        const size_t len = strlen(published[i].token);
        struct token_user user;
        char token[1024];

        ck_assert_uint_lt(len, sizeof token);
        for (size_t at = 0; at < len; at++) {
            memcpy(token, published[i].token, len);
            token[at] = token[at] == 'A' ? 'B' : 'A';
            ck_assert_msg(token_check((struct bytes){(uint8_t *)token, len}, keys, &any,
                                      now_ms, &user) != REFUSAL_NONE,
                          "byte %zu", at);
            ck_assert_uint_eq(ERR_peek_error(), 0); /* nothing for others to stumble on */
        }
        token_keys_free(keys);
    }
}
END_TEST

START_TEST(headers)
{
    static const struct {
        const char *header;
        enum refusal refusal;
    } rows[] = {
        {header, REFUSAL_NONE},
        {"{\"alg\":\"ES256\"}", REFUSAL_NONE},
        {"{\"alg\":\"none\"}", REFUSAL_TOKEN_ALGORITHM},
        {"{\"alg\":\"None\"}", REFUSAL_TOKEN_ALGORITHM},
        {"{\"alg\":\"HS256\",\"kid\":\"test\"}", REFUSAL_TOKEN_ALGORITHM},
        {"{\"alg\":7}", REFUSAL_TOKEN_ALGORITHM},
        {"{}", REFUSAL_TOKEN_ALGORITHM},
        {"{\"alg\":\"RS256\",\"kid\":\"test\"}", REFUSAL_TOKEN_KEY},
        {"{\"alg\":\"ES256\",\"kid\":\"another\"}", REFUSAL_TOKEN_KEY},
        {"{\"alg\":\"ES256\",\"kid\":7}", REFUSAL_TOKEN_MALFORMED},
        {"{\"alg\":\"ES256\",\"crit\":[\"b64\"],\"b64\":false}", REFUSAL_TOKEN_MALFORMED},
        {"{\"alg\":\"none\",\"alg\":\"ES256\"}", REFUSAL_TOKEN_MALFORMED},
        {"[]", REFUSAL_TOKEN_MALFORMED},
        {"", REFUSAL_TOKEN_MALFORMED},
    };
    struct token_user user;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        ck_assert_msg(check_token(rows[i].header, "{\"exp\":1700000001,\"sub\":\"a\"}",
                                  &any, &user) == rows[i].refusal,
                      "%s", rows[i].header);
}
END_TEST

/* ---- claims ------------------------------------------------------------------------ */

START_TEST(claims)
{
    static const struct {
        const char *claims;
        enum refusal refusal;
    } rows[] = {
        {"{\"exp\":1700000001,\"iss\":\"us\",\"aud\":\"leat\",\"sub\":\"a\"}",
         REFUSAL_NONE},
        {"{\"exp\":1700000001.5,\"iss\":\"us\",\"aud\":[\"x\",\"kafka\"],\"sub\":\"a\"}",
         REFUSAL_NONE},
        {"{\"exp\":1699999971,\"iss\":\"us\",\"aud\":\"leat\",\"sub\":\"a\"}",
         REFUSAL_NONE},
        {"{\"exp\":1699999970,\"iss\":\"us\",\"aud\":\"leat\",\"sub\":\"a\"}",
         REFUSAL_TOKEN_EXPIRED},
        {"{\"iss\":\"us\",\"aud\":\"leat\",\"sub\":\"a\"}", REFUSAL_TOKEN_EXPIRED},
        {"{\"exp\":\"1700000001\",\"iss\":\"us\",\"aud\":\"leat\",\"sub\":\"a\"}",
         REFUSAL_TOKEN_MALFORMED},
        {"{\"exp\":-1,\"iss\":\"us\",\"aud\":\"leat\",\"sub\":\"a\"}",
         REFUSAL_TOKEN_MALFORMED},
        {"{\"exp\":1e300,\"iss\":\"us\",\"aud\":\"leat\",\"sub\":\"a\"}",
         REFUSAL_TOKEN_MALFORMED},
        {"{\"exp\":1700009999,\"nbf\":1700000030,\"iat\":1700000030,\"iss\":\"us\","
         "\"aud\":\"leat\",\"sub\":\"a\"}",
         REFUSAL_NONE},
        {"{\"exp\":1700009999,\"nbf\":1700000031,\"iss\":\"us\",\"aud\":\"leat\","
         "\"sub\":\"a\"}",
         REFUSAL_TOKEN_EARLY},
        {"{\"exp\":1700009999,\"iat\":1700000031,\"iss\":\"us\",\"aud\":\"leat\","
         "\"sub\":\"a\"}",
         REFUSAL_TOKEN_EARLY},
        {"{\"exp\":1700000001,\"iss\":\"them\",\"aud\":\"leat\",\"sub\":\"a\"}",
         REFUSAL_TOKEN_ISSUER},
        {"{\"exp\":1700000001,\"aud\":\"leat\",\"sub\":\"a\"}", REFUSAL_TOKEN_ISSUER},
        {"{\"exp\":1700000001,\"iss\":\"us\",\"aud\":\"leatd\",\"sub\":\"a\"}",
         REFUSAL_TOKEN_AUDIENCE},
        {"{\"exp\":1700000001,\"iss\":\"us\",\"aud\":[],\"sub\":\"a\"}",
         REFUSAL_TOKEN_AUDIENCE},
        {"{\"exp\":1700000001,\"iss\":\"us\",\"sub\":\"a\"}", REFUSAL_TOKEN_AUDIENCE},
        {"{\"exp\":1700000001,\"iss\":\"us\",\"aud\":\"leat\",\"sub\":\"\"}",
         REFUSAL_TOKEN_PRINCIPAL},
        {"{\"exp\":1700000001,\"iss\":\"us\",\"aud\":\"leat\",\"sub\":7}",
         REFUSAL_TOKEN_PRINCIPAL},
        {"{\"exp\":1700000001,\"iss\":\"us\",\"aud\":\"leat\"}", REFUSAL_TOKEN_PRINCIPAL},
        {"{\"exp\":1700000001,\"iss\":\"us\",\"aud\":\"leat\",\"sub\":\"a\\u0000b\"}",
         REFUSAL_TOKEN_MALFORMED},
        {"{\"exp\":1700000001,\"sub\":\"a\",\"sub\":\"root\"}", REFUSAL_TOKEN_MALFORMED},
        {"7", REFUSAL_TOKEN_MALFORMED},
    };
    static const char *const audiences[] = {"leat", "kafka", NULL};
    const struct token_rules rules = {
        .issuer = "us", .audiences = audiences, .principal = "sub"};
    struct token_user user;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        ck_assert_msg(check_token(header, rows[i].claims, &rules, &user) ==
                          rows[i].refusal,
                      "%s", rows[i].claims);
        if (!rows[i].refusal)
            ck_assert_str_eq(user.name, "a");
    }
}
END_TEST

START_TEST(long_names_are_refused)
{
    char text[512];
    struct token_user user;

    snprintf(text, sizeof text, "{\"exp\":1700000001,\"sub\":\"%0*d\"}", USER_NAME_MAX,
             7);
    ck_assert(!check_token(header, text, &any, &user));
    ck_assert_uint_eq(strlen(user.name), USER_NAME_MAX);
    snprintf(text, sizeof text, "{\"exp\":1700000001,\"sub\":\"%0*d\"}",
             USER_NAME_MAX + 1, 7);
    ck_assert_int_eq(check_token(header, text, &any, &user), REFUSAL_TOKEN_PRINCIPAL);
}
END_TEST

/* Headers with a certificate chain (x5c) have several KiB. */
START_TEST(large_headers_are_read)
{
    char head[8192];
    struct token_user user;

    snprintf(head, sizeof head, "{\"alg\":\"ES256\",\"x5c\":[\"%08000d\"]}", 0);
    ck_assert(!check_token(head, "{\"exp\":1700000001,\"sub\":\"a\"}", &any, &user));
}
END_TEST

static enum refusal keep_mismatch(void *ctx, enum refusal r,
                                  const struct token_mismatch *m)
{
    snprintf(ctx, 1024, "%s: %s / %s", m->field, m->expected, m->actual);
    return r;
}

START_TEST(mismatches_name_expected_and_actual)
{
    static const struct {
        const char *header, *claims, *said;
    } rows[] = {
        {"{\"alg\":\"ES256\",\"kid\":\"next\"}", "{}", "kid: test / \"next\""},
        {"{\"alg\":\"HS256\"}", "{}",
         "alg: RS256,RS384,RS512,PS256,PS384,PS512,ES256,ES384,ES512,EdDSA / \"HS256\""},
        {header, "{\"exp\":5}", "exp: after 1699999970 / 5"},
        {header, "{\"exp\":2e9,\"iat\":1800000000}",
         "iat: at most 1700000030 / 1800000000"},
        {header, "{\"exp\":2e9,\"iss\":\"us/\"}", "iss: us / \"us/\""},
        {header, "{\"exp\":2e9,\"iss\":\"us\",\"aud\":[\"x\",\"y\"]}",
         "aud: leat,kafka / [\"x\",\"y\"]"},
        {header, "{\"exp\":2e9,\"iss\":\"us\",\"aud\":\"leat\"}",
         "sub: a string of 1 to 255 bytes / null"},
    };
    static const char *const audiences[] = {"leat", "kafka", NULL};
    char said[1024], head[512];
    const struct token_rules rules = {"us", audiences, "sub", keep_mismatch, said};
    struct token_user user;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        ck_assert(check_token(rows[i].header, rows[i].claims, &rules, &user));
        ck_assert_str_eq(said, rows[i].said);
    }
    /* The cut would fall inside the last character. */
    snprintf(head, sizeof head, "{\"alg\":\"ES256\",\"kid\":\"%0253d\u00fc\"}", 0);
    ck_assert(check_token(head, "{}", &rules, &user));
    ck_assert_uint_eq(strlen(said), strlen("kid: test / \"") + 253);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, published_tokens_are_good_and_expire);
    tcase_add_test(tc, a_changed_token_is_worth_nothing);
    tcase_add_test(tc, headers);
    tcase_add_test(tc, claims);
    tcase_add_test(tc, long_names_are_refused);
    tcase_add_test(tc, large_headers_are_read);
    tcase_add_test(tc, mismatches_name_expected_and_actual);
}
