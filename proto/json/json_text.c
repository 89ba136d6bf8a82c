/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/json/json_text.h"

#include "proto/json/json_check.h"

#include <string.h>

enum { PART_BYTES_MAX = 256, INDEX_DIGITS_MAX = 9 }; /* of a path, before a dot */

static struct bytes json_text_from(struct bytes text, size_t at)
{
    return (struct bytes){text.data + at, text.len - at};
}

static bool json_text_is_space(uint8_t c)
{
    return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

struct bytes json_text_check(struct bytes text)
{
    struct json_checked checked;

    while (text.len > 0 && json_text_is_space(text.data[0]))
        text = json_text_from(text, 1);
    while (text.len > 0 && json_text_is_space(text.data[text.len - 1]))
        text.len--;
    if (text.len == 0)
        return (struct bytes){0};
    checked = json_check_value(text);
    return checked.error == NULL && checked.len == text.len ? text : (struct bytes){0};
}

enum json_kind json_text_kind(struct bytes value)
{
    switch (value.len > 0 ? value.data[0] : 0) {
    case 0: return JSON_KIND_MISSING;
    case 'n': return JSON_KIND_NULL;
    case 't':
    case 'f': return JSON_KIND_BOOL;
    case '"': return JSON_KIND_STRING;
    case '[': return JSON_KIND_ARRAY;
    case '{': return JSON_KIND_OBJECT;
    default: return JSON_KIND_NUMBER;
    }
}

static bool json_text_take(struct bytes *text, uint8_t one, uint8_t other)
{
    const bool is_there =
        text->len > 0 && (text->data[0] == one || text->data[0] == other);

    if (is_there)
        *text = json_text_from(*text, 1);
    return is_there;
}

static size_t json_text_take_digits(struct bytes *text)
{
    size_t count = 0;

    for (; text->len > 0 && text->data[0] >= '0' && text->data[0] <= '9'; count++)
        *text = json_text_from(*text, 1);
    return count;
}

bool json_text_is_numeric(struct bytes text)
{
    size_t digits;

    json_text_take(&text, '-', '+');
    digits = json_text_take_digits(&text);
    if (json_text_take(&text, '.', '.'))
        digits += json_text_take_digits(&text);
    if (digits > 0 && json_text_take(&text, 'e', 'E')) {
        json_text_take(&text, '-', '+');
        digits = json_text_take_digits(&text);
    }
    return digits > 0 && text.len == 0;
}

struct bytes json_text_inside(struct bytes container)
{
    return (struct bytes){container.data + 1, container.len - 2};
}

static bool json_text_is_separator(uint8_t c)
{
    return c == ',' || c == ':' || json_text_is_space(c);
}

static void json_text_skip_separators(struct bytes *rest)
{
    while (rest->len > 0 && json_text_is_separator(rest->data[0]))
        *rest = json_text_from(*rest, 1);
}

/* Also stops at the closing bracket of the container that `rest` is in. */
bool json_text_next(struct bytes *rest, struct bytes *value)
{
    const uint8_t *at, *end;

    json_text_skip_separators(rest);
    if (rest->len == 0) { /* its data may be NULL */
        *value = *rest;
        return false;
    }
    at = rest->data;
    end = at + rest->len;
    for (size_t depth = 0; at < end && (depth > 0 || !json_text_is_separator(*at));
         at++) {
        if (*at == '"') {
            for (at++; *at != '"'; at++)
                at += *at == '\\';
        } else if (*at == '[' || *at == '{') {
            depth++;
        } else if ((*at == ']' || *at == '}') && depth-- == 0) {
            break;
        }
    }
    *value = (struct bytes){rest->data, (size_t)(at - rest->data)};
    *rest = json_text_from(*rest, value->len);
    return value->len > 0;
}

/* Writes the character of the escape that `text` begins with, and returns the escape's
 * length. A backslash that begins none stands for itself. */
static size_t json_text_write_escaped(struct writer *out, struct bytes text)
{
    static const char letters[] = "\"\\/bfnrt", characters[] = "\"\\/\b\f\n\r\t";
    const char *letter =
        text.len > 1 ? memchr(letters, text.data[1], sizeof letters - 1) : NULL;
    const int32_t unit = json_code_unit(text);
    int32_t low;

    if (unit < 0) {
        write_u8(out, (uint8_t)(letter != NULL ? characters[letter - letters] : '\\'));
        return letter != NULL ? 2 : 1;
    }
    low = (unit & 0xfc00) == 0xd800 ? json_code_unit(json_text_from(text, 6)) : 0;
    if ((low & 0xfc00) != 0xdc00) {
        write_character(out, (uint32_t)unit);
        return 6;
    }
    write_character(out, (uint32_t)(0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00)));
    return 12;
}

