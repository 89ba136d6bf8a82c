/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * Finds the aborted transactions of a sealed segment by reading it, and what follows it
 * until each of its transactions has ended. Those whose marker is lost are added to the
 * log's table as unknown, provisionally. */
#pragma once

#include "storage/store/log/log_inner.h"

struct aborted_rebuild {
    /* Runs once, later. NOT_FOUND: the log or the segment has changed. Otherwise the
     * status of a read that failed. */
    void (*done)(struct aborted_rebuild *b, enum status status);
    struct transactions *result; /* the caller's to free; NULL unless the status is OK */
    bool is_provisional;  /* records were missing: it holds while `gap_changes` does */
    unsigned gap_changes; /* the log's, at the start */

    /* Private. */
    struct log *log;
    struct segment *segment;
    struct transactions *seen;
    struct log_read read;
    int64_t at;
};

/* The caller holds references to `log` and `segment` until `done` runs. */
void aborted_rebuild_start(struct aborted_rebuild *b, struct log *log,
                           struct segment *segment);
