/* SPDX-License-Identifier: Apache-2.0
 *
 * MQTT packets of both versions. What is accepted has a valid topic and the headers that
 * it may have, and is routed by the rules. The same bytes are also tried as the rules.
 */
#include "broker/core/mqtt/packets/filter.h"
#include "broker/core/mqtt/packets/packet.h"
#include "broker/core/mqtt/packets/record.h"
#include "broker/core/mqtt/packets/rules.h"
#include "broker/core/mqtt/delivery/trie.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

static void check_message(const struct mqtt_message *m)
{
    struct bytes properties = m->properties;
    struct mqtt_property property;

    while (mqtt_next_property(&properties, &property))
        CHECK(bytes_are_text(property.name));
    CHECK(properties.len == 0 && m->property_count <= MQTT_HEADERS_MAX);
    CHECK(m->topic.len > 0 && bytes_are_text(m->topic));
    CHECK(mqtt_rules_topic("a/+/c=x, a/#=y, +=z", m->topic).len > 0);
}

static void count_match(void *ctx, struct mqtt_trie_entry *e)
{
    ++*(size_t *)ctx;
}

/* The trie, the rules and the comparisons of filters agree on a name. */
static void check_filter(struct bytes filter, struct bytes name)
{
    static const char rules[] = "a/+/c=x, a/#=y, +=z";
    const bool matches = mqtt_filter_covers(filter, name);
    const struct bytes prefix = mqtt_filter_prefix(filter);
    struct mqtt_rules_walk walk = {rules};
    struct mqtt_trie_entry entry = {0};
    struct mqtt_trie trie = {0};
    struct bytes topic = {0};
    size_t count = 0;

    CHECK(mqtt_filters_intersect(filter, name) == matches &&
          mqtt_filters_intersect(name, filter) == matches);
    while (matches && !bytes_equal(topic, mqtt_rules_topic(rules, name)))
        CHECK(mqtt_rules_next_topic(&walk, filter, &topic));
    CHECK(!matches ||
          (prefix.len <= name.len && memcmp(prefix.data, name.data, prefix.len) == 0));
    if (!mqtt_trie_accepts(filter))
        return;
    mqtt_trie_add(&trie, filter, &entry);
    mqtt_trie_match(&trie, name, count_match, &count);
    mqtt_trie_remove(&trie, &entry);
    CHECK(count == matches && trie.root == NULL);
}

/* A filter without wildcards serves as a name for those behind it. */
static void check_filters(const struct mqtt_frame *frame, enum mqtt_version version)
{
    struct bytes filter, name = bytes_of("a/b/c");
    struct mqtt_filters all;
    uint8_t options;

    if (mqtt_read_filters(frame, version, &all).reason)
        return;
    for (; mqtt_next_filter(&all, &filter, &options); all.count--) {
        check_filter(filter, name);
        name = mqtt_name_is_valid(filter) ? filter : name;
    }
    CHECK(all.count == 0);
}

static void write_publish(struct writer *out, const struct mqtt_peer *to,
                          const struct mqtt_message *m)
{
    struct mqtt_publish_parts p;

    mqtt_write_publish(&p, to, m, NULL, false, (struct bytes){0});
    for (size_t i = 0; i < p.count; i++)
        write_bytes(out, p.parts[i].data, p.parts[i].len);
    CHECK(out->len == p.bytes);
}

/* What is written is read back as it was. */
static void check_written(const struct mqtt_frame *frame, enum mqtt_version version)
{
    const struct mqtt_peer peer = {version, true, UINT32_MAX};
    struct writer out = writer_growing();
    struct mqtt_message message, message_again;
    struct mqtt_ack ack, ack_again;
    struct mqtt_frame again;

    if (frame->type >= MQTT_PUBACK && frame->type <= MQTT_PUBCOMP &&
        !mqtt_read_ack(frame, version, &ack).reason) {
        mqtt_write_ack(&out, &peer, ack);
        CHECK(mqtt_read_frame((struct bytes){out.data, out.len}, &again) &&
              !mqtt_read_ack(&again, version, &ack_again).reason);
        CHECK(ack.type == ack_again.type && ack.packet_id == ack_again.packet_id &&
              ack.error.reason == ack_again.error.reason);
    } else if (!mqtt_read_publish(frame, version, &message).reason) {
        write_publish(&out, &peer, &message);
        CHECK(mqtt_read_frame((struct bytes){out.data, out.len}, &again) &&
              again.bytes == out.len);
        CHECK(!mqtt_read_publish(&again, version, &message_again).reason &&
              bytes_equal(message.payload, message_again.payload));
    }
    writer_release(&out);
}

/* Other producers' headers never make a packet invalid. */
static void check_headers(struct bytes name, struct bytes value)
{
    const struct mqtt_peer peer = {MQTT_5, true, UINT32_MAX};
    struct writer headers = writer_growing(), properties = writer_growing(),
                  out = writer_growing();
    struct mqtt_content content;
    struct mqtt_frame frame;

    for (int i = 0; i < 4; i++) {
        write_varint(&headers, (int32_t)(i % 2 ? value : name).len);
        write_bytes(&headers, (i % 2 ? value : name).data, (i % 2 ? value : name).len);
    }
    content = mqtt_content_of(&(struct record){.timestamp = 1,
                                               .key = bytes_of("a"),
                                               .headers = {headers.data, headers.len}},
                              &properties);
    content.message.packet_id = 1;
    write_publish(&out, &peer, &content.message);
    CHECK(mqtt_read_frame((struct bytes){out.data, out.len}, &frame) &&
          !mqtt_read_publish(&frame, MQTT_5, &content.message).reason);
    writer_release(&headers);
    writer_release(&properties);
    writer_release(&out);
}

static void check_rules(const uint8_t *data, size_t size)
{
    char *rules = must_zalloc(size + 1), why[160];

    memcpy(rules, data, size);
    if (mqtt_rules_check(rules, why))
        CHECK(mqtt_rules_topic(rules, bytes_of("a/b/c")).len > 0);
    if (mqtt_acl_check(rules, why))
        mqtt_acl_allows(rules,
                        &(struct mqtt_identity){bytes_of("u"), bytes_of("c"), false},
                        true, bytes_of("a/u/c"));
    free(rules);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mqtt_connect connect;
    struct mqtt_message message;
    struct mqtt_frame frame;
    struct mqtt_disconnect disconnect;

    if (size == 0)
        return 0;
    check_rules(data, size);
    if (!mqtt_read_frame((struct bytes){data, size}, &frame) || frame.bytes == 0 ||
        frame.bytes > size)
        return 0;
    if (!mqtt_read_connect(&frame, &connect).reason && connect.has_will)
        check_message(&connect.will);
    for (enum mqtt_version version = MQTT_3_1_1; version <= MQTT_5; version++) {
        if (!mqtt_read_publish(&frame, version, &message).reason) {
            check_message(&message);
            check_headers(message.topic, message.payload);
        }
        check_written(&frame, version);
        check_filters(&frame, version);
        mqtt_read_disconnect(&frame, version, &disconnect);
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
        SEED(0x30, "\0\23mqtt.response_topica/b"),
        SEED(0x30, "\0\23mqtt.payload_format1"),
        SEED(0x30, "\0\13mqtt.expiry60"),
        SEED(0x30, "\0\16mqtt.user.mqtt.x"),
        SEED(0xA2, "\0\1\0\4$a/b\0\3+/b\0\6$a/+/#"),
        SEED(0x50, "\0\1\200\4\37\0\1x"),
        SEED(0x62, "\0\1"),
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
