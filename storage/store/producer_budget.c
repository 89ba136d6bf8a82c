/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/producer_budget.h"

#include "proto/base/check.h"
#include "proto/base/heap.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/store/store_inner.h"
#include "storage/segment/transactions.h"

#include <stdlib.h>

/* A stored entry has at most 119 bytes, so checkpoints stay below the 1 GiB that the
 * releases read. */
THRESHOLD(BROKER_ENTRIES_MAX, 4 * 1024 * 1024, 4096);

struct budget_table {
    struct heap_node oldest;
    struct producers *producers;
};

static void producer_budget_queue(struct heap *tables, struct budget_table *t)
{
    if (producers_count(t->producers) == 0)
        heap_remove(tables, &t->oldest);
    else
        CHECK(heap_set(tables, &t->oldest, producers_oldest_ms(t->producers)));
}

/* Returns when the most recent of the evicted was last heard. */
static int64_t producer_budget_evict(struct store *s, size_t count)
{
    struct budget_table *all = must_zalloc(s->logs.count * sizeof *all), *t = all;
    const struct log *log;
    struct heap tables;
    int64_t heard_ms = -1;

    heap_init(&tables);
    for (size_t i = 0; (log = map_next(&s->logs, &i)) != NULL; t++) {
        t->producers = log->producers;
        producer_budget_queue(&tables, t);
    }
    while (count-- > 0) {
        t = container_of(heap_first(&tables), struct budget_table, oldest);
        if (heard_ms < t->oldest.at_ms)
            heard_ms = t->oldest.at_ms;
        producers_evict_oldest(t->producers);
        producer_budget_queue(&tables, t);
    }
    heap_release(&tables);
    free(all);
    return heard_ms;
}

void producer_budget_tick(struct store *s)
{
    const size_t max =
        BROKER_ENTRIES_MAX / (s->options.shards > 0 ? s->options.shards : 1);
    const struct log *log;
    size_t count = 0;
    int64_t heard_ms;

    s->aborted_transactions = 0;
    for (size_t i = 0; (log = map_next(&s->logs, &i)) != NULL;) {
        count += producers_count(log->producers);
        s->aborted_transactions += transactions_aborted_count(log_transactions(log), 0);
    }
    if (count <= max)
        return;
    heard_ms = producer_budget_evict(s, count - max);
    if (s->options.on_producers_evicted != NULL)
        s->options.on_producers_evicted(s->options.ctx, count - max, max,
                                        heard_ms < 0 ? 0 : s->now.wall_ms - heard_ms);
}
