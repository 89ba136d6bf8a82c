/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/setup/authority.h"

#include <arpa/inet.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SERIAL_BITS = 127, DAYS = 3650, NAMES_MAX = 512, COMMON_NAME_MAX = 64 };

struct authority {
    X509 *certificate;
    EVP_PKEY *key;
};

void pair_release(struct pair *p)
{
    free(p->certificate);
    if (p->key != NULL)
        explicit_bzero(p->key, strlen(p->key));
    free(p->key);
    *p = (struct pair){0};
}

static char *text_of(BIO *b, bool written)
{
    char *data, *text = NULL;
    const long len = b != NULL ? BIO_get_mem_data(b, &data) : 0;

    if (written && len > 0)
        text = strndup(data, (size_t)len);
    BIO_free(b);
    return text;
}

static bool write_pair(X509 *x, EVP_PKEY *key, struct pair *out)
{
    BIO *certificate = BIO_new(BIO_s_mem()), *secret = BIO_new(BIO_s_secmem());

    out->certificate =
        text_of(certificate, certificate != NULL && PEM_write_bio_X509(certificate, x));
    out->key =
        text_of(secret, secret != NULL && PEM_write_bio_PKCS8PrivateKey(
                                              secret, key, NULL, NULL, 0, NULL, NULL));
    if (out->certificate != NULL && out->key != NULL)
        return true;
    pair_release(out);
    return false;
}

/* `by` is NULL for the authority itself, which has no other to refer to. */
static bool extend(X509 *x, X509 *by, int what, const char *value)
{
    X509_EXTENSION *e;
    X509V3_CTX context;
    bool added;

    X509V3_set_ctx(&context, by != NULL ? by : x, x, NULL, NULL, 0);
    e = X509V3_EXT_conf_nid(NULL, &context, what, value);
    added = e != NULL && X509_add_ext(x, e, -1);
    X509_EXTENSION_free(e);
    return added;
}

static bool number(X509 *x)
{
    BIGNUM *serial = BN_new();
    const bool numbered = serial != NULL &&
                          BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, 0) &&
                          BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(x)) != NULL;

    BN_free(serial);
    return numbered;
}

/* Subject, dates and key; a clock that is an hour behind is no reason to refuse it. */
static X509 *begin(const char *name, EVP_PKEY *key)
{
    X509 *x = X509_new();
    char common[COMMON_NAME_MAX + 1];

    snprintf(common, sizeof common, "%s", name);
    if (x != NULL && key != NULL && X509_set_version(x, X509_VERSION_3) && number(x) &&
        X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_UTF8,
                                   (const unsigned char *)common, -1, -1, 0) &&
        X509_gmtime_adj(X509_getm_notBefore(x), -3600) != NULL &&
        X509_time_adj_ex(X509_getm_notAfter(x), DAYS, 0, NULL) != NULL &&
        X509_set_pubkey(x, key))
        return x;
    X509_free(x);
    return NULL;
}

struct authority *authority_new(const char *name, struct pair *out)
{
    struct authority *a = calloc(1, sizeof *a);
    X509 *x;

    *out = (struct pair){0};
    if (a == NULL)
        return NULL;
    a->key = EVP_EC_gen("P-256");
    x = a->certificate = begin(name, a->key);
    if (x != NULL && X509_set_issuer_name(x, X509_get_subject_name(x)) &&
        extend(x, NULL, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
        extend(x, NULL, NID_key_usage, "critical,keyCertSign,cRLSign") &&
        extend(x, NULL, NID_subject_key_identifier, "hash") &&
        X509_sign(x, a->key, EVP_sha256()) > 0 && write_pair(x, a->key, out))
        return a;
    authority_free(a);
    return NULL;
}

struct authority *authority_open(const char *certificate, const char *key)
{
    struct authority *a = calloc(1, sizeof *a);
    FILE *c = fopen(certificate, "re"), *k = fopen(key, "re");

    if (a != NULL && c != NULL && k != NULL) {
        a->certificate = PEM_read_X509(c, NULL, NULL, NULL);
        a->key = PEM_read_PrivateKey(k, NULL, NULL, NULL);
    }
    if (c != NULL)
        fclose(c);
    if (k != NULL)
        fclose(k);
    if (a != NULL && a->certificate != NULL && a->key != NULL &&
        X509_check_private_key(a->certificate, a->key) == 1)
        return a;
    authority_free(a);
    return NULL;
}

void authority_free(struct authority *a)
{
    if (a == NULL)
        return;
    X509_free(a->certificate);
    EVP_PKEY_free(a->key);
    free(a);
}

/* "IP:10.0.0.1,DNS:localhost,IP:127.0.0.1,IP:::1" */
static void list_names(const char *host, char out[static NAMES_MAX])
{
    struct in6_addr address;
    const size_t len = strlen(host);
    const bool in_brackets = len > 2 && host[0] == '[';
    char plain[NAMES_MAX / 2];

    snprintf(plain, sizeof plain, "%.*s", (int)(in_brackets ? len - 2 : len),
             host + in_brackets);
    snprintf(out, NAMES_MAX, "%s:%s,DNS:localhost,IP:127.0.0.1,IP:::1",
             inet_pton(AF_INET, plain, &address) == 1 ||
                     inet_pton(AF_INET6, plain, &address) == 1
                 ? "IP"
                 : "DNS",
             plain);
}

bool authority_sign(const struct authority *a, const char *host, struct pair *out)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *x = begin(host, key), *by = a->certificate;
    char names[NAMES_MAX];
    bool made;

    *out = (struct pair){0};
    list_names(host, names);
    made = x != NULL && X509_set1_notAfter(x, X509_get0_notAfter(by)) &&
           X509_set_issuer_name(x, X509_get_subject_name(by)) &&
           extend(x, by, NID_basic_constraints, "critical,CA:FALSE") &&
           extend(x, by, NID_key_usage, "critical,digitalSignature") &&
           extend(x, by, NID_ext_key_usage, "serverAuth,clientAuth") &&
           extend(x, by, NID_subject_alt_name, names) &&
           extend(x, by, NID_subject_key_identifier, "hash") &&
           extend(x, by, NID_authority_key_identifier, "keyid") &&
           X509_sign(x, a->key, EVP_sha256()) > 0 && write_pair(x, key, out);
    X509_free(x);
    EVP_PKEY_free(key);
    return made;
}
