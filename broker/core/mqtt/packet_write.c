/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/packet.h"

#include "proto/base/check.h"

enum {
    PROPERTY_SESSION_EXPIRY = 0x11,
    PROPERTY_ASSIGNED_CLIENT_ID = 0x12,
    PROPERTY_REASON_STRING = 0x1F,
    PROPERTY_RECEIVE_MAXIMUM = 0x21,
    PROPERTY_MAXIMUM_QOS = 0x24,
    PROPERTY_MAXIMUM_PACKET_SIZE = 0x27,
    REASON_BYTES_MAX = 300,
    PACKET_OVERHEAD_MAX = 16, /* of one with only a reason string */
    SUBACK_FAILURE = 0x80,    /* version 3.1.1 */
};

struct property_list {
    struct writer out;
    uint8_t room[REASON_BYTES_MAX + PACKET_OVERHEAD_MAX];
};

static void mqtt_put_text(struct writer *w, uint8_t property, struct bytes text)
{
    write_u8(w, property);
    write_u16(w, (uint16_t)text.len);
    write_bytes(w, text.data, text.len);
}

/* `other_bytes`: what else the packet has. The text is left out if it does not fit. */
static void mqtt_list_reason(struct property_list *list, const struct mqtt_peer *to,
                             const char *message, size_t other_bytes)
{
    struct bytes text = bytes_of(message != NULL ? message : "");

    list->out = writer_fixed(list->room, sizeof list->room);
    text.len = text.len < REASON_BYTES_MAX ? text.len : REASON_BYTES_MAX;
    text.len = bytes_text_len(text);
    if (text.len > 0 &&
        text.len + other_bytes + PACKET_OVERHEAD_MAX <= to->packet_bytes_max)
        mqtt_put_text(&list->out, PROPERTY_REASON_STRING, text);
}

/* `head`, then in version 5 the properties. The caller appends `tail_bytes` more. */
static void mqtt_write_packet(struct writer *w, const struct mqtt_peer *to,
                              enum mqtt_type type, struct bytes head,
                              const struct writer *properties, size_t tail_bytes)
{
    const size_t list_bytes =
        to->version == MQTT_5 ? properties->len + (properties->len < 128 ? 1 : 2) : 0;

    CHECK(!properties->failed);
    write_u8(w, (uint8_t)(type << 4));
    write_uvarint(w, (uint32_t)(head.len + list_bytes + tail_bytes));
    write_bytes(w, head.data, head.len);
    if (to->version != MQTT_5)
        return;
    write_uvarint(w, (uint32_t)properties->len);
    write_bytes(w, properties->data, properties->len);
}

void mqtt_write_accepted(struct writer *w, const struct mqtt_peer *to,
                         uint32_t packet_bytes_max, bool asks_for_session,
                         const char *assigned_id)
{
    static const uint8_t head[] = {0 /* no session is present */, MQTT_SUCCESS};
    struct property_list list;

    mqtt_list_reason(&list, to, NULL, 0);
    write_u8(&list.out, PROPERTY_RECEIVE_MAXIMUM);
    write_u16(&list.out, MQTT_RECEIVE_MAX);
    write_u8(&list.out, PROPERTY_MAXIMUM_QOS);
    write_u8(&list.out, 1);
    write_u8(&list.out, PROPERTY_MAXIMUM_PACKET_SIZE);
    write_u32(&list.out, packet_bytes_max);
    if (asks_for_session) {
        write_u8(&list.out, PROPERTY_SESSION_EXPIRY);
        write_u32(&list.out, 0);
    }
    if (assigned_id != NULL)
        mqtt_put_text(&list.out, PROPERTY_ASSIGNED_CLIENT_ID, bytes_of(assigned_id));
    mqtt_write_packet(w, to, MQTT_CONNACK, (struct bytes){head, sizeof head}, &list.out,
                      0);
}

/* Of version 3.1.1; 0 if it has none. */
static uint8_t mqtt_return_code(enum mqtt_reason reason)
{
    static const enum mqtt_reason by_code[] = {MQTT_UNSUPPORTED_VERSION,
                                               MQTT_BAD_CLIENT_ID, MQTT_UNAVAILABLE,
                                               MQTT_BAD_CREDENTIALS, MQTT_NOT_AUTHORIZED};

    for (size_t i = 0; i < sizeof by_code / sizeof by_code[0]; i++)
        if (by_code[i] == reason)
            return (uint8_t)(i + 1);
    return 0;
}

void mqtt_write_refused(struct writer *w, const struct mqtt_peer *to, struct mqtt_error e)
{
    const uint8_t head[] = {0, to->version == MQTT_5 ? (uint8_t)e.reason
                                                     : mqtt_return_code(e.reason)};
    struct property_list list;

    mqtt_list_reason(&list, to, e.message, 0);
    if (head[1] != 0)
        mqtt_write_packet(w, to, MQTT_CONNACK, (struct bytes){head, sizeof head},
                          &list.out, 0);
}

void mqtt_write_puback(struct writer *w, const struct mqtt_peer *to, uint16_t packet_id,
                       struct mqtt_error e)
{
    const uint8_t head[] = {(uint8_t)(packet_id >> 8), (uint8_t)packet_id,
                            (uint8_t)e.reason};
    struct property_list list;

    if (e.reason == MQTT_SUCCESS) {
        write_u16(w, MQTT_PUBACK << 12 | 2);
        write_u16(w, packet_id);
        return;
    }
    CHECK(to->version == MQTT_5);
    mqtt_list_reason(&list, to, to->wants_reasons ? e.message : NULL, 0);
    mqtt_write_packet(w, to, MQTT_PUBACK, (struct bytes){head, sizeof head}, &list.out,
                      0);
}

void mqtt_write_filters_ack(struct writer *w, const struct mqtt_peer *to,
                            enum mqtt_type asked, uint16_t packet_id, size_t count)
{
    static const char why[] =
        "Leat only receives MQTT messages; read them from their topic";
    const bool subscribes = asked == MQTT_SUBSCRIBE;
    const uint8_t head[] = {(uint8_t)(packet_id >> 8), (uint8_t)packet_id};
    const size_t codes = subscribes || to->version == MQTT_5 ? count : 0;
    const uint8_t code = !subscribes             ? MQTT_NO_SUBSCRIPTION
                         : to->version == MQTT_5 ? MQTT_IMPLEMENTATION_SPECIFIC
                                                 : SUBACK_FAILURE;
    struct property_list list;

    mqtt_list_reason(&list, to, subscribes && to->wants_reasons ? why : NULL, codes);
    mqtt_write_packet(w, to, subscribes ? MQTT_SUBACK : MQTT_UNSUBACK,
                      (struct bytes){head, sizeof head}, &list.out, codes);
    for (size_t i = 0; i < codes; i++)
        write_u8(w, code);
}

void mqtt_write_disconnect(struct writer *w, const struct mqtt_peer *to,
                           struct mqtt_error e)
{
    const uint8_t head[] = {(uint8_t)e.reason};
    struct property_list list;

    mqtt_list_reason(&list, to, e.message, 0);
    if (to->version == MQTT_5)
        mqtt_write_packet(w, to, MQTT_DISCONNECT, (struct bytes){head, sizeof head},
                          &list.out, 0);
}
