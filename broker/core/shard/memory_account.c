/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/memory_account.h"

#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <stdatomic.h>
#include <stdlib.h>

enum { POLL_MS = 10 }; /* charges change without waking a shard */

enum { CREDIT_CLASSES = MEMORY_REPLICATION };

TAILQ_HEAD(memory_waits, memory_wait);

struct memory_queue {
    struct memory_waits waits;
    atomic_size_t wanted; /* the sum of their `least` */
    size_t granted;       /* to waits that their shards have not collected yet */
};

/* The totals of all shards at one moment. */
struct memory_view {
    size_t lanes[MEMORY_CLASSES][MEMORY_LANES], classes[MEMORY_CLASSES], buffers;
    size_t persistent, item_max, free;
    size_t usable;  /* `free` without what the first items of empty lanes wait for */
    size_t allowed; /* by memory.requests */
    int64_t drift[MEMORY_CLASSES]; /* of the holds of its shard since then */
};

struct memory_shard {
    struct memory_account *account;
    atomic_size_t lanes[MEMORY_CLASSES][MEMORY_LANES]; /* only its own thread writes */
    struct memory_waits decided;                       /* under the lock */
    size_t wait_count;
    struct memory_view view; /* renewed after POLL_MS, or a drift by one credit */
    int64_t view_ms;
    bool has_freed, is_stopped;
    void (*wake)(void *ctx);
    void *ctx;
};

struct memory_account {
    struct memory_plan plan;
    size_t credit; /* a shard's guaranteed part of each small and medium lane */
    atomic_bool is_exhausted;
    atomic_size_t wait_count;
    struct memory_queue queues[MEMORY_CLASSES][MEMORY_UNQUEUED];
    atomic_size_t parts[MEMORY_PARTS];
    atomic_bool refusals[MEMORY_PARTS];
    memory_lock *lock; /* of the queues, and of every grant beyond a credit */
    struct memory_shard shards[];
};

static void memory_lock_nothing(bool is_locked)
{
}

struct memory_account *memory_account_new(struct memory_plan plan, memory_lock *lock)
{
    struct memory_account *a = must_zalloc(sizeof *a + plan.shards * sizeof *a->shards);

    a->plan = plan;
    a->credit = amount_min(plan.limit / 16 / CREDIT_CLASSES / 2 / plan.shards,
                           plan.requests / 16);
    a->lock = lock != NULL ? lock : memory_lock_nothing;
    for (size_t kind = 0; kind < MEMORY_CLASSES; kind++)
        for (size_t lane = 0; lane < MEMORY_UNQUEUED; lane++)
            TAILQ_INIT(&a->queues[kind][lane].waits);
    for (unsigned i = 0; i < plan.shards; i++) {
        a->shards[i] = (struct memory_shard){.account = a, .view_ms = -POLL_MS};
        TAILQ_INIT(&a->shards[i].decided);
        memory_run(&a->shards[i], 0);
    }
    return a;
}

void memory_account_free(struct memory_account *a)
{
    free(a);
}

const struct memory_plan *memory_account_plan(const struct memory_account *a)
{
    static const struct memory_plan unlimited = {.shards = 1,
                                                 .limit = INT64_MAX,
                                                 .small = MEMORY_SMALL_BYTES,
                                                 .medium = MEMORY_MEDIUM_BYTES,
                                                 .cache = INT64_MAX};

    return a != NULL ? &a->plan : &unlimited;
}

struct memory_shard *memory_account_shard(struct memory_account *a, unsigned shard)
{
    CHECK(a == NULL || shard < a->plan.shards);
    return a != NULL ? &a->shards[shard] : NULL;
}

/* ---- totals ---- */

