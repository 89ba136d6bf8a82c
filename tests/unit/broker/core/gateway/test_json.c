/* SPDX-License-Identifier: Apache-2.0
 *
 * Validation of JSON, and the spelling of the REST proxy's keys. */
#include "proto/json/json_check.h"
#include "broker/core/rest/json_compact.h"
#include "proto/json/json_out.h"
#include "broker/core/rest/json_scan.h"
#include "proto/base/json_string.h"
#include "proto/base/memory.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

static const char *scan_error(struct bytes text)
{
    static struct json_scan s;

    s = (struct json_scan){.text = text};
    if (json_scan_skip_value(&s))
        json_scan_end(&s);
    return s.error;
}

static const char *const errors[][2] = {
    {" {\"a\" : [1e308, -0.5E-999, {}, [ ], \"\\u0000\\ud83d\\ude00\"], \"b\":null} ",
     ""},
    {"[1e309]", "number out of range at byte 7"},
    {"01", "invalid number at byte 3"},
    {"-", "invalid number at byte 2"},
    {"1.e1", "invalid number at byte 3"},
    {"1e+", "invalid number at byte 4"},
    {"[1,]", "a value expected at byte 4"},
    {"[tru]", "a value expected at byte 2"},
    {"[1}", "',' or ']' expected at byte 3"},
    {"{\"a\":1", "',' or '}' expected at byte 7"},
    {"{\"a\":1,}", "a member's name expected at byte 8"},
    {"{\"a\" 1}", "':' expected at byte 6"},
    {"{\"a", "unterminated string at byte 4"},
    {"\"\n\"", "control character in a string at byte 2"},
    {"\"\\u12g4\"", "invalid escape at byte 2"},
    {"\"\\ud83dx\"", "unpaired surrogate at byte 8"},
    {"\"\\ude00\"", "unpaired surrogate at byte 8"},
    {"\"\xc3\"", "invalid UTF-8 in the string that ends at byte 3"},
};

START_TEST(an_error_names_its_cause_and_place)
{
    ck_assert_str_eq(scan_error(bytes_of(errors[_i][0])), errors[_i][1]);
}
END_TEST

START_TEST(the_depth_is_limited)
{
    const size_t depth = JSON_DEPTH_MAX + (size_t)_i;
    uint8_t text[2 * (JSON_DEPTH_MAX + 1)];

    memset(text, '[', depth);
    memset(text + depth, ']', depth);
    ck_assert_str_eq(scan_error((struct bytes){text, 2 * depth}),
                     _i ? "maximum depth exceeded at byte 2049" : "");
}
END_TEST

/* At the limit, just above it, and so far above that it ends in an escape. */
START_TEST(the_size_of_a_value_is_limited)
{
    const size_t len = JSON_VALUE_BYTES_MAX + (_i == 2 ? 9 : (size_t)_i);
    uint8_t *text = memset(must_alloc(len), 'x', len);

    text[0] = '"';
    memcpy(text + len - 7, (const uint8_t[]){'\\', 'u', '0', '0', 'e', '9', '"'}, 7);
    ck_assert_str_eq(scan_error((struct bytes){text, len}),
                     _i ? "the JSON value at byte 1 has more than 2097152 bytes" : "");
    free(text);
}
END_TEST

static const char *const spellings[][2] = {
    {"{ \"b\" : [ true, null ],\n\"a\": \" \" }", "{\"b\":[true,null],\"a\":\" \"}"},
    {"\"k\\u00fc\\u20ac\\u0041\xc3\xbc\\/\"", "\"k\xc3\xbc\xe2\x82\xac"
                                              "A\xc3\xbc/\""},
    {"\"\\u000a\\n\\u001f\\u0022\\u0000\\\\\"", "\"\\n\\n\\u001F\\\"\\u0000\\\\\""},
    {"\"\xf0\x9f\x98\x80\\ud83d\\ude00\"", "\"\\uD83D\\uDE00\\uD83D\\uDE00\""},
    {"[0,-0,-12,123456789012345678901234567890]",
     "[0,0,-12,123456789012345678901234567890]"},
    {"[1.50,1e6,1e7,-0.0,0.001,0.00012,123.456e1,0.30000000000000004]",
     "[1.5,1000000.0,1.0E7,-0.0,0.001,1.2E-4,1234.56,0.30000000000000004]"},
};

START_TEST(a_key_is_spelled_as_by_the_proxy)
{
    struct writer out = writer_growing();

    json_compact(&out, bytes_of(spellings[_i][0]));
    write_u8(&out, 0);
    ck_assert_str_eq((const char *)out.data, spellings[_i][1]);
    writer_release(&out);
}
END_TEST

/* Text is scanned eight bytes at a time. */
START_TEST(every_byte_is_written_alike_at_every_place)
{
    for (unsigned byte = 0; byte < 256; byte++) {
        const bool is_plain = byte >= ' ' && byte < 128 && byte != '"' && byte != '\\';
        uint8_t text[20], room[2][32];
        struct writer alone = writer_fixed(room[0], sizeof room[0]);
        struct writer among = writer_fixed(room[1], sizeof room[1]);

        memset(text, 'x', sizeof text);
        text[_i] = (uint8_t)byte;
        ck_assert_int_eq(json_put_bytes(&among, NULL, (struct bytes){text, sizeof text}),
                         byte < 128);
        json_put_bytes(&alone, NULL, (struct bytes){text + _i, 1});
        ck_assert_int_eq(alone.len == 3, is_plain);
        ck_assert_uint_eq(among.len, alone.len + sizeof text - 1);
        ck_assert_mem_eq(among.data + 1 + _i, alone.data + 1, alone.len - 2);
        ck_assert_uint_ge(json_string_bound((struct bytes){text, sizeof text}),
                          among.len - 2);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, every_byte_is_written_alike_at_every_place, 0, 20);
    tcase_add_loop_test(tc, an_error_names_its_cause_and_place, 0,
                        sizeof errors / sizeof *errors);
    tcase_add_loop_test(tc, the_depth_is_limited, 0, 2);
    tcase_add_loop_test(tc, the_size_of_a_value_is_limited, 0, 3);
    tcase_add_loop_test(tc, a_key_is_spelled_as_by_the_proxy, 0,
                        sizeof spellings / sizeof *spellings);
}
