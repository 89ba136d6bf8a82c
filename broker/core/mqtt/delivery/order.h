/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a subscriber from getting an older message of an MQTT topic after a newer one. A
 * partition is read in order. What comes from elsewhere waits until the cursors have
 * reached their barriers, which are the partitions' ends at a later time, and they stop
 * there:
 *
 *   - The retained messages of a SUBSCRIBE wait for the backlog.
 *   - When partitions are added, keys move. A record that shows a mapping for more than
 *     the interest's `ordered_count` partitions waits for the key's former partition,
 *     also behind open transactions. Once each cursor is at its barrier or before such a
 *     record, and the client has acknowledged what came before, the count rises to the
 *     lowest one that is awaited. */
#pragma once

#include "broker/core/mqtt/delivery/hub.h"

/* The lowest partition count from `least` to `most` for which the key maps to that
 * partition. `least` if there is none, as with another partitioner. */
int32_t mqtt_order_count_of(struct bytes key, int32_t partition, int32_t least,
                            int32_t most);

/* Whether the cursor must be parked before that record. */
bool mqtt_order_holds_record(struct mqtt_interest *in, int32_t partition,
                             const struct record *r);
/* Whether a parked cursor must stay so. */
bool mqtt_order_holds_cursor(const struct mqtt_interest *in, int32_t partition);
bool mqtt_order_has_reached_barriers(const struct mqtt_interest *in);
/* The cursors are parked. */
void mqtt_order_set_barriers(struct mqtt_interest *in, const Leat__MqttPosition *at);
/* Raises `ordered_count` if that is due. */
void mqtt_order_advance(struct mqtt_interest *in);
