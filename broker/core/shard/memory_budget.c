/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/memory_budget.h"

#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "storage/journal/journal.h"

#include <stdlib.h>

STATIC_CHECK((int)MEMORY_PARTS <= (int)MEMORY_ROW);

const char *memory_part_name(enum memory_part part)
{
    static const char *const names[MEMORY_PARTS] = {
        "requests", "records",   "compaction", "connections", "tls",
        "sockets",  "producers", "groups",     "other"};

    return names[part];
}

/* With its first request, a connection that waits for its refusal takes about 10 KB. */
static uint64_t memory_surplus_connections(uint64_t limit, unsigned shards)
{
    enum { MOST = 128 };
    const uint64_t each = (amount_max(limit >> 20, MOST) + shards - 1) / shards;

    return each < MOST ? each : MOST;
}

struct memory_plan memory_plan_make(uint64_t limit, unsigned shards, uint64_t hot)
{
    const uint64_t buffer = JOURNAL_BUFFER, pool = limit / 8 * 5, share = pool / shards;
    struct memory_plan p = {.limit = limit,
                            .pool = pool,
                            .request_max = limit / 8,
                            .body_max = limit / 32,
                            .batch_max = limit / 16,
                            .restored_batch_max = limit / 2 / (shards < 8 ? shards : 8),
                            .socket = limit / 4096,
                            .state_max = pool / 2,
                            .hot = amount_max(share / 16, buffer),
                            .compaction = amount_max(share / 8, buffer),
                            .requests_min = amount_max(share / 8, 2 * buffer),
                            .large_request = amount_max(share / 16, 2 * buffer),
                            .producers = share / 6,
                            .cache = share / 16};

    p.batches = amount_max(share / 4, 3 * (hot > 0 ? hot : p.hot) + buffer);
    p.surplus_connections = memory_surplus_connections(limit, shards);
    return p;
}

void memory_budget_init(struct memory_budget *b, struct memory_plan plan, unsigned shards)
{
    const size_t bytes = shards * sizeof *b->reported;

    *b = (struct memory_budget){.plan = plan,
                                .shards = shards,
                                .reported = aligned_alloc(sizeof *b->reported, bytes)};
    CHECK(b->reported != NULL);
    for (unsigned shard = 0; shard < shards; shard++)
        for (size_t part = 0; part < MEMORY_PARTS; part++)
            atomic_init(&b->reported[shard][part], 0);
}

void memory_budget_release(struct memory_budget *b)
{
    free((void *)b->reported);
}

const struct memory_plan *memory_budget_plan(const struct memory_budget *b)
{
    static const struct memory_plan unlimited = {.request_max = INT64_MAX,
                                                 .body_max = INT64_MAX,
                                                 .batch_max = INT64_MAX,
                                                 .restored_batch_max = INT64_MAX,
                                                 .socket = INT64_MAX,
                                                 .large_request = INT64_MAX,
                                                 .cache = INT64_MAX,
                                                 .surplus_connections = INT64_MAX};

    return b != NULL ? &b->plan : &unlimited;
}

void memory_budget_report(struct memory_budget *b, unsigned shard, enum memory_part part,
                          uint64_t bytes)
{
    if (b != NULL)
        atomic_store_explicit(&b->reported[shard][part], bytes, memory_order_relaxed);
}

void memory_budget_update(struct memory_budget *b, struct memory_sample sample)
{
    uint64_t parts[MEMORY_PARTS] = {[MEMORY_RECORDS] = sample.records,
                                    [MEMORY_CONNECTIONS] = sample.kernel,
                                    [MEMORY_TLS] = sample.tls};
    uint64_t sum = 0, used;

    for (size_t part = 0; part < MEMORY_OTHER; part++) {
        for (unsigned shard = 0; shard < b->shards; shard++)
            parts[part] +=
                atomic_load_explicit(&b->reported[shard][part], memory_order_relaxed);
        sum += parts[part];
    }
    used =
        sample.process > 0 ? sample.process + sample.kernel + parts[MEMORY_SOCKETS] : sum;
    parts[MEMORY_OTHER] = amount_minus(used, sum);
    for (size_t part = 0; part < MEMORY_PARTS; part++)
        atomic_store_explicit(&b->parts[part], parts[part], memory_order_relaxed);
    atomic_store_explicit(&b->used, used, memory_order_relaxed);
}

uint64_t memory_budget_part(const struct memory_budget *b, enum memory_part part)
{
    return atomic_load_explicit(&b->parts[part], memory_order_relaxed);
}

static uint64_t memory_of_clients(const struct memory_budget *b)
{
    return memory_budget_part(b, MEMORY_CONNECTIONS) + memory_budget_part(b, MEMORY_TLS);
}

static uint64_t memory_of_stored_state(const struct memory_budget *b)
{
    return memory_budget_part(b, MEMORY_PRODUCERS) +
           memory_budget_part(b, MEMORY_GROUPS) + memory_budget_part(b, MEMORY_OTHER);
}

/* The store's share counts while it is unused, too: requests are about to fill it. So
 * does half of the clients', who may come at any time. */
uint64_t memory_budget_for_requests(const struct memory_budget *b)
{
    if (b == NULL)
        return INT64_MAX;
    const uint64_t taken =
        amount_max(memory_budget_part(b, MEMORY_RECORDS), b->plan.batches * b->shards) +
        memory_budget_part(b, MEMORY_COMPACTION) + memory_budget_part(b, MEMORY_SOCKETS) +
        amount_max(memory_of_clients(b) + memory_of_stored_state(b),
                   b->plan.state_max / 2);

    return amount_max(amount_minus(b->plan.pool, taken) / 2 / b->shards,
                      b->plan.requests_min);
}

