/* SPDX-License-Identifier: Apache-2.0
 *
 * The lists in a classic consumer's bytes (state/consumer_protocol.h), as topics and
 * partitions of this cluster. The bytes are a client's: what cannot exist is left out. */
#pragma once

#include "broker/core/group/operation/operation.h"

/* In the operation's memory. False if the subscription cannot be read to the end of its
 * topics, or has more of them than a member may. */
bool classic_subscribed_topics(struct operation *op, struct bytes subscription,
                               struct topic_names *out);
/* The caller releases these. */
struct share classic_owned_partitions(const struct coordinator *c,
                                      struct bytes subscription);
struct share classic_given_partitions(const struct coordinator *c,
                                      struct bytes assignment);
/* An assignment of these partitions, in the request's memory; false if that ran out. */
bool classic_write_assignment(const struct coordinator *c, struct request *r,
                              const struct share *assigned, ProtobufCBinaryData *out);
