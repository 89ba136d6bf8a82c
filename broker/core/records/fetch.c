/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/fetch.h"

#include "broker/core/settings/config.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/threshold.h"

THRESHOLD(PARKED_MAX, 20000, 8);
THRESHOLD(RESERVE_LEAST, 64 * 1024, 64); /* the smallest cold read; in the small lane */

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
    size_t slots = 0, slot;

    for (size_t i = 0; i < f->group_count; i++)
        slots += f->groups[i].count;
    slot = slots > 0 ? first_of(turn, slots) : 0;
    f->away = 1; /* so that the last one is the end of this loop */
    for (size_t i = 0; i < f->group_count; i++) {
        struct fetch_group *g = &f->groups[i];

        if (slot < g->count)
            f->first_group = i;
        g->first = slot < g->count ? slot : first_of(turn, g->count);
        slot -= g->count; /* wraps behind the first group */
        read_group(f, g, f->allowance.bytes / f->group_count);
    }
    one_done(f);
}

/* Each group with records gets at least what its lead needs, while the bytes last. */
static void fetch_read_by_need(struct fetch *f)
{
    size_t left = f->allowance.bytes, groups = 0;

    for (size_t i = 0; i < f->group_count; i++)
        groups += f->groups[i].lead != NULL;
    f->away = 1;
    for (size_t i = f->first_group; groups > 0; i++) {
        struct fetch_group *g = &f->groups[i % f->group_count];
        size_t budget;

        if (g->lead == NULL)
            continue;
        budget = amount_min(amount_max(left / groups--, g->lead->need), left);
        left -= budget;
        read_group(f, g, budget);
    }
    one_done(f);
}

/* What some shards have left of their bytes goes to those for which they were too few.
 * False if that is nothing. */
static bool read_again(struct fetch *f)
{
    size_t left = f->allowance.bytes, cut = 0;

    for (size_t i = 0; i < f->group_count; i++) {
        const struct fetch_group *g = &f->groups[i];

        cut += g->cut;
        left = amount_minus(left, g->cut ? g->budget : g->found);
    }
    if (cut == 0 || left < cut)
        return false;
    f->away = 1;
    for (size_t i = 0; i < f->group_count; i++) {
        struct fetch_group *g = &f->groups[i];

        if (!g->cut)
            continue;
        fetch_read_release(g);
        read_group(f, g, g->budget + left / cut);
    }
    one_done(f);
    return true;
}

static void fetch_release_all(struct fetch *f)
{
    for (size_t i = 0; i < f->group_count; i++)
        fetch_read_release(&f->groups[i]);
}

static void fetch_refuse(struct fetch *f, enum status status)
{
    fetch_release_all(f);
    memory_hold_set(node_memory(f->node), &f->hold, 0);
    timer_stop(f->node, &f->deadline);
    request_refuse(f->request, status, NULL);
}

static void on_allowed(struct allowance *a)
{
    struct fetch *f = container_of(a, struct fetch, allowance);

    if (f->node->stopping) {
        fetch_refuse(f, STATUS_SHUTTING_DOWN);
        return;
    }
    for (size_t i = 0; i < f->count; i++)
        f->parts[i].is_same = false; /* nobody watched them meanwhile */
    (f->lead != NULL ? fetch_read_by_need : read_all)(f);
}

static void fetch_on_memory(struct memory_wait *w)
{
    struct fetch *f = container_of(w, struct fetch, wait);

    MARK("an internal fetch waits for memory");
    f->allowance.bytes = amount_min(w->bytes, w->most);
    if (w->bytes == 0 && !f->node->stopping) /* HTTP would report the end of the topic */
        fetch_refuse(f, STATUS_REQUEST_TIMED_OUT);
    else
        on_allowed(&f->allowance);
}

/* The wire would not make it wait: it is this broker's own, or relayed by another. */
static bool fetch_is_internal(const struct fetch *f)
{
    return !f->replica &&
           (f->allowance.request == NULL || f->allowance.request->peer >= 0);
}

/* `most` 0 returns the reservation. False: on_allowed will go on. */
static bool fetch_reserve(struct fetch *f, size_t least, size_t most)
{
    struct node *n = f->node;
    struct allowance *a = &f->allowance;

    a->least = least;
    a->most = a->bytes = most;
    a->is_unmetered = f->lead != NULL; /* a quota must not cut the lead's batch */
    if (!fetch_is_internal(f))
        return n->o.wire->allow == NULL || a->request == NULL ||
               n->o.wire->allow(n->o.wire, a);
    memory_hold_set(node_memory(n), &f->hold, 0);
    f->wait = (struct memory_wait){&f->hold, amount_max(least, RESERVE_LEAST), most,
                                   .ready = fetch_on_memory};
    if (most > 0 && !memory_reserve(node_memory(n), &f->wait, n->now.mono_ms))
        return false;
    a->bytes = amount_min(f->hold.bytes, most);
    return true;
}

