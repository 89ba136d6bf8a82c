/* SPDX-License-Identifier: Apache-2.0
 *
 * How much of this machine a benchmark uses, and so what keeps it from being faster. */
#pragma once

#include "tools/leat/bench/probe.h"

#include <stddef.h>
#include <sys/types.h>

enum { USE_THREADS = 256 };

struct use_threads {
    size_t count;
    struct {
        pid_t id;
        uint64_t ticks; /* of processor time */
    } of[USE_THREADS];
};

/* One look at the counters of the system; a run is what lies between two. */
struct use_look {
    uint64_t at_us;
    struct use_threads broker, client;
    uint64_t written;    /* bytes, by the broker */
    uint64_t busy, idle; /* ticks of all processors */
};

/* `broker` is 0 if it is not on this machine. */
void use_take(struct use_look *l, pid_t broker);

/* Parts of what there is, 1 is all of it; below 0: unknown. */
struct use {
    double disk;       /* of what the probe could write */
    double loopback;   /* of what the probe could send */
    double shard;      /* of one processor, by the broker's busiest thread */
    double client;     /* the same for this process */
    double processors; /* of all, by everybody, */
    double others;     /* and by who has nothing to do with the benchmark */
};

/* `sent` bytes went over the network meanwhile. */
struct use use_between(const struct use_look *from, const struct use_look *to,
                       const struct probe *p, uint64_t sent);

enum use_limit {
    USE_NOTHING, /* is used up */
    USE_DISK,
    USE_LOOPBACK,
    USE_SHARD,
    USE_CLIENT,
    USE_PROCESSORS,
    USE_OTHERS,
};

/* Pure: what the run could have used more of, had there been more. */
enum use_limit use_limit(const struct use *u);
const char *use_name(enum use_limit l);   /* "disk" */
const char *use_advice(enum use_limit l); /* what would bring more */
