/* SPDX-License-Identifier: Apache-2.0
 *
 * The operator of the MQTT devices' topics: creates them, and adds partitions while the
 * devices work. */
#pragma once

#include "tests/sim/client.h"

struct mqtt_topics;

/* `ready` runs once, when all brokers have the topics and the feature level of sessions.
 */
struct mqtt_topics *mqtt_topics_new(struct client *client, struct sim_broker *brokers,
                                    uint64_t seed, void (*ready)(void *ctx), void *ctx);
bool mqtt_topics_are_created(const struct mqtt_topics *t, char why[static 200]);
