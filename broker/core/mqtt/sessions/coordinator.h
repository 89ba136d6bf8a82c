/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves the MQTT sessions and retained messages of one partition of __groups. It shares
 * the replica, with its log and operation queue, with the coordinator of that partition's
 * groups, which embeds it. See README.md. */
#pragma once

#include "broker/core/coordinator/queue.h"
#include "broker/core/mqtt/sessions/table.h"

/* A connection that has not asked anything for so long has lost its session. */
enum { MQTT_LEASE_MS = 200 * 1000 };

enum { MQTT_SPARE_PRODUCERS = 64 };

struct mqtt_coordinator {
    /* Set by the owner, which also sets the replica's `mqtt`; the rest is zero. */
    struct node *node;
    struct coordinator_replica *replica;
    struct mqtt_table *table;
    struct prng *random;
    void (*wake)(struct coordinator *owner,
                 struct instant now); /* sets the replica's time */
    bool (*is_clock_trusted)(const struct coordinator *owner);

    struct map followers; /* retained.c, by topic */
    /* Of ended sessions that have no batch on its way. New sessions take them, since each
     * id costs memory in each partition that it has written to. */
    struct mqtt_producer {
        int64_t id;
        int32_t epoch;
    } spare[MQTT_SPARE_PRODUCERS];
    size_t spare_count;
    size_t admitted_count;  /* new persistent sessions that are being stored */
    size_t eviction_cursor; /* in the table's sessions */
    struct timer timer;
    int64_t tick_ms, measured_ms, checked_metadata;
    int64_t started_ms; /* mono */
    bool has_ages;      /* of the sessions that went offline before that */
    struct mqtt_job *measuring;
    uint64_t backlog;
    uint64_t shown[5]; /* its part of the gauges */
};

/* False if `r` is no request for such a coordinator. `*partition` is -1 if it names none.
 */
bool mqtt_partition_for(const struct request *r, int32_t *partition);
/* Such a request, for a replica that serves. */
void mqtt_coordinator_request(struct mqtt_coordinator *mc, struct request *r);
/* The replica begins to serve, or serves no more. The second may be repeated. */
void mqtt_coordinator_start(struct mqtt_coordinator *mc);
void mqtt_coordinator_stop(struct mqtt_coordinator *mc);
