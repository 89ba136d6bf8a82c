/* SPDX-License-Identifier: Apache-2.0
 *
 * A TLS handshake costs a server milliseconds of arithmetic. Each shard has a thread for
 * those of its clients, a little less important than the shard itself, so that whoever is
 * in already does not wait for those who knock.
 *
 * An unfinished handshake costs memory as well, about 50 KB in OpenSSL. So only so many
 * are under way. The other clients wait in the order of their hellos, and one that has
 * gone by its turn costs nothing. If all places are taken, a client that has not answered
 * for GREETING_PATIENCE_MS gives up its own. */
#pragma once

#include "broker/io/net/secure.h"

struct greeter;
struct connections;

enum {
    GREETINGS_MAX = 1000,
    GREETING_BYTES = 50 * 1024,
    GREETER_QUEUE_MAX = 32, /* no further one begins while so many wait for the thread */
    GREETING_PATIENCE_MS = 3000,
};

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

/* Its input is a ClientHello. It is not read from until its handshake begins. */
void greetings_enqueue(struct connection *c);
void greetings_leave_queue(struct connection *c); /* if it is in it */
/* Whether greetings_run has a handshake to begin. */
bool greetings_may_admit(const struct connections *s);

/* A handshake has begun; is over, or its connection is. A queued one leaves the queue,
 * and is no longer away. */
void greetings_begin(struct connections *s, struct connection *c);
void greetings_end(struct connections *s, struct secure *secure);
/* Go on with those that are back, and begin those whose turn it is. */
void greetings_run(struct connections *s);
