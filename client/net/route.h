/* SPDX-License-Identifier: Apache-2.0
 *
 * From a host's name to a socket that is connecting to one of its addresses. A name may
 * take seconds to resolve, so an engine with a thread of its own leaves that to another
 * one; numeric addresses need no lookup. */
#pragma once

#include "client/runtime/engine.h"

#include <sys/socket.h>

struct route_address {
    struct sockaddr_storage at;
    socklen_t len; /* 0: none */
};

struct route {
    struct route_address address;
    bool is_unanswered; /* the lookup failed, but not because the name does not exist */
    enum status status;
    int fd; /* connecting; -1: see `status` */
    char text[160];
};

/* At once, without the lock. A host with several addresses is tried at another one each
 * time. */
void route_find(struct route *out, const char *host, uint16_t port, unsigned attempt);
/* A socket that is connecting; -1 with errno. */
int route_connect(const struct route_address *a);

bool route_is_numeric(const char *host);

struct lookup;

/* The same on a thread of its own; with the lock held. `found` runs with the lock held,
 * on that thread, unless it was forgotten; the descriptor is its owner's then. NULL if
 * there can be no thread. */
struct lookup *lookup_start(struct engine *e, const char *host, uint16_t port,
                            unsigned attempt, void *owner,
                            void (*found)(void *owner, const struct route *route));
void lookup_forget(struct lookup *l);
