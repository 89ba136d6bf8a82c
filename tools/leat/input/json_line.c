/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/json_line.h"

#include "proto/json/json_text.h"

#include <string.h>

enum { ANY_VALUE = JSON_DECODE_ANY | JSON_ALLOW_NUL };

static enum input_result json_line_check_limits(const struct text_line *line,
                                                struct input_error *error)
{
    bool in_string = false, is_opened = false;
    int depth = 0, items = 0;

    for (size_t n = 0; n < line->text.len; n++) {
        const uint8_t c = line->text.data[n];

        if (in_string) {
            n += c == '\\';
            in_string = c != '"';
        } else if (c != ' ' && c != '\t') {
            const bool closes = c == ']' || c == '}';

            items += c == ',' || (is_opened && !closes);
            is_opened = c == '[' || c == '{';
            depth += is_opened - closes;
            in_string = c == '"';
        }
        if (depth > JSON_LINE_DEPTH_MAX)
            return input_refuse(error, line->number,
                                "the JSON is nested deeper than %d levels",
                                JSON_LINE_DEPTH_MAX);
        if (items > JSON_LINE_ITEMS_MAX)
            return input_refuse(error, line->number,
                                "the JSON has more than %d elements and members",
                                JSON_LINE_ITEMS_MAX);
    }
    return INPUT_OK;
}

enum input_result json_line_parse(const struct text_line *line, size_t flags,
                                  json_t **value, struct input_error *error)
{
    const enum input_result got = json_line_check_limits(line, error);
    json_error_t why;

    *value = NULL;
    if (got != INPUT_OK)
        return got;
    *value = json_loadb((const char *)line->text.data, line->text.len, ANY_VALUE | flags,
                        &why);
    if (*value != NULL)
        return INPUT_OK;
    if (why.text[0] == '\0' || json_error_code(&why) == json_error_out_of_memory)
        return input_no_memory();
    if (json_error_code(&why) == json_error_premature_end_of_input)
        return input_refuse(error, line->number,
                            "the JSON value does not end in this line; 'jq -c .' puts "
                            "each value on one line, \"jq -c '.[]'\" each element");
    return input_refuse(error, line->number, "invalid JSON at column %d: %s", why.column,
                        why.text);
}

enum input_result json_line_key(const struct text_line *line, const char *field,
                                struct writer *buffer, struct bytes *key,
                                struct input_error *error)
{
    const size_t flags =
        JSON_DECODE_INT_AS_REAL | (field != NULL ? JSON_REJECT_DUPLICATES : 0);
    json_t *parsed;
    const enum input_result got = json_line_parse(line, flags, &parsed, error);
    const char *problem;

    json_decref(parsed);
    *key = (struct bytes){0};
    if (got != INPUT_OK || field == NULL)
        return got;
    problem = json_text_key(text_trim(line->text), bytes_of(field), buffer, key);
    if (buffer->failed)
        return input_no_memory();
    return problem == NULL
               ? INPUT_OK
               : input_refuse(error, line->number, "the field '%s' %s", field, problem);
}
