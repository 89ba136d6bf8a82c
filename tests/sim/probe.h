/* SPDX-License-Identifier: Apache-2.0
 *
 * A cluster with one topic of three replicas, and a writer for each partition that
 * measures the pauses between acknowledgements. It writes to the leader in the newest
 * metadata of any running broker, so a real client's time to find that leader is not
 * included. */
#pragma once

#include "broker/core/metadata/image.h"
#include "proto/record/build.h"
#include "tests/sim/cluster.h"

enum { PROBE_PARTITIONS = 6, PROBE_REPLICAS = 3 };

struct writing {
    struct event tick;
    struct ask ask;
    struct probe *probe;
    int32_t partition;
    int asked; /* broker that the record is on its way to */
    moment acked;
    int64_t acked_end; /* the offset after the newest acknowledged record */
};

struct probe {
    struct sim_cluster cluster;
    struct prng random;
    struct writing writings[PROBE_PARTITIONS];
    struct ask creation;
    struct build build;
    struct bytes batch;
    moment longest; /* pause since it was last set to 0 */
    moment limit;   /* what led to a longer one is printed */
};

/* Returns once the writers run, each with one record per `think_us`. Never released. */
struct probe *probe_start(const struct swarm *swarm, uint64_t seed);
/* Runs until all replicas are in sync, and up to a second longer. */
void probe_settle(struct probe *s);
/* The newest metadata of a running broker; NULL while all are down. */
const struct image *probe_image(const struct probe *s);
/* From that metadata; NULL until the topic exists. */
const struct image_partition *probe_partition(const struct probe *s, int32_t partition);
