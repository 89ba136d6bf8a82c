/* SPDX-License-Identifier: Apache-2.0
 *
 * What the controller concludes from the brokers' polls of each other (peer_watch.h). */
#include "broker/core/cluster/controller_inner.h"

#include "broker/core/cluster/findings.h"
#include "broker/core/cluster/peer_watch.h"
#include "broker/core/settings/config.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

static void broker_ids_set(struct broker_ids *to, const int32_t *ids, size_t count)
{
    to->list = must_realloc(to->list, (count + 1) * sizeof *ids);
    for (to->count = 0; to->count < count; to->count++)
        to->list[to->count] = ids[to->count];
}

/* The session of a broker whose reports count, or NULL. */
static const struct session *controller_reporter(const struct controller *c,
                                                 int32_t node_id)
{
    const struct session *s = controller_find_session(c, node_id);

    return s != NULL && image_is_active(c->o.image, node_id) && !session_is_overdue(c, s)
               ? s
               : NULL;
}

void session_hear_reachability(struct controller *c, struct session *s,
                               const Leat__BrokerHeartbeatRequest *q)
{
    broker_ids_set(&s->unconfirmed, q->unconfirmed, q->n_unconfirmed);
    /* A broker that was cut off needs time to connect again. */
    if (c->now.mono_ms - s->resumed_ms < 2 * controller_session_ms(c) ||
        !image_is_active(c->o.image, s->node_id))
        return;
    broker_ids_set(&s->unreachable, q->unreachable, q->n_unreachable);
    for (size_t i = 0; i < c->session_count; i++)
        if (image_has(q->unreachable, q->n_unreachable, c->sessions[i].node_id) &&
            !PLANT(89))
            c->sessions[i].reachable_ms = c->now.mono_ms;
}

void controller_add_unreachable(const struct controller *c,
                                const struct image_partition *p, struct elect_rules *r)
{
    r->unreachable_count = PLANT(88) ? 0 : p->replica_count;
    for (size_t i = 0; i < p->replica_count; i++) {
        const struct session *s = controller_reporter(c, p->replicas[i]);

        r->unreachable[i].node_id = p->replicas[i];
        for (size_t j = 0; s != NULL && j < p->replica_count; j++)
            r->unreachable[j].reporters +=
                image_has(s->unreachable.list, s->unreachable.count, p->replicas[j]);
    }
}

bool controller_may_hand_over_soon(const struct controller *c, int32_t leader,
                                   int32_t follower)
{
    const struct session *s = controller_reporter(c, follower);

    return s != NULL && image_has(s->unconfirmed.list, s->unconfirmed.count, leader) &&
           !image_has(s->unreachable.list, s->unreachable.count, leader);
}

/* A broker polls another one only after it has applied that one's activation. */
static bool session_has_reached(const struct session *from, const struct session *to)
{
    return from == to ||
           (from->applied >= to->active_offset &&
            !image_has(from->unconfirmed.list, from->unconfirmed.count, to->node_id));
}

bool controller_may_return_leadership(const struct controller *c,
                                      const struct image_partition *p)
{
    const struct session *to = controller_reporter(c, p->replicas[0]);

    if (to == NULL || (c->now.mono_ms - to->reachable_ms) / 2 <
                          config_number(c->o.config, CONFIG_LEADER_BALANCE))
        return false;
    for (size_t i = 0; i < p->in_sync_count; i++) {
        const struct session *from = controller_reporter(c, p->in_sync[i]);

        if (from == NULL || !session_has_reached(from, to))
            return false;
    }
    return true;
}

void controller_find_unreachable(const struct controller *c, struct findings *f)
{
    char address[ENDPOINT_TEXT];

    for (size_t i = 0; i < c->session_count; i++) {
        const struct session *to = &c->sessions[i];

        for (size_t j = 0; j < c->session_count; j++) {
            const struct session *from = &c->sessions[j];

            if (session_has_reached(from, to) ||
                !image_is_active(c->o.image, to->node_id) ||
                controller_reporter(c, from->node_id) == NULL)
                continue;
            endpoint_format(&image_broker(c->o.image, to->node_id)->at, address);
            findings_add_broker(f, PROBLEM_BROKER_UNREACHABLE, to->node_id,
                                "broker %d has no connection to %.80s", from->node_id,
                                address);
            break;
        }
    }
}

/* A heartbeat after the refusal shows a firewall, not a dead process. */
static bool controller_was_refused(const struct controller *c, int32_t node_id)
{
    const int64_t refused_ms = peer_watch_refused_ms(c->o.peers, node_id);
    const struct session *s;

    if (refused_ms == INT64_MIN || PLANT(86))
        return false;
    s = controller_find_session(c, node_id);
    return s == NULL || !s->told || refused_ms >= s->heard_ms;
}

bool controller_presumes_dead(const struct controller *c, int32_t node_id)
{
    const struct image *image = c->o.image;

    if (!controller_was_refused(c, node_id))
        return false;
    /* A new controller first hears the others, or it could elect none of them. */
    for (size_t i = 0; i < image->broker_count; i++) {
        const struct image_broker *b = &image->brokers[i];
        const struct session *s = controller_find_session(c, b->node_id);

        if (b->state == BROKER_ACTIVE && (s == NULL || !s->told) &&
            !controller_was_refused(c, b->node_id))
            return false;
    }
    return true;
}
