/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/transaction/table.h"

#include "broker/core/transaction/transaction_invariant.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/record/marker.h"

#include <stdlib.h>
#include <string.h>

static struct bytes transaction_key(const void *key, size_t len)
{
    return (struct bytes){key, len};
}

struct transaction *transaction_find(const struct transaction_table *table,
                                     const char *id)
{
    return map_get(&table->by_id, bytes_of(id));
}

struct transaction *transaction_of_producer(const struct transaction_table *table,
                                            int64_t producer_id)
{
    return map_get(&table->by_producer,
                   transaction_key(&producer_id, sizeof producer_id));
}

struct transaction_partition *transaction_find_partition(const struct transaction *t,
                                                         const struct participant *at)
{
    return map_get(&t->partitions, transaction_key(at, sizeof *at));
}

struct transaction_state transaction_current(const struct transaction *t)
{
    struct transaction_state s = t->state;

    if (t->is_delivered)
        s.phase = s.phase == TRANSACTION_COMMITTING ? TRANSACTION_COMMITTED
                                                    : TRANSACTION_ABORTED;
    return s;
}

static void transaction_clear_partitions(struct transaction *t)
{
    struct transaction_partition *p;

    for (size_t i = 0; (p = map_next(&t->partitions, &i)) != NULL;)
        free(p);
    map_release(&t->partitions);
    map_init(&t->partitions);
}

static void transaction_add_partitions(struct transaction *t, struct participants added)
{
    for (size_t i = 0; i < added.count; i++) {
        struct transaction_partition *p;

        if (transaction_find_partition(t, &added.items[i]) != NULL)
            continue;
        p = must_zalloc(sizeof *p);
        p->at = added.items[i];
        CHECK(map_put(&t->partitions, transaction_key(&p->at, sizeof p->at), p));
    }
}

static struct map *transaction_list_of(struct transaction_table *table,
                                       const struct transaction *t)
{
    return transaction_is_unfinished(&t->state) ? &table->unfinished : &table->finished;
}

static void transaction_unindex(struct transaction_table *table, struct transaction *t)
{
    table->bytes -= t->partitions.count * TRANSACTION_PARTITION_BYTES;
    map_remove(&table->by_producer,
               transaction_key(&t->indexed_id, sizeof t->indexed_id));
    map_remove(transaction_list_of(table, t), bytes_of(t->id));
}

static void transaction_remove(struct transaction_table *table, struct transaction *t)
{
    transaction_unindex(table, t);
    map_remove(&table->by_id, bytes_of(t->id));
    heap_remove(&table->due, &t->due);
    transaction_clear_partitions(t);
    table->bytes -= TRANSACTION_ID_BYTES + strlen(t->id);
    free(t->id);
    free(t);
}

void transaction_table_release(struct transaction_table *table)
{
    struct transaction *t;

    for (size_t i = 0; (t = map_next(&table->by_id, &i)) != NULL;)
        transaction_remove(table, t);
    CHECK(table->bytes == 0);
    map_release(&table->by_id);
    map_release(&table->by_producer);
    map_release(&table->unfinished);
    map_release(&table->finished);
    heap_release(&table->due);
}

/* ---- records ---- */

struct bytes transaction_record(const char *id, const struct transaction_state *state,
                                struct participants added)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;
    Leat__Group__Transaction t = LEAT__GROUP__TRANSACTION__INIT;
    Leat__Group__RemoveTransaction removal = LEAT__GROUP__REMOVE_TRANSACTION__INIT;
    uint8_t *packed;

    t.id = removal.id = (char *)id;
    if (state == NULL) {
        record.kind_case = LEAT__GROUP__RECORD__KIND_REMOVE_TRANSACTION;
        record.remove_transaction = &removal;
    } else {
        t.state = (int32_t)state->phase;
        t.number = state->number;
        t.producer_id = state->producer.id;
        t.producer_epoch = state->producer.epoch;
        t.previous_id = state->previous.id;
        t.previous_epoch = state->previous.epoch;
        t.writer_id = state->writer.id;
        t.writer_epoch = state->writer.epoch;
        t.unclean_epoch = state->unclean_epoch;
        t.timeout_ms = state->timeout_ms;
        t.started_ms = state->started_ms;
        t.updated_ms = state->updated_ms;
        t.added = (ProtobufCBinaryData){added.count * sizeof *added.items,
                                        (uint8_t *)added.items};
        record.kind_case = LEAT__GROUP__RECORD__KIND_TRANSACTION;
        record.transaction = &t;
    }
    packed = must_alloc(leat__group__record__get_packed_size(&record));
    return (struct bytes){packed, leat__group__record__pack(&record, packed)};
}

