/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/produce.h"

#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

/* Its client waited for the answer, and has closed the connection. */
static bool produce_is_abandoned(const struct produce_group *g)
{
    return g->produce->wait && request_is_abandoned(g->produce->request);
}

/* What waiting does not help against. */
static enum status refusal(const struct node *n)
{
    enum status st;

    if (n->stopping)
        return STATUS_SHUTTING_DOWN;
    if (n->failed)
        return STATUS_STORAGE_FAILED;
    st = store_admit(n->store);
    return st == STATUS_THROTTLED ? STATUS_OK : st;
}

static void look(struct node *n)
{
    const struct store_fill fill = store_fill(n->store);

    if (n->records->large_batch.bytes > 0 && (fill.memory > 0 || n->stopping))
        memory_hold_set(node_memory(n), &n->records->large_batch, 0);
    room_look(&n->records->room,
              (struct room_state){fill.free, fill.written, fill.released, fill.memory,
                                  fill.small_memory});
}

/* A step is one batch, or as many as make a medium item of the memory account. */
static void produce_plan_step(struct produce_group *g)
{
    size_t bytes = g->parts[g->step_end++]->batch_bytes;

    while (g->step_end < g->count && bytes + g->parts[g->step_end]->batch_bytes <=
                                         memory_account_plan(g->node->o.memory)->medium)
        bytes += g->parts[g->step_end++]->batch_bytes;
    g->room.later_bytes = g->room.bytes - bytes;
}

static void go_on(struct produce_group *g, enum status refused)
{
    struct node *n = g->node;

    if (g->room.bytes > 0 && !refused) {
        MARK("a produce request is appended in steps");
        produce_append(n, g, g->step_end, STATUS_OK);
        produce_plan_step(g);
        return;
    }
    if (g->room.bytes > 0)
        room_leave(&n->records->room, &g->room);
    timer_stop(n, &g->deadline);
    metric_set(n->o.metrics, METRIC_PRODUCES_WAITING, --n->records->producing);
    if (produce_append(n, g, g->count, refused))
        produce_group_done(g);
}

static void on_deadline(struct node *n, struct timer *t)
{
    struct produce_group *g = container_of(t, struct produce_group, deadline);

    MARK("produce timed out in wait for room in the journal");
    go_on(g, STATUS_REQUEST_TIMED_OUT);
}

bool produce_begin(struct node *n, struct produce_group *g)
{
    g->node = n;
    g->until_ms = n->now.mono_ms + g->produce->timeout_ms;
    if (g->transaction != NULL && !produce_transaction_register(n, g))
        return false;
    return !produce_look_first(n, g) && produce_enter(n, g);
}

bool produce_enter(struct node *n, struct produce_group *g)
{
    const enum status refused =
        produce_is_abandoned(g) ? STATUS_REQUEST_TIMED_OUT : refusal(n);

    g->room.client = bytes_of(g->produce->request->host);
    produce_plan_step(g);
    look(n);
    if (refused || room_enter(&n->records->room, &g->room))
        return produce_append(n, g, g->count, refused);
    n->records->crowded = true;
    g->deadline.fire = on_deadline;
    timer_set(n, &g->deadline, g->until_ms);
    metric_set(n->o.metrics, METRIC_PRODUCES_WAITING, ++n->records->producing);
    return false;
}

void produces_refuse_waiting(struct node *n, enum status why)
{
    struct room_wait *w;

    while ((w = room_any(&n->records->room)) != NULL)
        go_on(container_of(w, struct produce_group, room), why);
}

void produces_run(struct node *n)
{
    const enum status refused = refusal(n);
    struct room_wait *w;

    look(n);
    if (refused)
        produces_refuse_waiting(n, refused);
    while ((w = room_next(&n->records->room)) != NULL) {
        struct produce_group *g = container_of(w, struct produce_group, room);

        go_on(g, produce_is_abandoned(g) ? STATUS_REQUEST_TIMED_OUT : STATUS_OK);
        look(n); /* refused batches have not used their room */
    }
    store_note_room_awaited(n->store, room_any(&n->records->room) != NULL &&
                                          !n->records->room.lacks_memory);
}
