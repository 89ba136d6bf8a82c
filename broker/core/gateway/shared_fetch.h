/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * One fetch for all calls of a broker that want the same records at the same time, as
 * live viewers of a partition do. Calls of a shard join by a key; one shard sends the
 * fetch, and the other shards share one copy of its records.
 *
 * The fetch runs in the name of the call that started it. So a joining call must know
 * that its client may read the partitions, and must fetch alone after an error.
 *
 * A member is a step, whose `then` finds status, answer and payload as after
 * gateway_send. They are shared: read-only, and valid only inside `then`. */
#pragma once

#include "broker/core/gateway/call.h"

enum { SHARED_FETCH_OUTPUTS_MAX = 4 };

/* NULL if this shard has no fetch with this key under way. */
struct gateway_step *shared_fetch_join(struct gateway_call *c, struct bytes key,
                                       gateway_then *then);
/* Starts the fetch that shared_fetch_join did not find. It is sent at the end of the
 * turn, so that others can join. The key says all that the answer depends on; it is
 * copied, like the header. */
struct gateway_step *shared_fetch_start(struct gateway_call *c, struct bytes key,
                                        const struct gateway_message *m,
                                        gateway_then *then);

/* What a member has made of the answer, for later members that would make the same. */
struct shared_output {
    struct bytes key;
    struct bytes state; /* the member's, afterwards; aligned for any type */
    struct slice bytes; /* shared_bytes.h */
};

/* The following are for a member's `then`. */

/* NULL if no earlier member has left one with this key. */
const struct shared_output *shared_fetch_find_output(const struct gateway_step *s,
                                                     struct bytes key);
/* Whether more members follow, and there is room for another output. */
bool shared_fetch_wants_output(const struct gateway_step *s);
/* If it is wanted. Copies `key` and `state`, and takes the memory of `out` over. */
const struct shared_output *shared_fetch_keep_output(const struct gateway_step *s,
                                                     struct bytes key, struct bytes state,
                                                     struct writer *out);
