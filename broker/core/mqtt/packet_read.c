/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/packet.h"

#include <string.h>

enum {
    IN_CONNECT = 1,
    IN_WILL = 2,
    IN_PUBLISH = 4,
    IN_SUBSCRIBE = 8,
    IN_DISCONNECT = 16
};

enum property_type {
    TYPE_BYTE,
    TYPE_U16,
    TYPE_U32,
    TYPE_VARINT,
    TYPE_TEXT,
    TYPE_BINARY,
    TYPE_PAIR
};

enum {
#define PROPERTY(id, name, type, packets) PROPERTY_##name = (id),
#include "broker/core/mqtt/properties.def"
#undef PROPERTY
    PROPERTY_IDS,
};

static const struct {
    enum property_type type;
    unsigned packets;
} property_rows[PROPERTY_IDS] = {
#define PROPERTY(id, name, type, packets) [id] = {TYPE_##type, packets},
#include "broker/core/mqtt/properties.def"
#undef PROPERTY
};

enum {
    CONNECT_RESERVED = 0x01,
    CONNECT_CLEAN = 0x02,
    CONNECT_WILL = 0x04,
    CONNECT_WILL_QOS_SHIFT = 3,
    CONNECT_WILL_RETAIN = 0x20,
    CONNECT_PASSWORD = 0x40,
    CONNECT_USER = 0x80,
    PUBLISH_RETAIN = 0x01,
    PUBLISH_DUP = 0x08,
    VARINT_BYTES_MAX = 4,
};

static const struct mqtt_error no_error = {MQTT_SUCCESS, NULL};
static const struct mqtt_error malformed = {MQTT_MALFORMED, "malformed MQTT packet"};
static const struct mqtt_error qos_2 = {
    MQTT_QOS_UNSUPPORTED, "MQTT QoS 2 is not supported: publish with QoS 1"};

static uint32_t mqtt_read_varint(struct reader *r)
{
    uint32_t value = 0;

    for (unsigned i = 0; i < VARINT_BYTES_MAX; i++) {
        const uint8_t byte = read_u8(r);

        value |= (uint32_t)(byte & 0x7F) << (7 * i);
        if (byte < 0x80)
            return value;
    }
    r->failed = true;
    return 0;
}

static struct bytes mqtt_read_binary(struct reader *r)
{
    return read_bytes(r, read_u16(r));
}

static struct bytes mqtt_read_text(struct reader *r)
{
    const struct bytes text = mqtt_read_binary(r);

    r->failed |= !bytes_are_text(text);
    return text;
}

bool mqtt_read_frame(struct bytes in, struct mqtt_frame *out)
{
    struct reader r = reader_of(in.data, in.len);
    const uint8_t first = read_u8(&r);
    const size_t len = mqtt_read_varint(&r);

    *out = (struct mqtt_frame){.type = first >> 4, .flags = first & 0x0F};
    if (r.failed)
        return in.len <= VARINT_BYTES_MAX;
    out->bytes = in.len - reader_left(&r) + len;
    if (len <= reader_left(&r))
        out->body = read_bytes(&r, len);
    return true;
}

/* ---- properties ---- */

struct property {
    uint32_t id, number;
    struct bytes name, value;
};

struct properties {
    struct bytes all;
    uint64_t present; /* a bit for each id */
    uint32_t numbers[PROPERTY_IDS];
    uint32_t header_count;
};

static bool mqtt_read_property(struct reader *r, unsigned packets, struct property *p)
{
    *p = (struct property){.id = mqtt_read_varint(r)};
    if (p->id >= PROPERTY_IDS || !(property_rows[p->id].packets & packets)) {
        r->failed = true;
        return false;
    }
    switch (property_rows[p->id].type) {
    case TYPE_BYTE: p->number = read_u8(r); break;
    case TYPE_U16: p->number = read_u16(r); break;
    case TYPE_U32: p->number = read_u32(r); break;
    case TYPE_VARINT: p->number = mqtt_read_varint(r); break;
    case TYPE_TEXT: p->value = mqtt_read_text(r); break;
    case TYPE_BINARY: p->value = mqtt_read_binary(r); break;
    case TYPE_PAIR:
        p->name = mqtt_read_text(r);
        p->value = mqtt_read_text(r);
        break;
    }
    return !r->failed;
}

