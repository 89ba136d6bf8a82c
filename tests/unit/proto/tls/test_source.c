/* SPDX-License-Identifier: Apache-2.0
 *
 * Certificates and keys in formats other than PEM, and keys in the wrong place. */
#include "proto/tls/context.h"
#include "proto/tls/setting_value.h"
#include "proto/tls/inner.h"
#include "tests/support/identity.h"
#include "tests/support/suite.h"

#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { DAY_S = 24 * 60 * 60 };
static const int64_t now_ms = IDENTITY_NOW * 1000LL;

static struct identity *root, *middle, *broker, *unrelated;
static char path[32], why[TLS_WHY];
static int64_t seconds_left; /* of the last good context */

static void set_up(void)
{
    root = identity_new(NULL, .cn = "root", .is_authority = true,
                        .to_s = IDENTITY_NOW + 10 * DAY_S);
    middle = identity_new(root, .cn = "middle", .is_authority = true);
    broker = identity_new(middle, .cn = "broker");
    unrelated = identity_new(NULL, .cn = "unrelated", .to_s = IDENTITY_NOW - 1);
    snprintf(path, sizeof path, "/tmp/leat-unit-XXXXXX");
    close(mkstemp(path));
}

static void tear_down(void)
{
    identity_free(root);
    identity_free(middle);
    identity_free(broker);
    identity_free(unrelated);
    unlink(path);
}

static const char *said_of(enum tls_side side, const struct tls_settings *s)
{
    struct tls_context *c = NULL;

    if (!tls_context_new(&c, side, s, now_ms, why))
        seconds_left = tls_context_seconds_left(c, now_ms);
    ck_assert((c != NULL) == (why[0] == '\0'));
    tls_context_unref(c);
    return why;
}

#define SAID(...)       said_of(TLS_CLIENT, &(struct tls_settings){__VA_ARGS__})
#define SAYS(text, ...) ck_assert_msg(strstr(SAID(__VA_ARGS__), text) != NULL, "%s", why)
#define WRITE_FILE(call)                    \
    do {                                    \
        FILE *f = fopen(path, "we");        \
                                            \
        ck_assert(f != NULL && (call) > 0); \
        ck_assert_int_eq(fclose(f), 0);     \
    } while (0)

/* The chain is out of order, and has a certificate that does not belong to it. */
static void write_pkcs12(const struct identity *own, const char *password, int cipher)
{
    STACK_OF(X509) *others = sk_X509_new_null();
    PKCS12 *file;

    sk_X509_push(others, root->x509);
    sk_X509_push(others, unrelated->x509);
    sk_X509_push(others, middle->x509);
    file = PKCS12_create(password, "name", own != NULL ? own->pkey : NULL,
                         own != NULL ? own->x509 : NULL, others, 0, cipher, 1, 1, 0);
    WRITE_FILE(i2d_PKCS12_fp(f, file));
    PKCS12_free(file);
    sk_X509_free(others);
}

START_TEST(pkcs12_keystores_are_read)
{
    write_pkcs12(broker, "sesame", 0);
    ck_assert_str_eq(SAID(.chain = path, .key_password = "sesame", .trust = path), "");
    ck_assert_int_eq(seconds_left, 10LL * DAY_S); /* the chain goes up to the root */
    ck_assert_str_eq(
        SAID(.chain = path, .key = path, .key_password = "sesame", .trust = path), "");
    SAYS("is an encrypted PKCS#12 file: set ssl.key.password", .chain = path);
    SAYS("cannot be decrypted with ssl.key.password", .chain = path, .key_password = "x");
    SAYS("does not match", .chain = path, .key = unrelated->key,
         .key_password = "sesame");
    write_pkcs12(broker, "", 0);
    ck_assert_str_eq(SAID(.chain = path, .trust = path), "");
}
END_TEST

START_TEST(pkcs12_truststores_are_read)
{
    write_pkcs12(NULL, "changeit", 0);
    ck_assert_str_eq(
        SAID(.trust = path, .trust_password = "changeit", .key_password = "x"), "");
    SAYS("set ssl.truststore.password", .trust = path);
    SAYS("is a PKCS#12 file without a key", .chain = broker->certificate, .key = path,
         .key_password = "changeit");
}
END_TEST

/* Java 8 and OpenSSL 1 encrypt certificates with RC2. */
START_TEST(obsolete_pkcs12_ciphers_are_named)
{
    OSSL_PROVIDER *legacy = OSSL_PROVIDER_try_load(NULL, "legacy", 1);

    ck_assert_ptr_nonnull(legacy);
    write_pkcs12(broker, "sesame", NID_pbe_WithSHA1And40BitRC2_CBC);
    OSSL_PROVIDER_unload(legacy);
    SAYS("'openssl pkcs12 -legacy", .chain = path, .key_password = "sesame");
}
END_TEST

