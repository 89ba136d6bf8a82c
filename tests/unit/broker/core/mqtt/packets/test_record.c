/* SPDX-License-Identifier: Apache-2.0
 *
 * Messages as records, and records of any producer as messages. */
#include "broker/core/mqtt/packets/record.h"
#include "proto/record/build.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/mqtt/literal.h"

#include <string.h>

enum { TIMESTAMP_MS = 5000 };

/* The properties are valid until the next call; the topic and the payload are not valid.
 */
static struct mqtt_content content_of_headers(const struct record_header *headers,
                                              size_t count)
{
    static uint8_t room[256];
    struct writer properties = writer_fixed(room, sizeof room);
    struct mqtt_content content;
    struct record record;
    struct bytes batch;
    struct iterate it;
    struct build b;

    build_init(&b);
    build_begin(&b);
    build_add(&b, TIMESTAMP_MS, LITERAL("t"), LITERAL("x"), headers, count);
    ck_assert(!build_finish(&b, CODEC_NONE, (struct build_producer){-1, -1, -1}, &batch));
    ck_assert(!iterate_begin(&it, batch, 0) && !iterate_next(&it, &record));
    content = mqtt_content_of(&record, &properties);
    ck_assert_int_eq(mqtt_record_is_retained(&record), content.message.is_retained);
    iterate_end(&it);
    build_release(&b);
    return content;
}

#define FORWARDED "\1\1\3\0\1t\x08\0\1r\x09\0\1\xff\x26\0\1k\0\1v\x26\0\10mqtt.qos\0\1z"

START_TEST(properties_and_flags_become_headers_and_return)
{
    const struct mqtt_message m = {.properties =
                                       LITERAL("\2\0\0\0\14\x18\0\0\0\1" FORWARDED),
                                   .property_count = 5,
                                   .qos = 1,
                                   .is_retained = true,
                                   .is_will = true};
    struct arena arena = {0};
    const struct publish_record r = mqtt_record_of(&arena, &m, true);
    const struct mqtt_content back = content_of_headers(r.headers, r.header_count);
    char text[256];
    struct writer w = writer_fixed(text, sizeof text);

    for (const struct record_header *h = r.headers; h < r.headers + r.header_count; h++)
        write_format(&w, "%.*s=%.*s ", (int)h->name.len, (const char *)h->name.data,
                     (int)h->value.len, (const char *)h->value.data);
    write_u8(&w, 0);
    ck_assert_str_eq(
        text, "mqtt.expiry=12 mqtt.payload_format=1 content-type=t mqtt.response_topic=r "
              "mqtt.correlation_data=\xff k=v mqtt.user.mqtt.qos=z mqtt.retain=true "
              "mqtt.will=true mqtt.qos=1 ");
    ASSERT_BYTES(back.message.properties, FORWARDED);
    ck_assert(back.message.qos == 1 && back.message.is_retained);
    ck_assert_int_eq(back.expires_ms, TIMESTAMP_MS + 12000);
    arena_release(&arena);
}
END_TEST

#define USER_CONTENT_TYPE "\x26\0\14content-type\0\1u"

START_TEST(a_user_property_does_not_become_the_content_type)
{
    const struct mqtt_message m = {.properties = LITERAL(USER_CONTENT_TYPE "\3\0\1t"),
                                   .property_count = 2};
    struct arena arena = {0};
    const struct publish_record r = mqtt_record_of(&arena, &m, false);

    ASSERT_BYTES(content_of_headers(r.headers, r.header_count).message.properties,
                 USER_CONTENT_TYPE "\3\0\1t");
    arena_release(&arena);
}
END_TEST

START_TEST(only_an_empty_retained_message_is_a_tombstone)
{
    struct arena arena = {0};
    const struct publish_record r =
        mqtt_record_of(&arena, &(struct mqtt_message){.is_retained = _i}, false);

    ck_assert_int_eq(r.value.data == NULL, _i);
    ck_assert_int_eq(r.header_count, _i);
    arena_release(&arena);
}
END_TEST

START_TEST(headers_that_would_make_a_packet_invalid_are_left_out)
{
    static char long_text[UINT16_MAX + 1];
    const struct bytes too_long = {memset(long_text, 'x', sizeof long_text),
                                   sizeof long_text};
    const struct record_header headers[] = {
        {LITERAL("null"), {0}},
        {LITERAL("binary"), LITERAL("\xff")},
        {LITERAL("\xff"), LITERAL("v")},
        {LITERAL("long"), too_long},
        {too_long, LITERAL("v")},
        {LITERAL("mqtt.qos"), LITERAL("3")},
        {LITERAL("mqtt.qos"), LITERAL("")},
        {LITERAL("mqtt.retain"), LITERAL("false")},
        {LITERAL("mqtt.expiry"), LITERAL("1s")},
        {LITERAL("mqtt.payload_format"), LITERAL("2")},
        {LITERAL("mqtt.response_topic"), LITERAL("#")},
        {LITERAL("content-type"), LITERAL("x")},
        {LITERAL("content-type"), LITERAL("y")},
    };
    const struct mqtt_content c =
        content_of_headers(headers, sizeof headers / sizeof headers[0]);

    ASSERT_BYTES(c.message.properties, "\3\0\1x\x26\0\14content-type\0\1y");
    ck_assert(c.message.qos == 2 && !c.message.is_retained && c.expires_ms == 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, properties_and_flags_become_headers_and_return);
    tcase_add_test(tc, a_user_property_does_not_become_the_content_type);
    tcase_add_loop_test(tc, only_an_empty_retained_message_is_a_tombstone, 0, 2);
    tcase_add_test(tc, headers_that_would_make_a_packet_invalid_are_left_out);
}
