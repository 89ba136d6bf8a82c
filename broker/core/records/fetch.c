/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/fetch.h"

#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/threshold.h"

THRESHOLD(PARKED_MAX, 20000, 8);
THRESHOLD(ROOM_LEAST, 1088 * 1024, 256); /* a batch of the default max.message.bytes */

enum { WAIT_MAX_MS = 3600000 };
/* Places beyond PARKED_MAX that only replicas may take. A follower whose fetch does not
 * wait sends the next one at once. */
THRESHOLD(PARKED_REPLICAS_RESERVE, 4096, 64);

static void round_over(struct fetch *f);

static void one_done(struct fetch *f)
{
    CHECK(f->away > 0);
    if (--f->away == 0)
        round_over(f);
}

static void on_read_here(struct fetch_group *g)
{
    one_done(g->fetch);
}

static void on_read_there(struct fetch_group *g)
{
    errand_return(g->node, &g->errand);
}

static void run_away(struct node *n, struct errand *e)
{
    struct fetch_group *g = container_of(e, struct fetch_group, errand);

    if (fetch_read(n, g))
        errand_return(n, e);
}

static void come_home(struct node *n, struct errand *e)
{
    one_done(container_of(e, struct fetch_group, errand)->fetch);
}

/* Who is served first: by the golden ratio, so that rounds begin far from each other,
 * also those of one asker among many. */
static size_t first_of(uint64_t turn, size_t count)
{
    return ((turn * UINT64_C(0x9e3779b97f4a7c15)) >> 32) % count;
}

static void read_group(struct fetch *f, struct fetch_group *g, size_t budget)
{
    struct node *n = f->node;

    f->away++;
    g->budget = budget;
    if (g->shard == n->o.shard) {
        g->done = on_read_here;
        if (fetch_read(n, g))
            one_done(f);
    } else {
        g->done = on_read_there;
        g->errand = (struct errand){.run = run_away, .back = come_home};
        errand_send(n, g->shard, &g->errand);
    }
}

static void read_all(struct fetch *f)
{
    uint64_t turn = f->node->records->fetches++;
    size_t slots = 0, slot = 0;

    for (size_t i = 0; i < f->group_count; i++)
        slots += f->groups[i].count;
    f->first_slot = slots > 0 ? first_of(turn, slots) : 0;
    f->away = 1; /* so that the last one is the end of this loop */
    for (size_t i = 0; i < f->group_count; i++) {
        struct fetch_group *g = &f->groups[i];
        const bool has_first = f->first_slot >= slot && f->first_slot < slot + g->count;

        g->first = has_first ? f->first_slot - slot : first_of(turn, g->count);
        slot += g->count;
        read_group(f, g, f->allowance.bytes / f->group_count);
    }
    one_done(f);
}

/* What some shards have left of their bytes goes to those for which they were too few.
 * False if that is nothing. */
static bool read_again(struct fetch *f)
{
    size_t left = f->allowance.bytes, cut = 0;
    bool again = false;

    for (size_t i = 0; i < f->group_count; i++) {
        const struct fetch_group *g = &f->groups[i];

        cut += g->cut;
        if (!g->cut)
            left -= g->found < left ? g->found : left;
    }
    f->away = 1;
    for (size_t i = 0; i < f->group_count; i++) {
        struct fetch_group *g = &f->groups[i];

        if (!g->cut || g->budget >= left / cut)
            continue;
        again = true;
        fetch_read_release(g);
        read_group(f, g, left / cut);
    }
    if (again)
        one_done(f);
    return again;
}

static void on_allowed(struct allowance *a)
{
    struct fetch *f = container_of(a, struct fetch, allowance);

    if (f->node->stopping) {
        timer_stop(f->node, &f->deadline);
        request_refuse(f->request, STATUS_SHUTTING_DOWN, NULL);
        return;
    }
    for (size_t i = 0; i < f->count; i++)
        f->parts[i].is_same = false; /* nobody watched them meanwhile */
    read_all(f);
}

static bool fetch_begin_unclaimed_read(struct fetch *f)
{
    struct records *r = f->node->records;
    /* Each shard reads at least one batch. */
    const size_t bytes = ROOM_LEAST * (f->group_count > 0 ? f->group_count : 1);

    if (r->unclaimed_bytes > 0 && !f->node->stopping &&
        r->unclaimed_bytes + bytes > memory_account_plan(f->node->o.memory)->cache)
        return false;
    r->unclaimed_bytes += f->unclaimed_bytes = bytes;
    return true;
}

static void fetch_end_unclaimed_read(struct fetch *f)
{
    f->node->records->unclaimed_bytes -= f->unclaimed_bytes;
    f->unclaimed_bytes = 0;
}

static bool fetches_admit_unclaimed(struct node *n)
{
    struct fetch *f = TAILQ_FIRST(&n->records->unclaimed_waiting);

    if (f == NULL || !fetch_begin_unclaimed_read(f))
        return false;
    TAILQ_REMOVE(&n->records->unclaimed_waiting, f, ready_link);
    on_allowed(&f->allowance);
    return true;
}

/* False: on_allowed will go on. */
static bool is_allowed(struct fetch *f, size_t most)
{
    struct wire *w = f->node->o.wire;

    f->allowance = (struct allowance){.request = request_carrier(f->request),
                                      .least = most < ROOM_LEAST ? most : ROOM_LEAST,
                                      .most = most,
                                      .bytes = most,
                                      .ready = on_allowed};
    return w->allow == NULL || f->allowance.request == NULL || w->allow(w, &f->allowance);
}

/* A fetch of 0 bytes is given one batch, so it needs an allowance, too. */
static size_t fetch_room_wanted(const struct fetch *f)
{
    return f->bytes_max > 0 ? f->bytes_max : 1;
}

