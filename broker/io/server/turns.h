/* SPDX-License-Identifier: Apache-2.0
 *
 * The requests of a connection whose language promises order, as Kafka's does: what
 * follows a commit sees it. The node is asked one after the other, each when the one
 * before is done, and answers leave in the same order. Only requests that keep company
 * (protocol.h) are under way together.
 *
 * Who waits for its turn costs the connection memory like those at the node. When the
 * connection has gone there are some seconds left for what its peer has still asked, such
 * as to leave a group; none if it was we who hung up. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <sys/queue.h>

struct call;
struct connection;
struct connections;

struct turns {
    STAILQ_HEAD(, call) calls; /* without an answer in the output yet */
    struct call *next;         /* the first of them that waits for its turn, or NULL */
    size_t under_way;          /* asked, and not done */
    int company;               /* that these keep */
    bool running, is_due;
    TAILQ_ENTRY(connection) due_link;
};

void turns_init(struct turns *t);
/* Whatever is asked now has to wait for its turn. */
bool turns_are_held(const struct turns *t);

/* A request that was noted down: ask the node now, or when it is its turn. */
void turns_add(struct connection *c, struct call *call);

/* The node is done with it: put it and those that have waited for it into the output.
 * What has its turn now is asked in the next turn of the loop. */
void turns_done(struct connection *c, struct call *call);
void turns_run(struct connections *s);

/* Who waits for its turn will not get one. May be the end of a connection that is gone.
 */
void turns_forget(struct connection *c);
