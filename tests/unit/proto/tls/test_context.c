/* SPDX-License-Identifier: Apache-2.0
 *
 * Settings of TLS: what is good, and what is said of what is not. */
#include "proto/tls/context.h"

#include "tests/support/identity.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { DAY_S = 24 * 60 * 60 };
static const int64_t now_ms = IDENTITY_NOW * 1000LL;

static struct identity *root, *middle, *broker, *other, *old, *early;
static char why[TLS_WHY];

static void set_up(void)
{
    root = identity_new(NULL, .cn = "root", .is_authority = true,
                        .to_s = IDENTITY_NOW + 90 * DAY_S);
    middle = identity_new(root, .cn = "middle", .is_authority = true,
                          .to_s = IDENTITY_NOW + 10 * DAY_S);
    broker = identity_new(middle, .cn = "broker-1");
    other = identity_new(root, .cn = "other");
    old = identity_new(root, .cn = "old", .to_s = IDENTITY_NOW - 60);
    early = identity_new(root, .cn = "early", .from_s = IDENTITY_NOW + 60);
}

static void tear_down(void)
{
    struct identity *all[] = {root, middle, broker, other, old, early};

    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        identity_free(all[i]);
}

static const char *joined(const char *a, const char *b)
{
    static char text[16384];

    snprintf(text, sizeof text, "%s%s", a, b);
    return text;
}

/* What is said of it; "" if it is good. */
static const char *said_of(enum tls_side side, const struct tls_settings *s)
{
    struct tls_context *c = NULL;
    const enum status st = tls_context_new(&c, side, s, now_ms, why);

    ck_assert(st == STATUS_OK || (st == STATUS_INVALID_CONFIG && c == NULL));
    ck_assert((st == STATUS_OK) == (why[0] == '\0'));
    tls_context_unref(c);
    return why;
}

#define SAID(side, ...) said_of(side, &(struct tls_settings){__VA_ARGS__})
#define SAYS(text, ...) \
    ck_assert_msg(strstr(SAID(TLS_SERVER, __VA_ARGS__), text) != NULL, "%s", why)

START_TEST(good_settings_make_a_context)
{
    const char *chain = joined(broker->certificate, middle->certificate);

    ck_assert_str_eq(SAID(TLS_SERVER, .chain = chain, .key = broker->key), "");
    ck_assert_str_eq(SAID(TLS_SERVER, .chain = chain, .key = broker->key,
                          .trust = root->certificate,
                          .client_auth = TLS_CLIENT_AUTH_REQUIRED),
                     "");
    ck_assert_str_eq(SAID(TLS_CLIENT, .trust = root->certificate), "");
    ck_assert_str_eq(SAID(TLS_CLIENT, .chain = "", .key = ""), "");
    ck_assert_str_eq(SAID(TLS_SERVER, .chain = joined(other->key, other->certificate)),
                     "");
}
END_TEST

START_TEST(what_is_wrong_is_said)
{
    struct identity *locked = identity_new(root, .cn = "locked", .password = "sesame");

    SAYS("set ssl.keystore.certificate.chain and ssl.keystore.key", .chain = NULL);
    SAYS("ssl.keystore.key is not set", .chain = broker->certificate);
    SAYS("ssl.keystore.certificate.chain is not set", .key = broker->key);
    SAYS("ssl.keystore.key does not match the certificate in "
         "ssl.keystore.certificate.chain",
         .chain = broker->certificate, .key = other->key);
    SAYS("certificate of ssl.keystore.key must be the first",
         .chain = joined(middle->certificate, broker->certificate), .key = broker->key);
    SAYS("wrong order: certificate 2 is not the issuer of certificate 1",
         .chain = joined(broker->certificate, root->certificate), .key = broker->key);
    SAYS("holds a certificate (/CN=old) that expired on 2027-01-15",
         .chain = old->certificate, .key = old->key);
    SAYS("(/CN=early) that is not valid before 2027-01-15", .chain = early->certificate,
         .key = early->key);
    SAYS("ssl.keystore.certificate.chain holds a key", .chain = broker->key,
         .key = broker->key);
    SAYS("ssl.keystore.key holds no key", .chain = broker->certificate,
         .key = broker->certificate);
    SAYS("is encrypted: set ssl.key.password", .chain = locked->certificate,
         .key = locked->key);
    SAYS("cannot be decrypted with ssl.key.password", .chain = locked->certificate,
         .key = locked->key, .key_password = "simsim");
    ck_assert_str_eq(SAID(TLS_SERVER, .chain = locked->certificate, .key = locked->key,
                          .key_password = "sesame"),
                     "");
    SAYS("set ssl.truststore.certificates", .chain = broker->certificate,
         .key = broker->key, .client_auth = TLS_CLIENT_AUTH_REQUESTED);
    identity_free(locked);
}
END_TEST

