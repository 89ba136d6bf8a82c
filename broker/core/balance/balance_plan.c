/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/balance/balance_plan.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "broker/core/balance/balance_flow.h"

#include <stdlib.h>
#include <string.h>

enum { BROKERS = BALANCE_BROKERS_MAX };

/* Brokers are named by their index in `brokers`. */
struct planner {
    const struct balance_broker *brokers;
    size_t broker_count;
    size_t racks[BROKERS]; /* the first broker of the same rack */
    /* What the partitions that stay as they are put on each broker. */
    int64_t fixed_replicas[BROKERS], fixed_leaders[BROKERS];
    int64_t loads[BROKERS];  /* while the first sets are chosen */
    struct flow_item *items; /* the replicas of all other partitions, */
    size_t *partition_of;    /* and which partition each item is */
    size_t count;
};

static size_t planner_find_broker(const struct planner *p, int32_t id)
{
    size_t b = 0;

    while (b < p->broker_count && p->brokers[b].id != id)
        b++;
    return b;
}

static void planner_number_racks(struct planner *p)
{
    for (size_t b = 0; b < p->broker_count; b++) {
        const char *rack = p->brokers[b].rack;

        p->racks[b] = rack[0] != '\0' ? 0 : b;
        while (strcmp(p->brokers[p->racks[b]].rack, rack) != 0)
            p->racks[b]++;
    }
}

static void planner_add_partition(struct planner *p, struct balance_partition *partition,
                                  size_t index)
{
    struct flow_set set = {0};

    CHECK(partition->count > 0 && partition->count <= BALANCE_REPLICAS_MAX);
    partition->target_count = partition->count;
    for (size_t i = 0; i < partition->count; i++) {
        const size_t b = planner_find_broker(p, partition->replicas[i]);

        partition->target[i] = partition->replicas[i];
        if (b < p->broker_count) {
            set.brokers[set.count++] = (uint8_t)b;
            p->loads[b]++;
        }
    }
    if (set.count == partition->count) {
        p->partition_of[p->count] = index;
        p->items[p->count++] = (struct flow_item){.original = set};
        return;
    }
    for (size_t i = 0; i < set.count; i++) {
        p->fixed_replicas[set.brokers[i]]++;
        p->fixed_leaders[set.brokers[i]] +=
            p->brokers[set.brokers[i]].id == partition->replicas[0];
    }
}

/* The item's next broker: in the rack that has the fewest so far, then one that has a
 * replica already, then the least loaded. */
static size_t planner_choose_broker(const struct planner *p, const struct flow_item *item,
                                    const size_t *in_rack)
{
    size_t best = p->broker_count, best_rank = SIZE_MAX;

    for (size_t b = 0; b < p->broker_count; b++) {
        const size_t rank = 2 * in_rack[p->racks[b]] + !flow_set_has(&item->original, b);

        if (flow_set_has(&item->now, b) ||
            (item->allowed.count > 0 && !flow_set_has(&item->allowed, b)))
            continue;
        if (rank < best_rank || (rank == best_rank && p->loads[b] < p->loads[best])) {
            best = b;
            best_rank = rank;
        }
    }
    CHECK(best < p->broker_count);
    return best;
}

/* A cheapest set of the right size that satisfies the racks. */
static void planner_choose_first_set(struct planner *p, struct flow_item *item,
                                     size_t replication)
{
    const size_t wanted = replication > 0 ? replication : item->original.count;
    size_t in_rack[BROKERS] = {0};

    item->keeps_original = replication >= item->original.count;
    if (item->keeps_original)
        item->now = item->original;
    else if (replication > 0)
        item->allowed = item->original;
    for (size_t i = 0; i < item->original.count && !item->keeps_original; i++)
        p->loads[item->original.brokers[i]]--;
    for (size_t i = 0; i < item->now.count; i++)
        in_rack[p->racks[item->now.brokers[i]]]++;
    while (item->now.count < wanted) {
        const size_t b = planner_choose_broker(p, item, in_rack);

        item->now.brokers[item->now.count++] = (uint8_t)b;
        in_rack[p->racks[b]]++;
        p->loads[b]++;
    }
}

