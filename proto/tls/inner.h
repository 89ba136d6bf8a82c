/* SPDX-License-Identifier: Apache-2.0
 *
 * What the files of proto/tls know of each other. */
#pragma once

#include "proto/tls/tls.h"

#include <openssl/ssl.h>
#include <stdatomic.h>

struct tls_context {
    atomic_uint refs;
    SSL_CTX *ssl;
    BIO_METHOD *pump;          /* how OpenSSL reaches the buffers of a struct tls */
    STACK_OF(X509_CRL) * crls; /* NULL: none */
    enum tls_side side;
    bool any_host;
    int64_t expires_s;
};

enum { HELLO_HEAD = 9 }; /* the head of a record, then that of its message */

struct tls {
    struct tls_context *context;
    SSL *ssl;
    struct bytes *in; /* while tls_read runs: what may be taken */
    uint8_t *out;     /* out_begin .. out_end is to be sent; NULL: nothing */
    size_t out_begin, out_end, out_size;
    int64_t now_s;
    enum status over; /* why nothing goes on; OK: it does */
    char *why;
    bool is_ready;
    bool is_closed; /* by us */
    bool is_dry;    /* there was no memory for output */
    uint8_t first_len;
    uint8_t first[HELLO_HEAD]; /* bytes from the peer */
    char host[];
};

/* Between OpenSSL and a struct tls, in tls.c. NULL without memory. */
BIO_METHOD *tls_pump_new(void);
/* When the connection thinks it is, in seconds since 1970. */
int64_t tls_now_s(const SSL *ssl);

/* A client's session is for `host`: in its hello, and in the server's certificate unless
 * `any_host`. */
bool tls_expect_host(SSL *ssl, const char *host, bool any_host);

/* In OpenSSL's words. */
int tls_verify_mode(enum tls_side side, enum tls_client_auth auth);

/* What a failed call of OpenSSL means, from its error queue and the outcome of the
 * peer's certificate: one sentence. `host`: as which the peer was addressed; or NULL. */
void tls_explain(SSL *ssl, enum tls_side side, const char *host,
                 char why[static TLS_WHY]);
