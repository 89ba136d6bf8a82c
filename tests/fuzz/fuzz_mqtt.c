/* SPDX-License-Identifier: Apache-2.0
 *
 * MQTT packets of both versions. What is accepted has a valid topic and the headers that
 * it announces, and is routed by the rules. The same bytes are also tried as the rules.
 */
#include "broker/core/mqtt/packet.h"
#include "broker/core/mqtt/rules.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

static void check_message(const struct mqtt_message *m)
{
    struct bytes properties = m->properties;
    struct record_header header;
    uint32_t count = 0;

    while (mqtt_next_header(&properties, &header)) {
        CHECK(bytes_are_text(header.name));
        count++;
    }
    CHECK(count == m->header_count && count <= MQTT_HEADERS_MAX);
    CHECK(m->topic.len > 0 && bytes_are_text(m->topic));
    CHECK(mqtt_rules_topic("a/+/c=x, a/#=y, +=z", m->topic).len > 0);
}

/* The response is one whole packet. */
static void check_filters(const struct mqtt_frame *frame, enum mqtt_version version)
{
    const struct mqtt_peer peer = {version, true, (uint32_t)frame->bytes * 4};
    struct writer out = writer_growing();
    struct mqtt_frame response;
    uint16_t packet_id;
    size_t count;

    if (mqtt_read_filters(frame, version, &packet_id, &count).reason)
        return;
    mqtt_write_filters_ack(&out, &peer, frame->type, packet_id, count);
    CHECK(mqtt_read_frame((struct bytes){out.data, out.len}, &response));
    CHECK(response.bytes == out.len && load_u16(response.body.data) == packet_id);
    writer_release(&out);
}

static void check_rules(const uint8_t *data, size_t size)
{
    char *rules = must_zalloc(size + 1), why[160];

    memcpy(rules, data, size);
    if (mqtt_rules_check(rules, why))
        CHECK(mqtt_rules_topic(rules, bytes_of("a/b/c")).len > 0);
    free(rules);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mqtt_connect connect;
    struct mqtt_message message;
    struct mqtt_frame frame;
    bool keeps_will;

    if (size == 0)
        return 0;
    check_rules(data, size);
    if (!mqtt_read_frame((struct bytes){data, size}, &frame) || frame.bytes == 0 ||
        frame.bytes > size)
        return 0;
    if (!mqtt_read_connect(&frame, &connect).reason && connect.has_will)
        check_message(&connect.will);
    for (enum mqtt_version version = MQTT_3_1_1; version <= MQTT_5; version++) {
        if (!mqtt_read_publish(&frame, version, &message).reason)
            check_message(&message);
        check_filters(&frame, version);
        mqtt_read_disconnect(&frame, version, &keeps_will);
    }
    return 0;
}

#define SEED(first, body)                             \
    {                                                 \
        first,                                        \
        {                                             \
            (const uint8_t *)(body), sizeof(body) - 1 \
        }                                             \
    }

bool fuzz_seed(unsigned n, struct writer *out)
{
    static const struct {
        uint8_t first;
        struct bytes body;
    } packets[] = {
        SEED(0x10, "\0\4MQTT\4\306\0\74\0\1d\0\3a/b\0\1w\0\1u\0\1p"),
        SEED(0x10, "\0\4MQTT\5\6\0\0\5\47\0\0\1\0\0\0\4\3\0\1t\0\1a\0\0"),
        SEED(0x32, "\0\5a/b/c\0\7\15\46\0\1k\0\1v\11\0\1x\1\1payload"),
        SEED(0x31, "\0\1apayload"),
        SEED(0x82, "\0\1\2\13\1\0\3a/#\1\0\1b\0"),
        SEED(0xE0, "\4\4\37\0\1x"),
    };

    if (n == sizeof packets / sizeof packets[0])
        write_text(out, "a/+/c=x, #=y");
    if (n >= sizeof packets / sizeof packets[0])
        return out->len > 0;
    write_u8(out, packets[n].first);
    write_uvarint(out, (uint32_t)packets[n].body.len);
    write_bytes(out, packets[n].body.data, packets[n].body.len);
    return true;
}
