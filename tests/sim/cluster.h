/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulated brokers on a network, without the oracle, for programs that have their own
 * checks. A broker that cannot start aborts the program. */
#pragma once

#include "tests/sim/broker.h"

struct sim_cluster {
    struct world world;
    struct swarm swarm;
    struct net *net;
    struct broker_hooks hooks;
    struct sim_broker brokers[BROKERS_MAX];
};

/* Starts `swarm->brokers` brokers. `c` is zeroed, must not move, and is never released.
 */
void sim_cluster_start(struct sim_cluster *c, const struct swarm *swarm, uint64_t seed);
void sim_cluster_pass(struct sim_cluster *c, moment time);
