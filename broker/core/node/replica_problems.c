/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * Problems that follow from the state of one replica, looked at once a second. */
#include "broker/core/node/inner.h"

#include "broker/core/settings/config.h"

#include <inttypes.h>

/* This broker's metadata may lag its leader's for a moment. */
static bool replica_keeps_trimmed_records(const struct node *n, const struct partition *p)
{
    return p->refused_start > log_start(p->log) &&
           n->now.mono_ms - p->refused_ms >=
               config_number(n->o.config, CONFIG_BROKER_SESSION);
}

void node_forget_replica_problems(struct node *n, const struct topic *topic,
                                  struct partition *p)
{
    char place[PROBLEM_PLACE];

    if (!p->has_problems)
        return;
    p->has_problems = false;
    node_name_partition(place, topic, p->number);
    problem_end(n, PROBLEM_DELETION_REFUSED, place);
    problem_end(n, PROBLEM_TRANSACTION_UNKNOWN, place);
}

void node_report_replica_problems(struct node *n, const struct topic *topic,
                                  struct partition *p)
{
    const struct transaction_range *unknown =
        transactions_first_unknown(log_transactions(p->log));
    const bool keeps = replica_keeps_trimmed_records(n, p);
    char place[PROBLEM_PLACE];

    if (unknown == NULL && !keeps) {
        node_forget_replica_problems(n, topic, p);
        return;
    }
    p->has_problems = true;
    node_name_partition(place, topic, p->number);
    if (keeps)
        problem_begin(n, PROBLEM_DELETION_REFUSED, place,
                      "offsets %" PRId64 " to %" PRId64, log_start(p->log),
                      p->refused_start - 1);
    else
        problem_end(n, PROBLEM_DELETION_REFUSED, place);
    if (unknown != NULL)
        problem_begin(n, PROBLEM_TRANSACTION_UNKNOWN, place,
                      "producer %" PRId64 ", offsets %" PRId64 " to %" PRId64,
                      unknown->producer_id, unknown->first, unknown->marker - 1);
    else
        problem_end(n, PROBLEM_TRANSACTION_UNKNOWN, place);
}
