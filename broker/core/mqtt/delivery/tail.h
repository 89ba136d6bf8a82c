/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads partitions of one topic from their leaders, committed transactions only, for as
 * long as they are followed. Shards that read at the same offsets share one fetch. */
#pragma once

#include "broker/core/gateway/partition_fetch.h"
#include "broker/core/mqtt/job.h"

struct mqtt_tail;

/* What one fetch has brought of a partition, whose `at` has moved already. */
struct mqtt_advance {
    const Leat__FetchResult *result;
    enum read_verdict
        verdict;       /* READ_FAILED: a position without an epoch was past the end */
    int64_t began_ms;  /* mono */
    bool is_too_large; /* the batch at `at`, for memory.limit */
};

/* None of them may release the tail. Only `advanced` and `fetched` may follow or stop. */
struct mqtt_tail_verbs {
    /* These three may be NULL. `begin` and `advanced` enclose a partition's result. */
    void (*begin)(struct mqtt_tail *t, int32_t partition);
    void (*batch)(struct mqtt_tail *t, int32_t partition, const struct batch *b);
    void (*advanced)(struct mqtt_tail *t, const struct mqtt_advance *a);
    /* Only for records whose key is an MQTT topic name. */
    void (*record)(struct mqtt_tail *t, int32_t partition, const struct batch *b,
                   const struct record *r);
    void (*fetched)(struct mqtt_tail *t); /* after all partitions of a response */
};

struct mqtt_tail_partition {
    struct read_place at; /* in `batch` and `record`: before that batch */
    bool is_followed;
    bool is_at_end; /* by the last fetch */
    unsigned epoch_retries;
    const struct mqtt_job *fetch; /* that is under way for it, or NULL */
};

/* The owner sets the first members and zeroes the rest. */
struct mqtt_tail {
    struct node *node;
    const char *topic;
    const struct mqtt_tail_verbs *verbs;
    bool waits; /* for new records */

    bool is_paused; /* no fetch begins; call mqtt_tail_wake after clearing it */
    struct uuid topic_id;
    int32_t count;
    struct mqtt_tail_partition *partitions;

    /* private */
    struct timer timer;
    int64_t retry_ms;
};

void mqtt_tail_release(struct mqtt_tail *t);
/* New partitions are not followed. With another id all are new. */
void mqtt_tail_set_topic(struct mqtt_tail *t, struct uuid id, int32_t count);
void mqtt_tail_follow(struct mqtt_tail *t, int32_t partition, struct read_place at,
                      bool is_at_end);
void mqtt_tail_stop(struct mqtt_tail *t, int32_t partition);
void mqtt_tail_wake(struct mqtt_tail *t);
