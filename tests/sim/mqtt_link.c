/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/mqtt_link.h"

#include "broker/core/mqtt/client.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <stdio.h>
#include <stdlib.h>

enum { CUT_RETRY_MS = 20, OVERDUE_MS = 4500 };

/* Without bytes it is the end of the stream. */
struct segment {
    STAILQ_ENTRY(segment) link;
    moment at;
    size_t len;
    uint8_t data[];
};

STAILQ_HEAD(segments, segment);

struct stream {
    struct segments moving;
    struct event arrival;
    moment last;
    size_t bytes;
};

/* It is never freed. */
struct mqtt_link {
    struct mqtt_links *all;
    const struct mqtt_link_hooks *hooks;
    void *ctx;
    int number;
    const struct acl_client *who;
    struct mqtt_lifetime lifetime;
    bool is_left; /* by the device */
    struct stream up, down;

    struct sim_broker *broker;
    struct node *node; /* NULL until the first packet has arrived */
    struct segments input;
    struct reservation packet; /* for the first of them */
    struct mqtt_client *client;
    int64_t began_ms;
    size_t room, calls;
    bool is_connecting, has_queued_call, wants_room, is_closing, is_closed, is_gone;
    TAILQ_ENTRY(mqtt_link) link;
};

struct mqtt_links {
    struct client *client;
    struct world *world;
    struct sim_broker *brokers;
    struct acl_client users[DEVICE_USERS];
    TAILQ_HEAD(, mqtt_link) served[BROKERS_MAX];
};

struct link_call {
    struct request request;
    struct mqtt_link *link;
};

/* ---- streams ---- */

static void stream_add(struct mqtt_link *l, struct stream *s, struct bytes packet)
{
    struct world *w = l->all->world;
    const moment latency = l->broker->swarm->latency_us * MICROSECOND;
    const moment at =
        w->now + latency / 2 + chance_range(&l->all->client->random, 0, latency);
    struct segment *g = must_alloc(sizeof *g + packet.len);

    g->at = s->last = at > s->last ? at : s->last;
    g->len = packet.len;
    if (packet.len > 0)
        memcpy(g->data, packet.data, packet.len);
    if (STAILQ_EMPTY(&s->moving))
        world_set(w, &s->arrival, g->at);
    STAILQ_INSERT_TAIL(&s->moving, g, link);
    s->bytes += g->len;
}

static void stream_end(struct mqtt_link *l, struct stream *s)
{
    stream_add(l, s, (struct bytes){0});
}

/* NULL while the network is cut. */
static struct segment *stream_take(struct mqtt_link *l, struct stream *s, int from,
                                   int to)
{
    struct world *w = l->all->world;
    struct segment *g = STAILQ_FIRST(&s->moving);

    if (net_is_cut(l->broker->net, from, to)) {
        world_set(w, &s->arrival, w->now + CUT_RETRY_MS * MILLISECOND);
        return NULL;
    }
    STAILQ_REMOVE_HEAD(&s->moving, link);
    s->bytes -= g->len;
    if (!STAILQ_EMPTY(&s->moving))
        world_set(w, &s->arrival, STAILQ_FIRST(&s->moving)->at);
    return g;
}

static void link_print(const struct mqtt_link *l, const char *way,
                       const struct segment *g)
{
    if (!l->all->world->loud)
        return;
    printf("%30sMQTT connection %d %s broker %d:", "", l->number, way,
           l->broker->number + 1);
    for (size_t i = 0; i < g->len && i < 40; i++)
        printf(" %02x", g->data[i]);
    printf("\n");
}

static void link_on_memory(struct reservation *r)
{
    sim_broker_wake(container_of(r, struct mqtt_link, packet)->broker);
}