bool memory_budget_admits_state(const struct memory_budget *b, uint64_t bytes)
{
    return b == NULL || memory_of_stored_state(b) + bytes <= b->plan.state_max / 4 * 3;
}

static bool memory_is_plentiful(const struct memory_budget *b)
{
    return atomic_load_explicit(&b->used, memory_order_relaxed) <= b->plan.limit / 4 * 3;
}

bool memory_budget_admits_settings(const struct memory_budget *b)
{
    return memory_budget_admits_state(b, 0) || memory_is_plentiful(b);
}

/* Partitions that were created under a higher limit must not stop all consumers. */
bool memory_budget_admits_groups(const struct memory_budget *b, uint64_t bytes,
                                 bool is_stored)
{
    if (b == NULL)
        return true;
    if (memory_budget_part(b, MEMORY_GROUPS) + bytes <=
            b->plan.state_max / (is_stored ? 8 : 4) &&
        memory_is_plentiful(b))
        return true;
    return is_stored ? memory_budget_admits_state(b, bytes)
                     : memory_of_stored_state(b) <= b->plan.state_max;
}

bool memory_budget_admits_mqtt(const struct memory_budget *b, uint64_t bytes,
                               bool is_stored)
{
    return b == NULL || memory_budget_admits_groups(
                            b, bytes + b->plan.state_max / (is_stored ? 32 : 16), true);
}

/* What is left for clients and large requests. The parts include what was promised to
 * requests and has not arrived, but not the copy of a large one. */
static uint64_t memory_unpromised(const struct memory_budget *b)
{
    uint64_t sum = atomic_load(&b->overdraft) ? b->plan.limit / 8 : 0;

    for (enum memory_part part = 0; part < MEMORY_PARTS; part++)
        sum += memory_budget_part(b, part);
    return amount_minus(b->plan.limit / 16 * 13, sum);
}

/* Some are always admitted, or data that was stored under a higher limit would lock the
 * operator out. Requests give their memory back only after a while. */
static bool memory_admits_client_after(const struct memory_budget *b, uint64_t freed)
{
    return b == NULL || memory_of_clients(b) < b->plan.state_max / 4 ||
           (memory_of_clients(b) + memory_of_stored_state(b) < b->plan.state_max &&
            memory_unpromised(b) + freed > b->plan.limit / 8);
}

bool memory_budget_admits_client(const struct memory_budget *b)
{
    return memory_admits_client_after(b, 0);
}

bool memory_budget_output_blocks_clients(const struct memory_budget *b, uint64_t bytes)
{
    return !memory_budget_admits_client(b) && bytes * b->shards > b->plan.limit / 16 &&
           memory_admits_client_after(b, bytes * b->shards);
}

bool memory_budget_grow_reader(struct memory_budget *b, size_t *counted, size_t bytes)
{
    if (b != NULL && bytes > *counted && bytes > MEMORY_SMALL_READER &&
        atomic_load(&b->readers) + bytes - *counted > b->plan.limit / 5)
        return false;
    memory_budget_set_reader(b, counted, bytes);
    return true;
}

void memory_budget_set_reader(struct memory_budget *b, size_t *counted, size_t bytes)
{
    if (b != NULL && bytes != *counted)
        atomic_fetch_add(&b->readers, (uint64_t)bytes - *counted);
    *counted = bytes;
}

bool memory_budget_admits_handshake(const struct memory_budget *b)
{
    return memory_budget_admits_client(b) ||
           memory_budget_part(b, MEMORY_TLS) < b->plan.state_max / 8;
}

bool memory_budget_is_exhausted(const struct memory_budget *b, bool with_sockets)
{
    return b != NULL &&
           amount_minus(atomic_load_explicit(&b->used, memory_order_relaxed),
                        with_sockets ? 0 : memory_budget_part(b, MEMORY_SOCKETS)) >
               b->plan.limit / 8 * 7;
}

bool memory_budget_has_full_sockets(const struct memory_budget *b)
{
    return b != NULL && memory_budget_part(b, MEMORY_SOCKETS) > b->plan.limit / 4;
}

bool memory_budget_has_full_output(const struct memory_budget *b, uint64_t bytes)
{
    return b != NULL && bytes * b->shards > b->plan.limit / 4;
}

/* All shards may ask between two updates, and reading a message takes two more copies. */
bool memory_budget_admits_delivery(const struct memory_budget *b, uint64_t held,
                                   uint64_t bytes)
{
    return !memory_budget_has_full_output(b, held) ||
           3 * bytes * b->shards <= memory_unpromised(b);
}

bool memory_budget_has_spare(const struct memory_budget *b)
{
    return b == NULL || memory_budget_part(b, MEMORY_OTHER) <= b->plan.limit / 16;
}

bool memory_budget_has_free_quarter(const struct memory_budget *b)
{
    return b == NULL || memory_unpromised(b) >= b->plan.limit / 4;
}

/* With a free quarter, the copy may also use the eighth that is kept for it, and a
 * request_max that a setting has raised applies even if it does not fit. */
uint64_t memory_budget_for_large_request(const struct memory_budget *b)
{
    if (b == NULL)
        return INT64_MAX;
    if (!memory_budget_has_free_quarter(b))
        return memory_unpromised(b) / 2;
    return amount_max((memory_unpromised(b) + b->plan.limit / 8) / 2,
                      b->plan.request_max);
}
