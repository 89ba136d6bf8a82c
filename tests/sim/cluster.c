/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/cluster.h"

#include "proto/base/check.h"

#include <stdio.h>
#include <stdlib.h>

static void cluster_deliver(void *ctx, int broker, unsigned way, struct request *r)
{
    sim_broker_deliver(&((struct sim_cluster *)ctx)->brokers[broker], way, r);
}

static bool cluster_is_up(void *ctx, int broker, unsigned *life)
{
    const struct sim_broker *b = &((struct sim_cluster *)ctx)->brokers[broker];

    *life = b->lives;
    return b->life == BROKER_UP && !b->stopping;
}

static bool cluster_has_power(void *ctx, int broker)
{
    return !((struct sim_cluster *)ctx)->brokers[broker].dark;
}

static bool cluster_is_paused(void *ctx, int party)
{
    return party < BROKERS_MAX &&
           ((struct sim_cluster *)ctx)->brokers[party].life == BROKER_PAUSED;
}

static void cluster_ignore_event(void *ctx, struct sim_broker *b)
{
}

static void cluster_ignore_vote(void *ctx, struct sim_broker *b, const struct request *r)
{
}

static void cluster_on_broken(void *ctx, struct sim_broker *b, const char *why)
{
    fprintf(stderr, "broker %d: %s\n", b->number + 1, why);
    abort();
}

void sim_cluster_start(struct sim_cluster *c, const struct swarm *swarm, uint64_t seed)
{
    const struct net_options net = {.latency = swarm->latency_us * MICROSECOND,
                                    .deliver = cluster_deliver,
                                    .is_up = cluster_is_up,
                                    .has_power = cluster_has_power,
                                    .is_paused = cluster_is_paused,
                                    .ctx = c};

    sim_first_id = !swarm->zero;
    world_init(&c->world, seed);
    c->swarm = *swarm;
    c->net = net_new(&c->world, seed, &net);
    c->hooks = (struct broker_hooks){.turned = cluster_ignore_event,
                                     .promises = cluster_ignore_event,
                                     .voted = cluster_ignore_vote,
                                     .died = cluster_ignore_event,
                                     .started = cluster_ignore_event,
                                     .wiped = cluster_ignore_event,
                                     .broken = cluster_on_broken,
                                     .ctx = c};
    for (int i = 0; i < swarm->brokers; i++) {
        struct sim_broker *b = &c->brokers[i];

        *b = (struct sim_broker){.world = &c->world,
                                 .net = c->net,
                                 .swarm = &c->swarm,
                                 .hooks = &c->hooks,
                                 .number = i};
        sim_broker_init(b, seed);
        sim_broker_start(b);
    }
}

void sim_cluster_pass(struct sim_cluster *c, moment time)
{
    const moment end = c->world.now + time;

    while (c->world.now < end)
        CHECK(world_step(&c->world));
}
