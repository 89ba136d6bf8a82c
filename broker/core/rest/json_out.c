/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/json_out.h"

#include "proto/auth/base64.h"

#include <string.h>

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

static void json_put_escape(struct writer *w, uint8_t byte)
{
    static const char plain[] = "\"\\\n\r\t", escaped[] = "\"\\nrt",
                      hex[] = "0123456789abcdef";
    const char *found = memchr(plain, byte, sizeof plain - 1);

    if (found != NULL) {
        write_u8(w, '\\');
        write_u8(w, (uint8_t)escaped[found - plain]);
    } else {
        write_bytes(w, "\\u00", 4);
        write_u8(w, (uint8_t)hex[byte >> 4]);
        write_u8(w, (uint8_t)hex[byte & 15]);
    }
}

/* The place of the first byte from `at` on that needs an escape, or the length. */
static size_t json_find_escape(struct bytes text, size_t at)
{
    for (; text.len - at >= 8; at += 8) {
        const uint64_t word = load_u64(text.data + at);

        if (word_has_byte_below(word, ' ') || word_has_byte(word, '"') ||
            word_has_byte(word, '\\'))
            break;
    }
    while (at < text.len && text.data[at] >= ' ' && text.data[at] != '"' &&
           text.data[at] != '\\')
        at++;
    return at;
}

static void json_put_escaped(struct writer *w, struct bytes text)
{
    for (size_t from = 0, at; from < text.len; from = at + 1) {
        at = json_find_escape(text, from);
        write_bytes(w, text.data + from, at - from);
        if (at < text.len)
            json_put_escape(w, text.data[at]);
    }
}

size_t json_bytes_bound(struct bytes text)
{
    size_t bytes = (bytes_are_text(text) ? 1 : BYTES_AS_TEXT) * text.len;

    for (size_t at = 0; (at = json_find_escape(text, at)) < text.len; at++)
        bytes += 5; /* at worst \u0001 */
    return bytes;
}

bool json_put_bytes(struct writer *w, const char *name, struct bytes text)
{
    bool is_exact = true;

    json_put_prefix(w, name);
    if (text.data == NULL) {
        write_text(w, "null");
        return true;
    }
    write_u8(w, '"');
    while (text.len > 0) {
        size_t len = bytes_text_len(text);

        if (len > 0) {
            json_put_escaped(w, (struct bytes){text.data, len});
        } else {
            is_exact &= text.data[0] == 0;
            write_text(w, text.data[0] == 0 ? "\\u0000" : "\xEF\xBF\xBD");
            len = 1;
        }
        text = (struct bytes){text.data + len, text.len - len};
    }
    write_u8(w, '"');
    return is_exact;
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
