/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/json/json_out.h"

#include "proto/base/base64.h"
#include "proto/base/json_string.h"

static void json_put_prefix(struct writer *w, const char *name)
{
    const uint8_t last = w->len > 0 && !w->failed ? w->data[w->len - 1] : ':';

    /* A space or a line break precedes a document in a stream of events. */
    if (last != '{' && last != '[' && last != ':' && last != ' ' && last != '\n')
        write_u8(w, ',');
    if (name == NULL)
        return;
    write_u8(w, '"');
    write_text(w, name);
    write_bytes(w, "\":", 2);
}

void json_put_open(struct writer *w, const char *name, char bracket)
{
    json_put_prefix(w, name);
    write_u8(w, (uint8_t)bracket);
}

void json_put_close(struct writer *w, char bracket)
{
    write_u8(w, (uint8_t)bracket);
}

void json_put_digits(struct writer *w, const char *before, int64_t value)
{
    write_text(w, before);
    write_decimal(w, value);
}

void json_put_number(struct writer *w, const char *name, int64_t value)
{
    json_put_prefix(w, name);
    json_put_digits(w, "", value);
}

void json_put_optional(struct writer *w, const char *name, int64_t value)
{
    if (value < 0)
        json_put_text(w, name, NULL);
    else
        json_put_number(w, name, value);
}

void json_put_numbers(struct writer *w, const char *name, const int32_t *values,
                      size_t count)
{
    json_put_open(w, name, '[');
    for (size_t i = 0; i < count; i++)
        json_put_number(w, NULL, values[i]);
    json_put_close(w, ']');
}

void json_put_bool(struct writer *w, const char *name, bool value)
{
    json_put_prefix(w, name);
    write_text(w, value ? "true" : "false");
}

bool json_put_bytes(struct writer *w, const char *name, struct bytes text)
{
    struct json_string s = {.rest = text};

    json_put_prefix(w, name);
    if (text.data == NULL) {
        write_text(w, "null");
        return true;
    }
    write_u8(w, '"');
    json_string_write(&s, w, SIZE_MAX);
    write_u8(w, '"');
    return !s.has_replaced;
}

void json_put_text(struct writer *w, const char *name, const char *text)
{
    json_put_bytes(w, name, text != NULL ? bytes_of(text) : (struct bytes){0});
}

void json_put_base64(struct writer *w, const char *name, struct bytes data)
{
    json_put_prefix(w, name);
    write_u8(w, '"');
    base64_write(w, BASE64_PADDED, data);
    write_u8(w, '"');
}

/* In valid JSON a line break can only be white space. json_put_prefix must not find white
 * space at the end. */
void json_put_raw(struct writer *w, const char *name, struct bytes json)
{
    uint8_t *to;

    while (json.len > 0 && json.data[json.len - 1] <= ' ')
        json.len--;
    json_put_prefix(w, name);
    to = write_reserve(w, json.len);
    for (size_t i = 0; to != NULL && i < json.len; i++)
        to[i] = json.data[i] == '\n' || json.data[i] == '\r' ? ' ' : json.data[i];
}

void json_put_name(struct writer *w, const char *name)
{
    json_put_text(w, NULL, name);
    write_u8(w, ':');
}
