/* SPDX-License-Identifier: Apache-2.0
 *
 * MQTT devices, which publish and subscribe. They begin when all
 * brokers have the feature level of sessions. */
#pragma once

#include "tests/sim/mqtt_link.h"

struct mqtt_devices;

struct mqtt_devices *mqtt_devices_new(struct town *town, struct sim_broker *brokers,
                                      int number, uint64_t seed);
struct mqtt_links *mqtt_devices_links(const struct mqtt_devices *all);
bool mqtt_devices_are_done(struct mqtt_devices *all, char why[static 200]);
