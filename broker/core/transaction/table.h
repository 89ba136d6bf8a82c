/* SPDX-License-Identifier: Apache-2.0
 *
 * The transactional ids of one partition of __groups, as its log tells them. Pure;
 * transaction_table_apply is the only writer of what is durable. */
#pragma once

#include "broker/core/records/participant.h"
#include "proto/base/heap.h"
#include "proto/base/map.h"
#include "proto/rpc/group.pb-c.h"

/* The numbers are stored. */
enum transaction_phase {
    TRANSACTION_EMPTY = 1,
    TRANSACTION_ONGOING,
    TRANSACTION_COMMITTING, /* decided; markers are being written */
    TRANSACTION_ABORTING,
    TRANSACTION_COMMITTED,
    TRANSACTION_ABORTED,
};

struct producer_epoch {
    int64_t id; /* 0: none */
    int32_t epoch;
};

struct transaction_state {
    enum transaction_phase phase;
    int64_t number;                 /* of the newest transaction, from 1 on */
    struct producer_epoch producer; /* that requests must name */
    struct producer_epoch
        previous; /* the same producer before; it may not know `producer` */
    struct producer_epoch writer; /* of the newest transaction's batches */
    int32_t unclean_epoch;        /* the partition's when the producer id was chosen */
    int32_t timeout_ms;
    int64_t started_ms, updated_ms; /* wall */
};

struct transaction_partition {
    struct participant at;
    bool has_marker; /* not durable */
};

struct transaction {
    char *id;
    struct transaction_state state;
    struct map
        partitions; /* struct transaction_partition by `at`; empty unless unfinished */
    int64_t indexed_id; /* the writer's while it is unfinished, else the producer's */

    /* Not durable; the leader's. */
    bool is_delivered; /* the record of its completion is appended, but not applied */
    int64_t watched;   /* the number for which the timeout was set */
    int64_t retry_pause_ms; /* of markers */
    struct heap_node due;   /* mono: the timeout, or the next attempt to write markers */
};

/* Memory with map entries; that of an id without its text. */
enum { TRANSACTION_ID_BYTES = 448, TRANSACTION_PARTITION_BYTES = 96 };

/* Zeroed, it is empty. */
struct transaction_table {
    struct map by_id;                /* oldest first */
    struct map by_producer;          /* by indexed_id */
    struct map unfinished, finished; /* by id, in the order of their last change */
    struct heap due;
    size_t bytes; /* of memory */
};

static inline bool transaction_is_decided(const struct transaction_state *s)
{
    return s->phase == TRANSACTION_COMMITTING || s->phase == TRANSACTION_ABORTING;
}

static inline bool transaction_is_unfinished(const struct transaction_state *s)
{
    return s->phase == TRANSACTION_ONGOING || transaction_is_decided(s);
}

static inline bool producer_epoch_equal(struct producer_epoch a, struct producer_epoch b)
{
    return a.id == b.id && a.epoch == b.epoch;
}

void transaction_table_release(struct transaction_table *table);

/* NULL if there is none. */
struct transaction *transaction_find(const struct transaction_table *table,
                                     const char *id);
struct transaction *transaction_of_producer(const struct transaction_table *table,
                                            int64_t producer_id);
struct transaction_partition *transaction_find_partition(const struct transaction *t,
                                                         const struct participant *at);

/* Its state once all that the leader has appended about it is applied. */
struct transaction_state transaction_current(const struct transaction *t);

/* A packed record, which the caller frees. A `state` of NULL removes the id. */
struct bytes transaction_record(const char *id, const struct transaction_state *state,
                                struct participants added);
/* Such a record. CORRUPT, or UNSUPPORTED_VERSION for an unknown phase, changes nothing.
 */
STATUS_MUST_CHECK enum status transaction_table_apply(struct transaction_table *table,
                                                      const Leat__Group__Record *record);
void transaction_table_snapshot(const struct transaction_table *table,
                                void (*emit)(void *to, struct bytes record), void *to);
