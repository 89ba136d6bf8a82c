/* SPDX-License-Identifier: Apache-2.0
 *
 * One TLS connection, as a pump: bytes go in and bytes come out, and whoever owns the
 * socket carries them. It never waits, has no clock and no thread.
 *
 *              tls_read                                   tls_write
 *     socket -----------> what the peer said     ours ---------------> tls_output ->
 * socket
 *
 * After each call there may be something in tls_output, also after tls_read: handshakes
 * talk in both directions. A turn of a loop is
 *
 *     n = recv(fd, cipher, ...);                  in = {cipher, n}
 *     do status = tls_read(t, &in, room, room_bytes, &len), use len bytes of room
 *     while (!status && len == room_bytes);
 *     tls_write(t, what is to be sent)            takes some of it, or none yet
 *     out = tls_output(t); tls_sent(t, send(fd, out.data, out.len));
 *
 * Memory: input is never stored but for the unfinished record within OpenSSL (17 KB);
 * output is at most TLS_OUTPUT bytes of plaintext and what belongs around them, as
 * tls_write takes no more before some was sent. An idle connection has no buffers at all.
 *
 * Copies: two on each way. Received bytes are copied into OpenSSL's record, decrypted
 * there, and copied out; sent ones are copied in, encrypted there, and copied to the
 * output. */
#pragma once

#include "proto/base/bytes.h"
#include "proto/tls/context.h"
#include "proto/tls/subject.h"

enum {
    TLS_OUTPUT = 64 * 1024,    /* plaintext that tls_write takes ahead of the socket */
    TLS_RECORD = 16 * 1024,    /* plaintext of a record */
    TLS_HELLO_MAX = 16 * 1024, /* of what a stranger says first */
};

struct tls;
struct tls_ticket;

/* A server's side begins to speak when it is spoken to: `host` and `ticket` are NULL.
 *
 * A client has something in tls_output at once. `host` is the name or the address that it
 * connects to, and the server's certificate must be for it. With a `ticket` (borrowed; or
 * NULL) of an earlier connection to the same server the handshake is shorter.
 *
 * Certificates are checked as of `wall_ms`. NO_MEMORY; INVALID_ARGUMENT: this cannot be a
 * host. */
STATUS_MUST_CHECK enum status tls_new(struct tls **out, struct tls_context *context,
                                      const char *host, const struct tls_ticket *ticket,
                                      int64_t wall_ms);
void tls_free(struct tls *t); /* NULL is fine */

/* Of a server, before it hears anything: whether this client must show a certificate,
 * whatever its context says. The context needs `trust`, unless it is NONE. Tickets count
 * only where the same is asked, so none leads past a certificate. False without memory.
 */
STATUS_MUST_CHECK bool tls_ask_client(struct tls *t, enum tls_client_auth auth);

/* Decrypt what arrived: ciphertext is taken from the front of `in`, and `*len` bytes, at
 * most `room` (at least 1), are written to `out`. `*len` counts whatever is returned.
 *
 * OK        if `*len` is `room` there may be more: call again, even if `in` is empty.
 * Else all of `in` was taken. That is sure with room for in->len + TLS_RECORD. CLOSED the
 * peer says that nothing more will come. We may still write. PROTOCOL  the connection is
 * over, tls_why says why. Send what tls_output has, for the peer's sake, and close.
 * NO_MEMORY the same. */
STATUS_MUST_CHECK enum status tls_read(struct tls *t, struct bytes *in, void *out,
                                       size_t room, size_t *len);

/* The handshake alone, for those who do this costly part elsewhere: takes from `in` what
 * belongs to it, and leaves what the peer has said behind it. OK: tls_is_ready, or more
 * has to come. Else as tls_read. */
STATUS_MUST_CHECK enum status tls_shake(struct tls *t, struct bytes *in);

/* Encrypt some of `len` bytes; `*taken` says how many. None before the handshake is done,
 * or while too much waits in tls_output: offer the rest again after the next tls_read or
 * tls_sent. Each call ends a record, so many small ones are dear: 22 bytes and half a
 * microsecond each. Statuses as above; CLOSED after tls_close. */
STATUS_MUST_CHECK enum status tls_write(struct tls *t, const void *data, size_t len,
                                        size_t *taken);

/* Ciphertext for the peer, until the next call; and how much of it is on its way. */
struct bytes tls_output(const struct tls *t);
void tls_sent(struct tls *t, size_t len);

/* Tell the peer that nothing more will come. Send the output, then close. */
void tls_close(struct tls *t);

/* The socket has ended (recv gave 0): CLOSED if the peer had said so, or if it could end
 * there; PROTOCOL in the middle of the handshake, and tls_why has a guess. */
STATUS_MUST_CHECK enum status tls_end(struct tls *t);

/* ---- questions ---- */

/* The handshake is done: the peer is who the certificates say. */
bool tls_is_ready(const struct tls *t);
/* Why it failed, for people: one sentence without a full stop; "" if it has not. */
const char *tls_why(const struct tls *t);
/* "TLSv1.3", for logs. */
const char *tls_version(const struct tls *t);
/* Without saying everything again, thanks to a ticket. */
bool tls_is_resumed(const struct tls *t);
/* Append the subject of the peer's certificate as of RFC 2253, "CN=app,OU=x,O=y", which
 * principal.h makes a user of; false: it has shown none. Once the handshake is done. */
bool tls_subject(const struct tls *t, enum subject_spelling spelling, struct writer *out);
/* Whether the revocation lists of another context have the peer's certificate or one of
 * its issuers. A resumed session does not know the issuers. Once the handshake is done.
 */
bool tls_peer_is_revoked(const struct tls *t, const struct tls_context *newer);

/* Of a client, for its next connection to this server: as late as possible, as servers
 * send tickets after the handshake. NULL: there is none. */
struct tls_ticket *tls_ticket(const struct tls *t);
void tls_ticket_free(struct tls_ticket *k); /* NULL is fine */
