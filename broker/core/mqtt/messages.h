/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores consecutive messages of one client. The MQTT topic is a record's key, so
 * messages of one MQTT topic keep their order. */
#pragma once

#include "broker/core/gateway/call.h"
#include "broker/core/mqtt/packet.h"

struct mqtt_outcome {
    enum status status; /* OK: it is durable */
    const char *message;
};

struct mqtt_call {
    /* Set by the front end; the rest is zero. The messages live as long as the call. */
    struct gateway_call gateway;
    const struct mqtt_message *messages;
    size_t count; /* at least 1 */

    struct mqtt_outcome *outcomes; /* of each message, for gateway.respond */

    size_t publishes; /* private */
};

/* As gateway_begin. */
void mqtt_begin(struct node *n, struct mqtt_call *c, struct instant now);
