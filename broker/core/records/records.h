/* SPDX-License-Identifier: Apache-2.0
 *
 * Records of a shard's partitions: appended by produce requests, read by fetches, from
 * consumers and from other replicas. What waits (for room in the journal, for other
 * replicas' disks, for new records) waits here. */
#pragma once

#include "broker/core/records/partition.h"
#include "broker/core/shard/node_state.h"

struct topic;

struct records *records_new(void);
void records_free(struct records *r);

/* The end of a turn: whoever waited for room in the journal or for records may go on. */
void records_turn(struct node *n);
/* Somebody can go on at once. */
bool records_are_ready(const struct node *n);
/* The node stops: whoever waits is answered. */
void records_stop(struct node *n);
/* Those that wait for room in the journal. */
void produces_refuse_waiting(struct node *n, enum status why);
/* As if the max_wait_ms of this FETCH had passed. */
void fetch_end_wait(struct request *r);
/* Had a producer to wait for room in the journal since the last call? */
bool records_were_crowded(struct node *n);

/* This shard's partition, or NULL: then node_absent says why, NOT_LEADER if other brokers
 * have it. */
struct partition *node_partition(const struct node *n, struct uuid topic_id,
                                 int32_t number);
/* The same for one after the other, most of them of one topic: `*last` is the topic found
 * last, NULL at first. Only as long as the image does not change. */
struct partition *node_next_partition(const struct node *n, const struct topic **last,
                                      struct uuid topic_id, int32_t number);
enum status node_absent(const struct node *n, struct uuid topic_id, int32_t number);

/* Requests that this room answers, inside the call or later. */
void handle_produce(struct node *n, struct request *r);
void handle_fetch(struct node *n, struct request *r);
void handle_list_offsets(struct node *n, struct request *r);
void handle_replica_fetch(struct node *n, struct request *r);
void handle_replica_ack(struct node *n, struct request *r);
