/* SPDX-License-Identifier: Apache-2.0
 *
 * What `leat cluster balance` and `leat topic replicate` share: reading the cluster,
 * showing a plan (balance_plan.h), starting its moves and watching them. The controller
 * keeps the moves, so they go on when the tool ends. Functions that return an int return
 * an exit code, and have printed the reason unless it is EXIT_DONE. */
#pragma once

#include "broker/core/balance/balance_plan.h"
#include "tools/leat/cli/command.h"
#include "tools/leat/output/output.h"
#include "tools/leat/cmd/placement/partition.h"

struct move_plan {
    int64_t rate; /* of --rate, in bytes per second; 0: no limit */
    leat_reply *broker_rows, *partition_rows;
    /* Those that are active and not draining, the one with the fewest replicas first. */
    struct balance_broker brokers[BALANCE_BROKERS_MAX];
    size_t broker_count;
    /* Two parallel arrays. Each target begins as what the partition has or moves to. */
    struct balance_partition *partitions;
    const leat_partition_row **rows;
    size_t count;
};

/* Reads --rate, the brokers, and the partitions of these topics; of all with `count` 0,
 * the groups' topic only with `internal`. Release the plan whatever is returned. */
int move_plan_read(struct invocation *i, struct move_plan *plan,
                   const char *const *topics, size_t count, bool internal);
void move_plan_release(struct move_plan *plan);

/* Refuses if a partition is being moved, has no leader, or has a replica on a broker that
 * is down or draining. */
int move_plan_check(struct invocation *i, const struct move_plan *plan);
/* Prints the planned moves, asks, and starts them; with --watch it waits for them. */
int move_plan_run(struct invocation *i, const struct move_plan *plan);

/* Sends each target that is changed or being moved to, at the plan's rate. */
int move_plan_send(struct invocation *i, const struct move_plan *plan);
/* Tells how much is left to move; with --watch until nothing is. */
int move_plan_watch(struct invocation *i);
