/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/json/json_text.h"
#include "proto/schema/where.h"
#include "tests/support/suite.h"

#include <string.h>

static char why[WHERE_WHY];

static struct bytes find_header(const void *ctx, struct bytes name)
{
    return bytes_equal(name, bytes_of("trace.id")) ? bytes_of("abc") : (struct bytes){0};
}

/* 1: it matches; 0: it does not; -1: the filter is refused. */
static int evaluate(const char *filter, const char *value)
{
    const struct where_record record = {
        2, 40, 1000, bytes_of("dev-7"), bytes_of(value), find_header, NULL};
    struct arena arena = {0};
    const struct where *where = where_parse(&arena, bytes_of(filter), why);
    const int result = where != NULL ? where_test(where, &record) == WHERE_MATCHES : -1;

    arena_release(&arena);
    return result;
}

static const char reading[] =
    "{\"temp\": 30.5, \"id\": 9007199254740993, \"zip\": \"007\", \"ok\": true, \"no\": "
    "null, "
    "\"city\": \"Z\\u00fcrich\", \"air\": {\"a.b\": 1, \"ppm\": [400, 900]}, \"Why "
    "not?\": \"it's\", \"order\": 1}";

#define HOLDS(filter) ck_assert_msg(evaluate(filter, reading) == 1, "%s", why)
#define FAILS(filter) ck_assert_msg(evaluate(filter, reading) == 0, "%s", why)
#define REFUSED(filter, reason)                                                         \
    ck_assert_msg(evaluate(filter, reading) == -1 && strstr(why, reason) != NULL, "%s", \
                  why)

START_TEST(numbers_compare_by_value_and_texts_by_their_bytes)
{
    HOLDS("temp > 30 and temp<=30.5 and temp = 3.05e1 and temp != 4");
    HOLDS("id = 9007199254740993 and id > 9007199254740992");
    HOLDS("zip = 7 and zip = '007' and zip != \"7\"");
    HOLDS("city = Zürich and city > Y and city contains ZüR and ok = true");
    FAILS("city > 1 or city < 1 or city = 1");
    HOLDS("city != 1");
}
END_TEST

START_TEST(a_missing_field_equals_only_null)
{
    FAILS("gone = 1 or gone != 1 or gone < a or gone contains '' or gone != null or no "
          "!= null");
    HOLDS("gone = null and no = null and temp != null and not gone = 1");
    ck_assert_int_eq(evaluate("temp = null and $value = 'a b'", "a b"), 1);
    ck_assert_int_eq(evaluate("$value > 20", " 21.5\n"), 1);
}
END_TEST

START_TEST(fields_are_paths_or_parts_of_the_record)
{
    HOLDS("air.ppm.1 = 900 and air.a.b = 1 and air.ppm.2 = null and $value.temp > 1");
    HOLDS("`Why not?` = 'it\\'s' and \"Why not?\" = \"it's\" and order = 1");
    HOLDS("$key = dev-7 and $partition = 2 and $offset >= 40 and $timestamp_ms < 1001");
    HOLDS("$header.trace.id = abc and $header.other = null");
}
END_TEST

START_TEST(times_compare_as_times_in_any_spelling)
{
    static const char at[] =
        "{\"a\":\"2026-11-22T00:00:00.000Z\",\"b\":\"2026-11-22 13:00:00\"}";

    ck_assert_int_eq(
        evaluate(
            "a = 2026-11-22 and a >= 2026-11-22T01:00+01:00 and a < '2026-11-22 12:00'",
            at),
        1);
    ck_assert_int_eq(
        evaluate("b >= 2026-11-22T12:00 and $timestamp_ms = 1970-01-01T00:00:01Z", at),
        1);
    REFUSED("$timestamp_ms > yesterday", "a number or a time");
    REFUSED("temp > 30,5", "decimal point");
}
END_TEST

START_TEST(a_deep_path_takes_one_pass_and_the_last_of_equal_names)
{
    enum { DEPTH = 2000 };
    struct writer json = writer_growing(), path = writer_growing();

    for (size_t n = 0; n < DEPTH; n++) {
        write_text(&json, n % 2 ? "[ {}, " : "{\"a\":0,\"a\" : ");
        write_text(&path, n % 2 ? "1." : "a.");
    }
    write_format(&json, "{\"k\":7,\"pad\":\"%*s\"}", 8 << 20, "");
    for (size_t n = DEPTH; n-- > 0;)
        write_text(&json, n % 2 ? " ,[]]" : "}");
    write_u8(&path, 'k');
    ck_assert(
        bytes_equal(json_text_field(json_text_check((struct bytes){json.data, json.len}),
                                    (struct bytes){path.data, path.len}),
                    bytes_of("7")));
    writer_release(&path);
    writer_release(&json);
}
END_TEST

START_TEST(and_binds_more_tightly_than_or)
{
    HOLDS("ok = true OR ok = false AND temp = 0");
    FAILS("(ok == true || ok == false) && !(temp <> 0)");
}
END_TEST

START_TEST(a_refusal_says_what_was_expected_and_where)
{
    REFUSED("", "a field at the end");
    REFUSED("temp 30", "or contains at '30'");
    REFUSED("temp >", "a value at the end");
    REFUSED("room = the lab", "'and', 'or' or the end at 'lab'");
    REFUSED("(a = 1", "')'");
    REFUSED("a = 'b", "a closing quote");
    REFUSED("$keys = 1", "$key, $value");
}
END_TEST

START_TEST(the_size_of_a_filter_is_limited)
{
    char text[WHERE_BYTES_MAX + 2];

    for (size_t extra = 0; extra <= 1; extra++) {
        for (const char *step = "!."; *step != '\0'; step++) {
            memset(text, *step, WHERE_STEPS_MAX - 1 + extra);
            memcpy(text + WHERE_STEPS_MAX - 1 + extra, "a=1", 4);
            ck_assert_int_eq(evaluate(text, reading) < 0, extra > 0);
        }
        memset(text, 'a', sizeof text);
        text[1] = '=';
        text[WHERE_BYTES_MAX + extra] = '\0';
        ck_assert_int_eq(evaluate(text, reading) < 0, extra > 0);
    }
}
END_TEST

START_TEST(text_is_found_in_escapes_and_across_windows)
{
    static char text[40000];

    ck_assert(where_finds_text(bytes_of("a😀\"/"), bytes_of("A\\ud83d\\ude00\\\"\\/")));
    ck_assert(where_finds_text(bytes_of("c:\\new"), bytes_of("C:\\new\\")));
    for (size_t at = 16380; at < 16390; at++) {
        memset(text, '.', sizeof text - 1);
        memcpy(text + at, (char[]){'P', 'e', 'a', 'r'}, 4);
        ck_assert(where_finds_text(bytes_of("pEar"), bytes_of(text)));
        ck_assert(!where_finds_text(bytes_of("pears"), bytes_of(text)));
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, numbers_compare_by_value_and_texts_by_their_bytes);
    tcase_add_test(tc, a_missing_field_equals_only_null);
    tcase_add_test(tc, fields_are_paths_or_parts_of_the_record);
    tcase_add_test(tc, times_compare_as_times_in_any_spelling);
    tcase_add_test(tc, a_deep_path_takes_one_pass_and_the_last_of_equal_names);
    tcase_add_test(tc, and_binds_more_tightly_than_or);
    tcase_add_test(tc, a_refusal_says_what_was_expected_and_where);
    tcase_add_test(tc, the_size_of_a_filter_is_limited);
    tcase_add_test(tc, text_is_found_in_escapes_and_across_windows);
}