static bool mqtt_header_of(const struct property *p, struct record_header *out)
{
    out->value = p->value;
    out->name = p->id == PROPERTY_CONTENT_TYPE       ? bytes_of("content-type")
                : p->id == PROPERTY_RESPONSE_TOPIC   ? bytes_of("mqtt.response_topic")
                : p->id == PROPERTY_CORRELATION_DATA ? bytes_of("mqtt.correlation_data")
                                                     : p->name;
    return out->name.data != NULL;
}

static bool mqtt_has_property(const struct properties *all, unsigned id)
{
    return all->present >> id & 1;
}

/* Version 3.1.1 has none. */
static void mqtt_read_properties(struct reader *r, enum mqtt_version version,
                                 unsigned packet, struct properties *out)
{
    struct record_header header;
    struct property p;
    struct reader list;

    out->all = version == MQTT_5 ? read_bytes(r, mqtt_read_varint(r)) : (struct bytes){0};
    out->present = 0;
    out->header_count = 0;
    if (out->all.len == 0)
        return;
    list = reader_of(out->all.data, out->all.len);
    while (reader_left(&list) > 0 && mqtt_read_property(&list, packet, &p)) {
        r->failed |= p.id != PROPERTY_USER && mqtt_has_property(out, p.id);
        out->present |= UINT64_C(1) << p.id;
        out->numbers[p.id] = p.number;
        out->header_count += mqtt_header_of(&p, &header);
    }
    r->failed |= list.failed;
}

bool mqtt_next_header(struct bytes *properties, struct record_header *out)
{
    struct property p;

    while (properties->len > 0) {
        struct reader r = reader_of(properties->data, properties->len);

        if (!mqtt_read_property(&r, IN_PUBLISH | IN_WILL, &p))
            return false;
        *properties = read_bytes(&r, reader_left(&r));
        if (mqtt_header_of(&p, out))
            return true;
    }
    return false;
}

/* ---- packets ---- */

static struct mqtt_error mqtt_check_message(struct mqtt_message *m,
                                            const struct properties *p)
{
    m->properties = p->all;
    m->header_count = p->header_count;
    if (mqtt_has_property(p, PROPERTY_TOPIC_ALIAS))
        return (struct mqtt_error){MQTT_BAD_TOPIC_ALIAS,
                                   "MQTT topic aliases are not supported"};
    if (m->topic.len == 0 || memchr(m->topic.data, '+', m->topic.len) != NULL ||
        memchr(m->topic.data, '#', m->topic.len) != NULL)
        return (struct mqtt_error){
            MQTT_BAD_TOPIC_NAME,
            "an MQTT topic name must not be empty or contain + or #"};
    if (m->header_count > MQTT_HEADERS_MAX)
        return (struct mqtt_error){MQTT_IMPLEMENTATION_SPECIFIC,
                                   "an MQTT message may have at most 250 properties"};
    return no_error;
}

struct mqtt_error mqtt_read_publish(const struct mqtt_frame *f, enum mqtt_version version,
                                    struct mqtt_message *out)
{
    struct reader r = reader_of(f->body.data, f->body.len);
    struct properties properties;

    *out = (struct mqtt_message){.qos = f->flags >> 1 & 3,
                                 .is_retained = f->flags & PUBLISH_RETAIN};
    out->topic = mqtt_read_text(&r);
    out->packet_id = out->qos > 0 ? read_u16(&r) : 0;
    mqtt_read_properties(&r, version, IN_PUBLISH, &properties);
    out->payload = read_bytes(&r, reader_left(&r));
    if (r.failed || out->qos == 3 || (out->qos > 0 && out->packet_id == 0) ||
        (out->qos == 0 && (f->flags & PUBLISH_DUP)))
        return malformed;
    return out->qos == 2 ? qos_2 : mqtt_check_message(out, &properties);
}

static struct mqtt_error mqtt_read_will(struct reader *r, uint8_t flags,
                                        struct mqtt_connect *c)
{
    struct properties properties;

    c->will = (struct mqtt_message){.qos = flags >> CONNECT_WILL_QOS_SHIFT & 3,
                                    .is_retained = flags & CONNECT_WILL_RETAIN,
                                    .is_will = true};
    if (!c->has_will)
        return c->will.qos > 0 || c->will.is_retained ? malformed : no_error;
    mqtt_read_properties(r, c->version, IN_WILL, &properties);
    c->will.topic = mqtt_read_text(r);
    c->will.payload = mqtt_read_binary(r);
    if (r->failed || c->will.qos == 3)
        return malformed;
    return c->will.qos == 2 && c->version == MQTT_5
               ? qos_2
               : mqtt_check_message(&c->will, &properties);
}

