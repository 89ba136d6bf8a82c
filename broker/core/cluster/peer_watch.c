/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/cluster/peer_watch.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <stdlib.h>

enum { FAILOVER_MS = 500 };
/* Failing polls must be reported before replica.lag.time.max.ms drops the follower. */
enum { POLL_WAIT_MAX_MS = 500 };

/* One registration of an active broker, at one address. */
struct watched_peer {
    struct peer_watch *watch; /* NULL: forgotten, and freed when its call ends */
    struct peer_call call;
    struct timer next_poll;
    int64_t broker_epoch;
    int64_t answer_due_ms; /* of the latest poll */
    int64_t failed_ms;     /* the first failure since the last answer; INT64_MAX: none */
    int64_t refused_ms;
    bool has_answered;
    bool is_calling;
};

/* The poll of another broker; lives in its request's arena. */
struct held_poll {
    struct request *request;
    struct timer timer;
    Leat__PeerWatchResponse answer;
    LIST_ENTRY(held_poll) link;
};

struct peer_watch {
    struct node *node;
    void (*on_change)(struct node *n);
    struct map peers; /* struct watched_peer, by call.to */
    LIST_HEAD(, held_poll) held;
    int64_t session_ms;
    int64_t wait_ms; /* of a poll */
    struct failover failover;
    bool is_stopped;
};

static struct bytes peer_key(const int32_t *node_id)
{
    return (struct bytes){(const uint8_t *)node_id, sizeof *node_id};
}

/* An answer is a session overdue: a poll times out one wait after it was due. So a pause
 * that does not fence a broker does not make it unreachable either. */
static bool peer_is_unreachable(const struct watched_peer *p)
{
    return p->failed_ms <=
           p->watch->node->now.mono_ms + p->watch->wait_ms - p->watch->session_ms;
}

static bool peer_is_confirmed(const struct watched_peer *p)
{
    return p->has_answered &&
           p->failed_ms > p->watch->node->now.mono_ms - p->watch->wait_ms;
}

static void peer_on_answer(struct watched_peer *p)
{
    struct node *n = p->watch->node;
    const bool was_confirmed = peer_is_confirmed(p);

    if (p->watch->failover.node_id == p->call.to)
        p->watch->failover.until_ms = 0;
    p->has_answered = true;
    p->failed_ms = INT64_MAX;
    p->refused_ms = INT64_MIN;
    timer_set(n, &p->next_poll, p->answer_due_ms);
    if (!was_confirmed)
        p->watch->on_change(n);
}

/* The pause is as long as the failure has lasted, up to one wait. */
static void peer_on_failure(struct watched_peer *p)
{
    struct node *n = p->watch->node;
    const int64_t now_ms = n->now.mono_ms;
    int64_t pause_ms;

    if (p->failed_ms == INT64_MAX && p->has_answered &&
        p->call.status != STATUS_TIMED_OUT)
        p->watch->failover = (struct failover){p->call.to, now_ms + FAILOVER_MS};
    if (p->failed_ms == INT64_MAX)
        p->failed_ms = now_ms;
    if ((p->call.status == STATUS_REFUSED || PLANT(87)) && p->has_answered &&
        p->refused_ms == INT64_MIN)
        p->refused_ms = now_ms;
    pause_ms = now_ms - p->failed_ms + 1;
    timer_set(n, &p->next_poll,
              now_ms + (pause_ms < p->watch->wait_ms ? pause_ms : p->watch->wait_ms));
}

/* Older releases answer UNKNOWN_API, without waiting. */
static void peer_on_poll_done(struct peer_call *c)
{
    struct watched_peer *p = container_of(c, struct watched_peer, call);

    CHECK(p->is_calling);
    p->is_calling = false;
    if (p->watch == NULL)
        free(p);
    else if (c->status == STATUS_OK || c->status == STATUS_UNKNOWN_API)
        peer_on_answer(p);
    else
        peer_on_failure(p);
}

static void peer_send_poll(struct node *n, struct timer *t)
{
    struct watched_peer *p = container_of(t, struct watched_peer, next_poll);
    Leat__PeerWatchRequest q = LEAT__PEER_WATCH_REQUEST__INIT;

    CHECK(!p->is_calling);
    if (p->has_answered && p->failed_ms == INT64_MAX)
        q.max_wait_ms = (int32_t)p->watch->wait_ms;
    p->answer_due_ms = n->now.mono_ms + q.max_wait_ms;
    p->is_calling = true;
    p->call =
        (struct peer_call){.to = p->call.to,
                           .at = p->call.at,
                           .api = RPC_PEER_WATCH,
                           .header = &q.base,
                           .timeout_ms = q.max_wait_ms > 0 ? 2 * p->watch->wait_ms
                                                           : p->watch->session_ms / 2,
                           .done = peer_on_poll_done};
    node_call(n, &p->call);
}

