/* SPDX-License-Identifier: Apache-2.0
 *
 * The buckets of all histograms of durations. */
#pragma once

#include <stdint.h>

enum { LATENCY_BUCKETS = 16 };

/* The longest duration in a bucket; UINT64_MAX for the last one. */
static inline uint64_t latency_bound_us(unsigned bucket)
{
    static const uint64_t bounds_us[LATENCY_BUCKETS] = {
        100,   250,    500,    1000,   2500,    5000,    10000,    25000,
        50000, 100000, 250000, 500000, 1000000, 2500000, 10000000, UINT64_MAX};

    return bounds_us[bucket];
}

static inline unsigned latency_bucket(uint64_t us)
{
    unsigned bucket = 0;

    while (us > latency_bound_us(bucket))
        bucket++;
    return bucket;
}