void fetch_round(struct fetch *f)
{
    /* A fetch of 0 bytes is given one batch, too. */
    const size_t most = amount_max(f->bytes_max, 1);

    if (fetch_reserve(f, amount_min(most, RESERVE_LEAST), most))
        read_all(f);
}

/* False: the lead has its records. The need grows with each call, so the round ends. */
static bool fetch_retry_lead(struct fetch *f)
{
    struct fetch_part *lead = NULL;

    for (size_t i = 0; i < f->group_count && lead == NULL; i++)
        lead = f->groups[(f->first_group + i) % f->group_count].lead;
    if (lead == NULL || lead->need <= f->need)
        return false;
    f->lead = lead;
    f->need = lead->need;
    for (size_t i = 0; i < f->group_count; i++)
        if (f->groups[i].lead != NULL)
            fetch_read_release(&f->groups[i]);
    if (PLANT(76))
        f->allowance.bytes = f->need;
    if (f->need <= f->allowance.bytes || fetch_reserve(f, f->need, f->need))
        fetch_read_by_need(f);
    return true;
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

/* Charge a consumer's records to its quota. False: the quota does not cover them yet;
 * they are released, and on_allowed starts another round. */
static bool fetch_charge(struct fetch *f)
{
    struct request *carrier = f->allowance.request;
    const size_t most = amount_max(f->bytes_max, 1);
    size_t bytes = 0;

    if (fetch_is_internal(f))
        return PLANT(77) || fetch_reserve(f, 0, 0);
    for (size_t i = 0; i < f->group_count; i++)
        bytes += f->groups[i].found;
    carrier->used.fetched = bytes;
    if (bytes == 0 || fetch_reserve(f, amount_min(bytes, most), most))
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

static void fetch_on_lease_confirmed(struct node *n, struct errand *e)
{
    struct fetch *f = container_of(e, struct fetch, lease.errand);

    f->has_confirmed_lease = true;
    if (n->stopping)
        fetch_refuse(f, STATUS_SHUTTING_DOWN);
    else
        fetch_round(f);
}

/* False: another round follows. */
static bool fetch_confirm_lease(struct fetch *f)
{
    bool is_beyond = false;

    for (size_t i = 0; i < f->count && !f->has_confirmed_lease; i++)
        is_beyond |=
            f->parts[i].is_beyond &&
            (f->parts[i].diverges || f->parts[i].status == STATUS_OFFSET_OUT_OF_RANGE);
    if (!is_beyond || lease_confirm(f->node, &f->lease, fetch_on_lease_confirmed))
        return true;
    fetch_release_all(f);
    fetch_reserve(f, 0, 0);
    return false;
}

static void round_over(struct fetch *f)
{
    struct node *n = f->node;
    const size_t parked_max = PARKED_MAX + (f->replica ? PARKED_REPLICAS_RESERVE : 0);
    const bool enough =
        f->last || n->stopping || n->records->parked_count >= parked_max || is_enough(f);

    if ((!n->stopping && fetch_retry_lead(f)) || (!enough && read_again(f)))
        return;
    f->lead = NULL;
    f->need = 0;
    if (enough || is_cut(f)) {
        if (!f->replica && (!fetch_confirm_lease(f) || !fetch_charge(f)))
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
    fetch_reserve(f, 0, 0);
    fetch_park(f);
}

/* Time is over. If a round is under way it is the last one. */
static void on_deadline(struct node *n, struct timer *t)
{
    struct fetch *f = container_of(t, struct fetch, deadline);

    f->last = true;
    fetch_wake(f);
}

void fetch_end_wait(struct request *r)
{
    struct fetch *f = r->work;

    if (f != NULL)
        on_deadline(f->node, &f->deadline);
}

void fetches_run(struct node *n)
{
    struct fetch *f;

    while ((f = TAILQ_FIRST(&n->records->ready)) != NULL) {
        fetch_unpark(f);
        fetch_round(f);
    }
}

void fetches_stop(struct node *n)
{
    struct fetch *f;

    while ((f = TAILQ_FIRST(&n->records->parked)) != NULL) {
        fetch_unpark(f);
        fetch_refuse(f, STATUS_SHUTTING_DOWN);
    }
}

struct fetch *fetch_new(struct node *n, struct request *r, uint32_t bytes_max)
{
    const int64_t most = config_number(n->o.config, CONFIG_CONNECTION_BYTES);
    struct fetch *f = request_alloc(r, sizeof *f);

    if (f == NULL)
        return NULL;
    r->work = f;
    f->request = r;
    f->node = n;
    f->bytes_max = bytes_max < most ? bytes_max : (size_t)most;
    f->allowance = (struct allowance){.request = request_carrier(r), .ready = on_allowed};
    f->hold.kind = MEMORY_WORK;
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
