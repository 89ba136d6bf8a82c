/* SPDX-License-Identifier: Apache-2.0
 *
 * Limits and gauges are about the groups of the whole cluster, but each partition has
 * only its own. So the leader of each partition reports its counts to the leader of
 * partition 0 whenever they change, and hears those of all others in return. Soft state.
 * While partition 0 is unavailable the last known counts apply. */
#pragma once

#include "broker/core/coordinator/queue.h"

struct group_usage {
    uint64_t groups;
    uint64_t used_groups; /* with members or offsets */
    uint64_t members;
    uint64_t classic_bytes;
};

struct usage_exchange {
    struct group_usage reported[INTERNAL_PARTITIONS]; /* partition 0 */

    /* The other partitions. */
    struct group_usage others, sent;
    int32_t source_epoch; /* under which partition 0 has heard `sent`; 0: it has not */
    int64_t checked_metadata; /* its offset when that epoch was last compared */
    int64_t sent_ms;          /* mono */
    bool has_failed;          /* the last report */
    bool is_sending;
    struct peer_call call;
    struct operation *waiting; /* for its answer; linked through `work` */
};

/* Of the whole cluster, as far as this partition knows. */
struct group_usage usage_total(const struct coordinator *c);
/* At the end of each turn, while it serves. */
void usage_turn(struct coordinator *c, int64_t now_ms);
/* A request that may create `group` is about to enter its line. If groups.max could be
 * near, that request will wait for fresh counts, for a second at most. */
void usage_refresh_for(struct coordinator *c, const char *group);
/* GROUP_USAGE, at partition 0; the caller has checked the partition that it names. */
void request_group_usage(struct coordinator *c, struct request *r);
