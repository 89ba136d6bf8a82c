/* SPDX-License-Identifier: Apache-2.0
 *
 * How long can nobody write to a partition? outages stop|kill|power COUNT LIMIT_MS takes
 * leaders away COUNT times, at any moment of their lives: they stop in good order, die,
 * or lose their power. It prints the longest pause between two acknowledgements that each
 * time brought: median, 99th percentile, most. What led to one beyond the limit is
 * printed, and the exit status 1.
 *
 * Three brokers on virtual time, so the machine does not matter. */
#include "tests/sim/probe.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    BROKERS = 3,
    STRIKES = 10,      /* that one cluster must stand */
    AWAY_MS = 4000,    /* each time */
    COUNT_MAX = 10000, /* of outages */
};

static struct probe *outages_start(uint64_t seed)
{
    const struct swarm swarm = {.brokers = BROKERS,
                                .voters = BROKERS,
                                .shards = 1 + (int64_t)(seed % 2),
                                .replication = BROKERS,
                                .think_us = 1000,
                                .latency_us = 100,
                                .disk_us = 200,
                                .patience = 1,
                                .calm = 1};

    return probe_start(&swarm, seed);
}

/* ---- striking ------------------------------------------------------------------------
 */

typedef void strike(struct sim_broker *b);

static void stop(struct sim_broker *b)
{
    sim_broker_leave(b, AWAY_MS * MILLISECOND, -1);
}

static void kill_it(struct sim_broker *b)
{
    sim_broker_kill(b, SIMDISK_PROCESS, -1);
}

static void cut_power(struct sim_broker *b)
{
    sim_broker_kill(b, SIMDISK_POWER, -1);
}

/* In milliseconds. */
static int64_t outage(struct probe *s, strike *how)
{
    int32_t partition = (int32_t)prng_below(&s->random, PROBE_PARTITIONS);
    struct sim_broker *b = &s->cluster.brokers[probe_partition(s, partition)->leader - 1];

    s->longest = 0;
    how(b);
    sim_cluster_pass(&s->cluster, 2 * AWAY_MS * MILLISECOND);
    CHECK(b->life == BROKER_DOWN);
    sim_broker_start(b);
    probe_settle(s);
    return s->longest / MILLISECOND;
}

static int ascending(const void *a, const void *b)
{
    const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

/* Whether all of them were short enough. */
static bool measure(const char *name, strike *how, size_t count, int64_t limit_ms)
{
    int64_t *ms = must_alloc(count * sizeof *ms);
    struct probe *s = NULL;
    bool good;

    for (size_t i = 0; i < count; i++) {
        if (i % STRIKES == 0)
            s = outages_start(1 + i / STRIKES);
        s->limit = limit_ms * MILLISECOND;
        ms[i] = outage(s, how);
    }
    qsort(ms, count, sizeof *ms, ascending);
    good = ms[count - 1] <= limit_ms;
    printf("%s: median %" PRId64 " ms, p99 %" PRId64 " ms, most %" PRId64
           " ms of %zu; limit %" PRId64 " ms%s\n",
           name, ms[count / 2], ms[count * 99 / 100], ms[count - 1], count, limit_ms,
           good ? "" : ": TOO LONG");
    free(ms);
    return good;
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        strike *how;
    } kinds[] = {{"stop", stop}, {"kill", kill_it}, {"power", cut_power}};
    long count = argc == 4 ? strtol(argv[2], NULL, 10) : 0;

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (count > 0 && count <= COUNT_MAX && strcmp(argv[1], kinds[i].name) == 0)
            return measure(kinds[i].name, kinds[i].how, (size_t)count,
                           strtol(argv[3], NULL, 10))
                       ? 0
                       : 1;
    fprintf(stderr, "usage: outages stop|kill|power COUNT LIMIT_MS\n");
    return 2;
}
