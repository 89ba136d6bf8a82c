/* SPDX-License-Identifier: Apache-2.0
 *
 * Long work in slices. Whatever a few bytes of a request can make long (records to be
 * unfolded, lists to be walked) is a piece of work: it goes on for a bounded number of
 * bytes, then stands at the end of the queue, and in between everybody else is served. It
 * is bytes that are counted and not time, so that a simulation repeats itself. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

struct node;

/* Embedded in what it is about; idle until work_start. */
struct work {
    /* Go on until about `*bytes` are used up, which are taken off. True: more is left to
     * do, call again. False: it is over, or waits for something else and will be started
     * again; `w` may be gone. On a node that is stopping: come to an end. */
    bool (*run)(struct node *n, struct work *w, int64_t *bytes);
    TAILQ_ENTRY(work) link;
};

TAILQ_HEAD(work_queue, work);

struct slices {
    struct work_queue normal, low_priority;
};

void slices_init(struct slices *s);
bool slices_are_pending(const struct slices *s);

/* It runs at the end of this turn, or of those to come. Not while it is queued. */
void work_start(struct node *n, struct work *w);
/* The same in a second queue, which gets one slice per turn. For work that many clients
 * begin at once, and that must not delay the other work by the length of that queue. */
void work_start_low_priority(struct node *n, struct work *w);

/* Small work need not queue: so many bytes may be worked on at once, perhaps none any
 * more in this turn; then say how many it were. */
int64_t work_at_once(const struct node *n);
void work_done(struct node *n, int64_t bytes);

/* A turn's share, one slice after the other. */
void slices_turn(struct node *n);
/* The node closes: all of it, to the end. */
void slices_finish(struct node *n);
