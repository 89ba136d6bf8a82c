/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/keystore.h"

#include "proto/tls/pkcs12.h"
#include "proto/tls/revocation.h"
#include "proto/tls/source.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

enum { SUBJECT = 128 };

static bool is_set(const char *value)
{
    return value != NULL && value[0] != '\0';
}

/* ---- reading ---- */

static enum status take_certificates(const struct source *s, BIO *in, STACK_OF(X509) * to,
                                     char why[static TLS_WHY])
{
    X509 *x;

    while ((x = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL)
        if (sk_X509_push(to, x) == 0) {
            X509_free(x);
            return STATUS_NO_MEMORY;
        }
    if (!source_pem_has_ended() && source_holds(s, "-----BEGIN X509 CRL-----"))
        return source_refuse(s, why,
                             "is damaged: a certificate or revocation list after "
                             "certificate %d cannot be read",
                             sk_X509_num(to));
    if (!source_pem_has_ended())
        return source_refuse(s, why, "is damaged: certificate %d cannot be read",
                             sk_X509_num(to) + 1);
    if (sk_X509_num(to) > 0)
        return STATUS_OK;
    return source_refuse(
        s, why, "%s",
        source_holds(s, "PRIVATE KEY-----")
            ? "holds a key, and no certificate"
            : "holds no certificate: PEM has a line -----BEGIN CERTIFICATE-----");
}

/* Of a source that was read. `*key`: that of a PKCS#12 file, else NULL. The caller frees
 * both, also after a failure. */
static enum status certificates_of(const struct source *s, STACK_OF(X509) * *out,
                                   EVP_PKEY **key, char why[static TLS_WHY])
{
    enum status st;
    BIO *in;

    *key = NULL;
    *out = sk_X509_new_null();
    if (*out == NULL)
        return STATUS_NO_MEMORY;
    if (s->format == SOURCE_PKCS12) {
        st = pkcs12_read(s, *out, key, why);
        return st || sk_X509_num(*out) > 0
                   ? st
                   : source_refuse(s, why, "is a PKCS#12 file without a certificate");
    }
    if (s->format != SOURCE_PEM)
        return source_refuse_format(s, why);
    in = source_open(s);
    st = in != NULL ? take_certificates(s, in, *out, why) : STATUS_NO_MEMORY;
    BIO_free(in);
    return st;
}

/* Never asks a terminal. */
static int give_password(char *to, int size, int writing, void *password)
{
    const size_t len = password != NULL ? strnlen(password, (size_t)size + 1) : 0;

    if (len == 0 || len > (size_t)size)
        return -1;
    memcpy(to, password, len);
    return (int)len;
}

static enum status take_key(const struct source *s, EVP_PKEY **out,
                            char why[static TLS_WHY])
{
    BIO *in = source_open(s);

    if (in == NULL)
        return STATUS_NO_MEMORY;
    *out =
        PEM_read_bio_PrivateKey(in, NULL, give_password, (void *)(uintptr_t)s->password);
    BIO_free(in);
    if (*out != NULL)
        return STATUS_OK;
    if (source_holds(s, "ENCRYPTED"))
        return source_refuse(s, why, "%s",
                             is_set(s->password)
                                 ? "cannot be decrypted with ssl.key.password"
                                 : "is encrypted: set ssl.key.password");
    if (source_holds(s, "PRIVATE KEY-----"))
        return source_refuse(s, why, "is damaged: its key cannot be read");
    return source_refuse(s, why,
                         "holds no key: PEM has a line -----BEGIN PRIVATE KEY-----");
}

static enum status keystore_take_pkcs12_key(const struct source *s, EVP_PKEY **out,
                                            char why[static TLS_WHY])
{
    STACK_OF(X509) *unused = sk_X509_new_null();
    const enum status st =
        unused != NULL ? pkcs12_read(s, unused, out, why) : STATUS_NO_MEMORY;

    sk_X509_pop_free(unused, X509_free);
    return st || *out != NULL ? st
                              : source_refuse(s, why, "is a PKCS#12 file without a key");
}

static enum status key_of(struct source *s, EVP_PKEY **out, char why[static TLS_WHY])
{
    enum status st = source_read(s, why);

    if (!st && s->format == SOURCE_PEM)
        st = take_key(s, out, why);
    else if (!st && s->format == SOURCE_PKCS12)
        st = keystore_take_pkcs12_key(s, out, why);
    else if (!st)
        st = source_refuse_format(s, why);
    source_release(s);
    return st;
}

/* ---- checks ---- */

int64_t seconds_of(const ASN1_TIME *t)
{
    struct tm tm;

    return ASN1_TIME_to_tm(t, &tm) ? (int64_t)timegm(&tm) : 0;
}

static enum status refuse_date(char why[static TLS_WHY], const struct source *s, X509 *x,
                               const ASN1_TIME *t, const char *what)
{
    char subject[SUBJECT] = "";
    struct tm tm = {0};

    X509_NAME_oneline(X509_get_subject_name(x), subject, sizeof subject);
    ASN1_TIME_to_tm(t, &tm);
    return source_refuse(
        s, why, "holds a certificate (%s) that %s %04d-%02d-%02d %02d:%02d:%02d UTC",
        subject, what, tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday, tm.tm_hour,
        tm.tm_min, tm.tm_sec);
}

static enum status check_dates(struct keystore *k, const struct source *s, int64_t now_s,
                               char why[static TLS_WHY])
{
    for (int i = 0; i < sk_X509_num(k->chain); i++) {
        X509 *x = sk_X509_value(k->chain, i);
        const ASN1_TIME *from = X509_get0_notBefore(x), *to = X509_get0_notAfter(x);

        if (seconds_of(to) <= now_s)
            return refuse_date(why, s, x, to, "expired on");
        if (seconds_of(from) > now_s)
            return refuse_date(why, s, x, from, "is not valid before");
        if (seconds_of(to) < k->expires_s)
            k->expires_s = seconds_of(to);
    }
    return STATUS_OK;
}

static enum status check_order(const struct keystore *k, const struct source *s,
                               char why[static TLS_WHY])
{
    for (int i = 1; i < sk_X509_num(k->chain); i++) {
        if (X509_check_issued(sk_X509_value(k->chain, i),
                              sk_X509_value(k->chain, i - 1)) == X509_V_OK)
            continue;
        return source_refuse(
            s, why,
            "is in the wrong order: certificate %d is not the issuer of certificate %d",
            i + 1, i);
    }
    return STATUS_OK;
}

/* The key is the first certificate's. */
static enum status check_pair(const struct keystore *k, const struct source *chain,
                              const struct source *key, char why[static TLS_WHY])
{
    const char *path = source_path(chain);

    if (X509_check_private_key(sk_X509_value(k->chain, 0), k->key) == 1)
        return STATUS_OK;
    for (int i = 1; i < sk_X509_num(k->chain); i++)
        if (X509_check_private_key(sk_X509_value(k->chain, i), k->key) == 1)
            return source_refuse(
                chain, why,
                "is in the wrong order: the certificate of ssl.keystore.key "
                "must be the first");
    return source_refuse(key, why, "does not match the certificate in %s%s%.150s",
                         chain->name, path[0] != '\0' ? " " : "", path);
}

static enum status keystore_refuse_unset(const struct source *unset,
                                         const struct source *set,
                                         char why[static TLS_WHY])
{
    snprintf(why, TLS_WHY, "%s is not set, but %s is: set both or neither", unset->name,
             set->name);
    return STATUS_INVALID_CONFIG;
}

/* Also the key, if the file is PKCS#12 and has one. */
static enum status keystore_read_chain(struct keystore *k, struct source *chain,
                                       bool *has_pem_key, char why[static TLS_WHY])
{
    enum status st = source_read(chain, why);

    *has_pem_key = !st && source_holds(chain, "PRIVATE KEY-----");
    if (!st)
        st = certificates_of(chain, &k->chain, &k->key, why);
    if (!st && k->key != NULL)
        pkcs12_order_chain(k->chain);
    source_release(chain);
    return st;
}

static enum status read_own(struct keystore *k, const struct tls_settings *s,
                            int64_t now_s, char why[static TLS_WHY])
{
    struct source chain = {.name = "ssl.keystore.certificate.chain",
                           .value = s->chain,
                           .password_name = "ssl.key.password",
                           .password = s->key_password};
    struct source key = chain;
    bool has_pem_key;
    enum status st;

    key.name = "ssl.keystore.key";
    key.value = s->key;
    if (!is_set(s->chain))
        return keystore_refuse_unset(&chain, &key, why);
    st = keystore_read_chain(k, &chain, &has_pem_key, why);
    if (st)
        return st;
    if (is_set(s->key)) {
        EVP_PKEY_free(k->key);
        k->key = NULL;
        st = key_of(&key, &k->key, why);
    } else if (k->key != NULL) {
        key = chain;
    } else if (has_pem_key) {
        key = chain;
        st = key_of(&key, &k->key, why);
    } else {
        st = keystore_refuse_unset(&key, &chain, why);
    }
    if (!st)
        st = check_pair(k, &chain, &key, why);
    if (!st)
        st = check_order(k, &chain, why);
    return st ? st : check_dates(k, &chain, now_s, why);
}

static enum status keystore_read_trust(struct keystore *k, const struct tls_settings *s,
                                       char why[static TLS_WHY])
{
    struct source trust = {
        .name = s->trust_name != NULL ? s->trust_name : "ssl.truststore.certificates",
        .value = s->trust,
        .password_name = "ssl.truststore.password",
        .password = is_set(s->trust_password) ? s->trust_password : s->key_password};
    EVP_PKEY *unused = NULL;
    enum status st = source_read(&trust, why);

    if (!st)
        st = certificates_of(&trust, &k->trust, &unused, why);
    if (!st)
        st = revocation_read(&trust, &k->crls, why);
    EVP_PKEY_free(unused);
    source_release(&trust);
    return st;
}

static enum status keystore_read_crls(struct keystore *k, const struct tls_settings *s,
                                      char why[static TLS_WHY])
{
    struct source lists = {.name = "ssl.crl.location", .value = s->crl};
    const int before = sk_X509_CRL_num(k->crls);
    enum status st = source_read(&lists, why);

    if (!st)
        st = revocation_read(&lists, &k->crls, why);
    if (!st && sk_X509_CRL_num(k->crls) == before)
        st = source_refuse(
            &lists, why,
            "holds no revocation list: PEM has a line -----BEGIN X509 CRL-----");
    source_release(&lists);
    return st;
}

static enum status read_all(struct keystore *k, enum tls_side side,
                            const struct tls_settings *s, int64_t now_s,
                            char why[static TLS_WHY])
{
    enum status st = STATUS_OK;

    if (is_set(s->chain) || is_set(s->key)) {
        st = read_own(k, s, now_s, why);
    } else if (side == TLS_SERVER) {
        snprintf(why, TLS_WHY,
                 "TLS needs a certificate: set "
                 "ssl.keystore.certificate.chain and ssl.keystore.key");
        return STATUS_INVALID_CONFIG;
    }
    if (!st && is_set(s->crl))
        st = keystore_read_crls(k, s, why);
    if (st)
        return st;
    if (is_set(s->trust))
        return keystore_read_trust(k, s, why);
    if (side == TLS_SERVER && s->client_auth != TLS_CLIENT_AUTH_NONE) {
        snprintf(why, TLS_WHY,
                 "client.auth needs the CAs that sign clients' certificates: set "
                 "ssl.truststore.certificates");
        return STATUS_INVALID_CONFIG;
    }
    return STATUS_OK;
}

enum status keystore_read(struct keystore *k, enum tls_side side,
                          const struct tls_settings *s, int64_t wall_ms,
                          char why[static TLS_WHY])
{
    enum status st;

    *k = (struct keystore){.expires_s = INT64_MAX};
    why[0] = '\0';
    ERR_clear_error();
    st = read_all(k, side, s, wall_ms / 1000, why);
    ERR_clear_error();
    if (st)
        keystore_release(k);
    return st;
}

void keystore_release(struct keystore *k)
{
    sk_X509_pop_free(k->chain, X509_free);
    sk_X509_pop_free(k->trust, X509_free);
    sk_X509_CRL_pop_free(k->crls, X509_CRL_free);
    EVP_PKEY_free(k->key);
    *k = (struct keystore){.expires_s = INT64_MAX};
}
