/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/slices.h"

#include "broker/core/shard/node_state.h"
#include "proto/base/threshold.h"

/* A turn's share takes a few milliseconds at most, whatever the codec. */
THRESHOLD(SLICE_BYTES, 256 * 1024, 1024);
THRESHOLD(TURN_BYTES, 2 * 1024 * 1024, 1024);

void slices_init(struct slices *s)
{
    TAILQ_INIT(&s->normal);
    TAILQ_INIT(&s->low_priority);
}

bool slices_are_pending(const struct slices *s)
{
    return !TAILQ_EMPTY(&s->normal) || !TAILQ_EMPTY(&s->low_priority);
}

void work_start(struct node *n, struct work *w)
{
    TAILQ_INSERT_TAIL(&n->slices.normal, w, link);
}

void work_start_low_priority(struct node *n, struct work *w)
{
    TAILQ_INSERT_TAIL(&n->slices.low_priority, w, link);
}

int64_t work_at_once(const struct node *n)
{
    return n->worked < TURN_BYTES ? SLICE_BYTES : 0;
}

void work_done(struct node *n, int64_t bytes)
{
    n->worked += bytes;
}

static int64_t run_first(struct node *n, struct work_queue *queue)
{
    struct work *w = TAILQ_FIRST(queue);
    int64_t left = SLICE_BYTES;

    TAILQ_REMOVE(queue, w, link);
    if (w->run(n, w, &left))
        TAILQ_INSERT_TAIL(queue, w, link);
    /* Taking turns costs something, too. */
    return left < SLICE_BYTES - 1024 ? SLICE_BYTES - left : 1024;
}

void slices_turn(struct node *n)
{
    struct slices *s = &n->slices;
    int64_t done = n->worked < TURN_BYTES ? n->worked : TURN_BYTES - 1;

    n->worked = 0;
    while (done < TURN_BYTES && !TAILQ_EMPTY(&s->normal))
        done += run_first(n, &s->normal);
    if (!TAILQ_EMPTY(&s->low_priority))
        run_first(n, &s->low_priority);
}

void slices_finish(struct node *n)
{
    struct slices *s = &n->slices;

    while (slices_are_pending(s))
        run_first(n, TAILQ_EMPTY(&s->normal) ? &s->low_priority : &s->normal);
}
