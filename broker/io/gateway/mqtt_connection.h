/* SPDX-License-Identifier: Apache-2.0
 *
 * The socket, the login and the quotas of an MQTT client. Its protocol is in
 * broker/core/mqtt/client.h. */
#pragma once

#include "broker/io/server/protocol.h"

extern const struct protocol mqtt_protocol;
