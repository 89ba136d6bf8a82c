/* SPDX-License-Identifier: Apache-2.0
 *
 * Limits the collections that hold memory on a shard. Each kind has a queue of its own,
 * so a small collection never waits for a large one, nor any for a slow reader of a page.
 */
#include "broker/core/stats/stats_inner.h"

#include "proto/base/check.h"
#include "proto/base/threshold.h"

THRESHOLD(SMALL_RUNNING_MAX, 16, 1);
THRESHOLD(LARGE_RUNNING_MAX, 2, 1);
THRESHOLD(WAITING_MAX, 256, 1);

static struct stats_queue *stats_queue_of(const struct stats *s)
{
    struct node *n = s->call->node;

    _Static_assert(sizeof n->stats_queues / sizeof n->stats_queues[0] == STATS_STREAMED,
                   "one queue for each kind but STATS_UNLIMITED");
    CHECK(s->kind != STATS_UNLIMITED);
    return &n->stats_queues[s->kind - 1];
}

static void stats_queue_end_wait(struct stats_queue *q, struct stats *s)
{
    struct gateway_step *wait = s->wait;

    TAILQ_REMOVE(&q->waiting, s, link);
    q->waiting_count--;
    s->wait = NULL;
    gateway_wake(wait);
}

static void stats_queue_on_timeout(struct gateway_call *c, struct gateway_step *step)
{
    struct stats *s = step->ctx;

    if (s->wait == NULL)
        return;
    s->failure = STATUS_BUSY;
    stats_queue_end_wait(stats_queue_of(s), s);
}

static void stats_queue_on_wait_ended(struct gateway_call *c, struct gateway_step *step)
{
    stats_begin(step->ctx);
}

void stats_queue_enter(struct stats *s)
{
    struct stats_queue *q = stats_queue_of(s);

    if (q->running_count <
        (s->kind == STATS_SMALL ? SMALL_RUNNING_MAX : LARGE_RUNNING_MAX)) {
        q->running_count++;
        s->is_admitted = true;
        stats_begin(s);
    } else if (q->waiting_count < WAITING_MAX) {
        if (q->waiting_count++ == 0)
            TAILQ_INIT(&q->waiting);
        TAILQ_INSERT_TAIL(&q->waiting, s, link);
        s->wait = gateway_wait(s->call, stats_queue_on_wait_ended);
        s->wait->ctx = s;
        gateway_delay(s->call, STATS_WAIT_MS, stats_queue_on_timeout)->ctx = s;
    } else {
        s->failure = STATUS_BUSY;
        stats_begin(s);
    }
}

bool stats_has_waiters(const struct stats *s)
{
    return stats_queue_of(s)->waiting_count > 0;
}

void stats_queue_leave(struct stats *s)
{
    struct stats_queue *q = stats_queue_of(s);

    CHECK(s->is_admitted && q->running_count > 0);
    s->is_admitted = false;
    if (q->waiting_count == 0) {
        q->running_count--;
        return;
    }
    TAILQ_FIRST(&q->waiting)->is_admitted = true;
    stats_queue_end_wait(q, TAILQ_FIRST(&q->waiting));
}
