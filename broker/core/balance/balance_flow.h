/* SPDX-License-Identifier: Apache-2.0
 *
 * Evens out how many items the brokers hold, with the fewest changes: a minimum-cost flow
 * with convex loads, solved by successive shortest paths. Pure.
 *
 * The graph has the brokers as nodes. There is an edge from A to B if some item on A may
 * move to B. Its cost is 1 for leaving an original broker for another one, -1 for the
 * reverse, and otherwise 0. Moving one item along each edge of a path takes load from the
 * path's first broker to its last. Brokers are numbered from 0. */
#pragma once

#include "broker/core/balance/balance_plan.h"

/* A set of distinct brokers. */
struct flow_set {
    uint8_t brokers[BALANCE_REPLICAS_MAX];
    uint8_t count;
};

/* The replicas of a partition, or its leader. */
struct flow_item {
    struct flow_set now;      /* changed in place */
    struct flow_set original; /* brokers that cost nothing */
    struct flow_set allowed;  /* brokers that it may move to; empty: all */
    bool keeps_original;      /* it never leaves an original broker */
};

bool flow_set_has(const struct flow_set *set, size_t broker);

/* `loads` has what each broker holds besides the items. `racks` gives each broker's rack
 * as a number below `brokers`, or is NULL; no move spreads an item over racks less
 * evenly. Each item must start on a cheapest set among those that it can reach. Items
 * are picked from all over the array, so neighbours rarely move together. */
void flow_even_out(struct flow_item *items, size_t count, size_t brokers,
                   const size_t *racks, const int64_t *loads);
