/* SPDX-License-Identifier: Apache-2.0
 *
 * How a topic's min.insync.replicas follows the cluster-wide setting. Pure.
 *
 * Leader and controller must use the same minimum, or the eligible replicas are wrong.
 * Every release therefore reads it from the topic alone, where unset means 1. A default
 * is copied into the topic, together with its origin, and the controller copies it again
 * when the default changes. Older releases ignore the origin; where it is
 * lost, the value counts as the topic's own and stays as it is. */
#pragma once

#include "broker/core/metadata/change.h"

struct min_in_sync {
    int32_t value; /* 0: unset */
    enum min_in_sync_origin origin;
};

/* What `leat config set --all` has set; 0 if it is not set. */
int32_t min_in_sync_of_cluster(const struct image *image);
/* What the topic's settings hold. */
struct min_in_sync min_in_sync_of_topic(const struct topic *topic);

/* What a topic without a value of its own gets. `cluster` is min_in_sync_of_cluster,
 * `broker` the default in the controller's configuration. */
struct min_in_sync min_in_sync_default(int32_t cluster, int32_t broker);

/* Whether the topic has to get `to`, from min_in_sync_default. The default of a broker's
 * configuration only raises a topic's value: brokers may be configured differently, and a
 * change of controller must not weaken what topics promise. */
bool min_in_sync_is_outdated(const struct topic *topic, struct min_in_sync to);

/* Whether every partition would take acks=all under this minimum. */
bool min_in_sync_is_met(const struct topic *topic, int32_t minimum);

/* For a topic whose minimum changes: each partition gets a new epoch, so that proposals
 * made under the old minimum are refused. */
void min_in_sync_renew_partitions(struct change *c, const struct topic *topic,
                                  size_t minimum);
/* Adds the records that give an existing topic this minimum, and returns their number. */
size_t min_in_sync_change(struct change *c, const struct topic *topic,
                          struct min_in_sync to);