static enum status transaction_apply_state(struct transaction_table *table,
                                           const Leat__Group__Transaction *r)
{
    const struct transaction_state s = {.phase = (enum transaction_phase)r->state,
                                        .number = r->number,
                                        .producer = {r->producer_id, r->producer_epoch},
                                        .previous = {r->previous_id, r->previous_epoch},
                                        .writer = {r->writer_id, r->writer_epoch},
                                        .unclean_epoch = r->unclean_epoch,
                                        .timeout_ms = r->timeout_ms,
                                        .started_ms = r->started_ms,
                                        .updated_ms = r->updated_ms};
    const int64_t indexed_id =
        transaction_is_unfinished(&s) ? s.writer.id : s.producer.id;
    const struct transaction *owner = transaction_of_producer(table, indexed_id);
    struct transaction *t = transaction_find(table, r->id);

    if (r->state > TRANSACTION_ABORTED)
        return STATUS_UNSUPPORTED_VERSION;
    if (r->state < TRANSACTION_EMPTY || !producer_is_transactional(indexed_id) ||
        (owner != NULL && owner != t))
        return STATUS_CORRUPT;
    if (t == NULL) {
        t = must_zalloc(sizeof *t);
        t->id = must_text(r->id);
        table->bytes += TRANSACTION_ID_BYTES + strlen(t->id);
        CHECK(map_put(&table->by_id, bytes_of(t->id), t));
    }
    transaction_unindex(table, t);
    t->state = s;
    t->indexed_id = indexed_id;
    t->is_delivered = false;
    t->retry_pause_ms = 0;
    CHECK(map_put(&table->by_producer,
                  transaction_key(&t->indexed_id, sizeof t->indexed_id), t));
    CHECK(map_put(transaction_list_of(table, t), bytes_of(t->id), t));
    if (s.phase != TRANSACTION_ONGOING)
        heap_remove(&table->due, &t->due);
    if (transaction_is_unfinished(&s))
        transaction_add_partitions(t, participants_from(r->added.data, r->added.len));
    else
        transaction_clear_partitions(t);
    table->bytes += t->partitions.count * TRANSACTION_PARTITION_BYTES;
    DEBUG_INVARIANT(transaction_invariant, table, t, NULL);
    return STATUS_OK;
}

enum status transaction_table_apply(struct transaction_table *table,
                                    const Leat__Group__Record *record)
{
    struct transaction *t;

    if (record->kind_case == LEAT__GROUP__RECORD__KIND_TRANSACTION)
        return transaction_apply_state(table, record->transaction);
    t = transaction_find(table, record->remove_transaction->id);
    if (t == NULL || transaction_is_unfinished(&t->state))
        return STATUS_CORRUPT;
    CHECK_INVARIANT(transaction_invariant, table, t, NULL);
    transaction_remove(table, t);
    DEBUG_INVARIANT(transaction_invariant, table, NULL, NULL);
    return STATUS_OK;
}

static void transaction_snapshot_list(const struct map *list,
                                      void (*emit)(void *to, struct bytes record),
                                      void *to)
{
    const struct transaction *t;

    for (size_t i = 0; (t = map_next(list, &i)) != NULL;) {
        struct participant *all = must_alloc((t->partitions.count + 1) * sizeof *all);
        const struct transaction_partition *p;
        struct bytes record;
        size_t count = 0;

        for (size_t k = 0; (p = map_next(&t->partitions, &k)) != NULL;)
            all[count++] = p->at;
        record = transaction_record(t->id, &t->state, (struct participants){all, count});
        emit(to, record);
        free((void *)record.data);
        free(all);
    }
}

void transaction_table_snapshot(const struct transaction_table *table,
                                void (*emit)(void *to, struct bytes record), void *to)
{
    transaction_snapshot_list(&table->finished, emit, to);
    transaction_snapshot_list(&table->unfinished, emit, to);
}
