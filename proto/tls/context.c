/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/context.h"

#include "proto/tls/inner.h"
#include "proto/tls/keystore.h"
#include "proto/tls/revocation.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    PEER_CHAIN_MAX = 32 * 1024, /* bytes that a stranger may send as his certificates */
    TICKET_KEYS = 80,
};

static const unsigned char session_context[] = "leat";

/* A ticket says who the client was. When his certificate has expired since, it must be
 * shown again, and is refused as any other. */
static SSL_TICKET_RETURN on_ticket(SSL *ssl, SSL_SESSION *session,
                                   const unsigned char *name, size_t name_len,
                                   SSL_TICKET_STATUS status, void *ctx)
{
    const X509 *peer = session != NULL ? SSL_SESSION_get0_peer(session) : NULL;

    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    if (peer != NULL && seconds_of(X509_get0_notAfter(peer)) <= tls_now_s(ssl))
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE
                                        : SSL_TICKET_RETURN_USE_RENEW;
}

/* What does not depend on settings. */
static bool set_rules(SSL_CTX *ssl, enum tls_side side)
{
    /* Who is trusted may be an authority in the middle, or a single certificate: in
     * Java's truststores it may, too. */
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ssl), X509_V_FLAG_PARTIAL_CHAIN);
    SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE |
                                 SSL_OP_PRIORITIZE_CHACHA);
    SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_max_cert_list(ssl, PEER_CHAIN_MAX);
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF); /* tickets need none */
    return SSL_CTX_set_min_proto_version(ssl, TLS1_2_VERSION) &&
           SSL_CTX_set_max_proto_version(ssl, TLS1_3_VERSION) &&
           SSL_CTX_set_num_tickets(ssl, 1) &&
           SSL_CTX_set_session_id_context(ssl, session_context,
                                          sizeof session_context - 1) &&
           (side == TLS_CLIENT ||
            SSL_CTX_set_session_ticket_cb(ssl, NULL, on_ticket, NULL));
}

static struct tls_context *context_new(enum tls_side side)
{
    struct tls_context *c = calloc(1, sizeof *c);

    if (c == NULL)
        return NULL;
    atomic_init(&c->refs, 1);
    c->side = side;
    c->expires_s = INT64_MAX;
    c->pump = tls_pump_new();
    c->ssl = SSL_CTX_new(side == TLS_SERVER ? TLS_server_method() : TLS_client_method());
    if (c->pump != NULL && c->ssl != NULL && set_rules(c->ssl, side))
        return c;
    tls_context_unref(c);
    return NULL;
}

/* ---- who we are, and whom we trust ---- */

static bool use_own(SSL_CTX *ssl, X509 *own, EVP_PKEY *key, STACK_OF(X509) * rest)
{
    return SSL_CTX_use_cert_and_key(ssl, own, key, rest, 1) == 1;
}

/* The chain without its first certificate, which stays ours. */
static bool use_keystore(SSL_CTX *ssl, const struct keystore *k)
{
    STACK_OF(X509) *rest = sk_X509_dup(k->chain);
    bool ok;

    if (rest == NULL)
        return false;
    sk_X509_shift(rest);
    ok = use_own(ssl, sk_X509_value(k->chain, 0), k->key, rest);
    sk_X509_free(rest);
    return ok;
}

/* Clients choose among their certificates by the names of the authorities. */
static bool use_trust(SSL_CTX *ssl, enum tls_side side, const STACK_OF(X509) * trust)
{
    X509_STORE *store = SSL_CTX_get_cert_store(ssl);

    for (int i = 0; i < sk_X509_num(trust); i++) {
        X509 *x = sk_X509_value(trust, i);

        if (!X509_STORE_add_cert(store, x) ||
            (side == TLS_SERVER && !SSL_CTX_add_client_CA(ssl, x)))
            return false;
    }
    return true;
}

static bool use_system_trust(SSL_CTX *ssl, const struct tls_settings *s,
                             const struct keystore *k)
{
    const int last = sk_X509_num(k->chain) - 1;

    return SSL_CTX_set_default_verify_paths(ssl) &&
           (!s->trust_own || last < 0 ||
            X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl),
                                sk_X509_value(k->chain, last)));
}

static bool context_use_crls(struct tls_context *c, const STACK_OF(X509_CRL) * crls)
{
    if (crls == NULL)
        return true;
    c->crls = revocation_share(crls);
    SSL_CTX_set_cert_verify_callback(c->ssl, revocation_verify, c->crls);
    return c->crls != NULL;
}

int tls_verify_mode(enum tls_side side, enum tls_client_auth auth)
{
    if (side == TLS_CLIENT)
        return SSL_VERIFY_PEER;
    switch (auth) {
    case TLS_CLIENT_AUTH_NONE: break;
    case TLS_CLIENT_AUTH_REQUESTED: return SSL_VERIFY_PEER;
    case TLS_CLIENT_AUTH_REQUIRED:
        return SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    }
    return SSL_VERIFY_NONE;
}

