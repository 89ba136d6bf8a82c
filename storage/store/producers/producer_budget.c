/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/producers/producer_budget.h"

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

struct budget_excess {
    int64_t entries, bytes;
    int64_t idle_bytes; /* only of entries whose producers no longer retry */
};

/* Returns how many entries it has evicted, and when the most recent was last heard. An
 * entry with an open transaction stays, so each of `count` is tried once at most. */
static size_t producer_budget_evict(struct store *s, size_t count,
                                    struct budget_excess excess, int64_t *heard_ms)
{
    struct budget_table *all = must_zalloc(s->logs.count * sizeof *all), *t = all;
    const struct log *log;
    struct heap tables;
    size_t evicted = 0;

    heap_init(&tables);
    for (size_t i = 0; (log = map_next(&s->logs, &i)) != NULL; t++) {
        t->producers = log->producers;
        producer_budget_queue(&tables, t);
    }
    for (; count > 0 && (excess.entries > 0 || excess.idle_bytes > 0); count--) {
        size_t freed;

        t = container_of(heap_first(&tables), struct budget_table, oldest);
        if (excess.entries <= 0 && excess.bytes <= 0 &&
            (t->oldest.at_ms < 0 || s->now.wall_ms - t->oldest.at_ms < PRODUCER_RETRY_MS))
            break;
        if (*heard_ms < t->oldest.at_ms)
            *heard_ms = t->oldest.at_ms;
        freed = producers_bytes(t->producers);
        producers_evict_oldest(t->producers);
        freed -= producers_bytes(t->producers);
        s->stats.producer_bytes -= freed;
        excess.bytes -= (int64_t)freed;
        excess.idle_bytes -= (int64_t)freed;
        excess.entries--;
        evicted += freed > 0;
        producer_budget_queue(&tables, t);
    }
    heap_release(&tables);
    free(all);
    return evicted;
}

void producer_budget_tick(struct store *s)
{
    const size_t max =
        BROKER_ENTRIES_MAX / (s->options.shards > 0 ? s->options.shards : 1);
    const uint64_t bytes_max =
        s->options.producer_bytes > 0 ? s->options.producer_bytes : INT64_MAX / 2;
    const struct log *log;
    size_t count = 0, evicted;
    int64_t heard_ms = -1;

    s->aborted_transactions = s->stats.producer_bytes = 0;
    for (size_t i = 0; (log = map_next(&s->logs, &i)) != NULL;) {
        count += producers_count(log->producers);
        s->stats.producer_bytes += producers_bytes(log->producers);
        s->aborted_transactions += transactions_aborted_count(log_transactions(log), 0);
    }
    if (count <= max && s->stats.producer_bytes <= bytes_max / 8 * 5)
        return;
    evicted = producer_budget_evict(
        s, count,
        (struct budget_excess){(int64_t)count - (int64_t)max,
                               (int64_t)s->stats.producer_bytes - 2 * (int64_t)bytes_max,
                               (int64_t)s->stats.producer_bytes -
                                   (int64_t)(bytes_max / 8 * 5)},
        &heard_ms);
    if (s->options.on_producers_evicted != NULL && evicted > 0)
        s->options.on_producers_evicted(
            s->options.ctx, evicted, count - evicted,
            heard_ms < 0 || heard_ms > s->now.wall_ms ? 0 : s->now.wall_ms - heard_ms);
}

bool store_admit_single_use(struct store *s)
{
    if (s->options.producer_bytes > 0 &&
        s->stats.producer_bytes > s->options.producer_bytes / 4 * 3)
        return false;
    s->stats.producer_bytes += PRODUCER_SINGLE_USE_BYTES; /* until the next tick counts */
    return true;
}
