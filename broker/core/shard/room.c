/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/room.h"

#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(SMALL_BYTES, 32 * 1024, 64);

struct room_client {
    struct {
        uint64_t round, bytes;
    } held[ROOM_ROUNDS];
    TAILQ_HEAD(, room_wait) waits; /* in the order in which they came */
    TAILQ_ENTRY(room_client) link; /* if any wait */
    size_t name_len;
    uint8_t name[];
};

void room_init(struct room *r)
{
    *r = (struct room){.oldest = 1, .round = 1};
    map_init(&r->clients);
    TAILQ_INIT(&r->waiting);
}

void room_release(struct room *r)
{
    struct room_client *c;

    CHECK(TAILQ_EMPTY(&r->waiting));
    for (size_t i = 0; (c = map_next(&r->clients, &i));)
        free(c);
    map_release(&r->clients);
}

/* The present round is over once it has taken a good part of what is free, when the
 * journal has let go of everything, or when somebody waits for a release. */
static void end_round(struct room *r)
{
    const struct room_state *now = &r->state;

    if (r->taken == 0 || r->round - r->oldest + 1 == ROOM_ROUNDS ||
        (r->taken < now->free / 4 && now->released < now->written &&
         TAILQ_EMPTY(&r->waiting)))
        return;
    r->marks[r->round % ROOM_ROUNDS] = now->written;
    r->round++;
    r->taken = 0;
}

static void drop_released_rounds(struct room *r)
{
    while (r->oldest < r->round &&
           r->marks[r->oldest % ROOM_ROUNDS] <= r->state.released) {
        r->oldest++;
        r->exhausted = false;
    }
}

void room_look(struct room *r, struct room_state now)
{
    if (now.released != r->state.released || now.free > r->state.free ||
        now.small_memory > r->state.small_memory || now.memory > r->state.memory)
        r->exhausted = false;
    r->state = now;
    drop_released_rounds(r); /* the present one cannot end while all are in use */
    end_round(r);
    drop_released_rounds(r);
}

static uint64_t held(const struct room *r, const struct room_client *c)
{
    uint64_t sum = 0;

    for (int i = 0; i < ROOM_ROUNDS; i++)
        if (c->held[i].round >= r->oldest)
            sum += c->held[i].bytes;
    return sum;
}

static void hold(struct room *r, struct room_client *c, uint64_t bytes)
{
    const unsigned i = r->round % ROOM_ROUNDS;

    if (c->held[i].round != r->round)
        c->held[i].bytes = 0;
    c->held[i].round = r->round;
    c->held[i].bytes += bytes;
    r->taken += bytes;
}

static struct room_client *client_of(struct room *r, struct bytes name)
{
    struct room_client *c = map_get(&r->clients, name);

    if (c != NULL)
        return c;
    c = must_zalloc(sizeof *c + name.len);
    TAILQ_INIT(&c->waits);
    c->name_len = name.len;
    memcpy(c->name, name.data, name.len);
    CHECK(map_put(&r->clients, (struct bytes){c->name, c->name_len}, c));
    return c;
}

static bool take(struct room *r, struct room_client *c, struct room_wait *w)
{
    struct room_state *s = &r->state;
    const uint64_t has = held(r, c);
    const uint64_t bytes = w->bytes - (w->bytes > s->memory ? w->later_bytes : 0);

    if ((w->bytes <= SMALL_BYTES ? s->small_memory : s->memory) == 0) {
        r->lacks_memory = true;
        return false;
    }
    if (s->free == 0 || (has > 0 && has + bytes > s->free))
        return false;
    hold(r, c, bytes);
    w->bytes -= bytes;
    s->free = amount_minus(s->free, bytes);
    s->memory = amount_minus(s->memory, bytes);
    s->small_memory = amount_minus(s->small_memory, bytes);
    return true;
}

bool room_enter(struct room *r, struct room_wait *w)
{
    struct room_client *c = client_of(r, w->client);

    CHECK(w->of == NULL);
    if (TAILQ_EMPTY(&c->waits)) {
        if ((w->later_bytes > 0 && w->bytes > r->state.memory) ||
            (r->lacks_memory && w->bytes > SMALL_BYTES && !TAILQ_EMPTY(&r->waiting)))
            r->exhausted = false; /* room_next decides, in the order of their turns */
        else if (take(r, c, w))
            return true;
        TAILQ_INSERT_TAIL(&r->waiting, c, link);
    }
    w->of = c;
    TAILQ_INSERT_TAIL(&c->waits, w, link);
    return false;
}

struct room_wait *room_next(struct room *r)
{
    struct room_client *c;

    if (r->exhausted)
        return NULL;
    r->lacks_memory = false;
    TAILQ_FOREACH (c, &r->waiting, link) {
        struct room_wait *w = TAILQ_FIRST(&c->waits);

        if (!take(r, c, w))
            continue;
        if (w->bytes == 0)
            room_leave(r, w);
        if (!TAILQ_EMPTY(&c->waits)) {
            TAILQ_REMOVE(&r->waiting, c, link);
            TAILQ_INSERT_TAIL(&r->waiting, c, link);
        }
        return w;
    }
    r->exhausted = true;
    return NULL;
}

struct room_wait *room_any(const struct room *r)
{
    struct room_client *c = TAILQ_FIRST(&r->waiting);

    return c != NULL ? TAILQ_FIRST(&c->waits) : NULL;
}

void room_leave(struct room *r, struct room_wait *w)
{
    struct room_client *c = w->of;

    CHECK(c != NULL);
    TAILQ_REMOVE(&c->waits, w, link);
    w->of = NULL;
    r->exhausted = false; /* who comes next may want less */
    if (TAILQ_EMPTY(&c->waits))
        TAILQ_REMOVE(&r->waiting, c, link);
}

void room_tidy(struct room *r)
{
    struct room_client *c;

    for (size_t i = 0; (c = map_next(&r->clients, &i));) {
        if (!TAILQ_EMPTY(&c->waits) || held(r, c) > 0)
            continue;
        map_remove(&r->clients, (struct bytes){c->name, c->name_len});
        free(c);
    }
}
