/* SPDX-License-Identifier: Apache-2.0
 *
 * What Kafka's consumers tell each other in the bytes that the broker only carries: which
 * topics somebody subscribes to, and which partitions the leader gave it. Read here so
 * that people see it, and to know whether a topic is still wanted; a list that makes no
 * sense just ends early.
 *
 *     subscription   version i16, topics [string], user data, from version 1 on the
 *                    owned topics [string, partitions [i32]], ...
 *     assignment     version i16, topics [string, partitions [i32]], user data
 */
#pragma once

#include "broker/core/group/state/protocols.h"

#define CONSUMER_PROTOCOL "consumer" /* the protocol type */

struct consumer_list {
    struct reader in;
    uint32_t left;
    bool has_partitions;
};

struct consumer_topic {
    struct bytes name;
    struct bytes partitions; /* of an assignment: big-endian numbers */
};

struct consumer_list consumer_subscription(struct bytes metadata);
struct consumer_list consumer_assignment(struct bytes given);
struct consumer_list consumer_owned(struct bytes metadata);
bool consumer_has_user_data(struct bytes given);
bool consumer_next(struct consumer_list *l, struct consumer_topic *out);

/* A member that knows these protocols subscribes to the same topics as one with those. */
bool consumer_wants_same(const struct protocols *a, const struct protocols *b);
