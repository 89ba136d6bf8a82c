/* SPDX-License-Identifier: Apache-2.0 */
#include "client/producer/ready.h"

#include "client/producer/producer.h"
#include "proto/base/check.h"

#include <stdio.h>
#include <stdlib.h>

/* Batches behind the first had no attempt of their own, and get its reason. */
static void ready_expire(struct leat_producer *p, struct lane *lane, int64_t now_ms)
{
    char why[PARCEL_TEXT];

    why[0] = '\0';
    while (lane->active && now_ms >= lane_first(lane)->opened_ms + p->delivery_ms) {
        struct parcel *first = lane_first(lane);

        if (first->text[0] != '\0')
            (void)snprintf(why, sizeof why, "%s", first->text);
        else
            (void)snprintf(first->text, sizeof first->text, "%s", why);
        producer_fail_first(p, lane, LEAT_E_TIMED_OUT, first->text);
    }
}

static bool ready_is_lingering(const struct leat_producer *p, const struct parcel *first,
                               int64_t now_ms)
{
    return first->batch.data == NULL && TAILQ_NEXT(first, link) == NULL && !p->closing &&
           first->opened_ms > p->flush_ms && now_ms < first->opened_ms + p->linger_ms &&
           build_size(&first->build) < p->accumulator.batch_bytes;
}

/* NULL if the leader is not known, or without memory. */
static struct ready_queue *ready_queue_of(struct leat_producer *p,
                                          const struct lane *lane)
{
    struct cluster *cluster = &p->client->cluster;
    const int32_t node = cluster_leader(cluster, lane->topic->name, lane->partition);
    struct ready_queue *q;

    if (node < 0 || cluster_node(cluster, node) == NULL)
        return NULL;
    SLIST_FOREACH (q, &p->ready.queues, link)
        if (q->node == node)
            return q;
    if ((q = calloc(1, sizeof *q)) == NULL)
        return NULL;
    q->node = node;
    TAILQ_INIT(&q->lanes);
    SLIST_INSERT_HEAD(&p->ready.queues, q, link);
    return q;
}

/* Returns when it has to be examined again, apart from its expiry. */
static int64_t ready_place(struct leat_producer *p, struct lane *lane, int64_t now_ms)
{
    struct ready_queue *q;

    if (now_ms < lane->retry_ms)
        return lane->retry_ms;
    if (ready_is_lingering(p, lane_first(lane), now_ms)) {
        lane_enqueue(lane, &p->accumulator.lingering);
        return lane_first(lane)->opened_ms + p->linger_ms;
    }
    if ((q = ready_queue_of(p, lane)) != NULL) {
        lane_enqueue(lane, &q->lanes);
        return INT64_MAX;
    }
    cluster_refresh(&p->client->cluster);
    lane->awaits_move = true;
    lane->sent_to = -1;
    lane->retry_ms = now_ms + producer_backoff_ms(p, 1);
    return lane->retry_ms > now_ms ? lane->retry_ms : now_ms + 1;
}

static void ready_examine(struct leat_producer *p, struct lane *lane, int64_t now_ms)
{
    int64_t due_ms = INT64_MAX;

    if (!lane->sending)
        ready_expire(p, lane, now_ms);
    if (lane->active && !lane->sending)
        producer_renumber(p, lane);
    if (!lane->active)
        return;
    lane_dequeue(lane);
    if (!lane->sending) {
        const int64_t expiry_ms = lane_first(lane)->opened_ms + p->delivery_ms;

        due_ms = ready_place(p, lane, now_ms);
        due_ms = expiry_ms < due_ms ? expiry_ms : due_ms;
    }
    CHECK(heap_set(&p->accumulator.due, &lane->due, due_ms)); /* it is in the heap */
}

static void ready_touch_all(struct lane_row *row)
{
    while (!TAILQ_EMPTY(row))
        lane_touch(TAILQ_FIRST(row));
}

void ready_update(struct leat_producer *p, int64_t now_ms)
{
    struct accumulator *a = &p->accumulator;
    struct heap_node *first;

    if (p->closing || p->flush_ms != p->ready.flush_ms)
        ready_touch_all(&a->lingering);
    p->ready.flush_ms = p->flush_ms;
    while ((first = heap_first(&a->due)) != NULL && first->at_ms <= now_ms)
        ready_examine(p, container_of(first, struct lane, due), now_ms);
    while (!TAILQ_EMPTY(&a->changed))
        ready_examine(p, TAILQ_FIRST(&a->changed), now_ms);
}

void ready_reset(struct leat_producer *p)
{
    struct ready_queue *q;

    SLIST_FOREACH (q, &p->ready.queues, link)
        ready_touch_all(&q->lanes);
}

struct lane *ready_first(struct leat_producer *p, struct ready_queue *q)
{
    struct lane *lane;

    while ((lane = TAILQ_FIRST(&q->lanes)) != NULL && producer_must_renumber(p, lane))
        lane_touch(lane);
    return lane;
}

int64_t ready_deadline_ms(const struct leat_producer *p)
{
    const struct heap_node *first = heap_first(&p->accumulator.due);

    return first != NULL ? first->at_ms : INT64_MAX;
}

void ready_release(struct ready_set *set)
{
    struct ready_queue *q;

    while ((q = SLIST_FIRST(&set->queues)) != NULL) {
        CHECK(TAILQ_EMPTY(&q->lanes));
        SLIST_REMOVE_HEAD(&set->queues, link);
        free(q);
    }
}