static void link_on_up(struct event *e)
{
    struct mqtt_link *l = container_of(e, struct mqtt_link, up.arrival);
    struct sim_broker *b = l->broker;
    struct segment *g = stream_take(l, &l->up, l->all->client->party, b->number);

    if (g == NULL)
        return;
    link_print(l, "to", g);
    if (l->is_gone || b->life == BROKER_DOWN) {
        l->is_gone = true;
        if (!b->dark && !l->is_left)
            stream_end(l, &l->down);
        free(g);
        return;
    }
    if (l->node == NULL) {
        l->node =
            b->shards[prng_below(&l->all->client->random, (uint64_t)b->swarm->shards)]
                .node;
        l->packet =
            reservation_of(b->memory, l->node->o.shard, MEMORY_INPUT, link_on_memory);
        TAILQ_INSERT_TAIL(&l->all->served[b->number], l, link);
    }
    STAILQ_INSERT_TAIL(&l->input, g, link);
    sim_broker_wake(b);
}

static void link_on_down(struct event *e)
{
    struct mqtt_link *l = container_of(e, struct mqtt_link, down.arrival);
    struct segment *g =
        stream_take(l, &l->down, l->broker->number, l->all->client->party);

    if (g == NULL)
        return;
    link_print(l, l->is_left ? "(left) from" : "from", g);
    if (l->wants_room)
        sim_broker_wake(l->broker);
    if (!l->is_left && g->len > 0)
        l->hooks->received(l->ctx, (struct bytes){g->data, g->len});
    else if (!l->is_left)
        l->hooks->closed(l->ctx);
    free(g);
}

/* ---- the host ---- */

static void host_connected(void *ctx, bool is_accepted)
{
    struct mqtt_link *l = ctx;

    CHECK(l->is_connecting);
    l->is_connecting = false;
    sim_broker_wake(l->broker);
}

static void host_send(void *ctx, struct bytes packet)
{
    struct mqtt_link *l = ctx;

    CHECK(!l->is_gone && !l->is_closed);
    stream_add(l, &l->down, packet);
}

static void host_send_publish(void *ctx, const struct mqtt_publish_parts *p)
{
    struct writer packet = writer_growing();

    for (size_t i = 0; i < p->count; i++)
        write_bytes(&packet, p->parts[i].data, p->parts[i].len);
    host_send(ctx, (struct bytes){packet.data, packet.len});
    writer_release(&packet);
}

static bool host_has_room(void *ctx)
{
    struct mqtt_link *l = ctx;

    l->wants_room |= l->down.bytes >= l->room;
    return l->down.bytes < l->room;
}

static void host_log(void *ctx, const char *why)
{
    const struct mqtt_link *l = ctx;

    if (l->all->world->loud && why != NULL)
        printf("%30sMQTT connection %d: %s\n", "", l->number, why);
}

static void host_close(void *ctx, const char *why)
{
    struct mqtt_link *l = ctx;

    host_log(l, why);
    l->is_closing = true;
    sim_broker_wake(l->broker);
}

static bool host_is_silent(void *ctx)
{
    return STAILQ_EMPTY(&((struct mqtt_link *)ctx)->input);
}

static void host_hold(void *ctx, size_t bytes)
{
    const struct mqtt_link *l = ctx;

    if (!STAILQ_EMPTY(&l->input))
        sim_broker_wake(l->broker);
}

static int64_t host_charge_will(void *ctx, size_t bytes)
{
    return 0;
}

static struct request *host_new_call(void *ctx)
{
    struct link_call *call = must_zalloc(sizeof *call);

    call->link = ctx;
    call->link->calls++;
    call->request.client_id = "device";
    call->request.host = "10.0.0.9:9";
    call->request.who = call->link->who;
    call->request.peer = -1;
    return &call->request;
}

static void host_submit_call(struct request *carrier, size_t bytes)
{
    struct mqtt_link *l = container_of(carrier, struct link_call, request)->link;

    CHECK(!l->has_queued_call);
    l->has_queued_call = true;
    sim_broker_wake(l->broker);
}

