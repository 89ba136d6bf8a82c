/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/affinity.h"

#include "proto/base/check.h"

/* The first choice comes soon, as many connections do not live long; those that live long
 * move at most once in so many requests. */
enum { PATIENCE_FIRST = 4, PATIENCE_MAX = 256, CHANCE = 3 };

static void halve(struct affinity *a)
{
    for (unsigned i = 0; i < AFFINITY_SHARDS; i++)
        a->used[i] /= 2;
}

/* An eighth of its batches fewer must cross, and more than chance would explain. */
static unsigned choose(const struct affinity *a, unsigned here)
{
    unsigned best = here, all = 0;

    for (unsigned i = 0; i < AFFINITY_SHARDS; i++) {
        all += a->used[i];
        if (a->used[i] > a->used[best])
            best = i;
    }
    return (unsigned)(a->used[best] - a->used[here]) > all / 8 + CHANCE ? best : here;
}

unsigned affinity_note(struct affinity *a, uint64_t shards, unsigned here)
{
    unsigned best;

    CHECK(here < AFFINITY_SHARDS);
    for (; shards != 0; shards &= shards - 1) {
        const unsigned shard = (unsigned)__builtin_ctzll(shards);

        if (++a->used[shard] == UINT8_MAX)
            halve(a);
    }
    if (a->patience == 0)
        a->patience = PATIENCE_FIRST;
    if (++a->requests < a->patience)
        return here;
    a->requests = 0;
    if (a->patience < PATIENCE_MAX)
        a->patience *= 2;
    best = choose(a, here);
    halve(a); /* what was long ago counts less and less */
    return best;
}
