/* SPDX-License-Identifier: Apache-2.0
 *
 * MQTT on the shards (docs/develop/mqtt.md). A connection has one call at a time, with
 * all messages that have arrived since the last one. So retries cannot reorder them, and
 * a fast client gets large batches. */
#pragma once

#include "broker/io/server/protocol.h"

extern const struct protocol mqtt_protocol;
