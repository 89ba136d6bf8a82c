/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/json_line.h"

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

/* The functions below walk JSON that has been validated. They work on its text, because
 * jansson's values do not keep how a number was written. */

static struct bytes json_text_skip(struct bytes text, const char *characters)
{
    while (text.len > 0 && strchr(characters, text.data[0]) != NULL)
        text = (struct bytes){text.data + 1, text.len - 1};
    return text;
}

/* Removes the next name or value from `rest`, and returns its text. */
static struct bytes json_text_take(struct bytes *rest)
{
    const struct bytes text = json_text_skip(*rest, " \t:,");
    bool in_string = false;
    size_t len = 0;

    for (int depth = 0; len < text.len; len++) {
        const uint8_t c = text.data[len];

        if (in_string) {
            len += c == '\\';
            in_string = c != '"';
        } else if (depth == 0 && strchr(" \t:,}", c) != NULL) {
            break;
        } else {
            depth += (c == '[' || c == '{') - (c == ']' || c == '}');
            in_string = c == '"';
        }
    }
    *rest = (struct bytes){text.data + len, text.len - len};
    return (struct bytes){text.data, len};
}

/* The content of a string, in `quoted` or in `buffer`. Without memory, `buffer` fails. */
static struct bytes json_text_unquote(struct bytes quoted, struct writer *buffer)
{
    json_t *string;

    if (memchr(quoted.data, '\\', quoted.len) == NULL)
        return (struct bytes){quoted.data + 1, quoted.len - 2};
    string = json_loadb((const char *)quoted.data, quoted.len, ANY_VALUE, NULL);
    buffer->len = 0;
    buffer->failed |= string == NULL;
    write_bytes(buffer, json_string_value(string), json_string_length(string));
    json_decref(string);
    return (struct bytes){buffer->data, buffer->len};
}

/* The text of a member's value; empty if `object` has no such member or is no object. */
static struct bytes json_text_member(struct bytes object, struct bytes name,
                                     struct writer *buffer)
{
    struct bytes rest = json_text_skip(object, " \t"), quoted;

    if (rest.len == 0 || rest.data[0] != '{')
        return (struct bytes){0};
    rest = (struct bytes){rest.data + 1, rest.len - 1};
    while ((quoted = json_text_take(&rest)).len > 0) {
        const struct bytes value = json_text_take(&rest);

        if (bytes_equal(json_text_unquote(quoted, buffer), name))
            return value;
    }
    return (struct bytes){0};
}

static struct bytes json_text_field(struct bytes object, const char *path,
                                    struct writer *buffer)
{
    for (;;) {
        const struct bytes value = json_text_member(object, bytes_of(path), buffer);
        const char *dot = strchr(path, '.');

        if (value.len > 0 || dot == NULL)
            return value;
        object = json_text_member(
            object, (struct bytes){(const uint8_t *)path, (size_t)(dot - path)}, buffer);
        path = dot + 1;
    }
}

enum input_result json_line_key(const struct text_line *line, const char *field,
                                struct writer *buffer, struct bytes *key,
                                struct input_error *error)
{
    const size_t flags =
        JSON_DECODE_INT_AS_REAL | (field != NULL ? JSON_REJECT_DUPLICATES : 0);
    json_t *parsed;
    const enum input_result got = json_line_parse(line, flags, &parsed, error);
    struct bytes text;

    json_decref(parsed);
    *key = (struct bytes){0};
    if (got != INPUT_OK || field == NULL)
        return got;
    text = json_text_field(line->text, field, buffer);
    if (text.len > 0 && text.data[0] != 'n')
        *key = text.data[0] == '"' ? json_text_unquote(text, buffer) : text;
    if (buffer->failed)
        return input_no_memory();
    if (text.len == 0)
        return input_refuse(error, line->number, "there is no field '%s' for the key",
                            field);
    if (text.data[0] == '[' || text.data[0] == '{')
        return input_refuse(error, line->number,
                            "the field '%s' is an array or an object; a key must be a "
                            "string, a number, a boolean or null",
                            field);
    return INPUT_OK;
}
