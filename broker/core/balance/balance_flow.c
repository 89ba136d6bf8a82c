/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/balance/balance_flow.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

enum { COSTS = 3, NO_EDGE = 2, UNREACHED = INT32_MAX, BROKERS = BALANCE_BROKERS_MAX };

struct flow_edge {
    int32_t items[COSTS]; /* that could take it, by cost + 1 */
    size_t cursor;        /* where the search for such an item goes on */
};

struct flow {
    struct flow_item *items;
    size_t count, brokers;
    size_t stride; /* of searches; coprime to `count` */
    const size_t *racks;
    int64_t loads[BROKERS];
    struct flow_edge *edges; /* by source, then by destination */
    /* The cheapest paths from one broker. A distance is cost * BROKERS + edges: among
     * paths of equal cost the shortest one is valid also if it moves an item twice. */
    int32_t distance[BROKERS];
    size_t previous[BROKERS];
};

bool flow_set_has(const struct flow_set *set, size_t broker)
{
    for (size_t i = 0; i < set->count; i++)
        if (set->brokers[i] == broker)
            return true;
    return false;
}

static size_t flow_count_in_rack(const struct flow *f, const struct flow_set *set,
                                 size_t broker)
{
    size_t count = 0;

    for (size_t i = 0; i < set->count; i++)
        count += f->racks[set->brokers[i]] == f->racks[broker];
    return count;
}

/* Of moving the item from one of its brokers to `to`; NO_EDGE if it may not. */
static int flow_move_cost(const struct flow *f, const struct flow_item *item, size_t from,
                          size_t to)
{
    const bool leaves_original = flow_set_has(&item->original, from);

    if (flow_set_has(&item->now, to) || (leaves_original && item->keeps_original) ||
        (item->allowed.count > 0 && !flow_set_has(&item->allowed, to)))
        return NO_EDGE;
    if (f->racks != NULL && f->racks[from] != f->racks[to] &&
        flow_count_in_rack(f, &item->now, to) >= flow_count_in_rack(f, &item->now, from))
        return NO_EDGE;
    return (int)leaves_original - (int)flow_set_has(&item->original, to);
}

/* Adds the item to loads and edges (`by` 1), or takes it out (-1). */
static void flow_count_item(struct flow *f, const struct flow_item *item, int32_t by)
{
    const size_t choices = item->allowed.count > 0 ? item->allowed.count : f->brokers;

    for (size_t i = 0; i < item->now.count; i++) {
        const size_t from = item->now.brokers[i];

        f->loads[from] += by;
        for (size_t k = 0; k < choices; k++) {
            const size_t to = item->allowed.count > 0 ? item->allowed.brokers[k] : k;
            const int cost = flow_move_cost(f, item, from, to);

            if (cost != NO_EDGE)
                f->edges[from * f->brokers + to].items[cost + 1] += by;
        }
    }
}

static int flow_edge_cost(const struct flow *f, size_t from, size_t to)
{
    const struct flow_edge *e = &f->edges[from * f->brokers + to];
    int cost = -1;

    while (cost != NO_EDGE && e->items[cost + 1] == 0)
        cost++;
    return cost;
}

/* Bellman-Ford. Only cheapest paths are ever taken, so no cycle has a negative cost. */
static void flow_find_paths(struct flow *f, size_t source)
{
    bool is_due[BROKERS] = {false}, has_changed = true;

    for (size_t b = 0; b < f->brokers; b++)
        f->distance[b] = UNREACHED;
    f->distance[source] = 0;
    is_due[source] = true;
    for (size_t pass = 0; has_changed; pass++) {
        CHECK(pass <= f->brokers);
        has_changed = false;
        for (size_t from = 0; from < f->brokers; from++) {
            for (size_t to = 0; is_due[from] && to < f->brokers; to++) {
                const int cost = flow_edge_cost(f, from, to);
                const int32_t distance = f->distance[from] + cost * BROKERS + 1;

                if (cost == NO_EDGE || distance >= f->distance[to])
                    continue;
                f->distance[to] = distance;
                f->previous[to] = from;
                is_due[to] = has_changed = true;
            }
            is_due[from] = false;
        }
    }
}

