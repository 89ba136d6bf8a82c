/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/core/mqtt/devices.h"

#include "broker/core/security/acl.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

#define ADDRESS "127.0.0.1:1"

enum { SHOWN_PAYLOAD_MAX = 20 };

struct device_call {
    struct request carrier;
    struct device *device;
};

/* ---- the transcript ---- */

static void transcript_begin_entry(struct device *d, const char *name)
{
    write_format(&d->transcript, "%s%s", d->transcript.len > 0 ? "; " : "", name);
}

static void write_hex_digits(struct writer *w, struct bytes data)
{
    for (size_t i = 0; i < data.len; i++)
        write_format(w, "%02x", data.data[i]);
}

static struct bytes device_read_properties(const struct device *d, struct reader *r)
{
    return d->version == MQTT_5 ? read_bytes(r, read_uvarint(r)) : (struct bytes){0};
}

static void transcript_add_publish(struct device *d, uint8_t flags, struct reader *r)
{
    const struct bytes name = read_bytes(r, read_u16(r));
    const int qos = flags >> 1 & 3, id = qos > 0 ? read_u16(r) : 0;
    const struct bytes properties = device_read_properties(d, r);
    const struct bytes payload = read_bytes(r, reader_left(r));
    struct writer *w = &d->transcript;

    if (qos > 0)
        write_format(w, "#%d q%d", id, qos);
    write_format(w, "%s%s %.*s=", flags & 8 ? " dup" : "", flags & 1 ? " retain" : "",
                 (int)name.len, (const char *)name.data);
    if (payload.len > SHOWN_PAYLOAD_MAX)
        write_format(w, "<%zu>", payload.len);
    else
        write_bytes(w, payload.data, payload.len);
    if (properties.len > 0) {
        write_text(w, " {");
        write_hex_digits(w, properties);
        write_text(w, "}");
    }
}

/* Returns the properties behind it. */
static struct bytes transcript_add_reason(struct device *d, struct reader *r)
{
    const uint8_t reason = read_u8(r);

    if (reason != MQTT_SUCCESS)
        write_format(&d->transcript, " %02x", reason);
    return device_read_properties(d, r);
}

static void transcript_add_packet(struct device *d, const struct mqtt_frame *frame)
{
    static const char *const names[] = {NULL,     NULL,       "CONNACK",    "PUBLISH",
                                        "PUBACK", "PUBREC",   "PUBREL",     "PUBCOMP",
                                        NULL,     "SUBACK",   NULL,         "UNSUBACK",
                                        NULL,     "PINGRESP", "DISCONNECT", NULL};
    struct reader r = reader_of(frame->body.data, frame->body.len);

    CHECK(names[frame->type] != NULL);
    transcript_begin_entry(d, names[frame->type]);
    if (frame->type == MQTT_PUBLISH) {
        transcript_add_publish(d, frame->flags, &r);
    } else if (frame->type == MQTT_CONNACK) {
        write_text(&d->transcript, read_u8(&r) ? " present" : "");
        write_hex_digits(&d->connack, transcript_add_reason(d, &r));
        write_u8(&d->connack, 0);
    } else if (frame->type == MQTT_SUBACK || frame->type == MQTT_UNSUBACK) {
        CHECK(read_u16(&r) == UINT16_MAX);
        device_read_properties(d, &r);
        while (reader_left(&r) > 0)
            write_format(&d->transcript, " %x", read_u8(&r));
    } else if (frame->type <= MQTT_PUBCOMP) {
        write_format(&d->transcript, "#%d", read_u16(&r));
    }
    if (reader_left(&r) > 0)
        transcript_add_reason(d, &r);
    CHECK(!r.failed && reader_left(&r) == 0);
}

const char *device_received(struct device *d)
{
    write_u8(&d->transcript, 0);
    d->transcript.len = 0;
    return (const char *)d->transcript.data;
}

/* ---- the host ---- */

static void device_on_connected(void *ctx, bool is_accepted)
{
    struct device *d = ctx;

    CHECK(d->is_connecting && is_accepted == mqtt_client_is_open(d->client));
    d->is_connecting = false;
}

static void device_on_packets(void *ctx, struct bytes packets)
{
    struct device *d = ctx;
    struct mqtt_frame frame;

    CHECK(!d->is_closed);
    do {
        CHECK(mqtt_read_frame(packets, &frame) && frame.bytes <= packets.len);
        transcript_add_packet(d, &frame);
        packets = (struct bytes){packets.data + frame.bytes, packets.len - frame.bytes};
    } while (packets.len > 0);
}

static void device_on_publish(void *ctx, const struct mqtt_publish_parts *p)
{
    struct writer joined = writer_growing();

    for (const struct slice *part = p->parts; part < p->parts + p->count; part++)
        write_bytes(&joined, part->data, part->len);
    CHECK(joined.len == p->bytes);
    device_on_packets(ctx, (struct bytes){joined.data, joined.len});
    writer_release(&joined);
}

static bool device_has_room(void *ctx)
{
    struct device *d = ctx;

    d->wants_room |= d->is_blocked;
    return !d->is_blocked;
}

static void device_on_close(void *ctx, const char *why)
{
    transcript_begin_entry(ctx, "closed");
    ((struct device *)ctx)->is_closing = true;
}

static bool device_is_silent(void *ctx)
{
    return !((struct device *)ctx)->has_unread_input;
}

static void device_on_refusal(void *ctx, const char *why)
{
    CHECK(why != NULL);
    ((struct device *)ctx)->refusals++;
}

static void device_on_hold(void *ctx, size_t bytes)
{
    ((struct device *)ctx)->held_bytes = bytes;
}

