/* SPDX-License-Identifier: Apache-2.0
 *
 * What peers will object to in a context's certificates, now or later. None of it keeps
 * a context from being made. */
#pragma once

#include "proto/tls/context.h"

#include <stdbool.h>

enum { TLS_REPORT_NAME = 96 };

struct tls_deadline {
    int64_t at_s;               /* since 1970; INT64_MAX: none */
    char name[TLS_REPORT_NAME]; /* of the authority, cut to fit */
};

struct tls_report {
    bool is_revoked;                     /* a certificate of our own chain */
    bool is_for_servers, is_for_clients; /* by its key usage extensions */
    const char *untrusted; /* why the truststore rejects our own chain; NULL: it does not,
                              or there is none. A constant. */
    struct tls_deadline authority; /* the first to expire that has no successor */
    int crl_count;
    struct tls_deadline crl; /* the first next update of an issuer's newest list */
};

/* Of a server's context. Authorities that expired before `since_s` are left out:
 * truststores often keep such ones. */
void tls_context_report(const struct tls_context *c, int64_t since_s,
                        struct tls_report *out);

/* Whether a client that connects to `host`, a name or an address, accepts the names in
 * the certificate of a server's context. */
bool tls_context_covers_host(const struct tls_context *c, const char *host);
