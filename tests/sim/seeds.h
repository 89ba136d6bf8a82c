/* SPDX-License-Identifier: Apache-2.0
 *
 * The command line of the scripted simulations:
 * FIRST..LAST [--log faults|full] [--first-id 0] [--plant Mn] */
#pragma once

#include "tests/sim/cluster.h"

struct seed_options {
    const char *log_mode; /* "", "faults" or "full" */
    bool has_broker_zero;
};

/* Runs in a process of its own, which it ends with status 1 at a violation. */
typedef void seed_runner(uint64_t seed, const struct seed_options *o);

/* Returns the program's exit status. */
int seeds_main(int argc, char **argv, seed_runner *run);
/* Applies --log, and sets the hook `logged` to seeds_print_event. */
void seeds_set_log(struct sim_cluster *c, const struct seed_options *o);
void seeds_print_event(void *ctx, struct sim_broker *b, int level, const char *event,
                       const char *text);
