/* SPDX-License-Identifier: Apache-2.0
 *
 * Work for other shards, and requests on their way there and back. */
#include "broker/core/shard/node_state.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

static void send_to(struct node *n, unsigned shard, struct errand *e)
{
    if (shard != n->o.shard) {
        n->o.wire->post(n->o.wire, shard, e);
        return;
    }
    e->link = NULL;
    *n->errands_last = e;
    n->errands_last = &e->link;
}

void errand_send(struct node *n, unsigned shard, struct errand *e)
{
    e->home = n->o.shard;
    e->next = e->run;
    send_to(n, shard, e);
}

void errand_return(struct node *n, struct errand *e)
{
    e->next = e->back;
    send_to(n, e->home, e);
}

struct member_copy {
    struct errand errand;
    size_t offset, size; /* in struct node */
    uint8_t value[];
};

static void errand_copy_on_shard(struct node *n, struct errand *e)
{
    const struct member_copy *copy = container_of(e, struct member_copy, errand);

    memcpy((uint8_t *)n + copy->offset, copy->value, copy->size);
    errand_return(n, e);
}

static void errand_copy_on_return(struct node *n, struct errand *e)
{
    free(container_of(e, struct member_copy, errand));
}

void errand_copy_to_shards(struct node *n, const void *member, size_t size)
{
    const size_t offset = (size_t)((const uint8_t *)member - (const uint8_t *)n);

    CHECK(n->o.shard == 0 && offset < sizeof *n && size <= sizeof *n - offset);
    for (unsigned shard = 1; shard < n->o.shards; shard++) {
        struct member_copy *copy = must_alloc(sizeof *copy + size);

        *copy = (struct member_copy){
            {.run = errand_copy_on_shard, .back = errand_copy_on_return}, offset, size};
        memcpy(copy->value, member, size);
        errand_send(n, shard, &copy->errand);
    }
}

void node_errand(struct node *n, struct errand *e, struct instant now)
{
    n->now = now;
    e->next(n, e);
}

void node_run_errands(struct node *n)
{
    while (n->errands != NULL) {
        struct errand *e = n->errands;

        n->errands = e->link;
        if (n->errands == NULL)
            n->errands_last = &n->errands;
        e->next(n, e);
    }
}

static void arrive(struct node *n, struct errand *e)
{
    struct request *r = container_of(e, struct request, errand);

    r->node = n;
    request_at_work = r;
    if (n->stopping)
        request_refuse(r, STATUS_SHUTTING_DOWN, NULL);
    else
        r->run(n, r);
    request_at_work = NULL;
}

static void come_home(struct node *n, struct errand *e)
{
    struct request *r = container_of(e, struct request, errand);

    r->node = n;
    r->away = false;
    request_finish(r);
}

void request_travel(struct node *n, struct request *r,
                    void (*run)(struct node *n, struct request *r))
{
    request_travel_to(n, 0, r, run);
}

void request_travel_to(struct node *n, unsigned shard, struct request *r,
                       void (*run)(struct node *n, struct request *r))
{
    if (n->o.shard == shard) {
        run(n, r);
        return;
    }
    r->away = true;
    r->run = run;
    r->errand.run = arrive;
    r->errand.back = come_home;
    errand_send(n, shard, &r->errand);
}

unsigned node_shard_of(const struct uuid *topic_id, int32_t partition, unsigned shards)
{
    /* Neighbours go to different shards, and topics begin at different ones. */
    return shards == 1 ? 0 : (topic_id->id[0] + (unsigned)partition) % shards;
}

/* ---- barriers ------------------------------------------------------------------------
 */

static void pass(struct node *n, struct errand *e)
{
    errand_return(n, e);
}

static void passed(struct node *n, struct errand *e)
{
    struct barrier *b = container_of(e, struct barrier_leg, errand)->barrier;

    CHECK(b->away > 0);
    if (--b->away == 0)
        b->done(b);
}

size_t barrier_bytes(const struct node *n)
{
    return sizeof(struct barrier) + n->o.shards * sizeof(struct barrier_leg);
}

void barrier_start(struct node *n, struct barrier *b)
{
    b->away = n->o.shards - 1;
    if (b->away == 0) {
        b->done(b);
        return;
    }
    for (unsigned shard = 1; shard < n->o.shards; shard++) {
        b->legs[shard] = (struct barrier_leg){{.run = pass, .back = passed}, b};
        errand_send(n, shard, &b->legs[shard].errand);
    }
}
