/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/source.h"

#include "proto/base/check.h"
#include "proto/tls/setting_value.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { PIECE = 8192, DER_SEQUENCE = 0x30 };

const char *source_path(const struct source *s)
{
    return tls_value_is_pem(s->value) || tls_value_may_hold_key(s->value) ? "" : s->value;
}

enum status source_refuse(const struct source *s, char why[static TLS_WHY],
                          const char *format, ...)
{
    const char *path = source_path(s);
    const int len = snprintf(why, TLS_WHY, "%.60s%s%.200s ", s->name,
                             path[0] != '\0' ? " " : "", path);
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(why + len, (size_t)(TLS_WHY - len), format, arguments);
    va_end(arguments);
    return STATUS_INVALID_CONFIG;
}

enum status source_refuse_format(const struct source *s, char why[static TLS_WHY])
{
    const char *what = NULL, *command = NULL;

    switch (s->format) {
    case SOURCE_PKCS7:
        what = "a PKCS#7 bundle";
        command = s->data.data[0] == DER_SEQUENCE
                      ? "openssl pkcs7 -inform der -print_certs -in FILE -out NEW.pem"
                      : "openssl pkcs7 -print_certs -in FILE -out NEW.pem";
        break;
    case SOURCE_JKS:
        what = "a Java keystore (JKS or JCEKS)";
        command = "keytool -importkeystore -srckeystore FILE -destkeystore NEW.p12 "
                  "-deststoretype PKCS12";
        break;
    case SOURCE_DER_CERTIFICATE:
        what = "a certificate in DER";
        command = "openssl x509 -inform der -in FILE -out NEW.pem";
        break;
    case SOURCE_DER_KEY:
        what = "a private key in DER";
        command = "openssl pkey -inform der -in FILE -out NEW.pem";
        break;
    case SOURCE_DER_CRL:
        what = "a revocation list in DER";
        command = "openssl crl -inform der -in FILE -out NEW.pem";
        break;
    case SOURCE_PEM:
    case SOURCE_PKCS12: break;
    }
    CHECK(what != NULL);
    return source_refuse(s, why, "is %s: convert it with '%s'", what, command);
}

/* ---- formats ---- */

static bool source_is_der(const struct source *s, const ASN1_ITEM *type)
{
    const unsigned char *at = s->data.data;
    ASN1_VALUE *value = ASN1_item_d2i(NULL, &at, (long)s->data.len, type);

    ASN1_item_free(value, type);
    return value != NULL;
}

static bool source_is_der_key(const struct source *s)
{
    const unsigned char *at = s->data.data;
    EVP_PKEY *key = d2i_AutoPrivateKey(NULL, &at, (long)s->data.len);

    EVP_PKEY_free(key);
    return key != NULL || source_is_der(s, ASN1_ITEM_rptr(X509_SIG)); /* encrypted */
}

static enum source_format source_detect(const struct source *s)
{
    const uint32_t magic = s->data.len >= 4 ? load_u32(s->data.data) : 0;

    if (magic == 0xfeedfeed || magic == 0xcececece)
        return SOURCE_JKS;
    if (magic >> 24 != DER_SEQUENCE)
        return source_holds(s, "-----BEGIN PKCS7-----") &&
                       !source_holds(s, "-----BEGIN CERTIFICATE-----")
                   ? SOURCE_PKCS7
                   : SOURCE_PEM;
    if (source_is_der(s, ASN1_ITEM_rptr(PKCS12)))
        return SOURCE_PKCS12;
    if (source_is_der(s, ASN1_ITEM_rptr(X509)))
        return SOURCE_DER_CERTIFICATE;
    if (source_is_der(s, ASN1_ITEM_rptr(X509_CRL)))
        return SOURCE_DER_CRL;
    if (source_is_der(s, ASN1_ITEM_rptr(PKCS7)))
        return SOURCE_PKCS7;
    return source_is_der_key(s) ? SOURCE_DER_KEY : SOURCE_PEM;
}

/* ---- reading ---- */

static enum status source_read_file(struct source *s, char why[static TLS_WHY])
{
    FILE *f = fopen(s->value, "rbe");
    uint8_t piece[PIECE];
    int error = errno;
    size_t n;

    if (f == NULL && source_path(s)[0] == '\0')
        return source_refuse(s, why,
                             "is neither a readable file nor PEM text, which has a line "
                             "-----BEGIN; the value is not shown, as it may be a key");
    if (f == NULL)
        return source_refuse(s, why, "%s", strerror(error));
    while (!feof(f) && !ferror(f) && s->data.len <= TLS_PEM_MAX && !s->data.failed) {
        n = fread(piece, 1, sizeof piece, f);
        error = errno;
        write_bytes(&s->data, piece, n);
    }
    if (!ferror(f))
        error = 0;
    fclose(f);
    OPENSSL_cleanse(piece, sizeof piece);
    if (error != 0)
        return source_refuse(s, why, "%s", strerror(error));
    if (s->data.len > TLS_PEM_MAX)
        return source_refuse(s, why, "is too large: the limit is 4 MiB");
    return STATUS_OK;
}

enum status source_read(struct source *s, char why[static TLS_WHY])
{
    enum status st = STATUS_OK;

    s->data = writer_growing();
    /* Room for any key at once: memory that grows leaves copies behind. */
    if (write_reserve(&s->data, PIECE) == NULL)
        return STATUS_NO_MEMORY;
    s->data.len = 0;
    if (tls_value_is_pem(s->value))
        write_text(&s->data, s->value);
    else
        st = source_read_file(s, why);
    if (!st)
        st = writer_status(&s->data);
    if (!st)
        s->format = source_detect(s);
    ERR_clear_error();
    return st;
}

void source_release(struct source *s)
{
    if (s->data.data != NULL)
        OPENSSL_cleanse(s->data.data, s->data.capacity);
    writer_release(&s->data);
}

BIO *source_open(const struct source *s)
{
    return BIO_new_mem_buf(s->data.data, (int)s->data.len);
}

bool source_holds(const struct source *s, const char *text)
{
    return memmem(s->data.data, s->data.len, text, strlen(text)) != NULL;
}

bool source_pem_has_ended(void)
{
    const unsigned long e = ERR_peek_last_error();

    return ERR_GET_LIB(e) == ERR_LIB_PEM && ERR_GET_REASON(e) == PEM_R_NO_START_LINE;
}
