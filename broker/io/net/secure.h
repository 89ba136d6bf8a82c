/* SPDX-License-Identifier: Apache-2.0
 *
 * A socket that speaks TLS. The connection that owns it reads with secure_read instead of
 * recv, and its output (output.h) encrypts what it sends. Clients' connections and links
 * to other brokers both have one; who does not encrypt has none.
 *
 * What has come and does not fit is kept: at most SECURE_HELD bytes, here and in OpenSSL.
 * The socket does not become readable for these, so `more` says that they are there. */
#pragma once

#include "proto/tls/tls.h"

#include <sys/queue.h>

struct connection;

enum { SECURE_PIECE = 64 * 1024, SECURE_HELD = 3 * TLS_RECORD };

struct secure {
    struct tls *tls;
    uint8_t *rest; /* ciphertext that was received and not taken; NULL: none */
    size_t rest_begin, rest_end;
    size_t sealed;           /* ciphertext that the output counts as unsent */
    bool more;               /* secure_read has something without a new event */
    unsigned crl_generation; /* of the certificates that it was last checked against */
    /* Until the handshake of a client is done (greeter.h): */
    struct connection *greets; /* whose; NULL: it is done, or nobody's any more */
    int64_t begun_ms;
    bool is_away;       /* with the greeter, and not to be touched */
    bool is_queued;     /* away, and not begun; guarded by the greeter's lock */
    bool is_answered;   /* the broker has sent its first handshake message */
    enum status status; /* what became of it there */
    TAILQ_ENTRY(secure) greeting_link;
    TAILQ_ENTRY(secure) away_link;
};

/* Takes `tls` over; `first` has been received already. */
struct secure *secure_new(struct tls *tls, struct bytes first);
void secure_free(struct secure *s); /* NULL is fine */

/* Up to `room` decrypted bytes, without waiting.
 *
 * OK           `*len` of them; 0: nothing for now
 * CLOSED       the peer has ended
 * UNREACHABLE  the socket has failed
 * PROTOCOL, NO_MEMORY  TLS has, and tls_why knows why
 *
 * It may have led to output, whatever it returned: output_note. */
STATUS_MUST_CHECK enum status secure_read(struct secure *s, int fd, void *to, size_t room,
                                          size_t *len);

/* Only receive, to secure->rest: for the greeter. */
STATUS_MUST_CHECK enum status secure_receive(struct secure *s, int fd);
/* What the greeter does with it. */
void secure_shake(struct secure *s);

/* The same of a socket that does not encrypt. */
STATUS_MUST_CHECK enum status socket_read(int fd, void *to, size_t room, size_t *len);
