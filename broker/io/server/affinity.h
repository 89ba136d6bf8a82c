/* SPDX-License-Identifier: Apache-2.0
 *
 * On which shard a connection is best served: on the one that owns most of the partitions
 * that it uses, for batches of all others travel between shards, there and back. A
 * connection that uses partitions of all shards alike is as well off on any of them, and
 * stays where it is. */
#pragma once

#include <stdint.h>

enum { AFFINITY_SHARDS = 64 };

struct affinity {
    uint8_t used[AFFINITY_SHARDS]; /* how often, lately */
    uint16_t requests;             /* since the last choice */
    uint16_t patience;             /* so many before the next one */
};

/* A request has used partitions of these shards, a bit for each. Returns where the
 * connection should be, which is `here` most of the time. */
unsigned affinity_note(struct affinity *a, uint64_t shards, unsigned here);
