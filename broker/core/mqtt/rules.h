/* SPDX-License-Identifier: Apache-2.0
 *
 * The setting mqtt.rules: "sensors/+/temp=temperatures, alerts/#=alerts". */
#pragma once

#include "proto/base/bytes.h"

#define MQTT_DEFAULT_TOPIC "mqtt"

/* False with a sentence. */
bool mqtt_rules_check(const char *rules, char why[static 160]);

/* The topic of the first rule whose filter matches, or the default one. `rules` has been
 * checked; the result points into it. */
struct bytes mqtt_rules_topic(const char *rules, struct bytes mqtt_topic);