static void host_end_call(struct request *carrier)
{
    struct link_call *call = container_of(carrier, struct link_call, request);

    call->link->calls--;
    if (call->link->is_closed)
        sim_broker_wake(call->link->broker);
    arena_release(&carrier->arena);
    free(call);
}

static const struct mqtt_host host = {
    .connected = host_connected,
    .send = host_send,
    .send_publish = host_send_publish,
    .has_room = host_has_room,
    .close = host_close,
    .is_silent = host_is_silent,
    .log_refusal = host_log,
    .hold = host_hold,
    .charge_will = host_charge_will,
    .new_call = host_new_call,
    .submit_call = host_submit_call,
    .end_call = host_end_call,
};

/* ---- a broker's turn ---- */

static void link_take(struct mqtt_link *l, const struct segment *g, struct instant now)
{
    struct mqtt_connect connect;
    struct mqtt_frame frame;

    CHECK(mqtt_read_frame((struct bytes){g->data, g->len}, &frame) &&
          frame.bytes == g->len);
    if (l->client != NULL) {
        mqtt_client_take(l->client, &frame, g->data);
        return;
    }
    CHECK(!mqtt_read_connect(&frame, &connect).reason);
    l->is_connecting = true;
    l->began_ms = now.mono_ms;
    l->client = mqtt_client_new(
        l->node, &(struct mqtt_client_options){&host, l, &connect, l->who, "10.0.0.9:9"});
}

/* CONNECT precedes the login, so it never waits. */
static bool link_may_take(struct mqtt_link *l, const struct segment *g, int64_t now_ms)
{
    if (g->len == 0 || l->client == NULL)
        return true;
    if (!mqtt_client_is_reading(l->client)) {
        reservation_return(&l->packet);
        return false;
    }
    if (l->packet.bytes == 0 && !l->packet.is_waiting &&
        !reservation_ask(&l->packet, g->len, g->len, now_ms))
        MARK("an MQTT packet waits for memory");
    return l->packet.bytes > 0;
}

static void link_read(struct mqtt_link *l, struct instant now)
{
    bool needs_flush = false;
    struct segment *g;

    while (!l->is_closing && (g = STAILQ_FIRST(&l->input)) != NULL &&
           link_may_take(l, g, now.mono_ms)) {
        STAILQ_REMOVE_HEAD(&l->input, link);
        needs_flush |= l->client != NULL && g->len > 0;
        if (g->len > 0)
            link_take(l, g, now);
        else
            l->is_closing = true;
        reservation_return(&l->packet);
        free(g);
    }
    if (needs_flush)
        mqtt_client_flush(l->client);
}

static void link_remove(struct mqtt_link *l)
{
    l->is_gone = true;
    TAILQ_REMOVE(&l->all->served[l->broker->number], l, link);
}

static void link_update_lifetime(struct mqtt_link *l, struct instant now)
{
    if (l->is_connecting)
        l->lifetime.connect_age_ms = now.mono_ms - l->began_ms;
    if (!l->is_closed || l->is_connecting)
        l->lifetime.last_served = l->all->world->now;
    if (!l->is_closed && l->client != NULL && mqtt_client_is_open(l->client))
        l->lifetime.last_open = l->all->world->now;
}

static void link_serve(struct mqtt_link *l, struct instant now)
{
    node_clock(l->node, now);
    link_update_lifetime(l, now);
    if (l->is_connecting && l->lifetime.connect_age_ms >= OVERDUE_MS)
        l->hooks->overdue(l->ctx, l->number);
    if (l->broker->leaving || lease_must_redirect(l->node))
        l->hooks->drained(l->ctx, l->number);
    l->is_closing |= l->broker->stopping;
    link_read(l, now);
    if (l->is_closing && !l->is_closed) {
        l->is_closed = true;
        reservation_return(&l->packet);
        stream_end(l, &l->down);
        if (l->client != NULL)
            mqtt_client_on_closed(l->client, true);
    }
    while (l->has_queued_call) {
        l->has_queued_call = false;
        mqtt_client_start_call(l->client, false);
    }
    if (!l->is_closing && l->wants_room && l->down.bytes < l->room) {
        l->wants_room = false;
        mqtt_client_on_room(l->client);
    }
    if (l->is_closed && !l->is_connecting && l->calls == 0) {
        link_remove(l);
        if (l->client != NULL)
            mqtt_client_detach(l->client);
    }
}

