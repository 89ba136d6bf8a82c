/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads partitions of one topic from their leaders, committed transactions only, for as
 * long as they are followed. Shards that wait at the same offsets share one fetch. */
#pragma once

#include "broker/core/mqtt/job.h"
#include "proto/reader/read_position.h"
#include "proto/record/iterate.h"

struct mqtt_tail;

/* What one fetch has brought of a partition. */
struct mqtt_advance {
    int32_t partition;
    int64_t from, to; /* `to` is less if the log is shorter than it was */
    bool is_deleted;  /* retention has removed that range */
    bool is_at_end;
    bool is_too_large; /* the batch at `to`, for memory.limit */
};

/* None of them may release the tail. */
struct mqtt_tail_verbs {
    void (*begin)(struct mqtt_tail *t, int32_t partition, int64_t from); /* or NULL */
    /* Only for records whose key is an MQTT topic name. It must not seek or stop. */
    void (*record)(struct mqtt_tail *t, int32_t partition, const struct batch *b,
                   const struct record *r);
    void (*advanced)(struct mqtt_tail *t, const struct mqtt_advance *a);
    void (*fetched)(struct mqtt_tail *t); /* after all partitions of a response */
};

struct mqtt_tail_partition {
    struct read_position at;
    bool is_followed;
    bool is_at_end;               /* by the last fetch */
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
void mqtt_tail_follow(struct mqtt_tail *t, int32_t partition, int64_t offset);
void mqtt_tail_stop(struct mqtt_tail *t, int32_t partition);
void mqtt_tail_wake(struct mqtt_tail *t);