static struct mqtt_error mqtt_apply_properties(const struct properties *p,
                                               struct mqtt_connect *c)
{
    if (mqtt_has_property(p, PROPERTY_REQUEST_PROBLEM_INFORMATION))
        c->wants_reasons = p->numbers[PROPERTY_REQUEST_PROBLEM_INFORMATION] != 0;
    if (mqtt_has_property(p, PROPERTY_MAXIMUM_PACKET_SIZE))
        c->packet_bytes_max = p->numbers[PROPERTY_MAXIMUM_PACKET_SIZE];
    c->asks_for_session = mqtt_has_property(p, PROPERTY_SESSION_EXPIRY);
    if (c->packet_bytes_max == 0 || (mqtt_has_property(p, PROPERTY_RECEIVE_MAXIMUM) &&
                                     p->numbers[PROPERTY_RECEIVE_MAXIMUM] == 0))
        return (struct mqtt_error){MQTT_PROTOCOL_ERROR, "a limit in CONNECT is 0"};
    if (mqtt_has_property(p, PROPERTY_AUTHENTICATION_METHOD))
        return (struct mqtt_error){MQTT_BAD_AUTHENTICATION_METHOD,
                                   "MQTT enhanced authentication is not supported: send "
                                   "a user name and a password"};
    return no_error;
}

struct mqtt_error mqtt_read_connect(const struct mqtt_frame *f, struct mqtt_connect *out)
{
    struct reader r = reader_of(f->body.data, f->body.len);
    const struct bytes protocol = mqtt_read_binary(&r);
    const uint8_t level = read_u8(&r), flags = read_u8(&r);
    struct properties properties;
    struct mqtt_error e;

    *out = (struct mqtt_connect){.version = level == MQTT_5 ? MQTT_5 : MQTT_3_1_1,
                                 .keep_alive_s = read_u16(&r),
                                 .has_will = flags & CONNECT_WILL,
                                 .wants_reasons = true,
                                 .packet_bytes_max = UINT32_MAX};
    if (r.failed || f->flags != 0 ||
        (!bytes_equal(protocol, bytes_of("MQTT")) &&
         !bytes_equal(protocol, bytes_of("MQIsdp"))))
        return malformed;
    if (level != out->version || protocol.len != 4)
        return (struct mqtt_error){MQTT_UNSUPPORTED_VERSION,
                                   "only MQTT 3.1.1 and 5 are supported"};
    mqtt_read_properties(&r, out->version, IN_CONNECT, &properties);
    out->client_id = mqtt_read_text(&r);
    e = mqtt_read_will(&r, flags, out);
    if (flags & CONNECT_USER)
        out->user = mqtt_read_text(&r);
    if (flags & CONNECT_PASSWORD)
        out->password = mqtt_read_binary(&r);
    if (r.failed || reader_left(&r) > 0 || (flags & CONNECT_RESERVED))
        return malformed;
    if (out->version == MQTT_3_1_1 && out->client_id.len == 0 && !(flags & CONNECT_CLEAN))
        return (struct mqtt_error){MQTT_BAD_CLIENT_ID,
                                   "an empty MQTT client id needs a clean session"};
    return e.reason ? e : mqtt_apply_properties(&properties, out);
}

struct mqtt_error mqtt_read_filters(const struct mqtt_frame *f, enum mqtt_version version,
                                    uint16_t *packet_id, size_t *count)
{
    struct reader r = reader_of(f->body.data, f->body.len);
    struct properties properties;

    *packet_id = read_u16(&r);
    mqtt_read_properties(&r, version, IN_SUBSCRIBE, &properties);
    for (*count = 0; reader_left(&r) > 0 && !r.failed; ++*count) {
        mqtt_read_text(&r);
        if (f->type == MQTT_SUBSCRIBE)
            read_u8(&r);
    }
    return r.failed || f->flags != 2 || *packet_id == 0 || *count == 0 ? malformed
                                                                       : no_error;
}

struct mqtt_error mqtt_read_disconnect(const struct mqtt_frame *f,
                                       enum mqtt_version version, bool *keeps_will)
{
    struct reader r = reader_of(f->body.data, f->body.len);
    struct properties properties;

    *keeps_will = version == MQTT_5 && f->body.len > 0 && read_u8(&r) != MQTT_SUCCESS;
    if (reader_left(&r) > 0)
        mqtt_read_properties(&r, version, IN_DISCONNECT, &properties);
    return r.failed || reader_left(&r) > 0 || f->flags != 0 ? malformed : no_error;
}
