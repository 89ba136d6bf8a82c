/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/base64.h"
#include "proto/auth/scram.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

static const char client_nonce[] = "rOprNGfwEbeRWgbNEkqO";
static const char server_nonce[] = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
static const uint8_t secret[SCRAM_SECRET] = "a cluster's own, never the same";

/* The example of RFC 7677 and the same login with SHA-512. */
static const struct vector {
    enum scram_hash hash;
    const char *proof, *signature, *stored_key, *server_key;
} vectors[] = {
    {SCRAM_SHA_256, "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
     "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
     "WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=",
     "wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="},
    {SCRAM_SHA_512,
     "gMGXRcevScNtxZ6/"
     "8lQYpGtnsNAc3mGcmNomv+xnoOMw+3R2xNJdMNnzMlTN8PPC6wdp6dybEmDYXYTxwnYP"
     "JQ==",
     "ZQnYEgWQMFmmsM8aQMF0nDDCy/"
     "AgCzkwk8CmMZYcMg0vSVlKDanekLtifDSeVGT4+5ZxXnJq199RVG2rR7N7"
     "Zw==",
     NULL, NULL},
};

/* ---- the scene --------------------------------------------------------------------- */

static char heard[2][SCRAM_SAID_MAX]; /* the newest message to each side */

static struct writer to(int side)
{
    memset(heard[side], 0, sizeof heard[side]);
    return writer_fixed(heard[side], sizeof heard[side] - 1);
}

enum { CLIENT, BROKER };

static struct scram_salt salt_of(const char *base64)
{
    struct scram_salt salt = {.iterations = SCRAM_ITERATIONS_MIN};
    struct writer w = writer_fixed(salt.bytes, sizeof salt.bytes);

    ck_assert(base64_read(&w, BASE64_PADDED, bytes_of(base64)));
    salt.len = (uint32_t)w.len;
    return salt;
}

static struct scram_salted salted(enum scram_hash hash, const char *password,
                                  const struct scram_salt *salt)
{
    struct scram_salted out;

    ck_assert(!scram_salt_password(hash, bytes_of(password), salt, &out));
    return out;
}

static struct scram_keys keys_of(enum scram_hash hash, const char *password)
{
    const struct scram_salt salt = salt_of("W22ZaJ0SNY7soEsUEjb6gQ==");
    const struct scram_salted bytes = salted(hash, password, &salt);
    struct scram_keys keys;

    ck_assert(!scram_keys_make(hash, &salt, &bytes, &keys));
    return keys;
}

static struct scram_keys decoy(enum scram_hash hash, const char *user)
{
    struct scram_keys keys;

    ck_assert(
        !scram_keys_decoy(hash, bytes_of(user), secret, SCRAM_ITERATIONS_MIN, &keys));
    return keys;
}

/* A whole login, until somebody refuses. */
static enum refusal log_in(const struct scram_keys *keys, const char *user,
                           const char *password)
{
    static struct scram_client c;
    static struct scram_server s;
    struct scram_salted bytes;
    struct writer w = to(BROKER);
    enum refusal r;

    ck_assert(!scram_client_begin(&c, keys->hash, bytes_of(user), client_nonce, &w));
    ck_assert(!scram_server_begin(&s, bytes_of(heard[BROKER])));
    ck_assert_str_eq(s.user, user);
    w = to(CLIENT);
    ck_assert(!scram_server_challenge(&s, keys, server_nonce, &w));
    ck_assert(!scram_client_challenged(&c, bytes_of(heard[CLIENT])));
    bytes = salted(keys->hash, password, &c.salt);
    w = to(BROKER);
    ck_assert(!scram_client_prove(&c, &bytes, &w));
    w = to(CLIENT);
    r = scram_server_finish(&s, bytes_of(heard[BROKER]), &w);
    if (r)
        ck_assert_uint_eq(w.len, 0);
    return r ? r : scram_client_finish(&c, bytes_of(heard[CLIENT]));
}

static void assert_base64(const uint8_t *data, size_t len, const char *text)
{
    struct writer w = to(CLIENT);

    base64_write(&w, BASE64_PADDED, (struct bytes){data, len});
    ck_assert_str_eq(heard[CLIENT], text);
}

/* ---- logins ------------------------------------------------------------------------ */