/* What OpenSSL itself does not like: keys that are too small, signatures by MD5. */
static enum status refuse(char why[static TLS_WHY], const char *setting)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());

    if (ERR_GET_REASON(ERR_peek_last_error()) == ERR_R_MALLOC_FAILURE)
        return STATUS_NO_MEMORY;
    snprintf(why, TLS_WHY, "%s is not accepted by OpenSSL: %s", setting,
             reason != NULL ? reason : "no reason given");
    return STATUS_INVALID_CONFIG;
}

static enum status fill(struct tls_context *c, const struct tls_settings *s,
                        const struct keystore *k, char why[static TLS_WHY])
{
    c->expires_s = k->expires_s;
    c->any_host = s->any_host;
    SSL_CTX_set_verify(c->ssl, tls_verify_mode(c->side, s->client_auth), NULL);
    if (k->chain != NULL && !use_keystore(c->ssl, k))
        return refuse(why, "ssl.keystore.certificate.chain");
    if (k->trust != NULL && !use_trust(c->ssl, c->side, k->trust))
        return refuse(why, "ssl.truststore.certificates");
    if (k->trust == NULL && c->side == TLS_CLIENT && !use_system_trust(c->ssl, s, k))
        return refuse(why, "the system's list of CAs");
    return context_use_crls(c, k->crls) ? STATUS_OK : STATUS_NO_MEMORY;
}

enum status tls_context_new(struct tls_context **out, enum tls_side side,
                            const struct tls_settings *s, int64_t wall_ms,
                            char why[static TLS_WHY])
{
    struct tls_context *c;
    struct keystore k;
    enum status st = keystore_read(&k, side, s, wall_ms, why);

    if (st)
        return st;
    c = context_new(side);
    st = c == NULL ? STATUS_NO_MEMORY : fill(c, s, &k, why);
    ERR_clear_error();
    keystore_release(&k);
    if (st) {
        tls_context_unref(c);
        return st;
    }
    *out = c;
    return STATUS_OK;
}

static bool copy_tickets(SSL_CTX *to, SSL_CTX *from)
{
    unsigned char keys[TICKET_KEYS];
    const bool ok = SSL_CTX_get_tlsext_ticket_keys(from, keys, sizeof keys) == 1 &&
                    SSL_CTX_set_tlsext_ticket_keys(to, keys, sizeof keys) == 1;

    OPENSSL_cleanse(keys, sizeof keys);
    return ok;
}

static bool copy(struct tls_context *c, const struct tls_context *of)
{
    STACK_OF(X509) *rest = NULL;
    STACK_OF(X509_NAME) *names = NULL;

    c->expires_s = of->expires_s;
    c->any_host = of->any_host;
    SSL_CTX_set_verify(c->ssl, SSL_CTX_get_verify_mode(of->ssl), NULL);
    SSL_CTX_set1_cert_store(c->ssl, SSL_CTX_get_cert_store(of->ssl));
    if (!context_use_crls(c, of->crls))
        return false;
    if (of->side == TLS_SERVER) {
        names = SSL_dup_CA_list(SSL_CTX_get_client_CA_list(of->ssl));
        if (names == NULL || !copy_tickets(c->ssl, of->ssl)) {
            sk_X509_NAME_pop_free(names, X509_NAME_free);
            return false;
        }
        SSL_CTX_set_client_CA_list(c->ssl, names);
    }
    if (SSL_CTX_get0_certificate(of->ssl) == NULL)
        return true;
    SSL_CTX_get0_chain_certs(of->ssl, &rest);
    return use_own(c->ssl, SSL_CTX_get0_certificate(of->ssl),
                   SSL_CTX_get0_privatekey(of->ssl), rest);
}

enum status tls_context_twin(struct tls_context **out, const struct tls_context *of)
{
    struct tls_context *c = context_new(of->side);
    const bool ok = c != NULL && copy(c, of);

    ERR_clear_error();
    if (!ok) {
        tls_context_unref(c);
        return STATUS_NO_MEMORY;
    }
    *out = c;
    return STATUS_OK;
}

/* ---- life ---- */

struct tls_context *tls_context_ref(struct tls_context *c)
{
    atomic_fetch_add_explicit(&c->refs, 1, memory_order_relaxed);
    return c;
}

void tls_context_unref(struct tls_context *c)
{
    if (c == NULL || atomic_fetch_sub_explicit(&c->refs, 1, memory_order_acq_rel) > 1)
        return;
    SSL_CTX_free(c->ssl);
    sk_X509_CRL_pop_free(c->crls, X509_CRL_free);
    BIO_meth_free(c->pump);
    free(c);
}

SSL *tls_context_client_session(const struct tls_context *c, const char *host)
{
    SSL *ssl = SSL_new(c->ssl);

    if (ssl != NULL && !tls_expect_host(ssl, host, c->any_host)) {
        SSL_free(ssl);
        ssl = NULL;
    }
    ERR_clear_error();
    return ssl;
}

int64_t tls_context_seconds_left(const struct tls_context *c, int64_t wall_ms)
{
    return c->expires_s == INT64_MAX ? INT64_MAX : c->expires_s - wall_ms / 1000;
}

bool tls_client_auth_of(const char *text, enum tls_client_auth *out)
{
    static const char *const names[] = {"none", "requested", "required"};

    for (unsigned i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcmp(text, names[i]) == 0) {
            *out = (enum tls_client_auth)i;
            return true;
        }
    return false;
}
