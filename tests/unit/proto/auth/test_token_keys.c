/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/token_keys.h"
#include "tests/support/suite.h"

#include <openssl/err.h>

#define X      "f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU"
#define Y      "x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"
#define POINT  "\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"" X "\",\"y\":\"" Y "\""
#define NO_KEY "the key set holds no RSA, EC or EdDSA key for verifying signatures"

START_TEST(sets_that_hold_nothing_of_use_are_refused)
{
    static const struct {
        const char *text, *why;
    } rows[] = {
        {"{\"keys\":[{" POINT "}]}", NULL},
        {"{\"keys\":[{" POINT ",\"use\":\"sig\",\"alg\":\"ES256\"},{\"kty\":\"OKP\"},7]}",
         NULL},
        {"", "the key set is not JSON with an array named \"keys\""},
        {"{\"keys\":{}}", "the key set is not JSON with an array named \"keys\""},
        {"{\"keys\":[]}", NO_KEY},
        {"{\"keys\":[{" POINT ",\"use\":\"enc\"}]}", NO_KEY},
        {"{\"keys\":[{" POINT ",\"alg\":\"ES384\"}]}", NO_KEY},
        {"{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"kid\":\"k1\",\"x\":\"" X
         "\",\"y\":\"" X "\"}]}",
         "the key set holds no usable key: key 'k1' is not a valid P-256 key"},
        {"{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"kid\":\"k1\"}]}",
         "the key set holds no usable key: key 'k1' is not a valid P-256 key"},
        {"{\"keys\":[{\"kty\":\"RSA\",\"kid\":\"k2\",\"e\":\"AQAB\",\"n\":\"" X "\"}]}",
         "the key set holds no usable key: key 'k2' is not a valid RSA key of 2048 to "
         "8192 bits"},
        {"\xef\xbb\xbf{\"keys\":[{" POINT "}]}", NULL},
        {"{\"keys\":[{" POINT ",\"key_ops\":[\"sign\",\"verify\"]}]}", NULL},
        {"{\"keys\":[{" POINT ",\"key_ops\":[\"deriveKey\"]}]}", NO_KEY},
        /* With padding, and in the standard alphabet. */
        {"{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"" X "=\",\"y\":\""
         "x/FEzRu9m36HLN/tue659LNpXW6pCyStikYjKIWI5a0=\"}]}",
         NULL},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct token_keys *keys = NULL;
        char why[160] = "";
        const enum status st = token_keys_read(bytes_of(rows[i].text), &keys, why);

        ck_assert_msg(st == (rows[i].why != NULL ? STATUS_INVALID_CONFIG : STATUS_OK),
                      "%s", rows[i].text);
        if (rows[i].why != NULL)
            ck_assert_str_eq(why, rows[i].why);
        ck_assert_uint_eq(ERR_peek_error(), 0);
        token_keys_free(keys);
    }
}
END_TEST

START_TEST(sets_are_bounded)
{
    static char text[TOKEN_KEYS_BYTES_MAX + 1];
    struct writer w = writer_fixed(text, sizeof text);
    struct token_keys *keys = NULL;
    char why[160];

    write_text(&w, "{\"keys\":[");
    for (int i = 0; i <= TOKEN_KEYS_MAX; i++)
        write_format(&w, "%s{" POINT "}", i > 0 ? "," : "");
    write_text(&w, "]}");
    ck_assert_int_eq(token_keys_read((struct bytes){w.data, w.len}, &keys, why),
                     STATUS_INVALID_CONFIG);
    ck_assert_str_eq(why, "the key set holds more than 64 keys");
    ck_assert_int_eq(token_keys_read((struct bytes){w.data, sizeof text}, &keys, why),
                     STATUS_INVALID_CONFIG);
    ck_assert_str_eq(why, "the key set is larger than 256 KiB");
}
END_TEST

/* A token that names no key is only read when there is no choice. */
START_TEST(keys_are_found_by_name)
{
    static const uint8_t nothing[64];
    const struct bytes text = bytes_of("text"), wrong = {nothing, sizeof nothing};
    struct token_keys *keys = NULL;
    char why[160];

    ck_assert(!token_keys_read(
        bytes_of("{\"keys\":[{\"kid\":\"a\"," POINT "},{\"kid\":\"b\"," POINT "}]}"),
        &keys, why));
    ck_assert_int_eq(token_keys_verify(keys, TOKEN_ES256, "a", text, wrong),
                     REFUSAL_TOKEN_SIGNATURE);
    ck_assert_int_eq(token_keys_verify(keys, TOKEN_ES256, "c", text, wrong),
                     REFUSAL_TOKEN_KEY);
    ck_assert_int_eq(token_keys_verify(keys, TOKEN_ES256, NULL, text, wrong),
                     REFUSAL_TOKEN_KEY);
    ck_assert_int_eq(token_keys_verify(keys, TOKEN_RS256, "a", text, wrong),
                     REFUSAL_TOKEN_KEY);
    token_keys_free(keys);
}
END_TEST

START_TEST(unusable_keys_are_skipped)
{
    struct writer w = writer_growing();
    struct token_keys *keys = NULL;
    const char *first;
    char why[160];

    write_text(&w,
               "{\"keys\":[{\"kty\":\"RSA\",\"kid\":\"weak\",\"e\":\"AQAB\",\"n\":\"" X
               "\"},{\"kty\":\"oct\"},{\"kid\":\"a\"," POINT "},");
    write_format(&w, "{\"kid\":\"%0255d\"," POINT "},{\"kid\":\"%0256d\"," POINT "}]}", 1,
                 2);
    ck_assert(!token_keys_read((struct bytes){w.data, w.len}, &keys, why));
    ck_assert_uint_eq(token_keys_count(keys), 2);
    ck_assert_uint_eq(token_keys_skipped(keys, &first), 2);
    ck_assert_str_eq(first, "key 'weak' is not a valid RSA key of 2048 to 8192 bits");
    token_keys_free(keys);
    writer_release(&w);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, sets_that_hold_nothing_of_use_are_refused);
    tcase_add_test(tc, sets_are_bounded);
    tcase_add_test(tc, keys_are_found_by_name);
    tcase_add_test(tc, unusable_keys_are_skipped);
}
