/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/replication/fetcher_inner.h"

#include "broker/core/metadata/image.h"
#include "broker/core/replication/snapshot_link.h"
#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/pace.h"
#include "proto/base/threshold.h"
#include "proto/record/marker.h"
#include "storage/machine/machine.h"
#include "storage/store/reserve.h"
#include "proto/rpc/frame.h"

#include <stdlib.h>
#include <string.h>

enum {
    ACK_TIMEOUT_MS = 2000,
    TIMEOUT_SLACK_MS = 2000, /* of silence */
    ARENA_BYTES = 64 * 1024,
    ARENA_FACTOR = 64,
};
THRESHOLD(PARTS_MAX, 10000, 156); /* in one fetch */
THRESHOLD(FEW, 64, 8);            /* partitions that cost little to name */

static void wake(struct node *n, struct timer *t)
{
    (void)n; /* the end of the turn sees to it */
    (void)t;
}

struct fetchers *fetchers_new(struct node *n)
{
    struct fetchers *f = must_zalloc(sizeof *f);

    f->node = n;
    f->timer.fire = wake;
    TAILQ_INIT(&f->list);
    return f;
}

static bool is_busy(const struct fetcher *x)
{
    bool busy = x->acking;

    for (size_t i = 0; i < FLIGHTS; i++)
        busy |= x->flights[i].flying;
    return busy;
}

static void fetcher_free(struct fetcher *x)
{
    TAILQ_REMOVE(&x->all->list, x, link);
    for (size_t i = 0; i < FLIGHTS; i++)
        free(x->flights[i].asked);
    free(x);
}

void fetchers_free(struct fetchers *f)
{
    while (!TAILQ_EMPTY(&f->list)) {
        struct fetcher *x = TAILQ_FIRST(&f->list);

        CHECK(!is_busy(x) && x->count == 0);
        fetcher_free(x);
    }
    free(f);
}

void fetchers_stop(struct fetchers *f)
{
    f->stopped = true;
}

/* ---- who follows whom ----------------------------------------------------------------
 */

static struct fetcher *fetcher_of(struct fetchers *f, int32_t leader)
{
    struct fetcher *x;

    TAILQ_FOREACH (x, &f->list, link)
        if (x->leader == leader)
            return x;
    x = must_zalloc(sizeof *x);
    x->all = f;
    x->leader = leader;
    x->backoff_ms = BACKOFF_LEAST_MS;
    x->piece = PACE_PIECE_FIRST;
    for (size_t i = 0; i < FLIGHTS; i++)
        x->flights[i].fetcher = x;
    TAILQ_INIT(&x->parts);
    TAILQ_INIT(&x->due);
    TAILQ_INSERT_TAIL(&f->list, x, link);
    return x;
}

static void set_ack_due(struct following *g, bool due)
{
    if (due && !g->ack_due)
        TAILQ_INSERT_TAIL(&g->fetcher->due, g, due_link);
    else if (!due && g->ack_due)
        TAILQ_REMOVE(&g->fetcher->due, g, due_link);
    g->ack_due = due;
}

static void let_go(struct following *g)
{
    set_ack_due(g, false);
    if (!g->in_fetch)
        TAILQ_REMOVE(&g->fetcher->parts, g, link);
    g->fetcher->count--;
    g->fetcher->away -= g->in_fetch;
    g->partition->following = NULL;
    g->partition = NULL;
    if (!g->in_fetch)
        free(g);
}

static void take_in(struct fetchers *f, struct partition *p)
{
    struct following *g = must_zalloc(sizeof *g);

    g->partition = p;
    g->fetcher = fetcher_of(f, p->leader_id);
    g->leader_epoch = p->leader_epoch;
    g->acked = -1;
    p->following = g;
    TAILQ_INSERT_TAIL(&g->fetcher->parts, g, link);
    g->fetcher->count++;
}

void fetchers_follow(struct fetchers *f, struct partition *p)
{
    struct following *g = p->following;
    bool follows = p->role == ROLE_FOLLOWER && !p->healing.needs_copy &&
                   p->leader_id >= 0 && p->leader_id != f->node->o.node_id;

    if (g != NULL && follows && g->leader_epoch == p->leader_epoch &&
        g->fetcher->leader == p->leader_id) {
        const struct topic *topic = image_topic_by_id(f->node->image, p->topic_id);

        /* The move may have a higher rate now. What is owed is kept by the throttle. */
        if (topic != NULL && /* NULL: it is being deleted */
            throttle_concerns(&topic->partitions[p->number], f->node->o.node_id))
            g->retry_ms = 0;
        return;
    }
    if (g != NULL)
        let_go(g);
    if (follows)
        take_in(f, p);
}