START_TEST(damage_is_found)
{
    char *torn = strdup(joined(broker->certificate, middle->certificate));

    torn[strlen(broker->certificate) + 100] = '!';
    SAYS("certificate 2 cannot be read", .chain = torn, .key = broker->key);
    free(torn);
    torn = strdup(broker->key);
    torn[60] = '!';
    SAYS("ssl.keystore.key is damaged", .chain = broker->certificate, .key = torn);
    free(torn);
}
END_TEST

static void write_file(const char *path, const char *text)
{
    FILE *f = fopen(path, "w");

    ck_assert_ptr_nonnull(f);
    ck_assert_int_ge(fputs(text, f), 0);
    ck_assert_int_eq(fclose(f), 0);
}

START_TEST(files_are_named)
{
    char folder[] = "/tmp/leat-unit-XXXXXX", chain[64], key[64], gone[64], empty[64];

    ck_assert_ptr_nonnull(mkdtemp(folder));
    snprintf(chain, sizeof chain, "%s/chain.pem", folder);
    snprintf(key, sizeof key, "%s/key.pem", folder);
    snprintf(gone, sizeof gone, "%s/gone.pem", folder);
    snprintf(empty, sizeof empty, "%s/empty.pem", folder);
    write_file(chain, broker->certificate);
    write_file(key, broker->key);
    write_file(empty, "");

    ck_assert_str_eq(SAID(TLS_SERVER, .chain = chain, .key = key), "");
    SAYS("/gone.pem No such file", .chain = gone, .key = key);
    SAYS(" Is a directory", .chain = chain, .key = folder);
    SAYS("/empty.pem holds no certificate", .chain = empty, .key = key);
    SAYS("/empty.pem holds no key", .chain = chain, .key = empty);
    SAYS("/empty.pem holds no certificate", .chain = chain, .key = key, .trust = empty);
    write_file(key, other->key);
    SAYS("/key.pem does not match the certificate in ssl.keystore.certificate.chain /tmp",
         .chain = chain, .key = key);

    unlink(chain);
    unlink(key);
    unlink(empty);
    rmdir(folder);
}
END_TEST

/* Of the whole chain, whichever expires first. */
START_TEST(time_left_is_told)
{
    struct tls_context *c, *twin;
    const struct tls_settings s = {
        .chain = joined(broker->certificate, middle->certificate), .key = broker->key};

    ck_assert(!tls_context_new(&c, TLS_SERVER, &s, now_ms, why));
    ck_assert(!tls_context_twin(&twin, c));
    ck_assert_int_eq(tls_context_seconds_left(c, now_ms), 10 * DAY_S);
    ck_assert_int_eq(tls_context_seconds_left(twin, now_ms + 11LL * DAY_S * 1000),
                     -DAY_S);
    tls_context_unref(c);
    tls_context_unref(twin);

    ck_assert(!tls_context_new(&c, TLS_CLIENT, &(struct tls_settings){0}, now_ms, why));
    ck_assert(tls_context_seconds_left(c, now_ms) == INT64_MAX);
    tls_context_unref(c);
}
END_TEST

START_TEST(client_auth_has_three_words)
{
    enum tls_client_auth auth = TLS_CLIENT_AUTH_NONE;

    ck_assert(tls_client_auth_of("required", &auth) && auth == TLS_CLIENT_AUTH_REQUIRED);
    ck_assert(tls_client_auth_of("requested", &auth) &&
              auth == TLS_CLIENT_AUTH_REQUESTED);
    ck_assert(tls_client_auth_of("none", &auth) && auth == TLS_CLIENT_AUTH_NONE);
    ck_assert(!tls_client_auth_of("yes", &auth));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_unchecked_fixture(tc, set_up, tear_down);
    tcase_add_test(tc, good_settings_make_a_context);
    tcase_add_test(tc, what_is_wrong_is_said);
    tcase_add_test(tc, damage_is_found);
    tcase_add_test(tc, files_are_named);
    tcase_add_test(tc, time_left_is_told);
    tcase_add_test(tc, client_auth_has_three_words);
}