START_TEST(the_published_examples_hold)
{
    for (size_t i = 0; i < sizeof vectors / sizeof vectors[0]; i++) {
        const struct vector *v = &vectors[i];
        const struct scram_keys keys = keys_of(v->hash, "pencil");
        char expected[512];

        ck_assert(!log_in(&keys, "user", "pencil"));
        snprintf(expected, sizeof expected, "c=biws,r=%s%s,p=%s", client_nonce,
                 server_nonce, v->proof);
        ck_assert_str_eq(heard[BROKER], expected);
        ck_assert_str_eq(heard[CLIENT] + 2, v->signature);
        if (v->stored_key == NULL)
            continue;
        assert_base64(keys.stored_key, 32, v->stored_key);
        assert_base64(keys.server_key, 32, v->server_key);
    }
}
END_TEST

START_TEST(a_wrong_password_and_an_unknown_user_are_one)
{
    for (enum scram_hash hash = SCRAM_SHA_256; hash <= SCRAM_SHA_512; hash++) {
        const struct scram_keys known = keys_of(hash, "pencil");
        const struct scram_keys unknown = decoy(hash, "nobody");

        ck_assert_int_eq(log_in(&known, "user", "pen"), REFUSAL_CREDENTIALS);
        ck_assert_int_eq(log_in(&unknown, "nobody", "pencil"), REFUSAL_CREDENTIALS);
        ck_assert_int_eq(scram_password_check(&known, bytes_of("pencil")), REFUSAL_NONE);
        ck_assert_int_eq(scram_password_check(&known, bytes_of("pen")),
                         REFUSAL_CREDENTIALS);
        ck_assert_int_eq(scram_password_check(&unknown, bytes_of("pencil")),
                         REFUSAL_CREDENTIALS);
    }
}
END_TEST

/* Who asks again is told the same salt; another name, hash or cluster has another. */
START_TEST(a_decoy_is_always_the_same)
{
    const struct scram_keys once = decoy(SCRAM_SHA_256, "nobody");
    const struct scram_keys again = decoy(SCRAM_SHA_256, "nobody");
    const struct scram_keys others[] = {
        decoy(SCRAM_SHA_256, "nobodx"),
        decoy(SCRAM_SHA_512, "nobody"),
    };

    ck_assert_mem_eq(&once, &again, sizeof once);
    ck_assert_uint_eq(once.salt.len, SCRAM_SALT_OURS);
    for (size_t i = 0; i < 2; i++)
        ck_assert_mem_ne(once.salt.bytes, others[i].salt.bytes, SCRAM_SALT_OURS);
}
END_TEST

START_TEST(names_may_hold_anything)
{
    const struct scram_keys keys = keys_of(SCRAM_SHA_256, "p,=\xc3\xa9");

    ck_assert(!log_in(&keys, "a=2C,b=", "p,=\xc3\xa9"));
    ck_assert(!log_in(&keys, "J\xc3\xbcrgen", "p,=\xc3\xa9"));
}
END_TEST

/* ---- hostile and odd clients ------------------------------------------------------- */

