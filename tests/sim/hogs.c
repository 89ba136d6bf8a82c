/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/hogs.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

enum { HOG_CONNECTIONS = 32, HOG_POLL_MS = 250 };

struct hog {
    const struct town *town;
    struct sim_broker *brokers;
    struct prng random;
    struct event next;
    struct sim_broker *at; /* NULL: it holds nothing */
    unsigned life;         /* of that broker */
    moment until;
    struct reservation connections[HOG_CONNECTIONS];
    int64_t count; /* 0: it has caused an emergency stop */
};

static size_t hog_draw_size(struct hog *h, enum memory_lane lane)
{
    struct memory_account *a = h->at->memory->account;
    const struct memory_plan *plan = memory_account_plan(a);
    const uint64_t sizes[] = {0, plan->small, plan->medium, plan->large,
                              memory_item_max(a)};

    return (size_t)chance_range(&h->random,
                                (int64_t)sizes[lane] + (sizes[lane] < sizes[lane + 1]),
                                (int64_t)sizes[lane + 1]);
}

static void hog_reserve(struct hog *h)
{
    const enum memory_class kind =
        (enum memory_class)prng_below(&h->random, MEMORY_REPLICATION);
    const enum memory_lane lane =
        (enum memory_lane)prng_below(&h->random, MEMORY_UNQUEUED);

    h->count = chance_range(&h->random, 1, lane == MEMORY_HUGE ? 3 : HOG_CONNECTIONS);
    for (struct reservation *r = h->connections; r < h->connections + h->count; r++) {
        const size_t bytes = hog_draw_size(h, lane);
        const int64_t shard = chance_range(&h->random, 0, h->town->swarm->shards - 1);

        *r = reservation_of(h->at->memory, (unsigned)shard, kind, NULL);
        reservation_ask(r, bytes, chance_one_in(&h->random, 2) ? bytes : SIZE_MAX,
                        sim_broker_now(h->at).mono_ms);
    }
}

static void hog_begin(struct hog *h)
{
    struct sim_broker *b =
        &h->brokers[chance_range(&h->random, 0, h->town->swarm->brokers - 1)];
    const int64_t ms = chance_one_in(&h->random, 50) ? MEMORY_WAIT_MS + 5000
                                                     : chance_log(&h->random, 10, 4000);

    if (b->life != BROKER_UP || h->town->resting)
        return;
    h->at = b;
    h->life = b->lives;
    h->until = h->town->world->now + ms * MILLISECOND;
    h->count = 0;
    if (chance_one_in(&h->random, 20))
        memory_sample(b->memory->account,
                      memory_account_plan(b->memory->account)->pool + 1);
    else
        hog_reserve(h);
    note(h->town->world, b->number + 1, "memory is taken", h->count, ms, 0);
    sim_broker_wake(b);
}

static void hog_end(struct hog *h)
{
    if (h->at->life != BROKER_DOWN && h->at->lives == h->life) {
        for (int64_t i = 0; i < h->count; i++)
            reservation_return(&h->connections[i]);
        if (h->count == 0)
            memory_sample(h->at->memory->account, 0);
        sim_broker_wake(h->at);
    }
    h->at = NULL;
}

static void hog_on_step(struct event *e)
{
    struct hog *h = container_of(e, struct hog, next);
    struct world *w = h->town->world;
    const moment poll = w->now + HOG_POLL_MS * MILLISECOND;

    if (h->at == NULL)
        hog_begin(h);
    else if (w->now >= h->until || h->town->resting)
        hog_end(h);
    if (h->at != NULL)
        world_set(w, e, h->until < poll ? h->until : poll);
    else
        world_set(w, e, w->now + chance_log(&h->random, 100, 10000) * MILLISECOND);
}

struct hog *hog_new(const struct town *town, struct sim_broker *brokers, int number,
                    uint64_t seed)
{
    struct hog *h = must_zalloc(sizeof *h);

    h->town = town;
    h->brokers = brokers;
    h->random = world_stream(seed, "hog", number);
    h->next.run = hog_on_step;
    world_set(town->world, &h->next, chance_range(&h->random, 10, 5000) * MILLISECOND);
    return h;
}
