/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the problems of the cluster in this broker's list (problems.h). Every broker does
 * so from its own metadata, so their age survives a change of controller, and they are
 * still reported without one. While there is no controller the metadata cannot say who
 * is down, and the broker asks each of the others once per update.
 *
 * Lives on shard 0. Free it after the wire has ended all calls. */
#pragma once

#include "proto/rpc/codec.h"

struct health;
struct node;

struct health *health_new(struct node *n);
void health_free(struct health *h);

/* Once a second. */
void health_tick(struct health *h);

/* For controller_options. */

/* There is no controller, and this broker's last call to that one failed. */
bool node_is_peer_unreachable(void *node, int32_t node_id);
/* The list, brought up to date; partitions are walked only if the metadata has changed.
 * In `arena`; NULL without memory.
 *
 * The request may report advertised addresses that its client could not reach, which only
 * a client can know. Ids of brokers that are not active are ignored. A report ends with
 * the next one, with the broker's registration, or after 5 minutes. */
Leat__Problems *node_describe_cluster_problems(void *node,
                                               const Leat__DescribeClusterRequest *q,
                                               struct arena *arena);
