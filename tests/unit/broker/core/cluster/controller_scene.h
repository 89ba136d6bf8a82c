/* SPDX-License-Identifier: Apache-2.0
 *
 * Broker 1 is a real node and the controller. The test plays all other brokers: it sends
 * their registrations, heartbeats and proposals. Time stands still unless it is moved. */
#pragma once

#include "broker/core/metadata/image.h"
#include "tests/unit/broker/core/cluster/calls.h"

#include <string.h>

enum { PLAYED_MAX = 40 };

/* A list of node ids as two arguments. */
#define IDS(...) \
    (int32_t[]){__VA_ARGS__}, sizeof((int32_t[]){__VA_ARGS__}) / sizeof(int32_t)

extern struct fake_wire *controller;

/* Brokers 2 to `brokers` are active. `adjust` is as in fake_wire_place. */
void scene_begin(int32_t brokers, void (*adjust)(struct node_options *o));
/* Asserts that the controller has not failed. */
void scene_end(void);
void scene_run(void);
const struct image *scene_image(void);

/* Runs a request of broker `peer` (0: a client) to its end; returns call_text. */
const char *scene_ask(int32_t peer, enum rpc_api api, const void *header);

/* Valid requests of a played broker. A registration is that of a new process. */
Leat__RegisterBrokerRequest scene_registration(int32_t id);
Leat__BrokerHeartbeatRequest scene_heartbeat(int32_t id);
/* It registers and becomes active. */
void scene_join(int32_t id);
void scene_fence(int32_t id);

/* A topic whose partitions all have these replicas. */
void scene_create(const char *name, int32_t partitions, int32_t *replicas, size_t count);
struct topic *scene_topic(const char *name);
/* "leader 2 replicas 2,3 in-sync 2" */
const char *scene_partition(const char *name, int32_t partition);
/* Partition 0; returns the answer. */
const char *scene_move(const char *name, int32_t *replicas, size_t count);

/* The leader of each partition of __groups proposes every replica that is up. */
void scene_groups_catch_up(void);
/* Moves all of them. */
void scene_move_groups(int32_t *replicas, size_t count);

/* The leader's valid proposal for partition 0. Valid until the next use. */
Leat__AlterPartitionsRequest scene_proposal(const char *name, int32_t *in_sync,
                                            size_t count);
