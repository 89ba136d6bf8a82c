/* SPDX-License-Identifier: Apache-2.0
 *
 * Reasons in packets to clients, which depend on the version and the client's limits. */
#include "broker/core/mqtt/packets/packet.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/mqtt/literal.h"

#include <string.h>

static const struct mqtt_peer v4 = {MQTT_3_1_1, true, UINT32_MAX},
                              v5 = {MQTT_5, true, UINT32_MAX};
static const struct mqtt_error denied = {MQTT_NOT_AUTHORIZED, "no"};
static struct writer out;

static struct writer *empty_output(void)
{
    static uint8_t room[512];

    out = writer_fixed(room, sizeof room);
    return &out;
}

#define ASSERT_WRITTEN(text) ASSERT_BYTES(((struct bytes){out.data, out.len}), text)

START_TEST(version_3_1_1_gets_only_the_codes_that_it_has)
{
    mqtt_write_refused(empty_output(), &v4, denied);
    ASSERT_WRITTEN("\x20\2\0\5");
    mqtt_write_refused(empty_output(), &v4, (struct mqtt_error){MQTT_MALFORMED, "no"});
    ASSERT_WRITTEN("");
    mqtt_write_ack(empty_output(), &v4, (struct mqtt_ack){MQTT_PUBREL, 258, denied});
    ASSERT_WRITTEN("\x62\2\1\2");
    mqtt_write_filters_ack(empty_output(), &v4, MQTT_SUBSCRIBE, 1, LITERAL("\1\x87"),
                           "no");
    ASSERT_WRITTEN("\x90\4\0\1\1\x80");
    mqtt_write_filters_ack(empty_output(), &v4, MQTT_UNSUBSCRIBE, 1, LITERAL("\x11"),
                           NULL);
    ASSERT_WRITTEN("\xb0\2\0\1");
}
END_TEST

START_TEST(a_reason_string_is_sent_if_the_client_wants_it_and_it_fits)
{
    const struct mqtt_ack ack = {MQTT_PUBREL, 1, denied};

    mqtt_write_ack(empty_output(), &v5, ack);
    ASSERT_WRITTEN("\x62\11\0\1\x87\5\x1f\0\2no");
    mqtt_write_ack(empty_output(), &(struct mqtt_peer){MQTT_5, false, UINT32_MAX}, ack);
    ASSERT_WRITTEN("\x62\4\0\1\x87\0");
    mqtt_write_ack(empty_output(), &(struct mqtt_peer){MQTT_5, true, 10}, ack);
    ASSERT_WRITTEN("\x62\4\0\1\x87\0");
    mqtt_write_filters_ack(empty_output(), &v5, MQTT_SUBSCRIBE, 1, LITERAL("\x87"), "no");
    ASSERT_WRITTEN("\x90\11\0\1\5\x1f\0\2no\x87");
}
END_TEST

START_TEST(a_long_reason_string_is_cut_between_characters)
{
    char text[400] = {[299] = '\xc3', '\xa4', 'x'};

    memset(text, 'x', 299);
    mqtt_write_disconnect(empty_output(), &v5, (struct mqtt_error){MQTT_BUSY, text});
    ck_assert_uint_eq(out.len, 9 + 299);
    ck_assert_mem_eq(out.data, "\xe0\xb1\2\x89\xae\2\x1f\1\x2b", 9);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, version_3_1_1_gets_only_the_codes_that_it_has);
    tcase_add_test(tc, a_reason_string_is_sent_if_the_client_wants_it_and_it_fits);
    tcase_add_test(tc, a_long_reason_string_is_cut_between_characters);
}
