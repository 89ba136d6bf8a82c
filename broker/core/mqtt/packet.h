/* SPDX-License-Identifier: Apache-2.0
 *
 * The packets of MQTT 3.1.1 and 5 that a server without subscriptions needs. What is
 * decoded points into the packet. */
#pragma once

#include "proto/record/iterate.h"

enum mqtt_version { MQTT_3_1_1 = 4, MQTT_5 = 5 };

enum mqtt_type {
    MQTT_CONNECT = 1,
    MQTT_CONNACK = 2,
    MQTT_PUBLISH = 3,
    MQTT_PUBACK = 4,
    MQTT_SUBSCRIBE = 8,
    MQTT_SUBACK = 9,
    MQTT_UNSUBSCRIBE = 10,
    MQTT_UNSUBACK = 11,
    MQTT_PINGREQ = 12,
    MQTT_PINGRESP = 13,
    MQTT_DISCONNECT = 14,
};

/* Reason codes of version 5. */
enum mqtt_reason {
    MQTT_SUCCESS = 0x00,
    MQTT_NO_SUBSCRIPTION = 0x11,
    MQTT_MALFORMED = 0x81,
    MQTT_PROTOCOL_ERROR = 0x82,
    MQTT_IMPLEMENTATION_SPECIFIC = 0x83,
    MQTT_UNSUPPORTED_VERSION = 0x84,
    MQTT_BAD_CLIENT_ID = 0x85,
    MQTT_BAD_CREDENTIALS = 0x86,
    MQTT_NOT_AUTHORIZED = 0x87,
    MQTT_UNAVAILABLE = 0x88,
    MQTT_BUSY = 0x89,
    MQTT_BAD_AUTHENTICATION_METHOD = 0x8C,
    MQTT_BAD_TOPIC_NAME = 0x90,
    MQTT_BAD_TOPIC_ALIAS = 0x94,
    MQTT_PACKET_TOO_LARGE = 0x95,
    MQTT_QOS_UNSUPPORTED = 0x9B,
    MQTT_MAXIMUM_CONNECT_TIME = 0xA0,
};

enum { MQTT_HEADERS_MAX = 250, MQTT_RECEIVE_MAX = 1024 };

/* Reason 0: none. */
struct mqtt_error {
    enum mqtt_reason reason;
    const char *message;
};

struct mqtt_frame {
    uint8_t type, flags;
    size_t bytes;      /* of the whole packet; 0: not known yet */
    struct bytes body; /* if all of it is there */
};

/* Reads the fixed header at the front of `in`. False: it is malformed. */
bool mqtt_read_frame(struct bytes in, struct mqtt_frame *out);

struct mqtt_message {
    struct bytes topic, payload;
    struct bytes properties; /* valid; see mqtt_next_header */
    uint32_t header_count;   /* that these give */
    uint16_t packet_id;
    uint8_t qos;
    bool is_retained, is_will;
};

struct mqtt_connect {
    enum mqtt_version version; /* also after an error */
    uint16_t keep_alive_s;
    struct bytes client_id;
    struct bytes user, password; /* data NULL: none */
    bool has_will, asks_for_session;
    bool wants_reasons;        /* in PUBACK and SUBACK */
    uint32_t packet_bytes_max; /* that the client accepts */
    struct mqtt_message will;
};

struct mqtt_error mqtt_read_connect(const struct mqtt_frame *f, struct mqtt_connect *out);
struct mqtt_error mqtt_read_publish(const struct mqtt_frame *f, enum mqtt_version version,
                                    struct mqtt_message *out);
/* SUBSCRIBE or UNSUBSCRIBE: its id, and how many filters it has. */
struct mqtt_error mqtt_read_filters(const struct mqtt_frame *f, enum mqtt_version version,
                                    uint16_t *packet_id, size_t *count);
/* Whether the client has asked for its will to be published all the same. */
struct mqtt_error mqtt_read_disconnect(const struct mqtt_frame *f,
                                       enum mqtt_version version, bool *keeps_will);

/* Takes the next property that becomes a header of the record off the front. */
bool mqtt_next_header(struct bytes *properties, struct record_header *out);

/* What the packets to a client depend on. */
struct mqtt_peer {
    enum mqtt_version version;
    bool wants_reasons;
    uint32_t packet_bytes_max;
};

/* `assigned_id`: NULL, or the client id that the broker has chosen. */
void mqtt_write_accepted(struct writer *w, const struct mqtt_peer *to,
                         uint32_t packet_bytes_max, bool asks_for_session,
                         const char *assigned_id);
/* Writes nothing where version 3.1.1 has no code for the error. */
void mqtt_write_refused(struct writer *w, const struct mqtt_peer *to,
                        struct mqtt_error e);
/* An error needs version 5. */
void mqtt_write_puback(struct writer *w, const struct mqtt_peer *to, uint16_t packet_id,
                       struct mqtt_error e);
/* The answer to SUBSCRIBE (all filters are refused) or UNSUBSCRIBE. */
void mqtt_write_filters_ack(struct writer *w, const struct mqtt_peer *to,
                            enum mqtt_type asked, uint16_t packet_id, size_t count);
/* Writes nothing for version 3.1.1. */
void mqtt_write_disconnect(struct writer *w, const struct mqtt_peer *to,
                           struct mqtt_error e);