void mqtt_links_serve(struct mqtt_links *all, struct sim_broker *b, struct instant now)
{
    for (struct mqtt_link *l = TAILQ_FIRST(&all->served[b->number]), *next; l != NULL;
         l = next) {
        next = TAILQ_NEXT(l, link);
        link_serve(l, now);
    }
}

void mqtt_links_on_died(struct mqtt_links *all, struct sim_broker *b)
{
    struct mqtt_link *l;

    while ((l = TAILQ_FIRST(&all->served[b->number])) != NULL) {
        if (b->stopping && !b->failed)
            oracle_violation(all->client->town->oracle, "B1",
                             "broker %d: MQTT connection %d does not end at the stop",
                             b->number + 1, l->number);
        if (!b->dark)
            stream_end(l, &l->down);
        link_remove(l);
    }
}

bool mqtt_links_are_settled(const struct mqtt_links *all, char why[static 200])
{
    const struct mqtt_link *l;

    for (int i = 0; i < BROKERS_MAX; i++)
        TAILQ_FOREACH (l, &all->served[i], link)
            if (l->is_closed)
                return snprintf(why, 200, "L4 broker %d: MQTT connection %d does not end",
                                i + 1, l->number) < 0;
    return true;
}

/* ---- a device's side ---- */

struct mqtt_links *mqtt_links_new(struct client *client, struct sim_broker *brokers)
{
    static const char *const users[DEVICE_USERS] = {"User:ANONYMOUS", "User:device"};
    struct mqtt_links *all = must_zalloc(sizeof *all);

    all->client = client;
    all->world = client->town->world;
    all->brokers = brokers;
    for (int i = 0; i < DEVICE_USERS; i++)
        all->users[i] = acl_client(users[i], origin_of_host("10.0.0.9:9"), users[i]);
    for (int i = 0; i < BROKERS_MAX; i++)
        TAILQ_INIT(&all->served[i]);
    return all;
}

struct mqtt_link *mqtt_link_open(struct mqtt_links *all, int broker, int user, int number,
                                 const struct mqtt_link_hooks *hooks, void *ctx)
{
    struct mqtt_link *l = must_alloc(sizeof *l);

    *l = (struct mqtt_link){.all = all,
                            .hooks = hooks,
                            .ctx = ctx,
                            .number = number,
                            .who = &all->users[user],
                            .lifetime = {.broker = broker, .began = all->world->now},
                            .up.arrival.run = link_on_up,
                            .down.arrival.run = link_on_down,
                            .broker = &all->brokers[broker],
                            .room = (size_t)chance_log(&all->client->random, 16, 65536)};
    STAILQ_INIT(&l->up.moving);
    STAILQ_INIT(&l->down.moving);
    STAILQ_INIT(&l->input);
    return l;
}

const struct mqtt_lifetime *mqtt_link_lifetime(const struct mqtt_link *l)
{
    return &l->lifetime;
}

void mqtt_link_send(struct mqtt_link *l, struct bytes packet)
{
    stream_add(l, &l->up, packet);
}

void mqtt_link_delay(struct mqtt_link *l, moment delay)
{
    if (l->up.last < l->all->world->now + delay)
        l->up.last = l->all->world->now + delay;
}

void mqtt_link_leave(struct mqtt_link *l, bool silently)
{
    l->is_left = true;
    if (!silently)
        stream_end(l, &l->up);
}

bool mqtt_link_is_served(const struct mqtt_link *l)
{
    return l->node != NULL && !l->is_closing && !l->is_gone;
}
