/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets a simulated client speak Kafka's protocol. The client describes its requests and
 * reads their results as native messages; the network carries Kafka's.
 *
 * Each connection begins with ApiVersions, whose answer is kept until it breaks. A
 * request that the answer does not offer fails with UNSUPPORTED_VERSION, and the client
 * then drops all its connections, as a restarted application does. K1 and K2 are checked
 * here. */
#pragma once

#include "tests/sim/client.h"

struct kafka_link *kafka_link_new(struct client *c, uint64_t seed);

/* As net_ask, and net_forget applies too. False, with nothing sent, if the request has no
 * translation. */
bool kafka_link_ask(struct kafka_link *k, int broker, unsigned way, struct ask *a,
                    const ProtobufCMessage *header, struct bytes payload);
