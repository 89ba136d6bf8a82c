/* SPDX-License-Identifier: Apache-2.0
 *
 * The producers of a log that write one batch each (PRODUCER_SINGLE_USE). There is one
 * for each partition of each HTTP request with an Idempotency-Key, so they have a compact
 * table of their own: a queue in the order of the log, with an index by id. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct single_use_batch {
    int64_t id, base;
    uint32_t offsets;
    uint32_t heard_s; /* see single_use_heard_ms */
};

/* Zeroed, it is empty. */
struct single_use {
    struct single_use_batch *ring;
    uint32_t *index; /* 2 * capacity slots: place in the ring + 1, or 0 */
    size_t first, count, capacity;
    bool has_unknown_times;
};

void single_use_release(struct single_use *t);

/* Pointers are valid until the table changes. `n` is below `count`; 0 is the oldest. */
const struct single_use_batch *single_use_at(const struct single_use *t, size_t n);
/* NULL if it is not there. */
const struct single_use_batch *single_use_find(const struct single_use *t, int64_t id);
/* The wall time at which it was added, rounded up to a second; -1: not known. */
int64_t single_use_heard_ms(const struct single_use_batch *b);

/* `id` is not in the table. `wall_ms` -1: not known. */
void single_use_add(struct single_use *t, int64_t id, int64_t base, uint32_t offsets,
                    int64_t wall_ms);
/* The table is not empty. */
void single_use_evict_oldest(struct single_use *t);
/* Removes the batches that end behind `offset`. */
void single_use_cut(struct single_use *t, int64_t offset);
/* Removes those that are `silent_ms` old. Unknown and future times become `wall_ms`. */
void single_use_expire(struct single_use *t, int64_t silent_ms, int64_t wall_ms);
