/* SPDX-License-Identifier: Apache-2.0
 *
 * An MQTT message as a record, and back. The MQTT topic is the key, so messages of one
 * MQTT topic keep their order. Pure. */
#pragma once

#include "broker/core/gateway/publish.h"
#include "broker/core/mqtt/packets/packet.h"

/* Of its topic, payload and properties. */
size_t mqtt_message_bytes(const struct mqtt_message *m);
/* Copies these to `to`, and points at them there. */
void mqtt_message_move(struct mqtt_message *m, uint8_t *to);

/* At least what the message's record takes in a batch. */
size_t mqtt_record_bound(const struct mqtt_message *m);
/* Points into the message and the arena, which has no limit. Only subscribers need the
 * QoS. */
struct publish_record mqtt_record_of(struct arena *arena, const struct mqtt_message *m,
                                     bool stores_qos);

/* What subscribers get of a record. */
struct mqtt_content {
    struct mqtt_message message; /* its properties lack the expiry */
    int64_t expires_ms;          /* wall; 0: never */
};

bool mqtt_record_is_retained(const struct record *record);
bool mqtt_record_is_will(const struct record *record);
/* The key is a valid name. The result points into the record and into `properties`, which
 * is overwritten. A record that does not name a QoS has the highest. */
struct mqtt_content mqtt_content_of(const struct record *record,
                                    struct writer *properties);

/* Between the content and its stored form, which share their bytes. */
struct mqtt_content mqtt_content_from_wire(const Leat__MqttMessage *m);
void mqtt_content_to_wire(const struct mqtt_content *content, Leat__MqttMessage *out);

static inline struct bytes mqtt_bytes(ProtobufCBinaryData data)
{
    return (struct bytes){data.data, data.len};
}

static inline ProtobufCBinaryData mqtt_binary(struct bytes bytes)
{
    return (ProtobufCBinaryData){bytes.len, (uint8_t *)(uintptr_t)bytes.data};
}
