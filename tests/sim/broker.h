/* SPDX-License-Identifier: Apache-2.0
 *
 * A broker of a simulated cluster: one machine with a disk, a clock that runs a little
 * wrong, and a process that lives, stands still, dies and comes back. The process is the
 * real node, all its shards, on the simulated disk; a turn of its loop is an event.
 *
 * A process that is killed just stops: nothing of it runs again, and what it had in
 * memory is forgotten (never freed: the simulation ends soon). What its disk keeps
 * depends on whether the process died or the power went. */
#pragma once

#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "tests/sim/door.h"
#include "tests/sim/net.h"
#include "tests/sim/swarm.h"
#include "tests/support/simdisk.h"
#include "tests/support/volume_limits.h"

enum { SIM_SHARDS = 4 };

#define SIM_FIRST_WALL_MS INT64_C(1700000000000)

/* For the names +/1/#, unless they go to swarm_mqtt_topic. */
#define SIM_MQTT_FIRST_TOPIC  "mqtt"
#define SIM_MQTT_SECOND_TOPIC "mqtt-1"

enum broker_life { BROKER_DOWN, BROKER_UP, BROKER_PAUSED };

struct sim_broker;

struct sim_shard {
    struct wire wire;
    struct sim_broker *owner;
    struct door door;
    struct node *node;
    struct commit_hold hold;
    struct metrics *metrics;
    struct errand *inbox, **inbox_last;
};

struct broker_hooks {
    void (*turned)(void *ctx, struct sim_broker *b);   /* after each turn */
    void (*promises)(void *ctx, struct sim_broker *b); /* in a turn: it acknowledges */
    void (*voted)(void *ctx, struct sim_broker *b, const struct request *r);
    void (*died)(void *ctx, struct sim_broker *b); /* its nodes can still be read */
    void (*started)(void *ctx, struct sim_broker *b);
    void (*wiped)(void *ctx, struct sim_broker *b);
    void (*broken)(void *ctx, struct sim_broker *b, const char *why); /* a violation */
    /* These may be NULL. */
    void (*starting)(void *ctx, struct sim_broker *b);
    void (*logged)(void *ctx, struct sim_broker *b, int level, const char *event,
                   const char *text);
    /* In each turn, also while it stops: connections that keep a state do their work. */
    void (*serves)(void *ctx, struct sim_broker *b, struct instant now);
    void (*closed)(void *ctx, struct sim_broker *b); /* its nodes, in an orderly stop */
    void *ctx;
};

struct sim_broker {
    struct world *world;
    struct net *net;
    const struct swarm *swarm;
    const struct broker_hooks *hooks;
    int number; /* 0 is broker 1 */
    struct prng random;
    struct simdisk *disk;
    unsigned disks; /* how many it has had */
    struct uuid directory;
    unsigned format;    /* of the directory, by its identity; 0: the oldest */
    bool format_raised; /* and the shards are still to hear of it */
    enum broker_life life;
    unsigned lives;
    struct config *config;
    struct sim_memory *memory;
    struct sim_shard shards[SIM_SHARDS];
    struct event turn, disk_ready, comeback, leave_over;
    struct volume_limits volume;
    struct simdisk_counts charged; /* to the volume */
    bool failed, leaving, stopping, ambushed;
    bool dark;        /* it is down for want of power */
    bool absent;      /* for good, as far as the others can know */
    bool rotten;      /* bits turned on its disk, and it was not opened since */
    bool was_damaged; /* one of its disks, ever */
    bool has_forgotten_retention; /* its default keeps records for one second */
    bool was_full;                /* its disk had a limit during this life */
    bool is_starting;             /* inside sim_broker_start */
    bool is_healed;         /* its disks have no more stragglers and listing errors */
    unsigned orderly_stops; /* in a row */
    unsigned in_server;     /* requests that the node has, and by api */
    unsigned asked[METRIC_API_MAX];
    moment
        contact_at; /* its start, the end of a pause, or another broker's last message */
    moment back_in; /* of the one who leaves */
    int64_t drift_ppm;
    moment wall_offset;
    int64_t disk_slow; /* times as slow as usual; 0: as usual */
    uint64_t capacity; /* of the disk, 0: no limit */
};

void sim_broker_init(struct sim_broker *b, uint64_t seed);
/* Sets `config` and `memory`, for its next start. */
void sim_broker_configure(struct sim_broker *b);
/* From the disk as it is. */
void sim_broker_start(struct sim_broker *b);
/* The process dies, or the machine; it comes back by itself after `back_in`, -1: never.
 */
void sim_broker_kill(struct sim_broker *b, enum simdisk_crash_kind kind, moment back_in);
/* It dies in the middle of a disk operation, `ops` from now. */
void sim_broker_ambush(struct sim_broker *b, uint64_t ops, enum simdisk_moment how);
/* Hand leaderships over, for so long at most; stop; come back by itself after `back_in`,
 * -1: never. */
void sim_broker_leave(struct sim_broker *b, moment patience, moment back_in);
void sim_broker_pause(struct sim_broker *b);
/* There may be something to do. */
void sim_broker_wake(struct sim_broker *b);
void sim_broker_resume(struct sim_broker *b);
/* Dead already: its disk is replaced by an empty one. */
void sim_broker_wipe(struct sim_broker *b);
/* The disk is full up to `room` bytes; or has as much as ever. */
void sim_broker_fill(struct sim_broker *b, uint64_t room);

/* The phase with faults is over. */
void sim_broker_heal(struct sim_broker *b);

/* What the network asks of it. */
void sim_broker_deliver(struct sim_broker *b, unsigned way, struct request *r);

struct instant sim_broker_now(const struct sim_broker *b);