/* Returns the credits that are unused. */
static size_t memory_sum_lane(const struct memory_account *a, struct memory_view *v,
                              size_t kind, size_t lane)
{
    size_t sum = lane < MEMORY_UNQUEUED ? a->queues[kind][lane].granted : 0, unused = 0;

    for (unsigned i = 0; i < a->plan.shards; i++) {
        const size_t held = a->shards[i].lanes[kind][lane];

        sum += held;
        unused += lane < MEMORY_LARGE && kind < CREDIT_CLASSES
                      ? amount_minus(a->credit, held)
                      : 0;
    }
    v->lanes[kind][lane] = sum;
    v->classes[kind] += sum;
    v->buffers += sum;
    return unused;
}

/* The store's share counts while it is unused, too. The largest item leaves room for the
 * credits and for ordinary charges. An eighth of the limit fits even beside state that
 * was stored under a higher one. */
static struct memory_view memory_view_locked(const struct memory_account *a)
{
    const struct memory_plan *p = &a->plan;
    const size_t store = p->batches * p->shards, slack = p->limit / 32 * 5;
    struct memory_view v = {0};
    size_t taken = 0, promised = 0, capacity;

    for (enum memory_part part = 0; part < MEMORY_PARTS; part++)
        *(memory_part_row(part)->is_persistent ? &v.persistent : &taken) +=
            amount_minus(a->parts[part], part == MEMORY_RECORDS ? store : 0);
    capacity =
        amount_max(amount_minus(p->pool, store + v.persistent), slack + p->limit / 8);
    v.item_max = capacity - amount_max(capacity / 4, slack);
    for (size_t kind = 0; kind < MEMORY_CLASSES; kind++) {
        const struct memory_wait *w = TAILQ_FIRST(&a->queues[kind][MEMORY_HUGE].waits);

        for (size_t lane = 0; lane < MEMORY_LANES; lane++)
            taken += memory_sum_lane(a, &v, kind, lane);
        if (w != NULL && v.lanes[kind][MEMORY_HUGE] == 0)
            promised += amount_min(w->least, v.item_max);
    }
    v.free = amount_minus(capacity, taken + v.buffers);
    v.usable = amount_minus(v.free, promised);
    v.allowed = amount_minus(p->requests * p->shards, v.buffers);
    return v;
}

static struct memory_view memory_view_of(struct memory_account *a)
{
    struct memory_view v;

    a->lock(true);
    v = memory_view_locked(a);
    a->lock(false);
    return v;
}

static size_t memory_view_share(const struct memory_view *v, enum memory_class kind)
{
    return amount_minus(amount_min(v->usable, v->allowed), v->classes[kind]) /
           MEMORY_SHARES;
}

size_t memory_item_max(struct memory_account *a)
{
    return a != NULL ? amount_max(memory_view_of(a).item_max, a->plan.configured_item)
                     : INT64_MAX;
}

size_t memory_seen_item_max(const struct memory_shard *s)
{
    return s != NULL ? amount_max(s->view.item_max, s->account->plan.configured_item)
                     : INT64_MAX;
}

size_t memory_share(const struct memory_shard *s, enum memory_class kind)
{
    return s != NULL ? memory_view_share(&s->view, kind) : INT64_MAX;
}

size_t memory_free(const struct memory_shard *s)
{
    return s != NULL ? s->view.free : INT64_MAX;
}

size_t memory_held(const struct memory_shard *s, enum memory_class kind)
{
    size_t sum = 0;

    for (size_t lane = 0; lane < MEMORY_LANES; lane++)
        sum += s->lanes[kind][lane];
    return sum;
}

size_t memory_wanted(struct memory_account *a, enum memory_class kind)
{
    const struct memory_view v = memory_view_of(a);
    size_t sum = v.usable == 0 ? a->plan.limit : 0;

    for (size_t lane = 0; lane < MEMORY_UNQUEUED; lane++)
        sum += a->queues[kind][lane].wanted;
    return sum;
}

/* ---- parts ---- */

const struct memory_part_row *memory_part_row(enum memory_part part)
{
    static const struct memory_part_row rows[] = {
#define MEMORY_PART(name, label, is_persistent, text) {label, text, is_persistent},
#include "broker/core/shard/memory_parts.def"
#undef MEMORY_PART
    };

    return &rows[part];
}

