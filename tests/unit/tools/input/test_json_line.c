/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/suite.h"
#include "tools/leat/input/json_line.h"

#include <string.h>

/* The key in brackets, "none", or the refusal. In `json`, ' stands for ". */
static const char *key_of(const char *json, const char *field)
{
    static char result[512];
    struct writer text = writer_growing(), buffer = writer_growing();
    struct input_error error;
    struct text_line line = {.number = 7};
    enum input_result got;
    struct bytes key;

    write_text(&text, json);
    for (size_t n = 0; n < text.len; n++)
        text.data[n] = text.data[n] == '\'' ? '"' : text.data[n];
    line.text = (struct bytes){text.data, text.len};
    got = json_line_key(&line, field, &buffer, &key, &error);
    if (got != INPUT_OK) {
        ck_assert_int_eq(got, INPUT_INVALID);
        ck_assert_uint_eq(error.line, 7);
        snprintf(result, sizeof result, "%s", error.text);
    } else if (key.data == NULL) {
        snprintf(result, sizeof result, "none");
    } else {
        snprintf(result, sizeof result, "[%.*s]", (int)key.len, key.data);
    }
    writer_release(&text);
    writer_release(&buffer);
    return result;
}

static void gives(const char *json, const char *field, const char *expected)
{
    const char *got = key_of(json, field);

    ck_assert_msg(strstr(got, expected) == got, "%.100s: %s", json, got);
}

START_TEST(a_string_is_unescaped_and_a_number_stays_as_written)
{
    gives("{'x':['id',{'id':1}],'i\\u0064':'\\u00e9\\n'}", "id", "[é\n]");
    gives("{'id':''}", "id", "[]");
    gives(" { 'é' : 1 ,\t'id' : -1.50e1 } ", "id", "[-1.50e1]");
    gives("{'id':18446744073709551617}", "id", "[18446744073709551617]");
    gives("{'id':true,'z':'\\u0000'}", "id", "[true]");
    gives("{'id':null}", "id", "none");
}
END_TEST

START_TEST(a_name_with_dots_is_a_member_or_else_a_path)
{
    gives("{'a':{'b':{'c':1}}}", "a.b.c", "[1]");
    gives("{'a':{'b':1},'a.b':2}", "a.b", "[2]");
    gives("{'a':{'b.c':3}}", "a.b.c", "[3]");
    gives("{'a':[{'b':1}]}", "a.b", "the field 'a.b' is missing");
}
END_TEST

START_TEST(a_missing_ambiguous_or_compound_key_is_refused)
{
    gives("{'ids':1,'i':2}", "id", "the field 'id' is missing");
    gives("{ }", "id", "the field 'id' is missing");
    gives("['id']", "id", "the field 'id' is missing");
    gives("{'id':[1]}", "id", "the field 'id' is an array or an object");
    gives("{'id':{}}", "id", "the field 'id' is an array or an object");
    gives("{'id':1,'id':2}", "id", "invalid JSON at column 12: duplicate");
}
END_TEST

START_TEST(without_a_field_any_one_value_is_valid)
{
    gives("12", NULL, "none");
    gives("{'a':1,'a':2}", NULL, "none");
    gives("{'a':1} {'a':2}", NULL, "invalid JSON at column 9");
    gives("{'a':NaN}", NULL, "invalid JSON");
    gives("{", NULL, "the JSON value does not end in this line");
}
END_TEST

static void gives_repeated(const char *parts[static 3], size_t first_count,
                           size_t last_count, const char *expected)
{
    struct writer json = writer_growing();

    write_text(&json, "['[\\'[,',");
    for (size_t n = 0; n < first_count; n++)
        write_text(&json, parts[0]);
    write_text(&json, parts[1]);
    for (size_t n = 0; n < last_count; n++)
        write_text(&json, parts[2]);
    write_bytes(&json, "]", 2);
    gives((char *)json.data, NULL, expected);
    writer_release(&json);
}

START_TEST(nesting_is_limited)
{
    const char *parts[] = {"{'a':", "0", "}"};

    gives_repeated(parts, JSON_LINE_DEPTH_MAX - 1, JSON_LINE_DEPTH_MAX - 1, "none");
    gives_repeated(parts, JSON_LINE_DEPTH_MAX, JSON_LINE_DEPTH_MAX,
                   "the JSON is nested deeper than 1000 levels");
}
END_TEST

/* The invalid element stops the parser early, once the limit has been checked. */
START_TEST(items_are_limited)
{
    const char *parts[] = {"[ ],", "?", ",0"};

    gives_repeated(parts, 1, JSON_LINE_ITEMS_MAX - 3, "invalid JSON");
    gives_repeated(parts, 1, JSON_LINE_ITEMS_MAX - 2,
                   "the JSON has more than 1000000 elements and members");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_string_is_unescaped_and_a_number_stays_as_written);
    tcase_add_test(tc, a_name_with_dots_is_a_member_or_else_a_path);
    tcase_add_test(tc, a_missing_ambiguous_or_compound_key_is_refused);
    tcase_add_test(tc, without_a_field_any_one_value_is_valid);
    tcase_add_test(tc, nesting_is_limited);
    tcase_add_test(tc, items_are_limited);
}
