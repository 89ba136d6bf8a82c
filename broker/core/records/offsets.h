/* SPDX-License-Identifier: Apache-2.0
 *
 * Ask partitions, on whatever shard they are, for the offset that belongs to a time: what
 * the list-offsets request, the reset of a group and trimming need. A client that asks is
 * sent to the partition's leader; we ourselves may ask it wherever it is (`anywhere`). */
#pragma once

#include "broker/core/shard/wire.h"
#include "proto/base/uuid.h"

struct offset_query;
typedef void offset_query_done(struct offset_query *q);

enum {
    OFFSET_QUERY_LATEST = -1,
    OFFSET_QUERY_EARLIEST = -2,
    OFFSET_QUERY_NEWEST = -3, /* the first of those with the largest timestamp */
};

struct offset_question {
    struct uuid topic_id;
    int32_t partition;
    int64_t timestamp_ms; /* or a constant above */
    int32_t of_epoch;     /* not 0: instead, where this leader epoch ended */
    int32_t known_epoch;  /* the partition's, as far as the asker knows; 0: unknown */
    int64_t at_most;      /* above 0: LATEST gives this offset, if the log has more */
    /* The answer. */
    enum status status;
    int64_t offset;             /* high watermark if nothing is so late */
    int64_t found_timestamp_ms; /* -1: not looked up by time, or nothing so late */
    int32_t leader_epoch;       /* of what was found, else the partition's */
    int32_t previous_epoch;     /* of the record before `offset`; 0: not known */
    int64_t log_start;
    int64_t high_watermark;
};

struct offset_query {
    struct offset_question *questions; /* the caller's, until `done` */
    size_t count;
    offset_query_done *done; /* once, later, on the asking shard */
    bool anywhere;           /* ask other brokers for what they lead */
    bool read_committed;     /* the last stable offset is the end */
    bool after_last_record;  /* LATEST is that of record_time_find_end */
    /* For that, in logs without transactions, on every query. Without it, that end is
     * also the `high_watermark` of a question by time. */
    bool reads_last_batch;
    size_t next, pending; /* private */
};

void offset_query_start(struct node *n, struct offset_query *q);