uint64_t memory_used(struct memory_account *a, enum memory_part part)
{
    if (a == NULL)
        return 0;
    return part == MEMORY_REQUESTS ? memory_view_of(a).buffers : a->parts[part];
}

/* A sixteenth stays free, since new clients soon fill socket buffers. */
uint64_t memory_room(struct memory_account *a, enum memory_part part)
{
    CHECK(memory_part_row(part)->is_persistent);
    if (a == NULL)
        return INT64_MAX;
    const struct memory_view v = memory_view_of(a);

    return amount_max(amount_minus(a->plan.limit / 16, a->parts[part]),
                      amount_min(amount_minus(a->plan.limit / 8 * 3, v.persistent),
                                 amount_minus(v.free, a->plan.limit / 16)));
}

void memory_charge(struct memory_account *a, enum memory_part part, size_t *counted,
                   size_t bytes)
{
    CHECK(part != MEMORY_REQUESTS && part != MEMORY_OTHER);
    if (a != NULL && bytes != *counted)
        CHECK(atomic_fetch_add(&a->parts[part], bytes - *counted) >= *counted);
    *counted = bytes;
}

bool memory_admit(struct memory_account *a, enum memory_part part, size_t *counted,
                  size_t bytes)
{
    if (bytes > *counted && bytes - *counted > memory_room(a, part)) {
        memory_note_refusal(a, part);
        return false;
    }
    memory_charge(a, part, counted, bytes);
    return true;
}

void memory_note_refusal(struct memory_account *a, enum memory_part part)
{
    if (a != NULL)
        a->refusals[part] = true;
}

bool memory_take_refusal(struct memory_account *a, enum memory_part part)
{
    return a != NULL && atomic_exchange(&a->refusals[part], false);
}

void memory_sample(struct memory_account *a, uint64_t bytes)
{
    a->is_exhausted = bytes > a->plan.pool;
    for (enum memory_part part = 0; part < MEMORY_PARTS; part++)
        if (part != MEMORY_SOCKETS && part != MEMORY_OTHER)
            bytes = amount_minus(bytes, memory_used(a, part));
    a->parts[MEMORY_OTHER] = bytes;
}

bool memory_is_exhausted(const struct memory_account *a)
{
    return a != NULL && a->is_exhausted;
}

/* ---- holds ---- */

/* The lane of `h` once it has `total` bytes, with a new item that needs `least`. */
static enum memory_lane memory_lane_of(const struct memory_plan *p,
                                       const struct memory_hold *h, size_t least,
                                       size_t total)
{
    if (h->lane == MEMORY_UNQUEUED)
        return MEMORY_UNQUEUED;
    if (total <= p->medium)
        return total > p->small ? MEMORY_MEDIUM : MEMORY_SMALL;
    if (least > p->large || (h->lane == MEMORY_HUGE && total > p->large))
        return MEMORY_HUGE;
    return least > p->medium || h->lane >= MEMORY_LARGE ? MEMORY_LARGE : MEMORY_MEDIUM;
}

/* It adds first, so that another thread never sees too little. */
static void memory_book(struct memory_shard *s, struct memory_hold *h, size_t least,
                        size_t bytes)
{
    const enum memory_lane lane = memory_lane_of(&s->account->plan, h, least, bytes);
    atomic_size_t *from = &s->lanes[h->kind][h->lane], *to = &s->lanes[h->kind][lane];

    CHECK(*from >= h->bytes);
    if (to != from)
        atomic_store_explicit(to, *to + bytes, memory_order_release);
    atomic_store_explicit(from, *from - h->bytes + (to == from ? bytes : 0),
                          memory_order_release);
    s->view.drift[h->kind] += (int64_t)bytes - (int64_t)h->bytes;
    s->has_freed |= bytes < h->bytes;
    h->bytes = bytes;
    h->lane = lane;
}

