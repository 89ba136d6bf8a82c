/* SPDX-License-Identifier: Apache-2.0
 *
 * The door: a listening socket on shard 0's loop, which hands every accepted connection
 * on in turn to the shards. One acceptor spreads few connections evenly, where the
 * kernel's hashing over several sockets would leave shards idle.
 *
 * Descriptors are a budget, too: a part of what the system allows is kept for files. When
 * the rest is used up, newcomers wait at the door until somebody leaves. */
#pragma once

#include "broker/core/settings/endpoint.h"

#include <event2/event.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct config;
struct memory_account;
struct metrics;

/* A socket bound to `a`, or -1 with a sentence in `why`. Port 0 picks a free one, `a`
 * tells which. Until somebody listens on it, whoever connects is refused. */
int address_bind(struct endpoint *a, char why[static 256]);

struct listener;

/* How many clients there may be: connections.max, or what open files leave room for. With
 * `brokers` some of that is kept for them. */
int64_t listener_clients_max(const struct config *c, bool brokers);

struct listener_options {
    struct event_base *base;
    int fd;                      /* bound; taken over */
    const struct config *config; /* NULL: whoever comes is let in, and not counted */
    struct metrics *metrics;
    atomic_uint *total;            /* connections of the process */
    struct memory_account *memory; /* or NULL */
    /* So many above connections.max, for other brokers: the cluster must hold together
     * however many clients there are. Who turns out to be one is refused (native.c). */
    unsigned reserve;
    /* A new socket, non-blocking; `host` says whose. */
    void (*accepted)(void *ctx, int fd, const char *host);
    /* Newcomers wait for want of descriptors: called while it lasts. May be NULL. */
    void (*starved)(void *ctx);
    void *ctx;
};

/* Accept from now on; if `fd` is bound to 127.0.0.1 or [::1], on the other one as well.
 * NULL if the port is taken after all. */
struct listener *listener_new(const struct listener_options *o);
void listener_free(struct listener *l); /* NULL is fine */

/* Gives a socket the buffer sizes of accepted ones. */
void listener_limit_buffers(struct memory_account *memory, int fd);
/* TCP_NOTSENT_LOWAT of accepted sockets; 0: the system's default. */
int listener_low_water_mark(struct memory_account *memory);