/* Neither this broker's own requests nor other brokers ever wait for an allowance. */
static bool fetch_is_unclaimed(const struct fetch *f)
{
    return !f->replica &&
           (f->allowance.request == NULL || f->allowance.request->peer >= 0);
}

void fetch_round(struct fetch *f)
{
    struct records *r = f->node->records;

    if (!is_allowed(f, fetch_room_wanted(f)))
        return;
    if (!fetch_is_unclaimed(f) ||
        (TAILQ_EMPTY(&r->unclaimed_waiting) && fetch_begin_unclaimed_read(f)))
        read_all(f);
    else
        TAILQ_INSERT_TAIL(&r->unclaimed_waiting, f, ready_link);
}

static bool is_enough(const struct fetch *f)
{
    bool failed = f->refused;
    size_t found = 0;

    for (size_t i = 0; i < f->group_count; i++) {
        found += f->groups[i].found;
        failed |= f->groups[i].failed;
    }
    return failed || found >= f->bytes_min || found >= f->bytes_max ||
           fetch_is_over_quota(f);
}

/* The partitions have enough, but the answer has no room for it: waiting would not help.
 */
static bool is_cut(const struct fetch *f)
{
    size_t pending = 0;
    bool cut = false;

    for (size_t i = 0; i < f->group_count; i++) {
        pending += f->groups[i].pending;
        cut |= f->groups[i].cut;
    }
    return cut &&
           (f->bytes_min <= 1 || pending >= f->bytes_min || pending >= f->bytes_max);
}

static void fetch_release_all(struct fetch *f)
{
    for (size_t i = 0; i < f->group_count; i++)
        fetch_read_release(&f->groups[i]);
}

/* Trim a consumer's records and charge them to its quota. False: the quota does not cover
 * them yet; they are released, and on_allowed starts another round. */
static bool fetch_charge(struct fetch *f)
{
    struct request *carrier = request_carrier(f->request);
    const size_t bytes = fetch_trim(f, f->allowance.bytes);

    if (carrier == NULL || bytes == 0)
        return true;
    carrier->used.fetched = bytes;
    if (is_allowed(f, fetch_room_wanted(f)))
        return true;
    carrier->used.fetched = 0;
    fetch_release_all(f);
    return false;
}

static void note_shards(struct fetch *f)
{
    for (size_t i = 0; i < f->group_count; i++) {
        const struct fetch_group *g = &f->groups[i];
        size_t found = 0;

        for (size_t j = 0; j < g->count; j++)
            found += g->parts[j]->read.bytes > 0;
        request_used_shard(f->request, g->shard, found);
    }
}

static void round_over(struct fetch *f)
{
    struct node *n = f->node;
    const size_t parked_max = PARKED_MAX + (f->replica ? PARKED_REPLICAS_RESERVE : 0);
    const bool enough =
        f->last || n->stopping || n->records->parked_count >= parked_max || is_enough(f);

    if (!enough && read_again(f))
        return;
    fetch_end_unclaimed_read(f);
    if (enough || is_cut(f)) {
        if (!f->replica && !fetch_charge(f))
            return;
        timer_stop(n, &f->deadline);
        note_shards(f);
        if (f->replica)
            fetch_answer_replica(f);
        else
            fetch_answer(f);
        return;
    }
    fetch_release_all(f);
    is_allowed(f, 0);
    fetch_park(f);
}

/* Time is over. If a round is under way it is the last one. */
static void on_deadline(struct node *n, struct timer *t)
{
    struct fetch *f = container_of(t, struct fetch, deadline);

    f->last = true;
    fetch_wake(f);
}

void fetches_run(struct node *n)
{
    struct fetch *f;

    while ((f = TAILQ_FIRST(&n->records->ready)) != NULL) {
        fetch_unpark(f);
        fetch_round(f);
    }
    while (fetches_admit_unclaimed(n))
        continue;
}

void fetches_stop(struct node *n)
{
    struct fetch *f;

    while (fetches_admit_unclaimed(n))
        continue;
    while ((f = TAILQ_FIRST(&n->records->parked)) != NULL) {
        fetch_unpark(f);
        timer_stop(n, &f->deadline);
        request_refuse(f->request, STATUS_SHUTTING_DOWN, NULL);
    }
}

struct fetch *fetch_new(struct node *n, struct request *r, uint32_t bytes_max)
{
    const int64_t most = config_number(n->o.config, CONFIG_CONNECTION_BYTES);
    struct fetch *f = request_alloc(r, sizeof *f);

    if (f == NULL)
        return NULL;
    f->request = r;
    f->node = n;
    f->bytes_max = bytes_max < most ? bytes_max : (size_t)most;
    f->deadline.fire = on_deadline;
    return f;
}

void fetch_start(struct fetch *f, int64_t wait_ms)
{
    struct node *n = f->node;

    f->last = wait_ms <= 0 || f->count == 0; /* nobody would ever wake it */
    if (!f->last)
        timer_set(n, &f->deadline,
                  n->now.mono_ms + (wait_ms < WAIT_MAX_MS ? wait_ms : WAIT_MAX_MS));
    fetch_round(f);
}

void handle_fetch(struct node *n, struct request *r)
{
    const Leat__FetchRequest *q = REQUEST_AS(Leat__FetchRequest, r);
    struct fetch *f = fetch_new(n, r, q->max_bytes);

    if (f != NULL) {
        f->bytes_min = q->min_bytes;
        f->rack = q->rack;
        f->read_committed = q->read_committed;
        f->wants_previous_epoch = q->wants_previous_epoch;
    }
    if (f == NULL || !fetch_plan(n, f))
        request_refuse_memory(r);
    else
        fetch_start(f, q->max_wait_ms);
}
