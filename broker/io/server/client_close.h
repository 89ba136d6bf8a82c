/* SPDX-License-Identifier: Apache-2.0
 *
 * Notices that a client has closed a connection which is not being read, so that the work
 * that waits for it is left out. */
#pragma once

#include "broker/io/server/connection.h"

/* A client that has closed only its sending side may still want a prompt answer. */
enum { CLIENT_HALF_CLOSED_MS = 1000 };

bool client_has_closed(const struct connection *c);
/* Its handshake or login has waited for its turn since `queued_ms`, which is not counted
 * as its own delay. False if nobody waits for it any more. */
bool client_end_queue_wait(struct connection *c);
/* Once a second: its requests are abandoned if it was closed at the last time, too. */
void client_notice_gone(struct connection *c);
