/* SPDX-License-Identifier: Apache-2.0
 *
 * Subscribers of a shard that get the same large retained message share one copy. The
 * cache holds a reference to the latest few, as long as a client has them. */
#pragma once

#include "broker/core/mqtt/hub.h"

/* A delivery of a message from a page. The caller owns a reference, and changes nothing.
 */
struct mqtt_delivery *mqtt_retained_cache_get(struct mqtt_shard *s,
                                              const Leat__MqttMessage *m);
/* Drops the messages that no client has any more. */
void mqtt_retained_cache_trim(struct mqtt_shard *s);
void mqtt_retained_cache_release(struct mqtt_shard *s);
