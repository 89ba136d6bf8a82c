/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/revocation.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <string.h>

/* Takes `list` over. */
static enum status revocation_add(STACK_OF(X509_CRL) * *lists, X509_CRL *list)
{
    if (*lists == NULL)
        *lists = sk_X509_CRL_new_null();
    if (*lists == NULL || sk_X509_CRL_push(*lists, list) <= 0) {
        X509_CRL_free(list);
        return STATUS_NO_MEMORY;
    }
    /* Otherwise the first lookup sorts it, while other threads may search it. */
    sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(list));
    return STATUS_OK;
}

/* A SEQUENCE with a long length, which no text holds. */
static bool revocation_is_der(const uint8_t *at, size_t len)
{
    return len >= 2 && at[0] == 0x30 && at[1] >= 0x81 && at[1] <= 0x84;
}

static bool revocation_is_at(const uint8_t *at, const uint8_t *end, const char *text)
{
    return (size_t)(end - at) >= strlen(text) && memcmp(at, text, strlen(text)) == 0;
}

/* A truststore may hold certificates in DER, which are not used. */
static bool revocation_skip_certificate(const uint8_t **at, const uint8_t *end)
{
    X509 *certificate = d2i_X509(NULL, at, end - *at);

    X509_free(certificate);
    return certificate != NULL;
}

/* Reads the list that begins at `*at`, and moves past it. NULL if it is damaged. */
static X509_CRL *revocation_read_pem(const uint8_t **at, const uint8_t *end)
{
    /* OpenSSL would pass over a damaged first line, and return the next list. */
    const uint8_t *next = memmem(*at + 1, (size_t)(end - *at - 1), "-----BEGIN ", 11);
    const uint8_t *stop = next != NULL ? next : end;
    BIO *in = BIO_new_mem_buf(*at, (int)(stop - *at));
    X509_CRL *list = in != NULL ? PEM_read_bio_X509_CRL(in, NULL, NULL, NULL) : NULL;

    if (list != NULL)
        *at = stop - BIO_ctrl_pending(in);
    BIO_free(in);
    return list;
}

/* Files are joined with `cat`, so PEM and DER may follow each other in any order. */
enum status revocation_read(const struct source *s, STACK_OF(X509_CRL) * *lists,
                            char why[static TLS_WHY])
{
    const uint8_t *at = s->data.data, *end = at;
    enum status st = STATUS_OK;
    int count = 0;

    if (s->data.len > 0 && (s->format == SOURCE_PEM || s->format == SOURCE_DER_CRL))
        end += s->data.len;
    while (!st && at != end) {
        const size_t len = (size_t)(end - at);
        const bool is_der = revocation_is_der(at, len);
        X509_CRL *list;

        if (!is_der && !revocation_is_at(at, end, "-----BEGIN X509 CRL-----")) {
            at++;
            continue;
        }
        if (is_der && revocation_skip_certificate(&at, end))
            continue;
        count++;
        list =
            is_der ? d2i_X509_CRL(NULL, &at, (long)len) : revocation_read_pem(&at, end);
        if (list != NULL)
            st = revocation_add(lists, list);
        else
            st = source_refuse(s, why, "is damaged: revocation list %d cannot be read",
                               count);
        /* OpenSSL finds a certificate only at the start of a line. */
        if (!st && is_der && revocation_is_at(at, end, "-----BEGIN CERTIFICATE-----"))
            st = source_refuse(s, why,
                               "has a certificate right after revocation list %d, which "
                               "is in DER: put the certificates first",
                               count);
    }
    ERR_clear_error();
    return st;
}

STACK_OF(X509_CRL) * revocation_share(const STACK_OF(X509_CRL) * lists)
{
    STACK_OF(X509_CRL) *shared = sk_X509_CRL_dup(lists);

    for (int i = 0; i < sk_X509_CRL_num(shared); i++)
        X509_CRL_up_ref(sk_X509_CRL_value(shared, i));
    return shared;
}

bool revocation_has(const STACK_OF(X509_CRL) * lists, X509 *certificate)
{
    /* The lookup compares the issuer too; 2 means "removed from the list". */
    for (int i = 0; i < sk_X509_CRL_num(lists); i++)
        if (X509_CRL_get0_by_cert(sk_X509_CRL_value(lists, i), NULL, certificate) == 1)
            return true;
    return false;
}

bool revocation_has_any(const STACK_OF(X509_CRL) * lists, const STACK_OF(X509) * chain)
{
    for (int i = 0; i < sk_X509_num(chain); i++)
        if (revocation_has(lists, sk_X509_value(chain, i)))
            return true;
    return false;
}

int revocation_verify(X509_STORE_CTX *ctx, void *lists)
{
    if (X509_verify_cert(ctx) != 1)
        return 0;
    if (!revocation_has_any(lists, X509_STORE_CTX_get0_chain(ctx)))
        return 1;
    X509_STORE_CTX_set_error(ctx, X509_V_ERR_CERT_REVOKED);
    return 0;
}
