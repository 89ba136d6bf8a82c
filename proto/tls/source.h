/* SPDX-License-Identifier: Apache-2.0
 *
 * The contents of one TLS setting, from its file or its own text, and refusals that name
 * the setting without showing a key. Private to proto/tls. */
#pragma once

#include "proto/base/bytes.h"
#include "proto/tls/context.h"

#include <openssl/bio.h>

enum source_format {
    SOURCE_PEM = 1, /* or nothing that is recognized */
    SOURCE_PKCS12,
    SOURCE_PKCS7,
    SOURCE_JKS,
    SOURCE_DER_CERTIFICATE,
    SOURCE_DER_KEY,
    SOURCE_DER_CRL,
};

struct source {
    const char *name;                     /* of the setting */
    const char *value;                    /* PEM or a path */
    const char *password_name, *password; /* `password` may be NULL */
    /* Set by source_read. */
    struct writer data;
    enum source_format format;
};

/* Call source_release afterwards, whatever the result. INVALID_CONFIG, NO_MEMORY. */
STATUS_MUST_CHECK enum status source_read(struct source *s, char why[static TLS_WHY]);
void source_release(struct source *s); /* wipes the data */

/* For OpenSSL's readers, valid until source_release. NULL without memory. */
BIO *source_open(const struct source *s);
bool source_holds(const struct source *s, const char *text);
/* The path; "" if the value is PEM text or may be a key. */
const char *source_path(const struct source *s);

/* INVALID_CONFIG: "ssl.keystore.key /etc/leatd/key.pem WHAT". */
enum status source_refuse(const struct source *s, char why[static TLS_WHY],
                          const char *format, ...) __attribute__((format(printf, 3, 4)));
/* INVALID_CONFIG: names the format, which is neither PEM nor PKCS#12, and the command
 * that converts it. */
enum status source_refuse_format(const struct source *s, char why[static TLS_WHY]);

/* After a PEM reader returned NULL: it reached the end, and found no damage. */
bool source_pem_has_ended(void);