START_TEST(first_messages)
{
    static const struct {
        const char *message;
        enum refusal refusal;
        const char *user;
    } rows[] = {
        {"n,,n=user,r=abc", REFUSAL_NONE, "user"},
        {"y,,n=user,r=abc", REFUSAL_NONE, "user"},
        {"n,a=user,n=user,r=abc", REFUSAL_NONE, "user"},
        {"n,,n=a=3Db=2Cc,r=abc", REFUSAL_NONE, "a=b,c"},
        {"n,,n=user,r=abc,x=1,longer=2", REFUSAL_NONE, "user"},
        {"n,,n=user,r=abc,tokenauth=false", REFUSAL_NONE, "user"},
        {"n,,n=user,r=abc,tokenauth=true", REFUSAL_DELEGATION, NULL},
        {"n,a=root,n=user,r=abc", REFUSAL_OTHER_USER, NULL},
        {"p=tls-unique,,n=user,r=abc", REFUSAL_BINDING, NULL},
        {"n,,m=must,n=user,r=abc", REFUSAL_MALFORMED, NULL},
        {"n,,n=user,r=abc,m=must", REFUSAL_MALFORMED, NULL},
        {"n,,n=us=er,r=abc", REFUSAL_MALFORMED, NULL},
        {"n,,n=user=2,r=abc", REFUSAL_MALFORMED, NULL},
        {"n,,n=,r=abc", REFUSAL_MALFORMED, NULL},
        {"n,,n=user,r=", REFUSAL_MALFORMED, NULL},
        {"n,,n=user,r=a c", REFUSAL_MALFORMED, NULL},
        {"n,,n=user", REFUSAL_MALFORMED, NULL},
        {"n,,n=user,r=abc,", REFUSAL_MALFORMED, NULL},
        {"n,,r=abc,n=user", REFUSAL_MALFORMED, NULL},
        {"n,b=user,n=user,r=abc", REFUSAL_MALFORMED, NULL},
        {"n,,n=\xff,r=abc", REFUSAL_MALFORMED, NULL},
        {"n,,", REFUSAL_MALFORMED, NULL},
        {"n,", REFUSAL_MALFORMED, NULL},
        {"", REFUSAL_MALFORMED, NULL},
    };
    static struct scram_server s;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        ck_assert_msg(scram_server_begin(&s, bytes_of(rows[i].message)) ==
                          rows[i].refusal,
                      "%s", rows[i].message);
        if (rows[i].user != NULL)
            ck_assert_str_eq(s.user, rows[i].user);
    }
}
END_TEST

START_TEST(everything_is_bounded)
{
    static char message[2 * SCRAM_MESSAGE_MAX];
    static struct scram_server s;

    snprintf(message, sizeof message, "n,,n=%0*d,r=abc", USER_NAME_MAX, 7);
    ck_assert(!scram_server_begin(&s, bytes_of(message)));
    snprintf(message, sizeof message, "n,,n=%0*d,r=abc", USER_NAME_MAX + 1, 7);
    ck_assert_int_eq(scram_server_begin(&s, bytes_of(message)), REFUSAL_TOO_LONG);
    snprintf(message, sizeof message, "n,,n=user,r=%0*d", SCRAM_NONCE_MAX + 1, 7);
    ck_assert_int_eq(scram_server_begin(&s, bytes_of(message)), REFUSAL_MALFORMED);
    snprintf(message, sizeof message, "n,,n=user,r=a,x=%0*d", SCRAM_MESSAGE_MAX, 7);
    ck_assert_int_eq(scram_server_begin(&s, bytes_of(message)), REFUSAL_TOO_LONG);
}
END_TEST

/* The client answers with the whole nonce, or its proof may be one that was made for
 * another login. */
START_TEST(last_messages)
{
    static const struct {
        const char *before, *nonce, *after;
        enum refusal refusal;
    } rows[] = {
        {"c=biws,r=", "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0", "",
         REFUSAL_NONE},
        {"c=biws,r=", "rOprNGfwEbeRWgbNEkqO", "", REFUSAL_MALFORMED},
        {"c=biws,r=", "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0", "", REFUSAL_MALFORMED},
        {"c=biws,r=", "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k", "",
         REFUSAL_MALFORMED},
        /* As older librdkafkas write it; this proof is for the nonce alone. */
        {"c=biws,r=",
         "rOprNGfwEbeRWgbNEkqOrOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0", "",
         REFUSAL_CREDENTIALS},
        {"c=biws,r=", "xrOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0", "",
         REFUSAL_MALFORMED},
        {"c=eSws,r=", "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0", "",
         REFUSAL_BINDING},
        {"r=", "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0", "",
         REFUSAL_MALFORMED},
        {"c=biws,r=", "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0", ",x=1",
         REFUSAL_MALFORMED},
        {"c=biws,r=", "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0", "=",
         REFUSAL_MALFORMED},
    };
    const struct scram_keys keys = keys_of(SCRAM_SHA_256, "pencil");
    static struct scram_server s;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char message[512];
        struct writer w = to(CLIENT);

        ck_assert(!scram_server_begin(&s, bytes_of("n,,n=user,r=rOprNGfwEbeRWgbNEkqO")));
        ck_assert(!scram_server_challenge(&s, &keys, server_nonce, &w));
        snprintf(message, sizeof message, "%s%s,p=%s%s", rows[i].before, rows[i].nonce,
                 vectors[0].proof, rows[i].after);
        ck_assert_msg(scram_server_finish(&s, bytes_of(message), &w) == rows[i].refusal,
                      "%s", message);
    }
}
END_TEST

