/* SPDX-License-Identifier: Apache-2.0
 *
 * Looks up offsets of partitions at their leaders, with retries. */
#pragma once

#include "broker/core/gateway/call.h"

enum { LOOKUP_LATEST = -1, LOOKUP_EARLIEST = -2 };

struct lookup_row {
    const char *topic;
    int32_t partition;
    int64_t timestamp_ms; /* or one of the above */

    enum status status;
    int64_t offset, log_start, high_watermark;
    int32_t previous_epoch; /* of the record before `offset`; 0: unknown */

    /* private */
    bool is_settled;
    const struct gateway_step *step;
};

/* The caller sets the first members and zeroes the rest. It and its rows live as long as
 * the call. */
struct offset_lookup {
    struct gateway_call *call;
    struct lookup_row *rows;
    size_t count;
    bool read_committed, after_last_record; /* as in ListOffsetsRequest */
    int64_t deadline_ms;
    void (*then)(struct offset_lookup *l); /* once, perhaps inside offset_lookup_start */
    void *ctx;

    size_t requests; /* private */
};

void offset_lookup_start(struct offset_lookup *l);