static void peer_watch_add(struct peer_watch *w, const struct image_broker *b)
{
    struct watched_peer *p = must_alloc(sizeof *p);

    *p = (struct watched_peer){.watch = w,
                               .call = {.to = b->node_id, .at = b->at},
                               .next_poll.fire = peer_send_poll,
                               .broker_epoch = b->epoch,
                               .failed_ms = INT64_MAX,
                               .refused_ms = INT64_MIN};
    CHECK(map_put(&w->peers, peer_key(&p->call.to), p));
    timer_set(w->node, &p->next_poll, w->node->now.mono_ms);
}

static void peer_watch_forget(struct peer_watch *w, struct watched_peer *p)
{
    map_remove(&w->peers, peer_key(&p->call.to));
    timer_stop(w->node, &p->next_poll);
    p->watch = NULL;
    if (!p->is_calling)
        free(p);
}

static bool peer_watch_wants(const struct peer_watch *w, const struct image_broker *b)
{
    return !w->is_stopped && b != NULL && b->state == BROKER_ACTIVE &&
           b->node_id != w->node->o.node_id;
}

void peer_watch_update(struct peer_watch *w)
{
    const struct image *image = w->node->image;
    struct watched_peer *p;

    for (size_t i = 0; (p = map_next(&w->peers, &i)) != NULL;) {
        const struct image_broker *b = image_broker(image, p->call.to);

        if (!peer_watch_wants(w, b) || b->epoch != p->broker_epoch ||
            !endpoint_equal(&b->at, &p->call.at))
            peer_watch_forget(w, p);
    }
    for (size_t i = 0; i < image->broker_count; i++) {
        const struct image_broker *b = &image->brokers[i];

        if (peer_watch_wants(w, b) && map_get(&w->peers, peer_key(&b->node_id)) == NULL)
            peer_watch_add(w, b);
    }
}

void peer_watch_report(const struct peer_watch *w, Leat__BrokerHeartbeatRequest *q,
                       struct arena *arena)
{
    const struct image *image = w->node->image;

    q->unconfirmed = arena_alloc(arena, image->broker_count * sizeof *q->unconfirmed);
    q->unreachable = arena_alloc(arena, image->broker_count * sizeof *q->unreachable);
    CHECK(q->unconfirmed != NULL && q->unreachable != NULL);
    for (size_t i = 0; i < image->broker_count; i++) {
        const struct image_broker *b = &image->brokers[i];
        const struct watched_peer *p = map_get(&w->peers, peer_key(&b->node_id));

        if (peer_watch_wants(w, b) && (p == NULL || !peer_is_confirmed(p)))
            q->unconfirmed[q->n_unconfirmed++] = b->node_id;
        if (p != NULL && peer_is_unreachable(p))
            q->unreachable[q->n_unreachable++] = b->node_id;
    }
}

struct failover peer_watch_failover(const struct peer_watch *w)
{
    return w->failover;
}

int64_t peer_watch_refused_ms(const struct peer_watch *w, int32_t node_id)
{
    const struct watched_peer *p = map_get(&w->peers, peer_key(&node_id));

    return p != NULL ? p->refused_ms : INT64_MIN;
}

static void held_poll_answer(struct node *n, struct timer *t)
{
    struct held_poll *h = container_of(t, struct held_poll, timer);

    timer_stop(n, t);
    LIST_REMOVE(h, link);
    request_answer(h->request, &h->answer.base);
}

void peer_watch_serve(struct peer_watch *w, struct request *r)
{
    const int64_t wait_ms = REQUEST_AS(Leat__PeerWatchRequest, r)->max_wait_ms;
    struct held_poll *h = w->is_stopped ? NULL : request_alloc(r, sizeof *h);

    if (h == NULL) {
        request_refuse(r, w->is_stopped ? STATUS_SHUTTING_DOWN : STATUS_THROTTLED, NULL);
        return;
    }
    *h = (struct held_poll){.request = r,
                            .timer.fire = held_poll_answer,
                            .answer = LEAT__PEER_WATCH_RESPONSE__INIT};
    LIST_INSERT_HEAD(&w->held, h, link);
    timer_set(w->node, &h->timer,
              w->node->now.mono_ms + (wait_ms < w->wait_ms ? wait_ms : w->wait_ms));
}

struct peer_watch *peer_watch_new(struct node *n, void (*on_change)(struct node *n))
{
    struct peer_watch *w = must_zalloc(sizeof *w);

    w->node = n;
    w->on_change = on_change;
    w->session_ms = config_number(n->o.config, CONFIG_BROKER_SESSION);
    w->wait_ms =
        w->session_ms / 4 < POLL_WAIT_MAX_MS ? w->session_ms / 4 : POLL_WAIT_MAX_MS;
    return w;
}

void peer_watch_stop(struct peer_watch *w)
{
    w->is_stopped = true;
    peer_watch_update(w);
    while (!LIST_EMPTY(&w->held))
        held_poll_answer(w->node, &LIST_FIRST(&w->held)->timer);
}

void peer_watch_free(struct peer_watch *w)
{
    CHECK(w->peers.count == 0 && LIST_EMPTY(&w->held));
    map_release(&w->peers);
    free(w);
}
