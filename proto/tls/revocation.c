/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/revocation.h"

#include <openssl/err.h>
#include <openssl/pem.h>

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

enum status revocation_read(const struct source *s, STACK_OF(X509_CRL) * *lists,
                            char why[static TLS_WHY])
{
    BIO *in = source_open(s);
    enum status st = STATUS_OK;
    X509_CRL *list;
    int count = 0;

    if (in == NULL)
        return STATUS_NO_MEMORY;
    ERR_clear_error();
    if (s->format == SOURCE_DER_CRL) {
        list = d2i_X509_CRL_bio(in, NULL);
        st = list != NULL ? revocation_add(lists, list) : STATUS_NO_MEMORY;
    } else if (s->format == SOURCE_PEM) {
        for (; !st && (list = PEM_read_bio_X509_CRL(in, NULL, NULL, NULL)) != NULL;
             count++)
            st = revocation_add(lists, list);
        if (!st && !source_pem_has_ended())
            st = source_refuse(s, why, "is damaged: revocation list %d cannot be read",
                               count + 1);
    }
    BIO_free(in);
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
