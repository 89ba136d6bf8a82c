/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the part of /metrics that is about topics and groups: once a second, and less
 * often in a large cluster. Whoever serves the page keeps the latest text, and so never
 * waits for a shard.
 *
 * Lives on shard 0 until the node is closed. After node_stop no new sample begins, and
 * the node may be closed once `is_running` is false. */
#pragma once

#include "broker/core/stats/series.h"

enum { SAMPLER_PERIOD_MAX_MS = 15000 };

/* The caller sets the first members and zeroes the rest. */
struct sampler {
    /* Whether the next sample names topics and groups. */
    bool (*shows_names)(const struct sampler *s);
    /* Takes `text` over. Its first `unnamed_bytes` name no topic or group. */
    void (*publish)(struct sampler *s, struct writer text, size_t unnamed_bytes);

    bool is_running;

    /* private */
    struct timer timer;
    int64_t began_ms;
    struct acl_client who;
    struct request carrier;
    struct gateway_call call;
    struct stats stats;
    struct series_writer series;
    struct writer text;
};

void sampler_start(struct sampler *s, struct node *n);

/* Pure: the time between two samples of so many partitions and committed offsets. */
int64_t sampler_period_ms(size_t items);
