/* SPDX-License-Identifier: Apache-2.0
 *
 * What HTTP clients report to the oracle. They see single records, without batches or
 * leader epochs. The invariants are H1 and H2 of README.md. */
#pragma once

#include "proto/record/iterate.h"
#include "tests/sim/oracle.h"

/* What one reader has received of one partition. */
struct record_view {
    /* Set by the reader; the rest is zero. */
    struct uuid topic;
    int32_t partition;
    bool read_committed;

    uint64_t *digests; /* by offset; 0: not received */
    int64_t capacity;
    int64_t next;       /* behind the last record, or where it was told to read again */
    int64_t skipped_to; /* it was told that the records before are deleted */
    int64_t complete;   /* it lacks nothing before this offset, */
    size_t loss_count;  /* in the history after so many unclean elections */
};

/* The record was acknowledged with its offset. */
void oracle_record_published(struct oracle *o, struct uuid topic, int32_t partition,
                             const struct record *r);

void oracle_record_received(struct oracle *o, struct record_view *v,
                            const struct record *r);
/* A response reports that the reader goes back to this offset. */
void oracle_records_rewound(struct oracle *o, struct record_view *v, int64_t offset);
/* The first committed record that the reader lacks; -1 if it has all. */
int64_t oracle_record_awaited(struct oracle *o, struct record_view *v);
