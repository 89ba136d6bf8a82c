/* SPDX-License-Identifier: Apache-2.0
 *
 * A connection's login: LOGIN requests with the messages of a SASL mechanism, right after
 * HELLO, and once more before the login ends. Nothing else goes out meanwhile.
 *
 *     HELLO answered -> sign_in_begin -> ... -> connection_welcome
 *     soon to end    -> sign_in_again -> ... -> connection_welcome
 *
 * A broker that refuses, or cannot prove that it knows the user, ends the connection with
 * a sentence. Everything here is called with the engine's lock held. */
#pragma once

#include "client/net/connection.h"

/* `offered`: names of mechanisms, of which the safest one that our settings allow is
 * taken. */
void sign_in_begin(struct connection *c, char *const *offered, size_t count);
void sign_in_again(struct connection *c);
/* The connection is lost, or released. */
void sign_in_forget(struct connection *c);
