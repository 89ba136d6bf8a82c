/* SPDX-License-Identifier: Apache-2.0
 *
 * The page that Prometheus reads. Pure: numbers in, text out. */
#pragma once

#include "broker/core/shard/memory_account.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/sys/process.h"
#include "proto/base/bytes.h"

struct metrics_view {
    const struct metrics *const *shards;
    unsigned shard_count;
    struct memory_account *memory; /* or NULL */
    struct process process;
    const char *disk; /* "io_uring" */
    bool ready;
    uint64_t log_lines_dropped, audit_lines_dropped;
    const int64_t *certificate_days; /* until it expires; NULL: there is none */
};

void metrics_page(const struct metrics_view *view, struct writer *out);
