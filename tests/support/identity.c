/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/identity.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

enum { DAY_S = 24 * 60 * 60 };

static void name(X509 *x, const char *field, const char *value)
{
    if (value != NULL)
        CHECK(X509_NAME_add_entry_by_txt(X509_get_subject_name(x), field, MBSTRING_UTF8,
                                         (const unsigned char *)value, -1, -1, 0));
}

static void extend(X509 *x, int what, const char *value)
{
    X509_EXTENSION *e;

    if (value == NULL)
        return;
    e = X509V3_EXT_conf_nid(NULL, NULL, what, value);
    CHECK(e != NULL && X509_add_ext(x, e, -1));
    X509_EXTENSION_free(e);
}

static char *text_of(BIO *b)
{
    char *data, *text;
    const size_t len = (size_t)BIO_get_mem_data(b, &data);

    text = must_zalloc(len + 1);
    memcpy(text, data, len);
    BIO_free(b);
    return text;
}

static char *pem_of_key(EVP_PKEY *key, const char *password)
{
    BIO *b = BIO_new(BIO_s_mem());

    CHECK(PEM_write_bio_PKCS8PrivateKey(b, key, password ? EVP_aes_128_cbc() : NULL,
                                        password, password ? (int)strlen(password) : 0,
                                        NULL, NULL));
    return text_of(b);
}

static char *pem_of_certificate(X509 *x)
{
    BIO *b = BIO_new(BIO_s_mem());

    CHECK(PEM_write_bio_X509(b, x));
    return text_of(b);
}

struct identity *identity_make(const struct identity *by,
                               const struct identity_options *o)
{
    static long serial;
    struct identity *i = must_zalloc(sizeof *i);
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *x = X509_new();

    CHECK(key != NULL && x != NULL);
    X509_set_version(x, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(x), ++serial);
    name(x, "C", o->o ? "DE" : NULL);
    name(x, "O", o->o);
    name(x, "OU", o->ou);
    name(x, "CN", o->cn);
    ASN1_TIME_set(X509_getm_notBefore(x), o->from_s ? o->from_s : IDENTITY_NOW - DAY_S);
    ASN1_TIME_set(X509_getm_notAfter(x), o->to_s ? o->to_s : IDENTITY_NOW + 30 * DAY_S);
    X509_set_pubkey(x, key);
    X509_set_issuer_name(x, X509_get_subject_name(by ? by->x509 : x));
    extend(x, NID_basic_constraints, o->is_authority ? "critical,CA:TRUE" : "CA:FALSE");
    extend(x, NID_subject_alt_name, o->names);
    extend(x, NID_ext_key_usage, o->usage);
    CHECK(X509_sign(x, by ? by->pkey : key, EVP_sha256()));
    *i = (struct identity){.certificate = pem_of_certificate(x),
                           .key = pem_of_key(key, o->password),
                           .x509 = x,
                           .pkey = key};
    return i;
}

char *identity_crl(const struct identity *by, const struct identity *revoked,
                   int64_t next_update_s)
{
    ASN1_TIME *issued = ASN1_TIME_set(NULL, IDENTITY_NOW - DAY_S);
    ASN1_TIME *next = ASN1_TIME_set(NULL, next_update_s);
    X509_CRL *list = X509_CRL_new();
    BIO *b = BIO_new(BIO_s_mem());

    CHECK(X509_CRL_set_issuer_name(list, X509_get_subject_name(by->x509)) &&
          X509_CRL_set1_lastUpdate(list, issued) && X509_CRL_set1_nextUpdate(list, next));
    if (revoked != NULL) {
        X509_REVOKED *entry = X509_REVOKED_new();

        CHECK(
            X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(revoked->x509)) &&
            X509_REVOKED_set_revocationDate(entry, issued) &&
            X509_CRL_add0_revoked(list, entry));
    }
    CHECK(X509_CRL_sign(list, by->pkey, EVP_sha256()) && PEM_write_bio_X509_CRL(b, list));
    X509_CRL_free(list);
    ASN1_TIME_free(next);
    ASN1_TIME_free(issued);
    return text_of(b);
}

void identity_free(struct identity *i)
{
    X509_free(i->x509);
    EVP_PKEY_free(i->pkey);
    free(i->certificate);
    free(i->key);
    free(i);
}