void fetchers_durable(struct fetchers *f, struct partition *p)
{
    struct following *g = p->following;

    (void)f;
    /* What is on disk is evidence only of a log that is the leader's: before that is
     * known, the end may still be cut. */
    if (g == NULL || !g->validated || log_durable(p->log) <= g->acked)
        return;
    set_ack_due(g, true);
    rhythm_durable(&g->fetcher->rhythm);
}

/* ---- answers -------------------------------------------------------------------------
 */

/* False: nobody waits for it any more. */
static bool come_back(struct following *g)
{
    g->in_fetch = false;
    if (g->partition == NULL) {
        free(g);
        return false;
    }
    g->fetcher->away--;
    TAILQ_INSERT_TAIL(&g->fetcher->parts, g, link);
    return true;
}

/* Below the floor it fetches but stores nothing, and so stays in sync with every leader
 * that has nothing new. */
static bool fetchers_lack_room(const struct fetchers *f, enum reserve_floor floor)
{
    return store_admit_above(f->node->store, floor) == STATUS_DISK_FULL;
}

/* The floor for storing `data`; if that is empty, for any records of the partition. */
static enum reserve_floor fetcher_floor(const struct partition *p, struct bytes data)
{
    struct batch b;

    if (p->machine != NULL && !PLANT(84))
        return FLOOR_CONTROL;
    for (; !batch_parse(data, &b) && batch_is_marker(&b);
         data = (struct bytes){data.data + b.size, data.len - b.size})
        if (b.size == data.len)
            return FLOOR_CONTROL;
    return p->in_sync_count < p->min_in_sync && partition_stable_end(p) < log_end(p->log)
               ? FLOOR_COMMIT
               : FLOOR_REPLICATE;
}

/* A log that ends before its leader's start is replaced by an empty one. */
static bool fetcher_result_needs_room(const struct partition *p,
                                      const Leat__ReplicaFetchResult *r)
{
    if (r->error == STATUS_OFFSET_OUT_OF_RANGE)
        return p->machine != NULL || log_end(p->log) >= r->log_start;
    return r->batch_bytes > 0 || r->diverging_end >= 0;
}

/* Only what still belongs to what was asked: the same end; and of this epoch, for another
 * one has another `following`. */
static void take_result(struct following *g, const Leat__ReplicaFetchResult *r,
                        struct bytes data)
{
    if (!come_back(g) || log_end(g->partition->log) != g->asked)
        return;
    if (fetcher_result_needs_room(g->partition, r) &&
        fetchers_lack_room(g->fetcher->all, fetcher_floor(g->partition, data))) {
        following_take_without_room(g, r);
        return;
    }
    if (data.len > 0)
        g->busy_ms = g->fetcher->all->node->now.mono_ms + BUSY_MS;
    following_take(g, r, data);
}

static void fetch_failed(struct flight *t)
{
    struct fetcher *x = t->fetcher;
    struct node *n = x->all->node;

    for (size_t i = 0; i < t->count; i++)
        come_back(t->asked[i]);
    x->pause_ms = n->now.mono_ms + x->backoff_ms / 2 +
                  (int64_t)prng_below(&n->random, (uint64_t)x->backoff_ms / 2 + 1);
    if (x->backoff_ms < BACKOFF_MOST_MS)
        x->backoff_ms *= 2;
}

/* The payload must be exactly what the results say. */
static bool is_whole(const Leat__ReplicaFetchResponse *a, size_t parts, size_t bytes)
{
    size_t sum = 0;

    if (a->n_partitions != parts)
        return false;
    for (size_t i = 0; i < parts && sum <= bytes; i++)
        sum += a->partitions[i]->batch_bytes;
    return sum == bytes;
}

/* 0, 1 or, for more, 2. */
static int count_batches(struct bytes payload)
{
    struct batch b;

    if (payload.len == 0)
        return 0;
    return !batch_parse(payload, &b) && b.size == payload.len ? 1 : 2;
}

