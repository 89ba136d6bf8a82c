/* SPDX-License-Identifier: Apache-2.0
 *
 * What is asked in the moment after the port has opened, while this broker has not heard
 * of its cluster yet. Kafka's brokers let clients wait then, and clients count on that:
 * librdkafka's for administration takes metadata without a controller for a reason to ask
 * no more. So patient requests wait, for a few seconds at most. */
#include "broker/core/node/inner.h"

#include "broker/core/shard/lease.h"

enum { WAIT_MS = 5000 };

static int64_t until(const struct request *r)
{
    return r->arrived.mono_ms + WAIT_MS;
}

/* All wait equally long, so the first to come is the first to go. */
static void fire(struct node *n, struct timer *t)
{
    (void)t;
    node_early_turn(n);
}

static bool is_over(const struct node *n, const struct request *r)
{
    return lease_has_joined(n) || lease_must_redirect(n) || n->stopping ||
           until(r) <= n->now.mono_ms;
}

bool node_wait_early(struct node *n, struct request *r)
{
    if (!r->is_patient || is_over(n, r))
        return false;
    TAILQ_INSERT_TAIL(&inner(n)->early, r, link);
    inner(n)->early_end.fire = fire;
    node_early_turn(n);
    return true;
}

void node_early_turn(struct node *n)
{
    struct inner *in = inner(n);
    struct request *r;

    if (TAILQ_EMPTY(&in->early))
        return;
    while ((r = TAILQ_FIRST(&in->early)) != NULL && is_over(n, r)) {
        TAILQ_REMOVE(&in->early, r, link);
        node_request(n, r, n->now);
    }
    timer_stop(n, &in->early_end);
    if (r != NULL)
        timer_set(n, &in->early_end, until(r));
}
