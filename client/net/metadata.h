/* SPDX-License-Identifier: Apache-2.0
 *
 * The METADATA request and what its answer changes. Private to the cluster. */
#pragma once

#include "client/net/cluster.h"

/* The packed request for the topics that are due; or, if all are `stale`, for all that
 * anybody asked for. Those that find no room stay due, and another request `wanted`. */
STATUS_MUST_CHECK enum status metadata_request(struct cluster *c, struct writer *out);

/* PROTOCOL if it contradicts itself; then nothing is changed. */
STATUS_MUST_CHECK enum status metadata_apply(struct cluster *c,
                                             const Leat__MetadataResponse *m);

struct node *cluster_find(struct cluster *c, int32_t node_id);
