/* SPDX-License-Identifier: Apache-2.0
 *
 * Records that are decoded and filtered on another thread than the shard's. The shard
 * adds copies of them, and the front end has the job run. A run may end early; the
 * reading then goes back to the first record that was not done. */
#pragma once

#include "broker/core/rest/cursor.h"
#include "broker/core/rest/record_filter.h"
#include "proto/schema/record_decoder.h"

enum {
    RECORD_JOB_OUTPUT_BYTES = 1024 * 1024,    /* no further record is done */
    RECORD_JOB_DECODED_MAX = 4 * 1024 * 1024, /* of one key or value */
};

/* In `input` it is followed by the record's key, value and headers. */
struct held_record {
    struct record record;
    int32_t partition;
    bool is_transactional;
    /* The reading's, before this record. */
    struct read_place before;
    int64_t records_left;
};

/* It lives in its call's memory. While it is away, the shard touches only the last part.
 */
struct record_job {
    const char *topic;
    const struct record_filter *filter;
    bool decodes, embeds_json;
    bool writes_events; /* else elements of an array */
    struct writer input, output;
    size_t done;          /* bytes of `input` */
    int64_t unreadable;   /* records that a filter left out, and that are not JSON or not
                             decoded */
    char why[SCHEMA_WHY]; /* the registry's failure, if that ended the run */

    struct gateway_step *wait; /* not NULL while it is away */
    bool is_abandoned;         /* its call has responded meanwhile */
};

void record_job_add(struct record_job *job, const struct held_record *held);
/* Reads the record at `*at` of the input, and moves past it. False at the end. */
bool record_job_next(const struct record_job *job, size_t *at, struct held_record *out);

/* On any thread. Stops once `is_late` (may be NULL) says so after a record, or before a
 * record that could be decoded later, unless it is returned in any case. */
void record_job_run(struct record_job *job, const struct record_decoder *decoder,
                    bool (*is_late)(void *ctx), void *ctx);
/* On the shard, after a run or instead of one. The call may be gone afterwards. */
void record_job_return(struct record_job *job);
/* Frees its buffers: now, or when it returns. NULL is ignored. */
void record_job_release(struct record_job *job);
