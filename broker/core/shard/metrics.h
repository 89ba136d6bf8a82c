/* SPDX-License-Identifier: Apache-2.0
 *
 * Counters from one table (metrics.def: name, kind, unit, sentence): the structure, the
 * Prometheus page, the documentation and the dashboard are read from it. Each shard has
 * its own structure, written by that shard alone; the reader sums them, so a counter
 * costs one plain addition. Values are atomics only so that the reader may look at any
 * time. */
#pragma once

#include "broker/core/shard/problem_board.h"
#include "proto/base/latency.h"

#include <stdatomic.h>
#include <stdint.h>

enum metric_id {
#define METRIC(id, name, kind, text) METRIC_##id,
#include "broker/core/shard/metrics.def"
#undef METRIC
    METRIC_COUNT
};

enum histogram_id {
#define HISTOGRAM(id, name, api, text) HISTOGRAM_##id,
#include "broker/core/shard/histograms.def"
#undef HISTOGRAM
    HISTOGRAM_COUNT
};

struct histogram {
    _Atomic uint64_t buckets[LATENCY_BUCKETS]; /* not cumulative */
    _Atomic uint64_t sum_us;
};

enum { METRIC_API_MAX = 96 };

struct metrics {
    _Atomic uint64_t value[METRIC_COUNT];
    /* Per api number, counted by the node: requests, errors, time between arrival and
     * answer (to the millisecond). */
    _Atomic uint64_t requests[METRIC_API_MAX];
    _Atomic uint64_t errors[METRIC_API_MAX];
    _Atomic uint64_t micros[METRIC_API_MAX];
    struct histogram histograms[HISTOGRAM_COUNT];
    _Atomic uint64_t problems[PROBLEM_KINDS]; /* that there are now, per kind */
    struct problem_board problem_board;
};

/* Only the owning shard writes, so no read-modify-write is needed. */
static inline void metrics_add(_Atomic uint64_t *counter, uint64_t n)
{
    uint64_t v = atomic_load_explicit(counter, memory_order_relaxed);

    atomic_store_explicit(counter, v + n, memory_order_relaxed);
}

static inline void metric_add(struct metrics *m, enum metric_id id, uint64_t n)
{
    metrics_add(&m->value[id], n);
}

static inline void metric_set(struct metrics *m, enum metric_id id, uint64_t v)
{
    atomic_store_explicit(&m->value[id], v, memory_order_relaxed);
}

static inline uint64_t metric_get(const struct metrics *m, enum metric_id id)
{
    return atomic_load_explicit(&m->value[id], memory_order_relaxed);
}

static inline void metric_observe(struct metrics *m, enum histogram_id id, int64_t us)
{
    const uint64_t took_us = us > 0 ? (uint64_t)us : 0;

    metrics_add(&m->histograms[id].buckets[latency_bucket(took_us)], 1);
    metrics_add(&m->histograms[id].sum_us, took_us);
}
