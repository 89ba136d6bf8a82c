/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/laggard.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/sim/page.h"

#include <stdlib.h>

struct laggard {
    struct client client;
    struct page page;
    struct event jump;
};

struct slow_read {
    struct event arrival;
    struct oracle *oracle;
    struct slice lent;
};

/* Without the epoch of the record before it, only offset 0 is certain to be in a log that
 * may be led uncleanly. In other logs an offset is certain only from the leader on that
 * wrote the record before it: a deposed one may end earlier, and not know. */
static void laggard_on_jump(struct event *e)
{
    struct laggard *l = container_of(e, struct laggard, jump);
    struct client *c = &l->client;
    const struct town *t = c->town;
    const int topic = (int)chance_range(&c->random, 0, t->swarm->topics - 1);
    const int32_t partition =
        (int32_t)chance_range(&c->random, 0, t->swarm->partitions - 1);
    const int64_t end = oracle_committed(t->oracle, c->topics[topic].id, partition);
    int64_t offset;

    page_end(&l->page);
    world_set(t->world, e,
              t->world->now + chance_log(&c->random, 100, 1500) * MILLISECOND);
    if (t->resting || !c->topics[topic].known) {
        if (!t->resting)
            client_refresh(c);
        return;
    }
    page_init(&l->page, c, topic, partition);
    /* Large answers wait their turn among hogs, for longer than S18 allows. */
    l->page.is_greedy = t->swarm->hogs == 0;
    offset =
        topic == swarm_unclean_topic(t->swarm) ? 0 : chance_range(&c->random, 0, end);
    page_begin_at(&l->page, offset, 0);
    l->page.first_leader_epoch =
        oracle_epoch_before(t->oracle, c->topics[topic].id, partition, offset);
}

void laggard_new(struct town *town, int number, uint64_t seed)
{
    struct laggard *l = must_zalloc(sizeof *l);

    client_init(&l->client, town, number, seed);
    page_init(&l->page, &l->client, 0, 0);
    l->jump.run = laggard_on_jump;
    world_set(town->world, &l->jump, town->world->now + 3 * SECOND);
}

static void laggard_on_arrival(struct event *e)
{
    struct slow_read *r = container_of(e, struct slow_read, arrival);
    uint8_t *bytes = must_alloc(r->lent.len);
    const enum simdisk_sent sent = simdisk_loan_read(&r->lent, bytes);

    free(bytes);
    if (sent == SIMDISK_OVERWRITTEN)
        oracle_violation(r->oracle, "S23",
                         "a slow reader gets other bytes than were lent");
    slice_release(&r->lent);
    free(r);
}

void laggard_read_slowly(struct town *town, struct prng *random, const struct slice *lent)
{
    struct slow_read *r = must_zalloc(sizeof *r);

    r->arrival.run = laggard_on_arrival;
    r->oracle = town->oracle;
    r->lent = (struct slice){.buf = buf_ref(lent->buf), .len = lent->len};
    world_set(town->world, &r->arrival,
              town->world->now + chance_range(random, 1, 16000) * MILLISECOND);
}
