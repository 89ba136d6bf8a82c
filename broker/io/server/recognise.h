/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks on a client that continue after its protocol was recognized. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

struct connection;

/* Whether its certificate is on a revocation list that was loaded since the last call. */
bool connection_certificate_is_revoked(struct connection *c);

/* The size of the largest request that it may send before it has logged in. */
size_t connection_greeting_bytes_max(const struct connection *c);

/* After the handshake: if the client has shown a certificate, its subject becomes the
 * principal. Returns why the client is refused, or NULL. */
const char *connection_name_by_certificate(struct connection *c);
