/* SPDX-License-Identifier: Apache-2.0
 *
 * The time of the record at an offset, for the age of a group's first unread record: the
 * first timestamp of its batch. Nothing waits for the disk, and nothing is decompressed.
 *
 * The header of a batch that is on disk only is read in the background, once, and the
 * partition remembers its time. Until then the answer is the time of an earlier record.
 * Runs on the partition's shard. */
#pragma once

#include "broker/core/shard/node_state.h"
#include "storage/store/log/log.h"

struct skipped_tail;
struct partition;
struct record_times;

/* One for each shard. It has one read under way at most, and pauses after each. */
struct record_time_reader {
    struct node *node;
    TAILQ_HEAD(, record_times) queue; /* partitions that may have unread offsets */
    bool is_busy;                     /* it reads or pauses */
    struct timer timer;
    struct log_header_read read;
    struct record_times *reading; /* NULL if the read's result is not needed */
    int64_t passed_ms;            /* of the last header before the read's offset */
    struct skipped_tail *tail;    /* of `reading`, if the read is for that */
    int64_t skipped_from; /* for it: no record lies between here and the read's offset;
                             -1: no header yet */
    uint64_t bytes_read;
};

void record_time_reader_init(struct record_time_reader *reader);

/* `offset` lies between the log's start and the high watermark. -1: the record has no
 * time, or neither its time nor that of an earlier one is known yet. Markers and aborted
 * records are passed over; INT64_MAX: nothing else follows. */
int64_t record_time_find(struct node *n, struct partition *p, int64_t offset);

/* The offset after the last record that a consumer gets: see skipped_tail.h.
 * OFFSET_NOT_AVAILABLE while headers are being read; `*end` is an upper bound then. */
enum status record_time_find_end(struct node *n, struct partition *p, bool read_committed,
                                 int64_t *end);

/* Frees what the partition remembers. */
void record_time_forget(struct partition *p);
