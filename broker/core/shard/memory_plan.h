/* SPDX-License-Identifier: Apache-2.0
 *
 * The sizes that follow from memory.limit, in bytes. memory_account.h has the rules. */
#pragma once

#include <stdint.h>

enum {
    MEMORY_SMALL_BYTES = 96 * 1024,
    MEMORY_MEDIUM_BYTES = 1088 * 1024, /* a batch of the default max.message.bytes */
};

struct memory_plan {
    unsigned shards;
    uint64_t limit;
    uint64_t pool;                 /* the limit without its margin */
    uint64_t small, medium, large; /* the largest item of these lanes */
    uint64_t configured_item; /* a setting demands that items of this size are accepted */
    /* For each shard: */
    uint64_t requests;        /* memory.requests */
    uint64_t hot, compaction; /* the most for the defaults of these settings */
    uint64_t batches;         /* store_options.batch_bytes */
    uint64_t producers;
    uint64_t cache; /* each of: free buffers, fetch sessions, unfinished handshakes */
};

/* Pure. `hot`: memory.hot if it is configured, else 0. */
struct memory_plan memory_plan_make(uint64_t limit, unsigned shards, uint64_t hot);
