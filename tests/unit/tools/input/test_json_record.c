/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/suite.h"
#include "tools/leat/input/json_record.h"

#include <string.h>

static struct json_record record;
static struct input_error error;

static void record_teardown(void)
{
    json_record_release(&record);
}

/* In `json`, ' stands for ". */
static enum input_result parse_quoted(const char *json)
{
    static uint8_t text[512];
    const struct text_line line = {.number = 7, .text = {text, strlen(json)}};

    for (size_t n = 0; n < line.text.len; n++)
        text[n] = json[n] == '\'' ? '"' : (uint8_t)json[n];
    return json_record_parse(&record, &line, &error);
}

#define HOLDS(bytes, literal)                                               \
    ck_assert((bytes).data != NULL && (bytes).len == sizeof(literal) - 1 && \
              memcmp((bytes).data, literal, (bytes).len) == 0)

START_TEST(every_part_is_read_and_base64_takes_precedence)
{
    ck_assert_int_eq(
        parse_quoted("{'topic':'t','partition':1,'offset':2,'timestamp_ms':1700000000123,"
                     "'key':'k\\u0000','value':'\\ufffd','value_base64':'/wA=','headers':"
                     "[{'name':'a','value':null},{'name':'a','value':''},"
                     "{'name':'?','name_base64':'/g==','value_base64':'gIGC'}]}"),
        INPUT_OK);
    ck_assert(record.has_timestamp);
    ck_assert_int_eq(record.timestamp_ms, 1700000000123);
    HOLDS(record.key, "k\0");
    HOLDS(record.value, "\xff\0");
    ck_assert_uint_eq(record.header_count, 3);
    HOLDS(record.headers[0].name, "a");
    ck_assert_ptr_null(record.headers[0].value.data);
    HOLDS(record.headers[1].value, "");
    HOLDS(record.headers[2].name, "\xfe");
    HOLDS(record.headers[2].value, "\x80\x81\x82");
}
END_TEST

START_TEST(only_the_value_is_required_and_null_is_not_empty)
{
    ck_assert_int_eq(parse_quoted("{'key_base64':'','value':'','timestamp_ms':5,"
                                  "'headers':[{'name':'','value':''}]}"),
                     INPUT_OK);
    HOLDS(record.key, "");
    HOLDS(record.value, "");
    ck_assert_int_eq(parse_quoted("{'value':null}"), INPUT_OK);
    ck_assert(record.key.data == NULL && record.value.data == NULL);
    ck_assert(!record.has_timestamp && record.header_count == 0);
    /* jq writes null for a member that it copies from a record without it. */
    ck_assert_int_eq(parse_quoted("{'value':'v','value_base64':null,'headers':null,"
                                  "'timestamp_ms':null}"),
                     INPUT_OK);
    HOLDS(record.value, "v");
}
END_TEST

START_TEST(other_json_is_refused)
{
    static const char *const cases[][2] = {
        {"[]", "a record must be a JSON object"},
        {"{'value':'21','sensor':'a'}", "a record has no member 'sensor'"},
        {"{'key':'k'}", "the record needs a 'value'"},
        {"{'value_base64':null}", "the record needs a 'value'"},
        {"{'value':{}}", "'value' of the record must be a string or null"},
        {"{'value':'','key':1}", "'key' of the record must be a string or null"},
        {"{'value':'a','value':'b'}", "invalid JSON"},
        {"{'value_base64':'/w'}", "'value_base64' of the record is not base64"},
        {"{'value_base64':1}", "'value_base64' of the record is not base64"},
        {"{'value':'','timestamp_ms':'1'}", "'timestamp_ms' must be an integer"},
        {"{'value':'','headers':{}}", "'headers' must be an array"},
        {"{'value':'','headers':[1]}", "a header must be a JSON object"},
        {"{'value':'','headers':[{'key':'a'}]}", "a header has no member 'key'"},
        {"{'value':'','headers':[{'name':null}]}", "a header needs a 'name'"},
    };

    for (size_t n = 0; n < sizeof cases / sizeof cases[0]; n++) {
        ck_assert_msg(parse_quoted(cases[n][0]) == INPUT_INVALID, "%s", cases[n][0]);
        ck_assert_uint_eq(error.line, 7);
        ck_assert_msg(strstr(error.text, cases[n][1]) == error.text, "%s", error.text);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, record_teardown);
    tcase_add_test(tc, every_part_is_read_and_base64_takes_precedence);
    tcase_add_test(tc, only_the_value_is_required_and_null_is_not_empty);
    tcase_add_test(tc, other_json_is_refused);
}
