/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/packets/filter.h"
#include "proto/base/check.h"
#include "broker/core/mqtt/packets/packet.h"

#include <string.h>

enum {
    IN_CONNECT = 1,
    IN_WILL = 2,
    IN_PUBLISH = 4,
    IN_SUBSCRIBE = 8,
    IN_DISCONNECT = 16,
    IN_ACK = 32,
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

static const struct {
    enum property_type type;
    unsigned packets;
} property_rows[MQTT_PROPERTY_IDS] = {
#define PROPERTY(id, name, type, packets) [id] = {TYPE_##type, packets},
#include "broker/core/mqtt/packets/properties.def"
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
static const struct mqtt_error bad_value = {
    MQTT_PROTOCOL_ERROR,
    "a property of an MQTT packet is repeated, or has a value that is not allowed"};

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

struct properties {
    struct bytes all;
    uint64_t present; /* a bit for each id */
    uint32_t numbers[MQTT_PROPERTY_IDS];
    uint32_t count;
    bool has_bad_value;
};

static bool mqtt_read_property(struct reader *r, unsigned packets,
                               struct mqtt_property *p)
{
    *p = (struct mqtt_property){.id = mqtt_read_varint(r)};
    if (p->id >= MQTT_PROPERTY_IDS || !(property_rows[p->id].packets & packets)) {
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

static bool mqtt_property_is_allowed(const struct mqtt_property *p)
{
    switch (p->id) {
    case MQTT_PROPERTY_RESPONSE_TOPIC: return mqtt_name_is_valid(p->value);
    case MQTT_PROPERTY_SUBSCRIPTION_ID:
    case MQTT_PROPERTY_RECEIVE_MAXIMUM:
    case MQTT_PROPERTY_MAXIMUM_PACKET_SIZE: return p->number > 0;
    default: return property_rows[p->id].type != TYPE_BYTE || p->number <= 1;
    }
}

static bool mqtt_has_property(const struct properties *all, unsigned id)
{
    return all->present >> id & 1;
}

/* Of `out->all`. False if they are malformed. */
static bool mqtt_parse_properties(unsigned packet, struct properties *out)
{
    struct mqtt_property p;
    struct reader list;

    out->present = 0;
    out->count = 0;
    out->has_bad_value = false;
    if (out->all.len == 0)
        return true;
    list = reader_of(out->all.data, out->all.len);
    while (reader_left(&list) > 0 && mqtt_read_property(&list, packet, &p)) {
        out->has_bad_value |= p.id != MQTT_PROPERTY_USER && mqtt_has_property(out, p.id);
        out->present |= UINT64_C(1) << p.id;
        out->numbers[p.id] = p.number;
        out->count += p.id == MQTT_PROPERTY_USER || property_rows[p.id].type >= TYPE_TEXT;
        out->has_bad_value |= !mqtt_property_is_allowed(&p);
    }
    return !list.failed;
}

/* Version 3.1.1 has none. */
static void mqtt_read_properties(struct reader *r, enum mqtt_version version,
                                 unsigned packet, struct properties *out)
{
    out->all = version == MQTT_5 ? read_bytes(r, mqtt_read_varint(r)) : (struct bytes){0};
    r->failed |= !mqtt_parse_properties(packet, out);
}

bool mqtt_stored_properties_are_valid(struct bytes properties)
{
    struct properties p = {.all = properties};

    return mqtt_parse_properties(IN_PUBLISH, &p) && !p.has_bad_value &&
           !mqtt_has_property(&p, MQTT_PROPERTY_MESSAGE_EXPIRY) &&
           !mqtt_has_property(&p, MQTT_PROPERTY_TOPIC_ALIAS) &&
           !mqtt_has_property(&p, MQTT_PROPERTY_SUBSCRIPTION_ID);
}

static uint32_t mqtt_property_or(const struct properties *all, unsigned id,
                                 uint32_t otherwise)
{
    return mqtt_has_property(all, id) ? all->numbers[id] : otherwise;
}

bool mqtt_next_property(struct bytes *properties, struct mqtt_property *out)
{
    struct reader r = reader_of(properties->data, properties->len);

    if (properties->len == 0 || !mqtt_read_property(&r, IN_PUBLISH | IN_WILL, out))
        return false;
    *properties = read_bytes(&r, reader_left(&r));
    return true;
}

/* ---- packets ---- */

static struct mqtt_error mqtt_check_message(struct mqtt_message *m,
                                            const struct properties *p)
{
    m->properties = p->all;
    m->property_count = p->count;
    if (p->has_bad_value)
        return bad_value;
    if (mqtt_has_property(p, MQTT_PROPERTY_TOPIC_ALIAS))
        return (struct mqtt_error){MQTT_BAD_TOPIC_ALIAS,
                                   "MQTT topic aliases are not supported"};
    if (!mqtt_name_is_valid(m->topic))
        return (struct mqtt_error){
            MQTT_BAD_TOPIC_NAME,
            "an MQTT topic name must not be empty or contain + or #"};
    if (m->property_count > MQTT_HEADERS_MAX)
        return (struct mqtt_error){MQTT_IMPLEMENTATION_SPECIFIC,
                                   "an MQTT message may have at most 250 properties"};
    return no_error;
}

static bool mqtt_split_publish(const struct mqtt_frame *f, enum mqtt_version version,
                               struct mqtt_message *out, struct properties *properties)
{
    struct reader r = reader_of(f->body.data, f->body.len);

    *out = (struct mqtt_message){.qos = f->flags >> 1 & 3,
                                 .is_retained = f->flags & PUBLISH_RETAIN};
    out->topic = mqtt_read_binary(&r);
    out->packet_id = out->qos > 0 ? read_u16(&r) : 0;
    mqtt_read_properties(&r, version, IN_PUBLISH, properties);
    out->properties = properties->all;
    out->property_count = properties->count;
    out->payload = read_bytes(&r, reader_left(&r));
    return !r.failed;
}

struct mqtt_error mqtt_read_publish(const struct mqtt_frame *f, enum mqtt_version version,
                                    struct mqtt_message *out)
{
    struct properties properties;
    struct mqtt_error e;

    if (!mqtt_split_publish(f, version, out, &properties) || out->qos == 3 ||
        (out->qos > 0 && out->packet_id == 0) ||
        (out->qos == 0 && (f->flags & PUBLISH_DUP)))
        return malformed;
    e = mqtt_check_message(out, &properties);
    return e.reason && !bytes_are_text(out->topic) ? malformed : e;
}

void mqtt_read_valid_publish(const struct mqtt_frame *f, enum mqtt_version version,
                             struct mqtt_message *out)
{
    struct properties properties;

    CHECK(mqtt_split_publish(f, version, out, &properties));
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
    c->will_delay_s = mqtt_property_or(&properties, MQTT_PROPERTY_WILL_DELAY, 0);
    return mqtt_check_message(&c->will, &properties);
}

static struct mqtt_error mqtt_apply_properties(const struct properties *p,
                                               struct mqtt_connect *c)
{
    if (p->has_bad_value)
        return bad_value;
    c->wants_reasons =
        mqtt_property_or(p, MQTT_PROPERTY_REQUEST_PROBLEM_INFORMATION, 1) != 0;
    c->packet_bytes_max =
        mqtt_property_or(p, MQTT_PROPERTY_MAXIMUM_PACKET_SIZE, UINT32_MAX);
    c->session_expiry_s =
        mqtt_property_or(p, MQTT_PROPERTY_SESSION_EXPIRY,
                         c->version == MQTT_5 || c->clean_start ? 0 : UINT32_MAX);
    c->receive_max = (uint16_t)mqtt_property_or(p, MQTT_PROPERTY_RECEIVE_MAXIMUM,
                                                c->version == MQTT_5 ? UINT16_MAX : 0);
    if (mqtt_has_property(p, MQTT_PROPERTY_AUTHENTICATION_METHOD))
        return (struct mqtt_error){MQTT_BAD_AUTHENTICATION_METHOD,
                                   "MQTT enhanced authentication is not supported: send "
                                   "a user name and a password"};
    return no_error;
}

struct mqtt_error mqtt_read_connect(const struct mqtt_frame *f, struct mqtt_connect *out)
{
    enum { LEVEL_BRIDGE = 0x80 | MQTT_3_1_1 };
    struct reader r = reader_of(f->body.data, f->body.len);
    const struct bytes protocol = mqtt_read_binary(&r);
    const uint8_t level = read_u8(&r), flags = read_u8(&r);
    struct properties properties;
    struct mqtt_error e;

    *out = (struct mqtt_connect){.version = level == MQTT_5 ? MQTT_5 : MQTT_3_1_1,
                                 .keep_alive_s = read_u16(&r),
                                 .has_will = flags & CONNECT_WILL,
                                 .clean_start = flags & CONNECT_CLEAN,
                                 .is_bridge = level == LEVEL_BRIDGE,
                                 .wants_reasons = true,
                                 .packet_bytes_max = UINT32_MAX};
    if (r.failed || f->flags != 0 ||
        (!bytes_equal(protocol, bytes_of("MQTT")) &&
         !bytes_equal(protocol, bytes_of("MQIsdp"))))
        return malformed;
    if ((level != out->version && !out->is_bridge) || protocol.len != 4)
        return (struct mqtt_error){MQTT_UNSUPPORTED_VERSION,
                                   "only MQTT 3.1.1 and 5 are supported"};
    mqtt_read_properties(&r, out->version, IN_CONNECT, &properties);
    out->client_id = mqtt_read_text(&r);
    e = mqtt_read_will(&r, flags, out);
    if (flags & CONNECT_USER)
        out->user = mqtt_read_text(&r);
    if (flags & CONNECT_PASSWORD)
        out->password = mqtt_read_binary(&r);
    if (r.failed || reader_left(&r) > 0 || (flags & CONNECT_RESERVED) ||
        (out->version == MQTT_3_1_1 && (flags & CONNECT_PASSWORD) &&
         !(flags & CONNECT_USER)))
        return malformed;
    if (out->version == MQTT_3_1_1 && out->client_id.len == 0 && !(flags & CONNECT_CLEAN))
        return (struct mqtt_error){MQTT_BAD_CLIENT_ID,
                                   "an empty MQTT client id needs a clean session"};
    return e.reason ? e : mqtt_apply_properties(&properties, out);
}

bool mqtt_options_are_valid(uint8_t options, enum mqtt_version version)
{
    return (options & MQTT_OPTION_QOS) < 3 &&
           options < (version == MQTT_5
                          ? MQTT_OPTION_NO_RETAINED | MQTT_OPTION_RETAINED_IF_NEW
                          : 3);
}

struct mqtt_error mqtt_read_filters(const struct mqtt_frame *f, enum mqtt_version version,
                                    struct mqtt_filters *out)
{
    struct reader r = reader_of(f->body.data, f->body.len);
    struct properties properties;

    *out = (struct mqtt_filters){.packet_id = read_u16(&r),
                                 .has_options = f->type == MQTT_SUBSCRIBE};
    mqtt_read_properties(&r, version, IN_SUBSCRIBE, &properties);
    out->identifier = mqtt_property_or(&properties, MQTT_PROPERTY_SUBSCRIPTION_ID, 0);
    out->rest = read_bytes(&r, reader_left(&r));
    if (r.failed || f->flags != 2 || out->packet_id == 0 || out->rest.len == 0 ||
        (out->identifier > 0 && !out->has_options))
        return malformed;
    for (r = reader_of(out->rest.data, out->rest.len); reader_left(&r) > 0;
         out->count++) {
        const struct bytes filter = mqtt_read_text(&r);
        const uint8_t options = out->has_options ? read_u8(&r) : 0;

        if (r.failed || !mqtt_options_are_valid(options, version))
            return malformed;
        if (!mqtt_filter_is_valid(filter))
            return (struct mqtt_error){
                MQTT_BAD_FILTER,
                "in an MQTT filter, + stands for one whole level, and # for the rest"};
    }
    return properties.has_bad_value ? bad_value : no_error;
}

bool mqtt_next_filter(struct mqtt_filters *all, struct bytes *filter, uint8_t *options)
{
    struct reader r = reader_of(all->rest.data, all->rest.len);

    *filter = mqtt_read_binary(&r);
    *options = all->has_options ? read_u8(&r) : 0;
    all->rest = read_bytes(&r, reader_left(&r));
    return !r.failed;
}

struct mqtt_error mqtt_read_ack(const struct mqtt_frame *f, enum mqtt_version version,
                                struct mqtt_ack *out)
{
    struct reader r = reader_of(f->body.data, f->body.len);
    struct properties properties;

    *out = (struct mqtt_ack){.type = f->type, .packet_id = read_u16(&r)};
    if (version == MQTT_5 && reader_left(&r) > 0)
        out->error.reason = read_u8(&r);
    if (reader_left(&r) > 0) {
        mqtt_read_properties(&r, version, IN_ACK, &properties);
        r.failed |= properties.has_bad_value;
    }
    return r.failed || reader_left(&r) > 0 || out->packet_id == 0 ||
                   f->flags != (f->type == MQTT_PUBREL ? 2 : 0)
               ? malformed
               : no_error;
}

struct mqtt_error mqtt_read_disconnect(const struct mqtt_frame *f,
                                       enum mqtt_version version,
                                       struct mqtt_disconnect *out)
{
    struct reader r = reader_of(f->body.data, f->body.len);
    struct properties properties;

    *out = (struct mqtt_disconnect){.keeps_will = version == MQTT_5 && f->body.len > 0 &&
                                                  read_u8(&r) != MQTT_SUCCESS};
    if (reader_left(&r) > 0) {
        mqtt_read_properties(&r, version, IN_DISCONNECT, &properties);
        r.failed |= properties.has_bad_value;
        out->has_session_expiry =
            mqtt_has_property(&properties, MQTT_PROPERTY_SESSION_EXPIRY);
        out->session_expiry_s =
            mqtt_property_or(&properties, MQTT_PROPERTY_SESSION_EXPIRY, 0);
    }
    return r.failed || reader_left(&r) > 0 || f->flags != 0 ? malformed : no_error;
}
