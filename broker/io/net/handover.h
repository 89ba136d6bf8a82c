/* SPDX-License-Identifier: Apache-2.0
 *
 * A connection that one thread has accepted and read from, on its way to another. */
#pragma once

#include "broker/io/net/output.h"

#include <sys/queue.h>

enum { HANDOVER_HOST = 56 };

/* Whoever takes it over owns all of it. */
struct handover {
    int fd;
    char host[HANDOVER_HOST];
    struct output out;      /* with its TLS session, whose handshake may be unfinished */
    struct writer received; /* decrypted, and not handled yet */
    STAILQ_ENTRY(handover) link;
};

/* Closes the socket, and releases the rest. */
void handover_close(struct handover *h);