static void on_fetched(struct peer_call *c)
{
    struct flight *t = container_of(c, struct flight, call);
    const Leat__ReplicaFetchResponse *a = NULL;
    size_t at = 0;
    ProtobufCMessage *m;
    struct arena arena;

    t->flying = false;
    arena_init(&arena, ARENA_BYTES + ARENA_FACTOR * c->answer.len);
    if (!c->status &&
        !rpc_unpack(&leat__replica_fetch_response__descriptor, c->answer, &arena, &m))
        a = (const void *)m;
    if (a == NULL || !is_whole(a, t->count, c->payload.len)) {
        fetch_failed(t);
    } else {
        t->fetcher->backoff_ms = BACKOFF_LEAST_MS;
        t->fetcher->piece = pace_piece(t->fetcher->piece, c->payload.len, c->moving_ms);
        rhythm_came(&t->fetcher->rhythm,
                    count_batches((struct bytes){c->payload.data, c->payload.len}),
                    c->payload.len, t->fetcher->all->node->now.mono_ms);
        for (size_t i = 0; i < t->count; i++) {
            const Leat__ReplicaFetchResult *r = a->partitions[i];

            take_result(t->asked[i], r,
                        r->batch_bytes > 0
                            ? (struct bytes){c->payload.data + at, r->batch_bytes}
                            : (struct bytes){0});
            at += r->batch_bytes;
        }
    }
    t->count = 0;
    arena_release(&arena);
}

static void on_acked(struct peer_call *c)
{
    struct fetcher *x = container_of(c, struct fetcher, ack);

    /* What was not heard is said again by the next fetch. */
    x->acking = false;
}

/* ---- asking --------------------------------------------------------------------------
 */

static bool may_ask(const struct following *g, const struct node *n)
{
    return !g->stuck && !g->in_fetch && g->retry_ms <= n->now.mono_ms &&
           !snapshot_link_is_busy(n, g->partition);
}

static void name_part(struct following *g, const struct config *c,
                      Leat__ReplicaFetchPartition *out)
{
    struct partition *p = g->partition;
    const struct horizon horizon = log_own_horizon(p->log);

    leat__replica_fetch_partition__init(out);
    out->topic_id = (ProtobufCBinaryData){UUID_BYTES, p->topic_id.id};
    out->partition = p->number;
    out->leader_epoch = p->leader_epoch;
    out->offset = log_end(p->log);
    out->last_epoch =
        p->machine ? machine_tail_epoch(p->machine) : log_tail_epoch(p->log);
    out->durable = PLANT(2) ? log_end(p->log) : log_durable(p->log);
    out->log_start = log_start(p->log);
    out->max_bytes = (uint32_t)config_number(c, CONFIG_REPLICA_FETCH_BYTES);
    if (fetchers_lack_room(g->fetcher->all, fetcher_floor(p, (struct bytes){0})))
        out->max_bytes = MARKER_BYTES;
    out->doubts_producers =
        out->last_epoch < 0 && out->offset > 0 && p->reset_epoch != p->leader_epoch;
    out->removable_end = horizon.removable_end;
    out->wanted_end = horizon.wanted_end;
    out->got_bad_batch = g->got_bad_batch;
    g->got_bad_batch = false;
    g->in_fetch = true;
    g->fetcher->away++;
    TAILQ_REMOVE(&g->fetcher->parts, g, link);
    p->asked_epoch = p->leader_epoch;
    g->asked = out->offset;
    g->acked = out->durable;
    set_ack_due(g, false);
}

static bool set_leader(const struct fetcher *x, struct peer_call *c)
{
    const struct image_broker *b = image_broker(x->all->node->image, x->leader);

    if (b == NULL)
        return false;
    c->to = b->node_id;
    c->at = b->at;
    return true;
}

static size_t count_flying(const struct fetcher *x)
{
    size_t flying = 0;

    for (size_t i = 0; i < FLIGHTS; i++)
        flying += x->flights[i].flying;
    return flying;
}

/* Who goes with the next fetch. */
struct crew {
    bool only_busy;
    size_t most;
};

static bool is_one_of(const struct crew *crew, const struct following *g,
                      const struct node *n)
{
    return may_ask(g, n) && (!crew->only_busy || g->busy_ms > n->now.mono_ms);
}

static size_t count_crew(const struct fetcher *x, const struct crew *crew)
{
    const struct following *g;
    size_t count = 0;

    TAILQ_FOREACH (g, &x->parts, link)
        count += is_one_of(crew, g, x->all->node);
    return count < crew->most ? count : crew->most;
}