/* ---- hostile brokers --------------------------------------------------------------- */

START_TEST(challenges)
{
    static const struct {
        const char *message;
        enum refusal refusal;
    } rows[] = {
        {"r=rOprNGfwEbeRWgbNEkqOx,s=W22Z,i=4096", REFUSAL_NONE},
        {"r=rOprNGfwEbeRWgbNEkqOx,s=W22Z,i=4096,x=1", REFUSAL_NONE},
        {"r=rOprNGfwEbeRWgbNEkqO,s=W22Z,i=4096", REFUSAL_MALFORMED},
        {"r=another,s=W22Z,i=4096", REFUSAL_MALFORMED},
        {"r=rOprNGfwEbeRWgbNEkqOx,s=W22,i=4096", REFUSAL_MALFORMED},
        {"r=rOprNGfwEbeRWgbNEkqOx,s=W22Z,i=-1", REFUSAL_MALFORMED},
        {"r=rOprNGfwEbeRWgbNEkqOx,s=W22Z", REFUSAL_MALFORMED},
        {"r=rOprNGfwEbeRWgbNEkqOx,s=W22Z,i=1", REFUSAL_SERVER_ITERATIONS},
        {"r=rOprNGfwEbeRWgbNEkqOx,s=W22Z,i=999999999", REFUSAL_SERVER_ITERATIONS},
        {"r=rOprNGfwEbeRWgbNEkqOx,s=W22Z,i=4294971392", REFUSAL_MALFORMED},
        {"", REFUSAL_MALFORMED},
    };
    static struct scram_client c;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct writer w = to(BROKER);

        ck_assert(
            !scram_client_begin(&c, SCRAM_SHA_256, bytes_of("user"), client_nonce, &w));
        ck_assert_msg(scram_client_challenged(&c, bytes_of(rows[i].message)) ==
                          rows[i].refusal,
                      "%s", rows[i].message);
    }
}
END_TEST

/* Who only pretends to be the broker cannot sign. */
START_TEST(a_broker_must_prove_itself)
{
    const struct scram_salt salt = salt_of("W22ZaJ0SNY7soEsUEjb6gQ==");
    const struct scram_salted bytes = salted(SCRAM_SHA_256, "pencil", &salt);
    static struct scram_client c;
    struct writer w = to(BROKER);

    ck_assert(!scram_client_begin(&c, SCRAM_SHA_256, bytes_of("user"), client_nonce, &w));
    ck_assert(!scram_client_challenged(
        &c, bytes_of("r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
                     "s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096")));
    ck_assert(!scram_client_prove(&c, &bytes, &w));
    ck_assert(!scram_client_finish(
        &c, bytes_of("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")));
    ck_assert_int_eq(scram_client_finish(
                         &c, bytes_of("v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")),
                     REFUSAL_SERVER);
    ck_assert_int_eq(scram_client_finish(&c, bytes_of("v=")), REFUSAL_SERVER);
    ck_assert_int_eq(scram_client_finish(&c, bytes_of("")), REFUSAL_MALFORMED);
    ck_assert_int_eq(scram_client_finish(&c, bytes_of("e=invalid-proof")),
                     REFUSAL_CREDENTIALS);
}
END_TEST

START_TEST(nonces_are_text)
{
    static const uint8_t random[SCRAM_RANDOM] = {0xff, 0x00, 0x3e};
    char nonce[SCRAM_NONCE_TEXT];

    scram_nonce(random, nonce);
    ck_assert_str_eq(nonce, "/wA+AAAAAAAAAAAAAAAAAAAAAAAAAAAA");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, the_published_examples_hold);
    tcase_add_test(tc, a_wrong_password_and_an_unknown_user_are_one);
    tcase_add_test(tc, a_decoy_is_always_the_same);
    tcase_add_test(tc, names_may_hold_anything);
    tcase_add_test(tc, first_messages);
    tcase_add_test(tc, everything_is_bounded);
    tcase_add_test(tc, last_messages);
    tcase_add_test(tc, challenges);
    tcase_add_test(tc, a_broker_must_prove_itself);
    tcase_add_test(tc, nonces_are_text);
}
