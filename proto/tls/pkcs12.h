/* SPDX-License-Identifier: Apache-2.0
 *
 * PKCS#12 keystores and truststores. Private to proto/tls. */
#pragma once

#include "proto/tls/source.h"

#include <openssl/x509.h>

/* Appends the certificates of a SOURCE_PKCS12 to `certificates`; that of the key is the
 * first. `*key` is the caller's, and NULL if the file has none. INVALID_CONFIG,
 * NO_MEMORY. */
STATUS_MUST_CHECK enum status pkcs12_read(const struct source *s,
                                          STACK_OF(X509) * certificates, EVP_PKEY **key,
                                          char why[static TLS_WHY]);

/* PKCS#12 prescribes no order. Sorts so that each certificate is followed by its issuer,
 * and frees those that are not in the chain of the first. */
void pkcs12_order_chain(STACK_OF(X509) * certificates);
