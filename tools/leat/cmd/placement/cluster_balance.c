/* SPDX-License-Identifier: Apache-2.0
 *
 * leat cluster balance and leat topic replicate: many moves from one plan. */
#include "tools/leat/cli/change.h"
#include "tools/leat/cmd/placement/move_plan.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cli/session.h"

#include <string.h>

static bool balance_is_under_way(const struct move_plan *plan)
{
    for (size_t at = 0; at < plan->count; at++)
        if (partition_is_moving(plan->rows[at]))
            return true;
    return false;
}

/* A plan needs a cluster at rest, so the moves under way are shown, or given a new rate.
 */
static int balance_follow_moves(struct invocation *i, const struct move_plan *plan)
{
    int code = EXIT_DONE;

    if (change_is_dry_run(i))
        return move_plan_check(i, plan);
    say(i->output, "moves are in progress, so nothing new is planned");
    if (flag_given(i, "rate"))
        code = move_plan_send(i, plan);
    return code == EXIT_DONE ? move_plan_watch(i) : code;
}

int run_cluster_balance(struct invocation *i)
{
    struct move_plan plan;
    int code;

    if (flag_given(i, "cancel"))
        return partition_cancel_all(i);
    code = move_plan_read(i, &plan, NULL, 0, true);
    if (code == EXIT_DONE && balance_is_under_way(&plan)) {
        code = balance_follow_moves(i, &plan);
    } else if (code == EXIT_DONE && (code = move_plan_check(i, &plan)) == EXIT_DONE) {
        balance_plan(plan.brokers, plan.broker_count, plan.partitions, plan.count, 0);
        code = move_plan_run(i, &plan);
    }
    move_plan_release(&plan);
    return code;
}

static int replicate_check(struct invocation *i, const struct move_plan *plan,
                           int64_t factor)
{
    if ((size_t)factor > plan->broker_count)
        return fail(i->output, EXIT_REFUSED,
                    "replication factor %d is not possible: %zu %s up and not draining",
                    (int)factor, plan->broker_count,
                    plural(plan->broker_count, "broker is", "brokers are"));
    for (size_t at = 0; at < plan->count; at++) {
        const leat_partition_row *row = plan->rows[at];

        if (row->internal)
            return fail(i->output, EXIT_REFUSED,
                        "%s is controlled by the setting internal.replication.factor",
                        row->topic);
        if (factor < row->min_in_sync)
            return fail(i->output, EXIT_REFUSED,
                        "%s needs %d replicas in sync; lower that first: 'leat topic set "
                        "%s min.insync.replicas=%d'",
                        row->topic, row->min_in_sync, row->topic, (int)factor);
    }
    return move_plan_check(i, plan);
}

static bool replicate_has_duplicate(const struct invocation *i)
{
    for (unsigned a = 0; a < i->argument_count; a++)
        for (unsigned b = 0; b < a; b++)
            if (strcmp(i->arguments[a], i->arguments[b]) == 0)
                return true;
    return false;
}

int run_topic_replicate(struct invocation *i)
{
    struct move_plan plan;
    int64_t factor;
    int code;

    if (!flag_number(i, "replication", 0, 1, BALANCE_REPLICAS_MAX, &factor))
        return EXIT_USAGE;
    if (factor == 0 || flag_given(i, "all") == (i->argument_count > 0) ||
        replicate_has_duplicate(i))
        return fail(i->output, EXIT_USAGE,
                    "name each topic once, or --all, and the number of replicas: leat "
                    "topic replicate orders -r 3");
    code =
        move_plan_read(i, &plan, i->arguments, i->argument_count, i->argument_count > 0);
    if (code == EXIT_DONE)
        code = replicate_check(i, &plan, factor);
    if (code == EXIT_DONE) {
        balance_plan(plan.brokers, plan.broker_count, plan.partitions, plan.count,
                     (size_t)factor);
        code = move_plan_run(i, &plan);
    }
    move_plan_release(&plan);
    return code;
}