static int64_t device_charge_will(void *ctx, size_t bytes)
{
    return ((struct device *)ctx)->will_quota_ms;
}

static struct request *device_new_call(void *ctx)
{
    struct device_call *call = must_alloc(sizeof *call);
    struct device *d = ctx;

    *call = (struct device_call){
        {.who = &d->who, .client_id = "test", .host = ADDRESS, .peer = -1}, d};
    d->calls++;
    return &call->carrier;
}

static void device_submit_call(struct request *carrier, size_t bytes)
{
    container_of(carrier, struct device_call, carrier)->device->queued_call = carrier;
}

static void device_end_call(struct request *carrier)
{
    struct device_call *call = container_of(carrier, struct device_call, carrier);

    call->device->calls--;
    arena_release(&carrier->arena);
    free(call);
}

void device_open(struct device *d, struct node *n, const char *principal,
                 const struct mqtt_connect *connect)
{
    static const struct mqtt_host host = {
        device_on_connected, device_on_packets, device_on_publish,  device_has_room,
        device_on_close,     device_is_silent,  device_on_refusal,  device_on_hold,
        device_charge_will,  device_new_call,   device_submit_call, device_end_call};

    *d = (struct device){.who =
                             acl_client(principal, origin_of_host(ADDRESS), "User:admin"),
                         .version = connect->version,
                         .connack = writer_growing(),
                         .transcript = writer_growing(),
                         .is_connecting = true};
    d->client = mqtt_client_new(
        n, &(struct mqtt_client_options){&host, d, connect, &d->who, ADDRESS});
}

void device_serve(struct device *d)
{
    struct request *call;

    if (d->client == NULL)
        return;
    if (d->needs_flush)
        mqtt_client_flush(d->client);
    d->needs_flush = false;
    if (d->is_closing && !d->is_closed) {
        d->is_closed = true;
        mqtt_client_on_closed(d->client, true);
    }
    while ((call = d->queued_call) != NULL) {
        d->queued_call = NULL;
        if (d->drops_calls) {
            mqtt_client_drop_call(d->client);
            device_end_call(call);
        } else {
            mqtt_client_start_call(d->client, false);
        }
    }
    if (d->wants_room && !d->is_blocked && !d->is_closing) {
        d->wants_room = false;
        mqtt_client_on_room(d->client);
    }
    if (d->is_closed && !d->is_connecting && d->calls == 0) {
        mqtt_client_detach(d->client);
        d->client = NULL;
    }
}

void device_release(struct device *d)
{
    CHECK(d->client == NULL);
    writer_release(&d->transcript);
    writer_release(&d->connack);
}

/* ---- packets to the broker ---- */

void device_send(struct device *d, uint8_t first_byte, struct bytes body)
{
    struct writer w = writer_growing();
    struct mqtt_frame frame;

    write_u8(&w, first_byte);
    write_uvarint(&w, (uint32_t)body.len);
    write_bytes(&w, body.data, body.len);
    CHECK(mqtt_read_frame((struct bytes){w.data, w.len}, &frame));
    CHECK(mqtt_client_is_reading(d->client));
    mqtt_client_take(d->client, &frame, w.data);
    d->needs_flush = true;
    writer_release(&w);
}

static void device_write_properties(const struct device *d, struct writer *w,
                                    struct bytes properties)
{
    if (d->version == MQTT_5)
        write_uvarint(w, (uint32_t)properties.len);
    write_bytes(w, properties.data, properties.len);
}

void device_publish(struct device *d, struct device_message m)
{
    struct writer w = writer_growing();

    write_u16(&w, (uint16_t)strlen(m.name));
    write_text(&w, m.name);
    if (m.qos > 0)
        write_u16(&w, m.id != 0 ? m.id : ++d->last_id);
    device_write_properties(d, &w, m.properties);
    write_text(&w, m.payload);
    device_send(d, (uint8_t)(MQTT_PUBLISH << 4 | m.qos << 1 | m.retain),
                (struct bytes){w.data, w.len});
    writer_release(&w);
}

void device_ack(struct device *d, enum mqtt_type type, uint16_t packet_id)
{
    const uint8_t id[] = {(uint8_t)(packet_id >> 8), (uint8_t)packet_id};

    device_send(d, (uint8_t)(type << 4 | (type == MQTT_PUBREL ? 2 : 0)),
                (struct bytes){id, sizeof id});
}

static void device_send_filters(struct device *d, enum mqtt_type type,
                                const char *filters, uint8_t options,
                                struct bytes properties)
{
    struct writer w = writer_growing();

    write_u16(&w, UINT16_MAX);
    device_write_properties(d, &w, properties);
    while (*filters != '\0') {
        const size_t len = strcspn(filters, " ");

        write_u16(&w, (uint16_t)len);
        write_bytes(&w, filters, len);
        if (type == MQTT_SUBSCRIBE)
            write_u8(&w, options);
        filters += len + (filters[len] == ' ');
    }
    device_send(d, (uint8_t)(type << 4 | 2), (struct bytes){w.data, w.len});
    writer_release(&w);
}

void device_subscribe(struct device *d, const char *filters, uint8_t options,
                      uint8_t identifier)
{
    const uint8_t property[] = {MQTT_PROPERTY_SUBSCRIPTION_ID, identifier};

    device_send_filters(d, MQTT_SUBSCRIBE, filters, options,
                        (struct bytes){property, identifier > 0 ? sizeof property : 0});
}

void device_unsubscribe(struct device *d, const char *filters)
{
    device_send_filters(d, MQTT_UNSUBSCRIBE, filters, 0, (struct bytes){0});
}
