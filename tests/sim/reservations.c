/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/reservations.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

struct sim_memory *sim_memory_new(struct memory_plan plan)
{
    struct sim_memory *m = must_zalloc(sizeof *m);

    m->account = memory_account_new(plan, NULL);
    TAILQ_INIT(&m->waits);
    return m;
}

size_t sim_memory_held(const struct sim_memory *m, enum memory_class kind)
{
    size_t bytes = 0;

    for (unsigned i = 0; i < memory_account_plan(m->account)->shards; i++)
        bytes += memory_held(memory_account_shard(m->account, i), kind);
    return bytes;
}

struct reservation reservation_of(struct sim_memory *m, unsigned shard,
                                  enum memory_class kind,
                                  void (*ready)(struct reservation *r))
{
    return (struct reservation){.memory = m,
                                .shard = memory_account_shard(m->account, shard),
                                .ready = ready,
                                .hold.kind = kind};
}

static void reservation_count(struct reservation *r, size_t bytes)
{
    if (r->is_waiting)
        TAILQ_REMOVE(&r->memory->waits, r, link);
    r->is_waiting = false;
    r->memory->held[r->hold.kind] += bytes - r->bytes;
    if (r->hold.lane == MEMORY_UNQUEUED)
        r->memory->unqueued += bytes - r->bytes;
    r->bytes = bytes;
}

static void reservation_on_ready(struct memory_wait *w)
{
    struct reservation *r = container_of(w, struct reservation, wait);

    CHECK(r->is_waiting);
    CHECK(w->bytes == 0 || (w->least <= w->bytes && w->bytes <= w->most));
    reservation_count(r, w->bytes);
    if (r->ready != NULL)
        r->ready(r);
}

bool reservation_ask(struct reservation *r, size_t least, size_t most, int64_t now_ms)
{
    reservation_return(r);
    r->since_ms = now_ms;
    r->wait = (struct memory_wait){
        .hold = &r->hold, .least = least, .most = most, .ready = reservation_on_ready};
    if (memory_reserve(r->shard, &r->wait, now_ms)) {
        CHECK(least <= r->wait.bytes && r->wait.bytes <= most);
        reservation_count(r, r->wait.bytes);
        return true;
    }
    r->is_waiting = true;
    TAILQ_INSERT_TAIL(&r->memory->waits, r, link);
    return false;
}

void reservation_charge(struct reservation *r, size_t bytes)
{
    reservation_return(r);
    r->hold.lane = MEMORY_UNQUEUED;
    memory_hold_set(r->shard, &r->hold, bytes);
    reservation_count(r, bytes);
}

void reservation_return(struct reservation *r)
{
    memory_cancel(&r->wait);
    memory_hold_set(r->shard, &r->hold, 0);
    reservation_count(r, 0);
    r->hold.lane = MEMORY_SMALL;
}