void json_text_unescape(struct writer *out, struct bytes text)
{
    while (text.len > 0) {
        const uint8_t *escape = memchr(text.data, '\\', text.len);
        const size_t plain = escape != NULL ? (size_t)(escape - text.data) : text.len;

        write_bytes(out, text.data, plain);
        text = json_text_from(text, plain);
        if (escape != NULL)
            text = json_text_from(text, json_text_write_escaped(out, text));
    }
}

struct bytes json_text_content(struct bytes value, struct writer *buffer)
{
    if (json_text_kind(value) != JSON_KIND_STRING)
        return value;
    if (memchr(value.data, '\\', value.len) == NULL)
        return json_text_inside(value);
    buffer->len = 0;
    json_text_unescape(buffer, json_text_inside(value));
    return (struct bytes){buffer->data, buffer->len};
}

bool json_text_equals(struct bytes string, struct bytes content)
{
    struct bytes rest = json_text_inside(string);

    while (rest.len > 0) {
        uint8_t character[4] = {rest.data[0]};
        struct writer w = writer_fixed(character, sizeof character);
        const size_t taken = rest.data[0] == '\\' ? json_text_write_escaped(&w, rest) : 1;
        const size_t len = w.len > 0 ? w.len : 1;

        if (content.len < len || memcmp(content.data, character, len) != 0)
            return false;
        content = json_text_from(content, len);
        rest = json_text_from(rest, taken);
    }
    return content.len == 0;
}

/* SIZE_MAX unless it is all digits. */
static size_t json_text_index(struct bytes name)
{
    size_t index = 0;

    for (size_t n = 0; n < name.len; n++) {
        if (name.data[n] < '0' || name.data[n] > '9' || n == INDEX_DIGITS_MAX)
            return SIZE_MAX;
        index = index * 10 + (size_t)(name.data[n] - '0');
    }
    return name.len > 0 ? index : SIZE_MAX;
}

/* One part of a path, with all that follows it. */
struct json_step {
    struct bytes path, name;
    size_t index;
};

static struct json_step json_text_step(struct bytes path)
{
    const uint8_t *dot =
        path.len > 0 ? memchr(path.data, '.',
                              path.len < PART_BYTES_MAX ? path.len : PART_BYTES_MAX)
                     : NULL;
    const struct bytes name = {path.data,
                               dot != NULL ? (size_t)(dot - path.data) : path.len};

    return (struct json_step){path, name, json_text_index(name)};
}

/* Removes the next value from `rest`, passing over it once, and returns its field. It
 * recurses no deeper than the JSON is nested. */
static struct bytes json_text_find(struct bytes *rest, const struct json_step *step)
{
    const bool is_last = step->name.len == step->path.len;
    struct bytes whole = {0}, nested = {0}, name = {0}, value;
    struct json_step inner = {0};
    enum json_kind kind;

    json_text_skip_separators(rest);
    kind = json_text_kind(*rest);
    if (kind != JSON_KIND_OBJECT && kind != JSON_KIND_ARRAY) {
        json_text_next(rest, &value);
        return whole;
    }
    *rest = json_text_from(*rest, 1);
    for (size_t index = 0;; index++) {
        bool is_named;

        json_text_skip_separators(rest);
        if (rest->data[0] == '}' || rest->data[0] == ']')
            break;
        if (kind == JSON_KIND_OBJECT)
            json_text_next(rest, &name);
        is_named = kind == JSON_KIND_OBJECT ? json_text_equals(name, step->name)
                                            : index == step->index;
        if (is_named && !is_last) {
            if (inner.path.data == NULL)
                inner = json_text_step(json_text_from(step->path, step->name.len + 1));
            nested = json_text_find(rest, &inner);
        } else if (json_text_next(rest, &value) &&
                   (is_named || (kind == JSON_KIND_OBJECT && !is_last &&
                                 json_text_equals(name, step->path)))) {
            whole = value;
        }
    }
    *rest = json_text_from(*rest, 1);
    return whole.len > 0 ? whole : nested;
}

struct bytes json_text_field(struct bytes value, struct bytes path)
{
    const struct json_step step = json_text_step(path);

    return json_text_find(&value, &step);
}

const char *json_text_key(struct bytes value, struct bytes path, struct writer *buffer,
                          struct bytes *key)
{
    const struct bytes field = json_text_field(value, path);
    const enum json_kind kind = json_text_kind(field);

    *key = (struct bytes){0};
    if (kind == JSON_KIND_MISSING)
        return "is missing";
    if (kind == JSON_KIND_ARRAY || kind == JSON_KIND_OBJECT)
        return "is an array or an object; a key must be a string, a number, a boolean or "
               "null";
    if (kind != JSON_KIND_NULL)
        *key = json_text_content(field, buffer);
    return NULL;
}