void memory_hold_set(struct memory_shard *s, struct memory_hold *h, size_t bytes)
{
    if (s == NULL || bytes == h->bytes) {
        h->bytes = bytes;
        return;
    }
    memory_book(s, h, 0, bytes);
    if ((size_t)llabs(s->view.drift[h->kind]) > s->account->credit)
        s->view = memory_view_of(s->account);
}

/* ---- grants ---- */

static size_t memory_grant_bytes(const struct memory_view *v, const struct memory_wait *w)
{
    return amount_max(w->least, amount_min(w->most, memory_view_share(v, w->hold->kind)));
}

/* Rules 3, 4 and 6. */
static bool memory_fits(const struct memory_account *a, const struct memory_view *v,
                        const struct memory_wait *w)
{
    const size_t held = v->lanes[w->hold->kind][w->lane];
    /* Work memory turns over faster than a sample shows what the heap keeps of it. */
    const size_t weight = w->hold->kind == MEMORY_WORK ? 4 : 1;

    if (w->hold->kind == MEMORY_REPLICATION && held == 0)
        return true;
    if (a->is_exhausted && (w->hold->kind != MEMORY_INPUT || w->lane != MEMORY_SMALL))
        return false;
    if (weight * held + 2 * w->least <= v->usable && w->least <= v->allowed)
        return true;
    if (w->lane == MEMORY_HUGE)
        return held == 0 && (amount_min(w->least, v->item_max) <= v->free || PLANT(74));
    return held == 0 ||
           (w->lane < MEMORY_LARGE && held + w->least <= a->credit * a->plan.shards);
}

static struct memory_queue *memory_queue_of(struct memory_account *a,
                                            const struct memory_wait *w)
{
    return &a->queues[w->hold->kind][w->lane];
}

bool memory_reserve_now(struct memory_shard *s, struct memory_wait *w)
{
    struct memory_hold *h = w->hold;
    struct memory_account *a;
    enum memory_lane lane;
    bool fits;

    CHECK(w->least > 0 && !memory_is_waiting(w) && h->lane != MEMORY_UNQUEUED);
    if (s == NULL) {
        h->bytes += w->bytes = amount_max(w->least, w->most);
        return true;
    }
    a = s->account;
    w->lane = memory_lane_of(&a->plan, h, w->least, h->bytes + w->least);
    if (memory_queue_of(a, w)->wanted > 0)
        return false;
    w->bytes = memory_grant_bytes(&s->view, w);
    lane = memory_lane_of(&a->plan, h, w->least, h->bytes + w->bytes);
    if (lane < MEMORY_LARGE && s->lanes[h->kind][lane] + w->bytes <= a->credit &&
        !a->is_exhausted) {
        memory_book(s, h, w->least, h->bytes + w->bytes);
        return true;
    }
    a->lock(true);
    s->view = memory_view_locked(a);
    w->bytes = memory_grant_bytes(&s->view, w);
    fits = memory_fits(a, &s->view, w);
    if (fits)
        memory_book(s, h, w->least, h->bytes + w->bytes);
    a->lock(false);
    return fits;
}

bool memory_try_reserve(struct memory_shard *s, struct memory_hold *h, size_t bytes)
{
    return memory_reserve_now(s, &(struct memory_wait){.hold = h, .least = bytes});
}

bool memory_reserve(struct memory_shard *s, struct memory_wait *w, int64_t now_ms)
{
    if (memory_reserve_now(s, w))
        return true;
    struct memory_account *a = s->account;

    w->shard = s;
    w->bytes = 0;
    w->is_decided = false;
    w->since_ms = now_ms;
    s->wait_count++;
    a->lock(true);
    TAILQ_INSERT_TAIL(&memory_queue_of(a, w)->waits, w, link);
    memory_queue_of(a, w)->wanted += w->least;
    a->wait_count++;
    a->lock(false);
    return false;
}

/* ---- waits; the static functions need the lock ---- */

