/* SPDX-License-Identifier: Apache-2.0
 *
 * One partition's record and six brokers. Each test file has its own. */
#pragma once

#include "broker/core/metadata/elect.h"
#include "proto/base/prng.h"

enum { BROKERS = 6 };

static struct image_broker brokers[BROKERS];
static struct image image;
static struct draft record; /* only its `p` counts */
static bool has_all[BROKERS + 1];
static bool broken[BROKERS + 1]; /* its log does not open */
static int32_t minimum;
static struct prng prng;

static int32_t effective_minimum(void)
{
    int32_t most = (int32_t)(record.p.replica_count - record.p.adding_count);

    return minimum < most ? minimum : most;
}

static struct elect_rules rules(void)
{
    struct elect_rules r = {.image = &image, .min_in_sync = effective_minimum()};

    for (int32_t id = 1; id <= BROKERS; id++)
        if (broken[id])
            r.faulty[r.faulty_count++] = id;
    return r;
}

static void begin(int seed)
{
    static int32_t first[] = {1, 2, 3};
    const struct image_partition p = {.replicas = first,
                                      .replica_count = 3,
                                      .in_sync = first,
                                      .in_sync_count = 3,
                                      .leader = 1,
                                      .leader_epoch = 1};

    prng_init(&prng, (uint64_t)seed);
    image_init(&image);
    image.brokers = brokers;
    image.broker_count = BROKERS;
    for (int32_t id = 1; id <= BROKERS; id++) {
        brokers[id - 1] = (struct image_broker){.node_id = id, .state = BROKER_ACTIVE};
        has_all[id] = id <= 3;
        broken[id] = false;
    }
    minimum = 1 + (int32_t)prng_below(&prng, 3);
    draft_init(&record, &p);
}

static void set_record(size_t in_sync_count, size_t eligible_count, int32_t leader)
{
    static int32_t all[] = {1, 2, 3};
    const struct image_partition p = {.replicas = all,
                                      .replica_count = 3,
                                      .in_sync = all,
                                      .in_sync_count = in_sync_count,
                                      .eligible = all + in_sync_count,
                                      .eligible_count = eligible_count,
                                      .leader = leader,
                                      .leader_epoch = 4};

    draft_init(&record, &p);
}
