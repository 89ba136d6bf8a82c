/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/packets/packet.h"

#include "proto/base/check.h"

enum {
    PROPERTY_ASSIGNED_CLIENT_ID = 0x12,
    PROPERTY_SHARED_SUBSCRIPTIONS = 0x2A,
    REASON_BYTES_MAX = 300,
    PACKET_OVERHEAD_MAX = 16, /* of one with only a reason string */
};

struct property_list {
    struct writer out;
    uint8_t room[REASON_BYTES_MAX + PACKET_OVERHEAD_MAX];
};

void mqtt_write_text_property(struct writer *w, uint8_t id, struct bytes text)
{
    write_u8(w, id);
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
        mqtt_write_text_property(&list->out, MQTT_PROPERTY_REASON_STRING, text);
}

/* `head`, then in version 5 the properties. The caller appends `tail_bytes` more. */
static void mqtt_write_packet(struct writer *w, const struct mqtt_peer *to,
                              enum mqtt_type type, struct bytes head,
                              const struct writer *properties, size_t tail_bytes)
{
    const size_t list_bytes =
        to->version == MQTT_5 ? properties->len + (properties->len < 128 ? 1 : 2) : 0;

    CHECK(!properties->failed);
    write_u8(w, (uint8_t)(type << 4 | (type == MQTT_PUBREL ? 2 : 0)));
    write_uvarint(w, (uint32_t)(head.len + list_bytes + tail_bytes));
    write_bytes(w, head.data, head.len);
    if (to->version != MQTT_5)
        return;
    write_uvarint(w, (uint32_t)properties->len);
    write_bytes(w, properties->data, properties->len);
}

void mqtt_write_accepted(struct writer *w, const struct mqtt_peer *to,
                         const struct mqtt_accepted *a)
{
    const uint8_t head[] = {a->is_session_present, MQTT_SUCCESS};
    struct property_list list;

    mqtt_list_reason(&list, to, NULL, 0);
    write_u8(&list.out, MQTT_PROPERTY_RECEIVE_MAXIMUM);
    write_u16(&list.out, MQTT_RECEIVE_MAX);
    write_u8(&list.out, MQTT_PROPERTY_MAXIMUM_PACKET_SIZE);
    write_u32(&list.out, a->packet_bytes_max);
    write_u8(&list.out, PROPERTY_SHARED_SUBSCRIPTIONS);
    write_u8(&list.out, 0);
    if (a->has_session_expiry) {
        write_u8(&list.out, MQTT_PROPERTY_SESSION_EXPIRY);
        write_u32(&list.out, a->session_expiry_s);
    }
    if (a->assigned_id != NULL)
        mqtt_write_text_property(&list.out, PROPERTY_ASSIGNED_CLIENT_ID,
                                 bytes_of(a->assigned_id));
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

void mqtt_write_ack(struct writer *w, const struct mqtt_peer *to, struct mqtt_ack ack)
{
    const uint8_t head[] = {(uint8_t)(ack.packet_id >> 8), (uint8_t)ack.packet_id,
                            (uint8_t)ack.error.reason};
    struct property_list list;

    if (ack.error.reason == MQTT_SUCCESS || to->version != MQTT_5) {
        write_u32(w, (uint32_t)ack.type << 28 | (ack.type == MQTT_PUBREL ? 2U << 24 : 0) |
                         2U << 16 | ack.packet_id);
        return;
    }
    mqtt_list_reason(&list, to, to->wants_reasons ? ack.error.message : NULL, 0);
    mqtt_write_packet(w, to, ack.type, (struct bytes){head, sizeof head}, &list.out, 0);
}

void mqtt_write_filters_ack(struct writer *w, const struct mqtt_peer *to,
                            enum mqtt_type asked, uint16_t packet_id, struct bytes codes,
                            const char *why)
{
    const bool subscribes = asked == MQTT_SUBSCRIBE;
    const uint8_t head[] = {(uint8_t)(packet_id >> 8), (uint8_t)packet_id};
    const size_t count = subscribes || to->version == MQTT_5 ? codes.len : 0;
    struct property_list list;

    mqtt_list_reason(&list, to, to->wants_reasons ? why : NULL, count);
    mqtt_write_packet(w, to, subscribes ? MQTT_SUBACK : MQTT_UNSUBACK,
                      (struct bytes){head, sizeof head}, &list.out, count);
    for (size_t i = 0; i < count; i++)
        write_u8(w, to->version != MQTT_5 && codes.data[i] > MQTT_FAILURE
                        ? MQTT_FAILURE
                        : codes.data[i]);
}

static void mqtt_add_part(struct mqtt_publish_parts *p, struct buf *owner,
                          struct bytes part)
{
    if (part.len > 0)
        p->parts[p->count++] = (struct slice){owner, part.data, part.len};
    p->bytes += part.len;
}

void mqtt_write_publish(struct mqtt_publish_parts *p, const struct mqtt_peer *to,
                        const struct mqtt_message *m, struct buf *owner,
                        bool is_duplicate, struct bytes more)
{
    const size_t list = m->properties.len + more.len;
    struct writer w = writer_fixed(p->framing, sizeof p->framing);
    size_t middle; /* between the name and the properties; written first */

    if (m->qos > 0)
        write_u16(&w, m->packet_id);
    if (to->version == MQTT_5)
        write_uvarint(&w, (uint32_t)list);
    middle = w.len;
    write_u8(&w, (uint8_t)(MQTT_PUBLISH << 4 | is_duplicate << 3 | m->qos << 1 |
                           m->is_retained));
    write_uvarint(&w, (uint32_t)(2 + m->topic.len + middle +
                                 (to->version == MQTT_5 ? list : 0) + m->payload.len));
    write_u16(&w, (uint16_t)m->topic.len);
    CHECK(!w.failed);
    p->count = p->bytes = 0;
    mqtt_add_part(p, NULL, (struct bytes){w.data + middle, w.len - middle});
    mqtt_add_part(p, owner, m->topic);
    mqtt_add_part(p, NULL, (struct bytes){w.data, middle});
    if (to->version == MQTT_5) {
        mqtt_add_part(p, owner, m->properties);
        mqtt_add_part(p, NULL, more);
    }
    mqtt_add_part(p, owner, m->payload);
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
