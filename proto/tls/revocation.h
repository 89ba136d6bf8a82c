/* SPDX-License-Identifier: Apache-2.0
 *
 * Certificate revocation lists (CRLs). A certificate is revoked if a list of its issuer
 * has its serial number. Private to proto/tls.
 *
 * OpenSSL's X509_V_FLAG_CRL_CHECK is not used: it rejects every certificate of an
 * authority whose list is missing or outdated. The lists come from the operator, like the
 * trusted authorities, so their signatures are not checked. */
#pragma once

#include "proto/tls/source.h"

#include <openssl/x509.h>

/* Appends the lists in `s`, if any; `*lists` is created for the first. INVALID_CONFIG,
 * NO_MEMORY. */
STATUS_MUST_CHECK enum status revocation_read(const struct source *s,
                                              STACK_OF(X509_CRL) * *lists,
                                              char why[static TLS_WHY]);
/* Another reference to each list. NULL without memory. */
STACK_OF(X509_CRL) * revocation_share(const STACK_OF(X509_CRL) * lists);

/* From any thread. `lists` and `chain` may be NULL. */
bool revocation_has(const STACK_OF(X509_CRL) * lists, X509 *certificate);
bool revocation_has_any(const STACK_OF(X509_CRL) * lists, const STACK_OF(X509) * chain);

/* For SSL_CTX_set_cert_verify_callback: OpenSSL's verification, then the lists. */
int revocation_verify(X509_STORE_CTX *ctx, void *lists);
