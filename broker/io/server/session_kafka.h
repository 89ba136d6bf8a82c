/* SPDX-License-Identifier: Apache-2.0
 *
 * What kafka.c needs for connections that have a session: SaslHandshake chooses a
 * mechanism, and SaslAuthenticate carries its messages. Clients that ask in version 0 of
 * SaslHandshake send the messages bare, each behind its length. */
#pragma once

#include "broker/core/kafka/kafka.h"
#include "broker/io/server/session.h"

/* The version of a SaslAuthenticate that came bare. */
enum { KAFKA_BARE = -1 };

/* A request's turn has come. True: it belongs to a login, or is refused because there was
 * none, and will be answered. */
bool session_takes(struct connection *c, struct call *call);
/* The call of a bare message, as if it had come in a request. */
bool session_wrap(struct call *call, struct bytes message,
                  void (*done)(struct kafka_call *k));
