/* SPDX-License-Identifier: Apache-2.0
 *
 * A certificate's subject as text (RFC 2253): "CN=app,OU=x,O=y". The RFC leaves choices,
 * and two spellings are in use in access rules. They are the same for most subjects. */
#pragma once

#include "proto/base/bytes.h"

struct X509_name_st;

enum subject_spelling {
    /* Java's X500Principal.getName(). Only CN, C, L, ST, O, OU, STREET, DC and UID have
     * names; other attributes are "OID=#DER in hex". */
    SUBJECT_KAFKA = 1,
    /* OpenSSL's, which releases up to 0.8.0 used: "emailAddress=a@example.org". */
    SUBJECT_OPENSSL,
};

/* Appends UTF-8 without a NUL. Sets out->failed if there is no memory. */
void subject_write(const struct X509_name_st *name, enum subject_spelling spelling,
                   struct writer *out);
