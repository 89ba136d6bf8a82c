/* SPDX-License-Identifier: Apache-2.0
 *
 * Where a replica's log starts. Only a trim in the metadata or retention on one replica,
 * normally the leader, decides a new start. Replicas exchange their starts in every
 * fetch, and the one that is behind verifies the other's and adopts it. A machine's log
 * is left to its snapshots. */
#pragma once

#include "broker/core/records/partition.h"

struct node;

/* Deletes the records that the log has now and that the metadata's trim covers, up to
 * `limit`. Those above the high watermark go in replica_start_apply_trim. */
void replica_start_schedule_trim(struct partition *p,
                                 const struct image_partition *record, int64_t limit);
/* Call it when the high watermark has risen, before any reader is woken. */
void replica_start_apply_trim(struct partition *p);

/* The start of the leader or, on a leader, of a follower; `limits`: log_expired_by. */
void replica_start_note_peer(struct partition *p, int64_t start,
                             struct retention_limits limits);
/* Adopts that start if log_verify_trim allows it, and sets how far retention may go. Call
 * it after a change of role, and at least once a second. */
void replica_start_advance(const struct node *n, struct partition *p);
