/* SPDX-License-Identifier: Apache-2.0
 *
 * What a node does every second whether or not anybody asks: retention and rolling,
 * snapshots, gauges. */
#pragma once

#include "broker/core/shard/slices.h"

#include <stddef.h>

struct node;

/* A look at all replicas, in slices: there may be very many. */
struct replica_look {
    struct work work;
    bool is_on;
    size_t at; /* topic */
    uint64_t leaders, under, lag;
};

void housekeeping_start(struct node *n);
/* Also if it was never started. */
void housekeeping_release(struct node *n);
