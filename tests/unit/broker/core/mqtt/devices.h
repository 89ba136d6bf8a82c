/* SPDX-License-Identifier: Apache-2.0
 *
 * MQTT clients without sockets. What a client receives becomes a transcript:
 *
 *     CONNACK present; PUBLISH#1 q1 dup retain a/b=payload {0b07}; DISCONNECT 8e; closed
 *
 * Reason codes and properties are hexadecimal. A long payload appears as "<SIZE>". */
#pragma once

#include "broker/core/mqtt/client.h"
#include "tests/unit/broker/core/mqtt/literal.h"

struct device {
    /* A test may set these. */
    bool is_blocked;       /* the socket takes no messages */
    bool has_unread_input; /* as the broker sees it */
    bool drops_calls;      /* as when the connection ends during the wait for a quota */
    int64_t will_quota_ms;
    bool is_closing;

    /* And read these. */
    struct mqtt_client *client; /* NULL once it is detached */
    struct writer connack;      /* its properties in hexadecimal, terminated */
    size_t held_bytes;
    unsigned refusals; /* that were logged */

    /* private */
    struct acl_client who;
    enum mqtt_version version;
    struct writer transcript;
    struct request *queued_call;
    unsigned calls;
    uint16_t last_id;
    bool is_connecting, is_closed, needs_flush, wants_room;
};

struct device_message {
    const char *name, *payload;
    struct bytes properties;
    uint8_t qos;
    uint16_t id; /* 0: the next, from 1 on */
    bool retain;
};

void device_open(struct device *d, struct node *n, const char *principal,
                 const struct mqtt_connect *connect);
/* The host's part of a turn. Packets since the last turn count as one read. */
void device_serve(struct device *d);
void device_release(struct device *d);

void device_send(struct device *d, uint8_t first_byte, struct bytes body);
void device_publish(struct device *d, struct device_message m);
void device_ack(struct device *d, enum mqtt_type type, uint16_t packet_id);
/* `filters` are separated by spaces. `identifier` is below 128; 0: none. */
void device_subscribe(struct device *d, const char *filters, uint8_t options,
                      uint8_t identifier);
void device_unsubscribe(struct device *d, const char *filters);
/* Empties the transcript. Valid until the broker runs again. */
const char *device_received(struct device *d);
