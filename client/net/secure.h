/* SPDX-License-Identifier: Apache-2.0
 *
 * The socket of an encrypted connection, with the manners of sendmsg and recv: bytes that
 * were taken or given, or -1 and errno. EAGAIN: the socket or the peer is to be waited
 * for. EPROTO: encryption ended, and tls_why says why; so may it for the others. Called
 * by the turner, without the lock. */
#pragma once

#include "client/net/security.h"

#include <sys/types.h>
#include <sys/uio.h>

/* What is taken may wait in tls_output: call again when the socket takes more, also
 * without parts. */
ssize_t secure_send(struct security *s, struct tls *t, int fd, const struct iovec *parts,
                    size_t count);

/* `room` is SECURE_ROOM at least. `*is_drained`: the socket had no more. */
enum { SECURE_ROOM = 2 * TLS_RECORD };
ssize_t secure_receive(struct security *s, struct tls *t, int fd, void *to, size_t room,
                       bool *is_drained);
