/* SPDX-License-Identifier: Apache-2.0
 *
 * The packets of MQTT 3.1.1 and 5, for a server. What is decoded points into the packet.
 */
#pragma once

#include "proto/base/buf.h"
#include "proto/record/iterate.h"

enum mqtt_version { MQTT_3_1_1 = 4, MQTT_5 = 5 };

enum mqtt_type {
    MQTT_CONNECT = 1,
    MQTT_CONNACK = 2,
    MQTT_PUBLISH = 3,
    MQTT_PUBACK = 4,
    MQTT_PUBREC = 5,
    MQTT_PUBREL = 6,
    MQTT_PUBCOMP = 7,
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
    MQTT_FAILURE = 0x80, /* and all above it */
    MQTT_MALFORMED = 0x81,
    MQTT_PROTOCOL_ERROR = 0x82,
    MQTT_IMPLEMENTATION_SPECIFIC = 0x83,
    MQTT_UNSUPPORTED_VERSION = 0x84,
    MQTT_BAD_CLIENT_ID = 0x85,
    MQTT_BAD_CREDENTIALS = 0x86,
    MQTT_NOT_AUTHORIZED = 0x87,
    MQTT_UNAVAILABLE = 0x88,
    MQTT_BUSY = 0x89,
    MQTT_SHUTTING_DOWN = 0x8B,
    MQTT_BAD_AUTHENTICATION_METHOD = 0x8C,
    MQTT_KEEP_ALIVE_TIMEOUT = 0x8D,
    MQTT_TAKEN_OVER = 0x8E,
    MQTT_BAD_FILTER = 0x8F,
    MQTT_BAD_TOPIC_NAME = 0x90,
    MQTT_UNKNOWN_PACKET_ID = 0x92,
    MQTT_BAD_TOPIC_ALIAS = 0x94,
    MQTT_PACKET_TOO_LARGE = 0x95,
    MQTT_QUOTA_EXCEEDED = 0x97,
    MQTT_ADMINISTRATIVE = 0x98,
    MQTT_SHARED_UNSUPPORTED = 0x9E,
    MQTT_MAXIMUM_CONNECT_TIME = 0xA0,
};

enum { MQTT_HEADERS_MAX = 250, MQTT_RECEIVE_MAX = 1024 };

enum mqtt_property_id {
#define PROPERTY(id, name, type, packets) MQTT_PROPERTY_##name = (id),
#include "broker/core/mqtt/packets/properties.def"
#undef PROPERTY
    MQTT_PROPERTY_IDS,
};

/* The byte that follows a filter in SUBSCRIBE. */
enum mqtt_option {
    MQTT_OPTION_QOS = 0x03,
    MQTT_OPTION_NO_LOCAL = 0x04,
    MQTT_OPTION_RETAIN_AS_PUBLISHED = 0x08,
    MQTT_OPTION_RETAINED_IF_NEW = 0x10,
    MQTT_OPTION_NO_RETAINED = 0x20,
};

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
    struct bytes properties; /* valid; see mqtt_next_property */
    uint32_t property_count;
    uint16_t packet_id;
    uint8_t qos;
    bool is_retained, is_will;
};

struct mqtt_connect {
    enum mqtt_version version; /* also after an error */
    uint16_t keep_alive_s;
    struct bytes client_id;
    struct bytes user, password; /* data NULL: none */
    bool has_will, clean_start;
    bool is_bridge; /* another broker, by Mosquitto's extension of version 3.1.1 */
    uint32_t session_expiry_s; /* UINT32_MAX: never */
    uint32_t will_delay_s;
    uint16_t receive_max;      /* 0 in version 3.1.1 */
    bool wants_reasons;        /* in PUBACK and SUBACK */
    uint32_t packet_bytes_max; /* that the client accepts */
    struct mqtt_message will;
};

struct mqtt_error mqtt_read_connect(const struct mqtt_frame *f, struct mqtt_connect *out);
struct mqtt_error mqtt_read_publish(const struct mqtt_frame *f, enum mqtt_version version,
                                    struct mqtt_message *out);

