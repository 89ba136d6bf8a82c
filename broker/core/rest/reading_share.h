/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * When a reading may join a shared fetch, and how it reuses the output of another reading
 * that was in the same state. Only for reading.c. */
#pragma once

#include "broker/core/rest/reading.h"

/* What reading_partition.permitted_at is set to. Never 0. */
int64_t reading_metadata_version(const struct reading *r);
/* Whether the client may still read the topic, as far as this broker can tell. The leader
 * must have agreed, too: see permitted_at. */
bool reading_may_share(const struct reading *r);

/* Appends all that the output for a fetch's answer depends on. */
void reading_share_put_key(const struct reading *r, struct writer *key);
/* If an earlier member has left an output with this key: moves past its records, and puts
 * it into call->shared. */
bool reading_share_reuse(struct reading *r, const struct gateway_step *s,
                         struct bytes key);
/* Moves call->out to call->shared, and offers it to later members. `fetched`: the bytes
 * that it counts for in a quota. */
void reading_share_offer(struct reading *r, const struct gateway_step *s,
                         struct bytes key, uint64_t fetched);
