/* SPDX-License-Identifier: Apache-2.0
 *
 * Publishes records to one topic with acks=all, whichever brokers lead its partitions.
 * Records of one partition keep their order. A batch whose outcome is unknown is sent
 * again, so without `identity` or `producer` it may be stored twice. */
#pragma once

#include "broker/core/gateway/call.h"
#include "proto/base/siphash.h"
#include "proto/record/iterate.h"

enum { PUBLISH_TIMEOUT_MS = 30000, PUBLISH_HEADERS_MAX = 256 };

/* An idempotent producer: partitions store each of its batches once, and none after they
 * have stored one of a higher epoch. It has one publish for each topic at a time. */
struct publish_producer {
    int64_t id;
    int16_t epoch;
    /* It must not publish again: a batch may or may not have used its sequence numbers.
     */
    bool is_unsettled;

    /* private */
    struct publish_sequence *sequences; /* sorted */
    size_t count;
};

void publish_producer_release(struct publish_producer *producer);

struct publish_record {
    struct bytes key, value; /* data NULL: none */
    const struct record_header *headers;
    int64_t timestamp_ms; /* -1: now */
    uint32_t header_count;
    int32_t partition; /* -1: by the hash of the key; without a key, one for all */
    /* The result, unless `batch_count` is 0. */
    const struct publish_batch *batch;
    uint32_t offset_delta;
};

struct publish_batch {
    int32_t partition;
    uint32_t count;
    enum status status;
    const char *message; /* for a status other than OK */
    int64_t base_offset;
    int32_t sequence; /* with a producer */

    /* private */
    uint32_t first; /* in publish.order */
    size_t bytes_max;
    bool is_settled, was_retried;
    const struct gateway_step *step; /* that carries it now, or NULL */
};

/* The caller sets the first members and zeroes the rest. It and all that it points at
 * live as long as the call. */
struct publish {
    struct gateway_call *call;
    const char *topic;              /* a valid name; created if the settings say so */
    struct publish_record *records; /* at least one */
    uint32_t count;
    /* Store nothing if a record is too large, lacks a key that it needs, or names a
     * partition that is not there; and in a partition nothing behind a batch that was
     * refused. */
    bool checks_all_first;
    /* Or NULL. Publishes with the same identity and records are stored once, for as long
     * as partitions remember idempotent producers. */
    const struct siphash *identity;
    struct publish_producer *producer; /* or NULL */
    /* Or NULL. Runs when `batches` are known, which then wait for publish_resume. */
    void (*planned)(struct publish *p);
    void (*then)(struct publish *p); /* once, perhaps inside publish_start */
    void *ctx;

    /* The result: OK if all records are durable, else the first error. */
    enum status status;
    const char *message;
    struct publish_batch *batches; /* none if no record was sent */
    uint32_t batch_count;
    struct uuid topic_id; /* with `batches` */

    /* private */
    int32_t partition_count;
    int64_t deadline_ms;
    uint32_t *order; /* numbers of the records, by partition */
    uint32_t requests;
    bool has_created, has_failed_attempt, is_watching;
};

void publish_start(struct publish *p);
/* Inside a step's `then`, or inside `planned`. */
void publish_resume(struct publish *p);
/* Records for that topic that take so many bytes together form one batch for each
 * partition. */
size_t publish_batch_bytes_max(const struct node *n, struct bytes topic);
