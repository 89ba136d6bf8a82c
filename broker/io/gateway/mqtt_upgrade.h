/* SPDX-License-Identifier: Apache-2.0
 *
 * The HTTP request that opens MQTT over WebSocket (RFC 6455, section 4.2; MQTT, section
 * 6). It admits a transport only: the login follows in CONNECT. Pure. */
#pragma once

#include "broker/io/net/door.h"

enum { MQTT_UPGRADE_BYTES_MAX = 16 * 1024, MQTT_UPGRADE_REFUSAL_BYTES = 320 };

/* `head`: a whole head (http_head_length), or more than MQTT_UPGRADE_BYTES_MAX of one.
 * Appends the response. False if that is an error, with a sentence for the log. */
bool mqtt_upgrade_respond(const struct door *listener, bool has_certificate,
                          struct bytes head, struct writer *response,
                          char refusal[static MQTT_UPGRADE_REFUSAL_BYTES]);
