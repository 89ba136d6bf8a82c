/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/delivery/served.h"

#include "broker/core/mqtt/client_inner.h"
#include "proto/base/threshold.h"

THRESHOLD(LINGER_MESSAGES, 16, 1);

static void served_move(struct mqtt_client *c, struct mqtt_clients *to)
{
    mqtt_served_remove(c);
    c->subscriber.served = to;
    TAILQ_INSERT_TAIL(to, c, subscriber.served_link);
}

void mqtt_served_add(struct mqtt_client *c)
{
    if (c->subscriber.served != &c->shard->served)
        served_move(c, &c->shard->served);
}

void mqtt_served_remove(struct mqtt_client *c)
{
    if (c->subscriber.served != NULL)
        TAILQ_REMOVE(c->subscriber.served, c, subscriber.served_link);
    c->subscriber.served = NULL;
}

static void served_continue_first(struct mqtt_clients *list)
{
    struct mqtt_client *c = TAILQ_FIRST(list);

    mqtt_served_remove(c);
    mqtt_outbox_drop_missing(c);
    mqtt_outbox_send(c);
}

void mqtt_served_send(struct mqtt_shard *s)
{
    while (!TAILQ_EMPTY(&s->served))
        served_continue_first(&s->served);
}

static bool served_on_slice(struct node *n, struct work *w, int64_t *bytes)
{
    struct mqtt_shard *s = n->mqtt;

    for (size_t i = 0; i < MQTT_SLICE_CLIENTS && !TAILQ_EMPTY(&s->ready); i++)
        served_continue_first(&s->ready);
    s->is_sending = !TAILQ_EMPTY(&s->ready);
    return s->is_sending;
}

static void served_make_ready(struct mqtt_client *c)
{
    struct mqtt_shard *s = c->shard;

    served_move(c, &s->ready);
    if (!s->is_sending)
        work_start_low_priority(s->node, &s->sending);
    s->is_sending = true;
}

bool mqtt_served_has_backlog(const struct mqtt_client *c)
{
    const struct mqtt_interest *in;

    SLIST_FOREACH (in, &c->subscriber.interests, of_client)
        for (int32_t i = 0; in->is_located && i < in->topic->count; i++)
            if (in->cursors[i].is_backlog &&
                !mqtt_group_is_live(in->topic, i, in->cursors[i].group))
                return true;
    return false;
}

/* A resumed session that is still catching up, and for which nothing but its queue waits.
 */
static bool served_may_linger(const struct mqtt_client *c)
{
    const struct mqtt_interest *in;

    if (c->outbox.count >= LINGER_MESSAGES || c->outbox.missing > 0 ||
        c->outbox.ready_bytes > 0)
        return false;
    SLIST_FOREACH (in, &c->subscriber.interests, of_client)
        if ((in->idle_count > 0 && !in->is_denied) || in->order != ORDER_FREE)
            return false;
    return mqtt_served_has_backlog(c);
}

void mqtt_served_defer(struct mqtt_shard *s)
{
    struct mqtt_client *c;

    while ((c = TAILQ_FIRST(&s->served)) != NULL)
        if (served_may_linger(c))
            served_move(c, &s->lingering);
        else
            served_make_ready(c);
}

void mqtt_served_end_lingering(struct mqtt_shard *s)
{
    while (!TAILQ_EMPTY(&s->lingering))
        served_make_ready(TAILQ_FIRST(&s->lingering));
}

void mqtt_served_init(struct mqtt_shard *s)
{
    TAILQ_INIT(&s->served);
    TAILQ_INIT(&s->ready);
    TAILQ_INIT(&s->lingering);
    s->sending.run = served_on_slice;
}
