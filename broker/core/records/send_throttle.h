/* SPDX-License-Identifier: Apache-2.0
 *
 * Limits what a leader sends to replicas that a move adds. The limit is the smaller of
 * leader.replication.throttled.rate and the move's own rate for each of its new replicas.
 * It holds for the whole broker: the shards that have something to send share it.
 * Replicas that are in sync, that only catch up again, or that have every committed
 * record are never delayed.
 *
 * Bytes are charged after they were read, and nothing more is read until their time has
 * passed. A fetch that gets nothing waits until its deadline, so unused time is kept as
 * credit for that long. All calls run on the shard that owns the partition. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct fetch_part;
struct node;

struct send_throttle {
    int64_t paid_us;  /* monotonic time at which all bytes sent so far are paid for */
    int64_t rate;     /* at which the time up to `paid_us` was computed */
    int64_t count_ms; /* when `shards` is counted next */
    int64_t shards;   /* that share the rate */
};

/* Before a part of the fetch of broker `follower` is read: sets `is_throttled` and
 * `send_rate`, and may lower `bytes_max`. */
void send_throttle_admit(struct node *n, int32_t follower, struct fetch_part *part);
/* After a part was read, or its records were released to be read again. */
void send_throttle_charge(struct node *n, struct fetch_part *part);
