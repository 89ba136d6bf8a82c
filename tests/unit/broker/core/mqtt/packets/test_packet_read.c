/* SPDX-License-Identifier: Apache-2.0
 *
 * Packets from clients, by the rules of the specifications. */
#include "broker/core/mqtt/packets/packet.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/mqtt/literal.h"

#define FRAME(first, body) \
    (&(struct mqtt_frame){(first) >> 4, (first)&15, 0, LITERAL(body)})
#define V4 "\0\4MQTT\4"
#define V5 "\0\4MQTT\5"

START_TEST(a_frame_has_its_size_before_its_body)
{
    struct mqtt_frame f;

    ck_assert(mqtt_read_frame(LITERAL("\x30\x80\x80\x80"), &f) && f.bytes == 0);
    ck_assert(!mqtt_read_frame(LITERAL("\x30\x80\x80\x80\x80\1"), &f));
    ck_assert(mqtt_read_frame(LITERAL("\x30\x80\1x"), &f) && f.bytes == 131 &&
              f.body.len == 0);
    ck_assert(mqtt_read_frame(LITERAL("\x3b\2xy"), &f) && f.type == 3 && f.flags == 11);
    ASSERT_BYTES(f.body, "xy");
}
END_TEST

START_TEST(connect_gives_its_fields_and_the_defaults_of_its_version)
{
    struct mqtt_connect c;

    ck_assert(
        !mqtt_read_connect(FRAME(0x10, V5 "\xee\0\7"
                                          "\17\x11\0\0\0\5\x21\0\6\x27\0\0\1\0\x17\0"
                                          "\0\2id"
                                          "\5\x18\0\0\0\3\0\1w\0\1x"
                                          "\0\1u\0\1p"),
                           &c)
             .reason);
    ck_assert(c.version == MQTT_5 && c.clean_start && c.keep_alive_s == 7 &&
              !c.wants_reasons);
    ck_assert(c.session_expiry_s == 5 && c.receive_max == 6 && c.packet_bytes_max == 256);
    ck_assert(c.has_will && c.will.qos == 1 && c.will.is_retained && c.will_delay_s == 3);
    ASSERT_BYTES(c.client_id, "id");
    ASSERT_BYTES(c.will.topic, "w");
    ASSERT_BYTES(c.will.payload, "x");
    ASSERT_BYTES(c.will.properties, "\x18\0\0\0\3");
    ASSERT_BYTES(c.user, "u");
    ASSERT_BYTES(c.password, "p");
    ck_assert(!mqtt_read_connect(FRAME(0x10, V5 "\0\0\0\0\0\0"), &c).reason);
    ck_assert(c.session_expiry_s == 0 && c.receive_max == UINT16_MAX && c.wants_reasons);
    ck_assert(!mqtt_read_connect(FRAME(0x10, V4 "\0\0\0\0\1i"), &c).reason);
    ck_assert(c.session_expiry_s == UINT32_MAX && c.receive_max == 0 &&
              c.user.data == NULL);
    ck_assert(!mqtt_read_connect(FRAME(0x10, V4 "\2\0\0\0\0"), &c).reason);
    ck_assert_uint_eq(c.session_expiry_s, 0);
}
END_TEST

START_TEST(the_high_bit_of_level_4_marks_a_bridge)
{
    struct mqtt_connect c;

    ck_assert(!mqtt_read_connect(FRAME(0x10, "\0\4MQTT\x84\0\0\0\0\1i"), &c).reason);
    ck_assert(c.is_bridge && c.version == MQTT_3_1_1);
    ck_assert(!mqtt_read_connect(FRAME(0x10, V4 "\0\0\0\0\1i"), &c).reason);
    ck_assert(!c.is_bridge);
}
END_TEST

