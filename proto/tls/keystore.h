/* SPDX-License-Identifier: Apache-2.0
 *
 * What the settings of a context name: read, and checked against each other. Every
 * refusal says which setting, which file and what is wrong. Private to proto/tls. */
#pragma once

#include "proto/tls/context.h"

#include <openssl/x509.h>

struct keystore {
    STACK_OF(X509) * chain;    /* our own first; NULL: none */
    EVP_PKEY *key;             /* of the first */
    STACK_OF(X509) * trust;    /* NULL: not set */
    STACK_OF(X509_CRL) * crls; /* NULL: none */
    int64_t expires_s;         /* when the first of the chain does; INT64_MAX: none */
};

STATUS_MUST_CHECK enum status keystore_read(struct keystore *k, enum tls_side side,
                                            const struct tls_settings *s, int64_t wall_ms,
                                            char why[static TLS_WHY]);
void keystore_release(struct keystore *k);

/* Seconds since 1970. */
int64_t seconds_of(const ASN1_TIME *t);
