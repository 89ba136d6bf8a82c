/* SPDX-License-Identifier: Apache-2.0
 *
 * A TLS handshake costs a server milliseconds of arithmetic. Each shard has a thread for
 * those of its clients, a little less important than the shard itself, so that whoever is
 * in already does not wait for those who knock.
 *
 * An unfinished handshake costs memory as well, about 50 KB in OpenSSL. So there are only
 * so many at a time: one more closes the oldest, whose client is probably stalled. If
 * most of them wait for the thread, the oldest is about to finish, and the newest is
 * closed. */
#pragma once

#include "broker/io/net/secure.h"

struct greeter;
struct connections;

enum { GREETINGS_MAX = 1000 };

TAILQ_HEAD(greetings, secure);

/* `wake_fd`, an eventfd, is written when one has come back. */
struct greeter *greeter_new(int wake_fd);
void greeter_free(struct greeter *g); /* NULL is fine */

/* It has received something for the handshake: it is away until greeter_take. A handshake
 * that has been answered goes before new ones. */
void greeter_give(struct greeter *g, struct secure *s);
/* The next one that is back, or NULL. */
struct secure *greeter_take(struct greeter *g);

/* ---- for connections -----------------------------------------------------------------
 */

/* A handshake has begun; is over, or its connection is. A queued one leaves the queue,
 * and is no longer away. */
void greetings_begin(struct connections *s, struct connection *c);
void greetings_end(struct connections *s, struct secure *secure);
/* Go on with those that are back. */
void greetings_run(struct connections *s);
