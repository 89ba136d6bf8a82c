/* SPDX-License-Identifier: Apache-2.0
 *
 * What the coordinator is given by its node. */
#pragma once

#include "proto/base/prng.h"
#include "proto/base/status.h"
#include "proto/base/time.h"

#include <stdbool.h>
#include <stdint.h>

struct config;
struct disk;
struct image;
struct memory_account;
struct metrics;
struct node;
struct offset_query;
struct peer_call;
struct store;

struct coordinator_options {
    struct node *node; /* for transactions */
    const struct image *image;
    const struct config *config;
    struct metrics *metrics;
    struct memory_account *memory; /* or NULL */
    struct store *store;
    struct disk *disk;
    struct prng random; /* for member ids */
    int32_t node_id;
    int32_t partition; /* of __groups */
    /* node_call and node_stamp_time on the node. */
    void (*call)(void *ctx, struct peer_call *call);
    struct instant (*now)(void *ctx);
    /* offset_query_start on the node. */
    void (*query)(void *ctx, struct offset_query *q);
    /* Something was appended to the group log: followers wait for it. */
    void (*appended)(void *ctx, int32_t partition);
    /* So many members in a row have left a group without a commit, though there is much
     * to read; 0: it gets on again. */
    void (*unstable)(void *ctx, const char *group, unsigned departures);
    /* True while nothing may expire by the wall clock. May be NULL. */
    bool (*is_clock_suspect)(void *ctx);
    /* A committed record cannot be applied: stop the broker. */
    void (*fatal)(void *ctx, enum status status, const char *why);
    void (*on_log)(void *ctx, int level, const char *event, const char *text);
    void *ctx;
};
