/* SPDX-License-Identifier: Apache-2.0
 *
 * A replica of a state machine that is too far behind for its leader's log fetches the
 * newest snapshot, piece by piece, and installs it; then it follows on from there. Each
 * such partition has a link, on its own shard. */
#pragma once

#include "broker/core/records/partition.h"

struct node;

/* No call may be under way. */
void snapshot_links_free(struct node *n);

/* Begin, unless it is under way already. */
void snapshot_link_start(struct node *n, struct partition *p, int32_t from);
/* After an unclean election: the machine has applied what its leader does not know, and
 * forgets everything. Busy until that is so on disk. */
void snapshot_link_forget(struct node *n, struct partition *p);
/* End of the turn: perhaps it is. */
void snapshot_links_turn(struct node *n);
bool snapshot_link_is_busy(const struct node *n, const struct partition *p);
