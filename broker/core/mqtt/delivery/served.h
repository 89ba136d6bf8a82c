/* SPDX-License-Identifier: Apache-2.0
 *
 * When the clients that a fetch has served write their output and go on. After a live
 * fetch that is at once. A sweep can serve a whole fleet, so its clients go on in slices,
 * and a resumed session that has got only a few messages lingers for more: until its next
 * tick, or until a topic has nothing left to sweep. */
#pragma once

#include "broker/core/mqtt/shard.h"

void mqtt_served_init(struct mqtt_shard *s);
/* The present fetch has changed its queue or its cursors. */
void mqtt_served_add(struct mqtt_client *c);
void mqtt_served_remove(struct mqtt_client *c);
/* Its session was resumed, and has not caught up since. */
bool mqtt_served_has_backlog(const struct mqtt_client *c);

/* One of these ends the fetch. */
void mqtt_served_send(struct mqtt_shard *s);
void mqtt_served_defer(struct mqtt_shard *s);

void mqtt_served_end_lingering(struct mqtt_shard *s);