/* Moves it from its queue to its shard. */
static void memory_decide(struct memory_shard *s, struct memory_wait *w, size_t bytes)
{
    struct memory_queue *q = memory_queue_of(s->account, w);

    CHECK(!w->is_decided);
    TAILQ_REMOVE(&q->waits, w, link);
    q->wanted -= w->least;
    q->granted += w->bytes = bytes;
    s->account->wait_count--;
    w->is_decided = true;
    if (w->shard != s && TAILQ_EMPTY(&w->shard->decided) && w->shard->wake != NULL)
        w->shard->wake(w->shard->ctx);
    TAILQ_INSERT_TAIL(&w->shard->decided, w, link);
}

static void memory_collect(struct memory_shard *s, struct memory_wait *w)
{
    CHECK(w->is_decided && w->shard == s);
    TAILQ_REMOVE(&s->decided, w, link);
    memory_queue_of(s->account, w)->granted -= w->bytes;
    s->wait_count--;
    w->shard = NULL;
}

/* The oldest of the queues' first waits; with a view, of those that fit. */
static struct memory_wait *memory_oldest(const struct memory_account *a,
                                         const struct memory_view *v)
{
    struct memory_wait *oldest = NULL, *w;

    for (size_t kind = 0; kind < MEMORY_CLASSES; kind++)
        for (size_t lane = 0; lane < MEMORY_UNQUEUED; lane++)
            if ((w = TAILQ_FIRST(&a->queues[kind][lane].waits)) != NULL &&
                (oldest == NULL || w->since_ms < oldest->since_ms) &&
                (v == NULL || memory_fits(a, v, w)))
                oldest = w;
    return oldest;
}

void memory_cancel(struct memory_wait *w)
{
    struct memory_shard *s = w->shard;

    if (s == NULL)
        return;
    s->account->lock(true);
    if (!w->is_decided)
        memory_decide(s, w, 0);
    memory_collect(s, w);
    s->account->lock(false);
    w->bytes = 0;
    s->has_freed = true;
}

void memory_run(struct memory_shard *s, int64_t now_ms)
{
    struct memory_account *a = s->account;
    struct memory_wait *w;

    if (a->wait_count == 0 && s->wait_count == 0 && now_ms - s->view_ms < POLL_MS)
        return;
    s->view_ms = now_ms;
    s->has_freed = false;
    a->lock(true);
    do {
        s->view = memory_view_locked(a);
        if ((w = memory_oldest(a, &s->view)) != NULL)
            memory_decide(s, w, memory_grant_bytes(&s->view, w));
    } while (w != NULL);
    while ((w = memory_oldest(a, NULL)) != NULL &&
           (s->is_stopped || (now_ms - w->since_ms >= MEMORY_WAIT_MS && !PLANT(75))))
        memory_decide(s, w, 0);
    /* A callback may wait again, and another shard may decide that at once. */
    for (size_t left = s->wait_count; left > 0 && (w = TAILQ_FIRST(&s->decided)) != NULL;
         left--) {
        memory_collect(s, w);
        if (w->bytes > 0)
            memory_book(s, w->hold, w->least, w->hold->bytes + w->bytes);
        a->lock(false);
        w->ready(w);
        a->lock(true);
    }
    a->lock(false);
}

void memory_stop(struct memory_shard *s, int64_t now_ms)
{
    s->is_stopped = true;
    memory_run(s, now_ms);
}

void memory_set_wake(struct memory_shard *s, void (*wake)(void *ctx), void *ctx)
{
    s->wake = wake;
    s->ctx = ctx;
}

int64_t memory_deadline(const struct memory_shard *s, int64_t now_ms)
{
    if (s->has_freed && s->account->wait_count > 0)
        return now_ms;
    return s->wait_count > 0 ? now_ms + POLL_MS : INT64_MAX;
}

int64_t memory_oldest_wait_ms(struct memory_account *a)
{
    const struct memory_wait *w;
    int64_t since_ms;

    a->lock(true);
    w = memory_oldest(a, NULL);
    since_ms = w != NULL ? w->since_ms : INT64_MAX;
    a->lock(false);
    return since_ms;
}
