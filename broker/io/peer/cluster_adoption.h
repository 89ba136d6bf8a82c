/* SPDX-License-Identifier: Apache-2.0
 *
 * A new data directory gets the cluster id that follows from the secret, which is wrong
 * once the secret was rotated. Until the broker has taken part in a quorum, shard 0
 * therefore counts the ids with which the other controllers prove the secret. More than
 * half of them must agree: a single directory from elsewhere must not decide. */
#pragma once

#include "broker/core/metadata/voter.h"

#include <stdatomic.h>

struct cluster_adoption {
    const struct voter *controllers;
    size_t count;
    int32_t self;
    struct uuid *proven; /* by each controller; zero at first */
    struct uuid id;      /* readable by any thread once `is_decided` */
    atomic_bool is_decided;
};

/* True, at most once, if this proof decides it. */
bool cluster_adoption_count(struct cluster_adoption *a, int32_t node_id, struct uuid id);