/* The least loaded broker to which a path improves the loads, or leaves them as even and
 * undoes a change; `source` if there is none. */
static size_t flow_choose_sink(const struct flow *f, size_t source)
{
    size_t sink = source;

    for (size_t b = 0; b < f->brokers; b++) {
        const int64_t gap = f->loads[source] - f->loads[b];

        if (f->distance[b] == UNREACHED || gap < 1 || (gap == 1 && f->distance[b] >= 0))
            continue;
        if (f->loads[b] < f->loads[sink] ||
            (f->loads[b] == f->loads[sink] && f->distance[b] < f->distance[sink]))
            sink = b;
    }
    return sink;
}

static struct flow_item *flow_find_item(struct flow *f, size_t from, size_t to)
{
    struct flow_edge *e = &f->edges[from * f->brokers + to];
    const int cost = flow_edge_cost(f, from, to);

    CHECK(cost != NO_EDGE);
    for (size_t tried = 0;; tried++) {
        struct flow_item *item = &f->items[e->cursor];

        CHECK(tried < f->count);
        e->cursor = (e->cursor + f->stride) % f->count;
        if (flow_set_has(&item->now, from) && flow_move_cost(f, item, from, to) == cost)
            return item;
    }
}

static void flow_take_path(struct flow *f, size_t source, size_t sink)
{
    struct flow_item *movers[BROKERS]; /* by the broker that each moves to */

    for (size_t to = sink; to != source; to = f->previous[to])
        movers[to] = flow_find_item(f, f->previous[to], to);
    for (size_t to = sink; to != source; to = f->previous[to]) {
        struct flow_item *item = movers[to];

        CHECK(!flow_set_has(&item->now, to));
        flow_count_item(f, item, -1);
        for (size_t i = 0; i < item->now.count; i++)
            if (item->now.brokers[i] == f->previous[to])
                item->now.brokers[i] = (uint8_t)to;
        flow_count_item(f, item, 1);
    }
}

/* Relieves the most loaded broker until none can be; false if nothing was moved. */
static bool flow_run_round(struct flow *f)
{
    bool is_done[BROKERS] = {false}, has_moved = false;

    for (size_t left = f->brokers; left > 0;) {
        size_t source = f->brokers, sink;

        for (size_t b = f->brokers; b-- > 0;)
            if (!is_done[b] && (source == f->brokers || f->loads[b] > f->loads[source]))
                source = b;
        flow_find_paths(f, source);
        sink = flow_choose_sink(f, source);
        if (sink == source) {
            is_done[source] = true;
            left--;
        } else {
            flow_take_path(f, source, sink);
            has_moved = true;
        }
    }
    return has_moved;
}

/* Near the golden ratio, so that any number of steps covers the array evenly. */
static size_t flow_choose_stride(size_t count)
{
    for (size_t stride = count * 618 / 1000 + 1;; stride++) {
        size_t a = stride, b = count;

        while (b != 0) {
            const size_t rest = a % b;

            a = b;
            b = rest;
        }
        if (a == 1)
            return stride;
    }
}

void flow_even_out(struct flow_item *items, size_t count, size_t brokers,
                   const size_t *racks, const int64_t *loads)
{
    struct flow f = {.items = items, .count = count, .brokers = brokers, .racks = racks};

    CHECK(brokers > 0 && brokers <= BROKERS);
    if (count == 0)
        return;
    f.stride = flow_choose_stride(count);
    f.edges = must_zalloc(brokers * brokers * sizeof *f.edges);
    for (size_t i = 0; i < brokers * brokers; i++)
        f.edges[i].cursor = i * count / (brokers * brokers);
    for (size_t b = 0; b < brokers; b++)
        f.loads[b] = loads[b];
    for (size_t i = 0; i < count; i++)
        flow_count_item(&f, &items[i], 1);
    while (flow_run_round(&f))
        continue;
    free(f.edges);
}
