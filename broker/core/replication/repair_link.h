/* SPDX-License-Identifier: Apache-2.0
 *
 * Asks other replicas on behalf of a shard's damaged ones, one request at a time, and
 * keeps what it learns in `partition.healing`. It asks as a consumer does, so brokers of
 * every release answer; those of this release also when they are out of sync. */
#pragma once

#include "broker/core/records/partition.h"

struct repair_link;
struct node;

/* `ended` runs after each attempt, in a later turn, unless the partition is gone or the
 * node stops. */
struct repair_link *repair_link_new(struct node *n,
                                    void (*ended)(struct node *n, struct partition *p,
                                                  bool has_progressed));
/* After store_close; no call may be under way. */
void repair_link_free(struct repair_link *l);

/* Both begin an attempt unless one is under way. */

/* Goes through the damaged ranges, and for each through the other replicas, until one can
 * be written in place (storage/store/repair/repair.h). Sets `needs_copy` if a replica in
 * sync has a range that cannot, in several consecutive attempts. */
void repair_link_repair(struct repair_link *l, struct partition *p);

/* Reads the next piece of the leader's log, to see that it is intact wherever this one
 * is. Moves `checked_upto`, to INT64_MAX at the end. */
void repair_link_check_leader(struct repair_link *l, struct partition *p);
