/* SPDX-License-Identifier: Apache-2.0
 *
 * Puts encryption in front of a port on this machine: what comes in by TLS goes on to it
 * plainly, and back. */
#pragma once

#include "tests/support/identity.h"

struct tls_front;

/* `clients`: who signs the certificates that clients must show; NULL: they need none. */
struct tls_front *tls_front_start(uint16_t to, const struct identity *server,
                                  const struct identity *clients);
void tls_front_stop(struct tls_front *f);
uint16_t tls_front_port(const struct tls_front *f);
/* Connections that began with a ticket of an earlier one. */
int tls_front_resumed(const struct tls_front *f);