START_TEST(other_formats_are_named_with_their_conversion)
{
    PKCS7 *bundle = PKCS7_sign(NULL, NULL, NULL, NULL, PKCS7_PARTIAL | PKCS7_DETACHED);

    WRITE_FILE(fputs("\xfe\xed\xfe\xed....", f) + 1);
    SAYS("is a Java keystore (JKS or JCEKS): convert it with 'keytool", .chain = path);
    SAYS("'keytool", .trust = path);
    WRITE_FILE(i2d_X509_fp(f, root->x509));
    SAYS("is a certificate in DER: convert it with 'openssl x509 -inform der",
         .trust = path);
    WRITE_FILE(i2d_PrivateKey_fp(f, broker->pkey));
    SAYS("'openssl pkey -inform der", .chain = broker->certificate, .key = path);
    WRITE_FILE(
        i2d_PKCS8PrivateKey_fp(f, broker->pkey, EVP_aes_128_cbc(), "x", 1, NULL, NULL));
    SAYS("'openssl pkey -inform der", .chain = broker->certificate, .key = path);
    ck_assert(PKCS7_add_certificate(bundle, root->x509));
    WRITE_FILE(i2d_PKCS7_fp(f, bundle));
    SAYS("'openssl pkcs7 -inform der -print_certs", .trust = path);
    WRITE_FILE(PEM_write_PKCS7(f, bundle));
    SAYS("'openssl pkcs7 -print_certs", .trust = path);
    PKCS7_free(bundle);
    WRITE_FILE(fprintf(f, "%*s", TLS_PEM_MAX - (int)strlen(root->certificate) - 1, "") +
               fprintf(f, "\n%s", root->certificate));
    ck_assert_str_eq(SAID(.trust = path), "");
    ck_assert_int_eq(truncate(path, TLS_PEM_MAX + 1), 0);
    SAYS("is too large: the limit is 4 MiB", .trust = path);
}
END_TEST

START_TEST(revocation_lists_are_pem_or_der)
{
    char *pem = identity_crl(root, middle, IDENTITY_NOW + DAY_S);
    BIO *in = BIO_new_mem_buf(pem, -1);
    X509_CRL *list = PEM_read_bio_X509_CRL(in, NULL, NULL, NULL);

    WRITE_FILE(i2d_X509_CRL_fp(f, list));
    ck_assert_str_eq(SAID(.trust = root->certificate, .crl = path), "");
    SAYS("'openssl crl -inform der", .trust = path);
    SAYS("ssl.crl.location holds no revocation list", .crl = root->certificate);
    pem[60] = '!';
    SAYS("revocation list 1 cannot be read", .crl = pem);
    WRITE_FILE(fprintf(f, "%s%s", root->certificate, pem));
    SAYS("revocation list after certificate 1 cannot be read", .trust = path);
    X509_CRL_free(list);
    BIO_free(in);
    free(pem);
}
END_TEST

START_TEST(pasted_keys_are_not_shown)
{
    const char *body = strchr(broker->key, '\n') + 1;
    char *bare = strndup(body, (size_t)(strstr(body, "-----END") - body));
    char line[33];

    snprintf(line, sizeof line, "%.32s", body);
    SAYS("the value is not shown", .chain = broker->certificate, .key = bare);
    ck_assert_ptr_null(strstr(why, line));
    ck_assert_ptr_null(strstr(SAID(.chain = bare, .key = bare), line));
    ck_assert_ptr_null(strstr(SAID(.trust = body), line));
    ck_assert(tls_value_may_hold_key(broker->key));
    ck_assert(!tls_value_may_hold_key(broker->certificate));
    ck_assert(
        !tls_value_may_hold_key("certs/production/cluster1/brokers/broker1/key.pem"));
    ck_assert(!tls_value_may_hold_key(
        "/var/lib/kubelet/pods/0123456789/volumes/secrets/production/broker1/key"));
    free(bare);
}
END_TEST

START_TEST(revocation_lists_of_either_format_follow_each_other)
{
    int (*const put[])(FILE *, const X509_CRL *) = {PEM_write_X509_CRL, i2d_X509_CRL_fp};
    char *pem = identity_crl(root, middle, IDENTITY_NOW + DAY_S);
    BIO *in = BIO_new_mem_buf(pem, -1);
    X509_CRL *list = PEM_read_bio_X509_CRL(in, NULL, NULL, NULL);
    struct tls_settings settings = {.trust = root->certificate, .crl = path};
    struct tls_context *c;

    WRITE_FILE(put[_i % 2](f, list) && put[_i / 2](f, list));
    ck_assert(!tls_context_new(&c, TLS_CLIENT, &settings, IDENTITY_NOW * 1000LL, why));
    ck_assert_int_eq(sk_X509_CRL_num(c->crls), 2);
    tls_context_unref(c);
    WRITE_FILE(put[_i % 2](f, list) && fputs("\x30\x82\x01", f) >= 0);
    SAYS("revocation list 2 cannot be read", .crl = path);
    WRITE_FILE(fprintf(f, "%s\x30\x82\x01", root->certificate));
    SAYS("revocation list 1 cannot be read", .trust = path);
    WRITE_FILE(fprintf(f, "-----BEGIN X509 CRL-----\\nMII\n%s", pem));
    SAYS("revocation list 1 cannot be read", .crl = path);
    WRITE_FILE(fputs(root->certificate, f) >= 0 && i2d_X509_CRL_fp(f, list) &&
               fputs(middle->certificate, f) >= 0);
    SAYS("put the certificates first", .trust = path);
    X509_CRL_free(list);
    BIO_free(in);
    free(pem);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, set_up, tear_down);
    tcase_add_test(tc, pkcs12_keystores_are_read);
    tcase_add_test(tc, pkcs12_truststores_are_read);
    tcase_add_test(tc, obsolete_pkcs12_ciphers_are_named);
    tcase_add_test(tc, other_formats_are_named_with_their_conversion);
    tcase_add_test(tc, revocation_lists_are_pem_or_der);
    tcase_add_test(tc, pasted_keys_are_not_shown);
    tcase_add_loop_test(tc, revocation_lists_of_either_format_follow_each_other, 0, 4);
}