/* The leader refuses a request above its frame.bytes.max, which is taken to be ours, or
 * with a header above FRAME_HEADER_MAX. */
static size_t fetcher_limit_parts(const struct fetcher *x, size_t count)
{
    enum { PART_BYTES = 128 }; /* at least what a partition takes in a request */
    const size_t frame =
        (size_t)config_number(x->all->node->o.config, CONFIG_FRAME_BYTES_MAX);
    const size_t max = (frame < FRAME_HEADER_MAX ? frame : FRAME_HEADER_MAX) / PART_BYTES;

    return count < max ? count : max;
}

/* All that wait, if they are few or if fetches are: somebody may come yet. Else first the
 * busy ones, then the others in several parts. Returns how many there are. */
static size_t choose_crew(const struct fetcher *x, struct crew *out)
{
    size_t count;

    *out = (struct crew){.most = PARTS_MAX};
    if (x->count <= FEW || count_flying(x) + FLIGHTS_SPARE >= FLIGHTS)
        return count_crew(x, out);
    out->only_busy = true;
    count = count_crew(x, out);
    if (count > 0)
        return count;
    *out = (struct crew){.most = x->count / (FLIGHTS / 2) + FEW};
    return count_crew(x, out);
}

static size_t gather(struct flight *t, const struct crew *crew, size_t room,
                     Leat__ReplicaFetchPartition *parts,
                     Leat__ReplicaFetchPartition **list)
{
    struct fetcher *x = t->fetcher;
    struct node *n = x->all->node;
    struct following *g, *next;
    size_t count = 0;

    for (g = TAILQ_FIRST(&x->parts); g != NULL && count < room; g = next) {
        next = TAILQ_NEXT(g, link);
        if (!is_one_of(crew, g, n))
            continue;
        name_part(g, n->o.config, &parts[count]);
        list[count] = &parts[count];
        t->asked[count++] = g;
    }
    return count;
}

/* Until a leader has said that a log is the beginning of its own, what becomes durable of
 * it is no evidence: nobody waits for records before that is heard. Otherwise small
 * fetches end their waiting at the same moments, and leave again as one; large ones each
 * at another moment, for they take a while. */
static int32_t patience_ms(const struct flight *t, const struct node *n)
{
    const int64_t most = config_number(n->o.config, CONFIG_REPLICA_FETCH_WAIT);
    const int64_t phase = t->count > FEW ? (t - t->fetcher->flights) * most / FLIGHTS : 0;

    for (size_t i = 0; i < t->count; i++)
        if (!t->asked[i]->validated)
            return 0;
    return (int32_t)(most - (n->now.mono_ms + phase) % most);
}

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* What one answer may bring, so that the journal has room for all that may be under way,
 * and that the link is not full of it. */
static uint32_t fetch_bytes(const struct fetcher *x)
{
    const struct fetchers *f = x->all;
    const struct fetcher *any;
    uint64_t bytes =
        (uint64_t)config_number(f->node->o.config, CONFIG_REPLICA_FETCH_BYTES);
    uint64_t flights = 0;

    if (fetchers_lack_room(f, FLOOR_CONTROL))
        return 1;
    TAILQ_FOREACH (any, &f->list, link)
        flights += FLIGHTS;
    bytes = least(bytes, x->piece / (count_flying(x) + 1));
    bytes = least(bytes, store_fill(f->node->store).follower_memory / flights + 1);
    return (uint32_t)least(bytes, store_room(f->node->store) / flights);
}

/* False if there was nothing to ask for. */
static bool send_fetch(struct flight *t)
{
    struct fetcher *x = t->fetcher;
    struct node *n = x->all->node;
    Leat__ReplicaFetchRequest q = LEAT__REPLICA_FETCH_REQUEST__INIT;
    Leat__ReplicaFetchPartition *parts, **list;
    struct crew crew;
    size_t room = fetcher_limit_parts(x, choose_crew(x, &crew));

    t->call = (struct peer_call){.api = RPC_REPLICA_FETCH, .done = on_fetched};
    if (room == 0 || !set_leader(x, &t->call))
        return false;
    parts = must_alloc(room * sizeof *parts);
    list = must_alloc(room * sizeof *list);
    t->asked = must_realloc(t->asked, room * sizeof(struct following *));
    t->count = gather(t, &crew, room, parts, list);
    q.node_id = n->o.node_id;
    q.broker_epoch = node_broker_epoch(n);
    q.max_wait_ms = patience_ms(t, n);
    q.max_bytes = fetch_bytes(x);
    q.partitions = list;
    q.n_partitions = t->count;
    t->call.header = &q.base;
    t->call.timeout_ms = q.max_wait_ms + TIMEOUT_SLACK_MS;
    t->flying = true;
    node_call(n, &t->call);
    free(list);
    free(parts);
    return true;
}

