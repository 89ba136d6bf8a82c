/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/hogs.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

enum { FIRST = 50000, SIZE_LEAST = 100000, SIZE_MOST = 900000, POLL_MS = 20 };

struct hog {
    const struct town *town;
    struct sim_broker *brokers;
    struct prng random;
    struct event next;
    struct sim_broker *at; /* where it holds something, NULL: nowhere */
    unsigned life, shard;  /* there */
    struct seat seat;
    struct claim claim;
    size_t size, has; /* of a message */
};

static void again(struct hog *h, int64_t least_ms, int64_t most_ms)
{
    world_set(h->town->world, &h->next,
              h->town->world->now +
                  chance_log(&h->random, least_ms, most_ms) * MILLISECOND);
}

static int64_t now_ms(const struct hog *h)
{
    return sim_broker_now(h->at).mono_ms;
}

static void go_away(struct hog *h)
{
    struct intake *i = &h->at->shards[h->shard].door.intake;

    intake_drop(i, &h->claim);
    intake_hold(i, &h->seat, 0);
    sim_broker_wake(h->at);
    h->at = NULL;
    again(h, 10, 1000);
}

static void call(struct hog *h)
{
    const struct swarm *s = h->town->swarm;
    struct sim_broker *b = &h->brokers[chance_range(&h->random, 0, s->brokers - 1)];

    again(h, 10, 1000);
    if (b->life != BROKER_UP || b->stopping || h->town->resting)
        return;
    h->at = b;
    h->life = b->lives;
    h->shard = (unsigned)chance_range(&h->random, 0, s->shards - 1);
    h->size = (size_t)chance_range(&h->random, SIZE_LEAST, SIZE_MOST);
    h->has = 0;
    h->seat = (struct seat){.finished = chance_one_in(&h->random, 2) ? h->size : 0};
    h->claim = (struct claim){.seat = &h->seat, .by_peer = chance_one_in(&h->random, 2)};
}

/* The beginning of a message says how large it is. */
static void begin(struct hog *h, struct intake *i)
{
    h->has = h->claim.bytes;
    intake_hold(i, &h->seat, h->has);
    intake_drop(i, &h->claim);
    again(h, 1, 5);
}

/* Some more of the message arrives, or nothing for a while; the rest of it perhaps never.
 */
static void send_on(struct hog *h, struct intake *i)
{
    size_t piece = (size_t)chance_log(&h->random, 1000, FIRST);

    if (piece > h->size - h->has)
        piece = h->size - h->has;
    CHECK(h->claim.bytes >= piece);
    h->has += piece;
    intake_hold(i, &h->seat, h->has);
    intake_arrived(i, &h->claim, h->size - h->has, now_ms(h));
    if (h->has == h->size || chance_one_in(&h->random, 100))
        go_away(h);
    else
        again(h, 1, chance_one_in(&h->random, 20) ? 10000 : 5);
}

static void on_next(struct event *e)
{
    struct hog *h = container_of(e, struct hog, next);
    struct intake *i;

    if (h->at != NULL && (h->at->life == BROKER_DOWN || h->at->lives != h->life))
        h->at = NULL; /* its memory went with the process */
    if (h->at == NULL) {
        call(h);
        return;
    }
    i = &h->at->shards[h->shard].door.intake;
    if (h->town->resting || h->seat.holds == h->size) {
        go_away(h);
        return;
    }
    h->claim.begun = h->has > 0;
    if (h->claim.by_peer && h->has == 0) {
        if (intake_claim(i, &h->claim, SEAT_FIRST, FIRST, now_ms(h)))
            begin(h, i);
        else
            again(h, POLL_MS, POLL_MS);
    } else if (!intake_claim(i, &h->claim, h->size - h->has, h->size - h->has,
                             now_ms(h))) {
        again(h, POLL_MS, POLL_MS);
    } else if (h->claim.by_peer) {
        send_on(h, i);
    } else { /* the answer is there, and is not taken */
        intake_hold(i, &h->seat, h->size);
        intake_drop(i, &h->claim);
        again(h, 1, 10000);
    }
}

struct hog *hog_new(const struct town *town, struct sim_broker *brokers, int number,
                    uint64_t seed)
{
    struct hog *h = must_zalloc(sizeof *h);

    h->town = town;
    h->brokers = brokers;
    h->random = world_stream(seed, "hog", number);
    h->next.run = on_next;
    again(h, 10, 1000);
    return h;
}
