/* SPDX-License-Identifier: Apache-2.0
 *
 * One broker's replica of a state machine on a partition of an internal topic. Every
 * replica applies committed records. The partition's leader serves requests, once all
 * that its log held at the election is committed and applied. All of it runs on the shard
 * that owns the partition. */
#pragma once

#include "broker/core/coordinator/internal_topic.h"
#include "proto/base/map.h"
#include "storage/machine/machine.h"

struct coordinator;
struct coordinator_replica;
struct memory_account;
struct mqtt_coordinator;
struct transaction_coordinator;

/* What the state machine hears of its leadership (leadership.h). */
struct replica_verbs {
    void (*lead)(struct coordinator *c, int32_t leader_epoch, struct instant now);
    /* Runs at each turn, from when the log is applied until `ready` is set. */
    void (*loaded)(struct coordinator *c, struct instant now);
    /* Runs also if it did not lead. */
    void (*resign)(struct coordinator *c, struct instant now);
};

struct coordinator_replica {
    /* Set by the owner before replica_open. */
    struct coordinator *owner;                    /* not looked into by this folder */
    struct transaction_coordinator *transactions; /* likewise */
    struct mqtt_coordinator *mqtt;                /* likewise */
    struct memory_account *memory;                /* or NULL */
    const struct replica_verbs *verbs;
    const struct internal_topic *topic;
    int32_t partition;
    uint64_t snapshot_bytes; /* a snapshot is written after so many bytes of log */
    /* Records were appended to the log: followers wait for them. */
    void (*appended)(void *ctx, int32_t partition);
    void *ctx;

    struct machine *machine;
    char name[INTERNAL_MACHINE_NAME]; /* of its snapshots */
    struct instant now;
    int32_t leader_epoch; /* under which records are proposed; -1: this broker follows */
    bool ready;           /* it serves requests */
    bool stopped;

    /* queue.h */
    struct map lines;
    TAILQ_HEAD(, operation) operations;
};

/* Opens the log and applies the newest snapshot; fails as machine_open does. `verbs` get
 * the owner as their context. */
STATUS_MUST_CHECK enum status replica_open(struct coordinator_replica *r,
                                           struct store *store, struct disk *disk,
                                           const struct machine_verbs *verbs,
                                           char why[static 256]);
/* Operations that remain are freed without an answer. */
void replica_close(struct coordinator_replica *r);

/* OK if it serves; else SHUTTING_DOWN, NOT_COORDINATOR or COORDINATOR_LOADING. */
enum status replica_status(const struct coordinator_replica *r);
