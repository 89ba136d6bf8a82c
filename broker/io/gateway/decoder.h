/* SPDX-License-Identifier: Apache-2.0
 *
 * The thread that runs the record jobs of all shards, at a lower priority than theirs. It
 * begins with the first job, and gets schemas from schema.directory and
 * schema.registry.url. */
#pragma once

#include "broker/core/rest/record_job.h"
#include "broker/io/sys/inbox.h"

struct config;
struct decoder;

/* Embedded in whatever owns the job, and untouched until it has returned. */
struct decoder_ticket {
    struct record_job *job;
    struct inbox *inbox; /* of the job's shard */

    /* private */
    struct inbox_item returned;
    int64_t queued_ms;
    STAILQ_ENTRY(decoder_ticket) link;
};

/* `queue_bytes_max` bounds the records that wait. NULL with a sentence if a setting is
 * wrong. */
struct decoder *decoder_new(const struct config *config, uint64_t queue_bytes_max,
                            char why[static SCHEMA_WHY]);
/* No job is under way. NULL is ignored. */
void decoder_free(struct decoder *d);

/* From any shard. record_job_return follows through the inbox, within a few seconds. It
 * comes without a run if the queue is too slow, and inside this call if it is full. */
void decoder_submit(struct decoder *d, struct decoder_ticket *ticket);
