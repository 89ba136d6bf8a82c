/* SPDX-License-Identifier: Apache-2.0
 *
 * The places of a reader in one topic, as an MqttPosition. Pure. */
#pragma once

#include "proto/base/arena.h"
#include "proto/reader/read_position.h"
#include "proto/rpc/codec.h"

/* For `count` partitions, each of which is then set. The arena has no limit. */
void mqtt_position_alloc(Leat__MqttPosition *p, struct arena *arena, size_t count);
void mqtt_position_set(Leat__MqttPosition *p, size_t partition, struct read_place at);
/* Offset 0 for a partition that it lacks. The epochs are unknown if 0.18.0 wrote it. */
struct read_place mqtt_position_get(const Leat__MqttPosition *p, size_t partition);