/* Replicas that stay keep their order; new ones take the places of those that go. */
static void planner_restore_order(struct flow_item *item)
{
    struct flow_set ordered = {0};
    size_t next = 0; /* in `now`: no new replica before it is without a place */

    for (size_t i = 0; ordered.count < item->now.count; i++) {
        if (i < item->original.count &&
            flow_set_has(&item->now, item->original.brokers[i])) {
            ordered.brokers[ordered.count++] = item->original.brokers[i];
            continue;
        }
        while (next < item->now.count &&
               flow_set_has(&item->original, item->now.brokers[next]))
            next++;
        if (next < item->now.count)
            ordered.brokers[ordered.count++] = item->now.brokers[next++];
    }
    item->now = ordered;
}

/* The choice of who is at `place`, among the replicas from there on. */
static struct flow_item planner_make_choice(const struct flow_item *item, size_t place)
{
    struct flow_item choice = {.now = {{item->now.brokers[place]}, 1}};

    /* Where the old one is gone, every choice is a change. */
    if (place < item->original.count &&
        item->original.brokers[place] == item->now.brokers[place])
        choice.original = choice.now;
    for (size_t i = place; i < item->now.count; i++)
        choice.allowed.brokers[choice.allowed.count++] = item->now.brokers[i];
    return choice;
}

static bool planner_has_place(const struct flow_item *item, size_t place, size_t leader)
{
    return place == 0 || (place < item->now.count && item->now.brokers[0] == leader);
}

/* Evens out who is first (`place` 0) in all partitions, or who is second (1) in those of
 * `leader`. */
static void planner_even_out_place(struct planner *p, size_t place, size_t leader,
                                   struct flow_item *choices)
{
    static const int64_t none[BROKERS];
    size_t count = 0;

    for (size_t i = 0; i < p->count; i++)
        if (planner_has_place(&p->items[i], place, leader))
            choices[count++] = planner_make_choice(&p->items[i], place);
    flow_even_out(choices, count, p->broker_count, NULL,
                  place == 0 ? p->fixed_leaders : none);
    for (size_t i = 0; i < p->count; i++) {
        uint8_t *order = p->items[i].now.brokers;
        size_t at = place;

        if (!planner_has_place(&p->items[i], place, leader))
            continue;
        while (order[at] != choices->now.brokers[0])
            at++;
        order[at] = order[place];
        order[place] = (choices++)->now.brokers[0];
    }
}

void balance_plan(const struct balance_broker *brokers, size_t broker_count,
                  struct balance_partition *partitions, size_t count, size_t replication)
{
    struct planner p = {.brokers = brokers, .broker_count = broker_count};
    struct flow_item *choices = must_alloc((count + 1) * sizeof *choices);

    CHECK(broker_count > 0 && broker_count <= BROKERS);
    CHECK(replication <= broker_count && replication <= BALANCE_REPLICAS_MAX);
    p.items = must_alloc((count + 1) * sizeof *p.items);
    p.partition_of = must_alloc((count + 1) * sizeof *p.partition_of);
    planner_number_racks(&p);
    for (size_t i = 0; i < count; i++)
        planner_add_partition(&p, &partitions[i], i);
    for (size_t i = 0; i < p.count; i++)
        planner_choose_first_set(&p, &p.items[i], replication);
    flow_even_out(p.items, p.count, broker_count, p.racks, p.fixed_replicas);
    for (size_t i = 0; i < p.count; i++)
        planner_restore_order(&p.items[i]);
    planner_even_out_place(&p, 0, 0, choices);
    for (size_t leader = 0; leader < broker_count; leader++)
        planner_even_out_place(&p, 1, leader, choices);
    for (size_t i = 0; i < p.count; i++) {
        struct balance_partition *partition = &partitions[p.partition_of[i]];

        partition->target_count = p.items[i].now.count;
        for (size_t k = 0; k < partition->target_count; k++)
            partition->target[k] = brokers[p.items[i].now.brokers[k]].id;
    }
    free(p.partition_of);
    free(p.items);
    free(choices);
}

bool balance_is_changed(const struct balance_partition *p)
{
    return p->count != p->target_count ||
           memcmp(p->replicas, p->target, p->count * sizeof *p->target) != 0;
}

size_t balance_count_copies(const struct balance_partition *p)
{
    size_t copies = p->target_count;

    for (size_t i = 0; i < p->target_count; i++)
        for (size_t k = 0; k < p->count; k++)
            copies -= p->target[i] == p->replicas[k];
    return copies;
}
