/* SPDX-License-Identifier: Apache-2.0
 *
 * Operations on transactional ids, and what time does to them. */
#include "broker/core/records/registration.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/transaction/coordinator_inner.h"
#include "broker/core/transaction/transaction_invariant.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/record/marker.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

THRESHOLD(TRANSACTIONAL_IDS_MAX, 65536, 64); /* of one coordinator */
enum { EVICTION_LOG_MS = 3600 * 1000 };

/* No group's name has a control character, so their lines are distinct. */
#define LINE_PREFIX "\1"

struct transaction_line {
    char key[sizeof LINE_PREFIX + TRANSACTIONAL_ID_MAX];
};

static const char *transaction_line_key(struct transaction_line *line, const char *id)
{
    snprintf(line->key, sizeof line->key, LINE_PREFIX "%s", id);
    return line->key;
}

static const char *transaction_id_of(const struct operation *op)
{
    return op->line->key + strlen(LINE_PREFIX);
}

/* How many bytes of an id a message shows. */
static int transaction_shown_bytes(const char *id)
{
    return (int)bytes_text_len((struct bytes){(const uint8_t *)id, strnlen(id, 100)});
}

void transaction_enqueue(struct transaction_coordinator *tc, const char *id,
                         struct request *r, operation_step *start)
{
    struct transaction_line line;

    operation_enqueue(tc->replica, transaction_line_key(&line, id), r, true, NULL, start);
}

struct transaction *transaction_of_operation(const struct operation *op)
{
    return transaction_find(op->replica->transactions->table, transaction_id_of(op));
}

struct transaction_state transaction_state_of(const struct operation *op)
{
    const struct transaction *t = transaction_of_operation(op);

    return t != NULL ? transaction_current(t) : (struct transaction_state){0};
}

/* Random, because a counter would repeat after an unclean election. */
struct fresh_producer transaction_fresh_id(const struct operation *op)
{
    const struct transaction_coordinator *tc = op->replica->transactions;
    int64_t id;

    do {
        id = PRODUCER_TRANSACTIONAL +
             (int64_t)prng_below(tc->random, PRODUCER_TRANSACTIONAL);
        id += op->replica->partition - registration_coordinator_number(id);
    } while (transaction_of_producer(tc->table, id) != NULL);
    return (struct fresh_producer){id, image_topic_by_id(tc->node->image, groups_topic_id)
                                           ->partitions[op->replica->partition]
                                           .unclean_epoch};
}

void transaction_store(struct operation *op, struct transaction_state next,
                       struct participants added, operation_step *then)
{
    next.updated_ms = op->replica->now.wall_ms;
    const struct bytes record = transaction_record(transaction_id_of(op), &next, added);

    DEBUG_INVARIANT(transaction_invariant, op->replica->transactions->table,
                    transaction_of_operation(op), &next);
    operation_append(op, &record, 1, then);
    free((void *)record.data);
}

/* ---- timeouts ---- */

void transaction_watch_timeout(struct transaction_coordinator *tc, struct transaction *t)
{
    const struct instant now = tc->replica->now;
    const int64_t age_ms = now.wall_ms - t->state.started_ms;
    const int64_t left_ms = t->state.timeout_ms - (age_ms > 0 ? age_ms : 0);

    CHECK(t->state.phase == TRANSACTION_ONGOING);
    if (t->watched != t->state.number)
        CHECK(heap_set(&tc->table->due, &t->due,
                       now.mono_ms + (left_ms > 0 ? left_ms : 0)));
    t->watched = t->state.number;
    DEBUG_INVARIANT(transaction_invariant, tc->table, t, NULL);
}

void transaction_force_abort(struct operation *op, const char *why, operation_step *then)
{
    struct transaction_state s = transaction_state_of(op);
    const char *id = transaction_id_of(op);

    node_log(op->replica->transactions->node, LOG_LEVEL_INFO, "transaction_aborted",
             "aborting the transaction of '%.*s' after %" PRId64 " ms: %s",
             transaction_shown_bytes(id), id, op->replica->now.wall_ms - s.started_ms,
             why);
    transaction_decide_abort(&s, transaction_fresh_id(op));
    transaction_store(op, s, (struct participants){0}, then);
}

/* If it is due again, this operation has waited behind a change and is out of date. */
static void transaction_start_due(struct operation *op)
{
    const struct transaction_state s = transaction_state_of(op);

    if (!transaction_is_unfinished(&s) ||
        heap_contains(&transaction_of_operation(op)->due)) {
        operation_finish(op);
    } else if (transaction_is_decided(&s)) {
        transaction_deliver(op, operation_finish);
    } else {
        metric_add(op->replica->transactions->node->o.metrics,
                   METRIC_TRANSACTIONS_TIMED_OUT, 1);
        transaction_force_abort(op, "transaction.timeout.ms has passed",
                                transaction_start_due);
    }
}

void transaction_coordinator_start(struct transaction_coordinator *tc)
{
    struct transaction *t;

    for (size_t i = 0; (t = map_next(&tc->table->unfinished, &i)) != NULL;) {
        t->watched = 0;
        t->is_delivered = false; /* that record was truncated */
        if (transaction_is_decided(&t->state))
            CHECK(heap_set(&tc->table->due, &t->due, tc->replica->now.mono_ms));
        else if (!PLANT(54))
            transaction_watch_timeout(tc, t);
    }
}

int64_t transaction_coordinator_deadline(const struct transaction_coordinator *tc)
{
    const struct heap_node *first = heap_first(&tc->table->due);

    return first != NULL ? first->at_ms : INT64_MAX;
}

