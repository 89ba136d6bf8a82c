/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/moves.h"

#include "broker/core/kafka/fetch_sessions.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/server/connection_inner.h"
#include "broker/io/server/connection_memory.h"
#include "proto/base/check.h"

enum { ACTIVE_MS = 1000, RELIEF = 8 };

static void hold(struct connection *c)
{
    struct connections *s = c->set;

    c->move.held = true;
    c->move.held_ms = s->now.mono_ms;
    TAILQ_INSERT_TAIL(&s->held, c, move.held_link);
    connection_touch(c);
}

static void let_go(struct connection *c)
{
    if (!c->move.held)
        return;
    c->move.held = false;
    TAILQ_REMOVE(&c->set->held, c, move.held_link);
}

void moves_forget(struct connection *c)
{
    let_go(c);
    c->move.wanted = false;
}

static void send_to(struct connection *c, struct connections *to)
{
    if (to == NULL || c->move.held ||
        (c->protocol != NULL && c->protocol->is_bound_to_shard))
        return;
    c->move.wanted = true;
    c->move.to = to;
    if (!c->move.tried)
        hold(c);
}

void moves_note(struct connection *c, uint64_t shards)
{
    const struct connections_options *o = &c->set->o;
    unsigned to;

    if (shards == 0 || o->neighbour == NULL || c->state != CONNECTION_OPEN)
        return;
    to = affinity_note(&c->move.affinity, shards, o->shard);
    if (to != o->shard)
        send_to(c, o->neighbour(o->ctx, to));
}

void moves_relieve(struct connections *s, struct connections *to)
{
    struct connection *c;
    unsigned active = 0;

    TAILQ_FOREACH (c, &s->all, all_link)
        if (c->state == CONNECTION_OPEN && s->now.mono_ms - c->traffic_ms < ACTIVE_MS &&
            ++active % RELIEF == 0)
            send_to(c, to);
}

/* Nothing of it is at the node, and nothing of the node's is on its way to the peer. */
static bool may_go(const struct connection *c)
{
    return c->move.wanted && c->state == CONNECTION_OPEN && !c->eof && c->calls == 0 &&
           c->out.bytes == 0 && !c->set->stopping;
}

bool moves_go(struct connection *c)
{
    struct connections *s = c->set;

    if (!may_go(c))
        return false;
    moves_forget(c);
    connection_leave(c);
    if (c->fetch_session_id != 0)
        c->move.fetch_session = fetch_session_take(s->o.node, c->fetch_session_id);
    metric_add(s->o.metrics, METRIC_CONNECTIONS_MOVED, 1);
    s->o.move(s->o.ctx, c);
    return true;
}

void moves_arrive(struct connection *c)
{
    connection_join(c->move.to, c);
    if (c->move.fetch_session != NULL)
        fetch_session_put(c->set->o.node, c->move.fetch_session);
    c->move.fetch_session = NULL;
    connection_account(c);
    if (c->set->stopping)
        connection_finish(c, NULL);
    else
        connection_make_runnable(c); /* whole messages may have come with it */
}

void moves_run(struct connections *s)
{
    struct connection *c;

    while ((c = TAILQ_FIRST(&s->held)) != NULL && moves_deadline(s) <= s->now.mono_ms) {
        let_go(c);
        c->move.tried = true;
        connection_touch(c); /* it is read from again */
    }
}

int64_t moves_deadline(const struct connections *s)
{
    const struct connection *first = TAILQ_FIRST(&s->held);

    return first != NULL ? first->move.held_ms + MOVE_HELD_MS : INT64_MAX;
}
