/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/packets/record.h"

#include "broker/core/mqtt/packets/filter.h"
#include "proto/base/check.h"

#include <string.h>

#define RESERVED      "mqtt."
#define ESCAPED       RESERVED "user." /* before a user property with a reserved name */
#define HEADER_QOS    RESERVED "qos"
#define HEADER_RETAIN RESERVED "retain"
#define HEADER_WILL   RESERVED "will"

enum { OWN_HEADERS_MAX = 5, RECORD_OVERHEAD_MAX = 200, HEADER_OVERHEAD_MAX = 40 };

static const char *const property_headers[MQTT_PROPERTY_IDS] = {
    [MQTT_PROPERTY_PAYLOAD_FORMAT] = RESERVED "payload_format",
    [MQTT_PROPERTY_MESSAGE_EXPIRY] = RESERVED "expiry",
    [MQTT_PROPERTY_CONTENT_TYPE] = "content-type",
    [MQTT_PROPERTY_RESPONSE_TOPIC] = RESERVED "response_topic",
    [MQTT_PROPERTY_CORRELATION_DATA] = RESERVED "correlation_data",
};

static bool mqtt_has_prefix(struct bytes text, const char *prefix)
{
    return text.len >= strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

size_t mqtt_message_bytes(const struct mqtt_message *m)
{
    return m->topic.len + m->payload.len + m->properties.len;
}

void mqtt_message_move(struct mqtt_message *m, uint8_t *to)
{
    struct bytes *const parts[] = {&m->topic, &m->properties, &m->payload};

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; to += parts[i++]->len)
        parts[i]->data =
            parts[i]->len > 0 ? memcpy(to, parts[i]->data, parts[i]->len) : to;
}

size_t mqtt_record_bound(const struct mqtt_message *m)
{
    return mqtt_message_bytes(m) + RECORD_OVERHEAD_MAX +
           (size_t)m->property_count * HEADER_OVERHEAD_MAX;
}

static void *mqtt_record_alloc(struct arena *arena, size_t size)
{
    void *memory = arena_alloc(arena, size);

    CHECK(memory != NULL);
    return memory;
}

static struct bytes mqtt_number_text(struct arena *arena, uint32_t number)
{
    const char *text = arena_format(arena, "%u", number);

    CHECK(text != NULL);
    return bytes_of(text);
}

/* MQTT_PROPERTY_USER for all other names. */
static unsigned mqtt_property_named(struct bytes name)
{
    for (unsigned id = 0; id <= MQTT_PROPERTY_CORRELATION_DATA; id++)
        if (property_headers[id] != NULL &&
            bytes_equal(name, bytes_of(property_headers[id])))
            return id;
    return MQTT_PROPERTY_USER;
}

/* The name is NULL for a property that is not stored. */
static struct record_header mqtt_header_of(struct arena *arena,
                                           const struct mqtt_property *p)
{
    const size_t prefix = strlen(ESCAPED);
    uint8_t *name;

    if (property_headers[p->id] != NULL)
        return (struct record_header){bytes_of(property_headers[p->id]),
                                      p->id <= MQTT_PROPERTY_MESSAGE_EXPIRY
                                          ? mqtt_number_text(arena, p->number)
                                          : p->value};
    if (!mqtt_has_prefix(p->name, RESERVED) &&
        mqtt_property_named(p->name) == MQTT_PROPERTY_USER)
        return (struct record_header){p->name, p->value};
    name = memcpy(mqtt_record_alloc(arena, prefix + p->name.len), ESCAPED, prefix);
    memcpy(name + prefix, p->name.data, p->name.len);
    return (struct record_header){{name, prefix + p->name.len}, p->value};
}

struct publish_record mqtt_record_of(struct arena *arena, const struct mqtt_message *m,
                                     bool stores_qos)
{
    static const struct record_header qos[] = {
        {{(const uint8_t *)HEADER_QOS, sizeof HEADER_QOS - 1}, {(const uint8_t *)"0", 1}},
        {{(const uint8_t *)HEADER_QOS, sizeof HEADER_QOS - 1},
         {(const uint8_t *)"1", 1}}};
    /* An empty retained message deletes the one before it: a tombstone. */
    const struct bytes empty = m->is_retained ? (struct bytes){0} : bytes_of("");
    const bool has_qos = stores_qos && m->qos < 2;
    struct publish_record r = {.key = m->topic,
                               .value = m->payload.len > 0 ? m->payload : empty,
                               .headers = has_qos ? &qos[m->qos] : NULL,
                               .header_count = has_qos,
                               .timestamp_ms = -1,
                               .partition = -1};
    struct bytes properties = m->properties;
    struct record_header *headers;
    struct mqtt_property p;
    uint32_t count = 0;

    if (properties.len == 0 && !m->is_retained && !m->is_will)
        return r;
    headers = mqtt_record_alloc(arena, (m->property_count + OWN_HEADERS_MAX + 1) *
                                           sizeof *headers);
    while (mqtt_next_property(&properties, &p)) {
        headers[count] = mqtt_header_of(arena, &p);
        count += headers[count].name.data != NULL;
    }
    if (m->is_retained)
        headers[count++] =
            (struct record_header){bytes_of(HEADER_RETAIN), bytes_of("true")};
    if (m->is_will)
        headers[count++] =
            (struct record_header){bytes_of(HEADER_WILL), bytes_of("true")};
    if (has_qos)
        headers[count++] = qos[m->qos];
    r.headers = headers;
    r.header_count = count;
    return r;
}