void transaction_coordinator_tick(struct transaction_coordinator *tc)
{
    while (transaction_coordinator_deadline(tc) <= tc->replica->now.mono_ms) {
        struct transaction *t =
            container_of(heap_first(&tc->table->due), struct transaction, due);

        heap_remove(&tc->table->due, &t->due);
        transaction_enqueue(tc, t->id, NULL, transaction_start_due);
    }
}

/* ---- unused ids ---- */

static void transaction_start_removal(struct operation *op)
{
    const struct bytes record =
        transaction_record(transaction_id_of(op), NULL, (struct participants){0});

    CHECK(!transaction_is_unfinished(&transaction_of_operation(op)->state));
    CHECK_INVARIANT(transaction_invariant, op->replica->transactions->table,
                    transaction_of_operation(op), NULL);
    operation_append(op, &record, 1, operation_finish);
    free((void *)record.data);
}

/* Removes ids that were idle for as long as the setting says, until `bytes` are freed or
 * one pass is full. Returns their bytes. */
static size_t transaction_remove_idle(struct transaction_coordinator *tc,
                                      enum config_key idle, size_t bytes)
{
    const int64_t idle_ms = config_number(tc->node->o.config, idle);
    const struct transaction *t;
    size_t freed = 0;

    bytes = amount_min(bytes, (size_t)TRANSACTIONAL_IDS_MAX / 16 * TRANSACTION_ID_BYTES);
    for (size_t i = 0;
         freed < bytes && (t = map_next(&tc->table->finished, &i)) != NULL;) {
        const int64_t age_ms = tc->replica->now.wall_ms - t->state.updated_ms;
        struct transaction_line line;

        if (age_ms >= 0 && age_ms < idle_ms)
            break;
        if (age_ms < 0 || map_get(&tc->replica->lines,
                                  bytes_of(transaction_line_key(&line, t->id))) != NULL)
            continue;
        freed += TRANSACTION_ID_BYTES + strlen(t->id);
        transaction_enqueue(tc, t->id, NULL, transaction_start_removal);
    }
    return freed;
}

/* Idle ids stay while they leave twice their size for other state, or fit into a cache.
 */
static size_t transaction_excess_bytes(const struct transaction_coordinator *tc)
{
    const struct memory_plan *plan = memory_account_plan(tc->replica->memory);

    return amount_minus(tc->table->bytes,
                        amount_max(plan->cache * plan->shards,
                                   memory_room(tc->replica->memory, MEMORY_GROUPS) / 2) /
                            NODE_COORDINATORS);
}

static size_t transaction_evict_ids(struct transaction_coordinator *tc, size_t bytes)
{
    const size_t freed =
        transaction_remove_idle(tc, CONFIG_TRANSACTION_TIMEOUT_MAX, bytes);

    if (freed > 0 && tc->replica->now.mono_ms >= tc->next_eviction_log_ms) {
        tc->next_eviction_log_ms = tc->replica->now.mono_ms + EVICTION_LOG_MS;
        node_log(tc->node, LOG_LEVEL_INFO, "transactional_ids_evicted",
                 "a coordinator has %zu transactional ids, and saves memory by removing "
                 "those that were idle for transaction.max.timeout.ms",
                 tc->table->by_id.count);
    }
    return freed;
}

void transaction_coordinator_expire(struct transaction_coordinator *tc)
{
    const size_t freed =
        transaction_remove_idle(tc, CONFIG_TRANSACTION_ID_EXPIRATION, SIZE_MAX);

    transaction_evict_ids(tc, amount_minus(transaction_excess_bytes(tc), freed));
}

enum status transaction_admit_id(struct operation *op)
{
    struct transaction_coordinator *tc = op->replica->transactions;
    const size_t bytes = TRANSACTION_ID_BYTES + strlen(transaction_id_of(op));
    const bool is_full = tc->table->by_id.count >= TRANSACTIONAL_IDS_MAX;
    const size_t freed = transaction_evict_ids(
        tc, transaction_excess_bytes(tc) > 0 ||
                    memory_room(tc->replica->memory, MEMORY_GROUPS) < bytes
                ? bytes
                : is_full);

    if (!operation_reserve(op, MEMORY_GROUPS, amount_minus(bytes, freed)))
        return STATUS_COORDINATOR_LOADING;
    return is_full && freed == 0 ? STATUS_POLICY_VIOLATION : STATUS_OK;
}

/* ---- monitoring ---- */

bool transaction_coordinator_report(struct transaction_coordinator *tc, char *detail,
                                    size_t size)
{
    const int64_t warning_ms =
        config_number(tc->node->o.config, CONFIG_TRANSACTION_WARNING);
    const int64_t wall_ms = node_stamp_time(tc->node).wall_ms;
    const struct transaction *t, *oldest = NULL;
    uint64_t open = 0, old = 0;

    for (size_t i = 0;
         tc->replica->ready && (t = map_next(&tc->table->unfinished, &i)) != NULL;
         open++) {
        if (warning_ms == 0 || wall_ms - t->state.started_ms < warning_ms)
            continue;
        old++;
        if (oldest == NULL || t->state.started_ms < oldest->state.started_ms)
            oldest = t;
    }
    metric_add(tc->node->o.metrics, METRIC_TRANSACTIONS_OPEN, open - tc->shown_open);
    metric_add(tc->node->o.metrics, METRIC_TRANSACTIONS_OLD, old - tc->shown_old);
    tc->shown_open = open;
    tc->shown_old = old;
    if (oldest != NULL)
        snprintf(detail, size, "transactional id '%.*s'%s",
                 transaction_shown_bytes(oldest->id), oldest->id,
                 old > 1 ? ", and newer ones" : "");
    return oldest != NULL;
}