/* Again, after mqtt_read_publish has accepted it. */
void mqtt_read_valid_publish(const struct mqtt_frame *f, enum mqtt_version version,
                             struct mqtt_message *out);

/* SUBSCRIBE or UNSUBSCRIBE. */
struct mqtt_filters {
    uint16_t packet_id;
    uint32_t identifier; /* of the subscriptions; 0: none */
    size_t count;
    bool has_options;
    struct bytes rest; /* see mqtt_next_filter */
};

struct mqtt_error mqtt_read_filters(const struct mqtt_frame *f, enum mqtt_version version,
                                    struct mqtt_filters *out);
/* The filter is valid. */
bool mqtt_next_filter(struct mqtt_filters *all, struct bytes *filter, uint8_t *options);
/* The byte that follows a filter in SUBSCRIBE. */
bool mqtt_options_are_valid(uint8_t options, enum mqtt_version version);

/* PUBACK, PUBREC, PUBREL or PUBCOMP. */
struct mqtt_ack {
    enum mqtt_type type;
    uint16_t packet_id;
    struct mqtt_error error;
};

struct mqtt_error mqtt_read_ack(const struct mqtt_frame *f, enum mqtt_version version,
                                struct mqtt_ack *out);

struct mqtt_disconnect {
    bool keeps_will, has_session_expiry;
    uint32_t session_expiry_s;
};

struct mqtt_error mqtt_read_disconnect(const struct mqtt_frame *f,
                                       enum mqtt_version version,
                                       struct mqtt_disconnect *out);

struct mqtt_property {
    uint32_t id, number;
    struct bytes name, value;
};

/* Takes the next property of a message off the front. */
bool mqtt_next_property(struct bytes *properties, struct mqtt_property *out);
/* Whether a subscriber may be sent these, with an expiry and identifiers after them. */
bool mqtt_stored_properties_are_valid(struct bytes properties);

/* What the packets to a client depend on. */
struct mqtt_peer {
    enum mqtt_version version;
    bool wants_reasons;
    uint32_t packet_bytes_max;
};

struct mqtt_accepted {
    bool is_session_present;
    bool has_session_expiry; /* another than the client has asked for */
    uint32_t session_expiry_s;
    uint32_t packet_bytes_max;
    const char *assigned_id; /* NULL, or the client id that the broker has chosen */
};

void mqtt_write_accepted(struct writer *w, const struct mqtt_peer *to,
                         const struct mqtt_accepted *a);
/* Writes nothing where version 3.1.1 has no code for the error. */
void mqtt_write_refused(struct writer *w, const struct mqtt_peer *to,
                        struct mqtt_error e);
/* Version 3.1.1 is not told the error. */
void mqtt_write_ack(struct writer *w, const struct mqtt_peer *to, struct mqtt_ack ack);
/* The answer to SUBSCRIBE or UNSUBSCRIBE. `codes` are those of version 5; `why` may be
 * NULL. */
void mqtt_write_filters_ack(struct writer *w, const struct mqtt_peer *to,
                            enum mqtt_type asked, uint16_t packet_id, struct bytes codes,
                            const char *why);

/* A PUBLISH in parts, so that subscribers share the name, the properties and the payload.
 * The parts hold no references, and point into `framing`: do not copy the struct. */
struct mqtt_publish_parts {
    struct slice parts[6];
    size_t count, bytes;
    uint8_t framing[16];
};

/* `owner` holds the bytes of `m`, or is NULL. `more` are further properties. */
void mqtt_write_publish(struct mqtt_publish_parts *p, const struct mqtt_peer *to,
                        const struct mqtt_message *m, struct buf *owner,
                        bool is_duplicate, struct bytes more);
/* A property of text or binary data. */
void mqtt_write_text_property(struct writer *w, uint8_t id, struct bytes text);
/* Writes nothing for version 3.1.1. */
void mqtt_write_disconnect(struct writer *w, const struct mqtt_peer *to,
                           struct mqtt_error e);
