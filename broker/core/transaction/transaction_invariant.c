/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/transaction/transaction_invariant.h"

static const char *transaction_invariant_entry(const struct transaction_table *table,
                                               const struct transaction *t,
                                               enum invariant_depth depth)
{
    const bool is_unfinished = transaction_is_unfinished(&t->state);
    const struct map *list = is_unfinished ? &table->unfinished : &table->finished;
    const struct transaction_partition *p;

    INVARIANT(map_get(list, bytes_of(t->id)) == t);
    INVARIANT(transaction_of_producer(table, t->indexed_id) == t);
    INVARIANT(t->indexed_id ==
              (is_unfinished ? t->state.writer.id : t->state.producer.id));
    INVARIANT(is_unfinished || t->partitions.count == 0);
    if (depth == INVARIANT_CHEAP)
        return NULL;
    INVARIANT(is_unfinished || !heap_contains(&t->due));
    INVARIANT(!t->is_delivered || transaction_is_decided(&t->state));
    for (size_t i = 0;
         i < INVARIANT_WALK_MAX && (p = map_next(&t->partitions, &i)) != NULL;) {
        INVARIANT(!p->has_marker || transaction_is_decided(&t->state));
        INVARIANT(p->has_marker || !t->is_delivered);
    }
    return NULL;
}

static const char *transaction_invariant_step(struct transaction_state now,
                                              const struct transaction_state *next)
{
    /* Only the delivery of all markers follows a decision. */
    INVARIANT(!transaction_is_decided(&now));
    if (now.phase == TRANSACTION_ONGOING) {
        INVARIANT(transaction_is_unfinished(next));
        INVARIANT(next->number == now.number &&
                  producer_epoch_equal(next->writer, now.writer));
    } else if (next->phase == TRANSACTION_ONGOING) {
        INVARIANT(next->number == now.number + 1);
        INVARIANT(producer_epoch_equal(next->writer, next->producer));
    } else {
        INVARIANT(next->phase == TRANSACTION_EMPTY || next->phase == TRANSACTION_ABORTED);
        INVARIANT(!producer_epoch_equal(next->producer, now.producer));
    }
    INVARIANT(next->producer.id != now.producer.id ||
              next->producer.epoch >= now.producer.epoch);
    INVARIANT(next->producer.epoch < INT16_MAX); /* markers may need the next one */
    return NULL;
}

const char *transaction_invariant(const struct transaction_table *table,
                                  const struct transaction *t,
                                  const struct transaction_state *next,
                                  enum invariant_depth depth)
{
    const char *violated =
        t != NULL ? transaction_invariant_entry(table, t, depth) : NULL;

    INVARIANT(table->by_producer.count == table->by_id.count);
    INVARIANT(table->unfinished.count + table->finished.count == table->by_id.count);
    if (violated != NULL || depth == INVARIANT_CHEAP || next == NULL)
        return violated;
    return transaction_invariant_step(
        t != NULL ? transaction_current(t) : (struct transaction_state){0}, next);
}
