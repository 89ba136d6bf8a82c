/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves the transactional ids of one partition of __groups. It shares the replica, with
 * its log and operation queue, with the coordinator of that partition's groups, which
 * embeds it. See README.md. */
#pragma once

#include "broker/core/coordinator/queue.h"
#include "broker/core/transaction/table.h"

struct image;

struct transaction_coordinator {
    /* Set by the owner, which also sets the replica's `transactions`. */
    struct node *node;
    struct coordinator_replica *replica;
    struct transaction_table *table;
    struct prng *random;

    int64_t next_eviction_log_ms;   /* mono */
    uint64_t shown_open, shown_old; /* its part of the gauges */
};

/* False if `r` is no request for a transaction coordinator. `*partition` is -1 if it
 * names none. */
bool transaction_partition_for(const struct request *r, int32_t *partition);
/* Such a request, for a replica that serves. */
void transaction_request(struct transaction_coordinator *tc, struct request *r);

/* The replica begins to serve: timeouts go on, and decided transactions get markers. */
void transaction_coordinator_start(struct transaction_coordinator *tc);
/* These three only while it serves. The deadline is monotonic; INT64_MAX: none. */
int64_t transaction_coordinator_deadline(const struct transaction_coordinator *tc);
void transaction_coordinator_tick(struct transaction_coordinator *tc);
/* Now and then, if the wall clock is trusted: removes expired ids, and idle ones
 * beyond its share of memory. */
void transaction_coordinator_expire(struct transaction_coordinator *tc);

/* Once a second: updates the gauges. True if transactions are too old; `detail` then
 * names the oldest. */
bool transaction_coordinator_report(struct transaction_coordinator *tc, char *detail,
                                    size_t size);
