/* SPDX-License-Identifier: Apache-2.0
 *
 * The timestamp of the record at an offset, without waiting for the disk: the age of a
 * group's first unread record. Runs on the partition's shard. OFFSET_QUERY_RECORD
 * (offsets.h) reads the record, and leaves its timestamp here for the next time. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct partition;

struct record_time {
    int64_t timestamp_ms; /* -1: the record has none */
    bool is_estimate;     /* the record may be older by more than a second */
};

/* `offset` lies between the log's start and the high watermark. */
struct record_time record_time_find(const struct partition *p, int64_t offset);

/* The partition keeps the last few, until its leader epoch changes. `p` may be NULL. */
void record_time_remember(struct partition *p, int64_t offset, int64_t timestamp_ms);
