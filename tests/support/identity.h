/* SPDX-License-Identifier: Apache-2.0
 *
 * Certificates and their keys, made on the spot in a fraction of a millisecond: an
 * authority signs itself, then others. For tests only. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* 2027, in seconds since 1970: what tests take for now. Certificates are valid for a day
 * before and 30 days after it, if nothing else is said. */
#define IDENTITY_NOW 1800000000

struct identity_options {
    const char *cn, *ou, *o; /* of the subject; NULL: left out */
    const char *names;       /* subjectAltName: "DNS:a,IP:127.0.0.1" */
    const char *usage;       /* extendedKeyUsage: "serverAuth" */
    const char *password;    /* of the key */
    int64_t from_s, to_s;    /* 0: as above */
    bool is_authority;
};

struct identity {
    char *certificate, *key; /* PEM */
    void *x509, *pkey;       /* OpenSSL's */
};

/* Signed by `by`; NULL: by itself. */
struct identity *identity_make(const struct identity *by,
                               const struct identity_options *o);
#define identity_new(by, ...) identity_make(by, &(struct identity_options){__VA_ARGS__})
void identity_free(struct identity *i);

/* A revocation list of `by` in PEM, to be freed. `revoked` may be NULL. */
char *identity_crl(const struct identity *by, const struct identity *revoked,
                   int64_t next_update_s);
