/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/shard.h"

#include "broker/core/metadata/image.h"
#include "broker/core/mqtt/client_inner.h"
#include "broker/core/mqtt/delivery/served.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TICK_MS = 1000, PAUSE_MS = 3 * TICK_MS, PROBLEM_MS = 10 * 60 * 1000 };

SHARED_THRESHOLD(MQTT_SLICE_CLIENTS, 64, 1);

static bool mqtt_tick_clients(struct node *n, struct work *w, int64_t *bytes)
{
    struct mqtt_shard *s = n->mqtt;
    const struct map_entry *e;

    for (size_t i = 0; i < MQTT_SLICE_CLIENTS && s->is_ticking; i++) {
        s->is_ticking =
            !n->stopping && (e = map_previous(&s->clients, &s->tick_cursor)) != NULL;
        if (s->is_ticking) {
            struct mqtt_client *c = e->value;

            c->session.must_check_in |= s->must_check_in;
            mqtt_client_tick(c, s->has_new_metadata);
        }
    }
    return s->is_ticking;
}

/* A broker that the cluster has not heard for a while may have lost its sessions. */
static void mqtt_on_tick(struct node *n, struct timer *t)
{
    struct mqtt_shard *s = n->mqtt;
    const bool is_unheard =
        !lease_may_answer(n) || n->now.mono_ms - s->ticked_ms > PAUSE_MS;

    s->was_unheard |= is_unheard;
    if (!s->is_ticking) {
        s->must_check_in = s->was_unheard && !is_unheard;
        s->was_unheard = is_unheard;
        s->has_new_metadata = s->checked_metadata != n->image->applied;
        s->checked_metadata = n->image->applied;
        s->tick_cursor = SIZE_MAX;
        s->is_ticking = true;
        if (mqtt_tick_clients(n, &s->ticking, NULL))
            work_start_low_priority(n, &s->ticking);
    }
    if (s->clients.count > 0)
        mqtt_shard_wake(s);
}

static void mqtt_on_refresh(struct node *n, struct timer *t)
{
    mqtt_hub_refresh(n->mqtt);
}

struct mqtt_shard *mqtt_shard_of(struct node *n)
{
    if (n->mqtt == NULL) {
        n->mqtt = must_alloc(sizeof *n->mqtt);
        *n->mqtt = (struct mqtt_shard){.node = n,
                                       .queues = {0, MEMORY_OUTPUT, MEMORY_UNQUEUED},
                                       .output = writer_growing(),
                                       .properties = writer_growing(),
                                       .tick.fire = mqtt_on_tick,
                                       .refresh.fire = mqtt_on_refresh};
        n->mqtt->ticking.run = mqtt_tick_clients;
        mqtt_served_init(n->mqtt);
    }
    return n->mqtt;
}

void mqtt_shard_wake(struct mqtt_shard *s)
{
    if (heap_contains(&s->tick.at))
        return;
    s->ticked_ms = s->node->now.mono_ms;
    timer_set(s->node, &s->tick, s->ticked_ms + TICK_MS);
}

struct mqtt_problem {
    int64_t until_ms;
    char key[PROBLEM_PLACE]; /* its kind in one byte, then the topic */
};

void mqtt_note_problem(struct node *n, enum problem_kind kind, const char *topic)
{
    struct map *all = &mqtt_shard_of(n)->problems;
    struct mqtt_problem noted = {0}, *p;

    (void)snprintf(noted.key, sizeof noted.key, "%c%s", kind, topic);
    if ((p = map_get(all, bytes_of(noted.key))) == NULL) {
        p = memcpy(must_alloc(sizeof *p), &noted, sizeof noted);
        CHECK(map_put(all, bytes_of(p->key), p));
    }
    p->until_ms = n->now.mono_ms + PROBLEM_MS;
}

void mqtt_report_problems(struct node *n,
                          void (*report)(struct node *n, enum problem_kind kind,
                                         const char *topic, bool is_over))
{
    const struct mqtt_problem *p;

    for (size_t i = 0;
         n->mqtt != NULL && (p = map_next(&n->mqtt->problems, &i)) != NULL;) {
        const bool is_over = n->now.mono_ms >= p->until_ms;

        report(n, (uint8_t)p->key[0], p->key + 1, is_over);
        if (is_over)
            free(map_remove(&n->mqtt->problems, bytes_of(p->key)));
    }
}

