/* SPDX-License-Identifier: Apache-2.0
 *
 * How fast a broker copies partitions that a move brings. What came must be paid for in
 * time before more is asked for, so a large answer is followed by a long pause, and the
 * rate is kept on average. Nobody else is slowed down: replicas that are in sync, or only
 * have to catch up again, never pay. A rate is the broker's; the shards that have
 * something to copy share it. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct image;
struct image_partition;

struct throttle {
    int64_t paid_us;  /* everything that came is paid for then, mono */
    int64_t rate;     /* of the last payment */
    int64_t count_ms; /* when the shards that share the rate are counted next */
    int64_t sharers;
};

/* Whether `node_id` copies the partition because of a move, and does not have all yet. */
bool throttle_concerns(const struct image_partition *p, int32_t node_id);

/* How many of the broker's shards have such a partition, this one certainly; counted once
 * a second. */
int64_t throttle_sharers(struct throttle *t, const struct image *image, int32_t node_id,
                         unsigned shards, int64_t now_ms);

/* `bytes` came at `rate` (per second, above 0) allowed: when to ask for more, in ms. What
 * is still owed at a lower rate is owed at this one from now on. */
int64_t throttle_pay(struct throttle *t, int64_t bytes, int64_t rate, int64_t now_ms);
/* The smaller of two rates, of which 0 is none. */
int64_t throttle_rate(int64_t a, int64_t b);
