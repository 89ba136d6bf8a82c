/* SPDX-License-Identifier: Apache-2.0
 *
 * Read-only questions about the voters and who is in contact with whom, for reports. */
#pragma once

#include "broker/core/quorum/quorum.h"

/* The committed voters, or the configured ones (without directories) before the first set
 * is committed. Valid until the quorum's next turn. */
const struct voter *quorum_committed_voters(const struct quorum *q, size_t *count);
/* The log or a snapshot names voters, committed or not. */
bool quorum_has_written_voters(const struct quorum *q);
/* A voter is a node id and a directory. An unknown directory matches any. */
bool quorum_counts_vote_of(const struct quorum *q, int32_t node_id,
                           struct uuid directory);
/* The voter's log once reached this offset, by this node's metadata; 0: unknown. A log
 * that ends before it was restored from an older copy. */
int64_t quorum_voter_known_end(const struct quorum *q, int32_t node_id);

/* This node is the active controller, or its leader has answered within `limit_ms`. */
bool quorum_has_contact(const struct quorum *q, struct instant now, int64_t limit_ms);
/* How long another voter has not fetched from this node; 0 unless this node leads. */
int64_t quorum_voter_silent_ms(const struct quorum *q, int32_t node_id,
                               struct instant now);