static bool mqtt_header_is_set(const struct record_header *h, const char *name)
{
    return bytes_equal(h->name, bytes_of(name)) &&
           bytes_equal(h->value, bytes_of("true"));
}

static bool mqtt_record_has_flag(const struct record *record, const char *name)
{
    struct bytes headers = record->headers;
    struct record_header h;

    while (record_header_next(&headers, &h))
        if (mqtt_header_is_set(&h, name))
            return true;
    return false;
}

bool mqtt_record_is_retained(const struct record *record)
{
    return mqtt_record_has_flag(record, HEADER_RETAIN);
}

bool mqtt_record_is_will(const struct record *record)
{
    return mqtt_record_has_flag(record, HEADER_WILL);
}

/* -1 unless it is a number up to `max`. */
static int64_t mqtt_header_number(struct bytes text, uint32_t max)
{
    int64_t number = text.len > 0 ? 0 : -1;

    for (size_t i = 0; i < text.len; i++) {
        number = number * 10 + text.data[i] - '0';
        if (text.data[i] < '0' || text.data[i] > '9' || number > max)
            return -1;
    }
    return number;
}

/* Other producers may write any bytes. What would make the packet invalid is left out. */
static void mqtt_write_header(struct writer *w, unsigned id, struct record_header h)
{
    const size_t prefix = mqtt_has_prefix(h.name, ESCAPED) ? strlen(ESCAPED) : 0;

    if (h.value.data == NULL || h.value.len > UINT16_MAX ||
        h.name.len - prefix > UINT16_MAX ||
        (id != MQTT_PROPERTY_CORRELATION_DATA && !bytes_are_text(h.value)))
        return;
    if (id == MQTT_PROPERTY_PAYLOAD_FORMAT) {
        if (mqtt_header_number(h.value, 1) >= 0)
            write_u16(w, (uint16_t)(id << 8 | (unsigned)mqtt_header_number(h.value, 1)));
    } else if (id != MQTT_PROPERTY_USER) {
        if (id != MQTT_PROPERTY_RESPONSE_TOPIC || mqtt_name_is_valid(h.value))
            mqtt_write_text_property(w, (uint8_t)id, h.value);
    } else if (bytes_are_text(h.name) &&
               (prefix > 0 || !mqtt_has_prefix(h.name, RESERVED))) {
        mqtt_write_text_property(
            w, MQTT_PROPERTY_USER,
            (struct bytes){h.name.data + prefix, h.name.len - prefix});
        write_u16(w, (uint16_t)h.value.len);
        write_bytes(w, h.value.data, h.value.len);
    }
}

struct mqtt_content mqtt_content_of(const struct record *record,
                                    struct writer *properties)
{
    struct mqtt_content c = {
        .message = {.topic = record->key, .payload = record->value, .qos = 2}};
    struct bytes headers = record->headers;
    struct record_header h;
    uint64_t present = 0;

    properties->len = 0;
    while (record_header_next(&headers, &h)) {
        unsigned id = mqtt_property_named(h.name);

        c.message.is_retained |= mqtt_header_is_set(&h, HEADER_RETAIN);
        if (bytes_equal(h.name, bytes_of(HEADER_QOS)) &&
            mqtt_header_number(h.value, 2) >= 0)
            c.message.qos = (uint8_t)mqtt_header_number(h.value, 2);
        if (present >> id & 1)
            id = MQTT_PROPERTY_USER;
        present |= UINT64_C(1) << id;
        if (id != MQTT_PROPERTY_MESSAGE_EXPIRY)
            mqtt_write_header(properties, id, h);
        else if (mqtt_header_number(h.value, UINT32_MAX) >= 0 && record->timestamp > 0 &&
                 record->timestamp < INT64_MAX / 2)
            c.expires_ms =
                record->timestamp + 1000 * mqtt_header_number(h.value, UINT32_MAX);
    }
    CHECK(!properties->failed);
    c.message.properties = (struct bytes){properties->data, properties->len};
    return c;
}

struct mqtt_content mqtt_content_from_wire(const Leat__MqttMessage *m)
{
    struct mqtt_content c = {.message = {.topic = mqtt_bytes(m->name),
                                         .payload = mqtt_bytes(m->payload),
                                         .properties = mqtt_bytes(m->properties),
                                         .qos = (uint8_t)m->qos,
                                         .is_retained = m->is_retained},
                             .expires_ms = m->expires_ms};
    struct mqtt_property p;

    for (struct bytes rest = c.message.properties; mqtt_next_property(&rest, &p);)
        c.message.property_count++;
    return c;
}

void mqtt_content_to_wire(const struct mqtt_content *content, Leat__MqttMessage *out)
{
    leat__mqtt_message__init(out);
    out->name = mqtt_binary(content->message.topic);
    out->payload = mqtt_binary(content->message.payload);
    out->properties = mqtt_binary(content->message.properties);
    out->qos = content->message.qos;
    out->is_retained = content->message.is_retained;
    out->expires_ms = content->expires_ms;
}