static struct mqtt_error read_any_packet(const struct mqtt_frame *f,
                                         enum mqtt_version version)
{
    switch (f->type) {
    case MQTT_CONNECT: return mqtt_read_connect(f, &(struct mqtt_connect){0});
    case MQTT_PUBLISH: return mqtt_read_publish(f, version, &(struct mqtt_message){0});
    case MQTT_SUBSCRIBE:
    case MQTT_UNSUBSCRIBE:
        return mqtt_read_filters(f, version, &(struct mqtt_filters){0});
    case MQTT_DISCONNECT:
        return mqtt_read_disconnect(f, version, &(struct mqtt_disconnect){0});
    default: return mqtt_read_ack(f, version, &(struct mqtt_ack){0});
    }
}

#define ASSERT_READ(version, first, body, expected) \
    ck_assert_int_eq(read_any_packet(FRAME(first, body), version).reason, MQTT_##expected)

START_TEST(an_invalid_connect_has_its_reason)
{
    ASSERT_READ(4, 0x11, V4 "\2\0\0\0\0", MALFORMED);
    ASSERT_READ(4, 0x10, "\0\4HTTP\4\2\0\0\0\0", MALFORMED);
    ASSERT_READ(4, 0x10, "\0\6MQIsdp\3\2\0\0\0\0", UNSUPPORTED_VERSION);
    ASSERT_READ(4, 0x10, "\0\4MQTT\6\2\0\0\0\0", UNSUPPORTED_VERSION);
    ASSERT_READ(4, 0x10, V4 "\3\0\0\0\0", MALFORMED); /* the reserved flag */
    ASSERT_READ(4, 0x10, V4 "\2\0\0\0\0surplus", MALFORMED);
    ASSERT_READ(4, 0x10, V4 "\2\0\0\0\1\xff", MALFORMED);
    ASSERT_READ(4, 0x10, V4 "\0\0\0\0\0", BAD_CLIENT_ID);
    ASSERT_READ(4, 0x10, V4 "\x42\0\0\0\0\0\1p", MALFORMED); /* only a password */
    ASSERT_READ(5, 0x10, V5 "\x42\0\0\0\0\0\0\1p", SUCCESS);
    ASSERT_READ(4, 0x10, V4 "\x0a\0\0\0\0", MALFORMED); /* a QoS without a will */
    ASSERT_READ(4, 0x10, V4 "\x22\0\0\0\0", MALFORMED); /* likewise, retain */
    ASSERT_READ(4, 0x10, V4 "\x1e\0\0\0\0\0\1w\0\0", MALFORMED); /* QoS 3 */
    ASSERT_READ(4, 0x10, V4 "\6\0\0\0\0\0\1#\0\0", BAD_TOPIC_NAME);
    ASSERT_READ(5, 0x10, V5 "\2\0\0\3\x21\0\0\0\0", PROTOCOL_ERROR);
    ASSERT_READ(5, 0x10, V5 "\2\0\0\4\x15\0\1m\0\0", BAD_AUTHENTICATION_METHOD);
}
END_TEST

START_TEST(an_invalid_publish_has_its_reason)
{
    ASSERT_READ(4, 0x3a, "\0\1t\0\1", SUCCESS);
    ASSERT_READ(4, 0x36, "\0\1t\0\1", MALFORMED); /* QoS 3 */
    ASSERT_READ(4, 0x32, "\0\1t\0\0", MALFORMED); /* packet id 0 */
    ASSERT_READ(4, 0x38, "\0\1t", MALFORMED);     /* DUP with QoS 0 */
    ASSERT_READ(4, 0x30, "\0\2t", MALFORMED);
    ASSERT_READ(4, 0x30, "\0\1\xff", MALFORMED);
    ASSERT_READ(4, 0x30, "\0\0", BAD_TOPIC_NAME);
    ASSERT_READ(5, 0x30, "\0\1t\3\x23\0\1", BAD_TOPIC_ALIAS);
    ASSERT_READ(5, 0x30, "\0\1t\1\x7f", MALFORMED);          /* an unknown property */
    ASSERT_READ(5, 0x30, "\0\1t\2\x0b\1", MALFORMED);        /* one of SUBSCRIBE */
    ASSERT_READ(5, 0x30, "\0\1t\4\1\1\1\1", PROTOCOL_ERROR); /* a repeated one */
    ASSERT_READ(5, 0x30, "\0\1t\2\1\2", PROTOCOL_ERROR);
    ASSERT_READ(5, 0x30, "\0\1t\4\x08\0\1#", PROTOCOL_ERROR);
}
END_TEST

START_TEST(a_message_may_have_250_properties)
{
    const uint32_t count = MQTT_HEADERS_MAX + (uint32_t)_i;
    struct writer w = writer_growing();

    write_bytes(&w, "\0\1t", 3);
    write_uvarint(&w, 5 * count);
    for (uint32_t i = 0; i < count; i++)
        write_bytes(&w, "\x26\0\0\0\0", 5);
    ck_assert_int_eq(
        read_any_packet(
            &(struct mqtt_frame){.type = MQTT_PUBLISH, .body = {w.data, w.len}}, MQTT_5)
            .reason,
        _i ? MQTT_IMPLEMENTATION_SPECIFIC : MQTT_SUCCESS);
    writer_release(&w);
}
END_TEST

START_TEST(invalid_filters_have_their_reason)
{
    ASSERT_READ(5, 0x82, "\0\1\0\0\1t\x2e", SUCCESS);
    ASSERT_READ(5, 0x82, "\0\1\0\0\1t\x30", MALFORMED);
    ASSERT_READ(5, 0x82, "\0\1\0\0\1t\3", MALFORMED);
    ASSERT_READ(4, 0x82, "\0\1\0\1t\4", MALFORMED);
    ASSERT_READ(4, 0x82, "\0\1\0\1t", MALFORMED);
    ASSERT_READ(4, 0x80, "\0\1\0\1t\0", MALFORMED);
    ASSERT_READ(4, 0x82, "\0\0\0\1t\0", MALFORMED);
    ASSERT_READ(4, 0x82, "\0\1\0\2t#\0", BAD_FILTER);
    ASSERT_READ(5, 0x82, "\0\1\2\x0b\0\0\1t\0", PROTOCOL_ERROR);
    ASSERT_READ(5, 0xa2, "\0\1\2\x0b\1\0\1t", MALFORMED);
}
END_TEST

START_TEST(only_version_5_has_reasons_in_acknowledgements_and_disconnect)
{
    ASSERT_READ(5, 0x40, "\0\1\x80\4\x1f\0\1r", SUCCESS);
    ASSERT_READ(5, 0x40, "\0\1\x80\6\x1f\0\0\x1f\0\0", MALFORMED);
    ASSERT_READ(4, 0x40, "\0\1\x80", MALFORMED);
    ASSERT_READ(4, 0x60, "\0\1", MALFORMED);
    ASSERT_READ(5, 0xe0, "\4\4\x1f\0\1r", SUCCESS);
    ASSERT_READ(5, 0xe0, "\4\6\x1f\0\0\x1f\0\0", MALFORMED);
    ASSERT_READ(4, 0xe0, "\4", MALFORMED);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_frame_has_its_size_before_its_body);
    tcase_add_test(tc, connect_gives_its_fields_and_the_defaults_of_its_version);
    tcase_add_test(tc, the_high_bit_of_level_4_marks_a_bridge);
    tcase_add_test(tc, an_invalid_connect_has_its_reason);
    tcase_add_test(tc, an_invalid_publish_has_its_reason);
    tcase_add_loop_test(tc, a_message_may_have_250_properties, 0, 2);
    tcase_add_test(tc, invalid_filters_have_their_reason);
    tcase_add_test(tc, only_version_5_has_reasons_in_acknowledgements_and_disconnect);
}