void mqtt_topics_changed(struct node *n)
{
    if (n->mqtt != NULL)
        timer_set(n, &n->mqtt->refresh, n->now.mono_ms);
}

bool mqtt_drain(struct node *n)
{
    struct mqtt_shard *s = mqtt_shard_of(n);
    struct mqtt_client *c;

    for (size_t i = 0; !s->is_draining && (c = map_next(&s->clients, &i)) != NULL;)
        mqtt_client_fail(
            c, (struct mqtt_error){MQTT_SHUTTING_DOWN, "the broker is stopping"});
    s->is_draining = true;
    return s->active == 0;
}

void mqtt_stop(struct node *n)
{
    struct mqtt_client *c;

    if (n->mqtt == NULL)
        return;
    mqtt_drain(n);
    for (size_t i = 0; (c = map_next(&n->mqtt->clients, &i)) != NULL;)
        mqtt_session_abandon(c);
    mqtt_jobs_cancel(n, NULL);
}

void mqtt_release(struct node *n)
{
    struct mqtt_shard *s = n->mqtt;
    struct mqtt_problem *problem;
    struct mqtt_client *c;

    if (s == NULL)
        return;
    for (size_t i = 0; (c = map_next(&s->clients, &i)) != NULL;)
        mqtt_client_free(c);
    for (size_t i = 0; (problem = map_next(&s->problems, &i)) != NULL;)
        free(problem);
    map_release(&s->problems);
    mqtt_hub_release(s);
    CHECK(s->retained.count == 0 && s->deliveries.count == 0);
    map_release(&s->deliveries);
    map_release(&s->retained);
    timer_stop(n, &s->tick);
    timer_stop(n, &s->refresh);
    map_release(&s->clients);
    writer_release(&s->output);
    writer_release(&s->properties);
    free(s);
    n->mqtt = NULL;
}

/* A client that reconnects at once may have sent messages and DISCONNECT that are not
 * read yet. A request long after the first is for another connection. */
static bool mqtt_takeover_awaits_input(struct mqtt_client *c)
{
    enum { TAKEOVER_INPUT_MS = 200, TAKEOVER_FORGET_MS = 1000 };
    const int64_t now_ms = c->node->now.mono_ms;

    if (c->state != CLIENT_OPEN || c->is_closed || c->host->is_silent(c->ctx))
        return false;
    if (c->takeover_ms == 0 || now_ms - c->takeover_ms > TAKEOVER_FORGET_MS)
        c->takeover_ms = now_ms;
    return now_ms - c->takeover_ms < TAKEOVER_INPUT_MS;
}

static void mqtt_close_on_shard(struct node *n, struct request *r)
{
    const Leat__MqttCloseRequest *q = REQUEST_AS(Leat__MqttCloseRequest, r);
    Leat__MqttCloseResponse *a =
        ANSWER_NEW(Leat__MqttCloseResponse, leat__mqtt_close_response, r);
    struct mqtt_client *c =
        n->mqtt != NULL ? map_get(&n->mqtt->clients,
                                  (struct bytes){(const uint8_t *)&q->owner->connection,
                                                 sizeof q->owner->connection})
                        : NULL;

    if (c != NULL && !(q->is_repeated && mqtt_takeover_awaits_input(c)))
        mqtt_client_close(c, q->is_takeover ? mqtt_taken_over : mqtt_session_lost);
    if (a != NULL)
        request_answer(r, &a->base);
    else
        request_refuse_memory(r);
}

void handle_mqtt_close(struct node *n, struct request *r)
{
    const Leat__MqttOwner *owner = REQUEST_AS(Leat__MqttCloseRequest, r)->owner;

    if (owner == NULL || owner->shard >= n->o.shards)
        request_refuse(r, STATUS_INVALID_REQUEST, "there is no such shard");
    else
        request_travel_to(n, owner->shard, r, mqtt_close_on_shard);
}
