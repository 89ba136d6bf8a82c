/* SPDX-License-Identifier: Apache-2.0
 *
 * What is asked in the moment after the port has opened, while this broker has not heard
 * of its cluster yet. Kafka's brokers let clients wait then, and clients count on that:
 * librdkafka's for administration takes metadata without a controller for a reason to ask
 * no more. So patient requests wait, for a few seconds at most.
 *
 * Metadata also waits for the new leaders when a broker has just died. librdkafka asks
 * once when its connection closes, and then not for a second. */
#include "broker/core/node/inner.h"

#include "broker/core/shard/lease.h"

enum { WAIT_MS = 5000 };

/* Until when the request waits if nothing changes (mono_ms). */
static int64_t early_wait_end(const struct node *n, const struct request *r)
{
    const int64_t limit_ms = r->arrived.mono_ms + WAIT_MS;
    const struct failover *f = &n->view.failover;

    if (!lease_has_joined(n))
        return limit_ms;
    if (r->row->api != RPC_METADATA || !image_is_active(n->image, f->node_id))
        return INT64_MIN;
    return f->until_ms < limit_ms ? f->until_ms : limit_ms;
}

/* All wait equally long, so the first to come is the first to go. */
static void fire(struct node *n, struct timer *t)
{
    (void)t;
    node_early_turn(n);
}

bool request_is_early(const struct node *n, const struct request *r)
{
    return r->is_patient && !n->stopping && !lease_must_redirect(n) &&
           n->now.mono_ms < early_wait_end(n, r);
}

void node_wait_early(struct node *n, struct request *r)
{
    TAILQ_INSERT_TAIL(&inner(n)->early, r, link);
    inner(n)->early_end.fire = fire;
    node_early_turn(n);
}

void node_early_turn(struct node *n)
{
    struct inner *in = inner(n);
    struct request *r;

    if (TAILQ_EMPTY(&in->early))
        return;
    while ((r = TAILQ_FIRST(&in->early)) != NULL && !request_is_early(n, r)) {
        TAILQ_REMOVE(&in->early, r, link);
        node_request(n, r, n->now);
    }
    timer_stop(n, &in->early_end);
    if (r != NULL)
        timer_set(n, &in->early_end, early_wait_end(n, r));
}