static void send_ack(struct fetcher *x)
{
    struct node *n = x->all->node;
    Leat__ReplicaAckRequest q = LEAT__REPLICA_ACK_REQUEST__INIT;
    size_t room = 0;
    Leat__ReplicaAckPartition *parts, **list;
    struct following *g;

    TAILQ_FOREACH (g, &x->due, due_link)
        room++;
    room = fetcher_limit_parts(x, room);
    parts = must_alloc(room * sizeof *parts);
    list = must_alloc(room * sizeof *list);
    while (q.n_partitions < room && (g = TAILQ_FIRST(&x->due)) != NULL) {
        struct partition *p = g->partition;
        Leat__ReplicaAckPartition *a = &parts[q.n_partitions];

        leat__replica_ack_partition__init(a);
        a->topic_id = (ProtobufCBinaryData){UUID_BYTES, p->topic_id.id};
        a->partition = p->number;
        a->leader_epoch = p->leader_epoch;
        a->durable = PLANT(2) ? log_end(p->log) : log_durable(p->log);
        g->acked = a->durable;
        set_ack_due(g, false);
        list[q.n_partitions++] = a;
    }
    x->ack = (struct peer_call){.api = RPC_REPLICA_ACK,
                                .header = &q.base,
                                .timeout_ms = ACK_TIMEOUT_MS,
                                .done = on_acked};
    if (set_leader(x, &x->ack)) {
        q.node_id = n->o.node_id;
        q.broker_epoch = node_broker_epoch(n);
        q.partitions = list;
        x->acking = true;
        node_call(n, &x->ack);
    }
    free(list);
    free(parts);
}

/* When somebody who pauses may go on; INT64_MAX: nobody pauses. */
static int64_t next_try(const struct fetcher *x, int64_t now_ms)
{
    const int64_t pause_ms =
        x->pause_ms > x->rhythm.until_ms ? x->pause_ms : x->rhythm.until_ms;
    int64_t first = INT64_MAX;
    const struct following *g;

    if (x->away == x->count)
        return INT64_MAX;
    TAILQ_FOREACH (g, &x->parts, link) {
        int64_t at_ms = g->retry_ms > pause_ms ? g->retry_ms : pause_ms;

        if (!g->stuck && !g->in_fetch && at_ms < first)
            first = at_ms;
    }
    return first > now_ms ? first : now_ms + BACKOFF_LEAST_MS;
}

/* A fetch says what is on disk of the partitions that it names, too. */
static void turn(struct fetcher *x, bool may_fetch)
{
    for (size_t i = 0; may_fetch && i < FLIGHTS && x->away < x->count; i++)
        if (!x->flights[i].flying && !send_fetch(&x->flights[i]))
            break;
    if (!TAILQ_EMPTY(&x->due) && !x->acking)
        send_ack(x);
}

void fetchers_turn(struct fetchers *f, struct instant now)
{
    bool admitted = (!store_admit_above(f->node->store, FLOOR_CONTROL) &&
                     store_fill(f->node->store).follower_memory > 0) ||
                    fetchers_lack_room(f, FLOOR_CONTROL);
    int64_t first = INT64_MAX;
    struct fetcher *x, *next;

    for (x = TAILQ_FIRST(&f->list); x != NULL && !f->stopped; x = next) {
        int64_t at_ms;

        next = TAILQ_NEXT(x, link);
        turn(x, admitted && x->pause_ms <= now.mono_ms &&
                    !rhythm_waits(&x->rhythm, now.mono_ms) &&
                    node_broker_epoch(f->node) >= 0);
        if (x->count == 0 && !is_busy(x)) {
            fetcher_free(x);
            continue;
        }
        at_ms = next_try(x, now.mono_ms);
        if (at_ms < first)
            first = at_ms;
    }
    timer_stop(f->node, &f->timer);
    if (first != INT64_MAX)
        timer_set(f->node, &f->timer, first);
}
