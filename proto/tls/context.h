/* SPDX-License-Identifier: Apache-2.0
 *
 * What all TLS connections of one side have in common: who we are (a chain of
 * certificates and its key) and whom we trust. It is made once from the settings,
 * checked, and never changes. To renew a certificate, make another context and give it to
 * new connections; those that live hold on to theirs. If the new files are bad there is
 * no new context but a sentence, and the old one goes on.
 *
 * OpenSSL 3.0 takes locks in a context, so every thread has one of its own: the first is
 * made from the settings, the others are its twins. Twins know each other's session
 * tickets: a client that comes back need not say everything again, on whichever thread
 * it arrives.
 *
 * TLS 1.2 and 1.3. No clock: whoever makes a context says what time it is. */
#pragma once

#include "proto/base/status.h"

#include <stdint.h>

enum tls_client_auth {
    TLS_CLIENT_AUTH_NONE,
    TLS_CLIENT_AUTH_REQUESTED, /* who has a certificate shows it, and it must be good */
    TLS_CLIENT_AUTH_REQUIRED,
};

enum {
    TLS_WHY = 512, /* bytes of a sentence that says what is wrong */
    TLS_PEM_MAX =
        4 * 1024 * 1024, /* of a file: the authorities of the whole web have 0.2 */
};

/* Each of the first four is PEM text or the path of a file. Files are PEM or PKCS#12;
 * that of `crl` is PEM or DER. */
struct tls_settings {
    const char *chain; /* ssl.keystore.certificate.chain: our own certificate, then that
                          of who signed it, and so on; a client may have none */
    const char *key;   /* ssl.keystore.key, of our own certificate; NULL: that in
 the PKCS#12 file `chain` */
    const char *trust; /* ssl.truststore.certificates; NULL: a client trusts whom its
                          system trusts */
    const char *crl;   /* ssl.crl.location: revocation lists besides those in `trust` */
    const char *trust_name;           /* the setting of `trust`, if it is another one */
    const char *trust_password;       /* ssl.truststore.password; NULL: `key_password` */
    const char *key_password;         /* ssl.key.password; NULL: none */
    enum tls_client_auth client_auth; /* ssl.client.auth, for servers */
    bool any_host;  /* clients: the certificate need not be for the host that was asked
                       for: an empty ssl.endpoint.identification.algorithm */
    bool trust_own; /* clients without `trust`: also whom our own chain ends with, as
                       brokers of one cluster mostly have the same authority */
};

enum tls_side { TLS_SERVER, TLS_CLIENT };

struct tls_context;

/* With one reference. INVALID_CONFIG, with `why` naming the setting, its file and what is
 * wrong with it; NO_MEMORY. Reads files. */
STATUS_MUST_CHECK enum status tls_context_new(struct tls_context **out,
                                              enum tls_side side,
                                              const struct tls_settings *s,
                                              int64_t wall_ms, char why[static TLS_WHY]);
/* The same once more, for another thread. NO_MEMORY. */
STATUS_MUST_CHECK enum status tls_context_twin(struct tls_context **out,
                                               const struct tls_context *of);

/* From any thread. Connections count as well, so it goes with the last of them. */
struct tls_context *tls_context_ref(struct tls_context *c);
void tls_context_unref(struct tls_context *c); /* NULL is fine */

/* A session for those who know OpenSSL, as libevent does, of a client of `host`. It
 * verifies the server as of the system's clock, and must be freed before the context.
 * NULL without memory, or if `host` cannot be one. */
struct ssl_st *tls_context_client_session(const struct tls_context *c, const char *host);

/* Until the first certificate of our own chain expires; negative: since. INT64_MAX
 * without a chain. */
int64_t tls_context_seconds_left(const struct tls_context *c, int64_t wall_ms);

/* "none", "requested" or "required"; false if it is none of them. */
bool tls_client_auth_of(const char *text, enum tls_client_auth *out);
