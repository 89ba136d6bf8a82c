/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches the damaged ranges of a shard's replicas from other replicas, one range at a
 * time, and has them written in place (storage/repair.h). It asks as a consumer does, so
 * the leader and in-sync followers of every release answer, with committed records only.
 */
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

/* Begins an attempt for a replica whose log is damaged, if none is under way and another
 * replica is in sync. False: its first damaged range cannot be repaired in place. */
bool repair_link_try(struct repair_link *l, struct partition *p);
