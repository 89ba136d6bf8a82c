/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/slices.h"

#include "broker/core/shard/node_state.h"
#include "proto/base/threshold.h"

/* A turn's share takes a few milliseconds at most, whatever the codec. */
THRESHOLD(SLICE_BYTES, 256 * 1024, 1024);
THRESHOLD(TURN_BYTES, 2 * 1024 * 1024, 1024);

void work_start(struct node *n, struct work *w)
{
    TAILQ_INSERT_TAIL(&n->slices, w, link);
}

int64_t work_at_once(const struct node *n)
{
    return n->worked < TURN_BYTES ? SLICE_BYTES : 0;
}

void work_done(struct node *n, int64_t bytes)
{
    n->worked += bytes;
}

static int64_t run_first(struct node *n)
{
    struct work *w = TAILQ_FIRST(&n->slices);
    int64_t left = SLICE_BYTES;

    TAILQ_REMOVE(&n->slices, w, link);
    if (w->run(n, w, &left))
        TAILQ_INSERT_TAIL(&n->slices, w, link);
    /* Taking turns costs something, too. */
    return left < SLICE_BYTES - 1024 ? SLICE_BYTES - left : 1024;
}

void slices_turn(struct node *n)
{
    int64_t done = n->worked < TURN_BYTES ? n->worked : TURN_BYTES - 1;

    n->worked = 0;
    while (done < TURN_BYTES && !TAILQ_EMPTY(&n->slices))
        done += run_first(n);
}

void slices_finish(struct node *n)
{
    while (!TAILQ_EMPTY(&n->slices))
        run_first(n);
}
