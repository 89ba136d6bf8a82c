/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/report.h"

#include "proto/tls/inner.h"
#include "proto/tls/keystore.h"
#include "proto/tls/revocation.h"
#include "proto/tls/subject.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>

static void report_set_deadline(struct tls_deadline *d, int64_t at_s,
                                const X509_NAME *name)
{
    struct writer text = writer_growing();
    size_t len;

    subject_write(name, SUBJECT_OPENSSL, &text);
    len = bytes_text_len((struct bytes){
        text.data, text.len < sizeof d->name ? text.len : sizeof d->name - 1});
    *d = (struct tls_deadline){.at_s = at_s};
    if (len > 0)
        memcpy(d->name, text.data, len);
    writer_release(&text);
}

static int64_t report_expiry_s(const X509 *x)
{
    return seconds_of(X509_get0_notAfter(x));
}

static bool report_has_successor(const STACK_OF(X509) * trust, const X509 *x)
{
    for (int i = 0; i < sk_X509_num(trust); i++) {
        const X509 *other = sk_X509_value(trust, i);

        if (X509_subject_name_cmp(other, x) == 0 &&
            report_expiry_s(other) > report_expiry_s(x))
            return true;
    }
    return false;
}

static void report_authorities(const STACK_OF(X509) * trust, int64_t since_s,
                               struct tls_deadline *first)
{
    for (int i = 0; i < sk_X509_num(trust); i++) {
        const X509 *x = sk_X509_value(trust, i);
        const int64_t at_s = report_expiry_s(x);

        if (at_s >= since_s && at_s < first->at_s && !report_has_successor(trust, x))
            report_set_deadline(first, at_s, X509_get_subject_name(x));
    }
}

static int64_t report_next_update_s(const X509_CRL *list)
{
    const ASN1_TIME *next = X509_CRL_get0_nextUpdate(list);

    return next != NULL ? seconds_of(next) : INT64_MAX;
}

static bool report_has_newer_list(const STACK_OF(X509_CRL) * lists, const X509_CRL *list)
{
    for (int i = 0; i < sk_X509_CRL_num(lists); i++) {
        const X509_CRL *other = sk_X509_CRL_value(lists, i);

        if (X509_CRL_cmp(other, list) == 0 && /* compares the issuers */
            report_next_update_s(other) > report_next_update_s(list))
            return true;
    }
    return false;
}

static void report_lists(const STACK_OF(X509_CRL) * lists, struct tls_deadline *first)
{
    for (int i = 0; i < sk_X509_CRL_num(lists); i++) {
        const X509_CRL *list = sk_X509_CRL_value(lists, i);
        const int64_t at_s = report_next_update_s(list);

        if (at_s < first->at_s && !report_has_newer_list(lists, list))
            report_set_deadline(first, at_s, X509_CRL_get_issuer(list));
    }
}

/* Dates are reported separately, so they are not checked here. */
static void report_trust(const struct tls_context *c, X509 *own, STACK_OF(X509) * rest,
                         struct tls_report *out)
{
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();

    if (ctx != NULL &&
        X509_STORE_CTX_init(ctx, SSL_CTX_get_cert_store(c->ssl), own, rest)) {
        X509_STORE_CTX_set_flags(ctx,
                                 X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_NO_CHECK_TIME);
        if (X509_verify_cert(ctx) != 1)
            out->untrusted = X509_verify_cert_error_string(X509_STORE_CTX_get_error(ctx));
        else
            out->is_revoked |=
                revocation_has_any(c->crls, X509_STORE_CTX_get0_chain(ctx));
    }
    X509_STORE_CTX_free(ctx);
}

void tls_context_report(const struct tls_context *c, int64_t since_s,
                        struct tls_report *out)
{
    STACK_OF(X509) *trust = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(c->ssl));
    X509 *own = SSL_CTX_get0_certificate(c->ssl);
    STACK_OF(X509) *rest = NULL;

    SSL_CTX_get0_chain_certs(c->ssl, &rest);
    *out = (struct tls_report){
        .is_revoked = revocation_has(c->crls, own) || revocation_has_any(c->crls, rest),
        .is_for_servers = X509_check_purpose(own, X509_PURPOSE_SSL_SERVER, 0) == 1,
        .is_for_clients = X509_check_purpose(own, X509_PURPOSE_SSL_CLIENT, 0) == 1,
        .authority.at_s = INT64_MAX,
        .crl.at_s = INT64_MAX,
        .crl_count = c->crls != NULL ? sk_X509_CRL_num(c->crls) : 0,
    };
    if (sk_X509_num(trust) > 0)
        report_trust(c, own, rest, out);
    report_authorities(trust, since_s, &out->authority);
    report_lists(c->crls, &out->crl);
    sk_X509_pop_free(trust, X509_free);
    ERR_clear_error();
}

bool tls_context_covers_host(const struct tls_context *c, const char *host)
{
    enum { NOT_AN_ADDRESS = -2 };
    X509 *own = SSL_CTX_get0_certificate(c->ssl);
    int match = X509_check_ip_asc(own, host, 0);

    if (match == NOT_AN_ADDRESS)
        match = X509_check_host(own, host, 0, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL);
    ERR_clear_error();
    return match == 1;
}
